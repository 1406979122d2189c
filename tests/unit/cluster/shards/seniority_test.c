/* Tests of which nodes serve a capability when their placements differ. Node A has the name that sorts first. */
#include "cluster/shards/state.h"
#include "unit/cluster/shards/pair.h"

enum { A, B, C, OTHER_SHARDS = 2 * PAIR_SHARDS, SETTLE_MS = 4000 };

static void serve(struct pair *p, uint32_t i, enum mesh_strategy strategy, uint32_t shards, uint64_t store)
{
    const struct cluster_capability own = {.strategy = strategy, .shards = shards, .weight = 1, .store = store};
    assert_int_equal(cluster_register(p->node[i].cluster, mesh_str("game"), &own), MESH_OK);
    pair_wait(p, SETTLE_MS);
    p->node[i].count = 0;
}

static void expect_only_server(struct pair *p, uint32_t server)
{
    pair_wait(p, SETTLE_MS);
    for (uint32_t i = 0; i < PAIR_MAX && p->node[i].cluster != NULL; i++)
        assert_int_equal(pair_stats(p, i).held, i == server ? PAIR_SHARDS : 0);
    assert_int_equal(p->error, MESH_OK);
}

TEST(a_newcomer_is_excluded)
{
    for (unsigned variant = 0; variant < 8; variant++) {
        const bool links_first = variant & 1, has_store = variant & 2, by_strategy = variant & 4;
        struct cluster_health health;
        struct pair p;
        pair_init(&p, 2);
        serve(&p, B, MESH_CAPPED, PAIR_SHARDS, has_store ? 22 : 0);
        if (links_first)
            pair_link(&p, A, B);
        serve(&p, A, by_strategy ? MESH_MODULO : MESH_CAPPED, by_strategy ? PAIR_SHARDS : OTHER_SHARDS,
              has_store ? 11 : 0);
        if (!links_first)
            pair_link(&p, A, B);
        expect_only_server(&p, B);
        assert_null(pair_saw(&p, B, CLUSTER_RELEASE));
        cluster_read_health(p.node[A].cluster, &health);
        assert_true(health.excluded.len > 0 && !health.for_store);
        pair_fini(&p);
    }
}

TEST(two_newcomers_do_not_outvote_a_server)
{
    struct pair p;
    pair_init(&p, 3);
    serve(&p, C, MESH_CAPPED, PAIR_SHARDS, 0);
    pair_link(&p, A, B);
    serve(&p, A, MESH_CAPPED, OTHER_SHARDS, 0);
    serve(&p, B, MESH_CAPPED, OTHER_SHARDS, 0);
    pair_link(&p, A, C);
    pair_link(&p, B, C);
    expect_only_server(&p, C);
    pair_fini(&p);
}

TEST(a_replacement_inherits_the_seniority)
{
    struct pair p;
    pair_init(&p, 3);
    serve(&p, B, MESH_CAPPED, PAIR_SHARDS, 0);
    serve(&p, A, MESH_CAPPED, OTHER_SHARDS, 0);
    serve(&p, C, MESH_CAPPED, PAIR_SHARDS, 0);
    pair_link(&p, B, C);
    cluster_drain(p.node[B].cluster);
    pair_wait(&p, SETTLE_MS);
    pair_unlink(&p, B, C);
    pair_link(&p, A, C);
    expect_only_server(&p, C);
    pair_fini(&p);
}

TEST(a_refused_store_does_not_exclude_a_restarted_server)
{
    struct pair p;
    pair_init(&p, 2);
    serve(&p, B, MESH_CAPPED, PAIR_SHARDS, 22);
    serve(&p, A, MESH_CAPPED, OTHER_SHARDS, 11);
    pair_link(&p, A, B);
    pair_unlink(&p, A, B);
    pair_wait(&p, SETTLE_MS);
    cluster_destroy(p.node[B].cluster);
    pair_start(&p, B);
    pair_link(&p, A, B);
    serve(&p, B, MESH_CAPPED, PAIR_SHARDS, 22);
    expect_only_server(&p, B);
    pair_fini(&p);
}

TEST(another_strategy_succeeds_a_leaving_server)
{
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, A, B);
    serve(&p, A, MESH_CAPPED, PAIR_SHARDS, 0);
    serve(&p, B, MESH_MODULO, PAIR_SHARDS, 0);
    pair_hold_back(&p, B, A);
    cluster_drain(p.node[A].cluster);
    pair_wait(&p, 100);
    assert_int_equal(pair_stats(&p, A).held, PAIR_SHARDS); /* A keeps its shards until B's claim arrives. */
    pair_let_go(&p, B, A);
    expect_only_server(&p, B);
    pair_fini(&p);
}
