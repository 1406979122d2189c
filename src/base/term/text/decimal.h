/* Conversion between doubles and decimal digits, in integer arithmetic. The results are correctly rounded, as those of
 * strtod and printf are. In rare cases a function returns false, and the caller falls back on them. Thread-safe. */
#ifndef BASE_TERM_TEXT_DECIMAL_H
#define BASE_TERM_TEXT_DECIMAL_H

#include <stdbool.h>
#include <stdint.h>

/* The number digits × 10^exponent. */
struct decimal {
    uint64_t digits;
    long exponent;
};

bool decimal_to_double(struct decimal d, double *out);

/* Rounds a positive, finite value to 15, 16 or 17 digits: the fewest that parse back to it. They may end in zeros. */
bool decimal_of_double(double value, struct decimal *out);

/* Writes the decimal digits of n, at most 20, so that they end at `end`. Returns the address of the first digit. */
static inline char *decimal_put_digits(char *end, uint64_t n)
{
    do
        *--end = (char)('0' + n % 10);
    while ((n /= 10) > 0);
    return end;
}

#endif
