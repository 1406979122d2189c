#include "cli/text/spelling.h"

#include <string.h>
#include <strings.h>

/* What one of a unit is in microseconds, or in bytes. */
struct spelling_factor {
    const char *name;
    uint64_t factor;
};

/* The names of systemd, of Go, and words; the two micro signs look alike. */
static const struct spelling_factor spelling_times[] = {
    {"us", 1},
    {"\xc2\xb5s", 1},
    {"\xce\xbcs", 1},
    {"usec", 1},
    {"ms", 1000},
    {"msec", 1000},
    {"s", 1000000},
    {"sec", 1000000},
    {"secs", 1000000},
    {"second", 1000000},
    {"seconds", 1000000},
    {"m", 60000000},
    {"min", 60000000},
    {"mins", 60000000},
    {"minute", 60000000},
    {"minutes", 60000000},
    {"h", 3600000000},
    {"hr", 3600000000},
    {"hour", 3600000000},
    {"hours", 3600000000},
    {"d", 86400000000},
    {"day", 86400000000},
    {"days", 86400000000},
    {"w", 604800000000},
    {"week", 604800000000},
    {"weeks", 604800000000},
};

static const struct spelling_factor spelling_sizes[] = {
    {"b", 1},          {"bytes", 1},     {"kb", 1000},      {"mb", 1000000},  {"gb", 1000000000}, {"ki", 1u << 10},
    {"kib", 1u << 10}, {"mi", 1u << 20}, {"mib", 1u << 20}, {"gi", 1u << 30}, {"gib", 1u << 30}};

bool spelling_is(const char *text, size_t len, const char *word)
{
    return strlen(word) == len && strncasecmp(text, word, len) == 0;
}

static bool spelling_times_overflows(uint64_t *number, uint64_t factor)
{
    if (*number > UINT64_MAX / factor)
        return true;
    *number *= factor;
    return false;
}

bool spelling_digits(const char *text, size_t len, uint64_t *out)
{
    uint64_t number = 0;
    for (size_t i = 0; i < len; i++) {
        const unsigned digit = (unsigned)text[i] - '0';
        if (digit > 9 || number > (UINT64_MAX - digit) / 10)
            return false;
        number = 10 * number + digit;
    }
    *out = number;
    return len > 0;
}

/* A number as it is written: digits x 10^exponent. */
struct spelling_decimal {
    uint64_t digits;
    int exponent;
};

enum { SPELLING_EXPONENT_MAX = 30 };

/* Reads digits, with a _ between them where people like that; how many bytes they take, 0: there are none. */
static size_t spelling_read_digits(const char *text, size_t len, struct spelling_decimal *d)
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

/* "e+06" behind the digits; how many bytes it takes, 0: there is none. */
static size_t spelling_read_exponent(const char *text, size_t len, struct spelling_decimal *d)
{
    size_t at = len > 1 && (text[0] == 'e' || text[0] == 'E') ? 1 : 0;
    at += at > 0 && text[at] == '+';
    size_t end = at;
    int exponent = 0;
    while (at > 0 && end < len && (unsigned)text[end] - '0' <= 9 && exponent <= SPELLING_EXPONENT_MAX)
        exponent = 10 * exponent + (text[end++] - '0');
    if (at == 0 || end == at)
        return 0;
    d->exponent += exponent;
    return end;
}

/* "5.000" is five thousand to many, and five to others. With a 0 in front, or an exponent, there is no doubt. */
static bool spelling_is_grouped(const char *text, size_t len, size_t whole, size_t fraction)
{
    const size_t end = whole + 1 + fraction;
    return fraction == 3 && whole <= 3 && text[0] != '0' && (end == len || (text[end] | 32) != 'e');
}

/* The decimal at the beginning of the text; how many bytes it takes, 0: there is none. */
static size_t spelling_read_decimal(const char *text, size_t len, struct spelling_decimal *d)
{
    *d = (struct spelling_decimal){0, 0};
    size_t at = spelling_read_digits(text, len, d);
    if (at > 0 && at + 1 < len && text[at] == '.') {
        const size_t more = spelling_read_digits(text + at + 1, len - at - 1, d);
        if (more > SPELLING_EXPONENT_MAX || memchr(text + at + 1, '_', more) != NULL ||
            spelling_is_grouped(text, len, at, more))
            return 0;
        d->exponent = -(int)more;
        at += more > 0 ? 1 + more : 0;
    }
    return at > 0 ? at + spelling_read_exponent(text + at, len - at, d) : 0;
}

/* The whole number that digits x 10^exponent x factor / divisor is; false when it is none. */
static bool spelling_whole(struct spelling_decimal d, uint64_t factor, uint64_t divisor, uint64_t *out)
{
    for (; d.exponent < 0 && d.digits % 10 == 0 && d.digits > 0; d.exponent++)
        d.digits /= 10;
    if (spelling_times_overflows(&d.digits, factor))
        return false;
    for (; d.exponent < 0 && d.digits % 10 == 0 && d.digits > 0; d.exponent++)
        d.digits /= 10;
    for (; d.exponent > 0 && d.digits > 0; d.exponent--)
        if (spelling_times_overflows(&d.digits, 10))
            return false;
    if ((d.exponent < 0 && d.digits > 0) || d.digits % divisor != 0)
        return false;
    *out = d.digits / divisor;
    return true;
}

static uint64_t spelling_find(const char *name, size_t len, const struct spelling_factor *factors, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (spelling_is(name, len, factors[i].name))
            return factors[i].factor;
    return 0;
}

/* What one of a unit by its name is; 0: there is none for such numbers. */
static uint64_t spelling_factor_of(const char *name, size_t len, enum spelling_unit unit)
{
    if (unit == SPELLING_BYTES)
        return spelling_find(name, len, spelling_sizes, sizeof spelling_sizes / sizeof *spelling_sizes);
    return unit == SPELLING_PLAIN
               ? 0
               : spelling_find(name, len, spelling_times, sizeof spelling_times / sizeof *spelling_times);
}

/* Reads a number with its unit, and the blank behind it; how many bytes that takes, 0: there is none. */
static size_t spelling_read_part(const char *text, size_t len, enum spelling_unit unit, uint64_t divisor,
                                 uint64_t *number)
{
    struct spelling_decimal d;
    size_t at = spelling_read_decimal(text, len, &d);
    if (at == 0)
        return 0;
    at += at < len && text[at] == ' ';
    size_t end = at;
    while (end < len && text[end] != ' ' && (unsigned)text[end] - '0' > 9)
        end++;
    const uint64_t factor = spelling_factor_of(text + at, end - at, unit);
    if (factor == 0 || !spelling_whole(d, factor, divisor, number))
        return 0;
    return end + (end + 1 < len && text[end] == ' ');
}

bool spelling_number(const char *text, size_t len, enum spelling_unit unit, uint64_t *number)
{
    static const uint64_t us[] = {[SPELLING_PLAIN] = 1,
                                  [SPELLING_US] = 1,
                                  [SPELLING_MS] = 1000,
                                  [SPELLING_SECONDS] = 1000000,
                                  [SPELLING_BYTES] = 1};
    struct spelling_decimal d;
    uint64_t sum = 0, part = 0;
    if (len > 0 && spelling_read_decimal(text, len, &d) == len)
        return spelling_whole(d, us[unit], us[unit], number);
    for (size_t at = 0, n; at < len || at == 0; at += n, sum += part) {
        n = spelling_read_part(text + at, len - at, unit, us[unit], &part);
        if (n == 0 || part > UINT64_MAX - sum || (at > 0 && unit == SPELLING_BYTES))
            return false;
    }
    *number = sum;
    return true;
}

bool spelling_switch(const char *text, size_t len, bool *on)
{
    static const char *const words[][2] = {{"false", "true"}, {"no", "yes"}, {"off", "on"}, {"n", "y"}, {"0", "1"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        for (size_t j = 0; j < 2; j++)
            if (spelling_is(text, len, words[i][j])) {
                *on = j == 1;
                return true;
            }
    return false;
}
