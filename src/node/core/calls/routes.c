/* Insertion and lookup in the lock-free cache that maps a shard to the peer node that holds it. */
#include "node/core/calls/routes.h"

#include <assert.h>

#include "base/util/hot_path.h"

static _Atomic uint64_t *routes_cell(struct routes *routes, uint32_t index, uint32_t shard)
{
    return &routes->cells[(shard + index * ROUTES_CLASS_STEP) % (1u << ROUTES_CELL_BITS)];
}

/* Returns the generation and the tag of a cache entry, with 0 in place of its peer slot. */
static uint64_t routes_entry(uint64_t state, uint32_t index, uint32_t shard)
{
    uint64_t tag = (uint64_t)index << (ROUTES_SHARD_BITS - ROUTES_CELL_BITS) | shard >> ROUTES_CELL_BITS;
    return ((state >> 1) << ROUTES_TAG_BITS | tag) << ROUTES_SLOT_BITS;
}

_Static_assert(CLASS_INDEXES << (ROUTES_SHARD_BITS - ROUTES_CELL_BITS) == 1 << ROUTES_TAG_BITS,
               "the tag must fit every class and shard");

void routes_store(struct routes *routes, const struct class *class, uint32_t shards, uint32_t shard, uint16_t slot)
{
    const uint32_t index = class_index_of(class);
    uint64_t state = routes_state(routes);
    if (state == 0 || index == CLASS_UNLISTED) /* many classes share CLASS_UNLISTED, so it cannot be a key */
        return;
    assert(shard < shards && slot < 1u << ROUTES_SLOT_BITS);
    atomic_store_explicit(&routes->shards[index], (state >> 1) << ROUTES_SHARD_BITS | (shards - 1),
                          memory_order_relaxed);
    atomic_store_explicit(routes_cell(routes, index, shard), routes_entry(state, index, shard) | slot,
                          memory_order_relaxed);
}

ON_PATH uint16_t routes_find(struct routes *routes, const struct class *class, uint32_t hash)
{
    const uint32_t index = class_index_of(class);
    uint64_t state = routes_state(routes);
    uint64_t shards = atomic_load_explicit(&routes->shards[index], memory_order_relaxed);
    if (state == 0 || shards >> ROUTES_SHARD_BITS != state >> 1)
        return 0;
    uint32_t shard = hash % ((uint32_t)(shards % (1u << ROUTES_SHARD_BITS)) + 1);
    uint64_t entry = atomic_load_explicit(routes_cell(routes, index, shard), memory_order_relaxed);
    uint64_t slot = entry ^ routes_entry(state, index, shard);
    return slot < 1u << ROUTES_SLOT_BITS ? (uint16_t)slot : 0;
}
