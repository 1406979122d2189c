/* Tests of the ordered set: random insertions and removals are compared with an array of flags. */
#include "base/util/tree.h"

#include "support/check.h"
#include "support/random.h"

enum { KEYS = 100 };

/* A node's key is its index. */
static struct tree_node nodes[KEYS];
static bool is_member[KEYS];

static int compare(const void *key, const struct tree_node *node)
{
    return *(const int *)key - (int)(node - nodes);
}

/* Returns the first member from `key` on in steps of `step`, or NULL. */
static struct tree_node *nearest(int key, int step)
{
    while (key >= 0 && key < KEYS && !is_member[key])
        key += step;
    return key >= 0 && key < KEYS ? &nodes[key] : NULL;
}

static int height_of_child(const struct tree_node *node, int side)
{
    const struct tree_node *child = node->child[side];
    assert_true(child == NULL || child->parent == node);
    return child != NULL ? child->height : 0;
}

static void check_member(int key)
{
    const int lesser = height_of_child(&nodes[key], 0), greater = height_of_child(&nodes[key], 1);
    assert_in_range(lesser - greater + 1, 0, 2);
    assert_int_equal(nodes[key].height, 1 + (lesser > greater ? lesser : greater));
    assert_ptr_equal(tree_next(&nodes[key]), nearest(key + 1, 1));
    assert_ptr_equal(tree_previous(&nodes[key]), nearest(key - 1, -1));
}

static void check_tree(const struct tree *tree)
{
    size_t count = 0;
    for (int key = 0; key < KEYS; key++) {
        assert_ptr_equal(tree_find(tree, &key, compare), is_member[key] ? &nodes[key] : NULL);
        assert_ptr_equal(tree_first_from(tree, &key, compare), nearest(key, 1));
        assert_ptr_equal(tree_last_before(tree, &key, compare), nearest(key - 1, -1));
        count += is_member[key];
        if (is_member[key])
            check_member(key);
    }
    assert_int_equal(tree->count, count);
    assert_ptr_equal(tree_first(tree), nearest(0, 1));
    assert_ptr_equal(tree_last(tree), nearest(KEYS - 1, -1));
}

TEST(the_set_stays_ordered_and_balanced)
{
    const int changes = rounds_of(1000, 200000);
    struct tree tree = {0};
    uint64_t random = 1;
    for (int i = 0; i < changes || tree.root != NULL; i++) {
        /* The tree is filled in order, then changed at random, and then emptied from the root. */
        const int key = i < KEYS ? i : i < changes ? (int)random_below(&random, KEYS) : (int)(tree.root - nodes);
        if (is_member[key])
            tree_remove(&tree, &nodes[key]);
        else
            tree_insert(&tree, &nodes[key], &key, compare);
        is_member[key] = !is_member[key];
        check_tree(&tree);
    }
}
