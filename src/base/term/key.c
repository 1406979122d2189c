/* The order-preserving encoding of terms as keys of tables and values of tags: see mesh/table.h. Stores hold these
 * bytes, so the encoding never changes.
 *
 *   term      first byte   then
 *   integer   2            128 + n, or 128 - n if it is negative; n big-endian bytes, inverted if it is negative
 *   float     3            8 big-endian bytes: the sign bit inverted, or all bits if it is negative
 *   atom      4            escaped text, 0
 *   tuple     5            the elements, 0. The outermost tuple has no 0, so that it is a prefix of longer ones
 *   binary    6            escaped bytes, 0. Outside a tuple it is only its bytes, unescaped
 *
 * The bytes 0 and 1 are escaped as 1 1 and 1 2. So no element is a prefix of another. Each term has one encoding, and
 * the decoder reads any other bytes as a binary. */
#include <math.h>

#include <mesh/find.h>
#include <mesh/table.h>

#include "base/term/key_order.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/load.h"

enum { KEY_DEPTH_MAX = 16, KEY_ARITY_MAX = 255 };

#define KEY_SIGN (UINT64_C(1) << 63)

/* ---- Encoding ---- */

/* The output of the encoder. Bytes that do not fit are counted in len, but not stored. */
struct key_writer {
    size_t len;
    uint8_t bytes[MESH_TABLE_KEY_MAX + 1];
};

static void key_put(struct key_writer *w, unsigned byte)
{
    if (w->len < sizeof w->bytes)
        w->bytes[w->len] = (uint8_t)byte;
    w->len++;
}

static void key_put_text(struct key_writer *w, unsigned type, mesh_bytes text)
{
    const uint8_t *bytes = text.data;
    key_put(w, type);
    for (size_t i = 0; i < text.len && w->len <= sizeof w->bytes; i++) {
        if (bytes[i] <= KEY_ESCAPE)
            key_put(w, KEY_ESCAPE);
        key_put(w, bytes[i] <= KEY_ESCAPE ? bytes[i] + 1u : bytes[i]);
    }
    key_put(w, KEY_END);
}

/* Encodes an integer as part of a key. magnitude is little-endian. Returns the length, or 0 if it is too large. */
static size_t key_encode_int(uint8_t *out, bool negative, mesh_bytes magnitude)
{
    const uint8_t *digits = magnitude.data;
    size_t len = magnitude.len;
    while (len > 0 && digits[len - 1] == 0)
        len--;
    if (len > KEY_INT_BYTES_MAX)
        return 0;
    out[0] = KEY_INT;
    out[1] = (uint8_t)(negative ? KEY_INT_ZERO - len : KEY_INT_ZERO + len);
    for (size_t i = 0; i < len; i++)
        out[2 + i] = negative ? (uint8_t)~digits[len - 1 - i] : digits[len - 1 - i];
    return 2 + len;
}

static int key_put_int(struct key_writer *w, mesh_reader *r)
{
    uint8_t scratch[4], out[2 + KEY_INT_BYTES_MAX];
    mesh_bytes magnitude;
    bool negative;
    if (mesh_read_bigint(r, &negative, &magnitude, scratch) != MESH_OK)
        return MESH_EBADTERM;
    const size_t len = key_encode_int(out, negative, magnitude);
    for (size_t i = 0; i < len; i++)
        key_put(w, out[i]);
    return len > 0 ? MESH_OK : MESH_ETOOBIG;
}

static int key_put_float(struct key_writer *w, mesh_reader *r)
{
    double value;
    uint64_t bits;
    if (mesh_read_float(r, &value) != MESH_OK)
        return MESH_EBADTERM;
    memcpy(&bits, &value, sizeof bits);
    bits = bits > KEY_SIGN ? ~bits : bits | KEY_SIGN; /* -0.0 gets the same bytes as 0.0 */
    key_put(w, KEY_FLOAT);
    for (int shift = 56; shift >= 0; shift -= 8)
        key_put(w, (uint8_t)(bits >> shift));
    return MESH_OK;
}

static int key_put_scalar(struct key_writer *w, mesh_reader *r)
{
    mesh_bytes text;
    const enum mesh_type type = mesh_read_type(r);
    if (type == MESH_TYPE_INT)
        return key_put_int(w, r);
    if (type == MESH_TYPE_FLOAT)
        return key_put_float(w, r);
    if ((type == MESH_TYPE_ATOM ? mesh_read_atom(r, &text) : mesh_read_binary(r, &text)) != MESH_OK)
        return MESH_EINVAL;
    key_put_text(w, type == MESH_TYPE_ATOM ? KEY_ATOM : KEY_BINARY, text);
    return MESH_OK;
}

static int key_put_term(struct key_writer *w, mesh_reader *r)
{
    uint32_t left[KEY_DEPTH_MAX], depth = 0, arity; /* the unread elements of each open tuple */
    do {
        if (depth > 0)
            left[depth - 1]--;
        if (mesh_read_tuple(r, &arity) != MESH_OK) {
            const int rc = key_put_scalar(w, r);
            if (rc != MESH_OK)
                return rc;
        } else if (depth == KEY_DEPTH_MAX || arity > KEY_ARITY_MAX) {
            return MESH_ETOOBIG;
        } else {
            key_put(w, KEY_TUPLE);
            left[depth++] = arity;
        }
        while (depth > 0 && left[depth - 1] == 0)
            if (--depth > 0)
                key_put(w, KEY_END);
    } while (depth > 0 && w->len <= sizeof w->bytes);
    return MESH_OK;
}

int mesh_key_for_lookup(mesh_term term, mesh_buf *key)
{
    if (key == NULL)
        return MESH_EINVAL;
    mesh_buf_clear(key);
    if (term.data == NULL)
        return MESH_EINVAL;
    struct key_writer w;
    mesh_reader r = mesh_reader_of(term);
    mesh_bytes bytes = {0};
    int rc = term.owner == MESH_TERM_SOUND ? MESH_OK : mesh_term_check(term.data, term.len, NULL, NULL);
    if (rc == MESH_OK && mesh_read_binary(&r, &bytes) != MESH_OK) {
        w.len = 0;
        rc = key_put_term(&w, &r);
        bytes = (mesh_bytes){w.bytes, w.len};
    }
    return rc == MESH_OK ? mesh_buf_append(key, bytes.data, bytes.len < sizeof w.bytes ? bytes.len : sizeof w.bytes)
                         : rc;
}

int mesh_key_from_term(mesh_term term, mesh_buf *key)
{
    const int rc = mesh_key_for_lookup(term, key);
    if (rc != MESH_OK || key->len <= MESH_TABLE_KEY_MAX)
        return rc;
    mesh_buf_clear(key);
    return MESH_ETOOBIG;
}

int mesh_key_buildf_args(struct mesh_pattern *site, mesh_buf *key, const char *pattern, const mesh_arg *args,
                         size_t count)
{
    if (key == NULL)
        return MESH_EINVAL;
    LOCAL_BUF(term);
    const int rc = mesh_build_compiled(site, NULL, &term, pattern, args, count);
    if (rc == MESH_OK)
        return mesh_key_from_term(mesh_buf_term(&term), key);
    mesh_buf_clear(key);
    return rc;
}

static mesh_bytes key_of_int(mesh_key_space *space, bool negative, uint64_t magnitude)
{
    uint8_t digits[sizeof magnitude];
    store_le64(digits, magnitude);
    return (mesh_bytes){space->bytes, key_encode_int(space->bytes, negative, (mesh_bytes){digits, sizeof digits})};
}

mesh_bytes mesh_key_int_in(mesh_key_space *space, int64_t value)
{
    return key_of_int(space, value < 0, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

mesh_bytes mesh_key_uint_in(mesh_key_space *space, uint64_t value)
{
    return key_of_int(space, false, value);
}

/* ---- Decoding. MESH_ENOMATCH and MESH_EINVAL mean that the bytes encode no term ---- */

static int key_read_int(mesh_bytes *rest, mesh_buf *term)
{
    uint8_t magnitude[KEY_INT_BYTES_MAX];
    const uint8_t *head = bytes_take(rest, 1);
    if (head == NULL)
        return MESH_ENOMATCH;
    const bool negative = *head < KEY_INT_ZERO;
    const size_t len = (size_t)(negative ? KEY_INT_ZERO - *head : *head - KEY_INT_ZERO);
    const uint8_t *digits = len <= sizeof magnitude ? bytes_take(rest, len) : NULL;
    if (digits == NULL)
        return MESH_ENOMATCH;
    for (size_t i = 0; i < len; i++)
        magnitude[len - 1 - i] = negative ? (uint8_t)~digits[i] : digits[i];
    if (len == 0)
        return mesh_put_int(term, 0);
    return magnitude[len - 1] != 0 ? mesh_put_bigint(term, negative, (mesh_bytes){magnitude, len}) : MESH_ENOMATCH;
}

static int key_read_float(mesh_bytes *rest, mesh_buf *term)
{
    double value;
    const uint8_t *bytes = bytes_take(rest, sizeof value);
    if (bytes == NULL)
        return MESH_ENOMATCH;
    const uint64_t stored = load_be64(bytes), bits = stored >= KEY_SIGN ? stored ^ KEY_SIGN : ~stored;
    memcpy(&value, &bits, sizeof value);
    return bits != KEY_SIGN && isfinite(value) ? mesh_put_float(term, value) : MESH_ENOMATCH;
}

static int key_read_text(mesh_bytes *rest, unsigned type, mesh_buf *term)
{
    uint8_t text[MESH_TABLE_KEY_MAX];
    size_t len = 0;
    const uint8_t *byte;
    while ((byte = bytes_take(rest, 1)) != NULL && *byte != KEY_END) {
        const bool escaped = *byte == KEY_ESCAPE;
        if (escaped && ((byte = bytes_take(rest, 1)) == NULL || *byte == KEY_END || *byte > KEY_ESCAPE + 1))
            return MESH_ENOMATCH;
        text[len++] = (uint8_t)(*byte - escaped);
    }
    if (byte == NULL)
        return MESH_ENOMATCH;
    const mesh_bytes read = {len > 0 ? text : NULL, len};
    return type == KEY_ATOM ? mesh_put_atom(term, read) : mesh_put_binary(term, read);
}

static int key_read_scalar(mesh_bytes *rest, unsigned type, mesh_buf *term)
{
    return type == KEY_INT                          ? key_read_int(rest, term)
           : type == KEY_FLOAT                      ? key_read_float(rest, term)
           : type == KEY_ATOM || type == KEY_BINARY ? key_read_text(rest, type, term)
                                                    : MESH_ENOMATCH;
}

/* Decodes a key that is a tuple, after its first byte. Each element increments the arity in its tuple's header. */
static int key_read_tuple(mesh_bytes *rest, mesh_buf *term)
{
    size_t arity_at[KEY_DEPTH_MAX], depth = 1;
    int rc = mesh_put_tuple(term, 0);
    arity_at[0] = term->len - 1;
    for (const uint8_t *type; rc == MESH_OK && (type = bytes_take(rest, 1)) != NULL;) {
        if (*type == KEY_END && depth > 1) {
            depth--;
        } else if (term->data[arity_at[depth - 1]]++ == KEY_ARITY_MAX) {
            rc = MESH_ENOMATCH;
        } else if (*type == KEY_TUPLE && depth < KEY_DEPTH_MAX) {
            rc = mesh_put_tuple(term, 0);
            arity_at[depth++] = term->len - 1;
        } else {
            rc = key_read_scalar(rest, *type, term);
        }
    }
    return rc == MESH_OK && depth > 1 ? MESH_ENOMATCH : rc;
}

int mesh_key_to_term(mesh_bytes key, mesh_buf *term)
{
    if (term == NULL)
        return MESH_EINVAL;
    mesh_buf_clear(term);
    if (key.data == NULL && key.len > 0)
        return MESH_EINVAL;
    if (key.len > MESH_TABLE_KEY_MAX)
        return MESH_ETOOBIG;
    mesh_bytes rest = key;
    const uint8_t *type = bytes_take(&rest, 1);
    int rc = MESH_ENOMATCH;
    if (type != NULL && *type != KEY_BINARY)
        rc = *type == KEY_TUPLE ? key_read_tuple(&rest, term) : key_read_scalar(&rest, *type, term);
    if (rc == MESH_OK && rest.len == 0)
        return MESH_OK;
    mesh_buf_clear(term);
    return rc == MESH_ENOMEM ? rc : mesh_put_binary(term, key);
}

int mesh_key_to_int(mesh_bytes key, int64_t *value)
{
    mesh_buf term; /* needs no mesh_buf_fini: an integer fits the inline storage */
    if (value == NULL || (key.data == NULL && key.len > 0))
        return MESH_EINVAL;
    mesh_buf_init(&term);
    const uint8_t *type = bytes_take(&key, 1);
    if (type == NULL || *type != KEY_INT || key_read_int(&key, &term) != MESH_OK || key.len > 0)
        return MESH_ENOMATCH;
    mesh_reader r = mesh_reader_of(mesh_buf_term(&term));
    return mesh_read_int(&r, value);
}

/* ---- Parsing a key from text that a person has typed ---- */

/* Whether the text begins like a term, with one of " < { or a colon. If so, a syntax error is reported; other text that
 * does not parse is taken as a plain string. */
static bool key_parse_is_term(mesh_bytes text)
{
    const char *first = text.data;
    return text.len > 0 && *first != '\0' && strchr("\"<{:", *first) != NULL;
}

/* Whether to take the text as a plain string without parsing it. Elixir would read Alice as a module name and 007 as 7,
 * which is rarely what the user means. */
static bool key_parse_is_word(mesh_bytes text)
{
    const char *c = text.data;
    return text.len == 0 || (c[0] >= 'A' && c[0] <= 'Z') || (text.len > 1 && c[0] == '0' && c[1] != '.');
}

int mesh_key_parse(mesh_bytes text, mesh_buf *key)
{
    if (key == NULL || (text.data == NULL && text.len > 0))
        return MESH_EINVAL;
    LOCAL_BUF(term);
    mesh_buf_clear(key);
    int rc = key_parse_is_word(text) ? MESH_EINVAL : mesh_parse(text.data, text.len, &term, NULL);
    rc = rc ? rc : mesh_key_from_term(mesh_buf_term(&term), key);
    if (rc == MESH_EINVAL && !key_parse_is_term(text))
        rc = text.len > MESH_TABLE_KEY_MAX ? MESH_ETOOBIG : mesh_buf_append(key, text.data, text.len);
    return rc;
}
