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
#include "base/containers/wheel.h"
#include "base/util/list.h"
#include "base/util/log/log.h"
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
    REQUESTS_MAX = 65536, /* the most that wait here, and that are pending per peer; MESH_EBUSY beyond that */
    REQUEST_BUCKETS = 1024,
    REQUEST_CELLS = 4096,
    CAST_WAIT_MS = 5000, /* how long a cast waits for a node to accept it */
};

enum request_state { REQUEST_FREE, REQUEST_QUEUED, REQUEST_PARKED };

struct request {
    struct runner_item item; /* must be first */
    enum request_state state;
    struct timer timer; /* in requests->deadlines while queued or parked; without a deadline, for a retry */

    /* A local request has message and class; a peer's has the next three fields. A returned or adopted cast (recalls.h)
     * counts as local, but has only the block. */
    struct message *message;
    struct class *class;
    struct node_link *from; /* holds a reference */
    struct block *block;    /* backs the names and terms below */
    uint64_t from_number;   /* the peer's call number; 0 for a cast */

    mesh_bytes capability, module, id;
    mesh_term payload, init_arg;
    const mesh_trace *traceparent; /* may be NULL */
    uint64_t deadline_ns;          /* 0 for none */
    uint64_t parked_ns;            /* when it was first parked here, or arrived as a cast that had waited; or 0 */
    uint64_t number;               /* in the pending-call table */
    uint32_t hash;                 /* phash2 of the id */
    uint32_t shard;
    uint16_t hint; /* peer to try, named by another node or to be named to the origin; or 0 */
    uint8_t hops;
    uint8_t tries; /* consecutive reroutes: see request_requeue */
    bool cast;
    uint8_t once;            /* enum message_once; calls only */
    bool followed;           /* as in struct cluster_request */
    bool woken;              /* was parked, so it gets one more hop */
    bool accepted;           /* has waited here, so a local cast's sender cannot get an error any more */
    bool found_full_mailbox; /* a full mailbox refused it, and it had not waited for room */

    /* Ordering (recalls.h). */
    bool direct;         /* came straight from its origin, which may recall it */
    bool redirected;     /* its origin was sent `redirect` */
    bool relayed;        /* local, and the next node is to forward it */
    bool ordered;        /* while it is parked, later requests for its id from the same node wait */
    bool behind_release; /* parked until a process with a closed mailbox ends or reopens it, or a limit has room */
    bool counted;        /* request_count_waiting has counted it */

    /* For an actor on a BEAM node (beam_state.h). */
    uint8_t stage;            /* enum beam_stage */
    uint8_t pauses;           /* back-offs because the shard's owner was absent */
    struct beam_actor *actor; /* holds a reference; may be NULL */
    struct list of_actor;
    uint64_t callee; /* number of the pid that it was sent to, or 0 */

    uint32_t chain_count;
    const struct chain_entry *chain; /* the message's or, in wire form, a copy in `space` */
    _Alignas(struct chain_entry) uint8_t space[];
};

/* The queued and parked requests. Guarded by membership->lock. */
struct requests {
    struct list parked[REQUEST_BUCKETS]; /* hashed by capability and shard */
    uint32_t count;                      /* queued or parked */
    uint32_t parked_count;
    bool awaits_discovery; /* some may be parked because of cluster_is_discovering */
    struct wheel deadlines;
    uint32_t parked_by_hash[REQUEST_CELLS];
    uint64_t reopenings; /* calls of request_on_reopened */

    /* Counts, by id hash or by shard, the requests that the lock-free paths must not overtake. A collision only sends a
     * request down the slow path. runtime->routing.waiting is the sum. */
    _Atomic uint32_t waiting[REQUEST_CELLS];
};

void requests_init(struct requests *requests);

/* Whether a request has waited, and so may go on waiting for room. Being queued counts only for a local request. */
static inline bool request_has_waited(const struct request *q)
{
    return q->parked_ns != 0 || (q->accepted && q->from == NULL);
}

static inline bool request_waited_at_peer(const struct envelope *e)
{
    return e->op == ENVELOPE_CAST && e->left_ms < CAST_WAIT_MS;
}

/* ---- without the lock ---- */

/* Wraps a local message; hash is the id's phash2. request_free leaves the message with the caller, and every other end
 * consumes it. Returns NULL if out of memory. */
struct request *request_from_message(const struct route *r, uint32_t hash);

/* Like request_from_message, for a sent call that can no longer be rejected. Aborts if out of memory. */
struct request *request_from_call(const struct route *r, uint32_t hash);

/* Builds a request from *e and a copy of the `bytes` that it was decoded from. Returns NULL if out of memory. */
struct request *request_from_peer(struct node_link *from, mesh_bytes bytes, const struct envelope *e);

/* Returns the deadline of a peer's request, or 0 for none. */
uint64_t request_deadline_ns(const struct envelope *e, uint64_t now_ns);

/* Frees an owned request without notifying its caller. It must not be an accepted cast. */
void request_free(struct request *q);

/* Frees an owned cast that was forwarded or discarded, with its message. */
void request_finish_cast(struct membership *m, struct worker *w, struct request *q);

/* Fails and frees an owned request. w is the entered worker, or NULL. */
void request_end(struct membership *m, struct worker *w, struct request *q, int error);

/* Fails all requests of a private list, linked by item.in. */
void request_end_all(struct membership *m, struct list *requests, int error);

/* Counts and logs a cast that is dropped after its sender has returned. */
void request_report_dropped(struct membership *m, mesh_bytes capability, mesh_bytes module, int error,
                            enum discard_cause cause);

/* Queues an owned request for rerouting. Returns false, and leaves q with the caller, if the membership is closed. */
bool request_reroute(struct membership *m, struct request *q);

/* Whether a call's caller is on another node: it came from a peer, directly or through a migrated process's mailbox. */
bool request_has_remote_caller(const struct request *q);

/* Like request_has_remote_caller, for a local message. */
bool request_is_remote_call(const struct message *call);

/* Change and read the counter of a hash or shard in requests->waiting. The lock is optional. */
void request_count_waiting(struct membership *m, uint32_t key, bool waits);

uint32_t request_count_ahead(struct membership *m, uint32_t key);

/* The `has_waiting` and `reopened` hooks of runtime->routing. */
bool request_has_waiting(void *context, const struct class *class, mesh_bytes id);
void request_on_reopened(void *context, const struct class *class, uint32_t shard);

/* ---- with the lock ---- */

/* Sets q->shard, and returns the shard count: the cluster's if known, and otherwise the local one. */
uint32_t request_find_shard(struct membership *m, struct request *q);

/* Returns the hash bucket with a shard's parked requests, oldest first. request_is_in filters out other shards. */
struct list *request_bucket(struct membership *m, mesh_bytes capability, uint32_t shard);
bool request_is_in(const struct request *q, mesh_bytes capability, uint32_t shard);

/* Returns the newest parked request that q must not overtake (same id and node, and ordered), or NULL. */
const struct request *request_parked_before(struct membership *m, const struct request *q);

/* Makes this node the origin of a peer's cast. The caller must hold a reference to that link. */
void request_make_local(struct request *q);

/* Returns about how many casts, or requests that a peer is about to recall, stopping now would lose. The runner's
 * queue counts only once the node refuses new requests, since it may never be empty before. */
uint64_t request_count_unsettled(struct membership *m);

/* request_enlist queues or parks an owned request, and request_delist takes ownership back. */
void request_enlist(struct membership *m, struct request *q, enum request_state state);
void request_delist(struct membership *m, struct request *q);

/* Like request_reroute, with an open membership. Parks a request that was requeued too often in a row. */
void request_requeue(struct membership *m, struct request *q);

/* Moves a shard's parked requests (CLUSTER_ALL: all of the capability) to the front of the queue. A capability whose
 * data is NULL stands for all. */
void request_wake(struct membership *m, mesh_bytes capability, uint32_t shard);

/* Returns what remains of wait_ms if it counts from the last progress of a handover. A cast or a recall may be waiting
 * behind states, which take any time on a slow link. */
uint32_t request_extension_ms(const struct membership *m, uint32_t wait_ms);

/* Extends a cast's deadline by request_extension_ms. Its timer must not be running. Has no effect on a call. */
void request_extend_cast(const struct membership *m, struct request *q, uint64_t now_ns);

/* Moves all expired requests, wherever they wait, to `out`. */
void request_collect_expired(struct membership *m, uint64_t now_ns, struct list *out);

/* Closes the pending-call tables and moves their requests to `sent`, and all others to `waiting`. */
void request_collect_all(struct membership *m, struct list *waiting, struct list *sent);

#endif
