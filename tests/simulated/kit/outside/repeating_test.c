/* Tests of repeating timers, on the simulated clock. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/message/timers.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/logged.h"

enum { MAILBOX = 4, IDLE_MS = 10000, RESTORED_MS = 100 };

/* The behaviour of the room, and its last pid and timer. */
static struct script {
    bool restore_sets_timer, restore_fails;
    uint32_t tick_takes_ms;
    unsigned cancels_at, starts, ticks;
    mesh_pid pid;
    mesh_timer timer;
    char heard[512];
} script;

static mesh_node *node;

static int wait_in_handler(uint32_t ms)
{
    const mesh_request other = {.capability = "game", .module = "Room", .id = mesh_str("other"), .timeout_ms = ms};
    mesh_result result;
    const int rc = mesh_callf(node, &other, &result, ":silence");
    mesh_result_release(&result);
    return rc == MESH_ETIMEOUT ? MESH_OK : MESH_EINVAL;
}

static int room_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state, (void)init_arg;
    if (mesh_id(self).len != 1)
        return MESH_OK;
    script.starts++;
    mesh_self(self, &script.pid);
    return script.restore_sets_timer ? mesh_send_everyf(node, RESTORED_MS, &script.pid, &script.timer, ":r") : MESH_OK;
}

static int room_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    const int rc = room_init(self, state, snapshot);
    return script.restore_fails ? MESH_EINVAL : rc != MESH_OK ? rc : mesh_match(snapshot, "~u", (uint32_t *)state);
}

static int room_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~u", *(const uint32_t *)state);
}

static int room_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t ms;
    (void)self, (void)state;
    if (mesh_match(message, "{:wait, ~u}", &ms) == MESH_OK)
        return wait_in_handler(ms);
    return mesh_match(message, ":cancel") == MESH_OK ? mesh_cancel_timer(node, script.timer) : MESH_OK;
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint32_t ms;
    int rc = MESH_OK;
    if (mesh_match(message, ":silence") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, ":count") == MESH_OK)
        return mesh_replyf(from, "~u", *(uint32_t *)state);
    if (mesh_match(message, ":crash") == MESH_OK)
        return MESH_EINVAL;
    if (mesh_match(message, "{:every, ~u}", &ms) == MESH_OK)
        rc = mesh_send_everyf(node, ms, &script.pid, &script.timer, ":t");
    if (mesh_match(message, ":stop") == MESH_OK)
        rc = mesh_stopf(self, ":normal");
    return rc != MESH_OK ? rc : mesh_replyf(from, ":ok");
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    char text[16];
    const size_t len = strlen(script.heard);
    (void)self;
    ++*(uint32_t *)state;
    snprintf(script.heard + len, sizeof script.heard - len, "%s%s@%u", len > 0 ? " " : "",
             mesh_inspect_text(message, text, sizeof text), (unsigned)mesh_test_now_ms());
    if (++script.ticks == script.cancels_at)
        return mesh_cancel_timer(node, script.timer);
    return script.tick_takes_ms > 0 ? wait_in_handler(script.tick_takes_ms) : MESH_OK;
}

static mesh_module room;

static void call(const char *message, const char *reply)
{
    assert_string_equal(mesh_test_call(node, "game", "Room", "a", message), reply);
}

static int cast(const char *text)
{
    mesh_buf message;
    parse_new(&message, text);
    const int rc = mesh_cast(
        node, &(mesh_request){
                  .capability = "game", .module = "Room", .id = mesh_str("a"), .payload = mesh_buf_term(&message)});
    mesh_buf_fini(&message);
    return rc;
}

static void start(bool durable, bool restore_sets_timer)
{
    script = (struct script){.restore_sets_timer = restore_sets_timer};
    room = (mesh_module){.size = sizeof room,
                         .name = "Room",
                         .state_size = sizeof(uint32_t),
                         .init = room_init,
                         .handle_call = room_call,
                         .handle_cast = room_cast,
                         .handle_info = room_info,
                         .snapshot = room_snapshot,
                         .restore = room_restore,
                         .idle_timeout_ms = IDLE_MS,
                         .max_mailbox = MAILBOX,
                         .durable = durable};
    mesh_test_begin(0);
    node = new_node(
        (mesh_node_options){.log = logged_sink, .reloadable = true, .store = durable ? mesh_test_store() : NULL});
    serve_module(node, &room, "game");
    call(":hello", ":ok");
}

#define PLAIN_AND_DURABLE RUN("", NULL, end_test_kit, NULL), RUN(" (durable)", NULL, end_test_kit, &room)

/* Advances the clock, and checks the ticks that were handled since the last check. */
static void expect_within(uint64_t ms, const char *heard)
{
    mesh_test_advance(ms);
    assert_string_equal(script.heard, heard);
    script.heard[0] = '\0';
}

static size_t queued(void)
{
    return mesh_test_mailbox(node, "game", "Room", "a", NULL, 0);
}

static void reload(void)
{
    const mesh_module *const modules[] = {&room};
    /* The new version must differ, since an equal definition would replace nothing. */
    room.handle_cast = room.handle_cast == NULL ? room_cast : NULL;
    assert_int_equal(mesh_replace_modules(node, modules, 1, NULL), MESH_OK);
    call(":hello", ":ok");
}

TEST_RUNS(ticks_come_at_multiples_of_the_interval, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    mesh_test_advance(7);
    call("{:every, 50}", ":ok");
    expect_within(49, "");
    expect_within(101, ":t@57 :t@107 :t@157");
    call(":count", "3");
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_OK);
    call("{:every, 3000}", ":ok");
    expect_within(9000, ":t@3157 :t@6157 :t@9157");
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_OK);
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_ENOPROCESS);
    assert_int_equal(timers_count(&node->runtime), 0);
    expect_within(9000, "");
}

TEST_RUNS(a_late_worker_sends_one_tick_and_keeps_the_phase, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    call("{:every, 50}", ":ok");
    simulation_here()->now_ns += UINT64_C(230) * 1000000;
    mesh_test_settle();
    expect_within(70, ":t@230 :t@250 :t@300");
}

TEST_RUNS(ticks_are_skipped_while_one_is_handled, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    script.tick_takes_ms = 120;
    call("{:every, 50}", ":ok");
    expect_within(160, ":t@50");
    assert_int_equal(queued(), 0);
    script.tick_takes_ms = 0;
    expect_within(90, ":t@200 :t@250");
}

TEST_RUNS(one_tick_waits_behind_a_slow_handler, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    call("{:every, 50}", ":ok");
    assert_int_equal(cast("{:wait, 420}"), MESH_OK);
    expect_within(410, "");
    assert_int_equal(queued(), 1);
    expect_within(90, ":t@420 :t@450 :t@500");
}

TEST_RUNS(a_full_mailbox_takes_one_tick, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    call("{:every, 50}", ":ok");
    assert_int_equal(cast("{:wait, 170}"), MESH_OK);
    mesh_test_settle();
    for (int i = 0; i < MAILBOX; i++)
        assert_int_equal(cast(":filler"), MESH_OK);
    expect_within(250, ":t@170 :t@200 :t@250");
    assert_int_equal(times_reached(node, "max_mailbox"), 0);
}

TEST_RUNS(a_cancel_discards_the_queued_tick, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    call("{:every, 50}", ":ok");
    assert_int_equal(cast("{:wait, 70}"), MESH_OK);
    assert_int_equal(cast(":cancel"), MESH_OK);
    mesh_test_advance(60);
    assert_int_equal(queued(), 2);
    expect_within(500, "");
    assert_int_equal(script.starts, 1);
    assert_int_equal(queued(), 0);
}

TEST_RUNS(a_tick_cancels_its_own_timer, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    script.cancels_at = 2;
    call("{:every, 50}", ":ok");
    expect_within(500, ":t@50 :t@100");
    call(":count", "2");
    assert_int_equal(script.starts, 1);
    assert_int_equal(timers_count(&node->runtime), 0);
}

TEST_RUNS(a_timer_ends_with_its_process, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    call("{:every, 50}", ":ok");
    call(":stop", ":ok");
    call(":hello", ":ok");
    expect_within(50, "");
    assert_int_equal(timers_count(&node->runtime), 0);
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_ENOPROCESS);

    call("{:every, 3600000}", ":ok");
    call(":crash", "MESH_ECRASHED");
    mesh_test_settle();
    timers_drop_orphans(&node->runtime);
    assert_int_equal(timers_count(&node->runtime), 0);
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_ENOPROCESS);
}

TEST_RUNS(only_ticks_within_the_idle_timeout_prevent_passivation, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    call("{:every, 8000}", ":ok");
    expect_within(32000, ":t@8000 :t@16000 :t@24000 :t@32000");
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_OK);
    call("{:every, 15000}", ":ok");
    expect_within(32000, "");
    assert_int_equal(timers_count(&node->runtime), 0);
}

TEST_RUNS(reloads_replace_the_timer_of_restore_and_keep_that_of_a_handler, PLAIN_AND_DURABLE)
{
    start(*state != NULL, true);
    call("{:every, 70}", ":ok");
    expect_within(110, ":t@70 :r@100");
    reload();
    expect_within(10, "");
    reload();
    assert_int_equal(script.starts, 3);
    expect_within(210, ":t@140 :r@200 :t@210 :t@280 :r@300");
    assert_int_equal(timers_count(&node->runtime), 2);
    assert_int_equal(mesh_cancel_timer(node, script.timer), MESH_OK);
    expect_within(100, ":t@350 :t@420");
}

TEST_RUNS(a_refused_reload_keeps_the_old_timer_alone, PLAIN_AND_DURABLE)
{
    start(*state != NULL, true);
    expect_within(110, ":r@100");
    script.restore_fails = true;
    reload();
    assert_int_equal(script.starts, 2);
    expect_within(200, ":r@200 :r@300");
    assert_int_equal(timers_count(&node->runtime), 1);
}

TEST_RUNS(bad_arguments_are_refused, PLAIN_AND_DURABLE)
{
    start(*state != NULL, false);
    assert_int_equal(mesh_send_everyf(node, 0, &script.pid, NULL, ":t"), MESH_EINVAL);
    assert_int_equal(mesh_send_everyf(node, UINT64_MAX, &script.pid, NULL, ":t"), MESH_EINVAL);
    assert_int_equal(mesh_send_every(node, 5, NULL, (mesh_term){0}, NULL), MESH_EINVAL);
    assert_int_equal(mesh_send_every(NULL, 5, &script.pid, (mesh_term){0}, NULL), MESH_EINVAL);
    assert_int_equal(mesh_send_everyf(node, 5, &(mesh_pid){1, 2, "a@b"}, NULL, ":t"), MESH_ENOPROCESS);
    assert_int_equal(timers_count(&node->runtime), 0);
    assert_int_equal(mesh_send_every(node, 1, &script.pid, (mesh_term){0}, NULL), MESH_OK);
    expect_within(3, "nil@1 nil@2 nil@3");
}
