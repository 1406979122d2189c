/* The throttle of posts: limits the resends of all senders of a node to one receiver that is absent or overloaded.
 *
 * A back-off alone does not, because each of 20,000 senders has its own. So a queue whose head the receiver cannot take
 * *waits* in that receiver's throttle, and so do the queues that come after it. A waiting queue sends no copy until it
 * is *released*, which each answer of the receiver does for a few. The copies thus grow with the answers, whatever the
 * speed of the receiver and the length of the backlog.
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

/* The throttles of a node. Zeroed at first. */
struct posts_throttles {
    struct spin lock;        /* a leaf; guards the table, its throttles, and their waiters */
    struct hash_table table; /* by the hash of the receiver. Receivers with equal hashes share a throttle */
    _Atomic uint32_t count;  /* of the table. Relaxed: an outdated value causes one copy more, or delays a release */
};

/* The part of a queue that waits. */
struct posts_waiter {
    struct list link;
    struct posts_throttle *throttle; /* NULL: it does not wait */
    uint64_t process, receiver;      /* constant: the sender's number, and the receiver's hash */
};

/* Why a queue waits. */
struct posts_hold {
    int error;         /* of the latest copy that the receiver has not taken; MESH_OK: the queue does not wait */
    uint64_t pause_ms; /* for a long wait. It spreads the checks of many waiters, and keeps them cheap */
};

/* Decides whether a queue that was not released sends its head now. If not, it waits. */
struct posts_hold posts_throttle_admit(struct posts_throttles *all, struct worker *w, struct posts_waiter *waiter);

/* The receiver has not taken the queue's head, so the queue waits, ahead of the others. */
void posts_throttle_on_refusal(struct posts_throttles *all, struct worker *w, struct posts_waiter *waiter, int error);

/* The receiver has answered a head. Sends POSTS_RELEASED to the next waiters. */
void posts_throttle_on_answer(struct posts_throttles *all, struct worker *w, uint64_t receiver);

/* Ends the wait of a queue, if it waits. */
void posts_throttle_leave(struct posts_throttles *all, struct posts_waiter *waiter);

/* No queue may wait. */
void posts_throttles_fini(struct posts_throttles *all);

#endif
