/* A fourth application, whose *members* depend on things that disappear when a process or node ends: links, names,
 * pids, threads and the clerks of their node. They are linked in pairs. Their handlers return every error that is
 * caused by their own ending, which must not crash them.
 *
 * The first half of the members only tick, if the module is awake. The others get calls, and bursts of casts that queue
 * up. */
#ifndef TESTS_PROPERTY_PRODUCT_APPLICATIONS_TEAM_H
#define TESTS_PROPERTY_PRODUCT_APPLICATIONS_TEAM_H

#include "simulated/property/product/nodes.h"

#define TEAM "team"

/* Draws the seed's settings. */
void team_begin(void);

/* Register the module of a starting node, and its capability once it has joined. */
void team_deploy(const struct node *node);
void team_serve(const struct node *node);

/* Call it when the last node gives up the capability. Only a built-in store then knows which members were awake. */
void team_on_outage(void);

/* Links the pairs that are running and are not about to move. */
void team_link(void);

/* Sends a burst of casts and some calls through the node. */
void team_give_work(const struct node *node);

/* Passivates the members that have been idle for a random time. */
void team_passivate(const struct node *node);

/* Calls every member, and checks its count and its name. Returns the first error, and sets *id to its member. */
int team_probe(uint32_t *id);

/* Finds a member that must be ticking, but has not ticked after since_ms. */
bool team_find_silent(uint64_t since_ms, uint32_t *id);

#endif
