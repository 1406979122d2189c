/* Per-receiver queues of a process's unacknowledged posts. */
#include "durable/posts_lanes.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/container_of.h"
#include "durable/posts.h"

struct posts_lane *posts_lane_to(struct posts *p, struct siphash_key hash_key, mesh_bytes key)
{
    const uint64_t hash = siphash13(hash_key, key.data, key.len);
    for (struct hash_node *n = hash_table_find(&p->lanes, hash); n != NULL; n = hash_table_find_next(n)) {
        struct posts_lane *lane = container_of(n, struct posts_lane, hashed);
        if (bytes_equal((mesh_bytes){lane->key, lane->key_len}, key))
            return lane;
    }
    struct posts_lane *lane = malloc(sizeof *lane + key.len);
    if (lane == NULL)
        return NULL;
    *lane = (struct posts_lane){.hashed.hash = hash, .last = &lane->first, .key_len = key.len};
    memcpy(lane->key, key.data, key.len);
    hash_table_must_add(&p->lanes, &lane->hashed);
    return lane;
}

void posts_drop_lane(struct posts *p, struct posts_lane *lane)
{
    hash_table_remove(&p->lanes, &lane->hashed);
    free(lane);
}

struct posts_item *posts_append(struct posts *p, struct posts_lane *lane, uint64_t number)
{
    struct posts_item *item = must_calloc(1, sizeof *item);
    *item = (struct posts_item){.lane = lane, .number = number};
    *lane->last = item;
    lane->last = &item->next;
    p->count++;
    return item;
}

void posts_shift(struct posts *p, struct posts_lane *lane)
{
    struct posts_item *item = lane->first;
    lane->first = item->next;
    if (lane->first == NULL)
        lane->last = &lane->first;
    p->count--;
    free(item);
}

void posts_await_step(struct posts *p, struct posts_item *item)
{
    item->step = p->step;
    item->next_step = NULL;
    *p->steps_last = item;
    p->steps_last = &item->next_step;
    p->fresh = true;
}

struct posts *posts_create(void)
{
    struct posts *p = must_calloc(1, sizeof *p);
    p->step = 1;
    p->steps_last = &p->steps;
    p->ready_last = &p->ready;
    return p;
}

bool posts_are_sent(const struct posts *posts)
{
    return posts != NULL && posts->sent > 0;
}

static void posts_free_lane(struct hash_node *node)
{
    struct posts_lane *lane = container_of(node, struct posts_lane, hashed);
    for (struct posts_item *next, *item = lane->first; item != NULL; item = next) {
        next = item->next;
        free(item);
    }
    free(lane);
}

void posts_free(struct posts *posts)
{
    if (posts == NULL)
        return;
    hash_table_fini(&posts->lanes, posts_free_lane);
    free(posts);
}
