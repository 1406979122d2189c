/* The services of each node that no capability places: two supervised *clerks* with names, and an exported function.
 *
 * A crashed clerk restarts under its name, with the sibling that the strategy selects. An exported call that has begun
 * succeeds, unless a fault touches it or its node's stop reports a loss. */
#ifndef TESTS_PROPERTY_PRODUCT_APPLICATIONS_CLERKS_H
#define TESTS_PROPERTY_PRODUCT_APPLICATIONS_CLERKS_H

#include "simulated/property/product/nodes.h"

void clerks_deploy(struct node *node);

/* Calls a clerk of the node by its name. It replies after delay_ms. */
int clerks_call(mesh_node *node, uint32_t delay_ms);

/* Crashes a clerk of a serving node, and checks the restarts. */
void clerks_crash(const struct node *node);

/* Calls the exported function, as the transport does for a peer. */
void clerks_call_export(struct node *node);

/* Returns a node that owes the answer to an exported call, or NULL. */
const struct node *clerks_find_open_export(void);

#endif
