/* Wiping a shard: the snapshots of its processes are discarded, because a node of another language has taken over.
 *
 * The snapshots in memory are discarded at once, with their timers and subscriptions. A built-in store has no index by
 * shard, so a job lists the ids of the capability once for all shards that wait. It deletes their snapshots as arrivals
 * (arrivals.h), which share commits and are retried. Durable processes are left alone, and a custom store cannot be
 * listed. */
#ifndef ACTOR_STATE_WIPE_H
#define ACTOR_STATE_WIPE_H

#include "actor/runtime/scheduler/background.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct capability;
struct wipe_pass;

struct wipe_request {
    struct capability *capability;
    uint32_t shard, shards; /* the shard and the cluster's shard count, which may differ from the capability's */
    uint64_t epoch;         /* a stored snapshot with a higher epoch is kept */
    /* Called once, on any thread, unless the node stops first. It must not block. */
    void (*done)(const struct wipe_request *request);
    void *context;
};

struct wipes {
    struct background job;
    struct spin lock;       /* a leaf lock; guards `waiting` */
    struct list waiting;    /* the requests that no pass has taken yet */
    struct wipe_pass *pass; /* the listing in progress, or NULL; only the job uses it */
};

void wipes_init(struct wipes *p, struct runtime *rt);
void wipes_fini(struct wipes *p); /* call it after the job has been stopped */

/* Copies the request, and returns at once. Thread-safe. */
void wipe_shard(struct runtime *rt, const struct wipe_request *request);

#endif
