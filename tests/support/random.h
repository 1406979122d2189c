/* Random number generator of the property tests: splitmix64, so that a seed gives the same run everywhere. */
#ifndef TESTS_PROPERTY_RANDOM_H
#define TESTS_PROPERTY_RANDOM_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "support/rounds.h"

static inline uint64_t random_next(uint64_t *state)
{
    uint64_t x = *state += 0x9e3779b97f4a7c15U;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9U;
    x = (x ^ x >> 27) * 0x94d049bb133111ebU;
    return x ^ x >> 31;
}

/* Returns a number from 0 to below - 1. The modulo bias is too small for a test to notice. */
static inline size_t random_below(uint64_t *state, size_t below)
{
    return (size_t)(random_next(state) % below);
}

/* Returns the number of seeds that a test plays: the environment variable SEEDS, or else `usual` in the short form and
 * 500 in the long one. Sanitizer builds play a fifth of the short form and a twentieth of the long one. */
static inline uint64_t random_seeds(uint64_t usual)
{
    const char *wanted = getenv("SEEDS");
    if (wanted != NULL)
        return strtoull(wanted, NULL, 10);
    return (uint64_t)rounds_scaled((int)usual, 500, rounds_of(5, 20));
}

#endif
