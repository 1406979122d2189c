/* Run queue: a worker's runnable actors and tasks.
 *
 * Work runs in the order of its arrival, so a producer queues behind the processes that it starts. In that order alone,
 * all leaves of a tree of processes would be alive at once. The *depth* of a process that a cast has started is one
 * more than that of its sender, and is 0 after its first turn. Beyond depth 1, such a process is a *descendant*. It
 * goes on a stack, and adds a *place* to the queue, in which the newest descendant will run. So a tree unfolds depth
 * first, while other work still waits for as many turns as there was work before it.
 *
 * Two bounds keep the stack from growing or starving. The oldest descendant gets one place in RUNQ_OLDEST_TURNS. After
 * RUNQ_MAX_DEPTH the depth starts again at 1, which makes an endless chain of processes wait for its side branches.
 *
 * The owner may *sort* the entries into *lanes*, and then choose the lane from which it takes work. A lane keeps the
 * order described above. A sorted entry leaves a place behind, so the queue's length and positions stay the same.
 *
 * A queue is *shared* or *private*. Every thread locks a shared queue. After RUNQ_SHARED_TURNS operations of its owner,
 * the worker, it becomes private, and the owner needs no locked instruction: it sets `entered` and reads `access`.
 * Another thread takes the lock and *asks* for the queue, which the owner's next operation shares. To push, that is
 * enough, because the work waits in `arrivals` until then. A thief cannot wait for an owner that computes or blocks. So
 * it runs a barrier on all threads (barrier.h), and has the queue once `entered` is clear. The barrier is slow, so the
 * queue then stays shared for many more operations. */
#ifndef BASE_CONTAINERS_RUNQ_H
#define BASE_CONTAINERS_RUNQ_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/hot_path.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "base/util/threads/perturb.h"

struct actor;
struct mesh_task;

enum { RUNQ_OLDEST_TURNS = 64, RUNQ_MAX_DEPTH = 32, RUNQ_SHARED_TURNS = 64 };

/* Either an actor with messages or a task that has not started. In the queue, a zeroed entry is a place. */
struct work {
    struct actor *actor;
    union {
        struct mesh_task *task; /* the task, if `actor` is NULL */
        uintptr_t depth;        /* the actor's depth, if `actor` is not NULL */
    };
};

struct runq_ring {
    struct work *entries;
    uint32_t capacity; /* a power of two, or 0 */
    /* The positions of the first entry and of the end. They only count up, and are masked on use. They are stored
     * atomically, because runq_count reads them without holding the queue. */
    uint32_t head, tail;
};

/* A zeroed lane is empty. Only a thread that holds the queue may use the lane's fields. */
struct runq_lane {
    struct runq_ring fifo, descendants;
    uint32_t turns;   /* counts the places that have been served */
    struct list link; /* the lane's link in runq.lanes, unless the lane is empty */
};

enum runq_access { RUNQ_SHARED, RUNQ_PRIVATE, RUNQ_ASKED };

/* A zeroed struct is empty, and stays shared. To *hold* a queue is to have entered or locked it. */
struct runq {
    /* Only a thread that holds the queue may use `fifo`, `descendants`, `turns`, `sorted` and `lanes`. */
    struct runq_ring fifo;
    /* The work that other threads have pushed while `access` is RUNQ_ASKED; empty at all other times. Its head is
     * always 0, and `lock` protects it. */
    struct runq_ring arrivals;
    struct spin lock;
    _Atomic uint8_t access; /* an enum runq_access; written under `lock` */
    _Atomic bool entered;   /* the owner is using the queue without the lock */
    /* The number of the owner's locked operations that remain until the queue becomes private; protected by `lock`. */
    uint32_t shared_turns;
    /* The value that shared_turns gets after a theft, or 0 if the queue is to stay shared; protected by `lock`. */
    uint32_t theft_turns;
    struct runq_ring descendants;
    uint32_t turns;     /* counts the places that have been served */
    uint32_t used_tail; /* the end of the FIFO at the last runq_share_if_unused; owner only */
    /* The number of entries at the front of the FIFO that are places for work in lanes; stored atomically. */
    uint32_t sorted;
    struct list lanes; /* the lanes that have work; valid while `sorted` is not 0 */
};

/* ---- For the owner ---- */

/* Lets the queue become private, except for theft_turns operations after each theft. Call barrier_register first. */
void runq_allow_private(struct runq *q, uint32_t theft_turns);

/* Holds a private queue until runq_leave. Returns false if it is not private; runq_lock_own then holds it. */
static ON_PATH bool runq_enter(struct runq *q)
{
    atomic_store_explicit(&q->entered, true, memory_order_relaxed);
    atomic_signal_fence(memory_order_seq_cst); /* pairs with the barrier in runq_seize */
    perturb();
    if (__builtin_expect(atomic_load_explicit(&q->access, memory_order_relaxed) == RUNQ_PRIVATE, 1))
        return true;
    atomic_store_explicit(&q->entered, false, memory_order_release);
    return false;
}

/* Release: pairs with runq_seize, which then sees the owner's writes. */
static ON_PATH void runq_leave(struct runq *q)
{
    perturb();
    atomic_store_explicit(&q->entered, false, memory_order_release);
}

/* Locks the queue for its owner, who then holds it until runq_unlock. */
void runq_lock_own(struct runq *q);

/* Holds the queue, whether it is private or shared, until runq_release_own. Pass the result to that function. */
static ON_PATH bool runq_hold_own(struct runq *q)
{
    const bool is_private = runq_enter(q);
    if (!is_private)
        runq_lock_own(q);
    return is_private;
}

static ON_PATH void runq_release_own(struct runq *q, bool is_private)
{
    if (is_private)
        runq_leave(q);
    else
        spin_unlock(&q->lock);
}

void runq_push_own(struct runq *q, struct work work);
void runq_push_all(struct runq *q, const struct work *work, uint32_t count);

/* Enqueues a process that a cast has started. sender_depth is the depth of the cast's sender. */
void runq_push_child(struct runq *q, struct actor *child, uintptr_t sender_depth);

/* Dequeues the next work to run, or returns false if the queue is empty. The caller holds the queue, whose lanes are
 * all empty. */
bool runq_take_held(struct runq *q, struct work *work);

/* Moves each entry that is in no lane yet to the lane that lane_of returns for it. The caller holds the queue. */
void runq_sort_held(struct runq *q, struct runq_lane *(*lane_of)(void *context, struct work work), void *context);

/* Dequeues the next work of a lane, or returns false if that is empty. The caller holds the queue. */
bool runq_take_from_lane(struct runq *q, struct runq_lane *lane, struct work *work);

/* Frees the memory of a lane that is empty, or whose queue is no longer used. */
void runq_lane_fini(struct runq_lane *lane);

/* Makes the queue shared. It also orders the caller with every concurrent runq_push: either a later runq_count includes
 * the push, or the pushing thread sees the caller's earlier writes. A worker calls it before it sleeps. */
void runq_share(struct runq *q);

/* Makes a private queue shared if nothing has been pushed since the last call. */
void runq_share_if_unused(struct runq *q);

/* Moves a random entry to the front of the FIFO, by a swap, so that simulations try different orders. */
void runq_choose_next(struct runq *q, uint64_t random);

/* Frees the queue's memory if the queue is empty. */
void runq_trim(struct runq *q);
void runq_fini(struct runq *q);

/* ---- For any thread ---- */

void runq_push(struct runq *q, struct work work);

/* Dequeues up to max of the oldest entries into work, from each lane in turn, and returns their number. */
uint32_t runq_steal(struct runq *q, struct work *work, uint32_t max);

/* Locks the queue, and holds it until runq_unlock. If the system refuses the barrier that a private queue needs, the
 * call takes 20 ms, and the queue stays shared from then on. */
void runq_lock(struct runq *q);

static inline void runq_unlock(struct runq *q)
{
    spin_unlock(&q->lock);
}

/* The caller of these two holds the queue, so an actor cannot be dequeued and freed meanwhile. */
static ON_PATH uint32_t runq_length(const struct runq_ring *ring)
{
    return ring->tail - ring->head;
}

/* Returns the actor at position `at` of a ring buffer, or NULL if that entry has none or does not exist. */
static inline struct actor *runq_actor_at(const struct runq_ring *ring, uint32_t at)
{
    return at < runq_length(ring) ? ring->entries[(ring->head + at) & (ring->capacity - 1)].actor : NULL;
}

/* Like runq_actor_at, for all rings of a held queue in sequence. Sets *is_beyond to whether `at` is past the last. */
struct actor *runq_inspect(const struct runq *q, uint32_t at, bool *is_beyond);

/* runq_position returns the FIFO's current end. runq_has_passed tests whether all work before it has been dequeued. If
 * the queue has lanes, it tests only that the same amount of work has been dequeued. */
uint32_t runq_position(struct runq *q);
bool runq_has_passed(struct runq *q, uint32_t position);

/* Returns the number of entries. It may be too low while another thread changes the queue. */
static inline uint32_t runq_count(const struct runq *q)
{
    /* Acquire order keeps this load before the following ones. */
    const uint32_t tail = __atomic_load_n(&q->fifo.tail, __ATOMIC_ACQUIRE);
    const uint32_t end = tail + __atomic_load_n(&q->arrivals.tail, __ATOMIC_ACQUIRE);
    const int32_t count = (int32_t)(end - __atomic_load_n(&q->fifo.head, __ATOMIC_RELAXED));
    return count > 0 ? (uint32_t)count : 0;
}

/* Like runq_count(q) == 0, but faster. Either answer may be wrong while another thread changes the queue. */
static ON_PATH bool runq_is_empty(const struct runq *q)
{
    return __atomic_load_n(&q->fifo.head, __ATOMIC_RELAXED) == __atomic_load_n(&q->fifo.tail, __ATOMIC_RELAXED) &&
           __atomic_load_n(&q->arrivals.tail, __ATOMIC_RELAXED) == 0;
}

/* Whether some entries are in no lane. Either answer may be wrong while another thread changes the queue. */
static ON_PATH bool runq_has_unsorted(const struct runq *q)
{
    return runq_count(q) != __atomic_load_n(&q->sorted, __ATOMIC_RELAXED);
}

/* Whether a lane is empty. Only the owner calls this, and need not hold the queue. Only the answer `true` is certain,
 * because a thief may empty a lane. */
static ON_PATH bool runq_lane_is_empty(const struct runq_lane *lane)
{
    return __atomic_load_n(&lane->fifo.head, __ATOMIC_RELAXED) == lane->fifo.tail;
}

/* Whether the queue is empty, shared and unlocked. If so, every later push sees the caller's earlier sequentially
 * consistent writes, because the lock is taken first, also to make the queue private. */
static inline bool runq_is_quiet(const struct runq *q)
{
    return atomic_load(&q->lock.locked) == 0 && atomic_load(&q->access) == RUNQ_SHARED && runq_count(q) == 0;
}

#endif
