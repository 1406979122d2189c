/* The functions of mesh/health.h. They validate their arguments and forward to node/health.c. */
#include <mesh/health.h>

#include "api/check.h"
#include "node/health.h"

int mesh_health_read(mesh_node *node, mesh_health *health)
{
    if (is_stopped(node))
        return MESH_ESTOPPED;
    if (node == NULL || health == NULL || health->size != sizeof *health)
        return MESH_EINVAL;
    health->why = (mesh_reason){""};
    health->state = health_decide(node, &health->why);
    return MESH_OK;
}

const char *mesh_health_name(enum mesh_health_state state)
{
    static const char *const names[] = {
        [MESH_HEALTH_SERVING] = "serving",
        [MESH_HEALTH_STARTING] = "starting",
        [MESH_HEALTH_DRAINING] = "draining",
        [MESH_HEALTH_DRAINED] = "drained",
        [MESH_HEALTH_CRASHED] = "crashed",
        [MESH_HEALTH_NO_MAJORITY] = "no_majority",
        [MESH_HEALTH_LEASE_EXPIRED] = "lease_expired",
        [MESH_HEALTH_EXCLUDED] = "excluded",
        [MESH_HEALTH_STORE_UNPROVEN] = "store_unproven",
        [MESH_HEALTH_STORE_STALLED] = "store_stalled",
        [MESH_HEALTH_STORE_UNREACHABLE] = "store_unreachable",
        [MESH_HEALTH_STORE_FULL] = "store_full",
        [MESH_HEALTH_STORE_FAILING] = "store_failing",
        [MESH_HEALTH_REFUSED] = "refused",
    };
    return (size_t)state < sizeof names / sizeof *names ? names[state] : NULL;
}
