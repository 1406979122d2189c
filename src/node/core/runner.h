/* The runner: the single task that feeds events to the cluster state machine, and executes all resulting actions before
 * the next event. Consecutive messages from peers share one cluster_run.
 *
 * Events (events.h) and requests (requests.h) share one queue. The thread that enqueues the first item starts the
 * runner, which ends when the queue is empty and the cluster has no more actions. Actions are executed one at a time
 * without membership->lock, so messages are sent in order. For timeouts, a timer on worker 0, the *tick*, starts it.
 *
 * A new request queues while the runner is active, which keeps it active. Under sustained load it would never end, and
 * the route cache would stay closed. So while it only routes the requests that have queued, their senders wait. */
#ifndef NODE_CORE_RUNNER_H
#define NODE_CORE_RUNNER_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/scheduler/alarm.h"
#include "base/util/list.h"

struct membership;
struct thread_slot;

enum runner_kind { RUNNER_EVENT, RUNNER_REQUEST };

/* A queue item: the first field of struct link_event and struct request. */
struct runner_item {
    struct list in; /* in the queue or another list; must be first */
    enum runner_kind kind;
};

/* Guarded by membership->lock. */
struct runner {
    bool running;
    bool needs_run;                   /* the cluster has new input, and needs cluster_run */
    bool changed;                     /* the cluster may have changed since the route cache last opened */
    uint64_t runs, ran_ns;            /* the number of calls of cluster_run, and the time of the last one */
    struct list queue;                /* of struct runner_item */
    size_t events;                    /* link events in the queue */
    uint64_t events_since_ms;         /* no event in the queue is older than this */
    const struct thread_slot *router; /* the runner's thread while it routes requests or is ending; else NULL */
    uint32_t waiters;                 /* threads waiting in runner_await_routing */
    uint32_t patience_ms;             /* the longest that each of them waits; constant, except in tests */
    struct alarm tick;
};

void runner_init(struct runner *runner);

/* Starts the runner, unless it is active or the membership is closed. Requires the lock. */
void runner_wake(struct membership *m);

/* Like runner_wake, after giving the cluster new input. Requires the lock. */
void runner_wake_for_cluster(struct membership *m);

/* Call before submitting a new request. Blocks the thread, for a millisecond at most, while the runner is routing
 * requests on another one. Requires the lock, and releases it meanwhile. */
void runner_await_routing(struct membership *m);

/* Starts the runner no later than at_ns, by clock_now_ns; UINT64_MAX: never. With or without the lock. */
void runner_wake_at(struct membership *m, uint64_t at_ns);

#endif
