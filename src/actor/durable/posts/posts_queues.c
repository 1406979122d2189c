/* Per-receiver queues of a process's unacknowledged posts (exactly-once casts), and their windows. */
#include "actor/durable/posts/posts_queues.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"

struct posts_queue *posts_get_queue(struct posts *p, struct siphash_key hash_key, mesh_bytes key)
{
    const uint64_t hash = siphash13(hash_key, key.data, key.len);
    for (struct hash_node *n = hash_table_find(&p->queues, hash); n != NULL; n = hash_table_find_next(n)) {
        struct posts_queue *queue = container_of(n, struct posts_queue, hashed);
        if (bytes_equal((mesh_bytes){queue->key, queue->key_len}, key))
            return queue;
    }
    struct posts_queue *queue = must_calloc(1, sizeof *queue + key.len);
    *queue = (struct posts_queue){.hashed.hash = hash, .last = &queue->first, .key_len = key.len};
    queue->waiter = (struct posts_waiter){.process = p->process, .receiver = hash};
    memcpy(queue->key, key.data, key.len);
    hash_table_must_add(&p->queues, &queue->hashed);
    return queue;
}

void posts_drop_queue(struct posts *p, struct posts_queue *queue)
{
    assert(queue->waiter.throttle == NULL);
    hash_table_remove(&p->queues, &queue->hashed);
    free(queue);
}

struct posts_item *posts_append(struct posts *p, struct posts_queue *queue, uint64_t number)
{
    struct posts_item *item = must_calloc(1, sizeof *item);
    *item = (struct posts_item){.queue = queue, .number = number};
    *queue->last = item;
    queue->last = &item->next;
    p->count++;
    return item;
}

void posts_pop(struct posts *p, struct posts_queue *queue)
{
    struct posts_item *item = queue->first;
    assert(item->weight == 0);
    queue->first = item->next;
    if (queue->newest_sent == item)
        queue->newest_sent = NULL;
    if (queue->first == NULL)
        queue->last = &queue->first;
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

void posts_truncate(struct posts *p, struct posts_item **from)
{
    struct posts_item *dropped = *from;
    *from = NULL;
    p->steps_last = from;
    for (struct posts_item *item = dropped; item != NULL; item = item->next_step) {
        if (item->queue == NULL) /* the item has already left its queue together with an earlier one */
            continue;
        struct posts_item **at = &item->queue->first;
        while (*at != item)
            at = &(*at)->next;
        *at = NULL;
        item->queue->last = at;
        for (struct posts_item *later = item; later != NULL; later = later->next)
            later->queue = NULL;
    }
    for (struct posts_item *next; dropped != NULL; dropped = next) {
        next = dropped->next_step;
        p->count--;
        free(dropped);
    }
}

struct posts *posts_create(struct posts_throttles *throttles, uint64_t process)
{
    struct posts *p = must_calloc(1, sizeof *p);
    p->throttles = throttles;
    p->process = process;
    p->step = 1;
    p->steps_last = &p->steps;
    p->ready_last = &p->ready;
    return p;
}

bool posts_are_pending(const struct posts *posts)
{
    return posts != NULL && posts->count > 0;
}

bool posts_are_in_flight(const struct posts *posts)
{
    return posts != NULL && posts->in_flight > 0;
}

bool posts_are_waiting(const struct posts *posts)
{
    return posts_are_pending(posts) && posts->has_waited;
}

bool posts_are_fresh(const struct posts *posts)
{
    return posts != NULL && posts->fresh;
}

static void posts_free_queue(struct hash_node *node)
{
    struct posts_queue *queue = container_of(node, struct posts_queue, hashed);
    for (struct posts_item *next, *item = queue->first; item != NULL; item = next) {
        next = item->next;
        free(item);
    }
    free(queue);
}

void posts_free(struct posts *posts)
{
    if (posts == NULL)
        return;
    if (posts->weight > 0)
        atomic_fetch_sub_explicit(posts->node_weight, posts->weight, memory_order_relaxed);
    for (struct hash_node *n = NULL; posts->has_waited && (n = hash_table_iterate(&posts->queues, n)) != NULL;)
        posts_throttle_leave(posts->throttles, &container_of(n, struct posts_queue, hashed)->waiter);
    hash_table_fini(&posts->queues, posts_free_queue);
    free(posts);
}

/* ---- The window ---- */

enum {
    POSTS_WEIGHT_BYTES = 8192,
    POSTS_WINDOW_GROWTH = 4, /* the growth for each acknowledged post, so fivefold in a round trip */
    /* Followers are limited to the sender's mailbox size divided by this, because each acknowledgement takes a place
     * there. */
    POSTS_MAILBOX_SHARE = 8,
    POSTS_NODE_WEIGHT = 8192, /* the node's limit: an eighth of the requests that may wait for one peer */
};

static uint32_t posts_weight_of(size_t bytes)
{
    return (uint32_t)(1 + bytes / POSTS_WEIGHT_BYTES);
}

struct posts_item *posts_window_next(const struct posts *p, const struct posts_queue *queue)
{
    struct posts_item *item = queue->newest_sent != NULL ? queue->newest_sent->next : NULL;
    return item != NULL && item->weight == 0 && item->step <= p->saved && queue->weight < queue->window ? item : NULL;
}

/* The node's weight is relaxed: it orders no other data, and may pass its limit by a post for each worker. */
bool posts_window_enter(const struct gate *g, struct posts_item *item, size_t bytes)
{
    struct posts *p = g->process.posts;
    const uint32_t weight = posts_weight_of(bytes);
    assert(item->weight == 0);
    p->node_weight = &g->runtime->durable->posts_weight;
    if (item->queue->weight + weight > item->queue->window ||
        p->weight >= atomic_load_explicit(&g->class->max_mailbox, memory_order_relaxed) / POSTS_MAILBOX_SHARE ||
        atomic_load_explicit(p->node_weight, memory_order_relaxed) >= POSTS_NODE_WEIGHT)
        return false;
    item->weight = weight;
    item->queue->weight += weight;
    p->weight += weight;
    atomic_fetch_add_explicit(p->node_weight, weight, memory_order_relaxed);
    return true;
}

void posts_window_leave(struct posts *p, struct posts_item *item)
{
    if (item->weight == 0)
        return;
    assert(item->weight <= item->queue->weight && item->queue->weight <= p->weight);
    item->queue->weight -= item->weight;
    p->weight -= item->weight;
    atomic_fetch_sub_explicit(p->node_weight, item->weight, memory_order_relaxed);
    item->weight = 0;
}

void posts_window_widen(const struct gate *g, struct posts_queue *queue, size_t bytes)
{
    const uint32_t wider = queue->window + POSTS_WINDOW_GROWTH * posts_weight_of(bytes);
    queue->window = (uint32_t)min_u64(wider, g->runtime->durable->posts_window);
}

void posts_window_interrupt(struct posts_queue *queue)
{
    if (queue->newest_sent != NULL)
        queue->window /= 2;
    queue->newest_sent = NULL;
}
