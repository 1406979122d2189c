/* Text utilities for the `mesh` program: quoting, word wrapping and spelling suggestions. */
#include "cli/text/text.h"

#include <assert.h>
#include <limits.h>
#include <locale.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <wchar.h>

#include "base/util/minmax.h"
#include "base/util/quote.h"
#include "base/util/utf8.h"

void *text_check_alloc(void *memory)
{
    if (memory == NULL) {
        fputs("mesh: out of memory\n", stderr);
        abort();
    }
    return memory;
}

bool text_random_hex(char *out, size_t size)
{
    uint8_t bytes[TEXT_RANDOM_MAX_SIZE / 2];
    assert(size > 0 && size <= TEXT_RANDOM_MAX_SIZE);
    if (getrandom(bytes, size / 2, 0) != (ssize_t)(size / 2))
        return false;
    quote_hex(bytes, size / 2, out);
    explicit_bzero(bytes, sizeof bytes);
    out[size - 1] = '\0';
    return true;
}

void text_use_utf8(void)
{
    setlocale(LC_CTYPE, "C.UTF-8"); /* glibc has this locale since 2.35, and Debian had it long before */
}

size_t text_next_char(const char *text, size_t len, int *width)
{
    wchar_t c;
    mbstate_t state = {0};
    size_t n = mbrtowc(&c, text, len, &state);
    if (n == (size_t)-1 || n == (size_t)-2 || n == 0) {
        *width = -1;
        return 1;
    }
    *width = utf8_is_invisible((uint32_t)c) ? -1 : wcwidth(c);
    return n;
}

size_t text_width(const char *text, size_t len)
{
    size_t cells = 0;
    for (size_t i = 0; i < len;) {
        int width;
        i += text_next_char(text + i, len - i, &width);
        cells += width >= 0 ? (size_t)width : 1;
    }
    return cells;
}

size_t text_count_chars(const char *text, size_t len)
{
    size_t count = 0;
    for (size_t i = 0; i < len; i++)
        count += ((unsigned char)text[i] & 0xc0) != 0x80;
    return count;
}

size_t text_escape(const char *bytes, size_t len, char *out)
{
    for (size_t i = 0; i < len; i++)
        quote_hex((const uint8_t *)bytes + i, 1, mempcpy(out + TEXT_ESCAPE_BYTES * i, "\\x", 2));
    return TEXT_ESCAPE_BYTES * len;
}

void text_write(FILE *to, mesh_bytes text)
{
    const char *bytes = text.data;
    char escaped[TEXT_ESCAPE_BYTES * MB_LEN_MAX];
    size_t n;
    int width;
    for (size_t at = 0; at < text.len; at += n) {
        n = text_next_char(bytes + at, text.len - at, &width);
        if (width >= 0)
            fwrite(bytes + at, 1, n, to);
        else
            fwrite(escaped, 1, text_escape(bytes + at, n, escaped), to);
    }
}

const char *text_quote(const char *text, size_t len, char *out, size_t size)
{
    size_t used = 0, n;
    int width;
    out[used++] = '"';
    for (size_t at = 0; at < len; at += n) {
        n = text_next_char(text + at, len - at, &width);
        if (used + TEXT_ESCAPE_BYTES * n + sizeof "...\"" > size) {
            memcpy(out + used, "...", 3);
            used += 3;
            break;
        }
        if (width >= 0 && (text[at] == '"' || text[at] == '\\'))
            out[used++] = '\\';
        if (width >= 0)
            memcpy(out + used, text + at, n);
        used += width >= 0 ? n : text_escape(text + at, n, out + used);
    }
    out[used++] = '"';
    out[used] = '\0';
    return out;
}

/* ---- Suggestions ---- */

enum { SUGGESTION_MAX_BYTES = 40 };

/* Computes the edit distance with transpositions (optimal string alignment), keeping three rows of the matrix. */
static unsigned text_distance(const char *a, size_t len_a, const char *b, size_t len_b)
{
    uint64_t rows[3][SUGGESTION_MAX_BYTES + 1];
    for (size_t j = 0; j <= len_b; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= len_a; i++) {
        uint64_t *row = rows[i % 3], *above = rows[(i - 1) % 3], *before = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= len_b; j++) {
            uint64_t replaced = above[j - 1] + (a[i - 1] != b[j - 1]);
            row[j] = min_u64(replaced, min_u64(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = min_u64(row[j], before[j - 2] + 1);
        }
    }
    return (unsigned)rows[len_a % 3][len_b];
}

void suggestion_init(struct suggestion *suggestion, const char *word)
{
    *suggestion = (struct suggestion){.word = word, .distance = (unsigned)(strlen(word) / 3 + 1)};
}

void suggestion_consider(struct suggestion *suggestion, const char *candidate)
{
    size_t len = strlen(suggestion->word), candidate_len = strlen(candidate);
    if (len > SUGGESTION_MAX_BYTES || candidate_len > SUGGESTION_MAX_BYTES)
        return;
    unsigned d = text_distance(suggestion->word, len, candidate, candidate_len);
    if (d < suggestion->distance || (d == suggestion->distance && suggestion->best == NULL && d < candidate_len)) {
        suggestion->best = candidate;
        suggestion->distance = d;
    }
}

/* ---- Word wrapping ---- */

static size_t text_longest_line(const char *text)
{
    size_t longest = 0;
    for (size_t len; *text != '\0'; text += len + (text[len] != '\0')) {
        len = strcspn(text, "\n");
        longest = len > longest ? len : longest;
    }
    return longest;
}

/* Returns the indent for continuation lines: the start of the second column, if there is one. */
static size_t text_hanging(const char *line, size_t len)
{
    const size_t begin = strspn(line, " ");
    for (size_t i = begin; begin > 0 && i + 2 < len; i++)
        if (line[i] == ' ' && line[i + 1] == ' ')
            return i + strspn(line + i, " ");
    return begin;
}

/* Appends the words of a line at output column *at, wrapping to `indent`. */
static void text_put(const char *line, size_t len, size_t indent, size_t width, size_t *at, FILE *to)
{
    for (size_t i = 0, n; i < len; i += n + strspn(line + i + n, " ")) {
        n = 0;
        while (i + n < len && line[i + n] != ' ')
            n++;
        if (*at > indent && *at + 1 + n > width) {
            fprintf(to, "\n%*s", (int)indent, "");
            *at = indent;
        } else if (*at > indent) {
            fputc(' ', to);
            ++*at;
        }
        fwrite(line + i, 1, n, to);
        *at += n;
    }
}

void text_wrap(const char *text, size_t width, FILE *to)
{
    /* The minimum width of the second column, and its indent if that is not available. */
    enum { TEXT_MIN_COLUMN = 24, TEXT_NARROW_INDENT = 6 };
    size_t column = SIZE_MAX, indent = 0, at = 0;
    if (text_longest_line(text) <= width) {
        fputs(text, to);
        return;
    }
    bool open = false; /* the last output line has no newline yet */
    for (size_t len; *text != '\0'; text += len + (text[len] != '\0')) {
        len = strcspn(text, "\n");
        const size_t begin = strspn(text, " "), second = text_hanging(text, len);
        if (len == 0 || begin != column) {
            size_t first = second > begin ? second : 0; /* width of the first column */
            while (first > 0 && text[first - 1] == ' ')
                first--;
            column = len > 0 && (begin == 0 || second > begin) ? second : SIZE_MAX;
            indent = second < TEXT_NARROW_INDENT || second + TEXT_MIN_COLUMN <= width ? second : TEXT_NARROW_INDENT;
            fprintf(to, "%s%.*s%s", open ? "\n" : "", (int)first, text, first > indent || len == 0 ? "\n" : "");
            fprintf(to, "%*s", (int)(first > indent ? indent : indent - first), "");
            at = indent;
            open = len > 0;
        }
        text_put(text + second, len - second, indent, width, &at, to);
    }
    fputs(open ? "\n" : "", to);
}
