/* Writing and delivering replies: see ticket.h.
 *
 * The reply is written into the call's message, which then goes to the caller: directly on the same worker, by a
 * deferred callback to another worker, by a futex to a plain thread, and by an immediate callback to an upper layer. */
#include "actor/runtime/call/ticket.h"

#include <assert.h>

#include <mesh/pattern.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/json/annotation.h"
#include "base/term/local_buf.h"
#include "base/util/hot_path.h"

/* ---- Delivering ---- */

/* Handles a reply for which its coroutine does not wait: the caller has given up, or takes it later. */
static OFF_PATH void ticket_deliver_unawaited(struct worker *w, struct message *m)
{
    if (m->is_ahead)
        m->is_ahead = false;
    else
        message_unref(w->runtime, w, m);
}

/* Hands a reply to its coroutine or asynchronous callback. Runs on the caller's worker. */
static ON_PATH void ticket_deliver_home(struct worker *w, struct message *m)
{
    if (m->waiter == WAITER_DONE)
        call_async_answered(w, m);
    else if (m->coroutine == NULL)
        ticket_deliver_unawaited(w, m);
    else if (m->handed)
        coroutine_resume_next(w, m->coroutine);
    else
        coroutine_resume(w, m->coroutine, MESH_OK);
}

static void ticket_on_deferred(struct worker *w, struct deferred *p)
{
    ticket_deliver_home(w, message_of_item(p));
}

ON_PATH void ticket_deliver(struct runtime *rt, struct worker *w, struct message *m)
{
    if (m->waiter >= WAITER_PEER) {
        incoming_on_reply(rt, w, m);
    } else if (m->home == NULL) {
        call_thread_wake(rt, w, m);
    } else if (m->home == w) {
        ticket_deliver_home(w, m);
    } else {
        m->item.deliver = ticket_on_deferred;
        worker_defer(m->home, &m->item);
    }
}

/* ---- Replying ---- */

/* Writes and delivers the reply to a call whose ticket is closed. If deferred, also drops the handler's reference. */
static ON_PATH void ticket_write(struct runtime *rt, struct worker *w, struct message *m, int error,
                                 const struct payload *value, bool deferred)
{
    perturb();
    /* Removing the call from the deferred list may resend a waiting move request. With an idempotency key, the reply
     * must reach the process before that request, so the call is removed last. An error is not stored. */
    const bool unlists_late = deferred && __builtin_expect(m->once == MESSAGE_ONCE_DEFERRED, 0) && error == MESH_OK;
    if (deferred && !unlists_late)
        deferred_reply_on_sent(rt, w, m);
    m->error = (int16_t)error;
    m->reply = *value;
    if (value->data != NULL && value->block == NULL) {
        copy_few(m->inline_reply, value->data, value->len);
        m->reply.data = m->inline_reply;
    }
    if (__builtin_expect(m->watched, 0))
        rt->clients.on_reply(rt, w, m);
    if (__builtin_expect(m->gated, 0))
        rt->kinds.durable->reply(rt, w, m);
    else
        ticket_deliver(rt, w, m);
    if (unlists_late)
        deferred_reply_on_sent(rt, w, m);
    if (deferred)
        message_unref(rt, w, m);
}

/* Marks the running durable step as having a side effect if it answers a call that its own save does not hold back. */
static void ticket_note_deferred_reply(const struct message *m)
{
    const struct coroutine *c = coroutine_here();
    if (c != NULL && c->step != NULL && (!m->gated || m->gate != c->step->gate))
        coroutine_note_effect(c);
}

int ticket_answer(mesh_from from, mesh_term term)
{
    return ticket_answer_from(from, term, NULL);
}

int ticket_answer_from(mesh_from from, mesh_term term, mesh_buf *holder)
{
    struct message *m = from.call;
    struct payload value = {.data = term.data, .len = term.len};
    if (term.len > MESSAGE_INLINE && payload_take_slow(&value, term, holder) != MESH_OK)
        return MESH_ENOMEM;
    struct worker *w = worker_enter();
    bool deferred = false;
    bool closed = ticket_close(m, from.ticket, &deferred);
    if (closed) {
        struct runtime *rt = m->runtime;
        struct worker *own = w != NULL && w->runtime == rt ? w : NULL;
        if (m->waiter != WAITER_OPEN)
            stats_note(rt, own, m->class_index, COUNT_REPLIES);
        if (__builtin_expect(deferred, 0))
            ticket_note_deferred_reply(m);
        ticket_write(rt, own, m, MESH_OK, &value, deferred);
    } else {
        block_release(value.block);
    }
    worker_leave(w);
    return closed ? MESH_OK : MESH_EREPLIED;
}

/* Delivers the reply when ticket_answer_fast cannot. It is separate so that the fast path need not save registers. */
static OFF_PATH int ticket_deliver_and_leave(struct worker *w, struct message *m)
{
    if (m->watched)
        w->runtime->clients.on_reply(w->runtime, w, m);
    if (m->gated)
        w->runtime->kinds.durable->reply(w->runtime, w, m);
    else
        ticket_deliver(w->runtime, w, m);
    worker_leave(w);
    return MESH_OK;
}

ON_PATH int ticket_answer_fast(mesh_from from, const uint8_t *data, size_t len)
{
    struct message *m = from.call;
    struct thread_slot *thread = thread_slot_current();
    if (__builtin_expect(thread == NULL || thread->running == NULL || thread->running->current != m ||
                             !thread_slot_enter_runtime(thread),
                         0))
        return MESH_EMOVED;
    struct worker *w = thread->worker;
    struct class_stats *stats = atomic_load_explicit(&w->stats[m->class_index], memory_order_relaxed);
    bool deferred; /* always false: the handler is running */
    if (__builtin_expect(stats == NULL || !ticket_close(m, from.ticket, &deferred), 0)) {
        thread_slot_leave_runtime(thread);
        return MESH_EMOVED;
    }
    perturb();
    stats_count(stats, COUNT_REPLIES);
    thread->running->has_replied = true;
    m->error = MESH_OK;
    m->reply = (struct payload){.data = m->inline_reply, .len = len};
    copy_few(m->inline_reply, data, len);
    if (m->gated || m->waiter != WAITER_COROUTINE || m->home != w || !m->handed || m->coroutine == NULL ||
        !coroutine_resume_at_once(w, m->coroutine))
        return ticket_deliver_and_leave(w, m);
    thread_slot_leave_runtime(thread);
    return MESH_OK;
}

bool ticket_wants_status(const struct message *m)
{
    return annotation_is_set(payload_value(&m->body)) || annotation_is_set(payload_term(&m->init_arg));
}

/* Like ticket_write, but strips the HTTP status from an error reply unless the caller asked for one (annotation.h). */
static void ticket_write_for_caller(struct runtime *rt, struct worker *w, struct message *m, mesh_term term,
                                    bool deferred)
{
    mesh_term reason;
    int status = 0, rc = MESH_OK;
    LOCAL_BUF(plain);
    const bool has_status =
        annotation_is_set(term) && mesh_match(term, "{:error, ~i, ~t}", &status, &reason) == MESH_OK;
    m->is_temporary = has_status && ticket_is_temporary(status);
    if (has_status && !ticket_wants_status(m)) {
        rc = mesh_build(&plain, "{:error, ~t}", reason);
        term = rc == MESH_OK ? mesh_buf_term(&plain) : term_nil();
    }
    struct payload value = {.data = term.data, .len = term.len};
    if (term.len > MESSAGE_INLINE)
        rc = payload_set_slow(&value, term);
    stats_note(rt, w, m->class_index, COUNT_REPLIES);
    /* Report a lack of memory as MESH_ENOREPLY, because MESH_ENOMEM would mean that the call was not handled. */
    ticket_write(rt, w, m, rc == MESH_OK ? MESH_OK : MESH_ENOREPLY, &value, deferred);
}

void ticket_answer_on(struct runtime *rt, struct worker *w, mesh_from from, mesh_term term)
{
    bool deferred = false;
    if (ticket_close(from.call, from.ticket, &deferred))
        ticket_write_for_caller(rt, w, from.call, term, deferred);
}

void ticket_answer_with_status(mesh_from from, mesh_term refusal)
{
    struct message *m = from.call;
    struct worker *w = worker_enter();
    bool deferred = false;
    if (ticket_close(m, from.ticket, &deferred)) {
        if (deferred)
            ticket_note_deferred_reply(m);
        ticket_write_for_caller(m->runtime, w != NULL && w->runtime == m->runtime ? w : NULL, m, refusal, deferred);
    }
    worker_leave(w);
}

int ticket_drop(mesh_from from)
{
    struct message *m = from.call;
    struct worker *w = worker_enter();
    bool deferred = false;
    bool closed = ticket_close(m, from.ticket, &deferred);
    if (closed) {
        struct runtime *rt = m->runtime;
        ticket_write(rt, w != NULL && w->runtime == rt ? w : NULL, m, MESH_ENOREPLY, &(struct payload){0}, deferred);
    }
    worker_leave(w);
    return closed ? MESH_OK : MESH_EREPLIED;
}

void ticket_fail(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term reason)
{
    bool deferred = false;
    if (!ticket_close(m, ticket_value(m), &deferred))
        return;
    struct payload value = {0};
    if (error == MESH_ECRASHED || error == MESH_EINIT || error == MESH_ECYCLE || error == MESH_EBUSY ||
        error == MESH_EBACKOFF)
        value = (struct payload){.data = reason.data, .len = reason.len};
    if (value.len > MESSAGE_INLINE)
        payload_set_slow(&value, reason); /* without memory the reason is nil */
    ticket_write(rt, w, m, error, &value, deferred);
}

void ticket_refuse(struct runtime *rt, struct worker *w, struct message *m, int error)
{
    ticket_write(rt, w, m, error, &(struct payload){0}, false);
}

void ticket_end(struct runtime *rt, struct worker *w, struct message *m, int error, mesh_term value, uint64_t number,
                struct block *place)
{
    bool deferred = false;
    if (m->kind != MESSAGE_CALL || !ticket_close(m, ticket_value(m), &deferred)) {
        block_release(place);
        message_unref(rt, w, m);
        return;
    }
    struct payload reply = {.data = value.data, .len = value.len};
    if (value.len > MESSAGE_INLINE && payload_set_slow(&reply, value) != MESH_OK && error == MESH_OK)
        error = MESH_ENOREPLY; /* not MESH_ENOMEM, which would mean that the call was not handled */
    if (place != NULL) {
        result_set_node(m, place);
        m->kind = MESSAGE_ANSWERED;
        m->pid = error == MESH_OK ? number : 0;
    }
    ticket_write(rt, w, m, error, &reply, deferred);
    message_unref(rt, w, m);
}

ON_PATH bool ticket_end_fast(struct runtime *rt, struct worker *w, struct message *m, mesh_term value, uint64_t number,
                             const struct block *place)
{
    /* Relaxed, because ticket_close acquires. */
    const uint64_t ticket = atomic_load_explicit(&m->ticket, memory_order_relaxed);
    bool deferred;
    if (m->waiter != WAITER_COROUTINE || m->home != w || m->gated || m->watched || m->init_arg.block != NULL ||
        (ticket & TICKET_RETURNED) != 0 || number == 0 || place->len > MESSAGE_INLINE)
        return false;
    struct payload reply = {.len = value.len};
    if (value.len > MESSAGE_INLINE && payload_set_slow(&reply, value) != MESH_OK)
        return false;
    if (__builtin_expect(!ticket_close(m, ticket, &deferred), 0)) {
        block_release(reply.block);
        return false;
    }
    assert(!deferred); /* no handler on this node is handling the call */
    if (value.len > MESSAGE_INLINE)
        m->reply = reply;
    else
        (void)payload_set(&m->reply, m->inline_reply, value);
    m->error = MESH_OK;
    m->init_arg = (struct payload){.data = m->inline_body, .len = place->len};
    copy_few(m->inline_body, place->bytes, place->len); /* the request's body is no longer needed, so reuse its space */
    m->kind = MESSAGE_ANSWERED;
    m->pid = number;
    m->local = true; /* the only other reference is the caller's, on this worker */
    class_release_from(w, m);
    if (m->coroutine != NULL)
        coroutine_resume(w, m->coroutine, MESH_OK);
    else
        ticket_deliver_unawaited(w, m);
    message_unref(rt, w, m);
    return true;
}
