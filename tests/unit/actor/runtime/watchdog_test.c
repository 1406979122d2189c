/* Tests of when the watchdog parks and wakes, and of the handlers that it times. */

#include <mesh.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"

TEST(test_a_worker_may_wake_a_stopped_watchdog)
{
    struct runtime *rt = must_align(_Alignof(struct runtime), sizeof *rt);
    rt->limits = limits_create(watchdog_on_limit, &rt->watchdog);
    assert_int_equal(watchdog_start(&rt->watchdog, rt), MESH_OK);
    watchdog_stop(&rt->watchdog);
    atomic_store(&rt->watchdog.parked, true);
    watchdog_notice(&rt->watchdog);
    assert_false(atomic_load(&rt->watchdog.parked));
    assert_int_equal(pthread_mutex_trylock(&rt->watchdog.lock), 0); /* this fails if the lock has been destroyed */
    pthread_mutex_unlock(&rt->watchdog.lock);
    watchdog_fini(&rt->watchdog);
    free(rt->limits);
    free(rt);
}

#define SECOND_NS UINT64_C(1000000000)
#define AWAIT(condition)                                                                                               \
    for (const uint64_t until_ns = clock_now_ns() + 60 * SECOND_NS; !(condition); wait_ns(SECOND_NS / 1000))           \
    assert_true(clock_now_ns() < until_ns)

static atomic_int reports;

static void count_reports(void *context, const mesh_log_event *event)
{
    (void)context;
    atomic_fetch_add(&reports, strcmp(event->message, "log messages suppressed by rate limit") == 0);
}

static void suppress_a_message(mesh_node *node, uint64_t now_ns)
{
    struct log_limit none = LOG_LIMIT(0);
    assert_false(log_admit(&node->runtime.log, &none, now_ns, MESH_LOG_WARN, "flood"));
}

TEST(test_suppressed_messages_are_reported_when_idle_and_at_a_stop)
{
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .log = count_reports});
    AWAIT(atomic_load(&node->runtime.watchdog.parked));
    /* The report is due only after the watchdog would park again. */
    suppress_a_message(node, clock_now_ns() - SECOND_NS * 9 / 10);
    AWAIT(atomic_load(&reports) == 1);
    suppress_a_message(node, clock_now_ns() + 3600 * SECOND_NS);
    mesh_node_stop(node);
    assert_int_equal(atomic_load(&reports), 2);
}

static void request_report(struct runtime *rt)
{
    (void)log_admit(&rt->log, &(struct log_limit)LOG_LIMIT(0), 0, MESH_LOG_WARN, "flood");
}

/*
 * A log callback that runs at the end of each turn of the watchdog. After the last idle turn, it acts like a worker
 * that wakes up.
 */
static void wake_before_parking(void *context, const mesh_log_event *event)
{
    static int turns;
    struct runtime *rt = context;
    if (event->count == 0) /* ignores the warning about membarrier */
        return;
    if (++turns < WATCHDOG_IDLE_TURNS) {
        request_report(rt);
        return;
    }
    atomic_store(&rt->watchdog.stuck, 1); /* the watchdog's next turn resets this count */
    atomic_store(&rt->sleepers, 0);
    watchdog_notice(&rt->watchdog);
}

TEST(test_a_worker_that_wakes_just_before_the_watchdog_parks_is_watched)
{
    struct runtime *rt = must_align(_Alignof(struct runtime), sizeof *rt);
    rt->limits = limits_create(watchdog_on_limit, &rt->watchdog);
    rt->sleepers = rt->worker_count = 1;
    log_init(&rt->log, MESH_LOG_WARN, wake_before_parking, rt);
    request_report(rt);
    assert_int_equal(watchdog_start(&rt->watchdog, rt), MESH_OK);
    AWAIT(atomic_load(&rt->sleepers) == 0 && atomic_load(&rt->watchdog.stuck) == 0);
    watchdog_stop(&rt->watchdog);
    watchdog_fini(&rt->watchdog);
    free(rt->limits);
    free(rt);
}

/* ---- Loops that must not keep the only worker ---- */

static int set_flag(mesh_node *node, void *flag)
{
    (void)node;
    atomic_store((atomic_bool *)flag, true);
    return MESH_OK;
}

static void run_task(mesh_node *node, mesh_task_fn fn, void *arg)
{
    mesh_task *task;
    int rc;
    assert_int_equal(mesh_spawn(node, fn, arg, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 0, &rc), MESH_OK);
    assert_int_equal(rc, MESH_OK);
}

static void end_at_once(void *arg, struct task_job *job)
{
    (void)arg;
    task_end(job);
}

/*
 * Suspends repeatedly in waits that end at once, as two tasks that take turns in mesh_blocking do. Fails if another
 * task gets no turn meanwhile.
 */
static int wait_briefly(mesh_node *node, void *flag)
{
    int rc = mesh_spawn(node, set_flag, flag, NULL);
    for (int i = 0; i < 100 && rc == MESH_OK; i++)
        rc = task_suspend(end_at_once, NULL);
    return atomic_load((atomic_bool *)flag) ? rc : MESH_ETIMEOUT;
}

TEST(test_short_waits_let_other_work_run)
{
    static atomic_bool flag;
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    run_task(node, wait_briefly, &flag);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

static atomic_bool has_timed_out;

static void note_timeout(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    has_timed_out = error == MESH_ETIMEOUT;
}

/* Begins a call that gets no reply. It can time out only when the worker polls. */
static int start_timeout(mesh_node *node)
{
    const mesh_request to = {.capability = "shop", .module = "Silent", .id = mesh_str("s"), .timeout_ms = 5};
    has_timed_out = false;
    return mesh_call_async(node, &to, note_timeout, NULL);
}

static mesh_node *start_with_silent_module(void)
{
    const mesh_module module = {.size = sizeof module, .name = "Silent", .handle_call = never_reply};
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    serve_module(node, &module, "shop");
    return node;
}

/* Computes for a while after each await, and fails if the worker has not polled by the last one. */
static int await_finished_tasks(mesh_node *node, void *unused)
{
    enum { TASKS = 5000 };
    static mesh_task *tasks[TASKS];
    static atomic_bool flag;
    (void)unused;
    for (size_t i = 0; i < TASKS; i++)
        assert_int_equal(mesh_spawn(node, set_flag, &flag, &tasks[i]), MESH_OK);
    assert_int_equal(mesh_await(tasks[TASKS - 1], 0, NULL), MESH_OK);
    assert_int_equal(start_timeout(node), MESH_OK);
    /* The awaits that have restarted the watchdog's clock; on a busy machine, the watchdog takes over despite them. */
    int restarts = 0;
    for (size_t i = 0; i < TASKS - 1; i++) {
        const struct thread_slot *thread = thread_slot_current();
        const uint32_t turn = thread->turn;
        assert_int_equal(mesh_await(tasks[i], 0, NULL), MESH_OK);
        restarts += thread_slot_current() == thread && thread->turn != turn;
        for (const uint64_t until_ns = clock_now_ns() + 500000; !has_timed_out && clock_now_ns() < until_ns;)
            continue;
    }
    return restarts < TASKS / 2 && (has_timed_out || node->runtime.watchdog.only_reports) ? MESH_OK : MESH_ETIMEOUT;
}

TEST(test_awaiting_finished_tasks_does_not_stall_timers)
{
    mesh_node *node = start_with_silent_module();
    run_task(node, await_finished_tasks, NULL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/*
 * Awaits queued tasks in turn, so that each wait ends after one task. Returns MESH_OK if the worker reaches the end of
 * its queue within a fifth of the waits.
 */
static int await_tasks_in_turn(mesh_node *node, void *unused)
{
    enum { TASKS = 5000 };
    static mesh_task *tasks[TASKS];
    static atomic_bool flag, is_at_end;
    size_t steps = 0;
    (void)unused;
    for (size_t i = 0; i < TASKS; i++)
        assert_int_equal(mesh_spawn(node, set_flag, i < TASKS - 1 ? &flag : &is_at_end, &tasks[i]), MESH_OK);
    for (size_t i = 0; i < TASKS; i++) {
        assert_int_equal(mesh_await(tasks[i], 0, NULL), MESH_OK);
        steps += !is_at_end;
        for (const uint64_t until_ns = clock_now_ns() + 500000; !is_at_end && clock_now_ns() < until_ns;)
            continue;
    }
    return steps < TASKS / 5 ? MESH_OK : MESH_ETIMEOUT;
}

TEST(test_computing_between_short_waits_does_not_starve_the_run_queue)
{
    mesh_node *node = start_with_silent_module();
    run_task(node, await_tasks_in_turn, NULL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* ---- Handlers that are long, but too short for the watchdog ---- */

enum { SLOW_MESSAGES = 60, SLOW_NS = 1500000 };

static atomic_int slow_handled, slow_before_timeout;

static int work_slowly(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    slow_before_timeout += !has_timed_out;
    for (const uint64_t until_ns = clock_now_ns() + SLOW_NS; !has_timed_out && clock_now_ns() < until_ns;)
        continue;
    slow_handled++;
    return MESH_OK;
}

static int queue_slow_messages(mesh_node *node, void *processes)
{
    int rc = start_timeout(node);
    for (int i = 0; i < SLOW_MESSAGES && rc == MESH_OK; i++) {
        const int id = i % *(int *)processes;
        rc = mesh_cast(node, &(mesh_request){.capability = "shop", .module = "Slow", .id = {&id, sizeof id}});
    }
    return rc;
}

/*
 * The test counts handlers instead of measuring time. Each lasts at least SLOW_NS, so a slow machine only lowers the
 * count.
 */
TEST(test_a_timeout_does_not_wait_for_a_batch_of_long_handlers)
{
    const mesh_module module = {.size = sizeof module, .name = "Slow", .handle_cast = work_slowly};
    mesh_node *node = start_with_silent_module();
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    for (int processes = 1; processes <= SLOW_MESSAGES; processes *= SLOW_MESSAGES) {
        slow_handled = slow_before_timeout = 0;
        run_task(node, queue_slow_messages, &processes);
        AWAIT(slow_handled == SLOW_MESSAGES && has_timed_out);
        assert_in_range(slow_before_timeout, 0, SLOW_MESSAGES / 2);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* ---- Refusals ---- */

static int call_a_missing_module(mesh_node *node)
{
    mesh_result result;
    return mesh_call(node, &(mesh_request){.capability = "shop", .module = "Missing", .id = mesh_str("m")}, &result);
}

static bool lacks_module(mesh_node *node)
{
    return call_a_missing_module(node) == MESH_ENOMODULE;
}

static bool lacks_stacks(mesh_node *node)
{
    mesh_task *task;
    return call_a_missing_module(node) == MESH_ESUSPENDED && mesh_blocking(node, do_nothing, NULL) == MESH_ESUSPENDED &&
           mesh_spawn(node, set_flag, NULL, &task) == MESH_ESUSPENDED;
}

/*
 * Repeats a refused operation. Returns whether the watchdog takes the caller's worker meanwhile, without the caller
 * getting it back.
 */
static bool overruns_while(mesh_node *node, bool (*is_refused)(mesh_node *node))
{
    const struct thread_slot *thread = thread_slot_current();
    const uint32_t turn = thread->turn;
    for (const uint64_t until_ns = clock_now_ns() + 60 * SECOND_NS; clock_now_ns() < until_ns; wait_ns(100000)) {
        const bool is_last = thread->taken == SLOT_TAKEN || node->runtime.watchdog.only_reports;
        if (!is_refused(node) || thread_slot_current() != thread || thread->turn != turn)
            return false;
        if (is_last)
            return true;
    }
    return false;
}

static int retry_a_missing_module(mesh_node *node, void *arg)
{
    (void)arg;
    return overruns_while(node, lacks_module) ? MESH_OK : MESH_ETIMEOUT;
}

TEST(test_retrying_a_refused_call_is_one_long_handler)
{
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    run_task(node, retry_a_missing_module, NULL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* Calls a new process, which does the same, until max_suspended handlers are waiting. */
static int descend(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    (void)message;
    static int depth;
    const int id = ++depth;
    mesh_node *node = self->runtime->owner;
    const mesh_request to = {.capability = "shop", .module = "Deep", .id = {&id, sizeof id}, .timeout_ms = MESH_NEVER};
    mesh_result result;
    if (mesh_call(node, &to, &result) != MESH_ESUSPENDED)
        return mesh_reply(from, result.value);
    return mesh_replyf(from, "~i", (int)overruns_while(node, lacks_stacks));
}

TEST(test_retrying_at_max_suspended_is_one_long_handler)
{
    mesh_result result;
    const mesh_module module = {.size = sizeof module, .name = "Deep", .handle_call = descend};
    const mesh_request to = {.capability = "shop", .module = "Deep", .id = mesh_str("top"), .timeout_ms = MESH_NEVER};
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .max_suspended = 4, .max_threads = 2});
    serve_module(node, &module, "shop");
    assert_int_equal(mesh_call(node, &to, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "1"), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
