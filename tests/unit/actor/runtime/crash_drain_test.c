/* Tests of the emergency drain after a fatal signal in a handler. Child processes print the errors that callers got and
 * the processes that ended. */
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh.h>

#include "actor/runtime/crash/crash_drain.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/record.h"
#include "support/store/folder.h"
#include "unit/actor/runtime/child.h"

static volatile bool endless = true;
static atomic_int parked;
static atomic_bool printing;
static mesh_node *node;

static void say(const char *what, mesh_bytes id)
{
    dprintf(STDERR_FILENO, "%s %.*s\n", what, (int)id.len, (const char *)id.data);
}

/* ---- A module that executes its request ---- */

static mesh_request request_to(const char *id, const char *text, mesh_buf *buf)
{
    parse_new(buf, text);
    return (mesh_request){.module = "Worker",
                          .capability = "work",
                          .id = mesh_str(id),
                          .payload = mesh_buf_term(buf),
                          .timeout_ms = 60000};
}

static int call(const char *id, const char *text, mesh_result *result)
{
    mesh_buf buf;
    mesh_request r = request_to(id, text, &buf);
    int rc = mesh_call(node, &r, result);
    mesh_buf_fini(&buf);
    return rc;
}

static void yield_until_two(void *arg)
{
    (void)arg;
    while (atomic_load(&parked) < 2)
        sched_yield();
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_result result;
    (void)state;
    if (mesh_match(message, ":crash") == MESH_OK) {
        segfault();
    } else if (mesh_match(message, ":crash_when_two_wait") == MESH_OK) {
        mesh_blocking(node, yield_until_two, NULL);
        segfault();
    } else if (mesh_match(message, ":abort") == MESH_OK) {
        abort();
    } else if (mesh_match(message, ":owe") == MESH_OK) {
        atomic_fetch_add(&parked, 1);
        return MESH_OK; /* the caller gets no reply */
    } else if (mesh_match(message, ":wait") == MESH_OK) {
        atomic_fetch_add(&parked, 1);
        int rc = call("silent", ":owe", &result);
        say(mesh_error_name(rc), mesh_id(self));
        return MESH_OK; /* the caller gets no reply */
    } else if (mesh_match(message, ":spin") == MESH_OK) {
        atomic_fetch_add(&parked, 1);
        while (endless)
            sched_yield();
    }
    return mesh_reply(from, message);
}

static void terminate(mesh_process *self, void *state, mesh_term reason)
{
    char text[64];
    mesh_bytes id = mesh_id(self);
    (void)state;
    say(mesh_inspect_text(reason, text, sizeof text), id);
    if (id.len == 6 && memcmp(id.data, "second", 6) == 0)
        segfault();
}

/* Waits until the main thread has printed its results. */
static void await_main_thread(void *context)
{
    (void)context;
    say("flushed", mesh_str(""));
    while (atomic_load(&printing))
        sched_yield();
}

static void start(uint32_t workers, uint32_t drain_ms)
{
    const mesh_module module = {
        .size = sizeof module, .name = "Worker", .state_size = 1, .handle_call = handle_call, .terminate = terminate};
    node = new_node((mesh_node_options){.workers = workers,
                                        .drain_ms = drain_ms,
                                        .log_level = MESH_LOG_ERROR,
                                        .crash_reports = true,
                                        .crash_flush = await_main_thread});
    serve_module(node, &module, "work");
}

static void told(void *context, int error, const mesh_result *result)
{
    char text[64], line[128];
    mesh_inspect_text(result->value, text, sizeof text);
    snprintf(line, sizeof line, "%s was told %s", (const char *)context, mesh_error_name(error));
    say(line, mesh_str(text));
}

static void call_async(const char *id, const char *text, const char *who)
{
    mesh_buf buf;
    mesh_request r = request_to(id, text, &buf);
    assert_int_equal(mesh_call_async(node, &r, told, (void *)who), MESH_OK);
    mesh_buf_fini(&buf);
}

static void await_parked(int n)
{
    while (atomic_load(&parked) < n)
        sched_yield();
}

/* Crashes a process by a call from this thread, and prints the call's outcome. */
static void crash(const char *text)
{
    mesh_result result;
    atomic_store(&printing, true);
    told("the caller", call("crasher", text, &result), &result);
    mesh_result_release(&result);
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(node, &health), MESH_OK);
    say("health:", mesh_str(mesh_health_name(health.state)));
    say("later calls:", mesh_str(mesh_error_name(call("other", ":echo", &result))));
    atomic_store(&printing, false);
    mesh_node_stop(node); /* this call does not return, since the drain ends the program */
}

/* ---- Child scenarios ---- */

static void crash_among_others(const char *text)
{
    mesh_result result;
    start(2, 0);
    assert_int_equal(call("idle", ":echo", &result), MESH_OK);
    mesh_result_release(&result);
    call_async("crasher", ":owe", "who is owed");
    call_async("waiter", ":wait", "who called the waiter");
    await_parked(2);
    crash(text);
}

/* A second call is queued behind the crashing one. */
static void crash_with_a_mailbox(const char *text)
{
    (void)text;
    start(2, 0);
    call_async("crasher", ":crash_when_two_wait", "the first");
    call_async("crasher", ":echo", "the second");
    atomic_store(&parked, 2);
    mesh_node_stop(node);
}

static void crash_beside_a_spinner(const char *text)
{
    (void)text;
    start(2, 200);
    call_async("spinner", ":spin", "nobody");
    await_parked(1);
    crash(":crash");
}

/* The only worker crashes twice. The remaining processes must still be terminated. */
static void crash_twice(const char *text)
{
    static const char *const ids[] = {"second", "a", "b", "c", "d"};
    mesh_result result;
    (void)text;
    start(1, 0);
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        assert_int_equal(call(ids[i], ":echo", &result), MESH_OK);
        mesh_result_release(&result);
    }
    crash(":abort");
}

/* Crashes a handler on a node that can start no further threads, as if the system refused them. */
static void crash_without_threads(const char *text)
{
    start(2, 200);
    node->runtime.crash.threads.max = 0;
    /* Otherwise the watchdog could move the worker to another thread during a slow stack trace. */
    node->runtime.worker_threads.max = 0;
    call_async("crasher", text, "nobody");
    for (;;)
        pause();
}

static int crash_here(mesh_node *n, void *arg)
{
    (void)n;
    (void)arg;
    segfault();
    return 0;
}

static void crash_in_a_task(const char *text)
{
    mesh_result result;
    mesh_task *task;
    (void)text;
    start(2, 0);
    assert_int_equal(call("idle", ":echo", &result), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_spawn(node, crash_here, NULL, &task), MESH_OK);
    mesh_await(task, 60000, NULL);
}

/* ---- A durable process that crashes with earlier steps in its gate ---- */

enum { DEPOSITS = 50 };

static void send_in_every_way(mesh_process *self, mesh_term message)
{
    const mesh_request to = {.module = "Worker", .capability = "work", .id = mesh_id(self)};
    mesh_pid pid;
    mesh_self(self, &pid);
    assert_int_equal(mesh_cast(node, &to), MESH_OK);
    assert_int_equal(mesh_send(node, &pid, message), MESH_OK);
    assert_int_equal(mesh_gen_cast(node, &(mesh_server){.pid = &pid}, message), MESH_OK);
}

/* Replies and sends messages before it crashes, so that the crashing step has output waiting in the gate too. */
static int deposit(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    while (atomic_load(&parked) == 0) /* waits until the test has queued all calls */
        sched_yield();
    if (mesh_match(message, ":crash") == MESH_OK)
        send_in_every_way(self, message);
    const int rc = mesh_replyf(from, "~i", ++*(int64_t *)state);
    if (mesh_match(message, ":crash") == MESH_OK)
        segfault();
    return rc;
}

static void crash_behind_deposits(const char *file)
{
    mesh_store *store;
    assert_int_equal(mesh_store_open(file, &store, NULL), MESH_OK);
    const mesh_module module = {.size = sizeof module,
                                .name = "Worker",
                                .state_size = sizeof(int64_t),
                                .handle_call = deposit,
                                .snapshot = snapshot_int64,
                                .restore = restore_int64,
                                .durable = true};
    node = new_node((mesh_node_options){.workers = 1, .crash_reports = true, .store = store});
    serve_module(node, &module, "work");
    for (int i = 0; i < DEPOSITS; i++)
        call_async("account", ":deposit", "a depositor");
    call_async("account", ":crash", "the last");
    atomic_store(&parked, 1);
    for (;;)
        pause();
}

/* ---- Expectations ---- */

static struct end end;

/*
 * Runs a scenario in a child, and checks that the drain ends before its time limit. A busy machine can slow it down, so
 * a slow run is repeated for up to a minute.
 */
static void run(void (*fn)(const char *), const char *text, int signal)
{
    const uint64_t until_ns = clock_now_ns() + 60 * UINT64_C(1000000000);
    uint64_t took_ns;
    do {
        uint64_t before_ns = clock_now_ns();
        in_child(fn, text, &end);
        assert_killed(&end, signal);
        took_ns = clock_now_ns() - before_ns;
    } while (took_ns >= DRAIN_TIME_CRASH_MAX_MS * UINT64_C(1000000) && clock_now_ns() < until_ns);
    assert_true(took_ns < DRAIN_TIME_CRASH_MAX_MS * UINT64_C(1000000));
}

static void assert_error_logged(const char *message, const char *fields)
{
    char line[160];
    snprintf(line, sizeof line, " ERROR %s%s%s\n", message, fields[0] != '\0' ? " " : "", fields);
    assert_says(&end, line);
    signal_record("log error", message);
}

TEST(callers_fail_and_other_processes_end)
{
    static const char *const texts[] = {":crash", ":abort"}, *const names[] = {"SIGSEGV", "SIGABRT"};
    static const int signals[] = {SIGSEGV, SIGABRT};
    for (int i = 0; i < 2; i++) {
        char line[64];
        run(crash_among_others, texts[i], signals[i]);
        snprintf(line, sizeof line, "mesh: crashed by %s", names[i]);
        assert_says(&end, line);
        snprintf(line, sizeof line, "the caller was told MESH_ECRASHED :%s\n", names[i]);
        assert_says(&end, line);
        assert_says(&end, "health: crashed\n");
        signal_record("health", "crashed");
        assert_says(&end, "later calls: MESH_ESTOPPING\n");
        assert_says(&end, "who is owed was told MESH_ENOREPLY");
        /* The error that the waiter's pending call gets depends on which process was asked to end first. */
        assert_true(strstr(end.text, "MESH_ESTOPPING waiter\n") != NULL ||
                    strstr(end.text, "MESH_ENOREPLY waiter\n") != NULL);
        assert_says(&end, "who called the waiter was told MESH_E");
        assert_says(&end, ":shutdown idle\n");
        assert_says(&end, ":shutdown waiter\n");
        snprintf(line, sizeof line, "signal=%s module=Worker id=\"crasher\"", names[i]);
        assert_error_logged("handler crashed; draining node and exiting", line);
        assert_null(strstr(strstr(end.text, "flushed"), ":shutdown"));
        /* The crashed process is not terminated, since its state may be corrupt. */
        assert_null(strstr(end.text, ":shutdown crasher"));
    }
}

TEST(queued_calls_fail)
{
    run(crash_with_a_mailbox, "", SIGSEGV);
    assert_says(&end, "the first was told MESH_ECRASHED :SIGSEGV\n");
    assert_says(&end, "the second was told MESH_ECRASHED :SIGSEGV\n");
}

TEST(the_drain_is_bounded)
{
    run(crash_beside_a_spinner, "", SIGSEGV);
    assert_says(&end, "the caller was told MESH_ECRASHED");
}

TEST(a_second_crash_does_not_end_the_drain)
{
    run(crash_twice, "", SIGABRT);
    assert_says(&end, ":shutdown second\n");
    assert_says(&end, ":shutdown a\n");
    assert_says(&end, ":shutdown d\n");
    assert_says(&end, "flushed");
    assert_non_null(strstr(strstr(end.text, "mesh: crashed by") + 1, "mesh: crashed by SIGSEGV at 0x0"));
}

TEST_WITH(earlier_durable_steps_are_saved_and_answered, folder_make, folder_remove)
{
    const mesh_store_key key = {.capability = "work", .module = "Worker", .id = mesh_str("account")};
    mesh_store *store;
    mesh_buf saved;
    in_child(crash_behind_deposits, folder_path("accounts.db"), &end);
    assert_killed(&end, SIGSEGV);
    for (int i = 1; i <= DEPOSITS; i++) {
        char line[64];
        snprintf(line, sizeof line, "a depositor was told MESH_OK %d\n", i);
        assert_says(&end, line);
    }
    assert_says(&end, "the last was told MESH_ECRASHED :SIGSEGV\n");
    int64_t balance = 0;
    mesh_buf_init(&saved);
    assert_int_equal(mesh_store_open(folder_path("accounts.db"), &store, NULL), MESH_OK);
    assert_int_equal(store->load(store->context, &key, &saved), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&saved), "~i", &balance), MESH_OK);
    assert_int_equal(balance, DEPOSITS);
    mesh_buf_fini(&saved);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

TEST(a_crash_without_spare_threads_is_logged_and_ends_the_program)
{
    in_child(crash_without_threads, ":crash", &end);
    assert_killed(&end, SIGSEGV);
    assert_error_logged("cannot replace worker thread after handler crash", "");
}

TEST(a_task_that_crashes_drains_the_node_too)
{
    run(crash_in_a_task, "", SIGSEGV);
    assert_says(&end, "in a task");
    assert_says(&end, ":shutdown idle\n");
}
