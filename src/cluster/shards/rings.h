/* LRU cache of placement rings, shared by capabilities with the same nodes, weights, strategy and shard count.
 *
 * A ring of 4,096 shards on 1,000 nodes takes milliseconds to build. Rings of MESH_CUSTOM are not cached. Several
 * clusters may share a cache, but it is not thread-safe. */
#ifndef CLUSTER_SHARDS_RINGS_H
#define CLUSTER_SHARDS_RINGS_H

#include "base/placement/ring.h"

enum { RINGS_MAX = 8 };

struct rings {
    struct cached_ring {
        struct ring *ring; /* NULL: unused */
        uint64_t view;
        uint64_t used; /* the value of `lookups` when this ring was last used */
        enum mesh_strategy strategy;
    } cached[RINGS_MAX];
    uint64_t lookups;
    uint64_t built;
};

/* Releases the cached rings. A zeroed struct is an empty cache. */
void rings_fini(struct rings *r);

/* Returns a reference to the ring that ring_create would build, or NULL if memory is exhausted. `view` is a hash of the
 * nodes' names and weights, and serves as the cache key. */
struct ring *rings_get(struct rings *r, uint64_t view, enum mesh_strategy strategy, const mesh_bytes *nodes,
                       const uint32_t *weights, size_t count, uint32_t shards);

#endif
