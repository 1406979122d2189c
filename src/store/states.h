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

#include "base/bytes.h"
#include "store/query.h"
#include "store/store.h"

struct recent;
struct sqlite3;
struct sqlite3_stmt;

enum {
    STATES_APPLICATION = 0x4d657368, /* "Mesh" */
    STATES_FORMAT = 3,
    STATES_OPEN_WITH_STAMPS = 2, /* a value of `open` */
    STATES_READERS = 4,
    STATES_BUSY_MS = 10000, /* the longest wait for another program's lock */
};

#define STATES_UPGRADE_SUFFIX "-v3.part" /* of the file that an upgrade writes */

/* The parts under which a process's generation, tables and tags are stored. A save's rows of these parts never are. */
enum { STATES_GENERATION = STORE_TABLE_RANGE, STATES_TABLE = STORE_TABLE_ROW, STATES_TAG = STORE_TAG };

/* Root pages, in the order of creation. SQLite does not move them, and keeps page 2 for itself. */
enum states_root {
    STATES_ROOT_STORE = 3,
    STATES_ROOT_STATES,
    STATES_ROOT_LARGE_STATES,
    STATES_ROOT_ITEMS,
    STATES_ROOT_LARGE_ITEMS,
    STATES_ROOT_HOLES,
    STATES_ROOT_TABLES,
};

struct states_reader {
    struct states_reader *next;
    uint64_t merges; /* states.merges when its transaction began */
    struct sqlite3 *db;
    struct query query;
};

struct states {
    char path[PATH_MAX];
    uint32_t format;        /* below STATES_FORMAT, it has no tables, tags or large rows */
    uint32_t upgraded_from; /* the format that states_open found, if it was older; otherwise 0 */
    uint64_t store;         /* store id, shared with the journal */
    uint64_t merged;        /* number of the last merged commit; written by the merge thread */
    uint64_t run;           /* of the program that opened the store last */
    bool was_open;          /* not closed cleanly, so the journal is required */
    /* The front end, or NULL. Set with release and read with acquire, because a merge may be running by then. */
    struct store *_Atomic front;

    struct sqlite3 *db; /* the merge thread's connection; the next fields are that thread's too */
    struct query query;
    bool has_holes;          /* as of the last commit: items.h */
    uint64_t budget;         /* bytes of rows that the transaction may still delete from ranges */
    bool replaced;           /* the last statement has overwritten or deleted a row */
    uint64_t replaced_large; /* the number of its large row, or 0 */

    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    pthread_cond_t freed;
    pthread_cond_t renewed;        /* signaled when stale_readers reaches 0 */
    struct states_reader *readers; /* idle readers */
    uint64_t merges;
    unsigned stale_readers; /* readers not yet returned since the last states_renew_readers */
};

/* Opens and syncs the table, creating it if it is missing or half created. It is upgraded if its format is below
 * `oldest`, which is at least 2. After MESH_ESYSTEM it is closed. */
int states_open(struct states *s, const char *path, uint32_t oldest, mesh_reason *why);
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

/* Lets the page cache of the writing connection exceed its usual size by so many bytes. Returns an SQLite code. */
int states_extend_cache(struct states *s, size_t bytes);

/* Checkpoints and empties the -wal file. If a reader or an error prevents that, the next merge retries. Merge thread
 * only. Returns the SQLite code of the checkpoint. */
int states_checkpoint(struct states *s);

/* Merges all changes in r in one transaction. After MESH_ESYSTEM, retry. */
int states_merge(struct states *s, const struct recent *r, mesh_reason *why);

/* Part of store_check. Thread-safe. */
const char *states_check(struct states *s);

/* ---- Internal to the files that read and write the database ---- */

#define STATES_OF "capability=?1 AND module=?2 AND id=?3"

/* The columns that states_read_row decodes. */
#define STATES_COLUMNS                                                                                                 \
    "part, name, CASE WHEN typeof(value)='integer' THEN (SELECT large.value FROM large_states AS large"                \
    " WHERE n=states.value) ELSE value END, count, life, sum, due, shard"

/* The keys ?2 up to ?3 of table ?1. */
#define STATES_ITEMS_IN "number=?1 AND key>=?2 AND key<?3"

/* Returns the end of a range as a parameter. If its data is NULL, that is a key after all others. */
struct query_value states_end_bound(mesh_bytes end);

static inline bool states_is_before(mesh_bytes key, mesh_bytes end)
{
    return end.data == NULL || bytes_compare(key, end) < 0;
}

/* Replaces an older table by one of the current format, and closes s->db. May return MESH_ESYSTEM. */
int states_upgrade(struct states *old, mesh_reason *why);
void states_disconnect(struct states *s);

/* Lets the statements of a connection work with a table of format 2. Returns an SQLite code. */
int states_adapt_connection(const struct states *s, struct sqlite3 *db);

/* Bracket a transaction of s->query. The commit sets `merged`, and checkpoints. It returns MESH_ESYSTEM, and changes
 * nothing, if any statement has failed. */
void states_begin(struct states *s);
int states_commit(struct states *s, uint64_t merged, mesh_reason *why);

/* Registers the SQL function that the following need. Returns an SQLite code. */
int states_add_functions(struct states *s);
void states_note_progress(struct states *s);

/* The statements for a table whose large rows are kept in another. The first two take the columns of a row. */
struct states_tree {
    const char *put, *put_large, *drop, *drop_large;
    size_t value_column;
};

/* These return whether the row existed. A put may change the value in `columns`. */
bool states_put_in(struct states *s, const struct states_tree *tree, struct query_value *columns, size_t count);
bool states_drop_in(struct states *s, const struct states_tree *tree, const struct query_value *key, size_t count);

void states_put_row(struct states *s, const struct store_id *of, struct store_version version,
                    const struct store_row *row, uint16_t shard);
void states_put_summed_row(struct states *s, const struct store_id *of, struct store_version version,
                           const struct store_row *row, uint16_t shard, int64_t sum);
void states_drop_row(struct states *s, const struct store_id *of, uint8_t part, mesh_bytes name);

/* Deletes the rows in `states`. Its tables and tags must have been dropped. */
void states_drop_process(struct states *s, const struct store_id *of);

/* Reads the row with the part and name of *row into it, valid until the next call. Returns false if there is none.
 * version may be NULL. */
bool states_find_row(struct query *q, const struct store_id *of, struct store_row *row, struct store_version *version);

struct store_version states_find_version(struct query *q, const struct store_id *of);

/* Read the rows of one part into *row, from the name that it has at first. They return NULL at the end. */
struct sqlite3_stmt *states_first_of_part(struct query *q, const struct store_id *of, struct store_row *row);
struct sqlite3_stmt *states_next_of_part(struct query *q, const struct store_id *of, struct sqlite3_stmt *rows,
                                         struct store_row *row);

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

uint64_t states_checksum_add(uint64_t sum, mesh_bytes bytes);

/* version is {0, 0} except for a state row. */
int64_t states_checksum(const struct store_id *of, struct store_version version, const struct store_row *row,
                        uint16_t shard);

void states_bind_id(struct sqlite3_stmt *statement, const struct store_id *of);

int states_add_reader(struct states *s, mesh_reason *why);

/* Takes a reader from the pool. If all are in use, it waits for about one disk read. */
struct states_reader *states_get_reader(struct states *s);
void states_put_reader(struct states *s, struct states_reader *reader);

/* Makes later loads see the current table. Waits briefly for running loads, and returns true if no reader still has an
 * older snapshot. */
bool states_renew_readers(struct states *s);
void states_free_reader(struct states_reader *reader);

#endif
