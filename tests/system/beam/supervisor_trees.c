/* Differential test of supervision trees with real processes, with OTP's supervisor as the oracle.
 *
 * The BEAM first runs a list of operations on a random two-level tree. After each operation it waits for the tree to
 * settle, and reports which workers started ("+a"), failed to start ("!a") and terminated ("-a"). The same operations
 * then run in C, where the log must match step by step. An extra event is detected by the next step, or by the last
 * one, which stops the tree. Restart limits are small, and their period is long. */
#include "system/beam/supervisor_trees.h"

#include "unit/actor/runtime/steps.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/net/beam.h"
#include "support/workers.h"

enum { ROUNDS = 60, TOP_MAX = 4, BELOW_MAX = 3, WORKERS_MAX = TOP_MAX * BELOW_MAX, STEPS_MAX = 10, TEXT = 4096 };

/* The forms of the Erlang module `trees`. Its journal is a process that knows which workers run, and which are to
 * refuse their start. */
static const char *const forms[] = {
    "-module(trees).",
    "-export([init/1, handle_call/3, handle_cast/2, terminate/2, run/2]).",
    "journal(Refuse, Pids, Text) -> receive"
    " {From, {start, Id}} -> case lists:keytake(Id, 1, Refuse) of"
    "   {value, {Id, N}, Rest} when N > 0 ->"
    "     From ! {self(), refuse}, journal([{Id, N - 1} | Rest], Pids, [Id, $! | Text]);"
    "   _ -> From ! {self(), ok}, journal(Refuse, Pids#{Id => From}, [Id, $+ | Text]) end;"
    " {From, {stop, Id}} -> From ! {self(), ok}, journal(Refuse, maps:remove(Id, Pids), [Id, $- | Text]);"
    " {From, {refuse, Id, N}} -> From ! {self(), ok}, journal([{Id, N} | lists:keydelete(Id, 1, Refuse)], Pids, Text);"
    " {From, {pid, Id}} -> From ! {self(), maps:get(Id, Pids, none)}, journal(Refuse, Pids, Text);"
    " {From, text} -> From ! {self(), list_to_atom(lists:reverse(Text))}, journal(Refuse, Pids, []) end.",
    "ask(J, What) -> J ! {self(), What}, receive {J, Answer} -> Answer end.",
    /* The supervisors and workers. */
    "init({ok, _} = Tree) -> Tree;"
    "init({J, Id}) -> process_flag(trap_exit, true),"
    " case ask(J, {start, Id}) of ok -> {ok, {J, Id}}; refuse -> {stop, refused} end.",
    "handle_call(_, _, State) -> {noreply, State}.",
    "handle_cast({die, Reason}, State) -> {stop, Reason, State}.",
    "terminate(_, {J, Id}) -> ask(J, {stop, Id}).",
    "tree(J, {Strategy, Max, Children}) -> {ok, {{Strategy, Max, 1000}, [child(J, C) || C <- Children]}}.",
    "child(J, {Id, Restart}) -> #{id => Id, restart => Restart, start => {gen_server, start_link, [trees, {J, Id}, "
    "[]]}};"
    "child(J, {Id, Restart, Tree}) -> #{id => Id, restart => Restart, type => supervisor,"
    " start => {supervisor, start_link, [trees, tree(J, Tree)]}}.",
    /* A tree is at rest when each supervisor knows of all exits of its children, and no restart is pending. */
    "rests(S) -> lists:all(fun({_, restarting, _, _}) -> false; ({_, undefined, _, _}) -> true;"
    " ({_, P, Type, _}) -> is_process_alive(P) andalso (Type =:= worker orelse rests(P)) end,"
    " supervisor:which_children(S)).",
    "rest(S) -> case is_process_alive(S) andalso (catch rests(S)) of false -> case is_process_alive(S) of"
    " true -> erlang:yield(), rest(S); false -> dead end; true -> alive; _ -> erlang:yield(), rest(S) end.",
    /* The operations of a test. */
    "step({refuse, Id, N}, _, J) -> ask(J, {refuse, Id, N});"
    "step({die, Id, Reason}, S, J) -> case ask(J, {pid, Id}) of none -> ok; Pid -> M = monitor(process, Pid),"
    " gen_server:cast(Pid, {die, Reason}), receive {'DOWN', M, _, _, _} -> rest(S) end end;"
    "step(stop, S, _) -> M = monitor(process, S), exit(S, shutdown), receive {'DOWN', M, _, _, _} -> ok end.",
    "run(Tree, Steps) -> process_flag(trap_exit, true),"
    " J = spawn_link(fun() -> journal([], #{}, []) end),"
    " {ok, S} = supervisor:start_link(trees, tree(J, Tree)),"
    " First = ask(J, text),"
    " Texts = [First | [begin step(Step, S, J), ask(J, text) end || Step <- Steps]],"
    " unlink(J), exit(J, kill), receive {'EXIT', S, _} -> Texts end.",
};

/* ---- The same here ---- */

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    char text[TEXT];
    int refusals[WORKERS_MAX];
    bool runs[WORKERS_MAX];
    mesh_pid pid[WORKERS_MAX];
} journal = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* Appends an event to the journal. The caller holds the lock. */
static void note(char what, int worker)
{
    steps_note(journal.text, sizeof journal.text, what, (char)('a' + worker));
    journal.runs[worker] = what == '+';
    pthread_cond_broadcast(&journal.changed);
}

static int worker_init(mesh_process *self, void *state, mesh_term init_arg)
{
    int *worker = state;
    if (mesh_match(init_arg, "~i", worker) != MESH_OK)
        return MESH_EINVAL;
    pthread_mutex_lock(&journal.lock);
    const bool refuses = journal.refusals[*worker] > 0;
    journal.refusals[*worker] -= refuses;
    mesh_self(self, &journal.pid[*worker]);
    note(refuses ? '!' : '+', *worker);
    pthread_mutex_unlock(&journal.lock);
    return refuses ? MESH_ECRASHED : MESH_OK;
}

static int worker_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_term reason;
    (void)state;
    return mesh_match(message, "{:die, ~t}", &reason) == MESH_OK ? mesh_stop(self, reason) : MESH_OK;
}

static void worker_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)reason;
    pthread_mutex_lock(&journal.lock);
    note('-', *(int *)state);
    pthread_mutex_unlock(&journal.lock);
}

static const mesh_module worker_module = {.size = sizeof worker_module,
                                          .name = "Worker",
                                          .state_size = sizeof(int),
                                          .init = worker_init,
                                          .handle_info = worker_info,
                                          .terminate = worker_terminate};

/* Waits until the journal's text equals `wanted`, and then clears it. */
static void journal_await(const char *wanted, const char *round)
{
    struct timespec until;
    int rc = 0;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += BEAM_DEADLINE_MS / 1000;
    pthread_mutex_lock(&journal.lock);
    while (rc == 0 && strcmp(journal.text, wanted) != 0 && strlen(journal.text) <= strlen(wanted))
        rc = pthread_cond_timedwait(&journal.changed, &journal.lock, &until);
    if (strcmp(journal.text, wanted) != 0)
        fail_msg("%s\n  here %s\n  OTP  %s", round, journal.text, wanted);
    journal.text[0] = '\0';
    pthread_mutex_unlock(&journal.lock);
}

/* ---- Trees ---- */

static uint32_t seed;

static uint32_t pick(uint32_t below)
{
    seed = seed * 1664525 + 1013904223;
    return (seed >> 8) % below;
}

struct tree {
    mesh_supervisor top, below[TOP_MAX];
    mesh_child children[TOP_MAX], workers[TOP_MAX][BELOW_MAX];
    mesh_buf args[WORKERS_MAX];
    char ids[WORKERS_MAX + TOP_MAX][4];
    int count, supervisors;
};

static mesh_restart pick_restart(void)
{
    return (mesh_restart)(pick(4) % 3); /* permanent children are twice as likely */
}

static void grow_supervisor(mesh_supervisor *s, mesh_child *children, size_t count, char *text)
{
    char begin[40];
    const uint32_t max = pick(4);
    *s = (mesh_supervisor){.size = sizeof *s,
                           .strategy = (mesh_restart_strategy)pick(3),
                           .max_restarts = max,
                           .max_seconds = 1000,
                           .no_restarts = max == 0,
                           .children = children,
                           .count = count};
    snprintf(begin, sizeof begin, "{%s,%u,[", strategy_names[s->strategy], max);
    steps_add(text, TEXT, begin);
}

static void grow_worker(struct tree *t, mesh_child *child, char *text)
{
    const int worker = t->count++;
    char what[40];
    mesh_buf_init(&t->args[worker]);
    assert_int_equal(mesh_build(&t->args[worker], "~i", worker), MESH_OK);
    snprintf(t->ids[worker], sizeof t->ids[worker], "%c", 'a' + worker);
    *child = (mesh_child){.id = t->ids[worker],
                          .module = "Worker",
                          .init_arg = mesh_buf_term(&t->args[worker]),
                          .restart = pick_restart()};
    snprintf(what, sizeof what, "{$%c,%s}", 'a' + worker, restart_names[child->restart]);
    steps_add(text, TEXT, what);
}

/* Adds a child that is itself a supervisor of workers. */
static void grow_below(struct tree *t, size_t at, char *text)
{
    char *id = t->ids[WORKERS_MAX + t->supervisors], what[40];
    const size_t count = 1 + pick(BELOW_MAX);
    snprintf(id, sizeof t->ids[0], "%d", t->supervisors++);
    t->children[at] = (mesh_child){.id = id, .supervisor = &t->below[at], .restart = pick_restart()};
    snprintf(what, sizeof what, "{%s,%s,", id, restart_names[t->children[at].restart]);
    steps_add(text, TEXT, what);
    grow_supervisor(&t->below[at], t->workers[at], count, text);
    for (size_t i = 0; i < count; i++) {
        steps_add(text, TEXT, i > 0 ? "," : "");
        grow_worker(t, &t->workers[at][i], text);
    }
    steps_add(text, TEXT, "]}}");
}

static void grow(struct tree *t, char *text)
{
    const size_t count = 1 + pick(TOP_MAX);
    t->count = t->supervisors = 0;
    grow_supervisor(&t->top, t->children, count, text);
    for (size_t i = 0; i < count; i++) {
        steps_add(text, TEXT, i > 0 ? "," : "");
        if (pick(3) == 0)
            grow_below(t, i, text);
        else
            grow_worker(t, &t->children[i], text);
    }
    steps_add(text, TEXT, "]}");
}

/* ---- Rounds ---- */

struct tree_step {
    int worker;
    int refusals;       /* how many of its next starts the worker refuses, if `reason` is NULL */
    const char *reason; /* the reason with which the worker exits, or NULL */
};

static void plan(struct tree_step *steps, size_t count, const struct tree *t, char *text)
{
    static const char *const reasons[] = {"normal", "shutdown", "{shutdown,x}", "boom", "{a,b}", "boom"};
    char what[60];
    for (size_t i = 0; i < count; i++) {
        struct tree_step *s = &steps[i];
        *s = (struct tree_step){.worker = (int)pick((uint32_t)t->count)};
        if (pick(4) == 0)
            s->refusals = 1 + (int)pick(2);
        else
            s->reason = reasons[pick(6)];
        if (s->reason != NULL)
            snprintf(what, sizeof what, "{die,$%c,%s},", 'a' + s->worker, s->reason);
        else
            snprintf(what, sizeof what, "{refuse,$%c,%d},", 'a' + s->worker, s->refusals);
        steps_add(text, TEXT, what);
    }
    steps_add(text, TEXT, "stop]");
}

/* Builds the message {:die, Reason} from a reason in Erlang syntax, whose atoms have no colon. */
static int put_reason(mesh_buf *message, const char *reason)
{
    if (strcmp(reason, "{shutdown,x}") == 0)
        return mesh_build(message, "{:die, {:shutdown, :x}}");
    if (strcmp(reason, "{a,b}") == 0)
        return mesh_build(message, "{:die, {:a, :b}}");
    return mesh_build(message, "{:die, ~a}", reason);
}

static void take_step(mesh_node *node, const struct tree_step *s)
{
    mesh_buf message;
    pthread_mutex_lock(&journal.lock);
    const bool runs = journal.runs[s->worker];
    const mesh_pid pid = journal.pid[s->worker];
    if (s->reason == NULL)
        journal.refusals[s->worker] = s->refusals;
    pthread_mutex_unlock(&journal.lock);
    if (s->reason == NULL || !runs)
        return;
    mesh_buf_init(&message);
    assert_int_equal(put_reason(&message, s->reason), MESH_OK);
    assert_int_equal(mesh_send(node, &pid, mesh_buf_term(&message)), MESH_OK);
    mesh_buf_fini(&message);
}

/* Returns the next atom of a list that the BEAM has printed: ['+a+b','',…]. */
static const char *next_text(char **at)
{
    char *begin = strchr(*at, '\'');
    char *end = begin != NULL ? strchr(begin + 1, '\'') : NULL;
    if (end == NULL) {
        fail_msg("OTP gave %s", *at);
        return "";
    }
    *end = '\0';
    *at = end + 1;
    return begin + 1;
}

static void round_of(const struct beam *beam, mesh_node *node)
{
    static struct tree t;
    static char tree[TEXT], steps_text[TEXT], expression[3 * TEXT], texts[TEXT];
    struct tree_step steps[STEPS_MAX];
    const size_t count = 1 + pick(STEPS_MAX);
    mesh_pid supervisor;
    tree[0] = steps_text[0] = '\0';
    steps_add(steps_text, TEXT, "[");
    grow(&t, tree);
    plan(steps, count, &t, steps_text);
    snprintf(expression, sizeof expression, "trees:run(%s,%s)", tree, steps_text);
    beam_send_input(beam, expression);
    beam_read_result(beam, texts, sizeof texts);

    char *at = texts;
    memset(journal.refusals, 0, sizeof journal.refusals);
    memset(journal.runs, 0, sizeof journal.runs);
    assert_int_equal(mesh_supervisor_start(node, &t.top, &supervisor), MESH_OK);
    journal_await(next_text(&at), expression);
    for (size_t i = 0; i < count; i++) {
        take_step(node, &steps[i]);
        journal_await(next_text(&at), expression);
    }
    (void)mesh_supervisor_stop(node, &supervisor, BEAM_DEADLINE_MS); /* the supervisor may have given up already */
    journal_await(next_text(&at), expression);
    for (int i = 0; i < t.count; i++)
        mesh_buf_fini(&t.args[i]);
}

void trees_compare(const struct beam *beam)
{
    beam_module(beam, "trees", forms, sizeof forms / sizeof *forms);
    mesh_node *node = new_node((mesh_node_options){.workers = workers_or(2), .log = ignore_log});
    assert_int_equal(mesh_register_module(node, &worker_module), MESH_OK);
    seed = 20261218;
    for (int round = 0; round < ROUNDS; round++)
        round_of(beam, node);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
