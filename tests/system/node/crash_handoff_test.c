/* Tests of the emergency drain in a cluster. A child process runs the node that crashes. This program runs its peer,
 * keeps calling the other processes, and checks that no call fails and no update is lost. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include <mesh.h>

#include "actor/state/merge.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/net/join.h"
#include "support/net/nodes.h"
#include "support/rounds.h"
#include "unit/actor/runtime/child.h"

enum { SHARDS = 8, CELLS = 96, LIMIT_MS = 60000, ID_SIZE = 24, CALLS_PER_MS = 4 };

static const char victim_name[] = "victim@127.0.0.1", survivor_name[] = "survivor@127.0.0.1";

static mesh_node *node;
static bool is_victim;
static volatile bool endless = true;
static pthread_mutex_t log_lock = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool store_hangs;

void throw_uncaught(void); /* defined in throw.cpp */

/* ---- Preemption of a crashed thread ---- */

/* The time that a later crash gets to write its report. Too short a time can hide a fault, but cannot fail the test. */
enum { REPORT_MS = 200 };

static _Thread_local volatile bool preempt_at_unlock;
static atomic_bool trap_sprung;

int __real_pthread_mutex_unlock(pthread_mutex_t *mutex);
int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex);

/* The signal handler's only unlock follows its request for the drain. Delays the thread there until the next crash. */
int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    const int rc = __real_pthread_mutex_unlock(mutex);
    if (preempt_at_unlock) {
        preempt_at_unlock = false;
        while (!atomic_load(&trap_sprung)) /* the victim's alarm() bounds this wait */
            wait_ns(1000000);
        wait_ns(REPORT_MS * UINT64_C(1000000));
    }
    return rc;
}

/* ---- The module: a counter that crashes on request, but only on the victim ---- */

struct cell {
    int64_t value;
    char trap[16]; /* the callback that will crash */
};

static mesh_request request_to(const char *id, mesh_term payload)
{
    return (mesh_request){
        .module = "Cell", .capability = "cells", .id = mesh_str(id), .payload = payload, .timeout_ms = LIMIT_MS};
}

static void fault(void *arg)
{
    (void)arg;
    segfault();
}

static void block(void *arg)
{
    (void)arg;
    while (endless)
        pause();
}

static void spring(const struct cell *cell, const char *callback)
{
    if (is_victim && strcmp(cell->trap, callback) == 0) {
        atomic_store(&trap_sprung, true);
        fault(NULL);
    }
}

static int fault_in_task(mesh_node *of, void *arg)
{
    (void)of;
    fault(arg);
    return MESH_OK;
}

static void fault_in_completion(void *context, int error, const mesh_result *result)
{
    (void)error, (void)result;
    fault(context);
}

static int recurse(const volatile char *above)
{
    volatile char frame[64];
    frame[0] = (char)(above[0] + 1);
    return endless ? recurse(frame) + frame[0] : 0;
}

static void overflow(void *arg)
{
    volatile char first[1] = {0};
    (void)arg;
    recurse(first);
}

/* Overwrites the caller's return address, so that the report cannot walk the stack. */
static void smash(void)
{
    ((void *volatile *)__builtin_frame_address(0))[1] = (void *)16;
    fault(NULL);
}

/* Like memset, but unseen by the sanitizers. They would end the victim for this deliberate fault: it is out of bounds,
 * and races with the watchdog, which reads the id of a slow handler. */
__attribute__((no_sanitize_address, no_sanitize_thread)) static void overrun(volatile char *state, size_t len)
{
    for (size_t i = 0; i < len; i++)
        state[i] = '?';
}

static void *stop_node(void *arg)
{
    mesh_node_stop(arg);
    return NULL;
}

static void begin_stop(void)
{
    pthread_t thread;
    pthread_create(&thread, NULL, stop_node, node);
}

static void send_conflict(mesh_process *self)
{
    const mesh_store_key key = {.capability = "cells", .module = "Cell", .id = mesh_id(self)};
    mesh_buf other;
    mesh_buf_init(&other);
    mesh_build(&other, "{7, ~s}", "conflict");
    const struct saved_state state = {.version = {.epoch = 1, .changed = STATE_LONG_AGO},
                                      .snapshot = mesh_buf_term(&other)};
    merge_send(&node->runtime, &key, &state, mesh_str("another"));
    mesh_buf_fini(&other);
}

/* Crashes at once, in the way that `how` names. */
static void crash_now(mesh_process *self, void *state, mesh_bytes how)
{
    mesh_task *task;
    if (bytes_equal_text(how, "segfault"))
        fault(NULL);
    preempt_at_unlock = bytes_equal_text(how, "preempted_abort");
    if (bytes_equal_text(how, "abort") || bytes_equal_text(how, "preempted_abort"))
        abort();
    if (bytes_equal_text(how, "exception"))
        throw_uncaught();
    if (bytes_equal_text(how, "overflow"))
        overflow(NULL);
    if (bytes_equal_text(how, "wild_argument")) /* faults inside the runtime */
        mesh_cast(node, &(mesh_request){.module = "Cell", .capability = "cells", .id = {(const char *)16, 9}});
    if (bytes_equal_text(how, "smash"))
        smash();
    if (bytes_equal_text(how, "overrun")) { /* destroys the id, which lies behind the state */
        overrun(state, sizeof(struct cell) + mesh_id(self).len);
        fault(NULL);
    }
    if (bytes_equal_text(how, "blocking") || bytes_equal_text(how, "blocking_overflow"))
        mesh_blocking(node, bytes_equal_text(how, "blocking") ? fault : overflow, NULL);
    if (bytes_equal_text(how, "task") && mesh_spawn(node, fault_in_task, NULL, &task) == MESH_OK)
        mesh_await(task, MESH_NEVER, NULL);
    if (bytes_equal_text(how, "log_lock") && pthread_mutex_lock(&log_lock) == 0)
        fault(NULL);
}

/* Arranges a crash after the reply, in the way that `how` names. */
static void crash_later(mesh_process *self, mesh_bytes how)
{
    const mesh_request sink = request_to("sink", (mesh_term){0});
    if (bytes_equal_text(how, "detached_task"))
        mesh_spawn(node, fault_in_task, NULL, NULL);
    if (bytes_equal_text(how, "completion"))
        mesh_call_async(node, &sink, fault_in_completion, NULL);
    if (bytes_equal_text(how, "conflict"))
        send_conflict(self);
    if (bytes_equal_text(how, "restart")) {
        mesh_checkpoint(self);
        mesh_stop(self, (mesh_term){0});
    }
    if (bytes_equal_text(how, "node_stop"))
        begin_stop();
}

/* Handles {:trap, Callback}, {:crash, How}, {:relay, Id, Message}, {:defer}, {:block}, or a number to add. */
static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct cell *cell = state;
    mesh_bytes word;
    mesh_term inner;
    int64_t by = 0;
    if (mesh_match(message, "{:trap, ~a}", &word) == MESH_OK)
        memcpy(cell->trap, word.data, word.len);
    if (is_victim && mesh_match(message, "{:crash, ~a}", &word) == MESH_OK) {
        crash_now(self, state, word);
        crash_later(self, word);
        if (bytes_equal_text(word, "error"))
            return MESH_EINVAL;
    }
    if (mesh_match(message, "{:relay, ~b, ~t}", &word, &inner) == MESH_OK) {
        mesh_request r = request_to("", inner);
        mesh_result result;
        r.id = word;
        cell->value++;
        return mesh_replyf(from, "~i", (int64_t)mesh_call(node, &r, &result));
    }
    if (mesh_match(message, "{:defer}") == MESH_OK) {
        cell->value++;
        return MESH_OK;
    }
    if (mesh_match(message, "{:block}") == MESH_OK && mesh_replyf(from, "0") == MESH_OK)
        return mesh_blocking(node, block, NULL);
    mesh_match(message, "~i", &by);
    return mesh_replyf(from, "~i", cell->value += by);
}

static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state, (void)init_arg;
    if (is_victim && strncmp(mesh_id(self).data, "init", 4) == 0)
        fault(NULL);
    return MESH_OK;
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct cell *cell = state;
    (void)self;
    spring(cell, "snapshot");
    return mesh_build(out, "{~i, ~s}", cell->value, cell->trap);
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    struct cell *cell = state;
    mesh_bytes trap;
    (void)self;
    const int rc = mesh_match(saved, "{~i, ~b}", &cell->value, &trap);
    if (rc == MESH_OK)
        memcpy(cell->trap, trap.data, trap.len);
    spring(cell, "restore");
    return rc;
}

static int conflict(mesh_process *self, void *state, mesh_term other)
{
    (void)self, (void)other;
    spring(state, "conflict");
    return MESH_OK;
}

static void terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)reason;
    spring(state, "terminate");
}

/* ---- The two nodes ---- */

static void log_with_lock(void *context, const mesh_log_event *event)
{
    (void)context;
    pthread_mutex_lock(&log_lock);
    dprintf(STDERR_FILENO, "%s\n", event->message);
    pthread_mutex_unlock(&log_lock);
}

static int print_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    (void)context, (void)epoch, (void)saved;
    if (is_victim)
        dprintf(STDERR_FILENO, "saved %.*s\n", (int)key->id.len, (const char *)key->id.data);
    while (atomic_load(&store_hangs))
        wait_ns(1000000);
    return MESH_OK;
}

static int load_nothing(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context, (void)key, (void)out;
    return MESH_ENOPROCESS;
}

static const mesh_store printing_store = {.size = sizeof printing_store, .save = print_save, .load = load_nothing};

/* The settings of both nodes; drain_ms and workers are the victim's. */
struct setup {
    uint32_t workers, drain_ms;
    const mesh_store *store;
};

static bool start_node(const struct setup *setup)
{
    const mesh_node_options options = {.size = sizeof options,
                                       .name = is_victim ? victim_name : survivor_name,
                                       .workers = is_victim ? setup->workers : 1,
                                       .drain_ms = is_victim ? setup->drain_ms : LIMIT_MS,
                                       .no_spin = true,
                                       .crash_reports = is_victim,
                                       .store = setup->store,
                                       .log = is_victim ? log_with_lock : NULL,
                                       .log_level = MESH_LOG_ERROR};
    const mesh_cluster_options cluster = {
        .size = sizeof cluster, .cookie = COOKIE, .epmd_port = nodes_epmd_port(), .quiet_ms = 1, .claim_ms = LIMIT_MS};
    const mesh_capability_options shards = {.size = sizeof shards, .shards = SHARDS, .strategy = MESH_MODULO};
    const mesh_module module = {.size = sizeof module,
                                .name = "Cell",
                                .state_size = sizeof(struct cell),
                                .init = init,
                                .handle_call = handle_call,
                                .snapshot = snapshot,
                                .restore = restore,
                                .conflict = conflict,
                                .terminate = terminate};
    return mesh_node_start(&options, &node) == MESH_OK && mesh_register_module(node, &module) == MESH_OK &&
           join_without_daemon(node, &cluster, NULL) == MESH_OK &&
           (!is_victim || mesh_connect(node, survivor_name, LIMIT_MS) == MESH_OK) &&
           mesh_register_capability(node, "cells", &shards) == MESH_OK;
}

static struct {
    pid_t pid;
    FILE *log;
    struct end end;
} victim;

_Noreturn static void run_victim(const struct setup *setup, int go)
{
    char byte;
    is_victim = true;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    alarm(2 * LIMIT_MS / 1000);
    for (size_t i = 0; i < CRASHES; i++)
        signal(crash_signals[i], SIG_DFL);
    dup2(fileno(victim.log), STDERR_FILENO);
    if (read(go, &byte, 1) != 1 || !start_node(setup))
        _exit(99);
    for (;;)
        pause();
}

static uint32_t held_here(void)
{
    mesh_cluster_stats stats = cluster_stats_of(node);
    return stats.leaving == 0 ? (uint32_t)stats.held : SHARDS;
}

/* ---- The load ---- */

static struct {
    atomic_int sent, answered[CELLS], failed, open;
    int error; /* the error of the first call that failed */
} load;

static void name_cell(int index, char id[ID_SIZE])
{
    snprintf(id, ID_SIZE, "cell%d", index);
}

static void on_answer(void *context, int error, const mesh_result *result)
{
    (void)result;
    if (error == MESH_OK)
        atomic_fetch_add((atomic_int *)context, 1);
    else if (atomic_fetch_add(&load.failed, 1) == 0)
        load.error = error;
    atomic_fetch_sub(&load.open, 1);
}

static void add_to_cells(int count)
{
    mesh_buf one;
    mesh_buf_init(&one);
    mesh_build(&one, "1");
    for (int i = 0; i < count; i++) {
        const int index = atomic_fetch_add(&load.sent, 1) % CELLS;
        char id[ID_SIZE];
        name_cell(index, id);
        const mesh_request r = request_to(id, mesh_buf_term(&one));
        atomic_fetch_add(&load.open, 1);
        assert_int_equal(mesh_call_async(node, &r, on_answer, &load.answered[index]), MESH_OK);
    }
    mesh_buf_fini(&one);
}

static void await_load(void)
{
    while (atomic_load(&load.open) > 0) /* this ends, because each call has a timeout */
        wait_ns(200000);
}

/* Calls a process and returns the error. Stores the reply in *value, unless `value` is NULL. */
static int call(const char *id, const char *text, int64_t *value)
{
    mesh_buf buf;
    mesh_result result;
    parse_new(&buf, text);
    const mesh_request r = request_to(id, mesh_buf_term(&buf));
    const int rc = mesh_call(node, &r, &result);
    if (rc == MESH_OK && value != NULL)
        assert_int_equal(mesh_match(result.value, "~i", value), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&buf);
    return rc;
}

static void call_without_waiting(const char *id, const char *text)
{
    mesh_buf buf;
    parse_new(&buf, text);
    const mesh_request r = request_to(id, mesh_buf_term(&buf));
    assert_int_equal(mesh_call_async(node, &r, ignore_result, NULL), MESH_OK);
    mesh_buf_fini(&buf);
}

static int64_t value_of(const char *id)
{
    int64_t value = -1;
    assert_int_equal(call(id, "0", &value), MESH_OK);
    return value;
}

static bool is_on_victim(const char *id)
{
    char owner[MESH_NAME_SIZE];
    assert_int_equal(mesh_owner_node(node, mesh_phash2(mesh_str(id), SHARDS), "cells", owner, sizeof owner), MESH_OK);
    return strcmp(owner, victim_name) == 0;
}

/* Makes an id from a prefix, in the first shard that the victim holds. */
static const char *on_victim(const char *prefix, char id[ID_SIZE])
{
    for (int n = 0;; n++) {
        snprintf(id, ID_SIZE, "%s%d", prefix, n);
        if (mesh_phash2(mesh_str(id), SHARDS) < 2 && is_on_victim(id))
            return id;
    }
}

/* ---- One run ---- */

static char bad[ID_SIZE], waiter[ID_SIZE], second[ID_SIZE];

static void begin(const struct setup *setup)
{
    int go[2];
    nodes_begin();
    memset(&load, 0, sizeof load);
    victim.log = tmpfile();
    assert_int_equal(pipe(go), 0);
    victim.pid = fork(); /* forks while this program has no threads yet */
    if (victim.pid == 0)
        run_victim(setup, go[0]);
    assert_true(victim.pid > 0 && start_node(setup));
    assert_int_equal(write(go[1], "", 1), 1);
    close(go[0]);
    close(go[1]);
    const uint64_t until_ns = clock_now_ns() + LIMIT_MS * UINT64_C(1000000);
    while (held_here() != SHARDS / 2 && clock_now_ns() < until_ns)
        wait_ns(1000000);
    assert_int_equal(held_here(), SHARDS / 2);
    on_victim("bad", bad);
    on_victim("waiter", waiter);
    on_victim("second", second);
    add_to_cells(CELLS);
    await_load();
    add_to_cells(CELLS); /* these calls are queued or in flight when the victim crashes */
}

/* Waits until the victim has ended by a signal. With `loaded`, new calls keep coming meanwhile. */
static void await_death(int signal, bool loaded)
{
    while (waitpid(victim.pid, &victim.end.status, WNOHANG) == 0) { /* the victim's alarm() bounds this wait */
        add_to_cells(loaded ? CALLS_PER_MS : 0);
        wait_ns(1000000);
    }
    victim.pid = 0;
    rewind(victim.log);
    victim.end.text[fread(victim.end.text, 1, sizeof victim.end.text - 1, victim.log)] = '\0';
    fclose(victim.log);
    if (!WIFSIGNALED(victim.end.status) || WTERMSIG(victim.end.status) != signal)
        fail_msg("status %#x after:\n%s", (unsigned)victim.end.status, victim.end.text);
}

static void assert_nobody_noticed(void)
{
    await_load();
    if (atomic_load(&load.failed) > 0)
        fail_msg("%d calls failed, the first with %s:\n%s", atomic_load(&load.failed), mesh_error_name(load.error),
                 victim.end.text);
    for (int i = 0; i < CELLS; i++) {
        char id[ID_SIZE];
        name_cell(i, id);
        assert_int_equal(value_of(id), atomic_load(&load.answered[i]));
    }
}

static void assert_quarantined(const char *id)
{
    assert_int_equal(call(id, "0", NULL), MESH_EBACKOFF);
}

static int finish(void **state)
{
    (void)state;
    if (victim.pid > 0) {
        kill(victim.pid, SIGKILL);
        waitpid(victim.pid, NULL, 0);
        victim.pid = 0;
    }
    atomic_store(&store_hangs, false);
    const int rc = mesh_node_stop(node);
    node = NULL;
    return rc;
}

FIXTURE(NULL, finish)

/* The short form alternates between 1 and 32 workers, and the long one gives each case both. */
static uint32_t workers_for(size_t index, int round)
{
    return (index + (size_t)round) % 2 == 0 ? 1 : 32;
}

/* ---- Tests ---- */

/* A neighbour in the same shard makes the fatal call, and is suspended in it. */
static void crash_in_call(const char *id, const char *message, int expected, int signal)
{
    char text[128];
    int64_t error = MESH_OK;
    snprintf(text, sizeof text, "{:relay, \"%s\", %s}", id, message);
    const int rc = call(waiter, text, &error);
    if (rc != MESH_OK) {
        await_death(signal, false);
        fail_msg("the neighbour's call failed with %s:\n%s", mesh_error_name(rc), victim.end.text);
    }
    assert_int_equal(error, expected);
    await_death(signal, true);
    assert_nobody_noticed();
    assert_int_equal(value_of(waiter), 1);
}

TEST(every_kind_of_crash_costs_one_process)
{
    static const struct {
        const char *trap, *how;
        int error, signal;
        bool blamed;
    } cases[] = {
        {NULL, "segfault", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "abort", MESH_ECRASHED, SIGABRT, true},
        {NULL, "exception", MESH_ECRASHED, SIGABRT, true},
        {NULL, "overflow", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "wild_argument", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "smash", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "overrun", MESH_ECRASHED, SIGSEGV, false},
        {NULL, "blocking", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "blocking_overflow", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "task", MESH_ECRASHED, SIGSEGV, true},
        {NULL, "log_lock", MESH_ECRASHED, SIGSEGV, false},
        {NULL, "detached_task", MESH_OK, SIGSEGV, false},
        {NULL, "completion", MESH_OK, SIGSEGV, false},
        {"conflict", "conflict", MESH_OK, SIGSEGV, true},
        {"snapshot", "restart", MESH_OK, SIGSEGV, true},
        {"terminate", "restart", MESH_OK, SIGSEGV, true},
        {"terminate", "error", MESH_ECRASHED, SIGSEGV, true},
        {"snapshot", "node_stop", MESH_OK, SIGSEGV, true},
        {"terminate", "node_stop", MESH_OK, SIGSEGV, true},
    };
    for (int round = 0; round < rounds_of(1, 6); round++)
        for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
            char text[64];
            print_message("%s %s\n", cases[i].how, cases[i].trap != NULL ? cases[i].trap : "");
            begin(&(struct setup){.workers = workers_for(i, round)});
            snprintf(text, sizeof text, "{:trap, :%s}", cases[i].trap != NULL ? cases[i].trap : "none");
            assert_int_equal(call(bad, text, NULL), MESH_OK);
            snprintf(text, sizeof text, "{:crash, :%s}", cases[i].how);
            crash_in_call(bad, text, cases[i].error, cases[i].signal);
            if (cases[i].blamed)
                assert_quarantined(bad);
            assert_int_equal(finish(state), MESH_OK);
        }
}

TEST(a_crash_in_init_costs_one_process)
{
    char id[ID_SIZE];
    begin(&(struct setup){.workers = 1});
    crash_in_call(on_victim("init", id), "0", MESH_ECRASHED, SIGSEGV);
    assert_quarantined(id);
}

TEST(a_crash_in_restore_costs_one_process)
{
    begin(&(struct setup){.workers = 32});
    assert_int_equal(call(bad, "{:trap, :restore}", NULL), MESH_OK);
    assert_int_equal(call(bad, "{:crash, :restart}", NULL), MESH_OK);
    crash_in_call(bad, "0", MESH_ECRASHED, SIGSEGV);
    assert_quarantined(bad);
}

/* The second process crashes when the drain of the first takes its snapshot. The first signal ends the program, even if
 * its thread is preempted while the drain starts. */
TEST(a_second_crash_is_blamed_and_the_drain_continues)
{
    begin(&(struct setup){.workers = 1});
    assert_int_equal(call(second, "{:trap, :snapshot}", NULL), MESH_OK);
    crash_in_call(bad, "{:crash, :preempted_abort}", MESH_ECRASHED, SIGABRT);
    assert_says(&victim.end, "mesh: crashed by SIGSEGV");
    assert_quarantined(bad);
    assert_quarantined(second);
}

TEST(a_terminate_that_always_crashes_loses_no_state)
{
    begin(&(struct setup){.workers = 2});
    for (int i = 0; i < 2 * CRASH_MAX + 200; i++) { /* about half of these ids are on the victim */
        char id[ID_SIZE];
        snprintf(id, sizeof id, "trap%d", i);
        call_without_waiting(id, "{:trap, :terminate}");
    }
    crash_in_call(bad, "{:crash, :segfault}", MESH_ECRASHED, SIGSEGV);
}

/* These cases shorten the drain, so that a step runs out of time. A busy machine may then lack the time for the later
 * steps too, so they are repeated until they succeed. */
static void repeat(bool (*attempt)(void), void **state)
{
    const uint64_t until_ns = clock_now_ns() + LIMIT_MS * UINT64_C(1000000);
    while (!attempt()) {
        if (clock_now_ns() >= until_ns)
            fail_msg("in vain:\n%s", victim.end.text);
        assert_int_equal(finish(state), MESH_OK);
    }
}

static bool hand_over_despite_a_wait(void)
{
    char text[64];
    begin(&(struct setup){.workers = 1, .drain_ms = 1000});
    snprintf(text, sizeof text, "{:relay, \"%s\", {:defer}}", second);
    call_without_waiting(waiter, text);
    while (value_of(second) == 0)
        wait_ns(1000000);
    call_without_waiting(bad, "{:crash, :segfault}");
    await_death(SIGSEGV, false);
    return value_of(waiter) == 1 && value_of(second) == 1;
}

TEST(processes_that_would_wait_for_ever_are_handed_over_too)
{
    repeat(hand_over_despite_a_wait, state);
}

static bool report_a_blocked_process(void)
{
    static const char loss[] = "state is not handed over";
    begin(&(struct setup){.workers = 1, .drain_ms = 1000});
    assert_int_equal(call(waiter, "{:block}", NULL), MESH_OK);
    call_without_waiting(bad, "{:crash, :segfault}");
    await_death(SIGSEGV, false);
    const char *line = strstr(victim.end.text, loss);
    return line != NULL && strstr(line + 1, loss) == NULL;
}

TEST(a_state_that_cannot_leave_is_logged)
{
    repeat(report_a_blocked_process, state);
}

static bool save_despite_the_peer(void)
{
    bool expected[CELLS], saved = true;
    char id[ID_SIZE], line[64];
    begin(&(struct setup){.workers = 1, .drain_ms = 1000, .store = &printing_store});
    await_load();
    for (int i = 0; i < CELLS; i++) {
        name_cell(i, id);
        expected[i] = is_on_victim(id);
    }
    atomic_store(&store_hangs, true); /* so the survivor acknowledges no snapshot */
    call_without_waiting(bad, "{:crash, :segfault}");
    await_death(SIGSEGV, false);
    for (int i = 0; i < CELLS; i++) {
        snprintf(line, sizeof line, "saved cell%d\n", i);
        saved = saved && (!expected[i] || strstr(victim.end.text, line) != NULL);
    }
    return saved;
}

TEST(what_no_peer_takes_is_saved)
{
    repeat(save_despite_the_peer, state);
}
