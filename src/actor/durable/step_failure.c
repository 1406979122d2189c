/* The failure of a durable step. It changes nothing that was saved, and cancels nothing that an earlier step has saved.
 *
 * step_fail always proceeds in the same order: roll back, write what survives, save once, end the activation, answer.
 * The callers are answered last, so that their next request finds the next activation. The causes differ only in this:
 *
 *   cause                      survives                       activation            queued calls   back-off
 *   crash, failed start        nothing                        ends                  fail           yes
 *   interruption               the row of an attempt          ends                  wait           no
 *   failed attempt             its row, a fetch's outcome     ends                  wait           no
 *   refused snapshot, stale    nothing                        ends                  wait           no
 *   void                       the delay of an attempt        ends                  wait           no
 *   bad value, roll-back       a used key                     continues if it can   wait           no
 *   failed end                 the row of an attempt          is ending already
 *   fatal signal               nothing                        ends with its node
 *
 * A typed process contains its failures (failure.h). Its errors count as bad values here, its activation also continues
 * after a failed attempt if it can, and its queued calls wait after a crash, or a failed start until it backs off.
 *
 * An activation that ends also withdraws the claims of the fetches that it has not sent. The others go on.
 *
 * A load after each failed attempt would make a backlog of failing messages quadratic. So a process with many rows
 * passes them to its next activation: durable_inherit. */
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/markers.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate_output.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/step.h"
#include "actor/durable/tie_rows.h"
#include "actor/durable/undo.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/failure.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/state.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "store/tables.h"

struct step_failure {
    struct message *message;      /* the step's message; NULL once it is consumed */
    int error;                    /* the error as it was passed to step_fail */
    int reply_error;              /* the error that replaces the replies of the step */
    struct process_ending ending; /* how the activation ends */
    struct undo_refusal refusal;  /* the answer to the message, for STEP_BAD_VALUE */
    bool rolls_back;              /* the step has failed because of mesh_roll_back */
    mesh_buf *reason;             /* keeps the reason of a failed attempt while `restore` runs */
    struct gate_list output;      /* the output of the step, which is discarded last */
    uint8_t space[MESSAGE_INLINE];
};

/* ---- What each cause reports, and how it ends the activation ---- */

static void step_describe_crash(struct step *s, struct step_failure *f)
{
    f->ending = process_note_crash(s->coroutine, f->message, f->error, f->space);
    f->message = NULL;
}

static void step_describe_failed_start(struct step *s, struct step_failure *f)
{
    f->ending = process_note_failed_start(s->coroutine, f->message, f->error, f->space);
    f->reply_error = f->ending.refusal;
    f->message = NULL;
}

/* Whether the activation may continue after a failed delivery attempt. It may not if the step has failed only after
 * consuming its message, or has opened a fetch's request. Nor may it after an event of a stream, because only the end
 * of the activation restarts the stream, and so delivers that event again. */
static bool step_survives_attempt(const struct step *s, const struct step_failure *f)
{
    return s->gate->process.has_snapshot && f->message != NULL && s->delivery != NULL && !s->delivery->precedes_send &&
           !actor_is_overdue(s->coroutine->self.actor);
}

/* Describes a saved cast that its handler has refused. The refusal is final, and does not count as a crash. */
static void step_describe_refused_cast(struct step *s, struct step_failure *f)
{
    struct coroutine *c = s->coroutine;
    diagnosis_log(c, &c->self.runtime->log_bad_values, "handler failed; message refused",
                  process_reason_of(c, f->error, f->space));
    payload_drop(&c->self.reason);
    s->delivery->is_final = f->rolls_back = true;
    f->ending.reason = process_atom_term("rolled_back", f->space);
    f->refusal.may_continue = step_survives_attempt(s, f);
}

/* Describes a failure that concerns only its own message. The stored state is sound, so the next activation serves the
 * other callers at once. */
static void step_describe_lone_crash(struct step *s, struct step_failure *f)
{
    struct coroutine *c = s->coroutine;
    if (f->ending.started && s->reason.data == NULL && f->message != NULL && ending_excuses(c, f->error)) {
        f->ending = process_note_interruption(c, f->error, f->space);
        return;
    }
    if (s->delivery != NULL && s->delivery->is_cast && c->self.requests.roll_back && f->message != NULL) {
        step_describe_refused_cast(s, f);
        return;
    }
    f->ending.cause = ENDING_FAILED_ATTEMPT;
    f->ending.reason = s->reason;
    if (s->reason.data != NULL)
        state_report_reason(c, c->self.actor, "cannot save snapshot", s->reason);
    else
        f->ending.reason = process_reason_of(c, f->ending.started ? f->error : c->refused, f->space);
    f->reply_error = f->ending.started ? MESH_ECRASHED : MESH_EINIT;
    if (!f->ending.started || !failure_is_contained(c, f->message)) {
        process_report_crash(c, &f->ending);
        return;
    }
    failure_report(c, f->ending.reason);
    f->refusal.may_continue = step_survives_attempt(s, f) && mesh_put_term(f->reason, f->ending.reason) == MESH_OK;
    if (f->refusal.may_continue)
        f->ending.reason = mesh_buf_term(f->reason);
}

/* Another node has changed the process, so the next activation handles the message. */
static void step_describe_stale(struct step *s, struct step_failure *f)
{
    f->ending.reason = process_atom_term("shutdown", f->space);
    process_put_back(s->coroutine, s->coroutine->self.actor, f->message);
    f->message = NULL;
}

/* Whether m is a cast that the next activation may handle again. Its sender gets no error, and so cannot repeat it. */
static bool step_may_repeat(const struct step *s, const struct message *m)
{
    return m->kind == MESSAGE_CAST && m->once == MESSAGE_ONCE_NONE && !m->by_pid && s->void_error != MESH_ENOSTORE &&
           s->gate->effect_step < s->gate->step;
}

static void step_log_void(const struct gate *g)
{
    struct runtime *rt = g->runtime;
    const char *lack = store_lacks_tables(rt->durable->store);
    log_limited(&rt->log, &rt->durable->log_void, clock_now_ns(), MESH_LOG_WARN, "cannot use tables; step discarded",
                GATE_LOG_FIELDS(g), log_bytes("why", mesh_str(lack != NULL ? lack : "a load has failed")));
}

/* Describes a void step, in which a load has failed. The user code has seen that error halfway, so its state cannot be
 * trusted, but neither the process nor the message is at fault. A call that has read outdated rows is retried like one
 * whose save was refused (gate.h), and so is a cast that has had no effect. */
static void step_describe_void(struct step *s, struct step_failure *f)
{
    struct coroutine *c = s->coroutine;
    struct message *m = f->message;
    const bool is_outdated = s->void_error == MESH_ENOTSAVED, repeats = m != NULL && step_may_repeat(s, m);
    f->ending.reason = process_atom_term(is_outdated ? "shutdown" : "load_failed", f->space);
    f->ending.started = f->ending.started || c->refused == MESH_OK;
    f->reply_error = MESH_ENOTSAVED;
    if (!is_outdated)
        step_log_void(s->gate);
    if (!repeats)
        tracing_fail(c, MESH_ENOTSAVED, f->ending.reason);
    if (m == NULL || m->once == MESSAGE_ONCE_POST)
        return;
    if (m->kind == MESSAGE_EXIT && c->self.requests.access != ACCESS_NONE)
        m->kind = MESSAGE_INFO; /* the exit signal was trapped, and must not be settled twice */
    if (repeats) {
        m->once = MESSAGE_ONCE_RETRIED;
        process_put_back(c, c->self.actor, m);
    } else {
        process_refuse(c->self.runtime, c->worker, s->gate->class, m, MESH_ENOTSAVED, f->ending.reason);
    }
    f->message = NULL;
}

static void step_describe_error(struct step *s, struct step_failure *f)
{
    f->ending.reason = s->reason.data != NULL ? s->reason : process_atom_term(mesh_error_name(f->error), f->space);
}

static void step_describe_bad_value(struct step *s, struct step_failure *f)
{
    if (s->reason.data != NULL && !s->is_of_client)
        state_report_reason(s->coroutine, s->coroutine->self.actor, "cannot save snapshot", s->reason);
    s->reason = (mesh_term){0};
    f->rolls_back = s->coroutine->self.requests.roll_back;
    f->ending.reason = process_atom_term(f->rolls_back ? "rolled_back" : mesh_error_name(f->error), f->space);
    f->message = NULL; /* undo_refuse has consumed the message */
}

static void step_describe_failed_end(struct step *s, struct step_failure *f)
{
    step_describe_error(s, f);
    process_log(s->gate->runtime, MESH_LOG_ERROR, "cannot save snapshot", s->coroutine->self.actor, f->ending.reason);
}

/* ---- The changes that survive a failure ---- */

static void step_keep_attempt(struct step *s, const struct step_failure *f)
{
    delivery_record_failure(s, f->ending.reason, f->ending.started && s->void_error == MESH_OK);
}

static void step_keep_refusal(struct step *s, const struct step_failure *f)
{
    undo_reply(s, &f->refusal);
}

static const struct step_rule {
    void (*describe)(struct step *s, struct step_failure *f);
    void (*keep)(struct step *s, const struct step_failure *f); /* writes what survives; NULL if nothing does */
    bool ends_activation;                                       /* false: the caller of step_fail ends the activation */
} step_rules[] = {
    [STEP_CRASH] = {step_describe_crash, NULL, true},
    [STEP_FAILED_START] = {step_describe_failed_start, NULL, true},
    [STEP_FAILED_ATTEMPT] = {step_describe_lone_crash, step_keep_attempt, true},
    [STEP_REFUSED_SNAPSHOT] = {step_describe_lone_crash, NULL, true},
    [STEP_STALE] = {step_describe_stale, NULL, true},
    [STEP_VOID] = {step_describe_void, step_keep_attempt, true},
    [STEP_BAD_VALUE] = {step_describe_bad_value, step_keep_refusal, true},
    [STEP_FAILED_END] = {step_describe_failed_end, step_keep_attempt, false},
    [STEP_FATAL_SIGNAL] = {step_describe_error, NULL, false},
};

/* ---- Failing ---- */

/* Returns the exact cause of a failure that was reported as `cause`. */
static enum step_cause step_find_cause(struct step *s, enum step_cause cause, struct step_failure *f)
{
    if (!step_rules[cause].ends_activation)
        return cause;
    if (s->void_error != MESH_OK)
        return STEP_VOID;
    if (s->delivery != NULL && s->delivery->active)
        return STEP_FAILED_ATTEMPT;
    if (cause != STEP_CRASH)
        return cause;
    /* A failed save is not undone in place if it has lacked memory, since it may be half done, or if the step is
     * read-only, since that has nothing to restore. */
    const bool may_undo_save = (s->is_of_client || s->undo != NULL || failure_is_contained(s->coroutine, NULL)) &&
                               f->error != MESH_ENOMEM && !step_is_read_only(s);
    if ((f->message != NULL || may_undo_save) && undo_refuse(s, f->message, f->error, &f->refusal))
        return STEP_BAD_VALUE;
    return s->reason.data != NULL ? STEP_REFUSED_SNAPSHOT : STEP_CRASH;
}

/* Discards the step's output, and rolls its rows back to `to`. The tables and the queues of posts need no rollback: the
 * activation ends, so nobody reads them again. */
static void step_roll_back(struct step *s, struct step_failure *f, struct rows_position to)
{
    const bool has_reason = f->reply_error != MESH_ENOTSAVED;
    gate_abort(s->gate, f->reply_error, has_reason ? f->ending.reason : (mesh_term){0}, &f->output);
    rows_roll_back(s->gate->rows, to);
    schemas_drop_checks(s);
    s->coroutine->self.requests.forget = false;
}

/* Saves what survives the failure. Without memory nothing does: the attempt is not counted, and the claims of fetches
 * stay. */
static void step_save_remains(struct step *s, enum step_cause cause, struct step_failure *f)
{
    struct coroutine *c = s->coroutine;
    if (actor_has_transfers(c->self.actor) && !gate_is_stale(s->gate))
        c->self.runtime->fetches.withdraw(c);
    /* A beacon that stayed would cause one more restart. */
    if (ending_rules[f->ending.cause].restart == RESTART_NEVER)
        (void)awake_drop_rows(s->gate->rows);
    else if (cause == STEP_BAD_VALUE || cause == STEP_REFUSED_SNAPSHOT ||
             (cause == STEP_CRASH && ending_rules[f->ending.cause].restart == RESTART_AFTER_CRASH))
        tie_rows_end_failed_step(s);
    const bool deletes = s->must_forget && step_forget_rows(s) == MESH_OK;
    if ((deletes || rows_are_changed(s->gate->rows) || gate_has_output(s->gate)) &&
        gate_save(s->gate, c->worker, &(struct gate_step){.deletes = deletes}) != MESH_OK)
        step_roll_back(s, f, (struct rows_position){0});
}

/* Consumes m, which may be NULL. If m is a post, its sender is told when to resend it, once that delay is saved. */
static void step_end_attempt(struct step *s, struct message *m)
{
    struct coroutine *c = s->coroutine;
    if (m != NULL && m->once == MESSAGE_ONCE_POST)
        delivery_ask_to_resend(c, m);
    if (m != NULL)
        message_unref(c->self.runtime, c->worker, m);
}

/* Reopens a step that was undone in place, so that step_end saves what survives. */
static void step_continue(struct step *s, enum step_cause cause, const struct step_failure *f)
{
    struct coroutine *c = s->coroutine;
    /* Count the crash here. That is normally done when the activation ends. */
    if (cause == STEP_FAILED_ATTEMPT && !f->rolls_back)
        stats_count(worker_stats(c->worker, class_index_of(s->gate->class)), COUNT_CRASHES);
    if (cause == STEP_FAILED_ATTEMPT) {
        actor_set_fact(c->self.actor, ACTOR_FAILED_POST, false);
        step_end_attempt(s, f->message);
    }
    s->is_undone = true;
    step_set_phase(s, STEP_OPEN);
}

/* Starts the next activation at once, where that is useful. Returns whether it inherits the rows. The next activation
 * reuses the memory of the state, so while a task may write there, only a roll-back restarts at once. */
static bool step_plan_restart(struct step *s, enum step_cause cause, struct step_failure *f)
{
    struct coroutine *c = s->coroutine;
    struct gate *g = s->gate;
    if (!f->rolls_back && state_pins_has(g->runtime, actor_state(c->self.actor)))
        return false;
    /* If a refusal ends a process that was running, or should be running, it is restarted, so that restore sets its
     * timers and subscriptions again. */
    if ((cause == STEP_BAD_VALUE || f->rolls_back) && g->hash != 0 &&
        (g->process.has_snapshot || g->class->module->ops.awake || ties_are_inherited(c->self.actor))) {
        f->ending.cause = ENDING_ROLL_BACK;
        (void)process_wake_next(c, MESSAGE_WAKE, (mesh_term){0});
    }
    if (cause != STEP_FAILED_ATTEMPT || f->ending.cause != ENDING_FAILED_ATTEMPT || !rows_are_many(g->rows))
        return false;
    /* Wait for the save of the failed attempt. If that is refused, the message has no delay, and a restart would repeat
     * it. */
    gate_wait(g, c->worker, c);
    /* The signal is a POSTS_RETRY for no queue of posts, so the next activation begins dormant. */
    return !gate_is_stale(g) && process_wake_next(c, MESSAGE_POSTS, (mesh_term){0});
}

__attribute__((noinline, cold)) enum fate step_fail(struct step *s, enum step_cause cause, struct message *m, int error)
{
    struct coroutine *c = s->coroutine;
    LOCAL_BUF(reason);
    struct step_failure f = {.message = m,
                             .reason = &reason,
                             .error = error,
                             .reply_error = MESH_ECRASHED,
                             .ending = {.cause = ENDING_DISCARDED_STEP, .started = cause != STEP_FAILED_START}};
    gate_list_init(&f.output);
    step_set_phase(s, STEP_UNDOING);
    if (cause != STEP_FATAL_SIGNAL)
        step_end_watch(s, error);
    else
        (void)step_borrow(s->gate); /* the step may be lent: its handler may have been awaiting the task that crashed */
    if (s->is_split && cause == STEP_CRASH)
        hazard_report(c, HAZARD_SPLIT_STEP, NULL);
    cause = step_find_cause(s, cause, &f);
    const struct step_rule *rule = &step_rules[cause];
    rule->describe(s, &f);

    const bool continues = f.refusal.may_continue && undo_in_place(s, &f.refusal);
    if (!continues && cause != STEP_FATAL_SIGNAL)
        undo_abandon(s);
    if (!continues)
        step_roll_back(s, &f, s->begun->rows);
    if (rule->keep != NULL)
        rule->keep(s, &f);
    if (continues) {
        step_continue(s, cause, &f);
        return ACTOR_KEPT;
    }
    step_save_remains(s, cause, &f);
    if (cause != STEP_FATAL_SIGNAL) {
        marker_end(c);
        step_end_watch(s, MESH_OK); /* a restore that has failed may have begun a watch */
        step_end_attempt(s, f.message);
    }
    step_set_phase(s, STEP_CLOSED);
    const bool passes_rows = step_plan_restart(s, cause, &f);

    gate_hold(s->gate);
    const enum fate fate = rule->ends_activation ? process_end(c, &f.ending) : ACTOR_KEPT;
    if (passes_rows)
        durable_inherit(c->self.actor, s->gate, s->begun->generation);
    const bool retries_calls = cause == STEP_VOID && s->void_error == MESH_ENOTSAVED;
    gate_discard_list(s->gate, cause != STEP_FATAL_SIGNAL ? c->worker : NULL, &f.output,
                      retries_calls ? MESH_ENOTSAVED : MESH_OK, s->gate->effect_step);
    gate_release(s->gate);
    return fate;
}
