/* Building blocks of the placement strategy `capped` (weighted rendezvous hashing with a cap), exported for tests.
 *
 * docs/internals/protocol.md defines them. They are part of the protocol, and must never change. Pure functions. */
#ifndef BASE_PLACEMENT_CAPPED_H
#define BASE_PLACEMENT_CAPPED_H

#include <stdint.h>

#include <mesh/bytes.h>

/* Returns the hash of a node's full name (`h` in protocol.md). Capability names are hashed with it too. */
uint64_t capped_hash(mesh_bytes name);

/* Returns a node's pseudo-random score for a shard, uniform over 64 bits. hash is the capped_hash of its name. */
uint64_t capped_score(uint64_t hash, uint32_t shard);

/* Returns 64 - log2(score) in units of 2^-32. The result is from 2 to 2^38, and never rises with the score. Divided by
 * a node's weight, it is that node's distance from the shard. */
uint64_t capped_length(uint64_t score);

/* Returns the maximum number of shards for a node of this weight; total is the sum of all weights. */
uint32_t capped_cap(uint32_t shards, uint32_t weight, uint32_t total);

#endif
