/* Keeps a starting node from serving while its configured peers refuse it. Runs on worker 0.
 *
 * A *configured* peer is one from a fixed list or from DNS. Gossip and epmd listings also find the nodes of other
 * clusters, so their refusals are ignored, unless they say that this node's name is in use. Only the connections that
 * this node dials count. The roster (the list of known nodes) records the refusals, and the cluster state machine
 * applies the result until the node first serves (cluster/shards/boot.c).
 *
 * Two nodes with different cookies refuse each other, so each reports its *standing* (status) in the handshake:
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

#endif
