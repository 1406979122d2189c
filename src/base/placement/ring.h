/* A placement ring: the owner of every shard, for one set of nodes and one strategy.
 *
 * A ring is immutable and reference-counted, so any thread may use it without a lock. It is a pure function of the
 * arguments of ring_create. Nodes are indexed in the bytewise order of their names. */
#ifndef BASE_PLACEMENT_RING_H
#define BASE_PLACEMENT_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/placement.h>

#define RING_NODES_MAX 1024
#define RING_SHARDS_MAX 65536
#define RING_WEIGHT_MAX 100
#define RING_NAME_MAX_BYTES 1020 /* a node name is an atom: up to 255 characters of 4 bytes each */

struct ring;

/* Returns a strategy's name in the configuration and on the wire, or NULL for an unknown value. */
const char *ring_strategy_name(enum mesh_strategy which);

/* Builds a ring with one reference, for the caller. For `capped`, the time is proportional to shards * count.
 *
 *  nodes, count  1 to RING_NODES_MAX names of 1 to RING_NAME_MAX_BYTES bytes, in any order; copied
 *  weights       1 to RING_WEIGHT_MAX for each node, or NULL for all 1; used only by `capped`
 *  shards        1 to RING_SHARDS_MAX
 *  place         for MESH_CUSTOM only; called with context before this returns
 *
 * Returns MESH_ENOMEM, or MESH_EINVAL if an argument or a result of place is out of range or two names are equal. */
int ring_create(enum mesh_strategy which, const mesh_bytes *nodes, const uint32_t *weights, size_t count,
                uint32_t shards, mesh_place_fn place, void *context, struct ring **out);

/* Adds a reference and returns ring. Some other reference must keep the ring alive during the call. */
struct ring *ring_hold(struct ring *ring);

/* Drops a reference; the last one frees the ring. NULL is allowed. */
void ring_release(struct ring *ring);

size_t ring_nodes(const struct ring *ring);
uint32_t ring_shards(const struct ring *ring);

/* Returns the index of a shard's owner. shard must be below ring_shards. */
uint16_t ring_owner(const struct ring *ring, uint32_t shard);

/* These return a node's name (valid as long as the ring), weight and number of shards. node is below ring_nodes. */
mesh_bytes ring_name(const struct ring *ring, size_t node);
uint32_t ring_weight(const struct ring *ring, size_t node);
uint32_t ring_owned(const struct ring *ring, size_t node);

/* Returns whether the ring has a node of this name, and if so sets *node to its index. */
bool ring_find(const struct ring *ring, mesh_bytes name, size_t *node);

#endif
