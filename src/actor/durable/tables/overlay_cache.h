/* The node's limit on the cached entries of all overlays (overlay.h).
 *
 * Each overlay keeps its own entries in order of use, so a hit touches nothing that workers share. The thread that
 * takes the total over the limit evicts from the overlays in rotation, and passes over a small one that was used since
 * its last turn. So idle processes give up their rows, and one long scan does not displace those of busy ones. */
#ifndef ACTOR_DURABLE_TABLES_OVERLAY_CACHE_H
#define ACTOR_DURABLE_TABLES_OVERLAY_CACHE_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct overlay;

/* The counters are relaxed: they order no other data. */
struct overlay_cache {
    uint64_t max_bytes; /* constant */
    _Atomic uint64_t bytes, evictions, loads;
    /* While this is positive, the node has evicted rows that were read ahead in vain, and reads ahead less. It is the
     * node's counterpart of a negative overlay_table.misses. */
    _Atomic int32_t waste;
    struct spin lock;     /* guards the next two members. While it is held, an overlay's lock may only be tried */
    struct list overlays; /* the overlays that may have cached entries, in the order of their turns for eviction */
    size_t count;
};

/* A max_bytes of 0 selects the default. */
void overlay_cache_init(struct overlay_cache *cache, uint64_t max_bytes);

/* Releases an overlay's lock, and then evicts entries of any overlay until the cache is within its limit. The caller
 * holds no other lock. */
void overlay_unlock(struct overlay *o);

/* Removes an overlay that is about to be freed, and waits for a thread that is evicting from it. */
void overlay_cache_remove(struct overlay *o);

#endif
