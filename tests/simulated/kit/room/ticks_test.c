/* Tests what a backlog does to the timers that a typed actor has set for itself. Each case runs with and without a
 * store. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "actor/runtime/message/timers.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "node/core/node.h"
#include "simulated/kit/room/work.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { MAILBOX = 200, TICK_MS = 50, MARKS_MAX = 8, STALL_MS = 100 };

struct room {
    int changes;
};
MESH_FIELDS(room, changes);
MESH_METHODS(room, "Room", (void, open, (mesh_process *, bool)), (void, tick, (mesh_process *, bool)),
             (void, input, (int)), (void, stall, (int)), (void, set, (mesh_process *, int, int)), (void, mark, (int)),
             (void, spin, (mesh_process *)), (void, split, (mesh_process *, int)),
             (void, set_failure, (mesh_process *)), (void, fail, (void)), (void, set_pair, (mesh_process *)),
             (void, withdraw, (mesh_process *)), (void, frame, (mesh_process *)), (void, slice, (mesh_process *)),
             (void, set_and_refuse, (mesh_process *)));

static const mesh_request hall = {.capability = "c", .module = "Room", .id = {"hall", 4}};
static mesh_node *node;

static struct seen {
    int tick_work_ms, input_work_ms;
    int ticks, inputs, sent, spins, splits, timer_error;
    bool restore_opens;
    uint64_t frame_ms; /* when the next frame is due */
    mesh_timer timer;
    struct {
        int label, inputs;
    } marks[MARKS_MAX];
    int mark_count;
} seen;

/* ---- The module ---- */

static mesh_pid pid_of(mesh_process *self)
{
    mesh_pid me;
    mesh_self(self, &me);
    return me;
}

int room_open(struct room *r, mesh_process *self, bool repeats)
{
    const mesh_pid me = pid_of(self);
    (void)r;
    return repeats ? mesh_send_everyf(node, TICK_MS, &me, &seen.timer, mesh_message(room_tick, true))
                   : mesh_send_afterf(node, TICK_MS, &me, NULL, mesh_message(room_tick, false));
}

int room_tick(struct room *r, mesh_process *self, bool repeats)
{
    const int rc = repeats ? MESH_OK : room_open(r, self, false);
    r->changes++;
    seen.ticks++;
    work(seen.tick_work_ms);
    return rc;
}

/* Keeps a fixed time step, and catches up when it is late. */
int room_frame(struct room *r, mesh_process *self)
{
    const mesh_pid me = pid_of(self);
    const uint64_t now_ms = mesh_test_now_ms();
    r->changes++;
    seen.ticks++;
    seen.frame_ms += TICK_MS;
    return mesh_send_afterf(node, seen.frame_ms > now_ms ? seen.frame_ms - now_ms : 0, &me, NULL,
                            mesh_message(room_frame));
}

/* Does a part of a long job. */
int room_slice(struct room *r, mesh_process *self)
{
    const mesh_pid me = pid_of(self);
    (void)r;
    work(seen.tick_work_ms);
    return seen.tick_work_ms > 0 ? mesh_send_afterf(node, seen.ticks++ == 0, &me, NULL, mesh_message(room_slice))
                                 : MESH_OK;
}

int room_input(struct room *r, int number)
{
    r->changes++;
    assert_int_equal(number, seen.inputs++);
    work(seen.input_work_ms);
    return MESH_OK;
}

/* Suspends the handler, so that timers fire meanwhile. */
int room_stall(struct room *r, int ms)
{
    const mesh_request silent = {.capability = "c", .module = "Silent", .id = {"s", 1}, .timeout_ms = (uint32_t)ms};
    mesh_result result;
    (void)r;
    assert_int_equal(mesh_call(node, &silent, &result), MESH_ETIMEOUT);
    mesh_result_release(&result);
    return MESH_OK;
}

int room_set(struct room *r, mesh_process *self, int delay_ms, int label)
{
    const mesh_pid me = pid_of(self);
    (void)r;
    return mesh_send_afterf(node, (uint64_t)delay_ms, &me, NULL, mesh_message(room_mark, label));
}

int room_mark(struct room *r, int label)
{
    (void)r;
    assert_in_range(seen.mark_count, 0, MARKS_MAX - 1);
    seen.marks[seen.mark_count].label = label;
    seen.marks[seen.mark_count++].inputs = seen.inputs;
    return MESH_OK;
}

/* Yields until all inputs are handled. */
int room_spin(struct room *r, mesh_process *self)
{
    const mesh_pid me = pid_of(self);
    (void)r;
    seen.spins++;
    return seen.inputs < seen.sent ? mesh_send_afterf(node, 0, &me, NULL, mesh_message(room_spin)) : MESH_OK;
}

/* Sets timers until one is refused. After every `round` timers, it waits until they have fired. */
int room_split(struct room *r, mesh_process *self, int round)
{
    const mesh_pid me = pid_of(self);
    for (; seen.timer_error == MESH_OK && seen.splits < 100 * round; seen.splits++) {
        if (seen.splits % round == 0)
            OK(room_stall(r, 2));
        seen.timer_error = mesh_send_afterf(node, 1, &me, NULL, mesh_message(room_tick, true));
    }
    return MESH_OK;
}

int room_set_and_refuse(struct room *r, mesh_process *self)
{
    OK(room_set(r, self, 10, -1));
    OK(room_stall(r, STALL_MS));
    return mesh_roll_backf(self, 409, ":no");
}

int room_set_failure(struct room *r, mesh_process *self)
{
    const mesh_pid me = pid_of(self);
    (void)r;
    return mesh_send_afterf(node, 1, &me, NULL, mesh_message(room_fail));
}

int room_fail(struct room *r)
{
    (void)r;
    seen.restore_opens = true;
    return MESH_EINVAL;
}

int room_set_pair(struct room *r, mesh_process *self)
{
    const mesh_pid me = pid_of(self);
    (void)r;
    OK(mesh_send_afterf(node, 1, &me, NULL, mesh_message(room_withdraw)));
    return mesh_send_afterf(node, 2, &me, &seen.timer, mesh_message(room_mark, -1));
}

/* Withdraws a timer that has already fired, as the loading of a saved state would. */
int room_withdraw(struct room *r, mesh_process *self)
{
    assert_true(timers_drop_fired(&node->runtime, self->actor, seen.timer));
    return room_open(r, self, false);
}

static int room_restore(mesh_process *self, struct room *r, mesh_term snapshot)
{
    (void)snapshot;
    return seen.restore_opens ? room_open(r, self, false) : MESH_OK;
}

MESH_ACTOR(room, .restore = room_restore, .max_mailbox = MAILBOX);

static int keep_silent(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    return MESH_OK;
}

/* ---- The driver ---- */

static int begin(void **is_durable)
{
    static const mesh_module silent = {.size = sizeof silent, .name = "Silent", .handle_call = keep_silent};
    seen = (struct seen){0};
    mesh_test_begin(0);
    node = new_node(
        (mesh_node_options){.log_level = MESH_LOG_ERROR, .store = *is_durable != NULL ? mesh_test_store() : NULL});
    OK(mesh_register_module(node, &silent));
    serve_module(node, &room_module, "c");
    return 0;
}

#define BOTH RUN("", begin, end_test_kit, NULL), RUN(" (durable)", begin, end_test_kit, &seen)

/* Casts `count` more inputs, or fewer if the mailbox becomes full. */
static void send_inputs(int count)
{
    for (; count > 0 && mesh_castf(node, &hall, mesh_message(room_input, seen.sent)) == MESH_OK; count--)
        seen.sent++;
}

static void stall(int ms)
{
    OK(mesh_castf(node, &hall, mesh_message(room_stall, ms)));
    mesh_test_settle();
}

static void set(int delay_ms, int label)
{
    OK(mesh_castf(node, &hall, mesh_message(room_set, delay_ms, label)));
}

/* For `ms` milliseconds, keeps `backlog` inputs in the mailbox, or as many as fit. It takes single steps, because
 * mesh_test_advance would empty the mailbox. */
static void flood(int backlog, uint64_t ms)
{
    for (const uint64_t end_ms = mesh_test_now_ms() + ms; mesh_test_now_ms() < end_ms;) {
        send_inputs(backlog - (seen.sent - seen.inputs));
        if (!mesh_test_step())
            work(1);
    }
}

static void expect_mark(int index, int label, int inputs)
{
    assert_in_range(index, 0, seen.mark_count - 1);
    assert_int_equal(seen.marks[index].label, label);
    assert_int_equal(seen.marks[index].inputs, inputs);
}

static void expect_all_inputs(void)
{
    seen.tick_work_ms = seen.input_work_ms = 0;
    mesh_test_advance(1000);
    assert_int_equal(seen.inputs, seen.sent);
    assert_int_equal(stats_of(node).dropped, 0);
}

/* ---- Ticks ---- */

static void expect_ticks_in_flood(bool repeats, int backlog, int input_work_ms)
{
    seen.input_work_ms = input_work_ms;
    OK(mesh_invoke(node, &hall, NULL, room_open, repeats));
    flood(backlog, 4000);
    assert_in_range(seen.ticks, 76, 80);
    assert_true(seen.inputs >= 3900 / input_work_ms);
    expect_all_inputs();
}

TEST_RUNS(a_repeating_timer_keeps_its_rate_at_a_full_mailbox, BOTH)
{
    expect_ticks_in_flood(true, 2 * MAILBOX, 1);
}

TEST_RUNS(a_chain_of_timers_keeps_its_rate_at_a_full_mailbox, BOTH)
{
    expect_ticks_in_flood(false, 2 * MAILBOX, 3);
}

TEST_RUNS(a_repeating_timer_keeps_its_rate_behind_a_few_slow_messages, BOTH)
{
    expect_ticks_in_flood(true, 20, 10);
}

TEST_RUNS(a_loop_with_a_fixed_time_step_catches_up_in_a_flood, BOTH)
{
    seen.input_work_ms = 1;
    seen.frame_ms = mesh_test_now_ms();
    OK(mesh_invoke(node, &hall, NULL, room_frame));
    stall(5 * TICK_MS);
    flood(2 * MAILBOX, 4000);
    assert_in_range(seen.ticks, 80, 81);
    expect_all_inputs();
}

TEST_RUNS(a_chain_without_delays_holds_back_no_tick, BOTH)
{
    stall(1);
    OK(mesh_castf(node, &hall, mesh_message(room_spin)));
    OK(mesh_castf(node, &hall, mesh_message(room_open, false)));
    seen.input_work_ms = 3;
    flood(2 * MAILBOX, 4000);
    assert_in_range(seen.ticks, 76, 80);
    assert_in_range(seen.spins, 1, seen.ticks + 2);
    expect_all_inputs();
}

/* The inputs must get about a fifth of the time. */
static void expect_inputs_between_slow_ticks(bool repeats, int tick_work_ms)
{
    seen.input_work_ms = 1;
    seen.tick_work_ms = tick_work_ms;
    OK(mesh_invoke(node, &hall, NULL, room_open, repeats));
    flood(2 * MAILBOX, 4000);
    assert_in_range(seen.inputs, 750, 1100);
    assert_true(seen.ticks * tick_work_ms >= 2900);
    expect_all_inputs();
}

TEST_RUNS(a_tick_that_nearly_takes_its_interval_leaves_time_for_the_mailbox, BOTH)
{
    expect_inputs_between_slow_ticks(true, TICK_MS - 1);
}

TEST_RUNS(a_chain_that_is_always_due_leaves_time_for_the_mailbox, BOTH)
{
    expect_inputs_between_slow_ticks(false, 2 * TICK_MS);
}

TEST_RUNS(a_job_in_slices_that_a_delay_has_begun_leaves_half_of_the_time, BOTH)
{
    seen.input_work_ms = 1;
    seen.tick_work_ms = 10;
    OK(mesh_castf(node, &hall, mesh_message(room_slice)));
    flood(2 * MAILBOX, 4000);
    assert_in_range(seen.inputs, 1950, 2300);
    expect_all_inputs();
}

/* ---- Order ---- */

TEST_RUNS(timers_pass_a_flood_in_their_order, BOTH)
{
    set(30, 3);
    set(10, 1);
    set(20, 2);
    stall(STALL_MS);
    for (int i = 0; i < 4; i++, mesh_test_advance(10))
        send_inputs(MAILBOX / 2);
    expect_all_inputs();
    assert_int_equal(seen.mark_count, 3);
    for (int i = 0; i < 3; i++)
        expect_mark(i, i + 1, 0);
}

/* The first timer is among the messages that the process has already taken from its inbox. */
TEST_RUNS(a_later_timer_does_not_pass_one_that_is_waiting, BOTH)
{
    set(1000, 1);
    set(1100, 2);
    stall(1050);
    send_inputs(1);
    OK(mesh_castf(node, &hall, mesh_message(room_stall, STALL_MS)));
    send_inputs(1);
    mesh_test_advance(1060);
    send_inputs(MAILBOX);
    expect_all_inputs();
    expect_mark(0, 1, 1);
    expect_mark(1, 2, 1);
}

TEST_RUNS(a_timer_keeps_its_place_behind_a_few_messages, BOTH)
{
    seen.input_work_ms = 1;
    set(1000, 1);
    stall(2000);
    send_inputs(20);
    mesh_test_advance(2100);
    expect_mark(0, 1, 20);
}

TEST_RUNS(a_timer_without_delay_yields_to_a_flood, BOTH)
{
    seen.input_work_ms = 1;
    stall(STALL_MS);
    set(0, 1);
    send_inputs(MAILBOX);
    const int earlier = seen.sent;
    flood(2 * MAILBOX, 1000);
    assert_in_range(seen.marks[0].inputs, earlier, earlier + 3);
    expect_mark(0, 1, seen.marks[0].inputs);
    expect_all_inputs();
}

TEST_RUNS(a_later_timer_takes_one_without_delay_along, BOTH)
{
    seen.input_work_ms = 1;
    stall(STALL_MS);
    set(20, 2);
    set(0, 1);
    send_inputs(MAILBOX);
    flood(2 * MAILBOX, 1000);
    assert_in_range(seen.marks[0].inputs, 19, 21);
    expect_mark(0, 1, seen.marks[0].inputs);
    expect_mark(1, 2, seen.marks[0].inputs);
    expect_all_inputs();
}

TEST_RUNS(a_chain_without_delays_runs_once_for_each_backlog, BOTH)
{
    seen.input_work_ms = 1;
    stall(STALL_MS);
    OK(mesh_castf(node, &hall, mesh_message(room_spin)));
    flood(2 * MAILBOX, STALL_MS + 5 * MAILBOX + MAILBOX / 2);
    assert_int_equal(seen.spins, 6);
    expect_all_inputs();
}

/* ---- Timers that have ended ---- */

TEST_RUNS(a_cancelled_timer_sends_no_tick_past_a_flood, BOTH)
{
    seen.input_work_ms = 1;
    OK(mesh_invoke(node, &hall, NULL, room_open, true));
    stall(STALL_MS);
    send_inputs(MAILBOX);
    mesh_test_advance(TICK_MS + 1);
    OK(mesh_cancel_timer(node, seen.timer));
    flood(2 * MAILBOX, 500);
    assert_int_equal(seen.ticks, 0);

    mesh_test_advance(MAILBOX);
    OK(mesh_invoke(node, &hall, NULL, room_open, true));
    flood(2 * MAILBOX, 10 * TICK_MS + 10);
    assert_int_equal(seen.ticks, 10);
    expect_all_inputs();
}

TEST_RUNS(an_undone_step_takes_its_timer_from_a_full_mailbox, RUN("", begin, end_test_kit, &seen))
{
    set(20, 1);
    OK(mesh_castf(node, &hall, mesh_message(room_set_and_refuse)));
    mesh_test_settle();
    send_inputs(MAILBOX);
    expect_all_inputs();
    assert_int_equal(seen.mark_count, 1);
    expect_mark(0, 1, 0);
}

/* Both timers overtake the flood together. The handler of the first fails, so restore runs, and replaces the second
 * timer. */
TEST_RUNS(a_replaced_timer_neither_doubles_nor_delays_the_ticks, BOTH)
{
    seen.input_work_ms = 1;
    OK(mesh_castf(node, &hall, mesh_message(room_set_failure)));
    OK(mesh_castf(node, &hall, mesh_message(room_open, false)));
    stall(STALL_MS);
    flood(2 * MAILBOX, STALL_MS + 20 * TICK_MS + TICK_MS / 2);
    assert_true(seen.restore_opens);
    assert_in_range(seen.ticks, 20, 21);
    expect_all_inputs();
}

TEST_RUNS(a_timer_that_is_withdrawn_after_passing_delays_no_later_one, RUN("", begin, end_test_kit, NULL))
{
    seen.input_work_ms = 1;
    OK(mesh_castf(node, &hall, mesh_message(room_set_pair)));
    stall(STALL_MS);
    flood(2 * MAILBOX, STALL_MS + 20 * TICK_MS + TICK_MS / 2);
    assert_int_equal(seen.ticks, 20);
    assert_int_equal(seen.mark_count, 0);
    expect_all_inputs();
}

/* ---- The bound ---- */

TEST_RUNS(fired_timers_beyond_the_mailbox_count_against_the_limit, BOTH)
{
    enum { MAX = 1000, ROUND = 100 };
    node->runtime.backlog.max_timers = MAX;
    OK(mesh_castf(node, &hall, mesh_message(room_split, ROUND)));
    mesh_test_advance(1000);
    assert_int_equal(seen.timer_error, MESH_ELIMIT);
    assert_in_range(seen.splits, MAX, MAX + MAILBOX + ROUND);
    assert_int_equal(seen.ticks, seen.splits - 1);
    set(1, 1);
    mesh_test_advance(1);
    assert_int_equal(seen.mark_count, 1);
    record_recovery("timers");
}
