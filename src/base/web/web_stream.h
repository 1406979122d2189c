/* Splits the body of a response into events, lines or chunks. Pure and incremental. The events and lines do not depend
 * on how the bytes are divided among the calls, and the parsing is linear in their number. */
#ifndef BASE_WEB_WEB_STREAM_H
#define BASE_WEB_WEB_STREAM_H

#include <stdbool.h>

#include <mesh/term.h>

enum web_framing {
    WEB_STREAM_EVENTS = 1, /* server-sent events, as in the HTML standard */
    WEB_STREAM_LINES,      /* ended by LF or CRLF, which is removed; empty ones are skipped */
    WEB_STREAM_CHUNKS,     /* whatever has arrived */
};

/* One event, line or chunk. Its views, never NULL, last until the next call, and no longer than the input. */
struct web_event {
    mesh_bytes data;
    mesh_bytes name; /* a server-sent event's type, by default "message"; otherwise empty */
    mesh_bytes id;   /* the last event id of the stream, or empty */
};

enum web_stream_result {
    WEB_STREAM_EVENT,   /* *event is set */
    WEB_STREAM_EMPTY,   /* the input is consumed, and has no further event */
    WEB_STREAM_TOO_BIG, /* an event exceeds max_bytes, an id 4 KiB, or memory ran out; the stream is unusable */
    WEB_STREAM_CUT,     /* the body has ended within a line of a server-sent event */
};

struct web_stream;

struct web_stream *web_stream_create(enum web_framing framing, size_t max_bytes);

/* Frees the stream. stream may be NULL. */
void web_stream_destroy(struct web_stream *stream);

/* Consumes *input up to the end of the next event. is_last: the body ends with this input, so a final line needs no
 * line break, and a final event no empty line. */
enum web_stream_result web_stream_next(struct web_stream *stream, mesh_bytes *input, bool is_last,
                                       struct web_event *event);

#endif
