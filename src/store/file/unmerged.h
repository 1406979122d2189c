/* Unmerged changes of the file store: an in-memory index, by process id, of the commits that are in the journal but not
 * yet merged into the table. One thread adds commits; the caller's lock must cover both additions and lookups.
 *
 * It owns the encoded commits, and its rows point into them. The exception is a *plain* save, which has only a small
 * state. That state is copied over the process's previous state, so frequent saves of the same processes add no
 * memory. */
#ifndef STORE_FILE_UNMERGED_H
#define STORE_FILE_UNMERGED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/siphash.h"
#include "store/file/unmerged_tree.h"
#include "store/store.h"

/* A process has one list of rows for each of these kinds, so that a load need not walk through all its marks and
 * idempotency keys. */
enum unmerged_kind { UNMERGED_OTHERS, UNMERGED_MARKS, UNMERGED_KEYS, UNMERGED_KINDS };

static inline enum unmerged_kind unmerged_kind_of(const struct store_row *row)
{
    return row->part == STORE_KEY                         ? UNMERGED_KEYS
           : row->part == STORE_MARK && row->name.len > 0 ? UNMERGED_MARKS
                                                          : UNMERGED_OTHERS;
}

struct unmerged_row {
    struct unmerged_row *next; /* the next row of the same process and kind */
    struct store_row row;
};

struct unmerged_tables;

struct unmerged_process {
    struct hash_node hashed;        /* first, so that prefetching a node fetches the process */
    struct unmerged_process *older; /* the next process in unmerged_lists.processes */
    struct store_id of;
    struct store_version version;
    uint16_t shard;         /* the process's shard; valid only if one of its rows is due */
    bool deleted;           /* the process was deleted: ignore its rows in the table */
    bool has_state_row;     /* state_row is in `rows` */
    uint16_t copy_capacity; /* if not 0, the value of state_row is a copy in a buffer of this size */
    struct unmerged_row state_row;
    struct unmerged_row *rows[UNMERGED_KINDS]; /* the newest row for each part and name */
    struct list expiries;                      /* the keys that are not deleted, grouped by due time, earliest first */
    /* The changes to its tables and tags (unmerged_tables.h); NULL if no save here names or ends its generation. */
    struct unmerged_tables *tables;
};

struct unmerged_commit {
    struct unmerged_commit *next; /* the next older commit */
    /* The commit without the plain saves that were copied, and without a valid checksum; NULL if nothing remains. */
    void *bytes;
    size_t len;   /* the length of `bytes` */
    size_t whole; /* the size of the whole commit, as in the journal */
    uint64_t number;
};

/* Records that a row was given a due time. Stale if the row has changed since. */
struct unmerged_due {
    struct unmerged_due *next; /* the next older entry */
    uint64_t due_ms;
    const struct unmerged_process *process;
    const struct unmerged_row *row;
};

/* Heads of prepend-only lists. Their links, names and numbers are immutable, so a copy taken under the lock can be
 * traversed without it. Rows still need the lock. */
struct unmerged_lists {
    struct unmerged_commit *commits;
    struct unmerged_process *processes;
    struct unmerged_due *dues;
};

/* The entries of one of these lists in sorted order, which listings build on demand: file_list.c. */
struct unmerged_order {
    const void **entries;
    size_t count;
    const void *newest; /* the head of the list when it was last sorted */
};

struct unmerged_chunk;

struct unmerged {
    struct siphash_key key;
    struct hash_table processes;
    struct hash_table named;       /* all rows but state rows */
    struct unmerged_chunk *chunks; /* the arena from which the index is allocated */
    struct unmerged_lists lists;
    struct unmerged_order by_id, by_due;
    struct unmerged_tree tagged; /* the index of the tags that are set here: keys (tag_key.h) and generations */
    uint64_t nodes;              /* the number of nodes that were made for all trees */
    size_t arena_bytes;          /* total size of the chunks */
    size_t deleted_keys;         /* the number of deletions of idempotency keys in the commits */
    size_t bytes;                /* total size of the commits */
    size_t kept_bytes;           /* the part of `bytes` that is kept in memory */
    uint64_t last;               /* number of the newest commit; 0 if empty */
    unsigned refs; /* a reference count that the caller maintains; above 1, no copied state is overwritten */
};

struct unmerged *unmerged_create(struct siphash_key key);
void unmerged_free(struct unmerged *r);

/* Returns the memory of the commits and their index, including the arrays that a merge or a listing keeps. */
size_t unmerged_memory(const struct unmerged *r);

/* Allocates up to a few KiB of zeroed memory, which lives as long as r. */
void *unmerged_alloc(struct unmerged *r, size_t size);

/* Hashes the ids of a series of processes. A capability and module that repeat are hashed only once. Initialize it with
 * the key and otherwise zeros. It keeps pointers to the last names. */
struct unmerged_hasher {
    struct siphash_key key;
    mesh_bytes capability, module;
    uint64_t names; /* the hash of that capability and module; 0 if there is none yet */
};

uint64_t unmerged_hash_next(struct unmerged_hasher *h, const struct store_id *of);

/* Prefetches the memory that unmerged_add needs for saves with these hashes. */
void unmerged_prefetch(const struct unmerged *r, const uint64_t *hashes, size_t count);

/* Adds a well-formed commit, and takes ownership of its malloc'ed bytes. hashes has the unmerged_hash of each save, or
 * is NULL. */
void unmerged_add(struct unmerged *r, void *commit, size_t len, uint64_t number, const uint64_t *hashes);

/* Returns the changes of a process, or NULL if it has none in r. */
struct unmerged_process *unmerged_find(const struct unmerged *r, const struct store_id *of);

/* Returns a malloc'ed array of all processes in the table's key order, or NULL if out of memory. */
struct unmerged_process **unmerged_sort(const struct unmerged *r);

/* Returns the change of a process's row, or NULL if it has none in r. */
const struct unmerged_row *unmerged_row_of(const struct unmerged *r, const struct unmerged_process *p, uint8_t part,
                                           mesh_bytes name);

/* Iterates over all rows of a process. Starts with NULL, and returns NULL at the end. */
const struct unmerged_row *unmerged_next_row(const struct unmerged_process *p, const struct unmerged_row *row);

/* Like unmerged_next_row, for the process's idempotency keys that are not deleted, earliest due time first. */
const struct unmerged_row *unmerged_next_key(const struct unmerged_process *p, const struct unmerged_row *key);

/* Checks the invariants for store_check. r must hold exactly the commits after number `after`. */
const char *unmerged_check(const struct unmerged *r, uint64_t after);

#endif
