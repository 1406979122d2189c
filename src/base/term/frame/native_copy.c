/* Runs the copy operations of a plan: see native.h. A program may have left any bytes in a struct, so the writer checks
 * each member before it uses it as a length or an index. The functions recurse over the tables. */
#include <assert.h>
#include <string.h>

#include "base/containers/arena.h"
#include "base/term/fields/fields.h"
#include "base/term/frame/native.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"

/* The most that one read allocates for lists. It is below the limit for terms, whose reader reports the error. */
enum { NATIVE_LISTS_MAX_BYTES = MESH_BUF_MAX_BYTES / 4 };

/* ---- Writing. The functions take the end of the frame, and return its new end, or NULL ---- */

static uint8_t *native_put_object(const struct native_op *op, const uint8_t *object, mesh_buf *out, uint8_t *to);

static OFF_PATH uint8_t *native_grow(mesh_buf *out, const uint8_t *to, size_t size)
{
    out->len = (size_t)(to - out->data);
    return mesh_buf_reserve(out, size) == MESH_OK ? out->data + out->len : NULL;
}

/* Makes room for size bytes, and returns their place. */
static ON_PATH uint8_t *native_reserve(mesh_buf *out, uint8_t *to, size_t size)
{
    return __builtin_expect(size <= (size_t)(out->data + out->cap - to), 1) ? to : native_grow(out, to, size);
}

static ON_PATH uint8_t *native_put(mesh_buf *out, uint8_t *to, const void *from, size_t size)
{
    if ((to = native_reserve(out, to, size)) == NULL)
        return NULL;
    copy_bytes(to, from, size);
    return to + size;
}

static ON_PATH uint8_t *native_put_bytes(mesh_buf *out, uint8_t *to, mesh_bytes bytes)
{
    const uint32_t len = (uint32_t)bytes.len;
    if (bytes.len > MESH_BUF_MAX_BYTES || (bytes.data == NULL && len > 0) ||
        (to = native_reserve(out, to, sizeof len + bytes.len + 1)) == NULL)
        return NULL;
    __builtin_memcpy(to, &len, sizeof len);
    copy_bytes(to + sizeof len, bytes.data, len);
    to[sizeof len + len] = '\0';
    return to + sizeof len + len + 1;
}

static OFF_PATH uint8_t *native_put_enum(const struct native_op *op, const uint8_t *at, mesh_buf *out, uint8_t *to)
{
    const char *const *names = op->row->details;
    const uint64_t value = op->size == sizeof(uint32_t) ? load_le32(at) : fields_load(at, op->size, false);
    return value < op->row->name_count && names[value] != NULL
               ? native_put(out, to, &(uint32_t){(uint32_t)value}, sizeof(uint32_t))
               : NULL;
}

static OFF_PATH uint8_t *native_put_term(const mesh_term *given, mesh_buf *out, uint8_t *to)
{
    const mesh_term term = given->len > 0 ? *given : term_nil();
    const mesh_bytes bytes = {term.data, term.len};
    return term.data != NULL && frame_may_embed(bytes) ? native_put_bytes(out, to, bytes) : NULL;
}

static OFF_PATH uint8_t *native_put_array(const struct native_op *op, const uint8_t *object, mesh_buf *out, uint8_t *to)
{
    const uint8_t *at = object + op->offset;
    uint64_t count = op->row->capacity, most = count;
    if (op->kind == NATIVE_LIST) {
        const struct fields_list *list = (const void *)at;
        at = list->items;
        count = list->count;
        most = at != NULL ? MESH_TERM_MAX_ELEMENTS : 0;
    } else if (op->kind == NATIVE_COUNTED) {
        count = fields_load(object + op->count_offset, op->row->count_size, op->row->count_kind == MESH_FIELD_INT_);
    }
    if (count > most)
        return NULL;
    if (op->kind != NATIVE_FIXED)
        to = native_put(out, to, &(uint32_t){(uint32_t)count}, sizeof(uint32_t));
    if (op->is_flat)
        return to != NULL ? native_put(out, to, at, count * op->size) : NULL;
    for (; count > 0 && to != NULL; count--, at += op->size)
        to = native_put_object(op + 1, at, out, to);
    return to;
}

static ON_PATH uint8_t *native_put_value(const struct native_op *op, const uint8_t *object, mesh_buf *out, uint8_t *to)
{
    const void *at = object + op->offset;
    mesh_bytes bytes;
    if (op->kind == NATIVE_COPY)
        return native_put(out, to, at, op->size);
    switch (op->kind) {
    case NATIVE_BOOL:
        return native_put(out, to, &(uint8_t){*(const uint8_t *)at != 0}, 1);
    case NATIVE_ENUM:
        return native_put_enum(op, at, out, to);
    case NATIVE_CHARS:
        bytes = (mesh_bytes){at, strnlen(at, op->size)};
        if (bytes.len == op->size)
            return NULL;
        break;
    case NATIVE_TEXT:
        bytes = mesh_str(*(const char *const *)at);
        break;
    case NATIVE_BYTES:
        bytes = *(const mesh_bytes *)at;
        break;
    case NATIVE_TERM:
        return native_put_term(at, out, to);
    default:
        return native_put_array(op, object, out, to);
    }
    return native_put_bytes(out, to, bytes);
}

static uint8_t *native_put_object(const struct native_op *op, const uint8_t *object, mesh_buf *out, uint8_t *to)
{
    for (; op->kind != NATIVE_END && to != NULL; op += op->span)
        to = native_put_value(op, object, out, to);
    return to;
}

bool native_write(const struct native_part *part, uint32_t head, const void *object, size_t max_bytes, mesh_buf *out)
{
    __builtin_memcpy(out->data, &head, sizeof head); /* every buffer has room for that */
    const uint8_t *end = part->ops != NULL ? native_put_object(part->ops, object, out, out->data + sizeof head) : NULL;
    const size_t len = end != NULL ? (size_t)(end - out->data) : 0;
    const bool fits = end != NULL && frame_fits((mesh_term){out->data, len, NULL}, max_bytes);
    out->sound = out->len = fits ? len : 0;
    return fits;
}

/* ---- Reading. The functions take the place of a value in the frame, and return its end, or NULL ---- */

struct native_reader {
    struct native_memory memory;
    size_t list_bytes;
};

static const uint8_t *native_get_object(const struct native_op *op, uint8_t *object, struct native_reader *r,
                                        const uint8_t *from);

static ON_PATH const uint8_t *native_get_bytes(const struct native_op *op, void *at, const struct native_reader *r,
                                               const uint8_t *from)
{
    const size_t len = load_le32(from);
    const uint8_t *data = from + sizeof(uint32_t), *end = data + len + 1;
    if (op->kind <= NATIVE_TEXT && strlen((const char *)data) != len)
        return NULL;
    if (op->kind == NATIVE_CHARS) {
        if (len >= op->size)
            return NULL;
        copy_bytes(at, data, len);
        return end;
    }
    if (r->memory.copies) {
        void *copy = arena_allocate(r->memory.arena, len + 1);
        if (copy == NULL)
            return NULL;
        data = memcpy(copy, data, len + 1);
    }
    if (op->kind == NATIVE_TEXT)
        *(const char **)at = (const char *)data;
    else if (op->kind == NATIVE_BYTES)
        *(mesh_bytes *)at = (mesh_bytes){data, len};
    else
        *(mesh_term *)at = (mesh_term){data, len, NULL};
    return end;
}

/* Gives a list its own elements, which are aligned, and which the program may change. */
static bool native_open_list(const struct native_op *op, struct fields_list *list, struct native_reader *r,
                             size_t count)
{
    const size_t size = count * op->size;
    *list = (struct fields_list){.count = count};
    if (count == 0)
        return true;
    if ((r->list_bytes += size) > NATIVE_LISTS_MAX_BYTES ||
        (list->items = arena_allocate(r->memory.arena, size)) == NULL)
        return false;
    if (op->has_gaps)
        memset(list->items, 0, size);
    return true;
}

static OFF_PATH const uint8_t *native_get_array(const struct native_op *op, uint8_t *object, struct native_reader *r,
                                                const uint8_t *from)
{
    uint8_t *at = object + op->offset;
    size_t count = op->kind != NATIVE_FIXED ? load_le32(from) : op->row->capacity;
    from += op->kind != NATIVE_FIXED ? sizeof(uint32_t) : 0;
    if (op->kind == NATIVE_LIST) {
        struct fields_list *list = (void *)at;
        if (!native_open_list(op, list, r, count))
            return NULL;
        at = list->items;
    } else if (op->kind == NATIVE_COUNTED) {
        if (count > op->row->capacity)
            return NULL;
        fields_store(object + op->count_offset, op->row->count_size, count);
    }
    if (op->is_flat) {
        bytes_put(at, from, count * op->size);
        return from + count * op->size;
    }
    for (; count > 0 && from != NULL; count--, at += op->size)
        from = native_get_object(op + 1, at, r, from);
    return from;
}

static const uint8_t *native_get_object(const struct native_op *op, uint8_t *object, struct native_reader *r,
                                        const uint8_t *from)
{
    for (; op->kind != NATIVE_END && from != NULL; op += op->span) {
        uint8_t *at = object + op->offset;
        if (op->kind <= NATIVE_BOOL) {
            copy_bytes(at, from, op->size);
            from += op->size;
        } else if (op->kind == NATIVE_ENUM) {
            fields_store(at, op->size, load_le32(from));
            from += sizeof(uint32_t);
        } else {
            from = op->kind <= NATIVE_TERM ? native_get_bytes(op, at, r, from) : native_get_array(op, object, r, from);
        }
    }
    return from;
}

bool native_read(const struct native_part *part, mesh_term frame, void *object, struct native_memory memory)
{
    if (part->has_gaps)
        memset(object, 0, part->size);
    const uint8_t *end =
        native_get_object(part->ops, object, &(struct native_reader){memory, 0}, frame.data + FRAME_HEAD_BYTES);
    assert(end == NULL || end == frame.data + frame.len);
    return end != NULL;
}
