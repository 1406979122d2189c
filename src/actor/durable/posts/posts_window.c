/* The window of posts to one receiver: see posts_window.h. */
#include "actor/durable/posts/posts_window.h"

#include <assert.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/runtime/runtime.h"
#include "base/util/minmax.h"

enum {
    POSTS_WEIGHT_BYTES = 8192,
    POSTS_WINDOW_GROWTH = 4,  /* for each acknowledged post, so five times in a round trip */
    POSTS_MAILBOX_SHARE = 8,  /* each acknowledgement takes a place in the sender's mailbox */
    POSTS_NODE_WEIGHT = 8192, /* an eighth of the requests that may wait for one peer */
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
    struct posts *p = g->posts;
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
