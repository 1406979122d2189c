/* Tests of views, claims and grants between two or three nodes, step by step. */
#include "cluster/shards/state.h"
#include "unit/cluster/shards/pair.h"

TEST(one_node_holds_all)
{
    struct pair p;
    pair_init(&p, 1);
    pair_register(&p, 0);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    uint64_t before = 0;
    for (uint32_t s = 0; s < PAIR_SHARDS; s++) {
        uint64_t epoch = cluster_epoch(p.node[0].cluster, mesh_str("game"), s);
        assert_true(epoch > before && epoch >> 16 >= p.now_ms);
        before = epoch;
    }
    assert_int_equal(pair_register_as(&p, 0, MESH_CAPPED, 32), MESH_EEXISTS);
    pair_fini(&p);
}

/* The second node gets its share once the view has been stable for a second. Each new hold has a higher epoch. */
TEST(shards_move_once_the_view_is_stable)
{
    struct pair p;
    pair_init(&p, 2);
    pair_register(&p, 0);
    pair_register(&p, 1);
    uint64_t old = cluster_epoch(p.node[0].cluster, mesh_str("game"), 0);
    p.node[1].count = 0;
    pair_unlink(&p, 0, 1); /* This has no effect, because the nodes are not linked yet. */
    pair_link(&p, 0, 1);
    /* Both nodes held every shard, and rule 6 of the protocol resolves these conflicts at once. */
    assert_int_equal(pair_stats(&p, 0).held + pair_stats(&p, 1).held, PAIR_SHARDS);
    assert_true(pair_stats(&p, 0).conflicts + pair_stats(&p, 1).conflicts == PAIR_SHARDS);
    pair_wait(&p, 2000);
    assert_int_equal(pair_stats(&p, 0).held + pair_stats(&p, 1).held, PAIR_SHARDS);
    for (uint32_t s = 0; s < PAIR_SHARDS; s++) {
        mesh_bytes holder = cluster_holder(p.node[0].cluster, mesh_str("game"), s);
        assert_int_equal(holder.len, 3);
        assert_memory_equal(cluster_holder(p.node[1].cluster, mesh_str("game"), s).data, holder.data, 3);
        uint64_t epoch = cluster_epoch(p.node[((const char *)holder.data)[0] - 'a'].cluster, mesh_str("game"), s);
        assert_true(epoch >= old);
    }
    assert_int_equal(p.error, MESH_OK);
    pair_fini(&p);
}

TEST(a_joining_node_waits_for_a_stable_view)
{
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    pair_register(&p, 1);
    pair_wait(&p, 900);
    assert_int_equal(pair_stats(&p, 1).held, 0);
    pair_wait(&p, 300);
    assert_in_range(pair_stats(&p, 1).held, 1, PAIR_SHARDS - 1);
    /* When a node leaves, there is no wait for a stable view: shards that no node in the view holds are claimed at
     * once. */
    assert_int_equal(cluster_unregister(p.node[0].cluster, mesh_str("game")), MESH_OK);
    pair_wait(&p, 50);
    assert_int_equal(pair_stats(&p, 1).held, PAIR_SHARDS);
    assert_int_equal(cluster_unregister(p.node[0].cluster, mesh_str("game")), MESH_ENOCAPABILITY);
    pair_fini(&p);
}

/* Checks that node i reports one move of `shards` shards between the two nodes, or no move if `shards` is 0. */
static void check_moves(const struct pair *p, uint32_t i, uint32_t shards)
{
    struct cluster_move moves[2];
    assert_int_equal(cluster_moves(p->node[i].cluster, moves, 0), 0);
    assert_int_equal(cluster_moves(p->node[i].cluster, moves, 2), shards > 0);
    if (shards == 0)
        return;
    assert_int_equal(moves[0].shards, shards);
    assert_int_equal(moves[0].capability.len, 4);
    assert_memory_equal(moves[0].from.data, "a@h", 3);
    assert_memory_equal(moves[0].to.data, "b@h", 3);
}

/* Shards that are released together wait for each other, so only a few are released at a time. */
TEST(shards_move_a_few_at_a_time)
{
    enum { SHARDS = 1024, AT_ONCE = 128, ENOUGH = PAIR_KEPT };
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    assert_int_equal(pair_register_as(&p, 0, MESH_CAPPED, SHARDS), MESH_OK);
    assert_int_equal(pair_register_as(&p, 1, MESH_CAPPED, SHARDS), MESH_OK);
    p.node[0].slow = true;
    p.node[0].count = 0;
    pair_wait(&p, 1200);
    /* The first batch is one shard, since the shards' size is unknown. */
    assert_int_equal(pair_stats(&p, 0).releasing, 1);
    pair_wait(&p, 300);
    assert_int_equal(pair_stats(&p, 1).claiming, AT_ONCE);
    assert_int_equal(pair_stats(&p, 0).releasing, AT_ONCE);
    assert_int_equal(pair_stats(&p, 0).held, SHARDS - AT_ONCE);
    check_moves(&p, 0, AT_ONCE);
    check_moves(&p, 1, AT_ONCE);

    /* More shards are claimed once half of the current ones have moved. */
    for (uint32_t i = 0; i < ENOUGH; i++) {
        assert_int_equal(p.node[0].seen[i].kind, CLUSTER_RELEASE);
        assert_int_equal(pair_stats(&p, 1).claiming, AT_ONCE - i);
        cluster_released(p.node[0].cluster, mesh_str("game"), p.node[0].seen[i].shard);
        pair_run(&p);
    }
    assert_int_equal(pair_stats(&p, 1).held, ENOUGH);
    assert_int_equal(pair_stats(&p, 1).claiming, AT_ONCE);
    pair_wait(&p, 400);
    assert_int_equal(pair_stats(&p, 0).releasing, AT_ONCE);
    pair_fini(&p);
}

TEST(a_dead_node_is_replaced_at_once)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, 0, 1);
    pair_link(&p, 0, 2);
    pair_link(&p, 1, 2);
    for (uint32_t i = 0; i < 3; i++)
        pair_register(&p, i);
    pair_wait(&p, 3000);
    assert_in_range(pair_stats(&p, 2).held, 1, PAIR_SHARDS);
    pair_unlink(&p, 0, 2);
    pair_unlink(&p, 1, 2);
    pair_wait(&p, 60);
    assert_int_equal(pair_stats(&p, 0).held + pair_stats(&p, 1).held, PAIR_SHARDS);
    check_moves(&p, 0, 0);
    pair_fini(&p);
}

/* By rule 3 of the protocol, a node waits for join_ms if its peer is linked to a third node and it is not. It then logs
 * the missing link. */
TEST(unlinked_nodes_are_waited_for)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, 0, 1);
    pair_link(&p, 1, 2);
    pair_register(&p, 0);
    pair_wait(&p, 1000);
    assert_false(pair_stats(&p, 0).synced);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    pair_wait(&p, 3000);
    assert_true(pair_stats(&p, 0).synced);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
    assert_non_null(pair_told(&p, 0, CLUSTER_NOTE_UNREACHABLE));
    assert_string_equal(pair_told(&p, 0, CLUSTER_NOTE_UNREACHABLE)->text, "c@h");
    pair_fini(&p);
}

/* The node that registers later is excluded, and its log says which options to set. */
TEST(nodes_with_other_options_are_excluded)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, 0, 1);
    pair_link(&p, 0, 2);
    pair_link(&p, 1, 2);
    pair_register(&p, 1);
    pair_register(&p, 2);
    assert_int_equal(pair_register_as(&p, 0, MESH_MODULO, 32), MESH_OK);
    pair_wait(&p, 2000);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    assert_int_equal(pair_stats(&p, 1).held + pair_stats(&p, 2).held, PAIR_SHARDS);
    const struct seen *told = pair_told(&p, 0, CLUSTER_NOTE_DISAGREE);
    assert_non_null(told);
    assert_int_equal(told->number, PAIR_SHARDS);
    assert_string_equal(told->text, "this node differs from the others: set shards to 16 and strategy to capped");
    assert_int_equal(ring_shards(cluster_ring(p.node[0].cluster, mesh_str("game"))), PAIR_SHARDS);
    pair_fini(&p);
}

static void register_with_store(struct pair *p, uint32_t i, uint64_t store)
{
    const struct cluster_capability game = {
        .strategy = MESH_CAPPED, .shards = PAIR_SHARDS, .weight = 1, .store = store};
    assert_int_equal(cluster_register(p->node[i].cluster, mesh_str("game"), &game), MESH_OK);
    pair_run(p);
}

/* A node with another store would not find the durable processes, so only the nodes with the earlier store serve. */
TEST(another_store_is_refused_permanently)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, 0, 1);
    pair_link(&p, 0, 2);
    pair_link(&p, 1, 2);
    register_with_store(&p, 1, 11);
    pair_wait(&p, 100);
    register_with_store(&p, 0, 22);
    register_with_store(&p, 2, 11);
    pair_wait(&p, 3000);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    assert_in_range(pair_stats(&p, 1).held, 1, PAIR_SHARDS - 1);
    assert_int_equal(pair_stats(&p, 1).held + pair_stats(&p, 2).held, PAIR_SHARDS);
    const struct seen *told = pair_told(&p, 0, CLUSTER_NOTE_DISAGREE);
    assert_non_null(told);
    assert_string_equal(told->text,
                        "this node serves none of it: its saved states are in another store than those of b@h, which "
                        "was there first");

    /* The refused node holds no shards even when it is the only one left. */
    pair_unlink(&p, 0, 1);
    pair_unlink(&p, 0, 2);
    pair_unlink(&p, 1, 2);
    pair_wait(&p, 5000);
    assert_int_equal(pair_stats(&p, 0).held, 0);
    assert_int_equal(pair_stats(&p, 1).held, PAIR_SHARDS);
    pair_fini(&p);
}

TEST(both_stores_are_named)
{
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    cluster_set_store_name(p.node[0].cluster, mesh_str("a.db"));
    cluster_set_store_name(p.node[1].cluster, mesh_str("b.db"));
    register_with_store(&p, 1, 11);
    pair_wait(&p, 100);
    register_with_store(&p, 0, 22);
    pair_wait(&p, 3000);
    assert_string_equal(pair_told(&p, 0, CLUSTER_NOTE_DISAGREE)->text,
                        "this node serves none of it: its saved states are in a.db, and those of b@h, which "
                        "was there first, in b.db; only a database can be shared (postgresql://)");
    assert_string_equal(pair_told(&p, 1, CLUSTER_NOTE_DISAGREE)->text,
                        "a node serves none of it: its saved states are in a.db, and those of b@h, which "
                        "was there first, in b.db; only a database can be shared (postgresql://)");
    pair_fini(&p);
}

/* If a BEAM node has the capability too, all nodes place shards by modulo. No claims are sent to the BEAM node. */
TEST(beam_nodes_force_modulo)
{
    struct pair p;
    uint16_t beam = 0;
    const mesh_bytes game = mesh_str("game");
    pair_init(&p, 1);
    assert_int_equal(pair_register_as(&p, 0, MESH_CAPPED, 4096), MESH_OK);
    assert_int_equal(pair_stats(&p, 0).held, 4096);
    assert_int_equal(cluster_link_up(p.node[0].cluster, mesh_str("b@h"), 7, CLUSTER_BEAM, &beam), MESH_OK);
    cluster_beam_capabilities(p.node[0].cluster, beam, &game, 1, 4096);
    pair_wait(&p, 50);
    assert_int_equal(pair_stats(&p, 0).held, 2048);
    const struct ring *ring = cluster_ring(p.node[0].cluster, game);
    for (uint32_t s = 0; s < 4096; s++)
        assert_int_equal(ring_owner(ring, s), s % 2);
    cluster_beam_capabilities(p.node[0].cluster, beam, NULL, 0, 4096);
    pair_wait(&p, 50);
    assert_int_equal(pair_stats(&p, 0).held, 4096);
    pair_fini(&p);
}

/* The shard count of the BEAM nodes applies, whatever it is. If they have a custom strategy, no shards are shared. */
TEST(beam_nodes_have_settings)
{
    static const struct {
        uint32_t ours, theirs, held;
    } cases[] = {{1000, 1000, 500}, {4096, 1024, 0}, {4096, 0, 0}};
    const mesh_bytes game = mesh_str("game");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct pair p;
        uint16_t beam = 0;
        pair_init(&p, 1);
        assert_int_equal(pair_register_as(&p, 0, MESH_CAPPED, cases[i].ours), MESH_OK);
        assert_int_equal(cluster_link_up(p.node[0].cluster, mesh_str("b@h"), 7, CLUSTER_BEAM, &beam), MESH_OK);
        cluster_beam_capabilities(p.node[0].cluster, beam, &game, 1, cases[i].theirs);
        pair_wait(&p, 50);
        assert_int_equal(pair_stats(&p, 0).held, cases[i].held);
        cluster_beam_capabilities(p.node[0].cluster, beam, NULL, 0, cases[i].theirs);
        pair_wait(&p, 50);
        assert_int_equal(pair_stats(&p, 0).held, cases[i].ours);
        pair_fini(&p);
    }
}

/* A starting node waits before it claims (rule 8 of the protocol). Time alone is enough to end that wait. */
TEST(nothing_is_claimed_before_boot)
{
    const struct cluster_config config = {.name = mesh_str("a@h"), .creation = 1, .discovery = true};
    const struct cluster_capability own = {.strategy = MESH_CAPPED, .shards = PAIR_SHARDS, .weight = 1};
    struct cluster *c = cluster_create(&config, 1000, 1000);
    struct cluster_stats stats;
    assert_int_equal(cluster_register(c, mesh_str("game"), &own), MESH_OK);
    for (uint64_t ms = 1000; ms <= 9990; ms += 10) {
        cluster_begin(c, ms, ms);
        if (ms == 7000)
            cluster_discovered(c); /* Discovery ends late. */
        cluster_run(c);
    }
    cluster_read_stats(c, &stats);
    assert_int_equal(stats.held, 0);
    assert_true(stats.boots);
    cluster_begin(c, 10000, 10000);
    cluster_run(c);
    cluster_read_stats(c, &stats);
    assert_int_equal(stats.held, PAIR_SHARDS);
    /* Epochs keep growing when the wall clock steps back. */
    uint64_t before = cluster_clock(c);
    cluster_begin(c, 10001, 1);
    assert_true(cluster_clock(c) > before);
    cluster_destroy(c);
}

TEST(a_paused_node_probes_before_serving)
{
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    struct cluster *c = p.node[0].cluster;
    cluster_begin(c, p.now_ms + 1500, p.now_ms + 1500);
    assert_false(cluster_is_serving(c));
    p.now_ms += 1500;
    pair_run(&p);
    assert_true(cluster_is_serving(c));
    assert_non_null(pair_told(&p, 0, CLUSTER_NOTE_SUSPECT));
    pair_fini(&p);
}

/* Nodes a and b are paused together. Meanwhile, c has taken over their shards and closed its links to them. */
TEST(nodes_that_were_paused_together_wait_for_the_peer_that_they_have_lost)
{
    for (int returns = 0; returns < 2; returns++) {
        struct pair p;
        pair_init(&p, 3);
        for (uint32_t i = 0; i < 3; i++)
            pair_link(&p, i, (i + 1) % 3);
        p.now_ms += 5000;
        for (uint32_t i = 0; i < 2; i++)
            cluster_begin(p.node[i].cluster, p.now_ms, p.now_ms);
        pair_hold_back(&p, 0, 2);
        pair_hold_back(&p, 1, 2);
        pair_hold_back(&p, 2, 1);
        pair_unlink(&p, 0, 2);
        pair_unlink(&p, 1, 2);
        for (uint32_t i = 0; i < 9; i++) { /* The messages that were sent on the closed links are lost. */
            mesh_buf_fini(&p.node[i / 3].held_back[i % 3]);
            p.node[i / 3].holds_back[i % 3] = false;
        }
        pair_wait(&p, 1000);
        assert_false(cluster_is_serving(p.node[0].cluster) || cluster_is_serving(p.node[1].cluster));
        for (uint32_t i = 0; returns && i < 2; i++)
            pair_link(&p, i, 2);
        pair_wait(&p, returns ? 200 : CLUSTER_BOOT_MS);
        assert_true(cluster_is_serving(p.node[0].cluster) && cluster_is_serving(p.node[1].cluster));
        pair_fini(&p);
    }
}

TEST(a_node_that_only_a_peer_reaches_is_dialled_until_it_is_linked)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, 0, 1);
    pair_link(&p, 1, 2);
    for (int round = 0; round < 5; round++) {
        p.node[0].count = 0;
        pair_wait(&p, 1100);
        const struct seen *dial = pair_saw(&p, 0, CLUSTER_DIAL);
        assert_true(dial != NULL && strcmp(dial->text, "c@h") == 0 && dial->number == 3);
    }
    pair_link(&p, 0, 2);
    p.node[0].count = 0;
    pair_wait(&p, 3000);
    assert_null(pair_saw(&p, 0, CLUSTER_DIAL));
    pair_fini(&p);
}

static uint32_t count_refused(const struct pair *p, uint32_t i)
{
    uint32_t count = 0;
    for (uint32_t s = 0; s < PAIR_SHARDS; s++) {
        const struct cluster_request r = {.key = {mesh_str("game"), mesh_str("M"), mesh_str("id"), s}};
        uint16_t peer;
        int error;
        count += cluster_route(p->node[i].cluster, &r, &peer, &error) == CLUSTER_REFUSED;
    }
    return count;
}

TEST(a_late_answer_ends_the_refusals_of_a_claim)
{
    struct pair p;
    pair_init(&p, 2);
    p.node[0].cluster->config.majority_of = p.node[1].cluster->config.majority_of = 2;
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    pair_register(&p, 1);
    p.node[0].slow = true;
    pair_hold_back(&p, 0, 1);
    pair_wait(&p, CLUSTER_QUIET_MS + CLUSTER_CLAIM_MS + 100);
    const uint32_t claiming = pair_stats(&p, 1).claiming;
    assert_true(claiming > 0);
    assert_int_equal(count_refused(&p, 1), claiming);
    pair_let_go(&p, 0, 1);
    assert_int_equal(count_refused(&p, 1), 0);
    pair_wait(&p, CLUSTER_CLAIM_MS); /* The release makes no progress during this time. */
    assert_int_equal(count_refused(&p, 1), claiming);
    pair_fini(&p);
}
