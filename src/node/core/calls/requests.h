/* Requests: calls and casts, local or from a peer, that cannot be delivered to a local process at once.
 *
 * A request is in exactly one place at a time:
 *
 *    queued    in the runner's queue, behind earlier work
 *    parked    until its shard changes, or its origin recalls it (recalls.h)
 *    pending   until a peer replies (pending_calls.h)
 *    owned     by the thread that is working on it
 *
 * The thread that removes a request owns it, and ends it or moves it to its next place, so it ends once. */
#ifndef NODE_CORE_CALLS_REQUESTS_H
#define NODE_CORE_CALLS_REQUESTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/process/discard.h"
#include "base/containers/share_tally.h"
#include "base/containers/wheel.h"
#include "base/util/list.h"
#include "node/core/runner.h"
#include "node/core/wire/envelope.h"

struct beam_actor;
struct block;
struct class;
struct membership;
struct node_link;
struct route;
struct worker;

enum {
    REQUESTS_MAX = 65536, /* the most requests that wait here, and the most calls pending at one peer */
    REQUEST_BUCKETS = 1024,
    REQUEST_CELLS = 4096,
    CAST_WAIT_MS = 5000, /* how long a cast waits for a node to accept it */
    /* Casts that wait at a limit on processes give up after this time, if very many are waiting and none is
     * delivered. */
    CAST_STALL_MS = 60000,
};

enum request_state { REQUEST_FREE, REQUEST_QUEUED, REQUEST_PARKED };

struct request {
    struct runner_item item; /* must be the first field */
    enum request_state state;
    struct timer timer; /* the deadline while the request is queued or parked, or else the time of its next retry */

    /* A local request sets `message` and `class`. A peer's request sets `from`, `block` and `from_number`. A cast that
     * a peer has returned, or whose link has ended, counts as local but sets only `block`. */
    struct message *message;
    struct class *class;
    struct node_link *from; /* the link on which the request arrived; holds a reference */
    struct block *block;    /* owns the bytes of the names and terms below */
    uint64_t from_number;   /* the peer's call number; 0 for a cast */

    mesh_bytes capability, module, id;
    mesh_term payload, init_arg;
    const mesh_trace *traceparent; /* the trace context, or NULL */
    uint64_t deadline_ns;          /* the request's deadline, or 0 for none */
    uint64_t parked_ns;            /* when the request first had to wait (for a cast, also at a peer), or 0 */
    uint64_t number;               /* the call's number in the pending-call table */
    /* The clock of the request's origin when it was sent (stragglers.h), or 0 if unknown. */
    uint64_t stamp;
    uint32_t hash; /* phash2 of the id */
    uint32_t shard;
    uint16_t hint; /* the peer to try next, from a `moved` reply or to be named in one; 0 if none */
    uint8_t hops;
    uint8_t tries; /* the number of reroutes in a row; request_requeue parks the request after too many */
    bool cast;
    uint8_t once;  /* enum message_once: a post, a call with a key, or a client's call; 0 for a cast */
    bool followed; /* a peer has sent the request here because its process is still busy on this node */
    bool woken;    /* the request has waited here, and is therefore allowed one more hop */
    bool accepted; /* the request was queued or parked; a local cast's sender has then returned */

    /* These keep requests in order while their route changes (recalls.h). */
    bool direct;     /* the request came straight from its origin, which may recall it */
    bool redirected; /* the request's origin has been sent `redirect` */
    bool relayed;    /* the request is local, and the next node is to forward it to the holder */
    bool ordered;    /* the request keeps its order: later ones from its node to its id wait behind it */
    /* A mailbox has given the request back. Its origin is unknown, so all later requests to its id wait behind it. */
    bool from_mailbox;
    /* The cast's sender may have moved (barrier.h), so later requests from any node wait behind it. */
    bool is_straggler;
    bool is_deferred;    /* the request is parked until a peer's stragglers have arrived (stragglers.h) */
    bool behind_release; /* the request is parked until its process ends, reopens its mailbox or has room */
    bool is_spread;      /* the request is counted in requests->spread */
    bool counted;        /* the request is counted in requests->waiting */

    /* These are used only if the receiver is an actor on a BEAM node (beam_state.h). */
    uint8_t stage;            /* an enum beam_stage: how far the delivery has got */
    uint8_t pauses;           /* the number of back-offs because the shard's owner was absent */
    struct beam_actor *actor; /* the receiver, or NULL; holds a reference */
    struct list of_actor;
    uint64_t callee; /* the number of the pid that the request was sent to, or 0 */

    uint32_t chain_count;
    const struct chain_entry *chain; /* the calls that led to this one: in the message, or a copy in `space` */
    _Alignas(struct chain_entry) uint8_t space[];
};

/* The queued and parked requests. Guarded by membership->lock. */
struct requests {
    struct list parked[REQUEST_BUCKETS]; /* the parked requests, hashed by capability and shard */
    uint32_t count;                      /* the number of queued and parked requests */
    uint32_t parked_count;
    uint32_t deferred;  /* the number of requests with is_deferred */
    uint32_t own_casts; /* the number of local casts; node_link.waiting_casts counts the others */
    /* The number of casts that came over a link. They are limited by queued_bytes, and not by max_requests. */
    uint32_t foreign;
    /* The number of foreign casts, counting at most request_places_max for each id. Also read without the lock. */
    _Atomic uint32_t spread;
    bool awaits_discovery;            /* some requests may be parked until discovery has found their capability */
    struct share_tally by_capability; /* the queued and parked requests, without the foreign casts */
    struct wheel deadlines;
    uint32_t parked_by_hash[REQUEST_CELLS];
    uint64_t reopenings; /* how often a process has reopened its mailbox (request_on_reopened) */

    /* The number of casts that were delivered after a wait, in all and by id hash, and the time of the last delivery.
     * The counts may wrap around. Relaxed; they need no lock. */
    _Atomic uint32_t delivered, delivered_by_hash[REQUEST_CELLS];
    _Atomic uint64_t delivered_ns;

    /* Counts of the waiting requests that the lock-free paths must not overtake, indexed by id hash or by shard. A
     * collision only sends a request down the slow path. runtime->routing.waiting is the sum. */
    _Atomic uint32_t waiting[REQUEST_CELLS];
};

void requests_init(struct requests *requests);

/* Returns the cell of a capability in the tallies of waiting requests and of pending calls. */
uint16_t request_cell_of(mesh_bytes capability);

/* Whether q has waited before. Being queued counts only for a local request. */
static inline bool request_has_waited(const struct request *q)
{
    return q->parked_ns != 0 || (q->accepted && q->from == NULL);
}

/* Whether q is a cast that has come over a link. That includes this node's own casts, if a peer has returned them. */
static inline bool request_is_foreign_cast(const struct request *q)
{
    return q->cast && q->message == NULL;
}

/* Whether q is a cast whose sender can no longer be told of a refusal. Only queued_bytes may refuse it. */
static inline bool request_is_accepted_cast(const struct request *q)
{
    return q->cast && (q->message == NULL || q->message->is_accepted || request_has_waited(q));
}

/* ---- without the lock ---- */

/* Wraps a local message in a request; `hash` is the id's phash2. request_free leaves the message with the caller, but
 * all other functions that end a request consume the message. Returns NULL if out of memory. */
struct request *request_from_message(const struct route *r, uint32_t hash);

/* Builds a request for a call that was already sent. This function therefore cannot fail. Most such calls only end with
 * an error, so a typed payload (a frame) is not converted until request_make_term. */
struct request *request_from_call(const struct route *r, uint32_t hash);

/* Converts q's payload to a term, which is required before q is sent again. Errors: MESH_ENOMEM. */
int request_make_term(struct request *q);

/* Builds a request from *e and a copy of the `bytes` that it was decoded from. Returns NULL if out of memory. */
struct request *request_from_peer(struct node_link *from, mesh_bytes bytes, const struct envelope *e);

/* Returns the deadline of a peer's request whose remaining time is left_ms, or 0 for no deadline. */
static inline uint64_t request_deadline_in(uint64_t left_ms, uint64_t now_ns)
{
    return left_ms != 0 && left_ms <= ENVELOPE_LEFT_MAX_MS ? now_ns + left_ms * 1000000 : 0;
}

/* Frees a request that the caller owns, and sends no reply. Never use it on a cast that was queued or parked. */
void request_free(struct request *q);

/* Frees an owned cast that was forwarded or discarded, with its message. */
void request_finish_cast(struct membership *m, struct worker *w, struct request *q);

/* Fails and frees an owned request. w is the worker if the caller is inside the runtime, and otherwise NULL. */
void request_end(struct membership *m, struct worker *w, struct request *q, int error);

/* Fails all requests of a private list, linked by item.in. */
void request_end_all(struct membership *m, struct list *requests, int error);

/* Counts and logs a cast that is dropped after its sender has returned. */
void request_report_dropped(struct membership *m, mesh_bytes capability, mesh_bytes module, int error,
                            enum discard_cause cause);

/* Queues an owned request for rerouting. Returns false, and leaves q with the caller, if the membership is closed. */
bool request_reroute(struct membership *m, struct request *q);

/* Whether a call came from another node, either directly or by way of the mailbox of a process that has moved. */
bool request_has_remote_caller(const struct request *q);

/* Whether a local message is a call from a peer. Posts (exactly-once casts) do not count. */
bool request_is_remote_call(const struct message *call);

/* These update and read the number of waiting requests. `key` is an id's hash or a shard. The lock is not needed. */
void request_count_waiting(struct membership *m, uint32_t key, bool waits);

uint32_t request_count_ahead(struct membership *m, uint32_t key);

/* Returns the most new requests that may wait for one process. */
uint32_t request_places_max(const struct membership *m);

/* The `has_waiting` and `reopened` hooks of runtime->routing. */
bool request_has_waiting(void *context, const struct class *class, mesh_bytes id);
void request_on_reopened(void *context, const struct class *class, uint32_t shard);

/* ---- with the lock ---- */

/* Sets q->shard, and returns the shard count: the cluster's if known, and otherwise the local one. */
uint32_t request_find_shard(struct membership *m, struct request *q);

/* Returns the hash bucket with a shard's parked requests, oldest first. request_is_in filters out other shards. */
struct list *request_bucket(struct membership *m, mesh_bytes capability, uint32_t shard);
bool request_is_in(const struct request *q, mesh_bytes capability, uint32_t shard);

bool request_has_same_receiver(const struct request *a, const struct request *b);

/* Returns the newest waiting request that q must not overtake, or NULL. A request that another node has forwarded has
 * no fixed route, and so keeps its order only behind one that waits for room. */
const struct request *request_parked_before(struct membership *m, const struct request *q);

/* Visits all queued and parked requests, including those of open recalls. `visit` must not move them. */
typedef void request_visitor(void *context, struct request *q);
void request_visit_waiting(struct membership *m, request_visitor *visit, void *context);

/* Visits the requests in a list of runner items. */
void request_visit_list(struct list *items, request_visitor *visit, void *context);

/* Makes this node the origin of a peer's cast. The caller must hold a reference to that link. */
void request_make_local(struct request *q);

/* Estimates how many requests a stop would lose now: casts, and requests that a peer is about to recall. The runner's
 * queue is counted only once the node refuses new requests, because until then it may never be empty. */
uint64_t request_count_unsettled(struct membership *m);

/* request_enlist queues or parks an owned request, and request_delist takes ownership back. */
void request_enlist(struct membership *m, struct request *q, enum request_state state);
void request_delist(struct membership *m, struct request *q);

/* Queues an owned request for rerouting, or parks it after too many reroutes. The membership must not be closed. */
void request_requeue(struct membership *m, struct request *q);

/* Moves a shard's parked requests (CLUSTER_ALL: all of the capability) to the front of the queue. A capability whose
 * data is NULL stands for all. */
void request_wake(struct membership *m, mesh_bytes capability, uint32_t shard);

/* Returns how much of wait_ms remains since a shard hand-off last made progress. It extends the timeouts of casts and
 * recalls, which may be queued behind the hand-off's snapshots for any length of time on a slow link. */
uint32_t request_extension_ms(const struct membership *m, uint32_t wait_ms);

/* Extends a cast's deadline by request_extension_ms. Its timer must not be running. Has no effect on a call. */
void request_extend_cast(const struct membership *m, struct request *q, uint64_t now_ns);

/* Moves all expired requests, wherever they wait, to `out`. */
void request_collect_expired(struct membership *m, uint64_t now_ns, struct list *out);

/* Closes the pending-call tables and moves their requests to `sent`, and all others to `waiting`. */
void request_collect_all(struct membership *m, struct list *waiting, struct list *sent);

#endif
