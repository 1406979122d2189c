/* Upgrades the file store's table from format 1 or 2, when it is opened.
 *
 * The rows are copied in key order to a new file, which then replaces the old one by a rename. Until that moment the
 * store is unchanged, and an earlier version of Mesh still opens it. The new file has the same `store` row, so the
 * journal fits both. A row keeps its checksum, so one that is damaged stays so, and does not stop the upgrade. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "store/file/database/database.h"
#include "store/file/directory.h"
#include "store/file/sqlite/sqlite.h"

enum {
    DATABASE_UPGRADE_BYTES = 8 << 20, /* of rows in one transaction, which bounds the -wal file */
    DATABASE_UPGRADE_ROW_BYTES = 32,  /* the size of a row without its names and value */
    DATABASE_UPGRADE_SPARE_MB = 32,   /* for that file */
};

#define DATABASE_OLD_ROWS(due_and_shard)                                                                               \
    "SELECT part, name, value, count, life, sum, " due_and_shard ", capability, module, id FROM states"

/* Returns the size of the row. */
static size_t database_upgrade_row(struct database *to, sqlite3_stmt *from)
{
    const struct store_id of = {sqlite_bytes(from, 8), sqlite_bytes(from, 9), sqlite_bytes(from, 10)};
    struct store_version version;
    struct store_row row;
    uint16_t shard;
    database_read_row(from, &of, &version, &row, &shard);
    database_put_summed_row(to, &of, version, &row, shard, sql.column_int64(from, 5));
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
    directory_match_permissions(part, like);
    error = database_upgrade_rows(old, &to, why);
    if (error == MESH_OK)
        error = database_upgrade_store(old, &to, why);
    database_close(&to);
    return error;
}

/* Adds the need for space to an error that is not about damage. */
static int database_explain_upgrade(const char *path, const struct stat *file, store_reason *why)
{
    const store_reason failure = *why;
    const long long needed_mb = (file->st_size + file->st_size / 8) / 1000000 + DATABASE_UPGRADE_SPARE_MB;
    if (failure.cause == STORE_CAUSE_DAMAGE)
        return MESH_ESYSTEM;
    return store_explain_as(why, failure.cause, "%s. Upgrading %s needs about %lld MB of free space in its directory",
                            failure.text, strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path, needed_mb);
}

int database_upgrade(struct database *old, store_reason *why)
{
    char part[PATH_MAX + sizeof DATABASE_UPGRADE_SUFFIX];
    struct stat file;
    snprintf(part, sizeof part, "%s" DATABASE_UPGRADE_SUFFIX, old->path);
    directory_remove_database(part); /* left by an interrupted upgrade */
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
