/* Snapshots that the store has failed to save. The node keeps them, and retries until it succeeds or stops.
 *
 * The table lies in front of the store and follows its rule: the higher epoch wins. While a process has an entry, its
 * later snapshots and its deletion replace that entry, so they reach the store in order, and a new activation starts
 * from it. When a shard moves, its entries move too.
 *
 * At its limit the table takes no checkpoints and deletions, and processes are not passivated. The state of a process
 * that must end is always taken, since it is in memory already and has no other copy.
 *
 * All functions are thread-safe. Retries run in tasks, which a timer on worker 0 starts. */
#ifndef ACTOR_STATE_STORED_UNSAVED_H
#define ACTOR_STATE_STORED_UNSAVED_H

#include <pthread.h>
#include <stdatomic.h>

#include <mesh/module.h>

#include "actor/runtime/scheduler/alarm.h"
#include "actor/state/snapshots.h"
#include "base/util/list.h"

struct runtime;
struct unsaved_index;
struct usage;

#define UNSAVED_MAX_BYTES (UINT64_C(256) << 20)

struct unsaved_write {
    uint64_t epoch;
    uint64_t ancestor_hash; /* merge_hash of the stored snapshot that it descends from, or 0 */
    mesh_term snapshot;     /* not owned; its data is NULL for a deletion */
    bool has_checkpoint;    /* this and the next field are as in struct saved_state */
    mesh_bytes ties;
};

struct unsaved {
    uint64_t max_bytes; /* constant; tests lower it */
    /* Written under the lock. Read relaxed without it: the caller owns the process, or only needs an estimate. */
    _Atomic uint64_t count, bytes;
    struct alarm alarm;

    pthread_mutex_t lock;        /* guards the fields below and the entries; it is taken before a slab pool's */
    struct unsaved_index *index; /* created by the first entry */
    struct list queue;           /* the entries that are not being written, next first */
    struct list by_age;          /* all entries, oldest first */
    bool active;                 /* the alarm is set, and counts as a task so that a stop waits */
    uint32_t writers;            /* the number of tasks that are retrying */
    int error;                   /* the error of the last failed write */
    uint64_t began_ns;           /* when the table became active */
    uint64_t progress_ns;        /* the time of the last successful retry, or when the first failed write began */
    bool failing;                /* a write has failed since the last successful retry */
    uint64_t failed_ns;          /* how long the stop has waited for earlier failures to end */
    uint64_t retry_ns, rounds;   /* the time of the next retry, and the number of rounds since the last success */
    uint64_t logged_ns;
    uint64_t saved; /* snapshots saved by retries since began_ns */
};

void unsaved_init(struct unsaved *u);
void unsaved_fini(struct unsaved *u);

/* Whether the table has reached its limit, or the user's share of it (usage.h). */
bool unsaved_is_full(const struct runtime *rt, const struct usage *user);

/* Keeps a write that began at began_ns and failed with `error`. Returns MESH_EMOVED if the key's entry has a higher
 * epoch. May return MESH_ELIMIT or MESH_ENOMEM. */
int unsaved_keep(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write, int error,
                 uint64_t began_ns);

/* Like unsaved_keep, but only if the key has an entry. Otherwise returns MESH_ENOPROCESS, and the write can go to the
 * store. */
int unsaved_replace(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write);

bool unsaved_has(struct runtime *rt, const mesh_store_key *key);

/* Whether any entry has not moved to another node. */
bool unsaved_has_any(struct runtime *rt);

/* Whether a process of the module has a snapshot here. Deletions do not count. */
bool unsaved_has_module(struct runtime *rt, const char *capability, const char *module);

/* Returns whether the key has an entry. If so, sets *write, without its snapshot and its ties, and sets `out` and
 * *rc like the `load` of a mesh_store. The ties are appended to `ties`, unless that is NULL. */
bool unsaved_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out, mesh_buf *ties,
                  struct unsaved_write *write, int *rc);

/* Retries the key's entry now, as user code. MESH_OK means that no entry is left, so the store has the latest state. */
int unsaved_settle(struct runtime *rt, const mesh_store_key *key);

/* Removes the key's entry, which moves to another node, and returns whether there was one. *state is a view of out. */
bool unsaved_take(struct runtime *rt, const mesh_store_key *key, mesh_buf *out, struct saved_state *state);

/* Removes the key's entry, because a later state of the process moves to another node. */
void unsaved_discard(struct runtime *rt, const mesh_store_key *key);

/* Takes out a shard's entries, like snapshots_take_shard. */
void unsaved_take_shard(struct runtime *rt, const char *capability, uint32_t shard, uint32_t shards,
                        const struct snapshots_visitor *taker);

/* Returns the age of the oldest entry in ms, or 0 if there is none. Sets *error to that of the last failed write. */
uint64_t unsaved_oldest_ms(struct runtime *rt, int *error);

/* Whether a stop has to wait for retries that have a deadline. */
bool unsaved_delays_stop(struct runtime *rt);

#endif
