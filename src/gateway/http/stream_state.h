/* Internal state of a stream (stream.h), shared by stream.c and stream_output.c. */
#ifndef GATEWAY_HTTP_STREAM_STATE_H
#define GATEWAY_HTTP_STREAM_STATE_H

#include "gateway/http/loop.h"
#include "gateway/http/stream.h"

struct stream {
    /* The fields that queueing a block needs come first, to share a cache line. */
    struct stream_block **blocks; /* queued from first_block to end_block; output_sent counts within the first */
    uint32_t first_block, end_block, blocks_cap;
    int events;                          /* those that `poll` waits for */
    size_t waiting_bytes, excused_bytes; /* their difference is the lag */
    struct loop *loop;
    struct stream *next_unsent;
    int fd;
    bool attached; /* `poll` is open, and the stream is in a list of its loop */
    bool unsent;   /* in loop->unsent */
    bool paused, closing;

    const struct stream_protocol *protocol;
    void *context;
    stream_hangup_fn on_hangup; /* NULL unless it is watched */
    uint8_t *output;
    size_t output_len, output_cap, output_sent;
    uint32_t sent_bytes, acknowledged_bytes; /* modular; the second as of the last check of progress */
    mesh_bytes lent;                         /* the part that is not sent yet */
    struct list link;
    struct stream *next_in_inbox, *next_reader;
    uint32_t serial; /* selects the loop */
    uint16_t input_len;
    bool has_input;   /* in loop->readers */
    bool was_sending; /* at the last check of progress */
    bool held;
    uv_poll_t poll;
};

/* Sets the events of libuv that the stream waits for. */
void stream_wait_for(struct stream *s, int events);

/* Sends as much output as the kernel takes, and calls `sent` if that was all. */
void stream_flush(struct stream *s);

void stream_free_queue(struct stream *s);

#endif
