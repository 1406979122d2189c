/* Any bytes as a string of JSON or in hexadecimal, without allocating: for lines of the log and for spans. Pure. */
#ifndef BASE_QUOTE_H
#define BASE_QUOTE_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

/* So many bytes hold the string of any text of len bytes. */
#define QUOTE_JSON_SIZE(len) (6 * (len) + 5)

/* Writes the string with its quotes and without a NUL, and returns its length. It is UTF-8, on one line, and without
 * control characters; a byte that is not UTF-8 becomes the four characters \xHH. If it does not fit in size bytes,
 * which are QUOTE_JSON_SIZE(0) at least, it is cut between two characters and ends in "...". */
size_t quote_json(mesh_bytes text, char *out, size_t size);

/* Writes 2 * len digits, without a NUL, and returns them. */
mesh_bytes quote_hex(const uint8_t *id, size_t len, char *digits);

#endif
