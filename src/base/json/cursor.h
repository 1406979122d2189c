/* Inline versions of the mesh_read and mesh_put functions, with the same results. JSON has an element for every few
 * bytes, so a call into libmesh for each would cost more than the conversion. Rare encodings still make that call. */
#ifndef BASE_JSON_CURSOR_H
#define BASE_JSON_CURSOR_H

#include <mesh/term.h>

#include "base/term/text/chunk.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"

/* Whether the next term has this tag, and at least len bytes are left. */
static ON_PATH bool cursor_begins(const mesh_reader *r, enum tag tag, size_t len)
{
    return (size_t)(r->end - r->at) >= len && r->at[0] == tag && r->chars == 0;
}

/* Returns the type of the next term. Unlike mesh_read_type, it may not notice that the term is truncated. */
static ON_PATH enum mesh_type cursor_type(const mesh_reader *r)
{
    static const uint8_t types[256] = {[TAG_SMALL_INTEGER] = MESH_TYPE_INT,
                                       [TAG_INTEGER] = MESH_TYPE_INT,
                                       [TAG_SMALL_BIG] = MESH_TYPE_INT,
                                       [TAG_NEW_FLOAT] = MESH_TYPE_FLOAT,
                                       [TAG_SMALL_ATOM_UTF8] = MESH_TYPE_ATOM,
                                       [TAG_BINARY] = MESH_TYPE_BINARY,
                                       [TAG_NIL] = MESH_TYPE_EMPTY,
                                       [TAG_LIST] = MESH_TYPE_LIST,
                                       [TAG_MAP] = MESH_TYPE_MAP};
    return r->chars == 0 && r->at != r->end && types[*r->at] != 0 ? (enum mesh_type)types[*r->at] : mesh_read_type(r);
}

static ON_PATH int cursor_advance(mesh_reader *r, size_t len)
{
    r->at += len;
    return MESH_OK;
}

static ON_PATH int cursor_read_int(mesh_reader *r, int64_t *out)
{
    if (!cursor_begins(r, TAG_SMALL_INTEGER, 2) && !cursor_begins(r, TAG_INTEGER, 5))
        return mesh_read_int(r, out);
    *out = r->at[0] == TAG_INTEGER ? (int32_t)load_be32(r->at + 1) : r->at[1];
    return cursor_advance(r, r->at[0] == TAG_INTEGER ? 5 : 2);
}

static ON_PATH int cursor_read_binary(mesh_reader *r, mesh_bytes *out)
{
    if (!cursor_begins(r, TAG_BINARY, 5) || (size_t)(r->end - r->at) - 5 < load_be32(r->at + 1))
        return mesh_read_binary(r, out);
    *out = (mesh_bytes){r->at + 5, load_be32(r->at + 1)};
    return cursor_advance(r, 5 + out->len);
}

static ON_PATH int cursor_read_atom(mesh_reader *r, mesh_bytes *out)
{
    if (!cursor_begins(r, TAG_SMALL_ATOM_UTF8, 2) || (size_t)(r->end - r->at) - 2 < r->at[1])
        return mesh_read_atom(r, out);
    *out = (mesh_bytes){r->at + 2, r->at[1]};
    return cursor_advance(r, 2 + out->len);
}

static ON_PATH int cursor_reserve(mesh_buf *out, size_t more)
{
    return more <= out->cap - out->len ? MESH_OK : mesh_buf_reserve(out, more);
}

static ON_PATH int cursor_append(mesh_buf *out, const void *data, size_t len)
{
    if (len > out->cap - out->len)
        return mesh_buf_append(out, data, len);
    copy_bytes(out->data + out->len, data, len);
    out->len += len;
    return MESH_OK;
}

static ON_PATH int cursor_put_byte(mesh_buf *out, uint8_t byte)
{
    const int rc = cursor_reserve(out, 1);
    if (rc == MESH_OK)
        out->data[out->len++] = byte;
    return rc;
}

/* Appends the header of a binary, a map, or a list that is not empty. */
static ON_PATH int cursor_put_header(mesh_buf *out, enum tag tag, uint32_t count)
{
    const int rc = cursor_reserve(out, 5);
    if (rc != MESH_OK)
        return rc;
    uint8_t *at = out->data + out->len;
    out->len += 5;
    at[0] = (uint8_t)tag;
    store_be32(at + 1, count);
    return MESH_OK;
}

static ON_PATH int cursor_put_binary(mesh_buf *out, mesh_bytes bytes)
{
    if (5 + bytes.len > out->cap - out->len)
        return mesh_put_binary(out, bytes);
    uint8_t *at = out->data + out->len;
    out->len += 5 + bytes.len;
    at[0] = TAG_BINARY;
    store_be32(at + 1, (uint32_t)bytes.len);
    copy_bytes(at + 5, bytes.data, bytes.len);
    return MESH_OK;
}

/* Appends an atom. Unlike mesh_put_atom, it does not check the name, which must be valid UTF-8. */
static ON_PATH int cursor_put_atom(mesh_buf *out, mesh_bytes name)
{
    if (name.len > UINT8_MAX || 2 + name.len > out->cap - out->len)
        return mesh_put_atom(out, name);
    uint8_t *at = out->data + out->len;
    out->len += 2 + name.len;
    at[0] = TAG_SMALL_ATOM_UTF8;
    at[1] = (uint8_t)name.len;
    copy_bytes(at + 2, name.data, name.len);
    return MESH_OK;
}

static ON_PATH int cursor_put_int(mesh_buf *out, int64_t value)
{
    const int rc = cursor_reserve(out, WIRE_INT_MAX);
    if (rc == MESH_OK)
        out->len = (size_t)(wire_put_int(out->data + out->len, value) - out->data);
    return rc;
}

/* Returns the hash of an object's key, for convert_pop_distinct_hashes. It is never 0. */
static ON_PATH uint64_t cursor_hash_key(const uint8_t *key, size_t len)
{
    const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t hash = (uint64_t)len << 56;
    for (; len >= 8; key += 8, len -= 8) {
        hash = (hash ^ load_le64(key)) * factor;
        hash ^= hash >> 32;
    }
    return (hash ^ load_le_part(key, len)) * factor | 1;
}

/* ---- The text of strings, which is tested in chunks ---- */

/* Returns the length of a chunk's text before its first quote, backslash or control character. With `is_ascii`, which
 * should be a constant, a byte beyond ASCII ends it too. */
static ON_PATH size_t cursor_plain_len(text_chunk chunk, bool is_ascii)
{
    /* The XOR swaps the quote with the space, so that one comparison finds both the quote and the control
     * characters. */
    const text_chunk moved = chunk ^ 2;
    const text_chunk is_high = is_ascii ? moved > ' ' : (moved ^ INT8_MIN) > INT8_MIN + ' ';
    return chunk_first_clear(is_high & ~(chunk == '\\'));
}

/* Copies a chunk, and returns the length of its plain ASCII text. */
static ON_PATH size_t cursor_copy_chunk(uint8_t *to, const uint8_t *from)
{
    return cursor_plain_len(chunk_copy(to, from), true);
}

/* Copies up to len bytes of text, stopping where cursor_plain_len would, and returns the number copied. It may
 * overwrite up to CHUNK_BYTES further bytes of the destination. */
static ON_PATH size_t cursor_copy_plain(uint8_t *to, const uint8_t *from, size_t len, bool is_ascii)
{
    size_t n = 0;
    for (const size_t whole = len - len % CHUNK_BYTES; n < whole; n += CHUNK_BYTES) {
        const size_t plain = cursor_plain_len(chunk_copy(to + n, from + n), is_ascii);
        if (plain < CHUNK_BYTES)
            return n + plain;
    }
    __builtin_memset(to + n, 0, CHUNK_BYTES); /* the last bytes are tested in their copy, where a NUL ends them */
    copy_few(to + n, from + n, len % CHUNK_BYTES);
    return n + cursor_plain_len(chunk_load(to + n), is_ascii);
}

/* Like cursor_copy_plain, but for UTF-8 text. Sets *is_valid to whether the copied text is valid UTF-8. */
static ON_PATH size_t cursor_copy_utf8(uint8_t *to, const uint8_t *from, size_t len, bool *is_valid)
{
    const size_t ascii = cursor_copy_plain(to, from, len, true);
    *is_valid = true;
    if (ascii == len || from[ascii] < 0x80)
        return ascii;
    const size_t rest = cursor_copy_plain(to + ascii, from + ascii, len - ascii, false);
    *is_valid = utf8_count(from + ascii, rest, &(size_t){0});
    return ascii + rest;
}

#endif
