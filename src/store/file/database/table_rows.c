/* Reads and writes the rows of processes' tables, and the holes among them (see table_rows.h). */
#include "store/file/database/table_rows.h"

#include <assert.h>

#include "base/util/bytes.h"
#include "store/file/database/database.h"
#include "store/file/sqlite/sqlite.h"

/* The cost of deleting a row in the budget of a sweep, besides the bytes of its key and value. */
enum { TABLE_ROWS_ROW_COST = 32 };

/* The parameters of DATABASE_ITEMS_IN, and of other statements about a range of a table. */
#define TABLE_ROWS_IN(number, keys)                                                                                    \
    QUERY_WITH(query_number(number), query_bytes((keys).from), database_end_bound((keys).to))

/* A range with its own copies of the bounds, since the bytes of an SQL row are valid only until the next statement. */
struct table_rows_range {
    struct store_key_range keys;
    uint8_t from[STORE_TABLE_KEY_MAX + 1], to[STORE_TABLE_KEY_MAX + 1];
};

static mesh_bytes table_rows_copy_bound(uint8_t *to, mesh_bytes bound)
{
    assert(bound.len <= STORE_TABLE_KEY_MAX + 1);
    return bound.data != NULL ? bytes_pack(&to, bound) : bound;
}

static void table_rows_copy_range(struct table_rows_range *copy, struct store_key_range keys)
{
    copy->keys = (struct store_key_range){table_rows_copy_bound(copy->from, keys.from),
                                          table_rows_copy_bound(copy->to, keys.to)};
}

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
    if (sqlite3_column_int64(row, 6) != table_rows_table_checksum(table))
        query_report_damage(q);
    return !q->failed;
}

bool table_rows_has_holes(struct query *q, uint64_t number)
{
    return query_integer(q, "SELECT 1 FROM holes WHERE number=?1", QUERY_WITH(query_number(number))) != 0;
}

#define TABLE_ROWS_LAST_HOLE(condition)                                                                                \
    "SELECT start, stop, sum FROM holes WHERE number=?1 AND " condition " ORDER BY start DESC"

/* Finds the last hole that begins at or before a key or, with `before`, strictly before it. The hole may also end
 * before the key. The result is valid until the next call. */
static bool table_rows_find_hole(struct query *q, uint64_t number, mesh_bytes key, bool before,
                                 struct store_key_range *hole)
{
    sqlite3_stmt *row = query_first(q, before ? TABLE_ROWS_LAST_HOLE("start<?2") : TABLE_ROWS_LAST_HOLE("start<=?2"),
                                    QUERY_WITH(query_number(number), database_end_bound(key)));
    if (row == NULL)
        return false;
    *hole = (struct store_key_range){sqlite_bytes(row, 0), query_bytes_or_null_at(row, 1)};
    if (sqlite3_column_int64(row, 2) != table_rows_hole_checksum(number, *hole) ||
        hole->from.len > STORE_TABLE_KEY_MAX + 1 || hole->to.len > STORE_TABLE_KEY_MAX + 1)
        query_report_damage(q);
    return !q->failed;
}

/* ---- Counts ---- */

static uint64_t table_rows_count_stored(struct query *q, uint64_t number, struct store_key_range keys, uint64_t *work)
{
    const uint64_t count =
        query_integer(q, "SELECT count(*) FROM items WHERE " DATABASE_ITEMS_IN, TABLE_ROWS_IN(number, keys));
    *work += count;
    return count;
}

/* Counts the rows of a range that are in holes if in_holes is set, and otherwise those between the holes. */
static uint64_t table_rows_count_parts(struct query *q, uint64_t number, struct store_key_range keys, bool in_holes,
                                       uint64_t *work)
{
    uint8_t end[STORE_TABLE_KEY_MAX + 1];
    uint64_t count = 0;
    for (struct store_key_range hole; bytes_is_before(keys.from, keys.to) &&
                                      table_rows_find_hole(q, number, keys.to, true, &hole) &&
                                      bytes_is_before(keys.from, hole.to);) {
        if (in_holes || (hole.to.data != NULL && bytes_is_before(hole.to, keys.to)))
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
                       TABLE_ROWS_IN(c->number, c->keys));
}

/* Puts the cursor on `row` or, if that is in a hole, on the first row beyond the hole. */
static void table_rows_arrive(struct table_rows_cursor *c, sqlite3_stmt *row)
{
    for (struct store_key_range hole; (c->row = row) != NULL; row = table_rows_first(c)) {
        c->key = sqlite_bytes(row, 0);
        if (!c->has_holes || !table_rows_find_hole(c->query, c->number, c->key, false, &hole) ||
            !bytes_is_before(c->key, hole.to))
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
    if (sqlite3_column_type(cursor->row, 1) == SQLITE_INTEGER) {
        if (cursor->only_lengths)
            return (mesh_bytes){"", query_integer(q, "SELECT length(value) FROM large_items WHERE n=?1",
                                                  QUERY_WITH(query_number(query_number_at(cursor->row, 1))))};
        sqlite3_stmt *large = query_first(q, "SELECT value FROM large_items WHERE n=?1",
                                          QUERY_WITH(query_number(query_number_at(cursor->row, 1))));
        value = large != NULL ? sqlite_bytes(large, 0) : value;
    } else {
        value = sqlite_bytes(cursor->row, 1);
    }
    if (sqlite3_column_int64(cursor->row, 2) != table_rows_checksum(cursor->number, cursor->key, value))
        query_report_damage(q);
    return q->failed ? (mesh_bytes){NULL, 0} : value;
}

/* ---- Writing single rows ---- */

static const struct database_tree table_rows_tree = {
    .put = "INSERT INTO items VALUES(?1,?2,?3,?4) ON CONFLICT(number, key) DO UPDATE SET value=?3, sum=?4"
           " WHERE replaces(value)",
    .put_large = "INSERT OR REPLACE INTO large_items VALUES((SELECT value FROM items WHERE number=?1 AND key=?2 AND "
                 "typeof(value)='integer'), ?1,?2,?3,?4)",
    .drop = "DELETE FROM items WHERE number=?1 AND key=?2 AND replaces(value)",
    .drop_large = "DELETE FROM large_items WHERE n=?1",
    .value_column = 2};

bool table_rows_put_row(struct database *s, uint64_t number, mesh_bytes key, mesh_bytes value)
{
    struct query_value columns[] = {query_number(number), query_bytes(key), query_bytes(value),
                                    query_number((uint64_t)table_rows_checksum(number, key, value))};
    return database_put_in(s, &table_rows_tree, columns, sizeof columns / sizeof *columns);
}

bool table_rows_drop_row(struct database *s, uint64_t number, mesh_bytes key)
{
    return database_drop_in(s, &table_rows_tree, QUERY_WITH(query_number(number), query_bytes(key)));
}

void table_rows_put_table(struct database *s, const struct table_rows_table *table)
{
    query_first(&s->query, "INSERT OR REPLACE INTO tables VALUES(?1,?2,?3,?4,?5,?6,?7,?8)",
                QUERY_WITH(query_number(table->number), QUERY_ID(&table->of), query_bytes(table->name),
                           query_number(table->generation), query_number(table->count),
                           query_number((uint64_t)table_rows_table_checksum(table))));
}

/* ---- Writing holes ---- */

static void table_rows_put_hole(struct database *s, uint64_t number, struct store_key_range hole)
{
    query_first(&s->query, "INSERT OR REPLACE INTO holes VALUES(?1,?2,?3,?4)",
                QUERY_WITH(query_number(number), query_bytes(hole.from), query_bytes_or_null(hole.to),
                           query_number((uint64_t)table_rows_hole_checksum(number, hole))));
}

/* Removes the holes that begin in a range. */
static void table_rows_drop_holes(struct database *s, uint64_t number, struct store_key_range keys)
{
    query_first(&s->query, "DELETE FROM holes WHERE number=?1 AND start>=?2 AND start<?3", TABLE_ROWS_IN(number, keys));
}

void table_rows_add_hole(struct database *s, uint64_t number, struct store_key_range keys)
{
    struct table_rows_range wider;
    struct store_key_range old;
    if (table_rows_find_hole(&s->query, number, keys.from, false, &old) &&
        (old.to.data == NULL || bytes_compare(keys.from, old.to) <= 0))
        keys.from = table_rows_copy_bound(wider.from, old.from);
    if (keys.to.data != NULL && table_rows_find_hole(&s->query, number, keys.to, false, &old) &&
        bytes_is_before(keys.to, old.to))
        keys.to = table_rows_copy_bound(wider.to, old.to);
    table_rows_drop_holes(s, number, keys);
    table_rows_put_hole(s, number, keys);
}

/* Stores a remaining part of a split hole, unless that part has no rows. */
static void table_rows_keep_hole(struct database *s, uint64_t number, struct store_key_range hole)
{
    if (query_integer(&s->query, "SELECT 1 FROM items WHERE " DATABASE_ITEMS_IN, TABLE_ROWS_IN(number, hole)) != 0)
        table_rows_put_hole(s, number, hole);
}

void table_rows_uncover(struct database *s, uint64_t number, mesh_bytes key)
{
    struct table_rows_range hole;
    struct store_key_range found;
    uint8_t successor[STORE_TABLE_KEY_MAX + 1];
    if (!table_rows_find_hole(&s->query, number, key, false, &found) || !bytes_is_before(key, found.to))
        return;
    table_rows_copy_range(&hole, found);
    *bytes_put(successor, key.data, key.len) = 0;
    table_rows_drop_holes(s, number, hole.keys);
    table_rows_keep_hole(s, number, (struct store_key_range){hole.keys.from, key});
    table_rows_keep_hole(s, number, (struct store_key_range){{successor, key.len + 1}, hole.keys.to});
}

/* ---- Deleting ranges ---- */

/* Deletes the large value of a row, if it has one, and charges the row to the budget. */
static void table_rows_release(struct database *s, sqlite3_stmt *row)
{
    uint64_t cost = TABLE_ROWS_ROW_COST + sqlite_bytes(row, 0).len;
    if (sqlite3_column_type(row, 1) == SQLITE_INTEGER) {
        const struct query_value n = query_number(query_number_at(row, 1));
        cost += query_integer(&s->query, "SELECT length(value) FROM large_items WHERE n=?1", &n, 1);
        query_first(&s->query, table_rows_tree.drop_large, &n, 1);
    } else {
        cost += sqlite_bytes(row, 1).len;
    }
    s->budget -= cost < s->budget ? cost : s->budget;
    database_note_progress(s);
}

uint64_t table_rows_drop_range(struct database *s, uint64_t number, struct store_key_range keys)
{
    struct query *q = &s->query;
    uint8_t bytes[STORE_TABLE_KEY_MAX + 1];
    uint64_t count = 0;
    sqlite3_stmt *row = query_first(q, "SELECT key, value FROM items WHERE " DATABASE_ITEMS_IN " ORDER BY key",
                                    TABLE_ROWS_IN(number, keys));
    for (; row != NULL && s->budget > 0; row = query_next(q, row), count++)
        table_rows_release(s, row);
    if (row != NULL && sqlite_bytes(row, 0).len > STORE_TABLE_KEY_MAX) {
        query_report_damage(q);
        return 0;
    }
    const mesh_bytes end = row != NULL ? table_rows_copy_bound(bytes, sqlite_bytes(row, 0)) : keys.to;
    if (count > 0)
        query_first(q, "DELETE FROM items WHERE " DATABASE_ITEMS_IN,
                    QUERY_WITH(query_number(number), query_bytes(keys.from), database_end_bound(end)));
    if (row != NULL)
        table_rows_add_hole(s, number, (struct store_key_range){end, keys.to});
    return count;
}

bool table_rows_sweep(struct database *s, uint64_t *number, uint64_t *deleted)
{
    struct table_rows_range hole;
    struct store_key_range found;
    *number = query_integer(&s->query, "SELECT number FROM holes", NULL, 0);
    if (!table_rows_find_hole(&s->query, *number, (mesh_bytes){NULL, 0}, true, &found))
        return false;
    table_rows_copy_range(&hole, found);
    table_rows_drop_holes(s, *number, hole.keys);
    *deleted = table_rows_drop_range(s, *number, hole.keys);
    s->budget -= s->budget < TABLE_ROWS_ROW_COST ? s->budget : TABLE_ROWS_ROW_COST;
    return true;
}
