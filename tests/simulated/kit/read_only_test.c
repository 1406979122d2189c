/* Tests of mesh_read_only: which steps take a snapshot, what they still save, and the check of a false claim. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/folder.h"

static mesh_store *store;
static mesh_node *node;
static uint32_t snapshots;
static int added_by_restore; /* a number that restore adds, to imitate the conversion of a state */
static int reminded;

static int cell_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)arg;
    *(int *)state = 10;
    return mesh_read_only(self); /* The call has no effect in init. */
}

static int cell_restore(mesh_process *self, void *state, mesh_term saved)
{
    const int rc = mesh_match(saved, "~i", (int *)state);
    (void)self;
    *(int *)state += added_by_restore;
    return rc;
}

static int cell_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    snapshots++;
    assert_int_equal(mesh_read_only(self), MESH_OK); /* The call has no effect in snapshot. */
    return mesh_build(out, "~i", *(const int *)state);
}

static int cell_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    reminded++;
    return mesh_read_only(self);
}

/* Replies and then suspends, which saves the step so far. */
static void cell_reply_and_suspend(mesh_from from, int value)
{
    assert_int_equal(mesh_replyf(from, "~i", value), MESH_OK);
    assert_int_equal(mesh_blocking(node, do_nothing, NULL), MESH_OK);
}

/* The message is a string of operations, which run in order. */
static int cell_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int *value = state, rc;
    mesh_bytes operations;
    bool replied = false;
    rc = mesh_match(message, "~b", &operations);
    for (size_t i = 0; rc == MESH_OK && i < operations.len; i++) {
        const char operation = ((const char *)operations.data)[i];
        *value += (operation == '+') - (operation == '-');
        if (operation == 'r')
            rc = mesh_read_only(self);
        if (operation == 'm')
            rc = mesh_remind(self, "later", mesh_now_ms() + 60000, 0, (mesh_term){0});
        if (operation == 's')
            cell_reply_and_suspend(from, *value);
        replied = replied || operation == 's';
    }
    return rc != MESH_OK || replied ? rc : mesh_replyf(from, "~i", *value);
}

static void start(bool durable, bool checks)
{
    const mesh_module cell = {.size = sizeof cell,
                              .name = "Cell",
                              .state_size = sizeof(int),
                              .init = cell_init,
                              .restore = cell_restore,
                              .snapshot = cell_snapshot,
                              .handle_call = cell_call,
                              .handle_info = cell_info,
                              .durable = durable};
    assert_int_equal(mesh_store_open(folder_path("cells.db"), &store, NULL), MESH_OK);
    node = new_node((mesh_node_options){.store = store, .log = logged_sink});
    if (!checks) /* The test kit has no option that turns the check off. */
        node->runtime.options.check_read_only = false;
    assert_int_equal(mesh_register_module(node, &cell), MESH_OK);
    serve_shards(node, "c", 1);
}

/* Ends the process without a snapshot, so that the next one has only what is stored. */
static void crash(void)
{
    assert_string_equal(mesh_test_call(node, "c", "Cell", "x", ":no_operations"), "MESH_ECRASHED");
    mesh_test_advance(1000);
}

/* Makes a call, checks its answer, and returns the number of snapshots that it has taken. */
static uint32_t step(const char *operations, const char *answer)
{
    const uint32_t before = snapshots;
    assert_string_equal(mesh_test_call(node, "c", "Cell", "x", operations), answer);
    mesh_test_advance(10);
    return snapshots - before;
}

static int begin(void **state)
{
    added_by_restore = reminded = 0;
    mesh_test_begin(1);
    return folder_make(state);
}

static int end(void **state)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
    mesh_test_end();
    return folder_remove(state);
}

FIXTURE(begin, end)

TEST(the_claim_covers_one_handler)
{
    start(true, false);
    assert_int_equal(mesh_read_only(NULL), MESH_EINVAL);
    assert_int_equal(step("\"+\"", "11"), 1);
    assert_int_equal(step("\"r\"", "11"), 0);
    assert_int_equal(step("\"+\"", "12"), 1);
    assert_int_equal(step("\"\"", "12"), 1);
    assert_int_equal(step("\"rr\"", "12"), 0);
}

TEST(what_init_and_restore_have_made_is_saved)
{
    start(true, false);
    assert_int_equal(step("\"r\"", "10"), 1);
    added_by_restore = 5;
    crash();
    assert_int_equal(step("\"r\"", "15"), 1);
    assert_int_equal(step("\"r\"", "15"), 0);
    added_by_restore = 0;
    crash();
    assert_int_equal(step("\"r\"", "15"), 1);
}

TEST(a_handler_may_suspend)
{
    start(true, false);
    assert_int_equal(step("\"+\"", "11"), 1);
    assert_int_equal(step("\"rs\"", "11"), 0);
    assert_int_equal(step("\"s+\"", "11"), 2);
    /* The handler's changes cancel out, but the value 13 was saved while it was suspended. */
    assert_int_equal(step("\"+s-r\"", "13"), 2);
    crash();
    assert_int_equal(step("\"r\"", "12"), 1);
}

TEST(keys_and_reminders_are_still_saved)
{
    static const uint8_t read[] = {109, 0, 0, 0, 1, 'r'};
    const mesh_request r = {
        .module = "Cell", .capability = "c", .id = mesh_str("x"), .payload = {read, sizeof read, NULL}};
    mesh_result result;
    start(true, false);
    assert_int_equal(step("\"+\"", "11"), 1);
    const uint32_t before = snapshots;
    assert_int_equal(step("\"rm\"", "11"), 0);
    assert_int_equal(mesh_call_once(node, &r, mesh_str("key"), &result), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(snapshots, before);
    crash();
    assert_int_equal(step("\"+\"", "12"), 1);
    assert_int_equal(mesh_call_once(node, &r, mesh_str("key"), &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "11"), MESH_OK);
    mesh_result_release(&result);
    mesh_test_advance(70000);
    crash();
    mesh_test_advance(70000);
    assert_int_equal(reminded, 1);
}

TEST(the_kit_reports_a_false_claim)
{
    start(true, true);
    assert_int_equal(step("\"+\"", "11"), 1);
    assert_int_equal(step("\"r\"", "11"), 1);
    assert_string_equal(mesh_test_call(node, "c", "Cell", "x", "\"r+\""), "MESH_ECRASHED");
    assert_logged("ERROR cannot save snapshot module=Cell capability=c id=\"x\" reason=\":not_read_only\"");
    assert_int_equal(step("\"r\"", "11"), 1);
}

TEST(it_has_no_effect_on_a_module_that_is_not_durable)
{
    uint64_t passivated = 0;
    start(false, true);
    assert_int_equal(step("\"r+\"", "11"), 0);
    assert_int_equal(mesh_passivate(node, "c", 0, &passivated), MESH_OK);
    assert_int_equal(passivated, 1);
    assert_int_equal(step("\"r\"", "11"), 0);
}
