/* Property test of the deadlock probe algorithm, on a model of processes that call each other at random.
 *
 * Each step performs one action chosen by the seed: a handler starts, calls, replies, returns without a reply, times
 * out or is killed; a message arrives; or a probe advances. The model always has the ground truth: a deadlock is a
 * cycle of waiting handlers in which every call has reached its callee. So the test can check that each cancelled call
 * was part of a cycle, and that all work finishes once no new work starts.
 *
 * Each rule of the algorithm is also disabled once. Calls outside any cycle must then be cancelled, which shows that
 * the rule is needed and that this test detects its absence. */

#include "actor/runtime/call/probe.h"
#include "support/check.h"
#include "support/random.h"

enum {
    SEEDS = 50,
    SEEDS_WITHOUT = 20000, /* the most seeds tried with a rule disabled */
    PROCESSES_MAX = 12,
    CALLS_MAX = 8192, /* the most calls in one run, since their slots are never reused */
    QUESTIONS_MAX = 64,
    WILD_TURNS = 4000,   /* turns in which handlers start, time out and are killed */
    CALM_TURNS = 400000, /* further turns in which all handlers must finish */
    ASK_AFTER = 20,      /* turns that a handler waits before its first probe */
    NOBODY = 0,
};

enum rule {
    RULES_ALL,
    RULE_CALL_IS_THERE, /* if disabled, nothing checks that the call is still at its callee */
    RULE_CONFIRM,       /* if disabled, one round is enough */
    RULE_NUMBERS,       /* if disabled, a wait is identified by its process alone */
};

enum call_state { CALL_FLIES, CALL_QUEUED, CALL_BEGUN, CALL_OWED, CALL_ENDED };

struct call {
    enum call_state state;
    int from, to;
    int64_t since;
    bool ringed;  /* The call has been part of a cycle. */
    bool excused; /* A timeout, a kill or a cancellation has broken that cycle. */
};

struct process {
    bool runs;   /* a handler is running */
    int handles; /* the call being handled, or NOBODY for a cast */
    int waits;   /* the call that the handler waits for, or NOBODY */
    int asked;   /* the number of probes that were started for that call */
    int queue[CALLS_MAX], first, end;
};

struct world {
    uint64_t random;
    enum rule without;
    int64_t now;
    int process_count, call_count, question_count;
    bool wild;
    struct process process[PROCESSES_MAX];
    struct call call[CALLS_MAX];
    struct probe question[QUESTIONS_MAX];
    int taken_back, false_ones;
};

static bool one_in(struct world *w, size_t n)
{
    return random_below(&w->random, n) == 0;
}

/* ---- Ground truth ---- */

/* The process that p waits for, or -1 if there is none or the call is in transit. */
static int whom(const struct world *w, int p)
{
    const struct call *c = &w->call[w->process[p].waits];
    if (w->process[p].waits == NOBODY || (c->state != CALL_QUEUED && c->state != CALL_BEGUN))
        return -1;
    return c->to;
}

static bool in_ring(const struct world *w, int p)
{
    int at = p;
    for (int i = 0; i < w->process_count && at >= 0; i++) {
        at = whom(w, at);
        if (at == p)
            return true;
    }
    return false;
}

static void note_rings(struct world *w)
{
    for (int p = 0; p < w->process_count; p++)
        if (in_ring(w, p))
            w->call[w->process[p].waits].ringed = true;
}

/* Marks the calls of p's cycle, which is about to be broken. */
static void excuse_ring(struct world *w, int p)
{
    if (!in_ring(w, p))
        return;
    for (int at = whom(w, p), i = 0; i < w->process_count; i++, at = whom(w, at))
        w->call[w->process[at].waits].excused = true;
}

/* ---- Actions ---- */

/* Delivers the outcome, and resumes the caller. */
static void end_call(struct world *w, int call)
{
    struct call *c = &w->call[call];
    if (call == NOBODY || c->state == CALL_ENDED)
        return;
    c->state = CALL_ENDED;
    if (w->process[c->from].waits == call)
        w->process[c->from].waits = NOBODY;
}

static void begin_next(struct world *w, int p)
{
    struct process *a = &w->process[p];
    while (!a->runs && a->first != a->end) {
        int call = a->queue[a->first++];
        if (w->call[call].state != CALL_QUEUED) /* The call was cancelled or has timed out. */
            continue;
        a->runs = true;
        a->handles = call;
        w->call[call].state = CALL_BEGUN;
    }
}

static void handler_returns(struct world *w, int p, bool answers)
{
    struct process *a = &w->process[p];
    if (answers)
        end_call(w, a->handles);
    else if (a->handles != NOBODY && w->call[a->handles].state == CALL_BEGUN)
        w->call[a->handles].state = CALL_OWED;
    a->runs = false;
    a->handles = NOBODY;
    begin_next(w, p);
}

static void handler_calls(struct world *w, int p)
{
    int to = (int)random_below(&w->random, (size_t)w->process_count), call = ++w->call_count;
    assert_true(call < CALLS_MAX);
    w->call[call] = (struct call){.state = CALL_FLIES, .from = p, .to = to, .since = w->now};
    w->process[p].waits = call;
    w->process[p].asked = 0;
}

/* The handler's call times out. The callee still finishes handling it if it has begun, and otherwise skips it. */
static void handler_gives_up(struct world *w, int p)
{
    const int call = w->process[p].waits;
    excuse_ring(w, p);
    w->process[p].waits = NOBODY;
    if (w->call[call].state == CALL_QUEUED || w->call[call].state == CALL_FLIES)
        w->call[call].state = CALL_ENDED;
}

/* Kills the process, and fails all calls that wait for it. */
static void process_is_killed(struct world *w, int p)
{
    struct process *a = &w->process[p];
    excuse_ring(w, p);
    if (a->waits != NOBODY)
        handler_gives_up(w, p);
    end_call(w, a->handles);
    while (a->first != a->end)
        end_call(w, a->queue[a->first++]);
    a->runs = false;
    a->handles = NOBODY;
}

static void turn_of_process(struct world *w, int p)
{
    struct process *a = &w->process[p];
    const bool may_call = w->wild && w->call_count + 1 < CALLS_MAX;
    if (w->wild && one_in(w, 400)) {
        process_is_killed(w, p);
    } else if (a->waits != NOBODY) {
        if (w->wild && one_in(w, 100))
            handler_gives_up(w, p);
    } else if (a->runs) {
        if (may_call && !one_in(w, 3))
            handler_calls(w, p);
        else
            handler_returns(w, p, !one_in(w, 10));
    } else if (w->wild) {
        a->runs = true; /* The process begins to handle a cast. */
    }
}

static void turn_of_call(struct world *w)
{
    if (w->call_count == 0)
        return;
    const size_t lately = w->call_count < 64 ? (size_t)w->call_count : 64;
    int call = w->call_count - (int)random_below(&w->random, lately);
    struct call *c = &w->call[call];
    if (c->state == CALL_OWED) {
        end_call(w, call); /* the deferred reply is sent */
    } else if (c->state == CALL_FLIES) {
        struct process *to = &w->process[c->to];
        c->state = CALL_QUEUED;
        to->queue[to->end++] = call;
        begin_next(w, c->to);
    }
}

/* ---- Probes ---- */

static struct probe_wait wait_of(const struct world *w, int p)
{
    const int call = w->process[p].waits;
    return (struct probe_wait){.pid = (uint64_t)p + 1,
                               .call = w->without == RULE_NUMBERS ? 1 : (uint64_t)call,
                               .since_us = (uint64_t)w->call[call].since};
}

static uint64_t node_of(int p)
{
    return (uint64_t)p % 3;
}

static void ask(struct world *w, int p)
{
    struct process *a = &w->process[p];
    if (a->waits == NOBODY || w->question_count == QUESTIONS_MAX)
        return;
    const int64_t age = w->now - w->call[a->waits].since;
    if (age < (int64_t)ASK_AFTER << a->asked)
        return;
    a->asked += a->asked < 8;
    const struct probe_wait wait = wait_of(w, p);
    probe_begin(&w->question[w->question_count++], &wait, node_of(p), (uint64_t)age);
}

static enum probe_call call_seen(const struct world *w, const struct probe *q)
{
    const int from = (int)q->at.pid - 1, call = w->process[from].waits;
    if (w->without == RULE_CALL_IS_THERE)
        return PROBE_QUEUED;
    if (w->without != RULE_NUMBERS && w->call[q->at.call].state == CALL_QUEUED)
        return PROBE_QUEUED;
    if (w->without != RULE_NUMBERS)
        return w->call[q->at.call].state == CALL_BEGUN ? PROBE_BEGUN : PROBE_GONE;
    if (call == NOBODY)
        return PROBE_GONE;
    return w->call[call].state == CALL_QUEUED  ? PROBE_QUEUED
           : w->call[call].state == CALL_BEGUN ? PROBE_BEGUN
                                               : PROBE_GONE;
}

static void take_back(struct world *w, const struct probe_wait *victim)
{
    const int from = (int)victim->pid - 1,
              call = w->without == RULE_NUMBERS ? w->process[from].waits : (int)victim->call;
    const struct call *c = &w->call[call];
    const bool now = w->process[from].waits == call && in_ring(w, from);
    w->taken_back++;
    w->false_ones += !c->ringed || (!now && !c->excused);
    if (c->excused) /* The call's cycle is already broken, but cancelling it may break another. */
        excuse_ring(w, from);
    if (c->state == CALL_QUEUED)
        end_call(w, call);
}

/* Advances a random probe to the callee of q->at. */
static void turn_of_question(struct world *w)
{
    if (w->question_count == 0)
        return;
    const size_t at = random_below(&w->random, (size_t)w->question_count);
    struct probe *q = &w->question[at];
    const int to = w->without == RULE_NUMBERS ? whom(w, (int)q->at.pid - 1) : w->call[q->at.call].to;
    struct probe_observation sight = {.waits = to >= 0 && w->process[to].waits != NOBODY};
    if (sight.waits) {
        sight.wait = wait_of(w, to);
        sight.node = node_of(to);
        sight.age_us = (uint64_t)(w->now - w->call[w->process[to].waits].since);
        sight.call = call_seen(w, q);
    }
    enum probe_next next = probe_step(q, &sight);
    if (next == PROBE_BREAK_CYCLE)
        take_back(w, &q->at);
    if (w->without == RULE_CONFIRM && next == PROBE_FORWARD && q->stage == PROBE_CONFIRM) {
        take_back(w, &q->victim);
        next = PROBE_END;
    }
    if (next != PROBE_FORWARD)
        *q = w->question[--w->question_count];
}

/* ---- Runs ---- */

static bool all_rest(const struct world *w)
{
    for (int p = 0; p < w->process_count; p++)
        if (w->process[p].runs)
            return false;
    return true;
}

static void turn(struct world *w)
{
    const int p = (int)random_below(&w->random, (size_t)w->process_count);
    w->now++;
    switch (random_below(&w->random, 8)) {
    case 0:
    case 1:
        turn_of_process(w, p);
        break;
    case 2:
    case 3:
        turn_of_call(w);
        break;
    case 4:
        ask(w, p);
        break;
    default:
        turn_of_question(w);
        break;
    }
    note_rings(w);
}

static void play(struct world *w, uint64_t seed, enum rule without)
{
    memset(w, 0, sizeof *w);
    w->random = seed;
    w->without = without;
    w->process_count = 2 + (int)random_below(&w->random, PROCESSES_MAX - 1);
    w->wild = true;
    for (int i = 0; i < WILD_TURNS; i++)
        turn(w);
    w->wild = false;
    for (int i = 0; i < CALM_TURNS && !all_rest(w); i++)
        turn(w);
}

static struct world world;

TEST(only_calls_in_a_cycle_are_cancelled)
{
    const uint64_t seeds = random_seeds(SEEDS);
    uint64_t taken_back = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        play(&world, seed, RULES_ALL);
        if (world.false_ones > 0 || !all_rest(&world))
            fail_msg("seed %d: %d calls taken back, %d of them in no ring; all rest: %d", (int)seed, world.taken_back,
                     world.false_ones, all_rest(&world));
        taken_back += (uint64_t)world.taken_back;
    }
    assert_true(taken_back > seeds);
}

TEST(each_probe_rule_is_needed)
{
#ifdef MESH_PERTURB /* sanitizers add nothing to this case */
    skip();
#endif
    for (enum rule without = RULE_CALL_IS_THERE; without <= RULE_NUMBERS; without++) {
        int false_ones = 0;
        for (uint64_t seed = 1; seed <= SEEDS_WITHOUT && false_ones == 0; seed++) {
            play(&world, seed, without);
            false_ones += world.false_ones;
        }
        if (false_ones == 0)
            fail_msg("without rule %d nothing false was found", (int)without);
    }
}
