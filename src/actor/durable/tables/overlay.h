/* The overlay of a durable process: its tables and tags as far as they are known in memory. It does no I/O.
 *
 * Unsaved changes and cached rows share one ordered set per table, which describes the table as the running step sees
 * it. An entry states whether its key has a row, and whether the gap up to the next entry is known to be empty. A load
 * fills in only the unknown parts, so it is correct whether or not the store has committed the unsaved changes.
 *
 * Each change is also in the process's log, with the number of its *batch*: the changes that one gate_save queues. It
 * cannot be evicted until its save is confirmed and no load that began earlier is still running. The deletion of a
 * range is an entry at its first key with an empty gap. The entry that ends this gap is a *bound*, whose key stays as
 * long as the deletion.
 *
 *   overlay.c           entries, searches, the runs of deleted keys that they skip, and the results of loads
 *   overlay_changes.c   changes, their effect on counts, and the rows of their saves
 *   overlay_cache.c     the node's limit on cached entries
 *
 * The process's owner, the store's thread and any evicting thread use an overlay under its lock, which is taken after
 * that of the gate and that of the cache. Unless noted, the functions here need it held. */
#ifndef ACTOR_DURABLE_TABLES_OVERLAY_H
#define ACTOR_DURABLE_TABLES_OVERLAY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "base/util/tree.h"
#include "store/tables.h"

struct overlay_cache;
struct tables_cursor;

/* A row that was read ahead in vain suspends that for some misses, up to a maximum. */
enum { OVERLAY_WASTE_COST = 2, OVERLAY_WASTE_MAX = 1024 };

/* The knowledge about one key. */
enum overlay_point { OVERLAY_UNKNOWN, OVERLAY_ABSENT, OVERLAY_ROW };

/* The list that has an entry. */
enum overlay_place {
    OVERLAY_UNLISTED, /* a saved tag, or an entry that only a reader holds */
    OVERLAY_LOGGED,
    OVERLAY_CACHED,
    OVERLAY_RETAINED, /* a bound that was due for eviction */
};

/* The key and the value are constant, so their readers need only keep the entry alive. */
struct overlay_entry {
    struct tree_node by_key;
    struct list link;
    struct overlay_table *table;
    uint64_t batch; /* of a change */
    uint64_t until; /* in the set: the last batch of which it is a bound. Otherwise: the batch that has replaced it */
    uint32_t value_len;
    uint16_t key_len;
    uint8_t point;   /* enum overlay_point */
    uint8_t place;   /* enum overlay_place */
    uint8_t holds;   /* by readers */
    bool in_set;     /* false: replaced or evicted */
    bool gap_empty;  /* no row lies between this key and that of the next entry, or the end of the table */
    bool is_range;   /* it deletes the keys up to its value or, if that is empty, to the end */
    bool is_unused;  /* it was read ahead, and no search has passed it */
    uint8_t bytes[]; /* the key, a NUL, and the value */
};

/* A table, or with an empty name the tags. It exists while it has entries or the running step uses it. */
struct overlay_table {
    struct tree_node by_name;
    struct tree entries;
    struct tree runs;                       /* of deleted keys: overlay.c */
    struct overlay_table *next_used;        /* by the running step */
    const struct mesh_cpp_row_types *types; /* of the last admission, or NULL. Owner only */
    uint64_t count;                         /* of rows, if has_count; of the tags that this activation has set */
    struct list doubts;                     /* see overlay_changes.c; oldest first */
    uint64_t doubt_batch;                   /* the batch of the oldest */
    uint32_t doubt_count;
    uint32_t refs;    /* its entries, and the running step */
    uint32_t cached;  /* entries */
    int16_t misses;   /* of single keys, which size the read-ahead; negative while that is suspended */
    uint8_t admitted; /* the bits of enum mesh_cpp_access that `types` may use. Owner only, like the next line */
    bool is_cleared, is_unchecked; /* by the running step; it has written before its keys were checked */
    uint8_t recounts;              /* counts of the running step whose doubts have had too many rows */
    bool has_count, is_used;
    uint8_t name_len;
    char name[]; /* ends with a NUL */
};

struct overlay {
    struct spin lock;
    bool is_fresh;       /* the store has no rows of tables that are not in `tables` */
    bool is_loading;     /* confirmed changes stay in the log meanwhile */
    bool is_stale;       /* a save was refused, so the entries are wrong */
    bool is_recent;      /* used since the cache last looked at it */
    bool in_cache;       /* `in_node` is linked, or about to be */
    uint64_t generation; /* 0: none yet. Only the owner writes it */
    struct tree tables;
    struct list log;                     /* oldest first */
    struct list cached, retained;        /* least recently used first */
    size_t logged;                       /* entries */
    uint64_t submitted;                  /* the last batch that the store may have, … */
    uint64_t confirmed;                  /* … the last that is saved, … */
    uint64_t released;                   /* … and the last that has left the log */
    size_t cached_bytes, reported_bytes; /* the latter is its share of cache->bytes */
    struct overlay_cache *cache;         /* constant */
    struct list in_node;                 /* guarded by the cache's lock */

    /* Guarded by the gate's lock. */
    uint64_t queued, in_flight; /* the last batch of each of these saves, or of an earlier one */
    size_t queued_bytes, in_flight_bytes;

    /* Owner only. */
    uint64_t batch;     /* of the running step */
    size_t batch_bytes; /* its memory; 0: it has no changes, or is aborted */
    size_t step_bytes;  /* against MESH_TABLE_STEP_BYTES */
    struct overlay_table *used;
    struct tables_cursor *cursors;
    uint32_t used_count, cursor_count;
    uint64_t cursors_opened;
};

static inline mesh_bytes overlay_key(const struct overlay_entry *e)
{
    return (mesh_bytes){e->bytes, e->key_len};
}

/* The smallest key above the entry's. */
static inline mesh_bytes overlay_successor(const struct overlay_entry *e)
{
    return (mesh_bytes){e->bytes, e->key_len + 1u};
}

static inline mesh_bytes overlay_value(const struct overlay_entry *e)
{
    return (mesh_bytes){e->bytes + e->key_len + 1, e->value_len};
}

/* The keys that a change or a doubt covers. */
static inline struct store_key_range overlay_range_of(const struct overlay_entry *e)
{
    const mesh_bytes end = e->value_len > 0 ? overlay_value(e) : (mesh_bytes){0};
    return (struct store_key_range){overlay_key(e), e->is_range ? end : overlay_successor(e)};
}

/* The memory of an entry, with the allocator's overhead. */
static inline size_t overlay_size(const struct overlay_entry *e)
{
    return sizeof *e + e->key_len + e->value_len + 16;
}

/* Returns NULL for NULL. */
static inline struct overlay_entry *overlay_entry_at(struct tree_node *node)
{
    return node != NULL ? container_of(node, struct overlay_entry, by_key) : NULL;
}

static inline struct overlay_entry *overlay_next(const struct overlay_entry *e)
{
    return overlay_entry_at(tree_next(&e->by_key));
}

static inline struct overlay_entry *overlay_previous(const struct overlay_entry *e)
{
    return overlay_entry_at(tree_previous(&e->by_key));
}

static inline struct overlay_entry *overlay_entry_in(struct list *link)
{
    return container_of(link, struct overlay_entry, link);
}

/* ---- overlay.c ---- */

/* generation: the stored one, or 0. These two need no lock. overlay_free ignores NULL. */
struct overlay *overlay_create(struct overlay_cache *cache, uint64_t generation);
void overlay_free(struct overlay *o);

/* Returns a table for the running step, which keeps it until overlay_leave_tables. NULL: the step uses too many. */
struct overlay_table *overlay_use_table(struct overlay *o, mesh_bytes name);
void overlay_leave_tables(struct overlay *o);

/* Allocates an entry that belongs to no table yet, and is released with free. value.data NULL: the key has no row.
 * Returns NULL if out of memory. Needs no lock. */
struct overlay_entry *overlay_create_entry(mesh_bytes key, mesh_bytes value);

/* Drops a reader's hold. */
void overlay_release(struct overlay *o, struct overlay_entry *e);

enum overlay_outcome { OVERLAY_FOUND, OVERLAY_END, OVERLAY_MISS };

/* Searches a range for its first row or, with `reverse`, its last. *row: on entry NULL, or the row at which the range
 * begins in that direction, exclusively. After OVERLAY_MISS, *keys is the part that remains to be searched, and may
 * point into entries. */
enum overlay_outcome overlay_seek(struct overlay *o, struct overlay_table *t, struct store_key_range *keys,
                                  bool reverse, struct overlay_entry **row);

/* Adds the result of a load: `rows` has all rows that the store has in this range. Takes over the entries. */
void overlay_fill(struct overlay *o, struct overlay_table *t, struct store_key_range keys, struct list *rows);

/* Evicts the least recently used entry. There must be one. */
void overlay_evict(struct overlay *o);

/* Returns the text of a violated invariant, or NULL. */
const char *overlay_check(const struct overlay *o);

/* For overlay_changes.c. */
struct overlay_entry *overlay_floor(const struct overlay_table *t, mesh_bytes key); /* the last entry <= key, or NULL */
struct overlay_entry *overlay_split(struct overlay *o, struct overlay_table *t, mesh_bytes key); /* finds or adds one */
void overlay_insert(struct overlay *o, struct overlay_table *t, struct overlay_entry *e, enum overlay_place place);
void overlay_remove(struct overlay *o,
                    struct overlay_entry *e); /* from the set; frees it unless it is logged or held */
void overlay_move(struct overlay *o, struct overlay_entry *e, enum overlay_place place);
void overlay_settle(struct overlay *o, struct overlay_entry *e); /* moves it from the log or `retained` to the cache */

/* ---- overlay_changes.c ---- */

/* Each of these makes a change of the running step, and takes over e even if it fails. overlay_write puts or deletes a
 * row or a tag. overlay_erase deletes the range from e's key to its value. False: the step would exceed
 * MESH_TABLE_STEP_BYTES. A deletion that is known to have no effect is not saved. */
bool overlay_write(struct overlay *o, struct overlay_table *t, struct overlay_entry *e);
bool overlay_erase(struct overlay *o, struct overlay_table *t, struct overlay_entry *e);

/* Sorts ranges and joins those that touch. Returns their new number. Needs no lock. */
uint32_t overlay_join_ranges(struct store_key_range *ranges, uint32_t count);

/* Ends a load, which began by setting is_loading. */
void overlay_end_load(struct overlay *o);

/* Records the number of rows, and keeps it in the cache after the step. */
void overlay_set_count(struct overlay *o, struct overlay_table *t, uint64_t count);
void overlay_drop_count(struct overlay_table *t);

/* Whether t->count is the number of rows, once its doubts are resolved. */
bool overlay_has_count(const struct overlay *o, const struct overlay_table *t);

/* Returns how many loads of doubts are cheaper than a new count. */
size_t overlay_doubt_budget(const struct overlay *o, const struct overlay_table *t);

/* Resolves the oldest doubt, as far as `rows` reach: the first rows that the store has from its key on. */
void overlay_resolve_doubt(struct overlay *o, struct overlay_table *t, const struct list *rows);

/* The logged changes of a table, for a count. The keys point into the log. */
struct overlay_pending {
    struct store_key_range *ranges; /* to be freed */
    uint32_t count;
    uint64_t rows; /* in these ranges */
};

/* Lists them, and discards the table's count. Errors: MESH_ENOMEM. */
int overlay_list_pending(struct overlay *o, struct overlay_table *t, struct overlay_pending *pending);

/* ---- For the gate. These three need its lock instead of the overlay's ---- */

/* Adds the running step's changes to the queued save. Returns their memory. */
size_t overlay_end_batch(struct overlay *o);

/* Moves the queued changes to the save in flight. False: there are none. */
bool overlay_begin_save(struct overlay *o);

/* Returns the memory of the save in flight, and after a refusal also that of the queued one. */
size_t overlay_end_save(struct overlay *o, bool refused);

/* ---- For the thread that has the save in flight. These take the lock ---- */

/* Appends the changes to the rows of the save. The caller frees the result when the save is done. */
void *overlay_add_to_save(struct overlay *o, struct store_save *save);

/* The save in flight has ended. After a refusal, call it when overlay_end_save has returned. */
void overlay_on_saved(struct overlay *o, bool refused);

#endif
