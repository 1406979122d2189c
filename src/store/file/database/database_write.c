/* Writes and deletes single rows of the file store's table, and keeps their large values apart. Runs on the merge
 * thread.
 *
 * SQLite reads a whole row of a WITHOUT ROWID table to compare its key, so a large value there would slow down every
 * search that passes it. Such a row is stored in a table of large rows, and leaves only its number as the value. */
#include <stdatomic.h>

#include "store/engine.h"
#include "store/file/database/database.h"
#include "store/file/sqlite/sqlite.h"

/* The largest value that is stored in its row. This limit is not part of the format. */
enum { DATABASE_SMALL_BYTES = 512 };

/* Implements the SQL function replaces(value), which always returns true. In a statement's condition, it records which
 * row was overwritten or deleted, which saves a search. */
static void database_note_replaced(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count;
    struct database *s = sqlite3_user_data(context);
    s->replaced = true;
    s->replaced_large = sqlite3_value_type(values[0]) == SQLITE_INTEGER ? (uint64_t)sqlite3_value_int64(values[0]) : 0;
    sqlite3_result_int(context, 1);
}

int database_add_functions(struct database *s)
{
    return sqlite3_create_function(s->db, "replaces", 1, SQLITE_UTF8, s, database_note_replaced, NULL, NULL);
}

void database_note_progress(struct database *s)
{
    struct store *front = atomic_load_explicit(&s->front, memory_order_acquire);
    if (front != NULL)
        store_note_progress(front);
}

/* Runs a statement that calls replaces(), and returns whether it has replaced or deleted a row. That row's large value
 * is deleted too, unless its number is `kept`. */
static bool database_replace(struct database *s, const struct database_tree *tree, const char *text,
                             const struct query_value *columns, size_t count, uint64_t kept)
{
    s->replaced = false;
    query_first(&s->query, text, columns, count);
    if (s->replaced && s->replaced_large != 0 && s->replaced_large != kept)
        query_first(&s->query, tree->drop_large, QUERY_WITH(query_number(s->replaced_large)));
    database_note_progress(s);
    return s->replaced;
}

bool database_put_in(struct database *s, const struct database_tree *tree, struct query_value *columns, size_t count)
{
    uint64_t large = 0;
    if (columns[tree->value_column].bytes.len > DATABASE_SMALL_BYTES && s->format == DATABASE_FORMAT) {
        query_first(&s->query, tree->put_large, columns, count);
        large = (uint64_t)sqlite3_last_insert_rowid(s->db);
        columns[tree->value_column] = query_number(large);
    }
    return database_replace(s, tree, tree->put, columns, count, large);
}

bool database_drop_in(struct database *s, const struct database_tree *tree, const struct query_value *key, size_t count)
{
    return database_replace(s, tree, tree->drop, key, count, 0);
}

#define DATABASE_ROW DATABASE_OF " AND part=?4 AND name=?5"

static const struct database_tree database_rows = {
    .put = "INSERT INTO states VALUES(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11)"
           " ON CONFLICT(capability, module, id, part, name)"
           " DO UPDATE SET count=?6, life=?7, value=?8, sum=?9, due=?10, shard=?11 WHERE replaces(value)",
    .put_large = "INSERT OR REPLACE INTO large_states VALUES((SELECT value FROM states WHERE " DATABASE_ROW
                 " AND typeof(value)='integer'), ?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11)",
    .drop = "DELETE FROM states WHERE " DATABASE_ROW " AND replaces(value)",
    .drop_large = "DELETE FROM large_states WHERE n=?1",
    .value_column = 7};

void database_put_summed_row(struct database *s, const struct store_id *of, struct store_version version,
                             const struct store_row *row, uint16_t shard, int64_t sum)
{
    struct query_value columns[] = {QUERY_ID(of),
                                    query_number(row->part),
                                    query_bytes(row->name),
                                    query_number(version.count),
                                    query_number(version.activation),
                                    query_bytes_or_null(row->value),
                                    query_number((uint64_t)sum),
                                    query_number(row->due_ms),
                                    query_number(shard)};
    database_put_in(s, &database_rows, columns, sizeof columns / sizeof *columns);
}

void database_put_row(struct database *s, const struct store_id *of, struct store_version version,
                      const struct store_row *row, uint16_t shard)
{
    shard = row->due_ms != 0 ? shard : 0;
    database_put_summed_row(s, of, version, row, shard, database_checksum(of, version, row, shard));
}

void database_drop_row(struct database *s, const struct store_id *of, uint8_t part, mesh_bytes name)
{
    database_drop_in(s, &database_rows, QUERY_WITH(QUERY_ID(of), query_number(part), query_bytes(name)));
}

void database_drop_process(struct database *s, const struct store_id *of)
{
    query_first(&s->query,
                "DELETE FROM large_states WHERE n IN (SELECT value FROM states WHERE " DATABASE_OF
                " AND typeof(value)='integer')",
                QUERY_WITH(QUERY_ID(of)));
    query_first(&s->query, "DELETE FROM states WHERE " DATABASE_OF, QUERY_WITH(QUERY_ID(of)));
}

void database_begin(struct database *s)
{
    query_script(&s->query, "BEGIN IMMEDIATE");
}

/* A stale reader would cause a partial checkpoint. SQLite neither syncs that part nor rewrites it if the sync of the
 * rest fails, so the checkpoint is all or nothing. The -wal file is then truncated, because a torn write over an older
 * version of the same page can look like a flipped bit (wal.h). */
int database_checkpoint(struct database *s)
{
    int frames = 0, moved = 0;
    const int rc = database_renew_readers(s)
                       ? sqlite3_wal_checkpoint_v2(s->db, NULL, SQLITE_CHECKPOINT_PASSIVE, &frames, &moved)
                       : SQLITE_BUSY;
    if (rc == SQLITE_OK && moved == frames && database_renew_readers(s))
        sqlite_empty_wal(s->db);
    return rc;
}

int database_commit(struct database *s, uint64_t merged, store_reason *why)
{
    const bool has_holes = query_integer(&s->query, "SELECT 1 FROM holes", NULL, 0) != 0;
    query_first(&s->query, "UPDATE store SET merged=?1, " SQLITE_STAMP, QUERY_WITH(query_number(merged)));
    query_script(&s->query, "COMMIT");
    if (query_end(&s->query, why) != MESH_OK) {
        sqlite_run(s->db, "ROLLBACK"); /* fails harmlessly if SQLite has rolled back */
        return MESH_ESYSTEM;
    }
    s->merged = merged;
    s->has_holes = has_holes;
    database_checkpoint(s);
    return MESH_OK;
}
