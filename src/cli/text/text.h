/* Text utilities for the `mesh` program: safe quoting, word wrapping and spelling suggestions. */
#ifndef CLI_TEXT_TEXT_H
#define CLI_TEXT_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include <mesh/term.h>

/* Selects UTF-8 regardless of the user's locale. Call it before any function below. */
void text_use_utf8(void);

/* Returns the byte length of the first character of a non-empty text and stores its display width. The width is -1 for
 * a control or invisible character, or an invalid byte (length 1), which must not reach a terminal. */
size_t text_next_char(const char *text, size_t len, int *width);

/* Returns the display width of a text. A character that must not reach a terminal counts as one cell. */
size_t text_width(const char *text, size_t len);

/* Counts the bytes that begin a UTF-8 character. */
size_t text_count_chars(const char *text, size_t len);

enum { TEXT_ESCAPE_BYTES = 4 };

/* Writes each byte as \xHH, without a NUL. Returns the length, which is TEXT_ESCAPE_BYTES * len. */
size_t text_escape(const char *bytes, size_t len, char *out);

/* Writes untrusted text, escaping control characters as \xHH. */
void text_write(FILE *to, mesh_bytes text);

/* Quotes untrusted bytes, escaping unprintable ones as \xHH and truncating with "...". Returns `out` (size >= 8). */
const char *text_quote(const char *text, size_t len, char *out, size_t size);

enum { QUOTE_SIZE = 128 }; /* enough to recognize the text */

/* Prints help text unchanged if it fits in `width`, and rewraps its paragraphs otherwise. A paragraph continues on
 * lines that are indented like its first line or its second column. Two or more spaces, as between a flag and its
 * description, start the second column. */
void text_wrap(const char *text, size_t width, FILE *to);

/* Finds the candidate closest to a misspelled word, for "did you mean". */
struct suggestion {
    const char *word;
    const char *best; /* NULL if no candidate is close enough */
    unsigned distance;
};

/* `word` must outlive the suggestion. */
void suggestion_init(struct suggestion *suggestion, const char *word);

/* `candidate` must outlive the suggestion. */
void suggestion_consider(struct suggestion *suggestion, const char *candidate);

enum { TEXT_RANDOM_MAX_SIZE = 256 };

/* Fills `out` with size - 1 random hexadecimal digits and a NUL, for a secret. size: 1 to TEXT_RANDOM_MAX_SIZE. */
bool text_random_hex(char *out, size_t size);

/* Returns the result of an allocation, or aborts if it is NULL. */
void *text_check_alloc(void *memory);

#endif
