/* Tests that saved work neither spins nor stalls while its process ends at each start or attempt. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/due.h"
#include "support/logged.h"
#include "support/scripted.h"

enum { TROUBLE_MS = 10000, RESTORES_MAX = 100 };

static struct run {
    const char *trouble; /* the script of `restore`, or NULL */
    int restores;
} run;

static int on_callback(const struct scripted_frame *frame)
{
    if (frame->callback != SCRIPTED_RESTORE || run.trouble == NULL || ++run.restores >= RESTORES_MAX)
        return MESH_OK;
    scripted.fake.read_fails = UINT32_MAX;
    const int rc = scripted_run(frame, run.trouble);
    scripted.fake.read_fails = 0;
    return rc;
}

static void on_fetch(mesh_test_fetch *fetch, void *context)
{
    (void)context;
    mesh_test_respond(fetch, 200, NULL, mesh_str(""));
}

/* The script `work` saves a message that will add 1, and ends the activation. Each restore then runs the script
 * `trouble`, for TROUBLE_MS. */
static void check_trouble(const char *work, uint32_t attempts, const char *trouble, bool is_awake, bool is_shared)
{
    mesh_module module = scripted_module("M");
    module.durable = true;
    module.awake = is_awake;
    module.reminder_attempts = attempts;
    scripted_begin(1, is_shared);
    scripted.hook = on_callback;
    run = (struct run){.trouble = trouble};
    mesh_test_serve(on_fetch, NULL);
    mesh_node *node = scripted_node((mesh_node_options){.log = logged_sink});
    scripted_serve(node, &module);
    assert_string_equal(scripted_call(node, "M", "a", "{:put, \"row\"}"), "0");
    assert_string_equal(scripted_call(node, "M", "a", work), "0");
    mesh_test_advance(TROUBLE_MS);
    if (run.restores >= RESTORES_MAX)
        fail_msg("%s spins if restore runs %s", work, trouble);
    run.trouble = NULL;
    mesh_test_advance(UINT64_C(6) * TROUBLE_MS);
    assert_string_equal(scripted_call(node, "M", "a", "nil"), "1");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    scripted_end();
}

static void check_work(const char *work, uint32_t attempts)
{
    static const char *const troubles[] = {":crash", ":stop", ":grow", "[:grow, :stop]", "{:get, \"row\"}"};
    for (size_t i = 0; i < sizeof troubles / sizeof *troubles; i++)
        for (int variant = 0; variant < 4; variant++)
            check_trouble(work, attempts, troubles[i], variant & 1, variant & 2);
}

TEST(a_due_reminder_waits_between_starts)
{
    check_work("[{:remind, \"r\", 100, {:add, 1}}, {:after, 10, :crash}]", 10);
}

TEST(an_unsent_fetch_waits_and_uses_no_attempt)
{
    check_work("[{:fetch, \"f\", {:add, 1}}, :stop]", 1);
}

TEST(an_awake_process_restarts_although_the_scheduler_was_full)
{
    const uint32_t usual_max = due_items_max;
    mesh_module module = scripted_module("M");
    module.durable = module.awake = true;
    scripted_begin(1, false);
    mesh_node *node = scripted_node((mesh_node_options){.log = logged_sink});
    scripted_serve(node, &module);
    assert_string_equal(scripted_call(node, "M", "a", "{:add, 1}"), "1");
    mesh_test_advance(TROUBLE_MS);
    due_items_max = 0;
    assert_string_equal(scripted_call(node, "M", "a", ":crash"), "MESH_ECRASHED");
    mesh_test_advance(TROUBLE_MS);
    due_items_max = usual_max;
    assert_int_equal(scripted.states, 0);
    mesh_test_advance(TROUBLE_MS);
    assert_int_equal(scripted.states, 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    scripted_end();
}

static uint32_t handler_runs;

static int count_attempts(const struct scripted_frame *frame)
{
    handler_runs += frame->callback == SCRIPTED_HANDLER && mesh_match(frame->argument, "[:attempt, _]") == MESH_OK;
    return MESH_OK;
}

TEST(a_post_gets_all_its_attempts_if_its_snapshot_fails)
{
    static const char *const posts[] = {"{:post, {\"M\", \"b\"}, [:attempt, :crash]}",
                                        "{:post, {\"M\", \"b\"}, [:attempt, :grow]}"};
    mesh_module module = scripted_module("M");
    module.durable = true;
    module.post_attempts = 12;
    module.post_retry_ms = 1;
    scripted_begin(1, false);
    scripted.hook = count_attempts;
    mesh_node *node = scripted_node((mesh_node_options){.log = logged_sink});
    scripted_serve(node, &module);
    for (size_t i = 0; i < sizeof posts / sizeof *posts; i++) {
        handler_runs = 0;
        assert_string_equal(scripted_call(node, "M", "a", posts[i]), "0");
        mesh_test_advance(UINT64_C(3) * TROUBLE_MS);
        assert_int_equal(handler_runs, module.post_attempts);
        assert_int_equal(fake_count_due(&scripted.fake, STORE_POST, UINT64_MAX), 0);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    scripted_end();
}
