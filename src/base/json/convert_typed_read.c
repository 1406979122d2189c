/* Checks the arguments of a method against their types, and converts them to the terms that the method expects. */
#include "base/json/convert_typed_read.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/json/convert.h"
#include "base/json/convert_quick.h"
#include "base/json/cursor.h"
#include "base/term/local_buf.h"
#include "base/term/text/outline.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

enum { CONVERT_TYPED_SHOWN_BYTES = 40 /* the most bytes of a key or value in an error text */ };

struct convert_typed {
    mesh_buf *out;
    const char *name; /* the method's name, which begins its message; NULL for a live client's arguments */
    uint32_t depth;   /* the number of open containers, including those in the JSON of a key */
    char path[200];   /* the path to the mismatched value, built from its end; if too long, it loses its start */
    char problem[200];
    bool is_cut;
    bool hides_values; /* an error text names the types of values, but does not show them */
    bool is_document;  /* the input is another program's document (convert_typed_document); `name` is then empty */
    bool needs_check;  /* the result needs mesh_term_check, since it may have duplicate keys or be too deep */
};

/* ---- Reasons ---- */

/* Removes an incomplete UTF-8 character that truncation has left at the end of text. */
static void convert_typed_trim(char *text)
{
    for (size_t len = strlen(text); !convert_is_utf8((mesh_bytes){text, len});)
        text[--len] = '\0';
}

/* Writes the start of the next term's JSON to `shown`, for an error text, and returns it. */
static const char *convert_typed_show(const struct convert_typed *t, mesh_reader r,
                                      char shown[CONVERT_TYPED_SHOWN_BYTES + 4])
{
    mesh_term term;
    if (t->hides_values)
        return outline_type(r);
    LOCAL_BUF(json);
    if (mesh_read_term(&r, &term) == MESH_OK)
        (void)convert_write_plain(term, &json);
    const bool is_long = json.len > CONVERT_TYPED_SHOWN_BYTES;
    *(char *)mempcpy(shown, json.data, is_long ? CONVERT_TYPED_SHOWN_BYTES : json.len) = '\0';
    convert_typed_trim(shown);
    if (is_long)
        memcpy(shown + strlen(shown), "...", 4);
    return shown;
}

/* Sets t->problem to the formatted text, followed by the reader's next term as JSON. Returns MESH_ENOMATCH. */
__attribute__((format(printf, 3, 4))) static int convert_typed_fail(struct convert_typed *t, mesh_reader r,
                                                                    const char *format, ...)
{
    char text[140], shown[CONVERT_TYPED_SHOWN_BYTES + 4];
    REASON_FORMAT(text, format);
    convert_typed_trim(text);
    snprintf(t->problem, sizeof t->problem, "%s %s", text, convert_typed_show(t, r, shown));
    return MESH_ENOMATCH;
}

/* If error is MESH_ENOMATCH, prepends a component such as ".price" to t->path, the error's location. Returns error. */
__attribute__((format(printf, 3, 4))) static int convert_typed_in(struct convert_typed *t, int error,
                                                                  const char *format, ...)
{
    char step[64];
    if (error != MESH_ENOMATCH)
        return error;
    REASON_FORMAT(step, format);
    convert_typed_trim(step);
    const size_t len = strlen(step), rest = strlen(t->path) + 1;
    t->is_cut = t->is_cut || len + rest > sizeof t->path;
    if (!t->is_cut) {
        memmove(t->path + len, t->path, rest);
        memcpy(t->path, step, len);
    }
    return error;
}

/* ---- Scalars ---- */

static int convert_typed_copy(struct convert_typed *t, mesh_reader *r)
{
    const enum mesh_type found = cursor_type(r);
    mesh_term term;
    t->needs_check |=
        found != MESH_TYPE_INT && found != MESH_TYPE_FLOAT && found != MESH_TYPE_ATOM && found != MESH_TYPE_BINARY;
    return mesh_read_term(r, &term) == MESH_OK ? mesh_put_term(t->out, term)
                                               : convert_typed_fail(t, *r, "expected a value of JSON");
}

/* Reads a string or an atom as a name. Atoms are accepted because the test kit and `mesh call --as` may send them. */
static ON_PATH bool convert_typed_name(mesh_reader *r, mesh_bytes *name)
{
    return cursor_read_binary(r, name) == MESH_OK || mesh_read_atom(r, name) == MESH_OK;
}

/* Reads a float, but no atom that stands for one. A client cannot send NaN, which would pass every check of a range. */
static bool convert_typed_finite(mesh_reader *r, double *value)
{
    return mesh_read_type(r) == MESH_TYPE_FLOAT && mesh_read_float(r, value) == MESH_OK;
}

static bool convert_typed_number(mesh_reader *r, long double *value)
{
    int64_t whole;
    uint64_t large;
    double real;
    if (mesh_read_int(r, &whole) == MESH_OK)
        *value = (long double)whole;
    else if (mesh_read_uint(r, &large) == MESH_OK)
        *value = (long double)large;
    else if (convert_typed_finite(r, &real))
        *value = (long double)real;
    else
        return false;
    return true;
}

/* Appends the next number if it is an integer in the type's range. A float beyond 2^53 is refused as inexact. */
static int convert_typed_whole(mesh_buf *out, const struct catalog_type *type, mesh_reader *r)
{
    int64_t whole;
    uint64_t large;
    double real;
    if (convert_typed_finite(r, &real)) {
        if (fabs(real) > 0x1p53 || islessgreater(real, (double)(int64_t)real))
            return MESH_ENOMATCH;
        whole = (int64_t)real;
    } else if (mesh_read_int(r, &whole) != MESH_OK) {
        return mesh_read_uint(r, &large) == MESH_OK && large <= type->max ? mesh_put_uint(out, large) : MESH_ENOMATCH;
    }
    return catalog_holds(type, whole) ? mesh_put_int(out, whole) : MESH_ENOMATCH;
}

/* Converts an integer on the slow path. It also accepts a float such as 3.0 and, for 64-bit types, a digit string. */
static OFF_PATH int convert_typed_other_integer(struct convert_typed *t, const struct catalog_type *type,
                                                mesh_reader *r)
{
    const mesh_reader given = *r;
    mesh_bytes text;
    int rc = MESH_ENOMATCH;
    LOCAL_BUF(parsed);
    if (type->max <= UINT32_MAX || mesh_read_binary(r, &text) != MESH_OK) {
        rc = convert_typed_whole(t->out, type, r);
    } else if (convert_read_plain(text, &parsed, &(mesh_reason){""}) == MESH_OK) {
        mesh_reader digits = mesh_reader_of(mesh_buf_term(&parsed));
        rc = convert_typed_whole(t->out, type, &digits);
    }
    if (rc != MESH_ENOMATCH)
        return rc;
    return convert_typed_fail(t, given, "expected an integer from %" PRId64 " to %" PRIu64 ", got", type->min,
                              type->max);
}

static ON_PATH int convert_typed_integer(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const mesh_reader given = *r;
    int64_t whole;
    if (cursor_read_int(r, &whole) == MESH_OK && catalog_holds(type, whole))
        return cursor_put_int(t->out, whole);
    *r = given;
    return convert_typed_other_integer(t, type, r);
}

static OFF_PATH int convert_typed_float(struct convert_typed *t, mesh_reader *r)
{
    long double number;
    if (!cursor_begins(r, TAG_NEW_FLOAT, 9))
        return convert_typed_number(r, &number) ? mesh_put_float(t->out, (double)number)
                                                : convert_typed_fail(t, *r, "expected a number, got");
    r->at += 9;
    return cursor_append(t->out, r->at - 9, 9);
}

static OFF_PATH int convert_typed_bool(struct convert_typed *t, mesh_reader *r)
{
    const mesh_reader given = *r;
    mesh_bytes name;
    if (cursor_read_atom(r, &name) == MESH_OK && (bytes_equal_text(name, "true") || bytes_equal_text(name, "false")))
        return cursor_put_atom(t->out, name);
    return convert_typed_fail(t, given, "expected true or false, got");
}

/* Whether the next term is [count, unit], the form in which live clients receive a duration. The method converts it. */
static bool convert_typed_has_unit(mesh_reader r)
{
    uint32_t count;
    long double number;
    return mesh_read_list(&r, &count) == MESH_OK && count == 2 && convert_typed_number(&r, &number) &&
           (mesh_read_type(&r) == MESH_TYPE_BINARY || mesh_read_type(&r) == MESH_TYPE_LIST);
}

/* Converts a number of milliseconds to a duration or time. A whole number is passed on unchanged. A fraction is rounded
 * to the type's finer unit, since a double is not exact. */
static OFF_PATH int convert_typed_duration(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const mesh_reader given = *r;
    const struct catalog_type *rep = type->parts[0].type;
    const long double period = 1000.0L * (long double)type->min, parts = (long double)type->max;
    long double ms;
    if (!convert_typed_number(r, &ms))
        return convert_typed_has_unit(given) ? convert_typed_copy(t, r)
                                             : convert_typed_fail(t, given, "expected a number of milliseconds, got");
    if (rep->kind != MESH_SHAPE_INTEGER_)
        return mesh_put_float(t->out, (double)ms);
    const long double count = roundl(ms * parts / period);
    if (count < (long double)rep->min || count > (long double)rep->max || fabsl(count) >= 0x1p63L)
        return convert_typed_fail(t, given, "the number of milliseconds is out of range:");
    if (period >= parts && type->max <= 1000 && islessgreater(count * period, ms * parts))
        return convert_typed_fail(t, given, "expected a multiple of %.0Lf milliseconds, got", period / parts);
    if (!islessgreater(count * period, ms * parts) && !islessgreater(ms, roundl(ms)) && fabsl(ms) < 0x1p63L)
        return mesh_put_int(t->out, (int64_t)ms);
    int rc = mesh_put_tuple(t->out, 2);
    rc = rc ? rc : mesh_put_int(t->out, (int64_t)count);
    rc = rc ? rc : mesh_put_tuple(t->out, 2);
    rc = rc ? rc : mesh_put_int(t->out, type->min);
    return rc ? rc : mesh_put_uint(t->out, type->max);
}

static OFF_PATH int convert_typed_no_label(struct convert_typed *t, const struct catalog_type *type, mesh_reader given)
{
    char labels[100] = "";
    size_t len = 0;
    uint32_t i = 0;
    for (; i < type->count && len + strlen(type->parts[i].label) + 16 < sizeof labels; i++)
        len +=
            (size_t)(catalog_tag_number(type, i) < 0
                         ? snprintf(labels + len, sizeof labels - len, "\"%s\", ", type->parts[i].label)
                         : snprintf(labels + len, sizeof labels - len, "%" PRId64 ", ", catalog_tag_number(type, i)));
    return convert_typed_fail(t, given, "expected one of %s%sgot", labels, i < type->count ? "..., " : "");
}

static OFF_PATH int convert_typed_text(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const mesh_reader given = *r;
    mesh_bytes text;
    if (type->kind == MESH_SHAPE_ATOM_ && mesh_read_type(r) == MESH_TYPE_ATOM)
        return convert_typed_copy(t, r);
    if (type->kind == MESH_SHAPE_ATOM_ && t->name == NULL)
        return convert_typed_fail(t, given, "a client cannot create an atom, so declare an enum or a string for");
    const bool is_text =
        type->kind == MESH_SHAPE_ENUM_ ? convert_typed_name(r, &text) : cursor_read_binary(r, &text) == MESH_OK;
    if (type->kind == MESH_SHAPE_ENUM_ && (!is_text || catalog_find_part(type, text) == NULL))
        return convert_typed_no_label(t, type, given);
    if (!is_text)
        return convert_typed_fail(t, given, "expected a string, got");
    if (type->kind == MESH_SHAPE_STRING_ && type->max != 0 && text.len > type->max)
        return convert_typed_fail(t, given, "expected at most %" PRIu64 " bytes, got", type->max);
    if (type->kind == MESH_SHAPE_STRING_)
        return cursor_put_binary(t->out, text);
    const int rc = mesh_put_atom(t->out, text);
    return rc == MESH_OK || rc == MESH_ENOMEM ? rc
                                              : convert_typed_fail(t, given, "expected at most 255 characters, got");
}

/* ---- Containers ---- */

static int convert_typed_value(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r);

static int convert_typed_array(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const mesh_reader given = *r;
    const bool is_tuple = type->kind == MESH_SHAPE_TUPLE_;
    const uint64_t min = is_tuple ? type->count : (uint64_t)type->min;
    const uint64_t max = is_tuple ? type->count : type->max != 0 ? type->max : UINT64_MAX;
    uint32_t count;
    if (mesh_read_list(r, &count) != MESH_OK)
        return convert_typed_fail(t, given, "expected an array, got");
    if (count < min || count > max)
        return convert_typed_fail(t, given, "expected %s%" PRIu64 " elements, got", min < max ? "at most " : "", max);
    int rc = is_tuple ? mesh_put_tuple(t->out, count) : mesh_put_list(t->out, count);
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        if ((rc = convert_typed_value(t, type->parts[is_tuple ? i : 0].type, r)) != MESH_OK)
            return convert_typed_in(t, rc, "[%" PRIu32 "]", i);
    rc = rc ? rc : mesh_read_empty(r);
    return rc != MESH_OK || is_tuple ? rc : cursor_put_byte(t->out, TAG_NIL);
}

/* Whether a type accepts null. It does not look into the alternatives of a variant. */
static bool convert_typed_is_nullable(const struct catalog_type *type)
{
    return type->kind == MESH_SHAPE_OPTIONAL_ || type->kind == MESH_SHAPE_NIL_ || type->kind == MESH_SHAPE_ANY_;
}

/* An unknown member is skipped, unless the struct keeps or upgrades unknown fields. So is a null that the field's type
 * does not allow. */
bool convert_typed_skips(const struct catalog_type *type, const struct catalog_part *field, bool is_null)
{
    if (field == NULL)
        return (type->flags & (MESH_SHAPE_KEEPS_ | MESH_SHAPE_UPGRADES_)) == 0;
    if (!is_null)
        return false;
    for (uint32_t i = 0; field->type->kind == MESH_SHAPE_VARIANT_ && i < field->type->count; i++)
        if (convert_typed_is_nullable(field->type->parts[i].type))
            return false;
    return !convert_typed_is_nullable(field->type);
}

static bool convert_typed_is_null(mesh_reader r)
{
    return cursor_type(&r) == MESH_TYPE_ATOM && mesh_read_atom_named(&r, "nil") == MESH_OK;
}

/* Converts or skips one member of an object. Its field is sought from index *next, as members tend to be in order. */
static int convert_typed_field(struct convert_typed *t, const struct catalog_type *type, size_t *next, mesh_reader *r)
{
    const mesh_reader key = *r;
    mesh_bytes name;
    t->needs_check |= !cursor_begins(r, TAG_BINARY, 1); /* "a" and :a would become duplicate keys */
    if (!convert_typed_name(r, &name))
        return convert_typed_fail(t, key, "expected the name of a field, got");
    const struct catalog_part *field = catalog_find_from(type, name, *next);
    if (t->is_document && convert_typed_skips(type, field, convert_typed_is_null(*r)))
        return mesh_read_skip(r);
    if (field == NULL && type->min == 0 && !t->is_document)
        return convert_typed_fail(t, key, "unknown field");
    if (field == NULL) {
        const int rc = mesh_put_binary(t->out, name);
        return rc ? rc : convert_typed_copy(t, r);
    }
    *next = (size_t)(field - type->parts) + 1;
    int rc = cursor_put_atom(t->out, name);
    rc = rc ? rc : convert_typed_value(t, field->type, r);
    return rc ? convert_typed_in(t, rc, ".%s", field->label) : rc;
}

/* Parses a key's text as JSON. For a live client, that JSON counts toward the depth limit of the payload. */
static bool convert_typed_read_key(const struct convert_typed *t, mesh_bytes text, mesh_buf *out)
{
    mesh_reason ignored;
    if (t->name != NULL && !t->is_document)
        return convert_read_plain(text, out, &ignored) == MESH_OK;
    return t->depth < CONVERT_CLIENT_DEPTH && convert_read_client(text, t->depth, out, &ignored) == MESH_OK;
}

/* Parses a map key that is a canonical integer of up to 18 digits. Unlike "1.0", such a key cannot equal another. */
static bool convert_typed_read_digits(mesh_bytes text, int64_t *whole)
{
    const char *at = text.data;
    const size_t sign = convert_starts(text, '-');
    uint64_t n;
    if (text.len - sign > 18 || !utf8_parse_digits(at + sign, text.len - sign, &n) || (at[sign] == '0' && text.len > 1))
        return false;
    *whole = sign > 0 ? -(int64_t)n : (int64_t)n;
    return true;
}

/* Converts a map key whose type is not text. The key's text is parsed as JSON, or taken as a string if that fails. */
static OFF_PATH int convert_typed_key(struct convert_typed *t, const struct catalog_type *type, mesh_bytes text,
                                      mesh_reader key)
{
    int64_t whole;
    if (type->kind == MESH_SHAPE_INTEGER_ && t->depth < CONVERT_CLIENT_DEPTH &&
        convert_typed_read_digits(text, &whole) && catalog_holds(type, whole))
        return cursor_put_int(t->out, whole);
    LOCAL_BUF(parsed);
    t->needs_check = true;
    if (convert_typed_read_key(t, text, &parsed))
        key = mesh_reader_of(mesh_buf_term(&parsed));
    return convert_typed_value(t, type, &key);
}

static OFF_PATH int convert_typed_pair(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const enum mesh_shape_kind kind = type->parts[0].type->kind;
    const bool is_text =
        kind == MESH_SHAPE_STRING_ || kind == MESH_SHAPE_ENUM_ || kind == MESH_SHAPE_ATOM_ || kind == MESH_SHAPE_ANY_;
    const mesh_reader given = *r;
    char shown[CONVERT_TYPED_SHOWN_BYTES + 4];
    mesh_reader key = *r;
    mesh_bytes text;
    int rc = cursor_read_binary(r, &text) == MESH_OK ? MESH_OK : convert_typed_fail(t, given, "expected a string, got");
    if (rc == MESH_OK)
        rc = is_text ? convert_typed_value(t, type->parts[0].type, &key)
                     : convert_typed_key(t, type->parts[0].type, text, key);
    rc = rc ? rc : convert_typed_value(t, type->parts[1].type, r);
    return rc == MESH_ENOMATCH ? convert_typed_in(t, rc, "[%s]", convert_typed_show(t, given, shown)) : rc;
}

static int convert_typed_object(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    uint32_t pairs, written = 0;
    size_t next = 0;
    if (mesh_read_map(r, &pairs) != MESH_OK)
        return convert_typed_fail(t, *r, "expected an object, got");
    const size_t header_at = t->out->len;
    int rc = cursor_put_header(t->out, TAG_MAP, pairs);
    for (uint32_t i = 0; i < pairs && rc == MESH_OK; i++) {
        const size_t before = t->out->len;
        rc = type->kind == MESH_SHAPE_STRUCT_ ? convert_typed_field(t, type, &next, r) : convert_typed_pair(t, type, r);
        written += t->out->len > before;
    }
    if (rc == MESH_OK && written < pairs)
        store_be32(t->out->data + header_at + 1, written);
    return rc;
}

/* Whether the next term is a scalar without a tag that fits one of the variant's alternatives. */
static bool convert_typed_is_untagged(const struct convert_typed *t, const struct catalog_type *type, mesh_reader r)
{
    const enum mesh_type found = mesh_read_type(&r);
    if (found == MESH_TYPE_LIST || found == MESH_TYPE_EMPTY || found == MESH_TYPE_MAP)
        return false;
    LOCAL_BUF(ignored);
    struct convert_typed scratch = {.out = &ignored, .name = t->name};
    for (uint32_t i = 0; i < type->count; i++) {
        mesh_reader scalar = r;
        if (convert_typed_value(&scratch, type->parts[i].type, &scalar) == MESH_OK)
            return true;
    }
    return false;
}

/* Chooses a variant's alternative for an untagged object or array: the first of a suitable kind, or NULL. It does not
 * try to convert the value to each alternative, which would take exponential time for a recursive type. */
static const struct catalog_part *convert_typed_alternative_for(const struct catalog_type *type, enum mesh_type found)
{
    const bool is_object = found == MESH_TYPE_MAP, is_array = found == MESH_TYPE_LIST || found == MESH_TYPE_EMPTY;
    for (uint32_t i = 0; i < type->count && (is_object || is_array); i++) {
        const enum mesh_shape_kind kind = catalog_unwrap(type->parts[i].type)->kind;
        if (kind == MESH_SHAPE_ANY_ || (is_object && (kind == MESH_SHAPE_STRUCT_ || kind == MESH_SHAPE_MAP_)) ||
            (is_array && (kind == MESH_SHAPE_LIST_ || kind == MESH_SHAPE_SET_ || kind == MESH_SHAPE_TUPLE_)))
            return &type->parts[i];
    }
    return NULL;
}

/* Appends the tuple header and tag of {tag, value}. The tag is `number` or, if that is -1, the alternative's name. */
static int convert_typed_put_tag(mesh_buf *out, const struct catalog_part *part, int64_t number)
{
    const int rc = mesh_put_tuple(out, 2);
    return rc ? rc : number < 0 ? mesh_put_atom(out, mesh_str(part->label)) : mesh_put_int(out, number);
}

static OFF_PATH int convert_typed_variant(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const mesh_reader given = *r;
    const struct catalog_part *part = NULL;
    uint32_t count;
    int64_t number = -1;
    mesh_bytes name;
    const bool is_pair = mesh_read_list(r, &count) == MESH_OK && count == 2;
    const mesh_reader tag = *r;
    if (is_pair && mesh_read_binary(r, &name) == MESH_OK)
        part = catalog_find_part(type, name);
    else if (is_pair && mesh_read_int(r, &number) == MESH_OK)
        part = catalog_find_numbered(type, number);
    if (part == NULL && t->is_document && (part = convert_typed_alternative_for(type, cursor_type(&given))) != NULL) {
        *r = given;
        const int rc = convert_typed_put_tag(t->out, part, catalog_tag_number(type, (uint32_t)(part - type->parts)));
        return rc ? rc : convert_typed_value(t, part->type, r);
    }
    if (!is_pair && convert_typed_is_untagged(t, type, given))
        return convert_typed_copy(t, r);
    if (!is_pair)
        return convert_typed_fail(t, given, "expected %s, got", t->is_document ? "an alternative" : "[tag, value]");
    if (part == NULL)
        return convert_typed_in(t, convert_typed_no_label(t, type, tag), "[0]");
    int rc = convert_typed_put_tag(t->out, part, number);
    rc = rc ? rc : convert_typed_in(t, convert_typed_value(t, part->type, r), "[1]");
    return rc ? rc : mesh_read_empty(r);
}

static OFF_PATH int convert_typed_container(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    const bool is_object = type->kind == MESH_SHAPE_STRUCT_ || type->kind == MESH_SHAPE_MAP_;
    t->needs_check |= ++t->depth > MESH_TERM_MAX_DEPTH - 3; /* a message adds 1 level, a duration 2 more */
    const int rc = is_object                           ? convert_typed_object(t, type, r)
                   : type->kind == MESH_SHAPE_VARIANT_ ? convert_typed_variant(t, type, r)
                                                       : convert_typed_array(t, type, r);
    t->depth--;
    return rc;
}

static int convert_typed_value(struct convert_typed *t, const struct catalog_type *type, mesh_reader *r)
{
    if ((type->kind == MESH_SHAPE_OPTIONAL_ || type->kind == MESH_SHAPE_NIL_) && cursor_type(r) == MESH_TYPE_ATOM &&
        mesh_read_atom_named(r, "nil") == MESH_OK)
        return cursor_put_atom(t->out, mesh_str("nil"));
    type = catalog_unwrap(type);
    switch (type->kind) {
    case MESH_SHAPE_NIL_:
        return convert_typed_fail(t, *r, "expected null, got");
    case MESH_SHAPE_BOOL_:
        return convert_typed_bool(t, r);
    case MESH_SHAPE_INTEGER_:
        return convert_typed_integer(t, type, r);
    case MESH_SHAPE_FLOAT_:
        return convert_typed_float(t, r);
    case MESH_SHAPE_STRING_:
    case MESH_SHAPE_ATOM_:
    case MESH_SHAPE_ENUM_:
        return convert_typed_text(t, type, r);
    case MESH_SHAPE_LIST_:
    case MESH_SHAPE_SET_:
    case MESH_SHAPE_TUPLE_:
    case MESH_SHAPE_STRUCT_:
    case MESH_SHAPE_MAP_:
    case MESH_SHAPE_VARIANT_:
        return convert_typed_container(t, type, r);
    case MESH_SHAPE_DURATION_:
    case MESH_SHAPE_TIME_:
        return convert_typed_duration(t, type, r);
    default:
        return convert_typed_copy(t, r);
    }
}

bool convert_typed_part(const struct catalog_type *type, mesh_term value, bool is_document, uint32_t depth,
                        mesh_buf *out, bool *needs_check)
{
    struct convert_typed t = {.out = out, .name = "", .depth = depth, .hides_values = true, .is_document = is_document};
    mesh_reader r = mesh_reader_of(value);
    const int rc = convert_typed_value(&t, type, &r);
    *needs_check |= t.needs_check;
    return rc == MESH_OK;
}

int convert_typed_document(const struct catalog_type *type, mesh_term document, bool hides_values, mesh_buf *out,
                           mesh_reason *reason)
{
    struct convert_typed t = {.out = out, .name = "", .is_document = true, .hides_values = hides_values};
    mesh_reader r = mesh_reader_of(document);
    mesh_buf_clear(out);
    const int rc = convert_typed_value(&t, type, &r);
    if (rc == MESH_ENOMATCH)
        return reason_set(reason, rc, "%s%s%s%s", t.is_cut ? "..." : "", t.path + (t.path[0] == '.'),
                          t.path[0] != '\0' ? ": " : "", t.problem);
    if (rc != MESH_OK || !t.needs_check)
        return rc;
    const int invalid = mesh_term_check(out->data, out->len, &(mesh_limits){.bytes = MESH_BUF_MAX_BYTES}, NULL);
    return invalid == MESH_OK || invalid == MESH_ENOMEM
               ? invalid
               : reason_set(reason, MESH_ENOMATCH, "two keys of an object have the same value, or it is too large");
}

/* ---- Messages ---- */

/* Advances to the first argument, and sets *count to the number of arguments. A single argument need not be in a list,
 * even if optional parameters follow it, so that adding such a parameter does not break existing clients. */
static int convert_typed_count(struct convert_typed *t, const struct catalog_type *method, mesh_reader *r,
                               uint32_t *count)
{
    const mesh_reader given = *r;
    const uint32_t max = method->count - 1, min = catalog_required(method);
    *count = 1;
    if (max == 1)
        return MESH_OK;
    if (min == 0 && mesh_read_atom_named(r, "nil") == MESH_OK)
        *count = 0;
    else if (mesh_read_list(r, count) != MESH_OK && (max > 0 || mesh_read_map(r, count) != MESH_OK))
        *count = 1;
    if (*count >= min && *count <= max)
        return MESH_OK;
    if (max == 0)
        return convert_typed_fail(t, given, "expected no arguments, got");
    return min == max ? convert_typed_fail(t, given, "expected an array of %" PRIu32 " arguments, got", max)
                      : convert_typed_fail(t, given, "expected an array of %" PRIu32 " to %" PRIu32 " arguments, got",
                                           min, max);
}

/* Converts a body to a method's arguments, without unwrapping {"value": x}. name is NULL for a live client. */
static int convert_typed_body(const struct catalog_type *method, const char *name, mesh_term body, mesh_buf *out,
                              mesh_reason *reason)
{
    struct convert_typed t = {.out = out, .name = name};
    mesh_reader r = mesh_reader_of(body);
    uint32_t count, done = 0;
    mesh_buf_clear(out);
    int rc = convert_typed_count(&t, method, &r, &count);
    if (rc == MESH_OK && (count > 0 || name == NULL))
        rc = mesh_put_tuple(out, count + (name != NULL));
    if (rc == MESH_OK && name != NULL)
        rc = mesh_put_atom(out, mesh_str(name));
    while (rc == MESH_OK && done < count)
        rc = convert_typed_value(&t, method->parts[++done].type, &r);
    /* A term has no more elements than bytes. */
    if (rc == MESH_OK && !t.needs_check && out->len <= MESH_TERM_MAX_ELEMENTS)
        out->sound = out->len;
    reason->text[0] = '\0';
    if (rc == MESH_ENOMATCH && done > 0)
        return reason_set(reason, rc, "argument %" PRIu32 "%s%s: %s", done, t.is_cut ? "..." : "", t.path, t.problem);
    return rc == MESH_ENOMATCH ? reason_set(reason, rc, "%s", t.problem) : rc;
}

bool convert_typed_unwrap(mesh_term body, mesh_term *value)
{
    mesh_reader r = mesh_reader_of(body);
    uint32_t pairs;
    mesh_bytes key;
    return mesh_read_map(&r, &pairs) == MESH_OK && pairs == 1 && convert_typed_name(&r, &key) &&
           bytes_equal_text(key, "value") && mesh_read_term(&r, value) == MESH_OK;
}

/* Returns the type of the method's first parameter if a JSON object can be its only argument, and otherwise NULL. */
static const struct catalog_type *convert_typed_object_of(const struct catalog_type *method)
{
    if (method->count == 1 || catalog_required(method) > 1)
        return NULL;
    const struct catalog_type *first = catalog_unwrap(method->parts[1].type);
    return first->kind == MESH_SHAPE_STRUCT_ || first->kind == MESH_SHAPE_MAP_ || first->kind == MESH_SHAPE_ANY_ ? first
                                                                                                                 : NULL;
}

/* If the body is an object, appends the hint to send {"value": x} to the error text. phoenix.js sends 0 as {}, but {}
 * is not read as 0, since the client may have forgotten the argument. */
static void convert_typed_advise(const struct catalog_type *method, mesh_term body, mesh_reason *reason)
{
    mesh_reader r = mesh_reader_of(body);
    const size_t len = strlen(reason->text);
    uint32_t pairs;
    if (method->count > 1 && mesh_read_map(&r, &pairs) == MESH_OK)
        snprintf(reason->text + len, sizeof reason->text - len, "; send {\"value\": %s}%s",
                 catalog_required(method) > 1 ? "[...]" : "...",
                 pairs == 0 ? ", because phoenix.js turns false, 0, \"\" and null into {}" : "");
}

/* After a body has failed to convert, tries x instead if the body is {"value": x}. If x fails too, it reports the error
 * of x, unless "value" could be a member of the method's argument. */
static int convert_typed_wrapped(const struct catalog_type *method, const char *name, mesh_term body, mesh_buf *out,
                                 mesh_reason *reason)
{
    const struct catalog_type *object = convert_typed_object_of(method);
    mesh_term value;
    mesh_reason ignored;
    if (!convert_typed_unwrap(body, &value)) {
        if (object == NULL)
            convert_typed_advise(method, body, reason);
        return MESH_ENOMATCH;
    }
    const bool is_member =
        object != NULL && (object->kind == MESH_SHAPE_MAP_ || catalog_find_part(object, mesh_str("value")) != NULL);
    return convert_typed_body(method, name, value, out, is_member ? &ignored : reason);
}

int convert_typed_message(const struct catalog_part *method, mesh_term body, mesh_buf *out, mesh_reason *reason)
{
    const int rc = convert_typed_body(method->type, method->label, body, out, reason);
    return rc == MESH_ENOMATCH ? convert_typed_wrapped(method->type, method->label, body, out, reason) : rc;
}

int convert_typed_arguments(const struct catalog_type *method, mesh_term body, mesh_buf *out, mesh_reason *reason)
{
    const int rc = convert_typed_body(method, NULL, body, out, reason);
    return rc == MESH_ENOMATCH ? convert_typed_wrapped(method, NULL, body, out, reason) : rc;
}
