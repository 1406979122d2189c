/* A faster vsnprintf for the formats that build keys and labels. Thread-safe. */
#ifndef BASE_TERM_TEXT_FORMAT_H
#define BASE_TERM_TEXT_FORMAT_H

#include <stdarg.h>
#include <stddef.h>

/* Formats like vsnprintf, but does not consume `args`. It handles %s, %.*s, %c, %%, and %d, %i and %u with l, ll or z
 * itself, which takes about a fifth of the instructions. Any other format goes to the C library. */
__attribute__((format(printf, 3, 0))) int format_text(char *text, size_t size, const char *format, va_list args);

#endif
