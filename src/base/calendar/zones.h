/* The system's time zones, by name: the files in TZDIR or /usr/share/zoneinfo, and the links in its tzdata.zi. All
 * nodes of a program share one cache of them. Thread-safe; a call may read a small file. A worker waits at most a
 * second for the read, and then uses the expired copy in the cache, if there is one. */
#ifndef BASE_CALENDAR_ZONES_H
#define BASE_CALENDAR_ZONES_H

#include <mesh/error.h>

#include "base/calendar/tzif.h"

enum { ZONES_NAME_MAX = 255, ZONES_FILE_MAX = 65536, ZONES_FRESH_MS = 60000 /* the lifetime of a cached file */ };

/* Copies a zone's file into `file`, and parses it into *zone, which points into that copy. "UTC" needs no file. why may
 * be NULL. Returns MESH_ENOZONE for an unknown zone, or MESH_ESYSTEM if the file cannot be read. */
int zones_read(mesh_bytes name, char file[ZONES_FILE_MAX], struct tzif *zone, mesh_reason *why);

/* The functions below parse tzdata.zi, and are exposed for tests. They are pure, and accept any bytes. */

/* Copies the lines with links to `out`, as many as fit in `size` bytes, and returns their length. A last line without a
 * newline is ignored, since it may be incomplete. */
size_t zone_links_extract(mesh_bytes text, char *out, size_t size);

/* Returns the target of the first link with this name, as a view into the text. It is empty if there is none. */
mesh_bytes zone_links_find(mesh_bytes text, mesh_bytes name);

#endif
