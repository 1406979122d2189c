/*
 * Tests that a noisy capability which exhausts the limits of the durable layer causes neither refusals nor delays for a
 * quiet capability on the same node. The tests run in the test kit, and stall a fake database.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/due.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/durations.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/limits.h"
#include "support/store/fake.h"

enum { STALL_MS = 2500, UNSAVED_MAX = 1 << 20 };

static struct fake fake;
static struct store *front;
static mesh_node *node;
static bool stalls;

static struct tenant {
    const char *name;
    uint32_t answered, refused, reminded;
} noisy, quiet;

/* Handles {Bytes, DelayMs}: replies with that many bytes, and sets a reminder with that delay unless it is 0. */
static int member_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static const uint8_t reply[2 * UNSAVED_MAX];
    uint64_t bytes, in_ms;
    int rc = mesh_match(message, "{~u, ~u}", &bytes, &in_ms);
    ++*(int64_t *)state;
    if (rc == MESH_OK && in_ms > 0)
        rc = mesh_remind(self, "r", mesh_now_ms() + in_ms, 0, message);
    return rc == MESH_OK ? mesh_replyf(from, "~b", ((mesh_bytes){reply, bytes})) : rc;
}

static int member_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    (strcmp(mesh_capability(self), quiet.name) == 0 ? &quiet : &noisy)->reminded++;
    return MESH_OK;
}

/* An operation of the store that begins while `stalls` is set takes STALL_MS. */
static bool stall(struct fake *f)
{
    struct simulation *s = simulation_here();
    (void)f;
    for (const uint64_t until_ns = s->now_ns + (stalls ? STALL_MS * NS_PER_MS : 0); s->now_ns < until_ns;)
        s->turn(s, until_ns, false);
    return true;
}

static void begin(uint32_t max_suspended)
{
    static mesh_store store;
    static const mesh_module member = {.size = sizeof member,
                                       .name = "Member",
                                       .state_size = sizeof(int64_t),
                                       .handle_call = member_call,
                                       .handle_info = member_info,
                                       .snapshot = snapshot_int64,
                                       .restore = restore_int64,
                                       .durable = true};
    noisy = (struct tenant){.name = "noisy"};
    quiet = (struct tenant){.name = "quiet"};
    stalls = false;
    due_window_max = 64;
    mesh_test_begin(1);
    fibers_model_threads();
    fake_init(&fake);
    fake.reach = stall;
    front = fake_open(&fake, true);
    store = store_adapter_of(front);
    node = new_node((mesh_node_options){
        .store = &store, .log = ignore_log, .workers = 2, .max_threads = 8, .max_suspended = max_suspended});
    node->durable.unsaved_max = UNSAVED_MAX;
    serve_module(node, &member, noisy.name);
    serve_module(node, &member, quiet.name);
    mesh_test_advance(1000);
}

static int end(void **state)
{
    (void)state;
    stalls = false;
    mesh_test_end();
    store_close(front, 0);
    fake_fini(&fake);
    return 0;
}

FIXTURE(NULL, end)

static void note_outcome(void *context, int error, const mesh_result *result)
{
    struct tenant *t = context;
    (void)result;
    t->answered += error == MESH_OK;
    t->refused += error == MESH_EBUSY;
}

static void call(struct tenant *t, uint32_t number, uint64_t reply_bytes, uint64_t remind_in_ms)
{
    char id[16];
    LOCAL_BUF(message);
    snprintf(id, sizeof id, "%u", number);
    assert_int_equal(mesh_build(&message, "{~u, ~u}", reply_bytes, remind_in_ms), MESH_OK);
    const mesh_request request = {.module = "Member",
                                  .capability = t->name,
                                  .id = mesh_str(id),
                                  .payload = mesh_buf_term(&message),
                                  .timeout_ms = 60000};
    assert_int_equal(mesh_call_async(node, &request, note_outcome, t), MESH_OK);
}

static void expect_room_beside_replies_of(uint64_t bytes)
{
    enum { QUIET_CALLS = 10 };
    begin(0);
    call(&noisy, 0, 0, 0);
    call(&quiet, 0, 0, 0);
    mesh_test_advance(10);
    stalls = true;
    for (int i = 0; i < 100 && noisy.refused == 0; i++) {
        call(&noisy, 0, bytes, 0);
        mesh_test_advance(1);
    }
    assert_int_equal(noisy.refused, 1);
    assert_true(durable_unsaved_bytes(&node->durable) > (int64_t)UNSAVED_MAX / 4 * 3);
    for (int i = 0; i < QUIET_CALLS; i++)
        call(&quiet, 0, 1000, 0);
    stalls = false;
    mesh_test_advance(STALL_MS);
    assert_int_equal(quiet.answered, 1 + QUIET_CALLS);
    assert_int_equal(times_reached(node, "unsaved_bytes"), 1);
}

TEST(a_capability_gets_only_its_share_of_the_unsaved_bytes)
{
    expect_room_beside_replies_of(UNSAVED_MAX / 32);
}

TEST(a_step_that_exceeds_the_unsaved_bytes_refuses_no_other_capability)
{
    expect_room_beside_replies_of(2 * (uint64_t)UNSAVED_MAX);
}

/*
 * Makes `storm` calls of the noisy capability whose loads stall, so that they occupy all readers that it may use.
 * Checks that the quiet capability can still load its processes. Returns the number of refused noisy calls.
 */
static uint32_t expect_cold_calls_to_pass(uint32_t storm)
{
    enum { QUIET_CALLS = 4 };
    call(&noisy, storm + 1, 0, 0);
    call(&quiet, QUIET_CALLS, 0, 0);
    mesh_test_advance(10);
    stalls = true;
    for (uint32_t i = 0; i < storm; i++) {
        call(&noisy, i, 0, 0);
        mesh_test_advance(i < 10);
    }
    mesh_test_advance(500);
    call(&noisy, storm, 0, 0);
    mesh_test_advance(1);
    stalls = false;
    for (uint32_t i = 0; i < QUIET_CALLS; i++)
        call(&quiet, i, 0, 0);
    mesh_test_advance(10);
    assert_int_equal(quiet.answered, 1 + QUIET_CALLS);
    assert_int_equal(noisy.answered, 1);
    mesh_test_advance(STALL_MS);
    assert_int_equal(noisy.answered + noisy.refused, 2 + storm);
    return noisy.refused;
}

TEST(cold_calls_pass_a_storm_of_slow_loads_that_has_used_up_its_stacks)
{
    begin(128);
    assert_int_equal(expect_cold_calls_to_pass(300), 1);
}

TEST(cold_calls_pass_a_storm_of_slow_loads_that_has_all_regular_slots)
{
    begin(1 << 14);
    assert_int_equal(expect_cold_calls_to_pass(2200), 0);
}

TEST(a_reminder_passes_a_window_that_another_capability_keeps_closed)
{
    enum { HERD = 200 };
    begin(0);
    for (uint32_t i = 0; i < HERD; i++)
        call(&noisy, i, 0, 100);
    call(&quiet, 0, 0, 500);
    mesh_test_advance(10);
    stalls = true;
    mesh_test_advance(600);
    assert_int_equal(quiet.reminded, 1);
    assert_in_range(noisy.reminded, 1, HERD - 1);
    stalls = false;
    mesh_test_advance(2 * (uint64_t)STALL_MS);
    assert_int_equal(noisy.reminded, HERD);
}
