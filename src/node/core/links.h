/* The node's reference-counted record of a link to a peer. It is created by node_link_up, and outlives the connection
 * until its last request or event has ended. */
#ifndef NODE_CORE_LINKS_H
#define NODE_CORE_LINKS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <mesh/term.h>

#include "base/containers/share_tally.h"
#include "cluster/shards/cluster.h"
#include "node/core/calls/barrier.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/calls/stragglers.h"

struct block;
struct class;
struct membership;
struct peer_types;
struct worker;

enum { LINK_CLASSES = 16 };

/* One worker's count of references to a link (link_hold_share), on its own cache line. */
struct link_share {
    _Alignas(64) _Atomic uint32_t refs;
};

struct node_link {
    /* Immutable. */
    struct membership *m;
    void *peer;          /* the transport's handle */
    struct block *place; /* the peer's encoded name and creation (run number), for its pids; NULL if out of memory */
    mesh_pid self;       /* the peer's identity; only `node` and `creation` (its run number) are set */
    uint64_t hash;       /* identifies this run of the peer (membership_hash_node) */
    enum cluster_kind kind;
    uint32_t compact_max; /* the max_bytes of compact_read: this node's max_message, or 0 without full_compact */
    bool compact;         /* both ends support compact frames */
    bool full_compact;    /* the frames may have any length, and carry typed values */

    _Atomic(struct pending_calls *) calls; /* the peer's pending-call table; read it with link_pending */
    _Atomic(struct peer_types *) types;    /* the peer's numbers for types; NULL until one is needed */
    _Atomic bool is_down;                  /* node_link_down was called; written under membership->lock */
    _Atomic bool has_crashed;              /* the peer has announced a fatal signal; relaxed */

    /* Each call from the peer writes these two counters, so they are kept off the cache line that senders read. */
    _Alignas(64) _Atomic uint32_t refs;
    struct share_quota durable; /* the peer's calls in flight to durable processes here */

    /* Guarded by membership->lock. */
    uint16_t slot;          /* the peer's number in the cluster; 0 while the cluster does not have the link */
    uint64_t sync_number;   /* number of the latest SYNC sent to the peer */
    uint64_t synced;        /* the highest SYNC number that the peer has confirmed */
    uint32_t waiting_casts; /* the peer's casts that are queued or parked here */
    struct peer_barrier barrier;
    struct peer_stragglers stragglers;
    uint64_t event_bytes; /* total size of this link's events in the runner's queue */

    uint32_t accounts; /* the number of receivers for which the peer requires credit; guarded by credits.lock */

    uint32_t crowdings; /* backlog_count_crowdings after the peer's previous cast; link's thread only */
    struct class *class_cache[LINK_CLASSES];     /* the classes of recent requests, by hash; link's thread only */
    struct link_share shares[PENDING_PARTS_MAX]; /* reference counts, one for each part of the pending-call table */
};

/* Take and drop a reference, on any thread. The last drop releases the transport's handle and frees the link. */
struct node_link *link_hold(struct node_link *link);
void link_drop(struct node_link *link); /* NULL is allowed */

/* These take and drop a reference through a per-worker count, to avoid a contended cache line. Each nonzero count holds
 * one ordinary reference. The caller of link_hold_share must know that the link is alive. */
void link_hold_share(struct node_link *link, uint32_t share);
void link_drop_share(struct node_link *link, uint32_t share);

/* Waits until the threads that are sending a request over the link have finished (reservations in pending_calls.h).
 * That is quick unless a sender is preempted. Returns false after about a second. Call without a lock. */
bool link_await_reservations(const struct node_link *link);

/* Returns the peer's pending-call table, or NULL until the cluster has accepted the link. Acquire: pairs with the
 * release in event_apply_up. */
static inline struct pending_calls *link_pending(const struct node_link *link)
{
    return atomic_load_explicit(&link->calls, memory_order_acquire);
}

/* Whether a received pid is on the peer itself. A pid from a compact frame has no node name. */
static inline bool link_is_of_peer(const struct node_link *link, const mesh_pid *pid)
{
    return pid->node[0] == '\0' || (pid->creation == link->self.creation && strcmp(pid->node, link->self.node) == 0);
}

/* Returns a reference to a pid's encoded node identity, for ticket_end. NULL if its number is 0, or out of memory. */
struct block *link_place_of(const struct node_link *link, const mesh_pid *pid);

/* Handles a reply that another worker has read and passed to worker w in a batch (reply_batch.h). */
void link_handle_reply(struct node_link *link, struct worker *w, mesh_bytes message);

/* Tells a peer that this node had no room for a state that the peer handed over. The peer's drain then fails. */
void link_announce_drop(const struct node_link *link);

/* Tells the C peers that this node is ending on a fatal signal; its drain would otherwise look like a normal stop. */
void links_announce_crash(struct membership *m);

#endif
