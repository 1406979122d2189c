/* Locale-independent formatting and parsing of floats and big integers. */
#ifndef BASE_TERM_TEXT_NUMBER_H
#define BASE_TERM_TEXT_NUMBER_H

#include <stdint.h>

#include <mesh/term.h>

#define NUMBER_FLOAT_MAX 32

/* The largest integers that are converted to and from decimal, which takes quadratic time. Larger ones print in
 * hexadecimal, and longer decimal texts are rejected. */
#define NUMBER_DECIMAL_BYTES 1024
#define NUMBER_DECIMAL_DIGITS 2466

/* Writes the shortest text that round-trips, in Elixir's format ("1.0", "1.0e-10"). Returns its length. */
size_t number_float_text(double value, char text[NUMBER_FLOAT_MAX]);

/* Parses all of text as a decimal with a point and an optional exponent. Returns false if invalid or not finite. */
bool number_float(const char *text, size_t len, double *out);

/* Appends an integer as text. The magnitude is little-endian. */
int number_integer_text(bool negative, mesh_bytes magnitude, mesh_buf *out);

/* Appends the integer term for valid digits of base 10 or 16. Returns MESH_EINVAL if there are too many digits. */
int number_integer(bool negative, const char *digits, size_t len, unsigned base, mesh_buf *out);

/* ---- decimal.c: between doubles and decimal digits ----
 *
 * The results are correctly rounded, as those of strtod and printf are. In rare cases a function returns false, and the
 * caller falls back on them. Thread-safe. */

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
