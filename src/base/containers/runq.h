/* Run queue: a worker's FIFO of runnable actors and tasks. Thread-safe. */
#ifndef BASE_CONTAINERS_RUNQ_H
#define BASE_CONTAINERS_RUNQ_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/util/threads/lock.h"

struct actor;
struct mesh_task;

/* Either an actor with messages or a task that has not started. */
struct work {
    struct actor *actor;
    struct mesh_task *task;
};

/* The owning worker pushes and takes; other threads push and steal. A zeroed struct is empty. */
struct runq {
    struct spin lock;  /* protects all fields */
    struct work *ring; /* mask + 1 entries, a power of two */
    uint32_t mask;
    uint32_t head, tail;    /* free-running indices, masked on use */
    _Atomic uint32_t count; /* may be read without the lock */
};

/* Enqueues work, and returns its position, which counts like `tail`. Sequentially consistent with the caller's
 * subsequent load of worker->sleeping. */
void runq_push(struct runq *q, struct work work);

/* Dequeues up to max entries into work, and returns their number. */
uint32_t runq_take(struct runq *q, struct work *work, uint32_t max);

/* The same for a caller that holds the lock. */
uint32_t runq_take_locked(struct runq *q, struct work *work, uint32_t max);

/* Returns the actor that has `at` entries before it, or NULL for a task or beyond the end. The caller holds the lock,
 * which keeps the actor from running, and so from ending. */
static inline struct actor *runq_actor_at(const struct runq *q, uint32_t at)
{
    return at < q->tail - q->head ? q->ring[(q->head + at) & q->mask].actor : NULL;
}

/* Frees the ring of an empty queue. */
void runq_trim(struct runq *q);

/* runq_position returns the queue's current end; runq_has_passed tests whether all work before it has been dequeued. */
uint32_t runq_position(struct runq *q);
bool runq_has_passed(struct runq *q, uint32_t position);

/* Swaps the entry selected by a random number to the front, for simulations. */
void runq_choose_next(struct runq *q, uint64_t random);

/* Sequentially consistent with runq_push. */
static inline uint32_t runq_count(struct runq *q)
{
    return atomic_load_explicit(&q->count, memory_order_seq_cst);
}

static inline void runq_fini(struct runq *q)
{
    free(q->ring);
}

#endif
