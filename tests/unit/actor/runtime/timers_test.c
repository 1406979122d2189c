/* Tests of the timers' accuracy. The test kit stops its clock at the exact time of each timer, which hides a wheel that
 * is too coarse. So these tests move the clock only to the times at which a real worker would wake. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/message/timers.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"

#define MS UINT64_C(1000000)
#define LATE_MAX_NS (11 * MS / 10)

static mesh_node *node;
static mesh_pid room;
static uint64_t fired, fired_ns, last_number;

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    mesh_self(self, &room);
    return mesh_reply(from, message);
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    fired++;
    fired_ns = simulation_here()->now_ns;
    return mesh_match(message, "~u", &last_number);
}

static int set_up(void **state)
{
    (void)state;
    static const mesh_module module = {
        .size = sizeof module, .name = "Room", .handle_call = room_call, .handle_info = room_info};
    mesh_test_begin(0);
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    serve_module(node, &module, "game");
    assert_string_equal(mesh_test_call(node, "game", "Room", "main", "1"), "1");
    fired = 0;
    return 0;
}

FIXTURE(set_up, end_test_kit)

/* Sleeps as a worker would until a timer fires, and returns the number of wake-ups. */
static unsigned sleep_like_a_worker(void)
{
    unsigned wakes = 0;
    for (const uint64_t before = fired; fired == before; wakes++) {
        const uint64_t next_ns = timers_next_ns(&node->runtime.workers[0]);
        assert_in_range(next_ns, simulation_here()->now_ns + 1, UINT64_MAX - 1);
        simulation_here()->now_ns = next_ns;
        mesh_test_settle();
    }
    return wakes;
}

TEST(a_timer_is_at_most_a_millisecond_late)
{
    const uint64_t delays_ms[] = {1, 16, 33, 50, 999, 1000, 1001, 1017, 1100, 20000, 3600000};
    for (size_t i = 0; i < sizeof delays_ms / sizeof *delays_ms; i++) {
        for (int tick = 0; tick < 20; tick++) {
            const uint64_t due_ns = simulation_here()->now_ns + delays_ms[i] * MS;
            assert_int_equal(mesh_send_afterf(node, delays_ms[i], &room, NULL, "0"), MESH_OK);
            assert_in_range(sleep_like_a_worker(), 1, delays_ms[i] <= 1000 ? 1 : 2);
            assert_in_range(fired_ns, due_ns, due_ns + LATE_MAX_NS);
        }
    }
}

/* Each expiry visits a whole slot of the fine wheel, so long timers in that wheel would slow it down. */
TEST(long_timers_stay_out_of_the_fine_wheel_and_can_be_cancelled_in_both)
{
    mesh_timer early, late;
    assert_int_equal(mesh_send_afterf(node, 5000, &room, &early, "0"), MESH_OK);
    assert_int_equal(mesh_send_afterf(node, 5000, &room, &late, "0"), MESH_OK);
    mesh_test_advance(3900);
    assert_int_equal(node->runtime.workers[0].timers.count, 0);
    assert_int_equal(mesh_cancel_timer(node, early), MESH_OK);
    assert_int_equal(timers_count(&node->runtime), 1);
    mesh_test_advance(1000);
    assert_int_equal(node->runtime.workers[0].timers.count, 1);
    assert_int_equal(mesh_cancel_timer(node, late), MESH_OK);
    assert_int_equal(timers_count(&node->runtime), 0);
    mesh_test_advance(1000);
    assert_int_equal(fired, 0);
}

TEST(timers_for_one_moment_fire_in_the_order_of_their_starts)
{
    assert_int_equal(mesh_send_afterf(node, 1500, &room, NULL, "1"), MESH_OK);
    mesh_test_advance(500);
    assert_int_equal(mesh_send_afterf(node, 1000, &room, NULL, "2"), MESH_OK);
    mesh_test_advance(1000);
    assert_int_equal(fired, 2);
    assert_int_equal(last_number, 2);
}
