/* Double-buffered batches that carry peers' replies from the worker thread that reads a link to the calling worker. */
#include "node/core/calls/reply_batch.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "node/core/links.h"
#include "node/core/membership.h"

/* Precedes each reply's bytes in a batch. */
struct reply_batch_header {
    struct node_link *link;
    size_t len;
};

/* Swaps the buffers, so that the caller can deliver *len bytes from `out`. Returns false while another thread is still
 * delivering. by_post: the caller is the deferred callback, which may be queued again from now on. */
static bool reply_batch_take(struct reply_batch *batch, bool by_post, size_t *len)
{
    spin_lock(&batch->lock);
    /* Acquire: pairs with the release in reply_batch_deliver. */
    const bool is_free = !atomic_load_explicit(&batch->delivering, memory_order_acquire);
    if (is_free) {
        uint8_t *taken = batch->in;
        batch->in = batch->out;
        batch->out = taken;
        *len = batch->len;
        batch->len = 0;
        batch->posted &= !by_post;
        atomic_store_explicit(&batch->delivering, true, memory_order_relaxed);
    }
    spin_unlock(&batch->lock);
    return is_free;
}

static void reply_batch_deliver(struct reply_batch *batch, struct worker *w, bool by_post)
{
    size_t len = 0;
    while (!reply_batch_take(batch, by_post, &len)) /* waits only if a flush is delivering at the same time */
        sched_yield();
    const uint8_t *from = batch->out;
    for (size_t at = 0; at < len;) {
        struct reply_batch_header header;
        memcpy(&header, from + at, sizeof header);
        at += sizeof header;
        link_handle_reply(header.link, w, (mesh_bytes){from + at, header.len});
        at += header.len;
    }
    /* Release: pairs with the acquire in reply_batch_take, which then sees the deliveries and may reuse the buffer. */
    atomic_store_explicit(&batch->delivering, false, memory_order_release);
}

static void reply_batch_on_post(struct worker *w, struct deferred *p)
{
    reply_batch_deliver(container_of(p, struct reply_batch, deferred), w, true);
}

/* Asks the worker that made the calls to deliver its batch. Runs on the link's worker, after all input is handled. */
static void reply_batch_on_read(struct worker *w, struct deferred *p)
{
    p->deliver = reply_batch_on_post;
    worker_defer(&w->runtime->workers[container_of(p, struct reply_batch, deferred)->worker], p);
}

void reply_batches_init(struct reply_batches *replies, uint32_t workers)
{
    replies->batch = must_align(_Alignof(struct reply_batch), workers * sizeof *replies->batch);
    replies->count = workers;
    for (uint32_t i = 0; i < workers; i++) {
        replies->batch[i].in = must_calloc(1, REPLY_BATCH_BYTES);
        replies->batch[i].out = must_calloc(1, REPLY_BATCH_BYTES);
        replies->batch[i].worker = i;
    }
}

void reply_batches_fini(struct reply_batches *replies)
{
    for (uint32_t i = 0; i < replies->count; i++) {
        free(replies->batch[i].in);
        free(replies->batch[i].out);
    }
    free(replies->batch);
}

bool reply_batches_add(struct node_link *link, struct worker *w, uint64_t number, mesh_bytes reply)
{
    struct reply_batches *replies = &link->m->replies;
    const uint32_t to = w != NULL ? pending_worker(number) : 0;
    if (to == 0 || to - 1 == w->index || to > replies->count)
        return false;
    struct reply_batch *batch = &replies->batch[to - 1];
    const struct reply_batch_header header = {link, reply.len};
    spin_lock(&batch->lock);
    const bool batched = batch->len + sizeof header + reply.len <= REPLY_BATCH_BYTES;
    if (batched) {
        memcpy(batch->in + batch->len, &header, sizeof header);
        memcpy(batch->in + batch->len + sizeof header, reply.data, reply.len);
        batch->len += sizeof header + reply.len;
    }
    const bool notify = batched && !batch->posted;
    batch->posted |= notify;
    spin_unlock(&batch->lock);
    if (notify) {
        batch->deferred.deliver = reply_batch_on_read;
        worker_defer(w, &batch->deferred);
    }
    return batched;
}

void reply_batches_flush(struct reply_batches *replies, struct worker *w)
{
    for (uint32_t i = 0; i < replies->count; i++)
        reply_batch_deliver(&replies->batch[i], w, false);
}
