/* Random bytes from the operating system, for keys and challenges, and a generator for reproducible numbers. */
#ifndef BASE_UTIL_RANDOM_H
#define BASE_UTIL_RANDOM_H

#include <stddef.h>
#include <stdint.h>

/* Fills out with len bytes from the kernel, or from the simulation's generator in a simulating thread (simulation.h).
 * Thread-safe; blocks only right after boot. After MESH_ESYSTEM, out must not be used. */
int random_bytes(void *out, size_t len);

/* Advances the generator splitmix64, which accepts any seed, and returns its next number. Placement depends on these
 * numbers (docs/internals/protocol.md), so they must never change. */
static inline uint64_t random_splitmix(uint64_t *state)
{
    uint64_t x = *state += 0x9e3779b97f4a7c15U;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9U;
    x = (x ^ x >> 27) * 0x94d049bb133111ebU;
    return x ^ x >> 31;
}

#endif
