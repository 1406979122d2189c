/* Delivery of incoming requests, and of their replies: see incoming.h.
 *
 * There are three kinds of call. WAITER_PEER goes to an id, and is counted like a local call. WAITER_PID_CALL goes from
 * a BEAM node to a pid; its reply must be sent before any notice that the process has ended. WAITER_OPEN is handled by
 * an upper layer, without a process. */
#include "actor/runtime/call/incoming.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/buffers.h"
#include "base/containers/share_tally.h"
#include "base/placement/phash2.h"
#include "base/util/clock.h"

/* ---- Replies ---- */

static OFF_PATH void incoming_run_done(struct runtime *rt, struct message *m, int error)
{
    mesh_result result;
    result_read(rt, m, &result);
    m->peer_done(m->done_context, m->tags, error, &result);
}

static ON_PATH void incoming_reply_to_peer(struct runtime *rt, struct worker *w, struct message *m)
{
    const bool is_to_id = m->waiter == WAITER_PEER;
    if (is_to_id && w != NULL)
        stats_count_call(w, m);
    else if (is_to_id)
        stats_note_call(rt, m->class_index, clock_now_ns() - m->since_ns);
    const int error = __builtin_expect(m->error == MESH_EMOVED, 0) && is_to_id ? MESH_ENOCAPABILITY : m->error;
    if (m->peer_done == NULL)
        rt->routing.reply(m, error);
    else
        incoming_run_done(rt, m, error);
    message_unref(rt, w, m);
}

/* Runs the callback of a call by pid. Setting the value's `owner` lets the callback keep the reply without a copy. */
static OFF_PATH void incoming_reply_to_pid_call(struct runtime *rt, struct worker *w, struct message *m)
{
    mesh_result result = {0};
    result_read(rt, m, &result);
    result.held = NULL;
    if (m->reply.block != NULL)
        result.value.owner = m->reply.block;
    m->done(m->done_context, m->error, &result);
    message_unref(rt, w, m);
    atomic_fetch_sub_explicit(&rt->async, 1, memory_order_release);
}

/* Not inlined, because it would enlarge the code of every local reply. */
__attribute__((noinline)) void incoming_on_reply(struct runtime *rt, struct worker *w, struct message *m)
{
    if (m->waiter == WAITER_PID_CALL)
        incoming_reply_to_pid_call(rt, w, m);
    else
        incoming_reply_to_peer(rt, w, m);
}

/* ---- Messages to an id ---- */

static ON_PATH int incoming_fill(struct message *m, const struct incoming_request *s)
{
    if (__builtin_expect(s->class->absent, 0)) {
        class_hold(s->class);
        m->class = s->class;
    }
    m->class_index = class_index_of(s->class);
    m->deadline_ns = s->deadline_ns;
    m->is_accepted = s->is_accepted;
    m->allowed = s->origin != ROUTE_FROM_SENDER;
    message_set_once(m, s->once);
    tracing_attach(m, s->trace);
    int rc = s->payload.data != NULL ? payload_set(&m->body, m->inline_body, s->payload) : MESH_OK;
    if (rc != MESH_OK || s->chain_count == 0)
        return rc;
    m->chain = &m->first;
    if (s->chain_count > 1)
        m->chain = buffers_get(s->chain_count * sizeof *m->chain);
    if (m->chain == NULL)
        return MESH_ENOMEM;
    for (uint32_t i = 0; i < s->chain_count; i++)
        m->chain[i] = (struct chain_entry){s->chain[i].pid, s->chain[i].call ^ s->chain_hash};
    m->chain_count = (uint8_t)s->chain_count;
    return MESH_OK;
}

/* Opens m's ticket, and adds the waiter's reference. The caller of this function sets the callback. */
static ON_PATH void incoming_expect_reply(struct worker *w, struct message *m, enum message_waiter waiter,
                                          void *context)
{
    m->waiter = (uint8_t)waiter;
    m->done_context = context;
    m->since_ns = w != NULL ? w->now_ns : clock_now_ns();
    atomic_store_explicit(&m->refs, 2, memory_order_relaxed);
    ticket_open(m);
}

ON_PATH int incoming_send_inline(struct runtime *rt, struct worker *w, const struct incoming_request *s)
{
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    if (message_needs_durable(s->once) && !s->class->durable && !s->class->absent)
        return message_not_durable(s->once);
    struct route r;
    route_init(&r, s->class, s->id, s->init_arg);
    r.origin = s->origin;
    r.start_epoch = s->start_epoch;
    route_prepare(rt, w, &r);
    struct message *m = r.message = message_get(&rt->messages, worker_messages(w));
    if (m == NULL)
        return MESH_ENOMEM;
    const bool is_call = s->kind == MESSAGE_CALL;
    m->kind = s->kind;
    int rc = incoming_fill(m, s);
    if (rc == MESH_OK && is_call) {
        m->peer_done = s->done;
        m->tags[0] = s->tags[0];
        m->tags[1] = s->tags[1];
        incoming_expect_reply(w, m, WAITER_PEER, s->context);
    }
    if (rc == MESH_OK)
        rc = s->via_routing ? route_to_cluster(rt, w, &r) : route_to_id(rt, w, &r);
    if (rc == MESH_OK)
        return MESH_OK;
    /* Count the refusal, unless the message will be retried: after a move, as a post, MESSAGE_DUE or waiting cast. */
    const bool waits = s->is_accepted && rc == MESH_ELIMIT;
    if (rc != MESH_EMOVED && !waits && s->once != MESSAGE_ONCE_POST && s->kind != MESSAGE_DUE)
        stats_note_refused(rt, w, s->class, rc);
    message_put(&rt->messages, worker_messages(w), m);
    return rc;
}

int incoming_send_to_id(struct runtime *rt, struct worker *w, const struct incoming_request *s)
{
    return incoming_send_inline(rt, w, s);
}

/* ---- Calls to a pid ---- */

int incoming_send_to_pid(struct runtime *rt, struct worker *w, uint64_t number, const struct signal *call,
                         mesh_done_fn done)
{
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (m == NULL)
        return MESH_ENOMEM;
    m->kind = (uint8_t)call->kind;
    m->from = call->from;
    m->ref = call->ref;
    tracing_attach(m, call->trace);
    m->done = done;
    int rc = payload_set(&m->body, m->inline_body, call->term);
    if (rc == MESH_OK) {
        incoming_expect_reply(w, m, WAITER_PID_CALL, call->context);
        atomic_fetch_add_explicit(&rt->async, 1, memory_order_relaxed);
        rc = route_to_pid(rt, w, number, m);
        if (rc == MESH_EBUSY)
            stats_note(rt, w, m->class_index, COUNT_BUSY);
        if (rc != MESH_OK)
            atomic_fetch_sub_explicit(&rt->async, 1, memory_order_release);
    }
    if (rc != MESH_OK)
        message_put(&rt->messages, worker_messages(w), m);
    return rc;
}

/* ---- Calls that no process handles ---- */

int incoming_open(struct runtime *rt, struct worker *w, peer_done_fn done, void *context, mesh_from *from)
{
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (m == NULL)
        return MESH_ENOMEM;
    m->kind = MESSAGE_CALL;
    m->peer_done = done;
    incoming_expect_reply(w, m, WAITER_OPEN, context);
    *from = (mesh_from){m, ticket_value(m)};
    return MESH_OK;
}

void incoming_cancel(struct runtime *rt, struct worker *w, mesh_from from)
{
    message_put(&rt->messages, worker_messages(w), from.call);
}

void incoming_returned(mesh_from from, int error)
{
    struct message *m = from.call;
    struct runtime *rt = m->runtime;
    struct worker *entered = worker_enter(), *w = entered != NULL && entered->runtime == rt ? entered : NULL;
    if (error != MESH_OK)
        ticket_fail(rt, w, m, error, (mesh_term){0});
    /* If ticket_return succeeds, the reply is deferred, and the replying thread drops this reference. */
    if (error != MESH_OK || !ticket_return(m, from.ticket))
        message_unref(rt, w, m);
    worker_leave(entered);
}

uint16_t incoming_cell_of(const struct runtime *rt, const struct class *class)
{
    return usage_is_shared(&rt->usages) ? share_cell_of(phash2_binary(class->capability_name)) : SHARE_NO_CELL;
}
