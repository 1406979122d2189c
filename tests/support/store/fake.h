/* Faults for the store in memory (store/memory/memory.h). They delay or fail commits and reads, lose acknowledgements,
 * and simulate writes by another node. */
#ifndef TESTS_UNIT_STORE_FAKE_H
#define TESTS_UNIT_STORE_FAKE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "store/reason.h"
#include "store/store.h"

struct memory;

/* Faults and counters. While the store is open, use fake_set and fake_await. */
struct fake {
    uint32_t fail;           /* number of commits that fail without effect; UINT32_MAX: all */
    const store_reason *why; /* the reason of those failures, or NULL; set it while no commit runs */
    uint32_t lose;           /* number of commits that take effect but report failure */
    uint32_t load_fails;     /* number of loads that fail */
    bool hold;               /* commits wait before they begin */
    bool hold_loads;         /* loads wait until a stop gives them up, as in a frozen database */
    bool dead;               /* the store's node was killed, so saves have no effect */
    uint32_t find_fails;     /* number of lookups of one row that fail */
    uint32_t poll_fails;     /* number of queries for due rows that fail */
    uint32_t read_fails;     /* number of reads and counts of tables, and queries of tags, that fail */
    bool hold_reads;         /* such reads wait with their result, until fake_hold_reads or a stop releases them */
    uint32_t marks, keys;    /* the most marks and keys that are loaded with a process; 0: as in the real engines */
    struct fake *at;         /* another fake whose states it shares, or NULL; set before opening */
    struct fake *next_at;    /* replaces `at` before the next commit, as in a failover; or NULL */
    /* In a shared store, the most reads that one query serves, as if they were large. 0 means all. */
    uint32_t batch_max;
    /* In a shared store, an id or a row's name that fails each batch that reads it. May be NULL. */
    const char *damaged;
    bool is_database; /* nodes save holder rows in this store; set it before opening */

    /* Faults for simulated tests, whose code cannot run while a commit waits. These end by themselves. */
    uint64_t away_until_ns; /* until this time of clock_now_ns, every commit, read and list fails */
    bool dates_posts;       /* a post is saved under the wall clock's time, as by older versions */
    uint32_t late;          /* number of commits that call `meanwhile` before their acknowledgement */
    uint32_t slow_reads;    /* number of reads of tables or tags that call `meanwhile` before they read */
    /* Number of such reads that call `meanwhile` afterwards, and so return old rows. */
    uint32_t late_reads;
    void (*meanwhile)(struct fake *f); /* runs without the lock, and may wait */
    void (*on_commit)(void);           /* runs without the lock after each commit to these states, by any fake */
    /* Runs without the lock before each commit, load and query, and may wait. If it returns false, the operation
     * fails. */
    bool (*reach)(struct fake *f);
    /* Runs under the lock. It returns true to give the save a permanent error, which rolls back its whole batch. */
    bool (*is_poison)(struct fake *f, const struct store_save *save);
    /* Runs under the lock of this fake after each save that it has accepted. */
    void (*on_save)(struct fake *f, const struct store_save *save);
    /* Like on_save, for each save that is not accepted. */
    void (*on_refusal)(struct fake *f, const struct store_save *save);

    uint32_t begun;        /* commits started */
    uint32_t commits;      /* commits acknowledged */
    uint32_t largest;      /* saves in the largest commit */
    uint32_t largest_save; /* rows in the largest save, without the state */
    uint32_t loads, finds; /* loads and lookups; a lookup of several names counts once */
    uint32_t batches;      /* in a shared store, the queries for loads, lookups, and reads and counts of tables */
    uint32_t reads;        /* reads and counts of tables, and queries of tags, started */
    uint32_t counts;       /* how many of `reads` were counts */
    uint32_t scans, polls; /* queries for the keys of a process, and queries for due rows */

    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct store *front;
    struct memory *memory;
    bool is_reached; /* the next operation is part of a batch that has passed `reach` */
    bool landed;     /* the batch being retried was already saved */
};

/* fake_open opens a store with f as its engine; `shared` makes it behave like a database. States survive closing. */
void fake_init(struct fake *f);
struct store *fake_open(struct fake *f, bool shared);
void fake_fini(struct fake *f);

/* Sets a fault counter under the lock. */
void fake_set(struct fake *f, uint32_t *number, uint32_t to);
void fake_hold(struct fake *f, bool hold);
void fake_hold_loads(struct fake *f, bool hold);
void fake_hold_reads(struct fake *f, bool hold);

/* Waits until a counter reaches `least`. */
void fake_await(struct fake *f, const uint32_t *number, uint32_t least);

/* Returns a process's stored state as text, or "". Valid until its next save. */
const char *fake_state(struct fake *f, const struct store_id *of, struct store_version *version);

/* Counts the rows of a part that are due by until_ms. */
uint32_t fake_count_due(struct fake *f, enum store_part part, uint64_t until_ms);

/* Simulates a save by another node. If state.data is NULL, the state is deleted. */
void fake_write(struct fake *f, const struct store_id *of, struct store_version version, mesh_bytes state);

#endif
