/* A worker without work: spinning, sleeping and pausing. For worker.c, on the own stack of the worker's thread.
 *
 * An idle worker spins for spin_us before it blocks, because a reply to a sleeping thread takes twice as long. Only one
 * worker of a node spins, plus those that read connections. They do so only after worker_expect_more, and only while
 * spinning pays (spin_backoff.h). A worker then sets `sleeping`, checks once more for work, and blocks on a futex, or
 * in its libuv loop if that has active handles. worker_queue.c has the waking side. While other workers have work that
 * it may want to steal later, it sleeps for at most NAP_NS. A worker that keeps up with a fast stream of messages
 * pauses instead, so that they gather (gathering.h). */
#ifndef ACTOR_RUNTIME_SCHEDULER_WORKER_IDLE_H
#define ACTOR_RUNTIME_SCHEDULER_WORKER_IDLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/runq.h"

enum { WORKER_RETRY_NS = 10000000 }; /* the delay before a retry, after a lack of coroutines or messages */

/* Whether there is work outside the run queues. */
static inline bool worker_has_events(const struct worker *w)
{
    return w->ready != NULL || w->call_batch.count > 0 || w->completions != NULL || w->poll_callbacks != NULL ||
           worker_lanes_have_more(&w->lanes) || atomic_load_explicit(&w->inbound, memory_order_seq_cst) != NULL ||
           atomic_load_explicit(&w->runtime->ending, memory_order_seq_cst);
}

static inline bool worker_has_own_work(const struct worker *w)
{
    return worker_has_events(w) || runq_count(&w->queue) > 0;
}

static inline bool worker_has_work(struct worker *w)
{
    return worker_has_own_work(w) || worker_find_victim(w);
}

static inline bool worker_is_stackless(const struct worker *w)
{
    return atomic_load_explicit(&w->stackless_ns, memory_order_relaxed) != 0;
}

/* Returns when to retry what has failed for lack of a coroutine or a message; UINT64_MAX if nothing has. */
static inline uint64_t worker_retry_ns(const struct worker *w)
{
    return worker_is_stackless(w) || w->unscheduled != NULL ? w->now_ns + WORKER_RETRY_NS : UINT64_MAX;
}

/* Runs the libuv callbacks that are due. The worker's own handles are unreferenced, so the loop is skipped unless an
 * upper layer has a request, or an active or closing handle, on it. */
static inline void worker_poll_loop(struct worker *w)
{
    if (uv_loop_alive(&w->loop))
        uv_run(&w->loop, UV_RUN_NOWAIT);
}

/* Spins or sleeps until the worker has work or a timer is due. It may return earlier. */
void worker_idle(struct worker *w);

/* Call it when the worker has run handlers and is out of work. Lets messages gather, if that makes the node faster, and
 * returns whether it has paused. A worker that has connections never pauses. */
bool worker_gather(struct worker *w);

#endif
