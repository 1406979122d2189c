/*
 * Tests that a node takes a backlog of due work from the store only as fast as it completes it, and that the backlog
 * delays neither calls nor other due work. The backlog is a *herd*: many processes whose reminders are due together.
 * The tests run in the test kit, and count how many of those reminders fire before the other work.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/due.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "store/memory/memory.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/store/fake.h"

enum { WINDOW = 32, HERD = 20 * WINDOW, BATCH = 64, HOUR_MS = 3600000, ROUND_TRIP_MS = 20, STALL_MS = 3000 };

static struct fake fake;
static struct store *front;
static mesh_node *node;

static struct {
    uint32_t fired;        /* the number of the herd's reminders that have fired */
    uint32_t before_other; /* the value of `fired` when the reminder of "other" fired, or UINT32_MAX until it does */
    uint64_t most;         /* the peak or the time that the current test measures */
    uint32_t polls;
    uint64_t calls_end_ms;
    void (*on_reminder)(mesh_process *self);
} seen;

/* ---- The module ---- */

static int member_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ++*(int64_t *)state);
}

static int member_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    if (bytes_equal_text(mesh_id(self), "other")) {
        seen.before_other = seen.fired;
        return MESH_OK;
    }
    seen.fired++;
    if (seen.on_reminder != NULL)
        seen.on_reminder(self);
    return MESH_OK;
}

/* ---- The fixture ---- */

static void begin_with(mesh_node_options options, bool is_shared)
{
    static mesh_store store;
    static const mesh_module member = {.size = sizeof member,
                                       .name = "Member",
                                       .state_size = sizeof(int64_t),
                                       .handle_call = member_call,
                                       .handle_info = member_info,
                                       .snapshot = snapshot_int64,
                                       .restore = restore_int64,
                                       .durable = true};
    memset(&seen, 0, sizeof seen);
    seen.before_other = UINT32_MAX;
    due_window_max = WINDOW;
    due_items_max = UINT16_MAX;
    mesh_test_begin(1);
    fake_init(&fake);
    front = fake_open(&fake, is_shared);
    store = store_adapter_of(front);
    options.store = &store;
    options.log = ignore_log;
    node = new_node(options);
    serve_module(node, &member, "test");
    mesh_test_advance(1000);
}

static void begin(void)
{
    begin_with((mesh_node_options){0}, true);
}

static int end(void **state)
{
    (void)state;
    fake.reach = NULL;
    mesh_test_end();
    store_close(front, 0);
    fake_fini(&fake);
    return 0;
}

FIXTURE(NULL, end)

/* Writes a process with a reminder directly to the store, as if another node had saved it long ago. */
static void write_reminder_in(const char *capability, const char *module, const char *id, uint64_t at_ms)
{
    LOCAL_BUF(state);
    LOCAL_BUF(reminder);
    assert_int_equal(mesh_build(&state, "0"), MESH_OK);
    assert_int_equal(mesh_build(&reminder, "{0, nil}"), MESH_OK);
    const struct store_row rows[] = {{.part = STORE_STATE, .value = mesh_buf_bytes(&state), .due_ms = 1},
                                     {STORE_REMINDER, mesh_str("r"), mesh_buf_bytes(&reminder), at_ms}};
    struct store_save save = {
        .of = {mesh_str(capability), mesh_str(module), mesh_str(id)}, .version = {1, 1}, .rows = rows, .row_count = 2};
    memory_apply(fake.memory, &save);
}

static void write_reminder(const char *module, const char *id, uint64_t at_ms)
{
    write_reminder_in("test", module, id, at_ms);
}

/* Saves a page of rows that stay due, because no node has their module. */
static void write_unserved_page(const char *capability)
{
    char id[16];
    for (uint32_t i = 0; i < STORE_DUE_MAX; i++) {
        snprintf(id, sizeof id, "%u", i);
        write_reminder_in(capability, "Absent", id, 1000);
    }
}

/*
 * Saves `count` processes with one reminder each, due at intervals of apart_ms from at_ms on. Then makes the node poll
 * the store, as it does when their shards arrive.
 */
static void write_herd(uint32_t count, uint64_t at_ms, uint64_t apart_ms)
{
    char id[16];
    for (uint32_t i = 0; i < count; i++) {
        snprintf(id, sizeof id, "%u", i);
        write_reminder("Member", id, at_ms + i * apart_ms);
    }
    due_poll_soon(&node->runtime);
}

static void wait_ms(uint64_t ms)
{
    struct simulation *s = simulation_here();
    for (const uint64_t until_ns = s->now_ns + ms * NS_PER_MS; s->now_ns < until_ns;)
        s->turn(s, until_ns, false);
}

static void commit_slowly(struct fake *f)
{
    (void)f;
    wait_ms(ROUND_TRIP_MS);
}

static void slow_down_commits(void)
{
    fake.meanwhile = commit_slowly;
    fake.late = UINT32_MAX;
}

/* ---- The window ---- */

static void stall_and_count_fired(struct fake *f)
{
    wait_ms(STALL_MS);
    seen.most = seen.fired;
    seen.polls = f->polls;
}

TEST(stalled_saves_keep_the_herd_in_the_store)
{
    for (int is_shared = 0; is_shared < 2; is_shared++) {
        if (is_shared)
            end(NULL);
        begin_with((mesh_node_options){0}, is_shared);
        fake.meanwhile = stall_and_count_fired;
        fake.late = 1;
        write_herd(HERD, clock_wall_ms() + 100, 0);
        mesh_test_advance(STALL_MS + 1000);
        assert_in_range(seen.most, WINDOW, 2 * WINDOW);
        assert_true(times_reached(node, "due_window") > 0);
        assert_int_equal(seen.fired, HERD);
    }
    record_recovery("due_window");
}

static bool stall_first_load(struct fake *f)
{
    (void)f;
    if (runtime_live(&node->runtime) == 0)
        return true;
    wait_ms(seen.most == 0 ? STALL_MS : 0);
    seen.most = max_u64(seen.most, runtime_live(&node->runtime) - seen.fired);
    return true;
}

/* max_suspended allows only four stacks, so most of the woken processes wait without a stack. */
TEST(stalled_loads_keep_the_herd_in_the_store)
{
    begin_with((mesh_node_options){.max_suspended = 4, .max_threads = 2, .workers = 1}, true);
    write_herd(HERD, clock_wall_ms() + 100, 0);
    fake.reach = stall_first_load;
    mesh_test_advance(10 * (uint64_t)STALL_MS);
    assert_in_range(seen.most, 1, WINDOW);
    assert_int_equal(seen.fired, HERD);
}

TEST(the_window_costs_a_fast_store_no_time)
{
    begin();
    write_herd(HERD, clock_wall_ms() + 100, 0);
    mesh_test_advance(100);
    assert_int_equal(seen.fired, HERD);
}

static void note_time(mesh_process *self)
{
    (void)self;
    seen.most = clock_wall_ms();
}

static void call_again(void *id, int error, const mesh_result *result)
{
    const mesh_request request = {.capability = "test", .module = "Member", .id = mesh_str(id)};
    (void)result;
    assert_int_equal(error, MESH_OK);
    if (clock_wall_ms() < seen.calls_end_ms)
        assert_int_equal(mesh_call_async(node, &request, call_again, id), MESH_OK);
}

TEST(calls_that_fill_the_window_do_not_starve_due_work)
{
    enum { CALLERS = 4 * WINDOW, FEW = 2 * WINDOW };
    static char ids[CALLERS][16];
    begin();
    slow_down_commits();
    seen.calls_end_ms = clock_wall_ms() + 1000;
    seen.on_reminder = note_time;
    for (int i = 0; i < CALLERS; i++) {
        snprintf(ids[i], sizeof ids[i], "caller %d", i);
        call_again(ids[i], MESH_OK, NULL);
    }
    write_herd(FEW, clock_wall_ms() + 100, 0);
    const uint64_t delayed_ms = clock_wall_ms() + 100 + 4 * (uint64_t)ROUND_TRIP_MS;
    mesh_test_advance(2000);
    assert_int_equal(seen.fired, FEW);
    assert_in_range(seen.most, delayed_ms, seen.calls_end_ms - 1);
}

/* ---- Handlers ---- */

static void wait_for_an_hour(void *arg)
{
    (void)arg;
    wait_ms(HOUR_MS);
}

static void hang(mesh_process *self)
{
    note_time(self);
    assert_int_equal(mesh_blocking(mesh_process_node(self), wait_for_an_hour, NULL), MESH_OK);
}

TEST(handlers_that_hang_do_not_close_the_window)
{
    begin();
    const uint64_t at_ms = clock_wall_ms() + 100;
    seen.on_reminder = hang;
    write_herd(2 * WINDOW, at_ms, 0);
    mesh_test_advance(2 * (uint64_t)HOUR_MS);
    assert_int_equal(seen.fired, 2 * WINDOW);
    assert_in_range(seen.most, at_ms, at_ms + 1000);
}

static void keep_the_worker(mesh_process *self)
{
    (void)self;
    simulation_here()->now_ns += 2 * NS_PER_MS;
    seen.most = max_u64(seen.most, runq_count(&node->runtime.workers[0].queue));
}

TEST(slow_handlers_do_not_fill_the_run_queue)
{
    begin_with((mesh_node_options){.workers = 1}, false);
    due_window_max = 2 * HERD;
    seen.on_reminder = keep_the_worker;
    write_herd(HERD, clock_wall_ms() + 100, 0);
    mesh_test_advance(10000);
    assert_in_range(seen.most, 1, 2 * BATCH);
    assert_int_equal(seen.fired, HERD);
}

/* ---- Other due work ---- */

TEST(a_later_reminder_passes_the_herd)
{
    begin();
    slow_down_commits();
    write_reminder("Member", "other", clock_wall_ms() + 200);
    write_herd(HERD, clock_wall_ms() + 100, 0);
    mesh_test_advance(10000);
    assert_in_range(seen.before_other, 0, HERD / 2);
    /* A backlog that makes progress is not reported as a reached limit. */
    assert_int_equal(times_reached(node, "due_window"), 0);
    assert_int_equal(seen.fired, HERD);
}

/*
 * Checks that a recent reminder overtakes an overdue backlog. The poll lists the first page, the recent work, and at
 * most one further page. The node's stop does not wait for the rest of the backlog.
 */
static void assert_poll_passes_backlog(uint64_t overdue_ms, uint64_t apart_ms)
{
    enum { PAGES = 5 };
    begin();
    fake.meanwhile = stall_and_count_fired;
    fake.late = 1;
    write_reminder("Member", "other", clock_wall_ms() - 100);
    write_herd(PAGES * STORE_DUE_MAX, clock_wall_ms() - overdue_ms, apart_ms);
    const uint32_t polls = fake.polls;
    struct simulation *s = simulation_here();
    for (const uint64_t until_ns = s->now_ns + HOUR_MS * NS_PER_MS; seen.fired < HERD && s->now_ns < until_ns;)
        s->turn(s, until_ns, false);
    assert_in_range(seen.before_other, 0, 2 * WINDOW);
    assert_in_range(seen.polls - polls, 2, 3 + 1); /* the extra query is the scan for posts */
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_in_range(seen.fired, HERD, HERD + 2 * WINDOW);
}

TEST(a_poll_finds_recent_work_behind_a_herd)
{
    assert_poll_passes_backlog(1000, 0);
}

TEST(a_poll_finds_recent_work_behind_that_of_an_outage)
{
    assert_poll_passes_backlog(HOUR_MS, 100);
}

static void bring_older_work(struct fake *f)
{
    (void)f;
    wait_ms(ROUND_TRIP_MS);
    write_unserved_page("test");
    write_reminder("Member", "other", 2000);
    due_poll_soon(&node->runtime);
    wait_ms(STALL_MS);
}

TEST(work_that_arrives_behind_the_cursor_of_a_backlog_is_listed)
{
    enum { COUNT = 2 * STORE_DUE_MAX + 1 };
    begin_with((mesh_node_options){0}, false);
    fake.meanwhile = bring_older_work;
    fake.late = 1;
    write_herd(COUNT, clock_wall_ms() - HOUR_MS, 1);
    mesh_test_advance(STALL_MS + 500);
    assert_int_equal(seen.fired, COUNT);
    assert_in_range(seen.before_other, 0, COUNT);
}

/*
 * Checks that an old reminder behind a full page of rows is found while the scheduler is busy with a herd. `first` is
 * NULL, or a capability that is polled before "test" and also has a page of rows.
 */
static void assert_busy_scheduler_lists_backlog(const char *first)
{
    begin();
    if (first != NULL)
        assert_int_equal(mesh_register_capability(node, first, NULL), MESH_OK);
    mesh_test_advance(1000);
    slow_down_commits();
    write_herd(2 * STORE_DUE_MAX, clock_wall_ms() + 100, 0);
    struct simulation *s = simulation_here();
    const uint64_t until_ns = s->now_ns + HOUR_MS * NS_PER_MS;
    while (seen.fired == 0 && s->now_ns < until_ns)
        s->turn(s, until_ns, false);
    write_unserved_page("test");
    write_reminder("Member", "other", 2000);
    if (first != NULL) { /* the first page of "test" then needs one more poll */
        write_unserved_page(first);
        due_poll_soon(&node->runtime);
        wait_ms(2 * (uint64_t)DUE_SOON_MS);
    }
    due_poll_soon(&node->runtime);
    while (seen.fired < HERD && s->now_ns < until_ns)
        s->turn(s, until_ns, false);
    assert_in_range(seen.before_other, 0, HERD);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(a_scheduler_that_stays_busy_still_lists_the_backlog)
{
    assert_busy_scheduler_lists_backlog(NULL);
}

TEST(an_empty_page_of_the_backlog_does_not_use_up_a_poll)
{
    assert_busy_scheduler_lists_backlog("first");
}

/* ---- A full scheduler ---- */

/* Posts to a capability that no node has. The post's row therefore stays due, and comes first in every poll. */
static void post_to_absent_capability(mesh_process *self)
{
    const mesh_request to = {.capability = "absent", .module = "Member", .id = mesh_str("a")};
    assert_int_equal(mesh_postf(self, &to, "nil"), MESH_OK);
}

TEST(rows_that_stay_due_do_not_keep_others_out_of_a_full_scheduler)
{
    enum { ITEMS = 2, STUCK = 3 * ITEMS, SECONDS = 10 };
    begin();
    seen.on_reminder = post_to_absent_capability;
    write_herd(STUCK, clock_wall_ms(), 0);
    mesh_test_advance(100);
    due_items_max = ITEMS;
    write_reminder("Member", "other", clock_wall_ms());
    due_poll_soon(&node->runtime);
    mesh_test_advance(100);
    assert_int_equal(seen.before_other, STUCK);

    const uint32_t polls = fake.polls;
    mesh_test_advance(SECONDS * UINT64_C(1000));
    assert_in_range(fake.polls - polls, SECONDS, SECONDS * (STUCK / ITEMS + 1));
}

TEST(a_scheduler_without_room_is_refilled_only_once_a_second)
{
    enum { SECONDS = 10 };
    begin();
    due_items_max = 0;
    write_herd(1, clock_wall_ms(), 0);
    mesh_test_advance(100);
    const uint32_t polls = fake.polls;
    mesh_test_advance(SECONDS * UINT64_C(1000));
    assert_in_range(fake.polls - polls, SECONDS, 2 * SECONDS);
    due_items_max = 1;
    mesh_test_advance(1000);
    assert_int_equal(seen.fired, 1);
}
