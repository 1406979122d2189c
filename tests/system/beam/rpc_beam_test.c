/* System tests of mesh_export: a real BEAM calls C functions through rpc and erpc. */
#include <stdio.h>
#include <string.h>

#include "support/net/beam.h"
#include "support/net/nodes.h"

#define C_NODE "c@127.0.0.1"
#define D_NODE "d@127.0.0.1"
#define BEAM "va@127.0.0.1"

/* ---- the functions ---- */

static mesh_from kept; /* written by later(), read by pay() */
static struct gate noted = GATE_INIT;

static int answer(mesh_from from, mesh_buf *buf, int built)
{
    int rc = built == MESH_OK ? mesh_reply(from, mesh_buf_term(buf)) : built;
    mesh_buf_fini(buf);
    return rc;
}

static int quote(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_bytes sku;
    int64_t quantity;
    mesh_buf buf;
    (void)node;
    if (mesh_match(args, "[~b, ~i]", &sku, &quantity) != MESH_OK)
        return MESH_EINVAL;
    mesh_buf_init(&buf);
    return answer(from, &buf, mesh_build(&buf, "{:ok, ~b, ~i}", sku, quantity * *(const int *)context));
}

static int sum(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    int64_t a, b;
    mesh_buf buf;
    (void)context;
    (void)node;
    if (mesh_match(args, "[~i, ~i]", &a, &b) != MESH_OK)
        return MESH_EINVAL;
    mesh_buf_init(&buf);
    return answer(from, &buf, mesh_build(&buf, "~i", a + b));
}

/* Calls a process, which suspends this function. */
static int counted(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_buf buf;
    (void)context;
    (void)args;
    mesh_buf_init(&buf);
    return answer(from, &buf, mesh_build(&buf, "~i", act_number(node, "counter", act_add, NULL)));
}

static int later(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context;
    (void)node;
    (void)args;
    kept = from;
    gate_add(&noted);
    return MESH_OK;
}

static int pay(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_buf buf;
    (void)context;
    (void)node;
    (void)args;
    mesh_buf_init(&buf);
    mesh_build(&buf, ":paid");
    const int paid = mesh_reply(kept, mesh_buf_term(&buf));
    mesh_buf_clear(&buf);
    return answer(from, &buf, mesh_build(&buf, "~a", mesh_error_name(paid)));
}

static int drop(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context;
    (void)node;
    (void)args;
    return mesh_from_drop(from);
}

static int note(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context;
    (void)node;
    (void)args;
    gate_add(&noted);
    return mesh_from_drop(from);
}

static int echo(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_reader r = mesh_reader_of(args);
    uint32_t count;
    mesh_term term;
    (void)context;
    (void)node;
    if (mesh_read_list(&r, &count) != MESH_OK || mesh_read_term(&r, &term) != MESH_OK)
        return MESH_EINVAL;
    return mesh_reply(from, term);
}

/* ---- the nodes ---- */

struct stage {
    pid_t epmd;
    struct beam beam;
    mesh_node *c, *d;
};

static int price = 7;

static const struct {
    const char *name;
    uint32_t arity;
    mesh_export_fn fn;
    void *context;
} functions[] = {{"quote", 2, quote, &price}, {"sum", 2, sum, NULL},  {"counted", 0, counted, NULL},
                 {"later", 0, later, NULL},   {"pay", 0, pay, NULL},  {"drop", 0, drop, NULL},
                 {"note", 1, note, NULL},     {"echo", 1, echo, NULL}};

static void export_all(mesh_node *node)
{
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        assert_int_equal(mesh_export(node, "Elixir.MyApp.Pricing", functions[i].name, functions[i].arity,
                                     functions[i].fn, functions[i].context),
                         MESH_OK);
}

static int start(void **state)
{
    static struct stage s;
    const uint16_t port = free_port();
    s.epmd = beam_start_epmd(port);
    beam_start(&s.beam, "-name", BEAM, COOKIE, port);
    nodes_use_epmd(port);
    nodes_limit(2 << 20);
    s.c = nodes_start(C_NODE, NULL, NULL);
    export_all(s.c);
    assert_int_equal(mesh_register_capability(s.c, "test", NULL), MESH_OK);
    s.d = nodes_start(D_NODE, &(mesh_cluster_options){.size = sizeof(mesh_cluster_options), .hidden = true}, NULL);
    export_all(s.d);
    beam_expect(&s.beam, "net_adm:ping('" C_NODE "')", "pong");
    beam_expect(&s.beam, "net_kernel:connect_node('" D_NODE "')", "true");
    *state = &s;
    return 0;
}

static int stop(void **state)
{
    struct stage *s = *state;
    if (s == NULL)
        return 0;
    agent_stop(s->c);
    agent_stop(s->d);
    beam_stop(&s->beam);
    beam_kill_program(s->epmd);
    return 0;
}

#define PRICING "'Elixir.MyApp.Pricing'"
#define RPC(function, args) "rpc:call('" C_NODE "', " PRICING ", " function ", " args ")"
#define ERPC(function, args) "erpc:call('" C_NODE "', " PRICING ", " function ", " args ")"

TEST(exported_functions_return_values)
{
    struct stage *s = *state;
    beam_expect(&s->beam, RPC("quote", "[<<\"s\">>, 3]"), "{ok,<<115>>,21}");
    beam_expect(&s->beam, ERPC("quote", "[<<\"s\">>, 3]"), "{ok,<<115>>,21}");
    beam_expect(&s->beam, RPC("sum", "[1, 2]"), "3");
    beam_expect(&s->beam, RPC("counted", "[]"), "1");
    beam_expect(&s->beam, "rpc:block_call('" C_NODE "', " PRICING ", sum, [3, 4])", "7");
    beam_expect(&s->beam, "gen_server:call({rex, '" C_NODE "'}, {call, " PRICING ", sum, [3, 5], group_leader()})",
                "8");
    beam_expect(&s->beam, "B = binary:copy(<<\"0123456789abcdef\">>, 65536), " ERPC("echo", "[B]") " =:= B", "true");
}

TEST(errors_become_badrpc_or_exceptions)
{
    struct stage *s = *state;
    beam_expect(&s->beam, RPC("quote", "[1, 2]"), "{badrpc,{'EXIT',{inval,[{'Elixir.MyApp.Pricing',quote,2,[]}]}}}");
    beam_expect(&s->beam, "try " ERPC("quote", "[1, 2]") " catch error:E -> E end",
                "{exception,inval,[{'Elixir.MyApp.Pricing',quote,2,[]}]}");
    beam_expect(&s->beam, RPC("drop", "[]"), "{badrpc,{'EXIT',noreply}}");
    beam_expect(&s->beam, RPC("none", "[1, 2]"), "{badrpc,{'EXIT',{undef,[{'Elixir.MyApp.Pricing',none,[1,2],[]}]}}}");
    beam_expect(&s->beam, RPC("quote", "[1]"), "{badrpc,{'EXIT',{undef,[{'Elixir.MyApp.Pricing',quote,[1],[]}]}}}");
    beam_expect(&s->beam,
                "try " ERPC("none", "[]") " catch error:{exception, undef, [{M, F, A, []} | _]} -> {M, F, A} end",
                "{'Elixir.MyApp.Pricing',none,[]}");
    beam_expect(&s->beam, "gen_server:call({rex, '" C_NODE "'}, {call, " PRICING ", quote, [1, 2], group_leader()})",
                "{badrpc,{'EXIT',{inval,[{'Elixir.MyApp.Pricing',quote,2,[]}]}}}");
}

TEST(casts_and_spawns_run_exported_functions)
{
    struct stage *s = *state;
    const int before = gate_count(&noted);
    beam_expect(&s->beam, "rpc:cast('" C_NODE "', " PRICING ", note, [a])", "true");
    beam_expect(&s->beam, "erpc:cast('" C_NODE "', " PRICING ", note, [b])", "ok");
    beam_expect(&s->beam, "is_pid(spawn('" C_NODE "', " PRICING ", note, [c]))", "true");
    beam_expect(&s->beam, "erpc:cast('" C_NODE "', " PRICING ", none, [b])", "ok");
    beam_expect(&s->beam,
                "{P, R} = spawn_monitor('" C_NODE "', " PRICING ", sum, [1, 2]), "
                "receive {'DOWN', R, process, P, Why} -> Why end",
                "normal");
    beam_expect(&s->beam, "[rpc:cast('" C_NODE "', " PRICING ", note, [N]) || N <- lists:seq(1, 2000)], ok", "ok");
    gate_await(&noted, before + 3 + 2000);
}

TEST(async_calls_and_multicall_are_served)
{
    struct stage *s = *state;
    beam_expect(&s->beam,
                "K = rpc:async_call('" C_NODE "', " PRICING ", sum, [1, 2]), "
                "Q = erpc:send_request('" C_NODE "', " PRICING ", sum, [3, 4]), {rpc:yield(K), "
                "erpc:receive_response(Q)}",
                "{3,7}");
    /* A hidden node exports functions too, and a BEAM reports undef in the same way. */
    beam_expect(&s->beam, "erpc:multicall(['" C_NODE "', '" D_NODE "', node()], erlang, length, [[1]])",
                "[{error,{exception,undef,[{erlang,length,[[1]],[]}]}},{error,{exception,undef,[{erlang,length,[[1]],[]"
                "}]}},{ok,1}]");
    beam_expect(&s->beam,
                "[A, B2, {error, {exception, undef, [{_, sum, [1, 2], _} | _]}}] = "
                "erpc:multicall(['" C_NODE "', '" D_NODE "', node()], " PRICING ", sum, [1, 2]), [A, B2]",
                "[{ok,3},{ok,3}]");
    beam_expect(&s->beam, "rpc:multicall(['" C_NODE "', '" D_NODE "', 'no@127.0.0.1'], " PRICING ", sum, [1, 2])",
                "{[3,3],['no@127.0.0.1']}");
    beam_expect(
        &s->beam,
        "Me = self(), [spawn(fun() -> Me ! {N, [" ERPC(
            "sum", "[N, M]") " || M <- lists:seq(1, 50)]} "
                             "end) || N <- lists:seq(1, 100)], "
                             "lists:all(fun(N) -> receive {N, L} -> L =:= [N + M || M <- lists:seq(1, 50)] end end, "
                             "lists:seq(1, 100))",
        "true");
}

/* The caller times out; the late reply is dropped and leaves nothing behind. */
TEST(reply_after_a_timeout_is_dropped)
{
    struct stage *s = *state;
    const int before = gate_count(&noted);
    beam_expect(&s->beam, "rpc:call('" C_NODE "', " PRICING ", later, [], 20)", "{badrpc,timeout}");
    gate_await(&noted, before + 1);
    beam_expect(&s->beam, RPC("pay", "[]"), "'MESH_OK'");
    beam_expect(&s->beam, RPC("pay", "[]"), "'MESH_EREPLIED'");
    beam_expect(&s->beam, "receive X -> X after 50 -> nothing end", "nothing");
    beam_expect(&s->beam, "put(k, rpc:async_call('" C_NODE "', " PRICING ", later, [])), ok", "ok");
    gate_await(&noted, before + 2);
    beam_expect(&s->beam, "'MESH_OK' = " RPC("pay", "[]") ", rpc:yield(get(k))", "paid");
    /* Repeats the deferred reply through the older protocol of rex. */
    beam_expect(&s->beam,
                "put(k, gen_server:send_request({rex, '" C_NODE "'}, {call, " PRICING
                ", later, [], group_leader()})), ok",
                "ok");
    gate_await(&noted, before + 3);
    beam_expect(&s->beam, "'MESH_OK' = " RPC("pay", "[]") ", gen_server:receive_response(get(k), 60000)",
                "{reply,paid}");
}

/* Calls a BEAM function from C, and checks the error and the result. */
static void ask_beam(const struct stage *s, const char *module, const char *function, const char *args,
                     uint32_t timeout_ms, int error, const char *wanted)
{
    mesh_buf list, value;
    char text[200];
    size_t column = 0;
    mesh_buf_init(&list);
    mesh_buf_init(&value);
    assert_int_equal(mesh_parse(args, strlen(args), &list, &column), MESH_OK);
    assert_int_equal(mesh_rpc(s->c, BEAM, module, function, mesh_buf_term(&list), timeout_ms, &value), error);
    if (wanted != NULL)
        assert_string_equal(mesh_inspect_text(mesh_buf_term(&value), text, sizeof text), wanted);
    mesh_buf_fini(&list);
    mesh_buf_fini(&value);
}

TEST(c_calls_a_beam)
{
    const struct stage *s = *state;
    ask_beam(s, "erlang", "node", "[]", PATIENCE_MS, MESH_OK, ":\"" BEAM "\"");
    ask_beam(s, "lists", "seq", "[1, 9, 4]", PATIENCE_MS, MESH_OK, "[1, 5, 9]");
    ask_beam(s, "erlang", "throw", "[:ball]", PATIENCE_MS, MESH_OK, ":ball"); /* rpc:call returns a thrown value too */
    ask_beam(s, "lists", "nothing", "[1]", PATIENCE_MS, MESH_ECRASHED,
             "{:EXIT, {:undef, [{:lists, :nothing, [1], []}]}}");
    ask_beam(s, "timer", "sleep", "[60000]", 50, MESH_ETIMEOUT, NULL);
}

/* OTP's logger drops the events of a process whose group leader is on another node. */
TEST(a_called_function_has_a_local_group_leader)
{
    const struct stage *s = *state;
    mesh_buf value;
    mesh_pid leader;
    assert_int_equal(mesh_rpcf(s->c, BEAM, "erlang", "group_leader", PATIENCE_MS, &value, "[]"), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "~p", &leader), MESH_OK);
    assert_string_equal(leader.node, BEAM);
    mesh_buf_fini(&value);
}

/* An oversized request or reply fails with an error, in both directions. */
TEST(oversized_message_is_rejected_without_disconnecting)
{
    struct stage *s = *state;
    beam_expect(&s->beam, "put(b, binary:copy(<<0>>, 3000000)), erlang:monitor_node('" C_NODE "', true)", "true");
    beam_expect(&s->beam, "try " ERPC("echo", "[get(b)]") " catch error:E -> E end", "{erpc,system_limit}");
    beam_expect(&s->beam,
                "try gen_server:call({rex, '" C_NODE "'}, {call, " PRICING
                ", echo, [get(b)], group_leader()}) catch exit:{E, _} -> E end",
                "toobig");
    beam_expect(&s->beam, "{any, '" C_NODE "'} ! get(b), " RPC("sum", "[1, 2]"), "3");
    ask_beam(s, "binary", "copy", "[\"x\", 3000000]", PATIENCE_MS, MESH_ECRASHED, ":toobig");
    beam_expect(&s->beam, "receive X -> X after 0 -> connected end", "connected");
}

TEST(unexported_function_is_undef)
{
    struct stage *s = *state;
    assert_int_equal(mesh_unexport(s->c, "Elixir.MyApp.Pricing", "sum", 2, PATIENCE_MS), MESH_OK);
    beam_expect(&s->beam, RPC("sum", "[1, 2]"), "{badrpc,{'EXIT',{undef,[{'Elixir.MyApp.Pricing',sum,[1,2],[]}]}}}");
    assert_int_equal(mesh_export(s->c, "Elixir.MyApp.Pricing", "sum", 2, sum, NULL), MESH_OK);
    beam_expect(&s->beam, RPC("sum", "[1, 2]"), "3");
}

#define ASK(module, function, args) "rpc:call('" C_NODE "', " module ", " function ", " args ")"

/* The functions that monitoring tools call on every node, by their Erlang and Elixir names. */
TEST(standard_monitoring_calls_are_served)
{
    struct stage *s = *state;
    beam_expect(&s->beam,
                "true = is_integer(" RPC("counted", "[]") "), [P | _] = " ASK(
                    "erlang", "processes", "[]") ", put(p, P), "
                                                 "{node(P), " ASK("'Elixir.Process'", "'alive?'", "[P]") ", " ASK(
                                                     "erlang", "is_process_alive", "[P]") "}",
                "{'" C_NODE "',true,true}");
    beam_expect(&s->beam,
                ASK("erlang", "process_info", "[get(p), [message_queue_len, registered_name, status, links]]"),
                "[{message_queue_len,0},{registered_name,[]},{status,waiting},{links,[]}]");
    beam_expect(&s->beam, ASK("erlang", "process_info", "[get(p), registered_name]"), "[]");
    beam_expect(&s->beam, ASK("'Elixir.Process'", "info", "[get(p), registered_name]"), "{registered_name,[]}");
    /* process_info lists remote links and monitors too. */
    beam_expect(&s->beam,
                "R = monitor(process, get(p)), link(get(p)), Me = self(), I = " ASK(
                    "erlang", "process_info",
                    "[get(p), [links, monitored_by, monitors, trap_exit]]") ", unlink(get(p)), "
                                                                            "demonitor(R), I =:= [{links, [Me]}, "
                                                                            "{monitored_by, [Me]}, {monitors, []}, "
                                                                            "{trap_exit, false}]",
                "true");
    beam_expect(&s->beam, "{_, D} = " ASK("erlang", "process_info", "[get(p), dictionary]") ", lists:last(D)",
                "{mesh_capability,<<116,101,115,116>>}");
    beam_expect(&s->beam,
                "M = " ASK("erlang", "memory", "[]") ", T = proplists:get_value(total, M), "
                                                     "true = T > proplists:get_value(processes, M), T > 1000000",
                "true");
    beam_expect(&s->beam, ASK("erlang", "system_info", "[process_count]") " >= 1", "true");
    beam_expect(&s->beam, "{badrpc, {'EXIT', {Why, _}}} = " ASK("erlang", "system_info", "[nothing]") ", Why",
                "badarg");
    beam_expect(&s->beam, "lists:member(node(), " ASK("erlang", "nodes", "[]") ")", "true");
    /* The BEAM sends a list of bytes as a string, even a list of arguments. */
    beam_expect(&s->beam, ASK("erlang", "system_time", "[1]") " < os:system_time(2)", "true");
    beam_expect(&s->beam, "is_list(" ASK("erlang", "nodes", "[[1, 2]]") ")", "false");
    beam_expect(
        &s->beam,
        "[" ASK("code", "ensure_loaded", "[recon]") ", " ASK("code", "load_binary", "[recon, \"\", <<>>]") ", " ASK(
            "erlang", "function_exported", "[" PRICING ", quote, 2]") ", " ASK("ets", "all", "[]") "]",
        "[{error,nofile},{error,badfile},true,[]]");
    /* A hidden node serves these functions too. A program's export overrides a built-in function of the same name. */
    beam_expect(&s->beam, "rpc:call('" D_NODE "', erlang, node, [])", "'" D_NODE "'");
    assert_int_equal(mesh_export(s->c, "ets", "all", 0, counted, NULL), MESH_OK);
    beam_expect(&s->beam,
                "is_integer(" ASK("ets", "all", "[]") ") andalso "
                                                      "is_integer(gen_server:call({rex, '" C_NODE
                                                      "'}, {call, ets, all, [], group_leader()}))",
                "true");
    assert_int_equal(mesh_unexport(s->c, "ets", "all", 0, PATIENCE_MS), MESH_OK);
    beam_expect(&s->beam, "exit(get(p), kill)", "true");
    beam_await(&s->beam, ASK("erlang", "is_process_alive", "[get(p)]"), "false");
    beam_expect(&s->beam, ASK("'Elixir.Process'", "info", "[get(p)]"), "nil");
}

#define DASHBOARD "'Elixir.Phoenix.LiveDashboard.SystemInfo'"

/* LiveDashboard 0.7 and 0.8 load their own module on the node, and then call it. */
TEST(live_dashboard_calls_are_served)
{
    struct stage *s = *state;
    beam_expect(&s->beam,
                "{file, _} = " ASK("code", "is_loaded", "[" DASHBOARD "]") ", is_integer(" RPC("counted", "[]") ")",
                "true");
    beam_expect(&s->beam,
                "#{dashboard_running := false, applications := As} = maps:fold(fun(K, V, M) -> M#{case K of "
                "'dashboard_running?' -> dashboard_running; _ -> K end => V} end, #{}, " ASK(
                    DASHBOARD, "capabilities_callback", "[[{application, os_mon}, {process, repo}]]") "), As",
                "[os_mon]");
    beam_expect(&s->beam,
                "#{system_usage := #{processes := N, memory := #{total := T, other := O}}, environment := E} = " ASK(
                    DASHBOARD, "info_callback", "[[<<\"HOME\">>], phoenix]") ", {N >= 1, T >= O, E}",
                "{true,true,[{<<72,79,77,69>>,nil}]}");
    beam_expect(
        &s->beam,
        "{[I], 1, _} = " ASK(DASHBOARD, "processes_callback",
                             "[<<\"counter\">>, memory, desc, 50, nil]") ", put(p, "
                                                                         "proplists:get_value(pid, I)), "
                                                                         "proplists:get_value(message_queue_len, I)",
        "0");
    beam_expect(&s->beam,
                "{ok, I} = " ASK(DASHBOARD, "process_info_callback", "[get(p)]") ", [proplists:get_value(K, I) || K <- "
                                                                                 "[label, status, ancestors]]",
                "[<<99,111,117,110,116,101,114>>,waiting,[]]");
    beam_expect(&s->beam, ASK(DASHBOARD, "processes_callback", "[<<\"nobody\">>, memory, desc, 50, nil]"),
                "{[],0,#{}}");
    beam_expect(&s->beam, ASK(DASHBOARD, "ets_callback", "[nil, memory, desc, 50]"), "{[],0}");
}

/* observer and etop spawn functions on the node, which send their results back. */
TEST(observer_and_etop_calls_are_served)
{
    struct stage *s = *state;
    beam_expect(&s->beam, "process_flag(trap_exit, true), {ok, _} = " ASK("observer_backend", "vsn", "[]") ", ok",
                "ok");
    beam_expect(&s->beam,
                "P = spawn_link('" C_NODE "', observer_backend, procs_info, [self()]), receive {procs_info, P, L} -> "
                "receive {'EXIT', P, Why} -> {element(1, hd(L)), Why} end end",
                "{etop_proc_info,normal}");
    beam_expect(&s->beam,
                "P = spawn_link('" C_NODE "', observer_backend, etop_collect, [self()]), receive {P, I} -> receive "
                "{'EXIT', P, Why} -> {element(1, I), Why} end end",
                "{etop_info,normal}");
    beam_expect(&s->beam,
                "P = spawn_link('" C_NODE
                "', observer_backend, fetch_stats, [self(), 100]), receive {stats, 1, [{1, _, "
                "_}], _, _} -> P ! stop end, receive {'EXIT', P, Why} -> Why end",
                "normal");
    beam_expect(&s->beam,
                "{ok, A} = " ASK("appmon_info", "start_link2",
                                 "[self(), self(), []]") ", gen_server:cast(A, {self(), app, "
                                                         "mesh, true, []}), receive {delivery, A, app, mesh, {Root, "
                                                         "Ps, _, _}} -> {Root, length(Ps) > 1} end",
                "{[109,101,115,104],true}");
    beam_expect(&s->beam,
                "P = spawn_link('" C_NODE
                "', dbg, do_relay, [self(), {port, x}]), receive {started, P} -> exit(P, kill) end, "
                "receive {'EXIT', P, Why} -> Why end",
                "normal");
    beam_expect(&s->beam, "process_flag(trap_exit, false), receive X -> X after 0 -> nothing end", "nothing");
}

/* Unanswered calls fail when the node stops. */
TEST(pending_calls_end_when_the_node_stops)
{
    struct stage *s = *state;
    const int before = gate_count(&noted);
    mesh_node *e = nodes_start("e@127.0.0.1", NULL, NULL);
    export_all(e);
    beam_expect(&s->beam, "net_adm:ping('e@127.0.0.1')", "pong");
    beam_expect(&s->beam, "put(k, rpc:async_call('e@127.0.0.1', " PRICING ", later, [])), ok", "ok");
    gate_await(&noted, before + 1);
    agent_stop(e);
    beam_expect(&s->beam, "rpc:yield(get(k))", "{badrpc,{'EXIT',noreply}}");
    /* A reply to a disconnected node is dropped. */
    beam_expect(&s->beam, "spawn(fun() -> " RPC("later", "[]") " end), ok", "ok");
    gate_await(&noted, before + 2);
    beam_expect(&s->beam, "erlang:disconnect_node('" C_NODE "')", "true");
    beam_expect(&s->beam, RPC("pay", "[]"), "'MESH_OK'");
}

int main(void)
{
    beam_require();
    return cases_run(start, stop);
}
