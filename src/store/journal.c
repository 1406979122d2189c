/* The file store's journal: appending, trimming and replaying commits. file.c describes the stored format. */
#include "store/journal.h"

#include <stdio.h>
#include <string.h>

#include "store/engine.h"
#include "store/sqlite.h"
#include "store/vfs.h"

enum {
    JOURNAL_APPLICATION = 0x4d65734a, /* "MesJ" */
    JOURNAL_FORMAT = 2,
    JOURNAL_TRIM_MAX = 4, /* maximum rows trimmed per commit: the journal shrinks, and no commit is slow */
};

/* Debian's SQLite defaults to secure_delete, which would zero each trimmed commit just before its space is reused. */
#define JOURNAL_SETTINGS "PRAGMA locking_mode=EXCLUSIVE; PRAGMA synchronous=FULL; PRAGMA secure_delete=FAST;"

/* Fills why from SQLite's last error, and closes the journal. */
static int journal_fail(struct journal *j, mesh_reason *why)
{
    const int code = sql.extended_errcode(j->db) & 0xff;
    if (code == SQLITE_BUSY || code == SQLITE_LOCKED)
        store_explain(why, "%.*s is already open: only one program at a time can use a file store",
                      (int)(strlen(j->path) - strlen(JOURNAL_SUFFIX)), j->path);
    else
        sqlite_explain(j->db, j->path, why);
    journal_close(j, false);
    return MESH_ESYSTEM;
}

/* SQLite's checkpoint threshold, after which it reuses the file: 1,000 pages with their headers. */
size_t journal_preallocate_bytes = 32 + 1000 * (24 + VFS_PAGE_BYTES);

/* Preallocates the -wal file with zeros, which SQLite ignores. On a full disk the file keeps its size. An earlier
 * truncation is synced first: if a power cut undid it, the zeros would land in the middle of old commits. */
static void journal_preallocate(const struct journal *j)
{
    static const char zeros[65536];
    sqlite3_file *wal = NULL;
    sqlite3_int64 size = 0;
    if (sql.file_control(j->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK || wal->pMethods == NULL ||
        wal->pMethods->xFileSize(wal, &size) != SQLITE_OK || wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        return;
    int rc = SQLITE_OK;
    for (sqlite3_int64 at = size; rc == SQLITE_OK && at < (sqlite3_int64)journal_preallocate_bytes;
         at += (sqlite3_int64)sizeof zeros)
        rc = wal->pMethods->xWrite(wal, zeros, sizeof zeros, at);
    if (rc != SQLITE_OK || wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        wal->pMethods->xTruncate(wal, size);
}

/* Discards the frames of an interrupted commit. After those of a second one, they would look like damage (wal.h). */
void journal_reset_wal(struct journal *j)
{
    sqlite_empty_wal(j->db);
    journal_preallocate(j);
}

/* Syncs a journal whose tables exist, upgrades it from `format`, and prepares the statements. */
static int journal_prepare(struct journal *j, uint32_t format, mesh_reason *why)
{
    if (sqlite_make_durable(j->db, j->path, why) != MESH_OK) {
        journal_close(j, false);
        return MESH_ESYSTEM;
    }
    if ((format < JOURNAL_FORMAT && sqlite_migrate(j->db, JOURNAL_FORMAT, "") != SQLITE_OK) ||
        sqlite_query_number(j->db, "SELECT n FROM commits ORDER BY n LIMIT 1", &j->first) != SQLITE_OK ||
        sqlite_prepare(j->db, "INSERT OR REPLACE INTO commits VALUES(?,?)", &j->put) != SQLITE_OK ||
        sqlite_prepare(j->db, "DELETE FROM commits WHERE n<?", &j->drop) != SQLITE_OK)
        return journal_fail(j, why);
    return MESH_OK;
}

int journal_open(struct journal *j, const char *path, uint64_t *store, mesh_reason *why)
{
    *j = (struct journal){0};
    snprintf(j->path, sizeof j->path, "%s" JOURNAL_SUFFIX, path);
    int error = sqlite_open(j->path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &j->db, why);
    if (error)
        return error;
    uint32_t format = JOURNAL_FORMAT;
    error = sqlite_identify(j->db, j->path, JOURNAL_APPLICATION, &format, why);
    uint64_t tables = 0;
    /* The first transaction takes the lock for good. Only journal_close decides whether the -wal file is removed. */
    if (error == MESH_OK && (sql.db_config(j->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL) != SQLITE_OK ||
                             sqlite_run(j->db, JOURNAL_SETTINGS "BEGIN EXCLUSIVE; COMMIT") != SQLITE_OK ||
                             sqlite_query_number(j->db, "SELECT count(*) FROM sqlite_schema", &tables) != SQLITE_OK))
        return journal_fail(j, why);
    if (error == MESH_OK)
        error = sqlite_check_wal(j->path, why);
    if (error) {
        journal_close(j, false);
        return error;
    }
    *store = 0;
    if (tables == 0)
        return MESH_OK;
    return sqlite_query_number(j->db, "SELECT id FROM store", store) == SQLITE_OK ? journal_prepare(j, format, why)
                                                                                  : journal_fail(j, why);
}

int journal_create(struct journal *j, uint64_t store, mesh_reason *why)
{
    char schema[512];
    snprintf(schema, sizeof schema,
             "BEGIN; PRAGMA application_id=%d; PRAGMA user_version=%d;"
             "CREATE TABLE store(id INTEGER NOT NULL);"
             "CREATE TABLE commits(n INTEGER PRIMARY KEY, saves BLOB NOT NULL);"
             "INSERT INTO store VALUES(%lld); COMMIT",
             JOURNAL_APPLICATION, JOURNAL_FORMAT, (long long)store);
    return sqlite_run(j->db, schema) == SQLITE_OK ? journal_prepare(j, JOURNAL_FORMAT, why) : journal_fail(j, why);
}

void journal_close(struct journal *j, bool clean)
{
    if (j->db == NULL)
        return;
    sql.db_config(j->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !clean, NULL);
    sql.finalize(j->put);
    sql.finalize(j->drop);
    sql.close(j->db);
    j->db = NULL;
}

int journal_last(struct journal *j, uint64_t *number, mesh_reason *why)
{
    return sqlite_query_number(j->db, "SELECT max(n) FROM commits", number) == SQLITE_OK
               ? MESH_OK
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

/* After a failed commit the -wal file's content on disk is unknown, because Linux marks pages clean when a sync fails.
 * So it is checkpointed and truncated before the next commit. Returns an SQLite code. */
static int journal_recover_wal(struct journal *j)
{
    const int rc = j->failed ? sqlite_empty_wal(j->db) : SQLITE_OK;
    j->failed = rc != SQLITE_OK;
    return rc;
}

/* Appends a commit and trims old ones in one transaction. Returns an SQLite code. */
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
    const uint64_t some = j->first + JOURNAL_TRIM_MAX, drop_below = merged < some ? merged : some;
    if (journal_recover_wal(j) != SQLITE_OK || journal_write(j, number, commit, drop_below) != SQLITE_OK) {
        j->failed = true;
        sqlite_explain(j->db, j->path, why);
        sqlite_run(j->db, "ROLLBACK"); /* fails harmlessly if SQLite has rolled back */
        return MESH_ESYSTEM;
    }
    if (j->first == 0)
        j->first = number;
    if (drop_below > j->first)
        j->first = drop_below;
    return MESH_OK;
}
