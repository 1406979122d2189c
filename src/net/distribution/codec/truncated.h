/* The repair of a message that was truncated for its size. Pure and thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_TRUNCATED_H
#define NET_DISTRIBUTION_CODEC_TRUNCATED_H

#include <mesh/bytes.h>
#include <mesh/term.h>

/* Appends the repaired control tuple and message to out, with `atom` in place of each missing element. Returns
 * MESH_EBADTERM if even the control tuple is incomplete, or MESH_ENOMEM. */
int truncated_repair(mesh_bytes prefix, const char *atom, mesh_buf *out);

#endif
