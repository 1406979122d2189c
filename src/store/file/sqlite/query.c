/* A series of SQL statements with one error check (see query.h). */
#include "store/file/sqlite/query.h"

#include <assert.h>

#include "store/file/sqlite/sqlite.h"

static void query_note_failure(struct query *q)
{
    if (!q->failed)
        sqlite_explain(q->db, q->path, &q->why);
    q->failed = true;
}

void query_report_damage(struct query *q)
{
    if (!q->failed)
        sqlite_report_damage(q->path, &q->why);
    q->failed = true;
}

static sqlite3_stmt *query_prepare(struct query *q, const char *text)
{
    for (unsigned i = 0; i < q->count; i++)
        if (q->texts[i] == text)
            return q->statements[i];
    assert(q->count < QUERY_STATEMENTS);
    if (sqlite_prepare(q->db, text, &q->statements[q->count]) != SQLITE_OK) {
        query_note_failure(q);
        return NULL;
    }
    q->texts[q->count] = text;
    return q->statements[q->count++];
}

static int query_bind(sqlite3_stmt *statement, int index, const struct query_value *value)
{
    return value->kind == QUERY_BYTES    ? sqlite_bind(statement, index, value->bytes)
           : value->kind == QUERY_NUMBER ? sqlite3_bind_int64(statement, index, (sqlite3_int64)value->number)
                                         : sqlite3_bind_null(statement, index);
}

sqlite3_stmt *query_first(struct query *q, const char *text, const struct query_value *values, size_t count)
{
    sqlite3_stmt *statement = q->failed ? NULL : query_prepare(q, text);
    if (statement == NULL)
        return NULL;
    sqlite3_reset(statement);
    for (size_t i = 0; i < count; i++)
        if (query_bind(statement, (int)i + 1, &values[i]) != SQLITE_OK)
            query_note_failure(q);
    return query_next(q, statement);
}

sqlite3_stmt *query_next(struct query *q, sqlite3_stmt *rows)
{
    const int rc = q->failed ? SQLITE_DONE : sqlite3_step(rows);
    if (rc != SQLITE_ROW && rc != SQLITE_DONE)
        query_note_failure(q);
    return rc == SQLITE_ROW ? rows : NULL;
}

uint64_t query_integer(struct query *q, const char *text, const struct query_value *values, size_t count)
{
    sqlite3_stmt *row = query_first(q, text, values, count);
    const uint64_t number = row != NULL ? query_number_at(row, 0) : 0;
    sqlite3_reset(row);
    return number;
}

static void query_reset(struct query *q)
{
    for (unsigned i = 0; i < q->count; i++)
        sqlite3_reset(q->statements[i]);
}

void query_script(struct query *q, const char *statements)
{
    query_reset(q);
    if (!q->failed && sqlite_run(q->db, statements) != SQLITE_OK)
        query_note_failure(q);
}

int query_end(struct query *q, store_reason *why)
{
    query_reset(q);
    if (!q->failed)
        return MESH_OK;
    q->failed = false;
    return store_relay(why, &q->why);
}

void query_fini(struct query *q)
{
    while (q->count > 0)
        sqlite3_finalize(q->statements[--q->count]);
}

uint64_t query_number_at(sqlite3_stmt *row, int column)
{
    return (uint64_t)sqlite3_column_int64(row, column);
}

mesh_bytes query_bytes_or_null_at(sqlite3_stmt *row, int column)
{
    return sqlite3_column_type(row, column) != SQLITE_NULL ? sqlite_bytes(row, column) : (mesh_bytes){NULL, 0};
}
