/* Tests that the requests which a callback makes, such as a stop, affect only its own process and message. */
#include "support/check.h"

#include <mesh.h>
#include <mesh/describe.h>
#include <mesh_test.h>

#include "support/fixtures/setup.h"
#include "support/logged.h"

static mesh_node *node;

/* A message or an init_arg is a string of operations. */
static int purse_run(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes script = {0};
    int rc = MESH_OK;
    (void)mesh_match(message, "~b", &script);
    for (size_t i = 0; i < script.len && rc == MESH_OK; i++) {
        switch (((const char *)script.data)[i]) {
        case '+':
            ++*(int *)state;
            break;
        case 'x':
            rc = mesh_stop(self, (mesh_term){0});
            break;
        case 'c':
            (void)mesh_crashf(self, ":reconsidered");
            break;
        default:
            rc = MESH_EBADID;
            break;
        }
    }
    return rc;
}

static int purse_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = purse_run(self, state, message);
    return rc != MESH_OK ? rc : mesh_replyf(from, "~i", *(int *)state);
}

static int begin(void **state)
{
    static const mesh_shape typed = {0};
    const mesh_module purse = {.size = sizeof purse,
                               .name = "Purse",
                               .state_size = sizeof(int),
                               .init = purse_run,
                               .handle_call = purse_call,
                               .shape = &typed,
                               .traits = MESH_MODULE_CLASS_};
    (void)state;
    logged_clear();
    mesh_test_begin(0);
    node = new_node((mesh_node_options){.log = logged_sink});
    assert_int_equal(mesh_register_module(node, &purse), MESH_OK);
    return mesh_register_capability(node, "c", NULL);
}

FIXTURE(begin, end_test_kit)

#define assert_call(id, script, reply)                                                                                 \
    assert_string_equal(mesh_test_call(node, "c", "Purse", id, "\"" script "\""), reply)

TEST(a_crash_of_one_process_is_not_that_of_the_next)
{
    assert_call("other", "c", "0");
    assert_logged("WARN process crashed *:reconsidered*");
    assert_call("a", "+!", "MESH_ECRASHED");
    assert_logged("WARN message failed *MESH_EBADID*");
    assert_call("a", "", "1");
}

TEST(a_crash_in_an_init_that_succeeds_is_not_that_of_its_handler)
{
    const mesh_request to = {
        .capability = "c", .module = "Purse", .id = mesh_str("a"), .init_arg = mesh_constant("\"+c\"")};
    mesh_result result;
    assert_int_equal(mesh_callf(node, &to, &result, "~s", "!"), MESH_ECRASHED);
    mesh_result_release(&result);
    assert_call("a", "", "1");
}

TEST(a_supervised_process_can_stop_in_init)
{
    const mesh_child child = {
        .id = "a", .module = "Purse", .name = "a", .init_arg = mesh_constant("\"x\""), .restart = MESH_TEMPORARY};
    const mesh_supervisor spec = {.size = sizeof spec, .children = &child, .count = 1};
    mesh_pid pid;
    assert_int_equal(mesh_supervisor_start(node, &spec, &pid), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_whereis(node, "a", &pid), MESH_ENOPROCESS);
}
