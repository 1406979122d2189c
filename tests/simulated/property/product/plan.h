/* The promises of a seed that has only planned changes: joins, drains, stops, restarts and upgrades.
 *
 * Such a seed has no tiny limit, and its handlers are quick and do not deadlock. No state may roll back and no accepted
 * cast may be lost, unless a stop reports a loss. The seed is *smooth* if its stops also get the time that they need.
 * Then handlers return every error, and yet no process crashes, no call fails, and no stop has a loss to report. */
#ifndef TESTS_PROPERTY_PRODUCT_PLAN_H
#define TESTS_PROPERTY_PRODUCT_PLAN_H

#include "simulated/property/product/nodes.h"

enum { PLAN_DELAY_MAX_MS = 30, PLAN_TIMEOUT_MS = 30000 }; /* of a script, and of a call that runs one */

void plan_begin(void);

bool plan_is_smooth(void);

/* Whether the seed has only planned changes, and no stop has reported a loss. */
bool plan_is_lossless(void);

/* Whether a function that is called on the node may have this result. */
bool plan_allows_error(const struct node *node, int error);

/* Whether a process may terminate with this reason. */
bool plan_allows_exit(mesh_term reason);

/* Checks the result of a call or cast from the node. */
void plan_on_outcome(const struct node *node, struct op *op, int error);

/* Fails a lossless seed, unless one of the stops in progress goes on to report a loss. */
__attribute__((format(printf, 1, 2))) void plan_on_loss(const char *format, ...);

/* A stop has ended. */
void plan_on_stop(const struct node *node, bool reports_loss);

#endif
