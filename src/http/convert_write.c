/* Term-to-JSON encoder; convert.h defines the mapping.
 *
 * The encoder looks ahead to check that a list is proper and that a map's keys suit a JSON object. Each look-ahead
 * rescans all nested bytes, which is quadratic for large, deeply nested terms. A budget limits this: once it is spent,
 * the remaining lists and maps are encoded as $term, which is always valid. */
#include "http/convert.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

enum { CONVERT_WRITE_MAX_SCANS = 64 }; /* look-ahead budget, in scans per input byte */

struct convert_writer {
    mesh_buf *out;
    size_t budget; /* remaining look-ahead, in bytes */
};

int convert_put_raw(mesh_buf *out, const char *text)
{
    return mesh_buf_append(out, text, strlen(text));
}

static int convert_write_append(const char *piece, size_t len, void *out)
{
    return mesh_buf_append(out, piece, len) == MESH_OK ? 0 : -1;
}

int convert_text(mesh_bytes text, mesh_buf *out)
{
    json_t *string = json_stringn(text.len > 0 ? text.data : "", text.len);
    if (string == NULL)
        return MESH_EINVAL;
    int rc = json_dump_callback(string, convert_write_append, out, JSON_ENCODE_ANY);
    json_decref(string);
    return rc == 0 ? MESH_OK : MESH_ENOMEM;
}

int convert_put_prefixed(mesh_buf *out, const char *prefix, mesh_bytes text)
{
    size_t begin = out->len;
    int rc = convert_put_raw(out, "\"");
    if (rc == MESH_OK)
        rc = convert_put_raw(out, prefix);
    if (rc != MESH_OK || text.len == 0)
        return rc == MESH_OK ? convert_put_raw(out, "\"") : rc;
    size_t quote = out->len;
    rc = convert_text(text, out);
    if (rc != MESH_OK) {
        out->len = begin;
        return rc;
    }
    /* Remove the text's own opening quote. */
    memmove(out->data + quote, out->data + quote + 1, out->len - quote - 1);
    out->len--;
    return MESH_OK;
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

/* Appends the output of mesh_inspect: as $term, or verbatim if `bare` (numbers, which are valid JSON). */
static int convert_write_put_inspected(mesh_buf *out, mesh_term term, bool bare)
{
    mesh_buf text;
    mesh_buf_init(&text);
    int rc = mesh_inspect(term, &text);
    if (rc == MESH_OK && bare) {
        rc = mesh_buf_append(out, text.data, text.len);
    } else if (rc == MESH_OK) {
        rc = convert_put_raw(out, "{\"$term\":");
        if (rc == MESH_OK)
            rc = convert_text(mesh_buf_bytes(&text), out);
        if (rc == MESH_OK)
            rc = convert_put_raw(out, "}");
    }
    mesh_buf_fini(&text);
    return rc;
}

/* Consumes the next term and appends its mesh_inspect form. */
static int convert_write_other(mesh_buf *out, mesh_reader *r, bool bare)
{
    mesh_term term;
    int rc = mesh_read_term(r, &term);
    return rc == MESH_OK ? convert_write_put_inspected(out, term, bare) : rc;
}

static bool convert_write_starts(mesh_bytes text, char c)
{
    return text.len > 0 && *(const char *)text.data == c;
}

static bool convert_write_is(mesh_bytes text, const char *word)
{
    return text.len == strlen(word) && memcmp(text.data, word, text.len) == 0;
}

static int convert_write_integer(mesh_buf *out, mesh_reader *r)
{
    int64_t number;
    mesh_buf term;
    if (mesh_read_int(r, &number) != MESH_OK)
        return convert_write_other(out, r, false);
    mesh_buf_init(&term);
    int rc = mesh_put_int(&term, number);
    if (rc == MESH_OK)
        rc = convert_write_put_inspected(out, mesh_buf_term(&term), true);
    mesh_buf_fini(&term);
    return rc;
}

static int convert_write_atom(mesh_buf *out, mesh_reader *r)
{
    mesh_reader at = *r;
    mesh_bytes name;
    if (mesh_read_atom(&at, &name) != MESH_OK || convert_write_starts(name, ':'))
        return convert_write_other(out, r, false);
    *r = at;
    if (convert_write_is(name, "nil"))
        return convert_put_raw(out, "null");
    if (convert_write_is(name, "true") || convert_write_is(name, "false"))
        return mesh_buf_append(out, name.data, name.len);
    return convert_put_prefixed(out, ":", name);
}

static int convert_write_binary(mesh_buf *out, mesh_reader *r)
{
    mesh_bytes bytes;
    int rc = mesh_read_binary(r, &bytes);
    if (rc != MESH_OK)
        return rc;
    rc = convert_put_prefixed(out, convert_write_starts(bytes, ':') ? ":" : "", bytes);
    return rc == MESH_EINVAL ? convert_put_base64(out, "$base64", bytes) : rc;
}

/* ---- Containers ---- */

static int convert_write_value(struct convert_writer *writer, mesh_reader *r);

/* Appends count comma-separated values. `first` omits the leading comma. */
static int convert_write_values(struct convert_writer *writer, mesh_reader *r, uint32_t count, bool first)
{
    int rc = MESH_OK;
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++) {
        if (i > 0 || !first)
            rc = convert_put_raw(writer->out, ",");
        if (rc == MESH_OK)
            rc = convert_write_value(writer, r);
    }
    return rc;
}

static int convert_write_tuple(struct convert_writer *writer, mesh_reader *r)
{
    uint32_t arity;
    int rc = mesh_read_tuple(r, &arity);
    if (rc == MESH_OK)
        rc = convert_put_raw(writer->out, "[");
    if (rc == MESH_OK)
        rc = convert_write_values(writer, r, arity, true);
    return rc == MESH_OK ? convert_put_raw(writer->out, "]") : rc;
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

static int convert_write_list(struct convert_writer *writer, mesh_reader *r)
{
    uint32_t count;
    if (!convert_write_is_proper(writer, r))
        return convert_write_other(writer->out, r, false);
    int rc = convert_put_raw(writer->out, "[");
    for (bool first = true; rc == MESH_OK && mesh_read_type(r) == MESH_TYPE_LIST; first = false) {
        rc = mesh_read_list(r, &count);
        if (rc == MESH_OK)
            rc = convert_write_values(writer, r, count, first);
    }
    if (rc == MESH_OK)
        rc = mesh_read_empty(r);
    return rc == MESH_OK ? convert_put_raw(writer->out, "]") : rc;
}

static bool convert_write_is_utf8(mesh_bytes text)
{
    json_t *string = json_stringn(text.len > 0 ? text.data : "", text.len);
    json_decref(string);
    return string != NULL;
}

static int convert_write_read_key(mesh_reader *at, bool atom_wanted, mesh_bytes *text)
{
    return atom_wanted ? mesh_read_atom(at, text) : mesh_read_binary(at, text);
}

/* Returns true if the text can be an object key that decodes as an atom. */
static bool convert_write_is_key(mesh_bytes text, bool is_atom)
{
    return (text.len == 0 || memchr(text.data, '\0', text.len) == NULL) &&
           (is_atom || (text.len <= MESH_ATOM_MAX_CHARS && convert_write_is_utf8(text)));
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

static int convert_write_map(struct convert_writer *writer, mesh_reader *r)
{
    uint32_t pairs;
    mesh_bytes key;
    if (!convert_write_is_object(writer, r))
        return convert_write_other(writer->out, r, false);
    int rc = mesh_read_map(r, &pairs);
    const bool atoms = mesh_read_type(r) == MESH_TYPE_ATOM;
    if (rc == MESH_OK)
        rc = convert_put_raw(writer->out, "{");
    for (uint32_t i = 0; i < pairs && rc == MESH_OK; i++) {
        if (i > 0)
            rc = convert_put_raw(writer->out, ",");
        if (rc == MESH_OK)
            rc = convert_write_read_key(r, atoms, &key);
        if (rc == MESH_OK)
            rc = convert_put_prefixed(writer->out, convert_write_starts(key, '$') ? "$" : "", key);
        if (rc == MESH_OK)
            rc = convert_put_raw(writer->out, ":");
        if (rc == MESH_OK)
            rc = convert_write_value(writer, r);
    }
    return rc == MESH_OK ? convert_put_raw(writer->out, "}") : rc;
}

static int convert_write_value(struct convert_writer *writer, mesh_reader *r)
{
    switch (mesh_read_type(r)) {
    case MESH_TYPE_INT:
        return convert_write_integer(writer->out, r);
    case MESH_TYPE_FLOAT:
        return convert_write_other(writer->out, r, true);
    case MESH_TYPE_ATOM:
        return convert_write_atom(writer->out, r);
    case MESH_TYPE_BINARY:
        return convert_write_binary(writer->out, r);
    case MESH_TYPE_TUPLE:
        return convert_write_tuple(writer, r);
    case MESH_TYPE_LIST:
    case MESH_TYPE_EMPTY:
        return convert_write_list(writer, r);
    case MESH_TYPE_MAP:
        return convert_write_map(writer, r);
    default:
        return convert_write_other(writer->out, r, false);
    }
}

int convert_write(mesh_term term, mesh_buf *out)
{
    struct convert_writer writer = {out, CONVERT_WRITE_MAX_SCANS * term.len + CONVERT_WRITE_MAX_SCANS};
    mesh_reader r = mesh_reader_of(term);
    return convert_write_value(&writer, &r);
}
