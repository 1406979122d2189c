/* Differential test of the supervisor's decisions, with OTP's supervisor on a real BEAM as the oracle.
 *
 * Random children, crashes and failing starts drive both implementations. Each logs every start ("+0", or "!0" if it
 * fails) and stop ("-0"), and the logs must be equal. Both settle between steps; the BEAM has settled when its
 * supervisor lists neither the dead process nor a restarting one. The restart period is longer than the whole test.
 * supervisor_trees.c compares trees of real processes. */
#include "unit/actor/runtime/steps.h"

#include <stdio.h>

#include "actor/supervisor/supervise.h"
#include "support/net/beam.h"
#include "system/beam/supervisor_trees.h"

enum { CHILDREN_MAX = 6, OPS_MAX = 12, ROUNDS = 300, RESTARTS_MAX = 5, TEXT = 1500 };

/* The forms of the Erlang module `orc`, the oracle. Its journal is a process with the state {Refusals, Text}. */
static const char *const forms[] = {
    "-module(orc).",
    "-export([init/1, start/2, child/2, run/4]).",
    "init(X) -> X.",
    /* The journal, which logs starts and stops. */
    "journal(Refuse, Text) -> receive"
    " {From, {start, Id}} -> case lists:keytake(Id, 1, Refuse) of"
    "   {value, {Id, N}, Rest} when N > 0 -> From ! {self(), refuse}, journal([{Id, N - 1} | Rest], [Id, $! | Text]);"
    "   _ -> From ! {self(), ok}, journal(Refuse, [Id, $+ | Text]) end;"
    " {From, {stop, Id}} -> From ! {self(), ok}, journal(Refuse, [Id, $- | Text]);"
    " {From, {refuse, Id, N}} -> From ! {self(), ok}, journal([{Id, N} | lists:keydelete(Id, 1, Refuse)], Text);"
    " {From, text} -> From ! {self(), lists:reverse(Text)} end.",
    "ask(J, What) -> J ! {self(), What}, receive {J, Answer} -> Answer end.",
    /* The children. */
    "start(J, Id) -> case ask(J, {start, Id}) of ok -> proc_lib:start_link(orc, child, [J, Id]);"
    " refuse -> {error, refused} end.",
    "child(J, Id) -> process_flag(trap_exit, true), proc_lib:init_ack({ok, self()}), receive"
    " {'EXIT', _, R} -> ask(J, {stop, Id}), exit(R); {die, R} -> exit(R) end.",
    /* The operations of a test. */
    "rest(S, Id, Pid) -> case catch supervisor:which_children(S) of"
    " {'EXIT', _} -> dead;"
    " L -> case lists:keymember(restarting, 2, L) orelse lists:keyfind(Id, 1, L) of"
    "   true -> rest(S, Id, Pid); {Id, Pid, _, _} -> rest(S, Id, Pid); _ -> alive end end.",
    "op({refuse, Id, N}, _, J) -> ask(J, {refuse, Id, N}), alive;"
    "op({die, Id, R}, S, _) -> case lists:keyfind(Id, 1, supervisor:which_children(S)) of"
    " {Id, Pid, _, _} when is_pid(Pid) -> Pid ! {die, R}, rest(S, Id, Pid); _ -> alive end.",
    "ops([], _, _) -> alive;"
    "ops([Op | Ops], S, J) -> case op(Op, S, J) of alive -> ops(Ops, S, J); dead -> dead end.",
    "run(Strategy, Max, Rules, Ops) ->"
    " process_flag(trap_exit, true),"
    " J = spawn_link(fun() -> journal([], []) end),"
    " Children = [#{id => Id, start => {orc, start, [J, Id]}, restart => R} || {Id, R} <- Rules],"
    " {ok, S} = supervisor:start_link(orc, {ok, {{Strategy, Max, 1000}, Children}}),"
    " Last = case ops(Ops, S, J) of alive -> $.; dead -> receive {'EXIT', S, shutdown} -> $# end end,"
    " unlink(S), exit(S, kill),"
    " list_to_atom(ask(J, text) ++ [Last]).",
};

/* ---- The same on this side ---- */

static struct supervise s;
static struct supervise_child children[CHILDREN_MAX];
static uint64_t times[RESTARTS_MAX];
static int refusals[CHILDREN_MAX];
static char text[TEXT];

static void note(char what, uint32_t child)
{
    steps_note(text, sizeof text, what, (char)('0' + child));
}

/* Runs the supervisor until it has nothing more to do. Returns false if it has terminated. */
static bool settle(void)
{
    for (;;) {
        uint32_t child = 0;
        switch (supervise_next(&s, 0, &child)) {
        case SUPERVISE_START:
            if (refusals[child] > 0) {
                refusals[child]--;
                note('!', child);
                supervise_start_failed(&s, child);
            } else {
                note('+', child);
                supervise_started(&s, child);
            }
            break;
        case SUPERVISE_STOP:
            note('-', child);
            supervise_exited(&s, child, true);
            break;
        case SUPERVISE_RETRY:
            supervise_retry(&s, child);
            break;
        case SUPERVISE_READY:
            break;
        case SUPERVISE_WAIT:
            return true;
        case SUPERVISE_END:
            return false;
        }
    }
}

/* ---- A round ---- */

static uint32_t seed;

static uint32_t pick(uint32_t below)
{
    seed = seed * 1664525 + 1013904223;
    return (seed >> 8) % below;
}

static bool random_op(char *ops, uint32_t count, bool alive)
{
    static const char *const reasons[] = {"normal", "shutdown", "{shutdown,x}", "boom", "{a,b}"};
    uint32_t child = pick(count), reason = pick(5), times_refused = 1 + pick(2);
    char op[60];
    bool refuse = pick(4) == 0;
    if (refuse)
        snprintf(op, sizeof op, "{refuse,$%u,%u}", child, times_refused);
    else
        snprintf(op, sizeof op, "{die,$%u,%s}", child, reasons[reason]);
    if (ops[1] != '\0')
        steps_add(ops, TEXT, ",");
    steps_add(ops, TEXT, op);
    if (alive && refuse)
        refusals[child] = (int)times_refused;
    if (!alive || refuse)
        return alive;
    supervise_exited(&s, child, reason < 3); /* has no effect if the child is not running */
    return settle();
}

static void round_of(const struct beam *beam)
{
    char all[TEXT] = "[", ops[TEXT] = "[", one[60], expression[3 * TEXT], wanted[TEXT + 4];
    uint32_t strategy = pick(3), max = pick(RESTARTS_MAX + 1), count = 1 + pick(CHILDREN_MAX);
    text[0] = '\0';
    memset(refusals, 0, sizeof refusals);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t rule = pick(4) % 3; /* permanent children are twice as likely */
        children[i].restart = (mesh_restart)rule;
        snprintf(one, sizeof one, "%s{$%u,%s}", i > 0 ? "," : "", i, restart_names[rule]);
        steps_add(all, TEXT, one);
    }
    supervise_init(&s, (mesh_restart_strategy)strategy, max, 1000000, children, count, times);
    bool alive = settle();
    for (uint32_t n = 1 + pick(OPS_MAX); n > 0; n--)
        alive = random_op(ops, count, alive);
    snprintf(expression, sizeof expression, "orc:run(%s,%u,%s],%s])", strategy_names[strategy], max, all, ops);
    snprintf(wanted, sizeof wanted, "'%s%c'", text, alive ? '.' : '#');
    beam_expect(beam, expression, wanted);
}

/* ---- The BEAM ---- */

static pid_t epmd;

static int start(void **state)
{
    static struct beam beam;
    uint16_t port = free_port();
    epmd = beam_start_epmd(port);
    beam_start(&beam, "-name", "oracle@127.0.0.1", "mesh", port);
    beam_expect(&beam, "logger:set_primary_config(level, none)", "ok");
    *state = &beam;
    return 0;
}

static int stop(void **state)
{
    if (*state == NULL)
        return 0;
    beam_stop(*state);
    beam_kill_program(epmd);
    return 0;
}

TEST(restart_decisions_match_otp)
{
    beam_module(*state, "orc", forms, sizeof forms / sizeof *forms);
    seed = 20261125;
    for (int round = 0; round < ROUNDS; round++)
        round_of(*state);
}

TEST(supervision_trees_match_otp)
{
    trees_compare(*state);
}

int main(void)
{
    beam_require();
    return cases_run(start, stop);
}
