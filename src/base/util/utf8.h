/* Strict UTF-8 decoding and encoding. Overlong forms, surrogates and values above U+10FFFF are invalid. */
#ifndef BASE_UTIL_UTF8_H
#define BASE_UTIL_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

/* Decodes one character. Returns its length (1 to 4), or 0 if the bytes are invalid. */
size_t utf8_read(const uint8_t *text, size_t len, uint32_t *character);

/* Encodes one character. Returns its length, or 0 if the code point is invalid. */
size_t utf8_write(uint32_t character, uint8_t out[4]);

/* Counts the characters. Returns false if the text is invalid. */
bool utf8_count(const uint8_t *text, size_t len, size_t *characters);

/* Whether a character changes the direction or the layout of a text, or shows as nothing, so that it can disguise an
 * id. Control characters are not included, nor are the variation selectors of emoji. */
bool utf8_is_invisible(uint32_t character);

/* Takes a string that may have been truncated at a character boundary to fit its buffer of `size` bytes, at least 32.
 * If a further character might not have fitted, replaces its end with "… (truncated)". Returns the resulting text. */
mesh_bytes utf8_mark_truncation(char *text, size_t size);

/* Parses one or more decimal digits. Returns false for any other text, and on overflow. */
bool utf8_parse_digits(const char *text, size_t len, uint64_t *out);

/* Parses a number from 0 to 65535 that has at most five digits. */
bool utf8_parse_port(const char *text, size_t len, uint16_t *port);

/* ---- The text of a user's file: UTF-8 without NUL, which may begin with a byte order mark ---- */

/* The error text for a file that is not such text. In a message, it follows the file's name and the line number. */
#define UTF8_REFUSAL "the text is not UTF-8"

/* Returns the bytes after a leading byte order mark, or all of them if there is none. */
mesh_bytes utf8_skip_mark(mesh_bytes bytes);

/* Returns how many of the leading bytes are text, and adds their line feeds to *line. */
size_t utf8_span_text(mesh_bytes bytes, size_t *line);

/* Removes the byte order mark from a file's contents. Returns false if they are not text, and then sets *line to the
 * line of the first invalid byte. line may be NULL. */
bool utf8_take_text(mesh_bytes *contents, size_t *line);

/* ---- Character classes, which ignore the locale, unlike those of <ctype.h> ---- */

static inline bool utf8_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static inline bool utf8_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool utf8_is_ascii_alnum(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || utf8_is_digit(c);
}

/* Returns the value of a hexadecimal digit of either case, or -1. */
static inline int utf8_hex_value(char c)
{
    const char lower = (char)(c | 32);
    return utf8_is_digit(c) ? c - '0' : lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

#endif
