/* Writes a term of the common kinds as JSON, by the typed or the plain mapping: see convert_quick.h.
 *
 * A type affects only tuples and the atom ok, which are passed to the general writer. So the type of a value is looked
 * up only in those cases, from the keys that lead to the value.
 *
 * Each value is followed by a comma, which the closing bracket replaces. Before each element or member, the buffer has
 * room for CONVERT_QUICK_ROOM bytes, and a string reserves that much after itself. */
#include "base/json/convert_quick.h"

#include <math.h>
#include <string.h>

#include "base/json/cursor.h"
#include "base/term/text/decimal.h"
#include "base/term/text/number.h"

/* Enough bytes for a short key, a number and punctuation. */
enum { CONVERT_QUICK_ROOM = CHUNK_BYTES + NUMBER_FLOAT_MAX + 12 };

struct convert_quick_writer {
    const uint8_t *end;
    const uint8_t *full; /* the position CONVERT_QUICK_ROOM bytes before the buffer's end */
    mesh_buf *out;
    const struct catalog_type *type; /* the type of the whole term */
    size_t depth;
};

/* The place of a value within the term, as a chain of keys. NULL stands for the whole term. */
struct convert_place {
    const struct convert_place *outer; /* the place of the value's container */
    const uint8_t *key;                /* the value's key, as a short atom or a binary; NULL in a list */
};

static struct convert_position convert_quick_put_map(struct convert_quick_writer *w, const struct convert_place *place,
                                                     struct convert_position p);
static struct convert_position convert_quick_put_list(struct convert_quick_writer *w, const struct convert_place *place,
                                                      struct convert_position p);

static const struct catalog_type *convert_quick_type_at(const struct convert_quick_writer *w,
                                                        const struct convert_place *place)
{
    if (place == NULL || w->type == NULL)
        return w->type;
    const struct catalog_type *type = convert_quick_type_at(w, place->outer);
    const enum mesh_shape_kind kind = type != NULL ? (type = catalog_unwrap(type))->kind : MESH_SHAPE_ANY_;
    const uint8_t *key = place->key;
    if (key == NULL)
        return kind == MESH_SHAPE_LIST_ || kind == MESH_SHAPE_SET_ ? type->parts[0].type : NULL;
    if (kind != MESH_SHAPE_STRUCT_)
        return kind == MESH_SHAPE_MAP_ ? type->parts[1].type : NULL;
    const struct catalog_part *field = catalog_find_part(
        type, *key == TAG_BINARY ? (mesh_bytes){key + 5, load_be32(key + 1)} : (mesh_bytes){key + 2, key[1]});
    return field != NULL ? field->type : NULL;
}

/* Makes room for `more` bytes and CONVERT_QUICK_ROOM after `to`. Returns the new position, or NULL. */
static OFF_PATH uint8_t *convert_quick_grow(struct convert_quick_writer *w, const uint8_t *to, size_t more)
{
    mesh_buf *out = w->out;
    out->len = (size_t)(to - out->data);
    if (cursor_reserve(out, more + CONVERT_QUICK_ROOM) != MESH_OK)
        return NULL;
    w->full = out->data + out->cap - CONVERT_QUICK_ROOM;
    return out->data + out->len;
}

static ON_PATH uint8_t *convert_quick_make_room(struct convert_quick_writer *w, uint8_t *to, size_t more)
{
    return __builtin_expect(w->full - to >= (ptrdiff_t)more, 1) ? to : convert_quick_grow(w, to, more);
}

/* Calls the general writer to append the value at `place` or, with is_pair, one key and value of the map at `place`. */
static OFF_PATH struct convert_position convert_quick_put_other(struct convert_quick_writer *w,
                                                                const struct convert_place *place,
                                                                struct convert_position p, bool is_pair)
{
    mesh_reader r = {.at = p.at, .end = w->end};
    mesh_buf *out = w->out;
    const bool is_string = !is_pair && *p.at == TAG_BINARY;
    out->len = (size_t)(p.to - out->data);
    const int rc = (is_pair ? convert_write_next_pair
                            : convert_write_next)(is_string ? NULL : convert_quick_type_at(w, place), &r, out);
    p.to = rc == MESH_OK ? convert_quick_grow(w, out->data + out->len, 0) : NULL;
    return (struct convert_position){p.to != NULL ? r.at : NULL, p.to};
}

/* Writes the short atom or the binary at p->at as a string, and advances *p. Returns false, having advanced nothing, if
 * it is another term or not plain ASCII. */
static ON_PATH bool convert_quick_put_string(struct convert_quick_writer *w, struct convert_position *p)
{
    const uint8_t *at = p->at, *text;
    size_t len;
    if (at[0] == TAG_SMALL_ATOM_UTF8 && w->end - at >= 2)
        text = at + 2, len = at[1];
    else if (at[0] == TAG_BINARY && w->end - at >= 5)
        text = at + 5, len = load_be32(at + 1);
    else
        return false;
    uint8_t *to = len <= (size_t)(w->end - text) ? convert_quick_make_room(w, p->to, len + 3) : NULL;
    if (to == NULL)
        return false;
    p->to = to;
    if (cursor_copy_plain(to + 1, text, len, true) < len)
        return false;
    to[0] = to[len + 1] = '"';
    *p = (struct convert_position){text + len, to + len + 2};
    return true;
}

/* Like convert_quick_put_string, for a text that fits into one chunk and follows a term header of `header` bytes. It
 * needs no room beyond CONVERT_QUICK_ROOM. */
static ON_PATH bool convert_quick_put_short(const uint8_t *end, size_t header, struct convert_position *p)
{
    if (end - p->at < (ptrdiff_t)(header + CHUNK_BYTES))
        return false;
    const size_t len = header == 2 ? p->at[1] : load_be32(p->at + 1);
    if (cursor_copy_chunk(p->to + 1, p->at + header) < len)
        return false;
    p->to[0] = p->to[len + 1] = '"';
    *p = (struct convert_position){p->at + header + len, p->to + len + 2};
    return true;
}

static ON_PATH struct convert_position convert_quick_put_integer(const uint8_t *next, uint8_t *to, bool is_negative,
                                                                 uint64_t magnitude)
{
    *to = '-';
    return (struct convert_position){next, (uint8_t *)decimal_append((char *)to + is_negative, magnitude)};
}

static ON_PATH bool convert_quick_is_atom(const uint8_t *at, size_t left, const char *name)
{
    return at[1] == strlen(name) && left >= 2 + strlen(name) && memcmp(at + 2, name, strlen(name)) == 0;
}

static ON_PATH struct convert_position convert_quick_put_word(const uint8_t *atom, uint8_t *to, const char *word)
{
    return (struct convert_position){atom + 2 + atom[1], __builtin_mempcpy(to, word, strlen(word))};
}

/* Writes a small integer or a short string without a function call. For any other term, it returns false and leaves *p
 * unchanged. */
static ON_PATH bool convert_quick_put_simple(const uint8_t *end, struct convert_position *p)
{
    const uint8_t *at = p->at;
    if (end - at >= 2 && at[0] == TAG_SMALL_INTEGER) {
        *p = (struct convert_position){at + 2, (uint8_t *)decimal_append((char *)p->to, at[1])};
        return true;
    }
    if (end - at < 5)
        return false;
    if (at[0] != TAG_INTEGER)
        return at[0] == TAG_BINARY && convert_quick_put_short(end, 5, p);
    const int64_t value = (int32_t)load_be32(at + 1);
    *p = convert_quick_put_integer(at + 5, p->to, value < 0, (uint64_t)(value < 0 ? -value : value));
    return true;
}

/* Writes a value that convert_quick_put_simple could not write. */
static ON_PATH struct convert_position
convert_quick_put_value(struct convert_quick_writer *w, const struct convert_place *place, struct convert_position p)
{
    const uint8_t *at = p.at;
    const size_t left = (size_t)(w->end - at);
    if (left == 0)
        return (struct convert_position){0};
    const uint8_t tag = at[0];
    if ((tag == TAG_MAP || tag == TAG_LIST) && left >= 5 && load_be32(at + 1) > 0 && w->depth < CONVERT_QUICK_DEPTH)
        return tag == TAG_MAP ? convert_quick_put_map(w, place, p) : convert_quick_put_list(w, place, p);
    if (tag == TAG_BINARY) {
        if (convert_quick_put_string(w, &p))
            return p;
    } else if (tag == TAG_NEW_FLOAT && left >= 9 && isfinite(wire_double(at + 1))) {
        return (struct convert_position){at + 9, p.to + number_float_text(wire_double(at + 1), (char *)p.to)};
    } else if (tag == TAG_SMALL_ATOM_UTF8 && left >= 2) {
        if (convert_quick_is_atom(at, left, "true"))
            return convert_quick_put_word(at, p.to, "true");
        if (convert_quick_is_atom(at, left, "false"))
            return convert_quick_put_word(at, p.to, "false");
        if (convert_quick_is_atom(at, left, "nil"))
            return convert_quick_put_word(at, p.to, "null");
        if (!convert_quick_is_atom(at, left, "ok") && convert_quick_put_string(w, &p))
            return p;
    } else if (tag == TAG_SMALL_BIG && left >= 3 && at[1] - 1u < 8 && left >= 3u + at[1] && at[2 + at[1]] != 0) {
        const uint64_t magnitude = at[1] == 8 ? load_le64(at + 3) : load_le_part(at + 3, at[1]);
        return convert_quick_put_integer(at + 3 + at[1], p.to, at[2] != 0, magnitude);
    } else if (tag == TAG_NIL) {
        return (struct convert_position){at + 1, __builtin_mempcpy(p.to, "[]", 2)};
    }
    return convert_quick_put_other(w, place, p, false);
}

static OFF_PATH struct convert_position
convert_quick_put_any(struct convert_quick_writer *w, const struct convert_place *place, struct convert_position p)
{
    return convert_quick_put_simple(w->end, &p) ? p : convert_quick_put_value(w, place, p);
}

/* Writes a key and its value, if the key is not a short string. `value` is the place of the value. */
static OFF_PATH struct convert_position
convert_quick_put_pair(struct convert_quick_writer *w, const struct convert_place *value, struct convert_position p)
{
    if (!convert_quick_put_string(w, &p))
        return convert_quick_put_other(w, value->outer, p, true);
    *p.to++ = ':';
    return convert_quick_put_any(w, value, p);
}

/* Replaces the last comma of a container with its closing bracket. */
static ON_PATH struct convert_position convert_quick_put_end(struct convert_quick_writer *w, struct convert_position p,
                                                             uint8_t bracket)
{
    w->depth--;
    p.to[-1] = bracket;
    p.to = convert_quick_make_room(w, p.to, 0);
    return p.to != NULL ? p : (struct convert_position){0};
}

static PATH_ENTRY struct convert_position
convert_quick_put_map(struct convert_quick_writer *w, const struct convert_place *place, struct convert_position p)
{
    struct convert_place value = {.outer = place};
    uint32_t left = load_be32(p.at + 1);
    p.at += 5;
    *p.to++ = '{';
    for (w->depth++; left > 0; left--) {
        if (p.at == w->end || (p.to = convert_quick_make_room(w, p.to, 0)) == NULL)
            return (struct convert_position){0};
        value.key = p.at;
        if (*p.at == TAG_SMALL_ATOM_UTF8 ? convert_quick_put_short(w->end, 2, &p)
                                         : *p.at == TAG_BINARY && convert_quick_put_short(w->end, 5, &p)) {
            *p.to++ = ':';
            if (!convert_quick_put_simple(w->end, &p) && (p = convert_quick_put_value(w, &value, p)).at == NULL)
                return p;
        } else if ((p = convert_quick_put_pair(w, &value, p)).at == NULL) {
            return p;
        }
        *p.to++ = ',';
    }
    return convert_quick_put_end(w, p, '}');
}

static struct convert_position convert_quick_put_list(struct convert_quick_writer *w, const struct convert_place *place,
                                                      struct convert_position p)
{
    const struct convert_place element = {.outer = place};
    uint32_t left = load_be32(p.at + 1);
    p.at += 5;
    *p.to++ = '[';
    for (w->depth++; left > 0; left--) {
        if ((p.to = convert_quick_make_room(w, p.to, 0)) == NULL ||
            (!convert_quick_put_simple(w->end, &p) && (p = convert_quick_put_value(w, &element, p)).at == NULL))
            return (struct convert_position){0};
        *p.to++ = ',';
    }
    return p.at != w->end && *p.at++ == TAG_NIL ? convert_quick_put_end(w, p, ']') : (struct convert_position){0};
}

bool convert_quick_write(const struct catalog_type *type, mesh_term term, mesh_buf *out)
{
    const size_t begin = out->len;
    if (term.len == 0 || cursor_reserve(out, CONVERT_QUICK_ROOM) != MESH_OK)
        return false;
    struct convert_quick_writer w = {
        .end = term.data + term.len, .full = out->data + out->cap - CONVERT_QUICK_ROOM, .out = out, .type = type};
    const struct convert_position p =
        convert_quick_put_any(&w, NULL, (struct convert_position){term.data, out->data + begin});
    out->len = p.at != NULL ? (size_t)(p.to - out->data) : begin;
    return p.at != NULL;
}
