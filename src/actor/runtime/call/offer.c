/* Casts that wait for room in a full mailbox or on a full link to a peer (mesh_cast_wait): see offer.h. */
#include "actor/runtime/call/offer.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

enum { OFFER_RETRY_MS = 1, OFFER_BATCHES = 4 /* how often senders are woken while a full mailbox empties */ };

/* ---- The queue for links ---- */

static void offer_leave_queue(struct offer_queue *q, struct offer_waiter *waiter)
{
    mesh_from sleeper = {0};
    if (waiter->peer == 0)
        return;
    spin_lock(&q->lock);
    for (struct list *at = waiter->link.next; !waiter->is_behind && at != &q->waiters; at = at->next) {
        struct offer_waiter *next = container_of(at, struct offer_waiter, link);
        if (next->peer == waiter->peer) {
            next->is_behind = false;
            sleeper = next->sleep;
            break;
        }
    }
    list_remove(&waiter->link);
    spin_unlock(&q->lock);
    waiter->peer = 0;
    if (sleeper.call != NULL)
        (void)ticket_drop(sleeper); /* fails harmlessly if that sender has already woken */
}

/* Queues a sender for the link to a peer that refused its last attempt, and returns whether another sender is ahead of
 * it. If that attempt did not report what was full, the sender keeps its place. */
static bool offer_join_queue(struct offer_queue *q, struct offer_waiter *waiter)
{
    const uint16_t peer =
        waiter->obstacle.peer != 0 || waiter->obstacle.pid != 0 ? waiter->obstacle.peer : waiter->peer;
    if (waiter->peer != peer)
        offer_leave_queue(q, waiter);
    if (peer == 0)
        return false;
    spin_lock(&q->lock);
    if (waiter->peer == 0) {
        waiter->peer = peer;
        waiter->is_behind = false;
        for (const struct list *at = q->waiters.prev; !waiter->is_behind && at != &q->waiters; at = at->prev)
            waiter->is_behind = container_of(at, struct offer_waiter, link)->peer == waiter->peer;
        list_append(&q->waiters, &waiter->link);
    }
    const bool is_behind = waiter->is_behind;
    spin_unlock(&q->lock);
    return is_behind;
}

int offer_begin_sleep(struct runtime *rt, struct worker *w, struct offer_waiter *waiter, struct message *offer)
{
    spin_lock(&rt->offers.lock);
    const bool is_woken = waiter->sleeps_long && !waiter->is_behind;
    waiter->sleep = (mesh_from){offer, ticket_value(offer)};
    spin_unlock(&rt->offers.lock);
    if (is_woken)
        return MESH_EBUSY;
    message_unref(rt, w, offer);
    return MESH_OK;
}

/* ---- The sender ---- */

int offer_make(const struct offer_waiter *waiter, struct message *m)
{
    const mesh_term init_arg = waiter->request->init_arg;
    m->kind = MESSAGE_OFFER;
    m->code = waiter->obstacle.code;
    return init_arg.data != NULL && waiter->obstacle.pid != 0 ? payload_set_slow(&m->init_arg, init_arg) : MESH_OK;
}

/* Offers the cast to the process whose mailbox was full. If something else was full, it only sleeps. */
static int offer_send(struct runtime *rt, struct offer_waiter *waiter, uint32_t timeout_ms)
{
    const uint64_t pid = waiter->obstacle.pid;
    const struct call_server to = {
        .number = pid, .message = pid != 0 ? waiter->request->payload : term_nil(), .waiter = waiter};
    mesh_result result;
    const int rc = call_server_run(rt, &to, timeout_ms, &result);
    result_release(&result);
    return rc;
}

/* Waits for room once. Returns MESH_OK if the cast was sent, and MESH_EBUSY to try again. Other errors are final. */
static int offer_wait(struct runtime *rt, struct offer_waiter *waiter, uint32_t left_ms)
{
    waiter->sleeps_long = offer_join_queue(&rt->offers, waiter);
    int rc = waiter->obstacle.pid != 0 ? offer_send(rt, waiter, left_ms) : MESH_EBUSY;
    if (rc == MESH_EBUSY) {
        waiter->obstacle.pid = 0;
        rc = offer_send(rt, waiter, waiter->sleeps_long ? left_ms : OFFER_RETRY_MS);
    }
    const bool is_final =
        rc == MESH_OK || rc == MESH_ECYCLE || rc == MESH_ESTOPPING || rc == MESH_ESUSPENDED || rc == MESH_ENOMEM;
    return is_final ? rc : MESH_EBUSY;
}

static int offer_try(struct runtime *rt, struct offer_waiter *waiter)
{
    waiter->obstacle = (struct route_obstacle){0};
    return call_cast(rt, waiter->request, &waiter->obstacle);
}

/* Casts, and waits for room until the timeout or latest_ns (unless 0). The statistics count at most one refusal. */
static int offer_cast_by(struct runtime *rt, const mesh_request *request, uint64_t latest_ns)
{
    struct offer_waiter waiter = {.request = request};
    int rc = offer_try(rt, &waiter);
    if (rc != MESH_EBUSY)
        return rc;
    const uint64_t deadline_ns = dispatch_deadline_ns(clock_now_ns(), request->timeout_ms, latest_ns);
    for (uint64_t now_ns; rc == MESH_EBUSY && ((now_ns = clock_now_ns()) < deadline_ns || deadline_ns == 0);) {
        const uint64_t left_ms = deadline_ns == 0 ? MESH_NEVER : (deadline_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS;
        rc = offer_wait(rt, &waiter, (uint32_t)left_ms);
        if (rc == MESH_EBUSY)
            rc = offer_try(rt, &waiter);
    }
    offer_leave_queue(&rt->offers, &waiter);
    if (rc == MESH_EBUSY)
        rc = call_cast(rt, request, NULL);
    return rc == MESH_EBUSY ? MESH_ETIMEOUT : rc;
}

int offer_cast_wait(struct runtime *rt, const mesh_request *request)
{
    const struct coroutine *c = coroutine_here();
    const uint64_t latest_ns = c != NULL ? c->deadline_ns : 0;
    if (c != NULL && c->self.runtime == rt)
        return offer_cast_by(rt, request, latest_ns);
    /* As in call_in_thread, counting this caller keeps the node from being freed during the wait. */
    atomic_fetch_add_explicit(&rt->callers, 1, memory_order_seq_cst);
    const int rc = offer_cast_by(rt, request, latest_ns);
    atomic_fetch_sub_explicit(&rt->callers, 1, memory_order_release);
    return rc;
}

/* ---- The mailbox ---- */

/* An offer that has timed out stays in the mailbox until the process reaches it, so offers need their own limit. */
int offer_admit(struct runtime *rt, struct actor *a, struct message *offer)
{
    const uint32_t queued = actor_queued(a), max = atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed);
    if (queued < max - max / OFFER_BATCHES || actor_has_flag(a, ACTOR_CLOSED))
        return MESH_ENOPROCESS; /* the mailbox has room or is closed, so the sender retries at once */
    if (queued >= (uint64_t)max + rt->options.max_suspended)
        return limit_refuse(rt->limits, LIMIT_MAILBOX, MESH_EBUSY);
    actor_set_fact(a, ACTOR_HAS_OFFERS, true);
    return queued < BACKLOG_SHORT ? MESH_OK : backlog_admit(rt, a, offer);
}

static void offer_move_cast(struct message *cast, struct message *offer)
{
    cast->kind = MESSAGE_CAST;
    cast->class_index = offer->class_index;
    cast->ref = offer->ref;
    cast->traced = offer->traced;
    cast->trace = offer->trace;
    cast->traced_ns = offer->traced_ns;
    cast->init_arg = offer->init_arg;
    cast->charged_bytes = offer->charged_bytes;
    if (offer->body.block != NULL)
        cast->body = offer->body;
    else
        (void)payload_set(&cast->body, cast->inline_body, payload_term(&offer->body)); /* a short body cannot fail */
    offer->body = offer->init_arg = (struct payload){0};
    offer->charged_bytes = 0;
}

/* Tells an offer's sender that its cast is accepted, and consumes the offer. Returns the cast, or NULL if the sender
 * has given up or there is no memory. */
static struct message *offer_accept(struct worker *w, struct message *offer)
{
    struct runtime *rt = w->runtime;
    struct message *cast = NULL;
    bool deferred;
    if (ticket_close(offer, ticket_value(offer), &deferred)) {
        cast = message_get(&rt->messages, worker_messages(w));
        if (cast != NULL)
            offer_move_cast(cast, offer);
        ticket_refuse(rt, w, offer, cast != NULL ? MESH_OK : MESH_ENOMEM);
    }
    message_unref(rt, w, offer);
    return cast;
}

void offer_accept_next(struct worker *w, struct actor *a, struct message *offer)
{
    struct message *cast = offer_accept(w, offer);
    if (cast != NULL)
        actor_put_first(a, cast);
}

/* Replaces the offer at *at with its cast, or removes it. */
static void offer_accept_at(struct worker *w, struct actor *a, struct message **at)
{
    struct deferred *next = (*at)->item.next;
    struct message *cast = offer_accept(w, *at);
    if (cast != NULL)
        cast->item.next = next;
    else
        actor_count_taken(a, 1);
    *at = cast != NULL ? cast : message_of_item(next);
}

/* The walk stops at a signal that may end the process, since the casts behind it would be dropped. Clearing
 * ACTOR_HAS_OFFERS may race with a sender that sets it. That sender's offer is then accepted when it is dequeued. */
OFF_PATH void offer_accept_due(struct worker *w, struct actor *a)
{
    const uint32_t max = atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed);
    if (atomic_load_explicit(&a->taken, memory_order_relaxed) % max_u64(max / OFFER_BATCHES, 1) != 0)
        return;
    struct message **at = &a->pending;
    for (uint64_t ahead = 0; *at != NULL || (*at = actor_take(a)) != NULL;) {
        struct message *m = *at;
        if (ahead >= max || !message_has_trait(m, MAY_BE_PASSED))
            return;
        if (m->kind == MESSAGE_OFFER) {
            offer_accept_at(w, a, at);
            continue;
        }
        at = (struct message **)&m->item.next;
        /* Do not read the newest message's count: if it is a pack of casts, a sender may still be adding to it. */
        if (*at == NULL && (*at = actor_take(a)) == NULL)
            break;
        ahead += m->kind == MESSAGE_PACK ? m->pack.count : 1;
    }
    actor_set_fact(a, ACTOR_HAS_OFFERS, false);
}
