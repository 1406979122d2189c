/* Insertion and lookup in the lock-free cache that maps a shard to the peer node that holds it. */
#include "node/core/calls/route_cache.h"

#include <assert.h>

#include "base/util/hot_path.h"

static _Atomic uint64_t *route_cache_cell(struct route_cache *cache, uint32_t index, uint32_t shard)
{
    return &cache->cells[(shard + index * ROUTE_CACHE_CLASS_STEP) % (1u << ROUTE_CACHE_CELL_BITS)];
}

/* Returns the generation and the tag of a cache entry, with 0 in place of its peer slot. */
static uint64_t route_cache_entry(uint64_t state, uint32_t index, uint32_t shard)
{
    uint64_t tag = (uint64_t)index << (ROUTE_CACHE_SHARD_BITS - ROUTE_CACHE_CELL_BITS) | shard >> ROUTE_CACHE_CELL_BITS;
    return ((state >> 1) << ROUTE_CACHE_TAG_BITS | tag) << ROUTE_CACHE_SLOT_BITS;
}

_Static_assert(CLASS_INDEXES << (ROUTE_CACHE_SHARD_BITS - ROUTE_CACHE_CELL_BITS) == 1 << ROUTE_CACHE_TAG_BITS,
               "the tag must fit every class and shard");

void route_cache_store(struct route_cache *cache, const struct class *class, uint32_t shards, uint32_t shard,
                       uint16_t slot)
{
    const uint32_t index = class_index_of(class);
    uint64_t state = route_cache_state(cache);
    if (state == 0 || index == CLASS_UNLISTED) /* many classes share CLASS_UNLISTED, so it cannot be a key */
        return;
    assert(shard < shards && slot < 1u << ROUTE_CACHE_SLOT_BITS);
    atomic_store_explicit(&cache->shards[index], (state >> 1) << ROUTE_CACHE_SHARD_BITS | (shards - 1),
                          memory_order_relaxed);
    atomic_store_explicit(route_cache_cell(cache, index, shard), route_cache_entry(state, index, shard) | slot,
                          memory_order_relaxed);
}

ON_PATH uint16_t route_cache_find(struct route_cache *cache, const struct class *class, uint32_t hash)
{
    const uint32_t index = class_index_of(class);
    uint64_t state = route_cache_state(cache);
    uint64_t shards = atomic_load_explicit(&cache->shards[index], memory_order_relaxed);
    if (state == 0 || shards >> ROUTE_CACHE_SHARD_BITS != state >> 1)
        return 0;
    uint32_t shard = hash % ((uint32_t)(shards % (1u << ROUTE_CACHE_SHARD_BITS)) + 1);
    uint64_t entry = atomic_load_explicit(route_cache_cell(cache, index, shard), memory_order_relaxed);
    uint64_t slot = entry ^ route_cache_entry(state, index, shard);
    return slot < 1u << ROUTE_CACHE_SLOT_BITS ? (uint16_t)slot : 0;
}
