/* Reply batches: pass replies from the worker that reads a link to the worker that made the call.
 *
 * A reply touches the pending-call entry, the message and the caller's stack, which are all in the calling worker's CPU
 * cache. The reading worker therefore only copies the reply's bytes into that worker's batch, which moves a few
 * adjacent cache lines instead of a dozen scattered ones. It notifies that worker only after the whole read: on a
 * shared core, the woken thread would otherwise preempt it after each reply.
 *
 * A batched reply holds no reference to its link. Instead, all batches are flushed before a link ends. */
#ifndef NODE_CORE_CALLS_REPLY_BATCH_H
#define NODE_CORE_CALLS_REPLY_BATCH_H

#include "actor/runtime/scheduler/worker.h"
#include "base/util/threads/lock.h"

struct node_link;

enum { REPLY_BATCH_BYTES = 16384 };

struct reply_batch {
    _Alignas(64) struct spin lock; /* leaf lock */
    uint8_t *in;                   /* the buffer being filled, up to `len` */
    size_t len;
    uint8_t *out;             /* the buffer being delivered */
    _Atomic bool delivering;  /* a thread is delivering, and owns `out`; set under the lock */
    bool posted;              /* `deferred` is queued, so the worker needs no other notification */
    uint32_t worker;          /* the index of the worker that receives the batch */
    struct deferred deferred; /* makes the worker deliver the batch */
};

struct reply_batches {
    struct reply_batch *batch; /* each worker's batch, by worker index */
    uint32_t count;
};

void reply_batches_init(struct reply_batches *replies, uint32_t workers);
void reply_batches_fini(struct reply_batches *replies);

/* Adds a reply that w has read to the batch of the worker that made call `number`. Returns false if w must deliver it
 * itself: the call came from w or a plain thread, or the batch is full. */
bool reply_batches_add(struct node_link *link, struct worker *w, uint64_t number, mesh_bytes reply);

/* Delivers all batched replies before it returns. Call it on the link's worker, so the link cannot add more. */
void reply_batches_flush(struct reply_batches *replies, struct worker *w);

#endif
