/* Stress test of reloading: 100 reloads alternate between two layouts of the state, while tasks call the processes with
 * suspended handlers, deferred replies, timers, subscriptions and durable steps under way. Some restores refuse. */
#include <stdatomic.h>

#include <mesh.h>

#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/workers.h"

enum { RELOADS = 100, IDS = 12, CALLERS = 6, TIMEOUT_MS = 60000 };
enum operation { ADD, SUSPEND, DEFER, TIMER, PUBLISH, POST, OPERATIONS, READ = OPERATIONS };

static const char *const names[] = {"Plain", "Durable"};
static mesh_node *node;
static _Atomic bool is_over, refuses;
static _Atomic int64_t expected[IDS]; /* the additions that were acknowledged or promised */
static _Atomic int64_t calls, states, refusals;
static uint64_t pids[IDS];

/* ---- The two versions ---- */

struct narrow {
    int64_t sum;
};

struct wide {
    int64_t check; /* the negated sum */
    char padding[500];
    int64_t *sum;
};

static int64_t sum_of(bool wide, const void *state)
{
    const struct wide *w = state;
    if (wide && w->check != -*w->sum)
        abort();
    return wide ? *w->sum : ((const struct narrow *)state)->sum;
}

static void add(bool wide, void *state, int64_t amount)
{
    struct wide *w = state;
    if (wide)
        w->check = -(*w->sum += amount);
    else
        ((struct narrow *)state)->sum += amount;
}

static int start(bool wide, mesh_process *self, void *state)
{
    if (wide)
        ((struct wide *)state)->sum = calloc(1, sizeof(int64_t));
    states++;
    return mesh_subscribe(self, mesh_id(self));
}

static void finish(bool wide, mesh_process *self, void *state)
{
    (void)mesh_unsubscribe(self, mesh_id(self));
    states--;
    if (wide)
        free(((struct wide *)state)->sum);
}

static int index_of(const mesh_process *self)
{
    return *(const char *)mesh_id(self).data - 'a';
}

static mesh_request request_to(int index)
{
    static const char ids[] = "abcdefghijklmnop";
    return (mesh_request){
        .capability = "c", .module = names[index % 2], .id = {ids + index, 1}, .timeout_ms = TIMEOUT_MS};
}

/* A refusing restore first makes changes that must be undone. */
static int restore(bool wide, mesh_process *self, void *state, mesh_term saved)
{
    const mesh_request to = request_to(index_of(self));
    int64_t sum = 0;
    mesh_pid pid;
    if (refuses && index_of(self) % 4 < 2) {
        mesh_self(self, &pid);
        (void)mesh_send_afterf(node, TIMEOUT_MS, &pid, NULL, "nil");
        (void)mesh_postf(self, &to, "nil");
        (void)mesh_table_delete_range(self, "rows", NULL);
        refusals++;
        return MESH_ENOMATCH;
    }
    int rc = wide ? mesh_match(saved, "~i", &sum) : mesh_match(saved, "{~i}", &sum);
    rc = rc == MESH_OK ? rc : wide ? mesh_match(saved, "{~i}", &sum) : mesh_match(saved, "~i", &sum);
    rc = rc ? rc : start(wide, self, state);
    if (rc == MESH_OK)
        add(wide, state, sum);
    return rc ? rc : sum % 3 == 0 ? mesh_blocking(node, do_nothing, NULL) : MESH_OK;
}

static int reply_later(mesh_node *n, void *arg)
{
    const mesh_from from = *(mesh_from *)arg;
    free(arg);
    (void)mesh_blocking(n, do_nothing, NULL);
    return mesh_replyf(from, "0");
}

/* Adds 1 to the sum. A durable process also adds a row. */
static int count(bool wide, mesh_process *self, void *state)
{
    add(wide, state, 1);
    const int64_t sum = sum_of(wide, state);
    return index_of(self) % 2 ? mesh_table_putf(self, "rows", ((mesh_bytes){&sum, sizeof sum}), "nil") : MESH_OK;
}

static int handle(bool wide, mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request to = request_to(index_of(self));
    const bool is_durable = index_of(self) % 2 != 0;
    int operation, rc = mesh_match(message, "~i", &operation);
    uint64_t rows = (uint64_t)sum_of(wide, state);
    mesh_pid pid;
    mesh_self(self, &pid);
    if (operation == SUSPEND)
        rc = mesh_blocking(node, do_nothing, NULL);
    if (operation <= DEFER)
        rc = rc ? rc : count(wide, self, state);
    if (operation == TIMER)
        rc = mesh_send_afterf(node, 2, &pid, NULL, "nil");
    if (operation == PUBLISH)
        rc = mesh_publishf(node, mesh_id(self), "nil");
    if (operation == POST)
        rc = is_durable ? mesh_postf(self, &to, "nil") : mesh_castf(node, &to, "nil");
    if (operation == READ && is_durable)
        rc = mesh_table_count(self, "rows", &rows);
    if (rc != MESH_OK || operation != DEFER)
        return rc ? rc
                  : mesh_replyf(from, "~i",
                                rows == (uint64_t)sum_of(wide, state) || operation != READ ? (int64_t)rows : -1);
    mesh_from *owed = malloc(sizeof *owed);
    *owed = from;
    return mesh_spawn(node, reply_later, owed, NULL);
}

#define VERSION(name, wide, pattern)                                                                                   \
    static int name##_init(mesh_process *self, void *state, mesh_term arg)                                             \
    {                                                                                                                  \
        return (void)arg, start(wide, self, state);                                                                    \
    }                                                                                                                  \
    static int name##_call(mesh_process *self, void *state, mesh_from from, mesh_term message)                         \
    {                                                                                                                  \
        return handle(wide, self, state, from, message);                                                               \
    }                                                                                                                  \
    static int name##_count(mesh_process *self, void *state, mesh_term message)                                        \
    {                                                                                                                  \
        return (void)message, count(wide, self, state);                                                                \
    }                                                                                                                  \
    static int name##_snapshot(mesh_process *self, const void *state, mesh_buf *out)                                   \
    {                                                                                                                  \
        return (void)self, mesh_build(out, pattern, sum_of(wide, state));                                              \
    }                                                                                                                  \
    static int name##_restore(mesh_process *self, void *state, mesh_term saved)                                        \
    {                                                                                                                  \
        return restore(wide, self, state, saved);                                                                      \
    }                                                                                                                  \
    static void name##_terminate(mesh_process *self, void *state, mesh_term reason)                                    \
    {                                                                                                                  \
        (void)reason, finish(wide, self, state);                                                                       \
    }                                                                                                                  \
    static const mesh_module name##_module = {.size = sizeof(mesh_module),                                             \
                                              .state_size = sizeof(struct name),                                       \
                                              .init = name##_init,                                                     \
                                              .handle_call = name##_call,                                              \
                                              .handle_cast = name##_count,                                             \
                                              .handle_info = name##_count,                                             \
                                              .snapshot = name##_snapshot,                                             \
                                              .restore = name##_restore,                                               \
                                              .terminate = name##_terminate,                                           \
                                              .max_mailbox = 1 << 20}

VERSION(narrow, false, "~i");
VERSION(wide, true, "{~i}");

static void install(const mesh_module *version)
{
    mesh_module plain = *version, durable = *version;
    plain.name = names[0];
    durable.name = names[1];
    durable.durable = true;
    assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&plain, &durable}, 2, NULL), MESH_OK);
}

FIXTURE(folder_make, folder_remove)

/* ---- The load ---- */

/* Returns the reply, or -1 if the call fails or the process's pid has changed. */
static int64_t call(int index, enum operation operation)
{
    const mesh_request to = request_to(index);
    mesh_result result;
    int64_t reply = -1;
    const int rc = mesh_callf(node, &to, &result, "~i", (int)operation);
    if (pids[index] == 0)
        pids[index] = result.pid.number;
    if (rc != MESH_OK || result.pid.number != pids[index] || mesh_match(result.value, "~i", &reply) != MESH_OK)
        fprintf(stderr, "operation %d on process %d: %s\n", (int)operation, index, mesh_error_name(rc));
    mesh_result_release(&result);
    return reply;
}

/* Returns the number of calls that went wrong. */
static int call_until_over(mesh_node *n, void *arg)
{
    unsigned seed = (unsigned)(uintptr_t)arg;
    int wrong = 0;
    (void)n;
    while (!is_over) {
        const int index = rand_r(&seed) % IDS;
        wrong += call(index, (enum operation)(rand_r(&seed) % OPERATIONS)) < 0;
        expected[index]++;
        calls++;
    }
    return wrong;
}

static void pause_before(uint64_t until_ns)
{
    assert_true(clock_now_ns() < until_ns);
    wait_ns(100000);
}

static void reload_under_load(const mesh_store *store, uint32_t workers)
{
    const uint64_t until_ns = clock_now_ns() + UINT64_C(1000000) * 4 * TIMEOUT_MS;
    mesh_reload_report report = {.size = sizeof report};
    mesh_task *tasks[CALLERS];
    node = new_node(
        (mesh_node_options){.workers = workers, .store = store, .reloadable = true, .log_level = MESH_LOG_ERROR});
    serve_shards(node, "c", 16);
    install(&narrow_module);
    is_over = false;
    for (int i = 0; i < IDS; i++) {
        pids[i] = 0;
        assert_int_equal(call(i, READ), expected[i]); /* the state that the previous node has left */
    }
    for (uintptr_t i = 0; i < CALLERS; i++)
        assert_int_equal(mesh_spawn(node, call_until_over, (void *)(i + workers), &tasks[i]), MESH_OK);
    for (int i = 0; i < RELOADS; i++) {
        const int64_t enough = calls + rounds_of(12, 300);
        refuses = i % 10 == 4;
        install(i % 2 == 0 ? &wide_module : &narrow_module);
        while (calls < enough)
            pause_before(until_ns);
        /* Only some reloads are awaited. The others are overtaken by the next reload while processes still switch. */
        if (i % 10 == 4 || i % 10 == 7)
            assert_int_equal(mesh_await_reload(node, TIMEOUT_MS, &report), MESH_OK);
    }
    is_over = true;
    for (int i = 0, wrong; i < CALLERS; i++) {
        assert_int_equal(mesh_await(tasks[i], TIMEOUT_MS, &wrong), MESH_OK);
        assert_int_equal(wrong, 0);
    }
    assert_int_equal(mesh_await_reload(node, TIMEOUT_MS, &report), MESH_OK);
    assert_int_equal(report.reloads, RELOADS);
    assert_int_equal(report.switched, IDS);
    assert_int_equal(report.refused, 0);
    for (int i = 0; i < IDS; i++) {
        int64_t sum;
        while ((sum = call(i, READ)) >= 0 && sum < expected[i]) /* timers and posts may still be pending */
            pause_before(until_ns);
        assert_int_equal(sum, expected[i]);
    }
    assert_int_equal(states, IDS);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(states, 0);
}

TEST(reloads_lose_no_call_update_or_pid)
{
    static const uint32_t workers[] = {1, 2, 3, 8, 32};
    mesh_store *store;
    assert_int_equal(mesh_store_open(folder_path("store.db"), &store, NULL), MESH_OK);
    reload_under_load(store, workers_or(3));
    for (int i = 0; i < rounds_of(0, 5); i++)
        reload_under_load(store, workers[i]);
    assert_int_equal(mesh_store_close(store), MESH_OK);
    assert_true(refusals >= RELOADS / 10);
}
