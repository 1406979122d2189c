/* In-memory queues of a durable process's unacknowledged posts (exactly-once casts), one queue per receiver, and their
 * windows. This is only the data structure; posts.c decides when to send. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_QUEUES_H
#define ACTOR_DURABLE_POSTS_POSTS_QUEUES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "actor/durable/posts/posts_throttle.h"
#include "base/util/hash_table.h"
#include "base/util/siphash.h"

struct gate;

enum posts_state { POSTS_QUEUE_IDLE, POSTS_QUEUE_READY, POSTS_QUEUE_IN_FLIGHT, POSTS_QUEUE_PAUSED };

struct posts_item {
    struct posts_item *next;      /* in its queue */
    struct posts_item *next_step; /* in the list of items whose step is not yet saved */
    struct posts_queue *queue;
    uint64_t number;
    uint64_t step;
    uint32_t weight; /* while it is in flight as a follower (see below), else 0 */
    bool returned;   /* returned to the sender; later posts wait until that is saved */
    bool is_reserved;
    bool is_untried; /* no copy that has ended can have reached a handler */
};

struct posts_queue {
    struct hash_node hashed;
    struct posts_queue *next; /* in the ready list */
    struct posts_item *first, **last;
    struct posts_item *newest_sent; /* the posts up to it are in flight; NULL: no follower may be sent */
    enum posts_state state;         /* of its head */
    uint32_t failures;
    uint32_t window, weight; /* the limit for its followers in flight, and their weight */
    bool is_released;        /* its next head passes the throttle */
    bool has_waited;         /* in a throttle, so it may still be there */
    struct posts_waiter waiter;
    uint64_t retry_ns;
    size_t key_len;
    char key[]; /* posts_key */
};

struct posts {
    struct hash_table queues;
    struct posts_throttles *throttles; /* those of the node */
    uint64_t process;                  /* the sender's number */
    bool has_waited;                   /* one of its queues */
    uint32_t count, in_flight;         /* posts; queues whose head is in flight */
    uint32_t weight;                   /* of the followers in flight */
    _Atomic uint32_t *node_weight;     /* includes that; NULL before the first follower */
    uint64_t step, saved; /* the running step and the last saved step; a post that need not wait has step 0 */
    bool fresh;           /* the running step has added items */
    uint64_t reserved;    /* the highest number above POSTS_RESERVED in this activation; 0: none */
    struct posts_item *steps, **steps_last;
    struct posts_queue *ready, **ready_last;
};

struct posts *posts_create(struct posts_throttles *throttles, uint64_t process);

/* Finds or creates the queue of a receiver. key: from posts_key.  */
struct posts_queue *posts_get_queue(struct posts *p, struct siphash_key hash_key, mesh_bytes key);

/* Frees an empty queue, which does not wait in a throttle. */
void posts_drop_queue(struct posts *p, struct posts_queue *queue);

/* Append a post to a queue; remove and free its head. */
struct posts_item *posts_append(struct posts *p, struct posts_queue *queue, uint64_t number);
void posts_pop(struct posts *p, struct posts_queue *queue);

/* Frees the items from *from, a link in p->steps, to the end. They must be the newest of their queues. */
void posts_truncate(struct posts *p, struct posts_item **from);

/* Makes the item wait until the running step is saved. */
void posts_await_step(struct posts *p, struct posts_item *item);

/* ---- The window ----
 *
 * The window is how many *followers* a sender may have in flight behind the head of a receiver's queue. A follower
 * names its predecessor, and the receiver skips it unless that is the last post it has handled. So the window decides
 * only speed, never correctness. It opens when the receiver acknowledges a post with :more, and grows with each such
 * acknowledgement. A skipped follower halves it, and a failure of the head closes it. That keeps the skipped copies
 * proportional to the handled posts.
 *
 * Windows are measured in *weight*: one for each post, and one more for each 8 KiB of it. A queue, a process and the
 * node each have a limit. At a limit nothing is refused: a post is sent later, at the latest as the head.
 *
 * The functions need ownership of the sender. */

enum { POSTS_WINDOW_MAX = 256 };

/* Returns the post that could be sent as the queue's next follower, or NULL. Its predecessor is queue->newest_sent. */
struct posts_item *posts_window_next(const struct posts *p, const struct posts_queue *queue);

/* Counts that post as in flight, if a row of so many bytes fits. */
bool posts_window_enter(const struct gate *g, struct posts_item *item, size_t bytes);

/* Ends the flight of a post, if it is a follower. */
void posts_window_leave(struct posts *p, struct posts_item *item);

/* The head of the queue, of so many bytes, was acknowledged with :more. */
void posts_window_widen(const struct gate *g, struct posts_queue *queue, size_t bytes);

/* A post was not handled, so those behind it will be skipped. No further one is sent until a head is. */
void posts_window_interrupt(struct posts_queue *queue);

#endif
