/* The placement strategy `capped`, and its building blocks for tests. Pure functions. */
#ifndef BASE_PLACEMENT_CAPPED_H
#define BASE_PLACEMENT_CAPPED_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

/* Writes the index of each shard's node to `owners`. The arguments are those of ring_create, validated and sorted by
 * name. Returns MESH_ENOMEM on failure. */
int capped_place(const mesh_bytes *names, const uint32_t *weights, size_t nodes, uint32_t shards, uint16_t *owners);

/* Returns the hash of a node's full name (`h` in protocol.md). Capability names are hashed with it too. */
uint64_t capped_hash(mesh_bytes name);

/* Returns 64 - log2(score) in units of 2^-32. The result is from 2 to 2^38, and never rises with the score. Divided by
 * a node's weight, it is that node's distance from the shard. */
uint64_t capped_length(uint64_t score);

/* Returns the maximum number of shards for a node of this weight; total is the sum of all weights. */
uint32_t capped_cap(uint32_t shards, uint32_t weight, uint32_t total);

#endif
