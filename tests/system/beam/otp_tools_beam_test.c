/* System tests of C processes under OTP's standard tools: sys, aliases that drop late replies, asynchronous requests,
 * multi_call, and term ordering. */
#include <stdio.h>
#include <string.h>

#include "support/fixtures/setup.h"
#include "support/net/pair.h"

#define C_NODE "c@127.0.0.1"

enum { OWED_MAX = 512, SORTED_MAX = 4096 };

/* ---- The process ---- */

struct thing {
    int64_t n;
    mesh_from owed[OWED_MAX];
    uint32_t owes;
};

static struct gate inside = GATE_INIT, go = GATE_INIT;

static int answer(mesh_from from, int64_t n)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    int rc = mesh_build(&buf, "~i", n);
    rc = rc == MESH_OK ? mesh_reply(from, mesh_buf_term(&buf)) : rc;
    mesh_buf_fini(&buf);
    return rc;
}

static int by_order(const void *a, const void *b)
{
    return mesh_term_compare(*(const mesh_term *)a, *(const mesh_term *)b);
}

/* Replies with the elements of a list, sorted by Mesh's term order. */
static int sort(mesh_from from, mesh_term list)
{
    static mesh_term element[SORTED_MAX]; /* can be static, because only one process sorts */
    mesh_reader r = mesh_reader_of(list);
    mesh_buf sorted;
    uint32_t count = 0;
    mesh_buf_init(&sorted);
    int rc = mesh_read_list(&r, &count);
    if (count > SORTED_MAX)
        rc = MESH_ETOOBIG;
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        rc = mesh_read_term(&r, &element[i]);
    if (rc == MESH_OK)
        rc = mesh_put_list(&sorted, count);
    qsort(element, count, sizeof *element, by_order);
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        rc = mesh_put_term(&sorted, element[i]);
    if (rc == MESH_OK)
        rc = mesh_put_empty(&sorted);
    if (rc == MESH_OK)
        rc = mesh_reply(from, mesh_buf_term(&sorted));
    mesh_buf_fini(&sorted);
    return rc;
}

/* Answers with a reference that this node has made. */
static int answer_ref(mesh_process *self, mesh_from from, const mesh_pid *watched)
{
    mesh_ref ref;
    mesh_buf buf;
    mesh_buf_init(&buf);
    int rc = mesh_monitor(self, watched, &ref);
    rc = rc == MESH_OK ? mesh_build(&buf, "~r", &ref) : rc;
    rc = rc == MESH_OK ? mesh_reply(from, mesh_buf_term(&buf)) : rc;
    mesh_buf_fini(&buf);
    return rc;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct thing *t = state;
    mesh_term list;
    mesh_pid pid;
    if (mesh_match(message, ":inc") == MESH_OK)
        return answer(from, ++t->n);
    if (mesh_match(message, "{:sort, ~t}", &list) == MESH_OK)
        return sort(from, list);
    if (mesh_match(message, "{:ref, ~p}", &pid) == MESH_OK)
        return answer_ref(self, from, &pid);
    if (mesh_match(message, ":later") != MESH_OK || t->owes == OWED_MAX)
        return MESH_EINVAL;
    t->owed[t->owes++] = from;
    return MESH_OK;
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    struct thing *t = state;
    int64_t by;
    (void)self;
    if (mesh_match(message, "{:add, ~i}", &by) == MESH_OK) {
        t->n += by;
    } else if (mesh_match(message, ":hold") == MESH_OK) {
        gate_add(&inside);
        gate_await(&go, 1);
    } else if (mesh_match(message, ":pay") == MESH_OK) {
        while (t->owes > 0)
            answer(t->owed[--t->owes], -1);
    }
    return MESH_OK;
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct thing *t = state;
    (void)self;
    return mesh_build(out, "%{n: ~i}", t->n);
}

static const mesh_module thing_module = {.size = sizeof thing_module,
                                         .name = "Thing",
                                         .state_size = sizeof(struct thing),
                                         .handle_call = handle_call,
                                         .handle_cast = handle_cast,
                                         .snapshot = snapshot};
static const mesh_module plain_module = {
    .size = sizeof plain_module, .name = "Plain", .state_size = sizeof(struct thing), .handle_call = handle_call};

/* ---- The BEAM ---- */

static int start(void **state)
{
    static struct pair p;
    pair_start(&p, "va@127.0.0.1", C_NODE);
    assert_int_equal(mesh_register_module(p.node, &thing_module), MESH_OK);
    assert_int_equal(mesh_register_module(p.node, &plain_module), MESH_OK);
    assert_int_equal(mesh_register_capability(p.node, "test", NULL), MESH_OK);
    beam_expect(&p.beam, "net_adm:ping('" C_NODE "')", "pong");
    *state = &p;
    return 0;
}

static const struct beam *beam_of(void **state)
{
    struct pair *p = *state;
    return &p->beam;
}

/* An Erlang expression for the pid of the process with this module and id. Evaluating it increments the process's
 * count. */
#define PROCESS(module, id)                                                                                            \
    "(element(2, gen_server:call({mesh, '" C_NODE "'}, {call, test, '" module "', <<\"" id "\">>, inc})))"
#define THING(id) PROCESS("Thing", id)

/* ---- sys ---- */

TEST(sys_shows_the_snapshot)
{
    const struct beam *beam = beam_of(state);
    beam_expect(beam, "A = " THING("a") ", gen_server:cast(A, {add, 41}), {sys:get_state(A), sys:get_state(A, 60000)}",
                "{#{n => 42},#{n => 42}}");
    beam_expect(beam, "sys:get_state(" PROCESS("Plain", "p") ")", "no_snapshot");
    beam_expect(beam,
                "B = " THING("a") ", {status, B, {module, 'Thing'}, [[], running, B, [], "
                                  "[{header, H}, {data, [{\"Status\", S} | _]}, {data, [{\"State\", N}]}]]} = "
                                  "sys:get_status(B), {H =:= \"Status for a process of mesh\", S, N}",
                "{true,running,#{n => 43}}");
}

/* While a handler runs and a cast waits, a sys request is answered after both, and before any later message. */
TEST(sys_request_keeps_mailbox_order)
{
    const struct beam *beam = beam_of(state);
    char line[100];
    beam_send_input(beam, "A = " THING("busy") ", gen_server:cast(A, hold), gen_server:cast(A, {add, 2}), "
                                               "R = gen_server:send_request(A, inc), S = sys:get_state(A), "
                                               "{S, gen_server:receive_response(R, 60000)}");
    gate_await(&inside, 1);
    gate_add(&go);
    beam_read_result(beam, line, sizeof line);
    assert_string_equal(line, "{#{n => 4},{reply,4}}");
}

TEST(sys_requests_that_modify_are_rejected)
{
    const struct beam *beam = beam_of(state);
    beam_expect(beam,
                "A = " THING("c") ", F = fun(_) -> 0 end, {'EXIT', {{unknown_system_msg, {replace_state, F}}, _}} = "
                                  "(catch sys:replace_state(A, F)), {sys:suspend(A), sys:get_state(A)}",
                "{{error,{unknown_system_msg,suspend}},#{n => 1}}");
    beam_expect(beam, "{'EXIT', {What, _}} = (catch sys:get_state({mesh, '" C_NODE "'})), What",
                "{unknown_system_msg,get_state}");
    beam_expect(beam,
                "B = " THING("d") ", M = monitor(process, B), ok = gen_server:stop(B, over, 60000), "
                                  "receive {'DOWN', M, _, _, W} -> {W, (catch gen_server:stop(B))} end",
                "{over,{'EXIT',noproc}}");
}

/* ---- Replies ---- */

TEST(late_replies_are_dropped)
{
    const struct beam *beam = beam_of(state);
    beam_expect(beam,
                "T = " THING("t") ", Each = [catch gen_server:call(T, later, 0) || _ <- lists:seq(1, 500)], "
                                  "500 = length([x || {'EXIT', {timeout, _}} <- Each]), gen_server:cast(T, pay), "
                                  "{gen_server:call(T, inc), process_info(self(), messages)}",
                "{2,{messages,[]}}");
    /* The same with an explicit alias, as a library may use one. The alias ends with the monitor's DOWN or with the
     * first reply. */
    beam_expect(beam,
                "T = " THING("t") ", M = monitor(process, T, [{alias, reply_demonitor}]), "
                                  "T ! {'$gen_call', {self(), [alias | M]}, later}, demonitor(M, [flush]), "
                                  "gen_server:cast(T, pay), {gen_server:call(T, inc), process_info(self(), messages)}",
                "{4,{messages,[]}}");
}

TEST(requests_are_sent_and_awaited)
{
    const struct beam *beam = beam_of(state);
    beam_expect(beam,
                "T = " THING("r") ", A = gen_server:send_request(T, later), B = gen_server:send_request(T, inc), "
                                  "timeout = gen_server:wait_response(A, 0), {reply, N} = gen_server:wait_response(B, "
                                  "60000), gen_server:cast(T, pay), {N, gen_server:wait_response(A, 60000)}",
                "{2,{reply,-1}}");
    beam_expect(beam,
                "T = " THING("r") ", A = gen_server:send_request(T, later), timeout = gen_server:receive_response(A, "
                                  "0), gen_server:cast(T, pay), "
                                  "{gen_server:call(T, inc), process_info(self(), messages)}",
                "{4,{messages,[]}}");
    beam_expect(beam,
                "R = gen_server:send_request({mesh, '" C_NODE "'}, {call, test, 'Thing', <<\"r\">>, inc}), "
                "{reply, {ok, P, N}} = gen_server:wait_response(R, 60000), {node(P), N}",
                "{'" C_NODE "',5}");
    beam_expect(beam,
                "T = " THING("s") ", gen_server:stop(T), R = gen_server:send_request(T, inc), "
                                  "{error, {noproc, T}} = gen_server:wait_response(R, 60000), gone",
                "gone");
    /* Sends many requests at once, in a request id collection. */
    beam_expect(beam,
                "Ts = [element(2, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Thing', <<I, 0>>, inc})) || "
                "I <- lists:seq(1, 100)], Ids = lists:foldl(fun({T, I}, C) -> gen_server:send_request(T, inc, I, C) "
                "end, gen_server:reqids_new(), lists:zip(Ts, lists:seq(1, 100))), "
                "F = fun F(C, L) -> case gen_server:receive_response(C, 60000, true) of no_request -> L; "
                "{{reply, 2}, I, C2} -> F(C2, [I | L]) end end, lists:sort(F(Ids, [])) =:= lists:seq(1, 100)",
                "true");
}

TEST(multi_call_reaches_a_c_node)
{
    const struct beam *beam = beam_of(state);
    beam_expect(beam,
                "{[{'" C_NODE "', {ok, P, 1}}], Bad} = gen_server:multi_call(['" C_NODE "', node(), 'no@127.0.0.1'], "
                "mesh, {call, test, 'Thing', <<\"multi\">>, inc}, 60000), {node(P), lists:sort(Bad)}",
                "{'" C_NODE "',['no@127.0.0.1','va@127.0.0.1']}");
    beam_expect(beam,
                "{[], ['" C_NODE "']} = gen_server:multi_call(['" C_NODE "'], mesh, "
                "{call, test, 'Thing', <<\"multi\">>, later}, 20), T = " THING(
                    "multi") ", gen_server:cast(T, pay), "
                             "{gen_server:call(T, inc), process_info(self(), messages)}",
                "{3,{messages,[]}}");
    /* abcast is a cast to a name on many nodes. */
    beam_expect(beam,
                "abcast = gen_server:abcast(['" C_NODE "'], mesh, {cast, test, 'Thing', <<\"multi\">>, {add, 10}}), "
                "gen_server:call(" THING("multi") ", inc)",
                "15");
}

/* ---- The order ---- */

/* Erlang code that makes random pids, references and ports. It uses few numbers and nodes, so that they often agree in
 * part, and adds real ones from both sides. The last word of a reference is never 0: a BEAM treats it as equal to the
 * reference without that word, and no node makes such references. */
#define RANDOM                                                                                                         \
    "S = element(2, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Thing', <<\"sorter\">>, inc})), "              \
    "rand:seed(exsss, 42), U = fun(N) -> rand:uniform(N) - 1 end, "                                                    \
    "Number = fun() -> element(1 + U(4), {0, 1, U(16#FFFFFFFF), 16#FFFFFFFF}) end, "                                   \
    "Node = fun() -> A = element(1 + U(4), {<<\"a@h\">>, <<\"b@127.0.0.1\">>, <<\"" C_NODE "\">>, "                    \
    "<<\"va@127.0.0.1\">>}), <<119, (byte_size(A)), A/binary>> end, "                                                  \
    "Any = fun(B) -> binary_to_term(<<131, B/binary>>) end, "                                                          \
    "Pid = fun() -> Any(<<88, (Node())/binary, (Number()):32, (Number()):32, (1 + U(2)):32>>) end, "                   \
    "Port = fun() -> Any(<<120, (Node())/binary, (Number()):32, (Number()):32, (1 + U(2)):32>>) end, "                 \
    "Ref = fun() -> N = 1 + U(5), Any(<<90, N:16, (Node())/binary, (1 + U(2)):32, "                                    \
    "<< <<(Number()):32>> || _ <- lists:seq(2, N) >>/binary, (1 + U(3)):32>>) end, "                                   \
    "Times = fun(N, F) -> [F() || _ <- lists:seq(1, N)] end, "                                                         \
    "Things = [element(2, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Thing', <<I, 0>>, inc})) || "            \
    "I <- lists:seq(1, 50)], "                                                                                         \
    "Pids = processes() ++ Things ++ Times(1000, Pid), "                                                               \
    "Refs = Times(50, fun erlang:make_ref/0) ++ Times(50, fun() -> gen_server:call(S, {ref, self()}) end) ++ "         \
    "Times(1000, Ref), "                                                                                               \
    "Ports = erlang:ports() ++ Times(500, Port), "                                                                     \
    "Same = fun(L, F) -> Mixed = [E || {_, E} <- lists:sort([{rand:uniform(), E} || E <- L])], "                       \
    "gen_server:call(S, {sort, Mixed}) =:= lists:sort(F, Mixed) end, Less = fun(A, B) -> A =< B end, "

TEST(pids_refs_and_ports_sort_as_on_the_beam)
{
    const struct beam *beam = beam_of(state);
    beam_expect(beam, RANDOM "Same(Pids, Less)", "true");
    beam_expect(beam, RANDOM "Same(Refs, Less)", "true");
    beam_expect(beam, RANDOM "Same(Ports, Less)", "true");
    beam_expect(beam,
                RANDOM "Same([{P} || P <- Pids] ++ [[P, R] || {P, R} <- lists:zip(lists:sublist(Pids, 500), "
                       "lists:sublist(Refs, 500))] ++ [#{P => 1} || P <- lists:sublist(Pids, 300)], Less)",
                "true");
    /* Sorts terms of all kinds. Integers and floats are ordered as they are in the keys of maps. */
    beam_expect(beam,
                RANDOM
                "Other = fun() -> element(1 + U(9), {U(100) - 50, Number() * Number() * Number(), U(100) / 7, "
                "list_to_atom([U(256), U(8000) + 256]), <<(U(16#FFFF)):(U(17))>>, rand:bytes(U(4)), [], "
                "lists:seq(1, U(4)), fun lists:map/2}) end, "
                "Wrap = fun(E) -> element(1 + U(5), {E, E, {E, U(2)}, [E | U(3)], #{E => U(2), U(3) => E}}) end, "
                "Terms = [Wrap(E) || E <- lists:sublist(Pids, 300) ++ lists:sublist(Refs, 300) ++ "
                "lists:sublist(Ports, 300) ++ Times(1500, Other)], "
                "Same(Terms, fun(A, B) -> erts_internal:cmp_term(A, B) =< 0 end)",
                "true");
}

int main(void)
{
    beam_require();
    return cases_run(start, pair_stop);
}
