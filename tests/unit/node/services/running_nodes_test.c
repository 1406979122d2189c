/* Tests of the set of running nodes that the API checks pointers against, including its overflow. */
#include "node/services/running_nodes.h"
#include "support/check.h"

enum { COUNT = 20 };

/* All of one set. Addresses only: nothing is there. */
static const struct mesh_node *number(uintptr_t n)
{
    return (const struct mesh_node *)(((n + 1) * RUNNING_SETS) << 12);
}

static void test_single_node(void **state)
{
    (void)state;
    assert_false(running_nodes_contains(number(0)));
    running_nodes_add(number(0));
    assert_true(running_nodes_contains(number(0)));
    assert_false(running_nodes_contains(number(1)));
    running_nodes_remove(number(0));
    assert_false(running_nodes_contains(number(0)));
}

static void test_set_overflow(void **state)
{
    (void)state;
    for (uintptr_t i = 0; i < COUNT; i++)
        running_nodes_add(number(i));
    for (uintptr_t i = 0; i < COUNT; i++)
        assert_true(running_nodes_contains(number(i)));
    assert_true(running_nodes_contains(number(COUNT))); /* cannot be told from those without a place */
    for (uintptr_t i = 0; i < COUNT; i++)
        running_nodes_remove(number(i));
    for (uintptr_t i = 0; i <= COUNT; i++)
        assert_false(running_nodes_contains(number(i)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_single_node),
        cmocka_unit_test(test_set_overflow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
