/* Scheduling, suspending and resuming coroutines: see coroutine.h.
 *
 * A coroutine that finishes its work picks the next itself (coroutine_main), so it usually takes one direct switch. */
#include "actor/runtime/scheduler/coroutine.h"

#include <assert.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/call_batch.h"
#include "actor/runtime/call/deadlock.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/metrics/samples.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "base/containers/stack.h"
#include "base/containers/wheel.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/defs/drain_times.h"
#include "base/util/minmax.h"

/* The stack bytes that mesh.hpp's codecs need for each nesting level of a term, unoptimized and with a margin. */
enum { COROUTINE_LEVEL_BYTES = 2048, COROUTINE_ASAN_LEVEL_BYTES = 8192 };

enum { COROUTINE_CACHE_SHARE_MAX = 32 };

static void coroutine_main(void *arg, void *data);
static void coroutine_wait_expired(struct worker *w, struct deadline *d);

size_t coroutine_stack_bytes(size_t wanted_bytes)
{
    const size_t level_bytes = context_has_asan() ? COROUTINE_ASAN_LEVEL_BYTES : COROUTINE_LEVEL_BYTES;
    const size_t needed_bytes = MESH_TERM_MAX_DEPTH * level_bytes;
    return wanted_bytes > needed_bytes ? wanted_bytes : needed_bytes;
}

/* Returns a new or recycled coroutine struct, whose index never changes, or NULL if `max` are in use. */
static struct coroutine *coroutine_acquire_struct(struct runtime *rt, uint32_t max)
{
    spin_lock(&rt->coroutines_lock);
    const bool has_room = atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed) < max;
    atomic_fetch_add_explicit(&rt->coroutines_live, has_room, memory_order_relaxed);
    struct coroutine *c = has_room ? rt->coroutines_free : NULL;
    if (c != NULL)
        rt->coroutines_free = c->next;
    bool make = has_room && c == NULL;
    uint32_t index = make ? rt->coroutine_count++ : 0;
    spin_unlock(&rt->coroutines_lock);
    if (make) {
        assert(index < rt->coroutine_capacity);
        c = must_align(_Alignof(struct coroutine), sizeof *c);
        c->index = index;
        rt->coroutines[index] = c; /* other threads read this only after a later store to actor->waiting */
    }
    return c;
}

static void coroutine_release_struct(struct runtime *rt, struct coroutine *c)
{
    spin_lock(&rt->coroutines_lock);
    c->next = rt->coroutines_free;
    rt->coroutines_free = c;
    atomic_fetch_sub_explicit(&rt->coroutines_live, 1, memory_order_relaxed);
    spin_unlock(&rt->coroutines_lock);
}

static OFF_PATH struct coroutine *coroutine_create(struct worker *w, bool uses_reserve)
{
    struct runtime *rt = w->runtime;
    struct coroutine *c = coroutine_acquire_struct(rt, uses_reserve ? rt->coroutine_capacity : rt->coroutine_max);
    if (c == NULL)
        return NULL;
    c->stack = shortage_strikes(SHORTAGE_STACK) ? NULL : stack_pool_get(&rt->stacks);
    if (c->stack == NULL) {
        coroutine_release_struct(rt, c);
        return NULL;
    }
    __atomic_store_n(&c->worker, w, __ATOMIC_RELAXED); /* coroutine_interrupt_delivered may read it */
    c->self.runtime = rt;
    c->self.coroutine = c;
    c->deadline.expired = coroutine_wait_expired;
    context_init(&c->context, c->stack, coroutine_main, c);
    return c;
}

static void coroutine_destroy(struct worker *w, struct coroutine *c)
{
    context_fini(&c->context);
    stack_pool_put(&w->runtime->stacks, c->stack);
    c->stack = NULL;
    __atomic_store_n(&c->worker, NULL, __ATOMIC_RELAXED);
    coroutine_release_struct(w->runtime, c);
}

ON_PATH struct coroutine *coroutine_get(struct worker *w)
{
    struct coroutine *c = w->cache;
    if (c == NULL)
        return coroutine_create(w, true);
    w->cache = c->next;
    w->cached--;
    return c;
}

/* Whether c may use the reserved coroutines. Service tasks may. So may a supervised process's start, because a failure
 * would count as a restart, and could end the supervision tree. */
static bool coroutine_may_use_reserve(const struct coroutine *c)
{
    return c->helper == HELPER_SERVICE ||
           (c->self.callback == IN_START && c->self.actor != NULL && c->self.actor->class->capability->supervised);
}

/* Whether c's capability has room in its share of the coroutines. Once they are scarce, w checks this before every
 * wait. A capability could otherwise take over each coroutine that another has left in the cache. */
static bool coroutine_has_share(struct worker *w, const struct coroutine *c)
{
    const struct runtime *rt = c->self.runtime;
    const uint32_t live = atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed);
    const bool is_scarce = live >= rt->coroutine_max / 2 && usage_is_shared(&rt->usages);
    if (w != NULL)
        w->checked_up_to = is_scarce ? UINT32_MAX : 0;
    return !is_scarce || coroutine_may_use_reserve(c) ||
           usage_may_wait(w, c, live - (w != NULL ? w->cached : 0), rt->coroutine_max);
}

static OFF_PATH bool coroutine_reserve_slow(struct worker *w)
{
    const struct coroutine *running = coroutine_here();
    if (running != NULL && running->worker == w && !coroutine_has_share(w, running))
        return false;
    if (w->cache != NULL)
        return true;
    struct coroutine *c = coroutine_create(w, running != NULL && coroutine_may_use_reserve(running));
    if (c == NULL)
        return false;
    coroutine_put(w, c);
    return true;
}

/* Whether a handler that has lost its worker may suspend. Cached coroutines are not counted against the limit. */
static OFF_PATH bool coroutine_may_wait(const struct coroutine *c)
{
    const struct runtime *rt = c->self.runtime;
    uint32_t suspended = 0;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        suspended += atomic_load_explicit(&rt->workers[i].suspended, memory_order_relaxed);
    return coroutine_has_share(NULL, c) &&
           (suspended < rt->options.max_suspended || coroutine_may_use_reserve(c) ||
            atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed) < rt->coroutine_max);
}

ON_PATH bool coroutine_reserve(struct worker *w)
{
    if (w == NULL)
        return coroutine_may_wait(coroutine_here());
    return w->cached > w->checked_up_to || coroutine_reserve_slow(w);
}

void coroutine_refill_reserve(struct worker *w)
{
    const struct runtime *rt = w->runtime;
    while (w->cached > 0 && atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed) > rt->coroutine_max)
        coroutine_cache_trim(w, w->cached - 1);
}

ON_PATH void coroutine_put(struct worker *w, struct coroutine *c)
{
    c->next = w->cache;
    w->cache = c;
    w->cached++;
}

uint32_t coroutine_cache_share(const struct runtime *rt)
{
    return (uint32_t)min_u64(1 + rt->options.max_threads / rt->worker_count, COROUTINE_CACHE_SHARE_MAX);
}

void coroutine_cache_trim(struct worker *w, uint32_t keep)
{
    coroutine_arm_waits(w); /* empties w->noted, which must not list a destroyed coroutine */
    while (w->cached > keep)
        coroutine_destroy(w, coroutine_get(w));
}

void coroutine_trim_stacks(struct worker *w)
{
    for (struct coroutine *c = w->cache; c != NULL; c = c->next) {
        assert(c->worker == w && c->wait == WAIT_NOT);
        context_trim(&c->context, &w->runtime->stacks);
    }
    stack_pool_trim(&w->runtime->stacks);
}

/* ---- Switching ---- */

/* Switches to another coroutine, or to the thread's own stack if `to` is NULL. */
__attribute__((always_inline)) static inline void coroutine_switch(struct worker *w, struct coroutine *from,
                                                                   struct coroutine *to)
{
    struct thread_slot *thread = atomic_load_explicit(&w->thread, memory_order_relaxed);
    __atomic_store_n(&thread->running, to, __ATOMIC_RELAXED);
    context_switch(&from->context, to != NULL ? &to->context : &thread->base, NULL);
}

/* Prefetches the stack and message of a coroutine that is about to resume, and the next coroutine in the ready list.
 * Hundreds of other coroutines may have evicted them from the CPU cache. */
static OFF_PATH void coroutine_prefetch(const struct coroutine *c)
{
    path_fetch_lines(c->context.point.sp, 8);
    if (c->call != NULL)
        path_fetch_lines(c->call, 6);
    if (c->next != NULL)
        path_fetch_lines(c->next, 5);
}

ON_PATH struct coroutine *coroutine_take_ready(struct worker *w)
{
    struct coroutine *c = w->ready;
    if (c == NULL)
        return NULL;
    w->ready = c->next;
    if (w->ready == NULL)
        w->ready_tail = &w->ready;
    else if (c->queued) /* c waited behind others, so the next coroutine is probably not in the CPU cache */
        coroutine_prefetch(w->ready);
    return c;
}

/* Whether the run queue must go next, because STREAK_MAX resumed coroutines and direct calls have bypassed it. */
static ON_PATH bool coroutine_others_wait(struct worker *w)
{
    return w->streak >= STREAK_MAX && !runq_is_empty(&w->queue);
}

/* Runs the work that self has taken from a run queue. */
static ON_PATH void coroutine_run_turn(struct worker *w, struct coroutine *self)
{
    w->streak = w->min_streak;
    if (__builtin_expect(self->turn.actor != NULL, 1))
        process_run(w, self, self->turn.actor, NULL);
    else
        task_run(w, self, self->turn.task);
}

static OFF_PATH void coroutine_deliver(struct worker *w)
{
    w->streak++; /* count this, or callbacks that keep causing more callbacks would starve the run queue */
    /* In a simulation, the extra turns would use up the budget for its one handler. */
    if (w->runtime->simulation == NULL)
        w->turns += TURNS_MAX;
    worker_deliver(w);
}

/* Whether to send the batched calls now: the batch is full, no caller is ready, or a poll is due. */
static bool coroutine_must_send(struct worker *w)
{
    return w->call_batch.count > 0 &&
           (w->ready == NULL || call_batch_is_full(&w->call_batch) || w->turns >= POLL_TURNS);
}

static void coroutine_main(void *arg, void *data)
{
    (void)arg;
    (void)data;
    for (;;) {
        /* Read the running coroutine anew each time, so that no value must be kept in memory across a stack switch. */
        struct coroutine *self = thread_slot_current()->running, *next = NULL;
        struct worker *w = self->worker;
        if (coroutine_must_send(w)) {
            call_batch_send_next(w, self);
            continue;
        }
        if (__builtin_expect(w->turns < POLL_TURNS, 1)) {
            if (worker_has_lanes(w) && !worker_lanes_arrange(w))
                continue;
            if (__builtin_expect(w->completions != NULL, 0)) {
                call_async_complete(w, self);
                continue;
            }
            const bool has_inbound = atomic_load_explicit(&w->inbound, memory_order_relaxed) != NULL;
            if ((w->ready != NULL || has_inbound) && !coroutine_others_wait(w)) {
                if ((next = coroutine_take_ready(w)) == NULL) {
                    coroutine_deliver(w);
                    continue;
                }
            } else if (__builtin_expect(worker_take(w, &self->turn), 1)) {
                coroutine_run_turn(w, self);
                continue;
            } else if (w->ready != NULL) {
                w->streak = 0; /* other workers stole the whole run queue */
                continue;
            }
        }
        coroutine_put(w, self);
        coroutine_switch(w, self, next);
    }
}

/* ---- Waiting ---- */

/* Adds `by` (1, or UINT32_MAX for -1) to w->suspended. There is one writer, so no atomic addition is needed. */
static void coroutine_count_suspended(struct worker *w, uint32_t by)
{
    uint32_t now = atomic_load_explicit(&w->suspended, memory_order_relaxed);
    atomic_store_explicit(&w->suspended, now + by, memory_order_relaxed);
}

static OFF_PATH void coroutine_disarm(struct coroutine *c)
{
    list_unlink(&c->waiting);
    c->armed = false;
    if (c->usage != NULL)
        usage_end_wait(c);
}

/* Adds c to w->noted, the list that coroutine_arm_waits visits. c stays there even if this wait ends first. */
static ON_PATH void coroutine_note_wait(struct worker *w, struct coroutine *c)
{
    if (__builtin_expect(c->noted, 1))
        return;
    c->noted = true;
    c->noted_next = w->noted;
    w->noted = c;
}

void coroutine_set_deadline(struct worker *w, struct coroutine *c, uint64_t deadline_ns)
{
    c->since_ns = worker_clock(w);
    c->wait_deadline_ns = deadline_ns;
    coroutine_arm_by(w, deadline_ns);
}

/* Returns the address of errno on the worker's current thread, which changes when a handler overruns. */
static int *coroutine_errno_of(const struct worker *w)
{
    return atomic_load_explicit(&w->thread, memory_order_relaxed)->errno_at;
}

ON_PATH struct coroutine *coroutine_suspend(struct worker *w, struct coroutine *c, enum wait_kind wait)
{
    int saved = *coroutine_errno_of(w);
    c->wait = (uint8_t)wait;
    c->ready = false;
    coroutine_note_wait(w, c);
    coroutine_count_suspended(w, 1);
    struct coroutine *next = NULL;
    if (w->ready != NULL && !call_batch_is_full(&w->call_batch) && w->turns < POLL_TURNS && !coroutine_others_wait(w) &&
        !worker_lanes_are_due(w)) {
        next = coroutine_take_ready(w);
        w->streak++;
    }
    /* coroutine_get can fail only if none was reserved. The worker then continues on the thread's own stack. */
    if (next == NULL && (w->call_batch.count > 0 || w->turns < POLL_TURNS))
        next = coroutine_get(w);
    coroutine_switch(w, c, next);
    const struct thread_slot *thread = thread_slot_current();
    c = thread->running;
    if (__builtin_expect(c->armed, 0))
        coroutine_disarm(c);
    coroutine_count_suspended(thread->worker, UINT32_MAX);
    c->wait = WAIT_NOT;
    *thread->errno_at = saved;
    return c;
}

void coroutine_suspend_unreserved(struct worker *w, struct coroutine *c)
{
    assert(c->worker == w && c->wait == WAIT_NOT);
    coroutine_set_deadline(w, c, 0);
    coroutine_suspend(w, c, WAIT_BLOCKING);
    coroutine_refill_reserve(w);
}

static ON_PATH bool coroutine_make_ready(struct worker *w, struct coroutine *c, int outcome)
{
    if (__builtin_expect(c->ready, 0))
        return false;
    c->ready = true;
    c->outcome = outcome;
    if (__builtin_expect(c->armed, 0))
        wheel_remove(&w->deadlines, &c->deadline.timer);
    return true;
}

ON_PATH void coroutine_append_ready(struct worker *w, struct coroutine *c)
{
    c->queued = true;
    c->next = NULL;
    if (worker_has_lanes(w) && worker_lanes_keep_ready(w, c))
        return;
    *w->ready_tail = c;
    w->ready_tail = &c->next;
}

void coroutine_resume(struct worker *w, struct coroutine *c, int outcome)
{
    if (coroutine_make_ready(w, c, outcome))
        coroutine_append_ready(w, c);
}

static ON_PATH void coroutine_put_first(struct worker *w, struct coroutine *c)
{
    if (worker_has_lanes(w) && worker_lanes_keep_ready(w, c))
        return;
    c->queued = false;
    c->next = w->ready;
    if (w->ready == NULL)
        w->ready_tail = &c->next;
    w->ready = c;
}

ON_PATH bool coroutine_resume_at_once(struct worker *w, struct coroutine *c)
{
    if (w->burst >= STREAK_MAX || c->ready || c->armed)
        return false;
    w->burst++;
    c->ready = true;
    c->outcome = MESH_OK;
    coroutine_put_first(w, c);
    return true;
}

void coroutine_resume_next(struct worker *w, struct coroutine *c)
{
    if (w->burst++ >= STREAK_MAX) {
        w->burst = 0;
        coroutine_resume(w, c, MESH_OK);
    } else if (coroutine_make_ready(w, c, MESH_OK)) {
        coroutine_put_first(w, c);
    }
}

/* Returns the pending alarm of an ending process, or NULL. Deadlock probes begin only after it has fired. */
static struct process_alarm *coroutine_alarm(const struct coroutine *c)
{
    struct process_alarm *alarm = c->ending != NULL ? c->ending->alarm : NULL;
    return alarm != NULL && alarm->at_ns != 0 ? alarm : NULL;
}

/* Sets a suspended coroutine's timer to its deadline or, if earlier, to probe_ns: its next alarm or deadlock probe. */
static void coroutine_set_timer(struct worker *w, struct coroutine *c, uint64_t probe_ns)
{
    const uint64_t deadline_ns = c->wait_deadline_ns != 0 ? c->wait_deadline_ns : UINT64_MAX;
    const uint64_t at_ns = probe_ns < deadline_ns ? probe_ns : deadline_ns;
    if (at_ns != UINT64_MAX)
        wheel_add(&w->deadlines, &c->deadline.timer, at_ns);
}

void coroutine_arm_waits(struct worker *w)
{
    call_batch_stamp(w);
    for (struct coroutine *c = w->noted; c != NULL; c = c->noted_next) {
        c->noted = false;
        if (c->wait == WAIT_NOT)
            continue;
        if (c->wait == WAIT_CALL) {
            c->since_ns = c->call->since_ns;
            c->wait_deadline_ns = c->call->deadline_ns;
        }
        list_append(w->waiting.next, &c->waiting); /* newest first */
        c->armed = true;
        if (usage_is_shared(&w->runtime->usages))
            usage_begin_wait(c);
        c->probes_sent = 0;
        const struct process_alarm *alarm = coroutine_alarm(c);
        if (!c->ready)
            coroutine_set_timer(w, c, alarm != NULL ? alarm->at_ns : deadlock_first_ns(c));
    }
    w->noted = NULL;
    w->arm_ns = w->now_ns + ARM_NS;
}

/* Ends a wait with an error. A waiting cast (offer.h) that has just been accepted ends with its answer instead. */
static void coroutine_give_up(struct worker *w, struct coroutine *c, int error)
{
    if (c->call != NULL && c->route == NULL && dispatch_is_offer(c->on_route)) {
        ticket_fail(w->runtime, w, c->call, error, (mesh_term){0});
        return;
    }
    if (c->call != NULL)
        c->call->coroutine = NULL;
    /* After a timeout no notice is needed, since the callee knows the deadline. */
    if (c->call != NULL && error != MESH_ETIMEOUT)
        deferred_reply_abandon(w->runtime, c->call);
    coroutine_resume(w, c, error);
}

static void coroutine_wait_expired(struct worker *w, struct deadline *d)
{
    struct coroutine *c = container_of(d, struct coroutine, deadline);
    struct process_alarm *alarm = coroutine_alarm(c);
    if (alarm != NULL && d->timer.deadline_ns >= alarm->at_ns) {
        alarm->at_ns = 0;
        coroutine_set_timer(w, c, deadlock_first_ns(c));
        alarm->fire(alarm);
        return;
    }
    if (c->wait_deadline_ns == 0 || d->timer.deadline_ns < c->wait_deadline_ns) {
        coroutine_set_timer(w, c, deadlock_start_probe(w, c));
        return;
    }
    coroutine_give_up(w, c, MESH_ETIMEOUT);
}

OFF_PATH bool coroutine_grant_grace(struct coroutine *c)
{
    if (c->helper != HELPER_STORE)
        return false;
    const uint64_t now_ns = clock_now_ns();
    const uint32_t grace_ms = drain_time_store_callback_ms(c->self.runtime->options.drain_ms);
    c->deadline_ns = dispatch_deadline_ns(now_ns, grace_ms, c->deadline_ns);
    return now_ns < c->deadline_ns;
}

void coroutine_stop_waiting(struct worker *w, struct coroutine *c)
{
    if (c->ready || (c->wait != WAIT_CALL && c->wait != WAIT_TASK))
        return;
    if (coroutine_grant_grace(c)) {
        if (c->wait == WAIT_CALL && (c->wait_deadline_ns == 0 || c->wait_deadline_ns > c->deadline_ns))
            c->wait_deadline_ns = c->deadline_ns;
        coroutine_set_timer(w, c, timer_pending(&c->deadline.timer) ? c->deadline.timer.deadline_ns : UINT64_MAX);
        return;
    }
    coroutine_give_up(w, c, MESH_ESTOPPING);
}

void coroutine_interrupt_all(struct worker *w, struct deferred *p)
{
    coroutine_arm_waits(w);
    LIST_FOR_EACH (struct coroutine, c, &w->waiting, waiting)
        coroutine_stop_waiting(w, c);
    message_unref(w->runtime, w, message_of_item(p));
}

static void coroutine_interrupt_delivered(struct worker *w, struct deferred *p)
{
    struct message *m = message_of_item(p);
    coroutine_arm_waits(w);
    struct coroutine *c = m->coroutine;
    /* Another worker may have reused c. A relaxed load suffices, as only w sets c->worker to w or changes it from w. */
    struct actor *a = __atomic_load_n(&c->worker, __ATOMIC_RELAXED) == w && c->armed ? c->self.actor : NULL;
    /* Check again: the coroutine may be in another wait by now, or the process may trap exits. */
    if (a != NULL && actor_number(a) == m->pid && actor_has_flag(a, ACTOR_ENDING))
        coroutine_stop_waiting(w, c);
    message_put(&w->runtime->messages, &w->messages, m);
}

void coroutine_interrupt(struct runtime *rt, uint32_t waiting, uint64_t number)
{
    struct message *m = message_get(&rt->messages, NULL);
    if (m == NULL)
        return; /* without memory, the handler sees the exit signal only when its call ends */
    m->coroutine = rt->coroutines[waiting_coroutine(waiting)];
    m->pid = number;
    m->item.deliver = coroutine_interrupt_delivered;
    worker_defer(&rt->workers[waiting >> WAITING_BITS], &m->item);
}

/* ---- Overrunning handlers ---- */

/* Hands the coroutine of an overrunning handler back to its worker, and returns when the worker runs it again. */
static struct worker *coroutine_return(struct coroutine *c)
{
    struct thread_slot *thread = thread_slot_current();
    int saved = *thread->errno_at;
    thread->returned = c;
    __atomic_store_n(&thread->running, NULL, __ATOMIC_RELAXED);
    context_switch(&c->context, &thread->base, NULL);
    coroutine_refill_reserve(c->worker);
    *coroutine_errno_of(c->worker) = saved;
    return c->worker;
}

OFF_PATH struct worker *user_end_slow(struct coroutine *c)
{
    struct thread_slot *thread = thread_slot_current();
    samples_report(thread, c->self.actor);
    return thread_slot_enter_slow(thread) ? thread->worker : coroutine_return(c);
}

ON_PATH struct worker *coroutine_enter(void)
{
    struct thread_slot *thread = thread_slot_current();
    if (thread == NULL || thread->running == NULL)
        return NULL;
    return user_end_at(thread, thread->running);
}
