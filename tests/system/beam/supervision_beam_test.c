/* System tests of supervision across nodes with a real BEAM: global names of C processes, C processes as children of
 * OTP's supervisor, and GenServers as children of a C supervisor. */
#include <stdio.h>
#include <string.h>

#include "support/fixtures/terms.h"
#include "support/net/pair.h"

#define C_NODE "c@127.0.0.1"
#define BEAM_NODE "b@127.0.0.1" /* the lower name, so its process wins a conflict over a global name */

/* ---- A process in C ---- */

static _Atomic int starts;

static int clock_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state;
    if (mesh_match(init_arg, ":broken") == MESH_OK)
        return mesh_crash(self, init_arg);
    mesh_trap_exits(self, true); /* must not keep the supervisor from stopping the process */
    atomic_fetch_add(&starts, 1);
    return MESH_OK;
}

static int clock_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int *ticks = state;
    return mesh_match(message, ":tick") == MESH_OK ? reply_number(from, ++*ticks) : mesh_crash(self, message);
}

static const mesh_module clock_module = {.size = sizeof clock_module,
                                         .name = "Clock",
                                         .state_size = sizeof(int),
                                         .init = clock_init,
                                         .handle_call = clock_call};

/* ---- The BEAM ---- */

/* The Erlang module `sup`: the callbacks of a supervisor and of a GenServer, and until/1, which polls a condition. */
static const char *const forms[] = {
    "-module(sup).",
    "-export([init/1, handle_call/3, handle_cast/2, handle_info/2, until/1, start/1, clock/1]).",
    "init({ok, _} = Children) -> Children; init(refuse) -> {stop, refused};"
    "init(Traps) -> process_flag(trap_exit, Traps), {ok, 0}.",
    "handle_call(tick, _, N) -> {reply, N + 1, N + 1}.",
    "handle_cast(Reason, N) -> {stop, Reason, N}.",
    "handle_info(_, N) -> {noreply, N}.",
    "until(F) -> until(F, erlang:monotonic_time(millisecond) + 60000).",
    "until(F, End) -> case catch F() of true -> ok; What -> case erlang:monotonic_time(millisecond) > End of"
    " true -> {late, What}; false -> receive after 2 -> until(F, End) end end end.",
    "start(Children) -> process_flag(trap_exit, true),"
    " supervisor:start_link(sup, {ok, {#{intensity => 10000, period => 1000}, Children}}).",
    "clock(Args) -> #{id => clock, start => {rpc, call, ['" C_NODE "', mesh, start_link, Args]}}.",
};

static const uint8_t clock_atom[] = {119, 5, 'c', 'l', 'o', 'c', 'k'};
static const mesh_term clock_name = {.data = clock_atom, .len = sizeof clock_atom};

/* Starts a C supervisor with one clock, which has a global name. */
static mesh_pid start_clock(const struct pair *p, const char *id, mesh_restart restart)
{
    const mesh_child child = {.id = id, .module = "Clock", .restart = restart, .name = id, .global = clock_name};
    const mesh_supervisor options = {.size = sizeof options, .children = &child, .count = 1, .max_restarts = 10000};
    mesh_pid pid;
    assert_int_equal(mesh_supervisor_start(p->node, &options, &pid), MESH_OK);
    return pid;
}

static int start(void **state)
{
    static struct pair p;
    pair_start(&p, BEAM_NODE, C_NODE);
    beam_expect(&p.beam, "logger:set_primary_config(level, none)", "ok");
    beam_module(&p.beam, "sup", forms, sizeof forms / sizeof *forms);
    assert_int_equal(mesh_register_module(p.node, &clock_module), MESH_OK);
    *state = &p;
    return 0;
}

static void expect(const struct pair *p, const char *expressions, const char *wanted)
{
    beam_expect(&p->beam, expressions, wanted);
}

static void stop_supervisor(const struct pair *p, const mesh_pid *pid)
{
    assert_int_equal(mesh_supervisor_stop(p->node, pid, BEAM_DEADLINE_MS), MESH_OK);
}

/* ---- Names ---- */

/* Waits until the C node sees the clock on the node `where`, or on none if that is NULL. */
static void clock_await(const struct pair *p, const char *where)
{
    const struct timespec moment = {0, 2000000}; /* polls, since no event reports the change */
    const uint64_t until_ms = now_ms() + BEAM_DEADLINE_MS;
    for (;; nanosleep(&moment, NULL)) {
        mesh_pid found = {.node = ""};
        const int rc = mesh_whereis_global(p->node, clock_name, &found);
        if (where == NULL ? rc == MESH_ENOPROCESS : strcmp(found.node, where) == 0)
            return;
        if (now_ms() > until_ms)
            fail_msg("the clock is on %s: %s", found.node, mesh_error_name(rc));
    }
}

/* Each node has registered the same global name before the two connect. */
TEST(lower_node_wins_a_global_name_conflict)
{
    struct pair *p = *state;
    const mesh_pid supervisor = start_clock(p, "lost", MESH_TEMPORARY);
    mesh_pid found;
    expect(p, "{ok, P} = gen_server:start({global, clock}, sup, false, []), node(P)", "'" BEAM_NODE "'");
    expect(p, "{net_adm:ping('" C_NODE "'), global:sync()}", "{pong,ok}");
    expect(p,
           "sup:until(fun() -> {'EXIT', {noproc, _}} = (catch gen_server:call({lost, '" C_NODE "'}, tick)), true end)",
           "ok");
    assert_int_equal(mesh_whereis(p->node, "lost", &found), MESH_ENOPROCESS);
    expect(p, "gen_server:call({global, clock}, tick)", "1");
    clock_await(p, BEAM_NODE);
    stop_supervisor(p, &supervisor);
    expect(p, "gen_server:stop({global, clock})", "ok");
}

TEST(a_name_follows_restarts)
{
    struct pair *p = *state;
    mesh_pid found;
    clock_await(p, NULL); /* waits until the previous test's clock is gone */
    const mesh_pid supervisor = start_clock(p, "clock", MESH_PERMANENT);
    expect(p, "{gen_server:call({global, clock}, tick), gen_server:call({global, clock}, tick)}", "{1,2}");
    expect(p,
           "P = global:whereis_name(clock), {'EXIT', {boom, _}} = (catch gen_server:call(P, boom)), "
           "sup:until(fun() -> Q = global:whereis_name(clock), is_pid(Q) andalso Q =/= P end), "
           "{node(P), gen_server:call({global, clock}, tick)}",
           "{'" C_NODE "',1}");
    expect(p, "global:register_name(clock, self())", "no");
    expect(p, "global:register_name({other, 1}, self())", "yes");
    mesh_buf other;
    mesh_buf_init(&other);
    assert_int_equal(mesh_build(&other, "{:other, 1}"), MESH_OK);
    assert_int_equal(mesh_whereis(p->node, "clock", &found), MESH_OK);
    assert_int_equal(mesh_register_global(p->node, mesh_buf_term(&other), &found, BEAM_DEADLINE_MS), MESH_EEXISTS);
    mesh_buf_fini(&other);
    stop_supervisor(p, &supervisor);
    expect(p, "sup:until(fun() -> undefined =:= global:whereis_name(clock) end)", "ok");
}

/* ---- A supervisor on the BEAM ---- */

TEST(otp_supervises_a_process_in_c)
{
    struct pair *p = *state;
    expect(p,
           "{ok, S} = sup:start([sup:clock(['Clock', nil, [{name, clock}]])]), put(s, S), "
           "[{clock, P, worker, _}] = supervisor:which_children(S), {node(P), gen_server:call(P, tick), "
           "gen_server:call({clock, '" C_NODE "'}, tick)}",
           "{'" C_NODE "',1,2}");
    expect(p,
           "S = get(s), [{_, P, _, _}] = supervisor:which_children(S), {'EXIT', {boom, _}} = (catch gen_server:call(P, "
           "boom)), sup:until(fun() -> [{_, Q, _, _}] = supervisor:which_children(S), is_pid(Q) andalso Q =/= P end), "
           "[{_, R, _, _}] = supervisor:which_children(S), gen_server:call(R, tick)",
           "1");
    /* OTP 25 appends the child's specification to the error, and OTP 27 does not. */
    expect(
        p,
        "S = get(s), [{_, P, _, _}] = supervisor:which_children(S), case supervisor:start_child(S, maps:put(id, two, "
        "sup:clock(['Clock', nil, [{name, {local, clock}}]]))) of {error, {{already_started, P}, _}} -> ok; {error, "
        "{already_started, P}} -> ok end",
        "ok");
    /* A lost connection counts as an exit on both sides: the C process ends, and the supervisor restarts it. */
    expect(p,
           "S = get(s), [{_, P, _, _}] = supervisor:which_children(S), erlang:disconnect_node('" C_NODE "'), "
           "sup:until(fun() -> [{_, Q, _, _}] = supervisor:which_children(S), is_pid(Q) andalso Q =/= P end), "
           "M = monitor(process, P), receive {'DOWN', M, _, _, R} -> R end",
           "noproc");
    /* The child traps exits, but still ends with the reason `shutdown`, instead of being killed after 5 s. */
    expect(p,
           "S = get(s), [{_, P, _, _}] = supervisor:which_children(S), M = monitor(process, P), "
           "ok = supervisor:terminate_child(S, clock), receive {'DOWN', M, _, _, R} -> R end",
           "shutdown");
    expect(p,
           "{ok, P} = supervisor:restart_child(get(s), clock), M = monitor(process, P), exit(get(s), kill), "
           "receive {'DOWN', M, _, _, R} -> R end",
           "killed");
}

TEST(failed_start_in_c_is_reported_to_otp)
{
    struct pair *p = *state;
    expect(p,
           "{ok, S} = sup:start([]), put(s, S), {error, {R, _}} = supervisor:start_child(S, sup:clock(['Clock', "
           "broken])), R",
           "broken");
    expect(p, "{error, {R, _}} = supervisor:start_child(get(s), sup:clock(['Unknown', nil])), R", "nomodule");
    expect(p,
           "{error, {{badrpc, {'EXIT', {badarg, _}}}, _}} = supervisor:start_child(get(s), sup:clock(['Clock', nil, "
           "what])), "
           "unlink(get(s)), exit(get(s), shutdown)",
           "true");
    expect(p,
           "ok = global:sync(), {ok, P} = rpc:call('" C_NODE
           "', mesh, start_link, [<<\"Clock\">>, 1, [{name, {global, clock}}]]), "
           "1 = gen_server:call({global, clock}, tick), exit(P, kill), receive {'EXIT', P, R} -> R end",
           "killed");
}

/* ---- A supervisor in C ---- */

static mesh_pid start_mixed(const struct pair *p, const char *args, uint32_t shutdown_ms, int wanted)
{
    mesh_buf list;
    mesh_pid pid = {.number = 0};
    parse_new(&list, args);
    const mesh_child children[] = {{.id = "beam",
                                    .node = BEAM_NODE,
                                    .module = "gen_server",
                                    .function = "start",
                                    .init_arg = mesh_buf_term(&list),
                                    .shutdown_ms = shutdown_ms},
                                   {.id = "here", .module = "Clock", .name = "here"}};
    const mesh_supervisor options = {
        .size = sizeof options, .strategy = MESH_ONE_FOR_ALL, .children = children, .count = 2, .max_restarts = 10000};
    assert_int_equal(mesh_supervisor_start(p->node, &options, &pid), wanted);
    mesh_buf_fini(&list);
    return pid;
}

/* Evaluates `what`, which ends one of the two children, and waits until both have been restarted. */
#define BOTH_NEW_AFTER(what)                                                                                           \
    "G = whereis(g), H = monitor(process, {here, '" C_NODE "'}), " what ", receive {'DOWN', H, _, _, _} -> ok end, "   \
    "sup:until(fun() -> W = whereis(g), is_pid(W) andalso W =/= G andalso is_integer(gen_server:call(g, tick)) "       \
    "andalso is_integer(gen_server:call({here, '" C_NODE "'}, tick)) end)"

TEST(c_supervises_a_gen_server)
{
    struct pair *p = *state;
    const mesh_pid supervisor = start_mixed(p, "[{:local, :g}, :sup, false, []]", 0, MESH_OK);
    expect(p, "{gen_server:call(g, tick), gen_server:call({here, '" C_NODE "'}, tick)}", "{1,1}");
    expect(p, BOTH_NEW_AFTER("gen_server:cast(g, boom)"), "ok");
    expect(p, BOTH_NEW_AFTER("catch gen_server:call({here, '" C_NODE "'}, boom)"), "ok");
    expect(p, BOTH_NEW_AFTER("erlang:disconnect_node('" C_NODE "')"), "ok"); /* noconnection counts as an exit */
    stop_supervisor(p, &supervisor);
    expect(p, "whereis(g)", "undefined");
}

TEST(c_kills_a_child_that_ignores_shutdown)
{
    struct pair *p = *state;
    const mesh_pid supervisor = start_mixed(p, "[{:local, :g}, :sup, true, []]", 1, MESH_OK);
    expect(p, "put(m, monitor(process, g)), ok", "ok");
    stop_supervisor(p, &supervisor);
    expect(p, "M = get(m), receive {'DOWN', M, _, _, R} -> R end", "killed");
}

TEST(failed_start_on_a_beam_is_reported_to_c)
{
    struct pair *p = *state;
    const int before = atomic_load(&starts);
    start_mixed(p, "[:sup, :refuse, []]", 0, MESH_EINIT);
    start_mixed(p, "[:what]", 0, MESH_EINIT); /* there is no such function */
    assert_int_equal(atomic_load(&starts), before);
}

int main(void)
{
    beam_require();
    return cases_run(start, pair_stop);
}
