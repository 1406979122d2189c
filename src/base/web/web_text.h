/* Splitting and comparing the texts of protocols, whatever the locale. The texts may be any bytes. Pure functions. */
#ifndef BASE_WEB_WEB_TEXT_H
#define BASE_WEB_WEB_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/utf8.h"

/* Returns the text before the first separator, or all of it, and leaves in *rest what follows that separator.
 * rest->data must not be NULL. */
static inline mesh_bytes web_text_until(mesh_bytes *rest, const char *separators)
{
    const char *text = rest->data;
    size_t len = 0;
    while (len < rest->len && (text[len] == '\0' || strchr(separators, text[len]) == NULL))
        len++;
    const size_t used = len + (len < rest->len);
    *rest = (mesh_bytes){text + used, rest->len - used};
    return (mesh_bytes){text, len};
}

/* Removes spaces and tabs from both ends. */
static inline mesh_bytes web_text_trim(mesh_bytes text)
{
    const char *at = text.data, *end = at + text.len;
    while (at < end && (*at == ' ' || *at == '\t'))
        at++;
    while (at < end && (end[-1] == ' ' || end[-1] == '\t'))
        end--;
    return (mesh_bytes){at, (size_t)(end - at)};
}

static inline uint8_t web_text_lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
}

/* Compares without regard to the case of ASCII letters. */
static inline bool web_token_equal(mesh_bytes a, mesh_bytes b)
{
    for (size_t i = 0; i < a.len && a.len == b.len; i++)
        if (web_text_lower(((const uint8_t *)a.data)[i]) != web_text_lower(((const uint8_t *)b.data)[i]))
            return false;
    return a.len == b.len;
}

/* Returns the byte that a "%XX" at the start of text encodes, or -1. */
static inline int web_text_unescape(const char *text, size_t len)
{
    const bool is_escape = len >= 3 && text[0] == '%' && utf8_hex_value(text[1]) >= 0 && utf8_hex_value(text[2]) >= 0;
    return is_escape ? utf8_hex_value(text[1]) * 16 + utf8_hex_value(text[2]) : -1;
}

#endif
