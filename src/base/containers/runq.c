/* A worker's queue of runnable actors and tasks, as a growing ring buffer: see runq.h. */
#include "base/containers/runq.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"

enum { RUNQ_MIN_CAPACITY = 64 };

void runq_push(struct runq *q, struct work work)
{
    spin_lock(&q->lock);
    if (q->tail - q->head > q->mask || q->ring == NULL) {
        uint32_t size = q->ring == NULL ? RUNQ_MIN_CAPACITY : 2 * (q->mask + 1);
        struct work *ring = must_calloc(size, sizeof *ring);
        assert(q->ring != NULL || q->head == q->tail);
        for (uint32_t i = q->head; i != q->tail; i++)
            ring[i & (size - 1)] = q->ring[i & q->mask];
        free(q->ring);
        q->ring = ring;
        q->mask = size - 1;
    }
    q->ring[q->tail++ & q->mask] = work;
    /* Sequentially consistent: pairs with the worker's `sleeping` flag, so that no wake-up is lost. */
    atomic_store_explicit(&q->count, q->tail - q->head, memory_order_seq_cst);
    spin_unlock(&q->lock);
}

uint32_t runq_take_locked(struct runq *q, struct work *work, uint32_t max)
{
    uint32_t n = 0;
    while (n < max && q->head != q->tail)
        work[n++] = q->ring[q->head++ & q->mask];
    atomic_store_explicit(&q->count, q->tail - q->head, memory_order_relaxed);
    return n;
}

uint32_t runq_take(struct runq *q, struct work *work, uint32_t max)
{
    spin_lock(&q->lock);
    const uint32_t n = runq_take_locked(q, work, max);
    spin_unlock(&q->lock);
    return n;
}

void runq_trim(struct runq *q)
{
    struct work *ring = NULL;
    spin_lock(&q->lock);
    if (q->head == q->tail) {
        ring = q->ring;
        q->ring = NULL;
    }
    spin_unlock(&q->lock);
    free(ring);
}

uint32_t runq_position(struct runq *q)
{
    spin_lock(&q->lock);
    const uint32_t position = q->tail;
    spin_unlock(&q->lock);
    return position;
}

bool runq_has_passed(struct runq *q, uint32_t position)
{
    spin_lock(&q->lock);
    const bool passed = q->tail - position >= q->tail - q->head;
    spin_unlock(&q->lock);
    return passed;
}

void runq_choose_next(struct runq *q, uint64_t random)
{
    spin_lock(&q->lock);
    uint32_t count = q->tail - q->head;
    if (count > 1) {
        struct work *first = &q->ring[q->head & q->mask];
        struct work *chosen = &q->ring[(q->head + (uint32_t)(random % count)) & q->mask];
        const struct work work = *first;
        *first = *chosen;
        *chosen = work;
    }
    spin_unlock(&q->lock);
}
