/* Discarding a void step: see void_step.h. Runs on the process's coroutine. */
#include "actor/durable/void_step.h"

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/clock.h"
#include "store/tables.h"

static void void_step_log(struct runtime *rt, struct actor *a)
{
    const char *lack = store_lacks_tables(rt->durable->store);
    log_limited(&rt->log, &rt->durable->log_void, clock_now_ns(), MESH_LOG_WARN, "cannot use tables; step discarded",
                log_name("module", a->class->module_name), log_name("capability", a->class->capability_name),
                log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}),
                log_bytes("why", mesh_str(lack != NULL ? lack : "a load has failed")));
}

/* Whether m is a cast that the next activation may handle again. Its sender cannot, since it gets no error. */
static bool void_step_may_retry(const struct coroutine *c, const struct message *m)
{
    return m->kind == MESSAGE_CAST && m->once == MESSAGE_ONCE_NONE && !m->by_pid && !m->conflict &&
           c->step_error != MESH_ENOSTORE && c->gate->effect_step < c->gate->step;
}

/* Aborts the step's output, and consumes m. A call's error is part of that output. A post's is not: it follows the save
 * of its delay. */
static void void_step_refuse(struct coroutine *c, struct message *m, mesh_term reason, bool retries)
{
    struct runtime *rt = c->self.runtime;
    const bool is_post = m->once == MESSAGE_ONCE_POST;
    if (m->kind == MESSAGE_DUE && c->gate->delivery == NULL)
        reminders_retry_due(rt, c->self.actor);
    if (m->kind == MESSAGE_EXIT && c->self.access != ACCESS_NONE)
        m->kind = MESSAGE_INFO; /* it was trapped, and must not be settled twice */
    if (retries) {
        m->once = MESSAGE_ONCE_RETRIED;
        process_put_back(c, c->self.actor, m);
    } else if (!is_post) {
        process_refuse(rt, c->worker, c->self.actor->class, m, MESH_ENOTSAVED, reason);
    }
    gate_abort(c->gate, MESH_ENOTSAVED, (mesh_term){0});
    delivery_record_failure(c, reason, false);
    if (is_post) {
        delivery_ask_to_resend(c, m);
        message_unref(rt, c->worker, m);
    }
}

bool void_step_discard(struct coroutine *c, struct message *m, bool started)
{
    struct actor *a = c->self.actor;
    const struct state_ops *kind = coroutine_step_ops(c);
    const bool outdated = c->gate->outdated = c->step_error == MESH_ENOTSAVED;
    const bool retries = m != NULL && void_step_may_retry(c, m);
    uint8_t space[MESSAGE_INLINE];
    const struct process_ending e = {.counter = COUNT_STOPS,
                                     .reason = process_atom_term(outdated ? "shutdown" : "load_failed", space),
                                     .started = started};
    c->step_error = MESH_OK;
    if (!outdated)
        void_step_log(c->self.runtime, a);
    if (!retries)
        tracing_fail(c, MESH_ENOTSAVED, e.reason);
    if (m != NULL) {
        void_step_refuse(c, m, e.reason, retries);
    } else { /* a check of types has failed after the handler */
        gate_abort(c->gate, MESH_ENOTSAVED, (mesh_term){0});
        delivery_record_failure(c, e.reason, false);
    }
    struct gate *aborted = kind->abort(c, MESH_ENOTSAVED, (mesh_term){0});
    const bool gone = process_end(c->self.runtime, c->worker, c, a, &e);
    kind->finish_abort(aborted, c->worker);
    return !gone;
}
