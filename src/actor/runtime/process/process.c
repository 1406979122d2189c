/* The message loop of a process: runs a handler for each message. Runs on the coroutine that owns the actor. */
#include "actor/runtime/process/process.h"

#include <string.h>

#include <assert.h>

#include <mesh/pattern.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/call_batch.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/lobby.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/failure.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/process/overload.h"
#include "actor/runtime/process/overtake.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/process_admit.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/watch.h"
#include "actor/runtime/routing/lease.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/ties/ties.h"
#include "actor/runtime/typed/method_table.h"
#include "actor/runtime/typed/methods.h"
#include "base/util/hot_path.h"

/* The module whose handlers a started process runs, and the state that they get. */
struct process_code {
    const struct module *module;
    void *state;
    const struct method_entry *method; /* if not NULL, this typed method runs in place of a handler */
};

static ON_PATH struct process_code process_code_of(struct actor *a)
{
    return __builtin_expect(!a->class->reloadable, 1)
               ? (struct process_code){a->class->module, actor_state(a), NULL}
               : (struct process_code){actor_version(a), actor_module_state(a), NULL};
}

/* Sets *body to the message's body in the form that the module's handlers expect. A frame stays a frame if the module
 * takes frames, and otherwise becomes a term. Returns false without memory. */
static ON_PATH bool process_find_body(const struct module *module, struct message *m, mesh_term *body)
{
    if (message_has_inset(m))
        message_end_bare(m);
    *body = payload_value(&m->body);
    if ((module->ops.traits & MESH_MODULE_FRAMES_) != 0 || !frame_is(*body))
        return true;
    if (!message_make_term(m))
        return false;
    *body = message_term(m);
    return true;
}

/* Returns the method of m, if that is a frame which the module takes directly. Otherwise NULL. */
static ON_PATH const struct method_entry *process_find_method(const struct module *module, const struct message *m)
{
    const bool may_be_frame = __builtin_expect(module->takes_frames_directly && m->body.data != NULL, 1);
    return may_be_frame ? method_table_find(module->methods, m->body.data) : NULL;
}

static ON_PATH int process_run_call(struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                                    struct process_code code, mesh_term term, bool inherits_deadline)
{
    const mesh_module *ops = &code.module->ops;
    const struct process_watch watch = process_begin_handler(w, a);
    const mesh_from from = {m, atomic_load_explicit(&m->ticket, memory_order_relaxed)};
    c->interrupted = c->has_replied = false;
    c->current = m;
    c->deadline_ns = inherits_deadline ? m->deadline_ns : 0; /* nested calls inherit this deadline */
    stats_count(watch.stats, COUNT_CALLS);
    callback_enter(w, c, IN_HANDLER);
    const int rc = code.method != NULL        ? methods_take_call(&c->self, code.state, from, code.method)
                   : ops->handle_call != NULL ? ops->handle_call(&c->self, code.state, from, term)
                                              : callback_drop_call(c, from);
    return process_end_handler(c, a, watch, rc);
}

/* Runs the handler of a cast, an info or a conflict. */
static ON_PATH int process_run_one_way(struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                                       struct process_code code, mesh_term term, bool is_conflict)
{
    const mesh_module *ops = &code.module->ops;
    const struct process_watch watch = process_begin_handler(w, a);
    c->interrupted = false;
    c->current = m;
    c->deadline_ns = 0;
    message_set_owed(m, false);
    if (!is_conflict)
        stats_count(watch.stats, m->kind == MESSAGE_CAST ? COUNT_CASTS : COUNT_INFOS);
    callback_enter(w, c, IN_HANDLER);
    if (code.method != NULL)
        return process_end_handler(c, a, watch, methods_take_one_way(&c->self, code.state, code.method, m->body.data));
    int (*handle)(mesh_process *, void *, mesh_term) = is_conflict               ? ops->conflict
                                                       : m->kind == MESSAGE_CAST ? ops->handle_cast
                                                                                 : ops->handle_info;
    const int rc = __builtin_expect(handle != NULL, 1) ? handle(&c->self, code.state, term)
                                                       : callback_drop_message(&c->self, term);
    return process_end_handler(c, a, watch, rc);
}

int process_run_client_call(struct coroutine *c, struct actor *a, struct message *m, mesh_term term)
{
    const int rc = process_run_call(c->worker, c, a, m, process_code_of(a), term, false);
    if (rc != MESH_OK && rc != MESH_EREPLIED)
        diagnosis_note_failure(c, "handle_call", term, rc);
    return rc;
}

bool process_reason_is_normal(mesh_term reason)
{
    return mesh_match(reason, ":normal") == MESH_OK || mesh_match(reason, ":shutdown") == MESH_OK ||
           mesh_match(reason, "{:shutdown, _}") == MESH_OK;
}

static OFF_PATH int process_note_failure(struct coroutine *c, const struct message *m, const mesh_term *term, int rc)
{
    const char *handler = m->kind == MESSAGE_CALL       ? "handle_call"
                          : m->kind == MESSAGE_CONFLICT ? "conflict"
                          : m->kind == MESSAGE_CAST     ? "handle_cast"
                          : m->kind == MESSAGE_LEAVING  ? "handle_leaving"
                                                        : "handle_info";
    if (rc == MESH_EREPLIED)
        return rc;
    if (c->self.requests.stop && (c->self.requests.notes & NOTED_CRASH) == 0 &&
        process_reason_is_normal(payload_term(&c->self.reason)))
        payload_drop(&c->self.reason); /* drop mesh_stop's normal reason, which would hide the crash */
    if ((c->self.requests.notes & NOTED_FAILURE) == 0)
        diagnosis_note_failure(c, handler, m->kind == MESSAGE_CONFLICT ? (mesh_term){0} : *term, rc);
    return rc;
}

/* Returns a handler's result, or an error if its step has failed or must be rolled back, or it has asked to crash. */
static int process_result_in_step(struct coroutine *c, int rc)
{
    if (c->step->has_refused && (rc == MESH_OK || rc == MESH_EREPLIED))
        coroutine_step_ops(c)->on_refusal(c->step);
    if (c->step->void_error != MESH_OK)
        return c->step->void_error;
    return requests_fail_handler(&c->self.requests) ? MESH_ECRASHED : rc;
}

static ON_PATH int process_result_of(struct coroutine *c, const struct message *m, const mesh_term *term, int rc)
{
    if (__builtin_expect(c->step != NULL, 0))
        rc = process_result_in_step(c, rc);
    return __builtin_expect(rc == MESH_OK, 1) ? rc : process_note_failure(c, m, term, rc);
}

/* Whether to hash the state before this handler, so that a merge after the current partition can detect changes. This
 * is done once per interval. A partition may last forever, so intervals grow from a second to an eighth of its age. */
static ON_PATH bool process_needs_baseline(const struct worker *w, struct actor *a)
{
    enum { PROCESS_BASELINE_MIN_TICKS = 8, PROCESS_BASELINE_FRACTION = 8 };
    const uint32_t since = atomic_load_explicit(&w->runtime->partition_tick, memory_order_relaxed);
    if (__builtin_expect(since == 0, 1))
        return false;
    const uint32_t used = atomic_load_explicit(&a->last_use, memory_order_relaxed);
    if (used < since)
        return true;
    const int interval_bits =
        31 - __builtin_clz(((used - since) / PROCESS_BASELINE_FRACTION) | PROCESS_BASELINE_MIN_TICKS);
    return used >> interval_bits < w->now_ns >> (TICK_SHIFT + interval_bits);
}

int process_run_handler(struct worker *w, struct coroutine *c, struct actor *a, struct message *m, mesh_term term)
{
    const bool is_conflict = m->kind == MESSAGE_CONFLICT;
    if (__builtin_expect(process_needs_baseline(w, a), 0) && !is_conflict && a->class->state_ops->baseline != NULL) {
        a->class->state_ops->baseline(c, a);
        w = c->worker;
    }
    const bool only_read = c->self.requests.access == ACCESS_NONE || c->self.requests.access == ACCESS_READS;
    /* A merge always counts as a write, because it may replace the state. */
    c->self.requests.access = only_read && !is_conflict ? ACCESS_UNDECLARED : ACCESS_WRITES;
    if (__builtin_expect(c->step != NULL, 0))
        coroutine_step_ops(c)->on_handler(c->step, term);
    if (m->kind == MESSAGE_CALL)
        return process_result_of(c, m, &term,
                                 m->client ? w->runtime->clients.run(c, a, m, term)
                                           : process_run_call(w, c, a, m, process_code_of(a), term, true));
    if (message_is_timer(m)) {
        ties_note_fired(c, m);
        w = c->worker;
    }
    return process_result_of(c, m, &term, process_run_one_way(w, c, a, m, process_code_of(a), term, is_conflict));
}

/* Carries out the handler's request for a snapshot or a stop, or for a crash whose error it has not returned. */
__attribute__((noinline)) static enum fate process_checkpoint_or_stop(struct coroutine *c, struct actor *a)
{
    const struct state_ops *kind = a->class->state_ops;
    const bool checkpoint = c->self.requests.checkpoint && !(c->self.requests.stop && c->self.requests.forget);
    if ((c->self.requests.notes & NOTED_CRASH) != 0)
        return process_crash(c, NULL, MESH_ECRASHED);
    if (checkpoint && kind->save != NULL)
        (void)kind->save(c, a, c->self.requests.stop);
    c->self.requests.checkpoint = false;
    if (!c->self.requests.stop)
        return ACTOR_KEPT;
    if (kind->forget != NULL && !checkpoint) /* after a failed checkpoint, the previous snapshot stays */
        kind->forget(c, a, NULL);
    uint8_t space[MESSAGE_INLINE];
    const struct process_ending e = {
        .cause = ENDING_STOP, .started = true, .reason = process_reason_of(c, MESH_OK, space)};
    return process_end(c, &e);
}

/* Whether the handler requested a stop or a checkpoint; one memcmp tests both. `forget` always comes with `stop`. */
static ON_PATH bool process_has_requests(const struct coroutine *c)
{
    static const struct process_requests none;
    return __builtin_expect(memcmp(&c->self.requests, &none, offsetof(struct process_requests, forget)) != 0, 0);
}

static ON_PATH enum fate process_apply_requests(struct coroutine *c, struct actor *a, enum fate fate)
{
    return process_has_requests(c) && fate == ACTOR_KEPT ? process_checkpoint_or_stop(c, a) : fate;
}

static OFF_PATH enum fate process_after_error(struct coroutine *c, struct actor *a, struct message *m, int rc)
{
    const mesh_term term = payload_value(&m->body);
    message_end_bare(m);
    (void)process_note_failure(c, m, &term, rc); /* the fast path has not recorded the failure yet */
    return process_apply_requests(c, a, failure_handle(c, m, rc));
}

ON_PATH enum fate process_after_handler(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m,
                                        int rc)
{
    struct worker *w = c->worker;
    if (__builtin_expect(rc != MESH_OK, 0))
        return process_after_error(c, a, m, rc);
    deferred_reply_on_return(rt, w, a, m);
    return process_apply_requests(c, a, ACTOR_KEPT);
}

__attribute__((noinline)) enum fate process_keep_or_remove(struct runtime *rt, struct worker *w, struct actor *a)
{
    return actor_is_fresh(a) && !process_has_messages(a) && route_remove(rt, w, a) ? ACTOR_GONE : ACTOR_KEPT;
}

void process_put_back(struct coroutine *c, struct actor *a, struct message *m)
{
    tracing_postpone(c);
    actor_put_first(a, m);
}

/* Whether the node's lease has expired. A pause of the whole program has no bound, so this needs a fresh clock. */
static ON_PATH bool process_lease_has_expired(struct worker *w)
{
    struct lease *lease = &w->runtime->lease;
    return !lease_is_forever(lease) && lease_has_expired(lease, worker_fresh_clock(w));
}

static ON_PATH void process_accept_call(struct worker *w, struct actor *a, struct message *m)
{
    m->pid = actor_number(a);
    if (m->waiter == WAITER_COROUTINE) /* with any other kind of caller, another thread may be reading m->local */
        m->local = m->home == w;
}

/* Whether the lease has expired, or the shard was paused or superseded, while the process started. Its first message
 * must then be admitted again, or it would make an outdated state the later one. A store refuses an outdated step. */
static OFF_PATH bool process_start_is_outdated(const struct worker *w, struct actor *a, const struct message *m)
{
    const uint16_t flags = atomic_load_explicit(&a->flags, memory_order_relaxed);
    const bool is_in_doubt = (flags & (ACTOR_PAUSED | ACTOR_COMPARES | ACTOR_SUPERSEDED)) != 0 ||
                             lease_has_expired(&w->runtime->lease, w->now_ns);
    return is_in_doubt && !a->class->durable && process_needs_lease(a, m);
}

ON_PATH enum fate process_dispatch(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct worker *w = c->worker;
    const uint16_t flags = atomic_load_explicit(&a->flags, memory_order_relaxed);
    if (__builtin_expect((flags & PROCESS_UNUSUAL) != 0, 0)) {
        if (m->kind == MESSAGE_CALL && process_call_has_expired(w, m)) /* the call may have waited for its step */
            return process_reject_expired(rt, w, a, m);
        const int rc = (flags & ACTOR_FRESH) != 0 ? process_start(c, a, m, NULL) : MESH_OK;
        w = c->worker;
        if (rc != MESH_OK)
            return process_fail_start(c, m, rc);
        if ((flags & ACTOR_FRESH) != 0 && process_start_is_outdated(w, a, m)) {
            process_put_back(c, a, m);
            return ACTOR_KEPT;
        }
        if (m->once == MESSAGE_ONCE_POST || m->once == MESSAGE_ONCE_KEY)
            return process_apply_requests(c, a, a->class->state_ops->handle(c, a, m));
    }
    if (__builtin_expect(!message_has_trait(m, IS_ORDINARY), 0)) /* signals have their own dispatcher */
        return process_apply_requests(c, a, process_handle_signal(rt, w, c, a, m));
    mesh_term body;
    if (!process_find_body(actor_module(a), m, &body))
        return process_reject_for_memory(rt, w, a, m);
    if (m->kind == MESSAGE_CALL)
        process_accept_call(w, a, m);
    else if (__builtin_expect(m->kind == MESSAGE_CONFLICT, 0))
        return a->class->state_ops->merge(c, a, m);
    const int rc = process_run_handler(w, c, a, m, body);
    return process_after_handler(rt, c, a, m, rc);
}

/* Runs process_admit in a tracing span. Not inlined, because the span would enlarge the stack frame of every call. */
__attribute__((noinline)) static enum fate process_admit_traced(struct worker *w, struct coroutine *c, struct actor *a,
                                                                struct message *m)
{
    struct span span;
    tracing_begin(c, m, &span);
    const enum fate fate = process_admit(w, c, a, m);
    tracing_end(c);
    return fate;
}

/* Whether neither the process nor its node is in a state that keeps messages off the fast path. */
static ON_PATH bool process_is_usual(struct worker *w, const struct actor *a)
{
    const struct runtime *rt = w->runtime;
    const uint32_t unusual = (atomic_load_explicit(&a->flags, memory_order_relaxed) & PROCESS_UNUSUAL) |
                             atomic_load_explicit(&rt->leaving, memory_order_relaxed) |
                             atomic_load_explicit(&rt->partition_tick, memory_order_relaxed);
    return __builtin_expect(unusual == 0 && !process_lease_has_expired(w), 1);
}

static ON_PATH bool process_is_addressee(const struct actor *a, const struct message *m)
{
    return !m->by_pid || m->pid == actor_number(a);
}

/* These tell whether process_admit would do nothing but run the handler of m, if the process is in its usual state. */
static ON_PATH bool process_is_plain_call(struct worker *w, const struct actor *a, const struct message *m)
{
    return m->kind == MESSAGE_CALL && !m->traced && !m->client && process_is_addressee(a, m) &&
           !process_call_has_expired(w, m);
}

static ON_PATH bool process_is_plain_one_way(const struct actor *a, const struct message *m)
{
    return (m->kind == MESSAGE_CAST || m->kind == MESSAGE_INFO) &&
           (__builtin_expect(m->is_bare, 1) || (!m->traced && !message_is_timer(m))) && process_is_addressee(a, m);
}

/* Clears c's per-message fields, because c goes on to run other processes. */
static ON_PATH enum fate process_end_message(struct coroutine *c, enum fate fate)
{
    assert(!process_has_requests(c));
    if (CHECKED_BUILD)
        c->self.is_settled = false;
    if (__builtin_expect(c->self.reason.data != NULL, 0))
        payload_drop(&c->self.reason);
    tracing_set(c, NULL);
    return fate;
}

static OFF_PATH enum fate process_take_unusual(struct worker *w, struct coroutine *c, struct actor *a,
                                               struct message *m)
{
    c->self.requests = (struct process_requests){0};
    message_end_bare(m);
    (void)worker_fresh_clock(w);
    enum fate fate = m->traced ? process_admit_traced(w, c, a, m) : process_admit(w, c, a, m);
    fate = process_apply_requests(c, a, fate);
    if (fate == ACTOR_KEPT && process_is_overloaded(a))
        overload_after_message(c->worker, a);
    worker_note_callbacks(c->worker);
    assert(!c->self.requests.forget); /* a request to forget has either ended the process or been withdrawn */
    return process_end_message(c, fate);
}

static ON_PATH enum fate process_take_call(struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                                           struct process_code code)
{
    mesh_term body = {0};
    if (code.method == NULL && !process_find_body(code.module, m, &body))
        return process_take_unusual(w, c, a, m);
    c->self.requests = (struct process_requests){.access = ACCESS_UNDECLARED};
    process_accept_call(w, a, m);
    const int rc = process_run_call(w, c, a, m, code, body, true);
    return process_end_message(c, process_after_handler(c->self.runtime, c, a, m, rc));
}

static ON_PATH enum fate process_take_one_way(struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                                              struct process_code code)
{
    mesh_term body = {0};
    if (code.method == NULL && !process_find_body(code.module, m, &body))
        return process_take_unusual(w, c, a, m);
    c->self.requests = (struct process_requests){.access = ACCESS_UNDECLARED};
    const int rc = process_run_one_way(w, c, a, m, code, body, false);
    if (__builtin_expect(rc != MESH_OK, 0))
        return process_end_message(c, process_after_error(c, a, m, rc));
    if (__builtin_expect(m->is_bare, 1))
        message_put_bare(&c->self.runtime->messages, &c->worker->messages, m);
    else
        message_unref(c->self.runtime, c->worker, m);
    return process_end_message(c, process_apply_requests(c, a, ACTOR_KEPT));
}

/* Like process_is_plain_one_way, for the message of a timer. */
static ON_PATH bool process_is_plain_timer(const struct actor *a, const struct message *m)
{
    return message_is_timer(m) && !m->traced && !m->is_of_batch && process_is_addressee(a, m) &&
           !process_is_overloaded(a) && process_surely_admits_timer(a, m);
}

static OFF_PATH enum fate process_take_timer(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    const struct process_code code = process_code_of(a);
    mesh_term body;
    if (!process_find_body(code.module, m, &body))
        return process_take_unusual(w, c, a, m);
    c->self.requests = (struct process_requests){.access = ACCESS_UNDECLARED};
    ties_note_fired(c, m);
    const int rc = process_run_one_way(c->worker, c, a, m, code, body, false);
    return process_end_message(c, process_after_handler(c->self.runtime, c, a, m, rc));
}

/* Handles one message. */
static ON_PATH enum fate process_take(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    if (process_is_usual(w, a) && (actor_runs_newest(a) || !process_must_switch(w, a))) {
        const struct process_code code = process_code_of(a);
        /* A separate copy, so that each branch below is compiled for one way to dispatch. */
        struct process_code direct = code;
        if (process_is_plain_one_way(a, m))
            return (direct.method = process_find_method(code.module, m)) != NULL
                       ? process_take_one_way(w, c, a, m, direct)
                       : process_take_one_way(w, c, a, m, code);
        if (__builtin_expect(process_is_plain_call(w, a, m), 1))
            return (direct.method = process_find_method(code.module, m)) != NULL ? process_take_call(w, c, a, m, direct)
                                                                                 : process_take_call(w, c, a, m, code);
        if (process_is_plain_timer(a, m))
            return process_take_timer(w, c, a, m);
    }
    return process_take_unusual(w, c, a, m);
}

/* Moves a busy process to the worker of its latest caller, and returns whether it did. Calls and replies then stay in
 * one core's cache, while other workers prepare their next calls. Owner only, and a->pending must be empty. */
static OFF_PATH bool process_follow_callers(struct worker *w, struct actor *a)
{
    /* Acquire: pairs with the release in actor_push. */
    const struct message *newest = atomic_load_explicit(&a->inbox, memory_order_acquire);
    if (inbox_is_empty(newest) || newest->kind != MESSAGE_CALL || newest->waiter != WAITER_COROUTINE ||
        actor_queued(a) < FOLLOW_MIN || newest->home == w)
        return false;
    worker_queue_at(newest->home, (struct work){.actor = a});
    return true;
}

/* Moves a process that has more messages to a run queue, if it has used up its turn (count messages since began_ns), a
 * poll is overdue, another capability's turn has come, or its callers are on another worker. Returns true if it did;
 * the caller has then lost ownership. */
static ON_PATH bool process_yield(struct worker *w, struct actor *a, uint32_t count, uint64_t began_ns)
{
    if ((w->now_ns - began_ns >= w->batch_ns && count >= w->batch) || w->now_ns >= w->poll_ns ||
        worker_lanes_are_due(w)) {
        worker_queue(w->runtime, w, (struct work){.actor = a});
        return true;
    }
    return a->pending == NULL && process_follow_callers(w, a);
}

/* Returns the process's next message. Returns NULL after giving up ownership, if it is idle or has to yield. */
static ON_PATH struct message *process_next(struct worker *w, struct actor *a, uint32_t count, uint64_t began_ns)
{
    for (;;) {
        const bool waits = process_has_messages(a);
        /* Yield only after at least one message, so that a stolen process does not return to its old worker at once. */
        if (waits && count > 0 && process_yield(w, a, count, began_ns))
            return NULL;
        if (__builtin_expect(waits && actor_has_plain_next(a), 1))
            return actor_pop(a);
        if (waits && __builtin_expect(actor_has_fact(a, ACTOR_HAS_TIMERS), 0))
            overtake_arrange(w, a);
        struct message *m = waits ? actor_next_on(a, w) : call_batch_take_for(w, a);
        if (waits && __builtin_expect(actor_has_fact(a, ACTOR_HAS_OFFERS), 0))
            lobby_note_room(w, a);
        if (__builtin_expect(m != NULL, 1))
            return m;
        const uint32_t slot = a->slot;
        if (actor_rest(a)) {
            lru_note_rest(&w->runtime->lru, slot);
            return NULL;
        }
    }
}

ON_PATH void process_run(struct worker *w, struct coroutine *c, struct actor *a, struct message *first)
{
    const uint64_t began_ns = w->now_ns;
    struct message *m = first != NULL ? first : process_next(w, a, 0, began_ns);
    c->self.actor = a;
    for (uint32_t count = 1; m != NULL && process_take(c->worker, c, a, m) == ACTOR_KEPT; count++)
        m = process_next(c->worker, a, count, began_ns);
    c->self.actor = NULL;
}
