/* Tests of the healing of a partition: a shard's holder waits for the snapshots that other nodes have of that shard. */
#include "cluster/shards/state.h"
#include "unit/cluster/shards/pair.h"

static enum cluster_decision route(struct pair *p, uint32_t shard)
{
    const struct cluster_request r = {.key = {mesh_str("game"), mesh_str("Counter"), mesh_str("c1"), shard}};
    uint16_t peer = 0;
    int error = MESH_OK;
    return cluster_route(p->node[0].cluster, &r, &peer, &error);
}

/* Links two nodes that each hold all shards. Returns a shard that the first keeps, and the second has yet to hand
 * over. */
static uint32_t meet(struct pair *p)
{
    pair_init(p, 2);
    pair_register(p, 0);
    pair_register(p, 1);
    assert_int_equal(pair_stats(p, 0).held, PAIR_SHARDS);
    assert_int_equal(pair_stats(p, 1).held, PAIR_SHARDS);
    p->node[1].slow = true;
    pair_link(p, 0, 1);
    assert_non_null(pair_saw(p, 0, CLUSTER_PAUSE));
    return pair_saw(p, 1, CLUSTER_RELEASE)->shard;
}

TEST(nothing_is_served_before_the_snapshots_arrive)
{
    struct pair p;
    const uint32_t shard = meet(&p);
    const uint64_t epoch = cluster_epoch(p.node[0].cluster, mesh_str("game"), shard);
    const struct cluster_key key = {mesh_str("game"), mesh_str("Counter"), mesh_str("c1"), shard};
    static const uint8_t one[] = {97, 1};
    const struct cluster_state left = {.epoch = 5, .age_ms = 700, .snapshot = {one, sizeof one}};
    assert_int_equal(route(&p, shard), CLUSTER_WAIT);
    assert_true(cluster_needs_routing(p.node[0].cluster, mesh_str("game"), shard));
    cluster_snapshot(p.node[1].cluster, &key, &left);
    pair_wait(&p, 20);
    assert_int_equal(route(&p, shard), CLUSTER_WAIT); /* More snapshots may follow. */
    const struct seen *came = pair_saw(&p, 0, CLUSTER_CONFLICT);
    assert_non_null(came);
    assert_int_equal(came->epoch, 5);
    assert_in_range(came->age_ms, 700, 720);
    cluster_released(p.node[1].cluster, mesh_str("game"), shard);
    pair_wait(&p, 20);
    assert_int_equal(route(&p, shard), CLUSTER_SERVE);
    assert_true(cluster_epoch(p.node[0].cluster, mesh_str("game"), shard) > epoch);
    assert_int_equal(pair_saw(&p, 0, CLUSTER_HOLD)->shard, shard);
    pair_fini(&p);
}

TEST(a_silent_node_is_not_waited_for_long)
{
    struct pair p;
    const uint32_t shard = meet(&p);
    pair_wait(&p, 3 * CLUSTER_CLAIM_MS); /* Until here, the second node is only slow, not silent. */
    pair_hold_back(&p, 1, 0);
    pair_wait(&p, 1500);
    assert_int_equal(route(&p, shard), CLUSTER_WAIT);
    pair_wait(&p, 600);
    assert_int_equal(route(&p, shard), CLUSTER_SERVE);
    pair_let_go(&p, 1, 0);
    pair_fini(&p);
}

TEST(a_pause_and_a_backlog_extend_the_wait_by_their_length)
{
    struct pair p;
    const uint32_t shard = meet(&p);
    pair_hold_back(&p, 1, 0);
    p.now_ms += 10000;
    cluster_set_backlog(p.node[0].cluster, 1000);
    pair_wait(&p, CLUSTER_CLAIM_MS + 900);
    assert_true(cluster_needs_routing(p.node[0].cluster, mesh_str("game"), shard));
    assert_null(pair_told(&p, 0, CLUSTER_NOTE_UNMERGED));
    pair_wait(&p, 200);
    assert_false(cluster_needs_routing(p.node[0].cluster, mesh_str("game"), shard));
    assert_non_null(pair_told(&p, 0, CLUSTER_NOTE_UNMERGED));
    pair_let_go(&p, 1, 0);
    pair_fini(&p);
}

TEST(a_lost_node_is_not_waited_for)
{
    struct pair p;
    const uint32_t shard = meet(&p);
    assert_int_equal(route(&p, shard), CLUSTER_WAIT);
    assert_true(cluster_partitioned_ms(p.node[0].cluster) == 0);
    pair_unlink(&p, 0, 1);
    assert_int_equal(route(&p, shard), CLUSTER_SERVE);
    assert_true(cluster_partitioned_ms(p.node[0].cluster) != 0);
    pair_fini(&p);
}

static bool is_partitioned(const struct pair *p, uint32_t i)
{
    return cluster_partitioned_ms(p->node[i].cluster) != 0;
}

/* While the link is stalled, either side may serve without the other side's states. */
TEST(a_stalled_link_is_a_partition_until_after_its_repair)
{
    struct pair p;
    (void)meet(&p);
    pair_wait(&p, 3 * CLUSTER_CLAIM_MS);
    assert_false(is_partitioned(&p, 0) || is_partitioned(&p, 1));
    pair_hold_back(&p, 1, 0);
    pair_wait(&p, CLUSTER_CLAIM_MS + 100);
    assert_true(is_partitioned(&p, 0) && is_partitioned(&p, 1));
    pair_wait(&p, 120000);
    assert_true(is_partitioned(&p, 0));
    pair_let_go(&p, 1, 0);
    pair_wait(&p, 50000);
    assert_true(is_partitioned(&p, 0));
    pair_wait(&p, 11000);
    assert_false(is_partitioned(&p, 0) || is_partitioned(&p, 1));
    pair_fini(&p);
}

TEST(a_node_that_joins_one_side_is_in_the_partition)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    pair_unlink(&p, 0, 1);
    pair_link(&p, 1, 2);
    pair_wait(&p, 120000);
    assert_true(is_partitioned(&p, 2));
    pair_link(&p, 0, 1);
    pair_link(&p, 0, 2);
    pair_wait(&p, 61000);
    assert_false(is_partitioned(&p, 1) || is_partitioned(&p, 2));
    pair_fini(&p);
}

static struct cluster_key key_in(uint32_t shard)
{
    return (struct cluster_key){mesh_str("game"), mesh_str("Counter"), mesh_str("c1"), shard};
}

static void leave(struct pair *p, uint32_t i, uint32_t shard, uint8_t n)
{
    const struct cluster_key key = key_in(shard);
    const uint8_t term[] = {97, n};
    pair_leave(p, i, &key, 5, (mesh_bytes){term, sizeof term});
}

static void released(struct pair *p, uint32_t i, uint32_t shard)
{
    cluster_released(p->node[i].cluster, mesh_str("game"), shard);
    pair_wait(p, 20);
}

/* Node i, which is alone, unregisters the capability and keeps a snapshot of `shard`. It is slow to hand that over. */
static void keep_alone(struct pair *p, uint32_t i, uint32_t shard)
{
    pair_register(p, i);
    assert_int_equal(cluster_unregister(p->node[i].cluster, mesh_str("game")), MESH_OK);
    pair_wait(p, 20);
    leave(p, i, shard, 1);
    pair_wait(p, 20);
    p->node[i].slow = true;
}

/* Links two nodes. The second has snapshots of a shard that the first holds, and has been asked for them. */
static void meet_keeper(struct pair *p, uint32_t shard)
{
    pair_init(p, 2);
    pair_register(p, 0);
    keep_alone(p, 1, shard);
    pair_link(p, 0, 1);
}

TEST(a_holder_waits_for_announced_orphans)
{
    struct pair p;
    meet_keeper(&p, 3);
    assert_int_equal(route(&p, 3), CLUSTER_WAIT);
    assert_int_equal(route(&p, 4), CLUSTER_SERVE);
    leave(&p, 1, 3, 1);
    released(&p, 1, 3);
    const struct seen *came = pair_saw(&p, 0, CLUSTER_CONFLICT);
    assert_non_null(came);
    assert_int_equal(came->epoch, 5);
    assert_int_equal(route(&p, 3), CLUSTER_SERVE);
    pair_fini(&p);
}

TEST(snapshots_of_a_vanished_capability_are_kept)
{
    struct pair p;
    meet_keeper(&p, 3);
    assert_int_equal(cluster_unregister(p.node[0].cluster, mesh_str("game")), MESH_OK);
    pair_wait(&p, 2500);
    p.node[0].count = 0;
    leave(&p, 1, 3, 1);
    released(&p, 1, 3);
    assert_non_null(pair_saw(&p, 0, CLUSTER_ADOPT));
    pair_fini(&p);
}

TEST(a_vanished_capability_keeps_its_records_only_for_orphans)
{
    const struct cluster_capability next = {.strategy = MESH_CAPPED, .shards = PAIR_SHARDS, .weight = 1};
    struct pair p;
    pair_init(&p, 2);
    keep_alone(&p, 1, 3);
    pair_register(&p, 0);
    assert_int_equal(cluster_unregister(p.node[0].cluster, mesh_str("game")), MESH_OK);
    pair_wait(&p, 20);
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(cluster_register(p.node[i].cluster, mesh_str("next"), &next), MESH_OK);
        assert_int_equal(capability_find(p.node[i].cluster, mesh_str("game"))->records != NULL, i == 1);
    }
    pair_register(&p, 0);
    assert_int_equal(route(&p, 3), CLUSTER_SERVE);
    pair_fini(&p);
}

TEST(a_drain_waits_until_its_orphans_are_delivered)
{
    struct pair p;
    meet_keeper(&p, 3);
    pair_hold_back(&p, 1, 0);
    leave(&p, 1, 3, 1);
    released(&p, 1, 3);
    cluster_drain(p.node[1].cluster);
    pair_wait(&p, 100);
    assert_null(pair_saw(&p, 1, CLUSTER_DRAINED));
    pair_let_go(&p, 1, 0);
    assert_non_null(pair_saw(&p, 1, CLUSTER_DRAINED));
    pair_fini(&p);
}

static bool awaits_snapshots(const struct pair *p, uint32_t shard)
{
    return heal_awaits(capability_find(p->node[0].cluster, mesh_str("game")), shard);
}

/* The second node is still waiting for snapshots from the third when it meets the first, and gives up the shard to
 * it. */
TEST(a_yielding_holder_forwards_awaited_snapshots)
{
    struct pair p;
    const uint32_t shard = meet(&p);
    pair_fini(&p);
    pair_init(&p, 3);
    pair_register(&p, 0);
    pair_register(&p, 1);
    keep_alone(&p, 2, shard);
    pair_link(&p, 1, 2);
    pair_link(&p, 0, 1);
    assert_true(awaits_snapshots(&p, shard));
    p.node[1].slow = true;
    leave(&p, 2, shard, 1);
    released(&p, 2, shard);
    assert_true(awaits_snapshots(&p, shard));
    leave(&p, 1, shard, 1);
    released(&p, 1, shard);
    assert_non_null(pair_saw(&p, 0, CLUSTER_CONFLICT));
    assert_false(awaits_snapshots(&p, shard));
    pair_link(&p, 0, 2); /* The first node was also waiting for this link. */
    assert_int_equal(route(&p, shard), CLUSTER_SERVE);
    pair_fini(&p);
}

/* A snapshot reaches the old holder while its grant is still queued behind large parcels. */
TEST(a_queued_grant_includes_late_snapshots)
{
    static uint8_t large[5 + (1 << 18)] = {109, 0, 4, 0, 0};
    struct pair p;
    const uint32_t shard = meet(&p);
    const struct cluster_key key = key_in(shard);
    pair_hold_back(&p, 0, 1);
    pair_leave(&p, 1, &key, 3, (mesh_bytes){large, sizeof large});
    pair_leave(&p, 1, &key, 4, (mesh_bytes){large, sizeof large});
    released(&p, 1, shard);
    leave(&p, 1, shard, 1);
    pair_let_go(&p, 0, 1);
    assert_int_equal(route(&p, shard), CLUSTER_WAIT);
    leave(&p, 1, shard, 1); /* The late snapshot has caused a second release of the shard. */
    released(&p, 1, shard);
    assert_int_equal(pair_saw(&p, 0, CLUSTER_CONFLICT)->epoch, 5);
    assert_int_equal(route(&p, shard), CLUSTER_SERVE);
    pair_fini(&p);
}

/* The epoch alone does not identify a snapshot: nodes that lose each other at the same moment may take the same
 * epoch. */
TEST(duplicates_are_detected_by_epoch_and_hash)
{
    struct pair p;
    const uint32_t shard = meet(&p);
    const uint8_t states[] = {1, 1, 2};
    for (size_t i = 0; i < sizeof states; i++) {
        p.node[0].count = 0;
        leave(&p, 1, shard, states[i]);
        pair_wait(&p, 20);
        assert_int_equal(pair_saw(&p, 0, CLUSTER_CONFLICT) != NULL, i != 1);
    }
    pair_fini(&p);
}

/* Two nodes that start 0.7 s apart agree on which founded the cluster. A third, 0.7 s later again, is newer than
 * both. */
TEST(a_cluster_is_as_old_as_its_first_node)
{
    for (uint32_t first = 0; first < 2; first++) {
        struct pair p;
        pair_init(&p, 0);
        for (uint32_t i = 0; i < 3; i++) {
            pair_start(&p, i < 2 ? i ^ first : i);
            if (i == 1)
                pair_link(&p, 0, 1);
            pair_wait(&p, 700);
        }
        pair_register(&p, 2);
        pair_link(&p, 1 - first, 2);
        assert_non_null(pair_saw(&p, 2, CLUSTER_OUTDATE));
        pair_fini(&p);
    }
}
