/* Keeps a starting node from serving while its configured peers refuse it. Runs on worker 0.
 *
 * A *configured* peer is one from a fixed list or from DNS. Gossip and epmd listings also find the nodes of other
 * clusters, so their refusals are ignored, unless they say that this node's name is in use. Only the connections that
 * this node dials count. The roster records the refusals, and the cluster state machine applies the result until the
 * node first serves (cluster/shards/boot.c).
 *
 * Two nodes with different cookies refuse each other, so each states its *standing* in the handshake:
 *
 *    the peer that refuses                     this node waits
 *    serves, and has had peers                 until it is linked to a node that serves
 *    has itself been refused for boot_ms       not at all: a wrong node must not keep a right one from restarting
 *    any other                                 until it has a link
 *
 * A refusal ends when the peer is linked, is no longer listed, or has been down for boot_ms.
 *
 * A node may boot alone because a peer was silent or had no route. If that peer's first answer is a refusal, and it
 * serves and has had peers, the node stops serving and waits too. Later refusals never stop the node, because they may
 * come from a younger cluster. */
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
    uint64_t barred_ms, log_due_ms; /* when the state became CLUSTER_BARRED, and when that is logged next */

    _Atomic bool met_outcast; /* a node that its peers refuse has linked to this one; any worker, relaxed */
};

void admission_init(struct admission *a, const mesh_cluster_options *options);

/* Makes dials ask a refusing peer whether it serves, if any peer is configured. Call after discovery has started. */
void admission_begin(struct junction *j);

/* Whether the node was still booting or barred from serving at the last tick. */
static inline bool admission_is_pending(const struct admission *a)
{
    return a->state == CLUSTER_BOOTING || a->state == CLUSTER_BARRED;
}

/* Notes a new link's standing: a link to a node that its peers refuse must not let this node boot before it has dialled
 * its own peers. Call on the link's worker, before the membership gets the link. */
void admission_on_link_up(struct junction *j, const struct net_link *link);

/* Passes the current refusals to the cluster. Call at every tick of the transport, and after a refusal. */
void admission_tick(struct junction *j);

#endif
