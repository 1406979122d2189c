/*
 * Tests of the sampled timing of handlers. The estimates are tested on a logical clock. A real node tests the
 * guarantees that need a fresh reading of the clock.
 */
#include "support/agent.h"

#include <sched.h>

#include "actor/runtime/metrics/timing.h"
#include "actor/runtime/process/process_admit.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"

static struct timing timing;
static uint64_t now_ns, timed, weights, seed;

static int set_up(void **state)
{
    (void)state;
    memset(&timing, 0, sizeof timing);
    now_ns = UINT64_C(1000000000000);
    timed = weights = 0;
    seed = 1;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    return 0;
}

FIXTURE(set_up, tear_down)

/* Times an event as a worker does. The event begins pause_ns after the previous one, and takes took_ns. */
static void run_event(uint64_t took_ns, uint64_t pause_ns)
{
    uint32_t weight = 0;
    now_ns += pause_ns;
    if (!timing_skips(&timing)) {
        seed = seed * UINT64_C(6364136223846793005) + 1;
        weight = timing_begin(&timing, now_ns, (uint32_t)(seed >> 33) % (2 * TIMING_MEAN_GAP - 1));
        timed++;
    }
    now_ns += took_ns;
    weights += timing_end(&timing, weight, took_ns);
}

static struct histogram_snapshot snapshot(void)
{
    struct histogram_snapshot s = {0};
    histogram_merge(&s, &timing.histogram);
    return s;
}

TEST(rare_events_and_slow_ones_are_all_timed)
{
    for (int i = 0; i < 1000; i++)
        run_event(100, 1000000);
    for (int i = 0; i < 1000; i++)
        run_event(70000, 0);
    assert_int_equal(timed, 2000);
    assert_int_equal(snapshot().sum_ns, 1000 * (100 + 70000));
}

/* Each event takes 300 µs, and one ends every microsecond. */
TEST(slow_events_that_overlap_are_sampled)
{
    for (int i = 0; i < 2000; i++) {
        run_event(300000, 1000);
        now_ns -= 300000;
    }
    assert_in_range(timed, 100, 160);
    assert_int_equal(snapshot().count, 2000);
    assert_int_equal(snapshot().sum_ns, 2000 * 300000);
}

TEST(the_count_is_exact_after_every_event)
{
    for (uint64_t i = 1; i <= 2000; i++) {
        run_event(100, 0);
        assert_int_equal(snapshot().count, i);
    }
    assert_in_range(timed, 100, 160);
}

TEST(no_period_of_slower_events_is_favoured)
{
    enum { EVENTS = 400000 };
    static const uint64_t periods[] = {2, 16, 31, 32, 33, 63, 64};
    for (size_t k = 0; k < 2 * sizeof periods / sizeof *periods; k++) {
        const uint64_t period = periods[k / 2], slow_ns = k % 2 == 0 ? 3000 : 100000;
        set_up(NULL);
        for (uint64_t i = 0; i < EVENTS; i++)
            run_event(i % period == 0 ? slow_ns : 100, 0);
        const uint64_t slow = snapshot().counts[histogram_bucket(slow_ns)];
        assert_in_range(slow * period, EVENTS / 100 * 88, EVENTS / 100 * 112);
        assert_in_range(weights, EVENTS, EVENTS + 2 * TIMING_MEAN_GAP);
    }
}

TEST(a_very_slow_event_among_short_ones_counts_once)
{
    for (int i = 1; i <= 100000; i++)
        run_event(i % 1000 == 0 ? 10000000 : 100, 0);
    assert_int_equal(snapshot().counts[histogram_bucket(10000000)], 100);
    assert_int_equal(snapshot().count, 100000);
}

/* ---- On a node: a process casts to itself, and does something special after every LAP short handlers ---- */

enum { LAP = 2000, LAPS = 8 };

static const mesh_request runner = {.capability = "test", .module = "Runner", .id = {"a", 1}};
static void (*after_lap)(mesh_node *node);
static atomic_int handled;

static int runner_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    if (++handled % LAP == 0)
        after_lap(mesh_process_node(self));
    return handled < LAP * LAPS ? mesh_castf(mesh_process_node(self), &runner, ":run") : MESH_OK;
}

static mesh_node *start_runner(void (*special)(mesh_node *node))
{
    static const mesh_module module = {.size = sizeof module, .name = "Runner", .handle_cast = runner_cast};
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    serve_module(node, &module, "test");
    handled = 0;
    after_lap = special;
    assert_int_equal(mesh_castf(node, &runner, ":run"), MESH_OK);
    return node;
}

/* Lets the node's lease expire after the worker has last read the clock, as a pause of the program would. */
static void outlive_lease(mesh_node *node)
{
    const uint64_t until_ns = clock_now_ns() + 1000;
    atomic_store(&node->runtime.lease.until_ns, until_ns);
    while (clock_now_ns() < until_ns + 5000)
        ;
}

TEST(no_handler_runs_after_the_lease)
{
    mesh_node *node = start_runner(outlive_lease);
    for (int lap = 1; lap < LAPS; lap++) {
        for (const uint64_t until_ms = now_ms() + PATIENCE_MS; !node->runtime.lease.stalls; sched_yield())
            assert_true(now_ms() < until_ms);
        assert_int_equal(handled, lap * LAP);
        lease_renew(&node->runtime, LEASE_FOREVER - 1);
    }
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; node->runtime.lease.until_ns == LEASE_FOREVER - 1;)
        assert_true(now_ms() < until_ms);
    lease_renew(&node->runtime, LEASE_FOREVER);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

static atomic_int expiries;

/*
 * Sets the worker's clock back as if the program had paused for a second, and checks a call whose deadline has passed
 * halfway through that pause.
 */
static void miss_deadline(mesh_node *node)
{
    static const uint8_t waiters[] = {WAITER_THREAD, WAITER_DONE, WAITER_PEER};
    struct worker *w = thread_slot_current()->worker;
    const uint64_t before_ns = worker_clock(w), pause_ns = 1000000000;
    const struct message call = {.waiter = waiters[expiries % 3], .deadline_ns = before_ns - pause_ns / 2};
    (void)node;
    w->now_ns -= pause_ns;
    w->clock_is_stale = true;
    expiries += process_call_has_expired(w, &call);
    w->now_ns = max_u64(w->now_ns, before_ns);
}

TEST(a_call_from_outside_expires_during_a_pause)
{
    mesh_node *node = start_runner(miss_deadline);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; handled < LAP * LAPS; sched_yield())
        assert_true(now_ms() < until_ms);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(expiries, LAPS);
}

/* Computes until the watchdog has had a turn, and for longer than the bound of a bucket of mesh_times. */
static void compute_long(mesh_node *node)
{
    const uint64_t until_ns = clock_now_ns() + mesh_times_bound_ns(6);
    (void)node;
    while (clock_now_ns() <= until_ns || atomic_load(&thread_slot_current()->taken) == SLOT_OWNED)
        ;
}

TEST(every_slow_handler_is_seen_and_every_handler_counted)
{
    mesh_node *node = start_runner(compute_long);
    mesh_times handlers = {0}, calls;
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; handlers.count < (uint64_t)LAP * LAPS; sched_yield()) {
        assert_true(now_ms() < until_ms);
        assert_int_equal(mesh_times_read(node, "test", "Runner", &handlers, &calls), MESH_OK);
    }
    assert_int_equal(handlers.count, LAP * LAPS);
    assert_true(handlers.count - handlers.under[6] >= LAPS); /* more handlers are slow if the worker was preempted */
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
