/* Tests of the set of running nodes that the API checks pointers against, including its overflow. */
#include "node/core/running_nodes.h"
#include "support/check.h"

enum { COUNT = 20 };

/* Returns a fake node address, which is never dereferenced. All such addresses fall into the same set. */
static const struct mesh_node *number(uintptr_t n)
{
    return (const struct mesh_node *)(((n + 1) * RUNNING_SETS) << 12);
}

TEST(test_single_node)
{
    assert_false(running_nodes_contains(number(0)));
    running_nodes_add(number(0));
    assert_true(running_nodes_contains(number(0)));
    assert_false(running_nodes_contains(number(1)));
    running_nodes_remove(number(0));
    assert_false(running_nodes_contains(number(0)));
}

TEST(test_set_overflow)
{
    for (uintptr_t i = 0; i < COUNT; i++)
        running_nodes_add(number(i));
    for (uintptr_t i = 0; i < COUNT; i++)
        assert_true(running_nodes_contains(number(i)));
    /* After an overflow, an unknown address cannot be told from those that found no place. */
    assert_true(running_nodes_contains(number(COUNT)));
    for (uintptr_t i = 0; i < COUNT; i++)
        running_nodes_remove(number(i));
    for (uintptr_t i = 0; i <= COUNT; i++)
        assert_false(running_nodes_contains(number(i)));
}
