/* Fast validation of small, simple terms, in a single pass. It needs no stack, only a count of the unread elements. A
 * map is accepted only if it is flat: at most KEYS_MAX distinct keys (ASCII atoms or binaries), with scalar values. */
#include "base/term/quick.h"

#include <string.h>

#include "base/term/wire.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"

enum { KEYS_MAX = 8 };

/* Returns the encoded size of the small atom at p, or 0 if it is truncated or not ASCII. The tag at p[0] is not
 * checked. `left`, the number of readable bytes, is at least 2. */
static ON_PATH size_t quick_ascii_name(const uint8_t *p, size_t left)
{
    if (left - 2 < p[1])
        return 0;
    const uint8_t *name = p + 2;
    const size_t len = p[1];
    if (len < 4)
        return len == 0 || (name[0] | name[len / 2] | name[len - 1]) < 0x80 ? 2 + len : 0;
    for (size_t i = 0; i < len - 4; i += 4)
        if ((load_le32(name + i) & 0x80808080) != 0)
            return 0;
    return (load_le32(name + len - 4) & 0x80808080) == 0 ? 2 + len : 0;
}

/* Returns the encoded size of an ASCII atom, which needs no UTF-8 or length check, or 0 for anything else. */
static ON_PATH size_t quick_ascii_atom(const uint8_t *p, size_t left)
{
    return left >= 2 && p[0] == TAG_SMALL_ATOM_UTF8 ? quick_ascii_name(p, left) : 0;
}

/* Returns the encoded size of a valid common scalar, or 0. */
static ON_PATH size_t quick_scalar(const uint8_t *p, size_t left)
{
    if (p[0] == TAG_SMALL_ATOM_UTF8)
        return quick_ascii_atom(p, left);
    switch (p[0]) {
    case TAG_SMALL_INTEGER:
        return left >= 2 ? 2 : 0;
    case TAG_INTEGER:
        return left >= 5 ? 5 : 0;
    case TAG_SMALL_BIG: /* large integers, such as timestamps and hashes */
        return left >= 3 && left - 3 >= p[1] && p[2] <= 1 ? 3 + (size_t)p[1] : 0;
    case TAG_NEW_FLOAT: /* valid only if it is finite */
        return left >= 9 && ((p[1] & 0x7f) != 0x7f || (p[2] & 0xf0) != 0xf0) ? 9 : 0;
    case TAG_NIL:
        return 1;
    case TAG_BINARY:
        return left >= 5 && left - 5 >= load_be32(p + 1) ? 5 + (size_t)load_be32(p + 1) : 0;
    default:
        return 0;
    }
}

/* Validates the pairs of a small map with scalar values. Returns their encoded size, or 0 if they need a full check. */
static ON_PATH size_t quick_flat_pairs(const uint8_t *p, size_t left, uint32_t pairs)
{
    const uint8_t *key[KEYS_MAX];
    size_t at = 0;
    for (uint32_t i = 0; i < pairs; i++) {
        size_t len = at < left ? quick_ascii_atom(p + at, left - at) : 0;
        if (len == 0 && at < left && p[at] == TAG_BINARY) /* JSON objects may have binary keys */
            len = quick_scalar(p + at, left - at);
        if (len == 0)
            return 0;
        key[i] = p + at;
        for (uint32_t k = 0; k < i; k++)
            if (key[k][1] == key[i][1] && memcmp(key[k], key[i], len) == 0)
                return 0;
        at += len;
        len = at < left ? quick_scalar(p + at, left - at) : 0;
        if (len == 0)
            return 0;
        at += len;
    }
    return at;
}

/* Validates a small map with scalar values. Returns its encoded size, or 0 if it needs a full check. */
static ON_PATH size_t quick_flat_map(const uint8_t *p, size_t left)
{
    if (p[0] != TAG_MAP || left < 5 || load_be32(p + 1) > KEYS_MAX)
        return 0;
    const uint32_t pairs = load_be32(p + 1);
    const size_t len = pairs == 0 ? 0 : quick_flat_pairs(p + 5, left - 5, pairs);
    return pairs == 0 || len > 0 ? 5 + len : 0;
}

size_t quick_step(const uint8_t *data, size_t left, uint32_t *elements)
{
    size_t len = left > 0 ? quick_scalar(data, left) : 0;
    *elements = 1;
    if (len == 0 && left > 0 && (len = quick_flat_map(data, left)) != 0)
        *elements = 1 + 2 * load_be32(data + 1);
    return len;
}

size_t quick_length(const uint8_t *data, size_t len)
{
    size_t at = 0;
    uint32_t remaining = 1;
    for (int elements = 0; remaining > 0; elements++) {
        if (at >= len || elements == QUICK_ELEMENTS_MAX)
            return 0;
        const uint8_t *p = data + at;
        size_t left = len - at, step;
        remaining--;
        if (p[0] == TAG_SMALL_TUPLE && left >= 2) {
            step = 2;
            remaining += p[1];
        } else if (p[0] == TAG_MAP) {
            step = quick_flat_map(p, left);
        } else if (p[0] == TAG_LIST && left >= 5 && load_be32(p + 1) - 1 < QUICK_ELEMENTS_MAX) {
            step = 5;
            remaining += load_be32(p + 1) + 1;
        } else if (p[0] == TAG_ATOM_UTF8 && left >= 3 && p[1] == 0) { /* a short atom in long form: see annotation.h */
            step = quick_ascii_name(p + 1, left - 1) != 0 ? 3u + p[2] : 0;
        } else {
            step = quick_scalar(p, left);
        }
        if (step == 0)
            return 0;
        at += step;
    }
    return at;
}
