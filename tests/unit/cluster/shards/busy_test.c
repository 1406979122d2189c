/* Tests of snapshots that arrive late or twice: those of busy processes whose shard moves again, and queued conflicts.
 * Each snapshot must reach the final holder of its shard. */
#include "unit/cluster/shards/pair.h"

#include "cluster/shards/message.h"
#include "support/fixtures/terms.h"

enum { A, B, C, SETTLE_MS = 4000 };

static const struct cluster_key key = {{"game", 4}, {"Counter", 7}, {"busy", 4}, 0};
static const uint8_t one[] = {97, 1}, two[] = {97, 2};

static enum cluster_decision route(struct pair *p, uint32_t i, uint16_t *peer)
{
    const struct cluster_request r = {.key = key, .moved = true};
    return cluster_route(p->node[i].cluster, &r, peer, &(int){0});
}

static void expect_follows(struct pair *p, uint32_t i, uint32_t to)
{
    uint16_t peer = 0;
    assert_int_equal(route(p, i, &peer), CLUSTER_FOLLOW);
    assert_int_equal(peer, p->node[i].peer[to]);
}

static void expect_serves(struct pair *p, uint32_t i)
{
    assert_int_equal(route(p, i, &(uint16_t){0}), CLUSTER_SERVE);
}

/* Returns the last action that passed a snapshot with this epoch to the runtime of node i, or NULL. */
static const struct seen *received(const struct pair *p, uint32_t i, uint64_t epoch)
{
    const struct seen *found = NULL;
    for (const struct seen *s = p->node[i].seen; s < p->node[i].seen + p->node[i].count; s++)
        found = (s->kind == CLUSTER_ADOPT || s->kind == CLUSTER_CONFLICT) && s->epoch == epoch ? s : found;
    return found;
}

static void forget_actions(struct pair *p)
{
    for (uint32_t i = 0; i < PAIR_MAX; i++)
        p->node[i].count = 0;
}

static void finish_releases(struct pair *p, uint32_t i)
{
    p->node[i].slow = false;
    for (uint32_t s = 0; s < PAIR_SHARDS; s++)
        cluster_released(p->node[i].cluster, key.capability, s);
    pair_wait(p, SETTLE_MS);
    forget_actions(p);
}

/* Starts a drain of node i, and leaves the release of its shards unfinished. */
static void begin_drain(struct pair *p, uint32_t i)
{
    p->node[i].slow = true;
    cluster_drain(p->node[i].cluster);
    pair_wait(p, 1000); /* Waits until the release of the last batch of shards has begun. */
    assert_true(cluster_is_releasing(p->node[i].cluster, key.capability, key.shard));
}

static void end_process(struct pair *p, uint32_t i, uint64_t epoch, const uint8_t snapshot[2])
{
    pair_leave(p, i, &key, epoch, (mesh_bytes){snapshot, 2});
    pair_wait(p, 100);
}

/* Starts three linked nodes. A holds all shards, and B is waiting for its share. */
static void start(struct pair *p)
{
    pair_init(p, 3);
    pair_link(p, A, B);
    pair_link(p, A, C);
    pair_link(p, B, C);
    pair_register(p, A);
    pair_wait(p, 100);
    pair_register(p, B);
    forget_actions(p);
}

/* Starts the nodes, and moves the shard to B while its process is still busy at A. */
static void start_with_a_busy_process(struct pair *p)
{
    start(p);
    begin_drain(p, A);
    cluster_busy(p->node[A].cluster, &key);
    finish_releases(p, A);
    expect_follows(p, B, A);
}

/* ---- Busy processes ---- */

/* The shard moves on to C, which learns of the busy process only from B. Then B loses its link to the node
 * `lost_at`. */
static void lose_forwarder(uint32_t lost_at)
{
    struct pair p;
    start_with_a_busy_process(&p);
    pair_hold_back(&p, A, C);
    pair_register(&p, C);
    cluster_drain(p.node[B].cluster);
    pair_wait(&p, SETTLE_MS);
    expect_follows(&p, C, B);
    pair_unlink(&p, B, lost_at);
    pair_wait(&p, 100);
    expect_follows(&p, C, A);
    pair_let_go(&p, A, C);
    forget_actions(&p);
    end_process(&p, A, 6, one);
    assert_non_null(received(&p, C, 6));
    expect_serves(&p, C);
    pair_fini(&p);
}

TEST(a_holder_that_loses_the_forwarder_asks_the_source)
{
    lose_forwarder(C);
}

TEST(a_forwarder_that_loses_the_source_lets_the_holder_ask_it)
{
    lose_forwarder(A);
}

/* A partition has left a twin, a second activation of the process, at B. It is busy too when the shard moves on to
 * C. */
static void end_twins(uint32_t first, uint32_t second)
{
    struct pair p;
    start_with_a_busy_process(&p);
    cluster_report_local(p.node[B].cluster, &key);
    pair_register(&p, C);
    begin_drain(&p, B);
    cluster_busy(p.node[B].cluster, &key);
    finish_releases(&p, B);
    end_process(&p, first, 6, one);
    assert_int_equal(route(&p, C, &(uint16_t){0}), CLUSTER_FOLLOW);
    end_process(&p, second, 7, two);
    pair_wait(&p, SETTLE_MS);
    assert_non_null(received(&p, C, 6));
    assert_non_null(received(&p, C, 7));
    expect_serves(&p, C);
    pair_fini(&p);
}

TEST(the_holder_waits_for_a_process_after_its_twin)
{
    end_twins(B, A);
}

TEST(the_holder_waits_for_a_twin_after_its_process)
{
    end_twins(A, B);
}

/* ---- Queued conflicts ---- */

static void queue_conflict(struct pair *p, uint32_t i)
{
    const struct cluster_state state = {.epoch = 6, .snapshot = {one, sizeof one}};
    assert_true(cluster_queue_conflict(p->node[i].cluster, &key, &state));
}

TEST(a_conflict_stays_if_the_claimer_is_lost)
{
    struct pair p;
    start(&p);
    begin_drain(&p, A);
    queue_conflict(&p, A);
    pair_unlink(&p, A, B);
    pair_unlink(&p, B, C);
    cluster_undrain(p.node[A].cluster);
    forget_actions(&p);
    p.node[A].slow = false;
    for (uint32_t s = 0; s < PAIR_SHARDS; s++)
        cluster_released(p.node[A].cluster, key.capability, s);
    pair_wait(&p, SETTLE_MS);
    assert_non_null(received(&p, A, 6));
    assert_int_equal(received(&p, A, 6)->kind, CLUSTER_CONFLICT);
    pair_fini(&p);
}

TEST(a_conflict_is_stored_if_the_shard_count_changes)
{
    struct pair p;
    pair_init(&p, 3);
    pair_link(&p, B, C);
    assert_int_equal(pair_register_as(&p, B, MESH_CAPPED, 2 * PAIR_SHARDS), MESH_OK);
    assert_int_equal(pair_register_as(&p, C, MESH_CAPPED, 2 * PAIR_SHARDS), MESH_OK);
    pair_wait(&p, SETTLE_MS);
    pair_register(&p, A);
    cluster_busy(p.node[A].cluster, &key); /* While the process is busy, the conflict stays in the queue. */
    queue_conflict(&p, A);
    forget_actions(&p);
    pair_link(&p, A, B);
    pair_link(&p, A, C);
    pair_wait(&p, SETTLE_MS);
    assert_int_equal(pair_stats(&p, A).held, 0);
    assert_non_null(received(&p, A, 6));
    assert_int_equal(received(&p, A, 6)->kind, CLUSTER_ADOPT);
    pair_fini(&p);
}

/* ---- A drained receiver ---- */

/* A drained node may exit at any moment. It must not acknowledge a snapshot, because the sender would then drop its
 * copy. */
TEST(a_drained_node_declines_snapshots)
{
    static const char parcel[] =
        "{:mesh, 1, :parcel, %{capability: \"game\", shards: 16, seq: 1, items: [{0, \"M\", \"a\", 6, <<97, 1>>, 0}]}}";
    struct pair p;
    struct cluster_action action;
    struct cluster_message answer;
    mesh_buf message;
    int yields = 0;
    start(&p);
    cluster_drain(p.node[A].cluster);
    pair_wait(&p, SETTLE_MS);
    assert_non_null(pair_saw(&p, A, CLUSTER_DRAINED));
    parse_new(&message, parcel);
    assert_int_equal(cluster_receive(p.node[A].cluster, p.node[A].peer[B], mesh_buf_bytes(&message)), MESH_OK);
    mesh_buf_fini(&message);
    while (cluster_next(p.node[A].cluster, &action))
        if (action.kind == CLUSTER_SEND) {
            assert_int_equal(message_read(action.message, &answer), MESH_OK);
            assert_int_not_equal(answer.op, OP_ACK);
            yields += answer.op == OP_YIELD;
        }
    assert_int_equal(yields, 1);
    pair_fini(&p);
}

/* An entry for the end of a durable process, or for a cancellation, has no snapshot that its sender must take back. */
TEST(a_declined_entry_without_a_snapshot_delays_no_drain)
{
    static const char fetch[] =
        "{:mesh, 1, :fetch, %{capability: \"game\", shards: 16, busy: [{0, \"Counter\", \"busy\", \"b@h\"}]}}";
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        struct pair p;
        mesh_buf message;
        start(&p);
        cluster_drain(p.node[A].cluster);
        pair_wait(&p, SETTLE_MS);
        assert_non_null(pair_saw(&p, A, CLUSTER_DRAINED));
        pair_register(&p, C);
        begin_drain(&p, B);
        if (is_busy)
            cluster_busy(p.node[B].cluster, &key);
        parse_new(&message, fetch);
        assert_int_equal(cluster_receive(p.node[B].cluster, p.node[B].peer[A], mesh_buf_bytes(&message)), MESH_OK);
        mesh_buf_fini(&message);
        if (is_busy)
            pair_leave(&p, B, &key, 6, mesh_str(""));
        assert_true(pair_stats(&p, B).handoffs_queued > 0);
        forget_actions(&p);
        for (uint32_t s = 0; s < PAIR_SHARDS; s++)
            cluster_released(p.node[B].cluster, key.capability, s);
        pair_wait(&p, SETTLE_MS);
        assert_non_null(pair_saw(&p, B, CLUSTER_DRAINED));
        expect_serves(&p, C);
        pair_fini(&p);
    }
}
