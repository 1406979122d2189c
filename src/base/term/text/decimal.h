/* Conversion between doubles and decimal digits, in integer arithmetic. The results are correctly rounded, as those of
 * strtod and printf are. In rare cases a function returns false, and the caller asks those instead. Thread-safe. */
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

/* Rounds a positive, finite value to 15, 16 or 17 digits: the fewest that read back as the value. Zeros may follow. */
bool decimal_of_double(double value, struct decimal *out);

/* Writes the up to 20 digits of n before `end`, and returns the first. */
static inline char *decimal_put_digits(char *end, uint64_t n)
{
    do
        *--end = (char)('0' + n % 10);
    while ((n /= 10) > 0);
    return end;
}

#endif
