/* Routing of requests: each is delivered to a local process, sent to a peer, parked or rejected.
 *
 * The thread that owns a request decides under membership->lock (request_decide), and acts without it
 * (request_execute). If the shard moves or the link ends in between, delivery fails with MESH_EMOVED and no effect, and
 * the request is rerouted.
 *
 * One sender's requests stay in order: each is sent or queued before the next begins, a request is parked behind
 * earlier ones for its id, and a route changes only after a recall (recalls.h). */
#ifndef NODE_CORE_CALLS_REQUEST_ROUTING_H
#define NODE_CORE_CALLS_REQUEST_ROUTING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "node/core/calls/pending_calls.h"
#include "node/core/wire/envelope.h"

struct class;
struct compact_request;
struct membership;
struct node_link;
struct request;
struct route;
struct worker;

enum decision_kind {
    DECISION_QUEUED,  /* the request was queued or parked, and may have ended since */
    DECISION_SERVE,   /* deliver to the local process; it may start under `start_epoch` */
    DECISION_SEND,    /* send to a peer, with the reservation `res` */
    DECISION_MOVED,   /* redirect the calling peer to the node `name` */
    DECISION_REFUSED, /* fail with `error` */
};

struct request_decision {
    enum decision_kind kind;
    int error;
    bool follow;         /* DECISION_SEND: the peer has released the shard, but still has the process */
    bool by_runner;      /* the runner decided, so later requests for the id may be in its queue */
    uint64_t reopenings; /* the value of requests->reopenings at the decision */
    union {
        uint64_t start_epoch; /* from cluster_start_epoch; 0 while the process is still busy in a move */
        struct reservation res;
        char name[MESH_NAME_SIZE];
    };
};

/* Decides where a request goes. The caller must own it. Requires the lock, and a membership that is not closed. */
void request_decide(struct membership *m, struct request *q, struct request_decision *d);

/* Decides where a request goes, on a thread other than the runner. While the runner is active, the request is queued
 * behind its work instead. A closed membership rejects it. Requires the lock. */
void request_submit(struct membership *m, struct request *q, struct request_decision *d);

/* Executes a decision. w is the worker if the caller is inside the runtime, or NULL. MESH_OK takes ownership of q;
 * otherwise the caller fails q with the returned error. Call without the lock. */
int request_execute(struct membership *m, struct worker *w, struct request *q, const struct request_decision *d);

/* The runtime's hook for routing a local message that has no local process. */
int request_route_message(void *context, struct worker *w, const struct route *r);

/* Implements the hook routing.admit_cast. */
bool request_admit_cast(void *context, struct class *class, mesh_bytes id, size_t bytes);

/* Routes a peer's request. *e was decoded from `bytes`. Call without the lock. */
void request_receive(struct node_link *from, struct worker *w, mesh_bytes bytes, const struct envelope *e);

/* Like request_receive, for a valid compact frame that was decoded into *r and `payload`. This node must have the
 * class, and no access rules. */
void request_receive_compact(struct node_link *from, struct worker *w, mesh_bytes frame, struct class *class,
                             const struct compact_request *r, mesh_term payload);

/* Whether a peer's request must be checked with the cluster even if its process runs here. That is so while the runner
 * is active or a shard is paused, or if the node may have been paused. now_ns is from clock_now_ns. Any thread. */
bool request_needs_cluster(struct membership *m, uint64_t now_ns);

#endif
