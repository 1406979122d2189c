/* Table formatter. Each cell stores its original text, for JSON, and an escaped copy with its display width. */
#include "cli/text/columns.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/print.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "cli/text/text.h"

struct columns_cell {
    char *text; /* original, NUL-terminated */
    size_t len;
    char *escaped; /* escaped for a terminal */
    size_t width;
    bool number;
    bool none;
    bool highlight;
    char *json; /* overrides `text` in JSON; may be NULL */
};

struct columns {
    const char **headings;
    size_t columns;
    struct columns_cell *cells;
    size_t count, capacity;
};

struct columns *columns_create(const char *const *headings, size_t count)
{
    assert(count > 0);
    struct columns *t = must_calloc(1, sizeof *t);
    t->headings = must_malloc(count * sizeof *headings);
    memcpy(t->headings, headings, count * sizeof *headings);
    t->columns = count;
    return t;
}

void columns_destroy(struct columns *t)
{
    if (t == NULL)
        return;
    for (size_t i = 0; i < t->count; i++) {
        free(t->cells[i].text);
        free(t->cells[i].escaped);
        free(t->cells[i].json);
    }
    free(t->cells);
    free(t->headings);
    free(t);
}

/* ---- Cells ---- */

/* Computes the cell's escaped text and display width. */
static void columns_escape(struct columns_cell *cell)
{
    size_t used = 0, n;
    int width;
    cell->escaped = must_malloc(TEXT_ESCAPE_BYTES * cell->len + 1);
    for (size_t at = 0; at < cell->len; at += n) {
        n = text_next_char(cell->text + at, cell->len - at, &width);
        if (width < 0) {
            used += text_escape(cell->text + at, n, cell->escaped + used);
            cell->width += TEXT_ESCAPE_BYTES * n;
            continue;
        }
        memcpy(cell->escaped + used, cell->text + at, n);
        used += n;
        cell->width += (size_t)width;
    }
    cell->escaped[used] = '\0';
}

static struct columns_cell *columns_add(struct columns *t, mesh_bytes text, bool number)
{
    if (t->count == t->capacity)
        ARRAY_MUST_GROW(t->cells, t->capacity, 64);
    struct columns_cell *cell = &t->cells[t->count++];
    *cell = (struct columns_cell){.text = must_copy(text.data, text.len), .len = text.len, .number = number};
    columns_escape(cell);
    return cell;
}

void columns_text(struct columns *t, mesh_bytes text)
{
    columns_add(t, text, false);
}

void columns_number(struct columns *t, int64_t number)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%" PRId64, number);
    columns_add(t, mesh_str(digits), true);
}

void columns_tenths(struct columns *t, int64_t tenths)
{
    char digits[32];
    int64_t rest = tenths < 0 ? -(tenths % 10) : tenths % 10;
    snprintf(digits, sizeof digits, "%s%" PRId64 ".%" PRId64, tenths < 0 && tenths > -10 ? "-" : "", tenths / 10, rest);
    columns_add(t, mesh_str(digits), true);
}

void columns_none(struct columns *t)
{
    columns_add(t, mesh_str("-"), false)->none = true;
}

void columns_text_or_none(struct columns *t, bool is_known, mesh_bytes text)
{
    if (is_known)
        columns_text(t, text);
    else
        columns_none(t);
}

void columns_texts(struct columns *t, const mesh_bytes *texts, size_t count)
{
    char *text = NULL, *json = NULL;
    size_t text_len = 0, json_len = 0;
    FILE *words = text_check_alloc(open_memstream(&text, &text_len));
    FILE *array = text_check_alloc(open_memstream(&json, &json_len));
    fputc('[', array);
    for (size_t i = 0; i < count; i++) {
        fputs(i > 0 ? ", " : "", array);
        JSON_PRINT_PART(array, "~b", texts[i]);
        fputs(i > 0 ? " " : "", words);
        fwrite(texts[i].data, 1, texts[i].len, words);
    }
    fputc(']', array);
    fclose(words);
    fclose(array);
    columns_add(t, (mesh_bytes){text_check_alloc(text), text_len}, false)->json = text_check_alloc(json);
    free(text);
}

void columns_json(struct columns *t, const char *json)
{
    assert(t->count > 0);
    free(t->cells[t->count - 1].json);
    t->cells[t->count - 1].json = must_strdup(json);
}

void columns_highlight(struct columns *t)
{
    assert(t->count > 0);
    t->cells[t->count - 1].highlight = true;
}

/* ---- Text output ---- */

enum { COLUMNS_MIN_TEXT_WIDTH = 12 }; /* text columns are not truncated below this width */

static size_t columns_width_of(const struct columns *t, size_t column)
{
    size_t width = strlen(t->headings[column]);
    for (size_t i = column; i < t->count - t->count % t->columns; i += t->columns)
        width = t->cells[i].width > width ? t->cells[i].width : width;
    return width;
}

static void columns_pad(FILE *to, size_t max_width)
{
    fprintf(to, "%*s", (int)max_width, "");
}

static bool columns_is_numeric(const struct columns *t, size_t column)
{
    bool number = false;
    for (size_t i = column; i < t->count - t->count % t->columns && !number; i += t->columns)
        number = t->cells[i].number;
    return number;
}

static void columns_print_headings(const struct columns *t, FILE *to, const size_t *widths, bool colour)
{
    if (colour)
        fputs("\033[1m", to);
    for (size_t i = 0; i < t->columns; i++) {
        bool right = columns_is_numeric(t, i), last = i + 1 == t->columns;
        size_t gap = widths[i] - strlen(t->headings[i]);
        if (right)
            columns_pad(to, gap);
        for (const char *c = t->headings[i]; *c; c++)
            fputc(*c == '_' ? ' ' : toupper((unsigned char)*c), to);
        if (!last)
            columns_pad(to, 2 + (right ? 0 : gap));
    }
    fputs(colour ? "\033[0m\n" : "\n", to);
}

/* Shrinks text columns until a row fits in `max_width` or all are at their minimum. */
static void columns_narrow(const struct columns *t, size_t *widths, size_t max_width)
{
    size_t whole = 2 * (t->columns - 1), *min = must_calloc(t->columns, sizeof *min);
    for (size_t i = 0; i < t->columns; i++) {
        size_t heading = strlen(t->headings[i]),
               kept = heading > COLUMNS_MIN_TEXT_WIDTH ? heading : COLUMNS_MIN_TEXT_WIDTH;
        min[i] = widths[i] < kept || columns_is_numeric(t, i) ? widths[i] : kept;
        whole += widths[i];
    }
    for (size_t widest = 0; whole > max_width && widest < t->columns; whole--) {
        widest = t->columns;
        for (size_t i = 0; i < t->columns; i++)
            if (widths[i] > min[i] && (widest == t->columns || widths[i] > widths[widest]))
                widest = i;
        if (widest < t->columns)
            widths[widest]--;
    }
    free(min);
}

/* Prints as many whole characters as fit, followed by an ellipsis. */
static void columns_print_truncated(const struct columns_cell *cell, FILE *to, size_t max_width)
{
    size_t used = 0, len = strlen(cell->escaped), n;
    int width;
    for (size_t at = 0; at < len; at += n) {
        n = text_next_char(cell->escaped + at, len - at, &width);
        if (used + (size_t)width + 1 > max_width)
            break;
        fwrite(cell->escaped + at, 1, n, to);
        used += (size_t)width;
    }
    fputs("\342\200\246", to);
    columns_pad(to, max_width - used - 1);
}

static void columns_print_cell(const struct columns_cell *cell, FILE *to, size_t max_width, bool colour)
{
    if (colour && cell->highlight)
        fputs("\033[31m", to);
    if (cell->width > max_width)
        columns_print_truncated(cell, to, max_width);
    else
        fputs(cell->escaped, to);
    if (colour && cell->highlight)
        fputs("\033[0m", to);
}

void columns_print_within(const struct columns *t, FILE *to, bool colour, size_t max_width)
{
    assert(t->columns > 0);
    size_t *widths = must_calloc(t->columns, sizeof *widths);
    bool *is_numeric = must_calloc(t->columns, sizeof *is_numeric);
    for (size_t i = 0; i < t->columns; i++) {
        widths[i] = columns_width_of(t, i);
        is_numeric[i] = columns_is_numeric(t, i);
    }
    columns_narrow(t, widths, max_width);
    columns_print_headings(t, to, widths, colour);
    for (size_t i = 0; i < t->count - t->count % t->columns; i++) {
        const struct columns_cell *cell = &t->cells[i];
        const size_t width = widths[i % t->columns];
        bool last = (i + 1) % t->columns == 0;
        bool right = cell->number || (cell->none && is_numeric[i % t->columns]);
        size_t gap = cell->width < width ? width - cell->width : 0;
        if (right)
            columns_pad(to, gap);
        columns_print_cell(cell, to, width, colour);
        if (last)
            fputc('\n', to);
        else
            columns_pad(to, 2 + (right ? 0 : gap));
    }
    free(is_numeric);
    free(widths);
}

void columns_print(const struct columns *t, FILE *to, bool colour)
{
    columns_print_within(t, to, colour, SIZE_MAX);
}

/* ---- JSON output ---- */

void columns_print_json(const struct columns *t, FILE *to)
{
    fputc('[', to);
    for (size_t i = 0; i < t->count - t->count % t->columns; i++) {
        const struct columns_cell *cell = &t->cells[i];
        size_t column = i % t->columns;
        fputs(column > 0 ? ", " : i > 0 ? "},\n {" : "{", to);
        JSON_PRINT_PART(to, "~s", t->headings[column]);
        fputs(": ", to);
        if (cell->none)
            fputs("null", to);
        else if (cell->json != NULL)
            fputs(cell->json, to);
        else if (cell->number)
            fputs(cell->text, to);
        else
            JSON_PRINT_PART(to, "~b", ((mesh_bytes){cell->text, cell->len}));
    }
    fputs(t->count >= t->columns ? "}]\n" : "]\n", to);
}

/* ---- Splitting wide tables ---- */

/* Counts the columns from `first` on that fit next to column 0. The first counts even if it is too wide. */
static size_t columns_fitting(const struct columns *t, size_t first, size_t max_width)
{
    size_t count = 0, width = columns_width_of(t, 0);
    while (first + count < t->columns && ((width += 2 + columns_width_of(t, first + count)) <= max_width || count == 0))
        count++;
    return count;
}

/* Prints column 0 and `count` columns from `first` on. The temporary table borrows the cells. */
static void columns_print_part(const struct columns *t, size_t first, size_t count, FILE *to, bool colour)
{
    const size_t rows = t->count / t->columns;
    const char **headings = must_calloc(count + 1, sizeof *headings);
    struct columns part = {.headings = headings, .columns = count + 1};
    part.cells = must_calloc(rows * part.columns + 1, sizeof *part.cells);
    headings[0] = t->headings[0];
    memcpy(headings + 1, t->headings + first, count * sizeof *headings);
    for (size_t row = 0; row < rows; row++) {
        const struct columns_cell *cells = t->cells + row * t->columns;
        part.cells[part.count++] = cells[0];
        for (size_t i = 0; i < count; i++)
            part.cells[part.count++] = cells[first + i];
    }
    columns_print(&part, to, colour);
    free(part.cells);
    free(headings);
}

void columns_print_parts(const struct columns *t, FILE *to, bool colour, size_t max_width)
{
    size_t first = 1;
    do {
        const size_t count = columns_fitting(t, first, max_width);
        if (first > 1)
            fputc('\n', to);
        columns_print_part(t, first, count, to, colour);
        first += count;
    } while (first < t->columns);
}
