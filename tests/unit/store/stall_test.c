/* Tests of a node whose store hangs: the stall is reported, snapshots are kept, and the stop has a deadline. The
 * threads are real, because a simulation has none that could be stuck. */
#include "support/check.h"

#include <stdatomic.h>
#include <unistd.h>

#include <mesh.h>

#include "actor/durable/delivery/due.h"
#include "actor/runtime/classes.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/nil.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "node/storage/quarantine_store.h"
#include "store/file/file.h"
#include "store/front.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/store/disk.h"
#include "support/store/fake.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

/* A node has LONG_MS for its stop, unless the test expects it to give up. */
enum { STALL_MS = 50, SHORT_MS = 200, LONG_MS = 60000 };

#define AWAIT(condition)                                                                                               \
    for (const uint64_t until_ns = clock_now_ns() + LONG_MS * UINT64_C(1000000); !(condition); usleep(1000))           \
    assert_true(clock_now_ns() < until_ns)

/* ---- A node with two counters, and its log ---- */

static struct {
    pthread_mutex_t lock;
    char text[65536];
} lines = {.lock = PTHREAD_MUTEX_INITIALIZER};

static mesh_node *node;
static mesh_store *store;
static uint32_t max_suspended, max_threads; /* options of the next node; 0 selects the default */

/* Keeps each message with its `id` field, and the key of its first field. */
static void keep_line(void *context, const mesh_log_event *event)
{
    mesh_bytes id = mesh_str("");
    (void)context;
    for (size_t i = 0; i < event->count; i++)
        if (strcmp(event->fields[i].key, "id") == 0)
            id = event->fields[i].bytes;
    pthread_mutex_lock(&lines.lock);
    const size_t used = strlen(lines.text);
    snprintf(lines.text + used, sizeof lines.text - used, "%s [%.*s] %s\n", event->message, (int)id.len,
             (const char *)id.data, event->count > 0 ? event->fields[0].key : "");
    pthread_mutex_unlock(&lines.lock);
}

static bool logged(const char *text)
{
    pthread_mutex_lock(&lines.lock);
    const bool found = strstr(lines.text, text) != NULL;
    pthread_mutex_unlock(&lines.lock);
    return found;
}

static void clear_log(void)
{
    pthread_mutex_lock(&lines.lock);
    lines.text[0] = '\0';
    pthread_mutex_unlock(&lines.lock);
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = add_to_int64(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, "~i", *(int64_t *)state) : rc;
}

static void start_on(const mesh_store *given, uint32_t drain_ms)
{
    mesh_module module = {.size = sizeof module,
                          .name = "Plain",
                          .state_size = sizeof(int64_t),
                          .handle_call = handle_call,
                          .handle_cast = add_to_int64,
                          .snapshot = snapshot_int64,
                          .restore = restore_int64};
    const mesh_node_options options = {.workers = 2,
                                       .log = keep_line,
                                       .store = given,
                                       .drain_ms = drain_ms,
                                       .max_suspended = max_suspended,
                                       .max_threads = max_threads};
    node = new_node(options);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    module.name = "Durable";
    module.durable = true;
    serve_module(node, &module, "math");
}

/*
 * Opens the store and starts a node. Opening is retried, because an abandoned store releases its files in the
 * background.
 */
static void start(uint32_t drain_ms)
{
    AWAIT(mesh_store_open(folder_path("a.db"), &store, NULL) == MESH_OK);
    start_on(store, drain_ms);
}

static uint64_t stop(void)
{
    uint64_t unsaved = UINT64_MAX;
    assert_int_equal(mesh_node_finish_stop(node, &unsaved), MESH_OK);
    return unsaved;
}

static void stop_cleanly(void)
{
    assert_int_equal(stop(), 0);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

static int64_t add(const char *module, const char *id, int64_t n)
{
    const mesh_request to = {.module = module, .capability = "math", .id = mesh_str(id), .timeout_ms = LONG_MS};
    mesh_result result;
    int64_t sum = 0;
    assert_int_equal(mesh_callf(node, &to, &result, "~i", n), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &sum), MESH_OK);
    mesh_result_release(&result);
    return sum;
}

static void cast(const char *module, const char *id, int64_t n)
{
    const mesh_request to = {.module = module, .capability = "math", .id = mesh_str(id)};
    assert_int_equal(mesh_castf(node, &to, "~i", n), MESH_OK);
}

static mesh_store_stats health(void)
{
    mesh_store_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_store_stats_read(node, &stats), MESH_OK);
    return stats;
}

/* Passivates all processes. This is retried, because a process that has just replied may not be idle yet. */
static void passivate(void)
{
    AWAIT(mesh_passivate(node, "math", 0, NULL) == MESH_OK && stats_of(node).processes == 0);
}

static int set_up(void **state)
{
    store_stall_ms = STALL_MS;
    file_merge_bytes = 64 << 20;
    max_suspended = max_threads = 0;
    clear_log();
    const int error = folder_make(state);
    disk_reset();
    return error;
}

FIXTURE(set_up, folder_remove)

/* ---- Visibility ---- */

TEST(a_hanging_commit_is_reported_until_it_returns)
{
    start(LONG_MS);
    disk.journal_hangs = true;
    cast("Durable", "x", 1);
    AWAIT(disk.hanging > 0 && logged("store writes are stalled [] oldest_unsaved_ms"));
    const uint64_t age_ms = health().oldest_unsaved_ms; /* the commit may have begun only just now */
    AWAIT(health().oldest_unsaved_ms > age_ms + STALL_MS);
    mesh_store_stats stats = health();
    assert_int_not_equal(stats.failing_since_ms, 0);
    assert_string_equal(stats.why.text, "a commit has not returned");
    assert_int_equal(stats.commit_times.count, 0);
    clear_log();
    disk.journal_hangs = false;
    AWAIT(health().waiting == 0);
    assert_true(logged("store recovered"));
    stats = health();
    assert_int_equal(stats.failing_since_ms + stats.oldest_unsaved_ms, 0);
    assert_int_equal(stats.commit_times.count, 1);
    assert_true(stats.commit_times.sum_ns >= STALL_MS * UINT64_C(1000000));
    assert_int_equal(stats.commit_times.under[7], 0); /* bucket 7 ends at 17 ms */
    assert_int_equal(stats.commit_times.under[MESH_TIMES_BOUNDS - 1], 1);
    stop_cleanly();
}

TEST(a_hanging_load_is_reported_until_it_returns)
{
    struct fake f;
    fake_init(&f);
    const mesh_store database = store_adapter_of(fake_open(&f, true));
    start_on(&database, LONG_MS);
    fake_hold_loads(&f, true);
    cast("Durable", "x", 1);
    AWAIT(logged("store reads are stalled [] oldest_load_ms") && health().oldest_load_ms >= STALL_MS);
    assert_string_equal(health().why.text, "a load has not returned");
    clear_log();
    fake_hold_loads(&f, false);
    assert_int_equal(add("Durable", "x", 0), 1);
    assert_true(logged("store recovered"));
    assert_int_equal(stop(), 0);
    store_close(store_of(&database), LONG_MS);
    fake_fini(&f);
}

/* ---- Processes that need no store ---- */

static void wake_for_due_work(const char *module, const char *id)
{
    struct class *class;
    assert_int_equal(runtime_class_here(&node->runtime, module, "math", &class), MESH_OK);
    due_add(&node->runtime, class, mesh_str(id), 0);
}

/*
 * Checks that a stateless process still gets a stack while 200 starts of `module` wait for their loads. If `as_due` is
 * set, the processes are woken as for reminders instead of by casts.
 */
static void expect_stacks_during_starts_of(const char *module, bool as_due)
{
    enum { IDS = 200 };
    struct fake f;
    char id[16];
    max_suspended = 32;
    max_threads = 8;
    fake_init(&f);
    const mesh_store database = store_adapter_of(fake_open(&f, true));
    const mesh_module stateless = {
        .size = sizeof stateless, .name = "Stateless", .state_size = sizeof(int64_t), .handle_call = handle_call};
    start_on(&database, LONG_MS);
    assert_int_equal(mesh_register_module(node, &stateless), MESH_OK);
    fake_hold_loads(&f, true);
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "%d", i);
        if (as_due)
            wake_for_due_work(module, id);
        else
            cast(module, id, 1);
    }
    AWAIT(times_reached(node, "store_loads") >= IDS - max_suspended);
    assert_int_equal(add("Stateless", "x", 1), 1);
    fake_hold_loads(&f, false);
    if (as_due)
        fake_await(&f, &f.loads, IDS);
    else
        AWAIT(stats_of(node).activations > IDS); /* waits for all starts, so that no call below is refused */
    for (int i = 0; i < IDS && !as_due; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(add(module, id, 0), 1);
    }
    assert_int_equal(stop(), 0);
    store_close(store_of(&database), LONG_MS);
    fake_fini(&f);
}

/* ---- Snapshots ---- */

/* The first snapshot is in the commit that hangs, and the second is queued behind it. */
TEST(snapshots_are_kept_through_a_stall)
{
    start(LONG_MS);
    assert_int_equal(add("Plain", "x", 1), 1);
    assert_int_equal(add("Plain", "y", 2), 2);
    disk.journal_hangs = true;
    passivate();
    assert_int_equal(stats_of(node).unsaved_snapshots, 2);
    assert_int_equal(add("Plain", "x", 10), 11);
    passivate();
    disk.journal_hangs = false;
    AWAIT(stats_of(node).unsaved_snapshots == 0);
    assert_int_equal(stats_of(node).save_failures, 0);
    stop_cleanly();
    start(LONG_MS);
    assert_int_equal(add("Plain", "x", 0), 11);
    assert_int_equal(add("Plain", "y", 0), 2);
    stop_cleanly();
}

TEST(a_save_that_times_out_leaves_the_queue)
{
    struct fake f;
    struct store_step first;
    mesh_buf one;
    fake_init(&f);
    mesh_buf_init(&one);
    assert_int_equal(mesh_build(&one, "1"), MESH_OK);
    store_stall_ms = SHORT_MS; /* so that the save is usually enqueued, and not refused */
    struct store *opened = fake_open(&f, false);
    const mesh_store adapter = store_adapter_of(opened);
    const mesh_store_key key = {"cap", "Mod", mesh_str("x")};
    fake_hold(&f, true);
    step_begin(opened, &first, "first", 0, "a");
    fake_await(&f, &f.begun, 1);
    assert_int_equal(adapter.save(adapter.context, &key, 5, mesh_buf_term(&one)), MESH_ETIMEOUT);
    step_check(opened);
    fake_hold(&f, false);
    assert_int_equal(step_await(&first), MESH_OK);
    store_close(opened, LONG_MS);
    assert_int_equal(f.begun, 1);
    mesh_buf_fini(&one);
    fake_fini(&f);
}

/* ---- An operator ---- */

#define PROCESS "\"math\", \"Plain\", \"x\""
#define UNCONFIRMED "{:error, %{error: :MESH_ETIMEOUT}}"

static bool admin_replies(const char *function, const char *text, const char *pattern)
{
    mesh_buf args, reply;
    parse_new(&args, text);
    assert_int_equal(
        mesh_rpc(node, mesh_node_name(node), "mesh_admin", function, mesh_buf_term(&args), LONG_MS, &reply), MESH_OK);
    const bool matches = mesh_match(mesh_buf_term(&reply), pattern) == MESH_OK;
    mesh_buf_fini(&reply);
    mesh_buf_fini(&args);
    return matches;
}

/*
 * Starts a node on which the process "x" of Plain has saved 1. From then on, loads succeed and commits wait, as when a
 * synchronous standby is away.
 */
static void start_without_standby(struct fake *f, mesh_store *database)
{
    fake_init(f);
    f->is_database = true;
    *database = store_adapter_of(fake_open(f, true));
    start_on(database, LONG_MS);
    assert_int_equal(add("Plain", "x", 1), 1);
    passivate();
    AWAIT(stats_of(node).unsaved_snapshots == 0 && admin_replies("show", "[" PROCESS "]", "{:ok, %{states: [1]}}"));
    fake_hold(f, true);
}

static void stop_with_standby(struct fake *f, mesh_store *database)
{
    fake_hold(f, false);
    assert_int_equal(stop(), 0);
    store_close(store_of(database), LONG_MS);
    fake_fini(f);
}

TEST(show_returns_only_a_confirmed_or_kept_state)
{
    struct fake f;
    mesh_store database;
    start_without_standby(&f, &database);
    assert_true(admin_replies("show", "[" PROCESS "]", UNCONFIRMED));
    assert_int_equal(add("Plain", "x", 1), 2);
    AWAIT(admin_replies("show", "[" PROCESS "]", "{:ok, %{alive: true, states: [2]}}"));
    passivate();
    assert_true(admin_replies("show", "[" PROCESS "]", "{:ok, %{alive: false, states: [2]}}"));
    stop_with_standby(&f, &database);
}

TEST(forget_does_not_succeed_while_the_deletion_is_kept)
{
    struct fake f;
    mesh_store database;
    start_without_standby(&f, &database);
    assert_true(admin_replies("forget", "[" PROCESS ", 60000]", UNCONFIRMED));
    fake_hold(&f, false);
    AWAIT(stats_of(node).unsaved_snapshots == 0 && admin_replies("show", "[" PROCESS "]", "{:ok, %{states: []}}"));
    AWAIT(admin_replies("forget", "[" PROCESS ", 60000]", "{:ok, _}"));
    stop_with_standby(&f, &database);
}

/* The node lacks the module. Its kept snapshot has come from another node, which has it. */
TEST(forget_of_an_unknown_module_outlasts_a_kept_snapshot)
{
    struct fake f;
    mesh_store database;
    start_without_standby(&f, &database);
    fake_hold(&f, false);
    const mesh_store_key key = {"math", "Unknown", mesh_str("x")};
    const struct unsaved_write write = {.epoch = 100, .snapshot = term_nil()};
    assert_int_equal(database.save(database.context, &key, 50, term_nil()), MESH_OK);
    assert_int_equal(unsaved_keep(&node->runtime, &key, &write, MESH_ESYSTEM, clock_now_ns()), MESH_OK);
    assert_true(admin_replies("forget", "[\"math\", \"Unknown\", \"x\", 60000]", "{:ok, _}"));
    AWAIT(stats_of(node).unsaved_snapshots == 0);
    assert_int_equal(database.epoch_of(database.context, &key, &(uint64_t){0}), MESH_ENOPROCESS);
    stop_with_standby(&f, &database);
}

/* ---- Stops ---- */

TEST(a_stop_abandons_a_hanging_commit)
{
    start(SHORT_MS);
    assert_int_equal(add("Durable", "stuck", 1), 1);
    assert_int_equal(add("Durable", "queued", 1), 1);
    assert_int_equal(add("Plain", "plain", 1), 1);
    disk.journal_hangs = true;
    cast("Durable", "stuck", 1);
    AWAIT(disk.hanging > 0);
    cast("Durable", "queued", 1);
    AWAIT(health().waiting == 2);
    assert_int_equal(stop(), 3);
    assert_true(logged("giving up an unsaved change [stuck]"));
    assert_true(logged("giving up an unsaved change [queued]"));
    assert_true(logged("giving up an unsaved change [plain]"));
    assert_true(logged("stopping with unsaved changes"));
    assert_null(store_check(store_of(store)));
    assert_int_equal(mesh_store_close(store), MESH_ETIMEOUT);
    assert_int_equal(disk.hanging, 1);

    disk.journal_hangs = false; /* the abandoned thread now continues without its saves */
    start(LONG_MS);
    assert_in_range(add("Durable", "stuck", 0), 1, 2);
    assert_int_equal(add("Durable", "queued", 0), 1);
    stop_cleanly();
}

TEST(a_store_serves_the_next_node_after_an_abandoned_commit)
{
    start(SHORT_MS);
    disk.journal_hangs = true;
    cast("Durable", "x", 1);
    AWAIT(disk.hanging > 0);
    assert_int_equal(stop(), 1);
    start_on(store, LONG_MS);
    cast("Durable", "x", 10);
    AWAIT(health().waiting == 1);
    disk.journal_hangs = false;
    assert_int_equal(add("Durable", "x", 0), 10);
    disk_copy_crashed(1);
    stop_cleanly();
    assert_int_equal(mesh_store_open(folder_path("b.db"), &store, NULL), MESH_OK);
    start_on(store, LONG_MS);
    assert_int_equal(add("Durable", "x", 0), 10);
    stop_cleanly();
}

/* Commits go to the journal, so a merge that hangs delays none. */
TEST(a_close_abandons_a_hanging_merge)
{
    file_merge_bytes = 1;
    start(LONG_MS);
    disk.table_hangs = true;
    assert_int_equal(add("Durable", "x", 1), 1);
    AWAIT(disk.hanging > 0);
    assert_int_equal(add("Durable", "x", 1), 2);
    assert_int_equal(stop(), 0);
    store_begin_stop(store_of(store), SHORT_MS); /* a close waits only as long as the last stop was allowed to */
    store_end_stop(store_of(store));
    assert_int_equal(mesh_store_close(store), MESH_ETIMEOUT);
    disk.table_hangs = false;
    start(LONG_MS);
    assert_int_equal(add("Durable", "x", 0), 2);
    stop_cleanly();
}

TEST(a_large_save_gets_time_beyond_the_patience_of_a_stop)
{
    static char value[8 << 20];
    const struct store_row row = {.part = STORE_STATE, .value = {value, sizeof value}};
    struct store_step step = {.save = {.of = step_id("x"), .version = step_version(1), .rows = &row, .row_count = 1}};
    struct fake f;
    fake_init(&f);
    struct store *opened = fake_open(&f, false);
    fake_hold(&f, true);
    const uint64_t began_ns = clock_now_ns();
    step_begin_save(opened, &step);
    fake_await(&f, &f.begun, 1);
    store_begin_stop(opened, SHORT_MS);
    assert_true(store_give_up_ns(opened) >= began_ns + UINT64_C(2000000000));
    store_end_stop(opened);
    fake_hold(&f, false);
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(opened, LONG_MS);
    fake_fini(&f);
}

TEST(commits_wait_for_a_hanging_merge_at_the_memory_limit)
{
    mesh_store_stats stats = {.size = sizeof stats};
    start(LONG_MS);
    store_limit_memory(store_of(store), 1000); /* the limit is smaller than any index */
    disk.table_hangs = true;
    assert_int_equal(add("Durable", "x", 1), 1);
    AWAIT(disk.hanging > 0);
    assert_int_equal(add("Durable", "x", 1), 2);
    cast("Durable", "x", 1);
    AWAIT(mesh_store_stats_read(node, &stats) == MESH_OK && stats.failures > 0);
    assert_non_null(strstr(stats.why.text, "have filled max_store_memory"));
    disk.table_hangs = false;
    assert_int_equal(add("Durable", "x", 0), 3);
    stop_cleanly();
}

/*
 * Checks that a stop ends loads that hang. More processes wait than may load at a time, and only the first of them wait
 * until the deadline. The stop loses their casts and one snapshot. If `while_serving` is set, the deadline comes before
 * mesh_node_finish_stop.
 */
static void expect_the_end_of_hanging_loads(bool while_serving)
{
    enum { IDS = 1000 };
    struct fake f;
    fake_init(&f);
    f.is_database = true;
    const mesh_store database = store_adapter_of(fake_open(&f, true));
    start_on(&database, SHORT_MS);
    assert_int_equal(add("Plain", "plain", 1), 1);
    fake_hold_loads(&f, true);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        cast("Durable", id, 1);
    }
    AWAIT(logged("store reads are stalled"));
    if (while_serving) {
        assert_int_equal(mesh_node_begin_stop(node), MESH_OK);
        AWAIT(stats_of(node).processes == 1);
    }
    assert_int_equal(stop(), IDS + 1);
    assert_true(logged("stopping with undelivered messages"));
    assert_in_range(f.loads, 1, IDS - 1);
    assert_int_equal(store_close_or_abandon(store_of(&database), LONG_MS), MESH_OK);
    fake_fini(&f);
}

TEST(a_stop_ends_hanging_loads)
{
    expect_the_end_of_hanging_loads(true);
    clear_log();
    expect_the_end_of_hanging_loads(false);
}

static void load_in_background(void *database)
{
    const mesh_store *given = database;
    (void)given->epoch_of(given->context, &(mesh_store_key){"math", "Plain", mesh_str("x")}, &(uint64_t){0});
}

/* A stopping node waits for its background jobs last, after its processes have ended. */
TEST(a_stop_ends_the_load_of_a_background_job)
{
    struct fake f;
    fake_init(&f);
    mesh_store database = store_adapter_of(fake_open(&f, false));
    start_on(&database, SHORT_MS);
    fake_hold_loads(&f, true);
    assert_int_equal(threads_run(&node->runtime.threads, load_in_background, &database), MESH_OK);
    AWAIT(health().oldest_load_ms > 0);
    assert_int_equal(stop(), 0);
    store_close(store_of(&database), LONG_MS);
    fake_fini(&f);
}

/* No process needs the store while the program waits for a hand-off or for pending calls. */
TEST(the_deadline_of_a_hanging_database_starts_with_the_stop)
{
    struct fake f;
    fake_init(&f);
    f.is_database = true;
    const mesh_store database = store_adapter_of(fake_open(&f, true));
    start_on(&database, SHORT_MS);
    assert_int_equal(add("Plain", "plain", 1), 1);
    assert_true(quarantine_store_await(node->quarantine_store, UINT64_MAX));
    fake_hold_loads(&f, true);
    assert_int_equal(mesh_node_begin_stop(node), MESH_OK);
    AWAIT(store_has_given_up(store_of(&database)));
    const uint32_t loads = f.loads;
    assert_int_equal(stop(), 1);
    assert_int_equal(f.loads, loads);
    store_close(store_of(&database), LONG_MS);
    fake_fini(&f);
}

/* Begins a stop while the store has a fault, and waits for the store to give up, although no process needs it. */
static void expect_the_stop_to_notice(struct fake *f, uint32_t *fault)
{
    f->is_database = true;
    const mesh_store database = store_adapter_of(fake_open(f, true));
    start_on(&database, SHORT_MS);
    assert_int_equal(add("Plain", "plain", 1), 1);
    assert_true(quarantine_store_await(node->quarantine_store, UINT64_MAX));
    fake_set(f, fault, UINT32_MAX);
    assert_int_equal(mesh_node_begin_stop(node), MESH_OK);
    AWAIT(store_has_given_up(store_of(&database)));
    assert_int_not_equal(health().failing_since_ms, 0);
    assert_int_equal(stop(), 1);
    store_close(store_of(&database), LONG_MS);
    fake_fini(f);
}

TEST(the_deadline_of_a_failing_database_starts_with_the_stop)
{
    struct fake f;
    fake_init(&f);
    expect_the_stop_to_notice(&f, &f.fail);
    fake_init(&f);
    expect_the_stop_to_notice(&f, &f.load_fails);
}

static uint64_t remaining_patience_ns(struct store *of)
{
    pthread_mutex_lock(&of->lock);
    const uint64_t ns = store_remaining_patience_ns(of);
    pthread_mutex_unlock(&of->lock);
    return ns;
}

/* Callers keep asking for a damaged process while the node hands the others over. */
TEST(the_time_between_loads_of_a_damaged_process_is_no_outage)
{
    struct fake f;
    fake_init(&f);
    const struct store_id of = {mesh_str("math"), mesh_str("Plain"), mesh_str("x")};
    struct store *damaged = fake_open(&f, true);
    fake_set(&f, &f.load_fails, UINT32_MAX);
    store_begin_stop(damaged, LONG_MS);
    assert_int_equal(store_load(damaged, &of, NULL, NULL, NULL), MESH_ESYSTEM);
    const uint64_t failed_ns = clock_now_ns();
    AWAIT(clock_now_ns() > failed_ns + 1000000);

    const uint64_t before_ns = remaining_patience_ns(damaged), began_ns = clock_now_ns();
    assert_int_equal(store_load(damaged, &of, NULL, NULL, NULL), MESH_ESYSTEM);
    const uint64_t load_ns = clock_now_ns() - began_ns;
    assert_in_range(before_ns - remaining_patience_ns(damaged), 0, load_ns);
    store_end_stop(damaged);
    store_close(damaged, LONG_MS);
    fake_fini(&f);
}

TEST(casts_that_wait_for_a_load_leave_stacks_for_others)
{
    expect_stacks_during_starts_of("Durable", false);
    expect_stacks_during_starts_of("Plain", false);
}

TEST(overdue_reminders_leave_stacks_for_others)
{
    expect_stacks_during_starts_of("Durable", true);
}

int main(void)
{
    disk_install();
    return cases_run(NULL, NULL);
}
