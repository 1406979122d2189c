/* Tests of the guard bytes behind a state: the test kit, and a node with guard_states, name the process that overruns
 * its state. Each case runs in a child process, which aborts. */
#include <stdio.h>

#include <mesh.h>
#include <mesh_test.h>

#include "base/containers/context.h"
#include "unit/actor/runtime/child.h"

enum { STATE_BYTES = 21, OVERRUN_AT = 24 };

static const char *culprit; /* the name of the callback that overruns its state */
static size_t overrun_bytes = 1;
static volatile char *kept_state;

/* Overruns the state if `callback` is the culprit. Like a module that was compiled without a sanitizer, this function
 * is not instrumented. */
__attribute__((no_sanitize_address)) static int scribble(const char *callback, const void *state)
{
    kept_state = (volatile char *)state;
    for (size_t i = 0; strcmp(callback, culprit) == 0 && i < overrun_bytes; i++)
        kept_state[OVERRUN_AT + i] = 0;
    return MESH_OK;
}

static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)self, (void)init_arg;
    memset(state, 0xff, STATE_BYTES);
    return scribble("init", state);
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (strcmp(culprit, "checked") == 0)
        ((volatile char *)state)[STATE_BYTES] = 0;
    if (strcmp(culprit, "slack") == 0)
        ((volatile char *)mesh_id(self).data)[mesh_id(self).len + 1] = 0; /* This writes just behind the id's NUL. */
    scribble("handle_call", state);
    return mesh_reply(from, message);
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    mesh_pid pid;
    mesh_self(self, &pid);
    mesh_send(mesh_process_node(self), &pid, message);
    return scribble("handle_cast", state);
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    return scribble("handle_info", state);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    scribble("snapshot", state);
    return mesh_build(out, "1");
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)saved;
    return scribble("restore", state);
}

static void terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)reason;
    scribble("terminate", state);
}

static const mesh_module sloppy = {.size = sizeof sloppy,
                                   .name = "Sloppy",
                                   .state_size = STATE_BYTES,
                                   .init = init,
                                   .handle_call = handle_call,
                                   .handle_cast = handle_cast,
                                   .handle_info = handle_info,
                                   .snapshot = snapshot,
                                   .restore = restore,
                                   .terminate = terminate};

static void call(mesh_node *node, const mesh_request *request)
{
    mesh_result result;
    assert_int_equal(mesh_call(node, request, &result), MESH_OK);
    mesh_result_release(&result);
}

/* Runs every callback, and exits with 0 unless the node aborts first. */
static void run_all_callbacks(const mesh_node_options *options)
{
    const mesh_request request = {.module = "Sloppy", .capability = "work", .id = mesh_str("bob\n")};
    mesh_node *node;
    assert_int_equal(mesh_node_start(options, &node), MESH_OK);
    assert_int_equal(mesh_register_module(node, &sloppy), MESH_OK);
    /* The node still recognises it as the same module. */
    assert_int_equal(mesh_register_module(node, &sloppy), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "work", NULL), MESH_OK);
    call(node, &request);
    scribble("the test", (const void *)kept_state);
    assert_int_equal(mesh_cast(node, &request), MESH_OK);
    call(node, &request);
    call(node, &request);                 /* This call is queued behind the info that the cast has sent. */
    for (uint64_t count = 0; count == 0;) /* Repeat until the process is idle. */
        assert_int_equal(mesh_passivate(node, "work", 0, &count), MESH_OK);
    call(node, &request);
    _exit(0);
}

static void in_the_kit(const char *callback)
{
    culprit = callback;
    mesh_test_begin(1);
    run_all_callbacks(NULL);
}

static void far_in_the_kit(const char *callback)
{
    overrun_bytes = 68; /* The overrun goes through the guard, and overwrites the id. */
    in_the_kit(callback);
}

static void with_the_option(const char *callback)
{
    culprit = callback;
    run_all_callbacks(&(mesh_node_options){.size = sizeof(mesh_node_options), .workers = 1, .guard_states = true});
}

static void on_a_reloadable_node(const char *callback)
{
    culprit = callback;
    mesh_test_begin(1);
    run_all_callbacks(&(mesh_node_options){.size = sizeof(mesh_node_options), .reloadable = true});
}

static struct end end;

static void assert_named(const char *when)
{
    char line[256];
    snprintf(line, sizeof line, "process module=\"Sloppy\" id=\"bob?\" at offset 24 (state_size is 21), %s\n", when);
    assert_says(&end, line);
    assert_killed(&end, SIGABRT);
}

TEST(each_callback_is_checked)
{
    static const char *const callbacks[] = {"init",     "handle_call", "handle_cast", "handle_info",
                                            "snapshot", "terminate",   "restore"};
    for (size_t i = 0; i < sizeof callbacks / sizeof callbacks[0]; i++) {
        char when[64];
        snprintf(when, sizeof when, "during its %s", callbacks[i]);
        in_child(in_the_kit, callbacks[i], &end);
        assert_named(when);
    }
    in_child(in_the_kit, "none", &end);
    assert_int_equal(end.status, 0);
}

TEST(an_overwritten_id_is_still_named)
{
    in_child(far_in_the_kit, "handle_call", &end);
    assert_named("during its handle_call");
}

TEST(a_write_between_callbacks_is_not_blamed_on_one)
{
    in_child(in_the_kit, "the test", &end);
    assert_says(&end, "at offset 24 (state_size is 21), by other code before its handle_");
}

TEST(a_real_node_checks_on_request)
{
    in_child(with_the_option, "handle_call", &end);
    assert_named("during its handle_call");
}

TEST(a_separate_state_is_guarded_too)
{
    in_child(on_a_reloadable_node, "restore", &end);
    assert_named("during its restore");
    in_child(on_a_reloadable_node, "none", &end);
    assert_int_equal(end.status, 0);
}

#if defined(CONTEXT_ASAN)
static void without_the_option(const char *callback)
{
    culprit = callback;
    run_all_callbacks(&(mesh_node_options){.size = sizeof(mesh_node_options), .workers = 1});
}

TEST(the_address_sanitizer_sees_the_first_byte)
{
    in_child(without_the_option, "checked", &end);
    assert_says(&end, "WRITE of size 1");
    assert_says(&end, " in handle_call ");
    in_child(without_the_option, "slack", &end);
    assert_says(&end, "WRITE of size 1");
    assert_says(&end, " in handle_call ");
}
#endif
