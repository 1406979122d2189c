/* Routing of messages to a process by id, which starts it if necessary. For pids, see route_pid.h. */
#ifndef ACTOR_RUNTIME_ROUTING_ROUTE_H
#define ACTOR_RUNTIME_ROUTING_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "base/util/log/limits.h"

struct actor;
struct call_server;
struct class;
struct message;
struct local_shard;
struct runtime;
struct worker;

/* Says what was full when a cast was refused, so that its sender can wait for room (offer.h). */
struct route_obstacle {
    bool will_wait;    /* input: this is not the sender's last attempt, so a refusal is not counted */
    bool has_started;  /* the cast was sent, and has started a process, which the sender should not outrun */
    bool may_pass;     /* a limit has refused the cast, and may allow it later */
    bool needs_credit; /* the mailbox of a process on another node is full */
    uint64_t pid;      /* the number of the process whose mailbox is full, or 0 */
    uint8_t code;      /* message.code of the refused cast */
    /* The line in which the sender waits (offer.h), or 0. For a full link, it is the peer's slot. For a lack of credit,
     * it is a higher number that stands for the receiver. */
    uint16_t line;
};

/* Says where a message comes from. route_to_id passes only a sender's message to the cluster layer. Any other fails
 * with MESH_EMOVED if its process is not here and may not start. */
enum route_origin {
    ROUTE_FROM_SENDER,  /* a request that has not been routed yet; the default */
    ROUTE_FROM_CLUSTER, /* the cluster layer, of this node or of a peer, has routed the request to this node */
    ROUTE_FROM_NODE,    /* the node's own work for a local process, such as a start or a merge. It is not a call */
    ROUTE_FROM_MAILBOX, /* a mailbox had accepted the request, and gives it back to routing.take */
};

/* A message and its destination. */
struct route {
    struct class *class;
    mesh_bytes id;
    mesh_term init_arg;
    struct message *message;
    bool direct;    /* in: if the actor is idle, acquire it instead of pushing the message. Needs a worker */
    uint8_t origin; /* enum route_origin */
    /* In a guarded shard (struct local_shard), the process starts only if this is the shard's epoch. 0: none. It is
     * not read for ROUTE_FROM_SENDER, which saves each call a store. */
    uint64_t start_epoch;
    uint32_t timeout_ms;             /* the call's timeout, from which call_batch.c computes the deadline */
    struct actor *actor;             /* out: the actor, if `direct` has acquired it; the message was then not pushed */
    struct route_obstacle *obstacle; /* for a sender that can wait for room; otherwise NULL */

    /* Set by route_prepare. */
    uint64_t hash, hint;       /* the id's hashes for the id table (0 until needed) and for the worker's hints */
    struct actor *known;       /* the actor that the worker's hint names, which may be stale; or NULL */
    struct local_shard *local; /* the shard, as cached by route_shard, or NULL; it is not locked */
    uint32_t shard, phash;     /* the shard's number, and the id's phash2; valid if `local` is set */

    const struct call_server *server; /* if not NULL, the destination is this server, and class is NULL */
    uint64_t remote_call;             /* identifies a call to a remote server (set by remote_hooks.call), or 0 */
};

/* Initializes a sender's route that is not `direct`, for route_prepare. On the hot path, so it sets only what it
 * must. */
static inline void route_init(struct route *r, struct class *class, mesh_bytes id, mesh_term init_arg)
{
    r->class = class;
    r->id.data = id.data; /* copied by field, to avoid a store-forwarding stall: see cmake/flags.cmake */
    r->id.len = id.len;
    r->init_arg = init_arg;
    r->direct = false;
    r->origin = ROUTE_FROM_SENDER;
    r->obstacle = NULL;
    r->server = NULL;
    r->remote_call = 0;
}

/* Looks up the hint or computes the hash, and prefetches the target. Must precede route_to_id. Afterwards `direct` may
 * be cleared, but not set. Here and below, w is the running worker or NULL. */
void route_prepare(struct runtime *rt, struct worker *w, struct route *r);

/* Prefetches the id table's bucket and the shard's list. Call it once route_prepare's prefetches have had some time. */
void route_fetch(struct runtime *rt, struct route *r);

/* Finds or starts the process, and pushes the message or takes ownership. Consumes the message unless it fails. */
int route_to_id(struct runtime *rt, struct worker *w, struct route *r);

/* Passes the message to routing.take or .forward without a local lookup. MESH_EMOVED: the node is in no cluster, or the
 * route's origin is not ROUTE_FROM_SENDER. */
int route_to_cluster(struct runtime *rt, struct worker *w, struct route *r);

/* Returns the number of the local process of an id, or 0. Thread-safe. */
uint64_t route_number(struct runtime *rt, const struct class *class, mesh_bytes id);

/* Starts the process of r, which was not in the id table, and delivers the message. A failure has no visible effect:
 * MESH_EMOVED (it may not start here), MESH_ESTOPPING, MESH_EBACKOFF, MESH_ELIMIT, MESH_ENOMEM, or as route_deliver. A
 * call or cast to a quarantined id is consumed instead, and the call is answered with MESH_EBACKOFF. */
int route_activate(struct runtime *rt, struct worker *w, struct route *r);

/* Whether m starts its process even if the node is short of memory. It does if the id's state is in memory already, as
 * a snapshot or on its way from another node, if m frees memory, or if a refusal would end a supervision tree.
 * Thread-safe. */
bool route_must_start(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m);

/* Removes an ending actor from all tables and frees it. If messages are queued, returns false instead: the actor gets a
 * new pid, and runs init before the next message. Owner only. */
bool route_remove(struct runtime *rt, struct worker *w, struct actor *a);

/* Releases an actor that was acquired but not run, and enqueues it if a message has arrived meanwhile. */
void route_put_back(struct runtime *rt, struct worker *w, struct actor *a);

/* Frees an actor that is in no table. w: the running worker or NULL. */
void route_discard(struct runtime *rt, struct worker *w, struct actor *a);

/* Whether the mailbox has a request that could be overtaken if it were forwarded to another node. Owner only. */
bool route_has_ordered_requests(const struct actor *a);

/* Notes that senders on other nodes keep a mailbox of this class full. For about a quarter of a second, its full
 * mailboxes then admit some calls, so that those senders do not starve callers. Thread-safe. */
void route_note_crowd(struct class *class);

/* ---- For the other route_*.c files ---- */

/* Clears ACTOR_CLOSED, and tells the cluster layer if the mailbox has refused a request meanwhile. Owner only. */
void route_reopen(struct runtime *rt, struct actor *a);

/* Whether the receiver is suspended in a call that led to m. Under the stripe lock. */
bool route_is_cycle(struct runtime *rt, struct actor *a, const struct message *m);

/* Like limit_refuse, but counts nothing if the route's sender will wait for room. */
int route_refuse(struct runtime *rt, const struct route *r, enum limit limit, int error);

/* Checks whether m may be pushed to a: MESH_ECYCLE, MESH_EBUSY, or MESH_EMOVED if closed. Under the stripe lock. */
int route_admit(struct runtime *rt, struct actor *a, struct message *m);

/* Acquires a found actor, or pushes the message. Sets *queue if the caller must enqueue the actor after unlocking.
 * Fails like route_admit. Under the stripe lock. */
int route_deliver(struct runtime *rt, struct worker *w, struct actor *a, struct route *r, bool *queue);

#endif
