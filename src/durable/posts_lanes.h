/* In-memory queues of a durable process's unacknowledged posts (exactly-once casts), one queue per receiver. This is
 * only the data structure; posts.c decides when to send. */
#ifndef DURABLE_POSTS_LANES_H
#define DURABLE_POSTS_LANES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/hash_table.h"
#include "base/siphash.h"

enum posts_state { LANE_IDLE, LANE_READY, LANE_SENT, LANE_PAUSED };

struct posts_item {
    struct posts_item *next;      /* in its queue */
    struct posts_item *next_step; /* in the list of items whose step is not yet saved */
    struct posts_lane *lane;
    uint64_t number;
    uint64_t step;
    bool returned; /* returned to the sender; later posts wait until that is saved */
};

/* The posts to one receiver. */
struct posts_lane {
    struct hash_node hashed;
    struct posts_lane *next; /* in the ready or the paused list */
    struct posts_item *first, **last;
    enum posts_state state;
    uint32_t failures;
    uint64_t again_ns;
    size_t key_len;
    char key[]; /* posts_key */
};

struct posts {
    struct hash_table lanes;
    uint32_t count, sent;
    uint64_t step, saved; /* the running step and the last saved step; loaded posts have step 0 */
    bool fresh;           /* the running step has added items */
    struct posts_item *steps, **steps_last;
    struct posts_lane *ready, **ready_last;
    struct posts_lane *paused;
};

struct posts *posts_create(void);

/* Finds or creates the queue of a receiver. key: from posts_key. Returns NULL if out of memory. */
struct posts_lane *posts_lane_to(struct posts *p, struct siphash_key hash_key, mesh_bytes key);

/* Frees an empty queue. */
void posts_drop_lane(struct posts *p, struct posts_lane *lane);

/* Append a post to a queue; remove and free its head. */
struct posts_item *posts_append(struct posts *p, struct posts_lane *lane, uint64_t number);
void posts_shift(struct posts *p, struct posts_lane *lane);

/* Makes the item wait until the running step is saved. */
void posts_await_step(struct posts *p, struct posts_item *item);

#endif
