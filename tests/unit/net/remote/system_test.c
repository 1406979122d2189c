/* Tests of requests from Erlang's sys module, to processes and to the registered name `mesh`. */
#include "net/remote/remote.h"
#include "unit/net/remote/fake_peers.h"

#include <stdio.h>

#define WHO(text) "beam@host send " text " b "

static mesh_pid caller(void)
{
    mesh_pid b = beam(1);
    label(&b, "b");
    return b;
}

/* Sends a system message with the tag :tag. `request` is the text of a term. If `to` is NULL, it goes to the name
 * `mesh`. */
static void ask(const mesh_pid *to, const char *request)
{
    const mesh_pid b = caller();
    mesh_buf term, message;
    mesh_buf_init(&term);
    mesh_buf_init(&message);
    assert_int_equal(mesh_parse(request, strlen(request), &term, NULL), MESH_OK);
    assert_int_equal(mesh_build(&message, "{:system, {~p, :tag}, ~t}", &b, mesh_buf_term(&term)), MESH_OK);
    assert_true(to != NULL ? come_term(to, mesh_buf_term(&message)) : come_to_name("mesh", mesh_buf_term(&message)));
    mesh_buf_fini(&term);
    mesh_buf_fini(&message);
}

/* Registers a module with this name, starts one process of it, and labels its pid with the name. */
static mesh_pid start_as(const char *name, int (*snapshot)(mesh_process *, const void *, mesh_buf *))
{
    mesh_module module = agent_module(true);
    module.name = name;
    if (snapshot != NULL)
        module.snapshot = snapshot;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    mesh_pid pid = {0};
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_self, &pid);
    mesh_request r = act_request("one", &message);
    r.module = name;
    assert_int_equal(mesh_call(node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    label(&pid, name);
    return pid;
}

/* Casts a request to add `by`, which must be at most 7. */
static void cast_add(const mesh_pid *to, int by)
{
    static int numbers[] = {0, 1, 2, 3, 4, 5, 6, 7};
    mesh_buf act, message;
    act_message(&act, act_add, &numbers[by]);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:\"$gen_cast\", ~t}", mesh_buf_term(&act)), MESH_OK);
    assert_true(come_term(to, mesh_buf_term(&message)));
    mesh_buf_fini(&act);
    mesh_buf_fini(&message);
}

FIXTURE(remote_set_up, remote_tear_down)

/* Asks for the state as the sys module does, with an alias of `words` words as the tag, and expects `wanted`. */
static void ask_by_alias(const mesh_pid *to, uint32_t words, const char *wanted)
{
    const mesh_pid b = caller();
    mesh_ref alias = beam_ref(7);
    char ref[200], tag[200], line[600];
    mesh_buf term, message;
    alias.count = words;
    for (uint32_t i = 1; i < words; i++)
        alias.words[i] = i;
    mesh_buf_init(&term);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:system, {~p, [:alias | ~r]}, :get_state}", &b, &alias), MESH_OK);
    assert_true(come_term(to, mesh_buf_term(&message)));
    assert_int_equal(mesh_build(&term, "~r", &alias), MESH_OK);
    mesh_inspect_text(mesh_buf_term(&term), ref, sizeof ref);
    assert_int_equal(mesh_build(&term, "[:alias | ~r]", &alias), MESH_OK);
    mesh_inspect_text(mesh_buf_term(&term), tag, sizeof tag);
    snprintf(line, sizeof line, "beam@host send_alias Keeper %s {%s, %s}", ref, tag, wanted);
    expect(line);
    mesh_buf_fini(&term);
    mesh_buf_fini(&message);
}

/* OTP 26.1 changed the form of the reply that sys expects. */
TEST(test_older_and_newer_otp)
{
    mesh_pid keeper = start_as("Keeper", NULL);
    ask_by_alias(&keeper, 3, "%{n: 0}");
    ask_by_alias(&keeper, 5, "{:ok, %{n: 0}}");
    expect_nothing();
}

TEST(test_state)
{
    mesh_pid keeper = start_as("Keeper", NULL), plain = pid_of("x");
    cast_add(&keeper, 5);
    ask(&keeper, ":get_state");
    expect(WHO("Keeper") "{:tag, %{n: 5}}");
    ask(&plain, ":get_state");
    expect(WHO("x") "{:tag, :no_snapshot}");
    expect_nothing();
}

/* A system message waits for its turn, behind the running handler and the message that is already queued. */
TEST(test_busy)
{
    static struct gate inside = GATE_INIT, go = GATE_INIT;
    static struct gate *gates[] = {&inside, &go};
    mesh_pid keeper = start_as("Keeper", NULL);
    assert_int_equal(act_send(node, &keeper, act_hold, gates), MESH_OK);
    gate_await(&inside, 1);
    cast_add(&keeper, 7);
    ask(&keeper, ":get_state");
    cast_add(&keeper, 1);
    expect_nothing();
    gate_add(&go);
    expect(WHO("Keeper") "{:tag, %{n: 7}}");
    expect_nothing();
}

static int refuse_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    (void)state;
    (void)out;
    return MESH_ETOOBIG;
}

static int half_a_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    (void)state;
    return mesh_put_tuple(out, 2);
}

TEST(test_failing_snapshot)
{
    mesh_pid refuses = start_as("Refuses", refuse_snapshot), half = start_as("Half", half_a_snapshot);
    ask(&refuses, ":get_state");
    expect(WHO("Refuses") "{:tag, {:error, {:callback_failed, {:Refuses, :snapshot}, {:error, :MESH_ETOOBIG}}}}");
    ask(&half, ":get_status");
    expect(WHO("Half") "{:tag, {:error, {:callback_failed, {:Half, :snapshot}, {:error, :MESH_EBADTERM}}}}");
    ask(&half, ":what");
    expect(WHO("Half") "{:tag, {:error, {:unknown_system_msg, :what}}}");
    expect_nothing();
}

TEST(test_status)
{
    mesh_pid keeper = start_as("Keeper", NULL);
    char line[1000], pid[100];
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_put_pid(&term, &keeper), MESH_OK);
    mesh_inspect_text(mesh_buf_term(&term), pid, sizeof pid);
    mesh_buf_fini(&term);
    snprintf(line, sizeof line,
             WHO("Keeper") "{:tag, {:status, %s, {:module, :Keeper}, [[], :running, %s, [], "
                           "[header: 'Status for a process of mesh', data: [{'Status', :running}, {'Parent', %s}, "
                           "{'Logged events', []}], data: [{'State', %%{n: 0}}]]]}}",
             pid, pid, pid);
    ask(&keeper, ":get_status");
    expect(line);
}

TEST(test_unknown)
{
    mesh_pid x = pid_of("x");
    ask(&x, ":suspend");
    expect(WHO("x") "{:tag, {:error, {:unknown_system_msg, :suspend}}}");
    ask(&x, "{:debug, [1]}");
    expect(WHO("x") "{:tag, {:error, {:unknown_system_msg, {:debug, [1]}}}}");
    ask(NULL, ":get_state");
    expect(WHO("c@host/11") "{:tag, {:error, {:unknown_system_msg, :get_state}}}");
    assert_int_equal(script_count(&script.infos), 0);
    /* Messages that only resemble a system message are delivered as ordinary infos. */
    assert_true(come_send(&x, "{:system, {:no_pid, 1}, :get_state}"));
    assert_true(come_send(&x, "{:system, :from, :get_state}"));
    assert_true(come_send(&x, "{:system, :get_state}"));
    act_call(node, "x", act_ok, NULL, NULL);
    assert_int_equal(script_count(&script.infos), 3);
    expect_nothing();
}

/* GenServer.stop gets its reply before the process ends. Later messages go to the next activation of the id. */
TEST(test_terminate)
{
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_monitor(&b, &x, 1));
    ask(&x, "{:terminate, {:shutdown, :asked}}");
    expect(WHO("x") "{:tag, :ok}");
    expect("beam@host down x b ref1 {:shutdown, :asked}");
    script_await(&script.terminates, 1);
    assert_string_equal(script.reason, "{:shutdown, :asked}");
    mesh_pid next = pid_of("x");
    assert_true(next.number != x.number);
    expect_nothing();
}

/* If the process ends before it handles the request, the caller learns that from its monitor. */
TEST(test_exit_with_request_queued)
{
    static struct gate inside = GATE_INIT, go = GATE_INIT;
    static struct gate *gates[] = {&inside, &go};
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_monitor(&b, &x, 1));
    assert_int_equal(act_send(node, &x, act_hold, gates), MESH_OK);
    gate_await(&inside, 1);
    assert_true(come_exit2(&b, &x, ":boom"));
    ask(&x, ":get_state");
    gate_add(&go);
    expect("beam@host down x b ref1 :boom");
    script_await(&script.terminates, 1);
    pid_of("x"); /* The id can be activated again. */
    expect_no_open_calls();
    expect_nothing();
}
