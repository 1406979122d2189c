/* The links of the time zone database, which are aliases of zones. Its source, tzdata.zi, has them as lines of the form
 * "Link TARGET NAME", where the keyword may be abbreviated (zic(8)). The functions are pure, and accept any bytes. */
#ifndef BASE_CALENDAR_ZONE_LINKS_H
#define BASE_CALENDAR_ZONE_LINKS_H

#include <mesh/bytes.h>

/* Copies the lines with links to `out`, as many as fit in `size` bytes, and returns their length. A last line without a
 * newline is ignored, since it may be incomplete. */
size_t zone_links_extract(mesh_bytes text, char *out, size_t size);

/* Returns the target of the first link with this name, as a view into the text. It is empty if there is none. */
mesh_bytes zone_links_find(mesh_bytes text, mesh_bytes name);

#endif
