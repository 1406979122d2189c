/* Locale-independent conversion between numbers and text. strtod and snprintf use the locale's decimal point, so this
 * file avoids the point: it passes strtod text like "125e-2", and takes only digits and exponent from snprintf. */
#include "base/term/text/number.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/term/text/decimal.h"
#include "base/util/hot_path.h"
#include "base/util/utf8.h"

/* Fallback for decimal_of_double: finds the fewest digits that parse back to value, with snprintf and strtod. For a
 * normal double the search starts at DBL_DIG digits, because any shorter result shows up there, padded with zeros. */
static struct decimal number_search_digits(double value)
{
    for (int precision = isnormal(value) ? DBL_DIG - 1 : 0;; precision++) {
        char text[48];
        snprintf(text, sizeof text, "%.*e", precision, value);
        struct decimal d = {0};
        const char *p = text;
        for (; *p && *p != 'e'; p++)
            if (*p >= '0' && *p <= '9')
                d.digits = d.digits * 10 + (uint64_t)(*p - '0');
        d.exponent = strtol(p + 1, NULL, 10) - precision;
        snprintf(text, sizeof text, "%" PRIu64 "e%ld", d.digits, d.exponent);
        if (precision == 16 || strtod(text, NULL) == value)
            return d;
    }
}

/* Returns the shortest decimal that parses back to the same double. value must not be negative. */
static struct decimal number_shortest_digits(double value)
{
    struct decimal d = {0};
    if (value == 0)
        return d;
    if (!decimal_of_double(value, &d))
        d = number_search_digits(value);
    for (; d.digits % 10000 == 0; d.digits /= 10000)
        d.exponent += 4;
    for (; d.digits % 10 == 0; d.digits /= 10)
        d.exponent++;
    return d;
}

static char *number_put(char *out, const char *from, long len)
{
    return len > 0 ? mempcpy(out, from, (size_t)len) : out;
}

/* The format is that of Erlang's float_to_binary(short): below 10^16, only very small numbers get an exponent. */
static OFF_PATH size_t number_any_float_text(double value, char text[NUMBER_FLOAT_MAX])
{
    static const char zeros[] = "0000000000000000";
    char space[20], *const end = space + sizeof space, *out = text;
    const struct decimal d = number_shortest_digits(fabs(value));
    const char *digits = decimal_put_digits(end, d.digits);
    const long n = end - digits, place = n + d.exponent; /* value = 0.digits × 10^place */
    const bool has_exponent = place > 16 || place < (n == 1 ? -3 : -2);
    const long point = has_exponent ? 1 : place, whole = point < 0 ? 0 : point < n ? point : n;
    if (signbit(value))
        *out++ = '-';
    out = number_put(number_put(out, digits, whole), zeros, point > 0 ? point - whole : 1);
    *out++ = '.';
    out = number_put(number_put(out, zeros, point < 0 ? -point : whole == n), digits + whole, n - whole);
    if (has_exponent) {
        digits = decimal_put_digits(end, (uint64_t)labs(place - 1));
        out = number_put(number_put(out, "e-", place < 1 ? 2 : 1), digits, end - digits);
    }
    *out = '\0';
    return (size_t)(out - text);
}

/* This has a fast path for numbers with few decimal places, which need no search for their digits. Most numbers that
 * people have entered or rounded are of that kind. */
size_t number_float_text(double value, char text[NUMBER_FLOAT_MAX])
{
    uint64_t millionths;
    if (!decimal_to_millionths(fabs(value), &millionths))
        return number_any_float_text(value, text);
    text[0] = '-';
    char *out = decimal_append(text + (value < 0), millionths / 1000000);
    *out++ = '.';
    uint64_t part = millionths % 1000000;
    do {
        __builtin_memcpy(out, decimal_pairs + 2 * (part / 10000), 2);
        out += 2;
    } while ((part = part % 10000 * 100) != 0);
    out -= out[-1] == '0';
    *out = '\0';
    return (size_t)(out - text);
}

bool number_float(const char *text, size_t len, double *out)
{
    char plain[400];
    size_t n = 0;
    size_t i = 0;
    long fraction_digits = 0;
    bool point = false;
    if (i < len && (text[i] == '-' || text[i] == '+'))
        plain[n++] = text[i++];
    size_t first = n;
    for (; i < len && n < sizeof plain - 32 && ((text[i] >= '0' && text[i] <= '9') || (text[i] == '.' && !point));
         i++) {
        if (text[i] == '.') {
            point = true;
            continue;
        }
        plain[n++] = text[i];
        fraction_digits += point;
    }
    if (n == first || !point || fraction_digits == 0)
        return false;
    long exponent = 0;
    if (i < len && (text[i] == 'e' || text[i] == 'E')) {
        bool negative = ++i < len && text[i] == '-';
        if (i < len && (text[i] == '-' || text[i] == '+'))
            i++;
        size_t start = i;
        for (; i < len && text[i] >= '0' && text[i] <= '9' && exponent < 100000; i++)
            exponent = exponent * 10 + (text[i] - '0');
        if (i == start)
            return false;
        exponent = negative ? -exponent : exponent;
    }
    if (i != len)
        return false;
    snprintf(plain + n, sizeof plain - n, "e%ld", exponent - fraction_digits);
    double value = strtod(plain, NULL);
    if (!isfinite(value))
        return false;
    *out = value;
    return true;
}

static int number_hex_text(mesh_bytes magnitude, mesh_buf *out)
{
    const uint8_t *bytes = (const uint8_t *)magnitude.data;
    int error = mesh_buf_reserve(out, 2 + 2 * magnitude.len);
    if (error)
        return error;
    uint8_t *p = out->data + out->len;
    *p++ = '0';
    *p++ = 'x';
    for (size_t i = magnitude.len; i-- > 0;) {
        if (i + 1 < magnitude.len || bytes[i] > 15)
            *p++ = (uint8_t) "0123456789ABCDEF"[bytes[i] >> 4];
        *p++ = (uint8_t) "0123456789ABCDEF"[bytes[i] & 15];
    }
    out->len = (size_t)(p - out->data);
    return MESH_OK;
}

int number_integer_text(bool negative, mesh_bytes magnitude, mesh_buf *out)
{
    const uint8_t *bytes = (const uint8_t *)magnitude.data;
    uint32_t words[NUMBER_DECIMAL_BYTES / 4] = {0};
    char digits[NUMBER_DECIMAL_BYTES * 5 / 2];
    while (magnitude.len > 0 && bytes[magnitude.len - 1] == 0)
        magnitude.len--;
    int error = negative ? mesh_buf_append(out, "-", 1) : MESH_OK;
    if (error)
        return error;
    if (magnitude.len > NUMBER_DECIMAL_BYTES)
        return number_hex_text(magnitude, out);
    for (size_t i = 0; i < magnitude.len; i++)
        words[i / 4] |= (uint32_t)bytes[i] << (8 * (i % 4));
    size_t n = (magnitude.len + 3) / 4;
    size_t at = sizeof digits;
    do {
        uint64_t rest = 0;
        for (size_t i = n; i-- > 0;) {
            uint64_t v = rest << 32 | words[i];
            words[i] = (uint32_t)(v / 1000000000);
            rest = v % 1000000000;
        }
        while (n > 0 && words[n - 1] == 0)
            n--;
        for (int i = 0; n > 0 ? i < 9 : rest > 0 || at == sizeof digits; i++, rest /= 10)
            digits[--at] = (char)('0' + rest % 10);
    } while (n > 0);
    return mesh_buf_append(out, digits + at, sizeof digits - at);
}

/* Appends the integer for hexadecimal digits. Each pair of digits is one byte of the magnitude, in reverse order. */
static int number_hex_integer(bool negative, const char *digits, size_t len, mesh_buf *out)
{
    LOCAL_BUF(magnitude);
    int error = mesh_buf_reserve(&magnitude, len / 2 + 1);
    for (size_t i = 0; !error && i < len; i += 2) {
        unsigned low = (unsigned)utf8_hex_value(digits[len - 1 - i]);
        unsigned high = i + 1 < len ? (unsigned)utf8_hex_value(digits[len - 2 - i]) : 0;
        magnitude.data[magnitude.len++] = (uint8_t)(high << 4 | low);
    }
    if (!error)
        error = mesh_put_bigint(out, negative, mesh_buf_bytes(&magnitude));
    return error;
}

int number_integer(bool negative, const char *digits, size_t len, unsigned base, mesh_buf *out)
{
    uint32_t words[NUMBER_DECIMAL_BYTES / 4 + 1] = {0};
    uint8_t bytes[sizeof words];
    size_t n = 0;
    if (base == 16)
        return number_hex_integer(negative, digits, len, out);
    while (len > 1 && digits[0] == '0') {
        digits++;
        len--;
    }
    if (len > NUMBER_DECIMAL_DIGITS)
        return MESH_EINVAL;
    for (size_t i = 0; i < len; i++) {
        uint64_t carry = (unsigned)utf8_hex_value(digits[i]);
        for (size_t w = 0; w < n; w++) {
            carry += (uint64_t)words[w] * 10;
            words[w] = (uint32_t)carry;
            carry >>= 32;
        }
        if (carry)
            words[n++] = (uint32_t)carry;
    }
    for (size_t i = 0; i < 4 * n; i++)
        bytes[i] = (uint8_t)(words[i / 4] >> (8 * (i % 4)));
    mesh_bytes magnitude = {bytes, 4 * n};
    return mesh_put_bigint(out, negative, magnitude);
}
