/* Tests of durable work that overlaps: a step that fails after a part of it is saved, a step behind a pending save, and
 * a reminder that is set again during its delivery. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "base/util/clock.h"
#include "support/logged.h"
#include "support/scripted.h"

enum { OUTAGE_MS = 1000, SETTLE_MS = 60000 /* longer than every timeout and back-off here */ };

static struct run {
    mesh_node *node;
    const char *next_restore; /* the script of the next `restore`, or NULL */
    uint64_t rung_ms;         /* the time at which a handler received :ring */
} run;

static int on_callback(const struct scripted_frame *frame)
{
    const char *script = run.next_restore;
    if (frame->callback == SCRIPTED_HANDLER && mesh_match(frame->argument, ":ring") == MESH_OK)
        run.rung_ms = mesh_test_now_ms();
    if (frame->callback != SCRIPTED_RESTORE || script == NULL)
        return MESH_OK;
    run.next_restore = NULL;
    return scripted_run(frame, script);
}

static int begin(void **state)
{
    mesh_module durable = scripted_module("Durable");
    const mesh_module plain = scripted_module("Plain");
    (void)state;
    durable.durable = true;
    durable.reminder_attempts = 1;
    logged_clear();
    scripted_begin(0, false);
    scripted.hook = on_callback;
    run = (struct run){.node = scripted_node((mesh_node_options){.log = logged_sink})};
    scripted_serve(run.node, &durable);
    scripted_serve(run.node, &plain);
    return 0;
}

static int end(void **state)
{
    (void)state;
    assert_int_equal(mesh_node_stop(run.node), MESH_OK);
    scripted_end();
    return 0;
}

FIXTURE(begin, end)

#define assert_call(id, script, reply) assert_string_equal(scripted_call(run.node, "Durable", id, script), reply)

static void begin_outage(void)
{
    scripted.fake.away_until_ns = clock_now_ns() + OUTAGE_MS * UINT64_C(1000000);
}

/* ---- Split steps ---- */

/* The call must not overtake the cast, so the part of the step before the call is saved. */
TEST(an_undone_step_keeps_what_it_has_saved)
{
    mesh_test_client *client = mesh_test_connect(run.node, "ada", NULL);
    const char *script = "[{:put, \"saved\"}, {:post, {\"Durable\", \"b\"}, {:add, 1}}, "
                         "{:cast, {\"Plain\", \"p\"}, nil}, {:call, {\"Plain\", \"p\"}, nil}, "
                         "{:delete, \"saved\"}, {:post, {\"Durable\", \"b\"}, {:add, 10}}, :grow]";
    assert_call("a", "{:add, 1}", "1");
    assert_string_equal(mesh_test_client_join(client, "Durable", "Durable", "a", NULL), "{:ok, 1}");
    (void)mesh_test_client_push(client, "run", script);
    assert_logged("WARN handler failed; message refused *");
    assert_null(mesh_test_client_next(client)); /* The client's join is not lost, so the activation has continued. */
    assert_call("b", "nil", "1");
    assert_call("a", "{:get, \"saved\"}", "1");
}

/* ---- Pending saves ---- */

/* The second step's save begins while the third waits in a call, which then times out. */
TEST(a_row_is_saved_although_a_running_step_has_deleted_it)
{
    const mesh_request to = scripted_at("Durable", "a");
    assert_call("a", "nil", "0");
    begin_outage();
    assert_int_equal(mesh_castf(run.node, &to, "{:add, 1}"), MESH_OK);
    assert_int_equal(mesh_castf(run.node, &to, "{:put, \"row\"}"), MESH_OK);
    assert_int_equal(mesh_castf(run.node, &to, "[{:delete, \"row\"}, {:call, {\"Plain\", \"p\"}, :defer}]"), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_logged("WARN process crashed *");
    assert_call("a", "{:get, \"row\"}", "1");
}

/* The wake-up for the saved reminder finds that its replacement is due, but not yet saved. */
TEST(a_reminder_fires_only_after_its_save)
{
    const mesh_request to = scripted_at("Durable", "a");
    assert_call("a", "{:remind, \"r\", 100, nil}", "0");
    mesh_test_advance(50);
    begin_outage();
    assert_int_equal(mesh_castf(run.node, &to, "{:remind, \"r\", 10, :ring}"), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_in_range(run.rung_ms, OUTAGE_MS, SETTLE_MS);
}

/* ---- Reminders that change during their delivery ---- */

TEST(setting_or_cancelling_a_reminder_overrides_its_retry)
{
    assert_call("a", "{:remind, \"r\", 100, [{:add, 1}, {:retry_after, 5000}, {:cancel_reminder, \"r\"}]}", "0");
    assert_call("b", "{:remind, \"r\", 100, [{:add, 1}, {:remind, \"r\", 100, {:add, 100}}, {:retry_after, 5000}]}",
                "0");
    mesh_test_advance(SETTLE_MS);
    assert_call("a", "nil", "1");
    assert_call("b", "nil", "101");
}

/* The first delivery asks for a retry, so the reminder is overdue when `restore` sets it again. */
TEST(a_reminder_that_is_given_up_leaves_its_successor)
{
    assert_call("a", "[{:put, \"row\"}, {:remind, \"r\", 100, [{:get, \"row\"}, {:retry_after, 5000}, :stop]}]", "0");
    mesh_test_advance(1000);
    run.next_restore = "{:remind, \"r\", 30000, {:add, 1}}";
    assert_call("a", "{:delete, \"row\"}", "0"); /* Without the row, the retry fails. */
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(fake_count_due(&scripted.fake, STORE_DEAD_LETTER, UINT64_MAX), 1);
    assert_call("a", "nil", "1");
}
