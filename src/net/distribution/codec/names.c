/* Validation of Erlang node names, and their conversion between UTF-8 and Latin-1. */
#include "net/distribution/codec/names.h"

#include <string.h>

#include "base/util/utf8.h"

static bool distribution_names_is_control(uint32_t c)
{
    return c < 0x20 || (c >= 0x7F && c < 0xA0);
}

static bool distribution_names_is_invisible(uint32_t c)
{
    return distribution_names_is_control(c) || c == ' ' || c == 0xA0 || c == 0x2028 || c == 0x2029;
}

/* Counts the @ signs. Returns -1 if the name is too long, is not UTF-8, or has a forbidden character. */
static int distribution_names_count_at(mesh_bytes name, bool (*is_forbidden)(uint32_t c))
{
    const uint8_t *text = name.data;
    int at = 0;
    if (name.len > NAME_MAX_BYTES)
        return -1;
    for (size_t i = 0, n; i < name.len; i += n) {
        uint32_t c = 0;
        const bool is_visible_ascii = text[i] > ' ' && text[i] < 0x7F; /* never forbidden */
        n = is_visible_ascii ? 1 : utf8_read(text + i, name.len - i, &c);
        if (!is_visible_ascii && (n == 0 || is_forbidden(c)))
            return -1;
        at += text[i] == '@';
    }
    return at;
}

bool names_valid_node(mesh_bytes name)
{
    const char *text = name.data;
    return name.len >= 3 && distribution_names_count_at(name, distribution_names_is_control) == 1 && text[0] != '@' &&
           text[name.len - 1] != '@';
}

bool names_valid_discovered(mesh_bytes name)
{
    return names_valid_node(name) && distribution_names_count_at(name, distribution_names_is_invisible) == 1;
}

bool names_valid_alive(mesh_bytes name)
{
    return name.len >= 1 && distribution_names_count_at(name, distribution_names_is_control) == 0;
}

mesh_bytes names_from_latin1(mesh_bytes name, char out[NAME_MAX_BYTES])
{
    const uint8_t *text = name.data;
    size_t len = 0;
    for (size_t i = 0; i < name.len; i++) {
        uint8_t character[4];
        const size_t n = utf8_write(text[i], character);
        if (n > NAME_MAX_BYTES - len)
            return (mesh_bytes){NULL, 0};
        memcpy(out + len, character, n);
        len += n;
    }
    return (mesh_bytes){out, len};
}

mesh_bytes names_to_latin1(mesh_bytes name, char out[NAME_MAX_BYTES])
{
    size_t len = 0;
    for (size_t i = 0, n; i < name.len; i += n) {
        uint32_t character = 0;
        n = utf8_read((const uint8_t *)name.data + i, name.len - i, &character);
        if (n == 0 || character > 0xFF || len == NAME_MAX_BYTES)
            return name;
        out[len++] = (char)character;
    }
    return (mesh_bytes){out, len};
}

mesh_bytes names_host(mesh_bytes full)
{
    const char *text = full.data;
    size_t at = 0;
    while (at < full.len && text[at] != '@')
        at++;
    return at < full.len ? (mesh_bytes){text + at + 1, full.len - at - 1} : (mesh_bytes){text, 0};
}

const char *names_host_text(const char *name)
{
    return strchr(name, '@') + 1;
}
