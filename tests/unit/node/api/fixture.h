/* cmocka fixtures that give each test a new node: FIXTURE(set_up, tear_down). Tests of timing use set_up_clock and
 * tear_down_clock, which run the node on the simulated clock of mesh_test.h. */
#ifndef TESTS_UNIT_API_FIXTURE_H
#define TESTS_UNIT_API_FIXTURE_H

#include "support/agent.h"
#include "unit/node/api/variants.h"

static mesh_node *node;
static mesh_node_options node_options; /* The options with which set_up starts the node. A test file may change them. */

static int set_up(void **state)
{
    (void)state;
    node = agent_node(&node_options);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    agent_stop(node);
    return 0;
}

static inline int set_up_clock(void **state)
{
    variant_end(state); /* The clock must start at 0. */
    mesh_test_begin(0);
    return set_up(state);
}

static inline int tear_down_clock(void **state)
{
    tear_down(state);
    mesh_test_end();
    return variant_begin(state);
}

/* Replaces the node that set_up has started by one with other options. */
static inline void restart(const mesh_node_options *options)
{
    agent_stop(node);
    node = agent_node(options);
}

#endif
