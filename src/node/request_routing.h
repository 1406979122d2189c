/* Where requests go: to a process here, to another node, or nowhere yet.
 *
 * The thread that has a request decides with the membership's lock (request_decide), and carries the decision out
 * without it (request_carry_out). In between the shard may move or the link may end. Then the process or the link does
 * not take the request (MESH_EMOVED). So nothing has happened to it, and it is routed again.
 *
 * One sender's requests arrive in their order. A thread sends or queues one before it comes with the next; a request is
 * parked behind earlier ones for its id; and a route changes only after a recall (recalls.h). */
#ifndef NODE_REQUEST_ROUTING_H
#define NODE_REQUEST_ROUTING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "node/lane.h"
#include "node/wire/envelope.h"

struct membership;
struct node_link;
struct request;
struct route;
struct worker;

enum decision_kind {
    DECISION_KEPT,    /* nothing: it was queued or parked, and may have ended since */
    DECISION_SERVE,   /* give it to its process here, under `permit` */
    DECISION_SEND,    /* send it to another node, by `pass` */
    DECISION_MOVED,   /* tell its caller, a peer, to ask the node `name` */
    DECISION_REFUSED, /* end it with `error` */
};

/* What is to be done with a request. */
struct request_decision {
    enum decision_kind kind;
    int error;
    bool follow;         /* DECISION_SEND: to a peer that has given the shard up, but still has the process */
    bool by_runner;      /* later requests for the id may be in the queue */
    uint64_t reopenings; /* DECISION_SERVE: requests->reopenings when it was decided */
    union {
        uint64_t permit; /* as in struct route */
        struct lane_pass pass;
        char name[MESH_NAME_SIZE];
    };
};

/* Asks the cluster about a request that is in no place. The membership is not closed. With the lock. */
void request_decide(struct membership *m, struct request *q, struct request_decision *d);

/* The same for a thread that is not the runner. While there is a runner the request is queued, since it may stand
 * behind something that has to be carried out first. If the membership is closed it is refused. With the lock. */
void request_enter(struct membership *m, struct request *q, struct request_decision *d);

/* Carries out what was decided. w: the running worker, entered, or NULL. MESH_OK: the request is not the caller's any
 * more; else it is, and has to end with this error. Without the lock. */
int request_carry_out(struct membership *m, struct worker *w, struct request *q, const struct request_decision *d);

/* The `take` of runtime->elsewhere: routes a message of this node that has no process here. */
int request_take(void *context, struct worker *w, const struct route *r);

/* Routes a request that a peer has sent. bytes: that *e was read from. Without the lock. */
void request_receive(struct node_link *from, struct worker *w, mesh_bytes bytes, const struct envelope *e);

/* Whether the cluster has to be asked before a request of another node is given even to a process that lives here:
 * there is a runner, or this node may have stood still. now_ns: of clock_now_ns. Any thread. */
bool request_must_ask(struct membership *m, uint64_t now_ns);

#endif
