/* Tests whether a set of shards of an Elixir node contains a shard. */
#ifndef TESTS_UNIT_CLUSTER_ELIXIR_SHARDS_H
#define TESTS_UNIT_CLUSTER_ELIXIR_SHARDS_H

#include "cluster/elixir/read.h"

static inline bool elixir_has(const struct elixir_shards *set, uint32_t shard)
{
    return set->bits[shard / 64] >> shard % 64 & 1;
}

#endif
