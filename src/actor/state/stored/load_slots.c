/* Slots for loads from the store, and the processes that wait for them: see load_slots.h. */
#include "actor/state/stored/load_slots.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/process/process.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/state.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/half_quota.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "store/reads.h"

enum { LOAD_SLOTS_BORROWED_MAX = 2048 }; /* enough to fill the batches of a distant database */

uint32_t load_slots_stall_ms = 250;

/* A coroutine that waits for a slot. */
struct load_slots_waiter {
    struct fair_item item; /* must be first */
    struct runtime *runtime;
    const struct store *store;
    struct task_job *job;
    bool is_queued;
};

/* A process that waits for its start without a coroutine. The list owns the actor. */
struct load_slots_deferred {
    struct load_slots_deferred *next;
    struct actor *actor;
};

/* Whether another load may start. The file store has a lower limit: its loads need extra threads only when it stalls,
 * and each of those has first blocked a worker for 5 ms. Lock held. */
static bool load_slots_has_room(const struct runtime *rt, const struct store *store)
{
    enum { LOAD_SLOTS_FILE_THREADS = 16 };
    uint32_t max = rt->options.max_threads / 2;
    if (!store_is_shared(store) && max > LOAD_SLOTS_FILE_THREADS)
        max = LOAD_SLOTS_FILE_THREADS;
    return rt->state->loads.count < rt->worker_count + max;
}

/* Refuses only if loads are stalled. A burst of first calls also fills the queue, but a working store serves them. */
bool load_slots_may_start(struct runtime *rt)
{
    if (half_quota_has_room(&rt->on_durable, rt->options.max_suspended))
        return true;
    spin_lock(&rt->state->loads.lock);
    const bool stalled = rt->state->loads.waiters.count > 0 &&
                         clock_now_ns() - rt->state->loads.advanced_ns >= load_slots_stall_ms * UINT64_C(1000000);
    spin_unlock(&rt->state->loads.lock);
    if (stalled)
        limit_reached(rt->limits, LIMIT_STORE_LOADS);
    return !stalled;
}

static void load_slots_enqueue(void *arg, struct task_job *job)
{
    struct load_slots_waiter *waiter = arg;
    struct load_slots *loads = &waiter->runtime->state->loads;
    waiter->job = job;
    spin_lock(&loads->lock);
    const bool has_slot = load_slots_has_room(waiter->runtime, waiter->store);
    loads->count += has_slot;
    loads->queued += has_slot && waiter->is_queued;
    if (loads->waiters.count == 0)
        loads->advanced_ns = clock_now_ns();
    if (!has_slot)
        fair_queue_push(&loads->waiters, &waiter->item);
    spin_unlock(&loads->lock);
    if (has_slot)
        task_end(job);
}

bool load_slots_try(struct runtime *rt, const struct store *store, bool is_queued)
{
    struct load_slots *loads = &rt->state->loads;
    spin_lock(&loads->lock);
    const bool has_room = load_slots_has_room(rt, store);
    const bool borrows = !has_room && is_queued &&
                         loads->borrowed < min_u64(LOAD_SLOTS_BORROWED_MAX, pressure_stacks_max(rt)) &&
                         half_quota_acquire(&rt->on_durable, rt->options.max_suspended);
    loads->count += has_room || borrows;
    loads->queued += is_queued && (has_room || borrows);
    loads->borrowed += borrows;
    spin_unlock(&loads->lock);
    return has_room || borrows;
}

void load_slots_await(struct runtime *rt, const struct store *store, bool is_queued)
{
    struct load_slots *loads = &rt->state->loads;
    struct load_slots_waiter waiter = {
        .item.tenant = task_tenant(coroutine_here()), .runtime = rt, .store = store, .is_queued = is_queued};
    atomic_fetch_add_explicit(&rt->on_durable, 1, memory_order_relaxed);
    const int rc = task_suspend(load_slots_enqueue, &waiter);
    atomic_fetch_sub_explicit(&rt->on_durable, 1, memory_order_relaxed);
    if (rc == MESH_OK)
        return;
    spin_lock(&loads->lock);
    loads->count++;
    loads->queued += is_queued;
    spin_unlock(&loads->lock);
}

bool load_slots_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    struct runtime *rt = c->self.runtime;
    struct load_slots *loads = &rt->state->loads;
    const bool can_wait = (message_has_trait(m, IS_REQUEST) || m->kind == MESSAGE_DUE) && !m->by_pid && !m->conflict;
    const bool has_quota = half_quota_has_room(&rt->on_durable, rt->options.max_suspended);
    const bool has_stacks =
        has_quota && atomic_load_explicit(&rt->on_durable, memory_order_relaxed) < pressure_stacks_max(rt);
    if (has_stacks || !can_wait || a->class->module->ops.restore == NULL)
        return false;
    spin_lock(&loads->lock);
    const bool has_waiters = loads->waiters.count > 0;
    spin_unlock(&loads->lock);
    if (!has_waiters)
        return false;
    if (!has_quota)
        limit_reached(rt->limits, LIMIT_STORE_LOADS);
    process_put_back(c, a, m);
    struct load_slots_deferred *deferred = must_calloc(1, sizeof *deferred);
    deferred->actor = a;
    spin_lock(&loads->lock);
    /* If the last waiter has left meanwhile, no release would resume this one. */
    *fate = loads->waiters.count == 0 ? ACTOR_KEPT : ACTOR_GONE;
    if (*fate == ACTOR_GONE) {
        *(loads->first_deferred != NULL ? &loads->last_deferred->next : &loads->first_deferred) = deferred;
        loads->last_deferred = deferred;
        loads->deferred++;
    }
    spin_unlock(&loads->lock);
    if (*fate == ACTOR_KEPT)
        free(deferred);
    return true;
}

/* Removes the deferred process that replaces a waiter, or all of them after the last waiter. Lock held. */
static struct load_slots_deferred *load_slots_take_deferred(struct load_slots *loads)
{
    struct load_slots_deferred *taken = loads->first_deferred;
    if (taken == NULL)
        return NULL;
    loads->first_deferred = loads->waiters.count > 0 ? taken->next : NULL;
    loads->deferred = loads->waiters.count > 0 ? loads->deferred - 1 : 0;
    if (loads->waiters.count > 0)
        taken->next = NULL;
    return taken;
}

/* The next waiter may need a thread. So while all slots for threads are used by threads, a borrowed one is returned. */
void load_slots_release(struct runtime *rt, bool is_queued)
{
    struct load_slots *loads = &rt->state->loads;
    spin_lock(&loads->lock);
    loads->queued -= is_queued;
    loads->ended++;
    const struct load_slots_waiter *waiter =
        loads->borrowed <= loads->queued ? (struct load_slots_waiter *)fair_queue_pop(&loads->waiters) : NULL;
    if (waiter != NULL) {
        loads->advanced_ns = clock_now_ns();
        loads->queued += waiter->is_queued;
    } else {
        loads->count--;
    }
    if (waiter == NULL && loads->borrowed > 0) {
        loads->borrowed--;
        half_quota_release(&rt->on_durable);
    }
    assert(loads->borrowed <= loads->queued && loads->queued <= loads->count);
    assert((loads->deferred == 0) == (loads->first_deferred == NULL));
    struct load_slots_deferred *deferred = load_slots_take_deferred(loads);
    spin_unlock(&loads->lock);
    if (waiter != NULL)
        task_end(waiter->job);
    for (struct load_slots_deferred *next; deferred != NULL; deferred = next) {
        next = deferred->next;
        worker_queue(rt, NULL, (struct work){.actor = deferred->actor});
        free(deferred);
    }
}

struct load_slots_progress load_slots_read_progress(struct runtime *rt)
{
    struct load_slots *loads = &rt->state->loads;
    spin_lock(&loads->lock);
    const struct load_slots_progress progress = {(uint64_t)loads->count + loads->waiters.count + loads->deferred,
                                                 loads->ended};
    spin_unlock(&loads->lock);
    return progress;
}

void load_slots_read_now(void *arg)
{
    const struct load_slots_reading *reading = arg;
    (void)store_read_now(reading->store, reading->read);
}
