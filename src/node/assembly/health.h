/* Decides whether a node can serve calls. */
#ifndef NODE_ASSEMBLY_HEALTH_H
#define NODE_ASSEMBLY_HEALTH_H

#include <mesh/error.h>
#include <mesh/health.h>

#include "actor/runtime/scheduler/background.h"

struct mesh_node;

/* Implements mesh_health_read. Sets *why unless the node is serving. Call it with no lock held. */
enum mesh_health_state health_decide(struct mesh_node *node, mesh_reason *why);
const char *health_name(enum mesh_health_state state); /* implements mesh_health_name */
extern const struct background_type health_probe;

#endif
