/* The file store's table "states": an SQLite database with the rows of every process, as of the last merge.
 *
 * One thread merges, while any thread may load through a pool of reader connections. A reader keeps its transaction
 * open between loads, which avoids file locking per load, and restarts it after each merge. */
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

enum {
    STATES_APPLICATION = 0x4d657368, /* "Mesh" */
    STATES_FORMAT = 2,
    STATES_OPEN_WITH_STAMPS = 2, /* a value of `open` */
    STATES_READERS = 4,
    STATES_BUSY_MS = 10000, /* the longest wait for another program's lock */
};

struct states_reader {
    struct states_reader *next;
    uint64_t merges; /* states.merges when its transaction began */
    struct sqlite3 *db;
    struct sqlite3_stmt *load, *find, *version;
};

struct states {
    char path[PATH_MAX];
    uint64_t store;  /* store id, shared with the journal */
    uint64_t merged; /* number of the last merged commit; written by the merge thread */
    uint64_t run;    /* of the program that opened the store last */
    bool was_open;   /* not closed cleanly, so the journal is required */
    /* The front end, or NULL. Set with release and read with acquire, because a merge may be running by then. */
    struct store *_Atomic front;

    struct sqlite3 *db; /* the merge thread's connection and statements */
    struct sqlite3_stmt *put, *drop, *drop_all, *find, *set_merged;

    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    pthread_cond_t freed;
    pthread_cond_t renewed;        /* signaled when stale_readers reaches 0 */
    struct states_reader *readers; /* idle readers */
    uint64_t merges;
    unsigned stale_readers; /* readers not yet returned since the last states_renew_readers */
};

/* Opens and syncs the table, creating it if it is missing or half created. After MESH_ESYSTEM it is closed. */
int states_open(struct states *s, const char *path, mesh_reason *why);
void states_close(struct states *s);

/* Closes without a checkpoint, which leaves the files as they are. */
void states_abandon(struct states *s);

/* Persist the `open` flag: whether the journal may have unmerged commits. May return MESH_ESYSTEM. */
int states_set_open(struct states *s, uint64_t run, mesh_reason *why);
int states_set_closed(struct states *s, mesh_reason *why);

/* Checkpoints fully, so that the main file is usable alone. No load may be running. May return MESH_ESYSTEM. */
int states_flush(struct states *s, mesh_reason *why);

/* Copies a snapshot of the table to a new file with a new store id, while merges continue. Thread-safe. MESH_ESYSTEM
 * may leave a partial file. */
int states_copy(struct states *s, const char *to, mesh_reason *why);

/* Gets the version of a process, or {0, 0} if it has none. Thread-safe. May return MESH_ESYSTEM. */
int states_version(struct states *s, const struct store_id *of, struct store_version *version, mesh_reason *why);

/* Like store_load and store_find, for the table alone. */
int states_load(struct states *s, const struct store_id *of, struct store_version *version, store_row_fn row,
                void *context, mesh_reason *why);

int states_find(struct states *s, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
                void *context, mesh_reason *why);

/* Visits the keys of a process in order of their names, until `key` returns false. Values have only their length. */
typedef bool (*states_key_fn)(void *context, const struct store_row *key);
int states_list_keys(struct states *s, const struct store_id *of, states_key_fn key, void *context, mesh_reason *why);

/* The same for the keys that are due by until_ms, in the order of the cursor and starting at it. */
int states_list_expired(struct states *s, const struct store_id *of, const struct store_cursor *from, uint64_t until_ms,
                        states_key_fn key, void *context, mesh_reason *why);

/* Replaces *capability with the next one, like states_next_module. */
int states_next_capability(struct states *s, mesh_bytes *capability, mesh_reason *why);

/* Visits the due rows in order, from `from` (time, then process) up to until_ms, until `row` returns false.
 * With only_posts, SQLite skips the other rows in the index, which costs far less than visiting them. */
typedef bool (*states_due_fn)(void *context, const struct store_due *due, const struct store_row *row, uint16_t shard);
int states_list_due(struct states *s, const struct store_due *from, uint64_t until_ms, bool only_posts,
                    states_due_fn row, void *context, mesh_reason *why);

/* Visits a module's processes that have a state, starting at from->id, until `id` returns false. */
typedef bool (*states_id_fn)(void *context, const struct store_id *of);
int states_list_ids(struct states *s, const struct store_id *from, states_id_fn id, void *context, mesh_reason *why);

/* Replaces *module with the capability's next module, or its first if module->data is NULL. The caller frees the
 * result, whose data is NULL at the end. */
int states_next_module(struct states *s, mesh_bytes capability, mesh_bytes *module, mesh_reason *why);

/* Checkpoints and empties the -wal file. If a reader or an error prevents that, the next merge retries. Merge thread
 * only. Returns the SQLite code of the checkpoint. */
int states_checkpoint(struct states *s);

/* Merges all changes in r in one transaction. After MESH_ESYSTEM, retry. */
int states_merge(struct states *s, const struct recent *r, mesh_reason *why);

/* Part of store_check. Thread-safe. */
const char *states_check(struct states *s);

/* ---- Internal to states*.c and rescue.c ---- */

#define STATES_OF "capability=?1 AND module=?2 AND id=?3"

#define STATES_PUT                                                                                                     \
    "INSERT INTO states(capability, module, id, part, name, count, life, value, sum, due, shard)"                      \
    " VALUES(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11) ON CONFLICT DO UPDATE SET count=excluded.count,"                      \
    " life=excluded.life, value=excluded.value, sum=excluded.sum, due=excluded.due, shard=excluded.shard"

/* Executes a statement that begins with STATES_PUT. Returns an SQLite code. */
int states_put_row(struct sqlite3_stmt *put, const struct store_id *of, struct store_version version,
                   const struct store_row *row, uint16_t shard);

/* The conditions of the partial index states_due. They must come last: SQLite seeks to the first lower bound of `due`
 * that a query has, and applies the others as filters. */
#define STATES_IS_DUE "due>0 AND part>0"

/* The due rows of a capability from time ?4 and process ?2, ?3 up to time ?5. */
#define STATES_DUE_FROM                                                                                                \
    "capability=?1 AND (due, module, id)>=(?4, ?2, ?3) AND due<=?5 AND " STATES_IS_DUE " ORDER BY due, module, id"

/* Decodes the columns part, name, value, count, life, sum, due and shard, which stay valid until the next step. Only a
 * state row has a nonzero version. Returns false if the checksum is wrong. */
bool states_read_row(struct sqlite3_stmt *rows, const struct store_id *of, struct store_version *version,
                     struct store_row *row, uint16_t *shard);

/* version is {0, 0} except for a state row. */
int64_t states_checksum(const struct store_id *of, struct store_version version, const struct store_row *row,
                        uint16_t shard);

void states_bind_id(struct sqlite3_stmt *statement, const struct store_id *of);

int states_report_damage(const struct states *s, mesh_reason *why);

int states_add_reader(struct states *s, mesh_reason *why);

/* Takes a reader from the pool. If all are in use, it waits for about one disk read. */
struct states_reader *states_get_reader(struct states *s);
void states_put_reader(struct states *s, struct states_reader *reader);

/* Makes later loads see the current table. Waits briefly for running loads, and returns true if no reader still has an
 * older snapshot. */
bool states_renew_readers(struct states *s);
void states_free_reader(struct states_reader *reader);

#endif
