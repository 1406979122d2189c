/* Tests of the wait of a starting node before its first claim (rule 8 of the protocol), when its configured peers
 * refuse it or it has to wait for the end of discovery. */
#include "unit/cluster/shards/pair.h"

enum { LONG_MS = 3 * CLUSTER_BOOT_MS };

/* Replaces node i by a new node that uses discovery, and has just finished dialling all its peers. */
static void boot(struct pair *p, uint32_t i, enum cluster_refusal refusal)
{
    const struct cluster_config config = {.name = mesh_str(p->node[i].name), .creation = i + 1, .discovery = true};
    cluster_destroy(p->node[i].cluster);
    p->node[i].cluster = cluster_create(&config, p->now_ms, p->now_ms);
    pair_register(p, i);
    cluster_set_refusal(p->node[i].cluster, refusal);
    cluster_discovered(p->node[i].cluster);
    pair_run(p);
}

static enum cluster_decision route(struct pair *p, int *error)
{
    const struct cluster_request r = {.key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), 0}};
    uint16_t peer;
    return cluster_route(p->node[0].cluster, &r, &peer, error);
}

static void assert_barred(struct pair *p, uint32_t i)
{
    assert_int_equal(cluster_admission_of(p->node[i].cluster), CLUSTER_BARRED);
    assert_int_equal(pair_stats(p, i).claims, 0);
    assert_true(pair_stats(p, i).boots);
}

TEST(a_refused_node_claims_nothing_until_the_refusal_ends)
{
    struct pair p;
    int error = MESH_OK;
    pair_init(&p, 1);
    boot(&p, 0, CLUSTER_REFUSED_BY_NODE);
    assert_int_equal(route(&p, &error), CLUSTER_WAIT);
    pair_wait(&p, 250);
    assert_int_equal(route(&p, &error), CLUSTER_REFUSED);
    assert_int_equal(error, MESH_ENOQUORUM);
    cluster_all_linked(p.node[0].cluster);
    pair_wait(&p, LONG_MS);
    assert_barred(&p, 0);
    cluster_set_refusal(p.node[0].cluster, CLUSTER_NOT_REFUSED);
    pair_run(&p);
    assert_int_equal(route(&p, &error), CLUSTER_SERVE);
    pair_fini(&p);
}

TEST(a_serving_node_ignores_refusals)
{
    struct pair p;
    pair_init(&p, 1);
    boot(&p, 0, CLUSTER_NOT_REFUSED);
    pair_wait(&p, CLUSTER_BOOT_MS);
    cluster_set_refusal(p.node[0].cluster, CLUSTER_REFUSED_BY_CLUSTER);
    pair_wait(&p, LONG_MS);
    assert_int_equal(cluster_admission_of(p.node[0].cluster), CLUSTER_FOUNDER);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    pair_fini(&p);
}

TEST(a_revoked_boot_releases_the_shards_until_the_refusal_ends)
{
    struct pair p;
    int error = MESH_OK;
    pair_init(&p, 1);
    boot(&p, 0, CLUSTER_NOT_REFUSED);
    pair_wait(&p, CLUSTER_BOOT_MS);
    cluster_revoke_boot(p.node[0].cluster);
    assert_int_equal(route(&p, &error), CLUSTER_REFUSED);
    assert_false(cluster_is_serving(p.node[0].cluster));
    pair_wait(&p, LONG_MS);
    assert_int_equal(cluster_admission_of(p.node[0].cluster), CLUSTER_BARRED);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    cluster_set_refusal(p.node[0].cluster, CLUSTER_NOT_REFUSED);
    pair_wait(&p, LONG_MS);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    assert_true(cluster_is_serving(p.node[0].cluster));
    pair_fini(&p);
}

TEST(a_link_to_a_beam_node_ends_a_refusal)
{
    for (int is_revoked = 0; is_revoked < 2; is_revoked++) {
        struct pair p;
        uint16_t peer;
        int error = MESH_OK;
        pair_init(&p, 1);
        boot(&p, 0, is_revoked ? CLUSTER_NOT_REFUSED : CLUSTER_REFUSED_BY_NODE);
        struct cluster *c = p.node[0].cluster;
        pair_wait(&p, LONG_MS);
        cluster_revoke_boot(c);
        cluster_set_refusal(c, CLUSTER_REFUSED_BY_NODE);
        assert_int_equal(cluster_link_up(c, mesh_str("beam@h"), 1, CLUSTER_BEAM, &peer), MESH_OK);
        cluster_all_linked(c);
        assert_int_equal(cluster_admission_of(c), CLUSTER_FOUNDER);
        assert_int_not_equal(route(&p, &error), CLUSTER_REFUSED);
        assert_true(cluster_is_serving(c));
        pair_run(&p);
        assert_int_equal(route(&p, &error), CLUSTER_SERVE);
        pair_fini(&p);
    }
}

TEST(two_linked_nodes_overrule_a_node_but_not_a_cluster)
{
    struct pair p;
    pair_init(&p, 2);
    boot(&p, 0, CLUSTER_REFUSED_BY_CLUSTER);
    boot(&p, 1, CLUSTER_REFUSED_BY_CLUSTER);
    pair_link(&p, 0, 1);
    pair_wait(&p, LONG_MS);
    assert_barred(&p, 0);
    assert_barred(&p, 1);
    /* Node b now starts to claim shards, and node a follows. */
    cluster_set_refusal(p.node[1].cluster, CLUSTER_REFUSED_BY_NODE);
    pair_wait(&p, LONG_MS);
    for (uint32_t i = 0; i < 2; i++) {
        cluster_revoke_boot(p.node[i].cluster);
        assert_int_equal(cluster_admission_of(p.node[i].cluster), CLUSTER_ESTABLISHED);
        assert_true(pair_stats(&p, i).held > 0);
    }
    pair_fini(&p);
}

static void start_unlisted(struct pair *p, uint32_t i)
{
    const struct cluster_config config = {
        .name = mesh_str(p->node[i].name), .creation = i + 1, .discovery = true, .needs_discovered = true};
    cluster_destroy(p->node[i].cluster);
    p->node[i].cluster = cluster_create(&config, p->now_ms, p->now_ms);
    assert_true(pair_stats(p, i).boots); /* The node is booting even though it has no capability yet. */
    pair_register(p, i);
}

/* The two wait because a third node with all the states may still dial one of them, or be about to answer a dial. */
TEST(two_starting_nodes_wait_for_a_redial_and_for_the_end_of_a_doubt)
{
    for (int is_in_doubt = 0; is_in_doubt < 2; is_in_doubt++) {
        struct pair p;
        pair_init(&p, 2);
        for (uint32_t i = 0; i < 2; i++) {
            boot(&p, i, CLUSTER_NOT_REFUSED);
            cluster_set_doubt(p.node[i].cluster, is_in_doubt && i == 0);
        }
        pair_link(&p, 0, 1);
        pair_wait(&p, is_in_doubt ? LONG_MS : 1100);
        assert_int_equal(pair_stats(&p, 0).claims + pair_stats(&p, 1).claims, 0);
        cluster_set_doubt(p.node[0].cluster, false);
        pair_wait(&p, 200);
        assert_true(pair_stats(&p, 0).held > 0 && pair_stats(&p, 1).held > 0);
        pair_fini(&p);
    }
}

TEST(a_node_in_doubt_waits_alone_but_joins_one_that_serves_at_once)
{
    struct pair p;
    pair_init(&p, 2);
    pair_register(&p, 0);
    boot(&p, 1, CLUSTER_NOT_REFUSED);
    cluster_set_doubt(p.node[1].cluster, true);
    pair_wait(&p, LONG_MS);
    assert_int_equal(cluster_admission_of(p.node[1].cluster), CLUSTER_BOOTING);
    pair_link(&p, 0, 1);
    pair_wait(&p, 150);
    assert_int_equal(cluster_admission_of(p.node[1].cluster), CLUSTER_ESTABLISHED);
    pair_fini(&p);
}

/* The scenario is that the only node with the capability restarts, and finds a gateway node, which holds no shards. */
TEST(an_established_peer_without_shards_causes_no_wait_for_a_redial)
{
    struct pair p;
    pair_init(&p, 2);
    boot(&p, 1, CLUSTER_NOT_REFUSED);
    cluster_met_established(p.node[1].cluster);
    pair_link(&p, 0, 1);
    pair_wait(&p, 150);
    assert_int_equal(pair_stats(&p, 1).held, PAIR_SHARDS);
    pair_fini(&p);
}

TEST(an_unlisted_node_joins_one_that_serves)
{
    struct pair p;
    pair_init(&p, 2);
    boot(&p, 0, CLUSTER_NOT_REFUSED);
    pair_wait(&p, LONG_MS);
    start_unlisted(&p, 1);
    pair_link(&p, 0, 1);
    pair_wait(&p, LONG_MS);
    assert_true(pair_stats(&p, 1).held > 0);
    pair_fini(&p);
}

TEST(two_unlisted_nodes_wait_until_one_has_ended_discovery)
{
    struct pair p;
    pair_init(&p, 2);
    start_unlisted(&p, 0);
    start_unlisted(&p, 1);
    pair_link(&p, 0, 1);
    pair_wait(&p, LONG_MS);
    assert_int_equal(pair_stats(&p, 0).claims + pair_stats(&p, 1).claims, 0);
    cluster_discovered(p.node[1].cluster); /* Node b now starts to claim shards, and node a follows. */
    pair_wait(&p, LONG_MS);
    assert_true(pair_stats(&p, 0).held > 0 && pair_stats(&p, 1).held > 0);
    pair_fini(&p);
}
