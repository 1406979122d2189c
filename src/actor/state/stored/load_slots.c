/* Slots for loads from the store, and the processes that wait for them: see load_slots.h. */
#include "actor/state/stored/load_slots.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/process/process.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/state.h"
#include "base/containers/share.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/half_quota.h"
#include "base/util/hash_table.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "store/reads.h"

enum { LOAD_SLOTS_BORROWED_MAX = 2048 }; /* enough to fill the batches of a distant database */

uint32_t load_slots_stall_ms = 250;

/* A coroutine that waits for a slot. */
struct load_slots_waiter {
    struct fair_item item; /* must be first */
    struct load_slot *slot;
    struct task_job *job;
};

/* A process that waits for its start without a coroutine. The queue owns the actor. */
struct load_slots_deferred {
    struct fair_item item; /* must be first */
    struct actor *actor;
};

/* ---- Slots ---- */

struct load_slot load_slots_prepare(struct runtime *rt, const struct coroutine *c, const struct store *store,
                                    bool is_queued)
{
    return (struct load_slot){rt, store, usage_of(rt, c), .is_queued = is_queued};
}

uint64_t load_slots_tenant(const struct load_slot *slot)
{
    return task_tenant(coroutine_here()) ^ hash_table_hash_address(slot->user);
}

/* Returns the limit on the loads that may each need a thread. The file store has a lower limit: its loads need extra
 * threads only when it stalls, and each of those has first blocked a worker for 5 ms. */
static uint32_t load_slots_max(const struct load_slot *slot)
{
    enum { LOAD_SLOTS_FILE_THREADS = 16 };
    uint32_t max = slot->runtime->options.max_threads / 2;
    if (!store_is_shared(slot->store) && max > LOAD_SLOTS_FILE_THREADS)
        max = LOAD_SLOTS_FILE_THREADS;
    return slot->runtime->worker_count + max;
}

static uint64_t load_slots_borrowed_max(const struct runtime *rt)
{
    return min_u64(LOAD_SLOTS_BORROWED_MAX, pressure_stacks_max(rt));
}

/* Whether a user may add a load to the stacks that wait for the store or for a durable process. A load is never refused
 * a stack, so the user's share of all stacks applies here. The lock must be held. */
static bool load_slots_has_quota(const struct runtime *rt, const struct usage *user)
{
    const uint32_t max = rt->options.max_suspended;
    if (user != NULL &&
        !share_has_room(atomic_load_explicit(&user->waits, memory_order_relaxed),
                        atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed), rt->coroutine_max))
        return false;
    return share_has_room(user != NULL ? user->loads + user->load_waiters : 0,
                          atomic_load_explicit(&rt->on_durable, memory_order_relaxed), max - max / 2);
}

static uint32_t load_slots_running(const struct load_slots *loads)
{
    return loads->count + loads->extra[false] + loads->extra[true];
}

/* Whether the load's user may take one of the extra slots. The lock must be held. */
static bool load_slots_has_extra(const struct load_slots *loads, const struct load_slot *slot)
{
    const struct runtime *rt = slot->runtime;
    const uint64_t borrowed = min_u64(load_slots_borrowed_max(rt), rt->options.max_suspended / 2);
    const uint64_t max = load_slots_max(slot) / 4 + 1 + (slot->is_queued ? borrowed / SHARE_FACTOR : 0);
    return slot->user != NULL && share_has_room(slot->user->loads, loads->extra[slot->is_queued], max);
}

/* Counts a load in the slot that it has got. The lock must be held. */
static void load_slots_enter(struct load_slots *loads, struct load_slot *slot)
{
    const uint32_t held = slot->user != NULL ? slot->user->loads++ : 0;
    slot->is_minor = slot->user != NULL && held * SHARE_FACTOR < load_slots_running(loads) - held;
    loads->extra[slot->is_queued] += slot->is_extra;
    loads->count += !slot->is_extra;
    loads->queued += !slot->is_extra && slot->is_queued;
}

/* Takes a regular, borrowed or extra slot. Returns false if none is free. The lock must be held. */
static bool load_slots_take(struct load_slots *loads, struct load_slot *slot, bool may_borrow)
{
    struct runtime *rt = slot->runtime;
    const bool has_room = loads->count < load_slots_max(slot);
    const bool borrows = !has_room && may_borrow && loads->borrowed < load_slots_borrowed_max(rt) &&
                         load_slots_has_quota(rt, slot->user) &&
                         half_quota_acquire(&rt->on_durable, rt->options.max_suspended);
    slot->is_extra = !has_room && !borrows && load_slots_has_extra(loads, slot);
    if (!has_room && !borrows && !slot->is_extra)
        return false;
    loads->borrowed += borrows;
    load_slots_enter(loads, slot);
    return true;
}

bool load_slots_try(struct load_slot *slot)
{
    struct load_slots *loads = &slot->runtime->state->loads;
    spin_lock(&loads->lock);
    const bool has_slot = load_slots_take(loads, slot, slot->is_queued);
    spin_unlock(&loads->lock);
    return has_slot;
}

static void load_slots_enqueue(void *arg, struct task_job *job)
{
    struct load_slots_waiter *waiter = arg;
    struct load_slot *slot = waiter->slot;
    struct load_slots *loads = &slot->runtime->state->loads;
    waiter->job = job;
    spin_lock(&loads->lock);
    const bool has_slot = load_slots_take(loads, slot, false);
    if (loads->waiters.count == 0)
        loads->advanced_ns = clock_now_ns();
    if (!has_slot)
        fair_queue_push(&loads->waiters, &waiter->item);
    if (!has_slot && slot->user != NULL)
        slot->user->load_waiters++;
    spin_unlock(&loads->lock);
    if (has_slot)
        task_end(job);
}

void load_slots_await(struct load_slot *slot)
{
    struct runtime *rt = slot->runtime;
    struct load_slots *loads = &rt->state->loads;
    struct load_slots_waiter waiter = {.item.tenant = load_slots_tenant(slot), .slot = slot};
    atomic_fetch_add_explicit(&rt->on_durable, 1, memory_order_relaxed);
    const int rc = task_suspend(load_slots_enqueue, &waiter);
    atomic_fetch_sub_explicit(&rt->on_durable, 1, memory_order_relaxed);
    if (rc == MESH_OK)
        return;
    spin_lock(&loads->lock);
    load_slots_enter(loads, slot);
    spin_unlock(&loads->lock);
}

/* Passes a regular slot that has become free to the next waiter, and returns that or NULL. The waiter may need a
 * thread. So while all slots for threads are in use by threads, the free slot counts as a borrowed one, and is given
 * back instead. The lock must be held. */
static const struct load_slots_waiter *load_slots_pass_on(struct runtime *rt, struct load_slots *loads)
{
    const struct load_slots_waiter *waiter =
        loads->borrowed <= loads->queued ? (struct load_slots_waiter *)fair_queue_pop(&loads->waiters) : NULL;
    if (waiter != NULL) {
        loads->advanced_ns = clock_now_ns();
        if (waiter->slot->user != NULL)
            waiter->slot->user->load_waiters--;
        load_slots_enter(loads, waiter->slot);
    } else if (loads->borrowed > 0) {
        loads->borrowed--;
        half_quota_release(&rt->on_durable);
    }
    return waiter;
}

/* Resumes one deferred process in place of a waiter that has left, and then the other deferred ones as long as there is
 * no waiter. */
static void load_slots_resume(struct runtime *rt, struct load_slots_deferred *deferred)
{
    struct load_slots *loads = &rt->state->loads;
    while (deferred != NULL) {
        worker_queue(rt, NULL, (struct work){.actor = deferred->actor});
        free(deferred);
        spin_lock(&loads->lock);
        deferred = loads->waiters.count == 0 ? (struct load_slots_deferred *)fair_queue_pop(&loads->deferred) : NULL;
        spin_unlock(&loads->lock);
    }
}

void load_slots_release(const struct load_slot *slot)
{
    struct runtime *rt = slot->runtime;
    struct load_slots *loads = &rt->state->loads;
    const struct load_slots_waiter *waiter = NULL;
    struct load_slots_deferred *deferred = NULL;
    spin_lock(&loads->lock);
    loads->ended++;
    if (slot->user != NULL) {
        assert(slot->user->loads > 0);
        slot->user->loads--;
    }
    if (slot->is_extra) {
        loads->extra[slot->is_queued]--;
    } else {
        loads->count--;
        loads->queued -= slot->is_queued;
        waiter = load_slots_pass_on(rt, loads);
        deferred = (struct load_slots_deferred *)fair_queue_pop(&loads->deferred);
    }
    assert(loads->borrowed <= loads->queued && loads->queued <= loads->count);
    spin_unlock(&loads->lock);
    if (waiter != NULL)
        task_end(waiter->job);
    load_slots_resume(rt, deferred);
}

struct load_slots_progress load_slots_read_progress(struct runtime *rt)
{
    struct load_slots *loads = &rt->state->loads;
    spin_lock(&loads->lock);
    const struct load_slots_progress progress = {
        (uint64_t)load_slots_running(loads) + loads->waiters.count + loads->deferred.count, loads->ended};
    spin_unlock(&loads->lock);
    return progress;
}

/* ---- The start of a process ---- */

static const struct usage *load_slots_user_of(const struct runtime *rt, const struct class *class)
{
    return usage_is_shared(&rt->usages) ? class->capability->usage : NULL;
}

/* A quick test without the lock. If it returns false, the start of the user's process need not be delayed for the
 * quota. */
static bool load_slots_may_lack_quota(const struct runtime *rt, const struct usage *user)
{
    return user != NULL ? atomic_load_explicit(&user->load_waiters, memory_order_relaxed) > 0
                        : !half_quota_has_room(&rt->on_durable, rt->options.max_suspended);
}

/* Whether any load of the user waits for a slot or, if `user` is NULL, any load at all. The lock must be held. */
static bool load_slots_has_waiters(const struct load_slots *loads, const struct usage *user)
{
    return user != NULL ? user->load_waiters > 0 : loads->waiters.count > 0;
}

/* Refuses only if loads are stalled. A burst of first calls also fills the queue, but a working store serves them. */
bool load_slots_may_start(struct runtime *rt, const struct class *class)
{
    struct load_slots *loads = &rt->state->loads;
    const struct usage *user = load_slots_user_of(rt, class);
    if (!load_slots_may_lack_quota(rt, user))
        return true;
    spin_lock(&loads->lock);
    const bool stalled = load_slots_has_waiters(loads, user) && !load_slots_has_quota(rt, user) &&
                         clock_now_ns() - loads->advanced_ns >= load_slots_stall_ms * UINT64_C(1000000);
    spin_unlock(&loads->lock);
    if (stalled)
        limit_reached(rt->limits, LIMIT_STORE_LOADS);
    return !stalled;
}

/* Whether the start of one of the user's processes must wait without a stack. */
static bool load_slots_lacks_stacks(struct runtime *rt, const struct usage *user)
{
    struct load_slots *loads = &rt->state->loads;
    const bool fits = atomic_load_explicit(&rt->on_durable, memory_order_relaxed) < pressure_stacks_max(rt);
    if (fits && !load_slots_may_lack_quota(rt, user))
        return false;
    spin_lock(&loads->lock);
    const bool has_waiters = load_slots_has_waiters(loads, user), has_quota = load_slots_has_quota(rt, user);
    spin_unlock(&loads->lock);
    if (has_waiters && !has_quota)
        limit_reached(rt->limits, LIMIT_STORE_LOADS);
    return has_waiters && !(has_quota && fits);
}

bool load_slots_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    struct runtime *rt = c->self.runtime;
    struct load_slots *loads = &rt->state->loads;
    const struct usage *user = load_slots_user_of(rt, a->class);
    const bool can_wait = message_is_routable(m) || (m->kind == MESSAGE_DUE && !m->by_pid);
    if (!can_wait || a->class->module->ops.restore == NULL || !load_slots_lacks_stacks(rt, user))
        return false;
    process_put_back(c, a, m);
    struct load_slots_deferred *deferred = must_calloc(1, sizeof *deferred);
    deferred->item.tenant = hash_table_hash_address(user);
    deferred->actor = a;
    spin_lock(&loads->lock);
    /* If the last waiter has left meanwhile, no release would resume this one. */
    *fate = loads->waiters.count == 0 ? ACTOR_KEPT : ACTOR_GONE;
    if (*fate == ACTOR_GONE)
        fair_queue_push(&loads->deferred, &deferred->item);
    spin_unlock(&loads->lock);
    if (*fate == ACTOR_KEPT)
        free(deferred);
    return true;
}

void load_slots_read_now(void *arg)
{
    const struct load_slots_reading *reading = arg;
    (void)store_read_now(reading->store, reading->read);
}
