/* Tests the log messages of a single node, with their levels and fields, and the errors that go with them. */
#include "support/agent.h"

#include <mesh/cpp_support.h>
#include <mesh_test.h>

#include "actor/runtime/crash/quarantine.h"
#include "actor/state/stored/store_adapter.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "store/system_rows.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/store/folder.h"

static mesh_node *node;
static mesh_store *store;

static void start(void)
{
    const mesh_module agent = agent_module(true);
    node = new_node(
        (mesh_node_options){.store = store, .drain_ms = 1000, .log = logged_sink, .log_level = MESH_LOG_DEBUG});
    serve_module(node, &agent, "test");
}

static int set_up(void **state)
{
    logged_clear();
    script_reset();
    mesh_test_begin(0);
    assert_int_equal(folder_make(state), 0);
    assert_int_equal(mesh_store_open(folder_path("a.db"), &store, NULL), MESH_OK);
    start();
    return 0;
}

static int tear_down(void **state)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
    mesh_test_end();
    return folder_remove(state);
}

FIXTURE(set_up, tear_down)

/* Calls a function of mesh_admin, which must succeed. */
static void admin(const char *function, const char *text)
{
    mesh_buf args, value;
    parse_new(&args, text);
    assert_int_equal(mesh_rpc(node, mesh_node_name(node), "mesh_admin", function, mesh_buf_term(&args), 0, &value),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:error, _}"), MESH_ENOMATCH);
    mesh_buf_fini(&args);
    mesh_buf_fini(&value);
}

/* ---- Processes ---- */

TEST(failed_tasks_of_another_node_use_up_no_rate_limit)
{
    for (int i = 0; i < 100; i++)
        mesh_cpp_task_failed(node, "first");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start();
    mesh_cpp_task_failed(node, "second");
    assert_logged("ERROR task failed with an exception reason=\"second\"");
}

TEST(a_crash_and_a_failed_start_are_logged)
{
    assert_error(act_call(node, "a", act_crash, NULL, NULL), MESH_ECRASHED);
    assert_logged("WARN process crashed module=Agent capability=test id=\"a\" reason=*MESH_EINVAL*");
    script.on_init = act_crash;
    assert_error(act_call(node, "b", act_ok, NULL, NULL), MESH_EINIT);
    assert_logged("WARN process failed to start module=Agent capability=test id=\"b\" reason=*MESH_EINVAL*");
}

TEST(crashes_and_failed_starts_are_rate_limited)
{
    enum { IDS = 25, PER_SECOND = 20 };
    for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++)
        assert_int_equal(act_cast(node, id, act_crash, NULL), MESH_OK);
    mesh_test_advance(2000);
    assert_int_equal(logged_count("WARN process crashed *"), PER_SECOND);
    assert_logged("WARN log messages suppressed * message=\"process crashed\" dropped=%d", IDS - PER_SECOND);
    script.on_init = act_crash;
    for (char id[] = "A"; id[0] < 'A' + IDS; id[0]++)
        assert_int_equal(act_cast(node, id, act_ok, NULL), MESH_OK);
    mesh_test_advance(2000);
    assert_int_equal(logged_count("WARN process failed to start *"), PER_SECOND);
}

TEST(dropped_casts_are_logged)
{
    script.on_init = act_crash;
    assert_int_equal(act_cast(node, "a", act_ok, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "b", act_ok, NULL), MESH_OK);
    mesh_test_advance(2000);
    assert_int_equal(logged_count("WARN cast dropped capability=test module=Agent error=MESH_EINIT"), 1);
    assert_logged("WARN log messages suppressed * message=\"cast dropped\" dropped=1");
}

/* Makes a call that times out after 10 ms. */
static int call_in_vain(struct scene *s)
{
    static struct parked never = PARKED_INIT;
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_park, &never);
    mesh_request request = act_request("mute", &message);
    request.timeout_ms = 10;
    (void)mesh_call(s->node, &request, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return MESH_OK;
}

/* Makes a call that times out, and then calls the agent whose id is the argument. */
static int hold_then_call(struct scene *s)
{
    call_in_vain(s);
    (void)act_call(s->node, s->arg, act_ok, NULL, NULL);
    return MESH_OK;
}

TEST(a_timeout_in_a_handler_and_a_deadlock_are_logged)
{
    assert_int_equal(act_cast(node, "a", hold_then_call, "b"), MESH_OK);
    assert_int_equal(act_cast(node, "b", hold_then_call, "a"), MESH_OK);
    mesh_test_advance(1000);
    assert_logged("WARN call from handler timed out *id=\"a\" *of_id=\"mute\"*");
    assert_logged("WARN deadlock detected calls=2 ring=*Agent*Agent*");
}

TEST(a_rejected_term_is_logged)
{
    static const uint8_t tuple[] = {104, 1, 255};
    const mesh_request request = {
        .capability = "test", .module = "Agent", .id = mesh_str("a"), .payload = {.data = tuple, .len = sizeof tuple}};
    assert_error(mesh_cast(node, &request), MESH_EBADTERM);
    assert_logged("DEBUG term rejected function=mesh_cast *error=MESH_EBADTERM offset=2");
}

TEST(suppressed_messages_are_counted)
{
    enum { CALLERS = 25, PER_SECOND = 10 };
    for (char id[] = "a"; id[0] < 'a' + CALLERS; id[0]++)
        assert_int_equal(act_cast(node, id, call_in_vain, NULL), MESH_OK);
    mesh_test_advance(1000);
    assert_int_equal(logged_count("WARN call from handler timed out *"), PER_SECOND);
    mesh_test_advance(1000);
    assert_logged("WARN log messages suppressed by rate limit message=\"call from handler timed out\" dropped=%d",
                  CALLERS - PER_SECOND);
}

TEST(failures_of_a_supervisor_are_logged)
{
    mesh_child child = {.id = "worker", .module = "Unknown", .name = "worker"};
    const mesh_supervisor supervisor = {.size = sizeof supervisor, .no_restarts = true, .children = &child, .count = 1};
    mesh_pid pid;
    assert_int_equal(mesh_supervisor_start(node, &supervisor, &pid), MESH_EINIT);
    assert_logged("WARN supervised child failed to start child=\"worker\" error=MESH_ENOMODULE");
    child.module = "Agent";
    assert_int_equal(mesh_supervisor_start(node, &supervisor, &pid), MESH_OK);
    assert_int_equal(mesh_whereis(node, "worker", &pid), MESH_OK);
    assert_int_equal(act_send(node, &pid, act_crash, NULL), MESH_OK);
    mesh_test_settle();
    assert_logged("WARN process crashed module=Agent *");
    assert_logged("ERROR supervisor shutting down: too many restarts id=\"?*\"");
}

/* ---- Operators ---- */

TEST(an_operator_that_ends_a_process_is_logged)
{
    static const char *const ways[] = {"stop", "sleep", "forget"};
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(act_call(node, "a", act_add, NULL, NULL), MESH_OK);
        admin(ways[i], i < 2 ? "[\"test\", \"Agent\", \"a\"]" : "[\"test\", \"Agent\", \"a\", 5000]");
        assert_logged("INFO process terminated by operator module=Agent capability=test id=\"a\" how=%s", ways[i]);
    }
}

static int post_nowhere(struct scene *s)
{
    const mesh_request to = {.capability = "nowhere", .module = "Saver", .id = mesh_str("b")};
    const int rc = mesh_post(s->self, &to);
    return rc == MESH_OK ? act_ok(s) : rc;
}

TEST(an_operator_that_changes_stored_data_is_logged)
{
    mesh_module saver = agent_module(true);
    mesh_buf message;
    mesh_result result;
    saver.name = "Saver";
    saver.durable = true;
    assert_int_equal(mesh_register_module(node, &saver), MESH_OK);
    act_message(&message, post_nowhere, NULL);
    mesh_request request = act_request("a", &message);
    request.module = "Saver";
    assert_int_equal(mesh_call(node, &request, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    admin("edit", "[\"test\", \"Saver\", \"a\", {:retry, [{1, <<0, 0, 0, 0, 0, 0, 0, 1>>, 0}]}, false, 5000]");
    assert_logged("INFO saved messages changed by operator module=Saver capability=test id=\"a\" how=retry count=1");

    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start();
    admin("purge", "[\"test\", \"Saver\", nil, 5000]");
    assert_logged("INFO data of a module deleted by operator module=Saver capability=test processes=1");
}

/* ---- The quarantine ---- */

static void blame(uint32_t wait_ms)
{
    struct class *class;
    assert_int_equal(runtime_class_here(&node->runtime, "Agent", "test", &class), MESH_OK);
    quarantine_blame(&node->runtime, class, mesh_str("a"), 0, "SIGSEGV", wait_ms);
}

TEST(a_quarantine_is_logged_from_start_to_end)
{
    blame(1000);
    assert_logged("ERROR id quarantined capability=\"test\" module=\"Agent\" id=\"a\" signal=SIGSEGV signals=1 "
                  "remaining_ms=30000*");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start();
    assert_logged(
        "WARN learned of a quarantined id capability=\"test\" module=\"Agent\" id=\"a\" signal=SIGSEGV * from=*");
    assert_error(act_call(node, "a", act_ok, NULL, NULL), MESH_EBACKOFF);
    assert_int_equal(mesh_quarantine_lift(node, "test", "Agent", mesh_str("a")), MESH_OK);
    assert_logged("INFO quarantine lifted capability=\"test\" module=\"Agent\" id=\"a\"*");
}

TEST(invalid_quarantine_records_are_logged_and_deleted)
{
    const struct store_row row = {.part = STORE_QUARANTINE, .name = mesh_str("records"), .value = mesh_str("damaged")};
    struct store_version version;
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(system_rows_load(store_of(store), &version, ignore_row, NULL), MESH_OK);
    assert_int_equal(system_rows_save(store_of(store), version, &row, 1, UINT64_MAX), MESH_OK);
    start();
    assert_logged("WARN ignoring invalid quarantine records in the store");
    mesh_test_settle();
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start();
    assert_int_equal(logged_count("*invalid quarantine*"), 0);
}

/* ---- Snapshots ---- */

TEST(a_clock_behind_the_store_is_logged)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    world_set_skew(world_here(__func__), NULL, 60000);
    start();
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    world_set_skew(world_here(__func__), NULL, 0);
    start();
    assert_int_equal(act_number(node, "a", act_add, NULL), 2);
    assert_logged("WARN clock is behind the store; continuing from the stored epoch ahead_ms=[56]????");
}

TEST(a_store_refuses_an_older_snapshot)
{
    static const uint8_t empty_list[] = {106};
    const mesh_term snapshot = {.data = empty_list, .len = sizeof empty_list};
    const mesh_store_key key = {.capability = "test", .module = "Agent", .id = mesh_str("a")};
    assert_int_equal(store->save(store->context, &key, 2, snapshot), MESH_OK);
    assert_error(store->save(store->context, &key, 1, snapshot), MESH_EMOVED);
}

static int wait_for_a_reply(struct scene *s)
{
    static struct parked never = PARKED_INIT;
    if (mesh_id(s->self).len == 1)
        (void)act_call(s->node, "mute", act_park, &never, NULL);
    return MESH_OK;
}

TEST(a_hanging_terminate_ends_the_passivation)
{
    script.on_terminate = wait_for_a_reply;
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    assert_error(mesh_passivate(node, "test", 0, NULL), MESH_ETIMEOUT);
    assert_logged("WARN passivation timed out capability=test asleep=0 left=2 drain_ms=1000");
}

TEST_WITH(the_end_of_a_test_with_a_cluster_logs_no_error, NULL, NULL)
{
    const mesh_module agent = agent_module(true);
    logged_clear();
    script_reset();
    mesh_test_begin(0);
    for (int i = 0; i < 2; i++) {
        node = new_joined_node((mesh_node_options){.name = i ? "b@test" : "a@test", .log = logged_sink});
        serve_module(node, &agent, "test");
    }
    mesh_test_advance(5000);
    for (char id[] = "a"; id[0] <= 'z'; id[0]++)
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
    mesh_test_end();
    assert_int_equal(logged_count("ERROR *"), 0);
}
