/* Compares encoded table keys by value rather than by bytes. All arithmetic is on integers, so nothing is rounded. */
#include "base/term/key_order.h"

#include <stdlib.h>

#include "base/util/bytes.h"
#include "base/util/durations.h"
#include "base/util/load.h"
#include "base/util/minmax.h"

enum { KEY_FLOAT_BYTES = 9, KEY_FRACTION_BITS = 52, KEY_EXPONENT_BIAS = 1075, KEY_EXPONENT_INFINITE = 0x7ff };

void key_bound_append(struct key_bound *bound, const void *bytes, size_t len)
{
    len = min_u64(len, sizeof bound->bytes - bound->len);
    bytes_put(bound->bytes + bound->len, bytes, len);
    bound->len += len;
}

void key_bound_set(struct key_bound *bound, mesh_bytes key)
{
    bound->len = 0;
    key_bound_append(bound, key.data, key.len);
}

/* Returns the bytes of the number, atom or string at an offset of a key, or empty bytes if there is none. */
static mesh_bytes key_scalar_at(mesh_bytes key, size_t at)
{
    if (at + 2 > key.len)
        return (mesh_bytes){"", 0};
    const uint8_t *b = (const uint8_t *)key.data + at;
    const size_t len = b[0] == KEY_INT && abs(b[1] - KEY_INT_ZERO) <= KEY_INT_BYTES_MAX
                           ? 2 + (size_t)abs(b[1] - KEY_INT_ZERO)
                       : b[0] == KEY_FLOAT                      ? KEY_FLOAT_BYTES
                       : b[0] == KEY_ATOM || b[0] == KEY_BINARY ? strnlen((const char *)b, key.len - at) + 1
                                                                : 0;
    return (mesh_bytes){b, len <= key.len - at ? len : 0};
}

/* Reads the time unit at an offset of a key into t->num and t->den. Returns its length, or 0 if there is no unit. */
static size_t key_read_unit(mesh_bytes key, size_t at, struct key_token *t)
{
    const mesh_bytes name = key_scalar_at(key, at);
    for (size_t i = 0; key_byte_at(name, 0) == KEY_ATOM && i < DURATION_UNITS; i++) {
        t->num = duration_units[i].num;
        t->den = duration_units[i].den;
        if (strcmp((const char *)name.data + 1, duration_units[i].name) == 0)
            return name.len;
    }
    const mesh_bytes above = key_scalar_at(key, at + 1), below = key_scalar_at(key, at + 1 + above.len);
    int64_t num, den;
    if (key_byte_at(key, at) != KEY_TUPLE || key_byte_at(key, at + 1 + above.len + below.len) != KEY_END ||
        mesh_key_to_int(above, &num) != MESH_OK || mesh_key_to_int(below, &den) != MESH_OK || num <= 0 || den <= 0)
        return 0;
    t->num = (uint64_t)num;
    t->den = (uint64_t)den;
    return above.len + below.len + 2;
}

struct key_token key_token_at(mesh_bytes key, size_t at)
{
    if (at >= key.len)
        return (struct key_token){.kind = KEY_END};
    const uint8_t *b = (const uint8_t *)key.data + at;
    if (at == 0 && (*b < KEY_INT || *b > KEY_TUPLE))
        return (struct key_token){.kind = *b < KEY_INT ? KEY_ESCAPE : KEY_BINARY, .bytes = key};
    const mesh_bytes scalar = key_scalar_at(key, at + (*b == KEY_TUPLE));
    const bool is_number = scalar.len > 0 && key_byte_at(scalar, 0) <= KEY_FLOAT;
    struct key_token t = {.kind = is_number ? KEY_INT : *b, .bytes = scalar, .count = scalar, .num = 1, .den = 1000};
    if (*b == KEY_TUPLE && is_number) {
        const size_t unit_len = key_read_unit(key, at + 1 + scalar.len, &t), len = 1 + scalar.len + unit_len;
        t.unit = (mesh_bytes){b + 1 + scalar.len, unit_len};
        t.bytes = (mesh_bytes){b, len + (at > 0)};
        if (unit_len > 0 && key_byte_at(key, at + len) == (at > 0 ? KEY_END : -1))
            return t;
    }
    if (*b == KEY_TUPLE || *b == KEY_END)
        return (struct key_token){.kind = *b, .bytes = {b, 1}};
    const bool is_whole = scalar.len > 0 && (at > 0 || scalar.len == key.len);
    return is_whole ? t : (struct key_token){.kind = KEY_ESCAPE, .bytes = {b, key.len - at}};
}

static bool key_same_encoding(const struct key_token *a, const struct key_token *b)
{
    return a->kind == b->kind && key_byte_at(a->count, 0) == key_byte_at(b->count, 0) && bytes_equal(a->unit, b->unit);
}

/* ---- Exact arithmetic ---- */

/* A number held exactly, as digits * 2^exponent. digits is little-endian, with spare room for two 64-bit factors. */
struct key_magnitude {
    uint8_t digits[KEY_INT_BYTES_MAX + 16];
    int len, exponent;
};

static bool key_is_negative(mesh_bytes count)
{
    return key_byte_at(count, 1) < KEY_INT_ZERO;
}

static void key_multiply(struct key_magnitude *m, uint64_t factor)
{
    uint64_t carry = 0;
    for (int i = 0; i < m->len || carry > 0; i++) {
        const uint64_t low = m->digits[i] * (factor & 0xff) + (carry & 0xff);
        carry = m->digits[i] * (factor >> 8) + (carry >> 8) + (low >> 8);
        m->digits[i] = (uint8_t)low;
        m->len += i == m->len;
    }
}

/* Returns the absolute value of a number or time, multiplied by t->num and other_den. This is one side of the
 * cross-multiplication that compares two fractions without dividing. */
static struct key_magnitude key_magnitude_of(const struct key_token *t, uint64_t other_den)
{
    const bool is_float = key_byte_at(t->count, 0) == KEY_FLOAT;
    const int mask = key_is_negative(t->count) ? 0xff : 0;
    struct key_magnitude m = {.len = (int)t->count.len - (is_float ? 1 : 2)};
    for (int i = 0; i < m.len; i++)
        m.digits[i] = (uint8_t)(key_byte_at(t->count, t->count.len - 1 - (size_t)i) ^ mask);
    if (is_float) {
        const uint64_t bits = load_le64(m.digits), one = UINT64_C(1) << KEY_FRACTION_BITS;
        const int exponent = (int)(bits / one & KEY_EXPONENT_INFINITE);
        store_le64(m.digits, bits % one + (exponent > 0 ? one : 0));
        m.exponent = (exponent > 0 ? exponent : 1) - KEY_EXPONENT_BIAS;
    }
    while (m.len > 0 && m.digits[m.len - 1] == 0)
        m.len--;
    key_multiply(&m, t->num);
    key_multiply(&m, other_den);
    return m;
}

static int key_bit(const struct key_magnitude *m, int power)
{
    const int at = power - m->exponent;
    return at >= 0 && at < 8 * m->len ? m->digits[at / 8] >> at % 8 & 1 : 0;
}

static int key_compare_quantities(const struct key_token *a, const struct key_token *b)
{
    const int sign = key_is_negative(a->count) ? -1 : 1;
    if (key_is_negative(a->count) != key_is_negative(b->count))
        return sign;
    const struct key_magnitude x = key_magnitude_of(a, b->den), y = key_magnitude_of(b, a->den);
    if (x.len == 0 || y.len == 0)
        return sign * (x.len - y.len);
    const int x_top = x.exponent + 8 * x.len, y_top = y.exponent + 8 * y.len;
    for (int power = x_top > y_top ? x_top : y_top; power >= x.exponent || power >= y.exponent; power--)
        if (key_bit(&x, power) != key_bit(&y, power))
            return key_bit(&x, power) ? sign : -sign;
    return 0;
}

/* Encodes an integer or a float as part of a key, from its sign and the big-endian bits of its absolute value. */
static mesh_bytes key_write_count(uint8_t *out, bool is_float, bool negative, const uint8_t bits[KEY_INT_BYTES_MAX])
{
    size_t len = KEY_INT_BYTES_MAX;
    while (len > 0 && bits[KEY_INT_BYTES_MAX - len] == 0)
        len--;
    const unsigned mask = negative && len > 0 ? 0xff : 0, head = is_float ? 1 : 2;
    len = is_float ? KEY_FLOAT_BYTES - 1 : len;
    for (size_t i = 0; i < len; i++)
        out[head + i] = (uint8_t)(bits[KEY_INT_BYTES_MAX - len + i] ^ mask);
    out[0] = is_float ? KEY_FLOAT : KEY_INT;
    out[1] = (uint8_t)(is_float ? out[1] ^ 0x80u : negative ? KEY_INT_ZERO - len : KEY_INT_ZERO + len);
    return (mesh_bytes){out, head + len};
}

/* Converts the number or time t to the type and unit of `like`, and appends it to `bound`. If it has no exact value
 * there, appends bytes that sort between the two nearest values, and returns false. The converted value is found by
 * binary search, which cannot overflow. */
static bool key_convert_quantity(const struct key_token *t, struct key_token like, struct key_bound *bound)
{
    const bool is_float = key_byte_at(like.count, 0) == KEY_FLOAT, negative = key_is_negative(t->count);
    const size_t head = like.unit.len > 0, tail = like.bytes.len - like.count.len - head;
    uint8_t bits[KEY_INT_BYTES_MAX] = {0}, count[2 + KEY_INT_BYTES_MAX];
    like.count = key_write_count(count, false, negative, (uint8_t[KEY_INT_BYTES_MAX]){[KEY_INT_BYTES_MAX - 9] = 1});
    const bool has_64_bits = key_compare_quantities(&like, t) * (negative ? -1 : 1) > 0;
    for (unsigned bit = is_float ? 63 : has_64_bits ? 64 : 8 * KEY_INT_BYTES_MAX; bit-- > 0;) {
        uint8_t *byte = &bits[KEY_INT_BYTES_MAX - 1 - bit / 8];
        *byte ^= (uint8_t)(1u << bit % 8);
        like.count = key_write_count(count, is_float, negative, bits);
        if (key_compare_quantities(&like, t) * (negative ? -1 : 1) > 0)
            *byte ^= (uint8_t)(1u << bit % 8);
    }
    like.count = key_write_count(count, is_float, negative, bits);
    const int order = key_compare_quantities(&like, t);
    key_bound_append(bound, like.bytes.data, head);
    key_bound_append(bound, count, like.count.len);
    if (order == 0)
        key_bound_append(bound, like.unit.data, tail);
    else if (order < 0)
        key_bound_append(bound, "\xff", 1);
    return order == 0;
}

int key_compare(mesh_bytes a, mesh_bytes b)
{
    int order = 0;
    for (size_t i = 0, j = 0; order == 0 && (i < a.len || j < b.len);) {
        const struct key_token x = key_token_at(a, i), y = key_token_at(b, j);
        order = x.kind != y.kind                                  ? (int)x.kind - (int)y.kind
                : x.kind == KEY_INT && !key_same_encoding(&x, &y) ? key_compare_quantities(&x, &y)
                                                                  : bytes_compare(x.bytes, y.bytes);
        i += x.bytes.len;
        j += y.bytes.len;
    }
    return order;
}

bool key_has_quantity(mesh_bytes key)
{
    for (size_t at = 0; at < key.len; at += key_token_at(key, at).bytes.len)
        if (key_token_at(key, at).kind == KEY_INT)
            return true;
    return false;
}

bool key_same_form(mesh_bytes a, mesh_bytes b)
{
    for (size_t i = 0, j = 0; i < a.len || j < b.len;) {
        const struct key_token x = key_token_at(a, i), y = key_token_at(b, j);
        if (!key_same_encoding(&x, &y))
            return false;
        i += x.bytes.len;
        j += y.bytes.len;
    }
    return true;
}

bool key_same_kinds(mesh_bytes a, mesh_bytes b)
{
    for (size_t i = 0, j = 0;;) {
        const struct key_token x = key_token_at(a, i), y = key_token_at(b, j);
        if (x.kind != y.kind || x.kind == KEY_END)
            return x.kind <= KEY_ESCAPE || y.kind <= KEY_ESCAPE;
        i += x.bytes.len;
        j += y.bytes.len;
    }
}

bool key_convert(mesh_bytes key, mesh_bytes sample, struct key_bound *bound)
{
    bool goes_on = true;
    bound->len = 0;
    for (size_t i = 0, j = 0; goes_on && i < key.len;) {
        const struct key_token t = key_token_at(key, i), like = key_token_at(sample, j);
        goes_on = t.kind == like.kind;
        /* A time must sort before atoms and tuples, but is encoded as a tuple, so only its number is appended. */
        if (t.kind == KEY_INT && !goes_on)
            key_bound_append(bound, t.count.data, t.count.len);
        else if (like.unit.len > 0 && (t.kind == KEY_ATOM || t.kind == KEY_TUPLE))
            key_bound_append(bound, (uint8_t[]){KEY_TUPLE, KEY_ATOM}, 2);
        else if (t.kind == KEY_INT && !key_same_encoding(&t, &like))
            goes_on = key_convert_quantity(&t, like, bound);
        else
            key_bound_append(bound, t.bytes.data, t.bytes.len);
        i += t.bytes.len;
        j += like.bytes.len;
    }
    return goes_on;
}
