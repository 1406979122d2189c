/* The most shards that the strategy `capped` gives to a node of a ring. */
#ifndef TESTS_RING_CAP_H
#define TESTS_RING_CAP_H

#include "base/placement/capped.h"
#include "base/placement/ring.h"

static inline uint32_t ring_cap(const struct ring *ring, size_t node)
{
    uint32_t total = 0;
    for (size_t i = 0; i < ring_nodes(ring); i++)
        total += ring_weight(ring, i);
    return capped_cap(ring_shards(ring), ring_weight(ring, node), total);
}

#endif
