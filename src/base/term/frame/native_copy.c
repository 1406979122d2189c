/* Runs the copy operations of a plan: see native.h. A program may have left any bytes in a struct, so the writer checks
 * each member before it uses it as a length or an index. The functions recurse over the tables. */
#include <assert.h>
#include <string.h>

#include "base/containers/arena.h"
#include "base/term/fields/fields.h"
#include "base/term/fields/memory.h"
#include "base/term/frame/native.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"

/* The most that one read allocates for lists. It is below the limit for terms, whose reader reports the error. */
enum { NATIVE_LISTS_MAX_BYTES = MESH_BUF_MAX_BYTES / 4 };

/* Finds the elements of an array or a list. Returns false if their count is invalid. */
static ON_PATH bool native_open_array(const struct native_op *op, const uint8_t *object, const uint8_t **first,
                                      uint64_t *count)
{
    *first = object + op->offset;
    *count = op->row->capacity;
    if (op->kind == NATIVE_LIST) {
        const struct fields_list *list = (const void *)*first;
        *first = list->items;
        *count = list->count;
        return *count <= (*first != NULL ? MESH_TERM_MAX_ELEMENTS : 0);
    }
    if (op->kind == NATIVE_COUNTED)
        *count = fields_load(object + op->count_offset, op->row->count_size, op->row->count_kind == MESH_FIELD_INT_);
    return *count <= op->row->capacity;
}

/* ---- Pointers ---- */

/* Tests each operation on `count` objects, so that one without pointers costs the same for any number. */
static bool native_run_may_point_into(const struct native_op *op, const uint8_t *objects, uint64_t count, size_t stride,
                                      mesh_bytes range)
{
    for (; op->kind != NATIVE_END; op += op->span) {
        for (uint64_t i = 0; op->kind >= NATIVE_TEXT && i < count; i++) {
            const uint8_t *object = objects + i * stride, *first;
            uint64_t elements;
            if ((op->kind < NATIVE_FIXED || op->kind == NATIVE_LIST) &&
                fields_is_within(range, *(const void *const *)(const void *)(object + op->offset)))
                return true;
            if (op->kind >= NATIVE_FIXED && (!native_open_array(op, object, &first, &elements) ||
                                             native_run_may_point_into(op + 1, first, elements, op->size, range)))
                return true;
        }
    }
    return false;
}

bool native_may_point_into(const struct native_part *part, const void *object, mesh_bytes range)
{
    return part->ops == NULL || native_run_may_point_into(part->ops, object, 1, 0, range);
}

/* ---- Writing. The functions take the end of the frame, and return its new end, or NULL ---- */

static uint8_t *native_put_array(const struct native_op *op, const uint8_t *object, mesh_buf *out, uint8_t *to);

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

static ON_PATH uint8_t *native_put_count(uint8_t *to, uint64_t count)
{
    __builtin_memcpy(to, &(uint32_t){(uint32_t)count}, sizeof(uint32_t));
    return to + sizeof(uint32_t);
}

static OFF_PATH uint8_t *native_put_enum(const struct native_op *op, const uint8_t *at, uint8_t *to)
{
    const char *const *names = op->row->details;
    const uint64_t value = op->size == sizeof(uint32_t) ? load_le32(at) : fields_load(at, op->size, false);
    return value < op->row->name_count && names[value] != NULL ? native_put_count(to, value) : NULL;
}

/* Returns the bytes of a member that is a string or a term. Their data is NULL if the member is invalid. */
static ON_PATH mesh_bytes native_content_of(const struct native_op *op, const void *at)
{
    if (op->kind == NATIVE_TEXT) {
        const char *text = *(const char *const *)at;
        return text != NULL ? (mesh_bytes){text, strlen(text)} : (mesh_bytes){"", 0};
    }
    if (op->kind == NATIVE_CHARS) {
        const size_t len = strnlen(at, op->size);
        return (mesh_bytes){len < op->size ? at : NULL, len};
    }
    mesh_bytes bytes;
    __builtin_memcpy(&bytes, at, sizeof bytes); /* a mesh_term has the same first two members */
    if (bytes.len == 0)
        return op->kind == NATIVE_BYTES ? (mesh_bytes){"", 0} : (mesh_bytes){term_nil().data, term_nil().len};
    const bool is_valid =
        bytes.len <= MESH_BUF_MAX_BYTES && (op->kind == NATIVE_BYTES || (bytes.data != NULL && frame_may_embed(bytes)));
    return is_valid ? bytes : (mesh_bytes){0};
}

/* There is room for fixed_bytes before each operation, so that only those of a variable size have to make room. */
static ON_PATH uint8_t *native_put_object(const struct native_op *op, size_t fixed_bytes, const uint8_t *object,
                                          mesh_buf *out, uint8_t *to)
{
    if ((to = native_reserve(out, to, fixed_bytes)) == NULL)
        return NULL;
    for (;; op++) {
        const uint8_t *at = object + op->offset;
        if (op->kind == NATIVE_COPY) {
            copy_bytes(to, at, op->size);
            to += op->size;
        } else if (op->kind == NATIVE_END) {
            return to;
        } else if (op->kind >= NATIVE_CHARS && op->kind <= NATIVE_TERM) {
            const mesh_bytes content = native_content_of(op, at);
            if (content.data == NULL || (to = native_reserve(out, to, content.len + fixed_bytes)) == NULL)
                return NULL;
            to = native_put_count(to, content.len);
            copy_bytes(to, content.data, content.len);
            to += content.len;
            *to++ = '\0';
        } else if (op->kind == NATIVE_BOOL) {
            *to++ = *at != 0;
        } else {
            to = op->kind == NATIVE_ENUM ? native_put_enum(op, at, to) : native_put_array(op, object, out, to);
            if (to == NULL || (to = native_reserve(out, to, fixed_bytes)) == NULL)
                return NULL;
            op += op->span - 1;
        }
    }
}

static OFF_PATH uint8_t *native_put_array(const struct native_op *op, const uint8_t *object, mesh_buf *out, uint8_t *to)
{
    const uint8_t *at;
    uint64_t count;
    if (!native_open_array(op, object, &at, &count))
        return NULL;
    to = native_reserve(out, op->kind != NATIVE_FIXED ? native_put_count(to, count) : to, count * op->fixed_bytes);
    if (op->is_flat)
        return to != NULL ? bytes_put(to, at, count * op->size) : NULL;
    for (; count > 0 && to != NULL; count--, at += op->size)
        to = native_put_object(op + 1, op->fixed_bytes, at, out, to);
    return to;
}

bool native_write(const struct native_part *part, uint32_t head, const void *object, size_t max_bytes, mesh_buf *out)
{
    uint8_t *end = native_put_count(out->data, head); /* every buffer has room for that */
    end = part->ops != NULL ? native_put_object(part->ops, part->fixed_bytes, object, out, end) : NULL;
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

static const uint8_t *native_get_array(const struct native_op *op, uint8_t *object, struct native_reader *r,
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

static ON_PATH const uint8_t *native_get_object(const struct native_op *op, uint8_t *object, struct native_reader *r,
                                                const uint8_t *from)
{
    for (; op->kind != NATIVE_END; op++) {
        uint8_t *at = object + op->offset;
        if (op->kind <= NATIVE_BOOL) {
            copy_bytes(at, from, op->size);
            from += op->size;
        } else if (op->kind == NATIVE_ENUM) {
            fields_store(at, op->size, load_le32(from));
            from += sizeof(uint32_t);
        } else if (op->kind <= NATIVE_TERM) {
            if ((from = native_get_bytes(op, at, r, from)) == NULL)
                return NULL;
        } else {
            if ((from = native_get_array(op, object, r, from)) == NULL)
                return NULL;
            op += op->span - 1;
        }
    }
    return from;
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

bool native_read(const struct native_part *part, mesh_term frame, void *object, struct native_memory memory)
{
    if (part->has_gaps)
        native_zero(object, part->size);
    const uint8_t *end =
        native_get_object(part->ops, object, &(struct native_reader){memory, 0}, frame.data + FRAME_HEAD_BYTES);
    assert(!CHECKED_BUILD || end == NULL || end == frame.data + frame.len);
    return end != NULL;
}
