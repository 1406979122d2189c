/* The bandwidth of a simulated link: see throttle.h. */
#include "node/testkit/throttle.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"

struct throttle *throttle_create(uint64_t bytes_per_s, const struct outbox_limits *limits)
{
    struct throttle *t = must_calloc(1, sizeof *t);
    *t = (struct throttle){.bytes_per_s = bytes_per_s, .due_ns = UINT64_MAX};
    outbox_init(&t->outbox, limits);
    frame_reader_init(&t->reader, NULL);
    return t;
}

void throttle_destroy(struct throttle *t)
{
    if (t == NULL)
        return;
    outbox_finish(&t->outbox, &t->batch);
    outbox_fini(&t->outbox);
    frame_reader_fini(&t->reader);
    free(t);
}

static void throttle_start_batch(struct throttle *t)
{
    const bool is_filled = outbox_fill(&t->outbox, &t->batch);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < t->batch.count; i++)
        bytes += t->batch.segments[i].len;
    t->due_ns = is_filled ? clock_now_ns() + bytes * 1000000000 / t->bytes_per_s : UINT64_MAX;
}

int throttle_put(struct throttle *t, const struct outbox_message *m)
{
    const int rc = outbox_put(&t->outbox, m);
    if (t->due_ns == UINT64_MAX)
        throttle_start_batch(t);
    return rc;
}

void throttle_advance(struct throttle *t, void (*take)(void *context, mesh_bytes body), void *context)
{
    struct frame frame;
    enum refusal why;
    for (; t->batch.at < t->batch.count; t->batch.at++)
        while (frame_read(&t->reader, &t->batch.segments[t->batch.at], &frame, &why) == FRAME_MESSAGE)
            take(context, frame.body);
    outbox_note_written(&t->outbox, 0);
    outbox_note_taken(&t->outbox, 0);
    outbox_finish(&t->outbox, &t->batch);
    throttle_start_batch(t);
}
