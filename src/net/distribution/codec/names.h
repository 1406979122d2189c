/* Validation and conversion of node names, which come from untrusted peers and end up in logs and atoms. The functions
 * are pure and thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_NAMES_H
#define NET_DISTRIBUTION_CODEC_NAMES_H

#include <stdbool.h>

#include <mesh/bytes.h>

#define NAME_MAX_BYTES 255 /* the longest node name that fits into a mesh_pid */

/* Whether name is alive@host: 3 to NAME_MAX_BYTES bytes of UTF-8 without control characters, with exactly one @, which
 * is neither first nor last. */
bool names_valid_node(mesh_bytes name);

/* Whether name is valid and also has no space or line separator, as a name from discovery must. */
bool names_valid_discovered(mesh_bytes name);

/* Whether name is a valid part before the @, by which epmd identifies a node: 1 to NAME_MAX_BYTES bytes, no @. */
bool names_valid_alive(mesh_bytes name);

/* Convert between a BEAM's Latin-1 names and Mesh's UTF-8, into out. The first returns NULL data if the result is too
 * long. The second returns name unchanged if Latin-1 cannot represent it. */
mesh_bytes names_from_latin1(mesh_bytes name, char out[NAME_MAX_BYTES]);
mesh_bytes names_to_latin1(mesh_bytes name, char out[NAME_MAX_BYTES]);

/* Returns a view of the part after the @. */
mesh_bytes names_host(mesh_bytes full);

/* Returns the part after the @ of a valid node name. */
const char *names_host_text(const char *name);

#endif
