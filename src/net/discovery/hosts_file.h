/* The parser of the file .hosts.erlang. It does no I/O. */
#ifndef NET_DISCOVERY_HOSTS_FILE_H
#define NET_DISCOVERY_HOSTS_FILE_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/bytes.h>

#define HOSTS_FILE_MAX_BYTES 65536u
#define HOSTS_MAX 128u
#define HOST_MAX_BYTES 250u /* leaves room for NAME@ in a node name */

/* Sets hosts to *count views into text, in order and without duplicates. Returns MESH_EINVAL for a syntax error, no
 * hosts, more than HOSTS_MAX, or more than HOSTS_FILE_MAX_BYTES. *line (1-based) and the static string *expected then
 * describe the error. */
int hosts_file_parse(mesh_bytes text, mesh_bytes hosts[HOSTS_MAX], size_t *count, size_t *line, const char **expected);

/* Whether text is a valid host of 1 to HOST_MAX_BYTES bytes. */
bool hosts_file_valid(mesh_bytes text);

#endif
