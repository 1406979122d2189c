/* The snapshots of one shard, for when it moves. Any thread. */
#ifndef STATE_SNAPSHOTS_SHARD_H
#define STATE_SNAPSHOTS_SHARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/module.h>

struct saved_state;
struct snapshots;

/* The callbacks of snapshots_take_shard. Both are called without a lock. */
struct snapshots_taker {
    bool (*wants)(void *context, const mesh_store_key *key);
    void (*take)(void *context, const mesh_store_key *key, const struct saved_state *left);
    void *context;
};

/* Removes each snapshot of a shard that `filter` accepts, and then passes it to `take`, which may save it again.
 * `shards` is the capability's shard count. Snapshots that are saved concurrently may be missed. */
void snapshots_take_shard(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards,
                          const struct snapshots_taker *taker);

/* Sets the time of the last change of all changed snapshots of a shard. */
void snapshots_set_changed(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, uint32_t tick);

/* Appends the keys of a shard's snapshots that have the awake marker. snapshots_next_key iterates over them: *at starts
 * at 0, the key is a view, and false marks the end. */
void snapshots_list_awake(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, mesh_buf *keys);
bool snapshots_next_key(const mesh_buf *keys, size_t *at, mesh_store_key *key);

#endif
