/* Run queues: work that waits for a worker, first in first out. Any thread; the lock is taken inside. */
#ifndef CONTAINERS_RUNQ_H
#define CONTAINERS_RUNQ_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/lock.h"

struct actor;
struct mesh_task;

/* Work that waits for a worker: an actor with messages or a task that has not begun. */
struct work {
    struct actor *actor;
    struct mesh_task *task;
};

/* Its worker pushes and takes; others push, and steal. Zero: empty. */
struct runq {
    struct spin lock;  /* everything below */
    struct work *ring; /* of a size that is a power of two: mask + 1 */
    uint32_t mask;
    uint32_t head, tail;    /* where the oldest is, and the next will be: never cut to the mask */
    _Atomic uint32_t count; /* read without the lock */
};

/* Adds work. Sequentially consistent with a look at worker->sleeping that follows. */
void runq_push(struct runq *q, struct work work);

/* Moves up to max of the oldest from a queue to work; how many. */
uint32_t runq_take(struct runq *q, struct work *work, uint32_t max);

/* The end of a queue, and whether all that stood before such a mark has been taken. */
uint32_t runq_mark(struct runq *q);
bool runq_has_passed(struct runq *q, uint32_t mark);

/* Puts any of those that wait in front: for simulations. */
void runq_choose_next(struct runq *q, uint64_t any);

/* Sequentially consistent with runq_push. */
static inline uint32_t runq_count(struct runq *q)
{
    return atomic_load_explicit(&q->count, memory_order_seq_cst);
}

/* The worker that it belonged to has ended. */
static inline void runq_fini(struct runq *q)
{
    free(q->ring);
}

#endif
