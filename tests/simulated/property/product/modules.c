/* The callbacks of the test's modules: see modules.h. A message is the number of an op, or a typed op. The call :probe
 * returns the version and the number of clients, after a round trip through a timer and a topic. */
#include "simulated/property/product/modules.h"

#include <stdlib.h>
#include <string.h>

#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "simulated/property/product/browsers.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/endings/observed.h"
#include "simulated/property/product/endings/stops.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/fetches/fetches.h"
#include "simulated/property/product/journals.h"
#include "simulated/property/product/nodes.h"
#include "simulated/property/product/plan.h"
#include "simulated/property/product/schedules.h"
#include "simulated/property/product/stamps.h"
#include "simulated/property/product/steps.h"
#include "support/fixtures/callbacks.h"

static struct {
    struct script start, tick;
    uint32_t idle_ms, tick_ms, builds, roll_back_one_in;
    bool ticks_from_restore; /* the repeating reminder is set at every start, not only by init */
    bool keeps_phase;
    bool flushes_ops; /* Each op that changes a durable process also sets a flush reminder (schedules.h). */
} settings;

static const struct script no_script;

static bool has_bug(void)
{
    return run.phase == PHASE_FAULTS && run.has[FAULT_BUGS] && run_one_in(12);
}

static bool draws_roll_back(const struct script_step *s)
{
    return run.has[USES_ROLL_BACKS] && run.phase == PHASE_FAULTS && is_durable(s->process) &&
           s->script->stamp == STAMP_NOWHERE && run_one_in(settings.roll_back_one_in);
}

/* ---- Starts and ends ---- */

/* Asks to stop or forget the process. If init or restore asks, that takes effect after the handler in the same step. */
static void end_process(const struct script_step *s, enum ending ending)
{
    struct version *v = version_at(*s->state);
    const bool forgets = ending == END_FORGET && is_durable(s->process) && !s->has_fetched;
    run_trace("[%c] v%u %s", letter_of(s->process), v->number, forgets ? "forgets" : "stops");
    run_note(USES_FORGETTING);
    v->request = forgets || v->request == END_FORGET ? END_FORGET : END_STOP;
    v->forgets |= forgets && s->site == SITE_HANDLER;
    for (int name = 0; forgets && name < FETCH_NAMES; name++)
        causes_on_revocation(v->fetches[name].number);
    history.processes[s->process].may_be_deleted |= !is_durable(s->process);
    causes_on_step(s->process, nodes_find(s->node), true);
    EXPECT_OK(forgets ? mesh_forget(s->self) : mesh_stop(s->self, (mesh_term){0}));
}

static int set_tick(mesh_process *self)
{
    if (settings.keeps_phase)
        return mesh_remind_everyf(self, "tick", settings.tick_ms, "nil");
    return mesh_remindf(self, "tick", mesh_now_ms() + settings.tick_ms, settings.tick_ms, "nil");
}

/* Whether the process has a large state. Only the first id of each kind that is not durable can have one. */
static bool is_large(const mesh_process *self)
{
    return run.has[USES_LARGE_STATES] && !is_durable(process_of(self)) && process_of(self) % IDS == 0;
}

/* Whether this restore undoes the rest of a typed step that has already committed a request to forget. That request
 * stays in force. */
static bool follows_committed_forget(const struct script_step *s)
{
    const uint32_t running = history.processes[s->process].running[nodes_find(s->node)->number];
    return journals_is_typed(s->process) && mesh_is_reloading(s->self) &&
           version_at(*s->state)->request == END_FORGET && version_at(running)->request == END_FORGET;
}

static int start(struct script_step *s)
{
    const bool must_forget = follows_committed_forget(s);
    s->site = SITE_START;
    if (journals_is_typed(s->process) && is_large(s->self))
        ((struct journal *)s->state)->ballast = run_ballast();
    fetches_on_start(s);
    if (observed_holds_shard(s->self))
        history_on_start(s->process, nodes_find(s->node));
    struct version *v = step_change(s);
    v->request = must_forget ? END_FORGET : END_RETURN;
    run_note((enum trait)(USES_DURABLE + s->process / IDS));
    if (run.has[USES_TOPICS] && run.phase == PHASE_FAULTS && run_one_in(3)) {
        EXPECT_OK(mesh_subscribe(s->self, mesh_str(TOPIC)));
        history.processes[s->process].has_subscribed = true;
    }
    if (run.has[USES_REPEATS] && is_durable(s->process) && (v->parent == 0 || settings.ticks_from_restore))
        v->ticks |= set_tick(s->self) == MESH_OK;
    const bool fails = has_bug();
    /* Only a durable process can take back the events of a start that fails. */
    if (run.has[USES_BUSY_STARTS] && run.phase != PHASE_QUIET && (!fails || is_durable(s->process))) {
        run_note(USES_BUSY_STARTS);
        (void)step_act(s);
    }
    const bool ends = run.has[USES_FORGETTING] && run.phase == PHASE_FAULTS && run_one_in(12);
    if (ends)
        end_process(s, run_one_in(2) ? END_STOP : END_FORGET);
    if (!fails) {
        const int rc = step_succeed(s);
        if (must_forget && ends) /* Ending abandons the undo, so the deletion includes no work of this restore. */
            history.processes[s->process].running[nodes_find(s->node)->number] = v->parent;
        return rc;
    }
    history.processes[s->process].running[nodes_find(s->node)->number] = mesh_is_reloading(s->self) ? v->parent : 0;
    if (!mesh_is_reloading(s->self) || observed_termination(s->self)) { /* no old state is left to terminate */
        causes_on_exit(s->process, nodes_find(s->node), (mesh_term){0});
        custody_on_failed_start(s->process, s->self);
    }
    return step_return_error(s, MESH_EINVAL);
}

static int on_init(mesh_process *self, void *state, mesh_term init_arg)
{
    custody_on_start(process_of(self), self);
    struct script_step s = step_begin(self, state, &settings.start, "init");
    (void)init_arg;
    return start(&s);
}

static int on_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    if (!journals_is_typed(process_of(self)))
        EXPECT_OK(mesh_match(snapshot, is_large(self) ? "{~u, _}" : "~u", (uint32_t *)state));
    custody_on_start(process_of(self), self);
    history_on_restore(process_of(self));
    struct script_step s = step_begin(self, state, &settings.start, mesh_is_reloading(self) ? "a reload" : "restore");
    if (mesh_is_reloading(self))
        run_note(USES_RELOADS);
    return start(&s);
}

static int on_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    actions_run_outside_step(self, process_of(self), *(const uint32_t *)state, SITE_SNAPSHOT);
    if (!is_large(self))
        return mesh_build(out, "~u", *(const uint32_t *)state);
    run_note(USES_LARGE_STATES);
    return mesh_build(out, "{~u, ~t}", *(const uint32_t *)state, run_ballast());
}

/* Whether the node may have lost its lease, by a pause or because a worker got no stack. It then runs no more handlers
 * of the process. A start that was waiting for the store still handles its message, and so may follow the lapse. */
static bool may_have_lost_its_shard(const mesh_process *self)
{
    const uint64_t since_ms = custody_used_ms(process_of(self), self);
    const struct node *node = nodes_find(mesh_process_node(self));
    return node->paused_ms > since_ms || run_was_active(FAULT_SHORTAGE, since_ms) ||
           causes_lost_shard_in_lapse(process_of(self), node);
}

static bool has_task(int process, const struct node *node)
{
    FOR_EACH_OP ()
        if (op->task_node == node && version_at(op->origin)->process == process)
            return true;
    return false;
}

/* Checks that a passivated process was idle. An operator, or a limit on the number of processes, excuses it
 * otherwise. */
static void check_passivation(const mesh_process *self)
{
    const int process = process_of(self);
    EXPECT(custody_was_idle(process, self, settings.idle_ms) || history.processes[process].may_be_put_to_sleep ||
               run.has[TINY_PROCESSES] || run.has[TINY_SHARD],
           "%c is passivated, although it is not idle", letter_of(process));
    run_note(USES_PASSIVATION);
}

/* Whether the process may end with :normal. Besides a request, that happens if only refused clients have started it. */
static bool may_stop(const struct version *v)
{
    return v->request != END_RETURN || !v->is_confirmed || history.processes[v->process].may_be_deleted;
}

static void on_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const int process = process_of(self), node = nodes_find(mesh_process_node(self))->number;
    char text[64];
    run_trace("[%c] n%d terminates v%u: %s", letter_of(process), node, *(uint32_t *)state,
              mesh_inspect_text(reason, text, sizeof text));
    if (journals_is_typed(process))
        journals_check(state);
    EXPECT(plan_allows_exit(reason), "%c has crashed with %s", letter_of(process), text);
    EXPECT(mesh_match(reason, ":normal") != MESH_OK || may_stop(version_at(*(uint32_t *)state)),
           "%c stops without a request", letter_of(process));
    if (mesh_match(reason, ":passivate") == MESH_OK)
        check_passivation(self);
    custody_on_terminate(process, self, reason);
    actions_run_outside_step(self, process, *(uint32_t *)state, SITE_TERMINATE);
    if (mesh_match(reason, ":normal") == MESH_OK || observed_interruption(self))
        history_on_left_mailbox(process, &nodes.all[node]);
    if (mesh_match(reason, ":killed") == MESH_OK ||
        (mesh_match(reason, ":normal") == MESH_OK && history.processes[process].may_be_deleted))
        custody_excuse(process, mesh_test_now_ms());
    if (observed_undo(self) && !run.has[USES_RELOADS] && has_task(process, &nodes.all[node]))
        causes_on_exit(process, &nodes.all[node], reason); /* A task outlives the state, so no restore follows. */
    uint32_t *running = &history.processes[process].running[node];
    while (observed_undo(self) && *running != 0 && !version_at(*running)->is_boundary)
        /* The model steps back now, since the restore may come only after an operator's edit. */
        *running = version_at(*running)->parent;
    if (mesh_is_reloading(self))
        return;
    *running = 0;
    if (!observed_ending(self)) /* a merge does not end the process */
        return;
    /* A durable process whose handler has failed is interrupted, and has not moved. */
    const bool is_interrupted = is_durable(process) && version_at(*(uint32_t *)state)->has_failed;
    causes_on_exit(process, &nodes.all[node], is_interrupted ? (mesh_term){0} : reason);
    if (!may_have_lost_its_shard(self))
        fetches_on_terminate(process, node, reason);
}

/* ---- Replies ---- */

struct debt {
    mesh_from from;
    const struct node *node;
    const struct op *op;
    uint32_t version;
};

static int reply(mesh_from from, const struct op *op, uint32_t version)
{
    if (op->is_hook) {
        LOCAL_BUF(body);
        EXPECT_OK(mesh_build(&body, "~u", version));
        return mesh_hook_reply_with(from, op->script.refuses ? 401 : 200, mesh_constant("[]"), mesh_buf_bytes(&body));
    }
    return mesh_replyf(from, "{~a, ~u}", op->script.refuses ? "error" : "ok", version);
}

static void reply_from_thread(void *arg)
{
    struct debt *debt = arg;
    run_sleep(debt->op->script.delay_ms);
    if (debt->node->life < NODE_STOPPING && run.phase != PHASE_OVER)
        (void)reply(debt->from, debt->op, debt->version);
    free(debt);
}

/* Sends or defers the reply at the end of a handler. */
static void finish_call(const struct script_step *s, mesh_from from)
{
    const struct debt debt = {from, nodes_find(s->node), s->op, *s->state};
    mesh_pid me;
    mesh_self(s->self, &me);
    if (s->script->reply >= REPLY_BY_TIMER) {
        run_trace("[%c] defers op%u", letter_of(s->process), s->op->number);
        run_note(USES_DEFERRED);
    }
    if (s->script->reply == REPLY_LAST)
        (void)reply(from, s->op, *s->state);
    else if (s->script->reply == REPLY_BY_TIMER)
        (void)mesh_send_afterf(s->node, s->script->delay_ms, &me, NULL, "{:pay, ~b}",
                               ((mesh_bytes){&debt, sizeof debt}));
    else if (s->script->reply == REPLY_BY_THREAD && run.phase != PHASE_OVER)
        run_spawn(reply_from_thread, must_copy(&debt, sizeof debt));
}

/* ---- Handlers ---- */

/* Handles a poison message by killing the node. A node that is stopping cannot be killed, so the message is retried
 * later. */
static int kill_node(const struct script_step *s)
{
    struct node *node = nodes_find(s->node);
    if (node->life >= NODE_STOPPING || run.phase == PHASE_OVER)
        return mesh_retry_after(s->self, 1000);
    run_note(FAULT_POISON);
    if (s->op->kills == 1 && stops_markers_have_ended(node)) /* the first death may have left no marker */
        s->op->kills = 0;
    EXPECT(++s->op->kills <= stops_poison_limit(s->op->made_ms), "%c has killed %u nodes with op%u",
           letter_of(s->process), s->op->kills, s->op->number);
    stops_kill(node);
    return MESH_OK;
}

/* Whether the step has started a new id, and only refuses. An init without actions makes two versions. */
static bool is_bare_refusal(const struct script_step *s)
{
    return s->script->refuses && s->script->delay_ms == 0 && is_durable(s->process) &&
           version_at(version_at(*s->state)->parent)->parent == 0 && observed_first_step(s->self);
}

/* Fails the handler of an op. A typed method has two more ways to fail: it refuses a post or reminder, or it ignores
 * the failure of an effect. `error` is that of a strict script's action, or MESH_OK. */
static int fail_op(struct script_step *s, int error)
{
    struct op *op = s->op;
    /* Few effects fail by themselves, so this provokes a failure. */
    if (op->is_typed && error == MESH_OK && run_one_in(3))
        (void)step_note_effect(s, mesh_broadcast(s->self, NULL, mesh_constant("nil")));
    const bool ignores = op->is_typed && error == MESH_OK && s->failed_effect != MESH_OK;
    const int rc = step_pass_on(s, ignores ? s->failed_effect : error);
    op->failures++;
    if (ignores)
        return MESH_OK;
    return error == MESH_OK && op->via >= VIA_POST && op->script.refuses ? mesh_refusef(0, ":not_now") : rc;
}

/* Whether the op is a hook whose own refusal must undo its step. */
static bool is_undone_by_status(const struct op *op)
{
    return op->is_hook && op->script.refuses && op->script.reply == REPLY_LAST && !op->script.only_reads &&
           journals_is_typed(op->process) && is_durable(op->process);
}

static int refuse_hook(const struct script_step *s, mesh_from from)
{
    LOCAL_BUF(body);
    step_note_roll_back(s);
    EXPECT_OK(mesh_build(&body, "%{run: ~u}", s->op->runs));
    return mesh_hook_reply_with(from, ROLL_BACK_STATUS, mesh_constant("[]"), mesh_buf_bytes(&body));
}

/* Runs the script of an op. from.call is NULL unless the op is an untyped call. `note` is the argument of a typed op,
 * or NULL. */
static int handle_op(mesh_process *self, void *state, mesh_from from, struct op *op, const char *note)
{
    struct script_step s = step_begin(self, state, &op->script, op->name);
    const enum ending ending = op->script.ending;
    s.op = op;
    if (op->via == VIA_REMINDER)
        step_begin_reminder(&s);
    custody_on_message(s.process, self);
    s.may_split = op->via != VIA_KEY && op->via < VIA_POST && !op->is_keyed_request;
    op->has_started |= op->is_keyed_request && observed_first_step(self);
    if (op->is_hook) /* a retry after a conflict finds the state of another node */
        op->has_started = is_bare_refusal(&s);
    fetches_check_names(&s);
    history_on_run(op, nodes_find(mesh_process_node(self))->number, *s.state);
    nodes_note_windows();
    if (ending == END_KILL_NODE)
        return kill_node(&s);
    if (ending == END_RETRY && op->runs <= op->script.times)
        return mesh_retry_after(self, op->script.delay_ms % DELAY_MAX_MS);
    if (op->script.only_reads && op->number % 3 == 0)
        EXPECT_OK(mesh_read_only(self));
    if (!op->script.only_reads) {
        struct version *v = step_change(&s);
        v->is_first = true;
        v->is_confirmed |= op->via <= VIA_KEY || op->via == VIA_POST;
        if (note != NULL) {
            v->noted = op;
            ((struct journal *)state)->note = note;
        }
    }
    if (settings.flushes_ops && is_durable(s.process) && !op->script.only_reads && !op_is_public(op))
        (void)step_note_effect(&s, schedules_set_flush(&s));
    stamps_update(&s);
    if (from.call != NULL && op->script.reply == REPLY_FIRST)
        s.has_output = reply(from, op, *s.state) == MESH_OK;
    const int rc = step_act(&s);
    if (rc != MESH_OK || (ending == END_FAIL && op->failures < op->script.times) ||
        (op->is_typed && s.failed_effect != MESH_OK))
        return fail_op(&s, rc);
    if (run.has[USES_UNDO] && run.phase == PHASE_FAULTS && is_durable(s.process) && op_is_public(op) &&
        !op->script.only_reads && run_one_in(4)) {
        run_note(USES_UNDO);
        return step_return_error(&s, MESH_ETOOBIG);
    }
    if (draws_roll_back(&s))
        return step_roll_back(&s);
    if (is_undone_by_status(op))
        return refuse_hook(&s, from);
    if (op->script.only_reads && op->number % 3 == 1) /* mesh_read_only may be called early, late or not at all. */
        EXPECT_OK(mesh_read_only(self));
    (void)step_succeed(&s);
    if (!op->script.only_reads)
        history_on_return(*s.state);
    if (from.call != NULL)
        finish_call(&s, from);
    if (ending == END_STOP || ending == END_FORGET)
        end_process(&s, ending);
    return op->is_typed && op->script.refuses && op->via < VIA_POST ? mesh_refusef(0, "~u", *s.state) : MESH_OK;
}

int journal_run(struct journal *j, mesh_process *self, uint32_t number, const char *name, struct journal *answer)
{
    run_note(USES_TYPED_ACTORS);
    const int rc = handle_op(self, j, (mesh_from){0}, op_at(number), name);
    *answer = *j;
    answer->ballast = (mesh_term){0};
    return rc;
}

/* Begins a probe, which passes through a blocking thread, a timer and a topic before it is answered. */
static int begin_probe(mesh_process *self, void *state, mesh_from from)
{
    const struct script_step s = step_begin(self, state, &no_script, "a probe");
    mesh_pid me;
    mesh_self(self, &me);
    fetches_check_names(&s);
    if (mesh_blocking(s.node, do_nothing, NULL) != MESH_OK || mesh_subscribe(self, mesh_id(self)) != MESH_OK ||
        mesh_send_afterf(s.node, 1, &me, NULL, "{:publish, ~b}", ((mesh_bytes){&from, sizeof from})) != MESH_OK)
        return mesh_from_drop(from);
    return MESH_OK;
}

static int end_probe(mesh_process *self, uint32_t version, mesh_bytes call)
{
    mesh_from from;
    size_t clients = 0;
    memcpy(&from, call.data, sizeof from);
    EXPECT_OK(mesh_unsubscribe(self, mesh_id(self)));
    EXPECT_OK(mesh_clients(self, NULL, 0, &clients));
    return mesh_replyf(from, "{~u, ~u}", version, clients);
}

static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint32_t number = 0;
    mesh_hook_request hook;
    if (mesh_hook_read(message, &hook) == MESH_OK) {
        EXPECT_OK(mesh_match(((mesh_term){hook.body.data, hook.body.len, NULL}), "~u", &number));
        return handle_op(self, state, from, op_at(number), NULL);
    }
    if (mesh_match(message, ":probe") == MESH_OK)
        return begin_probe(self, state, from);
    if (mesh_match(message, "~u", &number) != MESH_OK && mesh_match(message, "{:join, _, ~u}", &number) != MESH_OK)
        EXPECT_OK(mesh_match(message, "{_, _, _, ~u}", &number)); /* an event or a request */
    if (run.has[USES_PRESENCE])
        browsers_use_join_data(self, message);
    return handle_op(self, state, from, op_at(number), NULL);
}

static int on_tick(mesh_process *self, void *state)
{
    struct script_step s = step_begin(self, state, &settings.tick, "a tick");
    step_begin_reminder(&s);
    run_note(USES_REPEATS);
    step_change(&s)->is_tick = true;
    if (run.phase != PHASE_QUIET)
        (void)step_act(&s);
    return step_succeed(&s);
}

static int on_flush(mesh_process *self, void *state, uint32_t name)
{
    struct script_step s = step_begin(self, state, run_one_in(2) ? &settings.tick : &no_script, "a flush");
    step_begin_reminder(&s);
    (void)step_change(&s);
    schedules_on_flush(&s, name);
    if (run.phase != PHASE_QUIET)
        (void)step_act(&s);
    return step_succeed(&s);
}

static int on_cron(mesh_process *self, void *state, uint64_t at_ms, uint64_t missed)
{
    struct script_step s = step_begin(self, state, &no_script, "a cron reminder");
    step_begin_reminder(&s);
    (void)step_change(&s);
    schedules_on_cron(&s, at_ms, missed);
    if (mesh_attempt(self) == 1 && draws_roll_back(&s))
        return step_roll_back(&s);
    return mesh_attempt(self) == 1 && has_bug() ? step_return_error(&s, MESH_EINVAL) : step_succeed(&s);
}

/* Handles a message about a fetch. The start of a stream and its events run no script. */
static int on_fetch(mesh_process *self, void *state, struct fetch *f, mesh_term message)
{
    const bool is_outcome = mesh_match(message, "{:fetched, _, _, _}") == MESH_OK;
    const bool signs = mesh_match(message, "{:fetch_attempt, _, _, _}") == MESH_OK;
    struct handler *h = is_outcome ? &f->outcome : signs ? &f->attempt : &(struct handler){0};
    char name[40];
    snprintf(name, sizeof name, "%s of fetch%u", is_outcome ? "the outcome" : signs ? "an attempt" : "news", f->number);
    struct script_step s = step_begin(self, state, &h->script, name);
    const enum ending ending = s.script->ending;
    if (ending == END_RETRY && is_durable(s.process) && h->runs++ < s.script->times)
        return mesh_retry_after(self, s.script->delay_ms % DELAY_MAX_MS);
    (void)step_change(&s);
    fetches_on_message(&s, f, message);
    fetches_check_names(&s);
    if (signs) /* The header is set twice, and the second one must replace this one. */
        fetches_sign(&s, message);
    const int rc = step_act(&s);
    if (rc != MESH_OK || (ending == END_FAIL && h->failures < s.script->times) || (!is_outcome && has_bug())) {
        h->failures++;
        return step_pass_on(&s, rc);
    }
    if (draws_roll_back(&s)) {
        h->failures++;
        return step_roll_back(&s);
    }
    if (signs)
        fetches_sign(&s, message);
    (void)step_succeed(&s);
    /* An attempt's handler that has fetched would stop instead of forgetting, and an attempt whose handler always stops
     * is never sent. So that case does not end the process. */
    if (ending == END_STOP || (ending == END_FORGET && !(signs && s.has_fetched)))
        end_process(&s, ending);
    return MESH_OK;
}

/* Handles a client's departure, or the return of a post. */
static int on_notice(mesh_process *self, void *state, mesh_term message)
{
    struct script_step s = step_begin(self, state, &no_script, "a notice");
    struct version *v = step_change(&s);
    mesh_term returned = {0};
    if (mesh_match(message, "{:left, _}") == MESH_OK) {
        (void)step_broadcast(&s);
    } else {
        EXPECT_OK(mesh_match(message, "{:returned, :crashed, _, ~t}", &returned));
        v->returned = journals_op_in(returned);
    }
    return step_succeed(&s);
}

static int on_message(mesh_process *self, void *state, mesh_term message)
{
    uint64_t at_ms, missed;
    uint32_t number;
    mesh_bytes bytes;
    struct debt debt;
    if (mesh_match(message, "~u", &number) == MESH_OK ||
        mesh_match(message, "{:reminder, _, _, _, ~u}", &number) == MESH_OK)
        return handle_op(self, state, (mesh_from){0}, op_at(number), NULL);
    if (mesh_match(message, "{:reminder, \"tick\", _, _, _}") == MESH_OK)
        return on_tick(self, state);
    if (mesh_match(message, "{:reminder, _, _, _, {:flush, ~u}}", &number) == MESH_OK)
        return on_flush(self, state, number);
    if (mesh_match(message, "{:reminder, \"cron\", ~u, ~u, _}", &at_ms, &missed) == MESH_OK)
        return on_cron(self, state, at_ms, missed);
    if (fetches_subject_of(message) != NULL)
        return on_fetch(self, state, fetches_subject_of(message), message);
    if (mesh_match(message, ":unsubscribe") == MESH_OK)
        return mesh_unsubscribe(self, mesh_str(TOPIC));
    if (mesh_match(message, "{:probe, ~b}", &bytes) == MESH_OK)
        return end_probe(self, *(uint32_t *)state, bytes);
    if (mesh_match(message, "{:pay, ~b}", &bytes) == MESH_OK) {
        memcpy(&debt, bytes.data, sizeof debt);
        return reply(debt.from, debt.op, *(uint32_t *)state);
    }
    if (mesh_match(message, "{:publish, ~b}", &bytes) == MESH_OK)
        (void)mesh_publishf(mesh_process_node(self), mesh_id(self), "{:probe, ~b}", bytes);
    else if (mesh_match(message, "{:news, ~u}", &number) == MESH_OK)
        history_on_message(number, -1);
    else if (mesh_match(message, "{:every, ~u}", &number) == MESH_OK)
        schedules_on_tick(mesh_process_node(self), number);
    else
        return on_notice(self, state, message);
    return MESH_OK;
}

/* ---- Definitions ---- */

static struct script draw_tolerant_script(void)
{
    struct script script = actions_draw_script(VIA_TIMER);
    script.is_strict = false;
    return script;
}

void modules_begin(void)
{
    settings.start = draw_tolerant_script();
    settings.start.delay_ms %= DELAY_MAX_MS;
    settings.tick = draw_tolerant_script();
    settings.idle_ms = run.has[USES_PASSIVATION] ? 200 + run_duration(2000) : 0;
    settings.tick_ms = 5000 + run_duration(TICK_MAX_MS - 5000);
    settings.ticks_from_restore = run_one_in(2);
    /* Otherwise a start each minute would postpone the reminder forever. */
    settings.keeps_phase = run_one_in(2) || run.has[USES_CRON];
    settings.roll_back_one_in = 2 + run_below(6);
    settings.flushes_ops = run.has[USES_REMINDERS] && run_one_in(3);
    settings.builds = 0;
}

/* Returns the type of the state, as C++ would describe it. Each of the first builds widens it, and so needs a new
 * record of the type in the store. */
static const mesh_shape *describe(void)
{
    static struct description {
        mesh_shape module, state;
        const mesh_shape *part;
        mesh_module_details saved;
    } builds[16];
    const uint32_t number = settings.builds % 16;
    struct description *d = &builds[number];
    *d = (struct description){.module = {.kind = MESH_SHAPE_MODULE_,
                                         .count = 1,
                                         .parts = &d->part,
                                         .details = {.flags = MESH_SHAPE_UNTYPED_, .module = &d->saved}},
                              .state = {.kind = MESH_SHAPE_INTEGER_, .max = (uint64_t)UINT32_MAX + number},
                              .part = &d->state,
                              .saved = {.state = &d->state}};
    return &d->module;
}

/* Defines the module of a kind. Its builds differ in the size of their state, and some lack presence. */
static mesh_module define_untyped(enum kind kind)
{
    /* A process without snapshots is passivated to make room only if its module has an idle timeout. */
    enum { LONG_IDLE_MS = 1000000000 };
    const bool needs_timeout = kind == KIND_STATELESS && run.has[TINY_PROCESSES] && settings.idle_ms == 0;
    return (mesh_module){.size = sizeof(mesh_module),
                         .name = request_to((int)kind * IDS).module,
                         .state_size = sizeof(uint32_t) * (1 + settings.builds),
                         .shape = run.has[USES_SCHEMAS] ? describe() : NULL,
                         .traits = run.has[USES_SCHEMAS] ? MESH_MODULE_CLASS_ : 0,
                         .init = on_init,
                         .handle_call = on_call,
                         .handle_cast = on_message,
                         .handle_info = on_message,
                         .terminate = on_terminate,
                         .snapshot = kind != KIND_STATELESS ? on_snapshot : NULL,
                         .restore = kind != KIND_STATELESS ? on_restore : NULL,
                         .idle_timeout_ms = needs_timeout ? LONG_IDLE_MS : settings.idle_ms,
                         .durable = kind <= KIND_SHORT_LIVED,
                         .short_lived = kind == KIND_SHORT_LIVED,
                         .awake = kind == KIND_AWAKE,
                         .presence = run.has[USES_PRESENCE] && settings.builds % 3 != 1,
                         .key_ms = history.key_ms,
                         .post_attempts = ATTEMPTS,
                         .reminder_attempts = ATTEMPTS};
}

MESH_ACTOR(journal);

/* A typed kind has the same settings and handlers, with the fields and the method of a journal. */
static mesh_module define(enum kind kind)
{
    /* Each build has its own copy of the fields. */
    static mesh_field tables[64][sizeof journal_fields / sizeof *journal_fields];
    mesh_module module = define_untyped(kind);
    if (!journals_is_typed((int)kind * IDS))
        return module;
    module.fields = memcpy(tables[settings.builds % 64], journal_fields, sizeof journal_fields);
    module.methods = journal_module.methods;
    module.traits = journal_module.traits;
    module.handle_returned = on_message;
    module.state_size = 0;
    module.shape = NULL;
    module.snapshot = NULL;
    return module;
}

void modules_register(mesh_node *node)
{
    for (enum kind kind = 0; kind < KINDS; kind++) {
        const mesh_module module = define(kind);
        if (run.has[USES_DURABLE + kind])
            EXPECT_OK(mesh_register_module(node, &module));
    }
}

void modules_reload(mesh_node *node)
{
    settings.builds++;
    for (enum kind kind = 0; kind < KINDS; kind++) {
        const mesh_module module = define(kind), *const one = &module;
        mesh_reason why;
        const int rc = run.has[USES_DURABLE + kind] ? mesh_replace_modules(node, &one, 1, &why) : MESH_OK;
        /* A reload that changes types has to read the store. */
        const bool may_fail = run.has[USES_SCHEMAS] && (run.has[FAULT_STORE_ERROR] || run.has[FAULT_STORE_STALL]);
        if (rc != MESH_ESYSTEM || !may_fail || strstr(why.text, "cannot compare its types") == NULL)
            EXPECT_OK(rc);
    }
}
