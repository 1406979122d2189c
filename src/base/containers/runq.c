/* A worker's queue of runnable actors and tasks, as growing ring buffers: see runq.h. */
#include "base/containers/runq.h"

#include <assert.h>
#include <sched.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"
#include "base/util/os/os_clock.h"
#include "base/util/threads/barrier.h"

enum { RUNQ_MIN_CAPACITY = 64, RUNQ_DRAIN_NS = 20000000 };

static ON_PATH struct work *runq_entry(const struct runq_ring *ring, uint32_t index)
{
    return &ring->entries[index & (ring->capacity - 1)];
}

static OFF_PATH void runq_grow(struct runq_ring *ring)
{
    const struct runq_ring old = *ring;
    ring->capacity = old.capacity == 0 ? RUNQ_MIN_CAPACITY : 2 * old.capacity;
    ring->entries = must_calloc(ring->capacity, sizeof *ring->entries);
    for (uint32_t i = old.head; i != old.tail; i++)
        *runq_entry(ring, i) = *runq_entry(&old, i);
    free(old.entries);
}

static ON_PATH void runq_append(struct runq_ring *ring, struct work work)
{
    const uint32_t tail = ring->tail;
    if (__builtin_expect(tail - ring->head == ring->capacity, 0))
        runq_grow(ring);
    *runq_entry(ring, tail) = work;
    __atomic_store_n(&ring->tail, tail + 1, __ATOMIC_RELAXED);
}

/* ---- Holding the queue ---- */

/* Takes the queue's lock. The operation is sequentially consistent, and pairs with the loads in runq_is_quiet. */
static ON_PATH void runq_take_lock(struct runq *q)
{
    perturb();
    while (__builtin_expect(atomic_exchange(&q->lock.locked, 1) != 0, 0))
        spin_await_unlock(&q->lock);
}

static ON_PATH enum runq_access runq_access_of(const struct runq *q)
{
    return (enum runq_access)atomic_load_explicit(&q->access, memory_order_relaxed);
}

static void runq_set_access(struct runq *q, enum runq_access access)
{
    atomic_store_explicit(&q->access, (uint8_t)access, memory_order_relaxed);
}

/* Makes the queue shared, and moves the arrivals into the FIFO. The caller has the lock, and the owner is not between
 * runq_enter and runq_leave. */
static OFF_PATH void runq_become_shared(struct runq *q)
{
    const uint32_t count = q->arrivals.tail;
    __atomic_store_n(&q->arrivals.tail, 0, __ATOMIC_RELAXED);
    for (uint32_t i = 0; i < count; i++)
        runq_append(&q->fifo, q->arrivals.entries[i]);
    runq_set_access(q, RUNQ_SHARED);
}

/* Holds the queue for its owner, and leaves it shared. */
static ON_PATH void runq_lock_shared(struct runq *q)
{
    runq_take_lock(q);
    if (__builtin_expect(runq_access_of(q) != RUNQ_SHARED, 0))
        runq_become_shared(q);
}

ON_PATH void runq_lock_own(struct runq *q)
{
    runq_lock_shared(q);
    if (__builtin_expect(q->shared_turns-- > 0, 1))
        return;
    q->shared_turns = RUNQ_SHARED_TURNS;
    if (q->theft_turns != 0)
        runq_set_access(q, RUNQ_PRIVATE);
}

/* Waits instead of running a barrier, if the system refuses that; a seccomp filter may begin to do so at any time. A
 * core publishes a store within microseconds, and at the latest at its next interrupt. So after this wait, the owner's
 * `entered` is visible, or the owner has seen the request. The queue then stays shared, so the wait happens only
 * once. */
static OFF_PATH void runq_await_stores(struct runq *q)
{
    q->theft_turns = 0;
    for (const uint64_t until_ns = os_now_ns() + RUNQ_DRAIN_NS; os_now_ns() < until_ns;)
        os_sleep_ns(RUNQ_DRAIN_NS / 4);
}

/* Takes a queue that is not shared from its owner. The caller has the lock. */
static OFF_PATH void runq_seize(struct runq *q)
{
    runq_set_access(q, RUNQ_ASKED);
    perturb();
    if (!barrier_everywhere())
        runq_await_stores(q);
    while (atomic_load_explicit(&q->entered, memory_order_acquire))
        sched_yield();
    runq_become_shared(q);
}

void runq_lock(struct runq *q)
{
    runq_take_lock(q);
    q->shared_turns = q->theft_turns;
    if (runq_access_of(q) != RUNQ_SHARED)
        runq_seize(q);
}

void runq_allow_private(struct runq *q, uint32_t theft_turns)
{
    runq_take_lock(q);
    q->theft_turns = theft_turns;
    q->shared_turns = RUNQ_SHARED_TURNS;
    runq_unlock(q);
}

void runq_share(struct runq *q)
{
    runq_lock_shared(q);
    if (q->shared_turns < RUNQ_SHARED_TURNS)
        q->shared_turns = RUNQ_SHARED_TURNS;
    runq_unlock(q);
}

void runq_share_if_unused(struct runq *q)
{
    const uint32_t tail = __atomic_load_n(&q->fifo.tail, __ATOMIC_RELAXED);
    if (tail == q->used_tail && runq_access_of(q) != RUNQ_SHARED)
        runq_share(q);
    q->used_tail = tail;
}

/* ---- Enqueueing ---- */

void runq_push(struct runq *q, struct work work)
{
    runq_take_lock(q);
    if (runq_access_of(q) == RUNQ_SHARED) {
        runq_append(&q->fifo, work);
    } else {
        runq_set_access(q, RUNQ_ASKED);
        runq_append(&q->arrivals, work);
    }
    runq_unlock(q);
}

static OFF_PATH void runq_push_locked(struct runq *q, struct work work)
{
    runq_lock_own(q);
    runq_append(&q->fifo, work);
    runq_unlock(q);
}

ON_PATH void runq_push_own(struct runq *q, struct work work)
{
    if (runq_enter(q)) {
        /* This fast path never grows the ring, since the call for that would make it save registers. */
        if (__builtin_expect(runq_length(&q->fifo) != q->fifo.capacity, 1)) {
            runq_append(&q->fifo, work);
            runq_leave(q);
            return;
        }
        runq_leave(q);
    }
    runq_push_locked(q, work);
}

void runq_push_all(struct runq *q, const struct work *work, uint32_t count)
{
    runq_lock_own(q);
    for (uint32_t i = 0; i < count; i++)
        runq_append(&q->fifo, work[i]);
    runq_unlock(q);
}

/* Appends work to a FIFO or, if it is a descendant, to the stack that belongs to that FIFO. */
static ON_PATH void runq_append_by_depth(struct runq_ring *fifo, struct runq_ring *stack, struct work work)
{
    const bool is_descendant = work.actor != NULL && work.depth > 1;
    if (is_descendant)
        runq_append(stack, work);
    runq_append(fifo, is_descendant ? (struct work){0} : work);
}

void runq_push_child(struct runq *q, struct actor *child, uintptr_t sender_depth)
{
    const struct work work = {.actor = child, .depth = sender_depth % RUNQ_MAX_DEPTH + 1};
    const bool is_private = runq_hold_own(q);
    PATH_ASSUME(child != NULL);
    runq_append_by_depth(&q->fifo, &q->descendants, work);
    runq_release_own(q, is_private);
}

/* ---- Dequeuing ---- */

static ON_PATH bool runq_is_place(struct work work)
{
    return __builtin_expect(work.actor == NULL, 0) && work.task == NULL;
}

/* Dequeues the first entry of a FIFO that is not empty. If that entry is a place, it returns a descendant from `stack`,
 * which is always the oldest one if `turns` is NULL. */
static ON_PATH struct work runq_dequeue(struct runq_ring *fifo, struct runq_ring *stack, uint32_t *turns)
{
    const uint32_t head = fifo->head;
    const struct work work = *runq_entry(fifo, head);
    __atomic_store_n(&fifo->head, head + 1, __ATOMIC_RELAXED);
    if (!runq_is_place(work))
        return work;
    assert(runq_length(stack) > 0);
    return *runq_entry(stack, turns == NULL || ++*turns % RUNQ_OLDEST_TURNS == 0 ? stack->head++ : --stack->tail);
}

ON_PATH bool runq_take_held(struct runq *q, struct work *work)
{
    assert(!CHECKED_BUILD || q->sorted == 0);
    if (__builtin_expect(runq_length(&q->fifo) == 0, 0))
        return false;
    *work = runq_dequeue(&q->fifo, &q->descendants, &q->turns);
    return true;
}

void runq_sort_held(struct runq *q, struct runq_lane *(*lane_of)(void *context, struct work work), void *context)
{
    if (q->sorted == 0)
        list_init(&q->lanes);
    for (uint32_t at = q->fifo.head + q->sorted; at != q->fifo.tail; at++) {
        struct work *entry = runq_entry(&q->fifo, at);
        const struct work work = runq_is_place(*entry) ? *runq_entry(&q->descendants, q->descendants.head++) : *entry;
        struct runq_lane *lane = lane_of(context, work);
        if (runq_length(&lane->fifo) == 0)
            list_append(&q->lanes, &lane->link);
        runq_append_by_depth(&lane->fifo, &lane->descendants, work);
        *entry = (struct work){0};
    }
    assert(runq_length(&q->descendants) == 0);
    __atomic_store_n(&q->sorted, runq_length(&q->fifo), __ATOMIC_RELAXED);
}

/* Dequeues work from a lane that is not empty, and removes from the queue's FIFO one place that stood for sorted
 * work. */
static ON_PATH struct work runq_dequeue_sorted(struct runq *q, struct runq_lane *lane, uint32_t *turns)
{
    assert(q->sorted > 0);
    const struct work work = runq_dequeue(&lane->fifo, &lane->descendants, turns);
    if (runq_length(&lane->fifo) == 0)
        list_unlink(&lane->link);
    __atomic_store_n(&q->sorted, q->sorted - 1, __ATOMIC_RELAXED);
    __atomic_store_n(&q->fifo.head, q->fifo.head + 1, __ATOMIC_RELAXED);
    return work;
}

ON_PATH bool runq_take_from_lane(struct runq *q, struct runq_lane *lane, struct work *work)
{
    if (runq_length(&lane->fifo) == 0)
        return false;
    *work = runq_dequeue_sorted(q, lane, &lane->turns);
    return true;
}

/* Dequeues the oldest entry of the first lane, and moves that lane to the end of the list. If no work is in a lane, it
 * dequeues the queue's oldest entry. */
static struct work runq_dequeue_for_thief(struct runq *q)
{
    if (q->sorted == 0)
        return runq_dequeue(&q->fifo, &q->descendants, NULL);
    struct runq_lane *lane = container_of(q->lanes.next, struct runq_lane, link);
    list_unlink(&lane->link);
    list_append(&q->lanes, &lane->link);
    return runq_dequeue_sorted(q, lane, NULL);
}

uint32_t runq_steal(struct runq *q, struct work *work, uint32_t max)
{
    uint32_t count = 0;
    if (max == 0)
        return 0;
    runq_lock(q);
    while (count < max && runq_length(&q->fifo) > 0)
        work[count++] = runq_dequeue_for_thief(q);
    runq_unlock(q);
    return count;
}

/* Returns whether the position *at is in a ring, and then sets *actor. Otherwise makes *at relative to the next ring.
 */
static bool runq_inspect_ring(const struct runq_ring *ring, uint32_t *at, struct actor **actor)
{
    *actor = runq_actor_at(ring, *at);
    if (*at < runq_length(ring))
        return true;
    *at -= runq_length(ring);
    return false;
}

struct actor *runq_inspect(const struct runq *q, uint32_t at, bool *is_beyond)
{
    struct actor *actor;
    at += q->sorted;
    *is_beyond = false;
    if (runq_inspect_ring(&q->fifo, &at, &actor) || runq_inspect_ring(&q->descendants, &at, &actor))
        return actor;
    if (q->sorted > 0) {
        LIST_FOR_EACH (const struct runq_lane, lane, &q->lanes, link)
            if (runq_inspect_ring(&lane->fifo, &at, &actor) || runq_inspect_ring(&lane->descendants, &at, &actor))
                return actor;
    }
    *is_beyond = true;
    return NULL;
}

void runq_choose_next(struct runq *q, uint64_t random)
{
    runq_lock_shared(q);
    assert(q->sorted == 0);
    const uint32_t count = runq_length(&q->fifo);
    if (count > 1) {
        struct work *first = runq_entry(&q->fifo, q->fifo.head);
        struct work *chosen = runq_entry(&q->fifo, q->fifo.head + (uint32_t)(random % count));
        const struct work work = *first;
        *first = *chosen;
        *chosen = work;
    }
    runq_unlock(q);
}

/* ---- Positions. They need no barrier, because the owner of a private queue only moves its ends forward ---- */

static uint32_t runq_end(const struct runq *q)
{
    return __atomic_load_n(&q->fifo.tail, __ATOMIC_RELAXED) + q->arrivals.tail;
}

uint32_t runq_position(struct runq *q)
{
    runq_take_lock(q);
    const uint32_t position = runq_end(q);
    runq_unlock(q);
    return position;
}

bool runq_has_passed(struct runq *q, uint32_t position)
{
    runq_take_lock(q);
    const uint32_t end = runq_end(q);
    const int32_t waiting = (int32_t)(end - __atomic_load_n(&q->fifo.head, __ATOMIC_RELAXED));
    runq_unlock(q);
    return waiting <= 0 || end - position >= (uint32_t)waiting;
}

/* ---- Memory ---- */

static struct work *runq_detach_entries(struct runq_ring *ring)
{
    struct work *entries = ring->entries;
    ring->entries = NULL;
    ring->capacity = 0;
    return entries;
}

void runq_trim(struct runq *q)
{
    struct runq unused = {0};
    runq_lock_shared(q);
    if (runq_length(&q->fifo) == 0) {
        unused.fifo.entries = runq_detach_entries(&q->fifo);
        unused.arrivals.entries = runq_detach_entries(&q->arrivals);
        unused.descendants.entries = runq_detach_entries(&q->descendants);
    }
    runq_unlock(q);
    runq_fini(&unused);
}

void runq_lane_fini(struct runq_lane *lane)
{
    free(lane->fifo.entries);
    free(lane->descendants.entries);
}

void runq_fini(struct runq *q)
{
    free(q->fifo.entries);
    free(q->arrivals.entries);
    free(q->descendants.entries);
}
