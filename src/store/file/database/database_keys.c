/* Queries for the idempotency keys of one process in the file store's table. Thread-safe. */
#include "base/util/bytes.h"
#include "store/file/database/database.h"
#include "store/file/sqlite/sqlite.h"

int database_list_keys(struct database *s, const struct store_id *of, database_key_fn key, void *context,
                       store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    sqlite3_stmt *rows = query_first(
        &reader->query,
        "SELECT name, CASE WHEN typeof(value)='integer' THEN (SELECT length(large.value) FROM large_states AS large "
        "WHERE n=states.value) ELSE length(value) END FROM states WHERE " DATABASE_OF " AND part=4",
        QUERY_WITH(QUERY_ID(of)));
    for (; rows != NULL; rows = query_next(&reader->query, rows)) {
        const struct store_row row = {
            .part = STORE_KEY, .name = sqlite_bytes(rows, 0), .value.len = (size_t)sql.column_int64(rows, 1)};
        if (!key(context, &row))
            break;
    }
    return database_end_read(s, reader, why);
}

/* ---- Expired keys ----
 *
 * The index of due rows is ordered by time, and only then by process. So the scan seeks the process once for each time
 * that a row of the capability has, and skips the rows of other processes. With a backlog of due rows, it is cheaper to
 * read all keys of the process for their next time. Neither number is known, so the scan gives both ways equal work. */

enum { DATABASE_KEYS_PER_SEEK = 8, DATABASE_FIRST_SEEKS = 16 };

static const char database_next_time[] =
    "SELECT module, id, due, shard FROM states INDEXED BY states_due WHERE " DATABASE_DUE_FROM;

static const char database_keys_at_time[] =
    "SELECT name FROM states INDEXED BY states_due WHERE " DATABASE_OF
    " AND due=?4 AND shard=?5 AND part=4 AND name>=?6 AND " DATABASE_IS_DUE " ORDER BY name";

static const char database_next_key_time[] = "SELECT count(*), coalesce(min(CASE WHEN due>=?4 THEN due END), ?6) FROM"
                                             " (SELECT due FROM states WHERE " DATABASE_OF " AND part=4 LIMIT ?5)";

struct database_expired {
    struct query *query;
    const struct store_id *of;
    const struct store_cursor *from;
    uint64_t until_ms;
    database_key_fn key;
    void *context;
};

/* Visits the process's keys with this time. Returns false if the visitor has stopped. */
static bool database_visit_time(const struct database_expired *e, uint64_t due_ms, uint64_t shard)
{
    const mesh_bytes first = {e->from->name, due_ms == e->from->due_ms ? e->from->name_len : 0};
    sqlite3_stmt *rows =
        query_first(e->query, database_keys_at_time,
                    QUERY_WITH(QUERY_ID(e->of), query_number(due_ms), query_number(shard), query_bytes(first)));
    for (; rows != NULL; rows = query_next(e->query, rows))
        if (!e->key(e->context,
                    &(struct store_row){.part = STORE_KEY, .name = sqlite_bytes(rows, 0), .due_ms = due_ms}))
            return false;
    return true;
}

/* Seeks the process at *due_ms or later, visits its keys if it is found, and advances *due_ms. Returns false when the
 * scan ends. */
static bool database_seek_time(const struct database_expired *e, uint64_t *due_ms)
{
    sqlite3_stmt *row = query_first(e->query, database_next_time,
                                    QUERY_WITH(QUERY_ID(e->of), query_number(*due_ms), query_number(e->until_ms)));
    if (row == NULL)
        return false;
    const uint64_t found_ms = query_number_at(row, 2);
    const bool own = bytes_equal(sqlite_bytes(row, 0), e->of->module) && bytes_equal(sqlite_bytes(row, 1), e->of->id);
    *due_ms = own || found_ms == *due_ms ? found_ms + 1 : found_ms;
    return !own || database_visit_time(e, found_ms, query_number_at(row, 3));
}

/* Advances *due_ms to the process's next time. Returns false, and does not, if the process has `limit` keys or more. */
static bool database_skip_times(const struct database_expired *e, uint64_t limit, uint64_t *due_ms)
{
    sqlite3_stmt *row = query_first(
        e->query, database_next_key_time,
        QUERY_WITH(QUERY_ID(e->of), query_number(*due_ms), query_number(limit), query_number(e->until_ms + 1)));
    if (row == NULL || query_number_at(row, 0) == limit)
        return false;
    *due_ms = query_number_at(row, 1);
    return true;
}

int database_list_expired(struct database *s, const struct store_id *of, const struct store_cursor *from,
                          uint64_t until_ms, database_key_fn key, void *context, store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    const struct database_expired e = {&reader->query, of, from, until_ms, key, context};
    uint64_t seeks = 0, turn = DATABASE_FIRST_SEEKS;
    for (uint64_t due_ms = from->due_ms; due_ms <= until_ms && database_seek_time(&e, &due_ms);)
        if (++seeks % turn == 0 && !database_skip_times(&e, turn * DATABASE_KEYS_PER_SEEK, &due_ms))
            turn *= 2;
    return database_end_read(s, reader, why);
}
