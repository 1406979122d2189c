/* How a node sees its cluster, as node/membership_view.h has it. A node without a cluster sees one of a single node.
 * Any thread. */
#ifndef ADMIN_VIEW_H
#define ADMIN_VIEW_H

#include "admin/arguments.h"
#include "node/membership_view.h"
#include "node/node.h"

/* The capabilities of all nodes, to be freed. MESH_ENOMEM. */
int view_names(struct mesh_node *node, mesh_names **names);

/* How a capability is placed; false: no node has it. ring: NULL, or gets a ring to be released, or NULL. */
bool view_sight(struct mesh_node *node, const char *capability, struct cluster_view *sight, struct ring **ring);

/* Which node serves an id; without an id, one of those that serve the capability. MESH_ENOCAPABILITY. */
int view_owner(struct mesh_node *node, const char *capability, mesh_bytes id, char owner[MESH_NAME_SIZE]);

/* The same of a process, but this node if it lives here: one that is at work stays behind when its shard moves. */
int view_home(struct mesh_node *node, const struct process_argument *p, char home[MESH_NAME_SIZE]);

/* All zero without a cluster. */
void view_stats(struct mesh_node *node, struct membership_stats *stats);

#endif
