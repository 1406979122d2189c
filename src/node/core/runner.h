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

struct capability;
struct class;
struct membership;
struct node_link;
struct saved_state;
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
    bool is_due;                      /* the tick has queued a task, which starts the runner when it has its turn */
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

/* ---- actions.c ---- */

/* A shard in which a process starts only after a check with the cluster (shard_set_guarded), because it may still be
 * busy on the shard's previous holder. */
struct guarded_shard {
    struct capability *capability;
    uint32_t shard;
    bool is_paused; /* its running processes need that check too (shard_pause) */
};

/* State of the actions in progress. Guarded by membership->lock. */
struct action_state {
    struct capability *last; /* caches the last lookup, since one capability has many actions; runner only */
    uint32_t releasing;      /* the number of shards being released that still have idle processes to end */
    struct guarded_shard *guarded;
    uint32_t guarded_count, guarded_capacity;
    bool has_paused;  /* a guarded shard is paused, so peers' requests must not bypass the cluster */
    bool cluster_ran; /* the cluster has run since action_settle, so guarded shards need another check */
    struct log_limit adopt_limit;
    uint64_t partitioned_ms; /* the value of cluster_partitioned_ms that the runtime was last given */
};

/* Executes an action. `link` is the link to the action's peer, or NULL. Call without the lock. */
void action_perform(struct membership *m, const struct cluster_action *a, struct node_link *link);

/* Sends the message of a CLUSTER_SEND, and closes the link if that fails. Thread-safe; call without the lock. */
void action_send_message(const struct node_link *link, struct block *block);

/* Returns the local capability with this name, or NULL. Runner only. */
struct capability *action_capability(struct membership *m, mesh_bytes name);

struct action_names {
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
};

/* Converts a cluster key to a store key, which points into `key` and `names`. Returns false if a name is too long. */
bool action_store_key(const struct cluster_key *key, struct action_names *names, mesh_store_key *out);

/* Converts a saved state to the cluster's form. The result points into the snapshot. */
struct cluster_state action_state_of(const struct saved_state *saved);

/* Runtime callback: a process could not merge a conflicting snapshot, so the cluster queues the snapshot again.
 * `context` is the membership. Takes the lock. */
void action_on_unmerged(void *context, const struct class *class, mesh_bytes id, const struct saved_state *saved);

/* Lifts the start checks of shards that no longer have a busy process on a previous holder, and updates the lease (how
 * long handlers may run without asking the cluster). Call with the lock, after all actions. */
void action_settle(struct membership *m);

/* Whether an action is still executed after membership_close: the node then answers peers, but moves no shard. */
bool action_outlasts_close(const struct membership *m, const struct cluster_action *a);

/* ---- adoption.c. Call without the lock; `link` is the link to the action's peer, or NULL ---- */

/* Saves a snapshot that a peer has handed over, or queues it for a merge. Never waits for a store. */
void adoption_perform(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Sends a conflicting snapshot to its process for a merge, or saves it if no process has to merge it. */
void adoption_resolve_conflict(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Sends a peer the acknowledgement of its snapshots, once they are saved. `link` must not be NULL. */
void adoption_acknowledge(struct membership *m, const struct cluster_action *a, struct node_link *link);

#endif
