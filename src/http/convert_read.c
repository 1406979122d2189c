/* JSON-to-term decoder; convert.h defines the mapping.
 *
 * jansson parses the text into a tree first, because the external term format stores element counts before the
 * elements. jansson allocates without limit, so a pre-scan checks depth and element count. The scan counts delimiters,
 * and may overcount in invalid JSON. */
#include "http/convert.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int convert_read_fail(int error, mesh_reason *reason, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static int convert_read_fail(int error, mesh_reason *reason, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(reason->text, sizeof reason->text, format, args);
    va_end(args);
    return error;
}

/* ---- Limits ---- */

/* Returns the offset after the closing quote of the string at `at`, or len if the string is unterminated. */
static size_t convert_read_skip_string(const char *text, size_t len, size_t at)
{
    for (at++; at < len && text[at] != '"'; at++)
        if (text[at] == '\\')
            at++;
    return at < len ? at + 1 : len;
}

static int convert_read_check_bounds(mesh_bytes json, mesh_reason *reason)
{
    const char *text = json.data;
    size_t elements = 1, depth = 0;
    if (json.len > CONVERT_MAX_BYTES)
        return convert_read_fail(MESH_ETOOBIG, reason, "expected at most %d bytes of JSON, got %zu", CONVERT_MAX_BYTES,
                                 json.len);
    for (size_t at = 0; at < json.len;) {
        char c = text[at];
        if (c == '[' || c == '{')
            depth++;
        else if ((c == ']' || c == '}') && depth > 0)
            depth--;
        elements += c == '[' || c == '{' || c == ',' || c == ':';
        if (depth > CONVERT_MAX_DEPTH)
            return convert_read_fail(MESH_ETOOBIG, reason, "byte %zu: deeper than %d levels", at, CONVERT_MAX_DEPTH);
        if (elements > CONVERT_MAX_ELEMENTS)
            return convert_read_fail(MESH_ETOOBIG, reason, "byte %zu: more than %d elements", at, CONVERT_MAX_ELEMENTS);
        at = c == '"' ? convert_read_skip_string(text, json.len, at) : at + 1;
    }
    return MESH_OK;
}

/* ---- Special objects ---- */

static int convert_read_value(json_t *json, mesh_buf *out, mesh_reason *reason);

static mesh_bytes convert_read_text_of(const json_t *json)
{
    return (mesh_bytes){json_string_value(json), json_string_length(json)};
}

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

/* Padding is optional. */
static bool convert_read_decode_64(mesh_bytes text, uint8_t *out, size_t *len)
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

static int convert_read_base64(json_t *json, mesh_buf *out, mesh_reason *reason)
{
    mesh_bytes text = convert_read_text_of(json);
    uint8_t *bytes = malloc(text.len + 1);
    size_t len;
    if (bytes == NULL)
        return convert_read_fail(MESH_ENOMEM, reason, "%s", mesh_strerror(MESH_ENOMEM));
    int rc = convert_read_decode_64(text, bytes, &len)
                 ? mesh_put_binary(out, (mesh_bytes){bytes, len})
                 : convert_read_fail(MESH_EBADTERM, reason, "$base64: expected base64 of RFC 4648");
    free(bytes);
    return rc;
}

static int convert_read_parsed(json_t *json, mesh_buf *out, mesh_reason *reason)
{
    size_t column = 0;
    mesh_buf term;
    mesh_buf_init(&term);
    int rc = mesh_parse(json_string_value(json), json_string_length(json), &term, &column);
    if (rc == MESH_OK)
        rc = mesh_put_term(out, mesh_buf_term(&term));
    else if (rc == MESH_EINVAL)
        rc = convert_read_fail(MESH_EBADTERM, reason, "$term: expected a term in Elixir syntax; error in column %zu",
                               column);
    mesh_buf_fini(&term);
    return rc;
}

static int convert_read_elements(json_t *array, mesh_buf *out, mesh_reason *reason)
{
    size_t i;
    json_t *item;
    int rc = MESH_OK;
    json_array_foreach(array, i, item) if (rc == MESH_OK) rc = convert_read_value(item, out, reason);
    return rc;
}

static int convert_read_tuple(json_t *json, mesh_buf *out, mesh_reason *reason)
{
    int rc = mesh_put_tuple(out, (uint32_t)json_array_size(json));
    return rc == MESH_OK ? convert_read_elements(json, out, reason) : rc;
}

/* Decodes a $base64, $term or $tuple object. */
static int convert_read_special(json_t *object, mesh_buf *out, mesh_reason *reason)
{
    static const struct {
        const char *key;
        json_type type;
        int (*put)(json_t *json, mesh_buf *out, mesh_reason *reason);
    } forms[] = {{"$base64", JSON_STRING, convert_read_base64},
                 {"$term", JSON_STRING, convert_read_parsed},
                 {"$tuple", JSON_ARRAY, convert_read_tuple}};
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        json_t *json = json_object_get(object, forms[i].key);
        if (json != NULL && json_object_size(object) == 1 && json_typeof(json) == forms[i].type)
            return forms[i].put(json, out, reason);
    }
    return convert_read_fail(
        MESH_EBADTERM, reason,
        "a key begins with $: expected {\"$base64\": \"...\"}, {\"$tuple\": [...]} or {\"$term\": \"...\"}; $$ "
        "escapes a literal $ in a key");
}

/* ---- Values ---- */

static int convert_read_atom(mesh_bytes name, mesh_buf *out, mesh_reason *reason)
{
    int rc = mesh_put_atom(out, name);
    return rc == MESH_EINVAL
               ? convert_read_fail(MESH_EBADTERM, reason, "expected an atom or a key of at most %u characters",
                                   MESH_ATOM_MAX_CHARS)
               : rc;
}

static int convert_read_string(mesh_bytes text, mesh_buf *out, mesh_reason *reason)
{
    const char *at = text.data;
    if (text.len == 0 || at[0] != ':')
        return mesh_put_binary(out, text);
    const mesh_bytes rest = {at + 1, text.len - 1};
    if (text.len > 1 && at[1] == ':')
        return mesh_put_binary(out, rest);
    return convert_read_atom(rest, out, reason);
}

static int convert_read_list(json_t *array, mesh_buf *out, mesh_reason *reason)
{
    int rc = mesh_put_list(out, (uint32_t)json_array_size(array));
    if (rc == MESH_OK)
        rc = convert_read_elements(array, out, reason);
    return rc == MESH_OK ? mesh_put_empty(out) : rc;
}

static int convert_read_map(json_t *object, mesh_buf *out, mesh_reason *reason)
{
    const char *key;
    json_t *item;
    bool is_special = false;
    json_object_foreach(object, key, item) is_special = is_special || (key[0] == '$' && key[1] != '$');
    if (is_special)
        return convert_read_special(object, out, reason);
    int rc = mesh_put_map(out, (uint32_t)json_object_size(object));
    json_object_foreach(object, key, item)
    {
        if (rc == MESH_OK)
            rc = convert_read_atom(mesh_str(key + (key[0] == '$')), out, reason);
        if (rc == MESH_OK)
            rc = convert_read_value(item, out, reason);
    }
    return rc;
}

static int convert_read_value(json_t *json, mesh_buf *out, mesh_reason *reason)
{
    switch (json_typeof(json)) {
    case JSON_OBJECT:
        return convert_read_map(json, out, reason);
    case JSON_ARRAY:
        return convert_read_list(json, out, reason);
    case JSON_STRING:
        return convert_read_string(convert_read_text_of(json), out, reason);
    case JSON_INTEGER:
        return mesh_put_int(out, json_integer_value(json));
    case JSON_REAL:
        return mesh_put_float(out, json_real_value(json));
    case JSON_TRUE:
    case JSON_FALSE:
        return mesh_put_bool(out, json_is_true(json));
    default:
        return mesh_put_nil(out);
    }
}

/* ---- Syntax errors ---- */

enum convert_read_place { CONVERT_READ_VALUE, CONVERT_READ_KEY, CONVERT_READ_AFTER, CONVERT_READ_INSIDE };

/* Maps jansson's error texts to a description of the expected input. */
static const struct convert_read_error {
    const char *message, *expected;
    enum convert_read_place place;
} convert_read_errors[] = {{"invalid token", "a value", CONVERT_READ_VALUE},
                           {"unexpected token", "a value", CONVERT_READ_VALUE},
                           {"string or '}' expected", "a key in \"double quotes\"", CONVERT_READ_KEY},
                           {"':' expected", "a : after the key", CONVERT_READ_AFTER},
                           {"'}' expected", "a comma or } after the value", CONVERT_READ_AFTER},
                           {"']' expected", "a comma or ] after the value", CONVERT_READ_AFTER},
                           {"end of file expected", "nothing after the value", CONVERT_READ_AFTER},
                           {"premature end of input", "a \" at the end of the string", CONVERT_READ_INSIDE},
                           {"unexpected newline", "\\n for a newline in a string", CONVERT_READ_INSIDE},
                           {"invalid escape", "\\\\ for a \\ in a string", CONVERT_READ_INSIDE}};

/* Returns a hint for a common mistake that produces this token, or "". */
static const char *convert_read_hint(const char *token, enum convert_read_place place)
{
    const char first = token[0];
    if (first == '/' || first == '#')
        return "; JSON has no comments";
    if (place == CONVERT_READ_AFTER)
        return "";
    if (first == ',' || first == (place == CONVERT_READ_KEY ? '}' : ']'))
        return "; is there an extra comma?";
    if (place == CONVERT_READ_KEY)
        return "";
    if (first == '\'' || strncmp(token, "\u201c", 2) == 0)
        return "; strings need \"double quotes\"";
    if (first != '\0' && strchr("+-.0123456789", first) != NULL)
        return "; numbers are written as 12, 0.5 or 1e3";
    return (first | 32) >= 'a' && (first | 32) <= 'z' ? "; the only JSON literals are true, false and null" : "";
}

static bool convert_read_is_ascii(const char *text)
{
    while (*text >= 0x20 && *text < 0x7F)
        text++;
    return *text == '\0';
}

/* jansson quotes the offending token after "near", if the token is short. */
static int convert_read_report_token(const struct convert_read_error *stop, const json_error_t *e, mesh_reason *reason)
{
    char token[32] = "";
    const char *near = strstr(e->text, " near '");
    if (near != NULL && stop->place != CONVERT_READ_INSIDE)
        snprintf(token, sizeof token, "%.*s", (int)strlen(near + 7) - 1, near + 7);
    const bool ascii = convert_read_is_ascii(token);
    const int ahead = ascii && token[0] != '\0' ? (int)strlen(token) - 1 : 0;
    return convert_read_fail(MESH_EBADTERM, reason, "line %d, column %d: expected %s%s%s%s", e->line,
                             e->column > ahead ? e->column - ahead : e->column, stop->expected,
                             token[0] != '\0' ? ", got " : "", ascii ? token : "another character",
                             convert_read_hint(token, stop->place));
}

static int convert_read_report(const json_error_t *e, mesh_reason *reason)
{
    if (json_error_code(e) == json_error_out_of_memory)
        return convert_read_fail(MESH_ENOMEM, reason, "%s", mesh_strerror(MESH_ENOMEM));
    if (json_error_code(e) == json_error_invalid_utf8)
        return convert_read_fail(MESH_EBADTERM, reason, "line %d, column %d: expected UTF-8", e->line, e->column);
    if (strstr(e->text, "too big") != NULL)
        return convert_read_fail(MESH_EBADTERM, reason,
                                 "line %d, column %d: an integer beyond 64 bits is written as {\"$term\": \"...\"}",
                                 e->line, e->column);
    const char *near = strstr(e->text, " near ");
    const size_t len = near != NULL ? (size_t)(near - e->text) : strlen(e->text);
    for (size_t i = 0; i < sizeof convert_read_errors / sizeof convert_read_errors[0]; i++)
        if (strlen(convert_read_errors[i].message) == len && memcmp(e->text, convert_read_errors[i].message, len) == 0)
            return convert_read_report_token(&convert_read_errors[i], e, reason);
    return convert_read_fail(MESH_EBADTERM, reason, "line %d, column %d: %.*s", e->line, e->column, (int)len, e->text);
}

/* Detects UTF-16, as saved on Windows: a byte order mark, or an ASCII character paired with a zero byte. */
static bool convert_read_is_utf16(mesh_bytes json)
{
    const uint8_t *at = json.data;
    return json.len >= 2 &&
           ((at[0] == 0) != (at[1] == 0) || memcmp(at, "\xff\xfe", 2) == 0 || memcmp(at, "\xfe\xff", 2) == 0);
}

int convert_read(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    json_error_t error;
    reason->text[0] = '\0';
    mesh_buf_clear(out);
    int rc = convert_read_check_bounds(json, reason);
    if (rc != MESH_OK)
        return rc;
    if (convert_read_is_utf16(json))
        return convert_read_fail(MESH_EBADTERM, reason, "line 1, column 1: expected UTF-8, got UTF-16");
    if (json.len >= 3 && memcmp(json.data, "\xef\xbb\xbf", 3) == 0) /* skip a UTF-8 byte order mark */
        json = (mesh_bytes){(const char *)json.data + 3, json.len - 3};
    json_t *tree = json_loadb(json.len > 0 ? json.data : "", json.len,
                              JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (tree == NULL)
        return convert_read_report(&error, reason);
    rc = convert_read_value(tree, out, reason);
    json_decref(tree);
    if (rc != MESH_OK) {
        mesh_buf_clear(out);
        if (reason->text[0] == '\0')
            convert_read_fail(rc, reason, "%s", mesh_strerror(rc));
    }
    return rc;
}
