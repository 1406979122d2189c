/* Recalls: the protocol that keeps a sender's requests in order while their route changes.
 *
 * A request is *recallable* if it comes straight from its origin, and both nodes support recalls. The receiver never
 * forwards it, because later requests could overtake it on a direct route. Delivery to a mailbox is final. Otherwise
 * the receiver *parks* it (keeps it waiting) until it can be delivered, expires or is recalled. Later requests for the
 * id wait behind it. So an id's undelivered requests wait at one peer at most: the one that last got the shard's
 * requests, or the one in the id's *route override* (a route for that id alone).
 *
 * Before the origin sends a request elsewhere, it suspends the shard and sends that peer `recall`. The peer returns the
 * shard's parked requests, oldest first, and replies `recalled`. They are rerouted ahead of those that waited at the
 * origin. The peer waits for no handler or third node, so a recall takes one round trip and cannot deadlock.
 *
 * A peer that learns where a parked request belongs sends `redirect` to trigger a recall, and names that node when it
 * returns the request. If the origin's route differs, as for a process still busy at the previous holder, the id gets a
 * route override. After RECALL_IDLE_MS, another recall removes the overrides. That time grows up to 32-fold if recalls
 * keep returning requests.
 *
 * All functions require membership->lock, unless noted. */
#ifndef NODE_CORE_CALLS_RECALLS_H
#define NODE_CORE_CALLS_RECALLS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/list.h"
#include "base/util/log/log.h"
#include "cluster/shards/cluster.h"
#include "node/core/calls/requests.h"

struct envelope;
struct link_event;
struct membership;
struct node_link;
struct recall_capability;

enum {
    RECALL_WAIT_MS = 3000,      /* how long a suspended shard waits for `recalled`; must be below CAST_WAIT_MS */
    RECALL_BACKLOG_MS = 60000,  /* the longest that a recall waits behind large messages */
    RECALL_LARGE_BYTES = 65536, /* a larger message is sent in fragments */
    RECALL_IDLE_MS = 1000,
    RECALL_BUCKETS = 64,
};

/* A node's recall state. It has at most one record per shard, and at most max_requests route overrides. */
struct recalls {
    struct recall_capability *capabilities[RECALL_BUCKETS]; /* hash table by name */
    struct list shards; /* the struct recall_shard of each shard with a recent recall or override */
    uint32_t suspended; /* the number of suspended shards */
    uint32_t overrides;
    uint64_t due_ns;   /* when recalls_run next has work, or UINT64_MAX */
    uint64_t prune_ns; /* when to free the entries of capabilities that no node has any more, or UINT64_MAX */
    struct log_limit log_limit;
};

void recalls_init(struct recalls *recalls);

/* Resumes all suspended shards and frees the recall state. Returned requests join the runner's queue. */
void recalls_close(struct membership *m);

/* Adjusts the cluster's route (`decision` and *peer) for a local request. The request waits while its shard is
 * suspended, and follows its id's override if there is one. May start a recall. Sets *cacheable if the result holds for
 * the whole shard. */
enum cluster_decision recalls_route(struct membership *m, const struct request *q, enum cluster_decision decision,
                                    uint16_t *peer, bool *cacheable);

/* Takes back a shard's requests from the peer that last got them. Call it before this node starts to serve the shard,
 * or new requests would overtake them. */
void recalls_on_hold(struct membership *m, mesh_bytes capability, uint32_t shard);

void recalls_on_redirect(struct node_link *link, const struct envelope *e);
void recalls_on_recalled(struct node_link *link, const struct envelope *e);

/* Takes back a local request that the peer has returned; `node` is where the peer says that it belongs. Returns false,
 * and leaves q with the caller, if no recall to this peer is open for its shard. */
bool recalls_take_back(struct node_link *link, struct request *q, mesh_bytes node);

/* Visits the requests that peers have returned, and that wait for the end of their recall. */
void recalls_visit_returned(struct membership *m, request_visitor *visit, void *context);

/* Ends the open recalls to a peer whose link is down, and forgets the routes to it. */
void recalls_on_link_down(struct membership *m, uint16_t slot);

/* Returns a deadline that allows for large messages in transit: wait_ms after their last progress, but no later than
 * RECALL_BACKLOG_MS after since_ns. Returns 0 if there were none. A shard's hand-off overtakes large casts on their
 * link, so the recall must wait until those casts have come back. */
uint64_t recalls_backlog_deadline_ns(const struct membership *m, uint64_t since_ns, uint64_t wait_ms);

/* Whether recalls keep returning the requests of q's shard. If so, their own traffic must not extend q's deadline. */
bool recalls_is_repeating(struct membership *m, const struct request *q);

/* Expires recalls, pauses and overrides. Returns the number of recalls that timed out. */
uint32_t recalls_run(struct membership *m, uint64_t now_ns);

/* ---- at the receiver of a request ---- */

bool recalls_is_recallable(const struct membership *m, const struct request *q);

/* Keeps a peer's request waiting because it belongs at `peer`, and sends `redirect` so that its origin recalls it. */
void recalls_redirect(struct membership *m, struct request *q, uint16_t peer);

/* Moves the parked requests that a peer recalls to the event's list `returned`. */
void recalls_collect(struct membership *m, struct link_event *recall);

/* After a link is lost, treats the casts that came over it and still wait here as local ones, and reroutes them. The
 * caller must hold a reference to the link. */
void recalls_adopt(struct membership *m, struct node_link *link);

/* Returns the requests from recalls_collect to the peer, frees them, and sends `recalled`. Call without the lock. */
void recalls_return(struct membership *m, struct link_event *recall);

#endif
