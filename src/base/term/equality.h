/* Forms of a term that depend only on its value (mesh_term_equal), however it is encoded. */
#ifndef BASE_TERM_EQUALITY_H
#define BASE_TERM_EQUALITY_H

#include <mesh/term.h>

#include "base/util/siphash.h"

/* ---- canonical.c: two terms get the same bytes if and only if they are equal ---- */

/* Replaces the content of out with the canonical encoding of a sequence of validated terms. Takes linear time, apart
 * from sorting the keys of each map. Errors: those of mesh_buf_reserve. */
int canonical_encode(mesh_bytes terms, mesh_buf *out);

/* ---- hash.c: equal terms have equal hashes ---- */

/* Returns the hash of a validated term. The order of elements is ignored, so {a, b} and {b, a} collide. */
uint64_t term_hash(struct siphash_key key, mesh_term term);

#endif
