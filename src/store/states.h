/* The table of a store in a file: a database with the rows of every process, which follows the journal.
 *
 * One thread at a time merges; any may load meanwhile, each with a connection of its own, which is kept for the next.
 * Such a connection goes on reading the table as it was after the last merge, without the locks of the file that each
 * look would take anew; after a merge it begins again. */
#ifndef STORE_STATES_H
#define STORE_STATES_H

#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "store/store.h"

struct recent;
struct sqlite3;
struct sqlite3_stmt;

enum { STATES_READERS = 4 }; /* connections for loads */

struct states_reader {
    struct states_reader *next;
    uint64_t merges; /* it sees what these have left, or newer */
    struct sqlite3 *db;
    struct sqlite3_stmt *load, *behind_marks, *find, *version;
};

struct states {
    char path[PATH_MAX];
    uint64_t store;  /* the number of this store, which its journal has, too */
    uint64_t merged; /* the last commit that is in the table; who merges writes it */
    bool was_open;   /* the store was not closed in order: it needs its journal */

    struct sqlite3 *db; /* of who merges, with its statements */
    struct sqlite3_stmt *put, *drop, *drop_all, *find, *note;

    pthread_mutex_t lock; /* everything below; a leaf */
    pthread_cond_t freed;
    pthread_cond_t renewed;        /* `stale_readers` has become 0 */
    struct states_reader *readers; /* that nobody uses */
    uint64_t merges;
    unsigned stale_readers; /* in use since before the last states_renew_readers */
};

/* Opens and syncs the table at this path, which is made if there is none or its creation was interrupted. MESH_ESYSTEM:
 * it is not open. */
int states_open(struct states *s, const char *path, mesh_reason *why);
void states_close(struct states *s);

/* Notes whether the store is open, that is, whether the journal may have what the table lacks. */
int states_mark(struct states *s, bool is_open, mesh_reason *why);

/* Moves all changes from the -wal file into the table's own file, which can then be used alone. No load is running.
 * MESH_ESYSTEM. */
int states_flush(struct states *s, mesh_reason *why);

/* Copies the table as it is at this moment to a file that is not there, as that of another store; merges go on
 * meanwhile. Any thread. MESH_ESYSTEM: something of the file may be there. */
int states_copy(struct states *s, const char *to, mesh_reason *why);

/* The version of a process, {0, 0} if it has none. Any thread. MESH_ESYSTEM. */
int states_version(struct states *s, const struct store_id *of, struct store_version *version, mesh_reason *why);

/* As store_load. */
int states_load(struct states *s, const struct store_id *of, struct store_version *version, store_row_fn row,
                void *context, mesh_reason *why);

/* As store_find. */
int states_find(struct states *s, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
                void *context, mesh_reason *why);

/* Gives the rows that are due from a time on, from a process on at that time, and until another time, soonest first;
 * `row` returns whether it wants more. As store_load. */
typedef bool (*states_due_fn)(void *context, const struct store_due *due, const struct store_row *row, uint16_t shard);
int states_list_due(struct states *s, const struct store_due *from, uint64_t until_ms, states_due_fn row, void *context,
                    mesh_reason *why);

/* Gives the processes of a module that have a state, from an id on; `id` returns whether it wants more. */
typedef bool (*states_id_fn)(void *context, const struct store_id *of);
int states_list_ids(struct states *s, const struct store_id *from, states_id_fn id, void *context, mesh_reason *why);

/* The first module of a capability behind another one, or, if module->data is NULL, the first; data NULL: there is
 * none. The caller frees it. */
int states_next_module(struct states *s, mesh_bytes capability, mesh_bytes *module, mesh_reason *why);

/* Moves the contents of the -wal file into the table's own file, and empties it. If a reader or a failure prevents
 * that, the next merge tries again. Only the thread that merges. */
void states_checkpoint(struct states *s);

/* Brings all that is in r into the table, or nothing: MESH_ESYSTEM. */
int states_merge(struct states *s, const struct recent *r, mesh_reason *why);

/* ---- For states.c, states_load.c and states_merge.c alone, and for who rescues a table ---- */

#define STATES_OF "capability=?1 AND module=?2 AND id=?3"

/* Reads the columns part, name, value, count, life, sum, due and shard of a row, which is that of a process; its
 * version is {0, 0} but for the first. What it points to stays until the next step. False: it is damaged. */
bool states_read_row(struct sqlite3_stmt *rows, const struct store_id *of, struct store_version *version,
                     struct store_row *row, uint16_t *shard);

/* The checksum of a row. version: {0, 0} if it is not the first of its process. */
int64_t states_sum(const struct store_id *of, struct store_version version, const struct store_row *row,
                   uint16_t shard);

void states_bind_id(struct sqlite3_stmt *statement, const struct store_id *of);

int states_say_damaged(const struct states *s, mesh_reason *why);

/* Connections for loads. */
int states_add_reader(struct states *s, mesh_reason *why);

/* One of them, for a look; waits while all are in use, which is for microseconds, or a read of the disk. */
struct states_reader *states_get_reader(struct states *s);
void states_put_reader(struct states *s, struct states_reader *reader);

/* Makes later loads see the table as it is now. Waits briefly for running loads, and returns whether they have ended,
 * so that no connection holds an older version. */
bool states_renew_readers(struct states *s);
void states_free_reader(struct states_reader *reader);

#endif
