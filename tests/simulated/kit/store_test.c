/* Stores in the test kit: the one in memory, and killing and restarting nodes with it and with a file store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/folder.h"

static int handled;

/* Adds the number in the message to the counter. A negative number instead sets a reminder, which adds 100. */
static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t by = 0;
    assert_int_equal(mesh_match(message, "~i", &by), MESH_OK);
    if (by < 0)
        assert_int_equal(mesh_remind(self, "add", mesh_now_ms() + (uint64_t)-by, 0, (mesh_term){0}), MESH_OK);
    handled++;
    return mesh_replyf(from, "~i", *(int64_t *)state += by > 0 ? by : 0);
}

static int counter_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    handled++;
    ++*(int64_t *)state;
    return MESH_OK;
}

static int counter_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    *(int64_t *)state += 100;
    return MESH_OK;
}

static const mesh_module counter = {.size = sizeof counter,
                                    .name = "Counter",
                                    .state_size = sizeof(int64_t),
                                    .handle_call = counter_call,
                                    .handle_cast = counter_cast,
                                    .handle_info = counter_info,
                                    .snapshot = snapshot_int64,
                                    .restore = restore_int64,
                                    .durable = true};

static mesh_node *start(const char *name, const mesh_store *store, const char *capability, bool joins)
{
    mesh_node *node = new_node((mesh_node_options){.name = name, .store = store, .log_level = MESH_LOG_ERROR});
    if (joins)
        mesh_test_join(node);
    serve_module(node, &counter, capability);
    mesh_test_advance(joins ? 5000 : 0);
    return node;
}

static const char *add(mesh_node *node, const char *capability, const char *number)
{
    return mesh_test_call(node, capability, "Counter", "c", number);
}

/* Casts to the counter, and returns as soon as the handler has run. With seed 0, its save is not committed by then. */
static void add_uncommitted(mesh_node *node, const char *capability)
{
    const int before = handled;
    assert_int_equal(
        mesh_cast(node, &(mesh_request){.capability = capability, .module = "Counter", .id = mesh_str("c")}), MESH_OK);
    while (handled == before)
        assert_true(mesh_test_step());
}

static void kill_and_restart(const mesh_store *store)
{
    mesh_node *node = start("a@test", store, "one", false);
    assert_string_equal(add(node, "one", "1"), "1");
    assert_string_equal(add(node, "one", "-60000"), "1");
    add_uncommitted(node, "one");
    mesh_test_crash(node);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    node = start("a@test", store, "one", false);
    assert_string_equal(add(node, "one", "0"), "1");
    mesh_test_advance(60000);
    assert_string_equal(add(node, "one", "0"), "101");
    add_uncommitted(node, "one");
    mesh_test_crash(node);
}

TEST(the_store_in_memory_survives_a_kill)
{
    mesh_test_begin(0);
    mesh_store *store = mesh_test_store();
    kill_and_restart(store);
    assert_int_equal(mesh_store_close(store), MESH_EINVAL);
    assert_string_equal(add(start("a@test", store, "one", false), "one", "0"), "101");
    assert_string_equal(add(start("b@test", mesh_test_store(), "one", false), "one", "0"), "0");
    mesh_test_end();
}

/* The killed nodes are stopped at the end of the test. By then their store may be closed, and if it is still open, they
 * must not change it. */
TEST_WITH(a_file_store_survives_a_kill, folder_make, folder_remove)
{
    for (int closes_early = 0; closes_early < 2; closes_early++) {
        const char *path = folder_path(closes_early ? "early" : "late");
        mesh_store *store = NULL;
        mesh_test_begin(0);
        assert_int_equal(mesh_store_open(path, &store, NULL), MESH_OK);
        kill_and_restart(store);
        if (closes_early)
            assert_int_equal(mesh_store_close(store), MESH_OK);
        mesh_test_end();
        if (!closes_early)
            assert_int_equal(mesh_store_close(store), MESH_OK);

        mesh_test_begin(0);
        assert_int_equal(mesh_store_open(path, &store, NULL), MESH_OK);
        assert_string_equal(add(start("a@test", store, "one", false), "one", "0"), "101");
        mesh_test_end();
        assert_int_equal(mesh_store_close(store), MESH_OK);
    }
}

TEST(a_kill_loses_only_its_own_saves_in_a_shared_store)
{
    mesh_test_begin(0);
    const mesh_store *store = mesh_test_store();
    mesh_node *a = start("a@test", store, "one", true), *b = start("b@test", store, "two", true);
    assert_string_equal(add(b, "one", "1"), "1");
    assert_string_equal(add(a, "two", "1"), "1");
    mesh_test_settle();
    assert_int_equal(mesh_cast(b, &(mesh_request){.capability = "two", .module = "Counter", .id = mesh_str("c")}),
                     MESH_OK);
    add_uncommitted(a, "one");
    mesh_test_crash(a);
    assert_int_equal(mesh_register_capability(b, "one", NULL), MESH_OK);
    mesh_test_advance(5000);
    assert_string_equal(add(b, "one", "0"), "1");
    assert_string_equal(add(b, "two", "0"), "2");
    mesh_test_end();
}

/* ---- Nodes with different stores, and a module that is not durable ---- */

enum { IDS = 12 };

static mesh_node *join(const char *name, const mesh_store *store)
{
    return new_joined_node((mesh_node_options){.name = name, .store = store, .log_level = MESH_LOG_ERROR});
}

/* The module is registered after the capability, so that it changes what the node has already announced. */
static mesh_node *serve(mesh_node *node, bool saves)
{
    mesh_module module = counter;
    module.durable = false;
    module.idle_timeout_ms = 10000;
    module.snapshot = saves ? snapshot_int64 : NULL;
    module.restore = saves ? restore_int64 : NULL;
    serve_shards(node, "one", 16);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    mesh_test_advance(5000);
    return node;
}

static void add_to_all(mesh_node *node, const char *number, const char *sum)
{
    for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++)
        assert_string_equal(mesh_test_call(node, "one", "Counter", id, number), sum);
}

static const char *health_of(mesh_node *node)
{
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(node, &health), MESH_OK);
    return mesh_health_name(health.state);
}

TEST(a_node_without_the_store_gets_no_saved_process)
{
    for (uint64_t seed = 0; seed < 4; seed++) {
        mesh_test_begin(seed);
        mesh_node *a = serve(join("a@test", mesh_test_store()), true);
        add_to_all(a, "100", "100");
        mesh_test_advance(15000);
        mesh_node *b = serve(join("b@test", seed % 2 == 0 ? mesh_test_store() : NULL), true);
        add_to_all(b, "1", "101");
        assert_string_equal(health_of(b), "excluded");
        assert_int_equal(mesh_node_stop(b), MESH_OK);
        add_to_all(a, "1", "102");
        mesh_test_end();
    }
}

static void assert_not_served(mesh_node *node)
{
    assert_string_equal(health_of(node), "excluded");
    assert_string_equal(mesh_test_call(node, "one", "Counter", "a", "0"), "MESH_ENOCAPABILITY");
}

static mesh_store *open_store(bool is_file, const char *name, uint64_t seed)
{
    char file[32];
    mesh_store *store = NULL;
    snprintf(file, sizeof file, "%s%d.db", name, (int)seed);
    if (!is_file)
        return mesh_test_store();
    assert_int_equal(mesh_store_open(folder_path(file), &store, NULL), MESH_OK);
    return store;
}

/* The bits of the seed choose each node's kind of store, and the node that comes first. */
TEST_WITH(nodes_with_different_stores_do_not_take_turns, folder_make, folder_remove)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        mesh_test_begin(seed);
        mesh_store *full = open_store(seed & 1, "a", seed), *empty = open_store(seed & 2, "b", seed);
        mesh_node *a = serve(join("a@test", full), true);
        add_to_all(a, "100", "100");
        if (seed & 4)
            assert_int_equal(mesh_node_stop(a), MESH_OK);
        mesh_node *b = serve(join("b@test", empty), true);
        if (seed & 4)
            a = serve(join("a@test", full), true);
        add_to_all(b, "1", "101");
        assert_int_equal(mesh_node_stop(b), MESH_OK);
        assert_int_equal(mesh_node_stop(a), MESH_OK);

        b = serve(join("b@test", empty), true);
        assert_not_served(b);
        a = serve(join("a@test", full), true);
        add_to_all(b, "1", "102");
        assert_int_equal(mesh_node_stop(a), MESH_OK);
        assert_not_served(b);
        assert_int_equal(mesh_node_stop(b), MESH_OK);
        assert_int_equal(seed & 1 ? mesh_store_close(full) : MESH_OK, MESH_OK);
        assert_int_equal(seed & 2 ? mesh_store_close(empty) : MESH_OK, MESH_OK);
        mesh_test_end();
    }
}

TEST(an_old_store_displaces_no_node_whose_states_are_still_unsaved)
{
    mesh_test_begin(0);
    mesh_store *old = mesh_test_store();
    mesh_node *b = serve(join("b@test", old), true);
    add_to_all(b, "1", "1");
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    add_to_all(serve(join("a@test", mesh_test_store()), true), "100", "100");
    b = serve(join("b@test", old), true);
    assert_string_equal(health_of(b), "excluded");
    add_to_all(b, "1", "101");
    mesh_test_end();
}

TEST(states_from_another_store_replace_no_saved_one)
{
    for (uint64_t seed = 0; seed < 4; seed++) {
        mesh_test_begin(seed);
        mesh_node *a = serve(join("a@test", mesh_test_store()), true);
        add_to_all(a, "100", "100");
        mesh_node *b = join("b@test", seed % 2 == 0 ? mesh_test_store() : NULL);
        mesh_test_advance(1000);
        mesh_test_cut(a, b);
        mesh_test_advance(90000);
        if (seed >= 2)
            add_to_all(a, "0", "100"); /* The processes then run on both sides of the cut. */
        add_to_all(serve(b, true), "1", "1");
        mesh_test_heal();
        mesh_test_advance(30000);
        add_to_all(b, "1", "101");
        mesh_test_end();
    }
}

TEST(the_first_node_with_a_store_takes_over_the_states_in_memory)
{
    mesh_test_begin(0);
    mesh_node *a = serve(join("a@test", NULL), true);
    add_to_all(a, "100", "100");
    mesh_test_advance(15000);
    assert_string_equal(mesh_test_call(a, "one", "Counter", "running", "7"), "7");
    mesh_node *b = serve(join("b@test", mesh_test_store()), true);
    mesh_test_crash(a);
    mesh_test_advance(10000);
    add_to_all(b, "1", "101");
    assert_string_equal(mesh_test_call(b, "one", "Counter", "running", "1"), "8");
    mesh_test_end();
}

TEST(nodes_that_save_nothing_may_have_any_stores)
{
    mesh_test_begin(0);
    serve(join("a@test", mesh_test_store()), false);
    assert_string_equal(health_of(serve(join("b@test", mesh_test_store()), false)), "serving");
    assert_string_equal(health_of(serve(join("c@test", NULL), false)), "serving");
    mesh_test_end();
}
