/* The posts of a process that are under way, by their receivers: see posts.h. For posts.c alone, which decides. */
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
    struct posts_item *next;      /* in its lane */
    struct posts_item *next_step; /* of those that wait until their step is saved */
    struct posts_lane *lane;
    uint64_t number;
    uint64_t step;
    bool returned; /* the sender has it back: what follows waits until that is saved */
};

/* The posts to one receiver. */
struct posts_lane {
    struct hash_node hashed;
    struct posts_lane *next; /* of those that are ready, or paused */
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
    uint64_t step, saved; /* the one that runs, and the last that is saved; loaded posts are of step 0 */
    bool fresh;           /* the running step has items */
    struct posts_item *steps, **steps_last;
    struct posts_lane *ready, **ready_last;
    struct posts_lane *paused;
};

struct posts *posts_create(void);

/* The lane of a receiver, made if there is none. key: of posts_key. NULL: no memory. */
struct posts_lane *posts_lane_to(struct posts *p, struct siphash_key hash_key, mesh_bytes key);

/* Frees a lane that is empty. */
void posts_drop_lane(struct posts *p, struct posts_lane *lane);

/* Puts a post at the end of a lane, and takes the first one away. */
struct posts_item *posts_append(struct posts *p, struct posts_lane *lane, uint64_t number);
void posts_shift(struct posts *p, struct posts_lane *lane);

/* The item waits until the running step is saved. */
void posts_await_step(struct posts *p, struct posts_item *item);

#endif
