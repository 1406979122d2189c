/* Placement queries, answered by the membership in a cluster and by the local capabilities otherwise. */
#include "admin/view.h"

#include <stdio.h>

#include "admin/live_process.h"
#include "node/membership.h"
#include "runtime/classes.h"

int view_names(struct mesh_node *node, mesh_names **names)
{
    return node->membership != NULL ? membership_names(node->membership, names)
                                    : capabilities_names(&node->capabilities, names);
}

bool view_placement(struct mesh_node *node, const char *capability, struct cluster_view *view, struct ring **ring)
{
    if (node->membership != NULL)
        return membership_placement(node->membership, capability, view, ring);
    enum mesh_strategy strategy;
    struct ring *own = capabilities_ring(&node->capabilities, capability, &strategy);
    if (own == NULL)
        return false;
    *view =
        (struct cluster_view){.strategy = strategy, .shards = ring_shards(own), .nodes = 1, .held = ring_shards(own)};
    if (ring != NULL)
        *ring = own;
    else
        ring_release(own);
    return true;
}

int view_owner(struct mesh_node *node, const char *capability, mesh_bytes id, char owner[MESH_NAME_SIZE])
{
    struct membership *m = node->membership;
    if (m == NULL)
        return capabilities_owner(&node->capabilities, capability, 0, owner, MESH_NAME_SIZE);
    uint32_t shards;
    const int rc = membership_shards(m, capability, &shards);
    const uint32_t shard = rc == MESH_OK && id.len > 0 ? mesh_phash2(id, shards) : 0;
    return rc == MESH_OK ? membership_owner(m, capability, shard, owner, MESH_NAME_SIZE) : rc;
}

int view_home(struct mesh_node *node, const struct process_argument *p, char home[MESH_NAME_SIZE])
{
    const int rc = view_owner(node, p->capability.text, p->id, home);
    if (rc == MESH_OK && live_number(&node->runtime, &(mesh_store_key){p->capability.text, p->module.text, p->id}) != 0)
        snprintf(home, MESH_NAME_SIZE, "%s", node->runtime.name);
    return rc;
}

const struct class *view_class(struct mesh_node *node, const char *capability, const char *module)
{
    struct class *class;
    return node != NULL && runtime_class_here(&node->runtime, module, capability, &class) == MESH_OK ? class : NULL;
}

void view_stats(struct mesh_node *node, struct membership_stats *stats)
{
    *stats = (struct membership_stats){.links = 0};
    if (node->membership != NULL)
        membership_read_stats(node->membership, stats);
}
