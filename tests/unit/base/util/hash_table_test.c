/* Tests of the intrusive hash table: growth, collisions, removal, iteration and teardown. */
#include "base/util/hash_table.h"
#include "support/check.h"

enum { ITEMS = 300, PER_HASH = 3 };

static struct item {
    struct hash_node node; /* must be the first field */
    unsigned visits;
} items[ITEMS];

static void visit(struct hash_node *node)
{
    ((struct item *)node)->visits++;
}

static void fill(struct hash_table *table)
{
    for (size_t i = 0; i < ITEMS; i++) {
        items[i] = (struct item){.node.hash = i / PER_HASH * 24}; /* different hashes share buckets, too */
        if (i % 2 == 0)
            assert_true(hash_table_add(table, &items[i].node));
        else
            hash_table_must_add(table, &items[i].node);
        assert_ptr_equal(hash_table_find(table, items[i].node.hash), &items[i].node);
    }
}

TEST(an_empty_table_has_no_nodes)
{
    struct hash_table table = {0};
    assert_null(hash_table_find(&table, 1));
    assert_null(hash_table_iterate(&table, NULL));
    hash_table_fini(&table, visit);
}

TEST(lookups_return_exactly_the_nodes_with_the_hash)
{
    struct hash_table table = {0};
    fill(&table);
    assert_in_range(table.size, ITEMS, 2 * ITEMS);
    for (size_t i = 0; i < ITEMS; i += 4)
        hash_table_remove(&table, &items[i].node);
    for (size_t i = 0; i < ITEMS; i += PER_HASH)
        for (struct hash_node *n = hash_table_find(&table, items[i].node.hash); n != NULL; n = hash_table_find_next(n))
            visit(n);
    for (size_t i = 0; i < ITEMS; i++)
        assert_int_equal(items[i].visits, i % 4 != 0);
    assert_int_equal(table.count, ITEMS - ITEMS / 4);
    hash_table_fini(&table, NULL);
}

TEST(iteration_and_teardown_visit_each_node_once)
{
    struct hash_table table = {0};
    fill(&table);
    for (struct hash_node *n = NULL; (n = hash_table_iterate(&table, n)) != NULL;)
        visit(n);
    hash_table_fini(&table, visit);
    for (size_t i = 0; i < ITEMS; i++)
        assert_int_equal(items[i].visits, 2);
    assert_int_equal(table.count, 0);
}

TEST(a_sparse_table_shrinks_and_keeps_its_nodes)
{
    struct hash_table table = {0};
    fill(&table);
    hash_table_shrink(&table);
    assert_int_equal(table.size, 512);
    for (size_t i = 1; i < ITEMS; i++)
        hash_table_remove(&table, &items[i].node);
    hash_table_shrink(&table);
    assert_int_equal(table.size, 64);
    assert_ptr_equal(hash_table_find(&table, items[0].node.hash), &items[0].node);
    hash_table_fini(&table, NULL);
}
