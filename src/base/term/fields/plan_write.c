/* Writes a struct as a map, by its plan, with the same bytes as write.c.
 *
 * The position `to` stays in a register, and out->len follows it only when the buffer grows. A struct reserves the
 * space for all its keys and numbers at once. A value of unbounded size reserves its own space, and again that of the
 * steps after it. Each function returns the end of what it wrote, or NULL after any error, which write.c then finds
 * again and explains. */
#include <math.h>
#include <string.h>

#include "base/term/fields/plan.h"
#include "base/term/nonfinite.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"

/* The most elements of an array of numbers for which space is reserved at once. */
enum { FIELDS_BATCH = 256 };

_Static_assert(FIELDS_BOUNDED_BYTES >= WIRE_INT_MAX && FIELDS_BOUNDED_BYTES >= (int)NONFINITE_TERM_BYTES,
               "the space holds every number");

static uint8_t *fields_put_structs(const struct fields_plan *plan, const char *object, size_t count, uint8_t *to,
                                   mesh_buf *out);

static __attribute__((cold, noinline)) uint8_t *fields_grow(const uint8_t *to, size_t size, mesh_buf *out)
{
    out->len = (size_t)(to - out->data);
    return mesh_buf_reserve(out, size) == MESH_OK ? out->data + out->len : NULL;
}

static ON_PATH uint8_t *fields_reserve(uint8_t *to, size_t size, mesh_buf *out)
{
    return __builtin_expect(size <= (size_t)(out->data + out->cap - to), 1) ? to : fields_grow(to, size, out);
}

static ON_PATH uint8_t *fields_put_header(enum tag tag, uint32_t count, uint8_t *to)
{
    to[0] = (uint8_t)tag;
    store_be32(to + 1, count);
    return to + 1 + sizeof count;
}

static __attribute__((cold, noinline)) uint8_t *fields_put_nonfinite(double value, uint8_t *to)
{
    const mesh_bytes name = nonfinite_name(value);
    to[0] = TAG_SMALL_ATOM_UTF8;
    to[1] = (uint8_t)name.len;
    return bytes_put(to + 2, name.data, name.len);
}

static ON_PATH uint8_t *fields_put_double(double value, uint8_t *to)
{
    if (__builtin_expect(!isfinite(value), 0))
        return fields_put_nonfinite(value, to);
    to[0] = TAG_NEW_FLOAT;
    wire_put_double(to + 1, value);
    return to + 1 + sizeof value;
}

/* Writes a number or a bool, for which there is space. op should be a constant. */
static ON_PATH uint8_t *fields_put_bounded(enum fields_op op, const char *at, uint8_t *to)
{
    static const uint8_t bools[2][8] = {{TAG_SMALL_ATOM_UTF8, 5, 'f', 'a', 'l', 's', 'e'},
                                        {TAG_SMALL_ATOM_UTF8, 4, 't', 'r', 'u', 'e'}};
    switch (op) {
#define FIELDS_PUT_INTEGER(name, type)                                                                                 \
    case name:                                                                                                         \
        return (name) == FIELDS_OP_U64 ? wire_put_uint(to, (uint64_t)FIELDS_LOAD(type, at))                            \
                                       : wire_put_int(to, (int64_t)FIELDS_LOAD(type, at));
        FIELDS_INTEGER_OPS(FIELDS_PUT_INTEGER)
    case FIELDS_OP_FLOAT:
        return fields_put_double((double)FIELDS_LOAD(float, at), to);
    case FIELDS_OP_DOUBLE:
        return fields_put_double(FIELDS_LOAD(double, at), to);
    default:
        __builtin_memcpy(to, bools[*at != 0], sizeof *bools);
        return to + 2 + to[1];
    }
}

static ON_PATH uint8_t *fields_put_binary(const struct fields_step *s, mesh_bytes bytes, uint8_t *to, mesh_buf *out)
{
    if (bytes.len > MESH_BUF_MAX_BYTES || (to = fields_reserve(to, 5 + bytes.len + s->room, out)) == NULL)
        return NULL;
    to = fields_put_header(TAG_BINARY, (uint32_t)bytes.len, to);
    copy_bytes(to, bytes.data, bytes.len);
    return to + bytes.len;
}

static OFF_PATH uint8_t *fields_put_other(const struct fields_step *s, const char *at, const uint8_t *to, mesh_buf *out)
{
    struct fields_fault fault;
    out->len = (size_t)(to - out->data);
    return fields_write_one(s->row, at, out, &fault) == MESH_OK ? fields_reserve(out->data + out->len, s->room, out)
                                                                : NULL;
}

/* Writes `count` adjacent structs of a step. */
static ON_PATH uint8_t *fields_put_nested(const struct fields_step *s, const char *at, size_t count, uint8_t *to,
                                          mesh_buf *out)
{
    to = fields_put_structs(s->nested, at, count, to, out);
    return to != NULL ? fields_reserve(to, s->room, out) : NULL;
}

/* Writes one scalar whose term has no bounded size. */
static ON_PATH uint8_t *fields_put_unbounded(enum fields_op op, const struct fields_step *s, const char *at,
                                             uint8_t *to, mesh_buf *out)
{
    mesh_bytes bytes;
    if (op == FIELDS_OP_TEXT) {
        bytes = mesh_str(FIELDS_LOAD(const char *, at));
    } else if (op == FIELDS_OP_BYTES) {
        bytes = FIELDS_LOAD(mesh_bytes, at);
    } else if (op == FIELDS_OP_CHARS) {
        bytes = (mesh_bytes){at, strnlen(at, s->row->size)};
        if (bytes.len == s->row->size)
            return NULL;
    } else {
        return fields_put_other(s, at, to, out);
    }
    return fields_put_binary(s, bytes, to, out);
}

/* Writes the elements from `at` to `end`, for which there is space. */
static ON_PATH uint8_t *fields_put_batch(enum fields_op op, const char *at, const char *end, uint8_t *to)
{
    switch (op) {
#define FIELDS_PUT_EACH(name, type)                                                                                    \
    case name:                                                                                                         \
        for (; at != end; at += sizeof(type))                                                                          \
            to = fields_put_bounded(name, at, to);                                                                     \
        return to;
        FIELDS_BOUNDED_OPS(FIELDS_PUT_EACH)
    default:
        return NULL;
    }
}

/* Writes an array as a list. Its final [] needs no space of its own, since each step's room includes CHUNK_BYTES. */
static OFF_PATH uint8_t *fields_put_array(const struct fields_step *s, const char *object, uint8_t *to, mesh_buf *out)
{
    uint64_t count;
    const char *at = fields_values(s->row, object, &count);
    const size_t size = s->row->size;
    if (count > fields_max_count(s->row, at) || (to = fields_reserve(to, 5 + s->room, out)) == NULL)
        return NULL;
    if (count > 0)
        to = fields_put_header(TAG_LIST, (uint32_t)count, to);
    for (size_t batch; s->element <= FIELDS_OP_BOOL && count > 0; count -= batch, at += batch * size) {
        batch = min_u64(count, FIELDS_BATCH);
        if ((to = fields_reserve(to, batch * FIELDS_BOUNDED_BYTES + s->room, out)) == NULL)
            return NULL;
        to = fields_put_batch(s->element, at, at + batch * size, to);
    }
    for (; s->element != FIELDS_OP_STRUCT && count > 0; count--, at += size)
        if ((to = fields_put_unbounded(s->element, s, at, to, out)) == NULL)
            return NULL;
    if (count > 0 && (to = fields_put_nested(s, at, count, to, out)) == NULL)
        return NULL;
    *to = TAG_NIL;
    return fields_reserve(to + 1, s->room, out);
}

/* Appends the unknown fields to the map whose header is at this offset. */
static OFF_PATH uint8_t *fields_put_rest(mesh_term rest, size_t header, const uint8_t *to, mesh_buf *out)
{
    struct fields_fault fault;
    uint32_t pairs = load_be32(out->data + header + 1);
    out->len = (size_t)(to - out->data);
    if (rest.len > 0 && fields_write_rest(rest, &pairs, out, &fault) != MESH_OK)
        return NULL;
    store_be32(out->data + header + 1, pairs);
    return out->data + out->len;
}

/* Writes the pairs of a struct, for which plan->room is reserved. */
static ON_PATH uint8_t *fields_put_members(const struct fields_step *s, const char *object, uint8_t *to, mesh_buf *out)
{
    for (; s->op != FIELDS_OP_END; s++) {
        const size_t len = s->key_len;
        (void)chunk_copy(to, s->key);
        for (size_t done = CHUNK_BYTES; __builtin_expect(done < len, 0); done += CHUNK_BYTES)
            (void)chunk_copy(to + done, s->key + done);
        to += len;
        switch (s->op) {
#define FIELDS_PUT_MEMBER(name, type)                                                                                  \
    case name:                                                                                                         \
        to = fields_put_bounded(name, object + s->offset, to);                                                         \
        continue;
            FIELDS_BOUNDED_OPS(FIELDS_PUT_MEMBER)
        case FIELDS_OP_TEXT:
            to = fields_put_unbounded(FIELDS_OP_TEXT, s, object + s->offset, to, out);
            break;
        case FIELDS_OP_STRUCT:
            to = fields_put_nested(s, object + s->offset, 1, to, out);
            break;
        case FIELDS_OP_ARRAY:
            to = fields_put_array(s, object, to, out);
            break;
        case FIELDS_OP_BYTES:
        case FIELDS_OP_CHARS:
        case FIELDS_OP_ENUM:
        case FIELDS_OP_OTHER:
            to = fields_put_unbounded(s->op, s, object + s->offset, to, out);
            break;
        default:
            __builtin_unreachable();
        }
        if (__builtin_expect(to == NULL, 0))
            break;
    }
    return to;
}

static PATH_ENTRY uint8_t *fields_put_structs(const struct fields_plan *plan, const char *object, size_t count,
                                              uint8_t *to, mesh_buf *out)
{
    for (; plan->is_bare && count > 0; count--, object += plan->size)
        if ((to = fields_put_array(plan->steps, object, to, out)) == NULL)
            return NULL;
    for (; count > 0; count--, object += plan->size) {
        if ((to = fields_reserve(to, plan->room, out)) == NULL)
            return NULL;
        const size_t header = (size_t)(to - out->data);
        to = fields_put_members(plan->steps, object, fields_put_header(TAG_MAP, plan->count, to), out);
        if (to == NULL ||
            (plan->rest != NULL &&
             (to = fields_put_rest(FIELDS_LOAD(mesh_term, object + plan->rest->offset), header, to, out)) == NULL))
            return NULL;
    }
    return to;
}

bool fields_plan_write(const struct fields_plan *plan, const void *object, mesh_term rest, mesh_buf *out)
{
    const size_t begin = out->len;
    if (out->data == NULL) /* the buffer was zeroed instead of initialized */
        mesh_buf_init(out);
    const uint8_t *end = fields_put_structs(plan, object, 1, out->data + begin, out);
    if (rest.len > 0 && end != NULL && plan->rest == NULL && !plan->is_bare)
        end = fields_put_rest(rest, begin, end, out);
    out->len = end != NULL ? (size_t)(end - out->data) : begin;
    return end != NULL;
}
