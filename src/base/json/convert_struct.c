/* Writes a struct as JSON: see convert_struct.h. It recurses over plans, which nest as deeply as their tables.
 *
 * Numbers, bools, strings and enums are written here, and any other scalar passes through its term. Each value is
 * followed by a comma, which the closing bracket replaces. Before each member or element, the buffer has room for
 * CONVERT_STRUCT_ROOM bytes. Each function returns the end of what it wrote, or NULL. */
#include "base/json/convert_struct.h"

#include <math.h>
#include <string.h>

#include "base/json/convert.h"
#include "base/json/cursor.h"
#include "base/term/fields/plan.h"
#include "base/term/local_buf.h"
#include "base/term/text/chunk.h"
#include "base/term/text/decimal.h"
#include "base/term/text/number.h"
#include "base/util/bytes.h"

/* Enough bytes for a short key, a number and punctuation. */
enum { CONVERT_STRUCT_ROOM = CHUNK_BYTES + NUMBER_FLOAT_MAX + 12 };

struct convert_struct {
    const uint8_t *full; /* the position CONVERT_STRUCT_ROOM bytes before the buffer's end */
    mesh_buf *out;
};

static uint8_t *convert_struct_put(struct convert_struct *w, const struct fields_plan *plan, const char *object,
                                   uint8_t *to);
static uint8_t *convert_struct_put_array(struct convert_struct *w, const struct fields_step *s, const char *object,
                                         uint8_t *to);

/* Makes the buffer's content end at `to`. */
static mesh_buf *convert_struct_pause(const struct convert_struct *w, const uint8_t *to)
{
    w->out->len = (size_t)(to - w->out->data);
    return w->out;
}

/* Reserves `more` bytes plus CONVERT_STRUCT_ROOM, and returns the end of the buffer's content, where writing
 * continues. */
static OFF_PATH uint8_t *convert_struct_resume(struct convert_struct *w, mesh_buf *out, size_t more)
{
    if (cursor_reserve(out, more + CONVERT_STRUCT_ROOM) != MESH_OK)
        return NULL;
    w->full = out->data + out->cap - CONVERT_STRUCT_ROOM;
    return out->data + out->len;
}

static ON_PATH uint8_t *convert_struct_make_room(struct convert_struct *w, uint8_t *to, size_t more)
{
    if (__builtin_expect(w->full - to >= (ptrdiff_t)more, 1))
        return to;
    return convert_struct_resume(w, convert_struct_pause(w, to), more);
}

/* ---- Scalars ---- */

static OFF_PATH uint8_t *convert_struct_put_other(struct convert_struct *w, const mesh_field *row, const char *at,
                                                  const uint8_t *to)
{
    struct fields_fault fault;
    LOCAL_BUF(term);
    if (fields_write_one(row, at, &term, &fault) != MESH_OK ||
        convert_write_plain(mesh_buf_term(&term), convert_struct_pause(w, to)) != MESH_OK)
        return NULL;
    return convert_struct_resume(w, w->out, 0);
}

/* Writes the text of the value at `at`, for a text that needs an escape or is not ASCII. */
static OFF_PATH uint8_t *convert_struct_put_escaped(struct convert_struct *w, const mesh_field *row, const char *at,
                                                    mesh_bytes text, const uint8_t *to)
{
    mesh_buf *out = convert_struct_pause(w, to);
    return convert_text(text, out) == MESH_OK ? convert_struct_resume(w, out, 0)
                                              : convert_struct_put_other(w, row, at, out->data + out->len);
}

static ON_PATH uint8_t *convert_struct_put_string(struct convert_struct *w, const mesh_field *row, const char *at,
                                                  mesh_bytes text, uint8_t *to)
{
    if (text.len > MESH_BUF_MAX_BYTES || (to = convert_struct_make_room(w, to, text.len)) == NULL)
        return NULL;
    if (text.len > 0 && cursor_copy_plain(to + 1, text.data, text.len, true) < text.len)
        return convert_struct_put_escaped(w, row, at, text, to);
    to[0] = to[text.len + 1] = '"';
    return to + text.len + 2;
}

static OFF_PATH uint8_t *convert_struct_put_enum(struct convert_struct *w, const mesh_field *row, const char *at,
                                                 uint8_t *to)
{
    const mesh_bytes name = mesh_str(fields_enum_name(row, at));
    const bool is_string = name.len > 0 && name.len <= UINT8_MAX && !bytes_equal_text(name, "nil") &&
                           !bytes_equal_text(name, "true") && !bytes_equal_text(name, "false");
    return is_string ? convert_struct_put_string(w, row, at, name, to) : convert_struct_put_other(w, row, at, to);
}

static ON_PATH uint8_t *convert_struct_put_signed(int64_t value, uint8_t *to)
{
    if (value >= 0)
        return (uint8_t *)decimal_append((char *)to, (uint64_t)value);
    *to = '-';
    return (uint8_t *)decimal_append((char *)to + 1, 0 - (uint64_t)value);
}

/* Writes the member or element at `at`, which is not an array. */
static ON_PATH uint8_t *convert_struct_put_value(struct convert_struct *w, const struct fields_step *s, const char *at,
                                                 uint8_t *to)
{
    int64_t whole;
    mesh_bytes text;
    switch (s->element) {
#define CONVERT_STRUCT_LOAD(name, type)                                                                                \
    case name:                                                                                                         \
        whole = (int64_t)FIELDS_LOAD(type, at);                                                                        \
        if ((name) == FIELDS_OP_U64 && whole < 0)                                                                      \
            return convert_struct_put_other(w, s->row, at, to);                                                        \
        break;
        FIELDS_INTEGER_OPS(CONVERT_STRUCT_LOAD)
    case FIELDS_OP_FLOAT:
    case FIELDS_OP_DOUBLE: {
        const double real = s->element == FIELDS_OP_FLOAT ? (double)FIELDS_LOAD(float, at) : FIELDS_LOAD(double, at);
        return isfinite(real) ? to + number_float_text(real, (char *)to) : convert_struct_put_other(w, s->row, at, to);
    }
    case FIELDS_OP_BOOL:
        return *at != 0 ? __builtin_mempcpy(to, "true", 4) : __builtin_mempcpy(to, "false", 5);
    case FIELDS_OP_TEXT:
        return convert_struct_put_string(w, s->row, at, mesh_str(FIELDS_LOAD(const char *, at)), to);
    case FIELDS_OP_BYTES:
        return convert_struct_put_string(w, s->row, at, FIELDS_LOAD(mesh_bytes, at), to);
    case FIELDS_OP_CHARS:
        text = (mesh_bytes){at, strnlen(at, s->row->size)};
        return text.len < s->row->size ? convert_struct_put_string(w, s->row, at, text, to) : NULL;
    case FIELDS_OP_ENUM:
        return convert_struct_put_enum(w, s->row, at, to);
    case FIELDS_OP_STRUCT:
        return convert_struct_put(w, s->nested, at, to);
    default:
        return convert_struct_put_other(w, s->row, at, to);
    }
    return convert_struct_put_signed(whole, to);
}

/* ---- Containers ---- */

/* Writes a container's closing bracket. It replaces the last comma, unless the container is empty. */
static ON_PATH uint8_t *convert_struct_close(struct convert_struct *w, uint8_t *to, bool is_empty, uint8_t bracket)
{
    to -= !is_empty;
    *to = bracket;
    return convert_struct_make_room(w, to + 1, 0);
}

static uint8_t *convert_struct_put_array(struct convert_struct *w, const struct fields_step *s, const char *object,
                                         uint8_t *to)
{
    uint64_t count;
    const char *at = fields_values(s->row, object, &count);
    if (count > fields_max_count(s->row, at))
        return NULL;
    *to++ = '[';
    for (uint64_t left = count; left > 0; left--, at += s->row->size) {
        if ((to = convert_struct_make_room(w, to, 0)) == NULL || (to = convert_struct_put_value(w, s, at, to)) == NULL)
            return NULL;
        *to++ = ',';
    }
    return convert_struct_close(w, to, count == 0, ']');
}

static OFF_PATH uint8_t *convert_struct_put_long_key(struct convert_struct *w, mesh_bytes name, const uint8_t *to)
{
    return convert_text(name, convert_struct_pause(w, to)) == MESH_OK ? convert_struct_resume(w, w->out, 0) : NULL;
}

/* Writes a field's name as a JSON key. The name is in the step's key, which is followed by a chunk of padding. */
static ON_PATH uint8_t *convert_struct_put_key(struct convert_struct *w, const struct fields_step *s, uint8_t *to)
{
    const size_t len = s->key_len - 2;
    if (__builtin_expect(to > w->full || cursor_copy_chunk(to + 1, s->key + 2) < len, 0))
        return convert_struct_put_long_key(w, (mesh_bytes){s->key + 2, len}, to);
    to[0] = to[len + 1] = '"';
    return to + len + 2;
}

static PATH_ENTRY uint8_t *convert_struct_put(struct convert_struct *w, const struct fields_plan *plan,
                                              const char *object, uint8_t *to)
{
    if (plan->is_bare)
        return convert_struct_put_array(w, plan->steps, object, to);
    *to++ = '{';
    for (const struct fields_step *s = plan->steps; s->op != FIELDS_OP_END; s++) {
        if ((to = convert_struct_put_key(w, s, to)) == NULL)
            return NULL;
        *to++ = ':';
        to = s->op == FIELDS_OP_ARRAY ? convert_struct_put_array(w, s, object, to)
                                      : convert_struct_put_value(w, s, object + s->offset, to);
        if (to == NULL)
            return NULL;
        *to++ = ',';
    }
    return convert_struct_close(w, to, plan->count == 0, '}');
}

/* A sound plan has no fields that are arbitrary terms, and no repeated keys, so the struct's term would need no
 * validation. */
bool convert_struct_write(const struct fields_plan *plan, const void *object, mesh_buf *out)
{
    struct convert_struct w = {.out = out};
    mesh_buf_clear(out);
    uint8_t *to = plan->is_sound ? convert_struct_resume(&w, out, 0) : NULL;
    if (to == NULL || (to = convert_struct_put(&w, plan, object, to)) == NULL)
        return false;
    *to = '\0';
    (void)convert_struct_pause(&w, to);
    return true;
}
