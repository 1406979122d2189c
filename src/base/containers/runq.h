/* Run queue: a worker's runnable actors and tasks. Thread-safe.
 *
 * Work runs in the order of its arrival, so a producer queues behind the processes that it starts. In that order alone,
 * all leaves of a tree of processes would be alive at once. The *depth* of a process that a cast has started is one
 * more than that of its sender, and is 0 after its first turn. Beyond depth 1, such a process is a *descendant*. It
 * goes on a stack, and adds a *place* to the queue, in which the newest descendant will run. So a tree unfolds depth
 * first, while other work still waits for as many turns as there was work before it.
 *
 * Two bounds keep the stack from growing or starving. The oldest descendant gets one place in RUNQ_OLDEST_TURNS. After
 * RUNQ_MAX_DEPTH the depth starts again at 1, which makes an endless chain of processes wait for its side branches. */
#ifndef BASE_CONTAINERS_RUNQ_H
#define BASE_CONTAINERS_RUNQ_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/threads/lock.h"

struct actor;
struct mesh_task;

enum { RUNQ_OLDEST_TURNS = 64, RUNQ_MAX_DEPTH = 32 };

/* Either an actor with messages or a task that has not started. In the queue, a zeroed entry is a place. */
struct work {
    struct actor *actor;
    union {
        struct mesh_task *task; /* if `actor` is NULL */
        uintptr_t depth;        /* otherwise */
    };
};

struct runq_ring {
    struct work *entries;
    uint32_t capacity;   /* a power of two, or 0 */
    uint32_t head, tail; /* these indices only count up, and are masked with capacity - 1 on use */
};

/* A worker's run queue. That worker pushes and takes; other threads push and steal. A zeroed struct is empty. */
struct runq {
    struct spin lock;       /* protects all fields */
    _Atomic uint32_t count; /* the length of `fifo`; may be read without the lock */
    struct runq_ring fifo, descendants;
    uint32_t turns; /* counts the places that have been served */
};

void runq_push(struct runq *q, struct work work);

/* Enqueues a process that a cast has started. sender_depth is the depth of the cast's sender. */
void runq_push_child(struct runq *q, struct actor *child, uintptr_t sender_depth);

/* Dequeues the next work to run, or returns false if the queue is empty. The caller holds the lock. */
bool runq_take_locked(struct runq *q, struct work *work);

/* Dequeues up to max of the oldest entries into work, and returns their number. */
uint32_t runq_steal(struct runq *q, struct work *work, uint32_t max);

/* Returns the actor at position `at` of a ring buffer, or NULL if that entry has none or does not exist. The caller
 * holds the queue's lock, so the actor cannot be dequeued and freed meanwhile. */
static inline struct actor *runq_actor_at(const struct runq_ring *ring, uint32_t at)
{
    return at < ring->tail - ring->head ? ring->entries[(ring->head + at) & (ring->capacity - 1)].actor : NULL;
}

/* Frees the queue's memory if the queue is empty. */
void runq_trim(struct runq *q);
void runq_fini(struct runq *q);

/* runq_position returns the FIFO's current end. runq_has_passed tests whether all work before it has been dequeued. */
uint32_t runq_position(struct runq *q);
bool runq_has_passed(struct runq *q, uint32_t position);

/* Moves a random entry to the front of the FIFO, by a swap, so that simulations try different orders. */
void runq_choose_next(struct runq *q, uint64_t random);

/* Returns the number of entries. The load is relaxed; call runq_synchronize first to order it with pushes. */
static inline uint32_t runq_count(const struct runq *q)
{
    return atomic_load_explicit(&q->count, memory_order_relaxed);
}

/* Orders the caller with every concurrent push: either a later runq_count includes the push, or the pushing thread sees
 * the caller's earlier writes. A worker calls it before it sleeps, so that pushes need no barrier of their own. */
static inline void runq_synchronize(struct runq *q)
{
    spin_lock(&q->lock);
    spin_unlock(&q->lock);
}

#endif
