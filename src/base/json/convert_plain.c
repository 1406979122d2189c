/* JSON-to-term decoder for the plain mapping, which convert.h defines.
 *
 * This is the general reader, which handles whatever convert_quick_read.c does not, and reports all errors. It writes
 * the term in one pass, without a tree. The external term format has a container's count before its elements; the count
 * is filled in when the container ends.
 *
 * That pass is also the term's validation, so the result is marked as valid (out->sound). The keys of an object are
 * compared by their hashes, and only if two may be equal does mesh_term_check decide. */
#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/json.h>

#include "base/json/convert.h"
#include "base/json/convert_quick.h"
#include "base/json/cursor.h"
#include "base/term/local_buf.h"
#include "base/term/text/decimal.h"
#include "base/util/load.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

enum { CONVERT_PLAIN_HEADER_BYTES = 5, CONVERT_PLAIN_MAX_EXPONENT = 100000000, CONVERT_PLAIN_SHOWN_BYTES = 20 };
enum { CONVERT_PLAIN_EXACT_DIGITS = 19 /* this many digits always fit uint64_t, and 18 fit int64_t */ };

#define CONVERT_PLAIN_REPEATED_KEY "expected each key of an object once"

enum convert_plain_place { CONVERT_PLAIN_VALUE, CONVERT_PLAIN_KEY, CONVERT_PLAIN_AFTER };

struct convert_plain {
    const uint8_t *begin, *at, *end;
    mesh_buf *out;
    mesh_buf *keys; /* the hashes of the keys in the open objects */
    mesh_reason *reason;
    size_t depth, max_depth, elements, max_elements;
    size_t repeated_at; /* the offset in `out` of a key that an earlier pass found to be a duplicate, or 0 */
    bool is_strict;
    bool may_repeat_keys;
    struct convert_plain_container {
        uint32_t header_at, count;
        bool is_object;
    } open[CONVERT_MAX_DEPTH];
};

/* Sets the error text, with the line and column of the next character. */
__attribute__((cold, format(printf, 3, 4))) static int convert_plain_fail(const struct convert_plain *p, int error,
                                                                          const char *format, ...)
{
    char text[160];
    size_t line = 1, column = 1;
    REASON_FORMAT(text, format);
    for (const uint8_t *at = p->begin; at < p->at; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + ((*at & 0xC0) != 0x80);
    }
    return reason_set(p->reason, error, CONVERT_LINE("%zu") "column %zu: %s", line, column, text);
}

/* Reports invalid JSON at the beginning of a token that has been consumed. */
static int convert_plain_reject(struct convert_plain *p, const uint8_t *token, const char *text)
{
    p->at = token;
    return convert_plain_fail(p, MESH_EBADTERM, "%s", text);
}

/* Returns the next byte, or -1 at the end. */
static ON_PATH int convert_plain_peek(const struct convert_plain *p)
{
    return p->at < p->end ? *p->at : -1;
}

static ON_PATH bool convert_plain_accept(struct convert_plain *p, int c)
{
    const bool found = convert_plain_peek(p) == c;
    p->at += found;
    return found;
}

static ON_PATH int convert_plain_skip_blanks(struct convert_plain *p)
{
    int c;
    while ((c = convert_plain_peek(p)) <= ' ' && (c == ' ' || c == '\n' || c == '\r' || c == '\t'))
        p->at++;
    return c;
}

static ON_PATH bool convert_plain_accept_word(struct convert_plain *p, const char *word)
{
    const size_t len = strlen(word);
    const bool found = (size_t)(p->end - p->at) >= len && memcmp(p->at, word, len) == 0;
    p->at += found ? len : 0;
    return found;
}

static bool convert_plain_is_letter(int c)
{
    return (c | 32) >= 'a' && (c | 32) <= 'z';
}

/* Sets the count of the binary, list or map whose header is at this offset. */
static void convert_plain_set_count(struct convert_plain *p, size_t header_at, size_t count)
{
    store_be32(p->out->data + header_at + 1, (uint32_t)count);
}

/* Reads \uXXXX. Returns -1, without advancing, for anything else. */
static long convert_plain_code_unit(struct convert_plain *p)
{
    long unit = 0;
    if (p->end - p->at < 6 || memcmp(p->at, "\\u", 2) != 0)
        return -1;
    for (int i = 2; i < 6; i++) {
        const int digit = utf8_hex_value((char)p->at[i]);
        if (digit < 0)
            return -1;
        unit = unit * 16 + digit;
    }
    p->at += 6;
    return unit;
}

static int convert_plain_put_character(mesh_buf *out, uint32_t c)
{
    const int rc = cursor_reserve(out, 4);
    out->len += rc == MESH_OK ? utf8_write(c, out->data + out->len) : 0;
    return rc;
}

/* Decodes one escape in a string. A lone surrogate, which JavaScript writes when a string was cut inside an emoji,
 * becomes U+FFFD as in TextEncoder, unless p->is_strict. */
static int convert_plain_escape(struct convert_plain *p)
{
    static const uint8_t values[256] = {
        ['"'] = '"', ['\\'] = '\\', ['/'] = '/', ['b'] = '\b', ['f'] = '\f', ['n'] = '\n', ['r'] = '\r', ['t'] = '\t'};
    if (p->end - p->at >= 2 && values[p->at[1]] != 0) {
        p->at += 2;
        return cursor_put_byte(p->out, values[p->at[-1]]);
    }
    const uint8_t *begin = p->at;
    const long unit = convert_plain_code_unit(p);
    if (unit < 0)
        return convert_plain_reject(p, begin, "expected \\\\ for a \\ in a string");
    if (unit < 0xD800 || unit > 0xDFFF)
        return convert_plain_put_character(p->out, (uint32_t)unit);
    const uint8_t *after = p->at;
    const long low = unit < 0xDC00 ? convert_plain_code_unit(p) : -1;
    if (low >= 0xDC00 && low <= 0xDFFF)
        return convert_plain_put_character(p->out, (uint32_t)(0x10000 + ((unit - 0xD800) << 10) + (low - 0xDC00)));
    p->at = after;
    return p->is_strict ? convert_plain_reject(p, begin, "expected both halves of a Unicode surrogate pair")
                        : convert_plain_put_character(p->out, 0xFFFD);
}

/* Consumes and appends a string's text up to the next quote, backslash or control character. */
static ON_PATH int convert_plain_run(struct convert_plain *p)
{
    const size_t left = (size_t)(p->end - p->at);
    const int rc = cursor_reserve(p->out, left + CHUNK_BYTES);
    bool is_valid;
    if (rc != MESH_OK)
        return rc;
    const mesh_bytes run = {p->at, cursor_copy_utf8(p->out->data + p->out->len, p->at, left, &is_valid)};
    if (!is_valid)
        return convert_plain_reject(p, p->at + utf8_span_text(run, &(size_t){0}), "expected UTF-8");
    p->at += run.len;
    p->out->len += run.len;
    return MESH_OK;
}

static int convert_plain_unterminated(const struct convert_plain *p)
{
    if (p->at == p->end)
        return convert_plain_fail(p, MESH_EBADTERM, "expected a \" at the end of the string");
    return convert_plain_fail(p, MESH_EBADTERM, "expected an escape, such as \\n, for a control character in a string");
}

/* Reads a string whose opening quote has already been consumed. */
static OFF_PATH int convert_plain_string(struct convert_plain *p)
{
    const size_t header_at = p->out->len;
    int rc = cursor_put_header(p->out, TAG_BINARY, 0);
    while (rc == MESH_OK && (rc = convert_plain_run(p)) == MESH_OK && !convert_plain_accept(p, '"')) {
        if (convert_plain_peek(p) != '\\')
            return convert_plain_unterminated(p);
        do
            rc = convert_plain_escape(p);
        while (rc == MESH_OK && convert_plain_peek(p) == '\\');
    }
    if (rc == MESH_OK)
        convert_plain_set_count(p, header_at, p->out->len - header_at - CONVERT_PLAIN_HEADER_BYTES);
    return rc;
}

/* Consumes and returns a run of digits, and accumulates them into *value, modulo 2^64. */
static ON_PATH mesh_bytes convert_plain_digits(struct convert_plain *p, uint64_t *value)
{
    const uint8_t *begin = p->at, *at = begin;
    for (; at < p->end && *at - (unsigned)'0' <= 9; at++)
        *value = *value * 10 + (*at - (unsigned)'0');
    p->at = at;
    return (mesh_bytes){begin, (size_t)(at - begin)};
}

/* Whether the digits of a number's whole part and fraction together fit 64 bits. Leading zeros do not count. */
static bool convert_plain_is_short(mesh_bytes whole, mesh_bytes part)
{
    size_t len = whole.len + part.len;
    for (const char *at = whole.data; len > CONVERT_PLAIN_EXACT_DIGITS && (*at == '0' || *at == '.'); at++)
        len -= *at == '0';
    return len <= CONVERT_PLAIN_EXACT_DIGITS;
}

/* Converts a float with strtod, the slow path. It passes 1.5 as 15e-1, to avoid the locale's decimal point. */
static OFF_PATH int convert_plain_float(struct convert_plain *p, bool negative, mesh_bytes whole, mesh_bytes part,
                                        long exponent)
{
    char tail[32];
    LOCAL_BUF(text);
    const int len = snprintf(tail, sizeof tail, "e%ld", exponent - (long)part.len);
    int rc = mesh_buf_append(&text, whole.data, whole.len);
    rc = rc ? rc : mesh_buf_append(&text, part.data, part.len);
    rc = rc ? rc : mesh_buf_append(&text, tail, (size_t)len + 1);
    const double value = rc == MESH_OK ? strtod((const char *)text.data, NULL) : 0;
    if (isinf(value))
        return convert_plain_reject(p, (const uint8_t *)whole.data - negative, "expected a number that fits a double");
    return rc ? rc : mesh_put_float(p->out, negative ? -value : value);
}

/* Finishes reading a float or a long integer. `whole` holds the digits read so far, and `digits` their value. */
static OFF_PATH int convert_plain_fraction(struct convert_plain *p, bool negative, mesh_bytes whole, uint64_t digits)
{
    uint64_t n, places = 0;
    double value;
    const uint8_t *begin = (const uint8_t *)whole.data - negative;
    const bool has_part = convert_plain_accept(p, '.');
    const mesh_bytes part = convert_plain_digits(p, &digits);
    const bool has_power = convert_plain_accept(p, 'e') || convert_plain_accept(p, 'E');
    const bool divides = has_power && !convert_plain_accept(p, '+') && convert_plain_accept(p, '-');
    const mesh_bytes power = convert_plain_digits(p, &places);
    const uint64_t max = negative ? UINT64_C(1) << 63 : p->is_strict ? INT64_MAX : UINT64_MAX;
    if (whole.len == 0 || (whole.len > 1 && *(const char *)whole.data == '0') || (has_part && part.len == 0) ||
        (has_power && power.len == 0))
        return convert_plain_reject(p, begin, "expected a number such as 12, 0.5 or 1e3");
    if (!has_part && !has_power && utf8_parse_digits(whole.data, whole.len, &n) && n <= max)
        return negative && n > 0 ? mesh_put_int(p->out, -(int64_t)(n - 1) - 1) : mesh_put_uint(p->out, n);
    if (!has_part && !has_power && p->is_strict)
        return convert_plain_reject(p, begin, "an integer beyond 64 bits is written as {\"$term\": \"...\"}");
    if (has_power && (!utf8_parse_digits(power.data, power.len, &places) || places > CONVERT_PLAIN_MAX_EXPONENT))
        places = CONVERT_PLAIN_MAX_EXPONENT;
    const long exponent = divides ? -(long)places : (long)places;
    if (convert_plain_is_short(whole, part) &&
        decimal_to_double((struct decimal){digits, exponent - (long)part.len}, &value))
        return mesh_put_float(p->out, negative ? -value : value);
    return convert_plain_float(p, negative, whole, part, exponent);
}

static ON_PATH int convert_plain_number(struct convert_plain *p)
{
    uint64_t n = 0;
    const bool negative = convert_plain_accept(p, '-');
    const mesh_bytes whole = convert_plain_digits(p, &n);
    const int next = convert_plain_peek(p);
    if (next == '.' || (next | 32) == 'e' || whole.len - 1 >= CONVERT_PLAIN_EXACT_DIGITS - 1 ||
        (whole.len > 1 && convert_starts(whole, '0')))
        return convert_plain_fraction(p, negative, whole, n);
    return cursor_put_int(p->out, negative ? -(int64_t)n : (int64_t)n);
}

/* ---- Unexpected tokens ---- */

/* Returns a hint for a common mistake that produces this token, or "". */
static const char *convert_plain_hint(const char *token, enum convert_plain_place place)
{
    const char first = token[0];
    if (first == '/' || first == '#')
        return "; JSON has no comments";
    if (place == CONVERT_PLAIN_AFTER)
        return "";
    if (first == ',' || first == (place == CONVERT_PLAIN_KEY ? '}' : ']'))
        return "; is there an extra comma?";
    if (place == CONVERT_PLAIN_KEY)
        return "";
    if (first == '\'' || strncmp(token, "\u201c", 2) == 0)
        return "; strings need \"double quotes\"";
    if (first == '+' || first == '.')
        return "; numbers are written as 12, 0.5 or 1e3";
    return convert_plain_is_letter(first) ? "; the only JSON literals are true, false and null" : "";
}

/* Reports that the next token is unexpected. The reason quotes the beginning of a word, or one ASCII character. */
static OFF_PATH int convert_plain_unexpected(const struct convert_plain *p, enum convert_plain_place place,
                                             const char *expected)
{
    char token[CONVERT_PLAIN_SHOWN_BYTES + 1] = "";
    const size_t left = (size_t)(p->end - p->at);
    uint32_t first = 0;
    size_t len = utf8_read(p->at, left, &first);
    if (first == 0)
        return convert_plain_fail(p, MESH_EBADTERM, "expected %s", left > 0 ? "UTF-8" : expected);
    while (len < left && len < CONVERT_PLAIN_SHOWN_BYTES && utf8_is_ascii_alnum((char)p->at[len - 1]) &&
           utf8_is_ascii_alnum((char)p->at[len]))
        len++;
    memcpy(token, p->at, len);
    return convert_plain_fail(p, MESH_EBADTERM, "expected %s, got %s%s", expected,
                              first >= ' ' && first < 0x7F ? token : "another character",
                              convert_plain_hint(token, place));
}

/* ---- Containers ---- */

static int convert_plain_too_many(const struct convert_plain *p)
{
    return convert_plain_fail(p, MESH_ETOOBIG, "expected at most %zu elements", p->max_elements);
}

static int convert_plain_key(struct convert_plain *p)
{
    p->elements++;
    convert_plain_skip_blanks(p);
    const uint8_t *begin = p->at;
    if (!convert_plain_accept(p, '"'))
        return convert_plain_unexpected(p, CONVERT_PLAIN_KEY, "a key in \"double quotes\"");
    const size_t name_at = p->out->len + CONVERT_PLAIN_HEADER_BYTES;
    const int rc = convert_plain_string(p);
    if (rc != MESH_OK)
        return rc;
    if (p->is_strict && memchr(p->out->data + name_at, '\0', p->out->len - name_at) != NULL)
        return convert_plain_reject(p, begin, "expected a key without NUL");
    if (name_at == p->repeated_at + CONVERT_PLAIN_HEADER_BYTES)
        return convert_plain_reject(p, begin, CONVERT_PLAIN_REPEATED_KEY);
    convert_plain_skip_blanks(p);
    if (!convert_plain_accept(p, ':'))
        return convert_plain_unexpected(p, CONVERT_PLAIN_AFTER, "a : after the key");
    const uint64_t hash = cursor_hash_key(p->out->data + name_at, p->out->len - name_at);
    return cursor_append(p->keys, &hash, sizeof hash);
}

/* Reads an array or object after its opening bracket: all of it if it is empty, and otherwise up to its first value. */
static int convert_plain_open(struct convert_plain *p, bool is_object)
{
    if (p->depth == p->max_depth)
        return convert_plain_fail(p, MESH_ETOOBIG, "expected at most %d levels",
                                  p->depth == CONVERT_MAX_DEPTH ? CONVERT_MAX_DEPTH : CONVERT_CLIENT_DEPTH);
    convert_plain_skip_blanks(p);
    if (convert_plain_accept(p, is_object ? '}' : ']')) {
        /* An empty container counts twice, as in convert_fits_exact. */
        if (p->is_strict && ++p->elements > p->max_elements)
            return convert_plain_too_many(p);
        return is_object ? cursor_put_header(p->out, TAG_MAP, 0) : cursor_put_byte(p->out, TAG_NIL);
    }
    p->open[p->depth++] = (struct convert_plain_container){(uint32_t)p->out->len, 0, is_object};
    const int rc = cursor_put_header(p->out, is_object ? TAG_MAP : TAG_LIST, 1);
    return rc == MESH_OK && is_object ? convert_plain_key(p) : rc;
}

/* Reads from the end of a value to the beginning of the next, or to the end of the outermost container. */
static ON_PATH int convert_plain_advance(struct convert_plain *p)
{
    int rc = MESH_OK;
    for (; rc == MESH_OK && p->depth > 0; p->depth--) {
        struct convert_plain_container *c = &p->open[p->depth - 1];
        c->count++;
        convert_plain_skip_blanks(p);
        if (convert_plain_accept(p, ','))
            return c->is_object ? convert_plain_key(p) : MESH_OK;
        if (!convert_plain_accept(p, c->is_object ? '}' : ']'))
            return convert_plain_unexpected(
                p, CONVERT_PLAIN_AFTER, c->is_object ? "a comma or } after the value" : "a comma or ] after the value");
        convert_plain_set_count(p, c->header_at, c->count);
        if (c->is_object)
            p->may_repeat_keys |= !convert_pop_distinct_hashes(p->keys, c->count);
        else
            rc = cursor_put_byte(p->out, TAG_NIL);
    }
    return rc;
}

/* Reads true, false or null. */
static int convert_plain_literal(struct convert_plain *p, int first)
{
    const uint8_t *begin = p->at;
    if ((!convert_plain_accept_word(p, "true") && !convert_plain_accept_word(p, "false") &&
         !convert_plain_accept_word(p, "null")) ||
        convert_plain_is_letter(convert_plain_peek(p))) {
        p->at = begin;
        return convert_plain_unexpected(p, CONVERT_PLAIN_VALUE, "a value");
    }
    return cursor_put_atom(p->out, first == 'n'   ? mesh_str("nil")
                                   : first == 't' ? mesh_str("true")
                                                  : mesh_str("false"));
}

static ON_PATH int convert_plain_value(struct convert_plain *p)
{
    const int c = convert_plain_skip_blanks(p);
    if (++p->elements > p->max_elements)
        return convert_plain_too_many(p);
    if (convert_plain_accept(p, '"'))
        return convert_plain_string(p);
    if (convert_plain_accept(p, '[') || convert_plain_accept(p, '{'))
        return convert_plain_open(p, c == '{');
    return c == '-' || (c >= '0' && c <= '9') ? convert_plain_number(p) : convert_plain_literal(p, c);
}

static int convert_plain_values(struct convert_plain *p)
{
    int rc;
    mesh_buf_clear(p->out);
    p->elements = 0;
    do {
        const size_t depth = p->depth;
        rc = convert_plain_value(p);
        if (rc == MESH_OK && p->depth == depth)
            rc = convert_plain_advance(p);
    } while (rc == MESH_OK && p->depth > 0);
    if (rc == MESH_OK && convert_plain_skip_blanks(p) >= 0)
        return convert_plain_unexpected(p, CONVERT_PLAIN_AFTER, "nothing after the value");
    return rc;
}

/* Fails if an object has a duplicate key. It parses the text again to find that key's position. */
static int convert_plain_check_keys(struct convert_plain *p)
{
    size_t map_at = 0;
    const int rc = mesh_term_check(p->out->data, p->out->len, &(mesh_limits){.bytes = MESH_BUF_MAX_BYTES}, &map_at);
    if (rc != MESH_EBADTERM)
        return rc;
    const mesh_term map = {p->out->data + map_at, p->out->len - map_at, NULL};
    const uint8_t *key = convert_find_repeated_key(mesh_reader_of(map));
    if (key == NULL)
        return convert_plain_fail(p, rc, CONVERT_PLAIN_REPEATED_KEY);
    p->repeated_at = (size_t)(key - p->out->data);
    p->at = p->begin;
    (void)convert_plain_values(p);
    return rc;
}

static int convert_plain_document(struct convert_plain *p, size_t max_bytes)
{
    if ((size_t)(p->end - p->at) > max_bytes)
        return convert_plain_fail(p, MESH_ETOOBIG, "expected at most %zu bytes of JSON", max_bytes);
    p->begin = p->at = utf8_skip_mark((mesh_bytes){p->at, (size_t)(p->end - p->at)}).data;
    const int rc = convert_plain_values(p);
    return rc == MESH_OK && p->may_repeat_keys ? convert_plain_check_keys(p) : rc;
}

/* Sets all members but the array `open`, which is large. */
static void convert_plain_init(struct convert_plain *p, mesh_bytes json, const struct convert_limits *max,
                               mesh_buf *out, mesh_reason *reason)
{
    p->begin = p->at = json.len > 0 ? json.data : (const uint8_t *)"";
    p->end = p->begin + json.len;
    p->out = out;
    p->keys = NULL;
    p->reason = reason;
    p->depth = p->elements = p->repeated_at = 0;
    p->max_depth = max->depth;
    p->is_strict = max->is_strict;
    p->max_elements = max->elements;
    p->may_repeat_keys = false;
    reason->text[0] = '\0';
}

OFF_PATH const uint8_t *convert_plain_read_scalar(mesh_bytes json, bool is_strict, mesh_buf *out)
{
    struct convert_plain p;
    mesh_reason ignored;
    convert_plain_init(&p, json, &(struct convert_limits){.elements = 1, .is_strict = is_strict}, out, &ignored);
    return convert_plain_value(&p) == MESH_OK ? p.at : NULL;
}

OFF_PATH int convert_plain_read_all(mesh_bytes json, const struct convert_limits *max, mesh_buf *out,
                                    mesh_reason *reason)
{
    LOCAL_BUF(keys);
    struct convert_plain p;
    convert_plain_init(&p, json, max, out, reason);
    p.keys = &keys;
    const int rc = convert_plain_document(&p, max->bytes);
    out->sound = out->len;
    if (rc == MESH_OK)
        return rc;
    mesh_buf_clear(out);
    return reason->text[0] != '\0' ? rc : convert_plain_fail(&p, rc, "%s", mesh_strerror(rc));
}

static int convert_plain_read_within(mesh_bytes json, struct convert_limits max, mesh_buf *out, mesh_reason *reason)
{
    reason->text[0] = '\0';
    return convert_quick_read(json, &max, out) ? MESH_OK : convert_plain_read_all(json, &max, out, reason);
}

static int convert_plain_read(mesh_bytes json, size_t max_depth, mesh_buf *out, mesh_reason *reason)
{
    const struct convert_limits max = {CONVERT_MAX_BYTES, max_depth, CONVERT_MAX_ELEMENTS, false};
    return convert_plain_read_within(json, max, out, reason);
}

int convert_read_plain(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    return convert_plain_read(json, CONVERT_MAX_DEPTH, out, reason);
}

int convert_read_document(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    static_assert(MESH_JSON_MAX_DEPTH == CONVERT_CLIENT_DEPTH, "the reason of convert_plain_open names this limit");
    static_assert(2 * MESH_JSON_MAX_ELEMENTS <= MESH_TERM_MAX_ELEMENTS &&
                      MESH_JSON_MAX_BYTES + 16 * MESH_JSON_MAX_ELEMENTS <= MESH_TERM_MAX_BYTES,
                  "the term is marked as sound, so it must be within the limits of a message");
    const struct convert_limits max = {MESH_JSON_MAX_BYTES, MESH_JSON_MAX_DEPTH, MESH_JSON_MAX_ELEMENTS, false};
    return convert_plain_read_within(json, max, out, reason);
}

int convert_read_strict(mesh_bytes json, size_t max_bytes, size_t max_elements, mesh_buf *out, mesh_reason *reason)
{
    const struct convert_limits max = {max_bytes, CONVERT_MAX_DEPTH, max_elements, true};
    return convert_plain_read_within(json, max, out, reason);
}

int convert_read_client(mesh_bytes json, size_t outer, mesh_buf *out, mesh_reason *reason)
{
    assert(outer < CONVERT_CLIENT_DEPTH);
    return convert_plain_read(json, CONVERT_CLIENT_DEPTH - outer, out, reason);
}

static int convert_plain_read_sorted(mesh_bytes json, size_t max_depth, mesh_buf *out, mesh_reason *reason)
{
    LOCAL_BUF(as_sent);
    mesh_buf_clear(out);
    int rc = convert_plain_read(json, max_depth, &as_sent, reason);
    rc = rc ? rc : convert_sort_plain(mesh_buf_term(&as_sent), out);
    out->sound = rc == MESH_OK ? out->len : 0;
    return rc;
}

int convert_read_plain_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    return convert_plain_read_sorted(json, CONVERT_MAX_DEPTH, out, reason);
}

int convert_read_client_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason)
{
    return convert_plain_read_sorted(json, CONVERT_CLIENT_DEPTH, out, reason);
}
