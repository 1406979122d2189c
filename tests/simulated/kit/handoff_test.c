/* Tests that no wait of a process keeps it from moving, reloading or passivating, and that a stop hands each state over
 * or reports it. The process starts on node a, with a sum of 1. */

#include <mesh_test.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/task.h"
#include "node/admin/jobs.h"
#include "node/admin/live_process.h"
#include "node/admin/view.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { DRAIN_MS = 5000, SLACK_MS = 500, HOUR_MS = 3600000, MAILBOX = 64 };

enum kind { MEMORY, STORED, DURABLE };

static struct run {
    mesh_node *a, *b;
    mesh_module module;
    mesh_store *store;
    bool restore_hangs;    /* whether `restore` hangs on node a */
    uint32_t terminate_ms; /* The duration of the next `terminate`, which afterwards calls another id of its shard. */
    int outcomes[3];       /* the number of calls from `begin_call` with each enum outcome */
} run;

enum outcome { ANSWERED, NO_REPLY, FAILED };

/* ---- The module ---- */

static mesh_request request_to(const char *capability, const char *text, mesh_buf *buf)
{
    mesh_buf_init(buf); /* The messages are short, so the buffer allocates nothing and need not be freed. */
    assert_int_equal(mesh_parse(text, strlen(text), buf, NULL), MESH_OK);
    return (mesh_request){.module = "Room",
                          .capability = capability,
                          .id = mesh_str("r"),
                          .payload = mesh_buf_term(buf),
                          .timeout_ms = MESH_NEVER};
}

/* Calls a process on node b that never replies. */
static int hang(mesh_node *node, void *arg)
{
    mesh_buf buf;
    mesh_result result;
    const mesh_request r = request_to("far", ":forget", &buf);
    (void)arg;
    return mesh_call(node, &r, &result);
}

/* Awaits a task that hangs. Unless arg is NULL, it does so indirectly, through a second task. */
static int await_hanging(mesh_node *node, void *arg)
{
    mesh_task *task;
    int rc;
    assert_int_equal(mesh_spawn(node, arg != NULL ? await_hanging : hang, NULL, &task), MESH_OK);
    while (mesh_await(task, MESH_NEVER, &rc) != MESH_OK)
        continue;
    return rc;
}

static int room_cast(mesh_process *self, void *sum, mesh_term message)
{
    int64_t n;
    if (mesh_match(message, ":hang") == MESH_OK)
        return hang(mesh_process_node(self), NULL);
    /* Fail as if another worker had first interrupted a durable callee. */
    if (mesh_match(message, ":relay") == MESH_OK)
        return hang(mesh_process_node(self), NULL) == MESH_ESTOPPING ? MESH_ECRASHED : MESH_EINVAL;
    if (mesh_match(message, ":roll_back") == MESH_OK && hang(mesh_process_node(self), NULL) == MESH_ESTOPPING) {
        ++*(int64_t *)sum;
        return mesh_roll_backf(self, 0, ":no");
    }
    if (mesh_match(message, ":await") == MESH_OK)
        return await_hanging(mesh_process_node(self), self);
    if (mesh_match(message, "{:block, ~i}", &n) == MESH_OK) /* Like mesh_blocking, this wait cannot be interrupted. */
        return task_sleep((uint32_t)n);
    if (mesh_match(message, "{:next, ~i}", &n) == MESH_OK)
        assert_int_equal(++*(int64_t *)sum, n);
    if (mesh_match(message, "~i", &n) == MESH_OK)
        *(int64_t *)sum += n;
    return MESH_OK;
}

static int room_call(mesh_process *self, void *sum, mesh_from from, mesh_term message)
{
    int64_t ms;
    mesh_pid pid;
    mesh_self(self, &pid);
    if (mesh_match(message, "{:poll, ~i}", &ms) == MESH_OK)
        return mesh_send_afterf(mesh_process_node(self), (uint32_t)ms, &pid, NULL, "~b",
                                ((mesh_bytes){&from, sizeof from}));
    if (mesh_match(message, ":forget") == MESH_OK)
        return MESH_OK;
    const int rc = room_cast(self, sum, message);
    return rc == MESH_OK ? mesh_replyf(from, "~i", *(int64_t *)sum) : rc;
}

static int room_info(mesh_process *self, void *sum, mesh_term message)
{
    mesh_bytes bytes;
    mesh_from from;
    (void)self, (void)sum;
    assert_int_equal(mesh_match(message, "~b", &bytes), MESH_OK);
    memcpy(&from, bytes.data, sizeof from);
    return mesh_replyf(from, ":news");
}

static int room_restore(mesh_process *self, void *sum, mesh_term saved)
{
    if (run.restore_hangs && mesh_process_node(self) == run.a)
        return hang(run.a, NULL);
    return mesh_match(saved, "~i", (int64_t *)sum);
}

static void room_terminate(mesh_process *self, void *sum, mesh_term reason)
{
    const uint32_t ms = run.terminate_ms;
    mesh_buf buf;
    mesh_result result;
    mesh_request r = request_to("rooms", "1", &buf);
    (void)sum, (void)reason;
    if (ms == 0)
        return;
    run.terminate_ms = 0;
    r.id = mesh_str("lobby");
    assert_int_equal(task_sleep(ms), MESH_OK);
    assert_int_equal(mesh_call(mesh_process_node(self), &r, &result), MESH_OK);
    mesh_result_release(&result);
}

/* ---- Helpers ---- */

static void serve(mesh_node *node, const char *capability)
{
    serve_shards(node, capability, 1);
    mesh_test_advance(DRAIN_MS);
}

static mesh_node *start(const char *name)
{
    mesh_node *node = new_node((mesh_node_options){
        .name = name, .store = run.store, .max_mailbox = MAILBOX, .reloadable = true, .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &run.module), MESH_OK);
    mesh_test_join(node);
    serve(node, "rooms");
    return node;
}

static bool runs_on(mesh_node *node)
{
    return live_number(&node->runtime, &(mesh_store_key){"rooms", "Room", mesh_str("r")}) != 0;
}

static const char *call(const char *text)
{
    return mesh_test_call(run.b, "rooms", "Room", "r", text);
}

static void cast(mesh_node *from, const char *text)
{
    mesh_buf buf;
    const mesh_request r = request_to("rooms", text, &buf);
    assert_int_equal(mesh_cast(from, &r), MESH_OK);
    mesh_test_settle();
}

static void count_outcome(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    run.outcomes[error == MESH_OK ? ANSWERED : error == MESH_ENOREPLY ? NO_REPLY : FAILED]++;
}

static void begin_call(const char *text, uint32_t timeout_ms)
{
    mesh_buf buf;
    mesh_request r = request_to("rooms", text, &buf);
    r.timeout_ms = timeout_ms;
    assert_int_equal(mesh_call_async(run.b, &r, count_outcome, NULL), MESH_OK);
    mesh_test_settle();
}

/* For `ms` milliseconds, makes overlapping calls that each take a second. */
static void keep_polling(uint32_t ms)
{
    for (uint32_t at = 0; at < ms; at += 300) {
        begin_call("{:poll, 1000}", DRAIN_MS);
        mesh_test_advance(300);
    }
}

static bool passivate(void)
{
    assert_int_equal(mesh_passivate(run.a, "rooms", 0, NULL), MESH_OK);
    return !runs_on(run.a);
}

/* Stops node a, and returns the number of losses that it reports. The cast of an interrupted durable step counts as a
 * loss. */
static uint64_t stop_within(uint32_t ms)
{
    const uint64_t began_ms = mesh_test_now_ms();
    uint64_t unsaved;
    assert_int_equal(mesh_node_finish_stop(run.a, &unsaved), MESH_OK);
    assert_in_range(mesh_test_now_ms() - began_ms, 0, ms);
    return unsaved;
}

static int set_up(void **state)
{
    const enum kind kind = *(const enum kind *)*state;
    mesh_test_begin(1);
    run = (struct run){.store = kind != MEMORY ? mesh_test_store() : NULL,
                       .module = {.size = sizeof run.module,
                                  .name = "Room",
                                  .state_size = sizeof(int64_t),
                                  .durable = kind == DURABLE,
                                  .handle_call = room_call,
                                  .handle_cast = room_cast,
                                  .handle_info = room_info,
                                  .terminate = room_terminate,
                                  .snapshot = snapshot_int64,
                                  .restore = room_restore}};
    mesh_node *first = start("one@test"), *second = start("two@test");
    assert_string_equal(mesh_test_call(first, "rooms", "Room", "r", "1"), "1");
    run.a = runs_on(first) ? first : second;
    run.b = runs_on(first) ? second : first;
    serve(run.b, "far");
    logged_clear();
    return 0;
}

#define WITH(of) RUN(" " #of, set_up, end_test_kit, &(enum kind){of})
#define ALL_KINDS WITH(MEMORY), WITH(STORED), WITH(DURABLE)

/* ---- Moves, reloads and passivation ---- */

TEST_RUNS(overlapping_replies_move_without_a_failed_call, ALL_KINDS)
{
    keep_polling(1000);
    assert_int_equal(mesh_drain(run.a, 0), MESH_ETIMEOUT);
    keep_polling(2000 + SLACK_MS);
    assert_false(runs_on(run.a));
    keep_polling(DRAIN_MS);
    assert_int_equal(mesh_drain(run.a, SLACK_MS), MESH_OK);
    assert_int_equal(run.outcomes[NO_REPLY] + run.outcomes[FAILED], 0);
    assert_string_equal(call("0"), "1");
}

TEST_RUNS(a_closed_mailbox_reopens_before_casts_are_dropped, ALL_KINDS)
{
    begin_call(":forget", MESH_NEVER);
    assert_int_equal(mesh_drain(run.a, 0), MESH_ETIMEOUT);
    keep_polling(1000);
    for (int i = 2; i <= 200; i++) {
        char text[32];
        snprintf(text, sizeof text, "{:next, %d}", i);
        cast(run.b, text);
    }
    assert_string_equal(call("0"), "200");
}

TEST_RUNS(a_move_gives_up_a_reply_that_never_comes, ALL_KINDS)
{
    begin_call(":forget", MESH_NEVER);
    begin_call("{:poll, 9000}", MESH_NEVER);
    assert_int_equal(mesh_drain(run.a, 2 * DRAIN_MS + SLACK_MS), MESH_OK);
    assert_true(run.outcomes[ANSWERED] == 1 && run.outcomes[NO_REPLY] == 1);
    assert_logged("WARN process is overdue; failing its calls module=Room capability=rooms id=\"r\" delays=move");
    assert_string_equal(call("0"), "1");
}

TEST_RUNS(a_drain_that_times_out_names_the_busy_process, WITH(MEMORY))
{
    char text[512];
    mesh_buf value;
    mesh_buf_init(&value);
    cast(run.b, "{:block, 12000}");
    assert_int_equal(admin_drain(&(struct functions){.node = run.a}, mesh_constant("[500]"), &value), SPAWN_RETURN);
    assert_non_null(strstr(mesh_inspect_text(mesh_buf_term(&value), text, sizeof text), "for rooms Room \\\"r\\\""));
    mesh_buf_fini(&value);
    (void)stop_within(3 * DRAIN_MS);
    assert_logged("WARN stopping before handover is complete * busy=\"rooms Room ?\"r?\"\" awaits=\"states\" count=1");
}

TEST_RUNS(a_drain_interrupts_a_handler_that_never_ends, ALL_KINDS)
{
    cast(run.b, ":hang");
    cast(run.b, "1");
    assert_int_equal(mesh_drain(run.a, 6 * DRAIN_MS - SLACK_MS), MESH_ETIMEOUT);
    assert_int_equal(mesh_drain(run.a, 2 * SLACK_MS), run.module.durable ? MESH_ENOTSAVED : MESH_OK);
    assert_string_equal(call("0"), "2");
}

TEST_RUNS(an_interrupted_handler_that_rolls_back_does_not_crash, WITH(DURABLE))
{
    begin_call(":roll_back", MESH_NEVER);
    assert_int_equal(mesh_drain(run.a, 6 * DRAIN_MS + SLACK_MS), MESH_OK);
    assert_int_equal(run.outcomes[FAILED], 0);
    assert_int_equal(run.outcomes[ANSWERED], 1);
    assert_int_equal(logged_count("WARN process crashed *"), 0);
    assert_string_equal(call("0"), "1");
}

/* While the release waits for the deferred reply, the mailbox is still open. A cast that has been passed on must not
 * enter it again. */
TEST_RUNS(an_overdue_process_with_a_deferred_reply_passes_its_requests_on, ALL_KINDS)
{
    begin_call(":forget", MESH_NEVER);
    assert_int_equal(mesh_drain(run.a, SLACK_MS), MESH_ETIMEOUT);
    cast(run.a, "{:block, 100}");
    cast(run.a, "1");
    mesh_test_advance(10);
    struct runtime *rt = &run.a->runtime;
    struct class *class;
    assert_int_equal(runtime_class_here(rt, "Room", "rooms", &class), MESH_OK);
    assert_true(route_mark_overdue(rt, route_number(rt, class, mesh_str("r"))));
    assert_int_equal(mesh_drain(run.a, SLACK_MS), MESH_OK);
    assert_string_equal(call("0"), "2");
}

TEST_RUNS(a_drain_waits_for_a_mailbox_that_makes_progress, WITH(MEMORY))
{
    for (int i = 0; i < 40; i++)
        cast(run.b, "{:block, 1000}");
    assert_int_equal(mesh_drain(run.a, 40000 + SLACK_MS), MESH_OK);
    assert_int_equal(logged_count("*overdue*"), 0);
}

TEST_RUNS(a_slow_terminate_delays_only_its_own_id, ALL_KINDS)
{
    const uint64_t began_ms = mesh_test_now_ms();
    run.terminate_ms = 8000;
    assert_int_equal(mesh_drain(run.a, 100), MESH_ETIMEOUT);
    begin_call("{:next, 2}", HOUR_MS);
    assert_string_equal(mesh_test_call(run.b, "rooms", "Room", "lobby", "1"), "1");
    assert_in_range(mesh_test_now_ms() - began_ms, 0, 2 * SLACK_MS);
    assert_int_equal(mesh_drain(run.a, 8000), MESH_OK);
    assert_string_equal(call("0"), "2");
    assert_int_equal(run.outcomes[ANSWERED], 1);
}

TEST_RUNS(terminate_may_call_into_its_moving_shard, ALL_KINDS)
{
    run.terminate_ms = 1;
    assert_int_equal(stop_within(2 * SLACK_MS), 0);
    assert_string_equal(call("0"), "1");
    assert_string_equal(mesh_test_call(run.b, "rooms", "Room", "lobby", "0"), "1");
}

TEST_RUNS(commands_reach_a_process_that_has_yet_to_move, ALL_KINDS)
{
    const struct process_argument p = {{"rooms"}, {"Room"}, mesh_str("r")};
    char home[MESH_NAME_SIZE];
    mesh_buf buf;
    begin_call(":forget", MESH_NEVER);
    assert_int_equal(mesh_drain(run.a, SLACK_MS), MESH_ETIMEOUT);
    assert_int_equal(view_home(run.b, &p, home), MESH_OK);
    assert_string_equal(home, mesh_node_name(run.a));
    const mesh_request r = request_to("rooms", "nil", &buf);
    assert_int_equal(call_forget(&run.a->runtime, &r), MESH_OK);
    assert_int_equal(mesh_drain(run.a, SLACK_MS), MESH_OK);
    assert_string_equal(call("0"), "0");
}

TEST_RUNS(overlapping_replies_do_not_prevent_a_reload, ALL_KINDS)
{
    mesh_reload_report report = {.size = sizeof report};
    keep_polling(1000);
    run.module.handle_cast = NULL;
    assert_int_equal(mesh_replace_modules(run.a, &(const mesh_module *){&run.module}, 1, NULL), MESH_OK);
    keep_polling(2 * DRAIN_MS + SLACK_MS);
    assert_int_equal(mesh_await_reload(run.a, 0, &report), MESH_OK);
    assert_int_equal(report.switched, 1);
    assert_int_equal(run.outcomes[FAILED], 0);
    assert_logged("WARN process is overdue; failing its calls * delays=reload");
    assert_string_equal(call("0"), "1");
}

TEST_RUNS(a_forgotten_call_expires_before_an_earlier_one_would, ALL_KINDS)
{
    begin_call("{:poll, 1000}", HOUR_MS);
    begin_call(":forget", 1000);
    mesh_test_advance(10000 + SLACK_MS);
    assert_true(passivate());
}

/* ---- Stops ---- */

TEST_RUNS(a_stop_hands_over_a_process_that_owes_a_reply, ALL_KINDS)
{
    begin_call("{:poll, 25000}", HOUR_MS);
    assert_int_equal(stop_within(DRAIN_MS), 1);
    assert_logged("ERROR stopping with undelivered messages casts=0 replies=1 *");
    assert_int_equal(run.outcomes[NO_REPLY], 1);
    assert_string_equal(call("0"), "1");
}

TEST_RUNS(a_stop_hands_over_a_process_that_awaits_a_task, ALL_KINDS)
{
    cast(run.b, ":await");
    begin_call("1", HOUR_MS);
    assert_int_equal(stop_within(DRAIN_MS), run.module.durable);
    assert_string_equal(call("0"), "2");
    assert_int_equal(run.outcomes[ANSWERED], 1);
}

TEST_RUNS(a_stop_hands_over_a_process_that_is_starting, ALL_KINDS)
{
    assert_true(passivate());
    run.restore_hangs = true;
    begin_call("1", HOUR_MS);
    assert_int_equal(stop_within(DRAIN_MS), 0);
    assert_string_equal(call("0"), "2");
    assert_int_equal(run.outcomes[ANSWERED], 1);
}

TEST_RUNS(a_stop_hands_over_the_caller_of_an_interrupted_step, ALL_KINDS)
{
    cast(run.b, ":relay");
    assert_int_equal(stop_within(DRAIN_MS), run.module.durable);
    assert_string_equal(call("0"), "1");
}

TEST_RUNS(a_stop_passes_a_long_mailbox_on, ALL_KINDS)
{
    begin_call(":forget", MESH_NEVER);
    for (int i = 2; i <= 30; i++) {
        char text[32];
        snprintf(text, sizeof text, "{:next, %d}", i);
        cast(run.b, "{:block, 700}");
        cast(run.b, text);
    }
    assert_int_equal(stop_within(DRAIN_MS), 1);
    assert_logged("ERROR stopping with undelivered messages casts=0 replies=1 *");
    mesh_test_advance(30000);
    assert_string_equal(call("0"), "30");
}

TEST_RUNS(a_stop_waits_for_a_blocked_process, ALL_KINDS)
{
    cast(run.b, "{:block, 8000}");
    assert_int_equal(stop_within(8000 + SLACK_MS), 0);
    assert_string_equal(call("0"), "1");
}

static void assert_one_loss(uint64_t unsaved)
{
    assert_int_equal(unsaved, 1);
    assert_logged("ERROR state is not handed over module=Room capability=rooms id=\"r\"");
}

TEST_RUNS(a_stop_reports_a_process_that_ends_too_late, WITH(MEMORY))
{
    cast(run.b, "{:block, 12000}");
    assert_one_loss(stop_within(3 * DRAIN_MS));
}

TEST_RUNS(a_stop_reports_a_process_that_is_stuck, WITH(MEMORY))
{
    uint64_t unsaved;
    cast(run.b, "{:block, 17000}");
    assert_int_equal(mesh_node_finish_stop(run.a, &unsaved), MESH_ESTUCK);
    assert_one_loss(unsaved);
    assert_one_loss(stop_within(DRAIN_MS));
}

TEST_RUNS(a_stop_reports_the_states_for_a_silent_peer, WITH(MEMORY))
{
    mesh_test_cut(run.a, run.b);
    assert_one_loss(stop_within(2 * DRAIN_MS + SLACK_MS));
}

/* No node takes the shard over. The end of the membership therefore fails the task's call at the moment when the
 * handler that awaits the task is interrupted. */
TEST_RUNS(a_task_may_end_while_its_waiter_is_interrupted, ALL_KINDS)
{
    assert_int_equal(mesh_unregister_capabilities(run.b, &(const char *){"rooms"}, 1), MESH_OK);
    cast(run.a, ":await");
    assert_int_equal(stop_within(DRAIN_MS + SLACK_MS), run.module.durable);
}

TEST_RUNS(the_last_node_reports_no_loss, WITH(MEMORY))
{
    assert_int_equal(mesh_node_stop(run.b), MESH_OK);
    cast(run.a, "{:block, 8000}");
    assert_int_equal(stop_within(8000 + SLACK_MS), 0);
}
