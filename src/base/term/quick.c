/* Fast validation of usual terms, in a single pass.
 *
 * quick_length needs no stack, only a count of the unread elements. It accepts a map only if that is flat: at most
 * KEYS_MAX distinct keys (ASCII atoms or binaries), with scalar values. quick_walk has a small stack, and tells the
 * keys of a map apart by their hashes. */
#include "base/term/quick.h"

#include <string.h>

#include "base/term/wire.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"

enum { KEYS_MAX = 8 };
enum { QUICK_WALK_DEPTH = 12, QUICK_WALK_KEYS = 64 /* the most keys in all open maps together */ };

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

/* An open container. */
struct quick_level {
    uint32_t left;      /* the number of the container's unread elements, or pairs */
    uint32_t first_key; /* the index of the hash of a map's first key; UINT32_MAX for another container */
    uint64_t seen;      /* a bit for the hash of each of a map's keys, which avoids most searches for a duplicate */
};

/* Validates a map's key, and returns its encoded size, or 0. Equal keys have equal hashes. The map's header precedes
 * the key, so the eight bytes that end with it can be read. */
static ON_PATH size_t quick_key(const uint8_t *p, size_t left, uint64_t *hash)
{
    const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
    if (left < 3 || (p[0] != TAG_SMALL_ATOM_UTF8 && (p[0] != TAG_BINARY || left < 5)))
        return 0;
    const size_t len = p[0] == TAG_BINARY ? 5 + (size_t)load_be32(p + 1) : 2 + (size_t)p[1];
    if (len < 3 || len > left)
        return 0;
    uint64_t word = load_le64(p + len - 8);
    if (len <= 8) {
        word >>= 64 - 8 * len;
        if ((word & UINT64_C(0x8080808080808080)) != 0)
            return 0;
    } else if (p[0] == TAG_BINARY || quick_ascii_name(p, left) != 0) {
        word ^= load_le64(p) * factor;
    } else {
        return 0;
    }
    *hash = word * factor;
    return len;
}

static ON_PATH bool quick_add_key(struct quick_level *map, uint64_t *hashes, uint32_t *count, uint64_t hash)
{
    const uint64_t bit = UINT64_C(1) << (hash >> 58);
    for (uint32_t i = map->first_key; (map->seen & bit) != 0 && i < *count; i++)
        if (hashes[i] == hash)
            return false;
    if (*count == QUICK_WALK_KEYS)
        return false;
    map->seen |= bit;
    hashes[(*count)++] = hash;
    return true;
}

/* Returns the size of a container's header, or of a whole compact list, or 0. Sets *count to its elements or pairs. */
static ON_PATH size_t quick_header(const uint8_t *p, size_t left, uint64_t *count)
{
    *count = 0;
    if (p[0] == TAG_SMALL_TUPLE && left >= 2) {
        *count = p[1];
        return 2;
    }
    if (left >= 5 && (p[0] == TAG_MAP || (p[0] == TAG_LIST && load_be32(p + 1) > 0))) {
        *count = (uint64_t)load_be32(p + 1) + (p[0] == TAG_LIST);
        return 5;
    }
    const size_t characters = p[0] == TAG_STRING && left >= 3 ? load_be16(p + 1) : 0;
    return characters > 0 && characters <= left - 3 ? 3 + characters : 0;
}

bool quick_walk(const uint8_t *data, size_t len, struct quick_extent *walk)
{
    struct quick_level outer[QUICK_WALK_DEPTH], top = {1, UINT32_MAX, 0};
    uint64_t hashes[QUICK_WALK_KEYS], hash, count, elements = 1;
    const uint8_t *p = data, *const end = data + len;
    uint32_t depth = 0, keys = 0;
    for (size_t step; p != end; p += step) {
        if (top.first_key != UINT32_MAX && ((step = quick_key(p, (size_t)(end - p), &hash)) == 0 ||
                                            !quick_add_key(&top, hashes, &keys, hash) || (p += step) == end))
            break;
        top.left--;
        if ((step = quick_scalar(p, (size_t)(end - p))) == 0) {
            if ((step = quick_header(p, (size_t)(end - p), &count)) == 0)
                break;
            if (count > 0) {
                elements += *p == TAG_MAP ? 2 * count : count;
                if (depth == walk->depth || depth == QUICK_WALK_DEPTH || elements > walk->elements)
                    break;
                outer[depth++] = top;
                top = (struct quick_level){(uint32_t)count, *p == TAG_MAP ? keys : UINT32_MAX, 0};
            }
        }
        for (; top.left == 0; top = outer[--depth]) {
            if (depth == 0) {
                walk->scanned = (size_t)(p + step - data);
                if (walk->elements == 0)
                    return false;
                walk->elements = (uint32_t)elements;
                return true;
            }
            keys = top.first_key < keys ? top.first_key : keys;
        }
    }
    walk->scanned = (size_t)(p - data);
    return false;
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
