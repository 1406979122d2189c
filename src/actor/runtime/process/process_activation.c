/* Start and end of an activation of a process: see process_activation.h.
 *
 * A process that ends while messages wait for its id stays in the id table, and the next message starts a new
 * activation with a new pid. So a sender's messages keep their order across a stop, and none is lost by arriving just
 * too late. Messages to the old pid are dropped. */
#include "actor/runtime/process/process_activation.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/crash/crash_groups.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/failure.h"
#include "actor/runtime/process/overload.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/ties/ties.h"
#include "base/containers/backoff.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

mesh_term process_atom_term(const char *text, uint8_t space[MESSAGE_INLINE])
{
    mesh_bytes name = mesh_str(text);
    space[0] = 119; /* SMALL_ATOM_UTF8_EXT */
    space[1] = (uint8_t)name.len;
    memcpy(space + 2, name.data, name.len);
    return (mesh_term){.data = space, .len = name.len + 2};
}

void process_log(struct runtime *rt, mesh_log_level level, const char *text, struct actor *a, mesh_term reason)
{
    struct log_limit *limit = level == MESH_LOG_ERROR ? &rt->log_errors : &rt->log_crashes;
    if (!log_enabled(&rt->log, level) || !log_admit(&rt->log, limit, clock_now_ns(), level, text))
        return;
    char printed[512];
    mesh_inspect_text(reason, printed, sizeof printed);
    log_write(&rt->log, level, text, log_name("module", mesh_str(a->class->module->ops.name)),
              log_name("capability", mesh_str(a->class->capability->name)),
              log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}), log_bytes("reason", mesh_str(printed)));
}

/* ---- Starting ---- */

static bool process_backs_off(struct runtime *rt, const struct worker *w, struct actor *a)
{
    return backoff_refuses(&rt->backoff, class_index_of(a->class), (mesh_bytes){actor_id(a), a->id_len}, w->now_ns);
}

/* Checks whether the process may start now. A new actor was checked when it was created, but a restarting one is
 * checked again. The quarantine is always checked, as an internal message may have created the actor despite it. */
static int process_may_start(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m)
{
    if (quarantine_refusal(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, m) != NULL)
        return MESH_EBACKOFF;
    if (actor_phase_of(a) != PHASE_RESTARTING && !m->by_pid) /* new, so already checked, unless m was sent to a pid */
        return MESH_OK;
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    if (a->class->capability->supervised)
        return MESH_ENOPROCESS;
    if (!shard_is_free_to_start(a->class->capability, a->shard))
        return MESH_EMOVED;
    if (!m->by_pid && failure_is_isolated(a)) /* m was accepted before the crash, and must not be lost because of it */
        return MESH_OK;
    return process_backs_off(rt, w, a) ? MESH_EBACKOFF : MESH_OK;
}

int process_run_init(struct coroutine *c, struct actor *a, const struct message *m)
{
    if (__builtin_expect(m->client, 0))
        actor_set_phase(a, PHASE_TENTATIVE);
    return callback_start(c, IN_START, NULL);
}

static int process_restore(struct coroutine *c, struct actor *a, const struct message *m, const mesh_term *snapshot)
{
    if (snapshot != NULL)
        return callback_start(c, IN_START, snapshot) == MESH_OK ? MESH_OK : MESH_EINIT;
    overload_begin_load(c->worker, a, m);
    const int rc = a->class->state_ops->restore(c, a, false);
    overload_end_load(c->worker, a, m);
    return rc;
}

/* This and the functions that end a process are not inlined: their buffers would enlarge every call's stack frame. */
__attribute__((noinline)) int process_start(struct coroutine *c, struct actor *a, struct message *m,
                                            const mesh_term *snapshot)
{
    struct runtime *rt = c->self.runtime;
    const struct state_ops *kind = a->class->state_ops;
    assert(actor_is_fresh(a));
    int rc = process_may_start(rt, c->worker, a, m);
    if (rc != MESH_OK)
        return rc;
    /* The flags of a mailbox that the previous activation's move has closed. */
    const uint16_t closed_before = ACTOR_CLOSED | (uint16_t)PHASE_RESTARTING;
    if ((atomic_load_explicit(&a->flags, memory_order_relaxed) & (ACTOR_CLOSED | ACTOR_PHASE)) == closed_before)
        route_reopen(rt, a);
    c->refused = MESH_EINIT;
    c->load_failed = false;
    if (m->kind == MESSAGE_FORGET) {
        rc = kind->restore != NULL ? kind->restore(c, a, true) : MESH_OK;
        return rc == MESH_ENOPROCESS ? MESH_OK : rc;
    }
    actor_set_phase(a, PHASE_RUNNING);
    if ((a->class->module->ops.awake || ties_apply_to(a)) && !rt->kinds.begin_awake(c, m))
        return MESH_EEXISTS;
    c->current = m;
    c->deadline_ns = message_inherited_deadline_ns(m);
    rc = kind->restore != NULL ? process_restore(c, a, m, snapshot) : MESH_ENOPROCESS;
    if (rc == MESH_ENOPROCESS)
        rc = process_run_init(c, a, m);
    failure_note_start(c);
    shard_note_start(a);
    ending_note_cast(rt, a, m); /* a move or a stop may have begun during init or restore */
    c->current = NULL;
    c->refused = rc;
    return rc == MESH_OK && coroutine_void_error(c) == MESH_OK ? MESH_OK : MESH_EINIT;
}

/* ---- Notifying other processes ---- */

void process_discard(struct worker *w, const struct class *class, const struct message *m, enum discard_cause cause,
                     int error)
{
    if (m->kind == MESSAGE_CONFLICT) {
        discard(m->runtime, w, DISCARD_STATE, DISCARD_CONFLICT);
    } else if (m->kind != MESSAGE_CAST) {
        discard(m->runtime, w, m->kind == MESSAGE_CALL ? DISCARD_REPLY : DISCARD_INFO, cause);
    } else if (m->once != MESSAGE_ONCE_POST) { /* a post is not lost, because its sender repeats it */
        discard(m->runtime, w, DISCARD_CAST, cause);
        if (error != MESH_OK)
            discard_log_cast(m->runtime, cause, class->capability_name, class->module_name, error);
    }
}

void process_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m, int error,
                    mesh_term reason)
{
    assert(m->runtime == rt);
    process_refuse_for(discard_cause_of(error), w, class, m, error, reason);
}

/* Whether m has come from a timer, and is dropped only because its process ends. It is then no more of a loss than a
 * timer that was not due yet. */
static bool process_ends_timer(const struct message *m, enum discard_cause cause)
{
    return m->kind == MESSAGE_INFO && m->from_timer && cause != DISCARD_LIMIT && cause != DISCARD_NOT_SAVED;
}

OFF_PATH void process_refuse_for(enum discard_cause cause, struct worker *w, const struct class *class,
                                 struct message *m, int error, mesh_term reason)
{
    struct runtime *rt = m->runtime;
    switch (m->kind) {
    case MESSAGE_MONITOR:
        signal_push_reliably(rt, w, m->from,
                             (struct signal){.kind = MESSAGE_DOWN, .from = m->pid, .ref = m->ref, .term = reason});
        break;
    case MESSAGE_LINK:
        signal_push_reliably(rt, w, m->from,
                             (struct signal){.kind = MESSAGE_EXIT, .from = m->pid, .by_link = true, .term = reason});
        break;
    case MESSAGE_CAST:
    case MESSAGE_INFO:
    case MESSAGE_CONFLICT:
        stats_note(rt, w, class_index_of(class), COUNT_DROPPED);
        process_discard(w, class, m, process_ends_timer(m, cause) ? DISCARD_NO_PROCESS : cause, error);
        break;
    case MESSAGE_RELEASE:
    case MESSAGE_ANSWER:
        class->state_ops->refuse(rt, w, class, m);
        break;
    case MESSAGE_PASSIVATE:
    case MESSAGE_SHUTDOWN:
        wait_group_done(m->done_context, false);
        break;
    default:
        if (message_has_trait(m, HAS_TICKET))
            ticket_fail(rt, w, m, m->by_pid && error == MESH_EMOVED ? MESH_ENOPROCESS : error, reason);
        else
            signal_settled(rt, m);
        break;
    }
    message_finish(rt, w, m);
}

/* Returns the error for a message that was queued when its process failed. A post gets MESH_ELOST instead of
 * MESH_ECRASHED, so that it is retried: it did not cause the crash. */
static int process_error_behind(const struct message *m, int error)
{
    return m->once == MESSAGE_ONCE_POST && error == MESH_ECRASHED ? MESH_ELOST : error;
}

/* How to refuse or forward a message that an ending process leaves behind. */
struct process_refusal {
    const struct class *class;
    mesh_bytes id; /* a copy of the process's id, for forwarding; data is NULL outside a cluster */
    mesh_term reason;
    int error;
    enum discard_cause cause;
    bool moves, has_caught_up;
    uint64_t typed_pid; /* the process's number if it is typed; otherwise 0 */
};

/* Refuses m, with two exceptions: a moved process's request is forwarded, and a state to merge is queued again. */
static OFF_PATH void process_refuse_or_pass_on(struct worker *w, struct message *m, struct process_refusal how)
{
    struct runtime *rt = w->runtime;
    const bool wanted = m->kind == MESSAGE_CAST || (m->kind == MESSAGE_CALL && ticket_is_open(m));
    if (how.id.data != NULL && m->kind == MESSAGE_CONFLICT && how.error != MESH_ESTOPPING) {
        how.class->state_ops->requeue(rt, how.class, how.id, m);
        message_unref(rt, w, m);
        return;
    }
    /* A typed process keeps its state and its names in a move, so it also keeps the casts that its pid has accepted. */
    if (how.id.data != NULL && how.moves && m->kind == MESSAGE_CAST && m->by_pid && m->pid == how.typed_pid) {
        m->by_pid = false;
        m->pid = 0;
    }
    if (how.id.data != NULL && how.moves && wanted && !m->by_pid) {
        const struct route r = {
            .class = (struct class *)how.class, .id = how.id, .message = m, .origin = ROUTE_FROM_MAILBOX};
        if (m->gated) /* m still references the output queue of the durable step that could not start */
            how.class->state_ops->release_gate(m->gate);
        m->gated = false;
        how.error = rt->routing.take(rt->routing.context, w, &r);
        if (how.error == MESH_OK)
            return;
        how.cause = discard_cause_of(how.error);
    }
    if (how.has_caught_up && m->kind == MESSAGE_INFO) /* treat the info as if it had arrived after the end */
        how.cause = DISCARD_NO_PROCESS;
    process_refuse_for(how.cause, w, how.class, m, how.error, how.reason);
}

static void process_notify_links(struct runtime *rt, struct worker *w, struct actor *a, mesh_term reason)
{
    const struct signal signal = {.kind = MESSAGE_EXIT, .from = actor_number(a), .by_link = true, .term = reason};
    for (uint32_t i = 0; i < a->relations->links.count; i++)
        signal_push_reliably(rt, w, a->relations->links.relation[i].pid, signal);
    a->relations->links.count = 0;
}

/* Notifies the groups, monitors and links of a process that it has ended, and frees its relations. */
static void process_notify_exit(struct runtime *rt, struct worker *w, struct actor *a, mesh_term reason)
{
    struct relations *relations = a->relations;
    if (__builtin_expect(actor_is_member(a), 0)) {
        atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_MEMBER, memory_order_relaxed);
        rt->registered.watcher.gone(rt->registered.watcher.context, w, actor_number(a));
    }
    if (relations == NULL)
        return;
    if (actor_has_clients(a))
        rt->clients.on_exit(rt, a);
    if (relations->transfers != NULL)
        rt->fetches.on_exit(rt, w, a, reason);
    struct signal signal = {.kind = MESSAGE_DOWN, .from = actor_number(a), .term = reason};
    for (uint32_t i = 0; i < relations->watchers.count; i++) {
        signal.ref = relations->watchers.relation[i].ref;
        signal_push_reliably(rt, w, relations->watchers.relation[i].pid, signal);
    }
    signal.kind = MESSAGE_DEMONITOR;
    for (uint32_t i = 0; i < relations->watching.count; i++) {
        signal.ref = relations->watching.relation[i].ref;
        signal_push_reliably(rt, w, relations->watching.relation[i].pid, signal);
    }
    process_notify_links(rt, w, a, reason);
    a->relations = NULL;
    if (relations->gate != NULL)
        a->class->state_ops->release_gate(relations->gate);
    if (a->class->is_checked)
        free(relations->own_timers[0]);
    relations_free(relations);
}

/* ---- Ending ---- */

struct message *process_take_mailbox(struct actor *a)
{
    struct message *list, **tail = &list;
    while ((*tail = actor_next(a)) != NULL)
        tail = (struct message **)&(*tail)->item.next;
    return list;
}

void process_lost(struct runtime *rt, struct actor *a, mesh_term reason)
{
    atomic_fetch_or_explicit(&a->flags, ACTOR_ENDED, memory_order_relaxed);
    if (!a->class->durable)
        discard(rt, NULL, DISCARD_STATE, DISCARD_CRASH);
    deferred_reply_fail_all(rt, NULL, a);
    for (struct message *next, *m = process_take_mailbox(a); m != NULL; m = next) {
        next = (struct message *)m->item.next;
        process_refuse(rt, NULL, a->class, m, process_error_behind(m, MESH_ECRASHED), reason);
    }
    process_notify_exit(rt, NULL, a, reason);
}

/* Removes the actor, and then refuses or forwards e->failed and the messages in the list `refused`. */
static OFF_PATH enum fate process_remove_and_refuse(struct coroutine *c, const struct process_ending *e, int error,
                                                    struct message *refused, enum discard_cause cause)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct process_refusal how = {a->class,  {NULL, a->id_len},
                                  e->reason, error != MESH_OK ? error : MESH_ECRASHED,
                                  cause,     .moves = error == MESH_EMOVED};
    const bool is_overdue = actor_is_overdue(a);
    how.has_caught_up = e->has_caught_up;
    how.typed_pid = module_has_typed_methods(a->class->module) ? actor_number(a) : 0;
    /* Increment rt->callers, so that a node's stop keeps waiting after the removal, until the losses are counted. */
    atomic_fetch_add_explicit(&rt->callers, 1, memory_order_relaxed);
    if (rt->routing.take != NULL)
        how.id.data = must_copy(actor_id(a), a->id_len);
    const enum fate fate = route_remove(rt, c->worker, a) ? ACTOR_GONE : ACTOR_KEPT;
    if (e->failed != NULL)
        process_refuse_or_pass_on(c->worker, e->failed, how);
    /* A drain has interrupted the process, so forward its other messages. */
    how.moves = how.moves || (error == MESH_ECRASHED && is_overdue);
    for (struct message *m; (m = refused) != NULL;) {
        refused = (struct message *)m->item.next;
        how.error = process_error_behind(m, error);
        process_refuse_or_pass_on(c->worker, m, how);
    }
    atomic_fetch_sub_explicit(&rt->callers, 1, memory_order_release); /* pairs with runtime_has_calls */
    free((void *)how.id.data);
    return fate;
}

void process_terminate(struct coroutine *c, bool is_saved)
{
    if (c->ending->started && !actor_is_dormant(c->self.actor) && !c->self.is_terminated)
        callback_terminate(c, is_saved ? IN_TERMINATE : IN_UNSAVED_TERMINATE, c->ending->reason);
}

__attribute__((noinline)) enum fate process_end(struct coroutine *c, const struct process_ending *e)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const struct class *class = a->class;
    const struct state_ops *kind = class->state_ops;
    const struct ending_rule *rule = &ending_rules[e->cause];
    const int error = e->cause == ENDING_REFUSED_START ? e->refusal : rule->error;
    const bool dormant = actor_is_dormant(a); /* its module never started, so skip terminate and the counts */
    c->ending = e;
    actor_set_fact(a, ACTOR_HAS_STOPPED, e->cause == ENDING_STOP);
    if (e->started && !dormant) {
        losses_check_end(c, e);
        ending_account_state(c, e->cause);
    }
    if (rule->state != ENDING_DROPS && rule->error != MESH_ECRASHED && e->cause != ENDING_TYPED_CRASH)
        deferred_reply_give_back(rt, c->worker, a, true); /* do this before terminate can drop the calls */
    const bool is_saved = kind->flush == NULL || kind->flush(c, a);
    if (rule->state == ENDING_SAVES && kind->save != NULL)
        (void)kind->save(c, a, true);
    if (e->cause == ENDING_STOP || (!dormant && (class->module->ops.awake || ties_if_any(a) != NULL)))
        rt->kinds.end_awake(c);
    (kind->finish != NULL ? kind->finish : process_terminate)(c, is_saved);
    if (a->relations != NULL)
        ties_stop(c, rule->state != ENDING_DROPS && (rule->state != ENDING_LOSES || class->durable));
    struct worker *w = c->worker;
    worker_note_callbacks(w);
    if (class->reloadable)
        instance_end(rt, a);
    atomic_fetch_or_explicit(&a->flags, ACTOR_ENDED, memory_order_relaxed);
    const enum discard_cause cause = ending_mailbox_cause(c, e->cause, error);
    /* The process's capability was added again meanwhile. */
    const bool is_back = e->cause == ENDING_SHUTDOWN && !ending_has_begun(rt, a);
    const bool refuses_queue = error != MESH_OK && !e->keeps_queue && !is_back;
    process_take_relations(rt, w, a, refuses_queue);
    struct message *refused = refuses_queue ? process_take_mailbox(a) : NULL;
    if (kind->on_dropped != NULL)
        kind->on_dropped(rt, a, e->failed, refused);
    if (rule->error != MESH_ECRASHED && actor_has_deferred(a))
        process_notify_links(rt, w, a, e->reason); /* first, so that a linked caller sees the exit before the error */
    deferred_reply_fail_all(rt, w, a);
    process_notify_exit(rt, w, a, e->reason);
    if (!dormant)
        stats_count(worker_stats(w, class_index_of(class)), rule->counter);
    if (e->before_removal != NULL)
        e->before_removal(e);
    assert(!e->started || dormant || c->self.is_settled);
    const enum fate fate = refused != NULL || e->failed != NULL ? process_remove_and_refuse(c, e, error, refused, cause)
                           : route_remove(rt, w, a)             ? ACTOR_GONE
                                                                : ACTOR_KEPT;
    callback_withdraw_requests(c);
    c->self.is_terminated = false;
    c->saved_message = 0;
    c->ending = NULL;
    return fate;
}

bool process_wake_next(struct coroutine *c, enum message_kind kind, mesh_term body)
{
    struct message *m = message_get(&c->self.runtime->messages, worker_messages(c->worker));
    if (m == NULL)
        return false;
    m->kind = (uint8_t)kind;
    m->body = (struct payload){.data = body.data, .len = body.len};
    actor_put_first(c->self.actor, m);
    return true;
}

enum fate process_end_passivated(struct coroutine *c)
{
    uint8_t space[MESSAGE_INLINE];
    const struct process_ending e = {
        .cause = ENDING_PASSIVATION, .started = true, .reason = process_atom_term("passivate", space)};
    return process_end(c, &e);
}

__attribute__((noinline, cold)) enum fate process_end_forgotten(struct runtime *rt, struct coroutine *c,
                                                                struct actor *a, struct message *m)
{
    const mesh_from from = {m, atomic_load_explicit(&m->ticket, memory_order_relaxed)};
    uint8_t space[MESSAGE_INLINE];
    struct process_ending e = {.cause = ENDING_STOP, .started = !actor_is_fresh(a)};
    e.reason = process_atom_term("normal", space);
    if (a->class->state_ops->forget != NULL)
        a->class->state_ops->forget(c, a, m);
    ticket_answer_on(rt, c->worker, from, term_nil());
    message_unref(rt, c->worker, m);
    return process_end(c, &e);
}

mesh_term process_reason_of(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE])
{
    if (c->self.reason.data != NULL)
        return payload_term(&c->self.reason);
    return process_atom_term(rc == MESH_OK ? "normal" : mesh_error_name(rc), space);
}

int process_set_reason(mesh_process *self, mesh_term reason)
{
    payload_drop(&self->reason);
    return payload_set(&self->reason, self->reason_space, reason);
}

int process_fail_with(mesh_process *self, mesh_term reason)
{
    const bool may_request = callback_may(self, OPERATION_REQUEST);
    if (may_request || (self->callback == IN_SNAPSHOT && self->coroutine->ending == NULL))
        (void)process_set_reason(self, reason); /* without memory, the reason is the error's name */
    if (may_request)                            /* the reason replaces any earlier cause */
        self->requests.notes &= (uint8_t)~NOTED_CAUSE;
    return MESH_ECRASHED;
}

OFF_PATH void process_blame(mesh_process *self, const char *stage, int error, const char *detail)
{
    if (self->reason.data != NULL)
        return;
    LOCAL_BUF(reason);
    const int rc = detail != NULL ? mesh_build(&reason, "{~a, {~a, ~s}}", stage, mesh_error_name(error), detail)
                                  : mesh_build(&reason, "{~a, ~a}", stage, mesh_error_name(error));
    if (rc == MESH_OK)
        (void)process_set_reason(self, mesh_buf_term(&reason));
}

void process_note_reason(struct coroutine *c, int error, mesh_term reason)
{
    struct actor *a = c->self.actor;
    char printed[CRASH_REASON_SIZE];
    tracing_fail(c, error, reason);
    crash_groups_note(c->self.runtime->crash_groups, a->class, (mesh_bytes){actor_id(a), a->id_len},
                      mesh_inspect_text(reason, printed, sizeof printed), c->worker->now_ns);
}

void process_report_crash(struct coroutine *c, const struct process_ending *e)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const mesh_bytes id = {actor_id(a), a->id_len};
    const uint64_t now_ns = c->worker->now_ns;
    process_note_reason(c, e->started ? MESH_ECRASHED : MESH_EINIT, e->reason);
    if (e->cause == ENDING_FAILED_START && c->load_failed) { /* the store has logged the failure, at a bounded rate */
        backoff_note_unloaded(&rt->backoff, class_index_of(a->class), id, now_ns);
        return;
    }
    /* The node retries a failed merge, so the process backs off only briefly after one. */
    if (e->failed != NULL && e->failed->kind == MESSAGE_CONFLICT)
        backoff_note_unloaded(&rt->backoff, class_index_of(a->class), id, now_ns);
    else if (ending_rules[e->cause].error != MESH_OK || (e->cause == ENDING_TYPED_CRASH && !process_has_messages(a)))
        backoff_note(&rt->backoff, class_index_of(a->class), id, now_ns);
    if (e->started)
        diagnosis_log(c, &rt->log_crashes, "process crashed", e->reason);
    else
        diagnosis_log(c, &rt->log_crashes, "process failed to start", e->reason);
}

struct process_ending process_note_interruption(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE])
{
    struct actor *a = c->self.actor;
    const struct message *signal = process_find_exit(a);
    struct process_ending e = {.cause = ENDING_INTERRUPTED_STEP, .started = true};
    process_log(c->self.runtime, MESH_LOG_WARN, "handler interrupted; its step is discarded", a,
                process_reason_of(c, rc, space));
    e.reason = process_atom_term("shutdown", space);
    if (signal != NULL && process_set_reason(&c->self, process_exit_reason(signal, space)) == MESH_OK) {
        e.cause = process_exit_cause(a, signal);
        e.reason = payload_term(&c->self.reason); /* the signal is freed with the mailbox */
    }
    tracing_fail(c, MESH_ECRASHED, e.reason);
    return e;
}

struct process_ending process_note_crash(struct coroutine *c, struct message *m, int rc, uint8_t space[MESSAGE_INLINE])
{
    const struct class *class = c->self.actor->class;
    struct process_ending e = {.cause = failure_is_isolated(c->self.actor) ? ENDING_TYPED_CRASH : ENDING_CRASH,
                               .reason = process_reason_of(c, rc, space),
                               .started = true};
    if (m != NULL && ending_excuses(c, rc)) {
        e = process_note_interruption(c, rc, space);
    } else {
        process_report_crash(c, &e);
        ties_note_crash(c->self.actor, m);
    }
    if (m == NULL || m->kind == MESSAGE_CALL) {
        e.failed = m;
        return e;
    }
    /* Count an interrupted message as discarded. Count a crashed cast only if the process saves no state; otherwise the
     * loss of its state is counted instead. */
    if ((e.cause == ENDING_INTERRUPTED_STEP || e.cause == ENDING_LINK_ENDED) && message_has_trait(m, IS_ORDINARY))
        process_discard(c->worker, class, m, DISCARD_INTERRUPTED, MESH_ESTOPPING);
    else if (m->kind == MESSAGE_CONFLICT || (class->state_ops->put == NULL && m->kind == MESSAGE_CAST))
        process_discard(c->worker, class, m, ending_crash_cause(c), MESH_OK);
    message_finish(c->self.runtime, c->worker, m);
    return e;
}

/* Whether a failed start may be repeated on the node that holds the shard next. */
static bool process_may_start_elsewhere(const struct coroutine *c)
{
    const struct actor *a = c->self.actor;
    struct capability *cap = a->class->capability;
    return actor_is_overdue(a) || (ending_excuses(c, c->refused) && !cap->supervised && !capability_is_closing(cap) &&
                                   !shard_is_held(cap, a->shard));
}

struct process_ending process_note_failed_start(struct coroutine *c, struct message *m, int rc,
                                                uint8_t space[MESSAGE_INLINE])
{
    struct actor *a = c->self.actor;
    struct process_ending e = {.cause = ENDING_REFUSED_START, .reason = term_nil(), .refusal = rc, .failed = m};
    if (rc == MESH_EMOVED || (rc == MESH_EINIT && process_may_start_elsewhere(c))) {
        e.refusal = MESH_EMOVED;
        tracing_postpone(c);
    } else if (rc == MESH_EEXISTS) {
        e.refusal = MESH_OK;
    } else if (rc == MESH_EINIT) {
        e.cause = ENDING_FAILED_START;
        e.reason = process_reason_of(c, c->refused, space);
        process_report_crash(c, &e);
    } else {
        const char *signal = quarantine_refusal(c->self.runtime, a->class, (mesh_bytes){actor_id(a), a->id_len}, m);
        if (rc == MESH_EBACKOFF && signal != NULL)
            e.reason = process_atom_term(signal, space);
        tracing_fail(c, rc, (mesh_term){0});
    }
    /* The reason :shutdown crashes no process that init or restore has linked to. */
    if (rc == MESH_EINIT && (c->self.requests.notes & NOTED_FAILURE) != 0 && ending_excuses(c, c->refused))
        e.reason = process_atom_term("shutdown", space);
    else if (e.cause == ENDING_FAILED_START) /* the cause may be temporary, or lie in m's init_arg */
        e.keeps_queue = failure_is_isolated(a) && !process_backs_off(c->self.runtime, c->worker, a);
    return e;
}

__attribute__((noinline, cold)) enum fate process_crash(struct coroutine *c, struct message *m, int rc)
{
    uint8_t space[MESSAGE_INLINE];
    if (c->step != NULL)
        return coroutine_step_ops(c)->fail(c->step, STEP_CRASH, m, rc);
    const struct process_ending e = process_note_crash(c, m, rc, space);
    return process_end(c, &e);
}

__attribute__((noinline, cold)) enum fate process_fail_start(struct coroutine *c, struct message *m, int rc)
{
    uint8_t space[MESSAGE_INLINE];
    if (c->step != NULL)
        return coroutine_step_ops(c)->fail(c->step, STEP_FAILED_START, m, rc);
    const struct process_ending e = process_note_failed_start(c, m, rc, space);
    return process_end(c, &e);
}
