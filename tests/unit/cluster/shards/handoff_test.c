/* Tests of the hand-off: snapshots before the grant, busy processes after it, lost links, and routing meanwhile. */
#include "unit/cluster/shards/pair.h"

#include "cluster/shards/message.h"
#include "cluster/shards/state.h"
#include "support/rounds.h"

static struct cluster_key key_of(const char *id, uint32_t shard)
{
    struct cluster_key key = {mesh_str("game"), mesh_str("Counter"), mesh_str(id), shard};
    return key;
}

static mesh_bytes one(void)
{
    static const uint8_t term[] = {97, 1};
    return (mesh_bytes){term, sizeof term};
}

static enum cluster_decision route(struct pair *p, uint32_t i, const char *id, uint32_t shard, uint16_t from,
                                   uint8_t hops, uint16_t *peer)
{
    struct cluster_request r = {.key = key_of(id, shard), .from = from, .hops = hops, .moved = true};
    int error = MESH_OK;
    return cluster_route(p->node[i].cluster, &r, peer, &error);
}

/* Starts moving shards to node 1: node 0 has been asked to release them, and has not answered. Returns one of these
 * shards. A third node, if any, only tracks the holders. */
static uint32_t moving_among(struct pair *p, uint32_t nodes)
{
    pair_init(p, nodes);
    pair_link(p, 0, 1);
    for (uint32_t i = 0; i < 2 && nodes > 2; i++)
        pair_link(p, i, 2);
    pair_register(p, 0);
    p->node[0].slow = true;
    pair_register(p, 1);
    pair_wait(p, 1100);
    assert_non_null(pair_saw(p, 0, CLUSTER_RELEASE));
    assert_int_equal(pair_stats(p, 1).held, 0);
    return pair_saw(p, 0, CLUSTER_RELEASE)->shard;
}

static uint32_t moving(struct pair *p)
{
    return moving_among(p, 2);
}

static void released(struct pair *p, uint32_t shard)
{
    cluster_released(p->node[0].cluster, mesh_str("game"), shard);
    pair_wait(p, 20);
}

TEST(snapshots_come_before_the_hold)
{
    struct pair p;
    uint16_t peer = 0;
    uint32_t shard = moving(&p);
    struct cluster_key key = key_of("c1", shard);
    /* The old holder forwards a request to the next holder. */
    assert_int_equal(route(&p, 0, "c1", shard, 0, 0, &peer), CLUSTER_TO);
    assert_int_equal(route(&p, 1, "c1", shard, 0, 0, &peer), CLUSTER_WAIT); /* The request waits at the next holder. */
    pair_leave(&p, 0, &key, 5, one());
    pair_wait(&p, 20);
    assert_non_null(pair_saw(&p, 1, CLUSTER_ADOPT));
    assert_string_equal(pair_saw(&p, 1, CLUSTER_ADOPT)->id, "c1");
    assert_int_equal(pair_saw(&p, 1, CLUSTER_ADOPT)->epoch, 5);
    assert_int_equal(cluster_epoch(p.node[1].cluster, mesh_str("game"), shard), 0);
    released(&p, shard);
    assert_true(cluster_epoch(p.node[1].cluster, mesh_str("game"), shard) > 5);
    assert_int_equal(route(&p, 1, "c1", shard, 0, 0, &peer), CLUSTER_SERVE);
    assert_int_equal(pair_stats(&p, 0).handoffs_queued, 0); /* The snapshot has been acknowledged. */
    pair_fini(&p);
}

TEST(requests_follow_a_busy_process)
{
    struct pair p;
    uint16_t peer = 0;
    uint32_t shard = moving(&p);
    struct cluster_key key = key_of("busy", shard);
    cluster_busy(p.node[0].cluster, &key);
    released(&p, shard);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_FOLLOW);
    assert_int_equal(peer, p.node[1].peer[0]);
    assert_int_equal(route(&p, 1, "other", shard, 0, 0, &peer), CLUSTER_SERVE);
    assert_int_equal(route(&p, 0, "busy", shard, p.node[0].peer[1], 1, &peer), CLUSTER_SERVE);
    pair_leave(&p, 0, &key, 6, one());
    pair_wait(&p, 20);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_SERVE);
    assert_non_null(pair_saw(&p, 1, CLUSTER_ADOPT));
    assert_null(pair_saw(&p, 1, CLUSTER_CONFLICT));
    /* The old holder answers a new call with MOVED, unless the call comes from the shard's current holder. */
    assert_int_equal(route(&p, 0, "busy", shard, 99, 1, &peer), CLUSTER_MOVED);
    assert_int_equal(route(&p, 0, "busy", shard, p.node[0].peer[1], 1, &peer), CLUSTER_WAIT);
    pair_fini(&p);
}

/* The new holder assumes that the process was lost with the link, then learns that it still runs, and waits for it. */
TEST(a_busy_process_outlives_a_link)
{
    struct pair p;
    uint16_t peer = 0;
    uint32_t shard = moving_among(&p, 3);
    struct cluster_key key = key_of("busy", shard);
    cluster_busy(p.node[0].cluster, &key);
    released(&p, shard);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_FOLLOW);
    pair_unlink(&p, 0, 1);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_SERVE);
    pair_link(&p, 0, 1);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_FOLLOW);
    assert_int_equal(peer, p.node[1].peer[0]);
    /* The runtime is told too, in case it has restarted the process meanwhile. */
    assert_string_equal(pair_saw(&p, 1, CLUSTER_BUSY_ELSEWHERE)->id, "busy");
    pair_leave(&p, 0, &key, 6, one());
    pair_wait(&p, 20);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_SERVE);
    assert_int_equal(pair_saw(&p, 1, CLUSTER_ADOPT)->epoch, 6);
    pair_fini(&p);
}

/* Requests wait even if the new holder has a second activation, since they would change state that is about to be
 * replaced. That activation then conflicts with the snapshot of the first. */
TEST(a_second_process_of_an_id_waits_too)
{
    struct pair p;
    uint16_t peer = 0;
    uint32_t shard = moving(&p);
    struct cluster_key key = key_of("busy", shard);
    cluster_busy(p.node[0].cluster, &key);
    released(&p, shard);
    pair_unlink(&p, 0, 1);
    pair_link(&p, 0, 1);
    released(&p, shard); /* Both nodes held the shard while they were apart. */
    cluster_report_local(p.node[1].cluster, &key);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_FOLLOW);
    pair_leave(&p, 0, &key, 6, one());
    pair_wait(&p, 20);
    assert_int_equal(route(&p, 1, "busy", shard, 0, 0, &peer), CLUSTER_SERVE);
    assert_null(pair_saw(&p, 1, CLUSTER_ADOPT));
    assert_non_null(pair_saw(&p, 1, CLUSTER_CONFLICT));
    pair_fini(&p);
}

/* The old holder keeps unacknowledged snapshots, and hands them to the next claimer. */
TEST(a_broken_link_loses_nothing)
{
    struct pair p;
    uint32_t shard = moving(&p);
    struct cluster_key key = key_of("c1", shard);
    pair_leave(&p, 0, &key, 5, one());
    cluster_run(p.node[0].cluster); /* The link breaks while the snapshot is in transit. */
    struct cluster_action a;
    while (cluster_next(p.node[0].cluster, &a))
        ;
    pair_unlink(&p, 0, 1);
    assert_non_null(pair_saw(&p, 0, CLUSTER_ADOPT));
    assert_string_equal(pair_saw(&p, 0, CLUSTER_ADOPT)->id, "c1");
    p.node[0].slow = false;
    for (uint32_t s = 0; s < PAIR_SHARDS; s++)
        cluster_released(p.node[0].cluster, mesh_str("game"), s);
    pair_wait(&p, 100);
    assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS); /* Node 0 is alone again, and holds all shards. */
    pair_fini(&p);
}

/* A claim waits for a slow holder, but is forced if the holder is stuck. A snapshot that arrives later overwrites
 * nothing. */
TEST(a_late_snapshot_is_a_conflict)
{
    struct pair p;
    uint32_t shard = moving(&p);
    struct cluster_key key = key_of("c1", shard);
    pair_wait(&p, 30 * CLUSTER_CLAIM_MS);
    assert_int_equal(pair_stats(&p, 1).claims_forced, 0);
    p.node[1].count = 0;
    pair_wait(&p, 2500);
    assert_true(pair_stats(&p, 1).claims_forced > 0);
    assert_non_null(pair_told(&p, 1, CLUSTER_NOTE_FORCED));
    assert_true(cluster_epoch(p.node[1].cluster, mesh_str("game"), shard) != 0);
    pair_leave(&p, 0, &key, 5, one());
    pair_wait(&p, 20);
    assert_null(pair_saw(&p, 1, CLUSTER_ADOPT));
    assert_non_null(pair_saw(&p, 1, CLUSTER_CONFLICT));
    pair_fini(&p);
}

/* The claimer's own pause does not count as the peer's silence: the answer may already have arrived. */
TEST(a_paused_node_forces_no_claim)
{
    struct pair p;
    moving(&p);
    pair_hold_back(&p, 0, 1);
    pair_wait(&p, 500);
    p.now_ms += 5000; /* Neither node runs during this time. */
    pair_run(&p);
    assert_non_null(pair_told(&p, 1, CLUSTER_NOTE_SUSPECT));
    pair_wait(&p, 1000);
    assert_int_equal(pair_stats(&p, 1).claims_forced, 0);
    pair_wait(&p, 1000);
    assert_true(pair_stats(&p, 1).claims_forced > 0);
    pair_let_go(&p, 0, 1);
    pair_fini(&p);
}

/* The holder's send window stays full, as it does when the claimer's store is stalled and nothing is acknowledged. */
TEST(a_full_window_forces_no_claim)
{
    static uint8_t zeros[CLUSTER_WINDOW_BYTES];
    struct pair p;
    mesh_buf large;
    const uint32_t shard = moving(&p);
    const struct cluster_key first = key_of("c1", shard), second = key_of("c2", shard);
    mesh_buf_init(&large);
    assert_int_equal(mesh_put_binary(&large, (mesh_bytes){zeros, sizeof zeros}), MESH_OK);
    pair_hold_back(&p, 1, 0);
    pair_leave(&p, 0, &first, 5, mesh_buf_bytes(&large));
    pair_leave(&p, 0, &second, 5, one());
    for (uint32_t s = 0; s < PAIR_SHARDS; s++)
        cluster_released(p.node[0].cluster, mesh_str("game"), s);
    pair_wait(&p, 5 * CLUSTER_CLAIM_MS);
    assert_int_equal(pair_stats(&p, 1).held, 0);
    pair_let_go(&p, 1, 0);
    assert_int_equal(p.error, MESH_OK);
    assert_string_equal(pair_saw(&p, 1, CLUSTER_ADOPT)->id, "c2");
    assert_true(cluster_epoch(p.node[1].cluster, mesh_str("game"), shard) != 0);
    mesh_buf_fini(&large);
    pair_fini(&p);
}

TEST(a_finished_drain_is_reported)
{
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    pair_register(&p, 1);
    pair_wait(&p, 2000);
    cluster_drain(p.node[0].cluster);
    pair_wait(&p, 100);
    assert_non_null(pair_saw(&p, 0, CLUSTER_DRAINED));
    assert_int_equal(pair_stats(&p, 0).held, 0);
    assert_int_equal(pair_stats(&p, 1).held, PAIR_SHARDS);
    const struct cluster_capability own = {.strategy = MESH_CAPPED, .shards = PAIR_SHARDS, .weight = 1};
    assert_int_equal(cluster_register(p.node[0].cluster, mesh_str("game"), &own), MESH_ESTOPPING);
    pair_fini(&p);
}

/* The drain code runs many times for each capability. The test hides the shard records, so a scan of them would
 * crash. */
TEST(a_drain_does_not_scan_finished_capabilities)
{
    struct pair p;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    pair_register(&p, 1);
    pair_wait(&p, 2000);
    struct cluster *c = p.node[0].cluster;
    cluster_drain(c);
    pair_wait(&p, 100);
    struct cluster_cap *cap = capability_find(c, mesh_str("game"));
    struct shard_record *records = cap->records;
    cap->records = NULL;
    c->dirty = true;
    cluster_run(c);
    assert_true(cluster_is_drained(c));
    assert_null(cap->records);
    cap->records = records;
    pair_fini(&p);
}

TEST(an_unknown_capability_is_refused)
{
    struct pair p;
    uint16_t peer = 0;
    int error = MESH_OK;
    pair_init(&p, 1);
    struct cluster_request r = {.key = key_of("c1", 0)};
    assert_int_equal(cluster_route(p.node[0].cluster, &r, &peer, &error), CLUSTER_REFUSED);
    assert_int_equal(error, MESH_ENOCAPABILITY);
    pair_register(&p, 0);
    r.key.shard = PAIR_SHARDS;
    assert_int_equal(cluster_route(p.node[0].cluster, &r, &peer, &error), CLUSTER_REFUSED);
    assert_int_equal(error, MESH_EINVAL);
    assert_int_equal(route(&p, 0, "c1", pair_held(&p, 0), 0, 0, &peer), CLUSTER_SERVE);
    pair_fini(&p);
}

TEST(no_message_exceeds_the_room_of_its_receiver)
{
    enum { ROOM = 10000, FIELDS = 2048, SMALL = 20 };
    static const uint8_t zeros[5 * ROOM];
    struct pair p;
    mesh_buf snapshot;
    const struct cluster_key key = key_of("c1", moving(&p));
    p.node[0].cluster->members[p.node[0].peer[1]].room = ROOM;
    pair_hold_back(&p, 0, 1);
    mesh_buf_init(&snapshot);
    for (uint32_t i = 0; i <= SMALL; i++) {
        mesh_buf_clear(&snapshot);
        assert_int_equal(mesh_put_binary(&snapshot, (mesh_bytes){zeros, i < SMALL ? ROOM / 5 : sizeof zeros}), MESH_OK);
        pair_leave(&p, 0, &key, 5 + i, mesh_buf_bytes(&snapshot));
    }
    pair_wait(&p, 20);
    const mesh_buf *sent = &p.node[0].held_back[1];
    for (size_t at = 0, len; at < sent->len; at += sizeof len + len) {
        memcpy(&len, sent->data + at, sizeof len);
        assert_true(len <= ROOM + FIELDS);
    }
    pair_let_go(&p, 0, 1);
    assert_int_equal(p.error, MESH_OK);
    assert_int_equal(pair_saw(&p, 1, CLUSTER_ADOPT)->epoch, 5 + SMALL);
    mesh_buf_fini(&snapshot);
    pair_fini(&p);
}

/* Delivers a `piece` of zeros from node 0 to node 1. */
static int receive_piece(struct pair *p, size_t len)
{
    static const uint8_t zeros[1 << 20];
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_PIECE);
    writer_bytes(&w, F_CAP, mesh_str("game"));
    writer_bytes(&w, F_DATA, (mesh_bytes){zeros, len});
    const int error = cluster_receive(p->node[1].cluster, p->node[1].peer[0], writer_end(&w));
    mesh_buf_fini(&w.buf);
    return error;
}

TEST(pieces_are_bounded_and_end_with_their_link)
{
    struct pair p;
    const int most = MESH_SNAPSHOT_MAX_BYTES >> 20, count = rounds_of(1, most);
    const struct cluster_key key = key_of("c1", moving(&p));
    for (int i = 0; i < count; i++)
        assert_int_equal(receive_piece(&p, 1 << 20), MESH_OK);
    assert_int_equal(receive_piece(&p, 1), count == most ? MESH_ETOOBIG : MESH_OK);
    pair_run(&p); /* Delivers the acknowledgements of the pieces. */
    cluster_link_down(p.node[0].cluster, p.node[0].peer[1]);
    cluster_link_down(p.node[1].cluster, p.node[1].peer[0]);
    pair_link(&p, 0, 1);
    pair_wait(&p, 1100);
    pair_leave(&p, 0, &key, 5, one());
    pair_wait(&p, 20);
    assert_int_equal(p.error, MESH_OK);
    assert_non_null(pair_saw(&p, 1, CLUSTER_ADOPT));
    assert_int_equal(receive_piece(&p, 1), MESH_OK); /* This piece is freed when the cluster is destroyed. */
    pair_fini(&p);
}

static bool wakes_after(struct pair *p, uint32_t i, uint32_t ms)
{
    bool wakes = false;
    p->now_ms += ms;
    cluster_begin(p->node[i].cluster, p->now_ms, p->now_ms);
    cluster_run(p->node[i].cluster);
    for (struct cluster_action a; cluster_next(p->node[i].cluster, &a);)
        wakes |= a.kind == CLUSTER_WAKE;
    return wakes;
}

TEST(a_request_without_hops_is_woken_at_a_limited_rate)
{
    struct pair p;
    uint16_t peer;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    pair_register(&p, 0);
    assert_false(wakes_after(&p, 1, 250));
    assert_int_equal(route(&p, 1, "c1", 0, 0, CLUSTER_HOPS_MAX, &peer), CLUSTER_WAIT);
    assert_true(wakes_after(&p, 1, 0));
    assert_int_equal(route(&p, 1, "c1", 0, 0, CLUSTER_HOPS_MAX, &peer), CLUSTER_WAIT);
    assert_false(wakes_after(&p, 1, 249));
    assert_true(wakes_after(&p, 1, 1));
    assert_false(wakes_after(&p, 1, 250));
    pair_fini(&p);
}
