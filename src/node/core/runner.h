/* The runner: the single task that feeds events to the cluster state machine, and executes all resulting actions before
 * the next event. Consecutive messages from peers share one cluster_run.
 *
 * Events (events.h) and requests (requests.h) share one queue. The thread that enqueues the first item starts the
 * runner, which ends when the queue is empty and the cluster has no more actions. Actions are executed one at a time
 * without membership->lock, so messages are sent in order. For timeouts, a timer on worker 0, the *tick*, starts it.
 * No request must stay behind a tick, so the runner then counts as active only once its task has left the run queue.
 *
 * A new request joins the queue while the runner is active, and so keeps it active. Under sustained load the runner
 * would never end, and the route cache would stay closed. Senders therefore wait while it routes queued requests. */
#ifndef NODE_CORE_RUNNER_H
#define NODE_CORE_RUNNER_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "actor/runtime/scheduler/alarm.h"
#include "base/util/list.h"
#include "base/util/log/log.h"
#include "cluster/shards/cluster.h"

struct membership;
struct thread_slot;

enum runner_kind { RUNNER_EVENT, RUNNER_REQUEST };

/* A queue item: the first field of struct link_event and struct request. */
struct runner_item {
    struct list in; /* links the item into the queue or another list; must be first */
    enum runner_kind kind;
};

/* The state of the task that drives the cluster state machine. Guarded by membership->lock. */
struct runner {
    bool running;
    bool is_due;                      /* the tick has queued a task, which starts the runner when it is scheduled */
    bool needs_run;                   /* the cluster has new input, and needs cluster_run */
    bool changed;                     /* the cluster may have changed since the route cache last opened */
    uint64_t runs, ran_ns;            /* the number of calls of cluster_run, and the time of the last one */
    struct list queue;                /* the events and requests that wait for the runner, oldest first */
    size_t events;                    /* the number of link events in the queue */
    uint64_t events_since_ms;         /* no event in the queue is older than this */
    const struct thread_slot *router; /* the runner's thread while it routes requests or is ending; otherwise NULL */
    uint32_t waiters;                 /* threads waiting in runner_await_routing */
    uint32_t patience_ms;             /* the longest wait in runner_await_routing; only tests change it */
    struct alarm tick;
};

void runner_init(struct runner *runner);

/* Starts the runner, unless it is active, or the membership has ended and the queue is empty. Requires the lock. */
void runner_wake(struct membership *m);

/* Starts the runner, and makes it run the cluster. Call after giving the cluster new input. Requires the lock. */
void runner_wake_for_cluster(struct membership *m);

/* Lets the runner catch up before a new request is submitted: blocks for at most a millisecond while the runner is
 * routing requests on another thread. Requires the lock, and releases it during the wait. */
void runner_await_routing(struct membership *m);

/* Starts the runner no later than at_ns, by clock_now_ns; UINT64_MAX: never. With or without the lock. */
void runner_wake_at(struct membership *m, uint64_t at_ns);

#endif
