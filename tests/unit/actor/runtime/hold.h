/* Test helper: blocks a worker, so that a test can inspect its queued work. */
#ifndef TESTS_UNIT_RUNTIME_HOLD_H
#define TESTS_UNIT_RUNTIME_HOLD_H

#include "support/agent.h"

#include "actor/runtime/scheduler/worker.h"

struct hold {
    struct poll_callback deferred; /* must be the first field, since the callback casts it to this struct */
    struct gate begun, over, ended;
};

#define HOLD_INIT                                                                                                      \
    {                                                                                                                  \
        .begun = GATE_INIT, .over = GATE_INIT, .ended = GATE_INIT                                                      \
    }

static inline void hold_run(struct worker *w, struct poll_callback *e)
{
    struct hold *h = (struct hold *)e;
    (void)w;
    gate_add(&h->begun);
    gate_await(&h->over, gate_count(&h->begun));
    gate_add(&h->ended);
}

/* Blocks the worker, and returns once it is blocked. */
static inline void hold_begin(struct hold *h, struct worker *w)
{
    h->deferred.run = hold_run;
    worker_defer_to_poll(w, &h->deferred);
    gate_await(&h->begun, gate_count(&h->ended) + 1);
}

/* Unblocks the worker. The struct may then be reused. */
static inline void hold_end(struct hold *h)
{
    gate_add(&h->over);
    gate_await(&h->ended, gate_count(&h->over));
}

#endif
