/* A connected socket on a loop (loop.h), independent of the protocol that is spoken on it.
 *
 * An idle stream owns no buffer: input arrives in the loop's buffer, and output is allocated only until it is sent. All
 * output of one loop turn is sent with one system call.
 * Only the loop's thread may use a stream, except for stream_wake. No function here calls the protocol back. */
#ifndef HTTP_STREAM_H
#define HTTP_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct loop;
struct stream;

/* The first argument is the context of stream_start. */
struct stream_protocol {
    void (*receive)(void *context, mesh_bytes data); /* data is borrowed, and empty at the end of input */
    void (*sent)(void *context);                     /* all output is in the kernel */
    void (*woken)(void *context);                    /* follows stream_wake */
    void (*sweep)(void *context);                    /* follows loops_sweep: time to check deadlines */
    void (*closed)(void *context);                   /* the last callback */
};

/* stream_create takes ownership of a non-blocking socket. stream_start passes the stream to one of the loops, so the
 * caller may then use neither it nor the context. */
struct stream *stream_create(struct loop *loop, int fd);
void stream_start(struct stream *s, const struct stream_protocol *protocol, void *context);

/* Returns the loop's monotonic time in milliseconds. */
uint64_t stream_now_ms(const struct stream *s);

/* Stops or continues receiving. */
void stream_pause(struct stream *s, bool paused);

/* Queue output, which the protocol must bound. stream_write copies the bytes. stream_lend borrows them until `sent` or
 * `closed`, and nothing may be queued behind them. */
void stream_write(struct stream *s, mesh_bytes bytes);
void stream_lend(struct stream *s, mesh_bytes bytes);

/* Sends the end of the output, which must be empty. */
void stream_shutdown(struct stream *s);

/* Discards the output and closes the socket; `closed` follows. May be repeated. */
void stream_close(struct stream *s);

/* A held stream is not freed until any thread has called stream_wake, exactly once. Then `woken` follows, or `closed`
 * if the stream was closed meanwhile. */
void stream_hold(struct stream *s);
void stream_wake(struct stream *s);

/* Lets the stream move to another loop, to balance the load. It must be neither held nor paused, and have no output. */
void stream_rest(struct stream *s);

#endif
