/*
 * Tests of a race: one thread reads the clock, and another then records a later time. The first thread must treat that
 * time as now, and not as long ago. The tests set the test kit's clock back to act as the first thread.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/metrics/samples.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/version.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"

#define SECOND_NS UINT64_C(1000000000)

enum { HOUR_MS = 3600000 };

static int begin(void **state)
{
    (void)state;
    mesh_test_begin(1);
    return 0;
}

FIXTURE(begin, end_test_kit)

static int count_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ++*(int64_t *)state);
}

static void passivate_a_second_ago(mesh_node *node, uint32_t idle_ms)
{
    simulation_here()->now_ns -= SECOND_NS;
    shard_passivate(&node->runtime, runtime_capability(&node->runtime, "c"), 0, idle_ms, NULL);
    simulation_here()->now_ns += SECOND_NS;
    mesh_test_settle();
}

TEST(a_process_that_runs_during_a_passivation_is_not_idle)
{
    static const mesh_module counter = {
        .size = sizeof counter, .name = "Counter", .state_size = sizeof(int64_t), .handle_call = count_call};
    mesh_node *node = NULL;
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    assert_int_equal(mesh_register_module(node, &counter), MESH_OK);
    serve_shards(node, "c", 1);
    assert_string_equal(mesh_test_call(node, "c", "Counter", "a", "nil"), "1");
    passivate_a_second_ago(node, HOUR_MS);
    assert_string_equal(mesh_test_call(node, "c", "Counter", "a", "nil"), "2");
    passivate_a_second_ago(node, 0);
    assert_string_equal(mesh_test_call(node, "c", "Counter", "a", "nil"), "1");
}

/*
 * A worker's clock is extrapolated, so it may already be in the next tick. The age of such a state must be 0, because
 * it decides which state survives when a partition heals.
 */
TEST(a_state_of_the_next_tick_is_new)
{
    assert_int_equal(state_age_ms(tick_now() + 1), 0);
}

TEST_WITH(an_early_reader_keeps_the_windows_of_samples, NULL, NULL)
{
    struct samples samples = {0};
    struct sample *all;
    size_t count;
    uint64_t since_ns;
    samples_init(&samples);
    assert_int_equal(samples_request(&samples, SECOND_NS), SECOND_NS);
    /* The early reader is told to wait for samples. */
    assert_int_equal(samples_request(&samples, SECOND_NS - 1), SECOND_NS - 1);
    for (int i = 0; i < 3; i++) {
        assert_true(samples_read(&samples, SECOND_NS - 1, &all, &count, &since_ns));
        free(all);
        assert_int_equal(since_ns, SECOND_NS);
    }
    samples_fini(&samples);
}
