/* Bounds-checked reader for untrusted bytes. A read past the end returns 0 or NULL and sets `failed`, which is sticky,
 * so a decoder can read all its fields and check once. */
#ifndef NET_DISTRIBUTION_CODEC_CURSOR_H
#define NET_DISTRIBUTION_CODEC_CURSOR_H

#include <stdbool.h>

#include <mesh/bytes.h>

#include "base/term/wire.h"

struct cursor {
    const uint8_t *at;
    const uint8_t *end;
    bool failed;
};

static inline struct cursor cursor_of(mesh_bytes bytes)
{
    const uint8_t *data = bytes.data;
    return (struct cursor){data, bytes.len ? data + bytes.len : data, false};
}

static inline size_t cursor_left(const struct cursor *c)
{
    return (size_t)(c->end - c->at);
}

/* Consumes n bytes; returns NULL if fewer remain. */
static inline const uint8_t *cursor_take(struct cursor *c, size_t n)
{
    if (c->failed || cursor_left(c) < n) {
        c->failed = true;
        return NULL;
    }
    const uint8_t *p = c->at;
    c->at += n;
    return p;
}

static inline uint8_t cursor_u8(struct cursor *c)
{
    const uint8_t *p = cursor_take(c, 1);
    return p ? *p : 0;
}

static inline uint16_t cursor_u16(struct cursor *c)
{
    const uint8_t *p = cursor_take(c, 2);
    return p ? load_be16(p) : 0;
}

static inline uint32_t cursor_u32(struct cursor *c)
{
    const uint8_t *p = cursor_take(c, 4);
    return p ? load_be32(p) : 0;
}

static inline uint64_t cursor_u64(struct cursor *c)
{
    const uint8_t *p = cursor_take(c, 8);
    return p ? load_be64(p) : 0;
}

/* Consumes n bytes; returns an empty view if fewer remain. */
static inline mesh_bytes cursor_bytes(struct cursor *c, size_t n)
{
    const uint8_t *p = cursor_take(c, n);
    return (mesh_bytes){p, p ? n : 0};
}

static inline mesh_bytes cursor_rest(const struct cursor *c)
{
    return (mesh_bytes){c->at, cursor_left(c)};
}

#endif
