/* The file store's journal: appending, trimming and replaying commits. file.c describes the stored format.
 *
 * After a crash, a missing -wal file has either been lost, or been checkpointed and removed by a program such as
 * sqlite3. The checksum of the `store` row's page in the main file tells which: the -wal file is required if the page
 * has one. Each -wal file has that page, and other programs write it without a checksum. While a -wal file begins anew
 * it has no pages at all, so the checksum is removed until its first commit. That needs syncs only if the file is
 * truncated. Otherwise it keeps a header, which is all that the next open requires of it. */
#include "store/file/journal.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/util/phrases.h"
#include "store/file/database/database.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"

enum {
    JOURNAL_TRIM_MAX = 4,      /* maximum rows trimmed per commit: the journal shrinks, and no commit is slow */
    JOURNAL_WAL_FRAMES = 1000, /* the same as SQLite's own checkpoint threshold */
    JOURNAL_FEW_FRAMES = 64,   /* fewer frames than this are not worth the syncs of a checkpoint */
    /* An early checkpoint waits for this many times store_quantum_bytes, so that a disk with slow syncs has fewer
     * checkpoints. */
    JOURNAL_WAL_QUANTA = 8,
};

/* Debian's SQLite defaults to secure_delete, which would zero each trimmed commit just before its space is reused. */
#define JOURNAL_SETTINGS                                                                                               \
    "PRAGMA locking_mode=EXCLUSIVE; PRAGMA synchronous=FULL; PRAGMA secure_delete=FAST; PRAGMA temp_store=MEMORY;"

int journal_report_open(const char *path, store_reason *why)
{
    return store_explain(why, "%.*s " PHRASE_STORE_IN_USE, (int)(strlen(path) - strlen(JOURNAL_SUFFIX)), path);
}

/* Fills why from SQLite's last error, and closes the journal. */
static int journal_fail(struct journal *j, store_reason *why)
{
    const int code = sqlite3_extended_errcode(j->db) & 0xff;
    if (code == SQLITE_BUSY || code == SQLITE_LOCKED)
        journal_report_open(j->path, why);
    else
        sqlite_explain(j->db, j->path, why);
    journal_close(j, false);
    return MESH_ESYSTEM;
}

int journal_checkpoint_frames = JOURNAL_WAL_FRAMES;
/* The size of a full -wal file, including its header and those of its frames. */
size_t journal_preallocate_bytes = 32 + JOURNAL_WAL_FRAMES * (24 + VFS_PAGE_BYTES);

/* Checkpoints the -wal file, and notes whether all frames were moved. Returns an SQLite code. */
static int journal_checkpoint(struct journal *j)
{
    int frames = 0, moved = 0;
    const int rc = sqlite3_wal_checkpoint_v2(j->db, NULL, SQLITE_CHECKPOINT_PASSIVE, &frames, &moved);
    j->is_checkpointed = rc == SQLITE_OK && moved == frames;
    return rc;
}

/* Replaces SQLite's automatic checkpoint, to learn when the -wal file begins anew. If the checkpoint fails, the next
 * commit repeats it. */
static int journal_after_commit(void *context, sqlite3 *db, const char *name, int frames)
{
    struct journal *j = context;
    (void)db;
    (void)name;
    const bool is_early =
        frames >= JOURNAL_FEW_FRAMES && (uint64_t)frames * VFS_PAGE_BYTES / JOURNAL_WAL_QUANTA >= j->quantum;
    if (frames >= journal_checkpoint_frames || is_early)
        journal_checkpoint(j);
    return SQLITE_OK;
}

/* Records whether the next open requires the -wal file, by adding or removing the checksum of the `store` row's
 * page. */
static int journal_require_wal(const struct journal *j, bool required, bool sync, store_reason *why)
{
    sqlite3_file *file = sqlite_main_file(j->db);
    errno = 0;
    int rc = vfs_set_checked(file, SQLITE_STORE_PAGE, required);
    if (rc == SQLITE_OK && sync)
        rc = file->pMethods->xSync(file, SQLITE_SYNC_NORMAL);
    return rc == SQLITE_OK ? MESH_OK : sqlite_describe(j->path, rc, errno, sqlite3_errstr(rc), why);
}

static int journal_empty_wal(struct journal *j, store_reason *why)
{
    if (journal_checkpoint(j) != SQLITE_OK)
        return sqlite_explain(j->db, j->path, why);
    assert(j->is_checkpointed); /* the checkpoint is complete, since the exclusive lock keeps out readers */
    const int error = journal_require_wal(j, false, true, why);
    return error || sqlite_empty_wal(j->db) == SQLITE_OK ? error : sqlite_explain(j->db, j->path, why);
}

/* Preallocates the -wal file with zeros, which SQLite ignores. On a full disk the file keeps its size. An earlier
 * truncation is synced first: if a power cut undid it, the zeros would land in the middle of old commits. */
static void journal_preallocate(const struct journal *j)
{
    static const char zeros[65536];
    sqlite3_file *wal = NULL;
    sqlite3_int64 size = 0;
    if (sqlite3_file_control(j->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK || wal->pMethods == NULL ||
        wal->pMethods->xFileSize(wal, &size) != SQLITE_OK || wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        return;
    int rc = SQLITE_OK;
    for (sqlite3_int64 at = size; rc == SQLITE_OK && at < (sqlite3_int64)journal_preallocate_bytes;
         at += (sqlite3_int64)sizeof zeros)
        rc = wal->pMethods->xWrite(wal, zeros, sizeof zeros, at);
    if (rc != SQLITE_OK || wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        wal->pMethods->xTruncate(wal, size);
}

/* Syncs a journal whose tables exist, and prepares the statements. */
static int journal_prepare(struct journal *j, store_reason *why)
{
    if ((!sqlite_uses_wal(j->db) && journal_require_wal(j, false, true, why) != MESH_OK) ||
        sqlite_make_durable(j->db, j->path, why) != MESH_OK) {
        journal_close(j, false);
        return MESH_ESYSTEM;
    }
    if (sqlite_query_number(j->db, "SELECT n FROM commits ORDER BY n LIMIT 1", &j->first) != SQLITE_OK ||
        sqlite_prepare(j->db, "INSERT OR REPLACE INTO commits VALUES(?,?)", &j->put) != SQLITE_OK ||
        sqlite_prepare(j->db, "DELETE FROM commits WHERE n<?", &j->drop) != SQLITE_OK)
        return journal_fail(j, why);
    return MESH_OK;
}

int journal_open(struct journal *j, const char *path, uint64_t *store, store_reason *why)
{
    *j = (struct journal){.quantum = UINT64_MAX};
    snprintf(j->path, sizeof j->path, "%s" JOURNAL_SUFFIX, path);
    int error = sqlite_open(j->path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &j->db, why);
    if (error)
        return error;
    error = sqlite_identify(sqlite_main_file(j->db), j->path, JOURNAL_APPLICATION, JOURNAL_FORMAT, why);
    uint64_t tables = 0;
    /* The first transaction takes the lock for good. Only journal_close decides whether the -wal file is removed. */
    if (error == MESH_OK && (sqlite3_db_config(j->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL) != SQLITE_OK ||
                             sqlite_run(j->db, JOURNAL_SETTINGS "BEGIN EXCLUSIVE; COMMIT") != SQLITE_OK ||
                             sqlite_query_number(j->db, "SELECT count(*) FROM sqlite_schema", &tables) != SQLITE_OK))
        return journal_fail(j, why);
    if (error) {
        journal_close(j, false);
        return error;
    }
    *store = 0;
    if (tables == 0)
        return MESH_OK;
    return sqlite_query_number(j->db, "SELECT id FROM store", store) == SQLITE_OK ? journal_prepare(j, why)
                                                                                  : journal_fail(j, why);
}

int journal_create(struct journal *j, const struct database *table, store_reason *why)
{
    char schema[640];
    snprintf(schema, sizeof schema,
             "BEGIN; PRAGMA application_id=%d; PRAGMA user_version=%u;"
             "CREATE TABLE store(id INTEGER NOT NULL, merged INTEGER NOT NULL, next_run INTEGER NOT NULL,"
             " run INTEGER NOT NULL, stamp INTEGER NOT NULL, parent INTEGER NOT NULL);"
             "CREATE TABLE commits(n INTEGER PRIMARY KEY, saves BLOB NOT NULL);"
             "INSERT INTO store VALUES(%lld, %lld, 0, %lld, " SQLITE_NEW_STAMP ", 0); COMMIT",
             JOURNAL_APPLICATION, table->format, (long long)table->store, (long long)table->merged,
             (long long)table->run);
    return sqlite_run(j->db, schema) == SQLITE_OK ? journal_prepare(j, why) : journal_fail(j, why);
}

/* Makes a new version of the `store` row. Returns an SQLite code. */
static int journal_stamp(struct journal *j, uint64_t merged)
{
    sqlite3_bind_int64(j->stamp, 1, (sqlite3_int64)merged);
    sqlite3_bind_int64(j->stamp, 2, (sqlite3_int64)j->run);
    sqlite3_bind_int64(j->stamp, 3, (sqlite3_int64)j->next_run);
    return sqlite_finish(j->stamp);
}

/* Gives a journal of an earlier version the format of its table, and stamps if it has none. Its commits need no change.
 * The checkpoint moves the format to the main file, where earlier versions read it. */
static int journal_upgrade(struct journal *j, const struct database *table, bool has_stamps, store_reason *why)
{
    static const char columns[] = SQLITE_ADD_COLUMN("merged") SQLITE_ADD_COLUMN("next_run") SQLITE_ADD_STAMPS;
    char statements[sizeof columns + 256];
    snprintf(statements, sizeof statements,
             "BEGIN; PRAGMA user_version=%u; %s UPDATE store SET merged=%lld, run=%lld, " SQLITE_STAMP "; COMMIT",
             table->format, has_stamps ? "" : columns, (long long)table->merged, (long long)table->run);
    return sqlite_run(j->db, statements) == SQLITE_OK ? journal_empty_wal(j, why) : sqlite_explain(j->db, j->path, why);
}

/* The -wal file is emptied, to discard the frames of an interrupted commit. Behind the frames of a second interrupted
 * commit, they would look like damage (wal.h). If emptying fails, as on a full disk, it is repeated before the next
 * write. */
int journal_start(struct journal *j, const struct database *table, store_reason *why)
{
    uint64_t format;
    bool has_stamps;
    if (sqlite_query_number(j->db, "PRAGMA user_version", &format) != SQLITE_OK ||
        sqlite_has_stamps(j->db, &has_stamps) != SQLITE_OK)
        return sqlite_explain(j->db, j->path, why);
    j->failed = journal_empty_wal(j, why) != MESH_OK;
    if ((format < table->format || !has_stamps) && (j->failed || journal_upgrade(j, table, has_stamps, why) != MESH_OK))
        return MESH_ESYSTEM;
    journal_preallocate(j);
    if (sqlite_prepare(j->db, "UPDATE store SET merged=?1, run=?2, next_run=?3, " SQLITE_STAMP, &j->stamp) != SQLITE_OK)
        return sqlite_explain(j->db, j->path, why);
    sqlite3_wal_hook(j->db, journal_after_commit, j);
    j->run = table->run;
    return MESH_OK;
}

int journal_announce_run(struct journal *j, uint64_t run, uint64_t merged, store_reason *why)
{
    int error = j->failed ? journal_empty_wal(j, why) : MESH_OK;
    j->next_run = run;
    j->is_checkpointed = false;
    if (error == MESH_OK && journal_stamp(j, merged) != SQLITE_OK)
        error = sqlite_explain(j->db, j->path, why);
    if (error == MESH_OK)
        error = journal_require_wal(j, true, true, why);
    j->failed = error != MESH_OK;
    return error;
}

void journal_confirm_run(struct journal *j)
{
    j->run = j->next_run;
    j->next_run = 0;
    j->is_new_run = true;
}

uint64_t journal_shrink_bytes = 1 << 20;

/* The last commit normally tells whether the table was rolled back. In an emptied journal, `merged` in the `store` row
 * does that. */
void journal_shrink(struct journal *j, uint64_t merged)
{
    uint64_t pages = 0, last = 0;
    if (j->failed || sqlite_query_number(j->db, "PRAGMA page_count", &pages) != SQLITE_OK ||
        pages * VFS_PAGE_BYTES <= journal_shrink_bytes)
        return;
    if (journal_last(j, &last, &(store_reason){0}) != MESH_OK || last > merged) /* an abandoned commit is not merged */
        return;
    if (sqlite_run(j->db, "BEGIN; DELETE FROM commits") != SQLITE_OK || journal_stamp(j, merged) != SQLITE_OK ||
        sqlite_run(j->db, "COMMIT; VACUUM") != SQLITE_OK)
        sqlite_run(j->db, "ROLLBACK"); /* fails harmlessly if SQLite has rolled back */
}

void journal_close(struct journal *j, bool clean)
{
    if (j->db == NULL)
        return;
    sqlite3_db_config(j->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !clean, NULL);
    sqlite3_finalize(j->put);
    sqlite3_finalize(j->drop);
    sqlite3_finalize(j->stamp);
    sqlite3_close(j->db);
    j->db = NULL;
}

int journal_last(struct journal *j, uint64_t *number, store_reason *why)
{
    return sqlite_query_number(j->db, "SELECT max(n) FROM commits", number) == SQLITE_OK
               ? MESH_OK
               : sqlite_explain(j->db, j->path, why);
}

int journal_read(struct journal *j, uint64_t after, journal_commit_fn commit, void *context, store_reason *why)
{
    sqlite3_stmt *rows = NULL;
    int error = MESH_OK, rc = sqlite_prepare(j->db, "SELECT n, saves FROM commits WHERE n>? ORDER BY n", &rows);
    if (rc == SQLITE_OK)
        rc = sqlite3_bind_int64(rows, 1, (sqlite3_int64)after);
    while (rc == SQLITE_OK && error == MESH_OK && (rc = sqlite3_step(rows)) == SQLITE_ROW) {
        error = commit(context, (uint64_t)sqlite3_column_int64(rows, 0), sqlite_bytes(rows, 1), why);
        rc = SQLITE_OK;
    }
    if (error == MESH_OK && rc != SQLITE_DONE)
        error = sqlite_explain(j->db, j->path, why);
    sqlite3_finalize(rows);
    return error;
}

size_t journal_max_bytes(const struct journal *j)
{
    enum { JOURNAL_ROW_HEAD_BYTES = 32 };
    return (size_t)sqlite3_limit(j->db, SQLITE_LIMIT_LENGTH, -1) - JOURNAL_ROW_HEAD_BYTES;
}

/* Appends a commit and trims old ones in one transaction. Returns an SQLite code. */
static int journal_write(struct journal *j, uint64_t number, mesh_bytes commit, uint64_t merged, uint64_t drop_below)
{
    const bool stamps = j->is_new_run || j->is_checkpointed, has_parts = stamps || drop_below > j->first;
    j->is_checkpointed = false;
    int rc = has_parts ? sqlite_run(j->db, "BEGIN") : SQLITE_OK;
    if (rc == SQLITE_OK && stamps)
        rc = journal_stamp(j, merged);
    if (rc == SQLITE_OK && drop_below > j->first) {
        sqlite3_bind_int64(j->drop, 1, (sqlite3_int64)drop_below);
        rc = sqlite_finish(j->drop);
    }
    if (rc == SQLITE_OK) {
        sqlite3_bind_int64(j->put, 1, (sqlite3_int64)number);
        rc = sqlite_bind(j->put, 2, commit);
    }
    if (rc == SQLITE_OK)
        rc = sqlite_finish(j->put);
    if (rc == SQLITE_OK && has_parts)
        rc = sqlite_run(j->db, "COMMIT");
    return rc;
}

/* After a failed commit the -wal file's content on disk is unknown, because Linux marks pages clean when a sync fails.
 * So it is checkpointed and truncated before the next commit. */
int journal_put(struct journal *j, uint64_t number, mesh_bytes commit, uint64_t merged, uint64_t quantum,
                store_reason *why)
{
    const uint64_t some = j->first + JOURNAL_TRIM_MAX, drop_below = merged < some ? merged : some;
    const bool begins_wal = j->failed || j->is_checkpointed;
    j->quantum = quantum;
    int error = j->failed    ? journal_empty_wal(j, why)
                : begins_wal ? journal_require_wal(j, false, false, why)
                             : MESH_OK;
    if (error == MESH_OK && journal_write(j, number, commit, merged, drop_below) != SQLITE_OK) {
        error = sqlite_explain(j->db, j->path, why);
        sqlite_run(j->db, "ROLLBACK"); /* fails harmlessly if SQLite has rolled back */
    }
    if (error == MESH_OK && begins_wal)
        error = journal_require_wal(j, true, j->failed, why);
    j->quantum = UINT64_MAX;
    j->failed = error != MESH_OK;
    if (error)
        return error;
    j->is_new_run = false;
    if (j->first == 0)
        j->first = number;
    if (drop_below > j->first)
        j->first = drop_below;
    return MESH_OK;
}
