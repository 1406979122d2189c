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

#endif
