/* The default snapshot store, in the node's memory. Its contents are lost when the node stops. Thread-safe.
 *
 * A snapshot stays here after a process has started from it, so the next activation starts from the last saved one,
 * however this one ends. Only a process that stops itself deletes its snapshot.
 *
 * The table's stripes (its separately locked parts) are chosen like shards, so a moving shard's snapshots are found
 * without a list for each shard. An entry is a 28-byte header, the key and the term.
 *
 * The store drops and refuses nothing, since a snapshot is the only copy of its state. The node bounds it by refusing
 * new ids (kind_memory.c). */
#ifndef ACTOR_STATE_SNAPSHOTS_H
#define ACTOR_STATE_SNAPSHOTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#include <mesh/module.h>

#include "actor/state/version.h"
#include "base/containers/id_table.h"
#include "base/containers/slab.h"
#include "base/util/siphash.h"
#include "base/util/threads/lock.h"

struct snapshot_entry;

struct snapshots {
    struct siphash_key key; /* the hash key; constant */
    _Atomic uint64_t count, bytes;
    _Atomic uint64_t awake; /* the number of entries with the `awake` flag */
    _Atomic uint64_t tails; /* the number of entries that may have ties */

    struct slab_pool cells, arrays; /* memory for the entries and for the table */
    struct id_table table;          /* created by the first save */
    struct spin create_lock;
    _Atomic bool created; /* `table` exists; written under create_lock */
};

void snapshots_init(struct snapshots *s, struct siphash_key key);
void snapshots_fini(struct snapshots *s);

/* Deletes a snapshot. MESH_EMOVED: the snapshot's epoch is higher than `epoch`, so it stays. */
int snapshots_forget(struct snapshots *s, const mesh_store_key *key, uint64_t epoch);

/* Saves a local process's snapshot. MESH_EMOVED: the saved one has a higher epoch. MESH_ENOMEM, MESH_ELIMIT: the table
 * cannot grow. If it replaces an entry and `replaced` is not NULL, *replaced receives that entry, for snapshots_free.
 */
int snapshots_save(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state,
                   struct snapshot_entry **replaced);

/* Saves a snapshot from another node, unless the saved one wins (MESH_EMOVED). Sets *conflict if the two differ and
 * both have changes, so that one change is lost. Other errors are those of snapshots_save. The winner gets the `awake`
 * flag if either has it. */
int snapshots_adopt(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state, bool *conflict);

/* Copies a snapshot into `out`. Only a starting process passes `changed`, which receives the time of the last change;
 * the snapshot then no longer counts as adopted. MESH_ENOPROCESS: there is no snapshot. */
int snapshots_load(struct snapshots *s, const mesh_store_key *key, mesh_buf *out, uint32_t *changed);

/* Whether the key has an entry. */
bool snapshots_has(struct snapshots *s, const mesh_store_key *key);

/* Appends the ties of the key's entry to `out`, if there are any. Errors: MESH_ENOMEM. */
int snapshots_load_ties(struct snapshots *s, const mesh_store_key *key, mesh_buf *out);

/* snapshots_is_awake tests the entry's `awake` flag, and snapshots_delay_awake sets the time of its start. The latter
 * returns false if the flag is not set, or was added to an entry without ties, which has no room for a time. */
bool snapshots_is_awake(struct snapshots *s, const mesh_store_key *key);
bool snapshots_delay_awake(struct snapshots *s, const mesh_store_key *key, uint64_t wake_ns);

/* Whether the key has a snapshot that differs from `state`. A peer may resend the same one after a broken link. */
bool snapshots_has_other(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state);

/* Whether the key's snapshot has a change from another node, and no process has started from it. */
bool snapshots_is_unmerged(struct snapshots *s, const mesh_store_key *key);

/* Whether the key's snapshot is of an id that has made a checkpoint. */
bool snapshots_has_checkpoint(struct snapshots *s, const mesh_store_key *key);

/* Returns the epoch of the key's snapshot if it equals this term, else 0. */
uint64_t snapshots_epoch_of(struct snapshots *s, const mesh_store_key *key, mesh_term snapshot);

/* Removes and returns the key's entry, or NULL. *state points into the entry until snapshots_free. */
struct snapshot_entry *snapshots_take(struct snapshots *s, const mesh_store_key *key, struct saved_state *state);
void snapshots_free(struct snapshots *s, struct snapshot_entry *taken);

/* Returns the state in a removed entry. It is valid until snapshots_free. */
struct saved_state snapshots_view(const struct snapshot_entry *k);

/* Clears the entry's `awake` flag, and returns whether it was set. The snapshot, if any, stays. */
bool snapshots_clear_awake(struct snapshots *s, const mesh_store_key *key);

static inline bool snapshots_empty(const struct snapshots *s)
{
    /* Acquire: pairs with the release in snapshots_add, so that the table is visible. */
    return atomic_load_explicit(&s->count, memory_order_acquire) == 0;
}

/* Appends the keys of up to `max` snapshots whose ids begin with `prefix`, for snapshots_next_key. Appends nothing if
 * out of memory. */
void snapshots_list_prefix(struct snapshots *s, mesh_bytes prefix, size_t max, mesh_buf *keys);

/* ---- The snapshots of one shard ---- */

/* The callbacks of snapshots_take_shard. Both are called without a lock. */
struct snapshots_visitor {
    bool (*filter)(void *context, const mesh_store_key *key);
    void (*take)(void *context, const mesh_store_key *key, const struct saved_state *state);
    void *context;
};

/* Removes each snapshot of a shard that `filter` accepts, and then passes it to `take`, which may save it again.
 * `shards` is the capability's shard count. Snapshots that are saved concurrently may be missed. */
void snapshots_take_shard(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards,
                          const struct snapshots_visitor *taker);

/* Sets the time of the last change to `tick` in all of a shard's snapshots that have changed since `init`. */
void snapshots_set_changed(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, uint32_t tick);

/* Appends the keys of a shard's entries that have the `awake` flag without a time. snapshots_next_key iterates over
 * them: *at starts at 0, each key points into `keys`, and false marks the end. */
void snapshots_list_awake(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, mesh_buf *keys);
bool snapshots_next_key(const mesh_buf *keys, size_t *at, mesh_store_key *key);

/* Like snapshots_list_awake, for the entries of all shards whose start time is at most now_ns. Returns the next later
 * start time, or UINT64_MAX. */
uint64_t snapshots_list_due(struct snapshots *s, uint64_t now_ns, mesh_buf *keys);

#endif
