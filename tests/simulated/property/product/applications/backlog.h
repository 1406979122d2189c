/* A third application, whose work comes as a backlog: many payers post to one bank at the same moment, either for a
 * call or for reminders that are due together. The bank may be slow, and has callers meanwhile.
 *
 * Each post arrives once and in order, or returns after deaths of nodes. The backlog drains without help. In a smooth
 * plan (plan.h) no call to the bank fails, and the resends stay proportional to the posts. */
#ifndef TESTS_PROPERTY_PRODUCT_APPLICATIONS_BACKLOG_H
#define TESTS_PROPERTY_PRODUCT_APPLICATIONS_BACKLOG_H

#include "simulated/property/product/nodes.h"

/* Draws the seed's settings. */
void backlog_begin(void);

/* Register the modules of a starting node, and its capability once it has joined. */
void backlog_deploy(const struct node *node);
void backlog_serve(const struct node *node);

/* Starts a backlog, unless the seed has no such fault or has had enough of them. Returns whether it has. */
bool backlog_start(void);

/* Checks the resends of a node so far. */
void backlog_check_resends(const struct node *node);

/* Finds a payer that has accepted a request, and has not posted for it yet. */
bool backlog_find_late_payer(uint32_t *payer);

/* Compares what the payers were asked for, and have posted, with what the bank has got. Returns the error of a call, or
 * MESH_ENOMATCH for a difference, and sets *payer. The next audit continues there. */
int backlog_audit(uint32_t *payer);

#endif
