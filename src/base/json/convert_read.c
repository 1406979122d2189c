/* JSON-to-term decoder; convert.h defines the mapping.
 *
 * The text is read with the plain mapping first (convert_plain.c), and that term is translated. */
#include "base/json/convert.h"

#include <stdlib.h>
#include <string.h>

#include "base/json/cursor.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"

struct convert_reader {
    mesh_reader *in; /* reads the term that the plain mapping has produced */
    mesh_buf *out;
    mesh_reason *reason;
    bool exact;
    bool *is_sound; /* set to false by an object such as {"$term": …}, whose term still needs validation */
};

/* ---- Limits ---- */

/* Returns the offset after the closing quote of the string at `at`, or len if the string is unterminated. */
static size_t convert_read_skip_string(const char *text, size_t len, size_t at)
{
    for (at++; at < len && text[at] != '"'; at++)
        if (text[at] == '\\')
            at++;
    return at < len ? at + 1 : len;
}

/* The elements are counted by their delimiters, so the text must be valid JSON. */
bool convert_fits_exact(mesh_bytes json)
{
    const char *text = json.data;
    size_t elements = 1, depth = 0;
    if (json.len > CONVERT_EXACT_MAX_BYTES)
        return false;
    for (size_t at = 0; at < json.len;) {
        char c = text[at];
        if (c == '[' || c == '{')
            depth++;
        else if ((c == ']' || c == '}') && depth > 0)
            depth--;
        elements += c == '[' || c == '{' || c == ',' || c == ':';
        if (depth > CONVERT_MAX_DEPTH || elements > CONVERT_EXACT_MAX_ELEMENTS)
            return false;
        at = c == '"' ? convert_read_skip_string(text, json.len, at) : at + 1;
    }
    return true;
}

/* ---- Special objects ---- */

static int convert_read_value(const struct convert_reader *r);

static int convert_read_digit_64(char c)
{
    if ('A' <= c && c <= 'Z')
        return c - 'A';
    if ('a' <= c && c <= 'z')
        return c - 'a' + 26;
    if ('0' <= c && c <= '9')
        return c - '0' + 52;
    return c == '+' || c == '-' ? 62 : c == '/' || c == '_' ? 63 : -1;
}

bool convert_decode_base64(mesh_bytes text, uint8_t *out, size_t *len)
{
    const char *at = text.data;
    size_t count = text.len, n = 0;
    uint32_t bits = 0;
    for (int i = 0; i < 2 && text.len % 4 == 0 && count > 0 && at[count - 1] == '='; i++)
        count--;
    if (count % 4 == 1)
        return false;
    for (size_t i = 0; i < count; i++) {
        int digit = convert_read_digit_64(at[i]);
        if (digit < 0)
            return false;
        bits = bits << 6 | (uint32_t)digit;
        if (i % 4 != 0)
            out[n++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
    }
    *len = n;
    return true;
}

/* Decodes the base64 text of an object such as {"$base64": …}, and passes the bytes to `put`. */
static int convert_read_encoded(mesh_bytes text, const char *form, int (*put)(mesh_buf *out, mesh_bytes bytes),
                                const struct convert_reader *r)
{
    uint8_t *bytes = malloc(text.len + 1);
    size_t len;
    if (bytes == NULL)
        return MESH_ENOMEM;
    int rc = convert_decode_base64(text, bytes, &len)
                 ? put(r->out, (mesh_bytes){bytes, len})
                 : reason_set(r->reason, MESH_EBADTERM, "%s: expected base64 of RFC 4648", form);
    free(bytes);
    return rc;
}

static int convert_read_base64(mesh_bytes text, const struct convert_reader *r)
{
    return convert_read_encoded(text, "$base64", mesh_put_binary, r);
}

static int convert_read_put_checked(mesh_buf *out, mesh_bytes term)
{
    const mesh_limits limits = {.bytes = CONVERT_EXACT_MAX_BYTES, .elements = CONVERT_EXACT_MAX_BYTES};
    const int rc = mesh_term_check(term.data, term.len, &limits, NULL);
    return rc == MESH_OK ? mesh_buf_append(out, term.data, term.len) : rc;
}

static int convert_read_etf(mesh_bytes text, const struct convert_reader *r)
{
    const int rc = convert_read_encoded(text, "$etf", convert_read_put_checked, r);
    if (rc == MESH_EBADTERM && r->reason->text[0] == '\0')
        return reason_set(r->reason, rc, "$etf: expected one term in the external format, without the byte 131");
    return rc;
}

static int convert_read_parsed(mesh_bytes text, const struct convert_reader *r)
{
    size_t column = 0;
    LOCAL_BUF(term);
    const int rc = mesh_parse(text.data, text.len, &term, &column);
    if (rc == MESH_EINVAL)
        return reason_set(r->reason, MESH_EBADTERM, "$term: expected a term in Elixir syntax; error in column %zu",
                          column);
    return rc ? rc : mesh_put_term(r->out, mesh_buf_term(&term));
}

/* Translates the elements of an array whose header has been read, and skips its end. */
static int convert_read_elements(uint32_t count, const struct convert_reader *r)
{
    int rc = MESH_OK;
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        rc = convert_read_value(r);
    return rc ? rc : mesh_read_empty(r->in);
}

static int convert_read_tuple(uint32_t count, const struct convert_reader *r)
{
    const int rc = mesh_put_tuple(r->out, count);
    return rc ? rc : convert_read_elements(count, r);
}

static int convert_read_pairs(uint32_t count, const struct convert_reader *r)
{
    int rc = mesh_put_map(r->out, count);
    for (uint32_t i = 0, len; i < count && rc == MESH_OK; i++)
        rc = mesh_read_list(r->in, &len) == MESH_OK && len == 2
                 ? convert_read_elements(len, r)
                 : reason_set(r->reason, MESH_EBADTERM, "$map: expected an array of [key, value] pairs");
    return rc ? rc : mesh_read_empty(r->in);
}

/* Translates a special object such as {"$base64": …}. `key` is its $ key, and `pairs` its number of members. */
static OFF_PATH int convert_read_special(mesh_bytes key, uint32_t pairs, const struct convert_reader *r)
{
    static const struct {
        const char *key;
        int (*put_string)(mesh_bytes text, const struct convert_reader *r);
        int (*put_array)(uint32_t count, const struct convert_reader *r);
        bool exact_only;
    } forms[] = {{"$base64", convert_read_base64, NULL, false},
                 {"$term", convert_read_parsed, NULL, false},
                 {"$tuple", NULL, convert_read_tuple, false},
                 {"$map", NULL, convert_read_pairs, true},
                 {"$etf", convert_read_etf, NULL, true}};
    mesh_bytes text;
    uint32_t count;
    *r->is_sound = false;
    for (size_t i = 0; i < sizeof forms / sizeof forms[0] && pairs == 1; i++) {
        if (!bytes_equal_text(key, forms[i].key) || (forms[i].exact_only && !r->exact))
            continue;
        if (forms[i].put_string != NULL && mesh_read_binary(r->in, &text) == MESH_OK)
            return forms[i].put_string(text, r);
        if (forms[i].put_array != NULL && mesh_read_list(r->in, &count) == MESH_OK)
            return forms[i].put_array(count, r);
    }
    return reason_set(
        r->reason, MESH_EBADTERM,
        "a key begins with $: expected {\"$base64\": \"...\"}, %s{\"$tuple\": [...]} or {\"$term\": \"...\"}; $$ "
        "escapes a literal $ in a key",
        r->exact ? "{\"$etf\": \"...\"}, {\"$map\": [...]}, " : "");
}

/* ---- Values ---- */

static int convert_read_atom(mesh_bytes name, const struct convert_reader *r)
{
    int rc = cursor_put_atom(r->out, name);
    return rc == MESH_EINVAL ? reason_set(r->reason, MESH_EBADTERM,
                                          "expected an atom or a key of at most %u characters", MESH_ATOM_MAX_CHARS)
                             : rc;
}

static int convert_read_string(mesh_bytes text, const struct convert_reader *r)
{
    const char *at = text.data;
    if (text.len == 0 || at[0] != ':')
        return cursor_put_binary(r->out, text);
    const mesh_bytes rest = {at + 1, text.len - 1};
    if (text.len > 1 && at[1] == ':')
        return mesh_put_binary(r->out, rest);
    const int rc = r->exact ? convert_read_atom(rest, r) : mesh_put_atom(r->out, rest);
    return rc == MESH_EINVAL ? mesh_put_binary(r->out, text) : rc; /* a name too long for an atom stays a string */
}

static int convert_read_list(const struct convert_reader *r)
{
    uint32_t count = 0;
    int rc = mesh_read_list(r->in, &count);
    rc = rc ? rc : mesh_put_list(r->out, count);
    rc = rc ? rc : convert_read_elements(count, r);
    return rc ? rc : mesh_put_empty(r->out);
}

static int convert_read_map(const struct convert_reader *r)
{
    uint32_t pairs = 0;
    mesh_bytes key;
    int rc = mesh_read_map(r->in, &pairs);
    if (rc == MESH_OK && pairs == 0)
        return mesh_put_map(r->out, 0);
    for (uint32_t i = 0; i < pairs && rc == MESH_OK && (rc = cursor_read_binary(r->in, &key)) == MESH_OK; i++) {
        const char *name = key.data;
        const size_t dollar = key.len > 0 && name[0] == '$';
        if (dollar > 0 && (key.len == 1 || name[1] != '$'))
            return convert_read_special(key, pairs, r);
        rc = i == 0 ? mesh_put_map(r->out, pairs) : MESH_OK;
        rc = rc ? rc : convert_read_atom((mesh_bytes){name + dollar, key.len - dollar}, r);
        rc = rc ? rc : convert_read_value(r);
    }
    return rc;
}

static int convert_read_value(const struct convert_reader *r)
{
    const enum mesh_type type = cursor_type(r->in);
    mesh_bytes text;
    int64_t number;
    mesh_term scalar;
    if (type == MESH_TYPE_MAP)
        return convert_read_map(r);
    if (type == MESH_TYPE_LIST)
        return convert_read_list(r);
    if (type == MESH_TYPE_BINARY && cursor_read_binary(r->in, &text) == MESH_OK)
        return convert_read_string(text, r);
    if (type == MESH_TYPE_INT && cursor_read_int(r->in, &number) == MESH_OK)
        return cursor_put_int(r->out, number);
    const int rc = mesh_read_term(r->in, &scalar);
    return rc ? rc : mesh_put_term(r->out, scalar);
}

/* ---- Documents ---- */

static int convert_read_translate(const mesh_buf *plain, bool exact, mesh_buf *out, mesh_reason *reason)
{
    mesh_reader in = mesh_reader_of(mesh_buf_term(plain));
    bool is_sound = true;
    const int rc = convert_read_value(&(struct convert_reader){&in, out, reason, exact, &is_sound});
    out->sound = is_sound ? out->len : 0;
    return rc;
}

static int convert_read_translate_sorted(const mesh_buf *plain, mesh_buf *out, mesh_reason *reason)
{
    LOCAL_BUF(sorted);
    const int rc = convert_sort_plain(mesh_buf_term(plain), &sorted);
    return rc ? rc : convert_read_translate(&sorted, false, out, reason);
}

/* Reads JSON into a term. With `sorts`, the members of each object are sorted by name. */
static int convert_read_with(mesh_bytes json, bool exact, bool sorts, mesh_buf *out, mesh_reason *reason)
{
    LOCAL_BUF(plain);
    mesh_buf_clear(out);
    int rc = convert_read_strict(json, exact ? CONVERT_EXACT_MAX_BYTES : CONVERT_MAX_BYTES,
                                 exact ? CONVERT_EXACT_MAX_ELEMENTS : CONVERT_MAX_ELEMENTS, &plain, reason);
    if (rc == MESH_OK)
        rc = sorts ? convert_read_translate_sorted(&plain, out, reason)
                   : convert_read_translate(&plain, exact, out, reason);
    if (rc != MESH_OK) {
        mesh_buf_clear(out);
        if (reason->text[0] == '\0')
            reason_set(reason, rc, "%s", mesh_strerror(rc));
    }
    return rc;
}

int convert_read(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    return convert_read_with(json, false, false, out, reason);
}

int convert_read_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    return convert_read_with(json, false, true, out, reason);
}

int convert_read_exact(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    return convert_read_with(json, true, false, out, reason);
}
