/* A connected socket on a loop (loop.h), independent of the protocol that is spoken on it.
 *
 * An idle stream owns no buffer: input arrives in the loop's buffer, and output is allocated only until it is sent. All
 * output of one loop turn is sent with one system call.
 * Only the loop's thread may use a stream, except for stream_wake and stream_interrupt.
 * No function here calls the protocol back. */
#ifndef GATEWAY_HTTP_STREAM_H
#define GATEWAY_HTTP_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct loop;
struct stream;

/* The callbacks of the protocol on a stream. Their first argument is the context given to stream_start. */
struct stream_protocol {
    void (*receive)(void *context, mesh_bytes data); /* data is borrowed, and empty at the end of input */
    void (*sent)(void *context);                     /* all output is in the kernel */
    void (*woken)(void *context);                    /* follows stream_wake */
    void (*sweep)(void *context);                    /* follows loops_sweep: time to check deadlines; may be NULL */
    void (*closed)(void *context);                   /* the last callback */
};

/* Output that several streams of one loop can queue without a copy. */
struct stream_block {
    size_t refs, len;
    struct loop *loop;
    bool is_corked; /* the block is sent only with other output, or after stream_mark_unsent */
    uint8_t bytes[];
};

/* Returns a block with one reference and uninitialized bytes, or NULL if memory is exhausted. Blocks and
 * the queues that hold them count in loop->queued_bytes. */
struct stream_block *stream_block_create(struct loop *loop, size_t len);
void stream_block_release(struct stream_block *block);

/* stream_create takes ownership of a non-blocking socket. stream_start passes the stream to one of the loops, so the
 * caller may then use neither it nor the context. */
struct stream *stream_create(struct loop *loop, int fd);
void stream_start(struct stream *s, const struct stream_protocol *protocol, void *context);

/* Passes a stream that has no output to another protocol. */
void stream_switch(struct stream *s, const struct stream_protocol *protocol, void *context);

struct loop *stream_loop(const struct stream *s);

/* Returns the loop's monotonic time in milliseconds. */
uint64_t stream_now_ms(const struct stream *s);

/* Stops or continues receiving. */
void stream_pause(struct stream *s, bool paused);

/* Both queue output, whose amount the protocol must limit. stream_write copies the bytes. stream_lend borrows them
 * until `sent` or `closed`, and nothing may be queued behind them. */
void stream_write(struct stream *s, mesh_bytes bytes);
void stream_lend(struct stream *s, mesh_bytes bytes);

/* Queues a reference to a block. The output must consist of blocks only. */
void stream_share(struct stream *s, struct stream_block *block);

/* Sends the queued output at the end of the turn. */
void stream_mark_unsent(struct stream *s);

/* stream_has_blocks returns whether any blocks are queued. stream_waiting_bytes returns the memory of the waiting
 * blocks, which are those behind the first. */
bool stream_has_blocks(const struct stream *s);
size_t stream_waiting_bytes(const struct stream *s);

/* Returns the memory of the stream's queue. A block that others hold too counts in equal parts for each holder. This
 * visits every block. */
size_t stream_own_bytes(const struct stream *s);

/* The *lag* is the number of bytes by which the waiting blocks have outrun the peer. Each waiting block adds to it, and
 * each byte that is sent subtracts from it. stream_lower_lag lowers it to at most `bytes`, so that the excess no longer
 * counts against the peer. */
size_t stream_lag_bytes(const struct stream *s);
void stream_lower_lag(struct stream *s, size_t bytes);

enum { STREAM_PROGRESS_BYTES = 4096 };

/* Tells a slow link from a peer that does not read. Returns true if the peer has acknowledged STREAM_PROGRESS_BYTES
 * since the previous call, and output was on its way at either call. It takes a system call. */
bool stream_check_progress(struct stream *s);

/* Discards the blocks behind the first. */
void stream_drop_waiting(struct stream *s);

/* Sends as many blocks as the kernel takes, without waiting for the end of the turn. `sent` is still called only at the
 * end of the turn. */
void stream_send_early(struct stream *s);

/* Shuts down the sending side of the socket. No output may be queued. */
void stream_shutdown(struct stream *s);

/* Discards the output and closes the socket; `closed` follows. May be repeated. */
void stream_close(struct stream *s);

/* Shuts down both directions, so that the stream's next read or write ends it. Any thread may call it, until `closed`
 * returns. */
void stream_interrupt(const struct stream *s);

/* A held stream is not freed until any thread has called stream_wake, exactly once. Then `woken` follows, or `closed`
 * if the stream was closed meanwhile. */
void stream_hold(struct stream *s);
void stream_wake(struct stream *s);

/* Reports, without reading, that the peer of a held and paused stream has ended its output or reset the connection.
 * The callback runs at most once, and only before `woken`. */
typedef void (*stream_hangup_fn)(void *context, bool is_reset);
void stream_watch(struct stream *s, stream_hangup_fn on_hangup);

/* Holds the stream until the loop has read all its ready sockets in this turn. Then `woken` or `closed` follows. */
void stream_yield(struct stream *s);

/* Lets the stream move to another loop, to balance the load. It must be neither held nor paused, and have no output. */
void stream_rest(struct stream *s);

/* The loop (loop.h) calls these on its own thread. */
void stream_pass_input(struct loop *loop);
void stream_take_inbox(struct loop *loop);
void stream_flush_all(struct loop *loop);
void stream_sweep_all(struct loop *loop);
void stream_close_all(struct loop *loop);

#endif
