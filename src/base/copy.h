/* Inline memcpy for short data. Most message payloads are shorter than a cache line. */
#ifndef BASE_COPY_H
#define BASE_COPY_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/path.h"

enum { COPY_FEW_MAX = 64 };

/* Copies 0 to COPY_FEW_MAX bytes between disjoint buffers, as a fixed-size head and tail that may overlap. Uses the
 * builtin because the fortified memcpy would check the bounds of each piece. */
static ON_PATH void copy_few(void *to, const void *from, size_t len)
{
    uint8_t *t = to;
    const uint8_t *f = from;
    if (len >= 16) {
        if (len > 32) {
            __builtin_memcpy(t + 16, f + 16, 16);
            __builtin_memcpy(t + len - 32, f + len - 32, 16);
        }
        __builtin_memcpy(t, f, 16);
        __builtin_memcpy(t + len - 16, f + len - 16, 16);
    } else if (len >= 8) {
        __builtin_memcpy(t, f, 8);
        __builtin_memcpy(t + len - 8, f + len - 8, 8);
    } else if (len >= 4) {
        __builtin_memcpy(t, f, 4);
        __builtin_memcpy(t + len - 4, f + len - 4, 4);
    } else if (len > 0) {
        t[0] = f[0];
        t[len / 2] = f[len / 2];
        t[len - 1] = f[len - 1];
    }
}

/* Copies any number of bytes; fast for short lengths. from may be NULL if len is 0. */
static ON_PATH void copy_bytes(void *to, const void *from, size_t len)
{
    if (len <= COPY_FEW_MAX)
        copy_few(to, from, len);
    else
        memcpy(to, from, len);
}

#endif
