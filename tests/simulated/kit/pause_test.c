/* Tests of a node that is paused until its peers have taken its shards, and then resumes with stale processes. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"

enum { NODES = 3, IDS = 12, SETTLE_MS = 6000, PAUSE_MS = 5000, BRIEF_PAUSE_MS = 1500 };

static mesh_node *nodes[NODES];

static void wait_in_call(mesh_process *self, int64_t ms)
{
    const mesh_request mute = {
        .capability = "math", .module = "Sum", .id = mesh_str("mute"), .timeout_ms = (uint32_t)ms};
    mesh_result result;
    assert_int_not_equal(mesh_callf(mesh_process_node(self), &mute, &result, ":no_reply"), MESH_OK);
    mesh_result_release(&result);
}

/* Waits for as many milliseconds as the argument says, if there is one. */
static int on_init(mesh_process *self, void *state, mesh_term init_arg)
{
    int64_t ms;
    (void)state;
    if (mesh_match(init_arg, "~i", &ms) == MESH_OK)
        wait_in_call(self, ms);
    return MESH_OK;
}

/* The message N adds N to the sum. {:after, Ms, N} adds it from a timer, and {:slowly, Ms, N} after the handler has
 * waited for Ms. */
static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n = 0, ms;
    mesh_term later;
    mesh_pid me;
    if (mesh_match(message, ":no_reply") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "{:after, ~i, ~t}", &ms, &later) == MESH_OK) {
        mesh_self(self, &me);
        assert_int_equal(mesh_send_after(mesh_process_node(self), (uint32_t)ms, &me, later, NULL), MESH_OK);
    } else if (mesh_match(message, "{:slowly, ~i, ~i}", &ms, &n) == MESH_OK) {
        assert_int_equal(mesh_replyf(from, "~i", *sum), MESH_OK);
        wait_in_call(self, ms);
        *sum += n;
        return MESH_OK;
    } else {
        assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    }
    return mesh_replyf(from, "~i", *sum += n);
}

/* Appends a decimal digit, so that the sum shows the order of the casts. */
static int on_cast(mesh_process *self, void *state, mesh_term message)
{
    *(int64_t *)state *= 10;
    return add_to_int64(self, state, message);
}

static const mesh_module sum_module = {.size = sizeof sum_module,
                                       .name = "Sum",
                                       .state_size = sizeof(int64_t),
                                       .init = on_init,
                                       .handle_call = on_call,
                                       .handle_cast = on_cast,
                                       .handle_info = add_to_int64,
                                       .snapshot = snapshot_int64,
                                       .restore = restore_int64};

static const char *id_of(int id)
{
    static char text[16];
    snprintf(text, sizeof text, "id%d", id);
    return text;
}

static const char *call(int node, int id, const char *message)
{
    return mesh_test_call(nodes[node], "math", "Sum", id_of(id), message);
}

static void start_cluster(uint64_t seed)
{
    static const char *const names[NODES] = {"a@test", "b@test", "c@test"};
    mesh_test_begin(seed);
    for (int i = 0; i < NODES; i++) {
        nodes[i] = new_joined_node((mesh_node_options){.name = names[i], .log = ignore_log});
        assert_int_equal(mesh_register_module(nodes[i], &sum_module), MESH_OK);
        serve_shards(nodes[i], "math", 16);
    }
    mesh_test_advance(SETTLE_MS);
}

/* Starts the cluster, and gives each id the sum 1 and then a message. */
static void begin(uint64_t seed, const char *message)
{
    start_cluster(seed);
    for (int id = 0; id < IDS; id++) {
        assert_string_equal(call(0, id, "1"), "1");
        assert_string_equal(call(0, id, message), "1");
    }
}

/* Pauses node 0 while its peers add 1000 to each id. Returns how many ids node 0 held. These start anew on the peers,
 * and so have a sum of exactly 1000. */
static int take_over(int64_t sums[IDS])
{
    int taken = 0;
    world_pause(world_here(__func__), nodes[0], true);
    mesh_test_cut(nodes[0], nodes[1]);
    mesh_test_cut(nodes[0], nodes[2]);
    mesh_test_advance(PAUSE_MS);
    for (int id = 0; id < IDS; id++) {
        sums[id] = strtol(call(1, id, "1000"), NULL, 10);
        taken += sums[id] == 1000;
    }
    mesh_test_advance(2000);
    return taken;
}

static void resume(void)
{
    world_pause(world_here(__func__), nodes[0], false);
    mesh_test_heal();
    mesh_test_delay(nodes[2], nodes[0], 200); /* The resumed node meets one peer later than the other. */
}

TEST(a_direct_call_waits_for_the_peers)
{
    for (uint64_t seed = 0; seed < (uint64_t)rounds_of(3, 200); seed++) {
        int64_t sums[IDS];
        begin(seed, "0");
        assert_true(take_over(sums) > 0);
        int first = 0; /* one of the paused node's ids */
        while (sums[first] != 1000)
            first++;
        resume();
        for (int i = 0, id = first; i < IDS; i++, id = (id + 1) % IDS)
            assert_int_equal(strtol(call(0, id, "1"), NULL, 10), sums[id] + 1);
        mesh_test_end();
    }
}

/* This module has no snapshots. Its processes start with the sum that is in their init_arg. */
static const mesh_module seeded_module = {.size = sizeof seeded_module,
                                          .name = "Seeded",
                                          .state_size = sizeof(int64_t),
                                          .init = add_to_int64,
                                          .handle_call = on_call};

static int call_seeded(mesh_node *node, void *id)
{
    const mesh_request to = {
        .capability = "math", .module = "Seeded", .id = mesh_str(id_of(*(int *)id)), .init_arg = mesh_constant("7")};
    mesh_result result;
    const int rc = mesh_callf(node, &to, &result, "0");
    return rc == MESH_OK ? mesh_match(result.value, "7") : rc;
}

/* A task's call to an idle process bypasses the mailbox. */
static void spawn_callers(mesh_task *tasks[IDS])
{
    static int ids[IDS];
    for (int id = 0; id < IDS; id++) {
        ids[id] = id;
        assert_int_equal(mesh_spawn(nodes[0], call_seeded, &ids[id], &tasks[id]), MESH_OK);
    }
    mesh_test_advance(10);
}

static void await_callers(mesh_task *tasks[IDS])
{
    for (int id = 0, rc; id < IDS; id++) {
        assert_int_equal(mesh_await(tasks[id], SETTLE_MS, &rc), MESH_OK);
        assert_string_equal(mesh_error_name(rc), "MESH_OK");
    }
}

TEST(a_call_that_a_stale_process_passes_on_keeps_its_init_arg)
{
    int64_t sums[IDS];
    mesh_task *tasks[IDS];
    begin(1, "0");
    for (int i = 0; i < NODES; i++)
        assert_int_equal(mesh_register_module(nodes[i], &seeded_module), MESH_OK);
    spawn_callers(tasks);
    await_callers(tasks);
    assert_true(take_over(sums) > 0);
    resume();
    spawn_callers(tasks);
    assert_int_equal(mesh_unregister_capabilities(nodes[0], (const char *const[]){"math"}, 1), MESH_OK);
    await_callers(tasks);
    mesh_test_end();
}

/* The process on the paused node adds 1 when that node resumes. The 1 may be added to the peers' state, but the old
 * state must not replace theirs. */
static void expect_no_replacement(const char *message)
{
    for (uint64_t seed = 0; seed < (uint64_t)rounds_of(3, 200); seed++) {
        int64_t sums[IDS];
        begin(seed, message);
        assert_true(take_over(sums) > 0);
        resume();
        mesh_test_advance(SETTLE_MS);
        for (int id = 0; id < IDS; id++)
            assert_in_range(strtol(call(1, id, "0"), NULL, 10), sums[id], sums[id] + 1);
        mesh_test_end();
    }
}

TEST(an_overdue_timer_does_not_replace_the_later_state)
{
    expect_no_replacement("{:after, 1000, 1}");
}

TEST(an_interrupted_handler_does_not_replace_the_later_state)
{
    expect_no_replacement("{:slowly, 1000, 1}");
}

/* The first message waits for the lease like any other, and so is added to the peers' state. */
TEST(an_interrupted_start_does_not_replace_the_later_state)
{
    for (uint64_t seed = 0; seed < (uint64_t)rounds_of(3, 200); seed++) {
        int64_t sums[IDS];
        start_cluster(seed);
        for (int id = 0; id < IDS; id++) {
            const mesh_request to = {.capability = "math",
                                     .module = "Sum",
                                     .id = mesh_str(id_of(id)),
                                     .payload = mesh_constant("1"),
                                     .init_arg = mesh_constant("1000"),
                                     .timeout_ms = MESH_NEVER};
            assert_int_equal(mesh_call_async(nodes[0], &to, ignore_result, NULL), MESH_OK);
        }
        mesh_test_advance(10);
        assert_true(take_over(sums) > 0);
        resume();
        mesh_test_advance(SETTLE_MS);
        for (int id = 0; id < IDS; id++)
            assert_string_equal(call(1, id, "0"), "1001");
        mesh_test_end();
    }
}

/* The processes owe a reply, and so stay behind when node 0 gives their shards away. Then it is paused. */
TEST(a_stale_process_does_not_replace_the_later_state)
{
    int64_t sums[IDS];
    mesh_buf no_reply;
    mesh_buf_init(&no_reply);
    assert_int_equal(mesh_build(&no_reply, ":no_reply"), MESH_OK);
    begin(1, "{:after, 4000, 1}");
    for (int id = 0; id < IDS; id++) {
        const mesh_request to = {.capability = "math",
                                 .module = "Sum",
                                 .id = mesh_str(id_of(id)),
                                 .payload = mesh_buf_term(&no_reply),
                                 .timeout_ms = 12000};
        assert_int_equal(mesh_call_async(nodes[0], &to, ignore_result, NULL), MESH_OK);
    }
    mesh_test_advance(10);
    assert_int_equal(mesh_unregister_capabilities(nodes[0], (const char *const[]){"math"}, 1), MESH_OK);
    mesh_test_advance(100);
    assert_true(take_over(sums) > 0);
    resume();
    mesh_test_advance(UINT64_C(3) * SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_in_range(strtol(call(1, id, "0"), NULL, 10), sums[id], sums[id] + 1);
    mesh_test_end();
    mesh_buf_fini(&no_reply);
}

/* The links survive the pause, so the processes continue, and handle every message in order. */
TEST(a_brief_pause_loses_and_reorders_nothing)
{
    begin(1, "{:after, 100, 0}");
    world_pause(world_here(__func__), nodes[0], true);
    mesh_test_advance(BRIEF_PAUSE_MS);
    world_pause(world_here(__func__), nodes[0], false);
    mesh_test_delay(nodes[1], nodes[0], 20);
    for (int digit = 2; digit <= 5; digit++) {
        for (int id = 0; id < IDS; id++) {
            const mesh_request to = {.capability = "math", .module = "Sum", .id = mesh_str(id_of(id))};
            assert_int_equal(mesh_castf(nodes[0], &to, "~i", digit), MESH_OK);
        }
        mesh_test_advance(10);
    }
    for (int id = 0; id < IDS; id++)
        assert_string_equal(call(0, id, "0"), "12345");
    mesh_test_end();
}

/* Stalled processes do not keep a node from stopping. */
TEST(a_node_stops_while_it_is_unconfirmed)
{
    int64_t sums[IDS];
    begin(1, "{:after, 1000, 1}");
    assert_true(take_over(sums) > 0);
    world_pause(world_here(__func__), nodes[0], false);
    mesh_test_advance(100);
    assert_int_equal(mesh_node_stop(nodes[0]), MESH_OK);
    mesh_test_end();
}
