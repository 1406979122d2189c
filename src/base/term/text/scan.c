/* Tokenizer for numbers, quoted text and bit strings in Elixir syntax. */
#include "base/term/text/scan.h"

#include "base/term/local_buf.h"
#include "base/term/text/number.h"
#include "base/util/utf8.h"

void scan_space(struct scan *s)
{
    while (s->at < s->len && strchr(" \t\r\n", s->text[s->at]) && s->text[s->at] != '\0')
        s->at++;
}

bool scan_word(struct scan *s, const char *word)
{
    size_t n = strlen(word);
    if (s->len - s->at < n || memcmp(s->text + s->at, word, n) != 0)
        return false;
    s->at += n;
    return true;
}

/* Appends the next digits to raw, omitting underscores. MESH_EINVAL if there are none. */
static int scan_digits_into(struct scan *s, unsigned base, mesh_buf *raw)
{
    size_t start = raw->len;
    for (;; s->at++) {
        char c = scan_peek(s, 0);
        if (c == '_' && raw->len > start && utf8_hex_value(scan_peek(s, 1)) >= 0)
            continue;
        if (base == 16 ? utf8_hex_value(c) < 0 : !utf8_is_digit(c))
            return raw->len > start ? MESH_OK : MESH_EINVAL;
        int error = mesh_buf_append(raw, &c, 1);
        if (error)
            return error;
    }
}

/* Appends a float's point, fraction and exponent to the integer digits in raw. */
static int scan_fraction(struct scan *s, mesh_buf *raw)
{
    s->at++;
    int error = mesh_buf_append(raw, ".", 1);
    if (!error)
        error = scan_digits_into(s, 10, raw);
    if (error || (scan_peek(s, 0) | 32) != 'e')
        return error;
    s->at++;
    error = mesh_buf_append(raw, "e", 1);
    char sign = scan_peek(s, 0);
    if (!error && (sign == '-' || sign == '+')) {
        s->at++;
        error = mesh_buf_append(raw, &sign, 1);
    }
    return error ? error : scan_digits_into(s, 10, raw);
}

int scan_number(struct scan *s, mesh_buf *out)
{
    LOCAL_BUF(raw);
    size_t start = s->at;
    bool negative = scan_peek(s, 0) == '-';
    s->at += negative;
    unsigned base = scan_word(s, "0x") ? 16 : 10;
    int error = scan_digits_into(s, base, &raw);
    if (error)
        return error;
    if (base == 10 && scan_peek(s, 0) == '.' && utf8_is_digit(scan_peek(s, 1))) {
        double value;
        error = scan_fraction(s, &raw);
        if (error)
            return error;
        if (number_float((const char *)raw.data, raw.len, &value))
            return mesh_put_float(out, negative ? -value : value);
        error = MESH_EINVAL;
    } else {
        error = number_integer(negative, (const char *)raw.data, raw.len, base, out);
    }
    if (error == MESH_EINVAL)
        s->at = start;
    return error;
}

/* Parses the hexadecimal number after \x or \u. In braces it has 1 to 6 digits. Otherwise it has exactly `width`
 * digits, or 1 or 2 digits if width is 0. */
static bool scan_escape_number(struct scan *s, unsigned width, uint32_t *value)
{
    bool braces = scan_word(s, "{");
    unsigned max = braces ? 6 : width ? width : 2;
    unsigned n = 0;
    *value = 0;
    for (; n < max && utf8_hex_value(scan_peek(s, 0)) >= 0; n++, s->at++)
        *value = *value << 4 | (uint32_t)utf8_hex_value(scan_peek(s, 0));
    if (braces)
        return n > 0 && scan_word(s, "}");
    return width ? n == width : n > 0;
}

/* Parses an escape sequence after its backslash. */
static int scan_escape(struct scan *s, bool characters, mesh_buf *raw)
{
    static const char letters[] = "abtnvfreds0\"'\\#", values[] = "\a\b\t\n\v\f\r\033\177 \0\"'\\#";
    uint8_t bytes[4];
    uint32_t c;
    char letter = scan_peek(s, 0);
    const char *known = letter ? strchr(letters, letter) : NULL;
    bool is_byte = letter == 'x' && scan_peek(s, 1) != '{' && !characters;
    s->at++;
    if (known)
        c = (uint8_t)values[known - letters];
    else if ((letter != 'x' && letter != 'u') || !scan_escape_number(s, letter == 'u' ? 4 : 0, &c))
        return MESH_EINVAL;
    if (is_byte) {
        bytes[0] = (uint8_t)c;
        return mesh_buf_append(raw, bytes, 1);
    }
    size_t n = utf8_write(c, bytes);
    return n ? mesh_buf_append(raw, bytes, n) : MESH_EINVAL;
}

static int scan_character_into(struct scan *s, bool characters, mesh_buf *raw)
{
    const char *text = s->text + s->at;
    uint32_t c;
    if (scan_word(s, "\\"))
        return scan_escape(s, characters, raw);
    size_t n = utf8_read((const uint8_t *)text, s->len - s->at, &c);
    s->at += n;
    return n ? mesh_buf_append(raw, text, n) : MESH_EINVAL;
}

int scan_quoted(struct scan *s, bool characters, mesh_buf *raw)
{
    char quote = s->text[s->at++];
    while (s->at < s->len && s->text[s->at] != quote) {
        const bool code = scan_peek(s, 0) == '#' && scan_peek(s, 1) == '{';
        int error = code ? MESH_EINVAL : scan_character_into(s, characters, raw);
        if (error)
            return error;
    }
    if (s->at >= s->len)
        return MESH_EINVAL;
    s->at++;
    return MESH_OK;
}

int scan_characters(struct scan *s, mesh_buf *out)
{
    size_t count;
    LOCAL_BUF(raw);
    int error = scan_quoted(s, true, &raw);
    if (error)
        return error;
    if (!utf8_count(raw.data, raw.len, &count))
        return MESH_EINVAL;
    error = mesh_put_list(out, (uint32_t)count);
    for (size_t i = 0; i < raw.len && !error;) {
        uint32_t c = 0;
        i += utf8_read(raw.data + i, raw.len - i, &c);
        error = mesh_put_uint(out, c);
    }
    return error ? error : mesh_put_empty(out);
}

int scan_character(struct scan *s, mesh_buf *out)
{
    uint32_t c = 0;
    LOCAL_BUF(raw);
    s->at++;
    int error = scan_character_into(s, true, &raw);
    if (!error && utf8_read(raw.data, raw.len, &c) > 0)
        error = mesh_put_uint(out, c);
    return error;
}

static int scan_small_number(struct scan *s, unsigned max, unsigned *out)
{
    unsigned value = 0;
    size_t start = s->at;
    for (; utf8_is_digit(scan_peek(s, 0)) && value <= max; s->at++)
        value = value * 10 + (unsigned)(scan_peek(s, 0) - '0');
    if (s->at == start || value > max)
        return MESH_EINVAL;
    *out = value;
    return MESH_OK;
}

/* Parses one element between << and >>. For a partial byte, which must come last, it sets *last_bits to its size. */
static int scan_bits_element(struct scan *s, mesh_buf *raw, unsigned *last_bits)
{
    unsigned value = 0;
    if (scan_peek(s, 0) == '"')
        return scan_quoted(s, false, raw);
    int error = scan_small_number(s, 255, &value);
    if (!error && scan_word(s, "::")) {
        const bool named = scan_word(s, "size(");
        error = scan_small_number(s, 8, last_bits);
        if (!error && (*last_bits == 0 || value >> *last_bits || (named && !scan_word(s, ")"))))
            error = MESH_EINVAL;
    }
    uint8_t byte = (uint8_t)(value << (8 - *last_bits));
    return error ? error : mesh_buf_append(raw, &byte, 1);
}

int scan_bits(struct scan *s, mesh_buf *out)
{
    LOCAL_BUF(raw);
    unsigned last_bits = 8;
    scan_space(s);
    if (scan_word(s, ">>"))
        return mesh_put_binary(out, mesh_buf_bytes(&raw));
    do {
        scan_space(s);
        if (last_bits != 8)
            return MESH_EINVAL;
        int error = scan_bits_element(s, &raw, &last_bits);
        if (error)
            return error;
        scan_space(s);
    } while (scan_word(s, ","));
    if (!scan_word(s, ">>"))
        return MESH_EINVAL;
    return last_bits == 8 ? mesh_put_binary(out, mesh_buf_bytes(&raw))
                          : mesh_put_bits(out, mesh_buf_bytes(&raw), last_bits);
}
