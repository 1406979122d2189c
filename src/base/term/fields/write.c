/* Writes a struct as a map, by its field table. A handler may have left any bytes in the struct, so each member is
 * checked before it is used as a length or an index.
 *
 * This is the general writer. It runs if a table has no plan, or to explain why plan_write.c has failed. */
#include <inttypes.h>
#include <string.h>

#include <mesh/clients.h>

#include "base/term/fields/plan.h"
#include "base/term/wire.h"
#include "base/util/load.h"
#include "base/util/minmax.h"

/* Returns the result of a mesh_put function, and records it in the fault if it is an error. */
static int fields_wrote(struct fields_fault *fault, int error)
{
    return error == MESH_OK ? MESH_OK : fields_fail(fault, error, "%s", mesh_strerror(error));
}

/* Writes a name as an atom. It has a fast path, because half of all terms are names, nearly always short and ASCII. */
static int fields_write_name(const char *name, mesh_buf *out, struct fields_fault *fault)
{
    uint8_t *to = out->data + out->len;
    const size_t room = min_u64(out->cap - out->len, UINT8_MAX);
    size_t end = 2;
    for (; end < room && (signed char)name[end - 2] > 0; end++)
        to[end] = (uint8_t)name[end - 2];
    if (end >= room || name[end - 2] != '\0')
        return fields_wrote(fault, mesh_put_atom(out, mesh_str(name)));
    to[0] = TAG_SMALL_ATOM_UTF8;
    to[1] = (uint8_t)(end - 2);
    out->len += end;
    return MESH_OK;
}

static int fields_write_enum(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault)
{
    const char *name = fields_enum_name(row, at);
    if (name == NULL)
        return fields_fail(fault, MESH_EINVAL, "the enum value %" PRIu64 " has no name",
                           fields_load(at, row->size, false));
    return fields_write_name(name, out, fault);
}

static int fields_write_float(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault)
{
    const double value = row->size == sizeof(float) ? (double)*(const float *)at : *(const double *)at;
    return fields_wrote(fault, mesh_put_float(out, value));
}

/* Writes a live client's id and subject. Its authentication claims are left out, to hide them from other clients. */
static int fields_write_client(const mesh_client *who, mesh_buf *out, struct fields_fault *fault)
{
    int error = mesh_put_map(out, 2);
    error = error ? error : mesh_put_atom(out, mesh_str("id"));
    error = error ? error : mesh_put_uint(out, who->id);
    error = error ? error : mesh_put_atom(out, mesh_str("subject"));
    return fields_wrote(fault, error ? error : mesh_put_binary(out, who->subject));
}

int fields_write_one(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault)
{
    switch (row->kind) {
    case MESH_FIELD_INT_:
        return fields_wrote(fault, mesh_put_int(out, (int64_t)fields_load(at, row->size, true)));
    case MESH_FIELD_UINT_:
        return fields_wrote(fault, mesh_put_uint(out, fields_load(at, row->size, false)));
    case MESH_FIELD_FLOAT_:
        return fields_write_float(row, at, out, fault);
    case MESH_FIELD_BOOL_:
        return fields_write_name(fields_load(at, row->size, false) != 0 ? "true" : "false", out, fault);
    case MESH_FIELD_CHARS_:
        if (memchr(at, '\0', row->size) == NULL)
            return fields_fail(fault, MESH_EINVAL, "the string has no NUL in its %" PRIu32 " bytes", row->size);
        return fields_wrote(fault, mesh_put_binary(out, mesh_str(at)));
    case MESH_FIELD_STRING_: {
        const char *text = *(const char *const *)at;
        return fields_wrote(fault, text != NULL ? mesh_put_binary(out, mesh_str(text)) : mesh_put_nil(out));
    }
    case MESH_FIELD_TEXT_:
        return fields_wrote(fault, mesh_put_binary(out, mesh_str(*(const char *const *)at)));
    case MESH_FIELD_BYTES_:
        return fields_wrote(fault, mesh_put_binary(out, *(const mesh_bytes *)at));
    case MESH_FIELD_CLIENT_:
    case MESH_FIELD_REQUESTER_:
        return fields_write_client(memcpy(&(mesh_client){0}, at, sizeof(mesh_client)), out, fault);
    case MESH_FIELD_TERM_:
    case MESH_FIELD_VIEW_: {
        const mesh_term *term = at;
        if (term->len > 0)
            out->sound = 0;
        return fields_wrote(fault, term->len > 0 ? mesh_put_term(out, *term) : mesh_put_nil(out));
    }
    case MESH_FIELD_ENUM_:
        return fields_write_enum(row, at, out, fault);
    default:
        return fields_write_by(NULL, row->details, at, (mesh_term){0}, out, fault);
    }
}

int fields_write_value(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault)
{
    return row->kind == MESH_FIELD_STRUCT_ ? fields_write(row->details, at, (mesh_term){0}, out, fault)
                                           : fields_write_one(row, at, out, fault);
}

static int fields_write_array(const mesh_field *row, const void *object, mesh_buf *out, struct fields_fault *fault)
{
    uint64_t count;
    const char *first = fields_values(row, object, &count);
    const uint32_t capacity = fields_max_count(row, first);
    if (count > capacity)
        return fields_fail(fault, MESH_EINVAL, "the count is %" PRId64 ", and the capacity %" PRIu32, (int64_t)count,
                           capacity);
    int error = fields_wrote(fault, mesh_put_list(out, (uint32_t)count));
    for (size_t i = 0; i < count && error == MESH_OK; i++) {
        error = fields_write_one(row, first + i * row->size, out, fault);
        if (error != MESH_OK)
            return fields_fail_at(fault, error, i);
    }
    return error == MESH_OK ? fields_wrote(fault, mesh_put_empty(out)) : error;
}

/* Writes a member's key and value. The key is the oldest name of a renamed member. */
static int fields_write_member(const mesh_field *row, const void *object, mesh_buf *out, struct fields_fault *fault)
{
    const mesh_field *oldest = row;
    while (oldest[1].kind == MESH_FIELD_RENAMED_)
        oldest++;
    int error = fields_write_name(oldest->name, out, fault);
    if (error == MESH_OK && fields_is_array(row))
        error = fields_write_array(row, object, out, fault);
    else if (error == MESH_OK)
        error = fields_write_one(row, (const char *)object + row->offset, out, fault);
    return error == MESH_OK ? MESH_OK : fields_fail_in(fault, error, row->name);
}

int fields_write_rest(mesh_term rest, uint32_t *pairs, mesh_buf *out, struct fields_fault *fault)
{
    mesh_reader r = mesh_reader_of(rest);
    uint32_t more;
    if (mesh_read_map(&r, &more) != MESH_OK)
        return fields_fail(fault, MESH_EINVAL, "the member of MESH_REST is not a map");
    *pairs += more;
    out->sound = 0;
    return fields_wrote(fault, mesh_buf_append(out, r.at, (size_t)(r.end - r.at)));
}

static OFF_PATH int fields_write_struct(const mesh_field *fields, const void *object, mesh_term rest, mesh_buf *out,
                                        struct fields_fault *fault)
{
    if (fields_is_bare(fields))
        return fields_write_array(fields, object, out, fault);
    const size_t header = out->len;
    uint32_t pairs = 0;
    int error = fields_wrote(fault, mesh_put_map(out, 0));
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_ && error == MESH_OK; row++) {
        if (row->kind == MESH_FIELD_REST_)
            rest = *(const mesh_term *)(const void *)((const char *)object + row->offset);
        if (!fields_is_member(row))
            continue;
        error = fields_write_member(row, object, out, fault);
        if (error == MESH_OK)
            pairs++;
        else
            error = fields_omit(out, header, pairs, error);
    }
    if (error == MESH_OK && rest.len > 0)
        error = fields_write_rest(rest, &pairs, out, fault);
    if (error == MESH_OK)
        store_be32(out->data + header + 1, pairs);
    return error;
}

int fields_write_by(const struct fields_plan *plan, const mesh_field *fields, const void *object, mesh_term rest,
                    mesh_buf *out, struct fields_fault *fault)
{
    if (plan != NULL && fields_plan_write(plan, object, rest, out))
        return MESH_OK;
    return fields_write_struct(fields, object, rest, out, fault);
}

int fields_write(const mesh_field *fields, const void *object, mesh_term rest, mesh_buf *out,
                 struct fields_fault *fault)
{
    return fields_write_by(fields_plan_of(fields), fields, object, rest, out, fault);
}

/* A value that is too large or too deep is omitted only from the outermost map, since what remained of it could still
 * exceed a limit of its reader. */
int fields_omit(mesh_buf *out, size_t header, uint32_t pairs, int error)
{
    if (!(error == MESH_EINVAL || (error == MESH_ETOOBIG && header == 0)) || !fields_host_salvages())
        return error;
    const size_t first = header + 1 + sizeof(uint32_t);
    mesh_reader r = mesh_reader_of((mesh_term){.data = out->data + first, .len = out->len - first});
    for (uint32_t i = 0; i < 2 * pairs; i++)
        if (mesh_read_skip(&r) != MESH_OK)
            return error;
    out->len = (size_t)(r.at - out->data);
    return MESH_OK;
}

/* Makes the count of an array valid. A count that is too large is lowered to the capacity. It becomes 0 instead if it
 * has fallen below 0, or if the elements have pointers, whose targets are not kept while the count is invalid. */
static void fields_trim_count(const mesh_field *fields, const mesh_field *array, void *object)
{
    const uint64_t count = fields_count(array, object);
    if (count <= array->capacity)
        return;
    bool empties = count >> (8 * array->count_size - 1) != 0;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++)
        if (row->count_size != 0 && row->count_offset == array->count_offset)
            empties |= (fields_row_pointers(row) & (FIELDS_KEPT | FIELDS_OWNED)) != 0;
    fields_store((char *)object + array->count_offset, array->count_size, empties ? 0 : array->capacity);
}

void fields_trim(const mesh_field *fields, void *object)
{
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++)
        if (fields_is_member(row) && row->count_size != 0)
            fields_trim_count(fields, row, object);
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (row->kind != MESH_FIELD_CHARS_ && row->kind != MESH_FIELD_STRUCT_)
            continue;
        uint64_t count;
        char *at = fields_values(row, object, &count);
        if (fields_is_array(row) && count > fields_max_count(row, at))
            continue;
        for (; count > 0; count--, at += row->size) {
            if (row->kind == MESH_FIELD_STRUCT_)
                fields_trim(row->details, at);
            else if (memchr(at, '\0', row->size) == NULL)
                at[row->size - 1] = '\0';
        }
    }
}

int mesh_struct_build(mesh_buf *buf, mesh_arg value, mesh_reason *why)
{
    struct fields_fault fault;
    mesh_buf_clear(buf);
    int error = fields_check_argument(&value, false, &fault);
    const struct fields_plan *plan = error == MESH_OK ? fields_plan_of(value.as.object.fields) : NULL;
    if (error == MESH_OK)
        error = fields_write_by(plan, value.as.object.fields, value.as.object.data, (mesh_term){0}, buf, &fault);
    if (error != MESH_OK) {
        mesh_buf_clear(buf);
        return fields_explain(&fault, error, why);
    }
    buf->sound = fields_plan_is_sound(plan, buf->len) ? buf->len : 0;
    return MESH_OK;
}
