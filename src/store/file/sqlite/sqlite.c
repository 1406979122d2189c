/* SQLite support for the file store: error messages, header checks, and making an opened database durable. */
#include "store/file/sqlite/sqlite.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/load.h"
#include "store/file/directory.h"
#include "store/file/sqlite/vfs.h"

#define SQLITE_MAGIC "SQLite format 3"
#define SQLITE_RESCUE "; run `mesh rescue` to recover the intact data"
#define SQLITE_IN_USE "in use by another program: stop that program, or choose another file"
#define SQLITE_NOT_WRITABLE "not writable: check the permissions of the file and its directory"

/* The oldest supported SQLite is 3.34, which RHEL 9 has. SQLITE_FCNTL_RESERVE_BYTES needs 3.33, and an older library
 * would ignore it. */
enum { SQLITE_OLDEST = 3034000 };

static pthread_once_t sqlite_once = PTHREAD_ONCE_INIT;
static store_reason sqlite_failure; /* "" if sqlite_set_up has succeeded */

static void sqlite_set_up(void)
{
    if (sqlite3_libversion_number() < SQLITE_OLDEST || sqlite3_threadsafe() == 0)
        store_explain(&sqlite_failure,
                      "SQLite is %s, and a file store needs 3.34 or later, built for threads: install such a "
                      "library, or replace the program's own copy",
                      sqlite3_libversion());
    else if (vfs_register_checksums() != SQLITE_OK)
        store_explain(&sqlite_failure, "SQLite has no VFS for this system");
}

int sqlite_init(store_reason *why)
{
    pthread_once(&sqlite_once, sqlite_set_up);
    return sqlite_failure.text[0] == '\0' ? MESH_OK : store_relay(why, &sqlite_failure);
}

static enum store_cause sqlite_cause_of(int code, int error)
{
    const int primary = code & 0xff;
    const bool exceeds_limit = error == EFBIG || error == EDQUOT;
    if (code == SQLITE_IOERR_DATA || (!exceeds_limit && (primary == SQLITE_NOTADB || primary == SQLITE_CORRUPT)))
        return STORE_CAUSE_DAMAGE;
    return exceeds_limit || primary == SQLITE_FULL ? STORE_CAUSE_SPACE : STORE_CAUSE_OTHER;
}

int sqlite_describe(const char *path, int code, int error, const char *text, store_reason *why)
{
    static const char *const messages[256] = {
        [SQLITE_FULL] = "the disk is full: free some space",
        [SQLITE_READONLY] = SQLITE_NOT_WRITABLE,
        [SQLITE_PERM] = SQLITE_NOT_WRITABLE,
        [SQLITE_CANTOPEN] = "cannot open or create the file: check that its directory exists and is writable",
        [SQLITE_BUSY] = SQLITE_IN_USE,
        [SQLITE_LOCKED] = SQLITE_IN_USE,
        [SQLITE_NOTADB] = ("the file is damaged" SQLITE_RESCUE),
        [SQLITE_CORRUPT] = ("the file is damaged" SQLITE_RESCUE),
    };
    const char *message = messages[code & 0xff];
    if (error == EFBIG)
        message = "file size limit exceeded: raise `ulimit -f`";
    if (error == EDQUOT)
        message = "disk quota exceeded: free some space";
    if (code == SQLITE_IOERR_DATA)
        message = "the file is damaged: a page has a wrong checksum" SQLITE_RESCUE;
    if (message != NULL)
        return store_explain_as(why, sqlite_cause_of(code, error), "%s: %s", path, message);
    return store_explain_as(why, store_cause_of_errno(error), "%s: %s%s%s%s", path, text, error != 0 ? ", " : "",
                            error != 0 ? strerror(error) : "",
                            (code & 0xff) == SQLITE_IOERR ? ": check the system log for disk errors" : "");
}

int sqlite_explain(sqlite3 *db, const char *path, store_reason *why)
{
    if (db == NULL)
        return sqlite_describe(path, SQLITE_NOMEM, 0, "no memory", why);
    return sqlite_describe(path, sqlite3_extended_errcode(db), sqlite3_system_errno(db), sqlite3_errmsg(db), why);
}

int sqlite_report_damage(const char *path, store_reason *why)
{
    return store_explain_as(why, STORE_CAUSE_DAMAGE, "%s: the state is damaged: wrong checksum" SQLITE_RESCUE, path);
}

int sqlite_open(const char *path, int flags, sqlite3 **db, store_reason *why)
{
    int reserved = VFS_SUM_BYTES;
    char name[PATH_MAX + 32];
    snprintf(name, sizeof name, "%s%s", path[0] == '/' ? "" : "./", path); /* SQLite may take "file:x" for a URI */
    *db = NULL;
    if ((flags & SQLITE_OPEN_CREATE) != 0 && directory_create_file(path, NULL, why) != MESH_OK)
        return MESH_ESYSTEM;
    int rc = sqlite3_open_v2(name, db, (flags & ~SQLITE_OPEN_CREATE) | SQLITE_OPEN_NOMUTEX, VFS_NAME);
    if (rc == SQLITE_OK)
        rc = sqlite3_file_control(*db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    const bool read_only = rc == SQLITE_OK && sqlite3_db_readonly(*db, "main") != 0;
    if (rc == SQLITE_OK && !read_only)
        return MESH_OK;
    if (read_only)
        store_explain(why, "%s: " SQLITE_NOT_WRITABLE, path);
    else
        sqlite_explain(*db, path, why);
    sqlite3_close(*db);
    *db = NULL;
    return MESH_ESYSTEM;
}

/* Offsets in the first page of a database: https://www.sqlite.org/fileformat2.html#the_database_header */
enum {
    SQLITE_HEAD_LOG = 19, /* 1: a rollback journal; 2: a -wal file */
    SQLITE_HEAD_RESERVED = 20,
    SQLITE_HEAD_SCHEMA_CHANGES = 40,
    SQLITE_HEAD_FORMAT = 60,
    SQLITE_HEAD_APPLICATION = 68,
    SQLITE_HEAD_BYTES = 100,
};

/* Reads the header without locking or recovery. A short file is padded with zeros. */
static bool sqlite_read_head(sqlite3_file *file, uint8_t head[SQLITE_HEAD_BYTES])
{
    const int rc = file != NULL ? file->pMethods->xRead(file, head, SQLITE_HEAD_BYTES, 0) : SQLITE_ERROR;
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ;
}

sqlite3_file *sqlite_main_file(sqlite3 *db)
{
    sqlite3_file *file = NULL;
    return sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK ? file : NULL;
}

bool sqlite_head_uses_wal(const uint8_t *head)
{
    return head[SQLITE_HEAD_LOG] > 1;
}

uint32_t sqlite_head_format(const uint8_t *head)
{
    return load_be32(head + SQLITE_HEAD_FORMAT);
}

bool sqlite_head_is_blank(const uint8_t *head)
{
    static const uint8_t nothing[SQLITE_HEAD_BYTES] = {0};
    return memcmp(head, nothing, sizeof nothing) == 0 ||
           (memcmp(head, SQLITE_MAGIC, sizeof SQLITE_MAGIC) == 0 && head[SQLITE_HEAD_LOG] == 1 &&
            head[SQLITE_HEAD_RESERVED] == VFS_SUM_BYTES && load_be32(head + SQLITE_HEAD_SCHEMA_CHANGES) == 0 &&
            load_be32(head + SQLITE_HEAD_APPLICATION) == 0);
}

int sqlite_identify(sqlite3_file *file, const char *path, uint32_t application, uint32_t format, store_reason *why)
{
    uint8_t head[SQLITE_HEAD_BYTES] = {0};
    if (!sqlite_read_head(file, head))
        return store_explain(why, "%s: cannot read the file", path);
    if (sqlite_head_is_blank(head))
        return MESH_OK;
    if (memcmp(head, SQLITE_MAGIC, sizeof SQLITE_MAGIC) != 0 ||
        load_be32(head + SQLITE_HEAD_APPLICATION) != application)
        return store_explain(why, "%s: not a Mesh store: choose another file", path);
    const uint32_t found = sqlite_head_format(head);
    if (found <= format)
        return MESH_OK;
    return store_explain(
        why, "%s: written by a newer version of Mesh (format %u; this version supports %u): use that version", path,
        found, format);
}

bool sqlite_uses_wal(sqlite3 *db)
{
    uint8_t head[SQLITE_HEAD_BYTES] = {0};
    return !sqlite_read_head(sqlite_main_file(db), head) || sqlite_head_uses_wal(head);
}

/* Rewrites every byte of a file. After a failed sync, Linux marks the cached pages clean, and later syncs skip them,
 * even in another program. Returns an SQLite code. */
static int sqlite_rewrite(sqlite3_file *file)
{
    uint8_t bytes[4 * VFS_PAGE_BYTES];
    sqlite3_int64 size = 0;
    int rc = file->pMethods->xFileSize(file, &size);
    for (sqlite3_int64 at = 0; rc == SQLITE_OK && at < size; at += (int)sizeof bytes) {
        const int len = size - at < (int)sizeof bytes ? (int)(size - at) : (int)sizeof bytes;
        rc = file->pMethods->xRead(file, bytes, len, at);
        if (rc == SQLITE_OK)
            rc = file->pMethods->xWrite(file, bytes, len, at);
    }
    return rc;
}

/* With an exclusive lock, SQLite commits by zeroing the header of the -journal file, and reuses that file. If a killed
 * program has not synced those zeros, a power cut could leave the old header in front of new pages. */
static int sqlite_sync_rollback_file(const char *path, store_reason *why)
{
    char name[PATH_MAX + 32] = "";
    snprintf(name, sizeof name, "%s-journal", path);
    if (access(name, F_OK) != 0)
        return MESH_OK;
    sqlite3_vfs *plain = sqlite3_vfs_find(NULL);
    sqlite3_file *file = must_calloc(1, (size_t)plain->szOsFile);
    errno = 0;
    int rc = plain->xOpen(plain, name, file, SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_READWRITE, &(int){0});
    if (rc == SQLITE_OK)
        rc = sqlite_rewrite(file);
    if (rc == SQLITE_OK)
        rc = file->pMethods->xSync(file, SQLITE_SYNC_NORMAL);
    const int error = rc == SQLITE_OK ? MESH_OK : sqlite_describe(name, rc, errno, sqlite3_errstr(rc), why);
    if (file->pMethods != NULL)
        file->pMethods->xClose(file);
    free(file);
    return error;
}

/* Creates the -wal file durably before the header refers to it, because an open store without one is rejected. */
static int sqlite_enter_wal_mode(sqlite3 *db, const char *path, store_reason *why)
{
    if (sqlite_uses_wal(db))
        return MESH_OK;
    char name[PATH_MAX + 32];
    snprintf(name, sizeof name, "%s-wal", path);
    struct stat database;
    int error = directory_create_file(name, stat(path, &database) == 0 ? &database : NULL, why);
    if (error == MESH_OK)
        error = directory_sync(name, why);
    if (error == MESH_OK)
        error = sqlite_sync_rollback_file(path, why);
    if (error)
        return error;
    return sqlite_run(db, "PRAGMA journal_mode=WAL") == SQLITE_OK ? MESH_OK : sqlite_explain(db, path, why);
}

/* Syncs a database's main and -wal files. Only the -wal file needs rewriting (sqlite_rewrite), since it keeps the
 * database's pages until a checkpoint is synced. The caller holds the write lock. Returns an SQLite code. */
static int sqlite_sync_files(sqlite3 *db)
{
    sqlite3_file *file = sqlite_main_file(db), *wal = NULL;
    if (file == NULL || sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK ||
        wal->pMethods == NULL)
        return SQLITE_CANTOPEN;
    int rc = sqlite_rewrite(wal);
    if (rc == SQLITE_OK)
        rc = wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL);
    return rc == SQLITE_OK ? file->pMethods->xSync(file, SQLITE_SYNC_NORMAL) : rc;
}

int sqlite_make_durable(sqlite3 *db, const char *path, store_reason *why)
{
    int error = sqlite_enter_wal_mode(db, path, why);
    if (error)
        return error;
    if (sqlite_run(db, "BEGIN IMMEDIATE") != SQLITE_OK)
        return sqlite_explain(db, path, why);
    errno = 0;
    const int rc = sqlite_sync_files(db);
    error = rc == SQLITE_OK ? directory_sync(path, why) : sqlite_describe(path, rc, errno, sqlite3_errstr(rc), why);
    sqlite_run(db, "ROLLBACK");
    return error;
}

int sqlite_empty_wal(sqlite3 *db)
{
    return sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
}

int sqlite_has_stamps(sqlite3 *db, bool *found)
{
    sqlite3_stmt *query = NULL;
    const int rc = sqlite_prepare(db, "SELECT stamp FROM store", &query);
    sqlite3_finalize(query);
    *found = rc == SQLITE_OK;
    return rc == SQLITE_ERROR ? SQLITE_OK : rc;
}

int sqlite_run(sqlite3 *db, const char *statements)
{
    return sqlite3_exec(db, statements, NULL, NULL, NULL);
}

int sqlite_prepare(sqlite3 *db, const char *statement, sqlite3_stmt **prepared)
{
    return sqlite3_prepare_v2(db, statement, -1, prepared, NULL);
}

int sqlite_query_number(sqlite3 *db, const char *query, uint64_t *number)
{
    sqlite3_stmt *statement = NULL;
    int rc = sqlite_prepare(db, query, &statement);
    *number = 0;
    if (rc == SQLITE_OK && (rc = sqlite3_step(statement)) == SQLITE_ROW)
        *number = (uint64_t)sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int sqlite_finish(sqlite3_stmt *statement)
{
    const int rc = sqlite3_step(statement);
    const int end = sqlite3_reset(statement);
    return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : end != SQLITE_OK ? end : rc;
}

int sqlite_bind(sqlite3_stmt *statement, int index, mesh_bytes bytes)
{
    return sqlite3_bind_blob(statement, index, bytes.len > 0 ? bytes.data : "", (int)bytes.len, SQLITE_STATIC);
}

mesh_bytes sqlite_bytes(sqlite3_stmt *statement, int column)
{
    const void *data = sqlite3_column_blob(statement, column);
    return (mesh_bytes){data != NULL ? data : "", (size_t)sqlite3_column_bytes(statement, column)};
}
