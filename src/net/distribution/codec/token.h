/* Flat tokenizer for encoded Erlang terms (formats in base/term/wire.h). A token is a tag with its immediate data.
 * Nesting is ignored and nothing is validated, which is enough to find atoms. Pids, ports and references embed their
 * node's atom, and so consist of a head, that atom and a tail. */
#ifndef NET_DISTRIBUTION_CODEC_TOKEN_H
#define NET_DISTRIBUTION_CODEC_TOKEN_H

#include <stdbool.h>
#include <stddef.h>

#include "base/term/wire.h"

#define TAG_CACHED_ATOM 82 /* followed by a u8 index into the packet header's references */

struct token {
    size_t len;    /* the token's size with its tag; for a pid, port or reference, only up to its node atom */
    uint32_t tail; /* the bytes of a pid, port or reference that follow its node atom; 0 for other tokens */
};

/* The size of a fun's first token: its tag, its u32 size, and the 25 bytes before its module. */
#define TOKEN_FUN_BYTES 30

struct token_form {
    uint8_t fixed; /* the fixed part of the size, including the tag; 0 for an invalid tag */
    uint8_t width; /* the width of the length field after the tag, whose value adds to the size */
    uint8_t tail;
    uint8_t words; /* whether a u16 after the tag gives a number of 32-bit words to add to `tail` */
};

static const struct token_form token_forms[256] = {
    [TAG_RECORD] = {6, 0, 0, 0},        [TAG_NEW_FLOAT] = {9, 0, 0, 0},
    [TAG_BIT_BINARY] = {6, 4, 0, 0},    [TAG_NEW_PID] = {1, 0, 12, 0},
    [TAG_NEW_PORT] = {1, 0, 8, 0},      [TAG_NEWER_REFERENCE] = {3, 0, 4, 1},
    [TAG_SMALL_INTEGER] = {2, 0, 0, 0}, [TAG_INTEGER] = {5, 0, 0, 0},
    [TAG_FLOAT] = {32, 0, 0, 0},        [TAG_ATOM] = {3, 2, 0, 0},
    [TAG_REFERENCE] = {1, 0, 5, 0},     [TAG_PORT] = {1, 0, 5, 0},
    [TAG_PID] = {1, 0, 9, 0},           [TAG_SMALL_TUPLE] = {2, 0, 0, 0},
    [TAG_LARGE_TUPLE] = {5, 0, 0, 0},   [TAG_NIL] = {1, 0, 0, 0},
    [TAG_STRING] = {3, 2, 0, 0},        [TAG_LIST] = {5, 0, 0, 0},
    [TAG_BINARY] = {5, 4, 0, 0},        [TAG_SMALL_BIG] = {3, 1, 0, 0},
    [TAG_LARGE_BIG] = {6, 4, 0, 0},     [TAG_NEW_FUN] = {TOKEN_FUN_BYTES, 0, 0, 0},
    [TAG_EXPORT] = {1, 0, 0, 0},        [TAG_NEW_REFERENCE] = {3, 0, 1, 1},
    [TAG_SMALL_ATOM] = {2, 1, 0, 0},    [TAG_MAP] = {5, 0, 0, 0},
    [TAG_ATOM_UTF8] = {3, 2, 0, 0},     [TAG_SMALL_ATOM_UTF8] = {2, 1, 0, 0},
    [TAG_V4_PORT] = {1, 0, 12, 0},      [TAG_CACHED_ATOM] = {2, 0, 0, 0},
};

/* Reads the token at `at`, where `left` bytes remain. Returns false if it is invalid or truncated. The tail is not
 * bounds-checked. */
static inline bool token_read(const uint8_t *at, size_t left, struct token *out)
{
    const struct token_form *form = &token_forms[left > 0 ? *at : 0];
    size_t len = form->fixed;
    if (len == 0 || len > left)
        return false;
    if (form->width == 4)
        len += load_be32(at + 1);
    else if (form->width == 2)
        len += load_be16(at + 1);
    else if (form->width == 1)
        len += at[1];
    out->len = len;
    out->tail = form->tail + (form->words ? 4u * load_be16(at + 1) : 0);
    return len <= left;
}

static inline bool token_is_atom(uint8_t tag)
{
    return tag == TAG_SMALL_ATOM_UTF8 || tag == TAG_ATOM_UTF8 || tag == TAG_SMALL_ATOM || tag == TAG_ATOM;
}

/* token_copy copies n bytes. For speed, a short copy moves TOKEN_SLACK_BYTES at once if that many are `readable` at
 * `from`. `to` must therefore have that much spare room. */
#define TOKEN_SLACK_BYTES 16u
static inline uint8_t *token_copy(uint8_t *to, const uint8_t *from, size_t n, size_t readable)
{
    if (n <= TOKEN_SLACK_BYTES && readable >= TOKEN_SLACK_BYTES)
        memcpy(to, from, TOKEN_SLACK_BYTES);
    else if (n > 0)
        memcpy(to, from, n);
    return to + n;
}

#endif
