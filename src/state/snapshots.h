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

struct logger;
struct snapshot_kept;

/* What is left of a process. */
struct remains {
    uint64_t epoch;     /* under which it ran last */
    uint32_t changed;   /* when its state was changed last, in ticks (TICK_SHIFT); 0: not since `init` */
    mesh_term snapshot; /* data NULL: none */
    bool awake;         /* it lived when its shard moved, and is to be started where that has gone: awake.h */
    bool exact;         /* a store is to save it under this very epoch, which exceeds those of its ancestors */
    bool came;          /* of one in this store: from another node, and no process has started from it since */
};

/* In a message that carries a state (shard_meet), `ref` is `changed` plus this flag. */
#define REMAINS_EXACT (UINT64_C(1) << 32)

/* The time that a state was on its way is not known, and an old copy that comes late must not look like a later change:
 * so close to each other the epochs tell. */
enum { REMAINS_SAME_TICKS = 8 /* a second */ };

/* Of two states of a process: whether a was changed later than b. */
static inline bool remains_later(const struct remains *a, const struct remains *b)
{
    const bool close = a->changed != 0 && b->changed != 0 && a->changed <= b->changed + REMAINS_SAME_TICKS &&
                       b->changed <= a->changed + REMAINS_SAME_TICKS;
    return close && a->epoch != b->epoch ? a->epoch > b->epoch : a->changed > b->changed;
}

static inline bool remains_same(const struct remains *a, const struct remains *b)
{
    return a->snapshot.len == b->snapshot.len && memcmp(a->snapshot.data, b->snapshot.data, a->snapshot.len) == 0;
}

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

/* The functions of a mesh_store whose context is a struct snapshots. save is told no time of a change, and takes the
 * present. */
int snapshots_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term term);
int snapshots_load(void *context, const mesh_store_key *key, mesh_buf *out);
void snapshots_restored(void *context, const mesh_store_key *key);
int snapshots_forget(void *context, const mesh_store_key *key, uint64_t epoch);

/* save of a process that has ended here: it replaces what an older one has left. MESH_EMOVED: there is one of a later
 * epoch. MESH_ETOOBIG: larger than the limit for all. MESH_ENOMEM, MESH_ELIMIT: as table_insert. */
int snapshots_keep(struct snapshots *s, const mesh_store_key *key, const struct remains *left);

/* Keeps what was left at another node, unless there is a snapshot that was changed later: MESH_EMOVED. *both: two
 * different ones have met, both changed, and one of them is gone. Other errors as above. */
int snapshots_adopt(struct snapshots *s, const mesh_store_key *key, const struct remains *left, bool *both);

/* load for a process that starts from it, with the time of the last change. */
int snapshots_load_changed(struct snapshots *s, const mesh_store_key *key, mesh_buf *out, uint32_t *changed);

/* Whether there is a snapshot of the key, and not this very one, which a node sends again when its link has broken. */
bool snapshots_has_other(struct snapshots *s, const mesh_store_key *key, const struct remains *left);

/* The epoch of the snapshot of a key, if it is this term; else 0. */
uint64_t snapshots_epoch_of(struct snapshots *s, const mesh_store_key *key, mesh_term snapshot);

/* Takes the snapshot of a key out; *left is a view of it until snapshots_free. NULL: there is none. */
struct snapshot_kept *snapshots_take(struct snapshots *s, const mesh_store_key *key, struct remains *left);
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
