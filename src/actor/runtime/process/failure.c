/* The consequences of a handler's error: see failure.h. */
#include "actor/runtime/process/failure.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/bad_value.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/running_step.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "base/term/local_buf.h"

enum { FAILURE_RETRY_MS = 1000 }; /* the delay before a timer that had no delay is repeated */

/* ---- The decision ---- */

bool failure_is_isolated(struct actor *a)
{
    return actor_is_typed(a) && !a->class->capability->supervised;
}

static bool failure_is_crash_request(const struct coroutine *c)
{
    return (c->self.requests.notes & NOTED_CRASH) != 0;
}

static bool failure_ends_chain(const struct message *m)
{
    return m != NULL && m->kind == MESSAGE_INFO && m->from_timer && m->is_chained;
}

/* Whether a failure of a durable process must end its activation, which loses nothing that is saved. That is so if:
 * - The runtime's own work has failed. No handler has run, so no message is to blame.
 * - A merge has failed. Undoing it would restore the state that has lost.
 * - A timer has failed that init or restore has set without a delay. The undo would run restore, and so repeat the
 *   timer without end. */
static bool failure_needs_new_activation(const struct coroutine *c, const struct message *m)
{
    return c->self.requests.access == ACCESS_NONE || (m != NULL && m->kind == MESSAGE_CONFLICT) ||
           (failure_ends_chain(m) && m->is_of_start && m->delay_ms == 0);
}

bool failure_is_contained(const struct coroutine *c, const struct message *m)
{
    struct actor *a = c->self.actor;
    return failure_is_isolated(a) && !failure_is_crash_request(c) && !c->self.is_terminated &&
           !(a->class->durable && failure_needs_new_activation(c, m));
}

void failure_report(struct coroutine *c, mesh_term reason)
{
    process_note_reason(c, MESH_ECRASHED, reason);
    diagnosis_log(c, &c->self.runtime->log_crashes, "message failed", reason);
}

bool failure_spares_process(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal)
{
    uint8_t space[MESSAGE_INLINE];
    if (failure_is_crash_request(c))
        return false;
    if (bad_value_explains(c, m, rc, refusal))
        return true;
    if (!failure_is_contained(c, m) || (m != NULL && ending_excuses(c, rc)))
        return false;
    stats_count(worker_stats(c->worker, class_index_of(c->self.actor->class)), COUNT_CRASHES);
    failure_report(c, process_reason_of(c, rc, space));
    return true;
}

/* ---- Chains of timers ---- */

/* Whether the module has a restore of its own, and no task still uses the state that it would replace. */
static bool failure_may_restore(const struct coroutine *c)
{
    struct actor *a = c->self.actor;
    const struct module *module = actor_module(a);
    return module->ops.snapshot != NULL && module->declared.restore != NULL &&
           (module->declared.traits & MESH_MODULE_PLAIN_RESTORE_) == 0 &&
           !state_pins_has(c->self.runtime, actor_module_state(a));
}

/* A chain of timers that init or restore has begun must go on, so its timer is repeated. restore runs too, and may
 * replace that timer, unless running it would drop deferred replies or fail again at once. For any other chain, and for
 * a timer whose step was partly saved, only restore knows whether to go on. If restore does not run, the timer of
 * another chain is repeated only if its undone step has set it again, since its handler may have had effects. */
bool failure_resumes_timers(struct coroutine *c, const struct message *m, const uint64_t *next_ms)
{
    struct actor *a = c->self.actor;
    if (!failure_ends_chain(m) || !failure_is_isolated(a))
        return failure_ends_chain(m);
    const bool restores = failure_may_restore(c) && !(m->is_of_start && (m->delay_ms == 0 || actor_has_deferred(a)));
    const bool has_saved_part = c->step != NULL && (c->step->has_committed || c->step->is_split);
    const bool is_left_to_restore = restores && (!m->is_of_start || (has_saved_part && next_ms == NULL));
    const uint64_t delay_ms = m->is_of_start || next_ms == NULL ? m->delay_ms : *next_ms;
    /* If the timer cannot be repeated, ties_repeat_timer counts that as reaching the limit on timers. */
    if (!is_left_to_restore && (m->is_of_start || next_ms != NULL))
        (void)ties_repeat_timer(c, m, delay_ms > 0 ? delay_ms : FAILURE_RETRY_MS);
    return restores;
}

/* ---- A process that is not durable ---- */

void failure_note_start(struct coroutine *c)
{
    struct process_requests *requests = &c->self.requests;
    requests->start_stops = requests->stop;
    requests->start_checkpoints = requests->checkpoint;
    requests->start_forgets = requests->forget;
}

/* Cancels a stop that the handler has requested, which would delete the state, unless the process was started only for
 * a client that it has not accepted. */
static void failure_cancel_stop(struct coroutine *c)
{
    struct process_requests *requests = &c->self.requests;
    if (actor_is_tentative(c->self.actor) && !actor_has_deferred(c->self.actor))
        return;
    requests->stop = requests->start_stops;
    requests->forget = requests->start_forgets;
}

/* If failure_spares_process allows it, fails only m and returns true. A plain process whose chained timer has failed
 * must crash instead, so that its start sets the timer again. */
static bool failure_fail_message(struct coroutine *c, struct message *m, int rc)
{
    uint8_t space[MESSAGE_INLINE];
    LOCAL_BUF(refusal);
    if ((failure_ends_chain(m) && !failure_is_contained(c, m)) || !failure_spares_process(c, m, rc, &refusal))
        return false;
    failure_cancel_stop(c);
    c->self.requests.checkpoint = c->self.requests.start_checkpoints;
    if (m->kind == MESSAGE_CONFLICT) /* the state that has lost the conflict is not merged */
        process_discard(c->worker, c->self.actor->class, m, DISCARD_CONFLICT, MESH_OK);
    else if (m->kind == MESSAGE_CALL && refusal.len > 0)
        ticket_answer_on(c->self.runtime, c->worker, (mesh_from){m, ticket_value(m)}, mesh_buf_term(&refusal));
    else if (m->kind == MESSAGE_CALL)
        ticket_fail(c->self.runtime, c->worker, m, MESH_ECRASHED, process_reason_of(c, rc, space));
    payload_drop(&c->self.reason);
    return true;
}

/* Fails m, whose handler an ending has interrupted. That is no mistake of the program, so it counts as no crash. */
static void failure_interrupt_message(struct coroutine *c, struct message *m, int rc)
{
    struct actor *a = c->self.actor;
    uint8_t space[MESSAGE_INLINE];
    const bool is_lost = m->kind == MESSAGE_CAST && m->code == CAST_TOO_LATE;
    process_log(c->self.runtime, MESH_LOG_WARN, "handler interrupted; its state is kept", a,
                process_reason_of(c, rc, space));
    process_discard(c->worker, a->class, m, is_lost ? DISCARD_INTERRUPTED : DISCARD_EXCUSED, is_lost ? rc : MESH_OK);
    failure_cancel_stop(c);
    if (m->kind == MESSAGE_CALL)
        ticket_fail(c->self.runtime, c->worker, m, MESH_ENOREPLY, (mesh_term){0});
}

enum fate failure_handle(struct coroutine *c, struct message *m, int rc)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    bool restores = false;
    if (rc != MESH_EREPLIED) { /* MESH_EREPLIED only says that a caller has given up */
        if (!a->class->durable && failure_fail_message(c, m, rc))
            restores = failure_resumes_timers(c, m, NULL);
        else if (!a->class->durable && ending_excuses(c, rc))
            failure_interrupt_message(c, m, rc);
        else
            return process_crash(c, m, rc);
    }
    deferred_reply_on_return(rt, c->worker, a, m);
    return restores ? a->class->state_ops->renew(c, a) : ACTOR_KEPT;
}
