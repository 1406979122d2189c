/* An intrusive queue in which many items of one tenant (a user or client) do not delay the items of others.
 *
 * The items of a tenant form a *line*, and keep their order. Pops alternate between taking the oldest item of all, and
 * taking the first item of each line in turn. So a short line is served soon, and no item waits more than twice as long
 * as it would in a FIFO. The queue allocates nothing, and the caller serializes all calls. */
#ifndef BASE_CONTAINERS_FAIR_QUEUE_H
#define BASE_CONTAINERS_FAIR_QUEUE_H

#include <stdint.h>

#include "base/util/list.h"

enum { FAIR_QUEUE_CHAINS = 128 };

/* Embedded in each element. The caller sets `tenant` to a keyed hash of the tenant; the other fields are private. */
struct fair_item {
    uint64_t tenant;
    struct list by_age, line; /* list links: by_age among all items, and line among the items of the same tenant */

    /* The fields below are valid only in a tenant's first item. */
    uint32_t length;
    struct list turn;
    struct fair_item *chained;
};

/* A zeroed queue is empty. */
struct fair_queue {
    uint32_t count; /* the number of items; callers may read it */
    bool rotates;   /* if true, the next pop serves the tenant whose turn it is; if false, the oldest item */
    struct list by_age, turns;
    struct fair_item *chains[FAIR_QUEUE_CHAINS]; /* a hash table that finds each tenant's first item */
};

void fair_queue_push(struct fair_queue *q, struct fair_item *item);

uint32_t fair_queue_held(struct fair_queue *q, uint64_t tenant);

/* These return the next item, or NULL if the queue is empty. The pop functions also remove it. */
struct fair_item *fair_queue_oldest(const struct fair_queue *q);
struct fair_item *fair_queue_pop_oldest(struct fair_queue *q);
struct fair_item *fair_queue_pop(struct fair_queue *q);

#endif
