/* Parsers for numbers, durations, sizes and booleans, using exact integer arithmetic. */
#include "cli/text/scalar.h"

#include <string.h>
#include <strings.h>

/* A unit in microseconds or bytes, and its suffixes. A table ends with the factor 0. */
struct scalar_factor {
    uint64_t factor;
    const char *names[6]; /* end with NULL */
};

/* The suffixes of systemd and Go, and full words. Both the micro sign and the Greek mu are accepted. */
static const struct scalar_factor scalar_times[] = {{1, {"us", "\xc2\xb5s", "\xce\xbcs", "usec"}},
                                                    {1000, {"ms", "msec"}},
                                                    {1000000, {"s", "sec", "secs", "second", "seconds"}},
                                                    {60000000, {"m", "min", "mins", "minute", "minutes"}},
                                                    {3600000000, {"h", "hr", "hour", "hours"}},
                                                    {86400000000, {"d", "day", "days"}},
                                                    {604800000000, {"w", "week", "weeks"}},
                                                    {0}};

static const struct scalar_factor scalar_sizes[] = {{1, {"b", "bytes"}},       {1000, {"kb"}},
                                                    {1000000, {"mb"}},         {1000000000, {"gb"}},
                                                    {1u << 10, {"ki", "kib"}}, {1u << 20, {"mi", "mib"}},
                                                    {1u << 30, {"gi", "gib"}}, {0}};

bool scalar_equals(const char *text, size_t len, const char *word)
{
    return strlen(word) == len && strncasecmp(text, word, len) == 0;
}

/* The value digits x 10^exponent. */
struct scalar_decimal {
    uint64_t digits;
    int exponent;
};

enum { SCALAR_EXPONENT_MAX = 30 };

/* Reads digits with optional _ separators. Like all scalar_read_* functions, returns the bytes consumed, or 0. */
static size_t scalar_read_digits(const char *text, size_t len, struct scalar_decimal *d)
{
    size_t i = 0;
    for (; i < len; i++) {
        const unsigned digit = (unsigned)text[i] - '0';
        if (digit <= 9 && d->digits <= (UINT64_MAX - digit) / 10)
            d->digits = 10 * d->digits + digit;
        else if (text[i] != '_' || i == 0 || i + 1 == len || text[i - 1] == '_' || (unsigned)text[i + 1] - '0' > 9)
            break;
    }
    return i;
}

/* Reads an exponent such as "e+06". */
static size_t scalar_read_exponent(const char *text, size_t len, struct scalar_decimal *d)
{
    size_t at = len > 1 && (text[0] == 'e' || text[0] == 'E') ? 1 : 0;
    at += at > 0 && text[at] == '+';
    size_t end = at;
    int exponent = 0;
    while (at > 0 && end < len && (unsigned)text[end] - '0' <= 9 && exponent <= SCALAR_EXPONENT_MAX)
        exponent = 10 * exponent + (text[end++] - '0');
    if (at == 0 || end == at)
        return 0;
    d->exponent += exponent;
    return end;
}

/* Detects an ambiguous number such as "5.000", where the dot may be a thousands separator. */
static bool scalar_is_grouped(const char *text, size_t len, size_t whole, size_t fraction)
{
    const size_t end = whole + 1 + fraction;
    return fraction == 3 && whole <= 3 && text[0] != '0' && (end == len || (text[end] | 32) != 'e');
}

static size_t scalar_read_decimal(const char *text, size_t len, struct scalar_decimal *d)
{
    *d = (struct scalar_decimal){0, 0};
    size_t at = scalar_read_digits(text, len, d);
    if (at > 0 && at + 1 < len && text[at] == '.') {
        const size_t more = scalar_read_digits(text + at + 1, len - at - 1, d);
        if (more > SCALAR_EXPONENT_MAX || memchr(text + at + 1, '_', more) != NULL ||
            scalar_is_grouped(text, len, at, more))
            return 0;
        d->exponent = -(int)more;
        at += more > 0 ? 1 + more : 0;
    }
    return at > 0 ? at + scalar_read_exponent(text + at, len - at, d) : 0;
}

/* Computes digits x 10^exponent x factor / divisor. Returns false on overflow or a fractional result. */
static bool scalar_to_integer(struct scalar_decimal d, uint64_t factor, uint64_t divisor, uint64_t *out)
{
    for (; d.exponent < 0 && d.digits % 10 == 0 && d.digits > 0; d.exponent++)
        d.digits /= 10;
    if (__builtin_mul_overflow(d.digits, factor, &d.digits))
        return false;
    for (; d.exponent < 0 && d.digits % 10 == 0 && d.digits > 0; d.exponent++)
        d.digits /= 10;
    for (; d.exponent > 0 && d.digits > 0; d.exponent--)
        if (__builtin_mul_overflow(d.digits, 10U, &d.digits))
            return false;
    if ((d.exponent < 0 && d.digits > 0) || d.digits % divisor != 0)
        return false;
    *out = d.digits / divisor;
    return true;
}

/* Returns the factor for a suffix, or 0 if it does not apply to `unit`. */
static uint64_t scalar_factor_of(const char *name, size_t len, enum scalar_unit unit)
{
    const struct scalar_factor *f = unit == SCALAR_BYTES ? scalar_sizes : scalar_times;
    for (; unit != SCALAR_PLAIN && f->factor != 0; f++)
        for (const char *const *suffix = f->names; *suffix != NULL; suffix++)
            if (scalar_equals(name, len, *suffix))
                return f->factor;
    return 0;
}

/* Reads one number with its suffix and a trailing space. */
static size_t scalar_read_part(const char *text, size_t len, enum scalar_unit unit, uint64_t divisor, uint64_t *number)
{
    struct scalar_decimal d;
    size_t at = scalar_read_decimal(text, len, &d);
    if (at == 0)
        return 0;
    at += at < len && text[at] == ' ';
    size_t end = at;
    while (end < len && text[end] != ' ' && (unsigned)text[end] - '0' > 9)
        end++;
    const uint64_t factor = scalar_factor_of(text + at, end - at, unit);
    if (factor == 0 || !scalar_to_integer(d, factor, divisor, number))
        return 0;
    return end + (end + 1 < len && text[end] == ' ');
}

bool scalar_parse_number(const char *text, size_t len, enum scalar_unit unit, uint64_t *number)
{
    static const uint64_t us[] = {
        [SCALAR_PLAIN] = 1, [SCALAR_US] = 1, [SCALAR_MS] = 1000, [SCALAR_SECONDS] = 1000000, [SCALAR_BYTES] = 1};
    struct scalar_decimal d;
    uint64_t sum = 0, part = 0;
    if (len > 0 && scalar_read_decimal(text, len, &d) == len)
        return scalar_to_integer(d, us[unit], us[unit], number);
    for (size_t at = 0, n; at < len || at == 0; at += n, sum += part) {
        n = scalar_read_part(text + at, len - at, unit, us[unit], &part);
        if (n == 0 || part > UINT64_MAX - sum || (at > 0 && unit == SCALAR_BYTES))
            return false;
    }
    *number = sum;
    return true;
}

bool scalar_parse_bool(const char *text, size_t len, bool *on)
{
    static const char *const words[][2] = {{"false", "true"}, {"no", "yes"}, {"off", "on"}, {"n", "y"}, {"0", "1"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        for (size_t j = 0; j < 2; j++)
            if (scalar_equals(text, len, words[i][j])) {
                *on = j == 1;
                return true;
            }
    return false;
}
