/* Strict UTF-8 decoding and encoding: see utf8.h. */
#include "base/util/utf8.h"

#include <assert.h>
#include <string.h>

#include "base/util/bytes.h"
#include "base/util/load.h"

/* Decodes a character whose first byte is not ASCII. The subtractions remove the UTF-8 marker bits of each byte. */
static ON_PATH size_t utf8_read_long(const uint8_t *text, size_t len, uint32_t *c)
{
    if (len < 2 || (text[1] & 0xC0) != 0x80)
        return 0;
    *c = (text[0] - 0xC0u) << 6 | (text[1] - 0x80u);
    if (text[0] < 0xE0)
        return text[0] >= 0xC2 ? 2 : 0;
    if (len < 3 || (text[2] & 0xC0) != 0x80)
        return 0;
    *c = (*c - 0x800) << 6 | (text[2] - 0x80u);
    if (text[0] < 0xF0)
        return *c >= 0x800 && (*c < 0xD800 || *c > 0xDFFF) ? 3 : 0;
    if (len < 4 || (text[3] & 0xC0) != 0x80)
        return 0;
    *c = (*c - 0x10000) << 6 | (text[3] - 0x80u);
    return *c >= 0x10000 && *c <= 0x10FFFF ? 4 : 0;
}

size_t utf8_read(const uint8_t *text, size_t len, uint32_t *character)
{
    if (len == 0)
        return 0;
    uint32_t c = text[0];
    const size_t n = c < 0x80 ? 1 : utf8_read_long(text, len, &c);
    if (n > 0)
        *character = c;
    return n;
}

size_t utf8_write(uint32_t c, uint8_t out[4])
{
    if (c < 0x80) {
        out[0] = (uint8_t)c;
        return 1;
    }
    if (c > 0x10FFFF || (c >= 0xD800 && c <= 0xDFFF))
        return 0;
    size_t n = c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = n - 1; i > 0; i--, c >>= 6)
        out[i] = (uint8_t)(0x80 | (c & 0x3F));
    out[0] = (uint8_t)((0xF00u >> n) | c);
    return n;
}

/* Skips characters of two and three bytes, of which most text beyond ASCII consists, without decoding them. It stops
 * within the last three bytes. Lowers *count by the bytes that begin no character. */
static ON_PATH size_t utf8_skip_usual(const uint8_t *text, size_t at, size_t len, size_t *count)
{
    while (at + 4 <= len) {
        const uint32_t word = load_le32(text + at), top = word & 0x200F;
        if ((word & 0xC0C0F0) == 0x8080E0 && top != 0 && top != 0x200D) { /* neither overlong nor a surrogate */
            at += 3;
            *count -= 2;
        } else if ((word & 0xC0E0) == 0x80C0 && (word & 0x1E) != 0) {
            at += 2;
            *count -= 1;
        } else {
            break;
        }
    }
    return at;
}

bool utf8_count(const uint8_t *text, size_t len, size_t *characters)
{
    const uint64_t high_bits = UINT64_C(0x8080808080808080);
    size_t count = len;
    uint32_t c;
    for (size_t i = 0, n; i < len; i += n) {
        if (text[i] < 0x80) {
            const uint64_t high = (len - i >= 8 ? load_le64(text + i) : load_le_part(text + i, len - i)) & high_bits;
            n = high == 0 ? 8 : (size_t)__builtin_ctzll(high) / 8;
        } else if ((n = utf8_skip_usual(text, i, len, &count) - i) > 0) {
            continue;
        } else if ((n = utf8_read_long(text + i, len - i, &c)) > 0) {
            count -= n - 1;
        } else {
            return false;
        }
    }
    *characters = count;
    return true;
}

bool utf8_is_invisible(uint32_t character)
{
    static const uint32_t ranges[][2] = {{0xAD, 0xAD},      {0x34F, 0x34F},     {0x61C, 0x61C},     {0x115F, 0x1160},
                                         {0x17B4, 0x17B5},  {0x180B, 0x180F},   {0x200B, 0x200F},   {0x2028, 0x202E},
                                         {0x2060, 0x206F},  {0x3164, 0x3164},   {0xFEFF, 0xFEFF},   {0xFFA0, 0xFFA0},
                                         {0xFFF0, 0xFFFB},  {0x13430, 0x1343F}, {0x1BCA0, 0x1BCA3}, {0x1D173, 0x1D17A},
                                         {0xE0000, 0xE0FFF}};
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges && character >= ranges[i][0]; i++)
        if (character <= ranges[i][1])
            return true;
    return false;
}

mesh_bytes utf8_mark_truncation(char *text, size_t size)
{
    enum { CHARACTER_MAX = 4 };
    static const char mark[] = "… (truncated)";
    assert(size >= 2 * sizeof mark);
    if (strlen(text) + CHARACTER_MAX >= size) {
        size_t kept = size - sizeof mark;
        while (kept > 0 && ((uint8_t)text[kept] & 0xC0) == 0x80)
            kept--;
        memcpy(text + kept, mark, sizeof mark);
    }
    return (mesh_bytes){text, strlen(text)};
}

bool utf8_parse_digits(const char *text, size_t len, uint64_t *out)
{
    uint64_t number = 0;
    for (size_t i = 0; i < len; i++) {
        const unsigned digit = (unsigned)text[i] - '0';
        if (digit > 9 || number > (UINT64_MAX - digit) / 10)
            return false;
        number = 10 * number + digit;
    }
    *out = number;
    return len > 0;
}

bool utf8_parse_port(const char *text, size_t len, uint16_t *port)
{
    uint64_t number;
    if (len > 5 || !utf8_parse_digits(text, len, &number) || number > UINT16_MAX)
        return false;
    *port = (uint16_t)number;
    return true;
}

mesh_bytes utf8_skip_mark(mesh_bytes bytes)
{
    return bytes_have_prefix(bytes, "\xEF\xBB\xBF") ? (mesh_bytes){(const char *)bytes.data + 3, bytes.len - 3} : bytes;
}

size_t utf8_span_text(mesh_bytes bytes, size_t *line)
{
    const uint8_t *text = bytes.data;
    size_t at = 0;
    uint32_t c;
    for (size_t n; at < bytes.len && (n = utf8_read(text + at, bytes.len - at, &c)) > 0 && c != 0; at += n)
        *line += c == '\n';
    return at;
}

bool utf8_take_text(mesh_bytes *contents, size_t *line)
{
    size_t reached = 1;
    *contents = utf8_skip_mark(*contents);
    const bool is_text = utf8_span_text(*contents, &reached) == contents->len;
    if (!is_text && line != NULL)
        *line = reached;
    return is_text;
}
