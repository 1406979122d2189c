/* Tests the contract of mesh_cast_wait. */
#include "simulated/kit/room/sink.h"

#include <stdio.h>

#include "actor/runtime/routing/route_pid.h"
#include "base/util/minmax.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/kit/throttle.h"
#include "support/limits.h"

enum { MAILBOX = 8, HOLD_MS = 500, SLACK_MS = 40, SEEDS = 4, LINK_BYTES = 64 << 10, BODY_BYTES = 10000 };

static mesh_node *a, *b;

/* Begins a test in which the process "a1" is suspended, and its mailbox is full. */
static void begin_full(uint64_t seed)
{
    sink_begin(seed, MAILBOX);
    a = sink_node("a@h", NULL);
    sink_fill(a, "a1", HOLD_MS, MAILBOX);
}

static void start_senders(const char *id, uint32_t senders, uint32_t count)
{
    for (uint32_t i = 0; i < senders; i++)
        sender_start(sender_add(a, id, count), i % 2 == 0 ? HANDLER : TASK);
}

static uint32_t count_sent(void)
{
    uint32_t sent = 0;
    for (uint32_t i = 0; i < sink.sender_count; i++)
        sent += sink.senders[i].sent;
    return sent;
}

static void expect_all_to_arrive(void)
{
    mesh_test_advance(SINK_SETTLE_MS);
    for (uint32_t i = 0; i < sink.sender_count; i++)
        OK(sink.senders[i].rc);
    sink_expect_senders();
}

/* ---- Room in a mailbox ---- */

TEST(each_kind_of_sender_waits_and_is_no_refusal)
{
    for (enum sender_kind kind = 0; kind < SENDER_KINDS; kind++) {
        begin_full(kind);
        const uint64_t began_ms = mesh_test_now_ms();
        sender_start(sender_add(a, "a1", 100), kind);
        expect_all_to_arrive();
        sink_expect_numbers(MAILBOX);
        assert_in_range(sink.senders[0].end_ms - began_ms, HOLD_MS, HOLD_MS + SLACK_MS);
        assert_int_equal(stats_of(a).busy + stats_of(a).refused + times_reached(a, "max_mailbox"), 0);
    }
}

/* The receiver suspends in each handler, and one place in its mailbox is then free. */
TEST(senders_get_room_in_order_and_whenever_the_receiver_suspends)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_full(seed);
        sink.delay_ms = 100;
        start_senders("a1", SINK_SENDERS, 1);
        assert_int_equal(count_sent(), 0);
        for (uint32_t ms = 0; ms < 4000; ms += 10) {
            mesh_test_advance(10);
            assert_in_range(mesh_test_mailbox(a, "a", "Sink", "a1", NULL, 0), 0, MAILBOX);
            assert_int_equal(count_sent(), min_u64(sink.count, SINK_SENDERS));
        }
        expect_all_to_arrive();
        for (uint32_t i = 0; i < SINK_SENDERS; i++)
            assert_int_equal(sink.records[MAILBOX + i], (i + 1) * SINK_STRIDE);
    }
}

/* For each of its first messages, a process sends one to the other. So one of the two mailboxes always has room. */
TEST(processes_that_feed_each_other_do_not_deadlock)
{
    enum { PLACES = 64, QUEUED = PLACES - 1 };
    for (uint64_t seed = 0; seed < UINT64_C(2) * SEEDS; seed++) {
        sink_begin(seed, PLACES);
        a = sink_node("a@h", NULL);
        sink_fill(a, "a1", HOLD_MS, 0);
        sink_fill(a, "a2", HOLD_MS + (uint32_t)seed % 2 * HOLD_MS, 0);
        for (uint32_t i = 0; i < 2 * QUEUED; i++) {
            const mesh_request to = sink_at(i % 2 == 0 ? "a1" : "a2");
            if (i < SINK_SENDERS)
                (void)sender_add(a, i % 2 == 0 ? "a2" : "a1", 1);
            OK(i < SINK_SENDERS ? mesh_castf(a, &to, "{:run, ~u}", i) : mesh_castf(a, &to, "nil"));
        }
        expect_all_to_arrive();
    }
}

static void count_outcome(void *counts, int error, const mesh_result *result)
{
    (void)result;
    ((uint32_t *)counts)[error != MESH_OK]++;
}

TEST(waiting_senders_neither_refuse_nor_delay_other_messages)
{
    const mesh_request to = sink_at("a1");
    uint32_t outcomes[2] = {0};
    begin_full(1);
    start_senders("a1", SINK_SENDERS, 10);
    OK(mesh_call_asyncf(a, &to, count_outcome, outcomes, "~u", MAILBOX + 1));
    OK(mesh_castf(a, &to, "~u", MAILBOX + 2));
    /* While senders wait, other messages may exceed the limit by only a quarter. */
    assert_int_equal(mesh_castf(a, &to, "nil"), MESH_EBUSY);
    expect_all_to_arrive();
    assert_int_equal(outcomes[0], 1);
    sink_expect_numbers(MAILBOX + 2);

    sink_fill(a, "a1", HOLD_MS, MAILBOX); /* Once no sender waits, the usual limit applies again. */
    assert_int_equal(mesh_castf(a, &to, "nil"), MESH_EBUSY);
}

TEST(every_call_is_answered_while_senders_keep_the_mailbox_full)
{
    for (uint32_t senders = 1; senders <= SINK_SENDERS; senders *= 4) {
        begin_full(senders);
        sink.delay_ms = 1;
        start_senders("a1", senders, 320 / senders);
        for (int i = 0; i < 10; i++)
            assert_string_equal(mesh_test_call(a, "a", "Sink", "a1", "nil"), ":ok");
        assert_in_range(count_sent(), 10, 319);
        mesh_test_advance(SINK_SETTLE_MS);
        expect_all_to_arrive();
    }
}

/* The test refills the mailbox beyond max_mailbox before each of the receiver's messages ends. */
TEST(a_flood_does_not_starve_waiting_senders)
{
    const mesh_request to = sink_at("a1");
    begin_full(1);
    sink.delay_ms = 50;
    start_senders("a1", SINK_SENDERS, 1);
    while (sink.count < 2 * SINK_SENDERS + 1) {
        while (mesh_castf(a, &to, "nil") == MESH_OK)
            assert_in_range(mesh_test_mailbox(a, "a", "Sink", "a1", NULL, 0), 0, MAILBOX + MAILBOX / 4);
        mesh_test_advance(10);
    }
    assert_int_equal(count_sent(), SINK_SENDERS);
    expect_all_to_arrive();
}

/* Each sender looks for room again after 1 s and after 3 s, and they began at different times. */
TEST(a_long_wait_keeps_its_place)
{
    sink_begin(1, MAILBOX);
    a = sink_node("a@h", NULL);
    sink_fill(a, "a1", 3500, MAILBOX);
    for (uint32_t i = 0; i < 4; i++) {
        start_senders("a1", 1, 1);
        mesh_test_advance(400);
    }
    expect_all_to_arrive();
    for (uint32_t i = 0; i < 4; i++)
        assert_int_equal(sink.records[MAILBOX + i], (i + 1) * SINK_STRIDE);
}

TEST(many_senders_keep_their_order_in_any_mailbox)
{
    static const uint32_t sizes[] = {1, 2, 7, 40};
    for (size_t i = 0; i < 2 * sizeof sizes / sizeof *sizes; i++) {
        sink_begin(i, sizes[i / 2]);
        sink.module.durable = i % 2 == 1;
        a = sink_node("a@h", NULL);
        sink_fill(a, "a1", HOLD_MS, 1);
        start_senders("a1", 6, 100);
        sender_start(sender_add(a, "a1", 100), THREAD);
        expect_all_to_arrive();
    }
}

TEST(a_cast_keeps_its_term_trace_and_init_arg)
{
    static const uint32_t sizes[] = {0, 50, 51, 52, 53, 54, 100000};
    const mesh_trace trace = {{7}, {9}, 0};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        sink_begin(i, MAILBOX);
        a = sink_node("a@h", NULL);
        sink_fill(a, "a1", HOLD_MS, MAILBOX - 1);
        sink_cast(a, "a1", ":stop");
        struct sender *s = sender_add(a, "a1", 1);
        s->bytes = sizes[i];
        s->trace = &trace;
        s->to.init_arg = mesh_constant("42");
        sender_start(s, (enum sender_kind)(i % SENDER_KINDS));
        expect_all_to_arrive();
        assert_int_equal(sink.bytes, sizes[i]);
        assert_int_equal(sink.init_arg, 42);
        assert_memory_equal(sink.trace.trace_id, trace.trace_id, sizeof trace.trace_id);
    }
}

TEST(senders_that_outrun_a_receiver_do_not_sleep)
{
    for (uint64_t seed = 0; seed < UINT64_C(4) * SEEDS; seed++) {
        sink_begin(seed, 1 + (uint32_t)seed % MAILBOX);
        a = sink_node("a@h", NULL);
        const uint64_t began_ms = mesh_test_now_ms();
        for (uint32_t i = 0; i < 4; i++) {
            char message[16];
            (void)sender_add(a, "a1", 100);
            snprintf(message, sizeof message, "{:run, %u}", i);
            sink_cast(a, (const char[]){'a', (char)('2' + i), '\0'}, message);
        }
        expect_all_to_arrive();
        for (uint32_t i = 0; i < 4; i++)
            assert_int_equal(sink.senders[i].end_ms, began_ms);
    }
}

/* ---- Room for a process ---- */

/* Begins a test in which the node or shard has no room for another process. "a1" takes that room, is busy for HOLD_MS,
 * and then stops. */
static void begin_without_place(uint64_t seed, bool in_shard)
{
    sink_begin(seed, MAILBOX);
    /* The limit is two, because a process sleeps by calling another one. */
    sink.options.max_processes = in_shard ? 0 : 2;
    sink.options.max_shard = in_shard ? 2 : 0;
    a = sink_node("a@h", NULL);
    sink_fill(a, "a1", HOLD_MS, 0);
    sink_cast(a, "a1", ":stop");
}

TEST(a_sender_waits_until_its_receiver_can_start)
{
    for (uint32_t i = 0; i < 4; i++) {
        begin_without_place(i, i % 2 == 1);
        const mesh_request to = sink_at("a2");
        assert_int_equal(mesh_castf(a, &to, "nil"), MESH_ELIMIT);
        sender_start(sender_add(a, "a2", 20), i < 2 ? TASK : THREAD);
        expect_all_to_arrive();
        assert_int_equal(sink.count, 20);
        assert_int_equal(stats_of(a).refused, 1);
        assert_int_equal(times_reached(a, i % 2 == 1 ? "max_shard" : "max_processes"), 1);
    }
}

TEST(a_wait_for_a_start_counts_as_one_refusal_if_it_times_out)
{
    for (uint32_t i = 0; i < 2; i++) {
        begin_without_place(i, i == 1);
        struct sender *s = sender_add(a, "a2", 1);
        s->to.timeout_ms = 100;
        sender_start(s, TASK);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(s->rc, MESH_ETIMEOUT);
        assert_int_equal(sink.count + sink_discarded_casts(a), 0);
        assert_int_equal(stats_of(a).refused, 1);
        assert_int_equal(times_reached(a, i == 1 ? "max_shard" : "max_processes"), 1);
    }
}

/* Only a sender that waits makes the idle process leave. A plain cast is refused. */
TEST(a_sender_makes_an_idle_process_leave_a_full_shard)
{
    for (enum sender_kind kind = TASK; kind < SENDER_KINDS; kind++) {
        sink_begin(kind, MAILBOX);
        sink.options.max_shard = 1;
        a = sink_node("a@h", NULL);
        sink_cast(a, "a1", "nil");
        mesh_test_advance(SINK_SETTLE_MS);
        const mesh_request to = sink_at("a2");
        for (int i = 0; i < 2; i++, mesh_test_advance(SINK_SETTLE_MS))
            assert_int_equal(mesh_castf(a, &to, "nil"), MESH_ELIMIT);
        sender_start(sender_add(a, "a2", 20), kind);
        expect_all_to_arrive();
        assert_int_equal(sink.count, 1 + 20);
    }
}

/* ---- Errors ---- */

TEST(after_a_timeout_nothing_was_sent)
{
    for (enum sender_kind kind = 0; kind < SENDER_KINDS; kind++) {
        begin_full(kind);
        const uint64_t began_ms = mesh_test_now_ms();
        struct sender *s = sender_add(a, "a1", 1);
        s->to.timeout_ms = 100;
        sender_start(s, kind);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(s->rc, MESH_ETIMEOUT);
        assert_in_range(s->end_ms - began_ms, 100, 100 + SLACK_MS);
        assert_int_equal(sink.count, MAILBOX);
        assert_int_equal(stats_of(a).busy, 1);
        assert_int_equal(sink_discarded_casts(a), 0);
    }
}

TEST(a_handler_waits_until_the_deadline_of_its_call)
{
    const mesh_request to = {.capability = "a", .module = "Roomy", .id = {"r", 1}, .timeout_ms = 100};
    mesh_result result;
    begin_full(1);
    const uint64_t began_ms = mesh_test_now_ms();
    const struct sender *s = sender_add(a, "a1", 1);
    (void)mesh_callf(a, &to, &result, "{:run, 0}");
    mesh_result_release(&result);
    mesh_test_advance(SINK_SETTLE_MS);
    assert_int_equal(s->rc, MESH_ETIMEOUT);
    assert_in_range(s->end_ms - began_ms, 100, 100 + SLACK_MS);
    sink_expect_senders();
}

TEST(a_deadlock_ends_one_wait)
{
    static const struct {
        const char *of_a1, *of_a2, *target;
    } cases[] = {
        {"{:run, 0}", NULL, "a1"},
        {"{:run, 0}", "{:run, 1}", "a2"},
        {"{:call, \"a2\", {:run, 0}}", NULL, "a1"},
        {"{:run, 0}", "{:call, \"a1\", nil}", "a2"},
        {"{:call, \"b1\", {:call, \"a2\", {:run, 0}}}", NULL, "a1"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        sink_begin(i, MAILBOX);
        a = sink_node("a@h", NULL);
        b = sink_node("b@h", NULL);
        const uint64_t began_ms = mesh_test_now_ms();
        const struct sender *first = sender_add(a, cases[i].target, 3 * MAILBOX);
        const struct sender *second = i == 1 ? sender_add(a, "a1", 3 * MAILBOX) : NULL;
        sink_cast(a, "a1", cases[i].of_a1);
        if (cases[i].of_a2 != NULL)
            sink_cast(a, "a2", cases[i].of_a2);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(sink.cycles + (first->rc == MESH_ECYCLE) + (second != NULL && second->rc == MESH_ECYCLE), 1);
        assert_in_range(first->end_ms - began_ms, 0, 3000);
        sink_expect_senders();
    }
}

static void cast_in_callback(void *rc, int error, const mesh_result *result)
{
    const mesh_request to = sink_at("a1");
    (void)error, (void)result;
    *(int *)rc = mesh_cast_wait(a, &to);
}

TEST(a_durable_handler_waits_for_room)
{
    sink_begin(1, MAILBOX);
    sink.module.durable = true;
    a = sink_node("a@h", NULL);
    sink_fill(a, "a1", HOLD_MS, MAILBOX);
    start_senders("a1", 1, 4 * MAILBOX);
    mesh_test_advance(HOLD_MS / 2);
    assert_int_equal(count_sent(), 0);
    expect_all_to_arrive();
}

TEST(a_sender_that_cannot_wait_fails_even_if_there_is_room)
{
    const mesh_request to = sink_at("a2");
    int rc = MESH_OK;
    sink_begin(1, MAILBOX);
    sink.module.durable = true;
    a = sink_node("a@h", NULL);
    const struct sender *s = sender_add(a, "a1", 1);
    OK(mesh_call_asyncf(a, &to, cast_in_callback, &rc, "{:run, 0}"));
    mesh_test_advance(SINK_SETTLE_MS);
    assert_int_equal(s->rc, MESH_OK); /* A durable handler can wait. */
    assert_int_equal(rc, MESH_ECONTEXT);
    assert_int_equal(sink.count, 1);
    assert_int_equal(mesh_cast_wait(a, NULL), MESH_EINVAL);
    assert_int_equal(mesh_cast_wait(NULL, &to), MESH_EINVAL);
}

TEST(waits_are_bounded_and_leave_nothing_behind)
{
    enum { SUSPENDED = 4 };
    struct process_info info;
    sink_begin(1, MAILBOX);
    sink.options.max_suspended = SUSPENDED;
    sink.options.max_threads = 1;
    a = sink_node("a@h", NULL);
    sink_cast(a, "a1", ":listen");
    sink_fill(a, "a1", 3000, MAILBOX);
    /* More than SUSPENDED senders are needed, because each thread adds to the limit. */
    for (int i = 0; i < 2 * SUSPENDED; i++) {
        sender_add(a, "a1", 1)->to.timeout_ms = 50;
        sender_start(&sink.senders[i], HANDLER);
    }
    assert_int_equal(sink.senders[2 * SUSPENDED - 1].rc, MESH_ESUSPENDED);
    for (int i = 0; i < SUSPENDED; i++) {
        struct sender *s = sender_add(a, "a1", 1);
        s->to.timeout_ms = 50;
        sender_start(s, THREAD);
        assert_int_equal(s->rc, MESH_ETIMEOUT);
    }
    assert_true(route_inspect(&a->runtime, sink.pid.number, &info, NULL));
    assert_int_equal(info.messages, MAILBOX);
    sender_start(sender_add(a, "a1", 100), THREAD);
    mesh_test_advance(SINK_SETTLE_MS);
    assert_int_equal(count_sent(), 100);
    sink_expect_senders();
}

/* ---- Endings ---- */

TEST(waiting_casts_go_to_the_next_activation)
{
    for (uint32_t place = 0; place < 2 * MAILBOX; place++) {
        const bool crashes = place >= MAILBOX;
        sink_begin(place, MAILBOX);
        a = sink_node("a@h", NULL);
        sink_fill(a, "a1", HOLD_MS, place % MAILBOX);
        sink_cast(a, "a1", crashes ? ":crash" : ":stop");
        for (uint32_t i = place % MAILBOX + 1; i < MAILBOX; i++)
            sink_cast(a, "a1", "nil");
        start_senders("a1", 12, 1);
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(count_sent(), 12);
        assert_int_equal(sink.count + sink_discarded_casts(a), MAILBOX - 1 + 12);
        if (!crashes)
            sink_expect_senders();
    }
}

enum change { PASSIVATE, RELOAD, DRAIN, UNREGISTER, CHANGES };

TEST(senders_outlast_a_change_of_the_receiver)
{
    for (uint32_t i = 0; i < CHANGES * SEEDS; i++) {
        const enum change change = (enum change)(i % CHANGES);
        sink_begin(i, MAILBOX);
        a = sink_node("a@h", "c");
        b = sink_node("b@h", NULL);
        sink_fill(a, "c1", HOLD_MS, MAILBOX);
        start_senders("c1", 4, 2);
        if (change == PASSIVATE) {
            OK(mesh_passivate(a, "c", 0, NULL));
        } else if (change == RELOAD) {
            sink_reload(a);
        } else {
            sink_serve(b, "c");
            OK(change == DRAIN ? mesh_drain(a, 10000) : mesh_unregister_capabilities(a, &(const char *){"c"}, 1));
        }
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(MAILBOX);
        sink_expect_senders();
        assert_in_range(count_sent(), change == DRAIN ? 4 : 8, 8);
    }
}

static int unregister(mesh_node *node, void *arg)
{
    (void)arg;
    return mesh_unregister_capabilities(node, &(const char *){"c"}, 1);
}

/* The cast follows the process to its new node, so it needs no room in the old mailbox. */
TEST(a_full_mailbox_that_is_closed_for_a_move_delays_no_sender)
{
    sink_begin(1, MAILBOX);
    a = sink_node("a@h", "c");
    b = sink_node("b@h", NULL);
    sink_fill(a, "c1", 2500, MAILBOX);
    sink_serve(b, "c");
    OK(mesh_spawn(a, unregister, NULL, NULL));
    mesh_test_advance(1500);
    const uint64_t began_ms = mesh_test_now_ms();
    sender_start(sender_add(a, "c1", 1), THREAD);
    assert_int_equal(sink.senders[0].end_ms, began_ms);
    expect_all_to_arrive();
}

TEST(a_stop_of_the_node_ends_every_wait)
{
    for (uint32_t i = 0; i < SEEDS; i++) {
        sink_begin(i, MAILBOX);
        a = sink_node("a@h", NULL);
        sink_fill(a, "a1", i % 2 == 0 ? HOLD_MS : 600000, MAILBOX);
        for (uint32_t k = 0; k < 4; k++) {
            sender_add(a, "a1", 20)->to.timeout_ms = MESH_NEVER;
            sender_start(&sink.senders[k], k % 2 == 0 ? HANDLER : TASK);
        }
        (void)mesh_node_stop(a);
        /* A call could fail with MESH_ENOCAPABILITY here too. */
        for (uint32_t k = 0; k < 4; k++)
            if (sink.senders[k].rc != MESH_OK && sink.senders[k].rc != MESH_ENOCAPABILITY)
                assert_int_equal(sink.senders[k].rc, MESH_ESTOPPING);
        sink_expect_senders();
    }
}

/* ---- Other nodes ---- */

static void begin_slow_link(uint64_t seed)
{
    sink_begin(seed, 0);
    throttle_links(UINT64_C(8) * LINK_BYTES, LINK_BYTES);
    a = sink_node("a@h", NULL);
    b = sink_node("b@h", NULL);
    assert_string_equal(mesh_test_call(a, "b", "Sink", "b1", ":listen"), ":ok");
}

static void start_bulk_sender(enum sender_kind kind, uint32_t timeout_ms)
{
    struct sender *s = sender_add(a, "b1", 40);
    s->bytes = BODY_BYTES;
    s->to.timeout_ms = timeout_ms;
    sender_start(s, kind);
}

/* The whole transfer takes six seconds, and no single cast may wait as long as two seconds. */
TEST(senders_take_turns_at_a_full_link)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_slow_link(seed);
        for (int i = 0; i < 7; i++)
            start_bulk_sender(i % 2 == 0 ? HANDLER : TASK, 2000);
        start_bulk_sender(THREAD, 2000);
        expect_all_to_arrive();
        assert_int_equal(stats_of(a).busy, 0);
    }
}

/* Whether the first sender in the queue times out or one in the middle, the others must still be woken. */
TEST(the_queue_for_a_link_survives_timeouts)
{
    begin_slow_link(1);
    mesh_test_cut_one_way(a, b);
    for (uint32_t i = 0; i < 6; i++)
        start_bulk_sender(i < 3 ? HANDLER : TASK, i % 2 == 0 ? 100 : MESH_NEVER);
    mesh_test_advance(2000);
    mesh_test_heal();
    mesh_test_advance(SINK_SETTLE_MS);
    for (uint32_t i = 0; i < 6; i++)
        assert_int_equal(sink.senders[i].rc, i % 2 == 0 ? MESH_ETIMEOUT : MESH_OK);
    sink_expect_senders();
}

TEST(senders_leave_the_queue_when_either_node_ends)
{
    for (int own = 0; own < 2; own++) {
        begin_slow_link(1);
        for (uint32_t i = 0; i < 6; i++)
            start_bulk_sender(i < 3 ? HANDLER : TASK, MESH_NEVER);
        if (own)
            (void)mesh_node_stop(a);
        else
            mesh_test_crash(b);
        mesh_test_advance(UINT64_C(5) * SINK_SETTLE_MS);
        for (uint32_t i = 0; i < 6; i++)
            assert_int_not_equal(sink.senders[i].rc, SINK_RUNNING);
    }
}

int main(void)
{
    return cases_run(NULL, sink_end);
}
