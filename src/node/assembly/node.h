/* Assembles a node from the core and the extensions, and takes it apart. */
#ifndef NODE_ASSEMBLY_NODE_H
#define NODE_ASSEMBLY_NODE_H

#include <mesh/health.h>

#include "node/core/node.h"

struct membership_options;

/* Creates and starts a node. The options are already validated; an option that is 0 gets its default. */
int node_create(const mesh_node_options *options, struct mesh_node **node);

/* Whether the node can still join a cluster: it has never had a capability or a transport. */
bool node_can_join(struct mesh_node *node);

/* Attaches a transport, which node_destroy stops, and joins a cluster, before the first call. Returns MESH_EINVAL
 * unless node_can_join. */
int node_join_cluster(struct mesh_node *node, const struct membership_options *options,
                      const struct transport *transport);

/* Like stats_read. Without a filter, adds the fields that only the whole node has. */
int node_read_stats(struct mesh_node *node, const char *capability, const char *module, mesh_stats *stats);

/* Implements mesh_trace_export. Returns the errors of exporter_start, or MESH_EEXISTS if the node exports already. */
int node_export(struct mesh_node *node, const mesh_trace_options *options, mesh_reason *why);

/* Takes the samples that are due for stats_history.c and vitals.h. now_ns is from clock_now_ns. */
void node_tick(struct mesh_node *node, uint64_t now_ns);

/* Stops and frees a node. On MESH_ESTUCK a handler has not returned: nothing is freed, and the call may be repeated.
 * *unsaved is set in both cases: see mesh_node_finish_stop. */
int node_destroy(struct mesh_node *node, uint64_t *unsaved);

#endif
