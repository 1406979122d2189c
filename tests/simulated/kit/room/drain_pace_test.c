/* Tests that keeping the order of moving senders delays a drain by only a few round trips.
 *
 * The node `from` drains its loads to the node `to`, which calls them all the time. Meanwhile `from` may send requests
 * to a third node. The test prints its measurements. */
#include "simulated/kit/room/sink.h"

#include <stdio.h>

#include <mesh/pattern.h>

#include "base/util/minmax.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { SHARDS = 256, LOADS = 256, TICK_MS = 10, LINK_MS = 50, ROUND_TRIP_MS = 2 * LINK_MS, PATIENCE_MS = 1000 };

#define GIVING_UP "WARN wait for a peer's casts timed out; messages may be out of order*"

enum traffic { IDLE, CALLS, CASTS };

struct drain {
    enum traffic traffic; /* the requests that `from` sends to the third node */
    uint32_t link_ms;     /* the delay of all links */
    uint32_t third_ms;    /* the delay of the third node's messages to `from`, or 0 for link_ms */
    bool is_paused;       /* If set, the third node sends nothing, so its link to `from` ends after 3 s. */
    uint32_t state_bytes;

    uint32_t restored, calls, replies, failures;
    uint64_t moved_ms, longest_call_ms;
};

static struct drain run;
static mesh_node *from, *to, *third;

static int load_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    static const uint8_t zeros[65536];
    (void)self, (void)state;
    return mesh_put_binary(out, (mesh_bytes){zeros, run.state_bytes});
}

static int load_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)state, (void)snapshot;
    run.restored += mesh_process_node(self) == to;
    return MESH_OK;
}

static int load_call(mesh_process *self, void *state, mesh_from caller, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(caller, ":ok");
}

static int load_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return MESH_OK;
}

static mesh_request load_at(const char *capability, const uint32_t *id)
{
    return (mesh_request){.capability = capability, .module = "Load", .id = {id, sizeof *id}};
}

static void note_reply(void *began_ms, int error, const mesh_result *result)
{
    (void)result;
    run.replies++;
    run.failures += error != MESH_OK;
    run.longest_call_ms = max_u64(run.longest_call_ms, mesh_test_now_ms() - *(uint64_t *)began_ms);
    free(began_ms);
}

static void ignore_reply(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
}

static void tick(void)
{
    const uint32_t id = run.calls++ % LOADS;
    const mesh_request load = load_at("w", &id), other = load_at("b", &(uint32_t){0});
    uint64_t *began_ms = malloc(sizeof *began_ms);
    assert_non_null(began_ms);
    *began_ms = mesh_test_now_ms();
    OK(mesh_call_async(to, &load, note_reply, began_ms));
    if (run.traffic == CALLS)
        (void)mesh_call_async(from, &other, ignore_reply, NULL);
    if (run.traffic == CASTS)
        (void)mesh_cast(from, &other);
    mesh_test_advance(TICK_MS);
}

static void begin_nodes(void)
{
    const mesh_module load = {.size = sizeof load,
                              .name = "Load",
                              .awake = true,
                              .snapshot = load_snapshot,
                              .restore = load_restore,
                              .handle_call = load_call,
                              .handle_cast = load_cast};
    mesh_node **const nodes[] = {&from, &to, &third};
    sink_begin(1, 0);
    for (size_t i = 0; i < 3; i++) {
        *nodes[i] = sink_node((const char *[]){"a@h", "n@h", "b@h"}[i], NULL);
        OK(mesh_register_module(*nodes[i], &load));
    }
    serve_shards(from, "w", SHARDS);
    mesh_test_advance(SINK_SETTLE_MS);
    for (uint32_t id = 0; id < LOADS; id++) {
        const mesh_request request = load_at("w", &id);
        OK(mesh_cast(from, &request));
    }
    mesh_test_settle();
    for (size_t i = 0; i < 9; i++)
        if (i / 3 != i % 3)
            mesh_test_delay(*nodes[i / 3], *nodes[i % 3], run.link_ms);
}

/* Measures the time until all loads run on their new node. */
static struct drain measure(const char *name, struct drain drain)
{
    enum { GIVE_UP_MS = 100000 };
    run = drain;
    begin_nodes();
    tick();
    serve_shards(to, "w", SHARDS);
    mesh_test_advance(ROUND_TRIP_MS);
    if (run.third_ms > 0)
        mesh_test_delay(third, from, run.third_ms);
    if (run.is_paused)
        mesh_test_cut_one_way(third, from);
    const uint64_t began_ms = mesh_test_now_ms();
    (void)mesh_drain(from, MESH_NO_WAIT);
    while (run.restored < LOADS && mesh_test_now_ms() < began_ms + GIVE_UP_MS)
        tick();
    run.moved_ms = mesh_test_now_ms() - began_ms;
    mesh_test_advance(SINK_SETTLE_MS);
    printf("%-34s moved in %6u ms, longest call %4u ms, %u failed\n", name, (unsigned)run.moved_ms,
           (unsigned)run.longest_call_ms, run.failures);
    assert_int_equal(run.restored, LOADS);
    assert_int_equal(run.replies, run.calls);
    return run;
}

static void expect_delay(struct drain control, struct drain drain, uint32_t moved_ms, uint32_t call_ms)
{
    assert_int_equal(drain.failures, 0);
    assert_in_range(drain.moved_ms, 0, control.moved_ms + moved_ms);
    assert_in_range(drain.longest_call_ms, 0, control.longest_call_ms + call_ms);
}

TEST(casts_cost_a_drain_a_few_round_trips)
{
    const struct drain idle = measure("idle", (struct drain){.traffic = IDLE});
    expect_delay(idle, measure("casts", (struct drain){.traffic = CASTS}), 0, 0);
    const struct drain slow = measure("50 ms, idle", (struct drain){.link_ms = LINK_MS});
    expect_delay(slow, measure("50 ms, casts", (struct drain){.traffic = CASTS, .link_ms = LINK_MS}), 4 * ROUND_TRIP_MS,
                 2 * ROUND_TRIP_MS);
    assert_int_equal(logged_count(GIVING_UP), 0);
}

TEST(calls_cost_a_drain_nothing)
{
    const struct drain idle = measure("late third, idle", (struct drain){.third_ms = 2000});
    expect_delay(idle, measure("late third, calls", (struct drain){.traffic = CALLS, .third_ms = 2000}), 0, 0);
    assert_int_equal(logged_count(GIVING_UP), 0);
}

TEST(a_paused_peer_delays_a_drain_once)
{
    const struct drain idle = measure("paused third, idle", (struct drain){.is_paused = true});
    expect_delay(idle, measure("paused third, casts", (struct drain){.traffic = CASTS, .is_paused = true}),
                 PATIENCE_MS + TICK_MS, PATIENCE_MS + TICK_MS);
    assert_logged("WARN wait for a peer's casts timed out; messages may be out of order peer=b@h");
}

TEST(a_late_peer_delays_a_large_drain_once)
{
    struct drain drain = {.link_ms = LINK_MS, .third_ms = 1500, .state_bytes = 32768};
    const struct drain idle = measure("8 MB, 50 ms, late third, idle", drain);
    drain.traffic = CASTS;
    expect_delay(idle, measure("8 MB, 50 ms, late third, casts", drain), PATIENCE_MS + TICK_MS, PATIENCE_MS + TICK_MS);
    assert_logged("WARN wait for a peer's casts timed out; messages may be out of order peer=b@h");
}

/* The states fill 32 windows. A barrier for each of them would take half a minute. */
TEST(a_slow_peer_does_not_delay_each_window)
{
    enum { SLOW_MS = 900 };
    struct drain drain = {.link_ms = 1, .third_ms = SLOW_MS, .state_bytes = 32768};
    const struct drain idle = measure("8 MB, slow third, idle", drain);
    drain.traffic = CASTS;
    expect_delay(idle, measure("8 MB, slow third, casts", drain), 10 * SLOW_MS, 2 * SLOW_MS + ROUND_TRIP_MS);
    assert_int_equal(logged_count(GIVING_UP), 0);
}

int main(void)
{
    return cases_run(NULL, sink_end);
}
