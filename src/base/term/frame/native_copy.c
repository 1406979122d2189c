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

/* ---- Writing. The functions take the end of the frame, and return its new end, or NULL ---- */

static uint8_t *native_put_array(const struct native_op *op, const uint8_t *object, struct native_ranges *ranges,
                                 mesh_buf *out, uint8_t *to);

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

/* Here and below, `ranges` may be NULL. */
static ON_PATH bool native_is_dead(const struct native_ranges *ranges, const void *pointer)
{
    return ranges != NULL && fields_is_within(ranges->dead, pointer);
}

static ON_PATH bool native_is_shared(const struct native_ranges *ranges, mesh_bytes content)
{
    const uint8_t *data = content.data;
    return ranges != NULL && ranges->inset_at == 0 && content.len > ranges->shared.len / 2 &&
           fields_is_within(ranges->shared, data) && fields_is_within(ranges->shared, data + content.len) &&
           data[content.len] == '\0';
}

/* Returns the bytes of a member that is an array of chars, a mesh_bytes or a term. Their data is NULL if the member is
 * invalid. */
static ON_PATH mesh_bytes native_content_of(const struct native_op *op, const void *at,
                                            const struct native_ranges *ranges)
{
    if (op->kind == NATIVE_CHARS) {
        const size_t len = strnlen(at, op->size);
        return (mesh_bytes){len < op->size ? at : NULL, len};
    }
    mesh_bytes bytes;
    __builtin_memcpy(&bytes, at, sizeof bytes); /* a mesh_term has the same first two members */
    if (native_is_dead(ranges, bytes.data))
        return (mesh_bytes){0};
    if (bytes.len == 0)
        return op->kind == NATIVE_BYTES ? (mesh_bytes){"", 0} : (mesh_bytes){term_nil().data, term_nil().len};
    const bool is_valid =
        bytes.len <= MESH_BUF_MAX_BYTES && (op->kind == NATIVE_BYTES || (bytes.data != NULL && frame_may_embed(bytes)));
    return is_valid ? bytes : (mesh_bytes){0};
}

static ON_PATH mesh_bytes native_text_of(const void *at, const struct native_ranges *ranges)
{
    const char *text = *(const char *const *)at;
    if (__builtin_expect(text == NULL, 0))
        return (mesh_bytes){"", 0};
    return !native_is_dead(ranges, text) ? (mesh_bytes){text, strlen(text)} : (mesh_bytes){0};
}

/* Writes a string or a term, and leaves room for fixed_bytes more. If `leaving` is not NULL, the content is not copied,
 * but recorded there as the frame's inset. */
static ON_PATH uint8_t *native_put_content(mesh_bytes content, size_t fixed_bytes, struct native_ranges *leaving,
                                           mesh_buf *out, uint8_t *to)
{
    if (content.data == NULL || (to = native_reserve(out, to, content.len + fixed_bytes)) == NULL)
        return NULL;
    to = native_put_count(to, content.len);
    to[content.len] = '\0';
    if (leaving != NULL) {
        leaving->inset_at = (size_t)(to - out->data);
        leaving->inset_content = content;
    } else {
        copy_bytes(to, content.data, content.len);
    }
    return to + content.len + 1;
}

/* Writes the values of an object. Room for fixed_bytes is kept before each operation, so that only the values of a
 * variable size have to reserve space. */
static ON_PATH uint8_t *native_put_object(const struct native_op *op, size_t fixed_bytes, const uint8_t *object,
                                          struct native_ranges *ranges, mesh_buf *out, uint8_t *to)
{
    if ((to = native_reserve(out, to, fixed_bytes)) == NULL)
        return NULL;
    for (; op->kind != NATIVE_END; op++) {
        const uint8_t *at = object + op->offset;
        if (op->kind <= NATIVE_BOOL) {
            const size_t size = op->size;
            native_copy(op, to, at);
            to += size;
        } else if (__builtin_expect(op->kind == NATIVE_TEXT, 1)) {
            if ((to = native_put_content(native_text_of(at, ranges), fixed_bytes, NULL, out, to)) == NULL)
                return NULL;
        } else if (op->kind >= NATIVE_CHARS && op->kind <= NATIVE_TERM) {
            const mesh_bytes content = native_content_of(op, at, ranges);
            const bool is_left = op->kind == NATIVE_BYTES && native_is_shared(ranges, content);
            if ((to = native_put_content(content, fixed_bytes, is_left ? ranges : NULL, out, to)) == NULL)
                return NULL;
        } else {
            to = op->kind == NATIVE_ENUM ? native_put_enum(op, at, to) : native_put_array(op, object, ranges, out, to);
            if (to == NULL || (to = native_reserve(out, to, fixed_bytes)) == NULL)
                return NULL;
            op += op->span - 1;
        }
    }
    PATH_ASSUME(to != NULL);
    return to;
}

static OFF_PATH uint8_t *native_put_array(const struct native_op *op, const uint8_t *object,
                                          struct native_ranges *ranges, mesh_buf *out, uint8_t *to)
{
    const uint8_t *at;
    uint64_t count;
    if (!native_open_array(op, object, &at, &count) || (op->kind == NATIVE_LIST && native_is_dead(ranges, at)))
        return NULL;
    to = native_reserve(out, op->kind != NATIVE_FIXED ? native_put_count(to, count) : to, count * op->fixed_bytes);
    if (op->is_flat)
        return to != NULL ? bytes_put(to, at, count * op->size) : NULL;
    for (; count > 0 && to != NULL; count--, at += op->size)
        to = native_put_object(op + 1, op->fixed_bytes, at, ranges, out, to);
    return to;
}

static ON_PATH bool native_put_frame(const struct native_part *part, uint32_t head, const void *object,
                                     size_t max_bytes, struct native_ranges *ranges, mesh_buf *out)
{
    uint8_t *end = native_put_count(out->data, head); /* every buffer has room for the head */
    end = part->ops != NULL ? native_put_object(part->ops, part->fixed_bytes, object, ranges, out, end) : NULL;
    const size_t len = (uintptr_t)end - (uintptr_t)out->data;
    if (__builtin_expect(end != NULL && (frame_bound_fits(part->base, part->ratio, len, max_bytes) ||
                                         frame_fits((mesh_term){out->data, len, NULL}, max_bytes)),
                         1)) {
        out->sound = out->len = len;
        return true;
    }
    out->sound = out->len = 0;
    return false;
}

OFF_PATH PATH_ENTRY bool native_write(const struct native_part *part, uint32_t head, const void *object,
                                      size_t max_bytes, mesh_buf *out)
{
    return native_put_frame(part, head, object, max_bytes, NULL, out);
}

OFF_PATH PATH_ENTRY bool native_write_around(const struct native_part *part, uint32_t head, const void *object,
                                             size_t max_bytes, mesh_buf *out, struct native_ranges *ranges)
{
    return native_put_frame(part, head, object, max_bytes, ranges, out);
}

/* ---- Reading. The functions take the place of a value in the frame, and return its end, or NULL ---- */

static const uint8_t *native_get_array(const struct native_op *op, uint8_t *object, struct native_memory *memory,
                                       const uint8_t *from);

/* Returns the address at which the program gets the `size` bytes at `data`: `data` itself, or a copy if memory->copies
 * is set. Returns NULL if memory is exhausted. */
static ON_PATH const uint8_t *native_keep(const struct native_memory *memory, const uint8_t *data, size_t size)
{
    if (__builtin_expect(memory == NULL || !memory->copies, 1))
        return data;
    uint8_t *copy = arena_allocate(memory->arena, size);
    if (copy != NULL)
        copy_bytes(copy, data, size);
    return copy;
}

/* Reads a string or a term into a member of this kind. A C string cannot have a NUL. */
static ON_PATH const uint8_t *native_get_content(const struct native_op *op, uint8_t kind, void *at,
                                                 const struct native_memory *memory, const uint8_t *from)
{
    const size_t len = load_le32(from);
    const uint8_t *data = from + sizeof(uint32_t), *end = data + len + 1;
    if (__builtin_expect(memory != NULL && data == memory->inset, 0))
        data = memory->inset_content;
    if (kind <= NATIVE_TEXT && strlen((const char *)data) != len)
        return NULL;
    if (kind == NATIVE_CHARS) {
        if (len >= op->size)
            return NULL;
        copy_bytes(at, data, len);
        return end;
    }
    if ((data = native_keep(memory, data, len + 1)) == NULL)
        return NULL;
    if (kind == NATIVE_TEXT)
        *(const char **)at = (const char *)data;
    else if (kind == NATIVE_BYTES)
        *(mesh_bytes *)at = (mesh_bytes){data, len};
    else
        *(mesh_term *)at = (mesh_term){data, len, NULL};
    return end;
}

static ON_PATH const uint8_t *native_get_object(const struct native_op *op, uint8_t *object,
                                                struct native_memory *memory, const uint8_t *from)
{
    for (; op->kind != NATIVE_END; op++) {
        uint8_t *at = object + op->offset;
        if (op->kind <= NATIVE_BOOL) {
            const size_t size = op->size;
            native_copy(op, at, from);
            from += size;
        } else if (__builtin_expect(op->kind == NATIVE_TEXT, 1)) {
            if ((from = native_get_content(op, NATIVE_TEXT, at, memory, from)) == NULL)
                return NULL;
        } else if (op->kind == NATIVE_ENUM) {
            fields_store(at, op->size, load_le32(from));
            from += sizeof(uint32_t);
        } else if (op->kind <= NATIVE_TERM) {
            if ((from = native_get_content(op, op->kind, at, memory, from)) == NULL)
                return NULL;
        } else {
            if ((from = native_get_array(op, object, memory, from)) == NULL)
                return NULL;
            op += op->span - 1;
        }
    }
    PATH_ASSUME(from != NULL);
    return from;
}

/* Gives a list its own elements, which are aligned, and which the program may change. */
static bool native_open_list(const struct native_op *op, struct fields_list *list, struct native_memory *memory,
                             size_t count)
{
    const size_t size = count * op->size;
    *list = (struct fields_list){.count = count};
    if (count == 0)
        return true;
    assert(memory != NULL);
    if ((memory->list_bytes += size) > NATIVE_LISTS_MAX_BYTES ||
        (list->items = arena_allocate(memory->arena, size)) == NULL)
        return false;
    if (op->has_gaps)
        memset(list->items, 0, size);
    return true;
}

static OFF_PATH const uint8_t *native_get_array(const struct native_op *op, uint8_t *object,
                                                struct native_memory *memory, const uint8_t *from)
{
    uint8_t *at = object + op->offset;
    size_t count = op->kind != NATIVE_FIXED ? load_le32(from) : op->row->capacity;
    from += op->kind != NATIVE_FIXED ? sizeof(uint32_t) : 0;
    if (op->kind == NATIVE_LIST) {
        struct fields_list *list = (void *)at;
        if (!native_open_list(op, list, memory, count))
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
        from = native_get_object(op + 1, at, memory, from);
    return from;
}

OFF_PATH PATH_ENTRY bool native_read(const struct native_part *part, mesh_bytes frame, void *object,
                                     struct native_memory *memory)
{
    const uint8_t *start = frame.data;
    if (part->has_gaps)
        native_zero(object, part->size);
    const uint8_t *end = native_get_object(part->ops, object, memory, start + FRAME_HEAD_BYTES);
    assert(!CHECKED_BUILD || end == NULL || end == start + frame.len);
    return end != NULL;
}
