/* Tests of incoming gen_server calls and casts from other nodes, to processes and to the registered name `mesh`. */
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/threads/wait.h"
#include "net/remote/remote.h"
#include "support/store/fake.h"
#include "unit/net/remote/fake_peers.h"

#include <stdio.h>
#include <time.h>

#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/logged.h"
#include "support/net/remote_count.h"

/* The forms of the reply tag in a request of GenServer.call. */
enum tag { TAG_PLAIN, TAG_ALIAS, TAG_ALIAS_AND_MORE };

static void put_call(mesh_buf *out, const mesh_pid *from, enum tag tag, uint32_t ref, mesh_term request)
{
    const mesh_ref r = beam_ref(ref), monitor = beam_ref(99);
    mesh_buf_init(out);
    if (tag == TAG_PLAIN)
        assert_int_equal(mesh_build(out, "{:\"$gen_call\", {~p, ~r}, ~t}", from, &r, request), MESH_OK);
    else if (tag == TAG_ALIAS)
        assert_int_equal(mesh_build(out, "{:\"$gen_call\", {~p, [:alias | ~r]}, ~t}", from, &r, request), MESH_OK);
    else
        assert_int_equal(
            mesh_build(out, "{:\"$gen_call\", {~p, [[:alias | ~r] | ~r]}, ~t}", from, &r, &monitor, request), MESH_OK);
}

static bool come_call(const mesh_pid *from, const mesh_pid *to, enum tag tag, uint32_t ref, mesh_term request)
{
    mesh_buf message;
    put_call(&message, from, tag, ref, request);
    bool there = to != NULL ? come_term(to, mesh_buf_term(&message)) : come_to_name("mesh", mesh_buf_term(&message));
    mesh_buf_fini(&message);
    return there;
}

static bool come_act_call(const mesh_pid *from, const mesh_pid *to, act_fn fn, const void *arg)
{
    mesh_buf act;
    act_message(&act, fn, arg);
    bool there = come_call(from, to, TAG_PLAIN, 1, mesh_buf_term(&act));
    mesh_buf_fini(&act);
    return there;
}

/* Returns the expected line for a reply whose tag is a reference. */
static const char *answer(const char *from, uint32_t ref, const char *value)
{
    static char line[300];
    const mesh_ref r = beam_ref(ref);
    char printed[100];
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_build(&term, "~r", &r), MESH_OK);
    snprintf(line, sizeof line, "beam@host send %s b {%s, %s}", from,
             mesh_inspect_text(mesh_buf_term(&term), printed, sizeof printed), value);
    mesh_buf_fini(&term);
    return line;
}

static mesh_pid caller(void)
{
    mesh_pid b = beam(1);
    label(&b, "b");
    return b;
}

static uint32_t calls_open(void)
{
    struct remote_counts counts;
    remote_count(remote, &counts);
    return counts.calls;
}

FIXTURE(remote_set_up, remote_tear_down)

/* ---- To a process ---- */

TEST(test_call)
{
    mesh_pid x = pid_of("x"), b = caller();
    static const uint8_t hi[] = {119, 2, 'h', 'i'};
    /* The test's agents echo any request that they do not know. */
    const mesh_term request = {.data = hi, .len = sizeof hi};
    assert_true(come_call(&b, &x, TAG_PLAIN, 7, request));
    expect(answer("x", 7, ":hi"));
    int more = 41;
    assert_true(come_act_call(&b, &x, act_add, &more));
    expect(answer("x", 1, "41"));
    expect_nothing();
}

/* GenServer.call removes its monitor when it times out. The node then drops the call, which no longer needs a reply. */
TEST(test_callers_time_out)
{
    static struct parked parked = PARKED_INIT;
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_monitor(&b, &x, 1));
    assert_true(come_act_call(&b, &x, act_park, &parked)); /* The call has the reference 1, like the monitor. */
    gate_await(&parked.gate, 1);
    assert_int_equal(calls_open(), 1);
    assert_true(come_demonitor(&b, &x, 2));
    act_on("x", act_trap, NULL);
    assert_int_equal(calls_open(), 1);
    assert_true(come_demonitor(&b, &x, 1));
    act_on("x", act_trap, NULL); /* When this call returns, the demonitor has been handled. */
    assert_int_equal(calls_open(), 0);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_EREPLIED);
    expect_nothing();
}

/* A large reply is passed on in a reference-counted block, so that the link need not copy it. */
TEST(test_large_reply)
{
    mesh_pid x = pid_of("x"), b = caller();
    static uint8_t bytes[100000];
    const mesh_bytes long_bytes = {bytes, sizeof bytes};
    mesh_bytes got;
    mesh_ref ref;
    const mesh_ref wanted = beam_ref(7);
    mesh_buf request;
    memset(bytes, 0xA5, sizeof bytes);
    mesh_buf_init(&request);
    assert_int_equal(mesh_build(&request, "~b", long_bytes), MESH_OK);
    assert_true(come_call(&b, &x, TAG_PLAIN, 7, mesh_buf_term(&request)));
    expect("beam@host send x b block");
    mesh_term answered = take_block();
    assert_int_equal(mesh_match(answered, "{~r, ~b}", &ref, &got), MESH_OK);
    assert_int_equal(ref.words[0], wanted.words[0]);
    assert_int_equal(got.len, sizeof bytes);
    assert_memory_equal(got.data, bytes, sizeof bytes);
    mesh_term_release(&answered);
    mesh_buf_fini(&request);
    expect_nothing();
}

static void expect_alias_reply(enum tag tag, const char *value)
{
    char line[400], tag_text[200], alias[100];
    const mesh_ref r = beam_ref(7), monitor = beam_ref(99);
    mesh_buf term;
    mesh_buf_init(&term);
    mesh_build(&term, "~r", &r);
    mesh_inspect_text(mesh_buf_term(&term), alias, sizeof alias);
    if (tag == TAG_ALIAS)
        mesh_build(&term, "[:alias | ~r]", &r);
    else
        mesh_build(&term, "[[:alias | ~r] | ~r]", &r, &monitor);
    mesh_inspect_text(mesh_buf_term(&term), tag_text, sizeof tag_text);
    mesh_buf_fini(&term);
    snprintf(line, sizeof line, "beam@host send_alias x %s {%s, %s}", alias, tag_text, value);
    expect(line);
}

TEST(test_aliases)
{
    mesh_pid x = pid_of("x"), b = caller();
    static const uint8_t hi[] = {119, 2, 'h', 'i'};
    const mesh_term request = {.data = hi, .len = sizeof hi};
    assert_true(come_call(&b, &x, TAG_ALIAS, 7, request));
    expect_alias_reply(TAG_ALIAS, ":hi");
    assert_true(come_call(&b, &x, TAG_ALIAS_AND_MORE, 7, request));
    expect_alias_reply(TAG_ALIAS_AND_MORE, ":hi");
}

TEST(test_cast_and_info)
{
    mesh_pid x = pid_of("x");
    mesh_buf act, message;
    int more = 5;
    act_message(&act, act_add, &more);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:\"$gen_cast\", ~t}", mesh_buf_term(&act)), MESH_OK);
    assert_true(come_term(&x, mesh_buf_term(&message)));
    assert_true(come_send(&x, "{:\"$gen_cast\", :stray}"));
    assert_true(come_term(&x, mesh_buf_term(&act)));
    assert_true(come_send(&x, "{:\"$gen_call\", {:no_pid, 1}, 2}"));
    assert_true(come_send(&x, "{:\"$gen_call\", 2}"));
    int none = 0;
    assert_int_equal(act_number(node, "x", act_add, &none), 10);
    assert_int_equal(script_count(&script.strays), 1); /* One cast was unknown to the agent. */
    assert_int_equal(script_count(&script.infos), 2);
    mesh_buf_fini(&act);
    mesh_buf_fini(&message);
    expect_nothing();
}

TEST(test_monitor_reports_crash)
{
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_monitor(&b, &x, 3));
    assert_true(come_act_call(&b, &x, act_crash_boom, NULL));
    expect("beam@host down x b ref3 :boom");
    pid_of("x"); /* Once this call returns, the previous activation is gone. */
    assert_false(come_act_call(&b, &x, act_ok, NULL));
    expect_counts(0, 0);
    expect_no_open_calls();
    expect_nothing();
}

TEST(test_deferred_reply)
{
    struct parked parked = PARKED_INIT;
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_act_call(&b, &x, act_park, &parked));
    assert_true(come_act_call(&b, &x, act_park, &parked));
    assert_true(come_act_call(&b, &x, act_park, &parked));
    gate_await(&parked.gate, 3);
    assert_int_equal(calls_open(), 3);
    assert_int_equal(reply_number(parked.from[1], 2), MESH_OK);
    expect(answer("x", 1, "2"));
    assert_int_equal(mesh_from_drop(parked.from[2]), MESH_OK); /* A dropped call sends no reply. */
    beam_down();
    assert_int_equal(reply_number(parked.from[0], 3), MESH_OK); /* The caller's node is down, so nothing is sent. */
    assert_int_equal(reply_number(parked.from[0], 3), MESH_EREPLIED);
    uint64_t until = now_ms() + PATIENCE_MS;
    while (calls_open() > 0 && now_ms() < until)
        act_call(node, "x", act_ok, NULL, NULL);
    assert_int_equal(calls_open(), 0);
    assert_int_equal(connects(), 0);
    expect_nothing();
}

/* A handler replies and stops, like {:stop, :normal, reply, state}. The caller must get the reply before the DOWN. */
TEST(test_reply_precedes_down)
{
    mesh_pid b = caller();
    for (uint32_t i = 0; i < 8; i++) {
        char id[8], down[64];
        snprintf(id, sizeof id, "x%u", i);
        snprintf(down, sizeof down, "beam@host down %s b ref%u :normal", id, i);
        mesh_pid x = pid_of(id);
        assert_true(come_monitor(&b, &x, i));
        assert_true(come_act_call(&b, &x, act_stop, NULL));
        expect(answer(id, 1, ":ok"));
        expect(down);
    }
    expect_nothing();
}

TEST(test_dropped_call)
{
    static struct parked parked = PARKED_INIT;
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_monitor(&b, &x, 1));
    assert_true(come_act_call(&b, &x, act_park, &parked));
    gate_await(&parked.gate, 1);
    assert_int_equal(mesh_from_drop(parked.from[0]), MESH_OK);
    expect("beam@host down x b ref1 :noreply");
    act_on("x", act_trap, NULL);
    expect_counts(0, 0);
    expect_nothing();
}

static int read_a_bad_id(struct scene *s)
{
    const int rc = mesh_read_only(s->self);
    return rc == MESH_OK ? MESH_EBADID : rc;
}

/* A typed actor survives a value of the wrong type, so there is no real exit that would tell the caller of the
 * failure. */
TEST(test_failed_call_of_a_surviving_process)
{
    static const mesh_shape shape = {.kind = MESH_SHAPE_MODULE_};
    mesh_module typed = agent_module(false);
    typed.name = "Typed";
    typed.shape = &shape;
    typed.traits = MESH_MODULE_CLASS_;
    assert_int_equal(mesh_register_module(node, &typed), MESH_OK);
    mesh_pid b = caller(), x = {0};
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_self, &x);
    mesh_request r = act_request("x", &message);
    r.module = "Typed";
    assert_int_equal(mesh_call(node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    label(&x, "x");
    assert_true(come_monitor(&b, &x, 1));
    assert_true(come_act_call(&b, &x, read_a_bad_id, NULL));
    expect("beam@host down x b ref1 :MESH_EBADID");
    assert_true(come_act_call(&b, &x, act_ok, NULL));
    expect(answer("x", 1, ":ok"));
    assert_true(route_is_alive(&node->runtime, x.number));
    expect_nothing();
}

static int never_reply(struct scene *s)
{
    (void)s;
    return MESH_OK;
}

/* Compares CPU times, since handling a caller's timeout should normally cost less than handling its call. */
TEST(test_many_callers_give_up)
{
    enum { CALLERS = 10000, BATCH = 500, SLOWDOWN_MAX = 4 };
    mesh_pid x = pid_of("x"), b = caller();
    mesh_buf act;
    act_message(&act, never_reply, NULL);
    const clock_t began = clock();
    for (uint32_t ref = 1; ref <= CALLERS; ref++) {
        assert_true(come_monitor(&b, &x, ref));
        assert_true(come_call(&b, &x, TAG_PLAIN, ref, mesh_buf_term(&act)));
        if (ref % BATCH == 0)
            act_on("x", act_trap, NULL); /* This call empties the mailbox. */
    }
    mesh_buf_fini(&act);
    const clock_t called = clock();
    for (uint32_t ref = 2; ref <= CALLERS; ref++) {
        assert_true(come_demonitor(&b, &x, ref));
        if (ref % BATCH == 0)
            act_on("x", act_trap, NULL);
    }
    assert_in_range(clock() - called, 0, SLOWDOWN_MAX * (called - began));
    for (const uint64_t until_ns = clock_now_ns() + UINT64_C(60000000000); calls_open() > 1; wait_ns(1000000))
        assert_true(clock_now_ns() < until_ns);
    act_on("x", act_trap, NULL);
    assert_int_equal(calls_open(), 1);
    assert_true(come_demonitor(&b, &x, 1));
    act_on("x", act_trap, NULL);
    assert_int_equal(calls_open(), 0);
}

static int hold_and_stop(struct scene *s)
{
    const int rc = act_hold(s);
    return rc == MESH_OK ? mesh_stopf(s->self, ":normal") : rc;
}

/* A queued monitor gets the real reason, unless it belongs to a call that the process has not handled. */
TEST(test_stop_with_queued_monitors)
{
    static struct gate inside = GATE_INIT, go = GATE_INIT;
    struct gate *gates[] = {&inside, &go};
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_act_call(&b, &x, hold_and_stop, gates));
    gate_await(&inside, 1);
    assert_true(come_monitor(&b, &x, 1));
    assert_true(come_act_call(&b, &x, act_ok, NULL));
    assert_true(come_monitor(&b, &x, 2));
    gate_add(&go);
    expect(answer("x", 1, ":ok"));
    expect("beam@host down x b ref1 :noproc");
    expect("beam@host down x b ref2 :normal");
    expect_no_open_calls();
    expect_nothing();
}

/* A process that exits with deferred replies sends remote callers no reply. */
TEST(test_exit_without_reply)
{
    struct parked parked = PARKED_INIT;
    mesh_pid x = pid_of("x"), b = caller();
    assert_true(come_monitor(&b, &x, 1)); /* This is the monitor of the following call. */
    assert_true(come_act_call(&b, &x, act_park, &parked));
    gate_await(&parked.gate, 1);
    assert_true(come_exit2(&b, &x, ":boom"));
    expect("beam@host down x b ref1 :boom");
    script_await(&script.terminates, 1);
    assert_int_equal(reply_number(parked.from[0], 1), MESH_EREPLIED);
    expect_nothing();
}

TEST(test_bounds)
{
    remote_restart(&(struct remote_limits){.calls = 2});
    struct parked parked = PARKED_INIT;
    mesh_pid x = pid_of("x"), b = caller();
    for (int i = 0; i < 3; i++)
        assert_true(come_act_call(&b, &x, act_park, &parked));
    act_call(node, "x", act_ok, NULL, NULL);
    assert_int_equal(gate_count(&parked.gate), 2);
    assert_int_equal(times_reached(node, "incoming_calls"), 1);
    static const uint8_t request[] = {119, 1, 'x'};
    assert_true(come_call(&b, NULL, TAG_PLAIN, 4, (mesh_term){.data = request, .len = sizeof request}));
    expect(answer("c@host/11", 4, "{:error, :nomatch}"));
    reply_number(parked.from[0], 0);
    reply_number(parked.from[1], 0);
    expect(answer("x", 1, "0"));
    expect(answer("x", 1, "0"));
}

/* At most half of the open calls may wait for a stalled disk. A further durable call fails at once, through the monitor
 * that gen_server sets for it. Calls that need no disk are still answered. */
TEST(test_durable_call_limit)
{
    enum { MOST = 4 };
    struct fake fake;
    mesh_buf message;
    mesh_result result;
    remote_restart(&(struct remote_limits){.calls = MOST});
    mesh_pid b = caller(), x = {0};
    mesh_module keeper = agent_module(true);
    keeper.name = "Keeper";
    keeper.durable = true;
    fake_init(&fake);
    struct store *store = node->durable.store = fake_open(&fake, false);
    assert_int_equal(mesh_register_module(node, &keeper), MESH_OK);
    act_message(&message, act_self, &x);
    mesh_request r = act_request("keeper", &message);
    r.module = "Keeper";
    assert_int_equal(mesh_call(node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    label(&x, "keeper");
    fake_hold(&fake, true);
    for (int i = 0; i < MOST / 2; i++)
        assert_true(come_act_call(&b, &x, act_add, NULL));
    assert_true(come_monitor(&b, &x, 1));
    assert_true(come_act_call(&b, &x, act_add, NULL));
    expect("beam@host down keeper b ref1 :system_limit");
    assert_int_equal(times_reached(node, "incoming_calls"), 1);
    expect_counts(0, 0);
    static const char request[] = "{:call, :test, :Keeper, \"other\", :hi}";
    mesh_buf to_id;
    parse_new(&to_id, request);
    assert_true(come_call(&b, NULL, TAG_PLAIN, 4, mesh_buf_term(&to_id)));
    mesh_buf_fini(&to_id);
    expect(answer("c@host/11", 4, "{:error, :busy}"));
    mesh_pid y = pid_of("y");
    int more = 41;
    for (int i = 0; i < 2 * MOST; i++) {
        assert_true(come_act_call(&b, &y, act_add, &more));
        char sum[16];
        snprintf(sum, sizeof sum, "%d", 41 * (i + 1));
        expect(answer("y", 1, sum));
    }
    fake_hold(&fake, false);
    expect(answer("keeper", 1, "1"));
    expect(answer("keeper", 1, "2"));
    assert_true(come_act_call(&b, &x, act_add, NULL));
    expect(answer("keeper", 1, "3"));
    record_recovery("incoming_calls");
    expect_nothing();
    remote_restart(NULL); /* Stops the node that uses the store. */
    store_close(store, PATIENCE_MS);
    fake_fini(&fake);
}

TEST(test_full_mailbox)
{
    mesh_module small = agent_module(false);
    small.name = "Small";
    small.max_mailbox = 1;
    assert_int_equal(mesh_register_module(node, &small), MESH_OK);
    mesh_pid b = caller(), x = {0};
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_self, &x);
    mesh_request r = act_request("small", &message);
    r.module = "Small";
    assert_int_equal(mesh_call(node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    label(&x, "small");
    /* While the handler is blocked, the mailbox has room for one message. */
    static struct gate inside = GATE_INIT, go = GATE_INIT;
    struct gate *gates[] = {&inside, &go};
    assert_true(come_act_call(&b, &x, act_hold, gates));
    gate_await(&inside, 1);
    assert_true(come_act_call(&b, &x, act_ok, NULL));
    assert_true(come_monitor(&b, &x, 1));
    assert_true(come_act_call(&b, &x, act_ok, NULL));
    expect("beam@host down small b ref1 :system_limit");
    expect_counts(0, 0);
    assert_true(come_send(&x, ":info"));
    assert_int_equal(stats_of(node).busy, 1);
    /* An info may exceed the mailbox's limit, because its sender cannot be told of a refusal. */
    assert_int_equal(stats_of(node).dropped, 0);
    gate_add(&go);
    expect(answer("small", 1, ":ok"));
    expect(answer("small", 1, ":ok"));
    expect_nothing();
}

/* The caller is a process of this node, and another node has forwarded its request. */
TEST(test_local_caller)
{
    mesh_pid x = pid_of("x"), y = pid_of("y");
    static const uint8_t hi[] = {119, 2, 'h', 'i'};
    assert_true(come_call(&y, &x, TAG_PLAIN, 7, (mesh_term){.data = hi, .len = sizeof hi}));
    script_await(&script.infos, 1);
    assert_int_equal(mesh_match(script.info[0], "{_, :hi}"), MESH_OK);
    expect_nothing();
}

/* ---- To the name `mesh` ---- */

static mesh_term request_term(mesh_buf *out, const char *module, const char *id, const mesh_buf *payload)
{
    mesh_buf_init(out);
    assert_int_equal(mesh_build(out, "{:call, :test, ~a, ~s, ~t}", module, id, mesh_buf_term(payload)), MESH_OK);
    return mesh_buf_term(out);
}

static void call_by_name(const char *module, const char *id, act_fn fn, const void *arg)
{
    mesh_buf act, request;
    const mesh_pid b = beam(1);
    act_message(&act, fn, arg);
    assert_true(come_call(&b, NULL, TAG_PLAIN, 7, request_term(&request, module, id, &act)));
    mesh_buf_fini(&act);
    mesh_buf_fini(&request);
}

static void expect_ok(const mesh_pid *pid, const char *value)
{
    char text[200], printed[100];
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_build(&term, "~p", pid), MESH_OK);
    snprintf(text, sizeof text, "{:ok, %s, %s}", mesh_inspect_text(mesh_buf_term(&term), printed, sizeof printed),
             value);
    mesh_buf_fini(&term);
    expect(answer("c@host/11", 7, text));
}

TEST(test_mesh_calls)
{
    caller();
    mesh_pid x = pid_of("x");
    int more = 3;
    call_by_name("Agent", "x", act_add, &more);
    expect_ok(&x, "3");
    call_by_name("Elixir.Agent", "x", act_add, &more);
    expect_ok(&x, "6");
    call_by_name("Agent", "x", act_crash_boom, NULL);
    expect(answer("c@host/11", 7, "{:error, {:crashed, :boom}}"));
    call_by_name("Nobody", "x", act_ok, NULL);
    expect(answer("c@host/11", 7, "{:error, :nomodule}"));
    call_by_name("Agent", "", act_ok, NULL);
    expect(answer("c@host/11", 7, "{:error, :badid}"));
    struct parked parked = PARKED_INIT;
    call_by_name("Agent", "y", act_park, &parked);
    gate_await(&parked.gate, 1);
    mesh_from_drop(parked.from[0]);
    expect(answer("c@host/11", 7, "{:error, :noreply}"));
    expect_nothing();
}

static int refuse(struct scene *s)
{
    return mesh_crash(s->self, s->term);
}

static void come_start(const char *id, mesh_term init_arg)
{
    const mesh_pid b = beam(1);
    mesh_buf act, request;
    act_message(&act, act_ok, NULL);
    mesh_buf_init(&request);
    assert_int_equal(mesh_build(&request, "{:call, :test, :Agent, ~s, ~t, ~t}", id, mesh_buf_term(&act), init_arg),
                     MESH_OK);
    assert_true(come_call(&b, NULL, TAG_PLAIN, 7, mesh_buf_term(&request)));
    mesh_buf_fini(&request);
    mesh_buf_fini(&act);
}

TEST(test_mesh_starts)
{
    static const uint8_t seventeen[] = {97, 17}, no[] = {119, 2, 'n', 'o'};
    caller();
    mesh_pid x = pid_of("x");
    come_start("x", (mesh_term){.data = no, .len = sizeof no}); /* The process is already running. */
    expect_ok(&x, ":ok");
    come_start("new", (mesh_term){.data = seventeen, .len = sizeof seventeen});
    script_await(&script.inits, 2);
    assert_int_equal(script.init_arg, 17);
    x = pid_of("new");
    expect_ok(&x, ":ok");
    script.on_init = refuse;
    come_start("other", (mesh_term){.data = no, .len = sizeof no});
    expect(answer("c@host/11", 7, "{:error, {:init, :no}}"));
    expect_nothing();
}

TEST(test_mesh_casts)
{
    mesh_buf act, message;
    int more = 5, none = 0;
    act_message(&act, act_add, &more);
    mesh_buf_init(&message);
    assert_int_equal(
        mesh_build(&message, "{:\"$gen_cast\", {:cast, :test, :Agent, \"x\", ~t, 4}}", mesh_buf_term(&act)), MESH_OK);
    assert_true(come_to_name("mesh", mesh_buf_term(&message)));
    assert_int_equal(act_number(node, "x", act_add, &none), 5);
    assert_int_equal(script.init_arg, 4);
    assert_int_equal(stats_of(node).dropped, 0);
    assert_int_equal(mesh_build(&message, "{:\"$gen_cast\", {:cast, :none, :Agent, \"x\", ~t}}", mesh_buf_term(&act)),
                     MESH_OK);
    assert_true(come_to_name("mesh", mesh_buf_term(&message)));
    assert_true(come_to_name("mesh", mesh_buf_term(&act))); /* This message is not a request. */
    assert_int_equal(stats_of(node).dropped, 2);
    assert_false(come_to_name("rex", mesh_buf_term(&message)));
    mesh_buf_fini(&act);
    mesh_buf_fini(&message);
    expect_nothing();
}

TEST(test_mesh_is_a_process)
{
    mesh_pid b = caller(), mesh = pid_of("x");
    mesh.number = PIDS_MESH;
    assert_true(come_monitor(&b, &mesh, 1));
    assert_true(come_demonitor(&b, &mesh, 1));
    assert_true(come_link(&b, &mesh));
    assert_true(come_exit2(&b, &mesh, ":kill"));
    static const uint8_t request[] = {119, 1, 'x'};
    assert_true(come_call(&b, &mesh, TAG_PLAIN, 4, (mesh_term){.data = request, .len = sizeof request}));
    expect(answer("c@host/11", 4, "{:error, :nomatch}"));
    expect_counts(0, 0);
    expect_nothing();
}

struct on_worker {
    struct poll_callback errand;
    mesh_pid to;
    struct gate done;
    bool there[3];
};

static void deliver_here(struct worker *w, struct poll_callback *e)
{
    struct on_worker *o = (struct on_worker *)e;
    const mesh_pid b = beam(1);
    mesh_buf act, message, request, to;
    struct control c = {.kind = CONTROL_SEND};
    act_message(&act, act_ok, NULL);
    put_call(&message, &b, TAG_PLAIN, 1, mesh_buf_term(&act));
    mesh_buf_init(&to);
    mesh_put_pid(&to, &o->to);
    c.to = mesh_buf_term(&to);
    c.message = mesh_buf_term(&message);
    o->there[0] = remote_deliver(remote, w, mesh_str("beam@host"), &c);
    mesh_buf_fini(&message);
    put_call(&message, &b, TAG_PLAIN, 7, request_term(&request, "Agent", "x", &act));
    mesh_buf_clear(&to);
    mesh_put_atom(&to, mesh_str("mesh"));
    c = (struct control){.kind = CONTROL_SEND_NAME, .to = mesh_buf_term(&to), .message = mesh_buf_term(&message)};
    o->there[1] = remote_deliver(remote, w, mesh_str("beam@host"), &c);
    mesh_buf_fini(&message);
    mesh_buf_fini(&request);
    mesh_buf_fini(&act);
    mesh_buf_fini(&to);
    o->there[2] = remote_watch(remote, w, o->to.number);
    gate_add(&o->done);
}

TEST(test_on_a_worker)
{
    caller();
    struct on_worker o = {.errand.run = deliver_here, .to = pid_of("x"), .done = GATE_INIT};
    worker_defer_to_poll(&node->runtime.workers[0], &o.errand);
    gate_await(&o.done, 1);
    for (int i = 0; i < 3; i++)
        assert_true(o.there[i]);
    expect(answer("x", 1, ":ok"));
    expect_ok(&o.to, ":ok");
}

static void come_text(const char *text)
{
    mesh_buf message;
    parse_new(&message, text);
    assert_true(come_to_name("mesh", mesh_buf_term(&message)));
    mesh_buf_fini(&message);
}

TEST(test_dropped_messages_are_reported)
{
    static const struct {
        const char *message, *fields;
    } cases[] = {
        {"{:\"$gen_cast\", {:cast, :test, :Agent, 17, :hi}}", "MESH_ENOMATCH"},
        {"{:\"$gen_cast\", {:cast, :test, :Agent, \"\", :hi}}", "MESH_EBADID"},
        {"{:\"$gen_cast\", {:cast, :test, :Nobody, \"x\", :hi}}", "MESH_ENOMODULE capability=test module=Nobody"},
        {"{:\"$gen_cast\", {:cast, :test, :Agent, \"x\", :hi, nil, [{:key, \"k\"}]}}", "MESH_EINVAL * option=key"},
        {"{:\"$gen_cast\", {:call, :test, :Agent, \"x\", :hi}}", "MESH_ENOMATCH capability=test module=Agent"},
        {":hello", "MESH_ENOMATCH"},
    };
    enum { CASES = sizeof cases / sizeof cases[0], FLOOD = 1000 };
    remote->log_dropped.per_second = CASES;
    for (size_t i = 0; i < CASES; i++) {
        come_text(cases[i].message);
        assert_logged("WARN message to the server mesh dropped peer=beam@host error=%s", cases[i].fields);
    }
    for (int i = 0; i < FLOOD; i++)
        come_text(":hello");
    assert_logged("WARN log messages suppressed by rate limit *");
    assert_int_equal(stats_of(node).dropped, CASES + FLOOD);
    expect_nothing();
}

/* An init_arg that looks like call options is only warned about. The module is not durable, so it may be a real
 * argument. */
TEST(test_options_as_init_arg)
{
    static const struct {
        const char *init_arg, *warning;
    } cases[] = {{"[size: 3]", NULL},         {"[size: 3, timeout: 5]", NULL}, {"[]", NULL},
                 {"[key: \"k\"]", "key"},     {"%{key: \"k\"}", "key"},        {"[size: 3, key: 7]", "key"},
                 {"[timeout: 5]", "timeout"}, {"[as: \"ada\"]", "as"}};
    caller();
    remote->log_misplaced.per_second = UINT16_MAX;
    script.on_init = refuse;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char id[8], reply[80];
        mesh_buf init_arg;
        parse_new(&init_arg, cases[i].init_arg);
        snprintf(id, sizeof id, "x%zu", i);
        snprintf(reply, sizeof reply, "{:error, {:init, %s}}", cases[i].init_arg);
        come_start(id, mesh_buf_term(&init_arg));
        expect(answer("c@host/11", 7, reply));
        if (cases[i].warning != NULL)
            assert_logged("WARN options in the place of init_arg peer=beam@host module=Agent option=%s",
                          cases[i].warning);
        assert_int_equal(logged_count("WARN options*"), 0);
        mesh_buf_fini(&init_arg);
    }
    script.on_init = NULL; /* A failed init would drop the cast. */
    come_text("{:\"$gen_cast\", {:cast, :test, :Agent, \"y\", :hi, [key: \"k\"]}}");
    assert_logged("WARN options in the place of init_arg peer=beam@host module=Agent option=key");
    script_await(&script.strays, 1);
    assert_int_equal(stats_of(node).dropped, 0);
}

/* Sends a call with a `key` option in the place of init_arg. If it is not refused, it fails for lack of the
 * capability. */
static void expect_key_as_init_arg(const char *module, bool is_refused)
{
    const mesh_pid b = beam(1);
    mesh_buf request;
    mesh_buf_init(&request);
    assert_int_equal(mesh_build(&request, "{:call, :other, ~a, \"a\", :hi, [{:key, \"k\"}]}", mesh_str(module)),
                     MESH_OK);
    assert_true(come_call(&b, NULL, TAG_PLAIN, 7, mesh_buf_term(&request)));
    mesh_buf_fini(&request);
    expect(answer("c@host/11", 7, is_refused ? "{:error, {:misplaced_option, :key}}" : "{:error, :nocapability}"));
    assert_logged("WARN options in the place of init_arg peer=beam@host module=%s option=key", module);
}

TEST(test_only_an_unreadable_key_is_refused)
{
    struct fake fake;
    mesh_module reads = agent_module(true), lacks = reads, plain = reads;
    remote_restart_reloadable();
    caller();
    remote->log_misplaced.per_second = UINT16_MAX;
    fake_init(&fake);
    struct store *store = node->durable.store = fake_open(&fake, false);
    reads.name = lacks.name = "Keeper";
    reads.durable = lacks.durable = true;
    plain.name = "Plain";
    lacks.init = plain.init = NULL;
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    expect_key_as_init_arg("Plain", false);
    assert_int_equal(mesh_register_module(node, &reads), MESH_OK);
    expect_key_as_init_arg("Keeper", false);
    assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&lacks}, 1, NULL), MESH_OK);
    expect_key_as_init_arg("Keeper", true);
    assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&reads}, 1, NULL), MESH_OK);
    expect_key_as_init_arg("Keeper", false);
    remote_restart(NULL); /* Stops the node that uses the store. */
    store_close(store, PATIENCE_MS);
    fake_fini(&fake);
}

/* ---- On a worker ---- */
