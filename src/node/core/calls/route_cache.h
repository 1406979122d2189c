/* Lock-free cache of the peer that each shard's requests go to.
 *
 * The cache is closed while the runner is active, and every request then consults the cluster under the lock. When the
 * runner goes idle it reopens the cache, with a new *generation* if anything changed. Routes change only through the
 * runner (docs/internals/protocol.md, rules 1 to 8), so an entry is valid as long as its generation is current, and
 * nothing is ever deleted. Shards with a process still busy on another node are not cached, since their route depends
 * on the id.
 *
 * The cache may close while a thread is encoding a request, so the thread checks again after pending_reserve. From then
 * on, link_await_reservations holds back the messages that must follow the request.
 *
 * The table is direct-mapped, and an entry is one atomic word. */
#ifndef NODE_CORE_CALLS_ROUTE_CACHE_H
#define NODE_CORE_CALLS_ROUTE_CACHE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/classes.h"

enum {
    /* An entry's fields, from the lowest bit: peer slot, tag, generation. The tag and the cell's index together
     * identify the class and the shard. */
    ROUTE_CACHE_SLOT_BITS = 10,
    ROUTE_CACHE_TAG_BITS = 15,
    ROUTE_CACHE_CELL_BITS = 14,
    ROUTE_CACHE_SHARD_BITS = 16,   /* the width of the field that stores a shard count minus 1 */
    ROUTE_CACHE_CLASS_STEP = 4133, /* offset between the cells of consecutive classes */
};

struct route_cache {
    _Atomic uint64_t state; /* 0 while closed; otherwise 2 × generation, plus 1 if route_cache_serves is true */
    uint64_t generation;    /* the latest generation of the cache; guarded by membership->lock */
    _Atomic uint64_t cells[1 << ROUTE_CACHE_CELL_BITS];
    _Atomic uint64_t shards[CLASS_INDEXES]; /* by class index: the generation, and the shard count minus 1 */
};

/* Closes the cache. Relaxed: a request that still sees it open just counts as earlier. Requires the lock. */
static inline void route_cache_close(struct route_cache *cache)
{
    atomic_store_explicit(&cache->state, 0, memory_order_relaxed);
}

/* Opens the cache. `invalidate` starts a new generation, and `serves` sets the result of route_cache_serves. Release:
 * pairs with the acquire in route_cache_state, and publishes the pending-call tables. Requires the lock. */
static inline void route_cache_open(struct route_cache *cache, bool invalidate, bool serves)
{
    cache->generation += invalidate || cache->generation == 0;
    atomic_store_explicit(&cache->state, cache->generation << 1 | serves, memory_order_release);
}

static inline uint64_t route_cache_state(struct route_cache *cache)
{
    return atomic_load_explicit(&cache->state, memory_order_acquire);
}

/* Whether the cache has changed since route_cache_state returned `state`. Call it with a reservation, or a locked part
 * of the pending-call table. A recall waits for such senders, so the request is either sent before it or rerouted. */
static inline bool route_cache_has_changed(struct route_cache *cache, uint64_t state)
{
    return __builtin_expect(route_cache_state(cache) != state, 0);
}

/* Whether the cache is open, this node may run processes, and no shard is paused. Any thread. */
static inline bool route_cache_serves(struct route_cache *cache)
{
    return (route_cache_state(cache) & 1) != 0;
}

/* Caches the peer number (slot) of a shard, if the cache is open. `shards` is the shard count. Requires the lock. */
void route_cache_store(struct route_cache *cache, const struct class *class, uint32_t shards, uint32_t shard,
                       uint16_t slot);

/* Returns the cached peer slot for an id's hash, or 0 on a miss or if the cache is closed. Any thread. */
uint16_t route_cache_find(struct route_cache *cache, const struct class *class, uint32_t hash);

#endif
