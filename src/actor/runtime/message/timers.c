/* Message timers: see timers.h. A timer is a message in a worker's wheel, under timers_lock, so that any thread may add
 * or cancel one. Like a call, it is identified by the message and its ticket.
 *
 * Advancing a wheel visits all timers in a slot, which the fine wheel does every millisecond. So it holds only the
 * timers of one revolution. Later ones wait in a coarse wheel, and move over TIMERS_NEAR_NS before they are due.
 * A timer without a delay waits for no slot: it fires at its worker's next poll, after all earlier ones.
 *
 * A repeating timer never enters a mailbox. It sends copies of itself, its *ticks*, which share a block with it. The
 * block's reference count tells whether a tick still exists, so the code that frees a tick need not report that.
 *
 * A timer with an info holds its pid (pids.h) until it is delivered or has ended, so that the process stays in memory.
 */
#include "actor/runtime/message/timers.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/overtake.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/share.h"
#include "base/containers/wheel.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/perturb.h"

#define TIMERS_NEAR_NS UINT64_C(1000000000)
/* While a capability is closing (closing.h), its timers are postponed by this much. They are not dropped, because a
 * drain may be undone. */
#define TIMERS_CLOSING_NS UINT64_C(100000000)

struct timers_signal {
    struct timers_signal *next;
    uint64_t at_ns, number, subject;
    enum message_kind kind;
};

/* The state that a repeating timer shares with its tick. It is stored in init_arg.block; init_arg.data stays NULL. */
struct timers_series {
    /* Whether the timer has ended. Relaxed: it publishes no other data, and a process that sets it sees the new value
     * in its next handler. */
    atomic_bool has_ended;
};

/* Returns the shared state of a repeating timer or its tick, or NULL for a timer that fires once. */
static struct timers_series *timers_series_of(const struct message *m)
{
    return m->init_arg.block != NULL ? (struct timers_series *)(void *)m->init_arg.block->bytes : NULL;
}

static int timers_create_series(struct message *m)
{
    _Static_assert(offsetof(struct block, bytes) % _Alignof(struct timers_series) == 0, "a block can hold a series");
    m->init_arg = (struct payload){.block = block_create(sizeof(struct timers_series))};
    struct timers_series *series = timers_series_of(m);
    if (series == NULL)
        return MESH_ENOMEM;
    atomic_init(&series->has_ended, false);
    return MESH_OK;
}

bool timers_is_tick(const struct message *m)
{
    return timers_series_of(m) != NULL;
}

void timers_end_series(const struct message *m)
{
    struct timers_series *series = timers_series_of(m);
    if (series != NULL)
        atomic_store_explicit(&series->has_ended, true, memory_order_relaxed);
}

bool timers_series_has_ended(const struct message *m)
{
    const struct timers_series *series = timers_series_of(m);
    return series != NULL && atomic_load_explicit(&series->has_ended, memory_order_relaxed);
}

/* A timer's ticket is odd while it is pending. This function and the next run under timers_lock. */
static uint64_t timers_ticket(const struct message *m)
{
    return atomic_load_explicit(&m->ticket, memory_order_relaxed);
}

static void timers_close_ticket(struct message *m)
{
    atomic_store_explicit(&m->ticket, timers_ticket(m) & ~(uint64_t)TICKET_OPEN, memory_order_relaxed);
}

static void timers_deliver_noop(struct worker *w, struct deferred *p)
{
    message_unref(w->runtime, w, message_of_item(p));
}

/* Wakes a sleeping worker, so that it recomputes its wake-up time. */
static void timers_wake_worker(struct runtime *rt, struct worker *w)
{
    struct message *m = message_get(&rt->messages, NULL);
    if (m == NULL)
        return;
    m->item.deliver = timers_deliver_noop;
    worker_defer(w, &m->item);
}

static struct message *timers_message_of(const struct timer *timer)
{
    return container_of(timer, struct message, deadline.timer);
}

/* Updates the count that timers_count reads. This function and the next run under timers_lock. */
static void timers_publish_count(struct worker *w)
{
    atomic_store_explicit(&w->timer_count, (uint32_t)(w->timers.count + w->far_timers.count), memory_order_relaxed);
}

static uint64_t timers_next_locked_ns(const struct worker *w)
{
    return min_u64(wheel_next_ns(&w->timers), wheel_next_ns(&w->far_timers));
}

uint64_t timers_next_ns(struct worker *w)
{
    spin_lock(&w->timers_lock);
    const uint64_t next_ns = timers_next_locked_ns(w);
    spin_unlock(&w->timers_lock);
    return next_ns;
}

/* Adds m to the fine or the coarse wheel, by how far off at_ns is. Under timers_lock. */
static void timers_insert(struct worker *w, struct message *m, uint64_t at_ns, uint64_t now_ns)
{
    m->is_far = at_ns > now_ns + TIMERS_NEAR_NS;
    wheel_add(m->is_far ? &w->far_timers : &w->timers, &m->deadline.timer, at_ns - (m->is_far ? TIMERS_NEAR_NS : 0));
    timers_publish_count(w);
}

/* Schedules m for a process. w: the running worker of this runtime, or NULL. timer may be NULL. */
static void timers_start(struct runtime *rt, struct worker *w, uint64_t number, struct message *m, uint64_t at_ns,
                         uint64_t now_ns, mesh_timer *timer)
{
    struct worker *at = w != NULL ? w : &rt->workers[number % rt->worker_count];
    m->pid = number;
    if (m->kind == MESSAGE_INFO)
        pids_hold(&rt->pids, number);
    spin_lock(&at->timers_lock);
    const uint64_t before_ns = w == NULL ? timers_next_locked_ns(at) : 0;
    ticket_open(m);
    timers_insert(at, m, at_ns, now_ns);
    if (at_ns == now_ns)
        wheel_hurry(&at->timers, now_ns);
    const bool wakes = before_ns != 0 && timers_next_locked_ns(at) < before_ns;
    if (timer != NULL)
        *timer = (mesh_timer){.timer = m, .ticket = timers_ticket(m), .worker = at->index};
    spin_unlock(&at->timers_lock);
    if (wakes)
        timers_wake_worker(rt, at);
}

uint64_t timers_count(struct runtime *rt)
{
    uint64_t count = backlog_late_timers(rt);
    for (uint32_t i = 0; i < rt->worker_count; i++)
        count += atomic_load_explicit(&rt->workers[i].timer_count, memory_order_relaxed);
    return count;
}

/* Whether a new timer is for the full mailbox of another process, while fired timers in full mailboxes already take
 * half of the limit on timers. The other half is reserved, so that one stuck process cannot stop the timers of all
 * others. */
static bool timers_would_pile_up(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    return backlog_late_timers(rt) >= rt->backlog.max_timers / 2 && number != signal_running(rt) &&
           route_inspect(rt, number, &info, NULL) && info.messages >= info.class->max_mailbox;
}

/* Returns the number of messages in use or in a cache. That is a cheap upper bound for the number of timers. */
static uint64_t timers_count_messages(struct runtime *rt)
{
    return atomic_load_explicit(&rt->messages.taken, memory_order_relaxed);
}

/* Returns the class for whose capability a new timer counts (backlog.h), or NULL if it counts for none. */
static const struct class *timers_class_to_count(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    if (!usage_is_shared(&rt->usages) ||
        (timers_count_messages(rt) < rt->backlog.max_timers / BACKLOG_UNCOUNTED && !backlog_is_counting(rt)))
        return NULL;
    if (number != 0 && number == signal_running(rt))
        return coroutine_here()->self.actor->class;
    return route_inspect(rt, number, &info, NULL) ? info.class : NULL;
}

/* Charges a new timer's payload, and counts the timer for its receiver. */
static void timers_charge(struct runtime *rt, uint64_t number, struct message *m)
{
    const struct class *class = timers_class_to_count(rt, number);
    backlog_charge_payload(rt, m);
    if (class != NULL)
        backlog_count_timer(rt, class, m);
}

/* Whether the limit on timers, and the share of a class's capability (may be NULL), leave room for another. Each timer
 * is a message, so the timers are summed only if many messages exist. */
static bool timers_have_room(struct runtime *rt, const struct class *class)
{
    if (timers_count_messages(rt) < rt->backlog.max_timers / 2)
        return true;
    const uint64_t held =
        class != NULL ? atomic_load_explicit(&class->capability->usage->timers, memory_order_relaxed) : 0;
    return share_has_room(held, timers_count(rt), rt->backlog.max_timers + TIMERS_PER_PROCESS * runtime_live(rt));
}

/* Checks the limits for a new timer. */
static int timers_admit(struct runtime *rt, uint64_t number, mesh_term term)
{
    const struct class *class = timers_class_to_count(rt, number);
    if (term.len >= BACKLOG_LARGE_BYTES && backlog_is_exhausted(rt, class))
        return limit_refuse(rt->limits, LIMIT_QUEUED_BYTES, MESH_EBUSY);
    if (!timers_have_room(rt, class))
        return limit_refuse(rt->limits, LIMIT_TIMERS, MESH_ELIMIT);
    if (timers_would_pile_up(rt, number) || shortage_strikes(SHORTAGE_TIMER))
        return limit_refuse(rt->limits, LIMIT_TIMERS, MESH_ELIMIT);
    return MESH_OK;
}

/* Sets is_chained on the one-shot timer m if a process sets it for itself while starting or handling another timer.
 * That other timer now has a successor, so its flag is cleared, except in a durable step, which may be undone.
 * In a typed process, a method's timer counts too: no crash would renew it, and it may be the first of a chain.
 * Also sets `yields`. A timer of 0 ms that continues a chain with delays does not yield, since it may be a late tick.
 */
static void timers_note_chain(struct runtime *rt, uint64_t number, struct message *m)
{
    const struct coroutine *c = callback_of(rt, number) != IN_RUNTIME ? coroutine_here() : NULL;
    const bool follows = c != NULL && c->current != NULL && c->current->kind == MESSAGE_INFO && c->current->from_timer;
    m->is_chained = timers_series_of(m) == NULL && c != NULL &&
                    (follows || callback_is_start(&c->self) || actor_is_typed(c->self.actor));
    m->is_of_start = c != NULL && (follows ? c->current->is_of_start : callback_is_start(&c->self));
    m->yields = m->delay_ms == 0 && (!follows || c->current->yields);
    if (follows && c->step == NULL)
        c->current->is_chained = false;
}

int timers_send_after(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term term, mesh_timer *timer)
{
    const int rc = timers_admit(rt, number, term);
    return rc == MESH_OK ? timers_send_unlimited(rt, delay, number, term, timer) : rc;
}

int timers_send_unlimited(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term term,
                          mesh_timer *timer)
{
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    struct worker *w = worker_enter();
    coroutine_note_effect(coroutine_here());
    struct worker *own = w != NULL && w->runtime == rt ? w : NULL;
    struct message *m = message_get(&rt->messages, worker_messages(own));
    int rc = m == NULL ? MESH_ENOMEM : payload_set(&m->body, m->inline_body, term);
    if (rc == MESH_OK && delay.repeats)
        rc = timers_create_series(m);
    if (rc == MESH_OK) {
        m->kind = MESSAGE_INFO;
        m->serial = runtime_ref(rt);
        m->delay_ms = delay.ms;
        m->is_own = number == signal_running(rt);
        timers_note_chain(rt, number, m);
        timers_charge(rt, number, m);
        const uint64_t now_ns = clock_now_ns();
        timers_start(rt, own, number, m, now_ns + delay.ms * 1000000, now_ns, timer);
    } else if (m != NULL) {
        message_put(&rt->messages, worker_messages(own), m);
    }
    worker_leave(w);
    return rc;
}

bool timers_resend(struct worker *w, const struct timers_again *again, mesh_timer *timer)
{
    struct runtime *rt = w->runtime;
    struct message *m = message_get(&rt->messages, &w->messages);
    if (m == NULL || payload_set(&m->body, m->inline_body, again->message) != MESH_OK ||
        (again->delay.repeats && timers_create_series(m) != MESH_OK)) {
        limit_reached(rt->limits, LIMIT_TIMERS);
        if (m != NULL)
            message_put(&rt->messages, &w->messages, m);
        return false;
    }
    m->kind = MESSAGE_INFO;
    m->serial = runtime_ref(rt);
    m->delay_ms = again->delay.ms;
    m->is_chained = again->is_chained;
    m->is_of_start = again->is_of_start;
    m->is_own = again->is_own;
    m->yields = false;
    timers_charge(rt, again->number, m);
    timers_start(rt, w, again->number, m, again->due_ns, clock_now_ns(), timer);
    return true;
}

/* The queued message is the timer itself. If it was handled already, its memory may have been reused for another. */
bool timers_drop_fired(struct runtime *rt, struct actor *a, mesh_timer timer)
{
    struct message **at = &a->pending;
    while ((*at != NULL || (*at = actor_take(a)) != NULL) && *at != timer.timer)
        at = (struct message **)&(*at)->item.next;
    struct message *m = *at;
    if (m == NULL || !message_is_timer(m) || timers_is_tick(m) || (timers_ticket(m) | TICKET_OPEN) != timer.ticket)
        return false;
    *at = (struct message *)m->item.next;
    actor_count_taken(a, 1);
    (void)overtake_leave_batch(a, m);
    message_finish(rt, NULL, m);
    return true;
}

static bool timers_try_signal(struct worker *w, const struct timers_signal *signal)
{
    struct message *m = shortage_strikes(SHORTAGE_TIMER) ? NULL : message_get(&w->runtime->messages, &w->messages);
    if (m == NULL)
        return false;
    m->kind = (uint8_t)signal->kind;
    m->subject = signal->subject;
    timers_start(w->runtime, w, signal->number, m, signal->at_ns, clock_now_ns(), NULL);
    return true;
}

void timers_signal_at(struct worker *w, uint64_t at_ns, uint64_t number, enum message_kind kind, uint64_t subject)
{
    const struct timers_signal signal = {w->unscheduled, at_ns, number, subject, kind};
    if (timers_try_signal(w, &signal))
        return;
    limit_reached(w->runtime->limits, LIMIT_TIMERS);
    w->unscheduled = must_calloc(1, sizeof signal);
    *w->unscheduled = signal;
}

void timers_retry_signals(struct worker *w)
{
    for (struct timers_signal *signal; (signal = w->unscheduled) != NULL && timers_try_signal(w, signal); free(signal))
        w->unscheduled = signal->next;
}

int timers_suspend(struct runtime *rt, mesh_timer timer, struct message **kept)
{
    if (timer.timer == NULL || timer.worker >= rt->worker_count)
        return MESH_ENOPROCESS;
    struct worker *w = worker_enter();
    struct worker *at = &rt->workers[timer.worker];
    struct message *m = timer.timer;
    bool cancelled = false, is_removed = false; /* a repeating timer is in no wheel while it sends a tick */
    spin_lock(&at->timers_lock);
    if (timers_ticket(m) == timer.ticket && callback_rule_for(callback_of(rt, m->pid), OPERATION_RELATE) == ALLOW) {
        is_removed = wheel_remove(m->is_far ? &at->far_timers : &at->timers, &m->deadline.timer);
        cancelled = true;
        pids_unhold(&rt->pids, m->pid);
        timers_end_series(m);
        timers_close_ticket(m);
        timers_publish_count(at);
    }
    spin_unlock(&at->timers_lock);
    if (cancelled)
        coroutine_note_effect(coroutine_here());
    if (is_removed && kept != NULL)
        *kept = m;
    else if (is_removed)
        message_unref(rt, w != NULL && w->runtime == rt ? w : NULL, m);
    worker_leave(w);
    return cancelled ? MESH_OK : MESH_ENOPROCESS;
}

int timers_cancel(struct runtime *rt, mesh_timer timer)
{
    return timers_suspend(rt, timer, NULL);
}

/* Returns the due time of a timer that is in a wheel, or was in one when it was cancelled. */
static uint64_t timers_due_of(const struct message *m)
{
    return m->deadline.timer.deadline_ns + (m->is_far ? TIMERS_NEAR_NS : 0);
}

/* Schedules a timer again, under its old ticket, so that it can still be cancelled. */
static void timers_reopen(struct worker *w, struct message *m, uint64_t at_ns, uint64_t now_ns)
{
    spin_lock(&w->timers_lock);
    atomic_fetch_or_explicit(&m->ticket, TICKET_OPEN, memory_order_relaxed);
    timers_insert(w, m, at_ns, now_ns);
    spin_unlock(&w->timers_lock);
}

void timers_resume(struct runtime *rt, mesh_timer timer)
{
    struct message *m = timer.timer;
    struct timers_series *series = timers_series_of(m);
    if (series != NULL)
        atomic_store_explicit(&series->has_ended, false, memory_order_relaxed);
    pids_hold(&rt->pids, m->pid);
    timers_reopen(&rt->workers[timer.worker], m, timers_due_of(m), clock_now_ns());
    timers_wake_worker(rt, &rt->workers[timer.worker]);
}

uint64_t timers_due_ns(struct runtime *rt, mesh_timer timer)
{
    struct worker *at = &rt->workers[timer.worker];
    const struct message *m = timer.timer;
    spin_lock(&at->timers_lock);
    const uint64_t due_ns = timers_ticket(m) == timer.ticket ? timers_due_of(m) : 0;
    spin_unlock(&at->timers_lock);
    return due_ns;
}

bool timers_move(struct runtime *rt, mesh_timer timer, uint64_t due_ns)
{
    struct worker *at = &rt->workers[timer.worker];
    struct message *m = timer.timer;
    spin_lock(&at->timers_lock);
    const bool is_moved =
        timers_ticket(m) == timer.ticket && wheel_remove(m->is_far ? &at->far_timers : &at->timers, &m->deadline.timer);
    if (is_moved)
        timers_insert(at, m, due_ns, clock_now_ns());
    spin_unlock(&at->timers_lock);
    timers_wake_worker(rt, at);
    return is_moved;
}

uint64_t timers_next_tick_ns(const struct message *m, uint64_t now_ns)
{
    const uint64_t interval_ns = m->delay_ms * 1000000, due_ns = m->deadline.timer.deadline_ns;
    const uint64_t missed = (max_u64(now_ns, due_ns) - due_ns) / interval_ns;
    return due_ns + (missed + 1) * interval_ns;
}

/* Moves the far timers that have expired to the fine wheel. Under timers_lock. */
static void timers_move_near(struct worker *w)
{
    for (struct timer *t; (t = wheel_pop(&w->far_timers)) != NULL;) {
        timers_message_of(t)->is_far = false;
        wheel_add(&w->timers, t, t->deadline_ns + TIMERS_NEAR_NS);
    }
}

/* Sends the message of a fired timer, and consumes it. It fails only with MESH_ENOPROCESS. */
static int timers_deliver(struct worker *w, struct message *m)
{
    m->from_timer = true;
    m->is_of_batch = false;
    const int rc = message_is_timer(m) ? route_timer(w->runtime, w, m) : route_to_pid(w->runtime, w, m->pid, m);
    if (rc != MESH_OK)
        message_unref(w->runtime, w, m);
    return rc;
}

static void timers_deliver_once(struct worker *w, struct message *m)
{
    const uint64_t number = m->pid;
    const bool holds_pid = m->kind == MESSAGE_INFO;
    (void)timers_deliver(w, m);
    if (holds_pid)
        pids_unhold(&w->runtime->pids, number);
}

/* Sends a tick of a repeating timer, and ends the timer if its process is gone. */
static void timers_send_tick(struct worker *w, const struct message *timer)
{
    struct message *tick = message_get(&w->runtime->messages, &w->messages);
    if (tick == NULL) {
        limit_reached(w->runtime->limits, LIMIT_TIMERS);
        return;
    }
    tick->kind = MESSAGE_INFO;
    tick->pid = timer->pid;
    tick->is_chained = tick->is_of_start = tick->yields = false;
    tick->is_own = timer->is_own;
    tick->serial = timer->serial;
    tick->delay_ms = timer->delay_ms;
    tick->deadline.timer.deadline_ns = timer->deadline.timer.deadline_ns;
    tick->init_arg = (struct payload){.block = block_hold(timer->init_arg.block)};
    tick->body = timer->body;
    if (tick->body.block != NULL)
        block_hold(tick->body.block);
    else if (tick->body.data != NULL)
        tick->body.data = memcpy(tick->inline_body, timer->body.data, timer->body.len);
    if (timers_deliver(w, tick) == MESH_ENOPROCESS)
        timers_end_series(timer);
}

/* Sends a tick unless the previous one is still queued or being handled. Then schedules the timer again, or frees
 * it if it has ended. */
static void timers_repeat(struct worker *w, struct message *m)
{
    if (!timers_series_has_ended(m) && block_is_unique(m->init_arg.block) && !closing_delays_timers(w->runtime, m->pid))
        timers_send_tick(w, m);
    perturb();
    spin_lock(&w->timers_lock);
    const bool has_ended = timers_series_has_ended(m);      /* timers_cancel sets the flag under this lock */
    if (has_ended && (timers_ticket(m) & TICKET_OPEN) != 0) /* the timer was not cancelled */
        pids_unhold(&w->runtime->pids, m->pid);
    if (has_ended)
        timers_close_ticket(m);
    else
        timers_insert(w, m, timers_next_tick_ns(m, w->now_ns), w->now_ns);
    spin_unlock(&w->timers_lock);
    if (has_ended)
        message_unref(w->runtime, w, m);
}

void timers_fire(struct worker *w, void (*advance)(struct wheel *wheel, uint64_t now_ns))
{
    for (bool is_first = true;; is_first = false) {
        spin_lock(&w->timers_lock);
        if (is_first) {
            advance(&w->far_timers, w->now_ns);
            timers_move_near(w);
            advance(&w->timers, w->now_ns);
        }
        const struct timer *t = wheel_pop(&w->timers);
        struct message *m = t != NULL ? timers_message_of(t) : NULL;
        const bool repeats = m != NULL && timers_series_of(m) != NULL;
        if (m != NULL && !repeats)
            timers_close_ticket(m);
        timers_publish_count(w);
        spin_unlock(&w->timers_lock);
        if (m == NULL)
            return;
        if (repeats)
            timers_repeat(w, m);
        else if (m->kind == MESSAGE_INFO && closing_delays_timers(w->runtime, m->pid))
            timers_reopen(w, m, w->now_ns + TIMERS_CLOSING_NS, w->now_ns);
        else
            timers_deliver_once(w, m);
    }
}

/* Whether a timer's process has ended; if so, closes its ticket. No stripe lock is needed: a slot's serial is set
 * before its pid is known, and then only increases. */
static bool timers_is_orphan(void *context, const struct timer *timer)
{
    const struct runtime *rt = context;
    struct message *m = timers_message_of(timer);
    const struct pid_slot *slot = pids_slot(&rt->pids, (uint32_t)m->pid);
    if (slot != NULL && atomic_load_explicit(&slot->serial, memory_order_relaxed) == (uint32_t)(m->pid >> 32))
        return false;
    timers_close_ticket(m);
    return true;
}

static void timers_drop_orphans_in(struct worker *w, unsigned slot)
{
    struct list orphans;
    list_init(&orphans);
    spin_lock(&w->timers_lock);
    wheel_remove_if(&w->timers, slot, timers_is_orphan, w->runtime, &orphans);
    wheel_remove_if(&w->far_timers, slot, timers_is_orphan, w->runtime, &orphans);
    timers_publish_count(w);
    spin_unlock(&w->timers_lock);
    LIST_FOR_EACH_SAFE (struct message, m, &orphans, deadline.timer.link) {
        list_unlink(&m->deadline.timer.link);
        message_put(&w->runtime->messages, NULL, m);
    }
}

void timers_drop_orphans(struct runtime *rt)
{
    for (uint32_t i = 0; i < rt->worker_count; i++)
        for (unsigned slot = 0; slot < WHEEL_SLOTS; slot++)
            timers_drop_orphans_in(&rt->workers[i], slot);
}

void timers_drop_all(struct worker *w)
{
    for (struct timers_signal *signal; (signal = w->unscheduled) != NULL; free(signal))
        w->unscheduled = signal->next;
    wheel_advance(&w->far_timers, UINT64_MAX / 2);
    timers_move_near(w);
    wheel_advance(&w->timers, UINT64_MAX / 2);
    for (struct timer *t; (t = wheel_pop(&w->timers)) != NULL;)
        message_put(&w->runtime->messages, NULL, timers_message_of(t));
}
