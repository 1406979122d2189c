/* Synchronous calls from handlers and tasks, which suspend until the reply.
 *
 * A call to an idle local process is not queued. The caller suspends, the next coroutine acquires the callee and runs
 * its handler, and the reply resumes the caller. If a hint finds the callee (hints.h), this takes no lock, no
 * timer and three compare-exchanges: to acquire the actor, close the ticket and release the actor. Otherwise it also
 * locks one stripe of the id table. Calls of several ready callers are batched: see call_batch.h.
 *
 * A call to another node of the same program is made by a helper thread, because a worker belongs to one node. */
#include "actor/runtime/call/call.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call_batch.h"
#include "actor/runtime/call/call_steps.h"
#include "actor/runtime/call/deadlock.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/overload.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/backoff.h"
#include "base/containers/buffers.h"
#include "base/util/half_quota.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

/* ---- Publishing that a caller waits ---- */

/* Appends the chain of the call that is being handled to that of m, which has one entry. */
static OFF_PATH int call_extend_chain(struct message *m, const struct message *current)
{
    /* Drops the oldest entry of a full chain: longer cycles are left to the deadlock probe. */
    const size_t above = min_u64(current->chain_count, MESSAGE_CHAIN_MAX - 1);
    struct chain_entry *chain = buffers_get((above + 1) * sizeof *chain);
    if (chain == NULL)
        return MESH_ENOMEM;
    chain[0] = m->first;
    copy_bytes(chain + 1, current->chain, above * sizeof *chain);
    m->chain = chain;
    m->chain_count = (uint8_t)(above + 1);
    return MESH_OK;
}

/* Stores in m the chain of waiting callers, starting with this process, so that a callee can detect a call cycle. */
static ON_PATH int call_set_chain(struct coroutine *c, struct message *m, uint64_t number)
{
    struct message *current = c->current;
    m->first = (struct chain_entry){.pid = actor_number(c->self.actor), .call = number};
    m->chain = &m->first;
    m->chain_count = 1;
    /* Extend the current call's chain only while it is unanswered: a caller that has its reply no longer waits. */
    const bool waits = current != NULL && current->kind == MESSAGE_CALL && ticket_is_open(current);
    return waits && current->chain_count > 0 ? call_extend_chain(m, current) : MESH_OK;
}

ON_PATH int call_publish_wait(struct worker *w, struct coroutine *c, uint64_t number)
{
    struct actor *a = c->self.actor;
    atomic_store_explicit(&c->call_number, number, memory_order_release);
    /* Sequentially consistent: either route_interrupt_if_ending sees this wait, or this thread sees ACTOR_ENDING. */
    atomic_store_explicit(&a->waiting, waiting_at(w, c), memory_order_seq_cst);
    perturb();
    const bool is_ending = (atomic_load_explicit(&a->flags, memory_order_seq_cst) & ACTOR_ENDING) != 0;
    return is_ending && !coroutine_grant_grace(c) ? MESH_ESTOPPING : MESH_OK;
}

static ON_PATH int call_announce(struct worker *w, struct coroutine *c, struct message *m, uint64_t number)
{
    const int rc = call_set_chain(c, m, number);
    return rc == MESH_OK ? call_publish_wait(w, c, number) : rc;
}

/* Gives a task's call the number by which deadlock probes identify it. A handler may be awaiting the task. */
static ON_PATH void call_announce_task(struct coroutine *c, struct message *m, uint64_t number)
{
    m->first = (struct chain_entry){.pid = DEADLOCK_TASK, .call = number};
    m->chain = &m->first;
    m->chain_count = 1;
    atomic_store_explicit(&c->call_number, number, memory_order_release);
}

/* ---- Calls of handlers and tasks ---- */

ON_PATH bool call_is_durable(const struct route *r)
{
    return r->class != NULL && r->class->durable;
}

ON_PATH bool call_must_stop(struct runtime *rt, struct coroutine *c)
{
    struct actor *a = c->self.actor;
    return (atomic_load_explicit(&rt->stopping, memory_order_relaxed) ||
            (a != NULL && (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_ENDING) != 0)) &&
           !coroutine_grant_grace(c);
}

/* Records an overload if the running handler's own deadline has passed. Overload is normally detected when a call
 * expires in the mailbox. That may never happen if nested calls, which inherit the deadline, end handlers on time. */
static void call_note_timeout(struct worker *w, struct actor *a)
{
    const struct coroutine *c = worker_running(w);
    if (c->current != NULL && c->deadline_ns != 0 && worker_clock(w) >= c->deadline_ns && ticket_is_open(c->current))
        overload_note_expired(w, a, c->current);
}

/* Counts a call's error. It also logs a handler's timeout, which may be the only sign of an undetected deadlock. */
__attribute__((noinline, cold)) static void call_note_error(struct runtime *rt, struct worker *w, struct actor *a,
                                                            const struct route *r, int error)
{
    if (r->origin != ROUTE_FROM_NODE) /* starts, forgets and edits are not counted as calls */
        stats_note_error(rt, w, r->class, error);
    if (a != NULL && error == MESH_ETIMEOUT)
        call_note_timeout(w, a);
    if (r->class == NULL || error != MESH_ETIMEOUT)
        return;
    stats_count(worker_stats(w, class_index_of(r->class)), COUNT_TIMEOUTS);
    if (a != NULL)
        log_limited(&rt->log, &rt->log_unanswered, w->now_ns, MESH_LOG_WARN, "call from handler timed out",
                    log_name("module", mesh_str(a->class->module->ops.name)),
                    log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}),
                    log_name("of_module", mesh_str(r->class->module->ops.name)), log_bytes("of_id", r->id));
}

/* Tests must_not_suspend and follows_step with one comparison. */
static ON_PATH bool call_is_restricted(const struct coroutine *c)
{
    enum { AT = offsetof(struct coroutine, must_not_suspend) };
    _Static_assert(offsetof(struct coroutine, follows_step) == AT + 1, "the fields are adjacent");
    uint16_t both;
    memcpy(&both, (const char *)c + AT, sizeof both);
    return __builtin_expect(both != 0, 0);
}

static OFF_PATH int call_admit_restricted(struct worker *w, struct coroutine *c, const struct dispatch *d)
{
    return c->must_not_suspend ? MESH_ECONTEXT : w != NULL ? task_admit_call(w, c, d) : MESH_OK;
}

static ON_PATH int call_reserve_coroutine(struct runtime *rt, struct worker *w)
{
    return __builtin_expect(coroutine_reserve(w), 1) ? MESH_OK
                                                     : limit_refuse(rt->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
}

/* Counts a call to a durable process against the half of max_suspended that those may take, or frees its message. */
static OFF_PATH int call_reserve_durable(struct runtime *rt, struct worker *w, const struct route *r)
{
    const uint32_t max = rt->options.max_suspended, total = atomic_load_explicit(&rt->on_durable, memory_order_relaxed);
    const bool has_share = !usage_is_shared(&rt->usages) || usage_may_wait(w, coroutine_here(), total, max - max / 2);
    if (has_share && half_quota_acquire(&rt->on_durable, max))
        return MESH_OK;
    message_put(&rt->messages, worker_messages(w), r->message);
    limit_reached(rt->limits, LIMIT_SUSPENDED);
    return stats_note_error(rt, w, r->class, stats_note_refused(rt, w, r->class, MESH_ESUSPENDED));
}

int call_admit(struct runtime *rt, struct worker *w, struct coroutine *c, const struct dispatch *d, struct route *r)
{
    int refusal;
    if (call_is_restricted(c) && (refusal = call_admit_restricted(w, c, d)) != MESH_OK)
        return refusal;
    if (__builtin_expect(call_must_stop(rt, c), 0))
        return MESH_ESTOPPING;
    if (__builtin_expect(c->step != NULL, 0) && w != NULL &&
        (refusal = coroutine_step_ops(c)->on_suspend(w, c, d)) != MESH_OK)
        return refusal;
    int rc = call_reserve_coroutine(rt, w);
    if (rc == MESH_OK)
        rc = dispatch_make(rt, w, d, true, r);
    return rc == MESH_OK && call_is_durable(r) ? call_reserve_durable(rt, w, r) : rc;
}

/* Checks whether a call would be admitted, for a handler that ran too long and lost its worker. The check comes before
 * the handler rejoins the worker, so that a handler that keeps retrying cannot block the worker again. */
static OFF_PATH int call_check_overrunning(struct runtime *rt, struct coroutine *c, const struct dispatch *d)
{
    struct route r;
    const int rc = call_admit(rt, NULL, c, d, &r);
    if (rc != MESH_OK)
        return rc;
    if (call_is_durable(&r))
        half_quota_release(&rt->on_durable);
    message_put(&rt->messages, NULL, r.message);
    return MESH_OK;
}

ON_PATH void call_open(struct worker *w, struct coroutine *c, uint32_t timeout_ms, struct route *r)
{
    struct message *m = r->message;
    class_count(w, r->class, 1); /* hold the class: after a timeout, the route may outlive the message */
    r->timeout_ms = timeout_ms;
    tracing_attach(m, tracing_of(c));
    m->waiter = WAITER_COROUTINE;
    m->home = w;
    m->coroutine = c;
    atomic_store_explicit(&m->refs, 2, memory_order_relaxed);
    ticket_open(m);
    c->call = m;
    c->on_route = c->route = r;
}

static ON_PATH void call_leave(struct coroutine *c, const struct route *r)
{
    c->call = NULL;
    if (c->self.actor != NULL) {
        /* A release is enough: a thread that still sees the wait has its worker check it again, or compares its number.
         */
        atomic_store_explicit(&c->self.actor->waiting, 0, memory_order_release);
        atomic_store_explicit(&c->call_number, 0, memory_order_release);
    }
    if (__builtin_expect(call_is_durable(r), 0))
        half_quota_release(&c->self.runtime->on_durable);
}

/* Ends a call that failed with rc before a reply came. The caller must not use the message afterwards. */
static OFF_PATH void call_end_unanswered(struct coroutine *c, const struct route *r, int rc)
{
    struct worker *w = c->worker;
    struct runtime *rt = w->runtime;
    if (c->route != NULL) {
        call_batch_cancel(w, c);
        message_put(&rt->messages, worker_messages(w), r->message);
        stats_note_refused(rt, w, r->class, rc);
    }
    call_leave(c, r);
    call_note_error(rt, w, c->self.actor, r, rc);
    dispatch_abandon(rt, w, r);
    class_release(r->class);
}

static ON_PATH void call_end_answered(struct coroutine *c, const struct route *r)
{
    struct worker *w = c->worker;
    struct message *m = r->message;
    call_leave(c, r);
    if (__builtin_expect(m->error != MESH_OK, 0)) /* this includes a timeout that the callee noticed first */
        call_note_error(w->runtime, w, c->self.actor, r, m->error);
    if (r->class != NULL)
        stats_count_call(w, m);
    class_count(w, r->class, -1);
}

ON_PATH int call_begin_wait(struct worker *w, struct coroutine *c, struct message *m, uint64_t number)
{
    if (c->self.actor != NULL)
        return call_announce(w, c, m, number != 0 ? number : coroutine_next_number(w));
    if (c->task != NULL)
        call_announce_task(c, m, number != 0 ? number : coroutine_next_number(w));
    return MESH_OK;
}

ON_PATH struct call_outcome call_end_wait(struct coroutine *c, const struct route *r, int rc)
{
    if (__builtin_expect(rc != MESH_OK, 0)) {
        call_end_unanswered(c, r, rc);
        return (struct call_outcome){c, NULL, rc};
    }
    call_end_answered(c, r);
    return (struct call_outcome){c, r->message, r->message->error};
}

/* Submits an admitted call, and suspends c until the outcome. */
static ON_PATH struct call_outcome call_await(struct worker *w, struct coroutine *c, uint32_t timeout_ms,
                                              struct route *r)
{
    call_open(w, c, timeout_ms, r);
    int rc = call_begin_wait(w, c, r->message, 0);
    if (__builtin_expect(rc == MESH_OK, 1)) {
        call_batch_add(w, c);
        c = coroutine_suspend(w, c, WAIT_CALL);
        rc = c->outcome;
    }
    return call_end_wait(c, r, rc);
}

ON_PATH int call_end_with_result(struct call_outcome outcome, mesh_result *result)
{
    struct coroutine *c = outcome.caller;
    if (__builtin_expect(outcome.answer != NULL, 1)) {
        result_read(c->self.runtime, outcome.answer, result);
        result_track(c, outcome.answer);
    } else {
        result_clear(result);
    }
    user_begin(c->worker);
    return outcome.error;
}

ON_PATH void call_end_without_result(struct call_outcome outcome)
{
    struct worker *w = outcome.caller->worker;
    PATH_ASSUME(w != NULL);
    message_unref(w->runtime, w, outcome.answer);
    user_begin(w);
}

/* Submits a call, suspends c until the outcome, and returns to user code. */
static int call_in_coroutine(struct runtime *rt, struct worker *w, struct coroutine *c, const struct dispatch *d,
                             mesh_result *result)
{
    struct route r;
    const int rc = call_admit(rt, w, c, d, &r);
    return call_end_with_result(
        rc == MESH_OK ? call_await(w, c, d->timeout_ms, &r) : (struct call_outcome){c, NULL, rc}, result);
}

/* ---- Calls from a handler to another node of the same program ---- */

struct call_helper_job {
    struct runtime *rt;
    const struct dispatch *dispatch;
    mesh_result *result;
    uint64_t deadline_ns; /* the calling handler's deadline; 0: none */
    int rc;
};

static void call_on_helper(void *arg)
{
    struct call_helper_job *call = arg;
    call->rc = call_in_thread(call->rt, call->dispatch, call->deadline_ns, call->result);
}

OFF_PATH int call_block_for_other_node(struct worker *w, struct coroutine *c, void (*fn)(void *arg), void *arg,
                                       uint64_t *deadline_ns)
{
    if (call_must_stop(w->runtime, c))
        return MESH_ESTOPPING;
    *deadline_ns = c->deadline_ns; /* call_must_stop may have set it */
    return task_block(w, c, c->helper == HELPER_STORE ? HELPER_STORE : HELPER_WAIT, fn, arg);
}

__attribute__((noinline)) static int call_other_node(struct runtime *rt, struct worker *w, struct coroutine *c,
                                                     const struct dispatch *d, mesh_result *result)
{
    struct call_helper_job call = {.rt = rt, .dispatch = d, .result = result};
    const int rc = call_block_for_other_node(w, c, call_on_helper, &call, &call.deadline_ns);
    if (result->held != NULL)
        result_track(c, result->held);
    return rc == MESH_OK ? call.rc : rc;
}

/* ---- Entry points ---- */

OFF_PATH int call_admit_blocking(struct runtime *rt, const struct coroutine *blocked, const struct dispatch *d)
{
    struct coroutine *c = (struct coroutine *)blocked; /* nothing else accesses its step or mark until it resumes */
    if (c->self.runtime != rt)
        return MESH_OK;
    if (c->step != NULL)
        return coroutine_step_ops(c)->admit_call(NULL, c, d);
    return c->follows_step ? task_admit_call(NULL, c, d) : MESH_OK;
}

static int call_without_coroutine(struct runtime *rt, const struct dispatch *d, mesh_result *result)
{
    const struct coroutine *blocked = state_pins_caller();
    if (blocked == NULL)
        return call_in_thread(rt, d, 0, result);
    /* The deadline includes the wait for admission. */
    const uint64_t deadline_ns = dispatch_deadline_ns(clock_now_ns(), d->timeout_ms, 0);
    const int rc = call_admit_blocking(rt, blocked, d);
    return rc == MESH_OK ? call_in_thread(rt, d, deadline_ns, result) : rc;
}

static int call_wait(struct runtime *rt, const struct dispatch *d, mesh_result *result)
{
    result_clear(result);
    struct coroutine *c = coroutine_here();
    if (c == NULL)
        return call_without_coroutine(rt, d, result);
    const int refusal = c->self.runtime == rt && worker_enter() == NULL ? call_check_overrunning(rt, c, d) : MESH_OK;
    if (refusal != MESH_OK)
        return refusal;
    struct worker *w = user_end(c);
    if (w->runtime == rt)
        return call_in_coroutine(rt, w, c, d, result);
    const int rc = call_other_node(rt, w, c, d, result);
    user_begin(w);
    return rc;
}

OFF_PATH int call_run(struct runtime *rt, const mesh_request *request, mesh_result *result)
{
    const struct dispatch d = {.request = request, .timeout_ms = request->timeout_ms};
    return call_wait(rt, &d, result);
}

ON_PATH struct coroutine *call_find_caller(const struct runtime *rt)
{
    struct coroutine *c = coroutine_here();
    if (__builtin_expect(c == NULL || c->self.runtime != rt || call_is_restricted(c) || c->step != NULL, 0))
        return NULL;
    const struct actor *a = c->self.actor;
    if (__builtin_expect((atomic_load_explicit(&rt->stopping, memory_order_relaxed) |
                          atomic_load_explicit(&rt->leaving, memory_order_relaxed)) != 0 ||
                             (a != NULL && actor_has_flag(a, ACTOR_ENDING)),
                         0))
        return NULL;
    return c;
}

ON_PATH struct call_outcome call_exchange(struct coroutine *c, const mesh_request *to, const char *module,
                                          mesh_term body, mesh_buf *holder)
{
    struct runtime *rt = c->self.runtime;
    struct worker *w = c->worker;
    struct route r;
    PATH_ASSUME(w != NULL);
    int rc = call_reserve_coroutine(rt, w);
    if (__builtin_expect(rc == MESH_OK, 1))
        rc = dispatch_make_call(rt, w, to, module, body, holder, &r);
    if (rc == MESH_OK && __builtin_expect(r.class->durable, 0))
        rc = call_reserve_durable(rt, w, &r);
    if (__builtin_expect(rc != MESH_OK, 0))
        return (struct call_outcome){c, NULL, rc};
    PATH_ASSUME(r.class != NULL);
    return call_await(w, c, to->timeout_ms, &r);
}

int call_start(struct runtime *rt, const mesh_request *request, uint64_t start_epoch, uint64_t parent,
               mesh_result *result)
{
    const struct dispatch d = {.request = request,
                               .timeout_ms = request->timeout_ms,
                               .kind = MESSAGE_START,
                               .start_epoch = start_epoch,
                               .parent = parent};
    return call_wait(rt, &d, result);
}

/* Sends a MESSAGE_FORGET or MESSAGE_EDIT. It lifts the restart back-off, as the message may fix the crash's cause. */
static int call_repair(struct runtime *rt, const mesh_request *request, enum message_kind kind, mesh_result *result)
{
    const struct dispatch d = {.request = request, .timeout_ms = request->timeout_ms, .kind = kind};
    struct class *class;
    const int rc = runtime_class_here(rt, request->module, request->capability, &class);
    if (rc != MESH_OK)
        return rc;
    if (kind == MESSAGE_FORGET && (class->module->ops.snapshot == NULL || class->capability->supervised))
        return MESH_EINVAL;
    if (kind == MESSAGE_EDIT && !class->durable)
        return MESH_ENOTDURABLE;
    backoff_forget(&rt->backoff, class_index_of(class), request->id);
    return call_wait(rt, &d, result);
}

int call_forget(struct runtime *rt, const mesh_request *request)
{
    mesh_result result = {0};
    const int rc = call_repair(rt, request, MESSAGE_FORGET, &result);
    result_release(&result);
    return rc;
}

int call_edit(struct runtime *rt, const mesh_request *request, mesh_result *result)
{
    return call_repair(rt, request, MESSAGE_EDIT, result);
}

int call_server_run(struct runtime *rt, const struct call_server *to, uint32_t timeout_ms, mesh_result *result)
{
    const struct dispatch d = {.server = to, .timeout_ms = timeout_ms};
    return call_wait(rt, &d, result);
}
