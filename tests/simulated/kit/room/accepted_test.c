/* Tests that a cast or an info that was accepted on one node is handled on another, whatever limit it meets there. */
#include "simulated/kit/room/sink.h"

#include <stdio.h>

#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"

enum { MAILBOX = 8, HOLD_MS = 500, BURST = 200, SEEDS = 3 };

enum way { BY_ID, CAST_BY_PID, INFO_BY_PID, WAYS };

static mesh_node *a, *b;

static void begin_nodes(void)
{
    a = sink_node("a@h", NULL);
    b = sink_node("b@h", NULL);
    assert_string_equal(mesh_test_call(a, "b", "Sink", "b1", ":listen"), ":ok");
}

/* Sends from a to the process "b1". */
static int send_number(enum way way, uint32_t n, size_t bytes)
{
    static const uint8_t zeros[BACKLOG_LARGE_BYTES];
    const mesh_request to = sink_at("b1");
    const mesh_bytes body = {zeros, bytes};
    if (way == BY_ID)
        return mesh_castf(a, &to, "{~u, ~b}", n, body);
    if (way == CAST_BY_PID)
        return mesh_gen_castf(a, &(mesh_server){.pid = &sink.pid}, "{~u, ~b}", n, body);
    return mesh_sendf(a, &sink.pid, "{~u, ~b}", n, body);
}

/* The nodes do not run in between, so all these messages are in transit at once. */
static void send_burst(enum way way, uint32_t count, size_t bytes)
{
    for (uint32_t n = 1; n <= count; n++)
        OK(send_number(way, n, bytes));
}

static uint64_t count_losses(mesh_node *node)
{
    uint64_t count = 0;
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(node, i, &d) == MESH_OK; i++)
        count += d.is_loss ? d.count : 0;
    return count;
}

/* ---- What was accepted arrives ---- */

TEST(a_burst_exceeds_a_full_mailbox)
{
    for (enum way way = 0; way < WAYS; way++) {
        sink_begin(way, MAILBOX);
        begin_nodes();
        sink_fill(b, "b1", HOLD_MS, 0);
        send_burst(way, BURST, 0);
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(BURST);
        assert_int_equal(sink.count, BURST);
        assert_int_equal(times_reached(b, "max_mailbox"), 0);
    }
}

TEST(local_senders_cannot_take_the_room_of_accepted_messages)
{
    for (enum way way = 0; way < WAYS; way++) {
        const mesh_request other = sink_at("b2");
        static const uint8_t large[BACKLOG_LARGE_BYTES];
        sink_begin(way, 4 * BURST);
        begin_nodes();
        b->runtime.backlog.max_bytes = 0; /* which leaves 1 KiB for each place of the mailbox */
        sink_fill(b, "b1", HOLD_MS, 0);
        sink_fill(b, "b2", HOLD_MS, 0);
        while (mesh_castf(b, &other, "{0, ~b}", ((mesh_bytes){large, sizeof large})) == MESH_OK)
            ;
        assert_int_equal(times_reached(b, "queued_bytes"), 1);
        send_burst(way, BURST, 0);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(times_reached(b, "queued_bytes"), 1);
        assert_int_equal(sink_discarded_casts(b) + stats_of(b).dropped, 0);
    }
}

TEST(a_cast_beyond_queued_bytes_is_a_loss)
{
    for (enum way way = 0; way < INFO_BY_PID; way++) {
        sink_begin(way, MAILBOX);
        begin_nodes();
        b->runtime.backlog.max_bytes = UINT64_C(1) << 20;
        sink_fill(b, "b1", HOLD_MS, 0);
        send_burst(way, 10 * BURST, BACKLOG_LARGE_BYTES);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_in_range(sink.count, BURST, 5 * BURST);
        assert_int_equal(count_losses(b), 10 * BURST - sink.count);
        assert_int_equal(times_reached(b, "queued_bytes"), 10 * BURST - sink.count);
    }
}

/* Casts the numbers from `first` on, each to an id of its own. */
static void cast_to_new_ids(uint32_t first, uint32_t count)
{
    for (uint32_t n = first; n < first + count; n++) {
        char id[16];
        snprintf(id, sizeof id, "b-%u", n);
        const mesh_request to = sink_at(id);
        OK(mesh_castf(a, &to, "~u", n));
    }
}

/* Starts b with room for "b1", "b2" and the process that they sleep in. "b1" subscribes, so it is never evicted. */
static void begin_with_few_processes(uint64_t seed)
{
    sink_begin(seed, MAILBOX);
    a = sink_node("a@h", NULL);
    sink.options.max_processes = 3;
    b = sink_node("b@h", NULL);
    assert_string_equal(mesh_test_call(a, "b", "Sink", "b1", ":listen"), ":ok");
}

TEST(casts_wait_for_a_place_below_max_processes)
{
    enum { BUSY_MS = 20000 };
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_with_few_processes(seed);
        b->membership->max_requests = 8;
        sink_fill(b, "b2", BUSY_MS, 0);
        cast_to_new_ids(1, 40);
        mesh_test_advance(BUSY_MS / 2);
        assert_int_equal(sink.count, 0);
        assert_string_equal(mesh_test_call(a, "b", "Sink", "b1", ":listen"), ":ok");
        mesh_test_advance(BUSY_MS);
        assert_int_equal(sink.count, 40);
        assert_int_equal(stats_of(b).refused + times_reached(b, "waiting_requests"), 0);
    }
}

TEST(only_a_surplus_of_casts_is_lost_at_a_lasting_limit)
{
    enum { PLACES = 2, SURPLUS = 3, BUSY_MS = 200000 };
    begin_with_few_processes(1);
    b->membership->max_requests = 4 * PLACES;
    sink_fill(b, "b2", BUSY_MS, 0);
    cast_to_new_ids(1, PLACES + SURPLUS);
    mesh_test_advance(59000);
    assert_int_equal(count_losses(b), 0);
    mesh_test_advance(3000);
    assert_int_equal(count_losses(b), SURPLUS);
    assert_logged("WARN cast dropped capability=b module=Sink error=MESH_ELIMIT");
    mesh_test_advance(BUSY_MS);
    assert_int_equal(sink.count, PLACES);
}

static int unregister(mesh_node *node, void *arg)
{
    (void)arg;
    return mesh_unregister_capabilities(node, &(const char *){"c"}, 1);
}

/* The burst waits at the old node, returns to its origin, and then meets the small mailbox of the new node. */
TEST(a_burst_follows_a_busy_process_that_moves)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        mesh_request to = sink_at("c1");
        to.timeout_ms = 30000;
        sink_begin(seed, MAILBOX);
        a = sink_node("a@h", NULL);
        b = sink_node("b@h", "c");
        mesh_node *c = sink_node("c@h", NULL);
        a->membership->max_requests = b->membership->max_requests = c->membership->max_requests = 8;
        sink_cast(a, "c1", "1");
        mesh_test_settle();
        sink_fill(b, "c1", 12000, 0);
        OK(mesh_spawn(b, unregister, NULL, NULL));
        mesh_test_advance(3000);
        for (uint32_t n = 2; n <= BURST; n++)
            OK(mesh_cast_waitf(a, &to, "~u", n));
        mesh_test_advance(30000);
        sink_expect_numbers(BURST);
        assert_int_equal(sink_discarded_casts(a) + sink_discarded_casts(b) + sink_discarded_casts(c), 0);
    }
}

int main(void)
{
    return cases_run(NULL, sink_end);
}
