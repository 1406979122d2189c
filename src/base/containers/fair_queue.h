/* An intrusive queue in which one tenant's flood of items does not delay the items of others.
 *
 * The items of a tenant form a *line*, and keep their order. The queue alternates between its oldest item and the lines
 * in rotation. So a short line is served soon, and no item waits more than twice as long as in the order of arrival.
 * It allocates nothing, and the caller serializes all calls. */
#ifndef BASE_CONTAINERS_FAIR_QUEUE_H
#define BASE_CONTAINERS_FAIR_QUEUE_H

#include <stdint.h>

#include "base/util/list.h"

enum { FAIR_QUEUE_CHAINS = 128 };

/* Set `tenant` to a keyed hash. The rest is private. */
struct fair_item {
    uint64_t tenant;
    struct list by_age, line; /* the line is a ring without a head */

    /* Only in the first item of a line. */
    uint32_t length;
    struct list turn;
    struct fair_item *chained;
};

/* A zeroed queue is empty. */
struct fair_queue {
    uint32_t count; /* callers may read it */
    bool rotates;   /* at the next pop */
    struct list by_age, turns;
    struct fair_item *chains[FAIR_QUEUE_CHAINS]; /* the first items of the lines, by tenant */
};

void fair_queue_push(struct fair_queue *q, struct fair_item *item);

/* Returns the number of a tenant's items. */
uint32_t fair_queue_held(struct fair_queue *q, uint64_t tenant);

/* These return NULL if the queue is empty. */
struct fair_item *fair_queue_oldest(const struct fair_queue *q);
struct fair_item *fair_queue_pop_oldest(struct fair_queue *q);
struct fair_item *fair_queue_pop(struct fair_queue *q);

#endif
