/* Property test of reminders and posts across store outages, takeovers and wall clock steps. Two seconds after a fault
 * ends, the store must hold no post and no overdue reminder, and each must have been handled. The test reads the store
 * directly, because a call would activate the process and so do the scheduler's work. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/testkit/world.h"
#include "simulated/property/testbed.h"
#include "support/fixtures/callbacks.h"

enum { SEEDS = 8, IDS = 6, ROUNDS = 8, RESUME_MS = 2000, OUTAGE_MS = 45000, HOUR_MS = 3600000 };

static uint32_t planned, handled; /* the numbers of reminders that were set, and of their posts that were handled */

/* ---- The processes ---- */

static int planner_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint64_t in_ms;
    (void)state;
    int rc = mesh_match(message, "~u", &in_ms);
    if (rc == MESH_OK)
        rc = mesh_remind(self, "r", mesh_now_ms() + in_ms, 0, message);
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int planner_info(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request to = {.module = "Receiver", .capability = "plans", .id = mesh_id(self)};
    (void)state;
    return mesh_postf(self, &to, "~t", message);
}

static int receiver_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    (void)state;
    (void)message;
    handled++;
    return MESH_OK;
}

static const mesh_module planner = {.size = sizeof planner,
                                    .name = "Planner",
                                    .handle_call = planner_call,
                                    .handle_info = planner_info,
                                    .snapshot = snapshot_nil,
                                    .restore = ignore_term,
                                    .durable = true};

static const mesh_module receiver = {.size = sizeof receiver,
                                     .name = "Receiver",
                                     .handle_cast = receiver_cast,
                                     .snapshot = snapshot_nil,
                                     .restore = ignore_term,
                                     .durable = true};

/* ---- A run ---- */

static struct testbed testbed = {.module = &planner, .other = &receiver, .capability = "plans"};

/* Makes each process set a reminder that is due in least_ms to least_ms + spread_ms. */
static void plan(uint64_t least_ms, size_t spread_ms)
{
    for (int i = 0; i < IDS; i++) {
        const char id = (char)('a' + i);
        const mesh_request r = {.module = "Planner", .capability = "plans", .id = {&id, 1}};
        const uint64_t in_ms = least_ms + testbed_random(spread_ms + 1);
        mesh_result result;
        assert_int_equal(mesh_callf(testbed_random_node(&testbed)->node, &r, &result, "~u", in_ms), MESH_OK);
        mesh_result_release(&result);
        planned++;
    }
}

static void passivate_all(void)
{
    for (int i = 0; i < testbed.started; i++)
        if (testbed.members[i].node != NULL)
            assert_int_equal(mesh_passivate(testbed.members[i].node, "plans", 0, NULL), MESH_OK);
}

static void set_clocks(int64_t skew_ms)
{
    for (int i = 0; i < testbed.started; i++)
        if (testbed.members[i].node != NULL)
            world_set_skew(world_here(__func__), testbed.members[i].node, skew_ms);
}

/* Checks that all reminders and posts are handled within RESUME_MS after end_ms. By end_ms of the test's clock, all of
 * them must be due and the fault must be over. */
static void expect_done_after(uint64_t end_ms, const char *fault)
{
    const uint64_t now_ms = mesh_test_now_ms();
    if (now_ms < end_ms + RESUME_MS)
        mesh_test_advance(end_ms + RESUME_MS - now_ms);
    const uint32_t reminders = fake_count_due(&testbed.states, STORE_REMINDER, UINT64_MAX);
    const uint32_t posts = fake_count_due(&testbed.states, STORE_POST, UINT64_MAX);
    if (reminders + posts > 0 || handled < planned || mesh_test_now_ms() > end_ms + RESUME_MS)
        fail_msg("seed %d: %d ms after %s, %d reminders and %d posts wait", (int)testbed.seed,
                 (int)(mesh_test_now_ms() - end_ms), fault, (int)reminders, (int)posts);
}

/* Makes the store unavailable. That fails both the periodic polls for due work and the loads of processes that are
 * woken. */
static void lose_the_store(void)
{
    const uint64_t outage_ms = 1000 + testbed_random(OUTAGE_MS), end_ms = mesh_test_now_ms() + outage_ms;
    plan(1, outage_ms - 1);
    if (testbed_random(2) == 0)
        passivate_all();
    testbed_lose_store(&testbed, outage_ms);
    if (testbed_random(2) == 0)
        testbed_kill(&testbed, testbed_random_node(&testbed));
    if (testbed_random(2) == 0)
        testbed_replace(&testbed);
    expect_done_after(end_ms > mesh_test_now_ms() ? end_ms : mesh_test_now_ms(), "an outage");
}

/* Makes all loads fail for a while. The senders are already running, but their receivers cannot be loaded. */
static void fail_loads(void)
{
    passivate_all();
    plan(1000, 0);
    for (int i = 0; i < testbed.started; i++)
        testbed.members[i].fake.load_fails = UINT32_MAX;
    mesh_test_advance(1000 + testbed_random(OUTAGE_MS));
    for (int i = 0; i < testbed.started; i++)
        testbed.members[i].fake.load_fails = 0;
    expect_done_after(mesh_test_now_ms(), "failed loads");
}

/* Posts are saved while the clocks are fast, in the current or an older version's format, and a node dies before they
 * are delivered. */
static void kill_under_a_fast_clock(void)
{
    const bool old = testbed_random(2) == 0;
    passivate_all();
    set_clocks(10000 + (int64_t)testbed_random(HOUR_MS));
    plan(1000, 0);
    for (int i = 0; i < testbed.started; i++) {
        testbed.members[i].fake.dates_posts = old;
        testbed.members[i].fake.load_fails = UINT32_MAX;
    }
    mesh_test_advance(1500);
    assert_int_equal(fake_count_due(&testbed.states, STORE_POST, UINT64_MAX), IDS);
    set_clocks(0);
    for (int i = 0; i < testbed.started; i++) {
        testbed.members[i].fake.dates_posts = false;
        testbed.members[i].fake.load_fails = 0;
    }
    testbed_kill(&testbed, testbed_random_node(&testbed));
    expect_done_after(mesh_test_now_ms(), "a kill under a fast clock");
}

/* After the clocks step back, no reminder may come early, and after they step forward, none may come late. */
static void step_the_clocks(void)
{
    const uint64_t in_ms = 1000 + testbed_random(testbed_random(2) == 0 ? 20000 : HOUR_MS);
    plan(in_ms, 0);
    set_clocks(-HOUR_MS);
    mesh_test_advance(testbed_random(OUTAGE_MS));
    assert_int_equal(fake_count_due(&testbed.states, STORE_REMINDER, UINT64_MAX), IDS);
    set_clocks((int64_t)in_ms);
    expect_done_after(mesh_test_now_ms(), "a step of the clock");
    set_clocks(0);
}

static void play(uint64_t seed)
{
    static void (*const faults[])(void) = {lose_the_store, lose_the_store, fail_loads, kill_under_a_fast_clock,
                                           step_the_clocks};
    planned = handled = 0;
    testbed_start(&testbed, seed);
    for (int i = 0; i < ROUNDS; i++) {
        faults[testbed_random(sizeof faults / sizeof *faults)]();
        testbed_replace(&testbed);
        mesh_test_advance(6000); /* This gives a new node the time to get its shards. */
    }
    testbed_stop(&testbed);
}

TEST(due_work_resumes_within_two_seconds)
{
    (void)testbed_run_seeds(SEEDS, play);
}
