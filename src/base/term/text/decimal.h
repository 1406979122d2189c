/* Conversion between doubles and decimal digits.
 *
 * The results are correctly rounded, as those of strtod and printf are. In rare cases a function returns false, and
 * the caller falls back on them. Thread-safe. */
#ifndef BASE_TERM_TEXT_DECIMAL_H
#define BASE_TERM_TEXT_DECIMAL_H

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* The number digits × 10^exponent. */
struct decimal {
    uint64_t digits;
    long exponent;
};

bool decimal_to_double(struct decimal d, double *out);

/* Rounds a positive, finite value to 15, 16 or 17 digits: the fewest that parse back to it. They may end in zeros. */
bool decimal_of_double(double value, struct decimal *out);

/* Whether a value from 2^-9 to below 2^29 is the double for some number with six decimal places. Such a number has at
 * most 15 digits, so no other number that is as short parses to the same double. Sets *out to a million times that
 * number. */
bool decimal_to_millionths(double value, uint64_t *out);

/* The texts from "00" to "99", and the powers from 10^0 to 10^19. */
extern const char decimal_pairs[201];
extern const uint64_t decimal_tens[20];

/* Writes a number below 10^8 as eight digits. It splits the number into groups of four digits, then of two, then of
 * one, and handles all groups of a step at once. */
static inline void decimal_put_eight(char *to, uint32_t n)
{
    const uint64_t fours = n / 10000 | (uint64_t)(n % 10000) << 32;
    const uint64_t hundreds = (fours * 10486 >> 20) & 0x7F0000007F, pairs = hundreds | (fours - 100 * hundreds) << 16;
    const uint64_t tens = (pairs * 103 >> 10) & 0xF000F000F000F, digits = tens | (pairs - 10 * tens) << 8;
    __builtin_memcpy(to, &(uint64_t){htole64(digits | UINT64_MAX / 255 * '0')}, sizeof digits);
}

/* Writes the decimal digits of n, at most 20, so that they end at `end`. Returns the address of the first digit. */
static inline char *decimal_put_digits(char *end, uint64_t n)
{
    for (; n >= 100000000; n /= 100000000)
        decimal_put_eight(end -= 8, (uint32_t)(n % 100000000));
    uint32_t rest = (uint32_t)n;
    for (; rest >= 100; rest /= 100)
        __builtin_memcpy(end -= 2, decimal_pairs + 2 * (size_t)(rest % 100), 2);
    if (rest >= 10)
        return __builtin_memcpy(end - 2, decimal_pairs + 2 * (size_t)rest, 2);
    end[-1] = (char)('0' + rest);
    return end - 1;
}

/* Writes the decimal digits of n so that they begin at `to`, and returns their end. */
static inline char *decimal_append(char *to, uint64_t n)
{
    if (n < 10) {
        *to = (char)('0' + n);
        return to + 1;
    }
    const unsigned guess = (64 - (unsigned)__builtin_clzll(n)) * 1233 >> 12; /* bits × log10(2), rounded down */
    to += guess + (n >= decimal_tens[guess]);
    (void)decimal_put_digits(to, n);
    return to;
}

#endif
