/* Lanes of posts: see posts_lanes.h. */
#include "durable/posts_lanes.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "durable/posts.h"

enum { POSTS_FIRST_ROOM = 4 };

/* ---- Lanes ---- */

static struct posts_lane **posts_chain(const struct posts *p, uint64_t hash)
{
    return &p->chains[hash & (p->room - 1)];
}

static void posts_grow(struct posts *p)
{
    const struct posts old = *p;
    p->room = old.room == 0 ? POSTS_FIRST_ROOM : 2 * old.room;
    p->chains = must_calloc(p->room, sizeof(struct posts_lane *));
    for (uint32_t i = 0; i < old.room; i++)
        for (struct posts_lane *next, *lane = old.chains[i]; lane != NULL; lane = next) {
            next = lane->in_chain;
            struct posts_lane **chain = posts_chain(p, lane->hash);
            lane->in_chain = *chain;
            *chain = lane;
        }
    free((void *)old.chains);
}

struct posts_lane *posts_lane_to(struct posts *p, struct siphash_key hash_key, mesh_bytes key)
{
    const uint64_t hash = siphash13(hash_key, key.data, key.len);
    if (p->lanes == p->room)
        posts_grow(p);
    struct posts_lane **chain = posts_chain(p, hash);
    for (struct posts_lane *lane = *chain; lane != NULL; lane = lane->in_chain)
        if (lane->key_len == key.len && memcmp(lane->key, key.data, key.len) == 0)
            return lane;
    struct posts_lane *lane = malloc(sizeof *lane + key.len);
    if (lane == NULL)
        return NULL;
    *lane = (struct posts_lane){.in_chain = *chain, .last = &lane->first, .hash = hash, .key_len = key.len};
    memcpy(lane->key, key.data, key.len);
    *chain = lane;
    p->lanes++;
    return lane;
}

void posts_drop_lane(struct posts *p, struct posts_lane *lane)
{
    struct posts_lane **at = posts_chain(p, lane->hash);
    while (*at != lane)
        at = &(*at)->in_chain;
    *at = lane->in_chain;
    p->lanes--;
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

/* The first post of a lane is done. */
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

void posts_free(struct posts *posts)
{
    if (posts == NULL)
        return;
    for (uint32_t i = 0; i < posts->room; i++)
        for (struct posts_lane *next, *lane = posts->chains[i]; lane != NULL; lane = next) {
            next = lane->in_chain;
            while (lane->first != NULL)
                posts_shift(posts, lane);
            free(lane);
        }
    free((void *)posts->chains);
    free(posts);
}
