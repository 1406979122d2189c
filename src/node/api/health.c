/* The functions of mesh/health.h. They validate their arguments and forward to node/assembly/health.c. */
#include <mesh/health.h>

#include "node/api/check.h"
#include "node/assembly/node.h"

int mesh_health_read(mesh_node *node, mesh_health *health)
{
    if (!is_live(node) || health == NULL || health->size != sizeof *health)
        return check_error(node);
    health->why = (mesh_reason){""};
    health->state = health_decide(node, &health->why);
    return MESH_OK;
}

const char *mesh_health_name(enum mesh_health_state state)
{
    return health_name(state);
}
