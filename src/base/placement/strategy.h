/* Interface of a placement strategy: a pure function that assigns every shard to a node. ring.c validates its input. */
#ifndef BASE_PLACEMENT_STRATEGY_H
#define BASE_PLACEMENT_STRATEGY_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/placement.h>

/* The validated arguments of ring_create. */
struct placement_input {
    const mesh_bytes *names; /* sorted bytewise, without duplicates */
    const uint32_t *weights; /* 1 to RING_WEIGHT_MAX each, in the order of names */
    size_t count;
    uint32_t shards;
    mesh_place_fn place; /* MESH_CUSTOM only; may be NULL */
    void *context;
};

struct strategy {
    const char *name; /* as written in the configuration and on the wire */

    /* Writes each shard's owner. After MESH_EINVAL or MESH_ENOMEM, the array is undefined. */
    int (*place)(const struct placement_input *p, uint16_t *owners);
};

extern const struct strategy strategy_capped;

/* Returns NULL for an unknown value. */
const struct strategy *strategy_of(enum mesh_strategy which);

#endif
