/* Casts that wait for room at a limit (mesh_cast_wait): see offer.h. */
#include "actor/runtime/call/offer.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    OFFER_RETRY_MS = 1,
    OFFER_SLEEP_DOUBLINGS = 12, /* the most times that a sleep for credit is doubled */
    OFFER_FIRST_MS = 1000,      /* the first wait in a lobby, which is doubled up to OFFER_DOUBLINGS times */
    OFFER_DOUBLINGS = 6,
    OFFER_LONG_QUEUE = 512, /* the length of a run queue from which a start makes its sender yield */
};

/* ---- The queue for links ---- */

static void offer_leave_queue(struct offer_queue *q, struct offer_waiter *waiter)
{
    mesh_from sleeper = {0};
    if (waiter->line == 0)
        return;
    spin_lock(&q->lock);
    for (struct list *at = waiter->link.next; !waiter->is_behind && at != &q->waiters; at = at->next) {
        struct offer_waiter *next = container_of(at, struct offer_waiter, link);
        if (next->line == waiter->line) {
            next->is_behind = false;
            sleeper = next->sleep;
            break;
        }
    }
    list_remove(&waiter->link);
    spin_unlock(&q->lock);
    waiter->line = 0;
    if (sleeper.call != NULL)
        (void)ticket_drop(sleeper); /* fails harmlessly if that sender has already woken */
}

/* Queues a sender in the line of whatever has refused its last attempt, and returns whether another sender is ahead of
 * it. If that attempt did not report what was full, the sender keeps its place. */
static bool offer_join_queue(struct offer_queue *q, struct offer_waiter *waiter)
{
    const uint16_t line =
        waiter->obstacle.line != 0 || waiter->obstacle.pid != 0 ? waiter->obstacle.line : waiter->line;
    if (waiter->line != line)
        offer_leave_queue(q, waiter);
    if (line == 0)
        return false;
    spin_lock(&q->lock);
    if (waiter->line == 0) {
        waiter->line = line;
        waiter->is_behind = false;
        for (const struct list *at = q->waiters.prev; !waiter->is_behind && at != &q->waiters; at = at->prev)
            waiter->is_behind = container_of(at, struct offer_waiter, link)->line == waiter->line;
        list_append(&q->waiters, &waiter->link);
    }
    const bool is_behind = waiter->is_behind;
    spin_unlock(&q->lock);
    return is_behind;
}

void offer_wake(struct runtime *rt, uint16_t line)
{
    mesh_from sleeper = {0};
    bool deferred;
    spin_lock(&rt->offers.lock);
    LIST_FOR_EACH (struct offer_waiter, waiter, &rt->offers.waiters, link)
        if (waiter->line == line && !waiter->is_behind)
            sleeper = waiter->sleep;
    spin_unlock(&rt->offers.lock);
    if (sleeper.call != NULL && ticket_close(sleeper.call, sleeper.ticket, &deferred))
        ticket_refuse(rt, NULL, sleeper.call, MESH_ENOREPLY);
}

static int offer_begin_sleep(struct runtime *rt, struct worker *w, struct offer_waiter *waiter, struct message *offer)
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

/* ---- Run queues ---- */

/* Whether a run queue that the caller fills is long. A handler or task queues processes at its own worker, and a plain
 * thread at any. */
static bool offer_finds_long_queue(struct runtime *rt)
{
    const struct coroutine *c = coroutine_here();
    if (c != NULL && c->self.runtime == rt)
        return runq_count(&c->worker->queue) >= OFFER_LONG_QUEUE;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        if (runq_count(&rt->workers[i].queue) >= OFFER_LONG_QUEUE)
            return true;
    return false;
}

/* A task that wakes the sender of an offer, and drops a reference to it. */
static int offer_end_yield(mesh_node *node, void *arg)
{
    struct message *offer = arg;
    (void)node;
    (void)ticket_drop((mesh_from){offer, ticket_value(offer)}); /* fails harmlessly if the sender has given up */
    struct worker *w = worker_enter();
    message_unref(offer->runtime, w, offer);
    worker_leave(w);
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

int offer_submit(struct runtime *rt, struct worker *w, struct offer_waiter *waiter, struct message *offer)
{
    const uint64_t pid = waiter->obstacle.pid;
    if (waiter->yields) {
        task_start_behind(rt, w, runtime_capability(rt, waiter->request->capability), offer_end_yield, offer);
        return MESH_OK;
    }
    return pid != 0 ? lobby_enter(rt, w, pid, &waiter->place, offer) : offer_begin_sleep(rt, w, waiter, offer);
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

/* Waits in a lobby, but not for ever. A mailbox can get room unnoticed, as when a queued message is withdrawn, or is
 * taken just as ACTOR_HAS_OFFERS is set. The waits are long, because each begins the search for a deadlock anew. */
static int offer_wait_in_lobby(struct runtime *rt, struct offer_waiter *waiter, uint32_t left_ms)
{
    const uint64_t longest_ms = (uint64_t)OFFER_FIRST_MS << min_u64(waiter->offers, OFFER_DOUBLINGS);
    const int rc = offer_send(rt, waiter, (uint32_t)min_u64(left_ms, longest_ms));
    waiter->offers += rc == MESH_ETIMEOUT;
    return rc;
}

/* Returns how long the first sender of a queue sleeps. New credit wakes the sender, unless it arrives just before the
 * sleep. So the sleeps begin short, and grow until they are long enough for a deadlock to be detected. */
static uint32_t offer_sleep_ms(struct offer_waiter *waiter, uint32_t left_ms)
{
    if (!waiter->obstacle.needs_credit)
        return OFFER_RETRY_MS;
    waiter->sleeps = (uint8_t)min_u64(waiter->sleeps + 1U, OFFER_SLEEP_DOUBLINGS);
    return (uint32_t)min_u64(left_ms, (uint64_t)OFFER_RETRY_MS << waiter->sleeps);
}

/* Waits for room once. Returns MESH_OK if the cast was sent, and MESH_EBUSY to try again. Other errors are final. */
static int offer_wait(struct runtime *rt, struct offer_waiter *waiter, uint32_t left_ms)
{
    waiter->sleeps_long = offer_join_queue(&rt->offers, waiter);
    int rc = waiter->obstacle.pid != 0 ? offer_wait_in_lobby(rt, waiter, left_ms) : MESH_EBUSY;
    if (rc == MESH_EBUSY) {
        lobby_leave(rt, &waiter->place);
        waiter->obstacle.pid = 0;
        rc = offer_send(rt, waiter, waiter->sleeps_long ? left_ms : offer_sleep_ms(waiter, left_ms));
    }
    const bool is_final =
        rc == MESH_OK || rc == MESH_ECYCLE || rc == MESH_ESTOPPING || rc == MESH_ESUSPENDED || rc == MESH_ENOMEM;
    return is_final ? rc : MESH_EBUSY;
}

/* Casts once. Returns MESH_EBUSY if a temporary limit has refused the cast. */
static int offer_try(struct runtime *rt, struct offer_waiter *waiter, bool will_wait)
{
    waiter->obstacle = (struct route_obstacle){.will_wait = will_wait};
    const int rc = call_cast(rt, waiter->request, &waiter->obstacle);
    return waiter->obstacle.may_pass ? MESH_EBUSY : rc;
}

/* Returns the time until a deadline (0: none) as a request's timeout, or 0 if it has passed. */
static uint32_t offer_left_ms(uint64_t deadline_ns)
{
    const uint64_t now_ns = clock_now_ns();
    if (deadline_ns == 0)
        return MESH_NEVER;
    return now_ns < deadline_ns ? (uint32_t)((deadline_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS) : 0;
}

/* Repeats a refused cast until the deadline. The statistics count at most one refusal. */
static int offer_retry(struct runtime *rt, struct offer_waiter *waiter, uint64_t deadline_ns)
{
    int rc = MESH_EBUSY;
    for (uint32_t left_ms; rc == MESH_EBUSY && (left_ms = offer_left_ms(deadline_ns)) != 0;) {
        rc = offer_wait(rt, waiter, left_ms);
        if (rc == MESH_EBUSY)
            rc = offer_try(rt, waiter, true);
    }
    offer_leave_queue(&rt->offers, waiter);
    lobby_leave(rt, &waiter->place);
    if (rc == MESH_EBUSY)
        rc = offer_try(rt, waiter, false);
    return rc == MESH_EBUSY ? MESH_ETIMEOUT : rc;
}

static bool offer_must_yield(struct runtime *rt, const struct offer_waiter *waiter)
{
    return waiter->obstacle.has_started && offer_finds_long_queue(rt);
}

/* Casts, and waits for room until the request's timeout, but no later than latest_ns unless that is 0. */
static int offer_cast_by(struct runtime *rt, const mesh_request *request, uint64_t latest_ns)
{
    struct offer_waiter waiter = {.request = request};
    int rc = offer_try(rt, &waiter, true);
    if (rc != MESH_EBUSY && !offer_must_yield(rt, &waiter))
        return rc;
    const uint64_t deadline_ns = dispatch_deadline_ns(clock_now_ns(), request->timeout_ms, latest_ns);
    if (rc == MESH_EBUSY)
        rc = offer_retry(rt, &waiter, deadline_ns);
    const uint32_t left_ms = offer_left_ms(deadline_ns);
    waiter.yields = left_ms != 0 && offer_must_yield(rt, &waiter);
    if (waiter.yields)
        (void)offer_send(rt, &waiter, left_ms); /* the cast was sent, however this wait ends */
    return rc;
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
