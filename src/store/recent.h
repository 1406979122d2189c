/* What is in the journal of a store, and not in its table yet: the newest rows of each process, found by its id.
 *
 * One `recent` collects until it is merged into the table; then the next one does. It keeps the commits as they are in
 * the journal, and points into them. One thread adds, under a lock of the caller's, as do those who look. */
#ifndef STORE_RECENT_H
#define STORE_RECENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/siphash.h"
#include "store/store.h"

struct recent_row {
    struct recent_row *next; /* of the process */
    struct store_row row;
};

struct recent_process {
    struct recent_process *next;   /* with the same place in the table */
    struct recent_process *before; /* the one that came before it */
    uint64_t hash;
    struct store_id of;
    struct store_version version;
    uint16_t shard;          /* if a row is due */
    bool fresh;              /* what was there before has gone: these rows are all */
    bool has_first;          /* `first` is one of the rows */
    struct recent_row *rows; /* each part and name once */
    struct recent_row first; /* that of the state */
};

struct recent_commit {
    struct recent_commit *next; /* the one before it */
    void *bytes;
    size_t len;
    uint64_t number;
};

/* A row that became due at a time, and may have been changed since. */
struct recent_due {
    struct recent_due *next; /* the one before it */
    uint64_t due_ms;
    const struct recent_process *process;
    const struct recent_row *row;
};

/* What came last, and by that all before it. Of what these lists point to, their names and numbers never change, so
 * that a copy of this, taken under the lock, can be followed without it; rows cannot. */
struct recent_lists {
    struct recent_commit *commits;
    struct recent_process *processes;
    struct recent_due *dues;
};

struct recent_named;
struct recent_chunk;

struct recent {
    struct siphash_key key;
    struct recent_process **places;
    size_t place_count, process_count; /* the first is 0 or a power of two */
    struct recent_named **named;       /* the rows that have a name, likewise */
    size_t named_places, named_count;
    struct recent_chunk *chunks; /* its memory */
    struct recent_lists lists;
    size_t bytes;  /* of the commits */
    uint64_t last; /* the number of the newest; 0: it is empty */
    unsigned refs; /* the caller's, who counts who looks */
};

struct recent *recent_create(struct siphash_key key);
void recent_free(struct recent *r);

/* What a process is found by. */
uint64_t recent_hash(struct siphash_key key, const struct store_id *of);

/* Asks for the memory that recent_add will need for the saves with these hashes. */
void recent_fetch(const struct recent *r, const uint64_t *hashes, size_t count);

/* Adds a commit that record_check has found good. Its memory, from malloc, is r's from here on. hashes: those of its
 * saves with the key of r, or NULL. */
void recent_add(struct recent *r, void *commit, size_t len, uint64_t number, const uint64_t *hashes);

/* NULL: it has nothing of this process. */
struct recent_process *recent_find(const struct recent *r, const struct store_id *of);

/* All processes, by capability, module and id, as SQLite orders them. The caller frees it. NULL: there is no memory. */
struct recent_process **recent_sort(const struct recent *r);

/* The row of a part and a name; NULL: there is none. */
const struct recent_row *recent_row_of(const struct recent *r, const struct recent_process *p, uint8_t part,
                                       mesh_bytes name);

/* As store_compare, of names and of rows. */
int recent_compare_ids(const struct store_id *a, const struct store_id *b);
int recent_compare_rows(const struct store_row *a, const struct store_row *b);

#endif
