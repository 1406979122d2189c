/* Decides whether a node can serve calls. */
#ifndef NODE_ASSEMBLY_HEALTH_H
#define NODE_ASSEMBLY_HEALTH_H

#include <mesh/health.h>

/* Implements mesh_health_read. Fills `why` unless the node serves. Any thread, without a lock. */
enum mesh_health_state health_decide(struct mesh_node *node, mesh_reason *why);

/* Implements mesh_health_name. */
const char *health_name(enum mesh_health_state state);

extern const struct background_type health_probe;

#endif
