/* A node's membership in a cluster: connects the cluster state machine (src/cluster/shards), which assigns shards, with
 * the runtime, which runs the processes, and the transport, which carries messages.
 *
 * The cluster takes one event at a time, and all resulting actions are executed before the next. Events are therefore
 * queued for a single task, the runner. While it is active, requests join the same queue, so that they cannot overtake
 * a shard or snapshots that arrived earlier on their link. Otherwise the requesting thread routes them itself.
 *
 * While the runner is idle, most requests need no lock: a local request follows the cached route of its shard, and a
 * peer's goes straight to its process if that is active here or may start. The others consult the cluster under the
 * lock.
 *
 * Snapshots from a shard that is being released bypass the queue, because they are the response to an action.
 *
 *    membership, membership_view   shared state, joining, draining and closing; read-only queries
 *    links, events                 links to peers, and the cluster's inputs
 *    runner, actions               the queue, and the cluster's outputs
 *    drain, leaving                the progress and losses of a drain, and the account that drains and stops wait for
 *    requests, request_routing     calls and casts without a local process, and their routing
 *    route_cache, recalls          the lock-free route cache, and message order when a route changes
 *    barrier, stragglers           message order when a sender moves
 *    pending_calls, reply_batch    calls that await a peer, and their replies' path to the calling worker
 *    relay, relay_serve            requests and replies exchanged with C nodes; node/beam/ has those of Elixir Mesh
 *    credits, crowds               how senders take the pace of a receiver on another node
 *    probes                        deadlock detection across nodes */
#ifndef NODE_CORE_MEMBERSHIP_H
#define NODE_CORE_MEMBERSHIP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/node.h>

#include "actor/runtime/scheduler/background.h"
#include "base/util/list.h"
#include "cluster/shards/cluster.h"
#include "node/core/actions.h"
#include "node/core/calls/barrier.h"
#include "node/core/calls/credits.h"
#include "node/core/calls/crowds.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/reply_batch.h"
#include "node/core/calls/requests.h"
#include "node/core/calls/route_cache.h"
#include "node/core/calls/stragglers.h"
#include "node/core/drain.h"
#include "node/core/runner.h"
#include "node/core/transport.h"
#include "node/storage/store_proof.h"

struct beams;
struct node_link;
struct runtime;

struct membership_options {
    /* These are passed on to struct cluster_config, which explains them. */
    bool discovery, needs_discovered;
    uint32_t join_ms, claim_ms, boot_ms, suspect_ms, quiet_ms;
    uint32_t majority_of;

    uint32_t max_requests; /* limit on waiting requests, here and per peer; 0 for REQUESTS_MAX */
    uint32_t max_known;    /* the most pids of BEAM actors to cache; 0 for BEAM_KNOWN_MAX */
};

struct membership_stats {
    struct cluster_stats cluster;

    /* Current values. */
    uint64_t requests; /* the number of requests that are queued, parked or awaiting a peer's reply */
    uint64_t parked;
    uint64_t links;
    bool draining; /* membership_drain was called */
    bool drained;  /* the drain is complete */

    /* Totals since the node started. */
    uint64_t sent;      /* requests to other nodes */
    uint64_t received;  /* requests from other nodes */
    uint64_t served;    /* received requests that were for a local process */
    uint64_t moved;     /* received calls that were answered with `moved` */
    uint64_t lost;      /* calls whose link broke */
    uint64_t dropped;   /* casts that timed out or hit a limit */
    uint64_t conflicts; /* snapshots received for a shard that is already held here */
    uint64_t malformed; /* messages that violated the protocol */
};

/* The configured peers that refuse this node. */
struct membership_refusal {
    uint64_t peers;
    mesh_reason why; /* names one of these peers and its reason */
};

struct membership {
    /* Immutable after membership_create. */
    struct mesh_node *node;
    struct runtime *runtime;
    struct transport transport;
    struct beams *beams;
    uint64_t self_hash; /* identifies this run of the node in call chains (membership_hash_node) */
    uint32_t max_requests;
    uint64_t fresh_ns;   /* how long after membership_refresh requests may skip the check with the cluster */
    uint64_t suspect_ns; /* after a longer pause, the node stops serving until it has probed its peers */

    /* Read without the lock. */
    struct route_cache route_cache;
    _Atomic uint64_t clock;          /* the hybrid logical clock that requests and replies carry */
    _Atomic uint64_t fresh_until_ns; /* requests may bypass the cluster until this time of clock_now_ns */
    struct pending_tables pending;
    struct reply_batches replies;
    struct credits credits;
    struct crowds crowds;

    pthread_mutex_t lock;   /* guards the fields below */
    pthread_cond_t changed; /* signalled when the runner ends, a SYNCED arrives or the membership closes */
    struct cluster *cluster;
    struct node_link *links[CLUSTER_MEMBERS_MAX]; /* the links by peer number; each holds a reference */
    bool closed;                                  /* no more requests or states are accepted */
    bool draining;
    struct membership_refusal refusal;
    mesh_reason start_wait; /* what discovery is waiting for (membership_set_discovery), or "" */
    _Atomic bool drained;   /* all shards and states have left; also read without the lock */
    uint64_t updated_ns;    /* when the cluster's clock was last updated */
    uint64_t last_number;   /* the last number given to a sync or a recall */
    struct drain_progress drain;
    struct runner runner;
    struct requests requests;
    struct recalls recalls;
    struct barrier barrier;
    struct stragglers stragglers;
    struct action_state actions;
    struct store_proof proof;
    struct background search;      /* the job that finds out which capabilities have durable processes */
    struct list yields;            /* shard hand-offs to Elixir Mesh nodes (beam/yields.c) */
    struct membership_stats stats; /* the counters that are kept under this lock; membership_read_stats adds others */
};

/* Makes a running node a cluster member. It uses the transport at once. Call before the first call and capability. */
struct membership *membership_create(struct mesh_node *node, const struct membership_options *options,
                                     const struct transport *transport);

/* Begins to hand all shards and processes to other nodes, and does not wait: leaving_drain does. Idempotent. */
void membership_drain(struct membership *m);

/* Rejoins with the capabilities that the node had before it drained. MESH_ESTOPPING: the node is ending. */
int membership_undrain(struct membership *m);

/* Fails all requests with MESH_ESTOPPING and rejects new ones. States that no peer has confirmed stay here. The runner
 * still answers peers that ask to take a shard, so they need not wait for this node. Idempotent. */
void membership_close(struct membership *m);

/* Waits until the runner of a closed membership has ended for good. Call it from a plain thread in NODE_SENDING_OUTPUT,
 * just before the transport stops. */
void membership_end(struct membership *m);

/* Drops all links. Call after membership_end, once the transport and the runtime have stopped. */
void membership_unlink(struct membership *m);

/* Call after membership_unlink and runtime_fini. */
void membership_destroy(struct membership *m);

/* Registers a capability. Returns the errors of cluster_register. */
int membership_register(struct membership *m, const char *name, const mesh_capability_options *options);

/* Unregisters a capability if present, and waits up to timeout_ms until its shards are released and their idle
 * processes have ended. While shards are still held, the timeout counts from the hand-off's last progress. */
void membership_unregister(struct membership *m, const char *name, uint32_t timeout_ms);

/* Tells the cluster whether discovery has finished its first queries and dials, and whether a node that it could not
 * reach may be running. `why` tells health reports what discovery waits for, and may be "". Any thread. */
void membership_set_discovery(struct membership *m, bool is_discovered, bool is_in_doubt, const char *why);

/* See cluster_set_unreached. Any thread. */
void membership_set_unreached(struct membership *m, const char *name);

/* Reports that a new peer belongs to a cluster that already serves. Call it before node_link_up. Any thread. */
void membership_note_established(struct membership *m);

/* Reports that this node is linked to all nodes that its peers know (cluster_all_linked). Any thread. */
void membership_notify_all_linked(struct membership *m);

/* Records whether peers refuse this node while it boots, and returns the node's admission state from before the call.
 * `cause` may be NULL, to keep the last one. Any thread. */
enum cluster_admission membership_set_refusal(struct membership *m, enum cluster_refusal refusal,
                                              const struct membership_refusal *cause);

/* Makes a node that has only ever served alone release its shards and boot again (cluster_revoke_boot). Any thread. */
void membership_revoke_boot(struct membership *m);

/* Returns how many peers refuse this node and why, or zeros unless that keeps it from serving. Any thread. */
struct membership_refusal membership_read_refusal(struct membership *m);

/* Returns a hash that identifies one run of a node. It has no secret key, since all nodes must get the same value. */
uint64_t membership_hash_node(const char *name, uint32_t creation);

/* Returns references to the links of all C peers; membership_drop_peers drops them. Any thread, without the lock. */
struct node_link **membership_hold_peers(struct membership *m, size_t *count);
void membership_drop_peers(struct node_link **links, size_t count);

/* Whether a C node with this hash is linked. Any thread, without the lock. */
bool membership_has_peer(struct membership *m, uint64_t hash);

/* Waits until each C peer has confirmed that the messages sent to it so far have taken effect, or its link has ended.
 * False: until_ns has passed. Blocks; call it without the lock. */
bool membership_confirm(struct membership *m, uint64_t until_ns);

/* The two halves of membership_confirm. membership_send_syncs sends each C peer a SYNC and returns its number; call it
 * without the lock. The other counts the peers yet to answer up to `number`, and names one; it requires the lock. */
uint64_t membership_send_syncs(struct membership *m);
uint32_t membership_count_unconfirmed(const struct membership *m, uint64_t number, char peer[MESH_NAME_SIZE]);

/* Updates the cluster's clocks. Call it before any other use of the cluster. Requires the lock. */
void membership_refresh(struct membership *m);

/* Like membership_refresh, but does not extend the time in which requests may skip the cluster. Requires the lock. */
void membership_update_clocks(struct membership *m);

/* Extends the lease (the time until which handlers may run) if this node may serve, and otherwise revokes it. A revoked
 * lease is granted again only if `settled`, meaning that all actions have run. Requires the lock. */
void membership_update_lease(struct membership *m, bool settled);

/* Returns the hybrid logical clock that requests and replies carry. Sending does not advance it. Any thread. */
static inline uint64_t membership_clock(struct membership *m)
{
    return atomic_load_explicit(&m->clock, memory_order_relaxed);
}

/* Advances the clock to a peer's or the cluster's value. Relaxed: it publishes no other data. Any thread. */
static inline void membership_observe_clock(struct membership *m, uint64_t clock)
{
    uint64_t now = membership_clock(m);
    while (clock > now && clock < INT64_MAX &&
           !atomic_compare_exchange_weak_explicit(&m->clock, &now, clock, memory_order_relaxed, memory_order_relaxed))
        ;
}

#endif
