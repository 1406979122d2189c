/* Tests of snapshots that the store fails to save, in simulated time: they are kept, read, moved and retried, and a
 * stop gives them up only after drain_ms. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "store/engine.h"
#include "store/memory/memory.h"
#include "store/system_rows.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/store/fake.h"

enum { IDS = 8, SHARDS = 12, SETTLE_MS = 6000, DRAIN_MS = 5000 };

/* ---- A counter ---- */

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n = 0;
    if (mesh_match(message, ":crash") == MESH_OK)
        return MESH_EINVAL;
    if (mesh_match(message, ":stop") == MESH_OK)
        mesh_stop(self, (mesh_term){0});
    else if (mesh_match(message, ":save") == MESH_OK)
        mesh_checkpoint(self);
    else
        assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    return mesh_replyf(from, "~i", *sum += n);
}

/* ---- A store of the program's own, without epoch_of ---- */

static struct shelf {
    uint64_t epoch; /* 0 if nothing is stored */
    int64_t sum;
    bool is_broken; /* writes to this entry always fail */
} shelves[IDS];

static uint64_t writes_fail_until_ms;
static uint64_t outage_ms; /* writes fail for this long after each one that succeeds */
static bool loads_fail;

static struct shelf *shelf_of(const mesh_store_key *key)
{
    return &shelves[*(const char *)key->id.data - '0'];
}

static int shelf_may_write(const struct shelf *s, uint64_t epoch)
{
    if (s->is_broken || mesh_test_now_ms() < writes_fail_until_ms)
        return MESH_ESYSTEM;
    return s->epoch > epoch ? MESH_EMOVED : MESH_OK;
}

static int shelf_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    struct shelf *s = shelf_of(key);
    const int rc = shelf_may_write(s, epoch);
    (void)context;
    if (rc != MESH_OK)
        return rc;
    if (outage_ms > 0)
        writes_fail_until_ms = mesh_test_now_ms() + outage_ms;
    s->epoch = epoch;
    return restore_int64(NULL, &s->sum, saved);
}

static int shelf_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    if (loads_fail)
        return MESH_ESYSTEM;
    return shelf_of(key)->epoch == 0 ? MESH_ENOPROCESS : snapshot_int64(NULL, &shelf_of(key)->sum, out);
}

static int shelf_forget(void *context, const mesh_store_key *key, uint64_t epoch)
{
    const int rc = shelf_may_write(shelf_of(key), epoch);
    (void)context;
    if (rc == MESH_OK)
        *shelf_of(key) = (struct shelf){0};
    return rc;
}

static const mesh_store own = {sizeof own, .save = shelf_save, .load = shelf_load, .forget = shelf_forget};

static void set_down(bool down)
{
    writes_fail_until_ms = down ? UINT64_MAX : 0;
    loads_fail = down;
}

static void expect_shelves(int64_t sum)
{
    for (int id = 0; id < IDS; id++)
        assert_int_equal(shelves[id].sum, sum);
}

/* ---- Nodes ---- */

static char lines[65536];

static void keep_line(void *context, const mesh_log_event *event)
{
    (void)context;
    snprintf(lines + strlen(lines), sizeof lines - strlen(lines), "%s\n", event->message);
}

static int logged(const char *text)
{
    int count = 0;
    for (const char *at = lines; (at = strstr(at, text)) != NULL; at++)
        count++;
    return count;
}

static int begin(void **state)
{
    (void)state;
    memset(shelves, 0, sizeof shelves);
    lines[0] = '\0';
    outage_ms = 0;
    set_down(false);
    mesh_test_begin(0);
    return 0;
}

FIXTURE(begin, end_test_kit)

/* Starts a node. If `name` is NULL, the node joins no cluster. */
static mesh_node *start(const char *name, const mesh_store *store)
{
    static const mesh_module counter = {.size = sizeof counter,
                                        .name = "Counter",
                                        .state_size = sizeof(int64_t),
                                        .handle_call = handle_call,
                                        .snapshot = snapshot_int64,
                                        .restore = restore_int64};
    mesh_node *node = new_node((mesh_node_options){.name = name, .log = keep_line, .store = store});
    if (name != NULL)
        mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &counter), MESH_OK);
    serve_shards(node, "math", SHARDS);
    mesh_test_advance(SETTLE_MS);
    return node;
}

static uint64_t stop(mesh_node *node)
{
    uint64_t unsaved = UINT64_MAX;
    assert_int_equal(mesh_node_finish_stop(node, &unsaved), MESH_OK);
    return unsaved;
}

static const char *ask(mesh_node *node, int id, const char *message)
{
    const char name[] = {(char)('0' + id), '\0'};
    return mesh_test_call(node, "math", "Counter", name, message);
}

static void expect_all(mesh_node *node, const char *message, const char *answer)
{
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(node, id, message), answer);
    mesh_test_settle();
}

static void passivate(mesh_node *node)
{
    assert_int_equal(mesh_passivate(node, "math", 0, NULL), MESH_OK);
}

/*
 * Starts a node whose store is down. The store has the state 1 for each process, and the node keeps the unsaved state
 * 2.
 */
static mesh_node *start_with_kept_snapshots(const char *name)
{
    mesh_node *node = start(name, &own);
    expect_all(node, "1", "1");
    passivate(node);
    expect_all(node, "1", "2");
    set_down(true);
    passivate(node);
    assert_int_equal(stats_of(node).processes, 0);
    assert_int_equal(stats_of(node).unsaved_snapshots, IDS);
    return node;
}

static void recover(mesh_node *node)
{
    set_down(false);
    mesh_test_advance(1000);
    assert_int_equal(stats_of(node).unsaved_snapshots, 0);
    assert_int_equal(stats_of(node).save_failures, 0);
}

/* ---- One node ---- */

TEST(a_failed_save_is_retried)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    mesh_test_advance(70000);
    assert_int_equal(logged("snapshots are not saved"), 2);
    recover(node);
    expect_shelves(2);
    assert_int_equal(logged("kept snapshots are saved"), 1);
}

TEST(a_process_starts_from_its_kept_snapshot)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    expect_all(node, "0", "2");
    passivate(node); /* the states have not changed since they were kept */
    loads_fail = false;
    expect_all(node, "1", "3");
    passivate(node);
    set_down(false);
    expect_all(node, "0", "3"); /* the state is read before any save is retried */
    recover(node);
    expect_shelves(3);
}

TEST(a_kept_checkpoint_survives_a_crash)
{
    mesh_node *node = start(NULL, &own);
    expect_all(node, "1", "1");
    set_down(true);
    expect_all(node, ":save", "1");
    expect_all(node, "1", "2");
    assert_non_null(strstr(ask(node, 0, ":crash"), "MESH_ECRASHED"));
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(ask(node, 0, "0"), "1");
    recover(node);
    expect_shelves(1);
}

TEST(a_deletion_replaces_a_kept_snapshot)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    expect_all(node, ":stop", "2");
    assert_string_equal(ask(node, 0, "7"), "7");
    passivate(node);
    recover(node);
    assert_int_equal(shelves[0].sum, 7);
    for (int id = 1; id < IDS; id++)
        assert_int_equal(shelves[id].epoch, 0);
}

TEST(a_failed_load_starts_no_process)
{
    mesh_node *node = start(NULL, &own);
    expect_all(node, "1", "1");
    passivate(node);
    loads_fail = true;
    assert_non_null(strstr(ask(node, 0, "5"), "MESH_EINIT"));
    passivate(node);
    expect_shelves(1);
}

TEST(a_snapshot_that_always_fails_blocks_no_other)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    shelves[0].is_broken = shelves[IDS - 1].is_broken = true;
    set_down(false);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(stats_of(node).unsaved_snapshots, 2);
    assert_int_equal(stop(node), 2);
}

TEST(a_later_state_in_the_store_wins)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    mesh_test_advance(SETTLE_MS);
    shelves[0] = shelves[1] = (struct shelf){epochs_next(&node->runtime), 100, false};
    set_down(false);
    assert_string_equal(ask(node, 0, "0"), "100"); /* the state is read before any save is retried */
    mesh_test_advance(1000);
    assert_int_equal(shelves[1].sum, 100);
    assert_int_equal(stats_of(node).save_failures, 2);
    assert_int_equal(logged("dropping a kept snapshot"), 2);
}

TEST(a_retry_replaces_an_ancestor_from_a_fast_clock)
{
    mesh_node *node = start(NULL, &own);
    shelves[0] = (struct shelf){epochs_next(&node->runtime) + (UINT64_C(3600000) << EPOCH_COUNTER_BITS), 1, false};
    assert_string_equal(ask(node, 0, "1"), "2");
    set_down(true);
    passivate(node);
    recover(node);
    assert_int_equal(shelves[0].sum, 2);
}

static int restore_and_count(mesh_process *self, void *state, mesh_term saved)
{
    const int rc = restore_int64(self, state, saved);
    ++*(int64_t *)state;
    return rc;
}

/* No handler has run, so there is no time of the last change from which the save's epoch could be derived. */
TEST(a_retry_saves_a_change_that_only_restore_has_made)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Restarts",
                                       .state_size = sizeof(int64_t),
                                       .handle_call = handle_call,
                                       .snapshot = snapshot_int64,
                                       .restore = restore_and_count};
    const mesh_request to = {.capability = "math", .module = "Restarts", .id = mesh_str("0")};
    mesh_result result;
    mesh_node *node = start(NULL, &own);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    shelves[0] = (struct shelf){epochs_next(&node->runtime), 1, false};
    assert_int_equal(call_start(&node->runtime, &to, 0, 0, &result), MESH_OK);
    mesh_result_release(&result);
    set_down(true);
    passivate(node);
    assert_int_equal(stats_of(node).unsaved_snapshots, 1);
    recover(node);
    assert_int_equal(shelves[0].sum, 2);
}

TEST(at_the_limit_processes_keep_running)
{
    mesh_node *node = start(NULL, &own);
    node->state.unsaved.max_bytes = 1;
    expect_all(node, "1", "1");
    set_down(true);
    passivate(node);
    assert_int_equal(stats_of(node).unsaved_snapshots, 1);
    assert_int_equal(stats_of(node).processes, IDS - 1);
    assert_int_equal(times_reached(node, "unsaved_snapshots"), IDS - 1);
    expect_all(node, ":save", "1");
    assert_int_equal(stats_of(node).unsaved_snapshots, 1);
    writes_fail_until_ms = mesh_test_now_ms() + 1000;
    assert_int_equal(stop(node), 0); /* the stop keeps all snapshots, although they exceed the limit */
    expect_shelves(1);
}

TEST(a_capability_that_fills_the_table_keeps_no_other_from_passivating)
{
    mesh_node *node = start(NULL, &own);
    serve_shards(node, "other", SHARDS);
    node->state.unsaved.max_bytes = 1;
    expect_all(node, "1", "1");
    assert_string_equal(mesh_test_call(node, "other", "Counter", "0", "1"), "1");
    set_down(true);
    passivate(node);
    assert_int_equal(stats_of(node).processes, IDS);
    assert_int_equal(mesh_passivate(node, "other", 0, NULL), MESH_OK);
    assert_int_equal(stats_of(node).processes, IDS - 1);
    set_down(false);
    assert_int_equal(stop(node), 0);
}

TEST(passivation_resumes_when_the_kept_snapshots_are_saved)
{
    mesh_node *node = start(NULL, &own);
    node->state.unsaved.max_bytes = 1;
    expect_all(node, "1", "1");
    set_down(true);
    passivate(node);
    assert_true(times_reached(node, "unsaved_snapshots") > 0);
    set_down(false);
    mesh_test_advance(10000);
    passivate(node);
    assert_int_equal(stats_of(node).processes + stats_of(node).unsaved_snapshots, 0);
    expect_shelves(1);
    record_recovery("unsaved_snapshots");
    assert_int_equal(stop(node), 0);
}

/* ---- Stops ---- */

TEST(a_stop_waits_for_the_store)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    mesh_test_advance(60000);
    assert_string_equal(ask(node, 0, "0"), "2");
    writes_fail_until_ms = mesh_test_now_ms() + DRAIN_MS - 500;
    assert_int_equal(stop(node), 0);
    expect_shelves(2);
}

TEST(a_stop_gives_up_after_drain_ms)
{
    mesh_node *node = start_with_kept_snapshots("a@test");
    assert_string_equal(ask(node, 0, "1"), "3");
    const uint64_t began_ms = mesh_test_now_ms();
    assert_int_equal(mesh_node_begin_stop(node), MESH_OK);
    mesh_test_advance(DRAIN_MS / 2);
    assert_int_equal(stop(node), IDS);
    assert_in_range(mesh_test_now_ms() - began_ms, DRAIN_MS, DRAIN_MS + 500);
    assert_int_equal(logged("giving up an unsaved change"), IDS);
    assert_int_equal(logged("stopping with unsaved changes"), 1);
}

TEST(a_store_that_keeps_recovering_does_not_prolong_a_stop)
{
    mesh_node *node = start_with_kept_snapshots(NULL);
    const uint64_t began_ms = mesh_test_now_ms();
    outage_ms = 2000;
    writes_fail_until_ms = began_ms + outage_ms;
    assert_int_equal(stop(node), IDS - 2);
    assert_in_range(mesh_test_now_ms() - began_ms, DRAIN_MS, DRAIN_MS + 500);
}

/* ---- Moves ---- */

TEST(kept_snapshots_move_with_their_shard)
{
    mesh_node *a = start_with_kept_snapshots("a@test");
    mesh_node *b = start("b@test", &own);
    assert_in_range(stats_of(b).unsaved_snapshots, 1, IDS - 1);
    assert_int_equal(stats_of(a).unsaved_snapshots + stats_of(b).unsaved_snapshots, IDS);
    loads_fail = false; /* the store could now return the older state */
    expect_all(b, "1", "3");
    expect_all(b, ":save", "3");
    expect_all(b, "1", "4");
    assert_int_equal(stop(a), 0);
    expect_all(b, "0", "4");
    recover(b);
    passivate(b);
    expect_shelves(4);
}

TEST(kept_deletions_move_with_their_shard)
{
    mesh_node *a = start_with_kept_snapshots("a@test");
    expect_all(a, ":stop", "2");
    loads_fail = false; /* the store could now return the deleted state */
    mesh_node *b = start("b@test", &own);
    assert_in_range(stats_of(b).unsaved_snapshots, 1, IDS - 1);
    expect_all(b, "1", "1"); /* the new state equals the deleted one */
    passivate(a);
    passivate(b);
    recover(b);
    recover(a);
    expect_shelves(1);
}

/* mesh_stop deletes a state that arrived from another node while the process was running. */
TEST(a_deleted_unmerged_snapshot_is_logged)
{
    mesh_node *node = start(NULL, NULL);
    mesh_buf other;
    mesh_buf_init(&other);
    assert_int_equal(mesh_build(&other, "100"), MESH_OK);
    expect_all(node, "1", "1");
    const mesh_store_key key = {"math", "Counter", mesh_str("0")};
    const struct saved_state arrived = {.version = {.epoch = 2, .changed = STATE_LONG_AGO},
                                        .snapshot = mesh_buf_term(&other)};
    assert_int_equal(state_adopt(&node->runtime, &key, &arrived, &(bool){false}), MESH_OK);
    expect_all(node, ":stop", "1");
    assert_int_equal(logged("conflicting process states"), 1);
    mesh_buf_fini(&other);
}

/* ---- A built-in store ---- */

static struct fake fake;
static mesh_store built_in;

static mesh_node *start_on_fake(void)
{
    fake_init(&fake);
    built_in = store_adapter_of(fake_open(&fake, true));
    return start(NULL, &built_in);
}

static void stop_on_fake(mesh_node *node)
{
    assert_int_equal(stop(node), 0);
    store_close(store_of(&built_in), 0);
    fake_fini(&fake);
}

TEST(snapshots_wait_for_a_database_that_restarts)
{
    mesh_node *node = start_on_fake();
    mesh_store_stats health = {.size = sizeof health};
    expect_all(node, "1", "1");
    fake.away_until_ns = clock_now_ns() + 3000 * NS_PER_MS;
    passivate(node);
    mesh_test_advance(2000);
    assert_int_equal(mesh_store_stats_read(node, &health), MESH_OK);
    assert_in_range(health.oldest_unsaved_ms, 2000, 2100);
    assert_int_not_equal(health.failing_since_ms, 0);
    mesh_test_advance(2000);
    assert_int_equal(mesh_store_stats_read(node, &health), MESH_OK);
    assert_int_equal(health.oldest_unsaved_ms + health.failing_since_ms, 0);
    assert_int_equal(health.saved, IDS);
    expect_all(node, "0", "1");
    stop_on_fake(node);
}

/*
 * The store rejects every save, as it would if its loads came from a replica that lags behind the server that commits.
 */
TEST(a_save_that_is_always_rejected_ends)
{
    mesh_node *node = start_on_fake();
    assert_string_equal(ask(node, 0, "1"), "1");
    fake.dead = true;
    passivate(node);
    assert_int_equal(stats_of(node).unsaved_snapshots, 1);
    fake.dead = false;
    recover(node);
    assert_string_equal(ask(node, 0, "0"), "1");
    stop_on_fake(node);
}

TEST(an_unreadable_store_is_logged_once_a_minute)
{
    mesh_node *node = start_on_fake();
    for (int outage = 1; outage <= 2; outage++) {
        fake.away_until_ns = clock_now_ns() + 90000 * NS_PER_MS;
        while (system_rows_load(store_of(&built_in), &(struct store_version){0}, NULL, NULL) != MESH_OK)
            mesh_test_advance(1000);
        assert_int_equal(logged("cannot read the store; retrying"), 2 * outage);
    }
    assert_in_range(logged("store read failed"), 0, 2); /* the listing of due work fails once in each outage */
    stop_on_fake(node);
}

static uint64_t longest_unsaved_ms;

static void pass_time(uint64_t ms)
{
    const uint64_t until_ns = clock_now_ns() + ms * NS_PER_MS;
    while (clock_now_ns() < until_ns)
        wait_ns(until_ns - clock_now_ns());
}

static void commit_slowly(struct fake *f)
{
    struct store_health health;
    pass_time(2000);
    store_read_health(f->front, &health);
    assert_int_equal(health.failing_since_ms, 0);
    if (health.oldest_unsaved_ms > longest_unsaved_ms)
        longest_unsaved_ms = health.oldest_unsaved_ms;
}

/*
 * With two nodes attached to the store, each save has a commit of its own. The last save therefore waits far longer
 * than the threshold for a stall, and than drain_ms.
 */
TEST(a_slow_store_is_neither_stalled_nor_given_up)
{
    mesh_node *node = start_on_fake(), *idle = start(NULL, &built_in);
    expect_all(node, "1", "1");
    fake.late = IDS;
    fake.meanwhile = commit_slowly;
    assert_int_equal(stop(node), 0);
    assert_true(longest_unsaved_ms > 2 * (uint64_t)DRAIN_MS);
    assert_int_equal(logged("snapshots are not saved"), 0);
    expect_all(idle, "0", "1");
    stop_on_fake(idle);
}

static void go_away(struct fake *f)
{
    f->away_until_ns = clock_now_ns() + 2000 * NS_PER_MS;
}

static void stall(struct fake *f)
{
    (void)f;
    pass_time(4000);
}

/*
 * Checks that a stop gives up its unsaved states between DRAIN_MS and limit_ms. Each save has a commit of its own. The
 * simulation cannot interrupt a commit that stalls.
 */
static void assert_stop_gives_up(void (*after_commit)(struct fake *f), uint64_t limit_ms)
{
    mesh_node *node = start_on_fake(), *idle = start(NULL, &built_in);
    expect_all(node, "1", "1");
    fake.late = IDS;
    fake.meanwhile = after_commit;
    const uint64_t began_ms = mesh_test_now_ms();
    assert_in_range(stop(node), 1, IDS - 2);
    assert_in_range(mesh_test_now_ms() - began_ms, DRAIN_MS, limit_ms);
    stop_on_fake(idle);
}

TEST(the_failures_of_a_stop_add_up)
{
    assert_stop_gives_up(go_away, DRAIN_MS + 1500);
}

TEST(the_stalls_of_a_stop_add_up)
{
    assert_stop_gives_up(stall, 2 * 4000 + 500);
}

static void load_slowly(void *context, const struct store_row *row)
{
    (void)context, (void)row;
    pass_time(4000);
}

static const struct store_id first = {{"math", 4}, {"Counter", 7}, {"0", 1}};

static struct store *begin_stop_of_fake(void)
{
    mesh_node *node = start_on_fake();
    expect_all(node, ":save", "0");
    assert_int_equal(stop(node), 0);
    store_begin_stop(store_of(&built_in), DRAIN_MS);
    return store_of(&built_in);
}

static void end_stop_of_fake(struct store *store)
{
    store_end_stop(store);
    store_close(store, 0);
    fake_fini(&fake);
}

TEST(the_stalls_of_loads_add_up)
{
    struct store_version version;
    struct store *store = begin_stop_of_fake();
    for (int i = 0; i < 3; i++)
        assert_int_equal(store_load(store, &first, &version, load_slowly, NULL), i < 2 ? MESH_OK : MESH_ESYSTEM);
    end_stop_of_fake(store);
}

/* ---- One deadline ---- */

static uint64_t deadline_ns;

static void expect_deadline(void *store, const struct store_id *of)
{
    (void)of;
    assert_int_equal(store_give_up_ns(store), deadline_ns);
}

/* Makes a load slow, and meanwhile begins a listing and a save. */
static void begin_others_later(void *store, const struct store_row *row)
{
    static struct store_save check;
    const struct store_id all = {.capability = first.capability, .id = mesh_str("")};
    (void)row;
    pass_time(DRAIN_MS / 2);
    pthread_mutex_unlock(&fake.memory->lock);
    pthread_mutex_unlock(&fake.lock);
    assert_int_equal(store_list_ids(store, &all, NULL, 1, expect_deadline, store), MESH_OK);
    pthread_mutex_lock(&fake.lock);
    pthread_mutex_lock(&fake.memory->lock);
    check = (struct store_save){.of = first, .done = ignore_save};
    store_put(store, &check);
    expect_deadline(store, NULL);
}

TEST(operations_that_begin_later_have_the_same_deadline)
{
    struct store *store = begin_stop_of_fake();
    deadline_ns = clock_now_ns() + DRAIN_MS * NS_PER_MS;
    assert_int_equal(store_load(store, &first, &(struct store_version){0}, begin_others_later, store), MESH_OK);
    end_stop_of_fake(store);
}
