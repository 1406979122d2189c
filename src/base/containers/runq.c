/* A worker's queue of runnable actors and tasks, as two growing ring buffers: see runq.h. */
#include "base/containers/runq.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/hot_path.h"

enum { RUNQ_MIN_CAPACITY = 64 };

static ON_PATH uint32_t runq_length(const struct runq_ring *ring)
{
    return ring->tail - ring->head;
}

static ON_PATH struct work *runq_entry(const struct runq_ring *ring, uint32_t index)
{
    return &ring->entries[index & (ring->capacity - 1)];
}

static ON_PATH void runq_add_to_count(struct runq *q, int change)
{
    atomic_store_explicit(&q->count, runq_count(q) + (uint32_t)change, memory_order_relaxed);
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
    if (__builtin_expect(runq_length(ring) == ring->capacity, 0))
        runq_grow(ring);
    *runq_entry(ring, ring->tail++) = work;
}

ON_PATH void runq_push(struct runq *q, struct work work)
{
    spin_lock(&q->lock);
    runq_append(&q->fifo, work);
    runq_add_to_count(q, 1);
    spin_unlock(&q->lock);
}

void runq_push_child(struct runq *q, struct actor *child, uintptr_t sender_depth)
{
    const struct work work = {.actor = child, .depth = sender_depth % RUNQ_MAX_DEPTH + 1};
    spin_lock(&q->lock);
    if (work.depth > 1)
        runq_append(&q->descendants, work);
    runq_append(&q->fifo, work.depth > 1 ? (struct work){0} : work);
    runq_add_to_count(q, 1);
    spin_unlock(&q->lock);
}

/* Dequeues the first entry of a queue that is not empty. A place goes to the oldest descendant if `oldest` is set. */
static ON_PATH struct work runq_dequeue(struct runq *q, bool oldest)
{
    struct runq_ring *stack = &q->descendants;
    const struct work work = *runq_entry(&q->fifo, q->fifo.head++);
    runq_add_to_count(q, -1);
    if (__builtin_expect(work.actor != NULL, 1) || work.task != NULL)
        return work;
    assert(runq_length(stack) > 0);
    return *runq_entry(stack, oldest || ++q->turns % RUNQ_OLDEST_TURNS == 0 ? stack->head++ : --stack->tail);
}

ON_PATH bool runq_take_locked(struct runq *q, struct work *work)
{
    if (runq_length(&q->fifo) == 0)
        return false;
    *work = runq_dequeue(q, false);
    return true;
}

uint32_t runq_steal(struct runq *q, struct work *work, uint32_t max)
{
    uint32_t count = 0;
    spin_lock(&q->lock);
    while (count < max && runq_length(&q->fifo) > 0)
        work[count++] = runq_dequeue(q, true);
    spin_unlock(&q->lock);
    return count;
}

void runq_trim(struct runq *q)
{
    struct runq unused = {0};
    spin_lock(&q->lock);
    if (runq_count(q) == 0) {
        unused.fifo = q->fifo;
        unused.descendants = q->descendants;
        q->fifo = (struct runq_ring){.head = q->fifo.head, .tail = q->fifo.tail};
        q->descendants = (struct runq_ring){0};
    }
    spin_unlock(&q->lock);
    runq_fini(&unused);
}

void runq_fini(struct runq *q)
{
    free(q->fifo.entries);
    free(q->descendants.entries);
}

uint32_t runq_position(struct runq *q)
{
    spin_lock(&q->lock);
    const uint32_t position = q->fifo.tail;
    spin_unlock(&q->lock);
    return position;
}

bool runq_has_passed(struct runq *q, uint32_t position)
{
    spin_lock(&q->lock);
    const bool passed = q->fifo.tail - position >= runq_length(&q->fifo);
    spin_unlock(&q->lock);
    return passed;
}

void runq_choose_next(struct runq *q, uint64_t random)
{
    spin_lock(&q->lock);
    const uint32_t count = runq_length(&q->fifo);
    if (count > 1) {
        struct work *first = runq_entry(&q->fifo, q->fifo.head);
        struct work *chosen = runq_entry(&q->fifo, q->fifo.head + (uint32_t)(random % count));
        const struct work work = *first;
        *first = *chosen;
        *chosen = work;
    }
    spin_unlock(&q->lock);
}
