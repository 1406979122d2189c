/* Tests of supervisors with real processes: start and stop order, restart strategies, exit reasons, names, trees and
 * timeouts. */
#include "unit/node/api/fixture.h"

#include <stdio.h>

#include "support/fixtures/terms.h"
#include "support/shortage.h"

/* ---- Workers, which record their starts and ends in a journal, and obey the test's messages ---- */

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    char text[1000];
} journal = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, ""};

static _Atomic bool refuses; /* Makes the init of worker b fail. */

struct worker {
    char name;
};

static void write_down(char what, char name)
{
    pthread_mutex_lock(&journal.lock);
    size_t len = strlen(journal.text);
    if (len + 3 < sizeof journal.text)
        snprintf(journal.text + len, 3, "%c%c", what, name);
    pthread_cond_broadcast(&journal.changed);
    pthread_mutex_unlock(&journal.lock);
}

/* Waits until the journal's text equals `wanted`. */
static void journal_await(const char *wanted)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    pthread_mutex_lock(&journal.lock);
    while (strcmp(journal.text, wanted) != 0 && await_change(&journal.lock, &journal.changed, until_ms))
        continue;
    char text[sizeof journal.text];
    memcpy(text, journal.text, sizeof text);
    pthread_mutex_unlock(&journal.lock);
    assert_string_equal(text, wanted);
}

static int worker_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct worker *w = state;
    mesh_bytes name, traps;
    if (mesh_match(init_arg, "{~b, ~a}", &name, &traps) != MESH_OK)
        return MESH_EINVAL;
    w->name = ((const char *)name.data)[0];
    mesh_trap_exits(self, traps.len == 4); /* The atom `true` has four letters. */
    if (w->name == 'b' && refuses) {
        write_down('!', w->name);
        return MESH_ECRASHED;
    }
    write_down('+', w->name);
    return MESH_OK;
}

static int worker_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term reason;
    (void)state;
    if (mesh_match(message, "{:crash, ~t}", &reason) == MESH_OK)
        return mesh_crash(self, reason);
    if (mesh_match(message, "{:stop_and_fail, ~t}", &reason) == MESH_OK && mesh_stop(self, reason) == MESH_OK)
        return MESH_EBUSY;
    if (mesh_match(message, ":stop") == MESH_OK)
        mesh_stop(self, (mesh_term){0});
    return mesh_reply(from, (mesh_term){0});
}

static void worker_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const struct worker *w = state;
    (void)self;
    write_down(mesh_match(reason, ":shutdown") == MESH_OK ? '-'
               : mesh_match(reason, ":killed") == MESH_OK ? '/'
                                                          : 'x',
               w->name);
}

/* The gates of a worker that is inside a handler when the shutdown comes, and stays there until the test releases
 * it. */
static struct gate entered = GATE_INIT, left = GATE_INIT;

static int busy_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    mesh_reply(from, (mesh_term){0});
    gate_add(&entered);
    gate_await(&left, 1);
    return MESH_OK;
}

static const mesh_module worker_module = {.size = sizeof worker_module,
                                          .name = "Worker",
                                          .state_size = sizeof(struct worker),
                                          .init = worker_init,
                                          .handle_call = worker_call,
                                          .terminate = worker_terminate};

static mesh_buf args[4];
static mesh_child children[4];
static mesh_supervisor options;

/* Sets up the workers a, b, c and d, which are registered under those names. */
static int set_up_workers(void **state)
{
    set_up(state);
    static const char *const names[] = {"a", "b", "c", "d"};
    mesh_module busy = worker_module;
    busy.name = "Busy";
    busy.handle_call = busy_call;
    assert_int_equal(mesh_register_module(node, &worker_module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &busy), MESH_OK);
    journal.text[0] = '\0';
    refuses = false;
    entered.count = left.count = 0;
    for (int i = 0; i < 4; i++) {
        mesh_buf_init(&args[i]);
        assert_int_equal(mesh_build(&args[i], "{~s, :false}", names[i]), MESH_OK);
        children[i] = (mesh_child){.id = names[i],
                                   .module = "Worker",
                                   .init_arg = mesh_buf_term(&args[i]),
                                   .name = names[i],
                                   .shutdown_ms = PATIENCE_MS};
    }
    options = (mesh_supervisor){.size = sizeof options, .children = children, .count = 3, .max_seconds = 600};
    return 0;
}

static int tear_down_workers(void **state)
{
    for (int i = 0; i < 4; i++)
        mesh_buf_fini(&args[i]);
    return tear_down(state);
}

FIXTURE(set_up_workers, tear_down_workers)

static mesh_pid start(void)
{
    mesh_pid pid = {.number = 0};
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_OK);
    return pid;
}

static void stop(const mesh_pid *pid)
{
    assert_int_equal(mesh_supervisor_stop(node, pid, PATIENCE_MS), MESH_OK);
}

static int tell(const char *name, const char *text)
{
    mesh_buf message;
    mesh_result result;
    mesh_pid pid = {.number = 0};
    parse_new(&message, text);
    const uint64_t deadline = now_ms() + PATIENCE_MS;
    while (mesh_whereis(node, name, &pid) != MESH_OK) /* The worker's init may not have returned yet. */
        assert_true(keep_polling(deadline));
    mesh_server to = mesh_server_pid(&pid);
    int rc = mesh_gen_call(node, &to, mesh_buf_term(&message), PATIENCE_MS, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

static void crash(const char *name)
{
    assert_int_equal(tell(name, "{:crash, :boom}"), MESH_ECRASHED);
}

/* ---- Tests ---- */

TEST(test_starts_in_order_and_stops_backwards)
{
    mesh_pid pid = start(), found;
    journal_await("+a+b+c");
    assert_int_equal(tell("b", ":hello"), MESH_OK);
    stop(&pid);
    journal_await("+a+b+c-c-b-a");
    assert_int_equal(mesh_whereis(node, "a", &found), MESH_ENOPROCESS);
    assert_int_equal(mesh_supervisor_stop(node, &pid, PATIENCE_MS), MESH_ENOPROCESS);
}

TEST(test_restarts_one)
{
    mesh_pid pid = start();
    crash("b");
    journal_await("+a+b+cxb+b");
    stop(&pid);
    journal_await("+a+b+cxb+b-c-b-a");
}

TEST(test_restarts_all)
{
    options.strategy = MESH_ONE_FOR_ALL;
    children[2].restart = MESH_TEMPORARY;
    mesh_pid pid = start();
    crash("b");
    journal_await("+a+b+cxb-c-a+a+b");
    stop(&pid);
}

TEST(test_restarts_rest)
{
    options.strategy = MESH_REST_FOR_ONE;
    mesh_pid pid = start();
    crash("b");
    journal_await("+a+b+cxb-c+b+c");
    stop(&pid);
}

TEST(test_transient_may_end)
{
    children[1].restart = MESH_TRANSIENT;
    mesh_pid pid = start();
    crash("b");
    journal_await("+a+b+cxb+b");
    assert_int_equal(tell("b", ":stop"), MESH_OK);
    journal_await("+a+b+cxb+bxb");
    stop(&pid);
    journal_await("+a+b+cxb+bxb-c-a");
}

static void expect_crash_after_stop(const char *stop_reason, const char *exit_reason)
{
    children[1].restart = MESH_TRANSIENT;
    const mesh_pid pid = start();
    const mesh_server to = mesh_server_named("b", mesh_node_name(node));
    mesh_result result;
    assert_int_equal(mesh_gen_callf(node, &to, PATIENCE_MS, &result, "{:stop_and_fail, ~a}", stop_reason),
                     MESH_ECRASHED);
    assert_int_equal(mesh_match(result.value, exit_reason), MESH_OK);
    mesh_result_release(&result);
    journal_await("+a+b+cxb+b");
    stop(&pid);
}

TEST(test_a_failure_after_a_stop_is_no_normal_end)
{
    expect_crash_after_stop("normal", ":MESH_EBUSY");
}

TEST(test_a_failure_keeps_the_abnormal_reason_of_a_stop)
{
    expect_crash_after_stop("overdrawn", ":overdrawn");
}

TEST(test_restart_limit)
{
    mesh_pid pid = start();
    refuses = true; /* Failed attempts to restart the worker count towards the limit too. */
    crash("b");
    journal_await("+a+b+cxb!b!b!b-c-a");
    (void)pid;
}

TEST(test_first_start_fails)
{
    mesh_pid pid;
    refuses = true;
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINIT);
    journal_await("+a!b-a");
    refuses = false;
    children[2].module = "Unknown";
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINIT);
    journal_await("+a!b-a+a+b-b-a");
}

TEST(test_trapping_worker_is_stopped)
{
    mesh_buf_clear(&args[1]);
    assert_int_equal(mesh_build(&args[1], "{~s, :true}", "b"), MESH_OK);
    children[1].init_arg = mesh_buf_term(&args[1]);
    mesh_pid pid = start();
    stop(&pid);
    journal_await("+a+b+c-c-b-a");
}

TEST(test_stops_in_order_at_the_limit_on_timers)
{
    static struct shortage shortage = {.kind = SHORTAGE_TIMER, .count = SHORTAGE_LASTING};
    mesh_pid pid = start();
    shortage_begin(&shortage);
    const int rc = mesh_supervisor_stop(node, &pid, PATIENCE_MS);
    (void)shortage_end(&shortage);
    assert_int_equal(rc, MESH_OK);
    journal_await("+a+b+c-c-b-a");
}

static int act_subscribe(struct scene *s)
{
    return reply_number(s->from, mesh_subscribe(s->self, mesh_str("news")));
}

static _Atomic bool crowds;

/* An init that fills the process slot of a stopped sibling with a process that cannot be passivated. */
static int crowding_init(mesh_process *self, void *state, mesh_term init_arg)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (crowds && act_number(node, "subscriber", act_subscribe, NULL) != MESH_OK)
        if (!keep_polling(until_ms)) /* The sibling frees its slot just after its exit signal. */
            return MESH_ETIMEOUT;
    return worker_init(self, state, init_arg);
}

TEST(test_restarts_at_the_limit_on_processes)
{
    mesh_node_options limited = node_options;
    mesh_module crowding = worker_module;
    limited.max_processes = 4;
    children[0].module = crowding.name = "Crowding";
    crowding.init = crowding_init;
    restart(&limited);
    assert_int_equal(mesh_register_module(node, &worker_module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &crowding), MESH_OK);
    options.strategy = MESH_ONE_FOR_ALL;
    crowds = false;
    mesh_pid pid = start();
    crowds = true;
    crash("b");
    journal_await("+a+b+cxb-c-a+a+b+c");
    assert_int_equal(act_call(node, "other", act_ok, NULL, NULL), MESH_ELIMIT);
    stop(&pid);
}

TEST(test_kills_at_once)
{
    children[1].shutdown_ms = MESH_SHUTDOWN_KILL;
    mesh_pid pid = start();
    stop(&pid);
    journal_await("+a+b+c-c/b-a");
}

TEST(test_tree)
{
    mesh_child top[] = {children[0], {.id = "below", .name = "below"}, children[3]};
    mesh_supervisor below = {
        .size = sizeof below, .strategy = MESH_ONE_FOR_ALL, .children = &children[1], .count = 2, .no_restarts = true};
    top[1].supervisor = &below;
    options.children = top;
    mesh_pid pid = start();
    journal_await("+a+b+c+d");
    crash("c"); /* The lower supervisor gives up, and is restarted with all its children. */
    journal_await("+a+b+c+dxc-b+b+c");
    stop(&pid);
    journal_await("+a+b+c+dxc-b+b+c-d-c-b-a");
}

TEST(test_killing_a_supervisor_ends_its_children)
{
    static const uint8_t kill[] = {119, 4, 'k', 'i', 'l', 'l'};
    options.count = 1;
    mesh_pid pid = start();
    assert_int_equal(mesh_exit(node, &pid, (mesh_term){.data = kill, .len = sizeof kill}), MESH_OK);
    journal_await("+a-a");
}

static int act_start(struct scene *s)
{
    int rc = mesh_supervisor_start(s->node, &options, s->arg);
    return reply_number(s->from, rc);
}

TEST(test_linked_to_starting_process)
{
    mesh_pid pid = {.number = 0};
    options.count = 2;
    assert_int_equal(act_number(node, "parent", act_start, &pid), MESH_OK);
    journal_await("+a+b");
    assert_int_equal(act_call(node, "parent", act_crash, NULL, NULL), MESH_ECRASHED);
    journal_await("+a+b-b-a");
}

TEST(test_only_the_supervisor_starts_its_children)
{
    mesh_pid pid = start();
    mesh_request r = {.module = "Worker", .id = mesh_str("a"), .capability = "mesh_supervised"};
    mesh_result result;
    assert_int_not_equal(mesh_call(node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    stop(&pid);
    journal_await("+a+b+c-c-b-a");
}

TEST(test_node_stops_with_supervisors)
{
    start();
    restart(&node_options); /* The stop of the node ends all supervisors and workers. */
    pthread_mutex_lock(&journal.lock);
    size_t len = strlen(journal.text);
    pthread_mutex_unlock(&journal.lock);
    assert_int_equal(len, strlen("+a+b+c-a-b-c"));
}

TEST(test_names)
{
    mesh_pid pid = start(), a = {.number = 0}, b;
    assert_int_equal(mesh_whereis(node, "a", &a), MESH_OK);
    assert_int_equal(mesh_whereis(node, "b", &b), MESH_OK);
    assert_int_equal(mesh_register_name(node, "b", &a), MESH_EEXISTS);
    assert_int_equal(mesh_register_name(node, "mesh", &a), MESH_EBADNAME);
    assert_int_equal(mesh_register_name(node, "", &a), MESH_EBADNAME);
    assert_int_equal(mesh_register_name(node, "other", &a), MESH_OK);
    assert_int_equal(tell("other", ":hello"), MESH_OK);
    mesh_server to = mesh_server_named("other", mesh_node_name(node));
    mesh_result result;
    assert_int_equal(mesh_gen_call(node, &to, (mesh_term){0}, PATIENCE_MS, &result), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_unregister_name(node, "other"), MESH_OK);
    assert_int_equal(mesh_unregister_name(node, "other"), MESH_ENOPROCESS);
    assert_int_equal(mesh_whereis(node, "other", &b), MESH_ENOPROCESS);
    stop(&pid);
    assert_int_equal(mesh_register_name(node, "other", &a), MESH_ENOPROCESS);
}

TEST(test_reserved_names)
{
    static const char *const names[] = {"mesh_supervised", "mesh_supervisor"};
    mesh_module module = worker_module;
    for (int i = 0; i < 2; i++) {
        module.name = names[i];
        assert_int_equal(mesh_register_module(node, &module), MESH_EEXISTS);
        assert_int_equal(mesh_register_capability(node, names[i], NULL), MESH_EEXISTS);
        assert_int_equal(mesh_register_capabilities(node, &names[i], 1), MESH_EEXISTS);
        assert_int_equal(mesh_set_capabilities(node, &names[i], 1), MESH_EEXISTS);
    }
    mesh_pid pid = start();
    stop(&pid);
}

TEST(test_stops_only_supervisors)
{
    mesh_pid pid = start(), worker;
    assert_int_equal(mesh_whereis(node, "a", &worker), MESH_OK);
    assert_int_equal(mesh_supervisor_stop(node, &worker, PATIENCE_MS), MESH_EINVAL);
    stop(&pid);
    journal_await("+a+b+c-c-b-a");
    assert_int_equal(mesh_supervisor_stop(node, &(mesh_pid){.number = 0}, PATIENCE_MS), MESH_ENOPROCESS);
}

TEST(test_rejects_invalid_arguments)
{
    mesh_pid pid;
    assert_int_equal(mesh_supervisor_start(node, NULL, &pid), MESH_EINVAL);
    children[1].id = "a";
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EEXISTS);
    children[1].id = "";
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EBADNAME);
    children[1].id = NULL;
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINVAL);
    children[1].id = "b";
    children[1].supervisor = &options; /* A child cannot have both a supervisor and a module. */
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINVAL);
    children[1].supervisor = NULL;
    children[1].node = "b@host"; /* A child on another node needs a function. */
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINVAL);
    children[1].function = "start"; /* A child on another node also needs a cluster. */
    children[1].name = NULL;
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINVAL);
    children[1].function = children[1].node = NULL;
    children[1].supervisor = &options;
    children[1].module = NULL; /* The supervisor is now its own child, nested without end. */
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_ELIMIT);
    options.max_restarts = 65537;
    assert_int_equal(mesh_supervisor_start(node, &options, &pid), MESH_EINVAL);
    journal_await("");
}

static void *stop_beside(void *pid)
{
    return mesh_supervisor_stop(node, pid, PATIENCE_MS) == MESH_OK ? NULL : pid;
}

THREADED_TEST(test_busy_worker_is_waited_for)
{
    pthread_t thread;
    void *failed;
    children[1].module = "Busy";
    children[1].shutdown_ms = 1; /* After this time the worker is killed, and ends when its handler returns. */
    mesh_pid pid = start();
    assert_int_equal(tell("b", ":hello"), MESH_OK);
    gate_await(&entered, 1);
    assert_int_equal(pthread_create(&thread, NULL, stop_beside, &pid), 0);
    journal_await("+a+b+c-c");
    gate_add(&left);
    assert_int_equal(pthread_join(thread, &failed), 0);
    assert_null(failed);
    journal_await("+a+b+c-c-b-a");
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}
