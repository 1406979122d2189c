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

/* A row that was read ahead but never used suspends the read-ahead for OVERLAY_WASTE_COST misses. Such suspensions add
 * up to OVERLAY_WASTE_MAX misses at most. */
enum { OVERLAY_WASTE_COST = 2, OVERLAY_WASTE_MAX = 1024 };

/* Says whether a key is known to have a row, known to have none, or neither. */
enum overlay_point { OVERLAY_UNKNOWN, OVERLAY_ABSENT, OVERLAY_ROW };

/* The list of the overlay that an entry is in. */
enum overlay_place {
    OVERLAY_UNLISTED, /* a saved tag, or an entry that only a reader holds */
    OVERLAY_LOGGED,
    OVERLAY_CACHED,
    OVERLAY_RETAINED, /* an entry that was due for eviction, but still ends an unreleased range deletion */
};

/* The key and the value are constant, so their readers need only keep the entry alive. */
struct overlay_entry {
    struct tree_node by_key;
    struct list link;
    struct overlay_table *table;
    uint64_t batch; /* the batch of the change that has made this entry */
    /* While the entry is in the set, this is the last batch with a range deletion that ends at it. Afterwards it is the
     * batch that has replaced the entry. */
    uint64_t until;
    uint32_t value_len;
    uint16_t key_len;
    uint8_t point;  /* enum overlay_point */
    uint8_t place;  /* enum overlay_place */
    uint8_t holds;  /* the number of readers that hold the entry */
    bool in_set;    /* false once the entry is replaced or evicted */
    bool gap_empty; /* no row lies between this key and that of the next entry, or the end of the table */
    /* The entry deletes the keys from its key up to its value, or to the end of the table if the value is empty. */
    bool is_range;
    bool is_unused;  /* the row was read ahead, and no search has passed it yet */
    uint8_t bytes[]; /* the key, a NUL, and the value */
};

/* A table of the process. The one with an empty name holds the tags. It exists while it has entries or the running step
 * uses it. */
struct overlay_table {
    struct tree_node by_name;
    struct tree entries;
    struct tree runs;                       /* the runs of deleted keys, which searches skip (overlay.c) */
    struct overlay_table *next_used;        /* the next table that the running step uses */
    const struct mesh_cpp_row_types *types; /* the types of the last admitted access, or NULL. Owner only */
    /* The number of rows, if has_count is set. For the tags, the number that this activation has set. */
    uint64_t count;
    /* The changed keys whose old rows `count` may still include, oldest first (overlay_changes.c). */
    struct list doubts;
    uint64_t doubt_batch; /* the batch of the oldest doubt */
    uint32_t doubt_count;
    uint32_t refs;   /* held by each entry, and by the running step */
    uint32_t cached; /* the number of cached entries */
    /* Counts the misses of single keys, and so sizes the read-ahead. Negative while the read-ahead is suspended. */
    int16_t misses;
    /* The bits of enum mesh_cpp_access that `types` may use. Only the owner uses this member and the next two. */
    uint8_t admitted;
    /* Whether the running step has cleared the table, and whether it has written to the table before the types of its
     * keys were checked. */
    bool is_cleared, is_unchecked;
    /* How often the running step's doubts have had too many rows, so that it counted anew. */
    uint8_t recounts;
    bool has_count, is_used;
    uint8_t name_len;
    char name[]; /* ends with a NUL */
};

struct overlay {
    struct spin lock;
    bool is_fresh;       /* all tables that have rows in the store are in `tables` */
    bool is_loading;     /* a load is running, so confirmed changes stay in the log */
    bool is_stale;       /* a save was refused, so the entries are wrong */
    bool is_recent;      /* the overlay was used since the cache last looked at it */
    bool in_cache;       /* `in_node` is linked, or about to be */
    uint64_t generation; /* the generation of the tables, or 0 if there is none yet. Only the owner writes it */
    struct tree tables;
    struct list log;                     /* the logged changes, oldest first */
    struct list cached, retained;        /* the entries in these places, least recently used first */
    size_t logged;                       /* the number of entries in the log */
    uint64_t submitted;                  /* the last batch that the store may have */
    uint64_t confirmed;                  /* the last batch that is saved */
    uint64_t released;                   /* the last batch that has left the log */
    size_t cached_bytes, reported_bytes; /* the size of the cached entries, and how much of it cache->bytes includes */
    struct overlay_cache *cache;         /* constant */
    struct list in_node;                 /* guarded by the cache's lock */

    /* The next four members are guarded by the gate's lock. */

    /* The last batch of the queued save, and of the save in flight. If a save has no batch, the number is that of an
     * earlier one. */
    uint64_t queued, in_flight;
    size_t queued_bytes, in_flight_bytes;

    /* Only the owner of the process uses the remaining members. */
    uint64_t batch;     /* the number of the running step's batch */
    size_t batch_bytes; /* the memory of that batch; 0 if the step has no changes, or is aborted */
    size_t step_bytes;  /* the size of the step's changes, which MESH_TABLE_STEP_BYTES limits */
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

/* Returns the entry of a tree node, or NULL if node is NULL. */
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

/* `generation` is that of the stored tables, or 0 if there are none. These two functions need no lock. overlay_free
 * ignores NULL. */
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

/* Searches a range for its first row or, with `reverse`, its last, and sets *row to it. On entry, *row is NULL, or the
 * row after which the range begins in that direction. After OVERLAY_MISS, *keys is the part that remains to be
 * searched, and may point into entries. */
enum overlay_outcome overlay_seek(struct overlay *o, struct overlay_table *t, struct store_key_range *keys,
                                  bool reverse, struct overlay_entry **row);

/* Adds the result of a load: `rows` has all rows that the store has in this range. Takes over the entries. */
void overlay_fill(struct overlay *o, struct overlay_table *t, struct store_key_range keys, struct list *rows);

/* Evicts the least recently used entry. There must be one. */
void overlay_evict(struct overlay *o);

/* Returns the text of a violated invariant, or NULL. */
const char *overlay_check(const struct overlay *o);

/* ---- overlay.c, for overlay_changes.c ---- */

/* Returns the last entry whose key is not above `key`, or NULL. */
struct overlay_entry *overlay_floor(const struct overlay_table *t, mesh_bytes key);
/* Returns the entry of a key, and adds one if there is none. */
struct overlay_entry *overlay_split(struct overlay *o, struct overlay_table *t, mesh_bytes key);
void overlay_insert(struct overlay *o, struct overlay_table *t, struct overlay_entry *e, enum overlay_place place);
/* Removes an entry from the set, and frees it unless it is logged or held. */
void overlay_remove(struct overlay *o, struct overlay_entry *e);
void overlay_move(struct overlay *o, struct overlay_entry *e, enum overlay_place place);
/* Moves an entry from the log or from `retained` to the cache. */
void overlay_settle(struct overlay *o, struct overlay_entry *e);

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

/* Records the number of a table's rows. The count stays cached after the step. */
void overlay_set_count(struct overlay *o, struct overlay_table *t, uint64_t count);
void overlay_drop_count(struct overlay_table *t);

/* Whether t->count is the number of rows, once its doubts are resolved. */
bool overlay_has_count(const struct overlay *o, const struct overlay_table *t);

/* Returns how many loads may be spent on resolving doubts before a new count is cheaper. */
size_t overlay_doubt_budget(const struct overlay *o, const struct overlay_table *t);

/* Corrects the count for the oldest doubt. `rows` has the first rows that the store has from the doubt's key on. A part
 * of the doubt beyond them remains. */
void overlay_resolve_doubt(struct overlay *o, struct overlay_table *t, const struct list *rows);

/* The logged changes of a table, for a count. The keys point into the log. */
struct overlay_pending {
    struct store_key_range *ranges; /* the ranges that the changes cover; the caller frees the array */
    uint32_t count;
    uint64_t rows; /* the number of rows in these ranges */
};

/* Lists the logged changes of a table, and discards its count. Errors: MESH_ENOMEM. */
int overlay_list_pending(struct overlay *o, struct overlay_table *t, struct overlay_pending *pending);

/* ---- For the gate. These three need its lock instead of the overlay's ---- */

/* Adds the running step's changes to the queued save. Returns their memory. */
size_t overlay_end_batch(struct overlay *o);

/* Moves the queued changes to the save in flight. False: there are none. */
bool overlay_begin_save(struct overlay *o);

/* Ends the save in flight, and returns the memory of its changes. After a refusal, that includes the changes of the
 * queued save. */
size_t overlay_end_save(struct overlay *o, bool refused);

/* ---- For the thread that has the save in flight. These take the lock ---- */

/* Appends the changes to the rows of the save. The caller frees the result when the save is done. */
void *overlay_add_to_save(struct overlay *o, struct store_save *save);

/* Records that the save in flight has ended. If it was refused, call this after overlay_end_save. */
void overlay_on_saved(struct overlay *o, bool refused);

#endif
