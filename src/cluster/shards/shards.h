/* Sets of shards: sorted arrays and bitmaps in memory, and their wire encoding. Pure functions.
 *
 * A set of a capability with S shards is encoded in the shorter of two forms, so it takes at most 1 + ceil(S / 8)
 * bytes:
 *
 *    0, then ranges      u16 first, u16 last (big-endian), ascending, not adjacent
 *    1, then a bitmap    ceil(S / 8) bytes; shard s is bit s % 8 (lowest first) of byte s / 8; no bit beyond S */
#ifndef CLUSTER_SHARDS_SHARDS_H
#define CLUSTER_SHARDS_SHARDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

/* A zeroed struct is the empty set. */
struct shards {
    uint16_t *at; /* the shard numbers, in strictly ascending order */
    uint32_t count, capacity;
};

/* Appends a shard, which must be greater than all in the set. */
void shards_push(struct shards *s, uint32_t shard);

static inline void shards_clear(struct shards *s)
{
    s->count = 0;
}

/* Frees the memory and leaves the empty set. */
void shards_fini(struct shards *s);

/* Declares an empty set that is freed at the end of its block. */
#define LOCAL_SHARDS(name) __attribute__((cleanup(shards_fini))) struct shards name = {NULL, 0, 0}

/* Returns the shard's index, or -1. */
int32_t shards_find(const struct shards *s, uint32_t shard);

/* Appends the encoding of s, a set of shards below total (1 to 65536), as raw bytes. May return MESH_ENOMEM. */
int shards_put(const struct shards *s, uint32_t total, mesh_buf *buf);

/* Decodes bytes into s. Returns MESH_EBADTERM unless they are a set of shards below total. */
int shards_read(mesh_bytes bytes, uint32_t total, struct shards *s);

static inline bool bit_get(const uint64_t *bits, uint32_t i)
{
    return bits[i / 64] >> i % 64 & 1;
}

static inline void bit_set(uint64_t *bits, uint32_t i)
{
    bits[i / 64] |= (uint64_t)1 << i % 64;
}

static inline void bit_clear(uint64_t *bits, uint32_t i)
{
    bits[i / 64] &= ~((uint64_t)1 << i % 64);
}

/* A list with one set of shards for each peer. */
struct peer_set {
    struct peer_set *next;
    uint16_t peer;
    uint32_t count;       /* the number of shards in the set */
    uint64_t progress_ms; /* used by heal.c: when the wait for this peer began or last advanced */
    uint64_t bits[];
};

/* Looks up a peer's set. Returns the list's pointer to it; *result is NULL if the peer has none. */
struct peer_set **peer_set_find(struct peer_set **list, uint16_t peer);
/* Adds a shard below total to the peer's set, which is created if needed. Returns false if it was there. */
bool peer_set_add(struct peer_set **list, uint16_t peer, uint32_t shard, uint32_t total);
void peer_set_remove(struct peer_set **at); /* unlinks and frees *at */

#endif
