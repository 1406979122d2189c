/* Tests of exit signals and requests to end that meet a process with other work. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "node/admin/live_process.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { WAIT_MS = 50, SETTLE_MS = 6000 };

static mesh_node *node;
static mesh_pid partner, exit_sender;
static int outcome; /* the result of the latest mesh_gen_call */

static mesh_request request_to(const char *capability, const char *id)
{
    return (mesh_request){.capability = capability, .module = "Tally", .id = mesh_str(id)};
}

/* Suspends the handler for WAIT_MS, in a call that gets no reply. */
static int tally_wait(void)
{
    mesh_request mute = request_to("fixed", "mute");
    mesh_result result;
    mute.timeout_ms = WAIT_MS;
    const int rc = mesh_callf(node, &mute, &result, ":no_reply");
    return rc == MESH_ETIMEOUT ? MESH_OK : rc;
}

static int tally_apply(mesh_process *self, int *count, char operation)
{
    const mesh_server server = mesh_server_pid(&partner);
    mesh_result result;
    switch (operation) {
    case '+':
        ++*count;
        return MESH_OK;
    case 'p':
        mesh_self(self, &partner);
        return MESH_OK;
    case 'l':
        return mesh_link(self, &partner);
    case 'u':
        return mesh_unlink(self, &partner);
    case 't':
        mesh_trap_exits(self, true);
        return MESH_OK;
    case 'e':
        return mesh_exit(node, &partner, mesh_constant(":boom"));
    case 'g':
        outcome = mesh_gen_call(node, &server, (mesh_term){0}, 0, &result);
        return MESH_OK;
    case 'w':
        return tally_wait();
    default:
        return MESH_EINVAL;
    }
}

/* A message, an init_arg or an exit reason is a string of operations. */
static int tally_run(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes script = {0};
    int rc = MESH_OK;
    (void)mesh_match(message, "~b", &script);
    for (size_t i = 0; i < script.len && rc == MESH_OK; i++)
        rc = tally_apply(self, state, ((const char *)script.data)[i]);
    return rc;
}

static int tally_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = tally_run(self, state, message);
    return rc != MESH_OK || mesh_match(message, ":no_reply") == MESH_OK ? rc : mesh_replyf(from, "~i", *(int *)state);
}

static int tally_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_term reason;
    const int rc = mesh_match(message, "{:EXIT, ~p, ~t}", &exit_sender, &reason);
    return rc == MESH_OK ? tally_run(self, state, reason) : rc;
}

static void tally_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)tally_run(self, state, reason);
}

static mesh_module tally = {.size = sizeof tally,
                            .name = "Tally",
                            .state_size = sizeof(int),
                            .init = tally_run,
                            .handle_call = tally_call,
                            .handle_cast = tally_run,
                            .handle_info = tally_info,
                            .terminate = tally_terminate,
                            .snapshot = snapshot_int,
                            .restore = restore_int};
static const mesh_capability_options one_shard = {.size = sizeof one_shard, .shards = 1};
static mesh_store *store;

static mesh_node *start_node(const char *name, bool is_clustered)
{
    mesh_node *started = new_node((mesh_node_options){.name = name, .log = logged_sink, .store = store});
    if (is_clustered)
        mesh_test_join(started);
    assert_int_equal(mesh_register_module(started, &tally), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    return started;
}

/* Only `node` has the capabilities. */
static int begin(bool is_durable)
{
    logged_clear();
    mesh_test_begin(0);
    tally.durable = is_durable;
    store = is_durable ? mesh_test_store() : NULL;
    node = start_node("b@test", true);
    assert_int_equal(mesh_register_capability(node, "c", &one_shard), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "fixed", &one_shard), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    return 0;
}

static int begin_plain(void **state)
{
    (void)state;
    return begin(false);
}

static int begin_durable(void **state)
{
    (void)state;
    return begin(true);
}

#define PLAIN_AND_DURABLE RUN("", begin_plain, end_test_kit, NULL), RUN("", begin_durable, end_test_kit, NULL)

static void cast(const char *capability, const char *id, const char *script)
{
    const mesh_request to = request_to(capability, id);
    assert_int_equal(mesh_castf(node, &to, "~s", script), MESH_OK);
    mesh_test_advance(5);
}

#define assert_call(id, script, reply)                                                                                 \
    assert_string_equal(mesh_test_call(node, "c", "Tally", id, "\"" script "\""), reply)

TEST_RUNS(a_passivated_link_interrupts_no_handler, PLAIN_AND_DURABLE)
{
    uint64_t count;
    assert_call("partner", "p", "0");
    cast("c", "a", "l+w+");
    cast("c", "a", "+w+");
    assert_int_equal(mesh_passivate(node, "c", 0, &count), MESH_OK);
    assert_int_equal(count, 1);
    assert_call("a", "", "4");
}

TEST_RUNS(a_crash_after_an_unlink_interrupts_no_handler, PLAIN_AND_DURABLE)
{
    assert_call("partner", "p", "0");
    assert_call("a", "l", "0");
    cast("c", "partner", "w!");
    assert_call("a", "u+w+", "2");
}

TEST_RUNS(a_trapped_exit_names_its_sender, PLAIN_AND_DURABLE)
{
    assert_call("partner", "pt", "0");
    assert_call("a", "ep", "0");
    mesh_test_settle();
    assert_int_equal(exit_sender.number, partner.number);
}

TEST_RUNS(terminate_can_call_after_an_exit_signal, PLAIN_AND_DURABLE)
{
    assert_call("a", "p", "0");
    const mesh_pid ending = partner;
    assert_call("partner", "p", "0");
    outcome = MESH_EINVAL;
    assert_int_equal(mesh_exit(node, &ending, mesh_constant("\"g\"")), MESH_OK);
    mesh_test_advance(WAIT_MS);
    assert_int_equal(outcome, MESH_OK);
}

/* The first exit signal makes the process call another one. The kill must interrupt that call, since it might never be
 * answered. */
static void expect_kill_to_interrupt(const char *script)
{
    cast("c", "a", script);
    const mesh_pid ending = partner;
    assert_call("partner", "p", "0");
    outcome = MESH_EINVAL;
    assert_int_equal(mesh_exit(node, &ending, mesh_constant("\"g\"")), MESH_OK);
    assert_int_equal(mesh_exit(node, &ending, mesh_constant(":kill")), MESH_OK);
    mesh_test_advance(WAIT_MS);
    assert_int_equal(outcome, MESH_ESTOPPING);
}

TEST_RUNS(a_queued_kill_interrupts_terminate, PLAIN_AND_DURABLE)
{
    expect_kill_to_interrupt("p");
}

TEST_RUNS(a_queued_kill_interrupts_the_handler_of_a_trapped_exit, PLAIN_AND_DURABLE)
{
    expect_kill_to_interrupt("pt");
}

/* Adds a node that could take "c" over. */
static void start_successor(void)
{
    assert_int_equal(mesh_register_capability(start_node("a@test", true), "c", &one_shard), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_call("partner", "p", "0");
    assert_string_equal(partner.node, "b@test");
}

TEST_RUNS(a_call_by_pid_behind_a_move_finds_no_process, PLAIN_AND_DURABLE)
{
    start_successor();
    cast("c", "partner", "wwwwwwww");
    cast("fixed", "a", "wwwwwwg");
    assert_int_equal(mesh_unregister_capabilities(node, (const char *const[]){"c"}, 1), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(outcome, MESH_ENOPROCESS);
}

static void expect_timeout(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    assert_int_equal(error, MESH_ETIMEOUT);
}

/* The call that would start the process expires in its mailbox, and send_signal queues a signal behind it. */
static void expect_no_init(void (*send_signal)(void))
{
    mesh_request to = request_to("c", "a");
    mesh_result result;
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    node = start_node("alone@test", false);
    assert_int_equal(mesh_register_capability(node, "c", &one_shard), MESH_OK);
    to.init_arg = mesh_constant("\"+++\"");
    to.timeout_ms = 1;
    world_pause(world_here(__func__), node, true);
    assert_int_equal(mesh_call_async(node, &to, expect_timeout, NULL), MESH_OK);
    mesh_test_advance(5);
    world_pause(world_here(__func__), node, false);
    send_signal();
    to.timeout_ms = 0;
    assert_int_equal(mesh_call(node, &to, &result), MESH_OK);
    const int rc = mesh_match(result.value, "3");
    mesh_result_release(&result);
    assert_int_equal(rc, MESH_OK);
}

static void remove_and_add_capability(void)
{
    assert_int_equal(mesh_unregister_capabilities(node, (const char *const[]){"c"}, 1), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(mesh_register_capability(node, "c", &one_shard), MESH_OK);
}

TEST_RUNS(a_request_to_end_runs_no_init, PLAIN_AND_DURABLE)
{
    expect_no_init(remove_and_add_capability);
}

/* Inspects the process as `mesh show` does. */
static void inspect(void)
{
    const uint64_t number = live_number(&node->runtime, &(mesh_store_key){"c", "Tally", mesh_str("a")});
    LOCAL_BUF(answer);
    assert_int_not_equal(number, 0);
    outcome = live_send_query(&node->runtime, number, mesh_constant(":mesh_look"), SETTLE_MS, &answer);
}

TEST_RUNS(an_inspection_runs_no_init, PLAIN_AND_DURABLE)
{
    expect_no_init(inspect);
    assert_int_equal(outcome, MESH_ENOPROCESS);
}
