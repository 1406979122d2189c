/* The throttle of posts: limits the resends of all senders of a node to one receiver that is absent or overloaded.
 *
 * A back-off alone does not limit them, because each of 20,000 senders has its own. So a queue whose head the receiver
 * cannot take *waits* in that receiver's throttle, and so do the queues that come after it. A waiting queue sends no
 * copy until it is *released*, and each answer of the receiver releases a few queues. The copies thus grow with the
 * answers, whatever the speed of the receiver and the length of the backlog.
 *
 * A released sender may be busy or end, so nothing depends on it. Every waiting queue keeps its back-off, and one whose
 * pause ends sends a *probe* if the throttle has been quiet. A throttle decides only when a copy is sent. It exists
 * while a queue waits in it, so the limit on posts bounds the throttles too.
 *
 * The functions are thread-safe, but need ownership of the waiter's process. Call them without a lock. w is the
 * running worker. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_THROTTLE_H
#define ACTOR_DURABLE_POSTS_POSTS_THROTTLE_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct posts_throttle;
struct worker;

/* The throttles of a node. A zeroed struct has none. */
struct posts_throttles {
    struct spin lock; /* a leaf lock; guards the table, its throttles, and their waiters */
    /* The throttles, by the hash of the receiver. Receivers with equal hashes share a throttle. */
    struct hash_table table;
    /* The number of throttles. Relaxed: an outdated value only causes one more copy, or delays a release. */
    _Atomic uint32_t count;
};

/* The part of a queue of posts with which it waits in a throttle. */
struct posts_waiter {
    struct list link;
    struct posts_throttle *throttle; /* NULL if the queue does not wait */
    uint64_t process, receiver;      /* constant: the sender's number, and the receiver's hash */
};

/* Why a queue waits. */
struct posts_hold {
    /* The error of the last copy that the receiver has not taken; MESH_OK if the queue need not wait. */
    int error;
    /* The pause after a long wait. It spreads out the checks of many waiters, and so keeps them cheap. */
    uint64_t pause_ms;
};

/* Decides whether a queue that was not released may send its head now. If not, the queue waits in the throttle. */
struct posts_hold posts_throttle_admit(struct posts_throttles *all, struct worker *w, struct posts_waiter *waiter);

/* Records that the receiver has not taken the queue's head. The queue then waits, ahead of the others. */
void posts_throttle_on_refusal(struct posts_throttles *all, struct worker *w, struct posts_waiter *waiter, int error);

/* Records that the receiver has answered a head, and sends POSTS_RELEASED to the next waiters. */
void posts_throttle_on_answer(struct posts_throttles *all, struct worker *w, uint64_t receiver);

/* Ends the wait of a queue, if it waits. */
void posts_throttle_leave(struct posts_throttles *all, struct posts_waiter *waiter);

/* Frees the table of throttles. No queue may be waiting. */
void posts_throttles_fini(struct posts_throttles *all);

#endif
