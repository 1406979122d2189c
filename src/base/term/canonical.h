/* The canonical encoding: two terms get the same bytes if and only if they are equal (mesh_term_equal). */
#ifndef BASE_TERM_CANONICAL_H
#define BASE_TERM_CANONICAL_H

#include <mesh/bytes.h>
#include <mesh/term.h>

/* Replaces the content of out with the canonical encoding of a sequence of validated terms. Takes linear time, apart
 * from sorting the keys of each map. Errors: those of mesh_buf_reserve. */
int canonical_encode(mesh_bytes terms, mesh_buf *out);

#endif
