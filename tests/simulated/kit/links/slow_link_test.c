/* Tests that shards with large states move over slow links while every node calls and casts: no call fails, and every
 * cast arrives, in order. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/kit/throttle.h"
#include "support/logged.h"

enum {
    NODES_MAX = 4,
    BYTES_PER_S = 400000,
    STATE_MAX = 8 * BYTES_PER_S, /* The transfer of such a state takes longer than every timeout. */
    ROUND_MS = 200,
    ROUNDS_MAX = 400,
    SETTLE_MS = 4000,
};

/* ---- A module whose snapshot has any size ---- */

struct box {
    uint32_t bytes, casts;
    uint32_t last[NODES_MAX]; /* The round of the last cast from each node. It is not part of the snapshot. */
};

struct setup {
    uint32_t servers, callers, shards, ids, bytes;
    uint32_t timeout_ms; /* the timeout of calls */
};

static struct run {
    struct setup is;
    mesh_node *nodes[NODES_MAX];
    uint32_t rounds, casts, calls, answered, overtaken;
} run;

static uint8_t zeros[STATE_MAX];

static int box_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct box *box = state;
    (void)self;
    (void)mesh_match(message, "~u", &box->bytes);
    return mesh_replyf(from, "{~u, ~u}", box->bytes, box->casts);
}

static int box_cast(mesh_process *self, void *state, mesh_term message)
{
    struct box *box = state;
    uint32_t node = 0, round = 0;
    const int rc = mesh_match(message, "{~u, ~u, _}", &node, &round);
    (void)self;
    run.overtaken += round < box->last[node];
    box->last[node] = round;
    box->casts++;
    return rc;
}

static int box_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct box *box = state;
    const mesh_bytes ballast = {zeros, box->bytes};
    (void)self;
    return mesh_build(out, "{~u, ~u, ~b}", box->bytes, box->casts, ballast);
}

static int box_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct box *box = state;
    (void)self;
    return mesh_match(saved, "{~u, ~u, _}", &box->bytes, &box->casts);
}

/* ---- Nodes and their load ---- */

/* Returns the address of a box, which is valid until the next call. */
static const mesh_request *box_at(uint32_t number)
{
    static char id[16];
    static mesh_request to;
    snprintf(id, sizeof id, "%u", number);
    to = (mesh_request){.capability = "c", .module = "Box", .id = mesh_str(id), .timeout_ms = run.is.timeout_ms};
    return &to;
}

static void serve(uint32_t node, const char *capability)
{
    const mesh_capability_options options = {.size = sizeof options, .shards = run.is.shards, .strategy = MESH_MODULO};
    assert_int_equal(mesh_register_capability(run.nodes[node], capability, &options), MESH_OK);
}

static void start(struct setup is)
{
    static const char *const names[NODES_MAX] = {"a@h", "b@h", "c@h", "d@h"};
    const mesh_module module = {.size = sizeof module,
                                .name = "Box",
                                .state_size = sizeof(struct box),
                                .handle_call = box_call,
                                .handle_cast = box_cast,
                                .snapshot = box_snapshot,
                                .restore = box_restore};
    run = (struct run){.is = is};
    for (uint32_t i = 0; i < is.servers + is.callers; i++) {
        run.nodes[i] = new_joined_node((mesh_node_options){.name = names[i], .log = logged_sink});
        assert_int_equal(mesh_register_module(run.nodes[i], &module), MESH_OK);
        if (i < is.servers)
            serve(i, "c");
    }
    mesh_test_advance(SETTLE_MS);
    for (uint32_t i = 0; i < is.ids; i++) {
        mesh_result result;
        assert_int_equal(mesh_callf(run.nodes[0], box_at(i), &result, "~u", is.bytes), MESH_OK);
        mesh_result_release(&result);
    }
}

static struct cluster_stats shard_stats_of(uint32_t node)
{
    struct cluster_stats stats;
    cluster_read_stats(run.nodes[node]->membership->cluster, &stats);
    return stats;
}

static void on_answer(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    run.answered += error == MESH_OK;
}

static void load_once(void)
{
    assert_true(++run.rounds < ROUNDS_MAX);
    for (uint32_t i = 0; i < run.is.servers + run.is.callers; i++)
        for (uint32_t k = 0; k < 4; k++, run.calls++, run.casts++) {
            const mesh_request *to = box_at((4 * run.rounds + k) % run.is.ids);
            assert_int_equal(mesh_castf(run.nodes[i], to, "{~u, ~u, nil}", i, run.rounds), MESH_OK);
            assert_int_equal(mesh_call_async(run.nodes[i], to, on_answer, NULL), MESH_OK);
        }
    mesh_test_advance(ROUND_MS);
}

static void begin_drain(uint32_t node)
{
    load_once();
    assert_int_equal(mesh_drain(run.nodes[node], 1), MESH_ETIMEOUT);
}

/* Keeps up the load until the node holds `held` shards, and then checks that nothing was lost. */
static void expect_no_loss_until(uint32_t node, uint32_t held)
{
    uint32_t handled = 0;
    while (shard_stats_of(node).held != held)
        load_once();
    mesh_test_advance(SETTLE_MS);
    for (uint32_t i = 0; i < run.is.ids; i++) {
        mesh_result result;
        uint32_t bytes = 0, casts = 0;
        assert_int_equal(mesh_call(run.nodes[0], box_at(i), &result), MESH_OK);
        assert_int_equal(mesh_match(result.value, "{~u, ~u}", &bytes, &casts), MESH_OK);
        mesh_result_release(&result);
        assert_int_equal(bytes, run.is.bytes);
        handled += casts;
    }
    assert_int_equal(handled, run.casts);
    assert_int_equal(run.answered, run.calls);
    assert_int_equal(run.overtaken, 0);
    assert_int_equal(logged_count("*timed out*"), 0);
}

static int begin(void **state)
{
    (void)state;
    logged_clear();
    mesh_test_begin(1);
    throttle_links(BYTES_PER_S, 0);
    return 0;
}

FIXTURE(begin, end_test_kit)

/* ---- Tests ---- */

TEST(a_draining_node_serves_the_shards_that_wait)
{
    start((struct setup){.servers = 2, .callers = 1, .shards = 256, .ids = 64, .bytes = 100000});
    begin_drain(1);
    expect_no_loss_until(0, 256);
}

TEST(few_shards_move_one_at_a_time_in_a_join)
{
    start((struct setup){.servers = 1, .callers = 1, .shards = 16, .ids = 64, .bytes = 100000});
    serve(1, "c");
    expect_no_loss_until(1, 8);
}

TEST(a_claimer_leaves_too)
{
    start((struct setup){.servers = 3, .shards = 64, .ids = 96, .bytes = 100000});
    begin_drain(1);
    begin_drain(2);
    expect_no_loss_until(0, 64);
}

TEST(unregistering_waits_for_the_last_batch)
{
    start((struct setup){.servers = 2, .shards = 64, .ids = 64, .bytes = 100000});
    assert_int_equal(mesh_unregister_capabilities(run.nodes[1], (const char *[]){"c"}, 1), MESH_OK);
    assert_int_equal(shard_stats_of(1).held, 0);
    expect_no_loss_until(0, 64);
}

/* Casts, recalls and the claims of another capability all wait for the transfer of the large state, and none of them
 * may give up. */
TEST(waits_outlast_a_large_state)
{
    start((struct setup){.servers = 2, .callers = 1, .shards = 1, .ids = 1, .bytes = STATE_MAX, .timeout_ms = 20000});
    serve(0, "other");
    serve(1, "other");
    mesh_test_advance(SETTLE_MS);
    begin_drain(0);
    expect_no_loss_until(1, 2);
}

TEST(a_claim_waits_behind_the_claimers_own_state)
{
    start((struct setup){.servers = 2, .shards = 1, .ids = 1, .bytes = STATE_MAX, .timeout_ms = 20000});
    assert_int_equal(mesh_unregister_capabilities(run.nodes[0], (const char *[]){"c"}, 1), MESH_OK);
    serve(0, "other");
    expect_no_loss_until(0, 1);
}

TEST(callers_need_no_link_to_each_other)
{
    start((struct setup){.servers = 2, .callers = 2, .shards = 4, .ids = 8, .bytes = BYTES_PER_S, .timeout_ms = 20000});
    mesh_test_cut(run.nodes[2], run.nodes[3]);
    mesh_test_advance(UINT64_C(3) * SETTLE_MS);
    assert_true(logged_count("WARN partial partition detected*") > 0);
    begin_drain(1);
    expect_no_loss_until(0, 4);
}

TEST(empty_shards_take_no_round_trips_of_their_own)
{
    enum { DELAY_MS = 100, SHARDS = 1024 };
    start((struct setup){.servers = 2, .shards = SHARDS});
    mesh_test_delay(run.nodes[0], run.nodes[1], DELAY_MS);
    mesh_test_delay(run.nodes[1], run.nodes[0], DELAY_MS);
    assert_int_equal(mesh_drain(run.nodes[1], 1), MESH_ETIMEOUT);
    /* This leaves time for the table, the claim and the grants, but not for a further round trip. */
    mesh_test_advance(UINT64_C(5) * DELAY_MS - 2);
    assert_int_equal(shard_stats_of(0).held, SHARDS);
}

/* Queues casts from the last node to an id, as many as the link carries in `seconds`. Returns before any has
 * arrived. */
static void queue_backlog(uint32_t id, uint32_t seconds)
{
    const uint32_t node = run.is.servers + run.is.callers - 1;
    const mesh_bytes ballast = {zeros, BYTES_PER_S};
    for (uint32_t i = 0; i < seconds; i++, run.casts++)
        assert_int_equal(mesh_castf(run.nodes[node], box_at(id), "{~u, ~u, ~b}", node, ++run.rounds, ballast), MESH_OK);
}

TEST(casts_in_a_backlog_follow_their_shard_in_order)
{
    for (uint32_t callers = 0; callers < 2; callers++) {
        start((struct setup){.servers = 2, .callers = callers, .shards = 1, .ids = 1, .timeout_ms = 40000});
        queue_backlog(0, 8);
        begin_drain(0);
        while (run.rounds < 30000 / ROUND_MS)
            load_once();
        expect_no_loss_until(1, 1);
        end_test_kit(NULL);
        begin(NULL);
    }
}

TEST(a_backlog_does_not_delay_the_calls_of_other_shards)
{
    start((struct setup){.servers = 1, .callers = 2, .shards = 4096, .ids = 20, .timeout_ms = 1000});
    while (run.rounds < run.is.ids)
        load_once();
    queue_backlog(0, 8);
    serve(1, "c");
    mesh_test_advance(ROUND_MS);
    assert_int_equal(mesh_drain(run.nodes[0], 1), MESH_ETIMEOUT);
    /* These calls are made while the casts arrive, are recalled and are sent again. */
    for (uint32_t id = 1; id < run.is.ids; id++, run.calls++) {
        mesh_test_advance(1300);
        assert_int_equal(mesh_call_async(run.nodes[2], box_at(id), on_answer, NULL), MESH_OK);
    }
    expect_no_loss_until(1, 4096);
}

TEST(a_stop_returns_the_backlog_that_its_handoff_has_overtaken)
{
    start((struct setup){.servers = 2, .shards = 1, .ids = 1});
    queue_backlog(0, 8);
    assert_int_equal(mesh_node_stop(run.nodes[0]), MESH_OK);
    run.nodes[0] = run.nodes[1];
    expect_no_loss_until(1, 1);
}

static void expect_stop_without_loss(uint32_t node)
{
    uint64_t lost;
    assert_int_equal(mesh_node_finish_stop(run.nodes[node], &lost), MESH_OK);
    assert_int_equal(lost, 0);
}

TEST(a_stop_waits_for_a_state_that_is_still_leaving)
{
    throttle_links(BYTES_PER_S / 4, 0);
    start((struct setup){.servers = 2, .shards = 1, .ids = 1, .bytes = STATE_MAX});
    expect_stop_without_loss(0);
    run.nodes[0] = run.nodes[1];
    expect_no_loss_until(1, 1);
}

TEST(a_stop_waits_for_casts_that_are_still_leaving)
{
    start((struct setup){.servers = 1, .callers = 1, .shards = 1, .ids = 1});
    queue_backlog(0, 15);
    expect_stop_without_loss(1);
    expect_no_loss_until(0, 1);
}

/* Node 1 hands over its state of another capability, while it still sends casts to node 0. */
TEST(a_move_waits_for_the_large_casts_of_its_node)
{
    const mesh_request other = {.capability = "other", .module = "Box", .id = mesh_str("x")};
    start((struct setup){.servers = 1, .callers = 1, .shards = 1, .ids = 1});
    serve(1, "other");
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(mesh_castf(run.nodes[1], &other, "{0, 0, nil}"), MESH_OK);
    queue_backlog(0, 3);
    serve(0, "other");
    expect_stop_without_loss(1);
    expect_no_loss_until(0, 2);
}

TEST(a_stop_waits_for_a_cast_that_is_still_arriving)
{
    const mesh_bytes ballast = {zeros, sizeof zeros};
    start((struct setup){.servers = 2, .shards = 1, .ids = 1});
    assert_int_equal(mesh_castf(run.nodes[1], box_at(0), "{1, 0, ~b}", ballast), MESH_OK);
    run.casts++;
    assert_int_equal(mesh_node_stop(run.nodes[0]), MESH_OK);
    run.nodes[0] = run.nodes[1];
    expect_no_loss_until(1, 1);
}
