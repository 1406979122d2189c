/* The snapshots of one shard, for when it moves. Any thread. */
#ifndef STATE_SNAPSHOTS_SHARD_H
#define STATE_SNAPSHOTS_SHARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/module.h>

struct saved_state;
struct snapshots;

/* Who takes the snapshots of a shard. Both are called without a lock. */
struct snapshots_taker {
    bool (*wants)(void *context, const mesh_store_key *key);
    void (*take)(void *context, const mesh_store_key *key, const struct saved_state *left);
    void *context;
};

/* Takes out every snapshot that is wanted, of one shard of a capability that counts `shards` of them. Each is out when
 * it is given to the taker, who may save it again at once. What is saved meanwhile may be taken or not. */
void snapshots_take_shard(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards,
                          const struct snapshots_taker *taker);

/* Those of a shard that were changed at all count as changed at this tick. */
void snapshots_set_changed(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, uint32_t tick);

/* Writes down the keys of those of a shard that are marked as awake, for snapshots_next_key: *at is 0 at first, and the
 * key a view. False: that was the last. */
void snapshots_list_awake(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, mesh_buf *keys);
bool snapshots_next_key(const mesh_buf *keys, size_t *at, mesh_store_key *key);

#endif
