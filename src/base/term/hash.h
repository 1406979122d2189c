/* The hash of a term. Equal terms (mesh_term_equal) have equal hashes, however they are encoded. */
#ifndef BASE_TERM_HASH_H
#define BASE_TERM_HASH_H

#include <stdint.h>

#include <mesh/term.h>

#include "base/util/siphash.h"

/* Returns the hash of a validated term. The order of elements is ignored, so {a, b} and {b, a} collide. */
uint64_t term_hash(struct siphash_key key, mesh_term term);

#endif
