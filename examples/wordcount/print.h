/* Output helpers: formatted numbers, headings, labelled lines and JSON strings. */
#ifndef WORDCOUNT_PRINT_H
#define WORDCOUNT_PRINT_H

#include <stdbool.h>
#include <stdint.h>

enum { PRINT_NUMBER_SIZE = 32 }; /* buffer size for print_number */

/* Formats a number with thousands separators: "1,234,567". Returns text. */
const char *print_number(uint64_t number, char text[PRINT_NUMBER_SIZE]);

/* Print a heading and a labelled line on stdout. Bold is used only on a terminal, and only without NO_COLOR. */
void print_heading(const char *text);
void print_fact(const char *label, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints a quoted JSON string on stdout. Non-ASCII bytes are not escaped. */
void print_json_string(const char *text);

/* Flushes stdout. Returns false, with a message on stderr, if any write failed. */
bool print_done(void);

/* Returns the monotonic time in ns. */
uint64_t print_clock_ns(void);

#endif
