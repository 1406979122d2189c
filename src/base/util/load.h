/* Unaligned little-endian and big-endian loads and stores, independent of the host's byte order.
 *
 * They check no bounds. Decoders of untrusted input use a bounded cursor instead. */
#ifndef BASE_UTIL_LOAD_H
#define BASE_UTIL_LOAD_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

#include "base/util/hot_path.h"

static ON_PATH uint32_t load_le32(const unsigned char *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return le32toh(v);
}

static ON_PATH uint64_t load_le64(const unsigned char *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return le64toh(v);
}

static ON_PATH void store_le64(unsigned char *p, uint64_t v)
{
    v = htole64(v);
    memcpy(p, &v, sizeof v);
}

static inline uint16_t load_be16(const uint8_t *p)
{
    return (uint16_t)(p[0] << 8 | p[1]);
}

static ON_PATH uint32_t load_be32(const uint8_t *p)
{
    return __builtin_bswap32(load_le32(p));
}

static ON_PATH uint64_t load_be64(const uint8_t *p)
{
    return __builtin_bswap64(load_le64(p));
}

static inline void store_be16(uint8_t *p, uint16_t v)
{
    p[0] = (uint8_t)(v >> 8);
    p[1] = (uint8_t)v;
}

static ON_PATH void store_be32(uint8_t *p, uint32_t v)
{
    v = htobe32(v);
    memcpy(p, &v, sizeof v);
}

static ON_PATH void store_be64(uint8_t *p, uint64_t v)
{
    store_le64(p, __builtin_bswap64(v));
}

/* Loads n little-endian bytes, 0 to 7, without reading outside them. Uses overlapping loads instead of a loop. */
static ON_PATH uint64_t load_le_part(const unsigned char *p, size_t n)
{
    if (n >= 4)
        return (uint64_t)load_le32(p) | (uint64_t)load_le32(p + n - 4) << (8 * (n - 4));
    if (n == 0)
        return 0;
    return (uint64_t)p[0] | (uint64_t)p[n / 2] << (8 * (n / 2)) | (uint64_t)p[n - 1] << (8 * (n - 1));
}

#endif
