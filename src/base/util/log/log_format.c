/* Formats a log message as one line of printable text or JSON, in a fixed buffer. Overlong text is truncated, never
 * within an escape sequence, and ends in "...". */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/util/log/log.h"
#include "base/util/quote.h"
#include "base/util/utf8.h"

#define LOG_LINE_ELLIPSIS "..."
#define LOG_LINE_PLAIN "\033[0m"
#define END_MAX_BYTES (sizeof LOG_LINE_ELLIPSIS - 1 + sizeof LOG_LINE_PLAIN - 1 + 1) /* includes the newline */

enum { LOG_TIME_SIZE = 40 };

static const char *log_format_time(uint64_t wall_ms, char text[LOG_TIME_SIZE])
{
    const time_t seconds = (time_t)(wall_ms / 1000 % 253402300800U); /* wraps after the year 9999 */
    struct tm tm;
    const size_t len = strftime(text, LOG_TIME_SIZE, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
    snprintf(text + len, LOG_TIME_SIZE - len, ".%03uZ", (unsigned)(wall_ms % 1000));
    return text;
}

struct log_line_writer {
    char *text;
    size_t len, capacity; /* capacity leaves END_MAX_BYTES free for the end of the line */
    bool truncated;
};

/* Appends all n bytes or none. After the first failure, nothing more is appended. */
static void log_line_put(struct log_line_writer *l, const char *bytes, size_t n)
{
    if (l->truncated || n > l->capacity - l->len) {
        l->truncated = true;
        return;
    }
    memcpy(l->text + l->len, bytes, n);
    l->len += n;
}

static void log_line_put_string(struct log_line_writer *l, const char *text)
{
    log_line_put(l, text, strlen(text));
}

/* Appends as many whole characters as fit. */
static void log_line_put_text(struct log_line_writer *l, mesh_bytes text)
{
    const char *bytes = text.data;
    size_t n = text.len < l->capacity - l->len ? text.len : l->capacity - l->len;
    while (n > 0 && n < text.len && (bytes[n] & 0xC0) == 0x80)
        n--;
    log_line_put(l, bytes, n);
    l->truncated |= n < text.len;
}

static void log_line_put_escaped(struct log_line_writer *l, uint8_t c)
{
    static const char letters[256] = {['"'] = '"', ['\\'] = '\\', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    char escape[4] = {'\\', letters[c] != 0 ? letters[c] : 'x'};
    if (letters[c] != 0)
        log_line_put(l, escape, 2);
    else if (c >= 0x20 && c < 0x7f)
        log_line_put(l, (const char *)&c, 1);
    else
        log_line_put(l, escape, 2 + quote_hex(&c, 1, escape + 2).len);
}

/* Whether a non-ASCII character is safe to print: not a control, invisible, bidirectional or private-use character. */
static bool log_line_is_printable(uint32_t c)
{
    return c > 0xA0 && !utf8_is_invisible(c) && (c < 0xE000 || c > 0xF8FF) && c < 0xE0000;
}

/* Appends bytes in quotes. Invalid UTF-8 is escaped byte by byte. */
static void log_line_put_quoted(struct log_line_writer *l, mesh_bytes bytes)
{
    const uint8_t *text = bytes.data;
    log_line_put(l, "\"", 1);
    for (size_t i = 0; i < bytes.len && !l->truncated;) {
        uint32_t c;
        const size_t n = utf8_read(text + i, bytes.len - i, &c);
        if (n > 1 && log_line_is_printable(c)) {
            log_line_put(l, (const char *)text + i, n);
            i += n;
        } else {
            log_line_put_escaped(l, text[i++]);
        }
    }
    log_line_put(l, "\"", 1);
}

static bool log_line_is_bare(mesh_bytes name)
{
    static const char bare[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-@:/+";
    for (size_t i = 0; i < name.len; i++) {
        if (memchr(bare, ((const char *)name.data)[i], sizeof bare - 1) == NULL)
            return false;
    }
    return name.len > 0;
}

static void log_line_put_field(struct log_line_writer *l, const mesh_log_field *field)
{
    char number[24];
    log_line_put(l, " ", 1);
    log_line_put_string(l, field->key);
    log_line_put(l, "=", 1);
    if (field->kind == MESH_LOG_NUMBER)
        log_line_put(l, number, (size_t)snprintf(number, sizeof number, "%" PRId64, field->number));
    else if (field->kind == MESH_LOG_NAME && log_line_is_bare(field->bytes))
        log_line_put_text(l, field->bytes);
    else
        log_line_put_quoted(l, field->bytes);
}

static const struct {
    const char *name, *json_name, *colour;
} log_line_levels[] = {
    [MESH_LOG_ERROR] = {"ERROR", "error", "\033[1;31m"},
    [MESH_LOG_WARN] = {"WARN", "warn", "\033[33m"},
    [MESH_LOG_INFO] = {"INFO", "info", "\033[32m"},
    [MESH_LOG_DEBUG] = {"DEBUG", "debug", "\033[2m"},
};

static const char log_unused_mark[] = ""; /* log_unused_if marks a field by pointing its bytes here */

mesh_log_field log_unused_if(bool is_unused, mesh_log_field field)
{
    if (is_unused)
        field.bytes = (mesh_bytes){log_unused_mark, 0};
    return field;
}

size_t log_line(const mesh_log_event *event, bool colour, char *line, size_t size)
{
    struct log_line_writer l = {.capacity = size - END_MAX_BYTES};
    char stamp[LOG_TIME_SIZE];
    l.text = line;
    log_line_put_string(&l, log_format_time(event->wall_ms, stamp));
    log_line_put(&l, " ", 1);
    if (colour)
        log_line_put_string(&l, log_line_levels[event->level].colour);
    log_line_put_string(&l, log_line_levels[event->level].name);
    if (colour)
        log_line_put_string(&l, LOG_LINE_PLAIN);
    log_line_put(&l, " ", 1);
    log_line_put_text(&l, mesh_str(event->message));
    for (size_t i = 0; i < event->count && !l.truncated; i++)
        if (event->fields[i].bytes.data != log_unused_mark)
            log_line_put_field(&l, &event->fields[i]);
    const char *end = l.truncated ? LOG_LINE_ELLIPSIS "\n" : "\n";
    l.truncated = false;
    l.capacity = size;
    log_line_put_string(&l, end);
    return l.len;
}

/* ---- JSON: each string is truncated to leave room for the later fields, so a line is always a valid object ---- */

enum {
    LOG_JSON_KEY_BYTES = 48,
    LOG_JSON_FIELD_BYTES = LOG_JSON_KEY_BYTES + 2 + 40, /* the room kept per field; fits a number or a trace id */
    LOG_JSON_FIELDS_MAX = 2 + MESH_LOG_FIELDS_MAX,
};

/* Writes `,"key":value` and returns its length. size is at least LOG_JSON_FIELD_BYTES. */
static size_t log_json_put_field(const mesh_log_field *field, char *out, size_t size)
{
    size_t len = 0;
    out[len++] = ',';
    len += quote_json(mesh_str(field->key), out + len, LOG_JSON_KEY_BYTES);
    out[len++] = ':';
    if (field->kind == MESH_LOG_NUMBER)
        return len + (size_t)snprintf(out + len, size - len, "%" PRId64, field->number);
    return len + quote_json(field->bytes, out + len, size - len);
}

/* Returns the room left in a JSON line of len bytes, after reserving `fields` more fields and the line's end. */
static size_t log_json_space_left(size_t len, size_t fields)
{
    return LOG_JSON_MAX_BYTES - len - fields * LOG_JSON_FIELD_BYTES - 2;
}

size_t log_json_line(const mesh_log_event *event, char line[LOG_JSON_MAX_BYTES])
{
    const size_t count = event->count < LOG_JSON_FIELDS_MAX ? event->count : LOG_JSON_FIELDS_MAX;
    char stamp[LOG_TIME_SIZE];
    size_t len = (size_t)snprintf(line, LOG_JSON_MAX_BYTES,
                                  "{\"time\":\"%s\",\"level\":\"%s\",\"msg\":", log_format_time(event->wall_ms, stamp),
                                  log_line_levels[event->level].json_name);
    len += quote_json(mesh_str(event->message), line + len, log_json_space_left(len, count));
    for (size_t i = 0; i < count; i++)
        len += log_json_put_field(&event->fields[i], line + len, log_json_space_left(len, count - i - 1));
    line[len++] = '}';
    line[len++] = '\n';
    return len;
}
