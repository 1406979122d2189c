/* Tests of incoming erpc calls over a real link, with the test's socket as the peer: replies, their order, and
 * discarded outcomes. */
#include "node/transport/incoming_calls.h"

#include <stdio.h>

#include "base/util/clock.h"
#include "net/distribution/codec/flags.h"
#include "node/core/calls/callables.h"
#include "node/core/node.h"
#include "node/transport/junction.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/net/beam.h"
#include "support/net/link.h"
#include "support/net/nodes.h"
#include "support/store/fake.h"

#define PEER "peer@127.0.0.1"

struct stage {
    uint16_t epmd_port;
    mesh_node *node;
    struct handshake_config config;
    struct link link;
    uint32_t last_ref;
};

/* ---- exported functions ---- */

struct shelf {
    struct gate gate;
    mesh_from from[INCOMING_CALLS_MAX];
    _Atomic uint32_t count;
};

static struct shelf shelf = {.gate = GATE_INIT};

static int keep(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    struct shelf *s = context;
    (void)node;
    (void)args;
    s->from[atomic_fetch_add(&s->count, 1)] = from;
    gate_add(&s->gate);
    return MESH_OK;
}

static int echo(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_term arg;
    (void)context;
    (void)node;
    return mesh_match(args, "[~t]", &arg) == MESH_OK ? mesh_reply(from, arg) : MESH_EINVAL;
}

/* ---- the peer ---- */

static void begin(struct stage *s)
{
    *s = (struct stage){.epmd_port = free_port()};
    nodes_use_epmd(s->epmd_port);
    s->node = nodes_start("c@127.0.0.1", NULL, NULL);
    assert_int_equal(mesh_export(s->node, "m", "echo", 1, echo, NULL), MESH_OK);
    assert_int_equal(mesh_export(s->node, "m", "keep", 1, keep, &shelf), MESH_OK);
    atomic_store(&shelf.count, 0);
    shelf.gate.count = 0;
    s->config = (struct handshake_config){.name = mesh_str(PEER),
                                          .cookie = mesh_str(COOKIE),
                                          .flags = DIST_OFFERED & ~(DIST_PUBLISHED | DIST_MESH),
                                          .creation = 7,
                                          .outstanding = no_challenge_outstanding};
    link_connect(&s->link, link_look_up(s->epmd_port, "c"));
    handshake_dial(&s->link.handshake, &s->config, mesh_str("c@127.0.0.1"), 1, beam_now_ms());
    assert_int_equal(link_run_handshake(&s->link), HANDSHAKE_DONE);
}

static void finish(struct stage *s)
{
    agent_stop(s->node);
    link_close(&s->link);
}

static void put_from(mesh_buf *buf)
{
    mesh_buf_init(buf);
    assert_int_equal(mesh_put_pid(buf, &(mesh_pid){.number = 5, .creation = 7, .node = PEER}), MESH_OK);
}

static void put_ref(mesh_buf *buf, uint32_t n)
{
    mesh_buf_init(buf);
    assert_int_equal(mesh_put_ref(buf, &(mesh_ref){.creation = 7, .count = 3, .words = {n, 1, 2}, .node = PEER}),
                     MESH_OK);
}

static uint32_t spawn_term(struct stage *s, bool cast, mesh_term message)
{
    mesh_buf from, ref, options;
    put_from(&from);
    put_ref(&ref, ++s->last_ref);
    parse_new(&options, cast ? "[]" : "[:monitor]");
    link_send(&s->link, &(struct control){.kind = CONTROL_SPAWN,
                                          .ref = mesh_buf_term(&ref),
                                          .from = mesh_buf_term(&from),
                                          .leader = mesh_buf_term(&from),
                                          .module = mesh_str("erpc"),
                                          .function = mesh_str(cast ? "execute_cast" : "execute_call"),
                                          .arity = cast ? 3 : 4,
                                          .options = mesh_buf_term(&options),
                                          .message = message});
    mesh_buf_fini(&options);
    mesh_buf_fini(&ref);
    mesh_buf_fini(&from);
    return s->last_ref;
}

static uint32_t spawn(struct stage *s, bool cast, const char *message)
{
    mesh_buf args;
    parse_new(&args, message);
    const uint32_t ref = spawn_term(s, cast, mesh_buf_term(&args));
    mesh_buf_fini(&args);
    return ref;
}

static uint32_t number_of(mesh_term ref)
{
    mesh_reader r = mesh_reader_of(ref);
    mesh_ref value;
    assert_int_equal(mesh_read_ref(&r, &value), MESH_OK);
    assert_string_equal(value.node, PEER);
    return value.words[0];
}

static mesh_pid pid_of(mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_pid pid;
    assert_int_equal(mesh_read_pid(&r, &pid), MESH_OK);
    assert_string_equal(pid.node, "c@127.0.0.1");
    return pid;
}

static void next(struct stage *s, struct control *c)
{
    if (!link_next(&s->link, c))
        fail_msg("the node has closed the connection");
}

/* Expects a call's SPAWN_REPLY as the next message, and returns its pid. */
static mesh_pid begun(struct stage *s, uint32_t ref)
{
    struct control c;
    next(s, &c);
    assert_int_equal(c.kind, CONTROL_SPAWN_REPLY);
    assert_int_equal(number_of(c.ref), ref);
    return pid_of(c.result);
}

/* Expects a call's DOWN as the next message. */
static void ended(struct stage *s, uint32_t ref, const mesh_pid *pid, const char *reason)
{
    struct control c;
    char text[256];
    next(s, &c);
    assert_int_equal(c.kind, CONTROL_DOWN);
    assert_int_equal(number_of(c.ref), ref);
    const mesh_pid from = pid_of(c.from);
    assert_true(mesh_pid_equal(&from, pid));
    assert_string_equal(mesh_inspect_text(c.message, text, sizeof text), reason);
}

static void give_up(struct stage *s, uint32_t ref, const mesh_pid *pid)
{
    mesh_buf from, to, reference;
    put_from(&from);
    put_ref(&reference, ref);
    mesh_buf_init(&to);
    assert_int_equal(mesh_put_pid(&to, pid), MESH_OK);
    link_send(&s->link, &(struct control){.kind = CONTROL_DEMONITOR,
                                          .from = mesh_buf_term(&from),
                                          .to = mesh_buf_term(&to),
                                          .ref = mesh_buf_term(&reference)});
    mesh_buf_fini(&to);
    mesh_buf_fini(&reference);
    mesh_buf_fini(&from);
}

/* Sends the request that Mesh.call of Mesh 0.1.4 makes to the owner of a process. */
static uint32_t call_process(struct stage *s, const char *module, act_fn fn, const void *arg)
{
    mesh_buf act, message;
    act_message(&act, fn, arg);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "[:r, :\"Elixir.Mesh.Actors.ActorOwner\", :call, [\"a\", ~t, ~a, :test, 7]]",
                                mesh_buf_term(&act), module),
                     MESH_OK);
    const uint32_t ref = spawn_term(s, false, mesh_buf_term(&message));
    mesh_buf_fini(&message);
    mesh_buf_fini(&act);
    return ref;
}

/* Asserts that all earlier requests have been handled, and that no further reply is pending. */
static void silence(struct stage *s)
{
    const uint32_t ref = spawn(s, false, "[:s, :m, :echo, [:silence]]");
    const mesh_pid pid = begun(s, ref);
    ended(s, ref, &pid, "{:s, :return, :silence}");
}

/* ---- tests ---- */

TEST(a_call_begins_and_ends)
{
    static struct stage s;
    begin(&s);
    uint32_t ref = spawn(&s, false, "[{1, :res}, :m, :echo, [[:a]]]");
    mesh_pid pid = begun(&s, ref);
    ended(&s, ref, &pid, "{{1, :res}, :return, [:a]}");
    ref = spawn(&s, false, "[:r, :m, :keep, [1]]");
    pid = begun(&s, ref); /* The SPAWN_REPLY comes before the function replies. */
    gate_await(&shelf.gate, 1);
    assert_int_equal(reply_number(shelf.from[0], 5), MESH_OK);
    ended(&s, ref, &pid, "{:r, :return, 5}");
    ref = spawn(&s, false, "[:r, :m, :none, [1]]");
    pid = begun(&s, ref);
    ended(&s, ref, &pid, "{:r, :error, :undef, [{:m, :none, [1], []}]}");
    assert_int_equal(mesh_unexport(s.node, "m", "keep", 1, PATIENCE_MS), MESH_OK);
    ref = spawn(&s, false, "[:r, :m, :keep, [1]]");
    pid = begun(&s, ref);
    ended(&s, ref, &pid, "{:r, :error, :undef, [{:m, :keep, [1], []}]}");
    assert_int_equal(mesh_export(s.node, "m", "keep", 1, keep, &shelf), MESH_OK);
    ref = spawn(&s, true, "[:m, :keep, [1]]");
    begun(&s, ref);
    gate_await(&shelf.gate, 2);
    assert_int_equal(reply_number(shelf.from[1], 5), MESH_OK);
    silence(&s);
    finish(&s);
}

/* Each call gets its own pid, and its SPAWN_REPLY precedes its DOWN. */
TEST(concurrent_calls_are_distinguished)
{
    enum { CALLS = 1000 };
    static struct stage s;
    static mesh_pid pids[CALLS + 1];
    static bool over[CALLS + 1];
    char text[64];
    begin(&s);
    memset(pids, 0, sizeof pids);
    memset(over, 0, sizeof over);
    for (int i = 0; i < CALLS; i++) {
        snprintf(text, sizeof text, "[%d, :m, :echo, [%d]]", i + 1, i + 1);
        spawn(&s, false, text);
    }
    for (int i = 0; i < 2 * CALLS; i++) {
        struct control c;
        int64_t res, value;
        next(&s, &c);
        const uint32_t ref = number_of(c.ref);
        assert_in_range(ref, 1, CALLS);
        if (c.kind == CONTROL_SPAWN_REPLY) {
            assert_int_equal(pids[ref].number, 0);
            pids[ref] = pid_of(c.result);
            continue;
        }
        assert_int_equal(c.kind, CONTROL_DOWN);
        const mesh_pid pid = pid_of(c.from);
        assert_true(mesh_pid_equal(&pid, &pids[ref]));
        assert_int_equal(mesh_match(c.message, "{~i, :return, ~i}", &res, &value), MESH_OK);
        assert_int_equal(res, ref);
        assert_int_equal(value, ref);
        assert_false(over[ref]);
        over[ref] = true;
    }
    finish(&s);
}

TEST(an_abandoned_call_gets_no_reply)
{
    static struct stage s;
    begin(&s);
    const uint32_t one = spawn(&s, false, "[:r, :m, :keep, [1]]");
    const mesh_pid first = begun(&s, one);
    const uint32_t two = spawn(&s, false, "[:r, :m, :keep, [2]]");
    const mesh_pid second = begun(&s, two);
    gate_await(&shelf.gate, 2);
    give_up(&s, two, &first); /* This is ignored, because the reference belongs to another call. */
    give_up(&s, one, &first);
    give_up(&s, one, &first);
    silence(&s);
    assert_int_equal(reply_number(shelf.from[0], 1), MESH_OK);
    assert_int_equal(reply_number(shelf.from[1], 2), MESH_OK);
    struct control c;
    next(&s, &c); /* Only the second call's reply is sent, whichever shelf slot it had. */
    assert_int_equal(c.kind, CONTROL_DOWN);
    assert_int_equal(number_of(c.ref), two);
    const mesh_pid from = pid_of(c.from);
    assert_true(mesh_pid_equal(&from, &second));
    silence(&s);
    finish(&s);
}

TEST(an_unanswered_call_times_out)
{
    static struct stage s;
    static struct parked parked = PARKED_INIT;
    begin(&s);
    assert_int_equal(mesh_register_capability(s.node, "test", NULL), MESH_OK);
    const mesh_pid pid = begun(&s, call_process(&s, "Agent", act_park, &parked));
    gate_await(&parked.gate, 1);
    incoming_expire(junction_of(s.node), clock_now_ns());
    silence(&s);
    incoming_expire(junction_of(s.node), clock_now_ns() + UINT64_C(5000000000));
    ended(&s, 1, &pid, "{:r, :exit, {:timeout, {Mesh.Actors.ActorOwner, :call, 5}}}");
    reply_late(parked.from[0]);
    silence(&s);
    finish(&s);
}

TEST(a_crash_with_a_large_payload_keeps_the_link)
{
    static struct stage s;
    static uint8_t payload[30000];
    struct control c;
    mesh_buf act, message;
    mesh_bytes head;
    nodes_limit(32768);
    begin(&s);
    nodes_limit(64 << 20);
    nodes_give(&s.node, 1);
    act_message(&act, act_crash, NULL);
    assert_int_equal(mesh_match(mesh_buf_term(&act), "~b", &head), MESH_OK);
    memcpy(payload, head.data, head.len);
    const mesh_bytes bytes = {payload, sizeof payload};
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "[:r, Mesh.Actors.ActorOwner, :call, [\"a\", ~b, Agent, :test]]", bytes),
                     MESH_OK);
    begun(&s, spawn_term(&s, false, mesh_buf_term(&message)));
    next(&s, &c);
    assert_int_equal(mesh_match(c.message, "{:r, :exit, {{_, {GenServer, :call, [_, ~b, 5000]}}, _}}", &head), MESH_OK);
    assert_int_equal(head.len, sizeof payload);
    silence(&s);
    mesh_buf_fini(&message);
    mesh_buf_fini(&act);
    finish(&s);
}

enum { LARGE_STATE_BYTES = 65536 };

static int put_large_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    static const uint8_t zeros[LARGE_STATE_BYTES];
    (void)self;
    (void)state;
    return mesh_put_binary(out, (mesh_bytes){zeros, sizeof zeros});
}

/* Starts the node, and a process whose snapshot exceeds max_message. */
static mesh_pid begin_with_large_state(struct stage *s)
{
    mesh_module module = agent_module(true);
    struct control c;
    mesh_pid pid;
    nodes_limit(32768);
    begin(s);
    nodes_limit(64 << 20);
    module.name = "Large";
    module.snapshot = put_large_snapshot;
    assert_int_equal(mesh_register_module(s->node, &module), MESH_OK);
    nodes_give(&s->node, 1);
    begun(s, call_process(s, "Large", act_ok, NULL));
    next(s, &c);
    assert_int_equal(mesh_match(c.message, "{:r, :return, {:ok, ~p, _}}", &pid), MESH_OK);
    return pid;
}

/* Checks that the next message ends with the snapshot of the large process. */
static void expect_large_state(struct stage *s, enum control_kind kind)
{
    struct control c;
    mesh_bytes bytes;
    next(s, &c);
    assert_int_equal(c.kind, kind);
    assert_int_equal(kind == CONTROL_DOWN ? mesh_match(c.message, "{:r, :return, ~b}", &bytes)
                                          : mesh_match(c.message, "{_, ~b}", &bytes),
                     MESH_OK);
    assert_int_equal(bytes.len, LARGE_STATE_BYTES);
}

TEST(an_oversized_outcome_keeps_the_link)
{
    static struct stage s;
    mesh_buf message;
    const mesh_pid pid = begin_with_large_state(&s);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "[:r, :sys, :get_state, [~p]]", &pid), MESH_OK);
    begun(&s, spawn_term(&s, false, mesh_buf_term(&message)));
    expect_large_state(&s, CONTROL_DOWN);
    mesh_buf_fini(&message);
    finish(&s);
}

TEST(an_oversized_sys_reply_keeps_the_link)
{
    static struct stage s;
    mesh_buf from, to, ref, message;
    const mesh_pid pid = begin_with_large_state(&s);
    put_from(&from);
    put_ref(&ref, ++s.last_ref);
    mesh_buf_init(&to);
    mesh_buf_init(&message);
    assert_int_equal(mesh_put_pid(&to, &pid), MESH_OK);
    const struct control monitor = {
        .kind = CONTROL_MONITOR, .from = mesh_buf_term(&from), .to = mesh_buf_term(&to), .ref = mesh_buf_term(&ref)};
    assert_int_equal(mesh_build(&message, "{:system, {~t, ~t}, :get_state}", monitor.from, monitor.ref), MESH_OK);
    link_send(&s.link, &monitor);
    link_send(&s.link,
              &(struct control){
                  .kind = CONTROL_SEND, .from = monitor.from, .to = monitor.to, .message = mesh_buf_term(&message)});
    expect_large_state(&s, CONTROL_SEND);
    mesh_buf_fini(&message);
    mesh_buf_fini(&ref);
    mesh_buf_fini(&to);
    mesh_buf_fini(&from);
    finish(&s);
}

/* The reply exceeds the buffer of the peer's socket, which is not read. */
TEST(a_stop_waits_for_the_replies_of_rex)
{
    static struct stage s;
    static uint8_t zeros[8 << 20];
    uint8_t beginning[1024];
    char peer[MESH_NAME_SIZE];
    mesh_buf from, message;
    begin(&s);
    put_from(&from);
    mesh_buf_init(&message);
    struct control c = {.kind = CONTROL_SEND_NAME, .from = mesh_buf_term(&from), .to = mesh_constant(":rex")};
    assert_int_equal(mesh_build(&message, "{:\"$gen_call\", {~t, 1}, {:call, :m, :keep, [1], :user}}", c.from),
                     MESH_OK);
    c.message = mesh_buf_term(&message);
    link_send(&s.link, &c);
    gate_await(&shelf.gate, 1);
    mesh_buf_clear(&message);
    assert_int_equal(mesh_put_binary(&message, (mesh_bytes){zeros, sizeof zeros}), MESH_OK);
    assert_int_equal(mesh_reply(shelf.from[0], mesh_buf_term(&message)), MESH_OK);
    assert_int_equal(recv(s.link.fd, beginning, sizeof beginning, MSG_PEEK | MSG_WAITALL), sizeof beginning);
    junction_transport_ops.mark_output(junction_of(s.node));
    assert_true(junction_transport_ops.count_untaken(junction_of(s.node), peer) > 0);
    next(&s, &c);
    assert_true(c.message.len > sizeof zeros);
    mesh_buf_fini(&message);
    mesh_buf_fini(&from);
    finish(&s);
}

TEST(a_closed_link_frees_its_calls)
{
    enum { CALLS = 100 };
    static struct stage s;
    begin(&s);
    for (int i = 0; i < CALLS; i++)
        begun(&s, spawn(&s, false, "[:r, :m, :keep, [1]]"));
    gate_await(&shelf.gate, CALLS);
    link_close(&s.link);
    for (int i = 0; i < CALLS / 2; i++) /* The stop ends the other calls. */
        assert_int_equal(reply_number(shelf.from[i], 1), MESH_OK);
    uint64_t lost = 1;
    assert_int_equal(mesh_node_finish_stop(s.node, &lost), MESH_OK);
    assert_int_equal(lost, 0); /* Nothing is lost, since the callers have disconnected. */
    script_reset();
}

/* The reply to a cast is not sent, but marks its work as finished. */
TEST(a_stop_waits_for_deferred_casts)
{
    enum { CASTS = 100 };
    static struct stage s;
    begin(&s);
    for (int i = 0; i < CASTS; i++)
        spawn(&s, true, "[:m, :keep, [1]]");
    gate_await(&shelf.gate, CASTS);
    assert_int_equal(callables_finish(s.node->callables), CASTS);
    for (int i = 0; i < CASTS; i++)
        assert_int_equal(reply_number(shelf.from[i], 1), MESH_OK);
    finish(&s);
}

TEST(calls_in_flight_are_bounded)
{
    static struct stage s;
    struct control c;
    begin(&s);
    for (uint32_t i = 0; i < INCOMING_CALLS_MAX; i += 64) {
        for (int k = 0; k < 64; k++)
            spawn(&s, false, "[:r, :m, :keep, [1]]");
        for (uint32_t k = 1; k <= 64; k++)
            begun(&s, i + k);
    }
    const uint32_t ref = spawn(&s, false, "[:r, :m, :echo, [1]]");
    next(&s, &c);
    assert_int_equal(c.kind, CONTROL_SPAWN_REPLY);
    assert_int_equal(number_of(c.ref), ref);
    assert_int_equal(mesh_match(c.result, ":system_limit"), MESH_OK);
    gate_await(&shelf.gate, INCOMING_CALLS_MAX);
    assert_int_equal(reply_number(shelf.from[0], 1), MESH_OK);
    next(&s, &c);
    assert_int_equal(c.kind, CONTROL_DOWN);
    silence(&s);
    shutdown(s.link.fd, SHUT_WR); /* Otherwise the stop would wait for this peer to read all the replies. */
    finish(&s);
}

static void answered(struct stage *s, const char *module, const char *outcome)
{
    struct control c;
    char text[256];
    const uint32_t ref = call_process(s, module, act_add, NULL);
    begun(s, ref);
    next(s, &c);
    assert_int_equal(c.kind, CONTROL_DOWN);
    assert_int_equal(number_of(c.ref), ref);
    mesh_inspect_text(c.message, text, sizeof text);
    assert_contains(text, outcome);
}

/* Calls that wait for a stalled disk may take only half of a peer's limit. */
TEST(durable_calls_leave_room_for_other_calls)
{
    enum { MOST = 8 };
    static struct stage s;
    struct fake fake;
    struct control c;
    begin(&s);
    mesh_module keeper = agent_module(true);
    keeper.name = "Keeper";
    keeper.durable = true;
    fake_init(&fake);
    struct store *store = s.node->durable.store = fake_open(&fake, false);
    serve_module(s.node, &keeper, "test");
    answered(&s, "Keeper", ", 1}}");
    junction_of(s.node)->peers->incoming.requester.max_calls = MOST;
    fake_hold(&fake, true);
    for (int i = 0; i < MOST / 2; i++)
        begun(&s, call_process(&s, "Keeper", act_add, NULL));
    answered(&s, "Keeper", "{:error, :busy}");
    for (int i = 1; i <= 2 * MOST; i++)
        answered(&s, "Agent", ":return, {:ok, ");
    fake_hold(&fake, false);
    for (int i = 0; i < MOST / 2; i++) {
        next(&s, &c);
        assert_int_equal(c.kind, CONTROL_DOWN);
    }
    answered(&s, "Keeper", ", 6}}");
    finish(&s);
    store_close(store, PATIENCE_MS);
    fake_fini(&fake);
}
