/* The file store's database, also called its table: an SQLite file with the rows of every process, as of the last
 * merge.
 *
 * One thread merges, while any thread may load through a pool of reader connections. A reader keeps its transaction
 * open between loads, which avoids file locking per load, and restarts it after each merge. */
#ifndef STORE_FILE_DATABASE_DATABASE_H
#define STORE_FILE_DATABASE_DATABASE_H

#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/bytes.h"
#include "store/file/database/table_rows.h"
#include "store/file/sqlite/query.h"
#include "store/reason.h"
#include "store/store.h"

struct sqlite3;
struct sqlite3_stmt;
struct unmerged;

enum {
    DATABASE_APPLICATION = 0x4d657368, /* "Mesh" */
    DATABASE_FORMAT = 3,
    DATABASE_OPEN_WITH_STAMPS = 2, /* the value of the column `open` if the running program writes stamps (file.c) */
    DATABASE_READERS = 4,
    DATABASE_BUSY_MS = 10000, /* the longest wait for another program's lock */
};

#define DATABASE_UPGRADE_SUFFIX "-v3.part" /* appended to the name of the file that an upgrade writes */

/* The part numbers under which `states` stores a process's generation, the numbers of its tables, and its tags. A
 * save's rows with these part numbers are never stored there as they are. */
enum { DATABASE_GENERATION = STORE_TABLE_RANGE, DATABASE_TABLE = STORE_TABLE_ROW, DATABASE_TAG = STORE_TAG };

/* The root page of each SQL table, in the order of creation. SQLite does not move them, and keeps page 2 for itself. */
enum database_root {
    DATABASE_ROOT_STORE = 3,
    DATABASE_ROOT_STATES,
    DATABASE_ROOT_LARGE_STATES,
    DATABASE_ROOT_ITEMS,
    DATABASE_ROOT_LARGE_ITEMS,
    DATABASE_ROOT_HOLES,
    DATABASE_ROOT_TABLES,
};

struct database_reader {
    struct database_reader *next;
    uint64_t merges; /* database.merges when its transaction began */
    struct sqlite3 *db;
    struct query query;
};

struct database {
    char path[PATH_MAX];
    uint32_t format;        /* below DATABASE_FORMAT, the database has no processes' tables, tags or large rows */
    uint32_t upgraded_from; /* the format that database_open found, if it was older; otherwise 0 */
    uint64_t store;         /* store id, shared with the journal */
    uint64_t merged;        /* number of the last merged commit; written by the merge thread */
    uint64_t run;           /* the random number of the last program that opened the store (file.c) */
    bool was_open;          /* the store was not closed cleanly, so the journal is required */
    /* The front end, or NULL. Set with release and read with acquire, because a merge may be running by then. */
    struct store *_Atomic front;

    struct sqlite3 *db; /* the merge thread's connection; the next five fields also belong to that thread */
    struct query query;
    bool has_holes;          /* as of the last commit, some deleted ranges are not swept yet (table_rows.h) */
    uint64_t budget;         /* bytes of rows that the transaction may still delete from ranges */
    bool replaced;           /* the last statement has overwritten or deleted a row */
    uint64_t replaced_large; /* the number of that row's large value, or 0 */

    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    pthread_cond_t freed;
    pthread_cond_t renewed;          /* signaled when stale_readers reaches 0 */
    struct database_reader *readers; /* idle readers */
    uint64_t merges;
    unsigned stale_readers; /* readers not yet returned since the last database_renew_readers */
};

/* Opens and syncs the table, creating it if it is missing or half created. It is upgraded if its format is below
 * `oldest`, which is at least 2. After MESH_ESYSTEM it is closed. */
int database_open(struct database *s, const char *path, uint32_t oldest, store_reason *why);
void database_close(struct database *s);

/* Closes without a checkpoint, which leaves the files as they are. */
void database_abandon(struct database *s);

/* These set and clear the stored `open` flag, which says that the journal may have unmerged commits. They may return
 * MESH_ESYSTEM. */
int database_set_open(struct database *s, uint64_t run, store_reason *why);
int database_set_closed(struct database *s, store_reason *why);

/* Checkpoints fully, so that the main file is usable alone. No load may be running. May return MESH_ESYSTEM. */
int database_flush(struct database *s, store_reason *why);

/* Copies a snapshot of the table to a new file with a new store id, while merges continue. Thread-safe. MESH_ESYSTEM
 * may leave a partial file. */
int database_copy(struct database *s, const char *to, store_reason *why);

/* Gets the version of a process, or {0, 0} if it has none. Thread-safe. May return MESH_ESYSTEM. */
int database_version(struct database *s, const struct store_id *of, struct store_version *version, store_reason *why);

/* Like store_load and store_find, but without the unmerged changes. */
int database_load(struct database *s, const struct store_id *of, uint32_t marks_max, struct store_version *version,
                  store_row_fn row, void *context, store_reason *why);

int database_find(struct database *s, const struct store_id *of, enum store_part part, mesh_bytes name,
                  store_row_fn row, void *context, store_reason *why);

/* Visits the idempotency keys of a process in order of their names, until `key` returns false. Only the length of each
 * value is set. */
typedef bool (*database_key_fn)(void *context, const struct store_row *key);
int database_list_keys(struct database *s, const struct store_id *of, database_key_fn key, void *context,
                       store_reason *why);

/* Like database_list_keys, for the keys that are due by until_ms, in the order of the cursor and starting at it. */
int database_list_expired(struct database *s, const struct store_id *of, const struct store_cursor *from,
                          uint64_t until_ms, database_key_fn key, void *context, store_reason *why);

/* Replaces *capability with the next one, like database_next_module. */
int database_next_capability(struct database *s, mesh_bytes *capability, store_reason *why);

/* Visits the due rows in order, from `from` (time, then process) up to until_ms, until `row` returns false.
 * With only_posts, SQLite skips the other rows in the index, which costs far less than visiting them. */
typedef bool (*database_due_fn)(void *context, const struct store_due *due, const struct store_row *row,
                                uint16_t shard);
int database_list_due(struct database *s, const struct store_due *from, uint64_t until_ms, bool only_posts,
                      database_due_fn row, void *context, store_reason *why);

/* Visits a module's processes that have a state, starting at from->id, until `id` returns false. */
typedef bool (*database_id_fn)(void *context, const struct store_id *of);
int database_list_ids(struct database *s, const struct store_id *from, database_id_fn id, void *context,
                      store_reason *why);

/* Replaces *module with the capability's next module, or its first if module->data is NULL. The caller frees the
 * result, whose data is NULL at the end. */
int database_next_module(struct database *s, mesh_bytes capability, mesh_bytes *module, store_reason *why);

/* Lets the page cache of the writing connection exceed its usual size by so many bytes. Returns an SQLite code. */
int database_extend_cache(struct database *s, size_t bytes);

/* Checkpoints and empties the -wal file. If a reader or an error prevents that, the next merge retries. Merge thread
 * only. Returns the SQLite code of the checkpoint. */
int database_checkpoint(struct database *s);

/* Checks the invariants of the reader pool for store_check. Thread-safe. */
const char *database_check(struct database *s);

/* ---- database_merge.c: merges, and the generations, tables and tags ----
 *
 * Functions that take `struct database` run on the merge thread, and all of them except merges and sweeps run within a
 * transaction. */

/* These return a process's generation, and the number of one of its tables. The result is 0 if there is none. */
uint64_t database_find_generation(struct query *q, const struct store_id *of);
uint64_t database_find_table(struct query *q, const struct store_id *of, mesh_bytes name);

/* Decodes the value of a DATABASE_GENERATION or DATABASE_TABLE row. */
uint64_t database_number_in(struct query *q, const struct store_row *row);
void database_put_number(struct database *s, const struct store_id *of, uint8_t part, mesh_bytes name, uint64_t number);

/* Adds a tag to the index. */
void database_index_tag(struct database *s, const struct store_id *of, const struct store_row *tag,
                        uint64_t generation);

/* Merges all changes in r in one transaction. After MESH_ESYSTEM, retry. */
int database_merge(struct database *s, const struct unmerged *r, store_reason *why);

/* The bytes of rows that a merge may delete from ranges, which is also the least budget of a sweep. Tests lower it.
 * With 0, an open store keeps its holes. */
extern uint64_t database_sweep_bytes;

/* Deletes rows from holes in one transaction, up to a budget. May return MESH_ESYSTEM. */
int database_sweep(struct database *s, uint64_t budget, store_reason *why);

/* Deletes the rows of all holes, in as many transactions as that takes. May return MESH_ESYSTEM. */
int database_sweep_all(struct database *s, store_reason *why);

/* ---- Internal to the files that read and write the database ---- */

#define DATABASE_OF "capability=?1 AND module=?2 AND id=?3"

/* The columns that database_read_row decodes. */
#define DATABASE_COLUMNS                                                                                               \
    "part, name, CASE WHEN typeof(value)='integer' THEN (SELECT large.value FROM large_states AS large"                \
    " WHERE n=states.value) ELSE value END, count, life, sum, due, shard"

/* The SQL condition for the keys from ?2 up to but not including ?3 in the table with the number ?1. */
#define DATABASE_ITEMS_IN "number=?1 AND key>=?2 AND key<?3"

/* Returns the end of a range as a parameter. If its data is NULL, that is a key after all others. */
struct query_value database_end_bound(mesh_bytes end);

/* Lets the statements of a connection work with a table of format 2. Returns an SQLite code. */
int database_adapt_connection(const struct database *s, struct sqlite3 *db);

/* These begin and commit a transaction of s->query. database_commit stores `merged`, and checkpoints. If any statement
 * has failed, it returns MESH_ESYSTEM and changes nothing. */
void database_begin(struct database *s);
int database_commit(struct database *s, uint64_t merged, store_reason *why);

/* Registers the SQL function replaces(), which the functions below need. Returns an SQLite code. */
int database_add_functions(struct database *s);
void database_note_progress(struct database *s);

/* The statements for an SQL table whose large rows are kept in a second one. `put` and `put_large` take the columns of
 * a row as parameters. */
struct database_tree {
    const char *put, *put_large, *drop, *drop_large;
    size_t value_column;
};

/* These put and delete a row, and return whether it existed. database_put_in may change the value in `columns`. */
bool database_put_in(struct database *s, const struct database_tree *tree, struct query_value *columns, size_t count);
bool database_drop_in(struct database *s, const struct database_tree *tree, const struct query_value *key,
                      size_t count);

void database_put_row(struct database *s, const struct store_id *of, struct store_version version,
                      const struct store_row *row, uint16_t shard);
void database_put_summed_row(struct database *s, const struct store_id *of, struct store_version version,
                             const struct store_row *row, uint16_t shard, int64_t sum);
void database_drop_row(struct database *s, const struct store_id *of, uint8_t part, mesh_bytes name);

/* Deletes all rows of a process from `states`. The process's tables and tags must have been dropped before. */
void database_drop_process(struct database *s, const struct store_id *of);

/* Finds the row with the part and name of *row, and reads it into *row, where it is valid until the next call. Returns
 * false if there is none. `version` may be NULL. */
bool database_find_row(struct query *q, const struct store_id *of, struct store_row *row,
                       struct store_version *version);

struct store_version database_find_version(struct query *q, const struct store_id *of);

/* These iterate over a process's rows of one part, and read each into *row. They begin at the part and name that *row
 * has at first, and return NULL at the end. */
struct sqlite3_stmt *database_first_of_part(struct query *q, const struct store_id *of, struct store_row *row);
struct sqlite3_stmt *database_next_of_part(struct query *q, const struct store_id *of, struct sqlite3_stmt *rows,
                                           struct store_row *row);

/* The conditions of the partial index states_due. They must come last: SQLite seeks to the first lower bound of `due`
 * that a query has, and applies the others as filters. */
#define DATABASE_IS_DUE "due>0 AND part>0"

/* The SQL condition for the due rows of capability ?1, from time ?4 and process (?2, ?3) up to time ?5. */
#define DATABASE_DUE_FROM                                                                                              \
    "capability=?1 AND (due, module, id)>=(?4, ?2, ?3) AND due<=?5 AND " DATABASE_IS_DUE " ORDER BY due, module, id"

/* Decodes the columns part, name, value, count, life, sum, due and shard, which stay valid until the next step. Only a
 * state row has a nonzero version. Returns false if the checksum is wrong. */
bool database_read_row(struct sqlite3_stmt *rows, const struct store_id *of, struct store_version *version,
                       struct store_row *row, uint16_t *shard);

uint64_t database_checksum_add(uint64_t sum, mesh_bytes bytes);

/* Returns the checksum of a row of `states`. `version` is {0, 0} except for a state row. */
int64_t database_checksum(const struct store_id *of, struct store_version version, const struct store_row *row,
                          uint16_t shard);

int database_add_reader(struct database *s, store_reason *why);

/* Takes a reader from the pool. If all are in use, it waits for about one disk read. */
struct database_reader *database_get_reader(struct database *s);
void database_put_reader(struct database *s, struct database_reader *reader);

/* Ends the reader's queries, and returns it to the pool. May return MESH_ESYSTEM. */
int database_end_read(struct database *s, struct database_reader *reader, store_reason *why);

/* Makes later loads see the current table. Waits briefly for running loads, and returns true if no reader still has an
 * older snapshot. */
bool database_renew_readers(struct database *s);
void database_free_reader(struct database_reader *reader);

#endif
