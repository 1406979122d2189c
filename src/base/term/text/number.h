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

#endif
