/* Reads the rows of processes' tables, and the holes among them (see table_rows.h). */
#include "base/util/bytes.h"
#include "store/file/database/database.h"
#include "store/file/database/table_rows.h"
#include "store/file/sqlite/sqlite.h"

/* ---- Checksums ---- */

/* Each kind of record has a seed of its own, by which a rescue tells them apart. */
enum { TABLE_ROWS_SEED_ROW = 1, TABLE_ROWS_SEED_HOLE, TABLE_ROWS_SEED_TABLE };

static int64_t table_rows_checksum_pair(uint64_t seed, uint64_t number, mesh_bytes first, mesh_bytes second)
{
    const uint64_t sum = database_checksum_add(number ^ seed << 60, first);
    return (int64_t)(second.data != NULL ? database_checksum_add(sum, second) : ~sum);
}

int64_t table_rows_checksum(uint64_t number, mesh_bytes key, mesh_bytes value)
{
    return table_rows_checksum_pair(TABLE_ROWS_SEED_ROW, number, key, value);
}

int64_t table_rows_hole_checksum(uint64_t number, struct store_key_range hole)
{
    return table_rows_checksum_pair(TABLE_ROWS_SEED_HOLE, number, hole.from, hole.to);
}

int64_t table_rows_table_checksum(const struct table_rows_table *table)
{
    uint64_t sum = database_checksum_add(table->number ^ (uint64_t)TABLE_ROWS_SEED_TABLE << 60, table->of.capability);
    sum = database_checksum_add(sum ^ table->generation, table->of.module);
    sum = database_checksum_add(sum ^ table->count, table->of.id);
    return (int64_t)database_checksum_add(sum, table->name);
}

/* ---- Tables and holes ---- */

bool table_rows_find_table(struct query *q, uint64_t number, struct table_rows_table *table)
{
    sqlite3_stmt *row =
        query_first(q, "SELECT capability, module, id, name, generation, count, sum FROM tables WHERE number=?1",
                    QUERY_WITH(query_number(number)));
    if (row == NULL)
        return false;
    *table = (struct table_rows_table){number,
                                       {sqlite_bytes(row, 0), sqlite_bytes(row, 1), sqlite_bytes(row, 2)},
                                       sqlite_bytes(row, 3),
                                       query_number_at(row, 4),
                                       query_number_at(row, 5)};
    if (sql.column_int64(row, 6) != table_rows_table_checksum(table))
        query_report_damage(q);
    return !q->failed;
}

bool table_rows_has_holes(struct query *q, uint64_t number)
{
    return query_integer(q, "SELECT 1 FROM holes WHERE number=?1", QUERY_WITH(query_number(number))) != 0;
}

#define TABLE_ROWS_LAST_HOLE(condition)                                                                                \
    "SELECT start, stop, sum FROM holes WHERE number=?1 AND " condition " ORDER BY start DESC"

bool table_rows_find_hole(struct query *q, uint64_t number, mesh_bytes key, bool before, struct store_key_range *hole)
{
    sqlite3_stmt *row = query_first(q, before ? TABLE_ROWS_LAST_HOLE("start<?2") : TABLE_ROWS_LAST_HOLE("start<=?2"),
                                    QUERY_WITH(query_number(number), database_end_bound(key)));
    if (row == NULL)
        return false;
    *hole = (struct store_key_range){sqlite_bytes(row, 0), query_bytes_or_null_at(row, 1)};
    if (sql.column_int64(row, 2) != table_rows_hole_checksum(number, *hole) ||
        hole->from.len > STORE_TABLE_KEY_MAX + 1 || hole->to.len > STORE_TABLE_KEY_MAX + 1)
        query_report_damage(q);
    return !q->failed;
}

/* ---- Counts ---- */

static uint64_t table_rows_count_stored(struct query *q, uint64_t number, struct store_key_range keys, uint64_t *work)
{
    const uint64_t count =
        query_integer(q, "SELECT count(*) FROM items WHERE " DATABASE_ITEMS_IN,
                      QUERY_WITH(query_number(number), query_bytes(keys.from), database_end_bound(keys.to)));
    *work += count;
    return count;
}

/* Counts the rows of a range that are in holes, or else those between the holes. */
static uint64_t table_rows_count_parts(struct query *q, uint64_t number, struct store_key_range keys, bool in_holes,
                                       uint64_t *work)
{
    uint8_t end[STORE_TABLE_KEY_MAX + 1];
    uint64_t count = 0;
    for (struct store_key_range hole; database_is_before(keys.from, keys.to) &&
                                      table_rows_find_hole(q, number, keys.to, true, &hole) &&
                                      database_is_before(keys.from, hole.to);) {
        if (in_holes || (hole.to.data != NULL && database_is_before(hole.to, keys.to)))
            count +=
                table_rows_count_stored(q, number, in_holes ? hole : (struct store_key_range){hole.to, keys.to}, work);
        uint8_t *to = end;
        keys.to = bytes_pack(&to, hole.from);
    }
    return in_holes ? count : count + table_rows_count_stored(q, number, keys, work);
}

uint64_t table_rows_count(struct query *q, uint64_t number, bool has_holes, struct store_key_range keys, uint64_t *work)
{
    if (keys.from.len > 0 || keys.to.data != NULL)
        return has_holes ? table_rows_count_parts(q, number, keys, false, work)
                         : table_rows_count_stored(q, number, keys, work);
    struct table_rows_table table = {0};
    if (!table_rows_find_table(q, number, &table))
        query_report_damage(q);
    return table.count - (has_holes ? table_rows_count_parts(q, number, keys, true, work) : 0);
}

/* ---- Cursors ---- */

#define TABLE_ROWS_ROWS "SELECT key, value, sum FROM items WHERE " DATABASE_ITEMS_IN " ORDER BY key"

static sqlite3_stmt *table_rows_first(const struct table_rows_cursor *c)
{
    return query_first(c->query, c->reverse ? TABLE_ROWS_ROWS " DESC" : TABLE_ROWS_ROWS,
                       QUERY_WITH(query_number(c->number), query_bytes(c->keys.from), database_end_bound(c->keys.to)));
}

/* Takes a row, or else the first one after its hole. */
static void table_rows_arrive(struct table_rows_cursor *c, sqlite3_stmt *row)
{
    for (struct store_key_range hole; (c->row = row) != NULL; row = table_rows_first(c)) {
        c->key = sqlite_bytes(row, 0);
        if (!c->has_holes || !table_rows_find_hole(c->query, c->number, c->key, false, &hole) ||
            !database_is_before(c->key, hole.to))
            return;
        if (!c->reverse && hole.to.data == NULL)
            break;
        uint8_t *to = c->resumed;
        *(c->reverse ? &c->keys.to : &c->keys.from) = bytes_pack(&to, c->reverse ? hole.from : hole.to);
    }
    c->row = NULL;
}

void table_rows_seek(struct table_rows_cursor *cursor, struct store_key_range keys)
{
    cursor->keys = keys;
    table_rows_arrive(cursor, table_rows_first(cursor));
}

void table_rows_step(struct table_rows_cursor *cursor)
{
    table_rows_arrive(cursor, query_next(cursor->query, cursor->row));
}

mesh_bytes table_rows_value(const struct table_rows_cursor *cursor)
{
    struct query *q = cursor->query;
    mesh_bytes value = {NULL, 0};
    if (sql.column_type(cursor->row, 1) == SQLITE_INTEGER) {
        if (cursor->only_lengths)
            return (mesh_bytes){"", query_integer(q, "SELECT length(value) FROM large_items WHERE n=?1",
                                                  QUERY_WITH(query_number(query_number_at(cursor->row, 1))))};
        sqlite3_stmt *large = query_first(q, "SELECT value FROM large_items WHERE n=?1",
                                          QUERY_WITH(query_number(query_number_at(cursor->row, 1))));
        value = large != NULL ? sqlite_bytes(large, 0) : value;
    } else {
        value = sqlite_bytes(cursor->row, 1);
    }
    if (sql.column_int64(cursor->row, 2) != table_rows_checksum(cursor->number, cursor->key, value))
        query_report_damage(q);
    return q->failed ? (mesh_bytes){NULL, 0} : value;
}
