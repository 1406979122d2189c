/* Read-only queries of the cluster as this node sees it, for the public API, mesh_admin and Elixir Mesh peers.
 *
 * Call them on any thread, without membership->lock. Only membership_await blocks. */
#ifndef NODE_CORE_MEMBERSHIP_VIEW_H
#define NODE_CORE_MEMBERSHIP_VIEW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/node.h>

#include "cluster/shards/cluster.h"

struct membership;
struct membership_stats;
struct ring;

/* Whether any query in this file may now give a new result. *seen keeps the state between calls; start it at 0. */
bool membership_has_changed(struct membership *m, uint64_t *seen);

/* Implement mesh_nodes_for, mesh_all_capabilities and mesh_owner_node (mesh/node.h). */
int membership_nodes_for(struct membership *m, const char *capability, mesh_names **names);
int membership_names(struct membership *m, mesh_names **names);
int membership_owner(struct membership *m, const char *capability, uint32_t shard, char *owner, size_t size);

/* Lists the peers that have registered a capability, even if they are leaving or excluded, and `self` unless it is
 * NULL. The caller frees the sorted list. Errors: MESH_ENOMEM. */
int membership_registrants(struct membership *m, const char *capability, const char *self, mesh_names **names);

/* Gets the peer on which a process is still busy although its shard has moved. False: none is known. */
bool membership_busy_node(struct membership *m, const mesh_store_key *key, char node[MESH_NAME_SIZE]);

/* Whether another node has a capability and is not leaving. Returns true if out of memory. */
bool membership_has_taker(struct membership *m, const char *capability);

/* Whether discovery may still find capabilities that this node does not know yet. */
bool membership_is_discovering(struct membership *m);

/* Returns the shard count of a capability that any node has. Errors: MESH_ENOCAPABILITY. */
int membership_shards(struct membership *m, const char *capability, uint32_t *shards);

/* Whether any node has a capability. This is the `has_capability` hook of runtime->routing. */
bool membership_has_capability(void *context, const char *name);

/* Waits until at least `links` peers are connected and no shard is moving. Errors: MESH_ETIMEOUT, MESH_ESTOPPING. */
int membership_await(struct membership *m, uint64_t links, uint32_t timeout_ms);

/* membership_links returns the node's links, sorted by name, in an array that the caller frees. */
struct membership_link {
    char node[MESH_NAME_SIZE];
    uint32_t creation;
    enum cluster_kind kind;
};
struct membership_link *membership_links(struct membership *m, size_t *count);

/* Describes a capability's placement in *sight, or returns false if no node has it. If `ring` is not NULL, *ring is set
 * to the capability's ring, or to NULL if it has none. The caller releases the ring. */
bool membership_placement(struct membership *m, const char *capability, struct cluster_view *sight, struct ring **ring);

/* membership_moves returns the shards in transit to and from this node, grouped by capability and nodes, in an array
 * that the caller frees. An absent or unknown node is "". */
enum { MEMBERSHIP_MOVES_MAX = 256 };
struct membership_move {
    char capability[MESH_NAME_SIZE], from[MESH_NAME_SIZE], to[MESH_NAME_SIZE];
    uint32_t shards;
};
struct membership_move *membership_moves(struct membership *m, size_t *count);

void membership_read_stats(struct membership *m, struct membership_stats *stats);

#endif
