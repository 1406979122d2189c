/* Tests that a store brings `.awake` processes back after a kill or a restart. Each runs with a durable module, and
 * with one that has snapshots. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/awake_beacon.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/folder.h"

enum { LISTENERS = 20, SETTLE_MS = 8000 };

static bool durable, not_durable;
static mesh_module module;
static mesh_store *store;
static int starts, heard, failing_starts;
static bool subscribes;

static int listener_start(mesh_process *self, void *state, mesh_term term)
{
    (void)state, (void)term;
    if (failing_starts > 0)
        return failing_starts--, MESH_EINVAL;
    starts++;
    return subscribes ? mesh_subscribe(self, mesh_str("news")) : MESH_OK;
}

static int listener_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    int rc = MESH_OK;
    if (mesh_match(message, ":stop") == MESH_OK)
        rc = mesh_stop(self, (mesh_term){0});
    else if (mesh_match(message, ":forget") == MESH_OK)
        rc = module.durable ? mesh_forget(self) : mesh_stop(self, (mesh_term){0});
    else if (mesh_match(message, ":crash") == MESH_OK)
        rc = MESH_EINVAL;
    else if (mesh_match(message, ":unsubscribe") == MESH_OK)
        rc = mesh_unsubscribe(self, mesh_str("news"));
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int listener_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    heard++;
    return MESH_OK;
}

static mesh_node *start(const char *name)
{
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR, .store = store});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "radio", 16);
    mesh_test_advance(SETTLE_MS);
    return node;
}

static void tell(mesh_node *node, int listener, const char *message)
{
    char id[16];
    snprintf(id, sizeof id, "%d", listener);
    assert_string_equal(mesh_test_call(node, "radio", "Listener", id, message), ":ok");
}

static mesh_node *start_with_listeners(const char *name)
{
    mesh_node *node = start(name);
    for (int i = 0; i < LISTENERS; i++)
        tell(node, i, ":hello");
    return node;
}

static int count_listeners(mesh_node *node)
{
    heard = 0;
    assert_int_equal(mesh_publishf(node, mesh_str("news"), "1"), MESH_OK);
    mesh_test_advance(100);
    return heard;
}

static int set_up(void **state)
{
    module = (mesh_module){.size = sizeof module,
                           .name = "Listener",
                           .init = listener_start,
                           .restore = listener_start,
                           .handle_call = listener_call,
                           .handle_info = listener_info,
                           .snapshot = snapshot_nil,
                           .durable = *state == &durable,
                           .awake = true};
    starts = failing_starts = 0;
    subscribes = true;
    folder_make(state);
    mesh_test_begin(1);
    assert_int_equal(mesh_store_open(folder_path("awake.db"), &store, NULL), MESH_OK);
    return 0;
}

static int tear_down(void **state)
{
    mesh_test_end();
    assert_int_equal(mesh_store_close(store), MESH_OK);
    return folder_remove(state);
}

#define WITH(kind) RUN(" (" #kind ")", set_up, tear_down, &(kind))

TEST_RUNS(the_last_node_restarts_them_after_each_stop, WITH(durable), WITH(not_durable))
{
    mesh_node *node = start_with_listeners("a@test");
    for (int i = 0; i < 2 * AWAKE_FREE_RESTARTS; i++) {
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        node = start("a@test");
        assert_int_equal(count_listeners(node), LISTENERS);
    }
}

TEST_RUNS(a_peer_restarts_them_after_a_kill, WITH(durable), WITH(not_durable))
{
    mesh_node *a = start_with_listeners("a@test"), *b = start("b@test");
    assert_int_equal(count_listeners(b), LISTENERS);
    mesh_test_crash(a);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_listeners(b), LISTENERS);
}

TEST_RUNS(those_that_have_ended_stay_away, WITH(durable), WITH(not_durable))
{
    uint64_t passivated;
    mesh_node *node = start_with_listeners("a@test");
    tell(node, 0, ":stop");
    tell(node, 1, ":forget");
    tell(node, 2, ":unsubscribe");
    mesh_test_advance(1000);
    assert_int_equal(mesh_passivate(node, "radio", 0, &passivated), MESH_OK);
    assert_int_equal(passivated, 1);
    mesh_test_crash(node);
    starts = 0;
    node = start("a@test");
    assert_int_equal(starts, LISTENERS - 3);
    assert_int_equal(count_listeners(node), LISTENERS - 3);
}

TEST_RUNS(a_node_that_keeps_dying_restarts_them_ever_later, WITH(durable), WITH(not_durable))
{
    mesh_node *node = start("a@test");
    int kills = 0;
    tell(node, 0, ":hello");
    do {
        mesh_test_crash(node);
        node = start("a@test");
    } while (++kills < 2 * AWAKE_FREE_RESTARTS && count_listeners(node) == 1);
    assert_true(kills > AWAKE_FREE_RESTARTS && kills < 2 * AWAKE_FREE_RESTARTS);
    mesh_test_advance(4 * (uint64_t)SETTLE_MS);
    assert_int_equal(count_listeners(node), 1);
}

TEST_RUNS(a_durable_process_restarts_after_each_crash, WITH(durable))
{
    mesh_node *node = start("a@test");
    tell(node, 0, ":hello");
    for (int i = 0; i < 3 * AWAKE_FREE_RESTARTS; i++) { /* These crashes must not count as deaths of the node. */
        assert_string_equal(mesh_test_call(node, "radio", "Listener", "0", ":crash"), "MESH_ECRASHED");
        failing_starts = i == AWAKE_FREE_RESTARTS ? 6 : 0;
        mesh_test_advance(4 * (uint64_t)SETTLE_MS); /* This is longer than the longest back-off. */
        assert_int_equal(count_listeners(node), 1);
    }
}

TEST_RUNS(a_crashed_process_restarts_unless_it_never_ran, WITH(durable), WITH(not_durable))
{
    mesh_node *node = start("a@test");
    failing_starts = 1;
    assert_string_equal(mesh_test_call(node, "radio", "Listener", "0", ":hello"), "MESH_EINIT");
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_listeners(node), 0);
    tell(node, 0, ":hello");
    mesh_test_advance(4 * (uint64_t)SETTLE_MS);
    for (int failures = 0; failures < 3; failures++) {
        failing_starts = failures;
        assert_string_equal(mesh_test_call(node, "radio", "Listener", "0", ":crash"), "MESH_ECRASHED");
        mesh_test_advance(2 * (uint64_t)SETTLE_MS);
        assert_int_equal(count_listeners(node), 1);
    }
}

TEST_RUNS(a_durable_start_that_fails_is_repeated, WITH(durable))
{
    mesh_node *node = start("a@test");
    tell(node, 0, ":hello");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    failing_starts = 2;
    assert_int_equal(count_listeners(start("a@test")), 1);
}

TEST_RUNS(a_start_that_fails_after_a_move_is_repeated, WITH(durable), WITH(not_durable))
{
    start_with_listeners("a@test");
    failing_starts = 2;
    mesh_node *b = start("b@test");
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(failing_starts, 0);
    assert_int_equal(count_listeners(b), LISTENERS);
}

TEST_RUNS(a_failed_start_by_a_call_does_not_cancel_the_restart, WITH(durable), WITH(not_durable))
{
    mesh_node *node = start("a@test");
    tell(node, 0, ":hello");
    assert_string_equal(mesh_test_call(node, "radio", "Listener", "0", ":crash"), "MESH_ECRASHED");
    failing_starts = 1;
    assert_string_equal(mesh_test_call(node, "radio", "Listener", "0", ":hello"), "MESH_EINIT");
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_listeners(node), 1);
}

TEST_RUNS(the_idle_time_counts_from_a_restart, WITH(durable), WITH(not_durable))
{
    enum { IDLE_MS = 4 * SETTLE_MS };
    uint64_t passivated;
    subscribes = false;
    module.idle_timeout_ms = IDLE_MS;
    mesh_test_advance(IDLE_MS);
    mesh_node *a = start_with_listeners("a@test"), *b = start("b@test");
    mesh_test_crash(a); /* Some listeners have moved to b already, and the others restart from the store. */
    mesh_test_advance(IDLE_MS / 2);
    assert_int_equal(mesh_passivate(b, "radio", IDLE_MS, &passivated), MESH_OK);
    assert_int_equal(stats_of(b).processes, LISTENERS);
    mesh_test_advance(IDLE_MS);
    assert_int_equal(stats_of(b).processes, 0);
}

static void forget_at_the_end(mesh_process *self, void *state, mesh_term reason)
{
    (void)state, (void)reason;
    assert_int_equal(mesh_forget(self), MESH_OK);
}

TEST_RUNS(a_forget_in_terminate_affects_no_process, WITH(durable))
{
    module.terminate = forget_at_the_end;
    mesh_node *node = start_with_listeners("a@test");
    tell(node, 0, ":stop");
    for (int i = 1; i < LISTENERS; i++)
        tell(node, i, ":hello");
    mesh_test_crash(node);
    assert_int_equal(count_listeners(start("a@test")), LISTENERS - 1);
}

static int stop_if_even(mesh_process *self, void *state, mesh_term snapshot)
{
    const mesh_bytes id = mesh_id(self);
    const bool is_even = (((const char *)id.data)[id.len - 1] - '0') % 2 == 0;
    return is_even ? mesh_stop(self, (mesh_term){0}) : listener_start(self, state, snapshot);
}

TEST_RUNS(a_stop_in_restore_ends_only_its_process, WITH(durable), WITH(not_durable))
{
    module.restore = stop_if_even;
    mesh_node *a = start_with_listeners("a@test"), *b = start("b@test");
    /* After a crash, the remaining durable processes restart from the store. */
    if (module.durable)
        mesh_test_crash(a);
    else
        assert_int_equal(mesh_node_stop(a), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(stats_of(b).processes, LISTENERS / 2);
    assert_int_equal(count_listeners(b), LISTENERS / 2);
    assert_int_equal(stats_of(b).processes, LISTENERS / 2);
}
