/* Tells the cluster (cluster/shards/boot.c) what a starting node knows about its peers. Runs on worker 0.
 *
 * A node without peers may take shards only if no other node holds them. The *first round* has ended when every
 * strategy has had an answer or a failure, and every listed node has been dialled once. The node is in *doubt* while a
 * dial or a query is inconclusive about whether a node runs, or a newly listed node has not been dialled yet. Both
 * waits time out, because this may be the only node that can serve.
 *
 * In Kubernetes a failed dial proves nothing: a pod that restarts has a new address, and DNS caches the old one, or its
 * absence, for 30 s. So a pod that cannot reach a listed one waits until those answers have expired. The DNS list of
 * pods may be just as stale, so with wait_for_dns a node waits until the list has its own name. That wait has no
 * timeout, so it never ends if the service does not exist. */
#ifndef NODE_TRANSPORT_START_WAIT_H
#define NODE_TRANSPORT_START_WAIT_H

#include <mesh/cluster.h>

struct junction;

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
void start_wait_begin(struct junction *j, const mesh_cluster_options *options);

/* These update the wait. Call the first after each change of the roster, and the second every JUNCTION_TICK_MS. */
void start_wait_check(struct junction *j);
void start_wait_tick(struct junction *j);

#endif
