/* A faster vsnprintf: see format.h. */
#include "base/term/text/format.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/term/text/decimal.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"

enum { FORMAT_NUMBER_BYTES = 21 };

_Static_assert(sizeof(long) == sizeof(long long) && sizeof(long) == sizeof(size_t), "l, ll and z are read alike");

/* Writes a number at the end of `space`, and returns its text. */
static ON_PATH mesh_bytes format_number(char space[FORMAT_NUMBER_BYTES], uint64_t value, bool is_signed)
{
    const bool is_negative = is_signed && (int64_t)value < 0;
    char *const end = space + FORMAT_NUMBER_BYTES, *at = decimal_put_digits(end, is_negative ? -value : value);
    if (is_negative)
        *--at = '-';
    return (mesh_bytes){at, (size_t)(end - at)};
}

/* Reads the conversion after a % and its arguments, and returns its text. The text's data is NULL if the conversion
 * must be left to the C library. */
static ON_PATH mesh_bytes format_convert(const char **format, va_list *args, char space[FORMAT_NUMBER_BYTES])
{
    const char *at = *format;
    const size_t modifiers = at[0] == 'l' && at[1] == 'l' ? 2 : at[0] == 'l' || at[0] == 'z';
    const char letter = at[modifiers];
    *format = at + modifiers + 1;
    if (letter == 'd' || letter == 'i')
        return format_number(space, (uint64_t)(modifiers > 0 ? va_arg(*args, long) : va_arg(*args, int)), true);
    if (letter == 'u')
        return format_number(space, modifiers > 0 ? va_arg(*args, unsigned long) : va_arg(*args, unsigned), false);
    if (at[0] == 's') {
        const char *text = va_arg(*args, const char *);
        return (mesh_bytes){text, text != NULL ? strlen(text) : 0};
    }
    if (at[0] == 'c' || at[0] == '%') {
        space[0] = at[0] == 'c' ? (char)va_arg(*args, int) : '%';
        return (mesh_bytes){space, 1};
    }
    if (at[0] != '.' || at[1] != '*' || at[2] != 's')
        return (mesh_bytes){0};
    *format = at + 3;
    const int most = va_arg(*args, int);
    const char *text = va_arg(*args, const char *);
    return text != NULL && most >= 0 ? (mesh_bytes){text, strnlen(text, (size_t)most)} : (mesh_bytes){0};
}

/* Formats a text without the C library. Returns its length, or -1 if it does not fit or has an unsupported
 * conversion. */
static ON_PATH int format_simply(char *text, size_t size, const char *format, va_list *args)
{
    char space[FORMAT_NUMBER_BYTES];
    for (size_t len = 0; len < size && size <= INT_MAX;) {
        const char next = text[len] = *format++;
        if (next == '\0')
            return (int)len;
        if (next != '%') {
            len++;
            continue;
        }
        const mesh_bytes part = format_convert(&format, args, space);
        if (part.data == NULL || part.len >= size - len)
            break;
        copy_bytes(text + len, part.data, part.len);
        len += part.len;
    }
    return -1;
}

int format_text(char *text, size_t size, const char *format, va_list args)
{
    va_list copy;
    va_copy(copy, args);
    int len = format_simply(text, size, format, &copy);
    va_end(copy);
    if (len >= 0)
        return len;
    va_copy(copy, args);
    len = vsnprintf(text, size, format, copy);
    va_end(copy);
    return len;
}
