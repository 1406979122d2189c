/* Reads common JSON into a term, by the plain mapping or directed by a type: see convert_quick.h. A NULL type stands
 * for the plain mapping.
 *
 * The text must end with a closing bracket, which stops every scan for digits or blanks. So the position is compared
 * with the end only after a bracket, and within a string or a literal.
 *
 * Before each element or member, the buffer has room for all remaining text and CONVERT_QUICK_SLACK more. One member
 * cannot need more than that before the next test, and neither can closing brackets. */
#include "base/json/convert_quick.h"

#include <string.h>

#include <mesh/json.h>

#include "base/json/convert.h"
#include "base/json/cursor.h"
#include "base/term/local_buf.h"
#include "base/term/text/decimal.h"
#include "base/util/minmax.h"

enum {
    CONVERT_QUICK_SLACK = 40,
    CONVERT_QUICK_HEADER = 5, /* the bytes of a tag and a count */
    CONVERT_QUICK_DIGITS = 18 /* a number with this many digits always fits int64_t */
};

struct convert_quick {
    const uint8_t *end;
    const uint8_t *full; /* the position CONVERT_QUICK_SLACK bytes before the buffer's end */
    mesh_buf *out;
    mesh_buf *keys; /* the hashes of the keys in the open objects */
    size_t elements, depth_left;
    bool is_strict, is_document, needs_check;
};

#define CONVERT_QUICK_FAILED ((struct convert_position){NULL, NULL})

static struct convert_position convert_quick_object(struct convert_quick *q, struct convert_position p);
static struct convert_position convert_quick_struct(struct convert_quick *q, const struct catalog_type *type,
                                                    struct convert_position p);
static struct convert_position convert_quick_array(struct convert_quick *q, const struct catalog_type *type,
                                                   struct convert_position p);
static struct convert_position convert_quick_any(struct convert_quick *q, const struct catalog_type *type,
                                                 struct convert_position p);

static ON_PATH const uint8_t *convert_quick_skip_blanks(const uint8_t *at)
{
    while (__builtin_expect(*at <= ' ', 0) && (*at == ' ' || *at == '\n' || *at == '\r' || *at == '\t'))
        at++;
    return at;
}

/* Returns the position from which to continue: `at`, which may be NULL, in the input, and the end of the buffer's
 * content in the output. */
static OFF_PATH struct convert_position convert_quick_resume(struct convert_quick *q, const uint8_t *at)
{
    mesh_buf *out = q->out;
    if (at == NULL || cursor_reserve(out, (size_t)(q->end - at) + CONVERT_QUICK_SLACK) != MESH_OK)
        return CONVERT_QUICK_FAILED;
    q->full = out->data + out->cap - CONVERT_QUICK_SLACK;
    return (struct convert_position){at, out->data + out->len};
}

static ON_PATH bool convert_quick_has_room(const struct convert_quick *q, struct convert_position p)
{
    return __builtin_expect(q->full - p.to >= q->end - p.at, 1);
}

static ON_PATH struct convert_position convert_quick_reserve(struct convert_quick *q, struct convert_position p)
{
    if (convert_quick_has_room(q, p))
        return p;
    q->out->len = (size_t)(p.to - q->out->data);
    return convert_quick_resume(q, p.at);
}

/* ---- Unusual values ---- */

/* Reads a scalar by the plain mapping, with the general reader. */
static OFF_PATH struct convert_position convert_quick_scalar(struct convert_quick *q, struct convert_position p)
{
    q->out->len = (size_t)(p.to - q->out->data);
    return convert_quick_resume(
        q, convert_plain_read_scalar((mesh_bytes){p.at, (size_t)(q->end - p.at)}, q->is_strict, q->out));
}

/* Reads a value by the plain mapping, and has the general code convert that term to the type. */
static OFF_PATH struct convert_position convert_quick_part(struct convert_quick *q, const struct catalog_type *type,
                                                           struct convert_position p)
{
    mesh_buf *out = q->out;
    const size_t begin = (size_t)(p.to - out->data);
    LOCAL_BUF(plain);
    p = convert_quick_any(q, NULL, p);
    if (p.at == NULL || mesh_buf_append(&plain, out->data + begin, (size_t)(p.to - out->data) - begin) != MESH_OK)
        return CONVERT_QUICK_FAILED;
    out->len = begin;
    const uint32_t depth = (uint32_t)(CONVERT_QUICK_DEPTH - q->depth_left);
    const bool fits = convert_typed_part(type, mesh_buf_term(&plain), q->is_document, depth, out, &q->needs_check);
    return convert_quick_resume(q, fits ? p.at : NULL);
}

/* Reads the value of a document's member that is skipped, and removes the `written` bytes of its key. */
static OFF_PATH struct convert_position convert_quick_drop(struct convert_quick *q, struct convert_position p,
                                                           size_t written)
{
    const size_t begin = (size_t)(p.to - q->out->data) - written;
    p = convert_quick_any(q, NULL, p);
    return (struct convert_position){p.at, q->out->data + begin};
}

/* ---- Scalars ---- */

/* Completes the binary of a string without escapes, whose text has been copied. */
static ON_PATH struct convert_position convert_quick_end_string(struct convert_position p, size_t len)
{
    p.to[0] = TAG_BINARY;
    store_be32(p.to + 1, (uint32_t)len);
    return (struct convert_position){p.at + len + 2, p.to + CONVERT_QUICK_HEADER + len};
}

/* Reads a string as a binary, and sets *len to its length. */
static ON_PATH struct convert_position convert_quick_string(struct convert_quick *q, struct convert_position p,
                                                            size_t *len)
{
    const size_t left = (size_t)(q->end - p.at) - 1;
    *len = cursor_copy_plain(p.to + CONVERT_QUICK_HEADER, p.at + 1, left, true);
    if (__builtin_expect(*len == left || p.at[1 + *len] != '"', 0)) {
        const size_t begin = (size_t)(p.to - q->out->data);
        p = convert_quick_scalar(q, p);
        *len = q->out->len - begin - CONVERT_QUICK_HEADER;
        return p;
    }
    return convert_quick_end_string(p, *len);
}

/* Reads the name of a struct's field or an enum's value as an atom. The search for the name begins at *part, which is
 * then set to the part that was found, or to NULL if the type lacks the name. */
static ON_PATH struct convert_position convert_quick_label(const struct convert_quick *q,
                                                           const struct catalog_type *type, struct convert_position p,
                                                           const struct catalog_part **part)
{
    const size_t left = (size_t)(q->end - p.at) - 1, len = cursor_copy_plain(p.to + 2, p.at + 1, left, true);
    if (len == left || p.at[1 + len] != '"' || len - 1 >= UINT8_MAX)
        return CONVERT_QUICK_FAILED;
    *part = catalog_find_from(type, (mesh_bytes){p.at + 1, len}, (size_t)(*part - type->parts));
    p.to[0] = TAG_SMALL_ATOM_UTF8;
    p.to[1] = (uint8_t)len;
    return (struct convert_position){p.at + len + 2, p.to + 2 + len};
}

static OFF_PATH struct convert_position convert_quick_enum(const struct convert_quick *q,
                                                           const struct catalog_type *type, struct convert_position p)
{
    const struct catalog_part *part = type->parts;
    p = convert_quick_label(q, type, p, &part);
    return part != NULL ? p : CONVERT_QUICK_FAILED;
}

static ON_PATH const uint8_t *convert_quick_digits(const uint8_t *at, uint64_t *value)
{
    for (uint64_t digit; (digit = (uint64_t)*at - '0') <= 9; at++)
        *value = *value * 10 + digit;
    return at;
}

static ON_PATH struct convert_position convert_quick_put_float(const uint8_t *at, uint8_t *to, double value)
{
    to[0] = TAG_NEW_FLOAT;
    wire_put_double(to + 1, value);
    return (struct convert_position){at, to + 1 + sizeof value};
}

/* Reads a number without an exponent. Returns CONVERT_QUICK_FAILED for any other, or if it does not suit the type. */
static ON_PATH struct convert_position convert_quick_number(enum mesh_shape_kind kind, const struct catalog_type *type,
                                                            struct convert_position p)
{
    uint64_t digits = 0;
    double real;
    const bool is_negative = *p.at == '-';
    const uint8_t *first = p.at + is_negative, *at = convert_quick_digits(first, &digits);
    if ((size_t)(at - first) - 1 >= CONVERT_QUICK_DIGITS || (*first == '0' && at - first > 1) || (*at | 32) == 'e')
        return CONVERT_QUICK_FAILED;
    if (*at == '.') {
        if (kind != MESH_SHAPE_ANY_ && kind != MESH_SHAPE_FLOAT_)
            return CONVERT_QUICK_FAILED;
        const uint8_t *part = at + 1;
        at = convert_quick_digits(part, &digits);
        if (at == part || at - first > CONVERT_QUICK_DIGITS + 2 || (*at | 32) == 'e' ||
            !decimal_to_double((struct decimal){digits, part - at}, &real))
            return CONVERT_QUICK_FAILED;
        return convert_quick_put_float(at, p.to, is_negative ? -real : real);
    }
    const int64_t whole = is_negative ? -(int64_t)digits : (int64_t)digits;
    if (kind == MESH_SHAPE_ANY_ || (kind == MESH_SHAPE_INTEGER_ && catalog_holds(type, whole)))
        return (struct convert_position){at, wire_put_int(p.to, whole)};
    return kind == MESH_SHAPE_FLOAT_ ? convert_quick_put_float(at, p.to, (double)whole) : CONVERT_QUICK_FAILED;
}

/* Reads true, false or null. A letter that follows the literal is rejected later, as an invalid next token. */
static ON_PATH struct convert_position convert_quick_literal(const struct convert_quick *q, struct convert_position p)
{
    static const struct {
        char word[4];
        uint8_t len, atom[8];
    } literals[] = {{"true", 4, {TAG_SMALL_ATOM_UTF8, 4, 't', 'r', 'u', 'e'}},
                    {"alse", 5, {TAG_SMALL_ATOM_UTF8, 5, 'f', 'a', 'l', 's', 'e'}},
                    {"null", 4, {TAG_SMALL_ATOM_UTF8, 3, 'n', 'i', 'l'}}};
    const size_t i = *p.at == 'f' ? 1 : *p.at == 'n' ? 2 : 0, len = literals[i].len;
    if ((size_t)(q->end - p.at) <= len || memcmp(p.at + len - 4, literals[i].word, 4) != 0)
        return CONVERT_QUICK_FAILED;
    __builtin_memcpy(p.to, literals[i].atom, sizeof literals[i].atom);
    return (struct convert_position){p.at + len, p.to + 2 + literals[i].atom[1]};
}

/* ---- Values ---- */

static ON_PATH struct convert_position convert_quick_value(struct convert_quick *q, const struct catalog_type *type,
                                                           struct convert_position p)
{
    struct convert_position next = CONVERT_QUICK_FAILED;
    const uint8_t first = *p.at;
    if (type != NULL && type->kind == MESH_SHAPE_OPTIONAL_)
        type = first != 'n' ? catalog_unwrap(type) : NULL;
    const enum mesh_shape_kind kind = type != NULL ? type->kind : MESH_SHAPE_ANY_;
    const bool is_any = kind == MESH_SHAPE_ANY_;
    if (first == '"' && (is_any || kind == MESH_SHAPE_STRING_)) {
        size_t len;
        p = convert_quick_string(q, p, &len);
        return is_any || type->max == 0 || len <= type->max ? p : CONVERT_QUICK_FAILED;
    }
    if (first <= '9' && first >= '-')
        next = convert_quick_number(kind, type, p);
    else if (first == '{' && (is_any || kind == MESH_SHAPE_STRUCT_))
        return is_any ? convert_quick_object(q, p) : convert_quick_struct(q, type, p);
    else if (first == '[' && (is_any || kind == MESH_SHAPE_LIST_ || kind == MESH_SHAPE_SET_))
        return convert_quick_array(q, is_any ? NULL : type, p);
    else if (is_any || (kind == MESH_SHAPE_BOOL_ && first != 'n'))
        return convert_quick_literal(q, p);
    else if (first == '"' && kind == MESH_SHAPE_ENUM_)
        next = convert_quick_enum(q, type, p);
    return next.at != NULL ? next : is_any ? convert_quick_scalar(q, p) : convert_quick_part(q, type, p);
}

static OFF_PATH struct convert_position convert_quick_any(struct convert_quick *q, const struct catalog_type *type,
                                                          struct convert_position p)
{
    return convert_quick_value(q, type, p);
}

/* Reads an integer or a short ASCII string without a function call. Returns CONVERT_QUICK_FAILED for any other
 * value. */
static ON_PATH struct convert_position convert_quick_simple(const uint8_t *end, const struct catalog_type *type,
                                                            struct convert_position p)
{
    if (type->kind == MESH_SHAPE_INTEGER_)
        return convert_quick_number(MESH_SHAPE_INTEGER_, type, p);
    if (type->kind != MESH_SHAPE_STRING_ || *p.at != '"' || end - p.at <= 1 + CHUNK_BYTES)
        return CONVERT_QUICK_FAILED;
    const size_t len = cursor_copy_chunk(p.to + CONVERT_QUICK_HEADER, p.at + 1);
    if (p.at[1 + len] != '"' || (len > type->max && type->max != 0))
        return CONVERT_QUICK_FAILED;
    return convert_quick_end_string(p, len);
}

/* Reads a container's closing bracket, and counts its elements. Only the outermost container may end the text, which
 * the caller checks, so every other value is followed by at least one byte. */
static ON_PATH struct convert_position convert_quick_close(struct convert_quick *q, struct convert_position p,
                                                           uint8_t bracket, size_t elements)
{
    q->elements += elements > 0 ? elements : q->is_strict;
    q->depth_left++;
    return *p.at++ == bracket ? p : CONVERT_QUICK_FAILED;
}

static struct convert_position convert_quick_array(struct convert_quick *q, const struct catalog_type *type,
                                                   struct convert_position p)
{
    const struct catalog_type *element = type != NULL ? type->parts[0].type : NULL;
    const bool has_structs = element != NULL && element->kind == MESH_SHAPE_STRUCT_;
    const size_t header = (size_t)(p.to - q->out->data);
    uint32_t count = 0;
    if (q->depth_left-- == 0)
        return CONVERT_QUICK_FAILED;
    p.at = convert_quick_skip_blanks(p.at + 1);
    if (*p.at != ']') {
        for (p.to += CONVERT_QUICK_HEADER;; p.at = convert_quick_skip_blanks(p.at + 1)) {
            if ((p = convert_quick_reserve(q, p)).at == NULL)
                return p;
            p = *p.at == '{' && has_structs ? convert_quick_struct(q, element, p) : convert_quick_value(q, element, p);
            if (p.at == NULL || p.at == q->end)
                return CONVERT_QUICK_FAILED;
            count++;
            if (*p.at != ',' && *(p.at = convert_quick_skip_blanks(p.at)) != ',')
                break;
        }
        q->out->data[header] = TAG_LIST;
        store_be32(q->out->data + header + 1, count);
    }
    if (type != NULL && (count < (uint64_t)type->min || (type->max != 0 && count > type->max)))
        return CONVERT_QUICK_FAILED;
    *p.to++ = TAG_NIL;
    return convert_quick_close(q, p, ']', count);
}

/* ---- Objects ---- */

/* Reads this field's key and its colon, if the text has exactly those bytes next. Otherwise it returns false. */
static ON_PATH bool convert_quick_take_key(const uint8_t *end, const struct catalog_part *field,
                                           struct convert_position *p)
{
    const size_t len = field->key_len, known = sizeof field->key;
    const uint8_t *name = p->at + 1;
    if (len == 0 || *p->at != '"' || (size_t)(end - name) < len + CHUNK_BYTES)
        return false;
    const text_chunk key = chunk_load((const char *)field + offsetof(struct catalog_part, key));
    const size_t same = chunk_first_clear((text_chunk)(chunk_copy(p->to + 2, name) == key));
    if (__builtin_expect(len + 2 > known, 0)) {
        if (same < known || len > COPY_FEW_MAX || name[len] != '"' || name[len + 1] != ':' ||
            !bytes_equal_few(name, (const uint8_t *)field->label, len))
            return false;
        copy_few(p->to + 2, name, len);
    } else if (same < len + 2) {
        return false;
    }
    p->to[0] = TAG_SMALL_ATOM_UTF8;
    p->to[1] = (uint8_t)len;
    *p = (struct convert_position){convert_quick_skip_blanks(name + len + 2), p->to + 2 + len};
    return true;
}

/* The state for reading an object whose members may come in any order. */
struct convert_quick_members {
    const struct catalog_part *next; /* the field that probably comes next */
    uint64_t fields;                 /* a bit for each field that has a key_len and has occurred in the object */
    uint64_t hashes;                 /* a bit for the hash of each other key; bit 0 is set once two keys share a bit */
    uint32_t hashed, dropped;
};

/* Records that a key has occurred; field is its field, or NULL. Returns false if the key is known to be a duplicate, or
 * is not allowed. */
static ON_PATH bool convert_quick_note_key(struct convert_quick *q, const struct catalog_type *type,
                                           const struct catalog_part *field, mesh_bytes key,
                                           struct convert_quick_members *m)
{
    if (field != NULL && field->key_len != 0) {
        const uint64_t before = m->fields;
        m->fields |= UINT64_C(1) << (field - type->parts);
        return m->fields != before;
    }
    const uint64_t hash = cursor_hash_key(key.data, key.len), bit = UINT64_C(1) << (hash >> 58);
    m->hashes |= bit | ((m->hashes & bit) != 0);
    m->hashed++;
    return (!q->is_strict || memchr(key.data, '\0', key.len) == NULL) &&
           cursor_append(q->keys, &hash, sizeof hash) == MESH_OK;
}

/* Reads a key and its value. */
static ON_PATH struct convert_position convert_quick_member(struct convert_quick *q, const struct catalog_type *type,
                                                            struct convert_position p, struct convert_quick_members *m)
{
    const struct catalog_part *field = type != NULL ? m->next : NULL;
    const uint8_t *key = p.at;
    size_t len;
    if (type != NULL && (size_t)(field - type->parts) < type->count && convert_quick_take_key(q->end, field, &p)) {
        len = field->key_len;
    } else {
        if (*key != '"')
            return CONVERT_QUICK_FAILED;
        p = type != NULL ? convert_quick_label(q, type, p, &field) : convert_quick_string(q, p, &len);
        if (p.at == NULL)
            return p;
        len = type != NULL ? (size_t)(p.at - key) - 2 : len;
        if (*p.at != ':' && *(p.at = convert_quick_skip_blanks(p.at)) != ':')
            return CONVERT_QUICK_FAILED;
        p.at = convert_quick_skip_blanks(p.at + 1);
    }
    if (!convert_quick_note_key(q, type, field, (mesh_bytes){p.to - len, len}, m))
        return CONVERT_QUICK_FAILED;
    if (type == NULL)
        return convert_quick_value(q, NULL, p);
    m->next = field != NULL ? field + 1 : m->next;
    if ((field == NULL || *p.at == 'n') && q->is_document && convert_typed_skips(type, field, *p.at == 'n')) {
        m->dropped++;
        return convert_quick_drop(q, p, 2 + len);
    }
    return field != NULL ? convert_quick_value(q, field->type, p) : CONVERT_QUICK_FAILED;
}

/* Skips an object's opening brace, and leaves room for the map's header, which convert_quick_end_map writes. */
static ON_PATH struct convert_position convert_quick_begin_map(struct convert_position p)
{
    return (struct convert_position){convert_quick_skip_blanks(p.at + 1), p.to + CONVERT_QUICK_HEADER};
}

static ON_PATH struct convert_position convert_quick_end_map(struct convert_quick *q, struct convert_position p,
                                                             size_t header, uint32_t count, uint32_t dropped)
{
    uint8_t *to = q->out->data + header;
    to[0] = TAG_MAP;
    store_be32(to + 1, count - dropped);
    return convert_quick_close(q, p, '}', 2 * (size_t)count);
}

/* Reads the rest of an object, starting at a key. The first `count` fields of the type have already been read. */
static ON_PATH struct convert_position convert_quick_pairs(struct convert_quick *q, const struct catalog_type *type,
                                                           struct convert_position p, size_t header, uint32_t count)
{
    struct convert_quick_members m = {.next = type != NULL ? type->parts : NULL};
    for (uint32_t i = 0; i < count; i++, m.next++)
        m.fields |= UINT64_C(1) << i;
    for (bool has_more = true; has_more; count++) {
        if ((p = convert_quick_reserve(q, p)).at == NULL || (p = convert_quick_member(q, type, p, &m)).at == NULL ||
            p.at == q->end)
            return CONVERT_QUICK_FAILED;
        has_more = *p.at == ',' || *(p.at = convert_quick_skip_blanks(p.at)) == ',';
        p.at = has_more ? convert_quick_skip_blanks(p.at + 1) : p.at;
    }
    if ((m.hashes & 1) == 0)
        q->keys->len -= m.hashed * sizeof m.hashes;
    else if (!convert_pop_distinct_hashes(q->keys, m.hashed))
        return CONVERT_QUICK_FAILED;
    return convert_quick_end_map(q, p, header, count, m.dropped);
}

static struct convert_position convert_quick_object(struct convert_quick *q, struct convert_position p)
{
    const size_t header = (size_t)(p.to - q->out->data);
    if (q->depth_left-- == 0)
        return CONVERT_QUICK_FAILED;
    p = convert_quick_begin_map(p);
    return *p.at == '}' ? convert_quick_end_map(q, p, header, 0, 0) : convert_quick_pairs(q, NULL, p, header, 0);
}

static OFF_PATH struct convert_position convert_quick_unordered(struct convert_quick *q,
                                                                const struct catalog_type *type,
                                                                struct convert_position p, size_t header,
                                                                uint32_t count)
{
    PATH_ASSUME(type != NULL);
    return convert_quick_pairs(q, type, p, header, count);
}

/* Reads an object as a struct. As long as its members come in the order of the struct's fields, no key needs a search,
 * and none can be a duplicate. */
static PATH_ENTRY struct convert_position convert_quick_struct(struct convert_quick *q, const struct catalog_type *type,
                                                               struct convert_position p)
{
    const size_t header = (size_t)(p.to - q->out->data);
    uint32_t count = 0;
    if (q->depth_left-- == 0)
        return CONVERT_QUICK_FAILED;
    p = convert_quick_begin_map(p);
    for (const struct catalog_part *field = type->parts; count < type->count; field++) {
        struct convert_position value = p;
        if (!convert_quick_has_room(q, p) || !convert_quick_take_key(q->end, field, &value))
            break;
        struct convert_position next = convert_quick_simple(q->end, field->type, value);
        if (next.at == NULL) {
            /* A member whose value is null may have to be skipped. */
            if (*value.at == 'n' && field->type->kind != MESH_SHAPE_OPTIONAL_)
                break;
            if ((next = convert_quick_any(q, field->type, value)).at == NULL || next.at == q->end)
                return CONVERT_QUICK_FAILED;
        }
        count++;
        if (*next.at != ',' && *(next.at = convert_quick_skip_blanks(next.at)) != ',')
            return convert_quick_end_map(q, next, header, count, 0);
        p = (struct convert_position){convert_quick_skip_blanks(next.at + 1), next.to};
    }
    return count == 0 && *p.at == '}' ? convert_quick_end_map(q, p, header, 0, 0)
                                      : convert_quick_unordered(q, type, p, header, count);
}

/* ---- Documents ---- */

/* Reads an array of a method's arguments into the tuple with which the buffer begins. */
static struct convert_position convert_quick_arguments(struct convert_quick *q, const struct catalog_type *method,
                                                       struct convert_position p)
{
    uint32_t count = 0;
    if (*p.at != '[' || q->depth_left-- == 0)
        return CONVERT_QUICK_FAILED;
    do {
        p.at = convert_quick_skip_blanks(p.at + 1);
        if (++count == method->count || (p = convert_quick_reserve(q, p)).at == NULL ||
            (p = convert_quick_any(q, method->parts[count].type, p)).at == NULL || p.at == q->end)
            return CONVERT_QUICK_FAILED;
    } while (*(p.at = convert_quick_skip_blanks(p.at)) == ',');
    q->out->data[1] = (uint8_t)(1 + count);
    return count >= catalog_required(method) ? convert_quick_close(q, p, ']', count) : CONVERT_QUICK_FAILED;
}

/* Returns the end of a non-empty text, without its trailing spaces and line ends. */
static const uint8_t *convert_quick_trim(mesh_bytes json)
{
    const uint8_t *const at = json.data, *end = at + json.len;
    while (end - at > 1 && (end[-1] == '\n' || end[-1] == '\r' || end[-1] == ' '))
        end--;
    return end;
}

/* Converts a JSON text and appends it as a value of the type or, if the type is a method, as its arguments. */
static bool convert_quick_text(const struct catalog_type *type, bool is_document, mesh_bytes json,
                               const struct convert_limits *max, mesh_buf *out)
{
    if (json.len == 0 || json.len > max->bytes)
        return false;
    const uint8_t *at = json.data, *end = convert_quick_trim(json);
    if (end[-1] != ']' && end[-1] != '}')
        return false;
    LOCAL_BUF(keys);
    struct convert_quick q = {.end = end,
                              .out = out,
                              .keys = &keys,
                              .elements = 1,
                              .depth_left = min_u64(max->depth, CONVERT_QUICK_DEPTH),
                              .is_strict = max->is_strict,
                              .is_document = is_document};
    struct convert_position p = convert_quick_resume(&q, convert_quick_skip_blanks(at));
    const bool is_method = type != NULL && !is_document;
    if (p.at != NULL && is_method && type->count > 2)
        p = convert_quick_arguments(&q, type, p);
    else if (p.at != NULL)
        p = convert_quick_any(&q, is_method ? type->parts[1].type : type, p);
    if (p.at != end || q.elements > max->elements)
        return false;
    out->len = (size_t)(p.to - out->data);
    out->sound = type == NULL || (!q.needs_check && out->len <= MESH_TERM_MAX_ELEMENTS) ? out->len : 0;
    return !is_document || out->sound == out->len ||
           mesh_term_check(out->data, out->len, &(mesh_limits){.bytes = MESH_BUF_MAX_BYTES}, NULL) == MESH_OK;
}

bool convert_quick_read(mesh_bytes json, const struct convert_limits *max, mesh_buf *out)
{
    mesh_buf_clear(out);
    return convert_quick_text(NULL, false, json, max, out);
}

/* Whether this file converts a container of this type itself, instead of passing it to the general code. */
static bool convert_quick_has_loop(const struct catalog_type *type)
{
    const enum mesh_shape_kind kind = catalog_unwrap(type)->kind;
    return kind == MESH_SHAPE_STRUCT_ || kind == MESH_SHAPE_LIST_ || kind == MESH_SHAPE_SET_ || kind == MESH_SHAPE_ANY_;
}

/* Converts and appends a JSON text that consists of one string, which may be long. */
static bool convert_quick_lone_string(const struct catalog_type *type, mesh_bytes json, mesh_buf *out)
{
    const uint8_t *const end = convert_quick_trim(json);
    const size_t begin = out->len + CONVERT_QUICK_HEADER;
    if (json.len > CONVERT_MAX_BYTES || convert_plain_read_scalar(json, false, out) != end ||
        (type->max != 0 && out->len - begin > type->max))
        return false;
    out->sound = out->len;
    return true;
}

bool convert_quick_message(const struct catalog_part *method, mesh_bytes json, mesh_buf *out)
{
    static const struct convert_limits max = {CONVERT_MAX_BYTES, CONVERT_MAX_DEPTH, CONVERT_MAX_ELEMENTS, false};
    const struct catalog_type *type = method->type;
    mesh_buf_clear(out);
    const bool is_string =
        type->count == 2 && type->parts[1].type->kind == MESH_SHAPE_STRING_ && convert_starts(json, '"');
    if (!is_string &&
        (type->count == 2 ? !convert_quick_has_loop(type->parts[1].type) : type->count < 2 || type->count > UINT8_MAX))
        return false;
    if (mesh_put_tuple(out, 2) != MESH_OK || mesh_put_atom(out, mesh_str(method->label)) != MESH_OK)
        return false;
    return is_string ? convert_quick_lone_string(type->parts[1].type, json, out)
                     : convert_quick_text(type, false, json, &max, out);
}

bool convert_quick_document(const struct catalog_type *type, mesh_bytes json, mesh_buf *out)
{
    static const struct convert_limits max = {MESH_JSON_MAX_BYTES, MESH_JSON_MAX_DEPTH, MESH_JSON_MAX_ELEMENTS, false};
    mesh_buf_clear(out);
    return convert_quick_has_loop(type) && convert_quick_text(type, true, json, &max, out);
}
