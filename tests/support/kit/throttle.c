/* The bandwidth of a simulated link: see throttle.h. */
#include "support/kit/throttle.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"

struct throttle {
    struct wires_throttle wire;
    struct outbox_batch batch; /* the batch in transit, which may be empty */
    struct frame_reader reader;
    uint64_t bytes_per_s;
};

/* The settings for new links. A thread runs at most one simulation. */
static _Thread_local struct {
    uint64_t bytes_per_s;
    struct outbox_limits limits;
} throttle_settings;

static void throttle_start_batch(struct throttle *t)
{
    const bool is_filled = outbox_fill(&t->wire.outbox, &t->batch);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < t->batch.count; i++)
        bytes += t->batch.segments[i].len;
    t->wire.due_ns = is_filled ? clock_now_ns() + bytes * 1000000000 / t->bytes_per_s : UINT64_MAX;
}

/* In the outbox, the kind of the packet precedes the message. */
static int throttle_put(struct wires_throttle *wire, uint8_t kind, struct outbox_message m)
{
    uint8_t *head = must_calloc(1, 1 + m.control.len);
    head[0] = kind;
    bytes_put(head + 1, m.control.data, m.control.len);
    m.control = (mesh_bytes){head, 1 + m.control.len};
    const int rc = outbox_put(&wire->outbox, &m);
    if (wire->due_ns == UINT64_MAX)
        throttle_start_batch(container_of(wire, struct throttle, wire));
    free(head);
    return rc;
}

static bool throttle_advance(struct wires_throttle *wire, wires_take_fn take, void *context)
{
    struct throttle *t = container_of(wire, struct throttle, wire);
    const bool is_fragment = t->batch.large != NULL;
    struct frame frame;
    enum refusal why;
    for (; t->batch.at < t->batch.count; t->batch.at++)
        while (frame_read(&t->reader, &t->batch.segments[t->batch.at], &frame, &why) == FRAME_MESSAGE) {
            const uint8_t *kind = frame.body.data;
            take(context, *kind, (mesh_bytes){kind + 1, frame.body.len - 1});
        }
    outbox_note_written(&wire->outbox, 0);
    outbox_note_taken(&wire->outbox, 0);
    outbox_finish(&wire->outbox, &t->batch);
    throttle_start_batch(t);
    return is_fragment;
}

static void throttle_destroy(struct wires_throttle *wire)
{
    struct throttle *t = container_of(wire, struct throttle, wire);
    outbox_finish(&wire->outbox, &t->batch);
    outbox_fini(&wire->outbox);
    frame_reader_fini(&t->reader);
    free(t);
}

static struct wires_throttle *throttle_create(void)
{
    struct throttle *t = must_calloc(1, sizeof *t);
    t->wire = (struct wires_throttle){
        .due_ns = UINT64_MAX, .put = throttle_put, .advance = throttle_advance, .destroy = throttle_destroy};
    t->bytes_per_s = throttle_settings.bytes_per_s;
    outbox_init(&t->wire.outbox, &throttle_settings.limits);
    frame_reader_init(&t->reader, NULL);
    return &t->wire;
}

void throttle_links(uint64_t bytes_per_s, size_t backlog_bytes)
{
    throttle_settings.bytes_per_s = bytes_per_s;
    throttle_settings.limits = (struct outbox_limits){.bytes = backlog_bytes, .large_bytes = backlog_bytes};
    wires_set_throttles(world_wires(world_here(__func__)), bytes_per_s != 0 ? throttle_create : NULL);
}
