/* Bursts of publishes and of sends by pid, which outrun a link that has a bandwidth.
 *
 * The link refuses a burst at its limit, counts that, and still takes a call. Nobody listens to these messages: the
 * other checks of the seed show that the rest of the traffic survives them. */
#ifndef TESTS_PROPERTY_PRODUCT_BURSTS_H
#define TESTS_PROPERTY_PRODUCT_BURSTS_H

#include "simulated/property/product/nodes.h"

void bursts_begin(void);

/* Fills the link between two nodes, unless they have none or the seed has had enough bursts. Returns whether it has. */
bool bursts_fill_link(const struct node *from, const struct node *to);

#endif
