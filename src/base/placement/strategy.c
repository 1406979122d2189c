/* The placement strategies `modulo` and `custom`, and the lookup of a strategy by its public enum value. */
#include "base/placement/strategy.h"

#include <mesh/error.h>

/* Assigns shard s to the node with the index s % count, as Elixir Mesh's Mesh.Cluster.HashRing does. This ignores
 * weights and is perfectly even, but nearly every shard moves when a node joins or leaves. */
static int strategy_place_modulo(const struct placement_input *p, uint16_t *owners)
{
    for (uint32_t shard = 0; shard < p->shards; shard++)
        owners[shard] = (uint16_t)(shard % p->count);
    return MESH_OK;
}

/* Calls the application's function for each shard, and validates the result. */
static int strategy_place_custom(const struct placement_input *p, uint16_t *owners)
{
    if (p->place == NULL)
        return MESH_EINVAL;
    for (uint32_t shard = 0; shard < p->shards; shard++) {
        size_t node = p->place(p->context, shard, p->names, p->count);
        if (node >= p->count)
            return MESH_EINVAL;
        owners[shard] = (uint16_t)node;
    }
    return MESH_OK;
}

static const struct strategy strategy_modulo = {"modulo", strategy_place_modulo};
static const struct strategy strategy_custom = {"custom", strategy_place_custom};

const struct strategy *strategy_of(enum mesh_strategy which)
{
    switch (which) {
    case MESH_CAPPED:
        return &strategy_capped;
    case MESH_MODULO:
        return &strategy_modulo;
    case MESH_CUSTOM:
        return &strategy_custom;
    }
    return NULL;
}
