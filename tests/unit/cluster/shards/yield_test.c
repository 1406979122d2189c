/* Tests of yielding shards to a BEAM node before it has announced its capability. */
#include <mesh/pattern.h>

#include "unit/cluster/shards/pair.h"

enum { SHARDS = 4096, WORDS = SHARDS / 64, YIELD_MS = 3000 };

/* The set of odd-numbered shards, which a node x@h takes from a@h under modulo placement. */
static uint64_t odd[WORDS];

static void begin(struct pair *p, uint32_t nodes)
{
    memset(odd, 0xAA, sizeof odd);
    pair_init(p, nodes);
    assert_int_equal(pair_register_as(p, 0, MESH_CAPPED, SHARDS), MESH_OK);
    assert_int_equal(pair_stats(p, 0).held, SHARDS);
}

static void yield(struct pair *p, uint32_t i)
{
    cluster_yield(p->node[i].cluster, mesh_str("game"), odd, SHARDS, p->now_ms + YIELD_MS);
    pair_run(p);
}

static uint16_t link_beam(struct pair *p, uint32_t i)
{
    uint16_t peer;
    assert_int_equal(cluster_link_up(p->node[i].cluster, mesh_str("x@h"), 9, CLUSTER_BEAM, &peer), MESH_OK);
    pair_run(p);
    return peer;
}

static void has_game(struct pair *p, uint32_t i, uint16_t peer)
{
    const mesh_bytes names[] = {mesh_str("game")};
    cluster_beam_capabilities(p->node[i].cluster, peer, names, 1, 4096);
    pair_run(p);
}

static bool is_vacant(const struct pair *p)
{
    return cluster_has_yielded(p->node[0].cluster, mesh_str("game"), odd, SHARDS);
}

static enum cluster_decision route(struct pair *p, uint32_t shard, uint16_t *peer)
{
    const struct cluster_request r = {.key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), shard}};
    int error;
    return cluster_route(p->node[0].cluster, &r, peer, &error);
}

/* Between the BEAM node's stop call and its update, no process starts in the yielded shards, and their requests
 * wait. */
TEST(shards_are_given_up_at_once)
{
    struct pair p;
    uint16_t peer;
    begin(&p, 1);
    const uint16_t beam = link_beam(&p, 0);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    yield(&p, 0);
    assert_true(is_vacant(&p));
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    assert_int_equal(route(&p, 1, &peer), CLUSTER_WAIT);
    assert_int_equal(route(&p, 2, &peer), CLUSTER_SERVE);
    pair_wait(&p, YIELD_MS - 100);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    has_game(&p, 0, beam);
    assert_int_equal(route(&p, 1, &peer), CLUSTER_TO);
    assert_int_equal(peer, beam);
    pair_wait(&p, 2 * YIELD_MS);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    assert_int_equal(route(&p, 2, &peer), CLUSTER_SERVE);
    pair_fini(&p);
}

/* The BEAM node's registration has failed, so this node serves the yielded shards again. */
TEST(shards_are_reclaimed_after_the_deadline)
{
    struct pair p;
    uint16_t peer;
    begin(&p, 1);
    yield(&p, 0);
    pair_wait(&p, YIELD_MS + 100);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    assert_int_equal(route(&p, 1, &peer), CLUSTER_SERVE);
    assert_true(is_vacant(&p)); /* The processes that were running at the yield have ended. */
    /* The yield is over, so extending it has no effect. */
    cluster_yield_until(p.node[0].cluster, mesh_str("game"), p.now_ms + YIELD_MS);
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    pair_fini(&p);
}

/* The registering node dies, or announces capabilities that this node already knows. Neither changes the view. */
TEST(shards_are_reclaimed_when_the_registration_ends)
{
    struct pair p;
    begin(&p, 1);
    const uint16_t beam = link_beam(&p, 0);
    yield(&p, 0);
    cluster_beam_capabilities(p.node[0].cluster, beam, NULL, 0, 4096);
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    yield(&p, 0);
    cluster_link_down(p.node[0].cluster, beam);
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    pair_fini(&p);
}

TEST(the_deadline_can_be_extended)
{
    struct pair p;
    begin(&p, 1);
    yield(&p, 0);
    pair_wait(&p, YIELD_MS - 100);
    cluster_yield_until(p.node[0].cluster, mesh_str("game"), p.now_ms + YIELD_MS);
    pair_wait(&p, YIELD_MS - 100);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    yield(&p, 0); /* The BEAM node asks again, because its first call was not answered in time. */
    pair_wait(&p, YIELD_MS - 100);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    pair_wait(&p, 200);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    pair_fini(&p);
}

/* A yield is not complete while a process of the shard is inside a handler. */
TEST(a_shard_with_a_busy_process_is_not_vacant)
{
    struct pair p;
    const struct cluster_key key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), 1};
    begin(&p, 1);
    p.node[0].slow = true;
    yield(&p, 0);
    assert_false(is_vacant(&p));
    cluster_busy(p.node[0].cluster, &key);
    for (uint32_t s = 1; s < SHARDS; s += 2)
        cluster_released(p.node[0].cluster, mesh_str("game"), s);
    assert_false(is_vacant(&p));
    pair_leave(&p, 0, &key, 1, (mesh_bytes){NULL, 0});
    pair_run(&p);
    assert_true(is_vacant(&p));
    pair_fini(&p);
}

TEST(yielding_unknown_shards_has_no_effect)
{
    struct pair p;
    begin(&p, 1);
    cluster_yield(p.node[0].cluster, mesh_str("chat"), odd, SHARDS, p.now_ms + YIELD_MS);
    cluster_yield_until(p.node[0].cluster, mesh_str("chat"), p.now_ms + YIELD_MS);
    assert_true(cluster_has_yielded(p.node[0].cluster, mesh_str("chat"), odd, SHARDS));
    cluster_yield(p.node[0].cluster, mesh_str("game"), odd, SHARDS / 2,
                  p.now_ms + YIELD_MS); /* A yield with a different shard count is ignored. */
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    pair_fini(&p);
}

/* If a node yields shards that the same change assigns to another C node, that node claims them without waiting for a
 * stable view. */
TEST(another_node_claims_its_share_at_once)
{
    struct pair p;
    begin(&p, 2);
    pair_link(&p, 0, 1);
    const uint16_t beams[2] = {link_beam(&p, 0), link_beam(&p, 1)};
    memset(odd, 0xFF, sizeof odd); /* The node yields all shards. */
    yield(&p, 0);
    /* This changes the view, which ends the yield. */
    assert_int_equal(pair_register_as(&p, 1, MESH_CAPPED, SHARDS), MESH_OK);
    pair_wait(&p, 100);
    assert_int_equal(pair_stats(&p, 0).held + pair_stats(&p, 1).held, SHARDS);
    yield(&p, 0);
    yield(&p, 1);
    has_game(&p, 0, beams[0]);
    has_game(&p, 1, beams[1]);
    pair_wait(&p, 100);
    assert_int_equal(pair_stats(&p, 0).held, (SHARDS + 2) / 3); /* Nodes a, b and x share the shards by modulo. */
    assert_int_equal(pair_stats(&p, 1).held, (SHARDS + 1) / 3);
    assert_int_equal(p.error, MESH_OK);
    pair_fini(&p);
}

/* A shard that is left to a BEAM node is promised to no peer, so its former holder grants it when a C node claims
 * it. */
TEST(shards_of_a_beam_node_move_on)
{
    struct pair p;
    uint16_t peer = 0;
    begin(&p, 2);
    pair_link(&p, 0, 1);
    const uint16_t beams[2] = {link_beam(&p, 0), link_beam(&p, 1)};
    has_game(&p, 0, beams[0]); /* Nodes a and x share by modulo, so a gives up every other shard unasked. */
    has_game(&p, 1, beams[1]);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    assert_int_equal(pair_register_as(&p, 1, MESH_CAPPED, SHARDS), MESH_OK); /* Now a, b and x share the shards. */
    assert_int_equal(route(&p, 1, &peer), CLUSTER_TO);
    assert_int_equal(peer, p.node[0].peer[1]);
    pair_wait(&p, 5000);
    assert_int_equal(pair_stats(&p, 0).held, (SHARDS + 2) / 3);
    assert_int_equal(pair_stats(&p, 1).held, (SHARDS + 1) / 3);
    pair_fini(&p);
}

/* A draining node has no receiver for the snapshots of the shards that a BEAM node has taken. */
TEST(a_drain_does_not_wait_for_beam_nodes)
{
    static const uint8_t nil[] = {119, 3, 'n', 'i', 'l'};
    const struct cluster_key key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), 1};
    struct pair p;
    begin(&p, 1);
    const uint16_t beam = link_beam(&p, 0);
    memset(odd, 0xFF, sizeof odd);
    p.node[0].slow = true;
    yield(&p, 0);
    pair_leave(&p, 0, &key, 1, (mesh_bytes){nil, sizeof nil});
    p.node[0].slow = false;
    for (uint32_t s = 0; s < SHARDS; s++)
        cluster_released(p.node[0].cluster, mesh_str("game"), s);
    pair_run(&p);
    p.node[0].count = 0;
    cluster_drain(p.node[0].cluster);
    has_game(&p, 0, beam);
    pair_wait(&p, 100);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    assert_non_null(pair_saw(&p, 0, CLUSTER_DRAINED));
    pair_fini(&p);
}

static void register_durable(struct pair *p, uint32_t i, bool durable)
{
    const struct cluster_capability game = {
        .strategy = MESH_CAPPED, .shards = SHARDS, .weight = 1, .store = 11, .durable = durable};
    assert_int_equal(cluster_register(p->node[i].cluster, mesh_str("game"), &game), MESH_OK);
    pair_run(p);
}

/* The BEAM node may have served every shard, and the store's snapshots would then be outdated. */
TEST(a_node_with_a_store_waits_for_the_capabilities_of_a_new_beam_node)
{
    for (int announces = 0; announces < 2; announces++) {
        struct pair p;
        pair_init(&p, 1);
        const uint16_t beam = link_beam(&p, 0);
        p.node[0].slow = true;
        register_durable(&p, 0, false);
        pair_wait(&p, CLUSTER_CLAIM_MS / 2);
        assert_int_equal(pair_stats(&p, 0).held, 0);
        if (announces)
            has_game(&p, 0, beam);
        pair_wait(&p, CLUSTER_CLAIM_MS);
        assert_int_equal(pair_stats(&p, 0).releasing, announces ? SHARDS : 0);
        assert_int_equal(pair_stats(&p, 0).held, announces ? 0 : SHARDS);
        for (uint32_t s = 0; s < SHARDS; s++)
            cluster_released(p.node[0].cluster, mesh_str("game"), s);
        pair_run(&p);
        assert_int_equal(pair_stats(&p, 0).releasing, 0);
        assert_int_equal(pair_stats(&p, 0).held, announces ? SHARDS / 2 : SHARDS);
        pair_fini(&p);
    }
}

static enum cluster_decision route_odd_shard(struct pair *p, uint32_t i, uint16_t *peer)
{
    const struct cluster_request request = {.key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), 1}};
    int error;
    return cluster_route(p->node[i].cluster, &request, peer, &error);
}

TEST(a_beam_node_gets_no_shard_of_a_durable_capability)
{
    struct pair p;
    uint16_t to;
    begin(&p, 2);
    register_durable(&p, 0, true);
    pair_link(&p, 0, 1);
    p.node[0].count = 0;
    const uint16_t peers[] = {link_beam(&p, 0), link_beam(&p, 1)};
    yield(&p, 0);
    assert_true(cluster_has_yielded(p.node[0].cluster, mesh_str("game"), odd, SHARDS));
    has_game(&p, 0, peers[0]);
    has_game(&p, 1, peers[1]);
    assert_null(pair_saw(&p, 0, CLUSTER_RELEASE));
    const struct seen *told = pair_told(&p, 0, CLUSTER_NOTE_DISAGREE);
    assert_true(told != NULL && strstr(told->text, "C nodes serve all of it") != NULL);
    assert_int_equal(route_odd_shard(&p, 1, &to), CLUSTER_TO);
    assert_int_equal(to, p.node[1].peer[0]);

    cluster_beam_capabilities(p.node[0].cluster, peers[0], NULL, 0, SHARDS);
    pair_run(&p);
    assert_non_null(pair_told(&p, 0, CLUSTER_NOTE_AGREE));
    pair_fini(&p);
}

/* A peer that has not yet learnt of the durable processes may redirect a request to the BEAM node. */
TEST(a_redirect_to_an_excluded_beam_node_is_refused)
{
    struct pair p;
    uint16_t to;
    int error = MESH_OK;
    begin(&p, 2);
    register_durable(&p, 0, true);
    pair_link(&p, 0, 1);
    const uint16_t beam = link_beam(&p, 1);
    has_game(&p, 1, beam);
    const struct cluster_request request = {.key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), 1}, .hint = beam};
    assert_int_equal(cluster_route(p.node[1].cluster, &request, &to, &error), CLUSTER_REFUSED);
    assert_int_equal(error, MESH_ENOCAPABILITY);
    pair_fini(&p);
}

TEST(a_store_alone_does_not_exclude_a_beam_node)
{
    struct pair p;
    begin(&p, 1);
    register_durable(&p, 0, false);
    has_game(&p, 0, link_beam(&p, 0));
    assert_int_equal(pair_stats(&p, 0).held, SHARDS / 2);
    assert_true(cluster_mark_durable(p.node[0].cluster, mesh_str("game"), false));
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS);
    pair_fini(&p);
}

TEST(a_node_that_is_durable_by_default_leaves_the_capability_to_a_beam_node)
{
    struct pair p;
    struct cluster_health health;
    mesh_bytes names[CLUSTER_MEMBERS_MAX];
    const mesh_bytes game = mesh_str("game");
    pair_init(&p, 2);
    assert_int_equal(pair_register_as(&p, 0, MESH_CAPPED, PAIR_SHARDS), MESH_OK);
    pair_link(&p, 0, 1);
    assert_true(cluster_mark_durable(p.node[0].cluster, game, true));
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    p.node[0].count = 0;
    const uint16_t beams[] = {link_beam(&p, 0), link_beam(&p, 1)};
    for (uint32_t i = 0; i < 2; i++)
        cluster_beam_capabilities(p.node[i].cluster, beams[i], &game, 1, PAIR_SHARDS);
    pair_run(&p);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    const struct seen *told = pair_told(&p, 0, CLUSTER_NOTE_DISAGREE);
    assert_true(told != NULL && strstr(told->text, "set .durable = false") != NULL);
    cluster_read_health(p.node[0].cluster, &health);
    assert_true(health.excluded.len > 0 && health.for_beam);
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(cluster_nodes(p.node[i].cluster, game, names), 1);
        assert_memory_equal(names[0].data, "x@h", 3);
    }

    p.node[0].count = 0;
    for (uint32_t i = 0; i < 2; i++)
        cluster_beam_capabilities(p.node[i].cluster, beams[i], NULL, 0, PAIR_SHARDS);
    pair_wait(&p, YIELD_MS);
    assert_non_null(pair_told(&p, 0, CLUSTER_NOTE_AGREE));
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    pair_fini(&p);
}
