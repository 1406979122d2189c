/* JSON string escaping and hexadecimal encoding: see quote.h. */
#include "base/util/quote.h"

#include <string.h>

#include "base/util/utf8.h"

enum { QUOTE_DOTS = 3 };

static bool quote_is_escaped(enum quote_style style, uint32_t c)
{
    if (c < 0x7f || style == QUOTE_MINIMAL)
        return c < 0x20 || c == '"' || c == '\\';
    return c <= 0x9f || utf8_is_invisible(c);
}

static mesh_bytes quote_escape(enum quote_style style, uint32_t c, char *out)
{
    static const char values[] = "\"\\\b\f\n\r\t", names[] = "\"\\bfnrt";
    const char *hex = style == QUOTE_MINIMAL ? "0123456789ABCDEF" : "0123456789abcdef";
    const char *value = c < 0x80 ? memchr(values, (int)c, style == QUOTE_MINIMAL ? sizeof values - 1 : 2) : NULL;
    if (value != NULL)
        return (mesh_bytes){memcpy(out, (char[]){'\\', names[value - values]}, 2), 2};
    const uint32_t units[] = {c > 0xffff ? 0xd7c0 + (c >> 10) : c, 0xdc00 + (c & 0x3ff)}; /* its UTF-16 code units */
    size_t len = 0;
    for (const uint32_t *u = units; u <= units + (c > 0xffff); u++, len += 6)
        memcpy(out + len, (char[]){'\\', 'u', hex[*u >> 12], hex[*u >> 8 & 15], hex[*u >> 4 & 15], hex[*u & 15]}, 6);
    return (mesh_bytes){out, len};
}

static mesh_bytes quote_invalid(enum quote_style style, uint8_t byte, char *out)
{
    if (style != QUOTE_LOG)
        return style == QUOTE_TERMINAL ? quote_escape(style, 0xfffd, out) : mesh_str("");
    quote_hex(&byte, 1, stpcpy(out, "\\\\x"));
    return (mesh_bytes){out, 5};
}

mesh_bytes quote_next(enum quote_style style, mesh_bytes *text, char escape[QUOTE_ESCAPE_SIZE])
{
    const uint8_t *begin = text->data, *end = begin + text->len, *at = begin;
    uint32_t c = 0;
    size_t len = 0;
    for (;; at += len) {
        while (at < end && *at < 0x7f && !quote_is_escaped(style, *at)) /* plain ASCII needs no decoding */
            at++;
        if (at == end || (len = utf8_read(at, (size_t)(end - at), &c)) == 0 || quote_is_escaped(style, c))
            break;
    }
    const size_t used = at > begin ? (size_t)(at - begin) : len > 0 ? len : 1;
    *text = (mesh_bytes){begin + used, text->len - used};
    if (at > begin)
        return (mesh_bytes){begin, used};
    return len > 0 ? quote_escape(style, c, escape) : quote_invalid(style, *at, escape);
}

size_t quote_json(mesh_bytes text, char *out, size_t size)
{
    char escape[QUOTE_ESCAPE_SIZE], *to = out;
    text.len = text.len < size ? text.len : size; /* input beyond `size` bytes cannot fit */
    *to++ = '"';
    while (text.len > 0) {
        const mesh_bytes piece = quote_next(QUOTE_LOG, &text, escape);
        size_t room = size - (size_t)(to - out) - QUOTE_DOTS - 1;
        if (piece.len > room) {
            while (room > 0 && (piece.data == escape || (((const uint8_t *)piece.data)[room] & 0xC0) == 0x80))
                room--;
            to = stpcpy(mempcpy(to, piece.data, room), "...");
            break;
        }
        to = mempcpy(to, piece.data, piece.len);
    }
    *to++ = '"';
    return (size_t)(to - out);
}

mesh_bytes quote_hex(const uint8_t *id, size_t len, char *digits)
{
    static const char hex[] = "0123456789abcdef";
    for (size_t i = 0; i < len; i++) {
        digits[2 * i] = hex[id[i] >> 4];
        digits[2 * i + 1] = hex[id[i] & 15];
    }
    return (mesh_bytes){digits, 2 * len};
}
