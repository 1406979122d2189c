/* Journal of the file store: an SQLite database with one row per commit. A save is durable once its row is synced. The
 * journal's exclusive file lock is also the lock of the whole store. Not thread-safe. */
#ifndef STORE_FILE_JOURNAL_H
#define STORE_FILE_JOURNAL_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "store/reason.h"

#define JOURNAL_SUFFIX ".journal" /* appended to the store's path */

enum {
    JOURNAL_APPLICATION = 0x4d65734a, /* "MesJ" */
    JOURNAL_FORMAT = 3,               /* a journal has the format of its table */
};

struct sqlite3;
struct sqlite3_stmt;
struct database;

struct journal {
    struct sqlite3 *db;
    struct sqlite3_stmt *put, *drop, *stamp;
    uint64_t run, next_run; /* the values for the `store` row (see file.c) */
    uint64_t first;         /* number of the oldest row; 0 if there is none */
    uint64_t quantum;       /* the argument `quantum` of the running journal_put */
    bool failed;            /* the last write has failed */
    bool is_new_run;        /* the `store` row does not have the new `run` yet */
    bool is_checkpointed;   /* the main file has all commits, so the next one begins the -wal file anew */
    char path[PATH_MAX + 16];
};

/* Bytes preallocated in the -wal file. A sync is twice as fast if the file does not grow. Tests lower it. */
extern size_t journal_preallocate_bytes;

/* Frames in the -wal file after which it is checkpointed and reused. Tests lower it. */
extern int journal_checkpoint_frames;

/* Fills why for a journal that another program has locked. Returns MESH_ESYSTEM. */
int journal_report_open(const char *path, store_reason *why);

/* Opens, locks and syncs the journal of the store at path, and sets *store to its store id. If that is 0, the journal
 * is new or half created, and journal_create must follow. If either function returns MESH_ESYSTEM, the journal is
 * closed. */
int journal_open(struct journal *j, const char *path, uint64_t *store, store_reason *why);
int journal_create(struct journal *j, const struct database *table, store_reason *why);

/* Upgrades the journal if necessary, and prepares for commits, once it is known to match the table.
 * May return MESH_ESYSTEM. */
int journal_start(struct journal *j, const struct database *table, store_reason *why);

/* Records the run that the table is about to get. The journal then matches a table with the old run or the new one,
 * until the first commit after journal_confirm_run. After MESH_ESYSTEM the journal is still usable. */
int journal_announce_run(struct journal *j, uint64_t run, uint64_t merged, store_reason *why);
void journal_confirm_run(struct journal *j);

/* Empties a journal that is larger than journal_shrink_bytes, which tests lower, and returns its space to the file
 * system. Call it between closing the table and closing the journal. A failure leaves the journal as it is. */
extern uint64_t journal_shrink_bytes;
void journal_shrink(struct journal *j, uint64_t merged);

/* Closes the journal. `clean` says that all commits are merged. Otherwise the -wal file is kept, so that the next open
 * can tell that it was not lost. */
void journal_close(struct journal *j, bool clean);

/* Gets the number of the newest commit, or 0 if there is none. May return MESH_ESYSTEM. */
int journal_last(struct journal *j, uint64_t *number, store_reason *why);

/* Calls `commit` for each commit numbered above `after`, oldest first. Returns its first error, or MESH_ESYSTEM. */
typedef int (*journal_commit_fn)(void *context, uint64_t number, mesh_bytes commit, store_reason *why);
int journal_read(struct journal *j, uint64_t after, journal_commit_fn commit, void *context, store_reason *why);

/* Returns the size of the largest commit that SQLite takes. */
size_t journal_max_bytes(const struct journal *j);

/* Appends and syncs a commit, and trims a few that are numbered below `merged`. The last merged commit stays, to detect
 * a table that was rolled back. After MESH_ESYSTEM the commit may or may not exist, and may be retried.
 * `quantum` is from store_quantum_bytes: a small one makes checkpoints frequent, and therefore short. */
int journal_put(struct journal *j, uint64_t number, mesh_bytes commit, uint64_t merged, uint64_t quantum,
                store_reason *why);

#endif
