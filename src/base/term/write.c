/* Writing to a mesh_buf, a byte buffer that starts with inline storage, then moves to a block and doubles. Each
 * mesh_put function appends one type of term, encoded as a BEAM would. Those for pids and references are in build.c. */
#include <math.h>
#include <string.h>

#include <mesh/term.h>

#include "base/containers/buffers.h"
#include "base/term/block.h"
#include "base/term/head.h"
#include "base/term/nonfinite.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

void mesh_buf_fini(mesh_buf *buf)
{
    if (buf->data != buf->local && buf->data != NULL)
        block_release(block_of_buf(buf));
    mesh_buf_init(buf);
}

static OFF_PATH int term_write_grow(mesh_buf *buf, size_t more)
{
    if (more > MESH_BUF_MAX_BYTES || buf->len > MESH_BUF_MAX_BYTES - more)
        return MESH_ETOOBIG;
    if (buf->data == NULL) /* the buffer was zeroed instead of passed to mesh_buf_init */
        mesh_buf_init(buf);
    if (more <= buf->cap - buf->len)
        return MESH_OK;
    const size_t wanted = max_u64(buf->len + more, min_u64(2 * buf->cap, MESH_BUF_MAX_BYTES));
    const size_t cap = buffers_capacity(sizeof(struct block) + wanted) - sizeof(struct block);
    const bool is_inline = buf->data == buf->local;
    if (!is_inline)
        block_of_buf(buf)->len = buf->len; /* only the content is copied */
    struct block *block = is_inline ? block_create(cap) : block_resize(block_of_buf(buf), cap);
    if (!block)
        return MESH_ENOMEM;
    if (is_inline)
        copy_bytes(block->bytes, buf->local, buf->len);
    buf->data = block->bytes;
    buf->cap = cap;
    return MESH_OK;
}

int mesh_buf_reserve(mesh_buf *buf, size_t more)
{
    return more <= buf->cap - buf->len ? MESH_OK : term_write_grow(buf, more);
}

int mesh_buf_append(mesh_buf *buf, const void *data, size_t len)
{
    int error = mesh_buf_reserve(buf, len);
    if (error)
        return error;
    if (len)
        memcpy(buf->data + buf->len, data, len);
    buf->len += len;
    return MESH_OK;
}

int mesh_encode(mesh_term term, mesh_buf *buf)
{
    const uint8_t version = TAG_VERSION;
    if (term.len == 0)
        return MESH_EINVAL;
    mesh_buf_clear(buf);
    int error = mesh_buf_append(buf, &version, 1);
    if (!error)
        error = mesh_buf_append(buf, term.data, term.len);
    if (error)
        mesh_buf_clear(buf);
    return error;
}

/* Appends a tag, a length of `width` bytes, the byte *extra unless that is NULL, and the data. */
static ON_PATH int term_write_put_counted(mesh_buf *buf, uint8_t tag, unsigned width, const uint8_t *extra,
                                          mesh_bytes bytes)
{
    const size_t head_len = 1 + width + (extra != NULL);
    if (bytes.len > UINT32_MAX)
        return MESH_ETOOBIG;
    int error = mesh_buf_reserve(buf, head_len + bytes.len);
    if (error)
        return error;
    uint8_t *p = buf->data + buf->len;
    p[0] = tag;
    if (width == 1)
        p[1] = (uint8_t)bytes.len;
    else if (width == 2)
        store_be16(p + 1, (uint16_t)bytes.len);
    else
        store_be32(p + 1, (uint32_t)bytes.len);
    if (extra != NULL)
        p[1 + width] = *extra;
    bytes_put(p + head_len, bytes.data, bytes.len);
    buf->len += head_len + bytes.len;
    return MESH_OK;
}

static int term_write_put_header(mesh_buf *buf, uint8_t tag, uint32_t count)
{
    uint8_t bytes[5] = {tag};
    store_be32(bytes + 1, count);
    return mesh_buf_append(buf, bytes, sizeof bytes);
}

int mesh_put_int(mesh_buf *buf, int64_t value)
{
    uint8_t bytes[WIRE_INT_MAX];
    return mesh_buf_append(buf, bytes, (size_t)(wire_put_int(bytes, value) - bytes));
}

int mesh_put_uint(mesh_buf *buf, uint64_t value)
{
    uint8_t bytes[WIRE_INT_MAX];
    return mesh_buf_append(buf, bytes, (size_t)(wire_put_uint(bytes, value) - bytes));
}

int mesh_put_bigint(mesh_buf *buf, bool negative, mesh_bytes magnitude)
{
    const uint8_t *bytes = magnitude.data;
    while (magnitude.len > 0 && bytes[magnitude.len - 1] == 0)
        magnitude.len--;
    if (magnitude.len <= 4) {
        const int64_t value = (int64_t)load_le_part(bytes, magnitude.len);
        return mesh_put_int(buf, negative ? -value : value);
    }
    const bool small = magnitude.len <= 255;
    return term_write_put_counted(buf, small ? TAG_SMALL_BIG : TAG_LARGE_BIG, small ? 1 : 4, &(uint8_t){negative},
                                  magnitude);
}

int mesh_put_float(mesh_buf *buf, double value)
{
    uint8_t bytes[9] = {TAG_NEW_FLOAT};
    if (!isfinite(value))
        return mesh_put_atom(buf, nonfinite_name(value));
    wire_put_double(bytes + 1, value);
    return mesh_buf_append(buf, bytes, sizeof bytes);
}

int mesh_put_bool(mesh_buf *buf, bool value)
{
    return mesh_put_atom(buf, mesh_str(value ? "true" : "false"));
}

int mesh_put_nil(mesh_buf *buf)
{
    return mesh_put_atom(buf, mesh_str("nil"));
}

int mesh_put_empty(mesh_buf *buf)
{
    const uint8_t tag = TAG_NIL;
    return mesh_buf_append(buf, &tag, 1);
}

int mesh_put_atom(mesh_buf *buf, mesh_bytes name)
{
    if (!head_is_atom_name(name))
        return MESH_EINVAL;
    if (name.len > 255)
        return term_write_put_counted(buf, TAG_ATOM_UTF8, 2, NULL, name);
    return term_write_put_counted(buf, TAG_SMALL_ATOM_UTF8, 1, NULL, name);
}

int mesh_put_binary(mesh_buf *buf, mesh_bytes bytes)
{
    return term_write_put_counted(buf, TAG_BINARY, 4, NULL, bytes);
}

int mesh_put_bits(mesh_buf *buf, mesh_bytes bytes, unsigned last_bits)
{
    if (last_bits < 1 || last_bits > 8 || bytes.len == 0)
        return MESH_EINVAL;
    if (last_bits == 8)
        return mesh_put_binary(buf, bytes);
    const int error = term_write_put_counted(buf, TAG_BIT_BINARY, 4, &(uint8_t){(uint8_t)last_bits}, bytes);
    if (!error)
        buf->data[buf->len - 1] &= (uint8_t)(0xFF00u >> last_bits);
    return error;
}

int mesh_put_term(mesh_buf *buf, mesh_term term)
{
    if (term.len == 0)
        return MESH_EINVAL;
    return mesh_buf_append(buf, term.data, term.len);
}

int mesh_put_tuple(mesh_buf *buf, uint32_t arity)
{
    const uint8_t small[2] = {TAG_SMALL_TUPLE, (uint8_t)arity};
    if (arity <= 255)
        return mesh_buf_append(buf, small, sizeof small);
    return term_write_put_header(buf, TAG_LARGE_TUPLE, arity);
}

int mesh_put_list(mesh_buf *buf, uint32_t count)
{
    return count ? term_write_put_header(buf, TAG_LIST, count) : MESH_OK;
}

int mesh_put_map(mesh_buf *buf, uint32_t pairs)
{
    return term_write_put_header(buf, TAG_MAP, pairs);
}
