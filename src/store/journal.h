/* The journal of a store in a file: a database of its own with one row a commit, which answers wait for.
 *
 * Whoever has it open is the only one: it is the lock of the whole store. Only one thread at a time uses it. */
#ifndef STORE_JOURNAL_H
#define STORE_JOURNAL_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>

#define JOURNAL_END ".journal" /* of its path, behind that of the store */

struct sqlite3;
struct sqlite3_stmt;

struct journal {
    struct sqlite3 *db;
    struct sqlite3_stmt *put, *drop;
    uint64_t first; /* the oldest row, or the next one if there is none */
    bool failed;    /* a commit has failed since the -wal file was begun */
    char path[PATH_MAX + 16];
};

/* So much of the -wal file is there before it is needed: a sync takes half as long when the file does not become
 * longer. Tests that damage it have less. */
extern size_t journal_ahead_bytes;

/* Opens and locks the journal of the store at this path, and syncs it. *store: the number of the store that it belongs
 * to; 0: it is new, or its creation was interrupted, and journal_begin comes next. MESH_ESYSTEM: it is not open. */
int journal_open(struct journal *j, const char *path, uint64_t *store, mesh_reason *why);
int journal_begin(struct journal *j, uint64_t store, mesh_reason *why);

/* Prepares the -wal file for commits, once the journal is known to belong to the table. If that fails, as on a full
 * disk, the file stays usable. */
void journal_reset_wal(struct journal *j);

/* in_order: the table has all of it. Else its -wal file stays, by which the next one to open it sees that nothing of it
 * was taken away. */
void journal_close(struct journal *j, bool in_order);

/* The number of its newest commit; 0: it has none. MESH_ESYSTEM. */
int journal_last(struct journal *j, uint64_t *number, mesh_reason *why);

/* Gives the commits after a number, the oldest first, until one is refused. MESH_ESYSTEM, or what `commit` has
 * returned. */
typedef int (*journal_commit_fn)(void *context, uint64_t number, mesh_bytes commit, mesh_reason *why);
int journal_read(struct journal *j, uint64_t after, journal_commit_fn commit, void *context, mesh_reason *why);

/* Adds a commit, which is on the disk when this returns, and drops some that are in the table: those up to `merged`,
 * but for the last, by which a table that has lost its end is found. MESH_ESYSTEM: it is there or not; the same may be
 * put again. */
int journal_put(struct journal *j, uint64_t number, mesh_bytes commit, uint64_t merged, mesh_reason *why);

#endif
