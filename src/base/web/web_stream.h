/* Splits the body of a response into events, lines or chunks. Pure and incremental. The events and lines do not depend
 * on how the bytes are divided among the calls, and the parsing is linear in their number. */
#ifndef BASE_WEB_WEB_STREAM_H
#define BASE_WEB_WEB_STREAM_H

#include <stdbool.h>

#include <mesh/term.h>

enum web_framing {
    WEB_STREAM_EVENTS = 1, /* server-sent events, as in the HTML standard */
    WEB_STREAM_LINES,      /* lines that end in LF or CRLF, which is removed; empty lines are skipped */
    WEB_STREAM_CHUNKS,     /* the bytes as they arrive, without any framing */
};

/* One event, line or chunk. Its pointers are never NULL. They last until the next call, or until the input is freed. */
struct web_event {
    mesh_bytes data;
    mesh_bytes name; /* a server-sent event's type, by default "message"; otherwise empty */
    mesh_bytes id;   /* the last event id of the stream, or empty */
};

enum web_stream_result {
    WEB_STREAM_EVENT,   /* *event is set */
    WEB_STREAM_EMPTY,   /* the input is used up, and contains no further complete event */
    WEB_STREAM_TOO_BIG, /* an event exceeds max_bytes, an id exceeds 4 KiB, or memory ran out; this is final */
    WEB_STREAM_CUT,     /* the body has ended within a line of a server-sent event */
};

struct web_stream;

struct web_stream *web_stream_create(enum web_framing framing, size_t max_bytes);

/* Frees the stream. stream may be NULL. */
void web_stream_destroy(struct web_stream *stream);

/* Returns the bytes that the stream holds of an incomplete event, after WEB_STREAM_EMPTY. */
size_t web_stream_buffered(const struct web_stream *stream);

/* Consumes *input up to the end of the next event. is_last says that the body ends with this input, so a final line
 * needs no line break, and a final event needs no empty line. */
enum web_stream_result web_stream_next(struct web_stream *stream, mesh_bytes *input, bool is_last,
                                       struct web_event *event);

#endif
