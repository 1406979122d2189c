/* Generator of random terms from a seed. */
#ifndef TESTS_PROPERTY_TERM_RANDOM_TERM_H
#define TESTS_PROPERTY_TERM_RANDOM_TERM_H

#include <mesh.h>

struct random {
    uint64_t state;
    bool text_only; /* generate only terms that have a text form */
    bool canonical; /* generate only terms that a BEAM returns byte for byte: sorted maps, no lists of bytes */
};

uint64_t random_next(struct random *r);

/* Returns a random number below n. */
uint32_t random_below(struct random *r, uint32_t n);

/* Appends a random term whose containers are nested at most `depth` deep. */
void random_term(struct random *r, unsigned depth, mesh_buf *out);

#endif
