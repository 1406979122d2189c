/* Tests of supervisors whose children take time to start and to stop. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { WAIT_MS = 100, SETTLE_MS = 6000 };

static mesh_node *node;
static mesh_pid supervisor;
static int running; /* the number of running children */

static int mute_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_pid pid;
    (void)state, (void)from;
    mesh_self(self, &pid);
    return mesh_match(message, ":take_name") == MESH_OK ? mesh_register_name(node, "child", &pid) : MESH_OK;
}

/* Suspends the handler for WAIT_MS, in a call that gets no reply. */
static void slow_wait(mesh_term message)
{
    const mesh_request mute = {
        .capability = "c", .module = "Mute", .id = mesh_str("a"), .payload = message, .timeout_ms = WAIT_MS};
    mesh_result result;
    (void)mesh_call(node, &mute, &result);
    mesh_result_release(&result);
}

static int slow_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)self, (void)state;
    slow_wait(init_arg);
    running++;
    return MESH_OK;
}

static void slow_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)state;
    slow_wait(reason);
    running--;
}

static int begin(void **state)
{
    const mesh_module mute = {.size = sizeof mute, .name = "Mute", .handle_call = mute_call};
    const mesh_module slow = {
        .size = sizeof slow, .name = "Slow", .init = slow_init, .handle_call = mute_call, .terminate = slow_terminate};
    (void)state;
    running = 0;
    logged_clear();
    mesh_test_begin(0);
    node = new_node((mesh_node_options){.log = logged_sink});
    assert_int_equal(mesh_register_module(node, &mute), MESH_OK);
    assert_int_equal(mesh_register_module(node, &slow), MESH_OK);
    return mesh_register_capability(node, "c", NULL);
}

FIXTURE(begin, end_test_kit)

static int start_tree(mesh_term init_arg)
{
    const mesh_child child = {.id = "a", .module = "Slow", .name = "child", .init_arg = init_arg};
    const mesh_supervisor spec = {.size = sizeof spec, .children = &child, .count = 1};
    return mesh_supervisor_start(node, &spec, &supervisor);
}

TEST(a_stop_that_times_out_during_a_restart_continues)
{
    mesh_pid child;
    assert_int_equal(start_tree((mesh_term){0}), MESH_OK);
    assert_int_equal(mesh_whereis(node, "child", &child), MESH_OK);
    assert_int_equal(mesh_exit(node, &child, mesh_constant(":kill")), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_supervisor_stop(node, &supervisor, WAIT_MS / 4), MESH_ETIMEOUT);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(running, 0);
    assert_int_equal(mesh_supervisor_stop(node, &supervisor, 0), MESH_ENOPROCESS);
}

TEST(a_second_stop_waits_too)
{
    assert_int_equal(start_tree((mesh_term){0}), MESH_OK);
    assert_int_equal(mesh_supervisor_stop(node, &supervisor, WAIT_MS / 4), MESH_ETIMEOUT);
    assert_int_equal(mesh_supervisor_stop(node, &supervisor, 0), MESH_OK);
    assert_int_equal(running, 0);
}

TEST(a_name_that_is_taken_during_init_fails_the_start)
{
    assert_int_equal(start_tree(mesh_constant(":take_name")), MESH_EINIT);
    assert_logged("WARN supervised child failed to start *MESH_EEXISTS*");
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(running, 0);
}
