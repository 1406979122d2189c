/* System tests of Mesh.call and Mesh.cast from Elixir Mesh 0.1.4, on a real BEAM, to C processes. */
#include <stdio.h>
#include <string.h>

#include "actor/runtime/crash/quarantine.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/net/beam.h"
#include "support/net/nodes.h"

#define C_NODE "c@127.0.0.1"
#define D_NODE "d@127.0.0.1"

/* ---- the process ---- */

struct pricer {
    int64_t sold;
};

static struct gate parked = GATE_INIT;
static _Atomic int64_t cast_total;

static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct pricer *p = state;
    mesh_buf reason;
    mesh_buf_init(&reason);
    if (mesh_match(init_arg, "~i", &p->sold) == MESH_OK || mesh_match(init_arg, "nil") == MESH_OK)
        return MESH_OK;
    mesh_build(&reason, "{:refused, ~t}", init_arg);
    int rc = mesh_crash(self, mesh_buf_term(&reason));
    mesh_buf_fini(&reason);
    return rc;
}

static int end(mesh_process *self, mesh_from from, mesh_term message)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    int rc = MESH_EINVAL;
    if (mesh_match(message, ":crash") == MESH_OK) {
        mesh_build(&buf, "{:boom, 1}");
        rc = mesh_crash(self, mesh_buf_term(&buf));
    } else if (mesh_match(message, ":stop") == MESH_OK) {
        mesh_build(&buf, ":stopping");
        rc = mesh_reply(from, mesh_buf_term(&buf));
        mesh_buf_clear(&buf);
        mesh_build(&buf, ":normal");
        rc = rc ? rc : mesh_stop(self, mesh_buf_term(&buf));
    } else if (mesh_match(message, ":drop") == MESH_OK) {
        rc = mesh_from_drop(from);
    } else if (mesh_match(message, ":never") == MESH_OK) {
        gate_add(&parked);
        rc = MESH_OK;
    }
    mesh_buf_fini(&buf);
    return rc;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct pricer *p = state;
    int64_t quantity;
    mesh_term any;
    mesh_buf buf;
    mesh_buf_init(&buf);
    int rc = MESH_ENOMATCH;
    if (mesh_match(message, "%{qty: ~i}", &quantity) == MESH_OK)
        rc = mesh_build(&buf, "{:price, ~i, ~i}", quantity * 5, p->sold += quantity);
    else if (mesh_match(message, ":where") == MESH_OK)
        rc = mesh_build(&buf, "~a", mesh_node_name(mesh_process_node(self)));
    else if (mesh_match(message, "{:echo, ~t}", &any) == MESH_OK)
        rc = mesh_put_term(&buf, any);
    if (rc == MESH_OK)
        rc = mesh_reply(from, mesh_buf_term(&buf));
    else
        rc = end(self, from, message);
    mesh_buf_fini(&buf);
    return rc;
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t quantity;
    (void)self;
    (void)state;
    if (mesh_match(message, "%{qty: ~i}", &quantity) == MESH_OK)
        atomic_fetch_add(&cast_total, quantity);
    gate_add(&parked);
    return MESH_OK;
}

static const mesh_module pricer = {.size = sizeof pricer,
                                   .name = "MyApp.Pricer",
                                   .state_size = sizeof(struct pricer),
                                   .init = init,
                                   .handle_call = handle_call,
                                   .handle_cast = handle_cast};

/* ---- the nodes ---- */

struct stage {
    pid_t epmd;
    struct beam beam;
    mesh_node *c, *d;
};

static mesh_node *start_node(const char *name)
{
    mesh_node *node = nodes_start(name, NULL, NULL);
    serve_module(node, &pricer, "pricing");
    return node;
}

static int start(void **state)
{
    static struct stage s;
    const char *const names[] = {"va@127.0.0.1"};
    const uint16_t port = free_port();
    s.epmd = beam_start_epmd(port);
    beam_start_elixir(&s.beam, names, 1, COOKIE, port);
    nodes_use_epmd(port);
    s.c = start_node(C_NODE);
    beam_expect(&s.beam, "Mesh.Supervisor.start()", ":ok");
    beam_expect(&s.beam, "Node.ping(:\"" C_NODE "\")", ":pong");
    beam_await(&s.beam, "Mesh.nodes_for(:pricing)", "[:\"" C_NODE "\"]");
    *state = &s;
    return 0;
}

static int stop(void **state)
{
    struct stage *s = *state;
    if (s == NULL)
        return 0;
    if (s->d != NULL)
        agent_stop(s->d);
    agent_stop(s->c);
    beam_stop(&s->beam);
    beam_kill_program(s->epmd);
    return 0;
}

#define REQUEST(id, payload, more)                                                                                     \
    "%Mesh.Request{module: MyApp.Pricer, id: \"" id "\", payload: " payload ", capability: :pricing" more "}"
#define CALL(id, payload) "Mesh.call(" REQUEST(id, payload, "") ")"
#define CAST(id, payload) "Mesh.cast(" REQUEST(id, payload, "") ")"
#define OWNER(function, args) ":rpc.call(:\"" C_NODE "\", Mesh.Actors.ActorOwner, " function ", " args ")"

TEST(an_unmodified_call_runs_in_c)
{
    struct stage *s = *state;
    beam_expect(&s->beam, "{:ok, pid, reply} = " CALL("sku_1", "%{qty: 3}") "; {node(pid), reply}",
                "{:\"" C_NODE "\", {:price, 15, 3}}");
    beam_expect(&s->beam, "{:ok, pid, _} = " CALL("sku_1", "%{qty: 3}") "; GenServer.call(pid, %{qty: 1})",
                "{:price, 5, 7}");
    beam_expect(
        &s->beam,
        "{:ok, pid, _} = " CALL("gone", "%{qty: 1}") "; ref = Process.monitor(pid); {:ok, ^pid, :stopping} = " CALL(
            "gone", ":stop") "; receive do {:DOWN, ^ref, :process, ^pid, why} -> why end",
        ":normal");
    beam_expect(&s->beam, "{:ok, _, r} = Mesh.call(" REQUEST("first", "%{qty: 1}", ", init_arg: 100") "); r",
                "{:price, 5, 101}");
    beam_expect(&s->beam, "{:ok, _, r} = " OWNER(":call", "[\"four\", %{qty: 1}, MyApp.Pricer, :pricing]") "; r",
                "{:price, 5, 1}");
    beam_expect(&s->beam,
                "big = :binary.copy(\"x\", 300_000); {:ok, _, r} = " CALL(
                    "big", "{:echo, [big, self(), make_ref()]}") "; "
                                                                 "match?([^big, _, _], r)",
                "true");
}

/* The errors have the shapes that Elixir Mesh 0.1.4 returns. */
TEST(errors_have_the_same_form_as_on_a_beam)
{
    struct stage *s = *state;
    beam_expect(&s->beam,
                "{:error, {:rpc_failed, {:EXIT, {{why, {GenServer, :call, [pid, payload, 5000]}}, {GenServer, :call, "
                "[{:via, Registry, {ActorOwnerRegistry, _}}, _, 5000]}}}}} = " CALL(
                    "bad", ":crash") "; {why, node(pid), payload}",
                "{{:boom, 1}, :\"" C_NODE "\", :crash}");
    beam_expect(&s->beam, "Mesh.call(" REQUEST("no", ":x", ", init_arg: :never") ")", "{:error, {:refused, :never}}");
    beam_expect(
        &s->beam,
        "{:error, {:undef, [{m, f, _, _} | _]}} = " OWNER(":call", "[\"a\", 1, MyApp.None, :pricing, nil]") "; {m, f}",
        "{MyApp.None, :start_link}");
    beam_expect(&s->beam, OWNER(":call", "[\"a\", 1, MyApp.Pricer, :nothing, nil]"), "{:error, :nocapability}");
    beam_expect(&s->beam, CALL("dropped", ":drop"), "{:error, :noreply}");
    struct class *class;
    assert_int_equal(runtime_class_here(&s->c->runtime, pricer.name, "pricing", &class), MESH_OK);
    quarantine_blame(&s->c->runtime, class, mesh_str("faulty"), 0, "SIGSEGV", 0);
    beam_expect(&s->beam, CALL("faulty", "1"), "{:error, {:backoff, :SIGSEGV}}");
    assert_int_equal(mesh_quarantine_lift(s->c, "pricing", pricer.name, mesh_str("faulty")), MESH_OK);
    beam_expect(&s->beam,
                "for id <- [5, :a, {:a, 1}, \"\"], do: ({:error, {:badid, ^id, <<_::binary>>}} = " OWNER(
                    ":call", "[id, 1, MyApp.Pricer, :pricing, nil]") "; :named)",
                "[:named, :named, :named, :named]");
    beam_expect(&s->beam, OWNER(":call", "[\"a\", 1, \"MyApp.Pricer\", :pricing, nil]"),
                "{:badrpc, {:EXIT, {:badarg, [{Mesh.Actors.ActorOwner, :call, 5, []}]}}}");
    beam_expect(&s->beam, OWNER(":call", "[1, 2]"),
                "{:badrpc, {:EXIT, {:undef, [{Mesh.Actors.ActorOwner, :call, [1, 2], []}]}}}");
}

TEST(casts_reach_c_processes)
{
    struct stage *s = *state;
    const int before = gate_count(&parked);
    beam_expect(&s->beam, CAST("sku_1", "%{qty: 4}"), ":ok");
    beam_expect(&s->beam, OWNER(":cast", "[\"sku_1\", %{qty: 5}, MyApp.Pricer, :pricing]"), ":ok");
    beam_expect(&s->beam,
                ":rpc.cast(:\"" C_NODE "\", Mesh.Actors.ActorOwner, :cast, [\"x\", %{qty: 6}, MyApp.Pricer, "
                ":pricing, nil])",
                "true");
    gate_await(&parked, before + 3);
    assert_int_equal(atomic_load(&cast_total), 15);
    /* Elixir Mesh 0.1.4 has no clause for an error, so a refused cast makes the rpc exit. */
    beam_expect(&s->beam, OWNER(":cast", "[\"a\", 1, MyApp.Pricer, :nothing, nil]"),
                "{:badrpc, {:EXIT, :nocapability}}");
}

/* The older form of rpc is a call to rex, which passes through the node's OTP services. */
TEST(call_through_rex_is_served)
{
    struct stage *s = *state;
    beam_expect(&s->beam,
                "{:ok, pid, r} = GenServer.call({:rex, :\"" C_NODE "\"}, {:call, Mesh.Actors.ActorOwner, :call, "
                "[\"old\", %{qty: 2}, MyApp.Pricer, :pricing, nil], Process.group_leader()}); {node(pid), r}",
                "{:\"" C_NODE "\", {:price, 10, 2}}");
    beam_expect(&s->beam,
                "GenServer.call({:rex, :\"" C_NODE "\"}, {:call, Mesh.Actors.ActorOwner, :call, "
                "[\"old\", 1, MyApp.Pricer, :none, nil], Process.group_leader()})",
                "{:error, :nocapability}");
}

/* The first caller gives up on its own. Only a caller that waits longer than 5 s gets the C node's timeout. */
TEST(unanswered_call_times_out_after_five_seconds)
{
    struct stage *s = *state;
    const int before = gate_count(&parked);
    beam_expect(&s->beam,
                ":rpc.call(:\"" C_NODE "\", Mesh.Actors.ActorOwner, :call, [\"never\", :never, MyApp.Pricer, "
                ":pricing, nil], 30)",
                "{:badrpc, :timeout}");
    gate_await(&parked, before + 1);
    const uint64_t began_ms = now_ms();
    beam_expect(&s->beam, OWNER(":call", "[\"never\", :never, MyApp.Pricer, :pricing, nil]"),
                "{:badrpc, {:EXIT, {:timeout, {Mesh.Actors.ActorOwner, :call, 5}}}}");
    assert_true(now_ms() - began_ms >= 4900);
}

static void await_nodes_for(mesh_node *node, size_t count)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    for (size_t seen = 0; seen != count;) {
        mesh_names *names;
        assert_true(now_ms() < until_ms);
        assert_int_equal(mesh_nodes_for(node, "pricing", &names), MESH_OK);
        seen = names->count;
        mesh_names_free(names);
        assert_int_equal(mesh_wait_for(node, 1, PATIENCE_MS), MESH_OK);
    }
}

/* A second C node owns half of the ids, but the BEAM knows only the first. */
TEST(non_owner_forwards_the_call)
{
    struct stage *s = *state;
    s->d = start_node(D_NODE);
    nodes_connect(s->c, s->d);
    await_nodes_for(s->c, 2);
    beam_expect(&s->beam,
                "all = for n <- 1..200, do: Mesh.call(%Mesh.Request{module: MyApp.Pricer, id: \"many_#{n}\", payload: "
                ":where, capability: :pricing}); "
                "{Enum.all?(all, fn {:ok, pid, where} -> node(pid) == where end), "
                "all |> Enum.map(&elem(&1, 2)) |> Enum.uniq() |> Enum.sort()}",
                "{true, [:\"" C_NODE "\", :\"" D_NODE "\"]}");
    beam_expect(
        &s->beam,
        "Enum.uniq(for n <- 1..200, do: Mesh.call(%Mesh.Request{module: MyApp.None, id: \"m#{n}\", "
        "payload: 1, capability: :pricing})) |> Enum.map(fn {:error, {:undef, [{m, f, _, _} | _]}} -> {m, f} end)",
        "[{MyApp.None, :start_link}]");
    beam_expect(
        &s->beam,
        "Enum.uniq(for n <- 1..50, do: with({:error, {:rpc_failed, {:EXIT, {{why, {GenServer, :call, [_, :crash, "
        "5000]}}, _}}}} <- Mesh.call(%Mesh.Request{module: MyApp.Pricer, id: \"k#{n}\", payload: :crash, capability: "
        ":pricing}), do: why))",
        "[boom: 1]");
}

TEST(five_hundred_concurrent_callers_are_served)
{
    struct stage *s = *state;
    beam_expect(&s->beam,
                "1..500 |> Enum.map(fn n -> Task.async(fn -> for k <- 1..20 do {:ok, _, {:echo, ^n, ^k}} = "
                "Mesh.call(%Mesh.Request{module: MyApp.Pricer, id: \"load_#{rem(n, 50)}\", payload: {:echo, {:echo, n, "
                "k}}, capability: :pricing}) end; 20 end) end) |> Task.await_many(60_000) |> Enum.sum()",
                "10000");
}

int main(void)
{
    beam_require_elixir();
    return cases_run(start, stop);
}
