/* Tests that a cast or an info that one node has accepted is handled on the receiving node, whatever limit it meets
 * there, and that the sending nodes are slowed down instead. */
#include "simulated/kit/room/sink.h"

#include <stdio.h>

#include "actor/runtime/routing/route_pid.h"
#include "base/util/minmax.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/throttle.h"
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

/* Sends a number from the node a to the process "b1". */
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

/* ---- Accepted messages arrive ---- */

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
        b->runtime.backlog.max_bytes = 0; /* This leaves only 1 KiB for each place in the mailbox. */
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

TEST(only_a_message_beyond_queued_bytes_is_a_loss)
{
    for (enum way way = 0; way < WAYS; way++) {
        sink_begin(way, MAILBOX);
        begin_nodes();
        b->runtime.backlog.max_bytes = UINT64_C(1) << 20;
        sink_fill(b, "b1", HOLD_MS, 0);
        send_burst(way, 10 * BURST, BACKLOG_LARGE_BYTES);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_in_range(sink.count, b->runtime.backlog.max_bytes / (sizeof(struct message) + BACKLOG_LARGE_BYTES),
                        5 * BURST);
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

/* Starts b with room for three processes: "b1", "b2", and the process that they call in order to sleep. "b1"
 * subscribes, so it is never evicted. */
static void begin_with_few_processes(uint64_t seed)
{
    sink_begin(seed, MAILBOX);
    a = sink_node("a@h", NULL);
    sink.options.max_processes = 3;
    b = sink_node("b@h", NULL);
    assert_string_equal(mesh_test_call(a, "b", "Sink", "b1", ":listen"), ":ok");
}

static int spray(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    (void)message;
    for (uint32_t n = 1; n <= MAILBOX; n++) {
        char id[16];
        snprintf(id, sizeof id, "a%u", n);
        const mesh_request to = sink_at(id);
        OK(mesh_castf(mesh_process_node(self), &to, "~u", n));
    }
    return mesh_replyf(from, ":ok");
}

TEST(casts_of_a_durable_step_exceed_the_limits_on_processes_outside_a_cluster)
{
    const mesh_module sprayer = {.size = sizeof sprayer,
                                 .name = "Sprayer",
                                 .handle_call = spray,
                                 .snapshot = snapshot_nil,
                                 .restore = ignore_term,
                                 .durable = true};
    for (int is_per_shard = 0; is_per_shard <= 1; is_per_shard++) {
        sink_begin(0, MAILBOX);
        sink.options.max_shard = is_per_shard ? 2 : 0;
        sink.options.max_processes = is_per_shard ? 0 : 2;
        sink.options.store = mesh_test_store();
        a = new_node(sink.options);
        OK(mesh_register_module(a, &sink.module));
        OK(mesh_register_module(a, &sprayer));
        serve_shards(a, "a", 1);
        assert_string_equal(mesh_test_call(a, "a", "Sprayer", "s", ":go"), ":ok");
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(sink.count, MAILBOX);
    }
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

/* While "c2" is busy at its old node, "c1" can restart only through the cluster, so after a stop its mailbox gives the
 * remaining casts back to the cluster. These must often wait there, because b keeps recalling its casts to "c2" over a
 * slow link. */
TEST(casts_stay_behind_those_that_a_mailbox_gives_back)
{
    enum { BUSY_MS = 30000, DELAY_MS = 200, PAUSE_MS = 20 };
    const mesh_request to = sink_at("c1");
    sink_begin(1, BURST);
    a = sink_node("a@h", "c");
    b = sink_node("b@h", NULL);
    mesh_node *sender = sink_node("s@h", NULL);
    sink_fill(a, "c2", BUSY_MS, 0);
    sink_serve(b, "c");
    OK(mesh_spawn(a, unregister, NULL, NULL));
    mesh_test_advance(SINK_SETTLE_MS);
    mesh_test_delay(a, b, DELAY_MS);
    sink_cast(b, "c2", "{:sleep, 1}");
    for (uint32_t n = 1; n <= BURST; n++) {
        if (n % 2 == 1)
            sink_cast(sender, "c1", ":stop");
        OK(mesh_castf(sender, &to, "~u", n));
        mesh_test_advance(PAUSE_MS);
    }
    mesh_test_advance(BUSY_MS);
    sink_expect_numbers(BURST);
}

/* ---- The senders are told ---- */

static uint32_t count_queued(void)
{
    struct process_info info;
    assert_true(route_inspect(&b->runtime, sink.pid.number, &info, NULL));
    return info.messages;
}

/* Overfills the mailbox of "b1", which sleeps for `ms`. Unless `first` is NULL, that message is queued ahead of the
 * burst. */
static void begin_crowded(enum way way, uint32_t ms, const char *first)
{
    sink_begin(way, MAILBOX);
    begin_nodes();
    sink_fill(b, "b1", ms, 0);
    if (first != NULL)
        sink_cast(b, "b1", first);
    send_burst(way, 2 * MAILBOX, 0);
    mesh_test_settle();
    assert_int_equal(send_number(way, 0, 0), MESH_EBUSY);
}

static void expect_no_account(mesh_node *node)
{
    assert_int_equal(atomic_load(&node->runtime.routing.accounts), 0);
}

TEST(a_crowded_process_refuses_remote_senders_until_it_has_room)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin_crowded(way, 60000, NULL);
        mesh_test_advance(59000);
        assert_int_equal(send_number(way, 0, 0), MESH_EBUSY);
        assert_int_equal(times_reached(a, "max_mailbox"), 2);
        mesh_test_advance(1100);
        expect_no_account(a);
        OK(send_number(way, 2 * MAILBOX + 1, 0));
        mesh_test_settle();
        sink_expect_numbers(2 * MAILBOX + 1);
    }
}

/* The process handles two messages, which frees too little room for a credit, and then waits for a long time. */
TEST(the_room_of_a_process_that_stands_still_goes_to_remote_senders)
{
    sink_begin(0, MAILBOX);
    begin_nodes();
    sink_fill(b, "b1", HOLD_MS, 1);
    sink_cast(b, "b1", "{:sleep, 2000}");
    send_burst(BY_ID, MAILBOX - 1, 0);
    mesh_test_advance(UINT64_C(2) * HOLD_MS);
    OK(send_number(BY_ID, MAILBOX, 0));
    mesh_test_advance(HOLD_MS);
    assert_int_equal(send_number(BY_ID, 0, 0), MESH_EBUSY);
}

TEST(a_crowded_name_refuses_remote_senders)
{
    const mesh_server to = {.name = "sink", .node = "b@h"};
    sink_begin(1, MAILBOX);
    begin_nodes();
    OK(mesh_register_name(b, "sink", &sink.pid));
    sink_fill(b, "b1", HOLD_MS, 0);
    for (uint32_t n = 1; n <= BURST; n++)
        OK(mesh_gen_castf(a, &to, "~u", n));
    mesh_test_settle();
    assert_int_equal(mesh_gen_castf(a, &to, "0"), MESH_EBUSY);
    mesh_test_advance(SINK_SETTLE_MS);
    OK(mesh_gen_castf(a, &to, "~u", (uint32_t)BURST + 1));
    mesh_test_settle();
    sink_expect_numbers(BURST + 1);
}

TEST(a_crowded_process_stops_no_other_on_its_link)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin_crowded(way, HOLD_MS, NULL);
        sink_cast(a, "b2", "1");
        mesh_test_settle();
        assert_string_equal(mesh_test_call(a, "b", "Sink", "b3", "2"), ":ok");
        mesh_test_settle();
        sink_expect_numbers(2);
    }
}

/* After the first burst, no sender waits much longer than for a local mailbox, and calls find room again. */
TEST(waiting_senders_take_the_pace_of_a_remote_process)
{
    enum { ROOMY = 64, EACH = 400, DELAY_MS = 10 };
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        uint32_t longest = 0;
        sink_begin(seed, ROOMY);
        begin_nodes();
        mesh_node *c = sink_node("c@h", NULL);
        assert_string_equal(mesh_test_call(c, "b", "Sink", "b1", ":listen"), ":ok");
        sink.delay_ms = DELAY_MS;
        for (uint32_t n = 1; n <= BURST; n++) {
            sink_cast(a, "b1", "nil");
            sink_cast(c, "b1", "nil");
        }
        mesh_test_settle();
        for (uint32_t i = 0; i < 4; i++) {
            struct sender *s = sender_add(i < 2 ? a : c, "b1", EACH);
            s->to.timeout_ms = 50 * DELAY_MS;
            sender_start(s, i % 2 == 0 ? HANDLER : TASK);
        }
        mesh_test_advance(UINT64_C(3) * BURST * DELAY_MS);
        for (int i = 0; i < 50; i++) {
            mesh_test_advance(100);
            longest = (uint32_t)max_u64(longest, count_queued());
        }
        assert_in_range(longest, 1, ROOMY - 1);
        mesh_test_advance(UINT64_C(4) * EACH * DELAY_MS);
        for (uint32_t i = 0; i < 4; i++)
            OK(sink.senders[i].rc);
        sink_expect_senders();
        assert_int_equal(stats_of(a).busy + times_reached(a, "max_mailbox") + times_reached(b, "max_mailbox"), 0);
    }
}

static void count_outcome(void *counts, int error, const mesh_result *result)
{
    (void)result;
    ((uint32_t *)counts)[error != MESH_OK]++;
}

/* The second round shows that the room for calls is free again. */
TEST(a_crowded_process_has_bounded_room_for_calls)
{
    enum { ROOM = MAILBOX / 4, CALLS = 10, BUSY_MS = 3000 };
    const mesh_request to = sink_at("b1");
    sink_begin(1, MAILBOX);
    begin_nodes();
    for (int round = 0; round < 2; round++) {
        uint32_t counts[2] = {0, 0};
        sink_fill(b, "b1", BUSY_MS, 0);
        sender_start(sender_add(a, "b1", BURST), TASK);
        mesh_test_advance(BUSY_MS - 100);
        assert_true(count_queued() > MAILBOX);
        for (int i = 0; i < CALLS; i++)
            counts[1] += mesh_call_async(round == 0 ? a : b, &to, count_outcome, counts) != MESH_OK;
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(counts[0], ROOM);
        assert_int_equal(counts[1], CALLS - ROOM);
    }
    sink_expect_senders();
}

/* Each of the two processes sleeps first, so that its mailbox is crowded when the other begins to wait. */
TEST(a_deadlock_across_nodes_ends_one_wait)
{
    static const char *const of_b1[] = {"{:run, 1}", "{:call, \"a1\", nil}", "{:call, \"a2\", {:call, \"a1\", nil}}"};
    for (uint64_t seed = 0; seed < UINT64_C(3) * SEEDS; seed++) {
        sink_begin(seed, MAILBOX);
        begin_nodes();
        mesh_test_delay(a, b, (uint32_t)seed * 5);
        const uint64_t began_ms = mesh_test_now_ms();
        const struct sender *first = sender_add(a, "b1", BURST);
        const struct sender *second = seed % 3 == 0 ? sender_add(b, "a1", BURST) : NULL;
        sink_fill(a, "a1", HOLD_MS, 0);
        sink_fill(b, "b1", HOLD_MS, 0);
        sink_cast(a, "a1", "{:run, 0}");
        sink_cast(b, "b1", of_b1[seed % 3]);
        for (uint32_t n = 0; n < 2 * MAILBOX; n++) {
            sink_cast(a, "b1", "nil");
            sink_cast(b, "a1", "nil");
        }
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(sink.cycles + (first->rc == MESH_ECYCLE) + (second != NULL && second->rc == MESH_ECYCLE), 1);
        assert_true(first->rc == MESH_OK || first->rc == MESH_ECYCLE);
        assert_in_range(first->end_ms - began_ms, 0, 3000);
        sink_expect_senders();
    }
}

TEST(a_wait_for_a_remote_process_times_out)
{
    begin_crowded(BY_ID, 3000, NULL);
    struct sender *s = sender_add(a, "b1", 1);
    s->to.timeout_ms = 100;
    sender_start(s, THREAD);
    assert_int_equal(s->rc, MESH_ETIMEOUT);
    mesh_test_advance(SINK_SETTLE_MS);
    sink_expect_senders();
}

TEST(the_end_of_the_process_releases_its_senders)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin_crowded(way, HOLD_MS, way % 2 == 0 ? ":crash" : ":stop");
        mesh_test_advance(HOLD_MS + 100);
        expect_no_account(a);
    }
}

TEST(the_end_of_the_link_releases_its_senders)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin_crowded(way, 60000, NULL);
        mesh_test_cut_one_way(b, a);
        mesh_test_advance(SINK_SETTLE_MS);
        expect_no_account(a);
        assert_int_equal(b->membership->crowds.table.count, 0);
        mesh_test_heal();
        mesh_test_advance(SINK_SETTLE_MS);
        /* From this message, the sender learns over the new link that the process is crowded. */
        OK(send_number(way, 2 * MAILBOX + 1, 0));
        mesh_test_settle();
        assert_int_equal(send_number(way, 0, 0), MESH_EBUSY);
    }
}

TEST(a_waiting_sender_follows_a_crowded_process_that_moves)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        sink_begin(seed, MAILBOX);
        a = sink_node("a@h", NULL);
        b = sink_node("b@h", "c");
        mesh_node *c = sink_node("c@h", NULL);
        sink.delay_ms = 20;
        for (uint32_t n = 1; n <= BURST; n++)
            sink_cast(a, "c1", "nil");
        mesh_test_settle();
        sender_start(sender_add(a, "c1", 900), TASK);
        OK(mesh_drain(b, 30000));
        assert_int_equal(sink.senders[0].rc, SINK_RUNNING);
        mesh_test_advance(30000);
        OK(sink.senders[0].rc);
        sink_expect_senders();
        expect_no_account(a);
        assert_int_equal(count_losses(a) + count_losses(b) + count_losses(c), 0);
    }
}

TEST(casts_that_wait_for_places_slow_down_their_node)
{
    enum { REQUESTS = 16, BUSY_MS = 3000 };
    const mesh_request other = sink_at("b3");
    begin_with_few_processes(1);
    b->membership->max_requests = REQUESTS;
    sink_fill(b, "b2", BUSY_MS, 0);
    cast_to_new_ids(1, REQUESTS);
    mesh_test_settle();
    assert_int_equal(mesh_cast(a, &other), MESH_EBUSY);
    assert_int_equal(times_reached(a, "waiting_requests"), 1);
    sender_start(sender_add(a, "b3", 5), THREAD);
    OK(sink.senders[0].rc);
    mesh_test_advance(SINK_SETTLE_MS);
    assert_int_equal(sink.count, REQUESTS + 5);
    expect_no_account(a);
}

TEST(a_node_that_is_nearly_full_slows_down_senders_before_max_mailbox)
{
    sink_begin(1, 4 * BURST);
    begin_nodes();
    b->runtime.backlog.max_bytes = 0; /* This leaves only 1 KiB for each place in the mailbox. */
    sink_fill(b, "b1", HOLD_MS, 0);
    uint32_t sent = 0;
    for (; sent < 4 * BURST && send_number(BY_ID, sent + 1, BACKLOG_LARGE_BYTES) == MESH_OK; sent++)
        mesh_test_settle();
    assert_in_range(sent, BURST, 3 * BURST);
    mesh_test_advance(SINK_SETTLE_MS);
    sink_expect_numbers(sent);
}

TEST(too_many_crowded_processes_slow_down_their_link)
{
    enum { IDS = CREDITS_RECEIVERS_MAX + 10 };
    const mesh_request other = sink_at("b2");
    sink_begin(1, 1);
    begin_nodes();
    for (uint32_t n = 0; n < 3 * IDS; n++) {
        char id[16];
        snprintf(id, sizeof id, "b-%u", n % IDS);
        const mesh_request to = sink_at(id);
        if (n < IDS)
            OK(mesh_castf(b, &to, "{:sleep, 20}"));
        else
            OK(mesh_castf(a, &to, ":stop"));
        if (n == IDS - 1)
            mesh_test_settle();
    }
    mesh_test_settle();
    assert_int_equal(b->membership->crowds.table.count, CREDITS_RECEIVERS_MAX + 1);
    assert_int_equal(mesh_cast(a, &other), MESH_EBUSY);
    mesh_test_advance(SINK_SETTLE_MS);
    expect_no_account(a);
    OK(mesh_cast(a, &other));
}

/* ---- Through a third node ---- */

/* Starts the nodes, and returns a third one that forwards the casts for "c1" from a to b, since those two have no
 * link. */
static mesh_node *begin_with_relay(void)
{
    a = sink_node("a@h", "c");
    b = sink_node("b@h", NULL);
    mesh_node *relay = sink_node("r@h", NULL);
    OK(mesh_spawn(a, unregister, NULL, NULL));
    mesh_test_advance(SINK_SETTLE_MS);
    sink_serve(b, "c");
    mesh_test_advance(SINK_SETTLE_MS);
    assert_string_equal(mesh_test_call(b, "c", "Sink", "c1", ":listen"), ":ok");
    mesh_test_cut(a, b);
    mesh_test_advance(UINT64_C(3) * SINK_SETTLE_MS);
    sink_serve(a, "c");
    mesh_test_advance(SINK_SETTLE_MS);
    assert_string_equal(mesh_test_call(a, "c", "Sink", "c1", ":listen"), ":ok");
    assert_string_equal(sink.pid.node, "b@h");
    return relay;
}

TEST(a_node_that_forwards_slows_down_the_origin_for_a_full_link)
{
    enum { LINK_BYTES_PER_S = 1000000, QUEUE_BYTES = 4096, CASTS = 900 };
    sink_begin(1, 4 * CASTS);
    throttle_links(LINK_BYTES_PER_S, QUEUE_BYTES);
    mesh_node *relay = begin_with_relay();
    relay->membership->max_requests = 256;
    struct sender *s = sender_add(a, "c1", CASTS), *rival = sender_add(relay, "c1", CASTS);
    s->bytes = rival->bytes = 2000;
    s->to.timeout_ms = rival->to.timeout_ms = 60000;
    sender_start(rival, TASK);
    sender_start(s, TASK);
    mesh_test_advance(60000);
    OK(s->rc);
    sink_expect_senders();
    assert_int_equal(count_losses(relay), 0);
}

TEST(a_node_that_forwards_slows_down_the_origin_for_a_crowded_process)
{
    enum { ROUNDS = 2000, PAUSE_MS = 10, PLACES = 64 };
    const mesh_request to = sink_at("c1");
    uint32_t sent = 0;
    sink_begin(1, MAILBOX);
    mesh_node *relay = begin_with_relay();
    relay->membership->max_requests = 4 * PLACES;
    sink_fill(b, "c1", ROUNDS * PAUSE_MS + HOLD_MS, 0);
    for (int i = 0; i < ROUNDS; i++) {
        sent += mesh_castf(a, &to, "~u", sent + 1) == MESH_OK;
        mesh_test_advance(PAUSE_MS);
    }
    assert_in_range(count_queued(), MAILBOX, MAILBOX + 1);
    assert_in_range(sent, MAILBOX, 2 * MAILBOX + PLACES);
    mesh_test_advance(SINK_SETTLE_MS);
    sink_expect_numbers(sent);
    expect_no_account(a);
    assert_int_equal(count_losses(relay), 0);
}

/* ---- Behind a move ---- */

/* Drains a while its subscriber sleeps, and sends it `count` messages that queue behind the move. */
static void begin_move_with_infos(uint64_t seed, uint32_t count)
{
    sink_begin(seed, MAILBOX);
    a = sink_node("a@h", "c");
    assert_string_equal(mesh_test_call(a, "c", "Sink", "c1", ":listen"), ":ok");
    sink_fill(a, "c1", SINK_SETTLE_MS + HOLD_MS, 0);
    b = sink_node("b@h", NULL);
    sink_serve(b, "c");
    assert_int_equal(mesh_drain(a, MESH_NO_WAIT), MESH_ETIMEOUT);
    mesh_test_advance(HOLD_MS / 2);
    for (uint32_t n = 1; n <= count; n++) {
        if (n % 4 == 0)
            OK(mesh_sendf(b, &sink.pid, "~u", n));
        else
            OK(mesh_publishf(n % 2 == 0 ? a : b, mesh_str("topic"), "~u", n));
        mesh_test_settle();
    }
}

TEST(a_process_handles_the_infos_behind_its_move)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_move_with_infos(seed, MAILBOX - 2);
        sink.delay_ms = (uint32_t)seed * 10;
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(MAILBOX - 2);
        assert_int_equal(count_losses(a), 0);
        assert_string_equal(mesh_test_call(a, "c", "Sink", "c1", ":listen"), ":ok");
        assert_string_equal(sink.pid.node, "b@h");
    }
}

static void publish_in_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state, (void)reason;
    OK(mesh_publishf(mesh_process_node(self), mesh_str("topic"), "1"));
}

TEST(an_info_that_comes_while_its_process_ends_is_no_loss)
{
    sink_begin(1, MAILBOX);
    sink.module.terminate = publish_in_terminate;
    a = sink_node("a@h", "c");
    assert_string_equal(mesh_test_call(a, "c", "Sink", "c1", ":listen"), ":ok");
    b = sink_node("b@h", NULL);
    sink_serve(b, "c");
    OK(mesh_drain(a, SINK_SETTLE_MS));
    assert_int_equal(stats_of(a).dropped, 1);
    assert_int_equal(count_losses(a), 0);
}

TEST(infos_delay_a_move_for_two_seconds_at_most)
{
    begin_move_with_infos(1, MAILBOX - 2);
    sink.delay_ms = 700;
    mesh_test_advance(SINK_SETTLE_MS);
    assert_int_equal(sink.count, 3);
    assert_int_equal(count_losses(a), MAILBOX - 2 - 3);
}

int main(void)
{
    return cases_run(NULL, sink_end);
}
