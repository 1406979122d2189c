/* A *chunk* is 16 bytes of text that are compared at once, with the vector instructions of the target. */
#ifndef BASE_TERM_TEXT_CHUNK_H
#define BASE_TERM_TEXT_CHUNK_H

#ifdef __SSE2__
#include <emmintrin.h>
#endif
#include <stddef.h>
#include <stdint.h>

#include "base/util/hot_path.h"

enum { CHUNK_BYTES = 16 };
typedef int8_t text_chunk __attribute__((vector_size(CHUNK_BYTES)));

/* Loads a chunk. In this and the following functions, an address need not be aligned. */
static ON_PATH text_chunk chunk_load(const void *from)
{
    text_chunk bytes;
    __builtin_memcpy(&bytes, from, sizeof bytes);
    return bytes;
}

/* Copies a chunk, and returns it. */
static ON_PATH text_chunk chunk_copy(void *to, const void *from)
{
    const text_chunk bytes = chunk_load(from);
    __builtin_memcpy(to, &bytes, sizeof bytes);
    return bytes;
}

/* Returns the index of the first byte that a comparison of chunks has set, or CHUNK_BYTES. */
static ON_PATH size_t chunk_first_set(text_chunk flags)
{
#ifdef __SSE2__
    return (unsigned)__builtin_ctz((unsigned)_mm_movemask_epi8((__m128i)flags) | 1u << CHUNK_BYTES);
#else
    uint64_t halves[2];
    __builtin_memcpy(halves, &flags, sizeof flags);
    return halves[0] != 0   ? (size_t)__builtin_ctzll(halves[0]) / 8
           : halves[1] != 0 ? 8 + (size_t)__builtin_ctzll(halves[1]) / 8
                            : CHUNK_BYTES;
#endif
}

/* Returns the index of the first byte that a comparison of chunks has not set, or CHUNK_BYTES. */
static ON_PATH size_t chunk_first_clear(text_chunk flags)
{
#ifdef __SSE2__
    return (unsigned)__builtin_ctz(~(unsigned)_mm_movemask_epi8((__m128i)flags));
#else
    return chunk_first_set(~flags);
#endif
}

#endif
