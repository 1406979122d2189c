/* Completion of asynchronous calls: see call.h.
 *
 * A call completes at its reply or its deadline, whichever is first. It then waits in w->completions until a coroutine
 * runs its callback. Only the home worker accesses the deadline and that list. So a plain thread sets the deadline with
 * a deferred callback, which holds a reference to the message because the reply may arrive first.
 *
 * The reply is delivered even after the deadline. The caller's reference is dropped when both the delivery (`answered`)
 * and the callback (`finished`) have happened. */
#include "actor/runtime/call/call.h"

#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/wheel.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"

static void call_async_queue(struct worker *w, struct message *m)
{
    m->completing = true;
    m->list_next = NULL;
    if (worker_has_lanes(w) && worker_lanes_keep_completion(w, m))
        return;
    *w->completions_tail = m;
    w->completions_tail = &m->list_next;
}

void call_async_answered(struct worker *w, struct message *m)
{
    if (!m->timed_out) {
        wheel_remove(&w->deadlines, &m->deadline.timer);
        call_async_queue(w, m);
    } else if (m->finished) {
        message_unref(w->runtime, w, m);
    } else {
        m->answered = true; /* call_async_complete drops the caller's reference */
    }
}

/* ---- Deadlines ---- */

static void call_async_expired(struct worker *w, struct deadline *d)
{
    struct message *m = container_of(d, struct message, deadline);
    m->timed_out = true;
    m->finished = false;
    call_async_queue(w, m);
}

static void call_async_arm(struct worker *w, struct message *m)
{
    m->deadline.expired = call_async_expired;
    if (!m->completing && m->deadline_ns != 0)
        wheel_add(&w->deadlines, &m->deadline.timer, m->deadline_ns);
}

static void call_async_on_arm(struct worker *w, struct deferred *p)
{
    struct message *m = container_of(p, struct message, arm);
    call_async_arm(w, m);
    message_unref(w->runtime, w, m);
}

/* ---- Calling ---- */

/* Sends the call. On success, the call takes over the caller's reference to `pin` (state_pins.h), which may be NULL.
 * in_step: the caller, if it runs a durable step of this node; otherwise NULL. */
static int call_async_send(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace,
                           mesh_done_fn done, void *context, struct state_pin *pin, struct coroutine *in_step)
{
    struct route r;
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    if (atomic_load_explicit(&rt->async, memory_order_relaxed) >= CALL_ASYNC_MAX)
        return limit_refuse(rt->limits, LIMIT_ASYNC_CALLS, MESH_EBUSY);
    int rc = dispatch_make_request(rt, w, request, MESSAGE_CALL, false, &r);
    if (rc != MESH_OK)
        return rc;
    struct message *m = r.message;
    m->waiter = WAITER_DONE;
    m->home = w != NULL ? w : worker_choose_for_actor(rt);
    m->since_ns = clock_now_ns();
    m->deadline_ns = dispatch_deadline_ns(m->since_ns, request->timeout_ms, 0);
    atomic_store_explicit(&m->refs, w != NULL ? 2 : 3, memory_order_relaxed);
    ticket_open(m);
    tracing_attach(m, trace);
    m->done = done;
    m->done_context = context;
    m->pin = pin;
    atomic_fetch_add_explicit(&rt->async, 1, memory_order_relaxed);
    if (w != NULL)
        call_async_arm(w, m);
    rc = in_step != NULL && coroutine_step_ops(in_step)->hold_call(in_step, &r) ? MESH_OK : route_to_id(rt, w, &r);
    if (rc == MESH_OK && w == NULL) {
        m->arm.deliver = call_async_on_arm;
        worker_defer(m->home, &m->arm);
    } else if (rc != MESH_OK) {
        if (w != NULL)
            wheel_remove(&w->deadlines, &m->deadline.timer);
        stats_note_error(rt, w, r.class, stats_note_refused(rt, w, r.class, rc));
        atomic_fetch_sub_explicit(&rt->async, 1, memory_order_release);
        message_put(&rt->messages, worker_messages(w), m);
    }
    return rc;
}

int call_async_on(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace,
                  mesh_done_fn done, void *context)
{
    return call_async_send(rt, w, request, trace, done, context, NULL, NULL);
}

/* Keeps the call behind the messages of a durable step. `caller` runs that step or one of its tasks. */
static OFF_PATH int call_async_admit(struct runtime *rt, const struct coroutine *caller, const mesh_request *request)
{
    const struct dispatch d = {.request = request, .timeout_ms = request->timeout_ms};
    struct coroutine *c = coroutine_here();
    if (c == NULL)
        return call_admit_blocking(rt, caller, &d);
    coroutine_note_effect(c);
    if (c->self.runtime != rt)
        return MESH_OK;
    struct worker *w = c->step != NULL ? worker_enter() : user_end(c); /* a task may wait, so it needs its worker */
    const int rc = c->step != NULL ? coroutine_step_ops(c)->admit_call(w, c, &d) : task_admit_call(w, c, &d);
    if (w != NULL)
        user_begin(w);
    return rc;
}

int call_async(struct runtime *rt, const mesh_request *request, mesh_done_fn done, void *context)
{
    const struct coroutine *c = state_pins_caller();
    struct coroutine *in_step = NULL;
    if (__builtin_expect(c != NULL && (c->step != NULL || c->follows_step), 0)) {
        const int refusal = call_async_admit(rt, c, request);
        if (refusal != MESH_OK)
            return refusal;
        in_step = c->step != NULL && c->self.runtime == rt ? coroutine_here() : NULL;
    }
    struct worker *w = worker_enter();
    struct state_pin *pin = state_pins_hold(rt);
    int rc = call_async_send(rt, w != NULL && w->runtime == rt ? w : NULL, request, tracing_here(), done, context, pin,
                             in_step);
    if (rc != MESH_OK)
        state_pins_release(rt, pin);
    worker_leave(w);
    return rc;
}

/* ---- Completing ---- */

/* Fills in the result that the callback gets, and returns the call's error. The runtime still owns the result. */
static int call_async_outcome(struct worker *w, struct message *m, mesh_result *result)
{
    /* The reply of an expired call must not be read: another thread may be writing it. */
    int error = m->timed_out ? MESH_ETIMEOUT : m->error == MESH_EMOVED ? MESH_ENOCAPABILITY : m->error;
    if (m->timed_out)
        result_clear(result);
    else
        result_read(w->runtime, m, result);
    result->held = NULL;
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    if (error != MESH_OK)
        stats_note_error_of(w->runtime, w, m, error);
    if (error == MESH_ETIMEOUT)
        stats_count(worker_stats(w, m->class_index), COUNT_TIMEOUTS);
    if (!m->timed_out)
        stats_count_call(w, m);
    return error;
}

void call_async_complete(struct worker *w, struct coroutine *c)
{
    struct runtime *rt = w->runtime;
    struct message *m = w->completions;
    w->completions = m->list_next;
    if (w->completions == NULL)
        w->completions_tail = &w->completions;
    mesh_result result;
    int error = call_async_outcome(w, m, &result);
    w->turns += TURNS_MAX;
    c->must_not_suspend = true;
    c->pin = m->pin;
    c->completed = m;
    tracing_set(c, tracing_of_message(m));
    user_begin(w);
    m->done(m->done_context, error, &result);
    w = user_end(c);
    scratch_release(c);
    c->must_not_suspend = false;
    c->pin = NULL;
    c->completed = NULL;
    state_pins_release(rt, m->pin);
    tracing_set(c, NULL);
    if (m->timed_out && !m->answered)
        m->finished = true; /* the late reply will drop the caller's reference when it arrives */
    else
        message_unref(rt, w, m);
    atomic_fetch_sub_explicit(&rt->async, 1, memory_order_release);
}
