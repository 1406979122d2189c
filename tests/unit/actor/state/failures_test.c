/* Snapshots that cannot be deleted, compared or marked as awake, and moved ones that meet an epoch from a fast clock.
 * The tests run in the test kit. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/state.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/clock.h"
#include "node/assembly/node.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "simulated/property/slow_store.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/fake.h"

enum { IDS = 8, SETTLE_MS = 6000, HOUR_MS = 3600000, UNSAVABLE_SUM = -1, MAILBOX = 4 };

/* ---- A counter ---- */

static bool snapshots_fail, restores_fail, merges;
static int infos, snapshots;
static bool snapshots_are_large;
static mesh_pid monitored;
static uint64_t max_snapshot_bytes;

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n = 0;
    mesh_ref ref;
    if (mesh_match(message, ":stop") == MESH_OK)
        mesh_stop(self, (mesh_term){0});
    else if (mesh_match(message, ":monitor") == MESH_OK)
        assert_int_equal(mesh_monitor(self, &monitored, &ref), MESH_OK);
    else
        assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    return mesh_replyf(from, "~i", *sum += n);
}

static int wait_a_second(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    slow_store_wait(1000);
    return MESH_OK;
}

static int count_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    infos++;
    return MESH_OK;
}

static int add_other(mesh_process *self, void *state, mesh_term other)
{
    int64_t n = 0;
    (void)self;
    assert_int_equal(mesh_match(other, "~i", &n), MESH_OK);
    *(int64_t *)state += n;
    return MESH_OK;
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    static const char padding[1 << 20] = {0};
    const int64_t sum = *(const int64_t *)state;
    snapshots += self != NULL;
    if (snapshots_are_large)
        return mesh_build(out, "~b", ((mesh_bytes){padding, sizeof padding}));
    return sum == UNSAVABLE_SUM || (self != NULL && snapshots_fail) ? MESH_EINVAL : mesh_build(out, "~i", sum);
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    return self != NULL && restores_fail ? MESH_EINVAL : mesh_match(saved, "~i", (int64_t *)state);
}

/* ---- A store of the program's own ---- */

static struct shelf {
    uint64_t epoch; /* 0 if nothing is stored */
    int64_t sum;
} shelves[IDS];

static bool loads_fail, writes_fail;

static struct shelf *shelf_of(const mesh_store_key *key)
{
    return &shelves[*(const char *)key->id.data - '0'];
}

static int shelf_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    struct shelf *s = shelf_of(key);
    (void)context;
    if (writes_fail || s->epoch > epoch)
        return writes_fail ? MESH_ESYSTEM : MESH_EMOVED;
    s->epoch = saved.data != NULL ? epoch : 0;
    return saved.data != NULL ? restore(NULL, &s->sum, saved) : MESH_OK;
}

static int shelf_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    if (loads_fail)
        return MESH_ESYSTEM;
    return shelf_of(key)->epoch == 0 ? MESH_ENOPROCESS : snapshot(NULL, &shelf_of(key)->sum, out);
}

static int shelf_forget(void *context, const mesh_store_key *key, uint64_t epoch)
{
    return shelf_save(context, key, epoch, (mesh_term){0});
}

static int shelf_epoch_of(void *context, const mesh_store_key *key, uint64_t *epoch)
{
    (void)context;
    *epoch = shelf_of(key)->epoch;
    return *epoch == 0 ? MESH_ENOPROCESS : MESH_OK;
}

static const mesh_store own = {sizeof own, .save = shelf_save, .load = shelf_load, .forget = shelf_forget,
                               .epoch_of = shelf_epoch_of};

static uint64_t epoch_in(uint64_t ms)
{
    return (clock_wall_ms() + ms) << EPOCH_COUNTER_BITS;
}

/* ---- The fixture ---- */

static int begin(void **state)
{
    (void)state;
    memset(shelves, 0, sizeof shelves);
    snapshots_are_large = snapshots_fail = restores_fail = merges = loads_fail = writes_fail = false;
    max_snapshot_bytes = 0;
    logged_clear();
    mesh_test_begin(0);
    return 0;
}

FIXTURE(begin, end_test_kit)

/* Starts a node. If `name` is NULL, the node joins no cluster. */
static mesh_node *start_with(const char *name, const mesh_store *store, bool awake)
{
    const mesh_module counter = {.size = sizeof counter,
                                 .name = "Counter",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = handle_call,
                                 .handle_cast = wait_a_second,
                                 .handle_info = count_info,
                                 .conflict = merges ? add_other : NULL,
                                 .max_mailbox = MAILBOX,
                                 .snapshot = snapshot,
                                 .restore = restore,
                                 .awake = awake};
    mesh_node *node = new_node((mesh_node_options){
        .name = name, .log = logged_sink, .store = store, .max_snapshot_bytes = max_snapshot_bytes});
    if (name != NULL)
        mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &counter), MESH_OK);
    serve_shards(node, "math", 12);
    mesh_test_advance(SETTLE_MS);
    return node;
}

static const char *ask(mesh_node *node, int id, const char *message)
{
    const char name[] = {(char)('0' + id), '\0'};
    return mesh_test_call(node, "math", "Counter", name, message);
}

/* Starts a node whose process 0 runs with the stored state 1. */
static mesh_node *start_with_a_snapshot(const mesh_store *store)
{
    mesh_node *node = start_with(NULL, store, false);
    assert_string_equal(ask(node, 0, "1"), "1");
    assert_int_equal(mesh_passivate(node, "math", 0, NULL), MESH_OK);
    assert_string_equal(ask(node, 0, "0"), "1");
    return node;
}

/* Forgets the process as `mesh forget` does. */
static int forget(mesh_node *node)
{
    const mesh_request request = {.capability = "math", .module = "Counter", .id = mesh_str("0"), .timeout_ms = 1000};
    return call_forget(&node->runtime, &request);
}

/* ---- Deletions ---- */

TEST(a_stop_leaves_the_later_change_of_another_node)
{
    mesh_node *node = start_with_a_snapshot(&own);
    shelves[0] = (struct shelf){epoch_in(HOUR_MS), 7};
    assert_string_equal(ask(node, 0, ":stop"), "1");
    assert_string_equal(ask(node, 0, "0"), "7");
    assert_int_equal(logged_count("ERROR cannot delete snapshot module=Counter *"), 1);
}

TEST(forgetting_fails_if_another_node_has_changed_the_snapshot)
{
    mesh_node *node = start_with_a_snapshot(&own);
    shelves[0] = (struct shelf){epoch_in(HOUR_MS), 7};
    assert_int_equal(forget(node), MESH_ENOTSAVED);
    assert_int_not_equal(shelves[0].epoch, 0);
    assert_int_equal(forget(node), MESH_OK);
    assert_int_equal(shelves[0].epoch, 0);
    assert_string_equal(ask(node, 0, "0"), "0");
}

TEST(forgetting_fails_if_the_store_cannot_delete)
{
    const mesh_store keeps = {sizeof keeps, .save = shelf_save, .load = shelf_load};
    mesh_node *node = start_with_a_snapshot(&keeps);
    assert_string_equal(ask(node, 0, ":stop"), "1");
    assert_string_equal(ask(node, 0, "0"), "1");
    assert_int_equal(forget(node), MESH_EINVAL);
    assert_string_equal(ask(node, 0, "0"), "1");
}

/* ---- Saves ---- */

TEST(a_stop_counts_a_state_without_a_snapshot_as_unsaved)
{
    uint64_t unsaved = 0;
    mesh_node *node = start_with_a_snapshot(&own);
    assert_string_equal(ask(node, 0, "1"), "2");
    snapshots_fail = true;
    assert_int_equal(mesh_node_finish_stop(node, &unsaved), MESH_OK);
    assert_int_equal(unsaved, 1);
    assert_int_equal(shelves[0].sum, 1);
    assert_int_equal(logged_count("ERROR cannot save snapshot module=Counter *"), 1);
}

TEST(a_process_runs_without_its_awake_beacon)
{
    struct fake fake;
    fake_init(&fake);
    struct store *store = fake_open(&fake, false);
    const mesh_store adapter = store_adapter_of(store);
    mesh_node *node = start_with(NULL, &adapter, true);
    fake.load_fails = 1;
    assert_string_equal(ask(node, 0, "1"), "1");
    assert_int_equal(logged_count("ERROR store read failed module=Counter *"), 1);
    assert_int_equal(logged_count("ERROR cannot save whether process is awake module=Counter *"), 1);
    assert_int_equal(fake_count_due(&fake, STORE_AWAKE, UINT64_MAX), 0);
    assert_string_equal(ask(node, 1, "1"), "1");
    assert_int_equal(fake_count_due(&fake, STORE_AWAKE, UINT64_MAX), 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    store_close(store, 0);
    fake_fini(&fake);
}

/*
 * Makes the node adopt the state 2 for a process. The state arrives as from a node without a store, which leaves the
 * choice of the store's epoch to the receiver.
 */
static int adopt(mesh_node *node, const char *id)
{
    static const uint8_t two[] = {97, 2};
    const mesh_store_key key = {"math", "Counter", mesh_str(id)};
    const struct saved_state moved = {.version = {.epoch = epoch_in(0), .changed = tick_now()},
                                      .snapshot = {.data = two, .len = sizeof two}};
    return state_adopt(&node->runtime, &key, &moved, &(bool){false});
}

TEST(a_moved_state_replaces_only_a_snapshot_from_the_far_future)
{
    mesh_node *node = start_with(NULL, &own, false);
    shelves[0] = (struct shelf){epoch_in(10000), 1};
    shelves[1] = (struct shelf){epoch_in(HOUR_MS), 1};
    assert_int_equal(adopt(node, "0"), MESH_EMOVED);
    assert_int_equal(adopt(node, "1"), MESH_OK);
    assert_string_equal(ask(node, 0, "0"), "1");
    assert_string_equal(ask(node, 1, "0"), "2");
}

/* ---- After a partition ---- */

static mesh_pid pid_of(mesh_node *node, int id)
{
    const char name[] = {(char)('0' + id), '\0'};
    const mesh_request request = {
        .capability = "math", .module = "Counter", .id = mesh_str(name), .payload = mesh_constant("0")};
    mesh_result result;
    assert_int_equal(mesh_call(node, &request, &result), MESH_OK);
    const mesh_pid pid = result.pid;
    mesh_result_release(&result);
    return pid;
}

/*
 * During a partition, both nodes run every process. Node b changes them later, and then passivates them, so only the
 * store has b's states. After the heal, messages must be refused while *fault prevents the comparison with the store.
 */
static void expect_refusals_until_the_store_decides(bool *fault, bool sends_signals)
{
    mesh_node *a = start_with("a@test", &own, false), *b = start_with("b@test", &own, false);
    mesh_pid pids[IDS];
    int refused = 0;
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++) {
        assert_string_equal(ask(a, id, "1"), "1");
        pids[id] = pid_of(a, id);
    }
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(b, id, "5"), "5");
    assert_int_equal(mesh_passivate(b, "math", 0, NULL), MESH_OK);
    mesh_test_heal();
    mesh_test_advance(100);
    *fault = true;
    for (int id = 0; sends_signals && id < IDS; id++)
        (void)mesh_exit(a, &pids[id], mesh_constant(":normal")); /* the process ignores the signal, or has moved */
    for (int id = 0; id < IDS; id++) {
        const char *answer = ask(a, id, "0");
        refused += strcmp(answer, "MESH_EINIT") == 0;
        if (strcmp(answer, "MESH_EINIT") != 0)
            assert_string_equal(answer, "5");
    }
    assert_true(refused > 0);
    *fault = false;
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "0"), "5");
}

TEST(a_process_that_may_be_stale_refuses_while_loads_fail)
{
    expect_refusals_until_the_store_decides(&loads_fail, false);
}

TEST(a_process_that_may_be_stale_refuses_while_writes_fail)
{
    expect_refusals_until_the_store_decides(&writes_fail, false);
}

TEST(a_signal_does_not_cancel_the_comparison_with_the_store)
{
    expect_refusals_until_the_store_decides(&loads_fail, true);
}

/* During a partition, node a gets states whose snapshots fail, and node b valid ones. Checks that b's states win. */
static void expect_the_valid_states_to_win(const mesh_store *store)
{
    mesh_node *a = start_with("a@test", store, false), *b = start_with("b@test", store, false);
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "-1"), "-1");
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(b, id, "5"), "5");
    assert_int_equal(mesh_passivate(b, "math", 0, NULL), MESH_OK);
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "0"), "5");
    assert_int_equal(logged_count("ERROR cannot save snapshot module=Counter *"), IDS);
}

TEST(a_state_without_a_snapshot_loses_to_that_of_a_peer)
{
    expect_the_valid_states_to_win(NULL);
}

TEST(a_state_without_a_snapshot_loses_to_a_stored_one)
{
    expect_the_valid_states_to_win(&own);
}

TEST(a_down_that_changes_nothing_is_not_the_later_change)
{
    mesh_node *a = start_with("a@test", NULL, false), *b = start_with("b@test", NULL, false);
    int on_a[IDS] = {0}, count = 0;
    for (int id = 0; id < IDS; id++) {
        const mesh_pid pid = pid_of(a, id);
        if (strcmp(pid.node, "a@test") == 0)
            on_a[count++] = id;
    }
    assert_true(count >= 2);
    monitored = pid_of(a, on_a[1]);
    assert_string_equal(ask(a, on_a[0], ":monitor"), "0");
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(ask(b, on_a[0], "5"), "5");
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(ask(a, on_a[1], ":stop"), "0");
    mesh_test_advance(SETTLE_MS);
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(ask(a, on_a[0], "0"), "5");
}

/* Partitions the two nodes, and sets every process to 1 on node a, and later to 5 on node b. */
static void change_on_both_sides(mesh_node *a, mesh_node *b)
{
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "1"), "1");
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(b, id, "5"), "5");
}

TEST(the_later_state_stays_in_the_store_while_it_cannot_be_restored)
{
    mesh_node *a = start_with("a@test", &own, false), *b = start_with("b@test", &own, false);
    change_on_both_sides(a, b);
    restores_fail = true;
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    restores_fail = false;
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "0"), "5");
}

TEST(a_full_mailbox_admits_a_conflicting_state)
{
    merges = true;
    mesh_node *a = start_with("a@test", NULL, false), *b = start_with("b@test", NULL, false);
    change_on_both_sides(a, b);
    for (char id[] = "0"; id[0] < '0' + IDS; id[0]++) {
        const mesh_request request = {.capability = "math", .module = "Counter", .id = mesh_str(id)};
        for (int i = 0; i <= MAILBOX; i++) {
            assert_int_equal(mesh_cast(b, &request), MESH_OK);
            mesh_test_advance(1);
        }
        assert_int_equal(mesh_cast(b, &request), MESH_EBUSY);
    }
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "0"), "6");
}

TEST(the_saves_of_a_node_that_restarts_in_a_partition_are_merged)
{
    mesh_node *a = start_with("a@test", &own, false), *b = start_with("b@test", &own, false);
    change_on_both_sides(a, b);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    mesh_test_heal();
    b = start_with("b@test", &own, false);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(b, id, "0"), "5");
}

static void expect_everywhere(mesh_node *node, const char *sum)
{
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(node, id, "0"), sum);
}

TEST(a_read_does_not_renew_an_earlier_change)
{
    mesh_node *a = start_with("a@test", NULL, false), *b = start_with("b@test", NULL, false);
    change_on_both_sides(a, b);
    for (int ms = 0; ms < SETTLE_MS; ms += 100) {
        expect_everywhere(a, "1");
        mesh_test_advance(100);
    }
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    expect_everywhere(a, "5");
}

/*
 * Starts two nodes whose module has a `conflict` callback, and runs change_on_both_sides. The node with the index
 * `passivated` then passivates its processes.
 */
static void prepare_merges(mesh_node *nodes[2], const mesh_store *store, int passivated)
{
    merges = true;
    nodes[0] = start_with("a@test", store, false);
    nodes[1] = start_with("b@test", store, false);
    change_on_both_sides(nodes[0], nodes[1]);
    assert_int_equal(mesh_passivate(nodes[passivated], "math", 0, NULL), MESH_OK);
}

static void expect_merges_after(bool *fault, const mesh_store *store, int passivated)
{
    mesh_node *nodes[2];
    prepare_merges(nodes, store, passivated);
    *fault = true;
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    *fault = false;
    mesh_test_advance(UINT64_C(2) * SETTLE_MS);
    expect_everywhere(nodes[0], "6");
}

TEST(a_merge_waits_until_loads_succeed)
{
    expect_merges_after(&loads_fail, &own, 0);
}

TEST(a_merge_waits_until_restore_succeeds)
{
    expect_merges_after(&restores_fail, NULL, 0);
}

TEST(a_merge_with_a_stored_state_waits_until_restore_succeeds)
{
    expect_merges_after(&restores_fail, &own, 1);
}

TEST(the_last_node_reports_the_states_that_wait_for_a_merge)
{
    mesh_node *nodes[2];
    uint64_t unsaved = 0;
    prepare_merges(nodes, &own, 1);
    restores_fail = true;
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(mesh_node_stop(nodes[0]), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(mesh_drain(nodes[1], SETTLE_MS), MESH_ENOTSAVED);
    assert_int_equal(mesh_node_finish_stop(nodes[1], &unsaved), MESH_OK);
    assert_int_equal(unsaved, IDS);
    assert_int_equal(logged_count("WARN cannot store migrated snapshot *"), IDS);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(shelves[id].sum, 5);
}

TEST(a_moved_state_that_the_store_refuses_is_merged)
{
    mesh_node *nodes[2];
    prepare_merges(nodes, &own, 1);
    mesh_test_heal();
    assert_int_equal(mesh_drain(nodes[0], SETTLE_MS), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    expect_everywhere(nodes[1], "6");
}

static void expect_one_merge_of_busy_processes(int passivated, bool fails)
{
    mesh_node *nodes[2];
    prepare_merges(nodes, &own, passivated);
    for (char id[] = "0"; id[0] < '0' + IDS; id[0]++) {
        const mesh_request request = {.capability = "math", .module = "Counter", .id = mesh_str(id)};
        assert_int_equal(mesh_cast(nodes[1], &request), MESH_OK);
    }
    mesh_test_advance(1);
    writes_fail = fails;
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    writes_fail = false;
    mesh_test_advance(SETTLE_MS);
    expect_everywhere(nodes[0], "6");
}

TEST(a_busy_process_is_merged_with_the_stored_state_that_it_replaces)
{
    expect_one_merge_of_busy_processes(0, false);
}

TEST(a_busy_process_whose_state_is_stored_too_is_merged_once)
{
    expect_one_merge_of_busy_processes(1, false);
}

TEST(a_busy_process_is_merged_once_while_writes_fail)
{
    expect_one_merge_of_busy_processes(0, true);
}

TEST(an_idle_process_is_merged_with_the_stored_state_once)
{
    expect_merges_after(&(bool){false}, &own, 0);
}

TEST(a_timer_waits_for_the_comparison_with_the_store)
{
    mesh_node *a = start_with("a@test", &own, false), *b = start_with("b@test", &own, false);
    mesh_pid pids[IDS];
    int survivors = 0;
    infos = 0;
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++) {
        pids[id] = pid_of(a, id);
        assert_int_equal(mesh_send_after(a, SETTLE_MS / 2, &pids[id], mesh_constant(":tick"), NULL), MESH_OK);
    }
    loads_fail = true;
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(infos, 0);
    loads_fail = false;
    mesh_test_advance(SETTLE_MS);
    for (int id = 0; id < IDS; id++) {
        const mesh_pid pid = pid_of(a, id);
        survivors += pid.number == pids[id].number && strcmp(pid.node, pids[id].node) == 0;
    }
    assert_true(survivors > 0);
    assert_int_equal(infos, survivors);
}

TEST(a_move_that_cannot_read_the_stored_state_is_a_loss)
{
    mesh_node *nodes[2];
    prepare_merges(nodes, &own, 0);
    loads_fail = true;
    mesh_test_heal();
    assert_int_equal(mesh_drain(nodes[1], SETTLE_MS), MESH_ENOTSAVED);
    assert_int_equal(logged_count("WARN moving state may replace an unmerged one module=Counter *"), IDS);
}

/* ---- A node that never returns ---- */

static mesh_node *start_survivor(const mesh_store *store)
{
    mesh_node *a = start_with("a@test", store, false);
    mesh_test_crash(start_with("b@test", store, false));
    mesh_test_advance(SETTLE_MS);
    return a;
}

/* Returns the number of snapshots that a process takes if it changes each second. */
static int count_snapshots(mesh_node *node, int seconds)
{
    snapshots = 0;
    for (int i = 0; i < seconds; i++) {
        assert_null(strstr(ask(node, 0, "1"), "MESH_"));
        mesh_test_advance(1000);
    }
    return snapshots;
}

TEST(snapshots_become_rare_after_a_loss)
{
    mesh_node *node = start_survivor(NULL);
    assert_in_range(count_snapshots(node, 600), 30, 60);
    assert_in_range(count_snapshots(node, 600), 5, 10);
}

TEST(large_snapshots_are_rare_from_the_start)
{
    mesh_node *node = start_survivor(NULL);
    snapshots_are_large = true;
    assert_int_equal(count_snapshots(node, 100), 2);
}

TEST(a_replacement_reveals_the_saves_of_a_lost_node)
{
    mesh_node *a = start_with("a@test", &own, false), *b = start_with("b@test", &own, false);
    change_on_both_sides(a, b);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    expect_everywhere(start_with("c@test", &own, false), "5");
}

TEST(later_joins_cause_no_comparison_with_the_store)
{
    mesh_node *a = start_survivor(&own);
    (void)start_with("c@test", &own, false);
    expect_everywhere(a, "0");
    (void)new_joined_node((mesh_node_options){.name = "client@test", .log = logged_sink});
    mesh_test_advance(SETTLE_MS);
    loads_fail = true;
    expect_everywhere(a, "0");
}

/* ---- Drains ---- */

TEST(the_drain_of_the_last_node_waits_for_the_store)
{
    mesh_node *node = start_with("a@test", &own, false);
    assert_string_equal(ask(node, 0, "1"), "1");
    writes_fail = true;
    assert_int_equal(mesh_drain(node, SETTLE_MS), MESH_ETIMEOUT);
    writes_fail = false;
    assert_int_equal(mesh_drain(node, SETTLE_MS), MESH_OK);
    assert_int_equal(shelves[0].sum, 1);
}

TEST(a_drain_does_not_wait_for_deletions_that_a_peer_has_taken)
{
    mesh_node *a = start_with("a@test", &own, false), *b = start_with("b@test", &own, false);
    writes_fail = true;
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(b, id, ":stop"), "0");
    assert_int_equal(mesh_drain(a, SETTLE_MS), MESH_OK);
    writes_fail = false;
}

TEST(a_peer_keeps_the_states_that_exceed_its_limit)
{
    max_snapshot_bytes = 1;
    mesh_node *a = start_with("a@test", NULL, false), *b = start_with("b@test", NULL, false);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(a, id, "1"), "1");
    assert_int_equal(mesh_drain(a, SETTLE_MS), MESH_OK);
    for (int id = 0; id < IDS; id++)
        assert_string_equal(ask(b, id, "0"), "1");
}

/*
 * A peer announces a drop if it has no memory for a moved state. A peer of release 0.6 also does so if the state
 * exceeds its max_snapshot_bytes.
 */
TEST(a_state_that_a_peer_has_dropped_is_a_loss)
{
    size_t count;
    (void)start_with("a@test", NULL, false);
    mesh_node *b = start_with("b@test", NULL, false);
    struct node_link **links = membership_hold_peers(b->membership, &count);
    assert_int_equal(count, 1);
    link_announce_drop(links[0]);
    membership_drop_peers(links, count);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(logged_count("ERROR peer has dropped a moved state peer=b@test*"), 1);
}
