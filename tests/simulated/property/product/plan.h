/* The promises of a seed that has only planned changes: joins, drains, stops, restarts, removals and upgrades.
 *
 * Its handlers are quick and do not deadlock. The seed is *smooth* if its stops also get the time that they need. Then
 * handlers return every error, and yet no process crashes, no call fails, and no state is lost. A *tight* plan also has
 * small limits, whose refusals its callers and handlers put up with. */
#ifndef TESTS_PROPERTY_PRODUCT_PLAN_H
#define TESTS_PROPERTY_PRODUCT_PLAN_H

#include "simulated/property/product/nodes.h"

/* The longest delay in a script, and the timeout of a call that runs one. */
enum { PLAN_DELAY_MAX_MS = 30, PLAN_TIMEOUT_MS = 30000 };

void plan_begin(void);

bool plan_is_smooth(void);

/* Whether a limit of a tight plan explains this error. */
bool plan_is_refusal(int error);

/* Whether a function that is called on the node may have this result. */
bool plan_allows_error(const struct node *node, int error);

/* Whether a process may terminate with this reason. */
bool plan_allows_exit(mesh_term reason);

/* Checks the result of a call or cast from the node. */
void plan_on_outcome(const struct node *node, struct op *op, int error);

#endif
