/* System tests of groups and topics whose members are both C processes and processes of a real BEAM.
 *
 * A test process emulates the PG2 adapter of phoenix_pubsub 2.0 to 2.2. It is registered under the adapter's name and
 * joins the group of that name, delivers incoming messages to local subscribers, and forwards broadcasts to the other
 * members. */
#include <sched.h>
#include <stdio.h>
#include <string.h>

#include "net/groups/groups.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/net/pair.h"

#define C_NODE "c@127.0.0.1"
#define ADAPTER "'Elixir.Mesh.PubSub.Adapter'"
#define PUBSUB "'Elixir.Phoenix.PubSub'"

/* ---- The process in C ---- */

/* Obeys the commands {join, Scope, Group}, {leave, Scope, Group}, {tell, Scope, Group, Message}, {hear, Topic} and
 * {publish, Topic, Message}. After {report, Pid}, it forwards every other message to Pid as {heard, Message}. */
static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_pid *reports = state;
    mesh_node *node = mesh_process_node(self);
    mesh_bytes scope, topic;
    mesh_term group, what;
    char name[64] = "";
    if (mesh_match(message, "{:join, ~a, ~t}", &scope, &group) == MESH_OK)
        return mesh_group_join(self, memcpy(name, scope.data, scope.len), group);
    if (mesh_match(message, "{:leave, ~a, ~t}", &scope, &group) == MESH_OK)
        return mesh_group_leave(self, memcpy(name, scope.data, scope.len), group);
    if (mesh_match(message, "{:tell, ~a, ~t, ~t}", &scope, &group, &what) == MESH_OK)
        return mesh_group_send(node, memcpy(name, scope.data, scope.len), group, what);
    if (mesh_match(message, "{:hear, ~b}", &topic) == MESH_OK)
        return mesh_subscribe(self, topic);
    if (mesh_match(message, "{:publish, ~b, ~t}", &topic, &what) == MESH_OK)
        return mesh_publish(node, topic, what);
    if (mesh_match(message, "{:report, ~p}", reports) == MESH_OK)
        return MESH_OK;
    return mesh_sendf(node, reports, "{:heard, ~t}", message);
}

static const mesh_module member = {.size = sizeof member,
                                   .name = "Member",
                                   .state_size = sizeof(mesh_pid),
                                   .handle_call = reply_with_message,
                                   .handle_info = handle_info};

/* ---- The BEAM ---- */

static void expect(struct pair *p, const char *expressions, const char *wanted)
{
    beam_expect(&p->beam, expressions, wanted);
}

/* Erlang helpers. h:p(Id) returns the pid of a C process. h:who(Scope, Group, N) waits until the group has N members,
 * and returns for each whether it is on the BEAM. */
static const char *const helpers[] = {
    "-module(h).",
    "-compile(export_all).",
    "-compile(nowarn_export_all).",
    "p(Id) -> {ok, Pid, _} = gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Member', Id, hello}), "
    "Pid ! {report, self()}, Pid.",
    "who(Scope, Group, N) -> {Ref, Now} = pg:monitor(Scope, Group), wait(Scope, Group, N, Ref, Now).",
    "wait(Scope, _, N, Ref, All) when length(All) =:= N -> pg:demonitor(Scope, Ref), "
    "lists:sort([node(X) =:= node() || X <- All]); "
    "wait(Scope, Group, N, Ref, All) -> receive {Ref, join, Group, Pids} -> wait(Scope, Group, N, Ref, Pids ++ All); "
    "{Ref, leave, Group, Pids} -> wait(Scope, Group, N, Ref, All -- Pids) after 20000 -> {late, All} end."};

static int start(void **state)
{
    static struct pair p;
    pair_start(&p, "va@127.0.0.1", C_NODE);
    serve_module(p.node, &member, "test");
    expect(&p, "net_adm:ping('" C_NODE "')", "pong");
    beam_module(&p.beam, "h", helpers, sizeof helpers / sizeof *helpers);
    *state = &p;
    return 0;
}

TEST(c_and_beam_processes_share_a_group)
{
    struct pair *p = *state;
    expect(p,
           "{ok, _} = pg:start(pg), A = h:p(<<\"a\">>), ok = pg:join(room, self()), A ! {join, pg, room}, h:who(pg, "
           "room, 2)",
           "[false,true]");
    expect(p, "[X ! hi || X <- pg:get_members(room)], receive hi -> receive {heard, hi} -> both end end", "both");
    expect(p, "A = h:p(<<\"a\">>), A ! {tell, pg, room, ho}, receive ho -> receive {heard, ho} -> both end end",
           "both");
    expect(p, "A = h:p(<<\"a\">>), A ! {leave, pg, room}, h:who(pg, room, 1)", "[true]");
    expect(p,
           "A = h:p(<<\"a\">>), A ! {join, pg, room}, A ! {join, pg, {any, #{term => [1, 2]}}}, h:who(pg, {any, #{term "
           "=> [1, 2]}}, 1)",
           "[false]");
    expect(p, "A = h:p(<<\"a\">>), exit(A, kill), {h:who(pg, room, 1), h:who(pg, {any, #{term => [1, 2]}}, 0)}",
           "{[true],[]}");
}

/* The scope starts on the C node first. Then the BEAM's scope process is killed, which removes its members, and is
 * restarted. */
TEST(scopes_have_separate_members)
{
    struct pair *p = *state;
    size_t count = 0;
    mesh_buf group;
    expect(p, "B = h:p(<<\"b\">>), B ! {join, other, room}, gen_server:call(B, x)", "x");
    expect(p, "{ok, O} = pg:start(other), h:who(other, room, 1)", "[false]");
    expect(
        p,
        "B = h:p(<<\"b\">>), pg:join(other, [1, 2], self()), B ! {tell, other, [1, 2], found}, receive found -> ok end",
        "ok");
    expect(p,
           "B = h:p(<<\"b\">>), O = whereis(other), exit(O, kill), M = monitor(process, O), receive {'DOWN', M, _, _, "
           "_} -> gen_server:call(B, y) end",
           "y");
    mesh_buf_init(&group);
    assert_int_equal(mesh_parse("[1, 2]", 6, &group, NULL), MESH_OK);
    assert_int_equal(mesh_group_members(p->node, "other", mesh_buf_term(&group), NULL, 0, &count), MESH_OK);
    assert_int_equal(count, 0);
    expect(p, "{ok, _} = pg:start(other), h:who(other, room, 1)", "[false]");
    mesh_buf_fini(&group);
}

static size_t count_members(struct pair *p, const char *scope)
{
    const mesh_term room = {.data = (const uint8_t *)"w\4room", .len = 6};
    size_t count = 0;
    assert_int_equal(mesh_group_members(p->node, scope, room, NULL, 0, &count), MESH_OK);
    return count;
}

/* Each first query is a round trip to the BEAM, so its earlier signals have arrived when the query returns. */
TEST(an_evicted_scope_leaves_no_monitors_on_the_beam)
{
    static const char monitors[] =
        "sys:get_state(brief), [{_, Out}, {_, In}] = process_info(whereis(brief), "
        "[monitors, monitored_by]), {length([P || {process, P} <- Out, node(P) =/= node()]), length(In)}";
    struct pair *p = *state;
    char scope[16];
    expect(p, "{ok, _} = pg:start(brief), pg:join(brief, room, self())", "ok");
    assert_int_equal(count_members(p, "brief"), 1);
    assert_int_equal(count_members(p, "unknown"), 0);
    expect(p, monitors, "{1,2}");
    for (int i = 0; i <= GROUPS_SCOPES_MAX; i++) {
        snprintf(scope, sizeof scope, "scope_%d", i);
        assert_int_equal(count_members(p, scope), 0);
    }
    expect(p, monitors, "{0,0}");
    assert_int_equal(count_members(p, "brief"), 1);
}

TEST(topics_interoperate_with_phoenix_pubsub)
{
    struct pair *p = *state;
    expect(p,
           "S = self(), spawn(fun() -> {ok, _} = pg:start(" PUBSUB "), register(" ADAPTER ", self()), "
           "[ok = pg:join(" PUBSUB ", G, self()) || G <- [" ADAPTER ", 'Elixir.Mesh.PubSub.Adapter_2']], S ! ready, "
           "(fun L() -> receive {forward_to_local, T, W, D} -> S ! {T, W, D}, L() end end)() end), "
           "receive ready -> ok end",
           "ok");
    expect(p, "C = h:p(<<\"c\">>), C ! {hear, <<\"news\">>}, h:who(" PUBSUB ", " ADAPTER ", 2)", "[false,true]");
    expect(p, "h:who(" PUBSUB ", 'Elixir.Mesh.PubSub.Adapter_2', 2)", "[false,true]");
    expect(p,
           "[X2 ! {forward_to_local, <<\"news\">>, G2, " PUBSUB "} || G2 <- [" ADAPTER
           ", 'Elixir.Mesh.PubSub.Adapter_2'], X2 <- pg:get_members(" PUBSUB ", G2), node(X2) =/= node()], "
           "[receive {heard, H} -> H end || _ <- [1, 2]]",
           "['Elixir.Mesh.PubSub.Adapter','Elixir.Mesh.PubSub.Adapter_2']");
    expect(p,
           "C = h:p(<<\"c\">>), C ! {publish, <<\"news\">>, #{n => 1}}, {receive {heard, H2} -> H2 end, receive "
           "{<<\"news\">>, N, D} -> "
           "{N, D} end}",
           "{#{n => 1},{#{n => 1},'Elixir.Phoenix.PubSub'}}");
}

/* The BEAM is killed, so its members send no leave. */
TEST(members_of_a_killed_node_are_removed)
{
    struct pair *p = *state;
    size_t count = 1;
    mesh_buf group;
    mesh_buf_init(&group);
    assert_int_equal(mesh_put_atom(&group, mesh_str("room")), MESH_OK);
    assert_int_equal(mesh_group_members(p->node, NULL, mesh_buf_term(&group), NULL, 0, &count), MESH_OK);
    assert_int_equal(count, 1);
    beam_send_input(&p->beam, "erlang:halt(1, [{flush, false}])");
    for (const uint64_t until_ms = beam_now_ms() + BEAM_DEADLINE_MS; count > 0; sched_yield()) {
        assert_true(beam_now_ms() < until_ms);
        assert_int_equal(mesh_group_members(p->node, NULL, mesh_buf_term(&group), NULL, 0, &count), MESH_OK);
    }
    mesh_buf_fini(&group);
}

int main(void)
{
    beam_require();
    return cases_run(start, pair_stop);
}
