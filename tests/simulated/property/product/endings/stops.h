/* The drains, stops and kills of nodes. A drain or a stop reports each loss that its node has counted meanwhile. It
 * reports a state or a reply only if it is hasty, or if a fault has touched it. casts.h checks the reported casts.
 * A stop never gives up states in silence while a peer that it has met still serves, even behind a cut or a pause. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_STOPS_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_STOPS_H

#include "simulated/property/product/nodes.h"

/* Records which nodes know each other. Call it before a fault that may end links. */
void stops_note_peers(void);

void stops_drain(struct node *node);

/* Returns whether the drain of a node is complete, and then checks its result. */
bool stops_check_drain(struct node *node);

/* Stops a node in the background. */
void stops_stop(struct node *node);

/* Kills a node. The node's own handlers may call this. */
void stops_kill(struct node *dead);

/* Returns how many nodes one saved message may kill, if it was made at since_ms. */
uint32_t stops_poison_limit(uint64_t since_ms);

/* Whether the period after a death, in which the node commits a marker before each saved message, may be over. */
bool stops_markers_have_ended(const struct node *node);

#endif
