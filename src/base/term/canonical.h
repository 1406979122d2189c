/* The canonical encoding of terms: two terms get the same bytes if and only if they are equal (mesh_term_equal). It
 * must never change, because stores hold hashes of it (actor/durable/keys/keys.h).
 *
 * It is what the mesh_put functions write, with each list under a single header and each map sorted by key. */
#ifndef BASE_TERM_CANONICAL_H
#define BASE_TERM_CANONICAL_H

#include <mesh/term.h>

/* Replaces the content of out with the canonical encoding of a sequence of validated terms. Takes linear time, apart
 * from sorting the keys of each map. Errors: those of mesh_buf_reserve. */
int canonical_encode(mesh_bytes terms, mesh_buf *out);

#endif
