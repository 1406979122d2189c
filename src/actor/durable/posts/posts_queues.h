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
    struct posts_item *next;      /* the next item in its queue */
    struct posts_item *next_step; /* the next item in posts->steps, the list of those whose step is not saved */
    struct posts_queue *queue;
    uint64_t number;
    uint64_t step;
    uint32_t weight; /* the weight while the post is in flight as a follower (see below), else 0 */
    bool returned;   /* the post is returned to the sender; later posts wait until that is saved */
    bool is_reserved;
    bool is_untried; /* none of the copies that have ended can have reached a handler */
};

struct posts_queue {
    struct hash_node hashed;
    struct posts_queue *next; /* the next queue in posts->ready */
    struct posts_item *first, **last;
    struct posts_item *newest_sent; /* the posts up to this one are in flight; NULL if no follower may be sent */
    enum posts_state state;         /* the state of the queue's head */
    uint32_t failures;
    uint32_t window, weight; /* the limit on the weight of the followers in flight, and that weight */
    bool is_released;        /* the next head may be sent without asking the throttle */
    bool has_waited;         /* the queue has waited in a throttle, and may still be in it */
    struct posts_waiter waiter;
    uint64_t retry_ns;
    size_t key_len;
    char key[]; /* the receiver, as encoded by posts_key */
};

struct posts {
    struct hash_table queues;
    struct posts_throttles *throttles; /* the node's throttles */
    uint64_t process;                  /* the sender's process number */
    bool has_waited;                   /* one of the queues has waited in a throttle */
    uint32_t count, in_flight;         /* the number of posts, and of queues whose head is in flight */
    uint32_t weight;                   /* the weight of the followers in flight */
    _Atomic uint32_t *node_weight;     /* the node's total, which includes `weight`; NULL before the first follower */
    /* The numbers of the running step and of the last saved step. A post that need not wait for a save has the step
     * 0. */
    uint64_t step, saved;
    bool fresh;        /* the running step has added items */
    uint64_t reserved; /* the highest number above POSTS_RESERVED in this activation, or 0 */
    struct posts_item *steps, **steps_last;
    struct posts_queue *ready, **ready_last;
};

struct posts *posts_create(struct posts_throttles *throttles, uint64_t process);

/* Finds or creates the queue of a receiver, which `key` names in the encoding of posts_key. */
struct posts_queue *posts_get_queue(struct posts *p, struct siphash_key hash_key, mesh_bytes key);

/* Frees an empty queue, which does not wait in a throttle. */
void posts_drop_queue(struct posts *p, struct posts_queue *queue);

/* posts_append adds a post to a queue. posts_pop removes and frees the queue's head. */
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

/* Counts a post as a follower in flight. Returns false if its row of `bytes` bytes does not fit into the window. */
bool posts_window_enter(const struct gate *g, struct posts_item *item, size_t bytes);

/* Stops counting a post as a follower in flight. Does nothing if it is no follower. */
void posts_window_leave(struct posts *p, struct posts_item *item);

/* Widens the window, because the queue's head, of this size, was acknowledged with :more. */
void posts_window_widen(const struct gate *g, struct posts_queue *queue, size_t bytes);

/* Halves the window after a post was not handled, since the receiver will skip those behind it. No further follower is
 * sent until a head has been sent. */
void posts_window_interrupt(struct posts_queue *queue);

#endif
