/* Tests that a process which is offered more than it can handle keeps answering in time, and that a burst which it can
 * handle gets no refusal. */
#include "support/check.h"

#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "simulated/property/slow_store.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/limits.h"
#include "support/store/fake.h"

enum { TIMEOUT_MS = 1000, WORK_MS = 100, LOAD_MS = 50, RUN_MS = 60000, PATIENCE_MS = 60000 };

#define MS UINT64_C(1000000)

enum caller { ASYNC, TASK, KEYED, PUSH };

static struct scene {
    mesh_node *node, *caller;
    mesh_request to; /* The target of the calls. If it has no id, each call goes to a new process. */
    enum caller kind;
    const char *work; /* how the handler spends its time: "compute", "block", "wait" or "ask" */
    bool varies, loads_overlap;
    uint32_t store_ms, stall_ms; /* the duration of a store operation, and an extra delay for the next load */
    mesh_endpoint *gateway;
    mesh_join *join;
    uint64_t store_free_ms, random, sent, ran, answered, refused, late, casts;
} s;

static struct fake database;
static struct store *front;

static uint32_t draw_below(uint32_t n)
{
    s.random = s.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(s.random >> 33) % n;
}

/* ---- The module and its store ---- */

static void block_for(void *ms)
{
    const struct simulation *here = simulation_here();
    for (const uint64_t until_ns = here->now_ns + *(const uint32_t *)ms * MS; here->now_ns < until_ns;)
        wait_ns(until_ns - here->now_ns);
}

static bool reach_database(struct fake *f)
{
    (void)f;
    block_for(&s.store_ms);
    return true;
}

static int ask_ledger(mesh_node *node)
{
    const mesh_request to = {.capability = "shop", .module = "Durable", .id = mesh_str("ledger")};
    mesh_result result;
    return mesh_callf(node, &to, &result, ":note");
}

/* A message is the number of milliseconds that its handler takes. */
static int clerk_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request ledger = {.capability = "shop", .module = "Durable", .id = mesh_str("clerk")};
    uint32_t ms;
    ++*(uint64_t *)state;
    for (int i = 0; i < 100 && mesh_match(message, ":post") == MESH_OK; i++)
        assert_int_equal(mesh_postf(self, &ledger, "~u", (uint32_t)WORK_MS), MESH_OK);
    if (mesh_match(message, "~u", &ms) != MESH_OK && mesh_match(message, "{:event, _, _, ~u}", &ms) != MESH_OK)
        return mesh_replyf(from, "{:ok, 1}");
    s.ran++;
    if (strcmp(s.work, "compute") == 0)
        simulation_here()->now_ns += ms * MS;
    else if (strcmp(s.work, "block") == 0)
        assert_int_equal(mesh_blocking(mesh_process_node(self), block_for, &ms), MESH_OK);
    else if (strcmp(s.work, "ask") == 0)
        (void)ask_ledger(mesh_process_node(self));
    else
        slow_store_wait(ms);
    return mesh_replyf(from, "{:ok, 1}");
}

static int clerk_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t ms;
    (void)self, (void)state;
    assert_int_equal(mesh_match(message, "~u", &ms), MESH_OK);
    slow_store_wait(ms);
    s.casts++;
    return MESH_OK;
}

static mesh_node *start_node(const char *name, const mesh_store *store)
{
    return new_node((mesh_node_options){.name = name, .store = store, .max_threads = 8, .log_level = MESH_LOG_ERROR});
}

/* Starts a node with the modules Memory and Durable. The calls go to `module`. */
static void begin(const char *module, const char *work, uint32_t store_ms)
{
    static mesh_store store;
    const mesh_module memory = {.size = sizeof memory,
                                .name = "Memory",
                                .state_size = sizeof(uint64_t),
                                .handle_call = clerk_call,
                                .handle_cast = clerk_cast};
    mesh_module durable = memory;
    durable.name = "Durable";
    durable.durable = true;
    durable.snapshot = snapshot_uint64;
    durable.restore = restore_uint64;
    mesh_test_begin(1);
    fibers_model_threads();
    fake_init(&database);
    front = fake_open(&database, true);
    store = store_adapter_of(front);
    s = (struct scene){.to = {.capability = "shop", .module = module, .id = mesh_str("clerk")}, .work = work};
    s.to.timeout_ms = TIMEOUT_MS;
    s.node = s.caller = start_node("shop@test", &store);
    mesh_test_join(s.node);
    assert_int_equal(mesh_register_module(s.node, &memory), MESH_OK);
    assert_int_equal(mesh_register_module(s.node, &durable), MESH_OK);
    assert_int_equal(mesh_register_capability(s.node, "shop", NULL), MESH_OK);
    assert_string_equal(mesh_test_call(s.node, "shop", module, "clerk", ":hello"), "{:ok, 1}");
    s.store_ms = store_ms;
    database.reach = reach_database;
}

static int end(void **state)
{
    (void)state;
    mesh_test_advance(PATIENCE_MS);
    database.reach = NULL;
    mesh_endpoint_close(s.gateway);
    mesh_test_end();
    store_close(front, PATIENCE_MS);
    fake_fini(&database);
    return 0;
}

FIXTURE(NULL, end)

/* ---- Callers ---- */

static void count_outcome(void *context, int error, const mesh_result *result)
{
    (void)context;
    s.answered += error == MESH_OK;
    s.late += error == MESH_ETIMEOUT;
    s.refused += error == MESH_EBUSY && mesh_match(result->value, ":overload") == MESH_OK;
}

static int call_in_task(mesh_node *node, void *arg)
{
    mesh_result result;
    (void)arg;
    count_outcome(NULL, mesh_callf(node, &s.to, &result, "~u", (uint32_t)WORK_MS), &result);
    return MESH_OK;
}

static void send_call(uint32_t ms)
{
    char serial[24];
    mesh_buf payload;
    mesh_request to = s.to;
    snprintf(serial, sizeof serial, "%u", (unsigned)s.sent++);
    mesh_buf_init(&payload);
    assert_int_equal(mesh_build(&payload, "~u", ms), MESH_OK);
    to.payload = mesh_buf_term(&payload);
    to.id = to.id.len > 0 ? to.id : mesh_str(serial);
    const int rc = s.kind == TASK    ? mesh_spawn(s.caller, call_in_task, NULL, NULL)
                   : s.kind == KEYED ? mesh_call_once_async(s.caller, &to, mesh_str(serial), count_outcome, NULL)
                   : s.kind == PUSH
                       ? mesh_endpoint_push(s.join, mesh_str("work"), to.payload, to.timeout_ms, count_outcome, NULL)
                       : mesh_call_async(s.caller, &to, count_outcome, NULL);
    assert_int_equal(rc, MESH_OK);
    mesh_buf_fini(&payload);
}

/* Sends calls at random times, regardless of their outcomes. If s.varies is set, one call in four takes 13 times as
 * long as the others. */
static void offer(uint32_t each_second, uint32_t work_ms, uint32_t for_ms)
{
    const uint64_t end_ms = mesh_test_now_ms() + for_ms;
    for (uint64_t due_us = mesh_test_now_ms() * 1000; due_us < end_ms * 1000;) {
        while (mesh_test_now_ms() < due_us / 1000)
            if (!mesh_test_step())
                mesh_test_advance(due_us / 1000 - mesh_test_now_ms());
        send_call(!s.varies ? work_ms : work_ms / 4 * (draw_below(4) == 0 ? 13 : 1));
        due_us += draw_below(2000000 / each_second);
    }
}

/* Offers `times` as many calls as the capacity, which is in calls per second. Checks that the answered calls amount to
 * at least 80 % of the capacity. */
static void expect_goodput(uint32_t capacity, uint32_t times, uint32_t work_ms, uint32_t for_ms)
{
    offer(capacity * times, work_ms, for_ms);
    const uint64_t possible = capacity * for_ms / 1000, answered = s.answered;
    mesh_test_advance(PATIENCE_MS);
    print_message("%s, %u times: %.2f of the capacity\n", s.work, times, (double)answered / (double)possible);
    assert_in_range(answered, possible * 8 / 10, s.sent);
    assert_int_equal(s.answered + s.refused + s.late, s.sent);
    assert_in_range(times_reached(s.node, "overload"), s.refused, s.sent - s.ran);
}

/* ---- Overload ---- */

TEST_WITH(every_kind_of_slow_handler_keeps_answering, NULL, NULL)
{
    const char *const works[] = {"compute", "block", "wait", "ask"};
    for (size_t i = 0; i < sizeof works / sizeof *works; i++) {
        begin("Memory", works[i], WORK_MS);
        expect_goodput(1000 / WORK_MS, 2, WORK_MS, RUN_MS);
        end(state);
    }
}

TEST(ten_times_the_capacity_is_no_worse)
{
    begin("Memory", "wait", 0);
    expect_goodput(1000 / WORK_MS, 10, WORK_MS, RUN_MS);
}

TEST(handler_times_may_vary)
{
    begin("Memory", "wait", 0);
    s.varies = true;
    expect_goodput(1000 / WORK_MS, 2, WORK_MS, RUN_MS);
}

TEST(a_handler_may_take_half_of_the_timeout)
{
    begin("Memory", "wait", 0);
    expect_goodput(2, 2, TIMEOUT_MS / 2, RUN_MS);
}

TEST_WITH(the_margin_covers_a_distant_commit, NULL, NULL)
{
    for (enum caller kind = ASYNC; kind <= KEYED; kind++) {
        begin("Durable", "wait", 150);
        s.kind = kind;
        expect_goodput(1000 / WORK_MS, 2, WORK_MS, RUN_MS);
        end(state);
    }
}

TEST(the_margin_covers_the_way_to_a_peer)
{
    begin("Memory", "wait", 0);
    s.caller = start_node("front@test", NULL);
    mesh_test_join(s.caller);
    mesh_test_advance(2000);
    mesh_test_delay(s.caller, s.node, 100);
    mesh_test_delay(s.node, s.caller, 100);
    expect_goodput(1000 / WORK_MS, 2, WORK_MS, RUN_MS);
}

static void on_joined(void *context, void *client, void **room, mesh_term reply)
{
    (void)context, (void)client, (void)reply;
    *room = &s;
}

TEST(a_room_keeps_answering_pushes)
{
    const mesh_endpoint_options options = {
        sizeof options, NULL, on_joined, ignore_event, ignore_event, ignore_ended_join, ignore_emptied_room};
    begin("Memory", "wait", 0);
    assert_int_equal(mesh_endpoint_open(s.node, &options, &s.gateway), MESH_OK);
    assert_int_equal(mesh_endpoint_join(s.gateway, &s.to, &(mesh_identity){0}, NULL, &s.join), MESH_OK);
    mesh_test_advance(1);
    s.kind = PUSH;
    expect_goodput(1000 / WORK_MS, 2, WORK_MS, RUN_MS);
}

/* A store that reads one state at a time, unless loads overlap. */
static int load_in_turn(void *context, const mesh_store_key *key, mesh_buf *out)
{
    const uint64_t now_ms = mesh_test_now_ms();
    (void)context, (void)key, (void)out;
    s.store_free_ms = (s.store_free_ms > now_ms && !s.loads_overlap ? s.store_free_ms : now_ms) + LOAD_MS;
    const uint32_t wait_ms = (uint32_t)(s.store_free_ms - now_ms) + s.stall_ms;
    s.stall_ms = 0;
    slow_store_wait(wait_ms);
    return MESH_ENOPROCESS;
}

static int save_nothing(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context, (void)key, (void)epoch, (void)snapshot;
    return MESH_OK;
}

static int forget_nothing(void *context, const mesh_store_key *key, uint64_t epoch)
{
    (void)context, (void)key, (void)epoch;
    return MESH_OK;
}

static void begin_cold(void)
{
    static const mesh_store store = {
        .size = sizeof store, .save = save_nothing, .load = load_in_turn, .forget = forget_nothing};
    const mesh_module module = {.size = sizeof module,
                                .name = "Stored",
                                .state_size = sizeof(uint64_t),
                                .handle_call = clerk_call,
                                .snapshot = snapshot_uint64,
                                .restore = restore_uint64};
    begin("Memory", "wait", 0);
    s.node = s.caller = start_node("cold@test", &store);
    serve_module(s.node, &module, "shop");
    s.to.module = module.name;
    s.to.id.len = 0;
}

TEST_WITH(a_flood_of_cold_ids_keeps_answering, NULL, NULL)
{
    for (uint32_t times = 2; times <= 10; times += 8) {
        begin_cold();
        expect_goodput(1000 / LOAD_MS, times, 100, RUN_MS);
        end(state);
    }
}

/* ---- Loads that must cause no refusal ---- */

static void expect_burst_answered(int count, uint32_t work_ms)
{
    const uint64_t answered = s.answered, refusals = times_reached(s.node, "overload");
    for (int i = 0; i < count; i++)
        send_call(work_ms);
    mesh_test_advance(TIMEOUT_MS);
    assert_in_range(s.answered, answered + (uint64_t)count, s.sent);
    assert_int_equal(times_reached(s.node, "overload"), refusals);
}

TEST(a_burst_that_just_fits_is_answered_before_and_after_an_overload)
{
    begin("Memory", "wait", 0);
    expect_burst_answered(37, 27);
    offer(2000 / WORK_MS, WORK_MS, 10000);
    mesh_test_advance(TIMEOUT_MS);
    assert_true(times_reached(s.node, "overload") > 0);
    expect_burst_answered(37, 27);
    record_recovery("overload");
}

TEST(a_burst_of_cold_ids_that_just_fits_is_answered)
{
    begin_cold();
    expect_burst_answered(TIMEOUT_MS / LOAD_MS - 1, 0);
}

/* A call with a short timeout expires just before the slow one begins. */
TEST(quick_calls_behind_a_slow_one_are_answered)
{
    begin("Memory", "wait", 0);
    send_call(20);
    s.to.timeout_ms = 10;
    send_call(1);
    s.to.timeout_ms = TIMEOUT_MS;
    send_call(950);
    offer(200, 1, 3000);
    mesh_test_advance(TIMEOUT_MS);
    assert_int_equal(s.late, 1);
    assert_int_equal(s.answered, s.sent - 1);
}

static void send_impatient_call(uint32_t timeout_ms)
{
    s.to.timeout_ms = timeout_ms;
    send_call(1);
    s.to.timeout_ms = TIMEOUT_MS;
}

/* The last calls of the burst can only just be answered in time, and later calls are queued behind them. */
TEST(an_impatient_caller_costs_patient_ones_nothing)
{
    enum { BURST = 37, ROUNDS = 30, ROUND_MS = 40 };
    begin("Memory", "wait", 0);
    for (int i = 0; i < BURST; i++) {
        send_call(27);
        send_impatient_call(20 + 10 * (uint32_t)i);
    }
    for (int i = 0; i < ROUNDS; i++) {
        mesh_test_advance(ROUND_MS);
        send_call(1);
    }
    mesh_test_advance(TIMEOUT_MS);
    assert_int_equal(s.refused, 0);
    assert_int_equal(s.answered, BURST + ROUNDS);
}

TEST(one_stalled_load_costs_a_burst_of_cold_ids_nothing)
{
    begin_cold();
    s.loads_overlap = true;
    s.stall_ms = TIMEOUT_MS;
    offer(100, 1, TIMEOUT_MS + 300);
    expect_burst_answered(300, 1);
    assert_int_equal(s.late, 1);
}

/* While a store keeps up, it loads states as fast as the calls arrive, so that rate says nothing about its capacity. */
TEST(an_impatient_caller_costs_a_burst_of_cold_ids_nothing)
{
    begin_cold();
    s.loads_overlap = true;
    for (int i = 0; i < 20; i++) {
        send_impatient_call(LOAD_MS - 10);
        mesh_test_advance(10);
    }
    const uint64_t answered = s.answered;
    for (int i = 0; i < 300; i++)
        send_call(1);
    mesh_test_advance(TIMEOUT_MS);
    assert_int_equal(s.answered, answered + 300);
}

/* Each quick call has 40 ms left when its turn comes, and a slow call behind it. Only the first expires. */
TEST(quick_calls_are_not_judged_by_the_handlers_of_patient_ones)
{
    begin("Memory", "wait", 0);
    send_call(400);
    send_impatient_call(300);
    send_call(WORK_MS);
    mesh_test_advance(400 + WORK_MS / 2);
    for (int i = 0; i < 20; i++) {
        send_impatient_call(WORK_MS / 2 + 40);
        send_call(WORK_MS - 1);
        mesh_test_advance(WORK_MS);
    }
    mesh_test_advance(TIMEOUT_MS);
    assert_int_equal(s.late, 1);
    assert_int_equal(s.answered, s.sent - 1);
}

TEST(patient_callers_are_shed_beside_an_impatient_one)
{
    begin("Memory", "wait", 0);
    for (int i = 0; i < RUN_MS / 200; i++) {
        send_impatient_call(50);
        offer(2000 / WORK_MS, WORK_MS, 200);
    }
    assert_in_range(s.answered, RUN_MS / WORK_MS * 8 / 10, s.sent);
}

/* The calls from the first two seconds of the stall expire. Hardly any of the others may be refused. */
TEST(a_process_catches_up_after_a_stall)
{
    begin("Memory", "wait", 0);
    send_call(3000);
    offer(100, 2, 6000);
    mesh_test_advance(TIMEOUT_MS);
    assert_in_range(s.late, 150, 250);
    assert_in_range(s.refused, 0, 2);
}

TEST(casts_and_posts_are_handled_in_an_overload)
{
    begin("Durable", "wait", 5);
    offer(2000 / WORK_MS, WORK_MS, 5000);
    const mesh_request sender = {.capability = "shop", .module = "Durable", .id = mesh_str("sender")};
    mesh_result result;
    assert_int_equal(mesh_callf(s.node, &sender, &result, ":post"), MESH_OK);
    mesh_result_release(&result);
    for (int i = 0; i < 50; i++) {
        assert_int_equal(mesh_castf(s.node, &s.to, "~u", (uint32_t)WORK_MS), MESH_OK);
        offer(2000 / WORK_MS, WORK_MS, 500);
    }
    mesh_test_advance(PATIENCE_MS);
    assert_int_equal(s.casts, 150);
    assert_true(s.refused > 0);
    assert_int_equal(times_reached(s.node, "overload"), s.refused);
}

/* ---- A handler that retries at once ---- */

static int narrow_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    (void)state;
    (void)message;
    return mesh_blocking(s.node, do_nothing, NULL);
}

static int narrow_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)state;
    const mesh_request to = {.capability = "shop", .module = "Narrow", .id = mesh_str("callee")};
    mesh_result result;
    int rc = MESH_EBUSY;
    if (mesh_match(message, ":retry") != MESH_OK)
        return mesh_replyf(from, ":ok");
    for (int i = 0; i < 1000 && rc == MESH_EBUSY; i++) {
        if (i < 100) /* Refill the mailbox while the callee is suspended. */
            (void)mesh_cast(s.node, &to);
        rc = mesh_call(s.node, &to, &result);
    }
    return mesh_replyf(from, "~i", rc);
}

TEST_WITH(a_retrying_handler_lets_a_full_mailbox_drain, NULL, NULL)
{
    const mesh_module narrow = {.size = sizeof narrow,
                                .name = "Narrow",
                                .max_mailbox = 1,
                                .handle_call = narrow_call,
                                .handle_cast = narrow_cast};
    mesh_test_begin(0);
    assert_int_equal(mesh_node_start(NULL, &s.node), MESH_OK);
    serve_module(s.node, &narrow, "shop");
    assert_string_equal(mesh_test_call(s.node, "shop", "Narrow", "caller", ":retry"), "0");
    assert_int_equal(mesh_node_stop(s.node), MESH_OK);
    mesh_test_end();
}
