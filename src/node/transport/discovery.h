/* Node discovery: runs the strategies and the *roster*, which decides which nodes to dial and when, on worker 0. It
 * reports links and failed dials to the roster, and dials for it. A node without strategies uses the node table of its
 * database (net/discovery/node_table.h), in which a node with strategies is passive. Even without any source, the
 * roster restores lost links.
 *
 * admission.h and separation.c use the results to decide when to serve and what to report.
 *
 * Functions run on worker 0 unless noted. */
#ifndef NODE_TRANSPORT_DISCOVERY_H
#define NODE_TRANSPORT_DISCOVERY_H

#include <uv.h>

#include <mesh/cluster.h>

#include "net/discovery/strategy.h"

struct junction;
struct discovery_event;

enum { JUNCTION_STRATEGIES_MAX = ROSTER_SOURCES_MAX - 1 };

/* A running discovery strategy. */
struct junction_strategy {
    const struct discovery_strategy *ops;
    struct discovery *running;
    const struct discovery_status *status;
};

struct junction_discovery {
    struct roster roster;
    struct junction_strategy strategies[JUNCTION_STRATEGIES_MAX];
    size_t strategy_count;
    /* The node table of a node that finds its peers by other strategies; zeroed if there is none. */
    struct junction_strategy passive;
    uv_timer_t timer; /* fires when the roster is next due */
    uv_async_t wake;  /* wakes worker 0 for the queued events */

    /* The event queue, guarded by junction->lock. It needs no limit: worker 0 creates every link, so events cannot pile
     * up while that worker is busy. */
    struct discovery_event *events, **events_end;
    bool is_running; /* discovery has started and not stopped; only worker 0 writes it */
};

/* Checks the strategies, and loads their files into empty buffers, one for each. It may block, so call it on a plain
 * thread. Errors: MESH_EINVAL, MESH_ESYSTEM, MESH_ENOMEM. */
int junction_discovery_prepare(const mesh_cluster_options *options, mesh_buf files[], mesh_reason *reason);

/* Starts discovery with the files from junction_discovery_prepare. Call junction_discovery_stop even if it fails. */
int junction_discovery_start(struct junction *j, const mesh_cluster_options *options, const mesh_buf files[],
                             mesh_reason *reason);

/* Stops discovery, and calls junction_part_closed once for each strategy and libuv handle. Later events are ignored. */
void junction_discovery_stop(struct junction *j);

/* Whether these are the options of a command-line tool, which dials only the nodes that it is asked to. */
static inline bool discovery_is_for_tool(const mesh_cluster_options *o)
{
    return o->hidden && o->unregistered && o->discovery_count == 0;
}

static inline bool discovery_is_kubernetes(const struct junction_strategy *s)
{
    return s->ops == &discovery_kubernetes_dns || s->ops == &discovery_kubernetes_dns_srv;
}

/* Whether strategy s lists the node `peer`, and this node has no link to it. */
bool junction_discovery_lacks(const struct junction *j, const struct junction_strategy *s,
                              const struct roster_peer *peer);

/* Tells the membership of a peer that this node has never reached. Call it every JUNCTION_TICK_MS. */
void junction_discovery_tick(struct junction *j);

/* These report that a link is up or down. Call them on the link's worker, without junction->lock. is_member: both ends
 * are C nodes, and neither is hidden. */
void junction_discovery_on_link_up(struct junction *j, const struct net_link *link);
void junction_discovery_on_link_down(struct junction *j, const struct net_link *link, const struct net_reason *reason,
                                     bool is_member);

/* Reports a node that a peer is linked to, so that this node dials it too. A transport_ops callback; any thread. */
void discovery_introduce(void *context, mesh_bytes name, uint32_t creation);

/* Reports a failed dial to discovery. Returns whether the failure should be logged. */
bool junction_discovery_on_dial_failed(struct junction *j, const char *name, const struct net_reason *reason);

#endif
