/* Recalls: how the node where requests begin keeps them in order while their route changes.
 *
 * A peer that knows recalls never forwards such a request. It delivers it to a mailbox, which is final, or parks it
 * (returns.h). So the undelivered requests for an id wait at one peer at most, and this node knows which: the last peer
 * of their shard, or that of a *detour*, a route for a single id.
 *
 * Before a request goes anywhere else, this node suspends the shard and sends that peer a `recall`. The peer returns
 * its parked requests of the shard, oldest first, and answers `recalled`. They are routed again ahead of those that
 * have waited here. A peer answers without waiting for a handler or a third node, so a recall takes one round trip, and
 * recalls cannot wait for each other.
 *
 * A peer asks for a recall with `redirect` when it knows where a parked request belongs, and names that node when it
 * returns the request. If this node's route differs, as for a process that is still busy at the previous holder, the id
 * gets a detour. Detours end with a recall, after RECALL_IDLE_MS at the latest.
 *
 * All functions are called with the membership's lock. */
#ifndef NODE_RECALLS_H
#define NODE_RECALLS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/list.h"
#include "base/log.h"
#include "cluster/cluster.h"

struct envelope;
struct membership;
struct node_link;
struct recall_capability;
struct request;

enum {
    RECALL_WAIT_MS = 3000, /* for `recalled`; then the shard resumes without it. Less than CAST_WAIT_MS */
    RECALL_IDLE_MS = 1000,
    RECALL_BUCKETS = 64,
};

/* Bounded by the shards of the cluster's capabilities, and the detours by max_requests. */
struct recalls {
    struct recall_capability *capabilities[RECALL_BUCKETS]; /* by a hash of the name */
    struct list shards;                                     /* of struct recall_shard */
    uint32_t suspended;                                     /* shards */
    uint32_t detours;
    uint64_t due_ns; /* recalls_run has nothing to do before; UINT64_MAX: never */
    bool leaving;    /* the node stops: only a changed route begins a recall */
    struct log_limit log_limit;
};

void recalls_init(struct recalls *recalls);

/* Resumes all shards and frees everything. Returned requests go to the runner's queue. */
void recalls_close(struct membership *m);

/* Corrects the cluster's answer, `way` and *peer, for a request that began here: CLUSTER_WAIT while its shard is
 * suspended, or the peer of its detour. May begin a recall. The caller acts on the result. *alike: whether the result
 * holds for every id of the shard, and so may be cached (routes.h). */
enum cluster_way recalls_route(struct membership *m, const struct request *q, enum cluster_way way, uint16_t *peer,
                               bool *alike);

/* This node is about to hold a shard: recalls from its last peer, before local senders can reach its processes. */
void recalls_on_hold(struct membership *m, mesh_bytes capability, uint32_t shard);

/* The peer has sent `redirect` or `recalled`. */
void recalls_on_redirect(struct node_link *link, const struct envelope *e);
void recalls_on_recalled(struct node_link *link, const struct envelope *e);

/* Takes a request of this node that the peer has returned with the name of a node. False: no recall is open for its
 * shard and this peer, and the request is still the caller's. */
bool recalls_take_back(struct node_link *link, struct request *q, mesh_bytes node);

/* The link in this slot has ended: nothing will be returned by it. */
void recalls_on_link_down(struct membership *m, uint16_t slot);

/* Ends recalls, pauses and detours whose time is over. Returns how many recalls were not answered. */
uint32_t recalls_run(struct membership *m, uint64_t now_ns);

#endif
