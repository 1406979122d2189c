/* A second application beside the scripted modules: counters, written as the manual's examples are.
 *
 * Their model is only a number, so it allows what that of history.h does not: hundreds of ids with large states, and a
 * module whose definition differs between nodes. A *build* of it may save no fields, some or more, be durable or awake,
 * or be absent. Some counters tick, and each may pass a message on to another. */
#ifndef TESTS_PROPERTY_PRODUCT_APPLICATIONS_COUNTERS_H
#define TESTS_PROPERTY_PRODUCT_APPLICATIONS_COUNTERS_H

#include "simulated/property/product/nodes.h"

#define COUNTERS "counters"

/* Draws the seed's settings and its first build. */
void counters_begin(void);

/* Registers the module's current build on a starting node, or the next build if the seed has upgrades. */
void counters_deploy(const struct node *node);

/* Registers the capability of a node that has joined. */
void counters_serve(const struct node *node);

/* Registers the module on the nodes that lack it. */
void counters_complete_builds(void);

/* Sends calls and casts in the background, for about as long as a hand-off takes. */
void counters_start_stream(void);

/* Calls every counter, and checks its count. Returns the first error, and sets *id to its counter. */
int counters_probe(uint32_t *id);

/* Finds a counter that must be ticking, but has not ticked after since_ms. A durable one must tick even after a
 * crash. */
bool counters_find_silent(uint64_t since_ms, uint32_t *id);

#endif
