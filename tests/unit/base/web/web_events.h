/* Prints the events of a body, for the test and the fuzz target of web_stream.c. */
#ifndef TESTS_UNIT_BASE_WEB_WEB_EVENTS_H
#define TESTS_UNIT_BASE_WEB_WEB_EVENTS_H

#include <stdlib.h>

#include "base/web/web_stream.h"

static inline void web_events_put(mesh_buf *out, const char *before, mesh_bytes text)
{
    if (text.data == NULL || mesh_buf_append(out, before, strlen(before)) != MESH_OK ||
        mesh_buf_append(out, text.data, text.len) != MESH_OK)
        abort();
}

/*
 * Initializes *out with "[name|id|data]" for each event, and then "cut" or "too big". The body arrives in pieces of
 * `piece` bytes, each of which is freed once it is consumed. If `piece` is odd, the end of the body is a separate,
 * empty input.
 */
static inline void web_events(enum web_framing framing, size_t max_bytes, mesh_bytes body, size_t piece, mesh_buf *out)
{
    struct web_stream *stream = web_stream_create(framing, max_bytes);
    enum web_stream_result result = WEB_STREAM_EMPTY;
    bool is_last = false;
    mesh_buf_init(out);
    for (size_t at = 0, len; !is_last && result == WEB_STREAM_EMPTY; at += len) {
        len = body.len - at < piece ? body.len - at : piece;
        is_last = piece % 2 == 1 ? len == 0 : at + len == body.len;
        char *copy = len > 0 ? malloc(len) : NULL;
        mesh_bytes input = {copy != NULL ? memcpy(copy, (const char *)body.data + at, len) : NULL, len};
        struct web_event event;
        while ((result = web_stream_next(stream, &input, is_last, &event)) == WEB_STREAM_EVENT) {
            web_events_put(out, "[", event.name);
            web_events_put(out, "|", event.id);
            web_events_put(out, "|", event.data);
            web_events_put(out, "]", mesh_str(""));
        }
        if (result == WEB_STREAM_EMPTY && input.len > 0)
            abort();
        free(copy);
    }
    web_events_put(out, result == WEB_STREAM_CUT ? "cut" : result == WEB_STREAM_TOO_BIG ? "too big" : "", mesh_str(""));
    web_stream_destroy(stream);
}

#endif
