/* Term-to-JSON encoder; convert.h defines the mapping.
 *
 * A parameter `type` is the type of the next term in the typed mapping, or NULL. It affects only durations and void.
 *
 * In the mapping of convert_write, the encoder looks ahead to check that a list is proper and that a map's keys suit a
 * JSON object. Each look-ahead rescans all nested bytes, which is quadratic for large, deeply nested terms. A budget
 * limits this: once it is spent, the remaining lists and maps are encoded as $term, which is always valid. */
#include "base/json/convert.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/json/catalog_type.h"
#include "base/json/convert_quick.h"
#include "base/json/cursor.h"
#include "base/term/local_buf.h"
#include "base/term/text/decimal.h"
#include "base/term/text/number.h"
#include "base/util/bytes.h"
#include "base/util/durations.h"
#include "base/util/utf8.h"

enum { CONVERT_WRITE_MAX_SCANS = 64 }; /* look-ahead budget, in scans per input byte */

struct convert_writer {
    mesh_buf *out;
    size_t budget; /* remaining look-ahead, in bytes */
    bool plain;
    bool is_template; /* tuples are instructions, as print.h describes; implies `plain` */
    bool omits_nulls; /* struct fields that are nil are left out */
    enum quote_style style;
};

bool convert_is_utf8(mesh_bytes text)
{
    size_t characters;
    return utf8_count(text.data, text.len, &characters);
}

/* Appends *text with JSON's short escapes, such as \n, and advances it. Stops at a character that needs \uXXXX. */
static ON_PATH int convert_write_runs(mesh_buf *out, mesh_bytes *text)
{
    static const uint8_t names[] = {
        ['"'] = '"', ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    const uint8_t *at = text->data, *const end = at + text->len;
    for (bool is_valid;; at++) {
        const int rc = cursor_reserve(out, (size_t)(end - at) + CHUNK_BYTES);
        if (rc != MESH_OK)
            return rc;
        uint8_t *to = out->data + out->len;
        const size_t len = cursor_copy_utf8(to, at, (size_t)(end - at), &is_valid);
        if (!is_valid)
            return MESH_EINVAL;
        at += len;
        out->len += len;
        if (at == end || names[*at] == 0)
            break;
        to[len] = '\\';
        to[len + 1] = names[*at];
        out->len += 2;
    }
    *text = (mesh_bytes){at, (size_t)(end - at)};
    return MESH_OK;
}

static OFF_PATH int convert_write_escaped(mesh_buf *out, enum quote_style style, const char *prefix, mesh_bytes text)
{
    char escape[QUOTE_ESCAPE_SIZE];
    const size_t begin = out->len;
    int rc = cursor_put_byte(out, '"');
    if (rc == MESH_OK && prefix[0] != '\0')
        rc = convert_put_raw(out, prefix);
    while (rc == MESH_OK && text.len > 0) {
        if (style == QUOTE_MINIMAL && ((rc = convert_write_runs(out, &text)) != MESH_OK || text.len == 0))
            break;
        const mesh_bytes piece = quote_next(style, &text, escape);
        rc = piece.len > 0 ? mesh_buf_append(out, piece.data, piece.len) : MESH_EINVAL;
    }
    rc = rc ? rc : cursor_put_byte(out, '"');
    if (rc != MESH_OK)
        out->len = begin;
    return rc;
}

/* Appends a JSON string. Has a fast path, because most strings are short names that need no escape. */
static ON_PATH int convert_write_string(mesh_buf *out, enum quote_style style, const char *prefix, mesh_bytes text)
{
    if (style != QUOTE_MINIMAL || prefix[0] != '\0' || text.len > COPY_FEW_MAX || text.len == 0 ||
        text.len + 1 + CHUNK_BYTES > out->cap - out->len ||
        cursor_copy_plain(out->data + out->len + 1, text.data, text.len, true) < text.len)
        return convert_write_escaped(out, style, prefix, text);
    uint8_t *at = out->data + out->len;
    out->len += text.len + 2;
    at[0] = at[text.len + 1] = '"';
    return MESH_OK;
}

int convert_put_prefixed(mesh_buf *out, const char *prefix, mesh_bytes text)
{
    return convert_write_escaped(out, QUOTE_MINIMAL, prefix, text);
}

int convert_text(mesh_bytes text, mesh_buf *out)
{
    return convert_put_prefixed(out, "", text);
}

int convert_put_base64(mesh_buf *out, const char *form, mesh_bytes bytes)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const uint8_t *at = bytes.data;
    char head[32];
    snprintf(head, sizeof head, "{\"%s\":\"", form);
    int rc = convert_put_raw(out, head);
    if (rc == MESH_OK)
        rc = mesh_buf_reserve(out, bytes.len / 3 * 4 + 8);
    for (size_t i = 0; i < bytes.len && rc == MESH_OK; i += 3) {
        size_t left = bytes.len - i;
        uint32_t bits = (uint32_t)at[i] << 16;
        bits |= left > 1 ? (uint32_t)at[i + 1] << 8 : 0;
        bits |= left > 2 ? at[i + 2] : 0;
        const char four[4] = {digits[bits >> 18], digits[bits >> 12 & 63], left > 1 ? digits[bits >> 6 & 63] : '=',
                              left > 2 ? digits[bits & 63] : '='};
        rc = mesh_buf_append(out, four, sizeof four);
    }
    return rc == MESH_OK ? convert_put_raw(out, "\"}") : rc;
}

int convert_put_inspected(mesh_buf *out, mesh_bytes text)
{
    int rc = convert_put_raw(out, "{\"$term\":");
    rc = rc ? rc : convert_text(text, out);
    return rc ? rc : convert_put_raw(out, "}");
}

/* Consumes the next term, and appends its Elixir syntax as {"$term": …}. If `bare` is true, the term is an integer,
 * which is appended as a JSON number unless it is so large that it prints in hexadecimal. */
static OFF_PATH int convert_write_other(mesh_buf *out, mesh_reader *r, bool bare)
{
    mesh_term term;
    LOCAL_BUF(text);
    int rc = mesh_read_term(r, &term);
    rc = rc ? rc : mesh_inspect(term, &text);
    if (rc != MESH_OK)
        return rc;
    bare = bare && memchr(text.data, 'x', text.len) == NULL;
    return bare ? mesh_buf_append(out, text.data, text.len) : convert_put_inspected(out, mesh_buf_bytes(&text));
}

static OFF_PATH int convert_write_integer(const struct convert_writer *writer, mesh_reader *r)
{
    char text[NUMBER_FLOAT_MAX] = "-";
    int64_t number;
    if (cursor_read_int(r, &number) != MESH_OK)
        return convert_write_other(writer->out, r, writer->plain);
    const char *end = decimal_append(text + (number < 0), number < 0 ? 0 - (uint64_t)number : (uint64_t)number);
    return mesh_buf_append(writer->out, text, (size_t)(end - text));
}

static OFF_PATH int convert_write_float(mesh_buf *out, mesh_reader *r)
{
    double number;
    int rc = mesh_read_float(r, &number);
    rc = rc ? rc : cursor_reserve(out, NUMBER_FLOAT_MAX);
    out->len += rc == MESH_OK ? number_float_text(number, (char *)out->data + out->len) : 0;
    return rc;
}

/* Replaces *type with the type inside its optionals, and returns its kind. NULL counts as MESH_SHAPE_ANY_. */
static enum mesh_shape_kind convert_write_kind(const struct catalog_type **type)
{
    return *type != NULL ? (*type = catalog_unwrap(*type))->kind : MESH_SHAPE_ANY_;
}

/* Writes a term that has no JSON form: as null in the plain mapping, and otherwise as {"$term": …}. */
static int convert_write_foreign(const struct convert_writer *writer, mesh_reader *r)
{
    if (!writer->plain)
        return convert_write_other(writer->out, r, false);
    const int rc = mesh_read_skip(r);
    return rc ? rc : convert_put_raw(writer->out, "null");
}

static OFF_PATH int convert_write_atom(const struct convert_writer *writer, const struct catalog_type *type,
                                       mesh_reader *r)
{
    mesh_reader at = *r;
    mesh_bytes name;
    if (cursor_read_atom(&at, &name) != MESH_OK || (!writer->plain && convert_starts(name, ':')))
        return convert_write_foreign(writer, r);
    *r = at;
    if (bytes_equal_text(name, "nil") ||
        (bytes_equal_text(name, "ok") && convert_write_kind(&type) == MESH_SHAPE_VOID_))
        return cursor_append(writer->out, "null", 4);
    if (bytes_equal_text(name, "true") || bytes_equal_text(name, "false"))
        return cursor_append(writer->out, name.data, name.len);
    return convert_write_string(writer->out, writer->style, writer->plain ? "" : ":", name);
}

static OFF_PATH int convert_write_binary(const struct convert_writer *writer, mesh_reader *r)
{
    mesh_bytes bytes;
    int rc = cursor_read_binary(r, &bytes);
    if (rc != MESH_OK)
        return rc;
    rc = convert_write_string(writer->out, writer->style, !writer->plain && convert_starts(bytes, ':') ? ":" : "",
                              bytes);
    return rc == MESH_EINVAL && !writer->is_template ? convert_put_base64(writer->out, "$base64", bytes) : rc;
}

/* ---- Containers ---- */

static int convert_write_value(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r);

/* Appends a comma or a colon, followed by a space if the output is for a terminal. */
static ON_PATH int convert_write_separator(const struct convert_writer *writer, uint8_t separator)
{
    const int rc = cursor_put_byte(writer->out, separator);
    return rc == MESH_OK && writer->style == QUOTE_TERMINAL ? cursor_put_byte(writer->out, ' ') : rc;
}

/* Appends an element of an array. */
static ON_PATH int convert_write_element(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r,
                                         bool is_first)
{
    const int rc = is_first ? MESH_OK : convert_write_separator(writer, ',');
    return rc ? rc : convert_write_value(writer, type, r);
}

/* Returns the type of the field or alternative that the next term names, or NULL. */
static const struct catalog_type *convert_write_named(const struct catalog_type *type, mesh_reader r)
{
    const struct catalog_part *part = NULL;
    mesh_bytes name;
    int64_t number;
    if (cursor_read_atom(&r, &name) == MESH_OK || mesh_read_binary(&r, &name) == MESH_OK)
        part = catalog_find_part(type, name);
    else if (mesh_read_int(&r, &number) == MESH_OK)
        part = catalog_find_numbered(type, number);
    return part != NULL ? part->type : NULL;
}

static bool convert_duration_unit(mesh_term unit, int64_t *num, int64_t *den)
{
    for (size_t i = 0; i < DURATION_UNITS; i++) {
        mesh_reader r = mesh_reader_of(unit);
        *num = duration_units[i].num;
        *den = duration_units[i].den;
        if (mesh_read_atom_named(&r, duration_units[i].name) == MESH_OK)
            return true;
    }
    return mesh_match(unit, "{~i, ~i}", num, den) == MESH_OK && *den > 0;
}

/* Appends a duration {count, unit} as a term in milliseconds. Any other term is appended unchanged. */
static int convert_put_milliseconds(mesh_term duration, mesh_buf *out)
{
    mesh_term count, unit;
    int64_t whole = 0, num, den;
    double real = 0;
    if (mesh_match(duration, "{~t, ~t}", &count, &unit) != MESH_OK || !convert_duration_unit(unit, &num, &den) ||
        (mesh_match(count, "~i", &whole) != MESH_OK && mesh_match(count, "~f", &real) != MESH_OK))
        return mesh_put_term(out, duration);
    const long double ms = ((long double)whole + (long double)real) * (long double)num * 1000 / (long double)den;
    const bool is_whole = fabsl(ms) < 0x1p63L && !islessgreater(ms, roundl(ms));
    return is_whole ? mesh_put_int(out, (int64_t)ms) : mesh_put_float(out, (double)ms);
}

static OFF_PATH int convert_write_duration(const struct convert_writer *writer, mesh_reader *r)
{
    mesh_term duration;
    LOCAL_BUF(ms);
    int rc = mesh_read_term(r, &duration);
    rc = rc ? rc : convert_put_milliseconds(duration, &ms);
    return rc ? rc : convert_write_plain(mesh_buf_term(&ms), writer->out);
}

static OFF_PATH int convert_write_tuple(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r)
{
    const enum mesh_shape_kind kind = convert_write_kind(&type);
    uint32_t arity = 0;
    if (kind == MESH_SHAPE_DURATION_ || kind == MESH_SHAPE_TIME_)
        return convert_write_duration(writer, r);
    int rc = mesh_read_tuple(r, &arity);
    const bool is_tagged = kind == MESH_SHAPE_VARIANT_ && arity == 2;
    const struct catalog_type *alternative = is_tagged ? convert_write_named(type, *r) : NULL;
    rc = rc ? rc : cursor_put_byte(writer->out, '[');
    for (uint32_t i = 0; i < arity && rc == MESH_OK; i++) {
        const bool has_part =
            (kind == MESH_SHAPE_TUPLE_ || kind == MESH_SHAPE_VARIANT_) && !is_tagged && i < type->count;
        rc = convert_write_element(writer, has_part ? type->parts[i].type : i == 1 ? alternative : NULL, r, i == 0);
    }
    return rc ? rc : cursor_put_byte(writer->out, ']');
}

/* Charges a look-ahead to the budget. Returns false if the budget is exhausted. */
static bool convert_write_charge(struct convert_writer *writer, const mesh_reader *from, const mesh_reader *to)
{
    size_t len = (size_t)(to->at - from->at);
    bool enough = len <= writer->budget;
    writer->budget -= enough ? len : writer->budget;
    return enough;
}

/* Returns true if the list ends in []. A tail may itself be a list. */
static bool convert_write_is_proper(struct convert_writer *writer, const mesh_reader *r)
{
    uint32_t count = 0;
    mesh_reader at = *r;
    bool ok = true;
    while (ok && mesh_read_type(&at) == MESH_TYPE_LIST) {
        ok = mesh_read_list(&at, &count) == MESH_OK;
        for (uint32_t i = 0; i < count && ok; i++)
            ok = mesh_read_skip(&at) == MESH_OK;
    }
    return convert_write_charge(writer, r, &at) && ok && mesh_read_empty(&at) == MESH_OK;
}

static OFF_PATH int convert_write_list(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r)
{
    const enum mesh_shape_kind kind = convert_write_kind(&type);
    const struct catalog_type *element =
        kind == MESH_SHAPE_LIST_ || kind == MESH_SHAPE_SET_ ? type->parts[0].type : NULL;
    uint32_t count;
    if (!writer->plain && !convert_write_is_proper(writer, r))
        return convert_write_other(writer->out, r, false);
    int rc = cursor_put_byte(writer->out, '[');
    for (bool first = true; rc == MESH_OK && cursor_type(r) == MESH_TYPE_LIST; first = false) {
        rc = mesh_read_list(r, &count);
        for (uint32_t i = 0; rc == MESH_OK && i < count; i++)
            rc = convert_write_element(writer, element, r, first && i == 0);
    }
    if (rc == MESH_OK && mesh_read_empty(r) != MESH_OK) /* the tail of an improper list */
        rc = convert_write_element(writer, NULL, r, false);
    return rc ? rc : cursor_put_byte(writer->out, ']');
}

static ON_PATH int convert_write_read_key(mesh_reader *at, bool atom_wanted, mesh_bytes *text)
{
    return atom_wanted ? cursor_read_atom(at, text) : cursor_read_binary(at, text);
}

/* Returns true if the text can be an object key that decodes as an atom. */
static bool convert_write_is_key(mesh_bytes text, bool is_atom)
{
    return (text.len == 0 || memchr(text.data, '\0', text.len) == NULL) &&
           (is_atom || (text.len <= MESH_ATOM_MAX_CHARS && convert_is_utf8(text)));
}

/* Returns true if the map's keys are all atoms or all binaries, and valid as object keys. */
static bool convert_write_is_object(struct convert_writer *writer, const mesh_reader *r)
{
    uint32_t pairs = 0;
    mesh_bytes key;
    mesh_reader at = *r;
    bool ok = mesh_read_map(&at, &pairs) == MESH_OK, atoms = mesh_read_type(&at) == MESH_TYPE_ATOM;
    for (uint32_t i = 0; i < pairs && ok; i++)
        ok = convert_write_read_key(&at, atoms, &key) == MESH_OK && convert_write_is_key(key, atoms) &&
             mesh_read_skip(&at) == MESH_OK;
    return convert_write_charge(writer, r, &at) && ok;
}

/* Writes a key that is neither an atom nor text, as a string that contains its JSON. Only the plain mapping does so. */
static OFF_PATH int convert_write_other_key(mesh_buf *out, const struct catalog_type *type, mesh_reader *r)
{
    LOCAL_BUF(json);
    const int rc = convert_write_value(&(struct convert_writer){.out = &json, .plain = true}, type, r);
    return rc ? rc : convert_text(mesh_buf_bytes(&json), out);
}

static int convert_write_key(const struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r)
{
    const mesh_reader key = *r;
    const enum mesh_type found = cursor_type(r);
    mesh_bytes name;
    if ((found == MESH_TYPE_ATOM || found == MESH_TYPE_BINARY) &&
        convert_write_read_key(r, found == MESH_TYPE_ATOM, &name) == MESH_OK) {
        const char *prefix = !writer->plain && convert_starts(name, '$') ? "$" : "";
        const int rc = convert_write_string(writer->out, writer->style, prefix, name);
        if (rc != MESH_EINVAL || writer->is_template)
            return rc;
        *r = key;
    }
    return convert_write_other_key(writer->out, type, r);
}

/* If a template's next term is {:if, CONDITION, VALUE}, consumes it up to VALUE. Returns whether to write the value. */
static bool convert_write_condition(mesh_reader *r)
{
    mesh_reader at = *r;
    uint32_t arity;
    bool holds = true;
    if (mesh_read_tuple(&at, &arity) == MESH_OK && arity == 3 && mesh_read_atom_named(&at, "if") == MESH_OK &&
        mesh_read_bool(&at, &holds) == MESH_OK)
        *r = at;
    return holds;
}

/* Appends a key and its value to an object of the given type, whose members begin at the offset `first`. */
static int convert_write_member(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r,
                                size_t first)
{
    const enum mesh_shape_kind kind = convert_write_kind(&type);
    const size_t begin = writer->out->len;
    const mesh_reader key = *r;
    int rc = begin > first ? convert_write_separator(writer, ',') : MESH_OK;
    rc = rc ? rc : convert_write_key(writer, kind == MESH_SHAPE_MAP_ ? type->parts[0].type : NULL, r);
    if (rc == MESH_OK && writer->is_template && !convert_write_condition(r)) {
        writer->out->len = begin;
        return mesh_read_skip(r);
    }
    if (rc == MESH_OK && writer->omits_nulls && kind == MESH_SHAPE_STRUCT_ &&
        mesh_read_atom_named(r, "nil") == MESH_OK) {
        writer->out->len = begin;
        return MESH_OK;
    }
    const enum mesh_type found = cursor_type(r);
    if (kind == MESH_SHAPE_STRUCT_ && found != MESH_TYPE_INT && found != MESH_TYPE_FLOAT && found != MESH_TYPE_BINARY)
        type = convert_write_named(type, key);
    else
        type = kind == MESH_SHAPE_MAP_ ? type->parts[1].type : NULL;
    rc = rc ? rc : convert_write_separator(writer, ':');
    return rc ? rc : convert_write_value(writer, type, r);
}

/* Appends the next pairs as a JSON object. They are a map's entries or, with in_tuples, a list's 2-tuples. */
static int convert_write_object(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r,
                                uint32_t pairs, bool in_tuples)
{
    int rc = cursor_put_byte(writer->out, '{');
    const size_t first = writer->out->len;
    for (uint32_t i = 0, arity; i < pairs && rc == MESH_OK; i++) {
        if (in_tuples && (mesh_read_tuple(r, &arity) != MESH_OK || arity != 2))
            return MESH_EINVAL;
        rc = convert_write_member(writer, type, r, first);
    }
    return rc ? rc : cursor_put_byte(writer->out, '}');
}

static OFF_PATH int convert_write_map(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r)
{
    uint32_t pairs;
    if (!writer->plain && !convert_write_is_object(writer, r))
        return convert_write_other(writer->out, r, false);
    const int rc = mesh_read_map(r, &pairs);
    return rc ? rc : convert_write_object(writer, type, r, pairs, false);
}

/* Writes a tuple of a template, which is an instruction such as {:json, ~b}: see print.h. */
static OFF_PATH int convert_write_instruction(struct convert_writer *writer, mesh_reader *r)
{
    mesh_bytes name, json;
    mesh_term term;
    uint32_t count;
    if (mesh_read_tuple(r, &count) != MESH_OK || count != 2 || mesh_read_atom(r, &name) != MESH_OK)
        return MESH_EINVAL;
    if (bytes_equal_text(name, "json") && mesh_read_binary(r, &json) == MESH_OK)
        return mesh_buf_append(writer->out, json.data, json.len);
    if (bytes_equal_text(name, "term") && mesh_read_term(r, &term) == MESH_OK)
        return convert_write(term, writer->out);
    if (bytes_equal_text(name, "plain") && mesh_read_term(r, &term) == MESH_OK)
        return convert_write_plain(term, writer->out);
    if (!bytes_equal_text(name, "object") || mesh_read_list(r, &count) != MESH_OK)
        return MESH_EINVAL;
    const int rc = convert_write_object(writer, NULL, r, count, true);
    return rc ? rc : mesh_read_empty(r);
}

static int convert_write_value(struct convert_writer *writer, const struct catalog_type *type, mesh_reader *r)
{
    switch (cursor_type(r)) {
    case MESH_TYPE_INT:
        return convert_write_integer(writer, r);
    case MESH_TYPE_FLOAT:
        return convert_write_float(writer->out, r);
    case MESH_TYPE_ATOM:
        return convert_write_atom(writer, type, r);
    case MESH_TYPE_BINARY:
        return convert_write_binary(writer, r);
    case MESH_TYPE_TUPLE:
        return writer->is_template ? convert_write_instruction(writer, r) : convert_write_tuple(writer, type, r);
    case MESH_TYPE_LIST:
    case MESH_TYPE_EMPTY:
        return convert_write_list(writer, type, r);
    case MESH_TYPE_MAP:
        return convert_write_map(writer, type, r);
    default:
        return convert_write_foreign(writer, r);
    }
}

int convert_write(mesh_term term, mesh_buf *out)
{
    struct convert_writer writer = {.out = out, .budget = CONVERT_WRITE_MAX_SCANS * (term.len + 1)};
    mesh_reader r = mesh_reader_of(term);
    return convert_write_value(&writer, NULL, &r);
}

int convert_write_next(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    return convert_write_value(&(struct convert_writer){.out = out, .plain = true}, type, r);
}

int convert_write_next_pair(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    return convert_write_member(&(struct convert_writer){.out = out, .plain = true}, type, r, out->len);
}

int convert_write_typed(const struct catalog_type *type, mesh_term term, mesh_buf *out)
{
    mesh_reader r = mesh_reader_of(term);
    return convert_quick_write(type, term, out) ? MESH_OK : convert_write_next(type, &r, out);
}

int convert_write_without_nulls(const struct catalog_type *type, mesh_term term, mesh_buf *out)
{
    mesh_reader r = mesh_reader_of(term);
    return convert_write_value(&(struct convert_writer){.out = out, .plain = true, .omits_nulls = true}, type, &r);
}

int convert_write_plain(mesh_term term, mesh_buf *out)
{
    return convert_write_typed(NULL, term, out);
}

int convert_write_template(mesh_term term, enum quote_style style, mesh_buf *out)
{
    struct convert_writer writer = {.out = out, .plain = true, .is_template = true, .style = style};
    mesh_reader r = mesh_reader_of(term);
    return convert_write_value(&writer, NULL, &r);
}
