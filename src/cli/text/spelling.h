/* Numbers, times, sizes and switches as people, editors and templates write them: one reading, whether they come from a
 * flag, from the environment or from a file.
 *
 * 1_000, 1e+06 (Helm) and 4096.0 are numbers; 30s, "5 min", 1.5h, 1h30m are times; 64MiB and 64 MB are sizes. 64M is
 * refused, since some mean a million by M, and others 1024 times 1024. Pure. */
#ifndef CLI_TEXT_SPELLING_H
#define CLI_TEXT_SPELLING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What a number without a unit counts. */
enum spelling_unit { SPELLING_PLAIN, SPELLING_US, SPELLING_MS, SPELLING_SECONDS, SPELLING_BYTES };

/* Digits and nothing else. */
bool spelling_digits(const char *text, size_t len, uint64_t *number);

/* A whole number of the unit; false when the text is none. */
bool spelling_number(const char *text, size_t len, enum spelling_unit unit, uint64_t *number);

/* true or false, yes or no, y or n, on or off, 1 or 0. */
bool spelling_switch(const char *text, size_t len, bool *on);

/* Whether the text is this word, in capitals or not. */
bool spelling_is(const char *text, size_t len, const char *word);

#endif
