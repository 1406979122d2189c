/* Table formatter that prints aligned text or JSON.
 *
 * Widths are measured in terminal cells, so accents and wide characters stay aligned. Control characters are escaped as
 * \xHH, because cell contents are untrusted. Call text_use_utf8 first. */
#ifndef CLI_TEXT_COLUMNS_H
#define CLI_TEXT_COLUMNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh/bytes.h>

#define ARRAY_LENGTH(array) (sizeof(array) / sizeof(array)[0])

struct columns;

/* Creates an empty table with `count` (at least 1) columns. The headings' texts must outlive it. They are the JSON keys
 * ("last_seen"), and are printed in upper case with spaces ("LAST SEEN"). */
struct columns *columns_create(const char *const *headings, size_t count);

/* Accepts NULL. */
void columns_destroy(struct columns *table);

/* Appends a copy of the next cell, in row order. Numbers are right-aligned, and unquoted in JSON. */
void columns_text(struct columns *table, mesh_bytes text);
void columns_number(struct columns *table, int64_t number);
void columns_tenths(struct columns *table, int64_t tenths); /* 336 prints as 33.6 */

/* Appends an unknown value: "-", or null in JSON. */
void columns_none(struct columns *table);

/* Appends the text if it is known, and otherwise an unknown value. */
void columns_text_or_none(struct columns *table, bool is_known, mesh_bytes text);

/* Appends a list of strings: space-separated, or an array in JSON. */
void columns_texts(struct columns *table, const mesh_bytes *texts, size_t count);

/* Overrides the last cell's JSON form with a copy of `json`. */
void columns_json(struct columns *table, const char *json);

/* Highlights the last cell in red, if colour is enabled. */
void columns_highlight(struct columns *table);

/* Prints all complete rows. `colour` enables bold headings and highlights. */
void columns_print(const struct columns *table, FILE *to, bool colour);

/* Like columns_print, but truncates text columns with an ellipsis, widest first, to fit in `max_width` if possible.
 * Numbers are never truncated. */
void columns_print_within(const struct columns *table, FILE *to, bool colour, size_t max_width);

/* Prints a JSON array with one object per complete row, each on its own line. */
void columns_print_json(const struct columns *table, FILE *to);

/* Like columns_print, but splits a table wider than `max_width` into stacked tables that each repeat the first column.
 * It cuts nothing: a column that is too wide gets a table of its own, which the terminal wraps. */
void columns_print_parts(const struct columns *table, FILE *to, bool colour, size_t max_width);

#endif
