/* Collects deferred callbacks for one worker, to hand them over with one atomic operation and one wake-up. */
#ifndef ACTOR_RUNTIME_SCHEDULER_DEFER_CHAIN_H
#define ACTOR_RUNTIME_SCHEDULER_DEFER_CHAIN_H

#include <stdint.h>

struct deferred;
struct worker;

enum { DEFER_CHAIN_MAX = 32 }; /* flush at this length, so that the worker can begin meanwhile */

/* A list of callbacks for one worker. It starts zeroed, belongs to one thread, and may be moved by assignment. */
struct defer_chain {
    struct worker *worker;
    struct deferred *newest, *oldest;
    uint32_t count;
};

/* Like worker_defer, but the callback may stay in the chain until defer_chain_flush. */
void defer_chain_add(struct defer_chain *chain, struct worker *w, struct deferred *p);

/* Queues the collected callbacks in their order, and empties the chain. */
void defer_chain_flush(struct defer_chain *chain);

#endif
