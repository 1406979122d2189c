/* Recent changes of the file store: an in-memory index, by process id, of the commits that are in the journal but not
 * yet merged into the table. One thread adds commits; the caller's lock must cover both additions and lookups.
 *
 * It owns the encoded commits, and its rows point into them. The exception is a *plain* save, which has only a small
 * state. That is copied over the process's previous one, so frequent saves of the same processes add no memory. */
#ifndef STORE_RECENT_H
#define STORE_RECENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/hash_table.h"
#include "base/list.h"
#include "base/siphash.h"
#include "store/recent_tree.h"
#include "store/store.h"

/* A process has a list of rows for each of these, so that a load need not pass its marks and keys. */
enum recent_kind { RECENT_OTHERS, RECENT_MARKS, RECENT_KEYS, RECENT_KINDS };

static inline enum recent_kind recent_kind_of(const struct store_row *row)
{
    return row->part == STORE_KEY                         ? RECENT_KEYS
           : row->part == STORE_MARK && row->name.len > 0 ? RECENT_MARKS
                                                          : RECENT_OTHERS;
}

struct recent_row {
    struct recent_row *next; /* of the same process and kind */
    struct store_row row;
};

struct recent_tables;

struct recent_process {
    struct hash_node hashed;      /* first, so that prefetching a node fetches the process */
    struct recent_process *older; /* in recent_lists.processes */
    struct store_id of;
    struct store_version version;
    uint16_t shard;         /* valid if a row is due */
    bool deleted;           /* the process was deleted: ignore its rows in the table */
    bool has_state_row;     /* state_row is in `rows` */
    uint16_t copy_capacity; /* not 0: the value of state_row is a copy with this much room */
    struct recent_row state_row;
    struct recent_row *rows[RECENT_KINDS]; /* the newest row for each part and name */
    struct list expiries;                  /* the keys that are not deleted, grouped by due time, earliest first */
    struct recent_tables *tables;          /* NULL if its generation is unchanged: recent_tables.h */
};

struct recent_commit {
    struct recent_commit *next; /* next older */
    void *bytes;  /* the commit without its copied saves and without a valid checksum; NULL if nothing remains */
    size_t len;   /* of `bytes` */
    size_t whole; /* the size in the journal */
    uint64_t number;
};

/* Records that a row was given a due time. Stale if the row has changed since. */
struct recent_due {
    struct recent_due *next; /* next older */
    uint64_t due_ms;
    const struct recent_process *process;
    const struct recent_row *row;
};

/* Heads of prepend-only lists. Their links, names and numbers are immutable, so a copy taken under the lock can be
 * traversed without it. Rows still need the lock. */
struct recent_lists {
    struct recent_commit *commits;
    struct recent_process *processes;
    struct recent_due *dues;
};

/* The entries of one of these lists in sorted order, which listings build on demand: file_order.h. */
struct recent_order {
    const void **entries;
    size_t count;
    const void *newest; /* the head of the list when it was last sorted */
};

struct recent_chunk;

struct recent {
    struct siphash_key key;
    struct hash_table processes;
    struct hash_table named;     /* all rows but state rows */
    struct recent_chunk *chunks; /* the arena */
    struct recent_lists lists;
    struct recent_order by_id, by_due;
    struct recent_tree tagged; /* the tags that are set here: their keys (tag_key.h) and generations */
    uint64_t nodes;            /* made for all trees */
    size_t arena_bytes;        /* total size of the chunks */
    size_t deleted_keys;       /* deletions of keys in the commits */
    size_t bytes;              /* total size of the commits */
    size_t kept_bytes;         /* the part of that which is in memory */
    uint64_t last;             /* number of the newest commit; 0 if empty */
    unsigned refs;             /* maintained by the caller; above 1, no copied state is overwritten */
};

struct recent *recent_create(struct siphash_key key);
void recent_free(struct recent *r);

/* Returns the memory of the commits and their index, including the arrays that a merge or a listing keeps. */
size_t recent_memory(const struct recent *r);

/* Allocates up to a few KiB of zeroed memory, which lives as long as r. */
void *recent_alloc(struct recent *r, size_t size);

uint64_t recent_hash(struct siphash_key key, const struct store_id *of);

/* Computes recent_hash for a series of processes, and hashes a capability and module once while they repeat. It starts
 * zeroed but for the key, and keeps pointers to the last names. */
struct recent_hasher {
    struct siphash_key key;
    mesh_bytes capability, module;
    uint64_t names; /* their hash; 0: none yet */
};

uint64_t recent_hash_next(struct recent_hasher *h, const struct store_id *of);

/* Prefetches the memory that recent_add needs for saves with these hashes. */
void recent_prefetch(const struct recent *r, const uint64_t *hashes, size_t count);

/* Adds a well-formed commit, and takes ownership of its malloc'ed bytes. hashes has the recent_hash of each save, or is
 * NULL. */
void recent_add(struct recent *r, void *commit, size_t len, uint64_t number, const uint64_t *hashes);

/* Returns NULL if the process has no changes here. */
struct recent_process *recent_find(const struct recent *r, const struct store_id *of);

/* Returns a malloc'ed array of all processes in the table's key order, or NULL if out of memory. */
struct recent_process **recent_sort(const struct recent *r);

/* Returns NULL if the row has no change here. */
const struct recent_row *recent_row_of(const struct recent *r, const struct recent_process *p, uint8_t part,
                                       mesh_bytes name);

/* Iterates over all rows of a process. Starts with NULL, and returns NULL at the end. */
const struct recent_row *recent_next_row(const struct recent_process *p, const struct recent_row *row);

/* The same for its keys that are not deleted, earliest due time first. */
const struct recent_row *recent_next_key(const struct recent_process *p, const struct recent_row *key);

/* Comparisons in the table's key order. */
int recent_compare_ids(const struct store_id *a, const struct store_id *b);
int recent_compare_rows(const struct store_row *a, const struct store_row *b);

/* Part of store_check. r must hold exactly the commits after number `after`. */
const char *recent_check(const struct recent *r, uint64_t after);

#endif
