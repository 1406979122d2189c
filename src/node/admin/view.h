/* Placement queries like those of node/core/membership_view.h that also work on a standalone node, which is treated as
 * a cluster of one. Thread-safe. */
#ifndef NODE_ADMIN_VIEW_H
#define NODE_ADMIN_VIEW_H

#include "node/admin/arguments.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"

/* Lists the capabilities of all nodes. The caller frees the list. May return MESH_ENOMEM. */
int view_names(struct mesh_node *node, mesh_names **names);

/* Lists the nodes that have registered a capability, whether or not they get shards. Otherwise like view_names. */
int view_registrants(struct mesh_node *node, const char *capability, mesh_names **names);

/* Gets a capability's placement; returns false if no node has it. If ring is not NULL, *ring receives a ring that the
 * caller releases, or NULL. */
bool view_placement(struct mesh_node *node, const char *capability, struct cluster_view *view, struct ring **ring);

/* Gets the node that serves an id or, for an empty id, any node with the capability. May return MESH_ENOCAPABILITY. */
int view_owner(struct mesh_node *node, const char *capability, mesh_bytes id, char owner[MESH_NAME_SIZE]);

/* Like view_owner, but prefers the node where the process is alive: a busy one stays while its shard moves. May block.
 */
int view_home(struct mesh_node *node, const struct process_argument *p, char home[MESH_NAME_SIZE]);

/* Returns the class if the node has its capability and its module, else NULL. node may be NULL. */
const struct class *view_class(struct mesh_node *node, const char *capability, const char *module);

/* Returns the membership's statistics. All fields are zero on a standalone node. */
struct membership_stats view_stats(struct mesh_node *node);

#endif
