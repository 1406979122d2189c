/* Parsers for numbers, durations, sizes and booleans in settings, shared by flags, environment and file.
 *
 * Numbers: 1_000, 1e+06 (as Helm writes it), 4096.0. Durations: 30s, "5 min", 1.5h, 1h30m. Sizes: 64MiB, 64 MB. 64M is
 * rejected, because M can mean 10^6 or 2^20. */
#ifndef CLI_TEXT_SCALAR_H
#define CLI_TEXT_SCALAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The unit of the result, and of a number without a suffix. */
enum scalar_unit { SCALAR_PLAIN, SCALAR_US, SCALAR_MS, SCALAR_SECONDS, SCALAR_BYTES };

/* Returns false unless the text is a whole number of `unit`. */
bool scalar_parse_number(const char *text, size_t len, enum scalar_unit unit, uint64_t *number);

/* Accepts true/false, yes/no, y/n, on/off and 1/0. */
bool scalar_parse_bool(const char *text, size_t len, bool *on);

/* Compares case-insensitively. */
bool scalar_equals(const char *text, size_t len, const char *word);

#endif
