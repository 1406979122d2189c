/* Requests: calls and casts that cannot be given to a process on this node at once. Where they wait, and how they end.
 *
 * A request began on this node, with a message of the runtime, or came from a peer. It is in one place at a time:
 *
 *   queued      in the queue of the runner, behind what has to be carried out first
 *   parked      until something changes in its shard, or its origin recalls it (returns.h)
 *   in a lane   until another node answers (lane.h)
 *   no place    with the thread that works on it
 *
 * Whoever takes a request out of its place has it alone, and ends it or puts it into the next one. So it ends once. */
#ifndef NODE_REQUESTS_H
#define NODE_REQUESTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/list.h"
#include "containers/wheel.h"
#include "node/runner.h"
#include "node/wire/envelope.h"
#include "runtime/message.h"

struct beam_actor;
struct block;
struct class;
struct membership;
struct node_link;
struct route;
struct worker;

enum {
    REQUESTS_MAX = 65536, /* that may wait here, and as many for the answers of each peer: then MESH_EBUSY */
    REQUEST_BUCKETS = 1024,
    REQUEST_CELLS = 4096,
    CAST_WAIT_MS = 5000, /* so long a cast waits for a node that takes it */
};

enum request_state { REQUEST_FREE, REQUEST_QUEUED, REQUEST_PARKED };

struct request {
    struct runner_item item; /* first */
    enum request_state state;
    struct timer timer; /* in requests->deadlines, while it is queued or parked */

    /* One that began here has a message and a class; one that came from a peer has the next three. A cast that was
     * returned or adopted (returns.h) counts as one that began here, and has only the block. */
    struct message *message;
    struct class *class;
    struct node_link *from; /* counted */
    struct block *block;    /* the bytes that the views below point into */
    uint64_t from_number;   /* that the peer has given it; 0: it is a cast */

    mesh_bytes capability, module, id;
    mesh_term payload, init_arg;
    const mesh_trace *traceparent; /* NULL: none */
    uint64_t deadline_ns;          /* 0: none */
    uint64_t parked_ns;            /* when it was first parked at this node; 0: never */
    uint64_t trace;                /* the same at all nodes that it comes by */
    uint64_t number;               /* in its lane */
    uint32_t hash;                 /* phash2 of the id */
    uint32_t shard;
    uint16_t hint; /* the peer to be asked, as another node has said, or as its origin is to be told; 0: none */
    uint8_t hops;  /* how often it has been sent from node to node */
    uint8_t tries; /* see request_requeue */
    bool cast;
    uint8_t once;  /* of a call: enum message_once */
    bool followed; /* as in struct cluster_request */
    bool woken;    /* it was parked, and may be sent once more */
    bool accepted; /* it has waited here: of a cast that began here nobody can be told any more that it is refused */

    /* For its order: see recalls.h. */
    bool direct;         /* it came straight from its origin, which may recall it */
    bool redirected;     /* its origin has been asked to */
    bool relayed;        /* it began here, and the next node is to forward it */
    bool ordered;        /* later requests for its id from the same node wait while it is parked */
    bool behind_release; /* it is parked until a process with a closed mailbox ends or opens it */
    bool counted;        /* by request_count_waiting */

    /* For a process of a BEAM node: see beam_state.h. */
    uint8_t part;             /* enum beam_part */
    uint8_t pauses;           /* how often the owner of the shard was not there */
    struct beam_actor *actor; /* counted; or NULL */
    struct list of_actor;
    uint64_t callee; /* the number of the pid that it was sent to; 0: to none */

    uint32_t chain_count;
    const struct link_of_chain *chain; /* the message's; of one that came: in space, as in the envelope */
    _Alignas(struct link_of_chain) uint8_t space[];
};

/* The requests that are queued or parked. Under the membership's lock. */
struct requests {
    struct list parked[REQUEST_BUCKETS]; /* by capability and shard */
    uint32_t count;                      /* of those that are queued or parked … */
    uint32_t parked_count;               /* … and of those that are parked */
    struct wheel deadlines;
    uint32_t parked_by_hash[REQUEST_CELLS];
    uint64_t reopenings; /* calls of request_on_reopened */

    /* By the hash of an id, or by shard: requests that a new one must not overtake on a path without the lock. Cells
     * are shared, which only sends some requests the slow way. elsewhere.waiting is their sum. */
    _Atomic uint32_t waiting[REQUEST_CELLS];
};

void requests_init(struct requests *requests);

/* ---- without the lock ---- */

/* Makes a request of a message of this node. hash: phash2 of the id. The message stays the caller's until the request
 * ends otherwise than by request_free. NULL: no memory. */
struct request *request_from_message(const struct route *r, uint32_t hash);

/* The same of a call with a short id that has been sent, and cannot be refused any more. */
struct request *request_from_call(const struct route *r, uint32_t hash);

/* Makes a request of one that a peer has sent. bytes: that *e was read from; they are copied. NULL: no memory. */
struct request *request_from_peer(struct node_link *from, mesh_bytes bytes, const struct envelope *e);

/* When a request that a peer has sent is late; 0: never. */
uint64_t request_deadline_ns(const struct envelope *e, uint64_t now_ns);

/* Frees a request that is in no place, and tells nobody. */
void request_free(struct request *q);

/* Ends a request that is in no place: its caller is told the error. w: the running worker, entered, or NULL. */
void request_end(struct membership *m, struct worker *w, struct request *q, int error);

/* The same for all requests of a list of the caller's own, by item.in. */
void request_end_all(struct membership *m, struct list *requests, int error);

/* Counts a cast that ends without having been handled. */
void request_count_dropped(struct membership *m);

/* Has a request that is in no place routed again, behind all that is in the queue. False: the membership is closed, and
 * the request still the caller's. */
bool request_again(struct membership *m, struct request *q);

/* Whether the caller of a request is on another node. The request then came from there, or it was in the mailbox of a
 * process that has moved away. */
bool request_is_passed_on(const struct request *q);

/* The same of a call that is a message of this node. */
bool request_is_of_peer(const struct message *call);

/* Adds 1 to the cell of a hash or a shard in requests->waiting, or takes it back. With or without the lock. */
void request_count_waiting(struct membership *m, uint32_t key, bool waits);

/* Whether that cell is not 0. */
bool request_any_waiting(struct membership *m, uint32_t key);

/* The `has_waiting` and `reopened` of runtime->elsewhere. */
bool request_has_waiting(void *context, const struct class *class, mesh_bytes id);
void request_on_reopened(void *context, const struct class *class, uint32_t shard);

/* ---- with the lock ---- */

/* Sets the shard of a request, and returns the shard count: as the cluster knows it, or else this node. */
uint32_t request_find_shard(struct membership *m, struct request *q);

/* The list with the parked requests of a shard, among others, oldest first; and whether one is of that shard. */
struct list *request_bucket(struct membership *m, mesh_bytes capability, uint32_t shard);
bool request_is_in(const struct request *q, mesh_bytes capability, uint32_t shard);

/* The newest parked request that q may not overtake: for the same id, from the same node, and ordered. Or NULL. */
const struct request *request_parked_before(struct membership *m, const struct request *q);

/* Makes this node the origin of a cast from a peer. The caller has a count of that link. */
void request_make_own(struct request *q);

/* Whether a stop now would lose casts, or requests that a peer is about to recall. */
bool request_any_unsettled(struct membership *m);

/* Queues or parks a request that is in no place, and takes one out. */
void request_enlist(struct membership *m, struct request *q, enum request_state state);
void request_delist(struct membership *m, struct request *q);

/* As request_again; the membership is not closed. A request for which this was called too often in a row is parked. */
void request_requeue(struct membership *m, struct request *q);

/* Moves the requests that are parked for a shard (CLUSTER_ALL: for any of the capability) to the front of the queue. */
void request_wake(struct membership *m, mesh_bytes capability, uint32_t shard);

/* Moves all requests that are late to `out`, from all places. */
void request_collect_late(struct membership *m, uint64_t now_ns, struct list *out);

/* Takes all requests out of their places, and closes the lanes. Those that were in lanes go to `sent`, the others to
 * `waiting`. */
void request_collect_all(struct membership *m, struct list *waiting, struct list *sent);

#endif
