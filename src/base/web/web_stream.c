/* Splitting of a response's body: see web_stream.h.
 *
 * Events follow "Interpreting an event stream" of the HTML standard, except at the end of the body. A line that lies
 * within one input is not copied, and the buffers of an event are freed by the next call. */
#include "base/web/web_stream.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"

#define WEB_STREAM_BOM "\xEF\xBB\xBF"
#define WEB_STREAM_REPLACEMENT "\xEF\xBF\xBD"

enum { WEB_STREAM_ID_MAX = 4096 };   /* the limit on an event's id, which every later event repeats */
enum { WEB_STREAM_LINE_SLACK = 16 }; /* room beyond max_bytes for a line's byte order mark, field name and CR */

struct web_stream {
    enum web_framing framing;
    size_t max_bytes;
    bool is_past_first_line;
    bool is_after_cr;       /* the last line ended in CR, so an LF that follows belongs to it */
    bool has_line;          /* `line` is complete and has been used, so the next call clears it */
    bool has_event;         /* `data` and `name` have been returned, so the next call clears them */
    mesh_buf line;          /* the part of the current line that came with earlier inputs */
    mesh_buf data;          /* the current event's data fields, each followed by an LF */
    mesh_buf name, last_id; /* the current event's name, and the last id of any event */
};

struct web_stream *web_stream_create(enum web_framing framing, size_t max_bytes)
{
    struct web_stream *s = must_calloc(1, sizeof *s);
    s->framing = framing;
    s->max_bytes = max_bytes < MESH_BUF_MAX_BYTES ? max_bytes : MESH_BUF_MAX_BYTES;
    mesh_buf_init(&s->line);
    mesh_buf_init(&s->data);
    mesh_buf_init(&s->name);
    mesh_buf_init(&s->last_id);
    return s;
}

void web_stream_destroy(struct web_stream *s)
{
    if (s == NULL)
        return;
    mesh_buf_fini(&s->line);
    mesh_buf_fini(&s->data);
    mesh_buf_fini(&s->name);
    mesh_buf_fini(&s->last_id);
    free(s);
}

size_t web_stream_buffered(const struct web_stream *s)
{
    return s->line.len + s->data.len + s->name.len;
}

/* Removes and returns the first len bytes. */
static mesh_bytes web_stream_take(mesh_bytes *from, size_t len)
{
    const mesh_bytes taken = {len > 0 ? from->data : "", len};
    if (len > 0)
        *from = (mesh_bytes){(const uint8_t *)from->data + len, from->len - len};
    return taken;
}

static bool web_stream_skip(mesh_bytes *from, const char *prefix)
{
    return bytes_have_prefix(*from, prefix) && web_stream_take(from, strlen(prefix)).len > 0;
}

/* Reads a line without its line break. Returns WEB_STREAM_EVENT if it is whole, or WEB_STREAM_CUT if truncated. */
static enum web_stream_result web_stream_read_line(struct web_stream *s, mesh_bytes *input, bool is_last,
                                                   mesh_bytes *line)
{
    if (s->has_line)
        mesh_buf_fini(&s->line);
    if (s->is_after_cr && input->len > 0) {
        (void)web_stream_skip(input, "\n");
        s->is_after_cr = false;
    }
    const uint8_t *bytes = input->data, other_end = s->framing == WEB_STREAM_EVENTS ? '\r' : '\n';
    size_t len = 0;
    while (len < input->len && bytes[len] != '\n' && bytes[len] != other_end)
        len++;
    const bool is_ended = len < input->len;
    if (s->line.len + len > s->max_bytes + WEB_STREAM_LINE_SLACK)
        return WEB_STREAM_TOO_BIG;
    *line = web_stream_take(input, len);
    if (!is_ended || s->line.len > 0) {
        if (mesh_buf_append(&s->line, line->data, len) != MESH_OK)
            return WEB_STREAM_TOO_BIG;
        *line = mesh_buf_bytes(&s->line);
    }
    s->has_line = is_ended || is_last;
    if (!s->has_line)
        return WEB_STREAM_EMPTY;
    if (!s->is_past_first_line)
        (void)web_stream_skip(line, WEB_STREAM_BOM);
    s->is_past_first_line = true;
    if (!is_ended)
        return line->len > 0 ? WEB_STREAM_CUT : WEB_STREAM_EMPTY;
    s->is_after_cr = bytes[len] == '\r';
    (void)web_stream_take(input, 1);
    return WEB_STREAM_EVENT;
}

static enum web_stream_result web_stream_next_line(struct web_stream *s, mesh_bytes *input, bool is_last,
                                                   mesh_bytes *line)
{
    do {
        const enum web_stream_result result = web_stream_read_line(s, input, is_last, line);
        if (result == WEB_STREAM_EMPTY || result == WEB_STREAM_TOO_BIG)
            return result;
        line->len -= line->len > 0 && ((const char *)line->data)[line->len - 1] == '\r';
    } while (line->len == 0);
    return line->len <= s->max_bytes ? WEB_STREAM_EVENT : WEB_STREAM_TOO_BIG;
}

/* Returns the length of the first UTF-8 character. If it is malformed, returns how many bytes one U+FFFD replaces. */
static size_t web_stream_measure(const uint8_t *text, size_t len, bool *is_valid)
{
    const uint8_t lead = text[0];
    const size_t needed = lead < 0x80 ? 1 : lead < 0xC2 ? 0 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : lead < 0xF5 ? 4 : 0;
    const int low = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
    const int high = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
    size_t n = 1;
    while (n < needed && n < len && (n == 1 ? text[n] >= low && text[n] <= high : (text[n] & 0xC0) == 0x80))
        n++;
    *is_valid = n == needed;
    return n;
}

/* Appends UTF-8 text, and replaces malformed bytes with U+FFFD as the WHATWG Encoding standard does. */
static bool web_stream_append_text(mesh_buf *to, mesh_bytes value)
{
    const uint8_t *text = value.data;
    size_t start = 0;
    for (size_t at = 0, len; at < value.len; at += len) {
        bool is_valid;
        len = web_stream_measure(text + at, value.len - at, &is_valid);
        if (is_valid)
            continue;
        if (mesh_buf_append(to, text + start, at - start) != MESH_OK ||
            mesh_buf_append(to, WEB_STREAM_REPLACEMENT, strlen(WEB_STREAM_REPLACEMENT)) != MESH_OK)
            return false;
        start = at + len;
    }
    return mesh_buf_append(to, text + start, value.len - start) == MESH_OK;
}

/* Applies one line to the current event. It ignores comments, and "retry", since the caller does not reconnect. */
static bool web_stream_put_field(struct web_stream *s, mesh_bytes line)
{
    const char *colon = memchr(line.data, ':', line.len);
    const mesh_bytes field = web_stream_take(&line, colon ? (size_t)(colon - (const char *)line.data) : line.len);
    bool ok = true;
    if (web_stream_skip(&line, ":"))
        (void)web_stream_skip(&line, " ");
    if (bytes_equal_text(field, "data")) {
        ok = web_stream_append_text(&s->data, line) && mesh_buf_append(&s->data, "\n", 1) == MESH_OK;
    } else if (bytes_equal_text(field, "event")) {
        mesh_buf_fini(&s->name);
        ok = web_stream_append_text(&s->name, line);
    } else if (bytes_equal_text(field, "id") && memchr(line.data, '\0', line.len) == NULL) {
        mesh_buf_fini(&s->last_id);
        ok = line.len <= WEB_STREAM_ID_MAX && web_stream_append_text(&s->last_id, line);
    }
    return ok && s->data.len - (s->data.len > 0) + s->name.len + s->last_id.len <= s->max_bytes;
}

static enum web_stream_result web_stream_next_event(struct web_stream *s, mesh_bytes *input, bool is_last,
                                                    struct web_event *event)
{
    if (s->has_event) {
        mesh_buf_fini(&s->data);
        mesh_buf_fini(&s->name);
        s->has_event = false;
    }
    while (!s->has_event) {
        mesh_bytes line;
        const enum web_stream_result result = web_stream_read_line(s, input, is_last, &line);
        if (result != WEB_STREAM_EVENT && !(result == WEB_STREAM_EMPTY && is_last && s->data.len > 0))
            return result;
        if (line.len > 0 && !web_stream_put_field(s, line))
            return WEB_STREAM_TOO_BIG;
        if (line.len == 0 && s->data.len == 0)
            mesh_buf_fini(&s->name);
        s->has_event = line.len == 0 && s->data.len > 0;
    }
    *event = (struct web_event){.data = {s->data.data, s->data.len - 1},
                                .name = s->name.len > 0 ? mesh_buf_bytes(&s->name) : mesh_str("message"),
                                .id = mesh_buf_bytes(&s->last_id)};
    return WEB_STREAM_EVENT;
}

enum web_stream_result web_stream_next(struct web_stream *s, mesh_bytes *input, bool is_last, struct web_event *event)
{
    if (s->framing == WEB_STREAM_EVENTS)
        return web_stream_next_event(s, input, is_last, event);
    *event = (struct web_event){mesh_str(""), mesh_str(""), mesh_str("")};
    if (s->framing == WEB_STREAM_LINES)
        return web_stream_next_line(s, input, is_last, &event->data);
    if (input->len == 0)
        return WEB_STREAM_EMPTY;
    event->data = web_stream_take(input, input->len < s->max_bytes ? input->len : s->max_bytes);
    return event->data.len > 0 ? WEB_STREAM_EVENT : WEB_STREAM_TOO_BIG;
}
