/* Internal state of a stream (stream.h), shared by stream.c and stream_output.c. */
#ifndef GATEWAY_HTTP_STREAM_STATE_H
#define GATEWAY_HTTP_STREAM_STATE_H

#include "gateway/http/loop.h"
#include "gateway/http/stream.h"

struct stream {
    /* The fields that queueing a block needs come first, to share a cache line. */

    /* The queued blocks, from first_block to end_block. output_sent is then the offset in the first of them. */
    struct stream_block **blocks;
    uint32_t first_block, end_block, blocks_cap;
    int events;                          /* the libuv events that `poll` waits for */
    size_t waiting_bytes, excused_bytes; /* the size of the waiting blocks, and the part that does not count as lag */
    struct loop *loop;
    struct stream *next_unsent;
    int fd;
    bool attached; /* `poll` is open, and the stream is in a list of its loop */
    bool unsent;   /* the stream is in the list loop->unsent */
    bool paused, closing;

    const struct stream_protocol *protocol;
    void *context;
    stream_hangup_fn on_hangup; /* the callback of stream_watch, or NULL if the stream is not watched */
    uint8_t *output;
    size_t output_len, output_cap, output_sent;
    /* The bytes sent, and the bytes that the peer had acknowledged at the last check of progress. Both wrap around. */
    uint32_t sent_bytes, acknowledged_bytes;
    mesh_bytes lent; /* the part of the borrowed output that is not sent yet */
    struct list link;
    struct stream *next_in_inbox, *next_reader;
    uint32_t serial; /* the stream's number in the order of acceptance, which selects its loop */
    uint16_t input_len;
    bool has_input;   /* the stream is in the list loop->readers */
    bool was_sending; /* output was in flight at the last check of progress */
    bool held;
    uv_poll_t poll;
};

/* Sets the events of libuv that the stream waits for. */
void stream_wait_for(struct stream *s, int events);

/* Sends as much output as the kernel takes, and calls `sent` if that was all. */
void stream_flush(struct stream *s);

void stream_free_queue(struct stream *s);

#endif
