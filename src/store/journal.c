/* See journal.h; file.c has the form. */
#include "store/journal.h"

#include <stdio.h>
#include <string.h>

#include "store/engine.h"
#include "store/sqlite.h"
#include "store/vfs.h"

enum {
    JOURNAL_APPLICATION = 0x4d65734a, /* "MesJ" */
    JOURNAL_FORMAT = 2,
    JOURNAL_DROPS =
        4, /* rows that go with each new one, at most: so it becomes no longer, and no commit waits for long */
};

/* As Debian builds it, SQLite would write zeros over each commit that is dropped, just before the next ones go there.
 */
#define JOURNAL_SETTINGS "PRAGMA locking_mode=EXCLUSIVE; PRAGMA synchronous=FULL; PRAGMA secure_delete=FAST;"

/* Says what is wrong, and closes. */
static int journal_refuse(struct journal *j, mesh_reason *why)
{
    const int code = sql.extended_errcode(j->db) & 0xff;
    if (code == SQLITE_BUSY || code == SQLITE_LOCKED)
        store_explain(why, "%.*s is open already: one program at a time can have a store in a file",
                      (int)(strlen(j->path) - strlen(JOURNAL_END)), j->path);
    else
        sqlite_explain(j->db, j->path, why);
    journal_close(j, false);
    return MESH_ESYSTEM;
}

/* The first number that a query gives; 0 if there is none. */
static int journal_ask(struct journal *j, const char *query, uint64_t *number)
{
    sqlite3_stmt *statement = NULL;
    int rc = sqlite_prepare(j->db, query, &statement);
    *number = 0;
    if (rc == SQLITE_OK && (rc = sql.step(statement)) == SQLITE_ROW)
        *number = (uint64_t)sql.column_int64(statement, 0);
    sql.finalize(statement);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* As much as SQLite writes before it begins at the front again: 1,000 pages with their heads. */
size_t journal_ahead_bytes = 32 + 1000 * (24 + VFS_PAGE_BYTES);

/* Extends the -wal file to that length with zeros, which SQLite ignores. Without room on the disk it stays as it was.
 * A truncation is synced first: if a power cut undid it, the zeros would land in the middle of old commits. */
static void journal_reserve(const struct journal *j)
{
    static const char zeros[65536];
    sqlite3_file *wal = NULL;
    sqlite3_int64 size = 0;
    if (sql.file_control(j->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK || wal->pMethods == NULL ||
        wal->pMethods->xFileSize(wal, &size) != SQLITE_OK || wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        return;
    int rc = SQLITE_OK;
    for (sqlite3_int64 at = size; rc == SQLITE_OK && at < (sqlite3_int64)journal_ahead_bytes;
         at += (sqlite3_int64)sizeof zeros)
        rc = wal->pMethods->xWrite(wal, zeros, sizeof zeros, at);
    if (rc != SQLITE_OK || wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        wal->pMethods->xTruncate(wal, size);
}

/* The remains of an interrupted commit must go: behind those of a second one, they would look like damage (wal.h). */
void journal_reset_wal(struct journal *j)
{
    sqlite_empty_wal(j->db);
    journal_reserve(j);
}

/* The journal has its tables. format: that of its file. */
static int journal_prepare(struct journal *j, uint32_t format, mesh_reason *why)
{
    if (sqlite_make_durable(j->db, j->path, why) != MESH_OK) {
        journal_close(j, false);
        return MESH_ESYSTEM;
    }
    if ((format < JOURNAL_FORMAT && sqlite_migrate(j->db, JOURNAL_FORMAT, "") != SQLITE_OK) ||
        journal_ask(j, "SELECT n FROM commits ORDER BY n LIMIT 1", &j->first) != SQLITE_OK ||
        sqlite_prepare(j->db, "INSERT OR REPLACE INTO commits VALUES(?,?)", &j->put) != SQLITE_OK ||
        sqlite_prepare(j->db, "DELETE FROM commits WHERE n<?", &j->drop) != SQLITE_OK)
        return journal_refuse(j, why);
    return MESH_OK;
}

int journal_open(struct journal *j, const char *path, uint64_t *store, mesh_reason *why)
{
    *j = (struct journal){0};
    snprintf(j->path, sizeof j->path, "%s" JOURNAL_END, path);
    int error = sqlite_open(j->path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &j->db, why);
    if (error)
        return error;
    uint32_t format = JOURNAL_FORMAT;
    error = sqlite_identify(j->db, j->path, JOURNAL_APPLICATION, &format, why);
    uint64_t tables = 0;
    /* The lock stays from the first transaction on. What is in the -wal file stays there, too, until journal_close. */
    if (error == MESH_OK && (sql.db_config(j->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL) != SQLITE_OK ||
                             sqlite_run(j->db, JOURNAL_SETTINGS "BEGIN EXCLUSIVE; COMMIT") != SQLITE_OK ||
                             journal_ask(j, "SELECT count(*) FROM sqlite_schema", &tables) != SQLITE_OK))
        return journal_refuse(j, why);
    if (error == MESH_OK)
        error = sqlite_check_wal(j->path, why);
    if (error) {
        journal_close(j, false);
        return error;
    }
    *store = 0;
    if (tables == 0)
        return MESH_OK;
    return journal_ask(j, "SELECT id FROM store", store) == SQLITE_OK ? journal_prepare(j, format, why)
                                                                      : journal_refuse(j, why);
}

int journal_begin(struct journal *j, uint64_t store, mesh_reason *why)
{
    char schema[512];
    snprintf(schema, sizeof schema,
             "BEGIN; PRAGMA application_id=%d; PRAGMA user_version=%d;"
             "CREATE TABLE store(id INTEGER NOT NULL);"
             "CREATE TABLE commits(n INTEGER PRIMARY KEY, saves BLOB NOT NULL);"
             "INSERT INTO store VALUES(%lld); COMMIT",
             JOURNAL_APPLICATION, JOURNAL_FORMAT, (long long)store);
    return sqlite_run(j->db, schema) == SQLITE_OK ? journal_prepare(j, JOURNAL_FORMAT, why) : journal_refuse(j, why);
}

void journal_close(struct journal *j, bool in_order)
{
    if (j->db == NULL)
        return;
    sql.db_config(j->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !in_order, NULL);
    sql.finalize(j->put);
    sql.finalize(j->drop);
    sql.close(j->db);
    j->db = NULL;
}

int journal_last(struct journal *j, uint64_t *number, mesh_reason *why)
{
    return journal_ask(j, "SELECT max(n) FROM commits", number) == SQLITE_OK ? MESH_OK
                                                                             : sqlite_explain(j->db, j->path, why);
}

int journal_read(struct journal *j, uint64_t after, journal_commit_fn commit, void *context, mesh_reason *why)
{
    sqlite3_stmt *rows = NULL;
    int error = MESH_OK, rc = sqlite_prepare(j->db, "SELECT n, saves FROM commits WHERE n>? ORDER BY n", &rows);
    if (rc == SQLITE_OK)
        rc = sql.bind_int64(rows, 1, (sqlite3_int64)after);
    while (rc == SQLITE_OK && error == MESH_OK && (rc = sql.step(rows)) == SQLITE_ROW) {
        error = commit(context, (uint64_t)sql.column_int64(rows, 0), sqlite_bytes(rows, 1), why);
        rc = SQLITE_OK;
    }
    if (error == MESH_OK && rc != SQLITE_DONE)
        error = sqlite_explain(j->db, j->path, why);
    sql.finalize(rows);
    return error;
}

/* After a failure nobody knows what the disk has of the -wal file: when a sync fails, Linux takes the pages for
 * written. So all that is in there is brought into the database, and the file begins anew. The result is SQLite's. */
static int journal_begin_anew(struct journal *j)
{
    const int rc = j->failed ? sqlite_empty_wal(j->db) : SQLITE_OK;
    j->failed = rc != SQLITE_OK;
    return rc;
}

/* The transaction; the result is SQLite's. */
static int journal_write(struct journal *j, uint64_t number, mesh_bytes commit, uint64_t drop_below)
{
    int rc = drop_below > j->first ? sqlite_run(j->db, "BEGIN") : SQLITE_OK;
    if (rc == SQLITE_OK && drop_below > j->first) {
        sql.bind_int64(j->drop, 1, (sqlite3_int64)drop_below);
        rc = sqlite_finish(j->drop);
    }
    if (rc == SQLITE_OK) {
        sql.bind_int64(j->put, 1, (sqlite3_int64)number);
        rc = sqlite_bind(j->put, 2, commit);
    }
    if (rc == SQLITE_OK)
        rc = sqlite_finish(j->put);
    if (rc == SQLITE_OK && drop_below > j->first)
        rc = sqlite_run(j->db, "COMMIT");
    return rc;
}

int journal_put(struct journal *j, uint64_t number, mesh_bytes commit, uint64_t merged, mesh_reason *why)
{
    const uint64_t some = j->first + JOURNAL_DROPS, drop_below = merged < some ? merged : some;
    if (journal_begin_anew(j) != SQLITE_OK || journal_write(j, number, commit, drop_below) != SQLITE_OK) {
        j->failed = true;
        sqlite_explain(j->db, j->path, why);
        sqlite_run(j->db, "ROLLBACK"); /* an error if SQLite has done so already */
        return MESH_ESYSTEM;
    }
    if (j->first == 0)
        j->first = number;
    if (drop_below > j->first)
        j->first = drop_below;
    return MESH_OK;
}
