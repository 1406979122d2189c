/* Placement queries, answered by the membership in a cluster and by the local capabilities otherwise. */
#include "node/admin/view.h"

#include <stdio.h>

#include "actor/runtime/classes.h"
#include "base/placement/phash2.h"
#include "base/util/threads/wait.h"
#include "node/admin/live_process.h"
#include "node/core/membership.h"
#include "node/core/name_list.h"

int view_names(struct mesh_node *node, mesh_names **names)
{
    return node->membership != NULL ? membership_names(node->membership, names)
                                    : capabilities_names(&node->capabilities, names);
}

int view_registrants(struct mesh_node *node, const char *capability, mesh_names **names)
{
    const bool own = capabilities_has(&node->capabilities, capability);
    const char *self = own ? node->runtime.name : NULL;
    return node->membership != NULL ? membership_registrants(node->membership, capability, self, names)
                                    : name_list_create(&self, own, names);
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
    const uint32_t shard = rc == MESH_OK && id.len > 0 ? phash2_range(id, shards) : 0;
    return rc == MESH_OK ? membership_owner(m, capability, shard, owner, MESH_NAME_SIZE) : rc;
}

/* Whether a process is still busy on another node after a short wait. Its state may be in transit, and that node would
 * then redirect the caller back here. */
static bool view_stays_busy(struct membership *m, const mesh_store_key *key, char node[MESH_NAME_SIZE])
{
    enum { VIEW_POLLS = 12, VIEW_POLL_NS = 20000000 };
    for (int polls = 0; polls < VIEW_POLLS && membership_busy_node(m, key, node); polls++)
        wait_ns(VIEW_POLL_NS);
    return membership_busy_node(m, key, node);
}

int view_home(struct mesh_node *node, const struct process_argument *p, char home[MESH_NAME_SIZE])
{
    const mesh_store_key key = {p->capability.text, p->module.text, p->id};
    char busy[MESH_NAME_SIZE];
    const int rc = view_owner(node, key.capability, key.id, home);
    if (rc == MESH_OK && live_number(&node->runtime, &key) != 0)
        snprintf(home, MESH_NAME_SIZE, "%s", node->runtime.name);
    else if (rc == MESH_OK && node->membership != NULL && view_stays_busy(node->membership, &key, busy))
        snprintf(home, MESH_NAME_SIZE, "%s", busy);
    return rc;
}

const struct class *view_class(struct mesh_node *node, const char *capability, const char *module)
{
    struct class *class;
    return node != NULL && runtime_class_here(&node->runtime, module, capability, &class) == MESH_OK ? class : NULL;
}

struct membership_stats view_stats(struct mesh_node *node)
{
    struct membership_stats stats = {.links = 0};
    if (node->membership != NULL)
        membership_read_stats(node->membership, &stats);
    return stats;
}
