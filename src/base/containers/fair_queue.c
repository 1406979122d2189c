/* A queue that serves its tenants (users or clients) in turn, so that a busy one cannot hold up the others. */
#include "base/containers/fair_queue.h"

#include <assert.h>

#include "base/util/container_of.h"

/* Finds a tenant's first item in the hash table, and returns the link to it. *link is NULL if the tenant has none. */
static struct fair_item **fair_queue_find(struct fair_queue *q, uint64_t tenant)
{
    struct fair_item **link = &q->chains[tenant % FAIR_QUEUE_CHAINS];
    while (*link != NULL && (*link)->tenant != tenant)
        link = &(*link)->chained;
    return link;
}

static void fair_queue_add_line(struct fair_queue *q, struct fair_item **link, struct fair_item *first, uint32_t length)
{
    first->length = length;
    first->chained = *link;
    *link = first;
    list_append(&q->turns, &first->turn);
}

void fair_queue_push(struct fair_queue *q, struct fair_item *item)
{
    struct fair_item **link = fair_queue_find(q, item->tenant);
    if (q->count++ == 0) {
        list_init(&q->by_age);
        list_init(&q->turns);
    }
    list_append(&q->by_age, &item->by_age);
    if (*link != NULL) {
        list_append(&(*link)->line, &item->line);
        (*link)->length++;
    } else {
        list_init(&item->line);
        fair_queue_add_line(q, link, item, 1);
    }
}

uint32_t fair_queue_held(struct fair_queue *q, uint64_t tenant)
{
    const struct fair_item *first = *fair_queue_find(q, tenant);
    return first != NULL ? first->length : 0;
}

/* Removes a tenant's first item. The tenant's other items move to the end of the round robin. */
static struct fair_item *fair_queue_take(struct fair_queue *q, struct fair_item *first)
{
    struct fair_item **link = fair_queue_find(q, first->tenant);
    assert(*link == first);
    *link = first->chained;
    if (first->length > 1)
        fair_queue_add_line(q, link, container_of(first->line.next, struct fair_item, line), first->length - 1);
    list_unlink(&first->turn);
    list_unlink(&first->line);
    list_unlink(&first->by_age);
    q->count--;
    return first;
}

struct fair_item *fair_queue_oldest(const struct fair_queue *q)
{
    return q->count > 0 ? container_of(q->by_age.next, struct fair_item, by_age) : NULL;
}

struct fair_item *fair_queue_pop_oldest(struct fair_queue *q)
{
    return q->count > 0 ? fair_queue_take(q, fair_queue_oldest(q)) : NULL;
}

struct fair_item *fair_queue_pop(struct fair_queue *q)
{
    const bool rotates = q->rotates && q->count > 0;
    q->rotates = !rotates;
    return rotates ? fair_queue_take(q, container_of(q->turns.next, struct fair_item, turn)) : fair_queue_pop_oldest(q);
}
