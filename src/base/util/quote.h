/* JSON string escaping and hexadecimal encoding without allocation. */
#ifndef BASE_UTIL_QUOTE_H
#define BASE_UTIL_QUOTE_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

/* Selects what is escaped besides quotes and backslashes. The styles differ to keep released output unchanged. */
enum quote_style {
    QUOTE_MINIMAL,  /* escapes characters below U+0020, in the short form if there is one; invalid UTF-8 fails */
    QUOTE_TERMINAL, /* escapes all control and invisible characters; an invalid byte becomes U+FFFD */
    QUOTE_LOG,      /* escapes all control and invisible characters; an invalid byte becomes the text \xHH */
};

enum { QUOTE_ESCAPE_SIZE = 12 };

/* Consumes the next piece of a non-empty text, and returns its form in a JSON string. That is either a run of
 * characters that need no escape, or one escape, which is stored in `escape`. An empty result means invalid UTF-8. */
mesh_bytes quote_next(enum quote_style style, mesh_bytes *text, char escape[QUOTE_ESCAPE_SIZE]);

/* Buffer size that fits the JSON string of any len bytes. */
#define QUOTE_JSON_SIZE(len) (6 * (len) + 5)

/* Writes a quoted JSON string in the style QUOTE_LOG, without a NUL, and returns its length. If it exceeds size, which
 * must be at least QUOTE_JSON_SIZE(0), it is truncated at a character boundary and ends in "...". */
size_t quote_json(mesh_bytes text, char *out, size_t size);

/* Writes len bytes as 2 * len hexadecimal digits, without a NUL, and returns the digits. */
mesh_bytes quote_hex(const uint8_t *id, size_t len, char *digits);

#endif
