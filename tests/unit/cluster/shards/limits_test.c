/* Tests that the cluster state machine counts the limits of its tables. */
#include "unit/cluster/shards/pair.h"

#include <stdlib.h>

#include "cluster/shards/busy.h"
#include "cluster/shards/state.h"
#include "support/limits.h"

static struct pair pair;
static struct cluster *cluster;
static struct limits *limits;

static int set_up(void **state)
{
    (void)state;
    pair_init(&pair, 1);
    cluster = pair.node[0].cluster;
    cluster->config.limits = limits = limits_create(limits_ignore_wake, NULL);
    pair_register(&pair, 0);
    pair_wait(&pair, 100);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    pair_fini(&pair);
    free(limits);
    return 0;
}

FIXTURE(set_up, tear_down)

static int link_node(int number, uint16_t *peer)
{
    char name[16];
    snprintf(name, sizeof name, "n%d@h", number);
    return cluster_link_up(cluster, mesh_str(name), 1, CLUSTER_BEAM, peer);
}

TEST(nodes_are_limited)
{
    uint16_t peer;
    for (int i = 1; i < CLUSTER_MEMBERS_MAX; i++)
        assert_int_equal(link_node(i, &peer), MESH_OK);
    assert_int_equal(link_node(0, &peer), MESH_ELIMIT);
    assert_int_equal(times_reached_in(limits, "nodes"), 1);
    cluster_link_down(cluster, 1);
    assert_int_equal(link_node(0, &peer), MESH_OK);
    record_recovery("nodes");
}

TEST(the_capabilities_of_an_elixir_node_are_limited)
{
    static char texts[CLUSTER_ENTRIES_MAX + 1][8];
    mesh_bytes names[CLUSTER_ENTRIES_MAX + 1];
    uint16_t peer;
    for (unsigned i = 0; i <= CLUSTER_ENTRIES_MAX; i++) {
        snprintf(texts[i], sizeof texts[i], "c%u", i);
        names[i] = mesh_str(texts[i]);
    }
    assert_int_equal(link_node(0, &peer), MESH_OK);
    cluster_beam_capabilities(cluster, peer, names, CLUSTER_ENTRIES_MAX, PAIR_SHARDS);
    assert_int_equal(times_reached_in(limits, "capabilities"), 0);
    cluster_beam_capabilities(cluster, peer, names, CLUSTER_ENTRIES_MAX + 1, PAIR_SHARDS);
    assert_int_equal(times_reached_in(limits, "capabilities"), 1);
    cluster_beam_capabilities(cluster, peer, &names[CLUSTER_ENTRIES_MAX], 1, PAIR_SHARDS);
    assert_non_null(capability_find(cluster, names[CLUSTER_ENTRIES_MAX]));
}

TEST(busy_processes_are_limited)
{
    const struct cluster_key key = {mesh_str("game"), mesh_str("M"), mesh_str("a"), 0};
    struct cluster_cap *cap = capability_find(cluster, key.capability);
    cap->busy_local += BUSY_MAX;
    cluster_busy(cluster, &key);
    cap->busy_local -= BUSY_MAX;
    assert_int_equal(cap->busy_local, 0);
    assert_int_equal(times_reached_in(limits, "busy_processes"), 1);
    cluster_busy(cluster, &key);
    assert_int_equal(cap->busy_local, 1);
    (void)cluster_snapshot(cluster, &key, &(struct cluster_state){0});
    assert_int_equal(cap->busy_local, 0);
    record_recovery("busy_processes");
}

TEST(waiting_conflicts_are_limited)
{
    enum { FULL_BYTES = 64 << 20 };
    const struct cluster_key key = {mesh_str("game"), mesh_str("M"), mesh_str("a"), 0};
    const struct cluster_state other = {.epoch = 1, .snapshot = mesh_str("j")};
    struct cluster_cap *cap = capability_find(cluster, key.capability);
    assert_true(cluster_queue_conflict(cluster, &key, &other));
    cap->conflicts->bytes += FULL_BYTES;
    assert_false(cluster_queue_conflict(cluster, &key, &other));
    cap->conflicts->bytes -= FULL_BYTES;
    assert_int_equal(times_reached_in(limits, "conflict_bytes"), 1);
    assert_true(cluster_queue_conflict(cluster, &key, &other));
    pair_wait(&pair, 2000);
    assert_true(cap->conflicts == NULL || cap->conflicts->bytes == 0);
    record_recovery("conflict_bytes");
}
