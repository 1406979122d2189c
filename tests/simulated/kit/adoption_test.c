/* Tests that a node with a store saves the snapshots of a hand-off in batches, and that only what depends on them waits
 * for the store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "simulated/property/slow_store.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"

enum { COUNTERS = 600, SETTLE_MS = 8000, COMMIT_NS = 2000000 };

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ++*(int *)state);
}

static const mesh_module counter = {.size = sizeof counter,
                                    .name = "Counter",
                                    .state_size = sizeof(int),
                                    .restore = restore_int,
                                    .handle_call = counter_call,
                                    .snapshot = snapshot_int};

struct member {
    struct fake fake;
    mesh_store store;
    mesh_node *node;
};

static void take_time(struct fake *f)
{
    (void)f;
    for (const uint64_t until_ns = clock_now_ns() + COMMIT_NS; clock_now_ns() < until_ns;)
        wait_ns(until_ns - clock_now_ns());
}

static void start(struct member *m, const char *name, struct fake *database, uint32_t shards, uint32_t max_suspended)
{
    fake_init(&m->fake);
    m->fake.at = database;
    m->fake.late = UINT32_MAX;
    m->fake.meanwhile = take_time;
    m->store = store_adapter_of(fake_open(&m->fake, true));
    m->node = new_joined_node((mesh_node_options){
        .name = name, .log_level = MESH_LOG_ERROR, .store = &m->store, .max_suspended = max_suspended});
    assert_int_equal(mesh_register_module(m->node, &counter), MESH_OK);
    serve_shards(m->node, "c", shards);
    mesh_test_advance(SETTLE_MS);
}

static void stop(struct member *m)
{
    assert_int_equal(mesh_node_stop(m->node), MESH_OK);
    store_close(store_of(&m->store), 0);
    fake_fini(&m->fake);
}

static void count_all(mesh_node *node, const char *expected)
{
    for (int i = 0; i < COUNTERS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        assert_string_equal(mesh_test_call(node, "c", "Counter", id, ":next"), expected);
    }
}

/* Returns the number of commits with which the remaining node saves the counters that it takes over, about half of
 * all. */
static uint32_t commits_of_a_handoff(uint32_t shards, uint32_t max_suspended)
{
    struct fake database;
    struct member a, b;
    mesh_test_begin(1);
    fake_init(&database);
    start(&a, "a@host", &database, shards, 0);
    start(&b, "b@host", &database, shards, max_suspended);
    count_all(b.node, "1");
    const uint32_t before = b.fake.commits;
    stop(&a);
    const uint32_t commits = b.fake.commits - before;
    count_all(b.node, "2");
    stop(&b);
    mesh_test_end();
    fake_fini(&database);
    return commits;
}

TEST(snapshots_of_many_shards_share_commits)
{
    assert_in_range(commits_of_a_handoff(1024, 0), 1, COUNTERS / 10);
}

TEST(snapshots_of_one_shard_share_commits)
{
    assert_in_range(commits_of_a_handoff(2, 0), 1, COUNTERS / 10);
}

TEST(a_low_limit_of_suspended_handlers_loses_no_snapshot)
{
    assert_in_range(commits_of_a_handoff(64, 4), 1, COUNTERS);
}

/* ---- A commit that takes long ---- */

static struct member sender, receiver, third;
static uint32_t answered;

static void expect_two(void *context, int error, const mesh_result *result)
{
    (void)context;
    assert_int_equal(error, MESH_OK);
    assert_int_equal(mesh_match(result->value, "2"), MESH_OK);
    answered++;
}

static void call_all_later(mesh_node *node)
{
    for (int i = 0; i < COUNTERS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const mesh_request r = {.module = "Counter", .capability = "c", .id = mesh_str(id)};
        assert_int_equal(mesh_call_async(node, &r, expect_two, NULL), MESH_OK);
    }
}

/* The sender hands all counters to the receiver, whose first commit lasts until `meanwhile` returns. */
static void hand_over_during(void (*meanwhile)(struct fake *f), bool drains)
{
    const mesh_module stateless = {
        .size = sizeof stateless, .name = "Stateless", .state_size = sizeof(int), .handle_call = counter_call};
    struct member *all[] = {&sender, &receiver, &third};
    struct fake database;
    mesh_test_begin(1);
    fake_init(&database);
    start(&sender, "a@host", &database, 8, 0);
    start(&receiver, "b@host", &database, 8, 0);
    start(&third, "c@host", &database, 8, 0);
    assert_int_equal(mesh_unregister_capabilities(third.node, (const char *[]){"c"}, 1), MESH_OK);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(mesh_register_module(all[i]->node, &stateless), MESH_OK);
        serve_shards(all[i]->node, "free", 8);
    }
    mesh_test_advance(SETTLE_MS);
    count_all(sender.node, "1");
    answered = 0;
    receiver.fake.late = 1;
    receiver.fake.meanwhile = meanwhile;
    mesh_test_delay(sender.node, receiver.node, 10); /* The delay lets mesh_drain return before the commit begins. */
    if (drains)
        assert_int_equal(mesh_drain(sender.node, 1), MESH_ETIMEOUT);
    else
        assert_int_equal(mesh_unregister_capabilities(sender.node, (const char *[]){"c"}, 1), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(answered, COUNTERS);
    for (int i = 0; i < 3; i++)
        assert_int_equal(mesh_node_stop(all[i]->node), MESH_OK);
    mesh_test_end(); /* This also frees a crashed node. */
    for (int i = 0; i < 3; i++) {
        store_close(store_of(&all[i]->store), 0);
        fake_fini(&all[i]->fake);
    }
    fake_fini(&database);
}

static void call_both_capabilities(struct fake *f)
{
    struct cluster_stats stats;
    (void)f;
    call_all_later(receiver.node);
    for (char id[] = "a"; id[0] <= 'z'; id[0]++) {
        assert_string_equal(mesh_test_call(receiver.node, "free", "Stateless", id, ":next"), "1");
        assert_string_equal(mesh_test_call(third.node, "free", "Stateless", id, ":next"), "2");
    }
    mesh_test_advance(500);
    cluster_read_stats(sender.node->membership->cluster, &stats);
    assert_true(stats.handoffs_queued > 0); /* The receiver has not acknowledged the snapshots yet. */
}

TEST(only_the_moved_processes_wait_for_the_store)
{
    hand_over_during(call_both_capabilities, false);
}

/* Kills the sender and moves the shards on to the third node. A living sender would not let them move, since its
 * snapshots are not acknowledged. */
static void move_on(struct fake *f)
{
    (void)f;
    mesh_test_advance(300);
    mesh_test_crash(sender.node);
    sender.node = NULL;
    serve_shards(third.node, "c", 8);
    mesh_test_advance(1500 + CLUSTER_CLAIM_MS);
    call_all_later(third.node);
    mesh_test_advance(100);
}

TEST(a_shard_moves_on_only_after_its_snapshots_are_saved)
{
    hand_over_during(move_on, true);
}

/* ---- A store of the program's own, which is slow at the receiver ---- */

enum { SLOW_SAVE_MS = 1500, DRAIN_MS = 1000 };

static struct slow_node {
    mesh_node *node;
    uint32_t save_ms;
    bool fails; /* If set, the first save fails after save_ms, and later saves fail at once. */
} old_holder, new_holder;

static int stored_count; /* the saved count of the counter "x", or 0 if there is no snapshot */

static int slow_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    struct slow_node *n = context;
    (void)epoch;
    if (key->id.len != 1)
        return MESH_OK;
    slow_store_wait(n->save_ms);
    n->save_ms = 0;
    return n->fails ? MESH_ESYSTEM : mesh_match(snapshot, "~i", &stored_count);
}

static int slow_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    return key->id.len != 1 || stored_count == 0 ? MESH_ENOPROCESS : mesh_build(out, "~i", stored_count);
}

static void start_slow(struct slow_node *n, const char *name, const mesh_module *module)
{
    const mesh_store store = {.size = sizeof store, .context = n, .save = slow_save, .load = slow_load};
    /* With this limit, the node has only one strand for saving the snapshots that arrive. */
    const mesh_node_options options = {
        .name = name, .log_level = MESH_LOG_ERROR, .store = &store, .drain_ms = DRAIN_MS, .max_suspended = 3};
    *n = (struct slow_node){0};
    n->node = new_joined_node(options);
    assert_int_equal(mesh_register_module(n->node, module), MESH_OK);
    mesh_test_advance(SETTLE_MS);
}

/* Moves the counter "x", whose count is 1, to a node that has `module`. Returns when that node has begun to save it. */
static void begin_slow_arrival(const mesh_module *module)
{
    mesh_test_begin(1);
    stored_count = 0;
    start_slow(&old_holder, "a@host", &counter);
    start_slow(&new_holder, "b@host", module);
    serve_shards(old_holder.node, "c", 1);
    assert_string_equal(mesh_test_call(old_holder.node, "c", "Counter", "x", ":next"), "1");
    new_holder.save_ms = SLOW_SAVE_MS;
    serve_shards(new_holder.node, "c", 1);
    assert_int_equal(mesh_unregister_capabilities(old_holder.node, (const char *[]){"c"}, 1), MESH_OK);
    mesh_test_advance(200);
    assert_true(arrivals_are_pending(&new_holder.node->state.arrivals));
}

/* If the start waited on a stack and all stacks were taken, it would block its worker, which the save needs. */
TEST(a_start_waits_for_its_own_snapshot_and_without_a_stack)
{
    const mesh_request request = {.module = "Counter", .capability = "c", .id = mesh_str("x")};
    begin_slow_arrival(&counter);
    answered = 0;
    const uint64_t suspended = atomic_load(&new_holder.node->runtime.blocking);
    assert_int_equal(mesh_call_async(new_holder.node, &request, expect_two, NULL), MESH_OK);
    mesh_test_advance(100);
    assert_int_equal(atomic_load(&new_holder.node->runtime.blocking), suspended);
    assert_string_equal(mesh_test_call(new_holder.node, "c", "Counter", "other", ":next"), "1");
    assert_int_equal(stored_count, 0);
    mesh_test_advance(SLOW_SAVE_MS);
    assert_int_equal(answered, 1);
    mesh_test_end();
}

TEST(a_module_that_only_restores_waits_too)
{
    mesh_module reader = counter;
    reader.snapshot = NULL;
    begin_slow_arrival(&reader);
    assert_string_equal(mesh_test_call(new_holder.node, "c", "Counter", "x", ":next"), "2");
    mesh_test_end();
}

TEST(a_stopping_node_does_not_acknowledge_what_it_cannot_save)
{
    begin_slow_arrival(&counter);
    new_holder.fails = true;
    (void)mesh_node_stop(new_holder.node);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(stored_count, 1);
    mesh_test_end();
}

TEST(a_stopping_node_saves_what_is_not_acknowledged)
{
    begin_slow_arrival(&counter);
    new_holder.fails = true;
    assert_int_equal(mesh_node_stop(old_holder.node), MESH_OK);
    assert_int_equal(stored_count, 1);
    new_holder.fails = false;
    mesh_test_end();
}

static int count_slowly(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    slow_store_wait(SLOW_SAVE_MS);
    ++*(int *)state;
    return MESH_OK;
}

TEST(a_process_that_outlasts_the_handoff_is_saved)
{
    const mesh_request request = {.module = "Counter", .capability = "c", .id = mesh_str("x")};
    mesh_module slow = counter;
    slow.handle_cast = count_slowly;
    mesh_test_begin(1);
    stored_count = 0;
    start_slow(&old_holder, "a@host", &slow);
    serve_shards(old_holder.node, "c", 1);
    assert_string_equal(mesh_test_call(old_holder.node, "c", "Counter", "x", ":next"), "1");
    assert_int_equal(mesh_cast(old_holder.node, &request), MESH_OK);
    mesh_test_advance(1);
    assert_int_equal(mesh_node_stop(old_holder.node), MESH_OK);
    assert_int_equal(stored_count, 2);
    mesh_test_end();
}
