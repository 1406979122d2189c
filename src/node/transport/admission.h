/* Keeps a starting node from serving while its configured peers refuse it, or may be running. Runs on worker 0.
 *
 * A *configured* peer is one from a fixed list, DNS or the node table. Gossip and epmd listings also find the nodes of
 * other clusters, so their refusals are ignored, unless they say that this node's name is in use, or need allow_plain.
 * Only the connections that this node dials count. The roster (the list of known nodes) records the refusals, and the
 * cluster state machine applies the result until the node first serves (cluster/shards/boot.c).
 *
 * Two nodes with different cookies refuse each other, so each reports its *serving state* in the handshake:
 *
 *    the peer that refuses                     this node waits
 *    serves, and has had peers                 until it is linked to a node that serves
 *    has itself been refused for boot_ms       not at all: a wrong node must not keep a right one from restarting
 *    any other                                 until it has a link
 *
 * A refusal ends when the peer is linked, is no longer listed, or has been down for boot_ms.
 *
 * A node may boot alone because a peer was silent or had no route. That peer's first answer may then be a refusal. If
 * the peer serves and has had peers, this node stops serving and waits too. Later refusals never stop the node, because
 * they may come from a younger cluster. */
#ifndef NODE_TRANSPORT_ADMISSION_H
#define NODE_TRANSPORT_ADMISSION_H

#include <stdatomic.h>

#include <mesh/cluster.h>

#include "cluster/shards/cluster.h"
#include "net/distribution/net.h"

struct junction;

struct admission {
    bool ignores_refusals; /* the option serve_when_refused */
    uint32_t boot_ms;
    enum cluster_admission state;
    uint64_t barred_ms, log_due_ms; /* when refusals began to keep the node from serving, and when to log that next */

    _Atomic bool met_outcast; /* a node that is refused by its own peers has linked to this one; any worker, relaxed */
};

void admission_init(struct admission *a, const mesh_cluster_options *options);

/* If any peer is configured, makes each refused dial ask whether the peer serves. Call after discovery has started. */
void admission_begin(struct junction *j);

/* Whether the node was still booting or barred from serving at the last tick. */
static inline bool admission_is_pending(const struct admission *a)
{
    return a->state == CLUSTER_BOOTING || a->state == CLUSTER_BARRED;
}

/* Notes the status that a new peer reported in its handshake. If other nodes refuse that peer, the local node must not
 * boot until it has dialled every node listed by its own discovery. Call on the link's worker, before node_link_up. */
void admission_on_link_up(struct junction *j, const struct net_link *link);

/* Passes the current refusals to the cluster. Call at every tick of the transport, and after a refusal. */
void admission_tick(struct junction *j);

/* ---- the wait for discovery: tells the cluster what a starting node knows about its peers ----
 *
 * A node without peers may take shards only if no other node holds them. The *first round* has ended when every
 * strategy has had an answer or a failure, and every listed node has been dialled once. The node is in *doubt* while a
 * dial or a query is inconclusive about whether a node runs, or a newly listed node has not been dialled yet. Both
 * waits time out, because this may be the only node that can serve.
 *
 * The node table lists only nodes that run, so every failed dial leaves a doubt, and an empty list ends the wait.
 *
 * In Kubernetes a failed dial proves nothing: a pod that restarts has a new address, and DNS caches the old one, or its
 * absence, for 30 s. So a pod that cannot reach a listed one waits until those answers have expired. The DNS list of
 * pods may be just as stale, so with wait_for_dns a node waits until the list has its own name. That wait has no
 * timeout, so it never ends if the service does not exist. */

struct start_wait {
    uint32_t timeout_ms;          /* how long the node waits for a node that may be running */
    bool needs_own_name;          /* the node waits until DNS lists it (wait_for_dns); constant */
    bool is_discovered;           /* every strategy has answered, and every listed node has been dialled once */
    bool is_in_doubt;             /* the cluster was last told that an unreached node may be running */
    uint64_t began_ms, listed_ms; /* when discovery began, and when its timeout began */
    uint64_t doubted_ms;          /* when a dial or query was last inconclusive about whether a node runs; 0 if never */
    uint64_t log_ms;              /* when the wait is next logged */
    uint32_t connected_ticks;     /* consecutive ticks in which this node was linked to all nodes its peers know */
};

/* Starts the wait. Call after discovery has started. */
void admission_begin_wait(struct junction *j, const mesh_cluster_options *options);

/* These update the wait for discovery. Call admission_check_wait after each change of the roster, and
 * admission_tick_wait every JUNCTION_TICK_MS. */
void admission_check_wait(struct junction *j);
void admission_tick_wait(struct junction *j);

#endif
