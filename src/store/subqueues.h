/* Subqueues: extensions of a store's queue, so that workers (scheduler threads) do not share a lock for each save.
 *
 * The first save of a worker goes into the queue under the store's lock, which opens the worker's subqueue. Its next
 * saves go into the subqueue, and touch only that cache line. Whoever takes or counts the queue first closes all
 * subqueues and appends their saves. So a subqueue is open only while the queue has an older save, for which the store
 * thread has been woken and the clocks of stalls and stops run. A save in a subqueue never needs its worker again. */
#ifndef STORE_SUBQUEUES_H
#define STORE_SUBQUEUES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/util/threads/lock.h"
#include "store/store.h"

enum { STORE_SUBQUEUES = 64 }; /* one for each bit of store->queue.open_mask; further workers share subqueues */

struct store_subqueue {
    _Alignas(64) struct spin lock; /* guards the other fields; taken after the store's lock */
    uint32_t count;
    struct store_save *first, **last; /* `last` is NULL while the subqueue is closed */
};

/* Like store_put, through the subqueue of the worker with this index. The save may overtake those in the others. */
void store_put_in_subqueue(struct store *store, uint32_t worker, struct store_save *save);

/* Appends a save. Returns false if the subqueue is closed. */
static inline bool store_subqueue_add(struct store_subqueue *subqueue, struct store_save *save)
{
    spin_lock(&subqueue->lock);
    const bool is_open = subqueue->last != NULL;
    if (is_open) {
        save->next = NULL;
        *subqueue->last = save;
        subqueue->last = &save->next;
        subqueue->count++;
    }
    spin_unlock(&subqueue->lock);
    return is_open;
}

static inline void store_subqueue_open(struct store_subqueue *subqueue)
{
    spin_lock(&subqueue->lock);
    if (subqueue->last == NULL)
        subqueue->last = &subqueue->first;
    spin_unlock(&subqueue->lock);
}

/* Closes a subqueue, and moves its saves to the list whose last link is *tail. Returns their number. */
static inline uint32_t store_subqueue_close(struct store_subqueue *subqueue, struct store_save ***tail)
{
    spin_lock(&subqueue->lock);
    const uint32_t count = subqueue->count;
    if (count > 0) {
        **tail = subqueue->first;
        *tail = subqueue->last;
    }
    subqueue->count = 0;
    subqueue->last = NULL;
    spin_unlock(&subqueue->lock);
    return count;
}

#endif
