/* Interface of a placement strategy: a pure function that assigns every shard to a node. ring.c validates its input. */
#ifndef BASE_PLACEMENT_STRATEGY_H
#define BASE_PLACEMENT_STRATEGY_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/placement.h>

/* The validated arguments of ring_create. */
struct placement_input {
    const mesh_bytes *names; /* the names of the nodes, sorted bytewise and without duplicates */
    const uint32_t *weights; /* the weight of each node, from 1 to RING_WEIGHT_MAX, in the order of `names` */
    size_t count;
    uint32_t shards;
    mesh_place_fn place; /* the application's placement function, used only by MESH_CUSTOM; may be NULL */
    void *context;
};

struct strategy {
    const char *name; /* the strategy's name in the configuration and on the wire */

    /* Writes the index of each shard's node to `owners`. After MESH_EINVAL or MESH_ENOMEM, the array is undefined. */
    int (*place)(const struct placement_input *p, uint16_t *owners);
};

extern const struct strategy strategy_capped;

/* Returns the strategy that a public enum value names, or NULL for an unknown value. */
const struct strategy *strategy_of(enum mesh_strategy which);

#endif
