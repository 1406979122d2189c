/* Run queue: a worker's runnable actors and tasks. Thread-safe.
 *
 * Work runs in the order of its arrival, except for *children*, which are processes that a cast from the same worker
 * has started. The newest of them runs first, so a tree of processes unfolds depth first, and only a few of its
 * branches are alive at a time. Children get every second turn while other work waits, and the oldest child gets one
 * turn in RUNQ_OLDEST_TURNS. So no work starves. */
#ifndef BASE_CONTAINERS_RUNQ_H
#define BASE_CONTAINERS_RUNQ_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/threads/lock.h"

struct actor;
struct mesh_task;

enum { RUNQ_OLDEST_TURNS = 64 };

/* Either an actor with messages or a task that has not started. */
struct work {
    struct actor *actor;
    struct mesh_task *task;
};

struct runq_ring {
    struct work *entries;
    uint32_t capacity;   /* a power of two, or 0 */
    uint32_t head, tail; /* these indices only count up, and are masked with capacity - 1 on use */
};

/* A worker's run queue. That worker pushes and takes; other threads push and steal. A zeroed struct is empty. */
struct runq {
    struct spin lock;       /* protects all fields */
    _Atomic uint32_t count; /* the number of entries in both rings; may be read without the lock */
    struct runq_ring fifo, children;
    uint32_t turns; /* counts dequeues while `children` has entries; decides which ring is served next */
};

void runq_push(struct runq *q, struct work work);
void runq_push_child(struct runq *q, struct actor *child);

/* Dequeues the next work to run, or returns false if the queue is empty. The caller holds the lock. */
bool runq_take_locked(struct runq *q, struct work *work);

/* Dequeues up to max of the oldest entries into work, and returns their number. */
uint32_t runq_steal(struct runq *q, struct work *work, uint32_t max);

/* Returns the actor at position `at` of a ring buffer, or NULL if that entry is a task or does not exist. The caller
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
