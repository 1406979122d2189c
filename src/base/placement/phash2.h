/* A bit-exact erlang:phash2 for binaries, which maps an id to its shard as Elixir Mesh does.
 *
 * The algorithm is Bob Jenkins' hash of 1996 (make_hash2 in erts/emulator/beam, unchanged for binaries from OTP 25 to
 * 29). It is not keyed, so an attacker can choose ids of one shard. Pure functions. */
#ifndef BASE_PLACEMENT_PHASH2_H
#define BASE_PLACEMENT_PHASH2_H

#include <stdint.h>

#include <mesh/bytes.h>

/* Returns all 32 bits of a binary's hash. erlang:phash2(Bin) is its low 27 bits. */
uint32_t phash2_binary(mesh_bytes binary);

/* Returns erlang:phash2(Bin, Range), from 0 to range - 1. A range of 0 stands for 2^32. */
uint32_t phash2_range(mesh_bytes binary, uint32_t range);

#endif
