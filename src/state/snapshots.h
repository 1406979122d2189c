/* The default store: snapshots in the node's memory, gone with the node.
 *
 * A process that has started from its snapshot leaves it here: what was saved last is what the next process of the id
 * begins with, however this one ends. Only a process that asks for its own end has it forgotten.
 *
 * A table (table.h) of its own, whose stripes are those of the shards: what a shard that moves has left is found by a
 * look at one stripe, and an entry needs no links. It is the key and the term behind a header of 28 bytes.
 *
 * With a limit, entries are also in a list, by the time when they were saved, and the oldest go first; before them
 * those of processes that live, which will save another one. */
#ifndef STATE_SNAPSHOTS_H
#define STATE_SNAPSHOTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#include <mesh/module.h>

#include "base/lock.h"
#include "base/siphash.h"
#include "containers/slab.h"
#include "containers/table.h"
#include "state/saved.h"

struct logger;
struct snapshot_kept;

struct snapshots {
    struct siphash_key key; /* this and the next two: constant from the first snapshot on */
    uint64_t max_bytes;     /* 0: no limit */
    struct logger *log;
    _Atomic uint64_t count, bytes; /* what there is */
    _Atomic uint64_t awake;        /* of these, with that mark */
    _Atomic uint64_t dropped;      /* for the limit, since the start */
    _Atomic uint64_t told_ns;      /* when the log was told of that */

    struct slab_pool cells, arrays; /* of entries, and of the table */
    struct table table;             /* made with the first snapshot */
    struct spin making;
    _Atomic bool made; /* written under making */

    struct spin order; /* inside a stripe: the list */
    struct snapshot_kept *oldest, *newest;
};

void snapshots_init(struct snapshots *s, struct siphash_key key);
void snapshots_fini(struct snapshots *s);

/* Before the first snapshot: all together take so many bytes at most; 0: no limit. log: is told of what is dropped. */
void snapshots_limit(struct snapshots *s, uint64_t max_bytes, struct logger *log);

/* A process has started from its snapshot, which is therefore the first to be evicted. */
void snapshots_restored(struct snapshots *s, const mesh_store_key *key);

/* Deletes a snapshot. MESH_EMOVED: it has a higher epoch, and stays. */
int snapshots_forget(struct snapshots *s, const mesh_store_key *key, uint64_t epoch);

/* save of a process that has ended here: it replaces what an older one has left. MESH_EMOVED: there is one of a later
 * epoch. MESH_ETOOBIG: larger than the limit for all. MESH_ENOMEM, MESH_ELIMIT: as table_insert. */
int snapshots_keep(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left);

/* Keeps what was left at another node, unless there is a snapshot that was changed later: MESH_EMOVED. *both: two
 * different ones have met, both changed, and one of them is gone. Other errors as above. */
int snapshots_adopt(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left, bool *both);

/* load for a process that starts from it, with the time of the last change. */
int snapshots_load(struct snapshots *s, const mesh_store_key *key, mesh_buf *out, uint32_t *changed);

/* Whether there is a snapshot of the key, and not this very one, which a node sends again when its link has broken. */
bool snapshots_has_other(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left);

/* The epoch of the snapshot of a key, if it is this term; else 0. */
uint64_t snapshots_epoch_of(struct snapshots *s, const mesh_store_key *key, mesh_term snapshot);

/* Takes the snapshot of a key out; *left is a view of it until snapshots_free. NULL: there is none. */
struct snapshot_kept *snapshots_take(struct snapshots *s, const mesh_store_key *key, struct saved_state *left);
void snapshots_free(struct snapshots *s, struct snapshot_kept *taken);

/* A process that was marked as awake has been started, or cannot be: takes the mark away, and if it was kept for that
 * alone (not stays) the snapshot, too. */
void snapshots_started(struct snapshots *s, const mesh_store_key *key, bool stays);

static inline bool snapshots_empty(const struct snapshots *s)
{
    /* Acquire: pairs with the release in snapshots_count_in, so that the table is there. */
    return atomic_load_explicit(&s->count, memory_order_acquire) == 0;
}

#endif
