/* SipHash, a keyed hash that resists chosen collisions (Aumasson and Bernstein, "SipHash: a fast short-input PRF",
 * 2012). The values do not depend on the host's byte order. There are two variants:
 * - siphash13, for a node's tables, with a random key chosen at startup. It is on the hot path.
 * - siphash24, for placement. Every node must compute the same values (docs/internals/protocol.md). */
#ifndef BASE_UTIL_SIPHASH_H
#define BASE_UTIL_SIPHASH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/util/load.h"

#define SIPHASH_KEY_BYTES 16

struct siphash_key {
    uint64_t k0, k1;
};

static inline struct siphash_key siphash_key_of(const unsigned char bytes[SIPHASH_KEY_BYTES])
{
    struct siphash_key key = {load_le64(bytes), load_le64(bytes + 8)};
    return key;
}

struct siphash_state {
    uint64_t v0, v1, v2, v3;
};

static inline uint64_t siphash_rotate(uint64_t x, unsigned bits)
{
    return x << bits | x >> (64 - bits);
}

static inline void siphash_round(struct siphash_state *s)
{
    s->v0 += s->v1;
    s->v2 += s->v3;
    s->v1 = siphash_rotate(s->v1, 13) ^ s->v0;
    s->v3 = siphash_rotate(s->v3, 16) ^ s->v2;
    s->v0 = siphash_rotate(s->v0, 32) + s->v3;
    s->v2 += s->v1;
    s->v3 = siphash_rotate(s->v3, 21) ^ s->v0;
    s->v1 = siphash_rotate(s->v1, 17) ^ s->v2;
    s->v2 = siphash_rotate(s->v2, 32);
}

static ON_PATH void siphash_absorb(struct siphash_state *s, uint64_t word, bool is_24)
{
    s->v3 ^= word;
    siphash_round(s);
    if (is_24)
        siphash_round(s);
    s->v0 ^= word;
}

static ON_PATH struct siphash_state siphash_begin(struct siphash_key key)
{
    return (struct siphash_state){key.k0 ^ 0x736f6d6570736575U, key.k1 ^ 0x646f72616e646f6dU,
                                  key.k0 ^ 0x6c7967656e657261U, key.k1 ^ 0x7465646279746573U};
}

/* Absorbs the last len bytes, and returns the hash. */
static ON_PATH uint64_t siphash_finish(struct siphash_state s, const unsigned char *p, size_t len, bool is_24)
{
    for (size_t words = len / 8; words > 0; words--, p += 8)
        siphash_absorb(&s, load_le64(p), is_24);
    /* The final word has the remaining bytes, and the length modulo 256 in its top byte. */
    siphash_absorb(&s, load_le_part(p, len % 8) | (uint64_t)len << 56, is_24);
    s.v2 ^= 0xff;
    siphash_round(&s);
    siphash_round(&s);
    siphash_round(&s);
    if (is_24)
        siphash_round(&s);
    return s.v0 ^ s.v1 ^ s.v2 ^ s.v3;
}

static ON_PATH uint64_t siphash_of(struct siphash_key key, const unsigned char *p, size_t len, bool is_24)
{
    return siphash_finish(siphash_begin(key), p, len, is_24);
}

/* These return the SipHash-1-3 and the SipHash-2-4 of len bytes. data may be NULL if len is 0. */
static inline uint64_t siphash13(struct siphash_key key, const void *data, size_t len)
{
    return siphash_of(key, (const unsigned char *)data, len, false);
}

/* Returns the same hash as siphash13, with an eighth fewer instructions for inputs of kilobytes. Its loop is unrolled,
 * and stops at a multiple of 256 bytes, since the hash includes the length modulo 256. */
static inline uint64_t siphash13_long(struct siphash_key key, const void *data, size_t len)
{
    struct siphash_state s = siphash_begin(key);
    const unsigned char *p = (const unsigned char *)data;
    for (size_t lines = len / 256 * 4; lines > 0; lines--, p += 64)
#pragma GCC unroll 8
        for (size_t at = 0; at < 64; at += 8)
            siphash_absorb(&s, load_le64(p + at), false);
    return siphash_finish(s, p, len % 256, false);
}

static inline uint64_t siphash24(struct siphash_key key, const void *data, size_t len)
{
    return siphash_of(key, (const unsigned char *)data, len, true);
}

#endif
