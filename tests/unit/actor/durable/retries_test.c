/* Saved messages whose handlers fail: retries, dead letters, attempt keys and suspects, and housekeeping that runs no
 * user code. Each case runs with a file-like and with a shared store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/stored_edits.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/trace/spans.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/store/fake.h"

enum { RUNS_MAX = 256 };

#define KEY_MS UINT64_C(60000)
#define QUARANTINE_MS UINT64_C(30000)

/* One run of a handler for a saved message. */
struct run {
    char what[64]; /* the printed payload; for a returned post, after "returned " */
    char key[MESH_ATTEMPT_KEY_SIZE];
    uint32_t attempt;
    uint64_t now_ms, at_ms;
};

static struct {
    struct fake fake;
    struct store *store;
    mesh_module module;
    mesh_node *node;
    uint64_t began_ms;
    struct run runs[RUNS_MAX];
    int run_count;
    int callbacks;    /* the number of calls of init, restore, snapshot and terminate */
    int waiting_logs; /* the number of log lines about a waiting post */
    int retries_left; /* the number of further retries that the payload :later asks for */
    int repeats_left; /* the number of further repeats of the payload :again */
    bool fixed;       /* if set, no handler fails */
    bool cancels;     /* if set with `fixed`, the handler cancels the reminder "r" */
    bool restore_fails, snapshot_fails;
    bool restore_reminds; /* if set, restore sets the reminder "r" with the payload :bad */
    void (*on_restore)(mesh_process *self);
    char init_arg[16];
} t;

static bool is(mesh_term term, const char *text)
{
    char printed[64];
    return strcmp(mesh_inspect_text(term, printed, sizeof printed), text) == 0;
}

/* Handles a saved message: records the run, counts it in the state, and then does what the payload says. */
static int handle_saved(mesh_process *self, int64_t *count, mesh_term payload, bool returned, uint64_t at_ms)
{
    char printed[48];
    assert_in_range(t.run_count, 0, RUNS_MAX - 1);
    struct run *run = &t.runs[t.run_count++];
    *run = (struct run){.attempt = mesh_attempt(self), .now_ms = clock_wall_ms() - t.began_ms, .at_ms = at_ms};
    snprintf(run->what, sizeof run->what, "%s%s", returned ? "returned " : "",
             mesh_inspect_text(payload, printed, sizeof printed));
    assert_int_equal(mesh_attempt_key(self, run->key), MESH_OK);
    (*count)++;
    if (t.fixed)
        return t.cancels ? mesh_cancel_reminder(self, "r") : MESH_OK;
    if (is(payload, ":later") && t.retries_left-- > 0)
        return mesh_retry_after(self, 7000);
    if (is(payload, ":again") && t.repeats_left-- > 0)
        return mesh_remind(self, "r", 0, 0, payload);
    if ((is(payload, ":hang") && run->attempt > 1) || is(payload, ":stuck")) {
        const mesh_request silent = {
            .capability = "c", .module = "Subject", .id = mesh_str("silent"), .timeout_ms = 20 * QUARANTINE_MS};
        mesh_result result;
        const int rc = mesh_call(t.node, &silent, &result);
        mesh_result_release(&result);
        return rc;
    }
    /* Blames the message, as the crash report of a dying node does. */
    if (is(payload, ":signal") || is(payload, ":hang")) {
        quarantine_blame(self->runtime, self->actor->class, mesh_id(self), self->coroutine->saved_message, "SIGSEGV",
                         0);
        return mesh_retry_after(self, 0);
    }
    if (is(payload, ":kill")) { /* simulates a kill: the step is never saved, and nothing runs until the restart */
        t.fake.dead = true;
        atomic_store(&self->runtime->stopping, true);
        return MESH_OK;
    }
    if (is(payload, ":interrupted")) {
        atomic_store(&self->runtime->stopping, true);
        return MESH_ESTOPPING;
    }
    if (is(payload, ":forward"))
        return mesh_post(self, &(mesh_request){.capability = "c", .module = "Subject", .id = mesh_str("y")});
    t.snapshot_fails = is(payload, ":unsavable");
    if (is(payload, ":messy"))
        (void)mesh_cancel_reminder(self, "other");
    return is(payload, ":bad") || is(payload, ":messy") || (is(payload, ":poison") && !returned) ? MESH_EINVAL
                                                                                                 : MESH_OK;
}

static int subject_cast(mesh_process *self, void *state, mesh_term message)
{
    return handle_saved(self, state, message, false, 0);
}

static int subject_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_term payload;
    uint64_t at_ms;
    if (mesh_match(message, "{:reminder, _, ~u, _, ~t}", &at_ms, &payload) == MESH_OK)
        return handle_saved(self, state, payload, false, at_ms);
    assert_int_equal(mesh_match(message, "{:returned, :crashed, _, ~t}", &payload), MESH_OK);
    return handle_saved(self, state, payload, true, 0);
}

static int subject_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char name[16], key[MESH_ATTEMPT_KEY_SIZE];
    mesh_request to = {.capability = name, .module = "Subject"};
    mesh_bytes text;
    uint64_t in_ms, every_ms;
    int rc = MESH_OK;
    if (bytes_equal(mesh_id(self), mesh_str("silent")))
        return MESH_OK;
    assert_int_equal(mesh_attempt(self), 0);
    assert_int_equal(mesh_attempt_key(self, key), MESH_ECONTEXT);
    assert_int_equal(mesh_retry_after(self, 1), MESH_ECONTEXT);
    if (mesh_match(message, "{:remind, ~a, ~u, ~u, ~t}", &text, &in_ms, &every_ms, &to.payload) == MESH_OK) {
        snprintf(name, sizeof name, "%.*s", (int)text.len, (const char *)text.data);
        rc = mesh_remind(self, name, in_ms != 0 ? clock_wall_ms() + in_ms : 0, every_ms, to.payload);
    } else if (mesh_match(message, "{:post, ~a, ~b, ~t}", &text, &to.id, &to.payload) == MESH_OK) {
        snprintf(name, sizeof name, "%.*s", (int)text.len, (const char *)text.data);
        rc = mesh_post(self, &to);
    } else if (is(message, ":forget")) {
        rc = mesh_forget(self);
    }
    return rc == MESH_OK ? mesh_replyf(from, "~i", *(int64_t *)state) : rc;
}

static int subject_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self, (void)state;
    t.callbacks++;
    mesh_inspect_text(arg, t.init_arg, sizeof t.init_arg);
    return MESH_OK;
}

static int subject_restore(mesh_process *self, void *state, mesh_term saved)
{
    static const uint8_t bad[] = {119, 3, 'b', 'a', 'd'};
    t.callbacks++;
    if (t.on_restore != NULL)
        t.on_restore(self);
    if (t.restore_reminds)
        assert_int_equal(mesh_remind(self, "r", 0, 0, (mesh_term){.data = bad, .len = sizeof bad}), MESH_OK);
    return t.restore_fails ? MESH_EINVAL : mesh_match(saved, "~i", (int64_t *)state);
}

static int subject_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const bool fails = t.snapshot_fails;
    (void)self;
    t.callbacks++;
    t.snapshot_fails = false;
    return fails ? MESH_ETOOBIG : mesh_build(out, "~i", *(const int64_t *)state);
}

static void subject_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)state, (void)reason;
    t.callbacks++;
}

static void on_log(void *context, const mesh_log_event *event)
{
    (void)context;
    t.waiting_logs += strcmp(event->message, "a post waits for its receiver") == 0;
}

static void start_node(void)
{
    t.node = new_node((mesh_node_options){.name = "a@test", .log = on_log});
    t.node->durable.store = t.store;
    mesh_test_join(t.node);
    serve_module(t.node, &t.module, "c");
}

static void restart_node(bool unclean)
{
    mesh_test_crash(t.node);
    t.fake.dead = false;
    start_node();
    if (unclean)
        quarantine_note_unclean(&t.node->runtime);
}

/* Sets up a test. *state is NULL if the test runs with a file-like store. */
static int set_up(void **state)
{
    memset(&t, 0, sizeof t);
    t.module = (mesh_module){.size = sizeof t.module,
                             .name = "Subject",
                             .state_size = sizeof(int64_t),
                             .init = subject_init,
                             .handle_call = subject_call,
                             .handle_cast = subject_cast,
                             .handle_info = subject_info,
                             .terminate = subject_terminate,
                             .snapshot = subject_snapshot,
                             .restore = subject_restore,
                             .durable = true,
                             .key_ms = KEY_MS};
    mesh_test_begin(1);
    t.began_ms = clock_wall_ms();
    fake_init(&t.fake);
    t.store = fake_open(&t.fake, *state != NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_end();
    store_close(t.store, 0);
    fake_fini(&t.fake);
    return 0;
}

#define BOTH_STORES RUN("", set_up, tear_down, NULL), RUN("", set_up, tear_down, &t)

static const char *call(const char *id, const char *message)
{
    return mesh_test_call(t.node, "c", "Subject", id, message);
}

/* Returns the nth run (from 0) with this payload, or NULL. */
static const struct run *run_of(const char *what, int n)
{
    for (int i = 0; i < t.run_count; i++)
        if (strcmp(t.runs[i].what, what) == 0 && n-- == 0)
            return &t.runs[i];
    return NULL;
}

static int runs_of(const char *what)
{
    int count = 0;
    while (run_of(what, count) != NULL)
        count++;
    return count;
}

/* Asserts that this payload has run `count` times, with one attempt key and with attempt numbers from 1. */
static void expect_attempts(const char *what, int count)
{
    assert_int_equal(runs_of(what), count);
    for (int i = 0; i < count; i++) {
        assert_int_equal(run_of(what, i)->attempt, i + 1);
        assert_string_equal(run_of(what, i)->key, run_of(what, 0)->key);
        assert_int_equal(run_of(what, i)->at_ms, run_of(what, 0)->at_ms);
    }
}

/* ---- The stored rows of a process ---- */

struct stored {
    struct store_version version;
    int count[STORE_DEAD_LETTER + 1]; /* the number of rows of each part, without the unnamed attempt row */
    char reason[LETTER_REASON_SIZE];  /* the reason in the last dead letter, or else in the last attempt row */
    uint8_t name[32], value[256];     /* the name and value of that dead letter's row */
    size_t name_len, value_len;
};

static void on_row(void *context, const struct store_row *row)
{
    struct stored *s = context;
    struct letter_attempt attempt;
    struct letter_dead dead;
    s->count[row->part] += row->part != STORE_ATTEMPT || row->name.len > 0;
    if (row->part == STORE_ATTEMPT && s->name_len == 0 && letter_decode_attempt(row->value, &attempt) == MESH_OK)
        memcpy(s->reason, attempt.reason, sizeof s->reason);
    if (row->part == STORE_ATTEMPT)
        assert_int_equal(row->due_ms, 0);
    if (row->part != STORE_DEAD_LETTER)
        return;
    assert_int_equal(letter_decode_dead(row->value, &dead), MESH_OK);
    assert_true(row->name.len <= sizeof s->name && row->value.len <= sizeof s->value);
    snprintf(s->reason, sizeof s->reason, "%.*s", (int)dead.reason.len, (const char *)dead.reason.data);
    memcpy(s->name, row->name.data, s->name_len = row->name.len);
    memcpy(s->value, row->value.data, s->value_len = row->value.len);
}

static struct store_id id_of(const char *id)
{
    return (struct store_id){mesh_str("c"), mesh_str("Subject"), mesh_str(id)};
}

static struct stored stored(const char *id)
{
    const struct store_id of = id_of(id);
    struct stored s = {0};
    assert_int_equal(store_load(t.store, &of, &s.version, on_row, &s), MESH_OK);
    return s;
}

static void expect_letters(const char *id, int attempts, int dead, const char *reason)
{
    const struct stored s = stored(id);
    assert_int_equal(s.count[STORE_ATTEMPT], attempts);
    assert_int_equal(s.count[STORE_DEAD_LETTER], dead);
    assert_string_equal(s.reason, reason);
}

/* Requests the retry of a process's only dead letter, while no node runs. */
static void retry_dead_letter(const char *id)
{
    const struct stored s = stored(id);
    const struct store_row row = {STORE_DEAD_LETTER, {s.name, s.name_len}, {s.value, s.value_len}, STORE_DUE_AT_ONCE};
    struct store_save save = {.of = id_of(id),
                              .expected = s.version,
                              .version = {s.version.count + 1, 1},
                              .rows = &row,
                              .row_count = 1,
                              .done = assert_save_succeeded};
    mesh_test_crash(t.node);
    store_put(t.store, &save);
    mesh_test_settle();
    start_node();
}

/* ---- Reminders ---- */

TEST_RUNS(a_failing_reminder_becomes_a_dead_letter, BOTH_STORES)
{
    t.module.reminder_attempts = 9;
    start_node();
    call("x", "{:remind, :r, 500, 0, :bad}");
    mesh_test_advance(2000);
    expect_letters("x", 1, 0, ":MESH_EINVAL");
    restart_node(false); /* the number of attempts survives the restart */
    mesh_test_advance(600000);
    expect_attempts(":bad", 9);
    for (int i = 1; i < 9; i++) {
        const uint64_t delay_ms = UINT64_C(1000) << (i - 1);
        assert_in_range(run_of(":bad", i)->now_ms - run_of(":bad", i - 1)->now_ms, delay_ms, delay_ms + 100);
    }
    expect_letters("x", 0, 1, ":MESH_EINVAL");
    assert_int_equal(stored("x").count[STORE_REMINDER], 0);
    assert_int_equal(stats_of(t.node).dead_letters, 1);
    assert_string_equal(call("x", "nil"), "0"); /* no failed step was saved */
}

TEST_RUNS(a_failing_reminder_blocks_neither_callers_nor_other_reminders, BOTH_STORES)
{
    t.module.reminder_retry_ms = 1;
    start_node();
    call("x", "{:remind, :other, 300, 0, :good}");
    call("x", "{:remind, :r, 10, 0, :messy}");
    for (int ms = 0; ms < 1000; ms++) {
        assert_string_equal(call("x", "nil"), runs_of(":good") == 0 ? "0" : "1");
        mesh_test_advance(1);
    }
    assert_in_range(runs_of(":messy"), 8, 11);
    assert_int_equal(runs_of(":good"), 1);
    assert_in_range(run_of(":good", 0)->now_ms - (run_of(":good", 0)->at_ms - t.began_ms), 0, 2);
    assert_int_equal(stats_of(t.node).refused, 0);
}

TEST_RUNS(a_repeating_reminder_continues_and_keeps_one_dead_letter, BOTH_STORES)
{
    t.module.reminder_attempts = 2;
    start_node();
    call("x", "{:remind, :r, 10000, 10000, :bad}");
    mesh_test_advance(35000);
    assert_int_equal(runs_of(":bad"), 6);
    assert_int_equal(run_of(":bad", 2)->attempt, 1);
    assert_int_equal(run_of(":bad", 2)->at_ms, run_of(":bad", 1)->at_ms + 10000);
    assert_string_not_equal(run_of(":bad", 2)->key, run_of(":bad", 1)->key);
    expect_letters("x", 0, 1, ":MESH_EINVAL");
    call("x", ":forget");
    mesh_test_settle();
    expect_letters("x", 0, 0, "");
}

TEST_RUNS(a_failed_snapshot_is_an_attempt_and_a_failed_start_is_not, BOTH_STORES)
{
    t.module.reminder_attempts = 3;
    start_node();
    call("x", "{:remind, :r, 1000, 0, :unsavable}");
    restart_node(false);
    t.restore_fails = true;
    mesh_test_advance(600000);
    assert_in_range(t.callbacks, 20, 40); /* the delay between the starts grows */
    expect_letters("x", 1, 0, "{:restore, :MESH_EINVAL}");
    t.restore_fails = false;
    assert_string_equal(call("x", "nil"), "0"); /* a call is not refused because of a back-off */
    mesh_test_advance(60000);
    expect_attempts(":unsavable", 3);
    expect_letters("x", 0, 1, ":MESH_ETOOBIG");
}

TEST_RUNS(setting_a_pending_reminder_again_keeps_its_attempts_and_key, BOTH_STORES)
{
    t.module.reminder_attempts = 4;
    t.restore_reminds = true;
    start_node();
    call("x", "{:remind, :r, 0, 0, :bad}");
    mesh_test_advance(1500);
    call("x", "{:remind, :r, 0, 0, :bad}");
    mesh_test_advance(60000);
    expect_attempts(":bad", 4);
    expect_letters("x", 0, 1, ":MESH_EINVAL");
}

TEST_RUNS(a_handler_that_a_stop_interrupts_is_no_attempt, BOTH_STORES)
{
    t.module.reminder_attempts = 1;
    start_node();
    call("x", "{:remind, :r, 10, 0, :interrupted}");
    mesh_test_advance(100);
    t.fixed = true;
    restart_node(false);
    mesh_test_advance(2000);
    assert_string_equal(call("x", "nil"), "1");
    expect_letters("x", 0, 0, "");
}

TEST_RUNS(a_handler_that_outlasts_a_stop_is_no_death, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 10, 0, :stuck}");
    call("sender", "{:post, :c, \"y\", :stuck}");
    for (int stops = 1; stops <= 4; stops++) {
        mesh_test_advance(3000);
        assert_int_equal(t.run_count, 2 * stops);
        assert_int_equal(mesh_node_begin_stop(t.node), MESH_OK);
        mesh_test_advance(200);
        t.fake.dead = true; /* nothing more is saved, as if the program had exited */
        restart_node(true);
    }
    for (int i = 0; i < t.run_count; i++)
        assert_int_equal(t.runs[i].attempt, 1);
}

TEST_RUNS(a_requested_retry_is_no_attempt_and_no_crash, BOTH_STORES)
{
    t.module.reminder_attempts = t.module.post_attempts = 1;
    start_node();
    static const char *const requests[] = {"{:remind, :r, 1, 0, :later}", "{:post, :c, \"x\", :later}"};
    for (int i = 0; i < 2; i++) {
        t.run_count = 0;
        t.retries_left = 12;
        call(i == 0 ? "x" : "sender", requests[i]);
        mesh_test_advance(100000);
        assert_int_equal(runs_of(":later"), 13);
        for (int n = 1; n < 13; n++) {
            assert_int_equal(t.runs[n].attempt, 1);
            assert_string_equal(t.runs[n].key, t.runs[0].key);
            assert_in_range(t.runs[n].now_ms - t.runs[n - 1].now_ms, 7000, 7100);
        }
    }
    assert_string_equal(call("x", "nil"), "26");
    assert_int_equal(stats_of(t.node).crashes, 0);
    expect_letters("x", 0, 0, "");
    expect_letters("sender", 0, 0, "");
}

TEST_RUNS(equal_reminders_have_different_keys, BOTH_STORES)
{
    start_node();
    t.repeats_left = 2;
    for (int i = 0; i < 4; i++) {
        call(i < 3 ? "x" : "y", "{:remind, :r, 0, 0, :again}");
        mesh_test_advance(10);
        call("x", i == 1 ? ":forget" : "nil");
    }
    assert_int_equal(t.run_count, 6);
    for (int i = 0; i < t.run_count; i++)
        for (int j = 0; j < i; j++)
            assert_string_not_equal(t.runs[i].key, t.runs[j].key);
    expect_letters("x", 0, 0, "");
}

static void set_reminder_and_forget(const char *message)
{
    call("x", message);
    mesh_test_advance(2 * KEY_MS);
    call("x", ":forget");
}

/*
 * The same id is used and forgotten five times, the last two times without `.short_lived`. All attempt keys must
 * differ.
 */
TEST_RUNS(a_short_lived_process_needs_no_row_to_keep_its_keys_unique, BOTH_STORES)
{
    t.module.short_lived = true;
    start_node();
    for (int i = 0; i < 3; i++) {
        set_reminder_and_forget(i < 2 ? "{:remind, :r, 0, 0, :good}" : "{:remind, :r, 90000, 0, :good}");
        assert_int_equal(stored("x").version.count, 0);
    }
    t.module.short_lived = false;
    restart_node(false);
    for (int i = 0; i < 2; i++)
        set_reminder_and_forget("{:remind, :r, 0, 0, :good}");
    assert_int_equal(t.run_count, 5);
    for (int i = 0; i < t.run_count; i++)
        for (int j = 0; j < i; j++)
            assert_string_not_equal(t.runs[i].key, t.runs[j].key);
}

TEST_RUNS(nor_after_failed_attempts_which_share_a_key, BOTH_STORES)
{
    t.module.short_lived = true;
    t.module.reminder_attempts = 3;
    start_node();
    set_reminder_and_forget("{:remind, :r, 0, 0, :bad}");
    expect_attempts(":bad", 3);
    assert_int_equal(stored("x").version.count, 0);
}

/* Without the row, a build without `.short_lived` would give the next equal reminder the same attempt key. */
TEST_RUNS(but_it_does_for_a_reminder_that_was_set_without_the_flag, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 1000, 0, :good}");
    t.module.short_lived = true;
    restart_node(false);
    set_reminder_and_forget("nil");
    assert_int_equal(t.run_count, 1);
    assert_int_not_equal(stored("x").version.count, 0);
}

/*
 * The attempt keys are fixed values, because a retry after an upgrade must give an external service the same key as
 * before.
 */
TEST_RUNS(the_key_of_a_message_never_changes, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 0, 0, :good}");
    call("sender", "{:post, :c, \"x\", :posted}");
    mesh_test_advance(10);
    assert_string_equal(run_of(":good", 0)->key, "e80288f462cc5a9deb66a488ff7a08c5");
    assert_string_equal(run_of(":posted", 0)->key, "cdff87f012acfeb2efe2604ce4a910f7");
}

TEST_RUNS(a_reminder_and_its_post_are_sampled_like_a_request, BOTH_STORES)
{
    struct spans *spans;
    const struct span *batch;
    start_node();
    assert_int_equal(spans_create(2 * SPANS_BATCH, &spans), MESH_OK);
    spans_close(spans); /* once the queue is closed, spans_await does not block */
    t.node->runtime.spans = spans;
    for (uint32_t one_in = 0; one_in < 2; one_in++) {
        spans_configure(spans, SPANS_BATCH, spans_one_in(one_in));
        call("x", "{:remind, :r, 10, 0, :forward}");
        mesh_test_advance(100);
        assert_int_equal(spans_await(spans, 0, &batch), 2 * one_in);
    }
    assert_true(batch[0].kind == SPAN_REMINDER && batch[1].kind == SPAN_POST);
    assert_memory_equal(batch[1].parent.span_id, batch[0].span_id, sizeof batch->span_id);
    t.node->runtime.spans = NULL;
    spans_destroy(spans);
}

/* ---- Reminders that are not saved yet ---- */

static bool take_a_second(struct fake *f)
{
    (void)f;
    wait_ns(1000000000);
    return true;
}

static int remind_from_task(mesh_node *node, void *due)
{
    mesh_buf payload;
    mesh_result result;
    mesh_buf_init(&payload);
    const bool is_due = *(const bool *)due;
    assert_int_equal(mesh_build(&payload, "{:remind, ~a, ~i, 0, :charge}", is_due ? mesh_str("r") : mesh_str("other"),
                                is_due ? 0 : 900000),
                     MESH_OK);
    const mesh_request request = {
        .capability = "c", .module = "Subject", .id = mesh_str("x"), .payload = mesh_buf_term(&payload)};
    const int rc = mesh_call(node, &request, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&payload);
    return rc;
}

/* Sets a due reminder while the save of another is in flight, and returns between the ends of the two saves. */
static void remind_behind_a_save(mesh_task *tasks[2])
{
    static bool is_due[2] = {false, true};
    fibers_model_threads();
    start_node();
    call("x", "nil");
    t.fake.reach = take_a_second;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(mesh_spawn(t.node, remind_from_task, &is_due[i], &tasks[i]), MESH_OK);
        mesh_test_advance(750);
    }
    t.fake.reach = NULL;
    assert_int_equal(fake_count_due(&t.fake, STORE_REMINDER, UINT64_MAX), 1);
}

TEST_RUNS(a_reminder_waits_for_the_save_of_its_step, BOTH_STORES)
{
    mesh_task *tasks[2];
    remind_behind_a_save(tasks);
    assert_int_equal(t.run_count, 0);
    for (int i = 0; i < 2; i++)
        assert_int_equal(mesh_await(tasks[i], MESH_NO_TIMEOUT, NULL), MESH_OK);
    mesh_test_advance(5000);
    expect_attempts(":charge", 1);
}

TEST_RUNS(a_reminder_whose_save_is_refused_does_not_fire, BOTH_STORES)
{
    const struct store_id x = {mesh_str("c"), mesh_str("Subject"), mesh_str("x")};
    mesh_task *tasks[2];
    remind_behind_a_save(tasks);
    fake_write(&t.fake, &x, (struct store_version){100, 1}, mesh_str("a\1")); /* the bytes encode the term 1 */
    assert_int_equal(mesh_await(tasks[0], MESH_NO_TIMEOUT, NULL), MESH_OK);
    mesh_test_advance(5000);
    int result = MESH_OK;
    assert_int_equal(mesh_await(tasks[1], MESH_NO_TIMEOUT, &result), MESH_OK);
    assert_int_equal(t.run_count, result == MESH_OK); /* the next activation may handle the call again */
}

/* ---- Reminders that a start sets ---- */

static void start_sleepy_node(void (*on_restore)(mesh_process *self))
{
    t.on_restore = on_restore;
    t.module.idle_timeout_ms = 300;
    start_node();
}

static void set_two_in_ten_seconds(mesh_process *self)
{
    assert_int_equal(mesh_remindf(self, "r", mesh_now_ms() + 10000, 0, ":new"), MESH_OK);
    assert_int_equal(mesh_remindf(self, "other", mesh_now_ms() + 10000, 10000, ":new"), MESH_OK);
}

TEST_RUNS(due_reminders_fire_before_a_start_replaces_them, BOTH_STORES)
{
    start_sleepy_node(set_two_in_ten_seconds);
    call("x", "{:remind, :r, 5000, 0, :old}");
    call("x", "{:remind, :other, 5000, 0, :old}");
    mesh_test_advance(36000);
    assert_int_equal(runs_of(":old"), 2);
    assert_int_equal(runs_of(":new"), 6);
    call("x", ":forget");
    expect_letters("x", 0, 0, "");
}

TEST_RUNS(a_start_does_not_reset_the_attempts_of_a_reminder, BOTH_STORES)
{
    t.module.reminder_attempts = 3;
    start_sleepy_node(set_two_in_ten_seconds);
    call("x", "{:remind, :r, 10, 0, :bad}");
    mesh_test_advance(500);
    call("x", "nil");
    t.on_restore = NULL; /* the reminder's successor is already saved */
    restart_node(false);
    mesh_test_advance(12000);
    expect_attempts(":bad", 3);
    assert_int_equal(runs_of(":new"), 2);
}

static void set_every_ten_seconds(mesh_process *self)
{
    assert_int_equal(mesh_remind_everyf(self, "r", 0, "nil"), MESH_EINVAL);
    assert_int_equal(mesh_remind_everyf(self, "r", 10000, "~i", t.callbacks / 8), MESH_OK);
}

/* The process starts again for each call and each firing. Some of these starts change the reminder's message. */
TEST_RUNS(a_repeating_reminder_keeps_its_phase_across_starts, BOTH_STORES)
{
    start_sleepy_node(set_every_ten_seconds);
    call("x", "{:remind, :r, 10000, 10000, nil}");
    for (int i = 0; i < 15; i++) {
        mesh_test_advance(7000);
        call("x", "nil");
    }
    assert_int_equal(t.run_count, 10);
    for (int i = 1; i < t.run_count; i++)
        assert_int_equal(t.runs[i].at_ms, t.runs[i - 1].at_ms + 10000);
}

static void change_own_setting(mesh_process *self)
{
    assert_int_equal(mesh_cancel_reminder(self, "r"), MESH_OK);
    assert_int_equal(mesh_remindf(self, "r", 0, 0, ":first"), MESH_OK);
    assert_int_equal(mesh_remindf(self, "r", 0, 0, ":second"), MESH_OK);
}

TEST_RUNS(a_start_can_cancel_a_due_reminder_and_replace_its_own, BOTH_STORES)
{
    start_sleepy_node(change_own_setting);
    call("x", "{:remind, :r, 5000, 0, :old}");
    mesh_test_advance(10000);
    assert_int_equal(t.run_count, 1);
    expect_attempts(":second", 1);
}

/* ---- Posts ---- */

TEST_RUNS(failing_posts_do_not_lock_their_receiver, BOTH_STORES)
{
    t.module.post_attempts = 10;
    t.module.post_retry_ms = 2;
    start_node();
    call("a", "{:post, :c, \"hub\", :poison}");
    call("a", "{:post, :c, \"hub\", :good}");
    call("b", "{:post, :c, \"hub\", :messy}");
    for (int i = 0; i < 200; i++) {
        assert_string_equal(call("hub", "nil"), runs_of(":good") == 0 ? "0" : "1");
        mesh_test_advance(10);
    }
    expect_attempts(":poison", 10);
    expect_attempts("returned :poison", 1);
    assert_true(run_of("returned :poison", 0) < run_of(":good", 0));
    expect_letters("hub", 0, 0, "");
    expect_letters("a", 0, 0, "");
    assert_int_equal(stats_of(t.node).refused, 0);
}

TEST_RUNS(a_failing_return_becomes_a_dead_letter_that_can_be_retried, BOTH_STORES)
{
    start_node();
    call("a", "{:post, :c, \"b\", :bad}");
    call("a", "{:post, :c, \"b\", :good}");
    mesh_test_advance(20000);
    expect_attempts(":bad", ATTEMPTS_POST_MAX);
    expect_attempts("returned :bad", ATTEMPTS_POST_MAX);
    expect_attempts(":good", 1);
    expect_letters("a", 0, 1, ":MESH_EINVAL");
    retry_dead_letter("a");
    mesh_test_advance(20000);
    assert_int_equal(runs_of("returned :bad"), 2 * ATTEMPTS_POST_MAX);
    expect_letters("a", 0, 1, ":MESH_EINVAL");
    t.fixed = true;
    retry_dead_letter("a");
    mesh_test_advance(20000);
    assert_int_equal(runs_of(":bad"), ATTEMPTS_POST_MAX); /* the post itself is never sent again */
    assert_string_equal(run_of("returned :bad", 2 * ATTEMPTS_POST_MAX)->key, run_of("returned :bad", 0)->key);
    assert_string_equal(call("a", "nil"), "1");
    expect_letters("a", 0, 0, "");
}

TEST_RUNS(a_retry_without_handle_info_keeps_the_dead_letter, BOTH_STORES)
{
    t.module.handle_info = NULL;
    start_node();
    call("a", "{:post, :c, \"b\", :poison}");
    mesh_test_advance(20000);
    retry_dead_letter("a");
    mesh_test_advance(20000);
    expect_letters("a", 0, 1, "the sender has no handle_returned");
    t.module.handle_info = subject_info;
    retry_dead_letter("a");
    mesh_test_advance(20000);
    expect_attempts("returned :poison", 1);
    expect_letters("a", 0, 0, "");
}

TEST_RUNS(a_waiting_post_is_reported_and_is_no_failed_call, BOTH_STORES)
{
    start_node();
    call("a", "{:post, :gone, \"b\", :good}");
    mesh_test_advance(20000);
    assert_int_equal(t.waiting_logs, 1);
    expect_letters("a", 1, 0, "MESH_ENOCAPABILITY");
    assert_int_equal(stats_of(t.node).refused, 0);
    assert_true(stats_of(t.node).post_retries > 8);
    assert_int_equal(mesh_register_capability(t.node, "gone", NULL), MESH_OK);
    mesh_test_advance(10000);
    expect_attempts(":good", 1);
    expect_letters("a", 0, 0, "");
}

/* ---- Housekeeping ---- */

static const char *call_once(const char *id, const char *key)
{
    const mesh_request request = {.capability = "c", .module = "Subject", .id = mesh_str(id)};
    static char printed[16];
    mesh_result result;
    assert_int_equal(mesh_call_once(t.node, &request, mesh_str(key), &result), MESH_OK);
    mesh_inspect_text(result.value, printed, sizeof printed);
    mesh_result_release(&result);
    return printed;
}

/* Deletes the reminder of "x" but leaves its attempt row, as an earlier release does when it completes a reminder. */
static void complete_reminder_as_an_earlier_release(void)
{
    call("x", "{:remind, :r, 500, 0, :bad}");
    mesh_test_advance(1000);
    const struct stored s = stored("x");
    const struct store_row row = {.part = STORE_REMINDER, .name = mesh_str("r")};
    struct store_save save = {.of = id_of("x"),
                              .expected = s.version,
                              .version = {s.version.count + 1, 1},
                              .rows = &row,
                              .row_count = 1,
                              .done = assert_save_succeeded};
    mesh_test_crash(t.node);
    store_put(t.store, &save);
    mesh_test_settle();
    start_node();
    assert_int_equal(stored("x").count[STORE_REMINDER], 0);
    assert_int_equal(stored("x").count[STORE_ATTEMPT], 1);
}

TEST_RUNS(an_attempt_does_not_outlive_its_reminder, BOTH_STORES)
{
    start_node();
    complete_reminder_as_an_earlier_release();
    assert_string_equal(call("x", "nil"), "0");
    assert_int_equal(stored("x").count[STORE_ATTEMPT], 0);
    complete_reminder_as_an_earlier_release();
    call("x", ":forget");
    assert_int_equal(stored("x").count[STORE_ATTEMPT], 0);
    complete_reminder_as_an_earlier_release();
    struct stored_edit forget = {.of = id_of("x")};
    assert_int_equal(stored_edits_run(t.store, &forget, 1, UINT64_MAX), MESH_OK);
    assert_int_equal(stored("x").count[STORE_ATTEMPT], 0);
}

TEST_RUNS(keys_do_not_revive_a_forgotten_process, BOTH_STORES)
{
    start_node();
    assert_string_equal(call_once("x", "k"), "0");
    call("x", ":forget");
    restart_node(false);
    t.callbacks = 0;
    assert_string_equal(call_once("x", "k"), "0");
    mesh_test_advance(UINT64_C(3) * KEY_MS);
    assert_int_equal(t.callbacks, 0);
    assert_int_equal(stats_of(t.node).processes, 0);
    assert_int_equal(stored("x").version.count, 0);
}

TEST_RUNS(posts_do_not_revive_a_forgotten_sender, BOTH_STORES)
{
    start_node();
    call("a", "{:post, :later, \"b\", :poison}");
    call("a", "{:post, :later, \"b\", :good}");
    call("a", ":forget");
    mesh_test_settle();
    t.callbacks = 0;
    mesh_test_advance(600000);
    assert_int_equal(t.callbacks, 0);
    assert_int_equal(mesh_register_capability(t.node, "later", NULL), MESH_OK);
    mesh_test_advance(60000);
    expect_attempts(":good", 1);
    assert_int_equal(runs_of("returned :poison"), 0);
    expect_letters("a", 0, 1, "the sender was forgotten");
    const struct store_id of = id_of("a");
    struct store_version version;
    assert_string_equal(fake_state(&t.fake, &of, &version), "");
}

/* The dashboard and `mesh show` find the pid of a dormant process, and send it a system message. */
TEST_RUNS(its_pid_does_not_revive_a_forgotten_sender, BOTH_STORES)
{
    static const uint8_t get_state[] = {119, 9, 'g', 'e', 't', '_', 's', 't', 'a', 't', 'e'};
    const mesh_term term = {.data = get_state, .len = sizeof get_state};
    struct class *class;
    mesh_pid pid;
    int error = MESH_OK;
    start_node();
    struct runtime *rt = &t.node->runtime;
    call("a", "{:post, :gone, \"b\", :good}");
    call("a", ":forget");
    mesh_test_advance(3000);
    t.callbacks = 0;
    assert_int_equal(runtime_class_here(rt, "Subject", "c", &class), MESH_OK);
    const uint64_t number = route_number(rt, class, mesh_str("a"));
    const struct signal request = {.kind = MESSAGE_SYSTEM, .context = &error, .term = term};
    runtime_pid(rt, number, &pid);
    assert_int_equal(incoming_send_to_pid(rt, NULL, number, &request, keep_error), MESH_OK);
    mesh_test_settle();
    assert_int_equal(error, MESH_ENOPROCESS);
    assert_int_equal(mesh_send(t.node, &pid, term), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_exit(t.node, &pid, term), MESH_OK);
    mesh_test_advance(3000);
    assert_int_equal(t.callbacks, 0);
    assert_int_equal(stored("a").count[STORE_STATE], 0);
    assert_int_equal(mesh_register_capability(t.node, "gone", NULL), MESH_OK);
    mesh_test_advance(10000);
    expect_attempts(":good", 1);
}

static void call_with_init_arg(mesh_node *node)
{
    static const uint8_t seven[] = {97, 7};
    const mesh_request request = {
        .capability = "c", .module = "Subject", .id = mesh_str("a"), .init_arg = {.data = seven, .len = sizeof seven}};
    mesh_result result;
    assert_int_equal(mesh_call(node, &request, &result), MESH_OK);
    mesh_result_release(&result);
}

static int call_in_task(mesh_node *node, void *arg)
{
    (void)arg;
    call_with_init_arg(node);
    return MESH_OK;
}

TEST_RUNS(a_dormant_process_starts_with_its_init_arg, BOTH_STORES)
{
    start_node();
    call("a", "{:post, :gone, \"b\", :good}");
    call("a", ":forget");
    mesh_test_advance(3000);
    assert_int_equal(stats_of(t.node).processes, 1);
    assert_int_equal(mesh_spawn(t.node, call_in_task, NULL, NULL), MESH_OK);
    mesh_test_settle();
    assert_string_equal(t.init_arg, "7");
}

/* ---- Suspects ---- */

TEST_RUNS(a_second_signal_gives_a_message_up, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 10, 20000, :signal}");
    call("a", "{:post, :c, \"y\", :signal}");
    mesh_test_advance(UINT64_C(10) * QUARANTINE_MS);
    assert_int_equal(runs_of(":signal"), 4);
    assert_true(run_of(":signal", 2)->now_ms >= QUARANTINE_MS);
    assert_int_equal(run_of(":signal", 3)->attempt, 2);
    assert_int_equal(runs_of("returned :signal"), 2);
    expect_letters("x", 0, 1, "SIGSEGV");
    assert_int_equal(stored("x").count[STORE_REMINDER], 0);
    t.fixed = true;
    retry_dead_letter("x");
    mesh_test_advance(UINT64_C(10) * QUARANTINE_MS);
    expect_letters("x", 0, 0, "");
    assert_int_equal(stored("x").count[STORE_REMINDER], 1); /* the reminder is stored, and so repeats again */
}

TEST_RUNS(a_suspect_that_hangs_delays_the_others_for_a_limited_time, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 10, 0, :hang}");
    call("y", "{:remind, :r, 10000, 0, :signal}");
    mesh_test_advance(UINT64_C(4) * QUARANTINE_MS);
    assert_int_equal(runs_of(":hang"), 2);
    assert_int_equal(runs_of(":signal"), 2);
    assert_true(run_of(":signal", 1)->now_ms >= run_of(":hang", 1)->now_ms + QUARANTINE_MS);
    t.fixed = true;
    mesh_test_advance(UINT64_C(20) * QUARANTINE_MS);
}

TEST_RUNS(the_retry_of_a_stopped_reminder_can_cancel_it, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 10, 20000, :signal}");
    mesh_test_advance(UINT64_C(10) * QUARANTINE_MS);
    t.fixed = t.cancels = true;
    retry_dead_letter("x");
    mesh_test_advance(UINT64_C(10) * QUARANTINE_MS);
    assert_int_equal(runs_of(":signal"), 3);
    assert_int_equal(stored("x").count[STORE_REMINDER], 0);
    expect_letters("x", 0, 0, "");
}

/* Advances the clock by `ms`, and restarts the node whenever a handler has simulated its death. */
static void advance_with_restarts(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += 100) {
        mesh_test_advance(100);
        if (t.fake.dead)
            restart_node(true);
    }
}

TEST_RUNS(notes_find_a_message_that_kills_its_node, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 50, 0, :kill}");
    call("x", "{:remind, :other, 5000, 0, :good}");
    advance_with_restarts(UINT64_C(4) * QUARANTINE_MS);
    assert_int_equal(runs_of(":kill"), 3);
    assert_true(run_of(":kill", 2)->now_ms - run_of(":kill", 1)->now_ms >= QUARANTINE_MS);
    assert_string_equal(run_of(":kill", 2)->key, run_of(":kill", 0)->key);
    assert_in_range(run_of(":good", 0)->now_ms, 5000, 5200);
    expect_letters("x", 0, 1, "its node died during an attempt");
}

/* The node dies before it can save the fact that the handler has read its attempt key. */
TEST_RUNS(a_reminder_does_not_inherit_the_key_of_one_that_killed_its_node, BOTH_STORES)
{
    start_node();
    call("x", "{:remind, :r, 0, 0, :kill}");
    advance_with_restarts(UINT64_C(4) * QUARANTINE_MS);
    expect_letters("x", 0, 1, "its node died during an attempt");
    t.fixed = true;
    call("x", "{:remind, :r, 0, 0, :kill}");
    mesh_test_advance(1000);
    assert_int_equal(runs_of(":kill"), 4);
    assert_string_not_equal(run_of(":kill", 3)->key, run_of(":kill", 0)->key);
}
