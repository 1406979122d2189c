/* The file store's table: creating, upgrading, opening and copying it. file.c describes the stored format. */
#include "store/file/database/database.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/util/minmax.h"
#include "base/util/random.h"
#include "base/util/threads/wait.h"
#include "store/file/directory.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"

/* The first commit number is random, and below this. */
#define DATABASE_NUMBERS (INT64_C(1) << 40)

/* The usual size of the writing connection's page cache, and the most by which a merge may extend it. */
enum { DATABASE_CACHE_KIB = 4000, DATABASE_EXTENSION_MAX_KIB = 1 << 20 };

#define DATABASE_ROW_COLUMNS                                                                                           \
    "capability BLOB NOT NULL, module BLOB NOT NULL, id BLOB NOT NULL, part INTEGER NOT NULL, name BLOB NOT NULL,"     \
    " count INTEGER NOT NULL, life INTEGER NOT NULL, value BLOB, sum INTEGER NOT NULL, due INTEGER NOT NULL,"          \
    " shard INTEGER NOT NULL"

#define DATABASE_ITEM_COLUMNS "number INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL, sum INTEGER NOT NULL"

/* The tables are created in the order of enum database_root. */
static const char database_schema[] =
    "CREATE TABLE store(id INTEGER NOT NULL, merged INTEGER NOT NULL, open INTEGER NOT NULL,"
    " run INTEGER NOT NULL, stamp INTEGER NOT NULL, parent INTEGER NOT NULL);"
    "CREATE TABLE states(" DATABASE_ROW_COLUMNS ", PRIMARY KEY(capability, module, id, part, name)) WITHOUT ROWID;"
    "CREATE TABLE large_states(n INTEGER PRIMARY KEY, " DATABASE_ROW_COLUMNS ");"
    "CREATE TABLE items(" DATABASE_ITEM_COLUMNS ", PRIMARY KEY(number, key)) WITHOUT ROWID;"
    "CREATE TABLE large_items(n INTEGER PRIMARY KEY, " DATABASE_ITEM_COLUMNS ");"
    "CREATE TABLE holes(number INTEGER NOT NULL, start BLOB NOT NULL, stop BLOB, sum INTEGER NOT NULL,"
    " PRIMARY KEY(number, start)) WITHOUT ROWID;"
    "CREATE TABLE tables(number INTEGER PRIMARY KEY AUTOINCREMENT, capability BLOB NOT NULL, module BLOB NOT NULL,"
    " id BLOB NOT NULL, name BLOB NOT NULL, generation INTEGER NOT NULL, count INTEGER NOT NULL, sum INTEGER NOT NULL);"
    "CREATE INDEX states_due ON states(capability, due, module, id, shard) WHERE " DATABASE_IS_DUE ";";

/* auto_vacuum takes effect only before the first page is written, or with a VACUUM. */
static int database_create(struct database *s)
{
    uint64_t store = 0, pages = 0;
    if (random_bytes(&store, sizeof store) != MESH_OK)
        return SQLITE_IOERR;
    char statements[sizeof database_schema + 320];
    const int rc = sqlite_query_number(s->db, "PRAGMA page_count", &pages);
    snprintf(statements, sizeof statements,
             "%s; PRAGMA application_id=%d; PRAGMA user_version=%d; %s"
             "INSERT INTO store VALUES(%lld, %lld, 0, 0, " SQLITE_NEW_STAMP ", 0); COMMIT",
             pages == 0 ? "BEGIN; PRAGMA auto_vacuum=FULL" : "PRAGMA auto_vacuum=FULL; VACUUM; BEGIN",
             DATABASE_APPLICATION, DATABASE_FORMAT, database_schema, (long long)(store >> 1 | 1),
             (long long)(store % DATABASE_NUMBERS));
    return rc == SQLITE_OK ? sqlite_run(s->db, statements) : rc;
}

/* Configures the writing connection. Each commit removes the free pages from the file, so zeroing them, as Debian's
 * SQLite would, gains nothing. Temporary data stays in memory: a statement that deletes many rows needs a journal of
 * its own, and there may be no temporary directory for it. */
static int database_configure(struct database *s)
{
    char settings[256];
    snprintf(settings, sizeof settings,
             "PRAGMA busy_timeout=%d; PRAGMA synchronous=FULL; PRAGMA wal_autocheckpoint=0;"
             "PRAGMA journal_size_limit=16777216; PRAGMA secure_delete=FAST; PRAGMA temp_store=MEMORY",
             DATABASE_BUSY_MS);
    const int rc = sqlite_run(s->db, settings);
    return rc == SQLITE_OK ? database_extend_cache(s, 0) : rc;
}

int database_extend_cache(struct database *s, size_t bytes)
{
    char statement[48];
    snprintf(statement, sizeof statement, "PRAGMA cache_size=-%u",
             DATABASE_CACHE_KIB + (unsigned)min_u64(bytes / 1024, DATABASE_EXTENSION_MAX_KIB));
    return sqlite_run(s->db, statement);
}

static int database_create_if_blank(struct database *s)
{
    uint64_t tables;
    const int rc = sqlite_query_number(s->db, "SELECT count(*) FROM sqlite_schema", &tables);
    return rc == SQLITE_OK && tables == 0 ? database_create(s) : rc;
}

static int database_read_store(struct database *s, store_reason *why)
{
    sqlite3_stmt *row = query_first(&s->query, "SELECT id, merged, open, run FROM store", NULL, 0);
    if (row != NULL) {
        s->store = query_number_at(row, 0);
        s->merged = query_number_at(row, 1);
        s->was_open = query_number_at(row, 2) != 0;
        s->run = query_number_at(row, 3);
    } else {
        query_report_damage(&s->query);
    }
    s->has_holes = query_integer(&s->query, "SELECT 1 FROM holes", NULL, 0) != 0;
    return query_end(&s->query, why);
}

/* Opens and syncs a table of any format. */
static int database_connect(struct database *s, store_reason *why)
{
    uint64_t format = 0;
    int error = sqlite_open(s->path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &s->db, why);
    s->query = (struct query){.db = s->db, .path = s->path};
    if (error == MESH_OK) {
        vfs_mark_and_pace(sqlite_main_file(s->db));
        error = sqlite_identify(sqlite_main_file(s->db), s->path, DATABASE_APPLICATION, DATABASE_FORMAT, why);
    }
    if (error == MESH_OK && (database_configure(s) != SQLITE_OK || database_add_functions(s) != SQLITE_OK ||
                             database_create_if_blank(s) != SQLITE_OK))
        error = sqlite_explain(s->db, s->path, why);
    if (error == MESH_OK)
        error = sqlite_make_durable(s->db, s->path, why);
    if (error == MESH_OK && sqlite_query_number(s->db, "PRAGMA user_version", &format) != SQLITE_OK)
        error = sqlite_explain(s->db, s->path, why);
    s->format = (uint32_t)format;
    return error;
}

static void database_disconnect(struct database *s)
{
    query_fini(&s->query);
    sqlite3_close(s->db);
    s->db = NULL;
}

/* Format 2 lacks some SQL tables that the statements name, so empty tables in memory stand in for them. */
int database_adapt_connection(const struct database *s, sqlite3 *db)
{
    return s->format == DATABASE_FORMAT
               ? SQLITE_OK
               : sqlite_run(
                     db, "PRAGMA temp_store=MEMORY; CREATE TEMP TABLE holes(number);"
                         "CREATE TEMP TABLE large_states(n, value); CREATE TEMP TABLE items(number, key, value, sum)");
}

/* Prepares a table of format 2 for use. Earlier versions of Mesh ignore the stamps. */
static int database_keep_format(struct database *s)
{
    bool has_stamps = false;
    /* Discard the frames of an interrupted commit, since a second one would look like damage (wal.h). It does no harm
     * if this fails on a full disk. */
    (void)sqlite_empty_wal(s->db);
    int rc = sqlite_has_stamps(s->db, &has_stamps);
    if (rc == SQLITE_OK && !has_stamps)
        rc = sqlite_run(s->db, "BEGIN IMMEDIATE;" SQLITE_ADD_STAMPS "COMMIT");
    return rc == SQLITE_OK ? database_adapt_connection(s, s->db) : rc;
}

/* ---- Upgrades from format 1 or 2 ----
 *
 * The rows are copied in key order to a new file, which then replaces the old one by a rename. Until that moment the
 * store is unchanged, and an earlier version of Mesh still opens it. The new file has the same `store` row, so the
 * journal fits both. A row keeps its checksum, so one that is damaged stays so, and does not stop the upgrade. */

enum {
    DATABASE_UPGRADE_BYTES = 8 << 20, /* the bytes of rows in one transaction, which bounds the -wal file */
    DATABASE_UPGRADE_ROW_BYTES = 32,  /* the size of a row without its names and value */
    DATABASE_UPGRADE_SPARE_MB = 32,   /* the free space that an upgrade needs for the -wal file */
};

#define DATABASE_OLD_ROWS(due_and_shard)                                                                               \
    "SELECT part, name, value, count, life, sum, " due_and_shard ", capability, module, id FROM states"

/* Copies one row to the new database, and returns its size. */
static size_t database_upgrade_row(struct database *to, sqlite3_stmt *from)
{
    const struct store_id of = {sqlite_bytes(from, 8), sqlite_bytes(from, 9), sqlite_bytes(from, 10)};
    struct store_version version;
    struct store_row row;
    uint16_t shard;
    database_read_row(from, &of, &version, &row, &shard);
    database_put_summed_row(to, &of, version, &row, shard, sqlite3_column_int64(from, 5));
    return DATABASE_UPGRADE_ROW_BYTES + of.capability.len + of.module.len + of.id.len + row.name.len + row.value.len;
}

static int database_upgrade_rows(struct database *old, struct database *to, store_reason *why)
{
    int error = MESH_OK;
    sqlite3_stmt *row = query_first(
        &old->query, old->format == 1 ? DATABASE_OLD_ROWS("0, 0") : DATABASE_OLD_ROWS("due, shard"), NULL, 0);
    while (row != NULL && error == MESH_OK) {
        database_begin(to);
        for (size_t bytes = 0; row != NULL && bytes < DATABASE_UPGRADE_BYTES; row = query_next(&old->query, row))
            bytes += database_upgrade_row(to, row);
        error = database_commit(to, to->merged, why);
    }
    return query_end(&old->query, why) != MESH_OK ? MESH_ESYSTEM : error;
}

/* Copies the `store` row, and leaves the new table complete in its main file. */
static int database_upgrade_store(struct database *old, struct database *to, store_reason *why)
{
    bool has_stamps = false;
    if (sqlite_has_stamps(old->db, &has_stamps) != SQLITE_OK)
        return sqlite_explain(old->db, old->path, why);
    sqlite3_stmt *row = query_first(
        &old->query, has_stamps ? "SELECT id, merged, open, run FROM store" : "SELECT id, merged, open, 0 FROM store",
        NULL, 0);
    if (row == NULL)
        query_report_damage(&old->query);
    else
        query_first(&to->query, "UPDATE store SET id=?1, merged=?2, open=?3, run=?4, " SQLITE_STAMP,
                    QUERY_WITH(query_number(query_number_at(row, 0)), query_number(query_number_at(row, 1)),
                               query_number(query_number_at(row, 2)), query_number(query_number_at(row, 3))));
    if (query_end(&old->query, why) != MESH_OK || query_end(&to->query, why) != MESH_OK)
        return MESH_ESYSTEM;
    return database_flush(to, why);
}

static int database_upgrade_write(struct database *old, const char *part, const struct stat *like, store_reason *why)
{
    struct database to;
    int error = directory_create_file(part, like, why);
    if (error == MESH_OK)
        error = database_open(&to, part, DATABASE_FORMAT, why);
    if (error)
        return error;
    error = database_upgrade_rows(old, &to, why);
    if (error == MESH_OK)
        error = database_upgrade_store(old, &to, why);
    database_close(&to);
    return error;
}

/* Appends to the error of an upgrade how much free space the upgrade needs, unless the error is about damage. */
static int database_explain_upgrade(const char *path, const struct stat *file, store_reason *why)
{
    const store_reason failure = *why;
    const long long needed_mb = (file->st_size + file->st_size / 8) / 1000000 + DATABASE_UPGRADE_SPARE_MB;
    if (failure.cause == STORE_CAUSE_DAMAGE)
        return MESH_ESYSTEM;
    return store_explain_as(why, failure.cause, "%s. Upgrading %s needs about %lld MB of free space in its directory",
                            failure.text, strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path, needed_mb);
}

/* Replaces an older table by one of the current format, and closes old->db. May return MESH_ESYSTEM. */
static int database_upgrade(struct database *old, store_reason *why)
{
    char part[PATH_MAX + sizeof DATABASE_UPGRADE_SUFFIX];
    struct stat file;
    snprintf(part, sizeof part, "%s" DATABASE_UPGRADE_SUFFIX, old->path);
    directory_remove_database(part); /* an interrupted upgrade may have left one */
    int error = database_flush(old, why);
    if (stat(old->path, &file) != 0)
        return store_explain(why, "%s: %s", old->path, strerror(errno));
    if (error == MESH_OK)
        error = database_upgrade_write(old, part, &file, why);
    database_disconnect(old);
    if (error == MESH_OK)
        error = directory_replace_database(part, old->path, why);
    directory_remove_database(part);
    return error ? database_explain_upgrade(old->path, &file, why) : MESH_OK;
}

/* ---- Opening, closing and copying ---- */

int database_open(struct database *s, const char *path, uint32_t oldest, store_reason *why)
{
    *s = (struct database){0};
    pthread_mutex_init(&s->lock, NULL);
    wait_init_cond(&s->freed);
    wait_init_cond(&s->renewed);
    snprintf(s->path, sizeof s->path, "%s", path);
    int error = database_connect(s, why);
    if (error == MESH_OK && s->format < oldest) {
        s->upgraded_from = s->format;
        error = database_upgrade(s, why);
        if (error == MESH_OK)
            error = database_connect(s, why);
    }
    if (error == MESH_OK && s->format < DATABASE_FORMAT && database_keep_format(s) != SQLITE_OK)
        error = sqlite_explain(s->db, s->path, why);
    if (error == MESH_OK)
        error = database_read_store(s, why);
    for (int i = 0; i < DATABASE_READERS && error == MESH_OK; i++)
        error = database_add_reader(s, why);
    if (error)
        database_abandon(s);
    return error;
}

int database_set_open(struct database *s, uint64_t run, store_reason *why)
{
    char statement[160];
    snprintf(statement, sizeof statement, "UPDATE store SET open=%d, run=%lld, " SQLITE_STAMP,
             DATABASE_OPEN_WITH_STAMPS, (long long)run);
    if (sqlite_run(s->db, statement) != SQLITE_OK)
        return sqlite_explain(s->db, s->path, why);
    s->run = run;
    return MESH_OK;
}

int database_set_closed(struct database *s, store_reason *why)
{
    return sqlite_run(s->db, "UPDATE store SET open=0, " SQLITE_STAMP) == SQLITE_OK
               ? MESH_OK
               : sqlite_explain(s->db, s->path, why);
}

int database_flush(struct database *s, store_reason *why)
{
    return sqlite_empty_wal(s->db) == SQLITE_OK ? MESH_OK : sqlite_explain(s->db, s->path, why);
}

void database_close(struct database *s)
{
    for (struct database_reader *reader = s->readers, *next; reader != NULL; reader = next) {
        next = reader->next;
        database_free_reader(reader);
    }
    database_disconnect(s);
    pthread_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->freed);
    pthread_cond_destroy(&s->renewed);
}

void database_abandon(struct database *s)
{
    if (s->db != NULL)
        sqlite3_db_config(s->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    database_close(s);
}

int database_copy(struct database *s, const char *to, store_reason *why)
{
    sqlite3 *copy = NULL;
    int error = sqlite_open(to, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &copy, why);
    if (error == MESH_OK) {
        /* An open connection works even if the files were deleted. */
        struct database_reader *from = database_get_reader(s);
        sqlite3_backup *backup = sqlite3_backup_init(copy, "main", from->db, "main");
        const int rc = backup != NULL ? sqlite3_backup_step(backup, -1) : SQLITE_ERROR;
        /* A wrong page checksum is damage in the source; other errors concern the copy. */
        if ((backup != NULL && sqlite3_backup_finish(backup) != SQLITE_OK) || rc != SQLITE_DONE)
            error = sqlite_explain(copy, rc == SQLITE_IOERR_DATA ? s->path : to, why);
        database_put_reader(s, from);
    }
    if (error == MESH_OK && sqlite_run(copy, "UPDATE store SET id=abs(random() / 2) + 1") != SQLITE_OK)
        error = sqlite_explain(copy, to, why);
    sqlite3_close(copy);
    return error;
}
