/* Reads the rows of processes' tables, and the holes among them (see items.h). */
#include "base/bytes.h"
#include "store/items.h"
#include "store/sqlite.h"
#include "store/states.h"

/* ---- Checksums ---- */

/* Each kind of record has a seed of its own, by which a rescue tells them apart. */
enum { ITEMS_SEED_ROW = 1, ITEMS_SEED_HOLE, ITEMS_SEED_TABLE };

static int64_t items_checksum_pair(uint64_t seed, uint64_t number, mesh_bytes first, mesh_bytes second)
{
    const uint64_t sum = states_checksum_add(number ^ seed << 60, first);
    return (int64_t)(second.data != NULL ? states_checksum_add(sum, second) : ~sum);
}

int64_t items_checksum(uint64_t number, mesh_bytes key, mesh_bytes value)
{
    return items_checksum_pair(ITEMS_SEED_ROW, number, key, value);
}

int64_t items_hole_checksum(uint64_t number, struct store_key_range hole)
{
    return items_checksum_pair(ITEMS_SEED_HOLE, number, hole.from, hole.to);
}

int64_t items_table_checksum(const struct items_table *table)
{
    uint64_t sum = states_checksum_add(table->number ^ (uint64_t)ITEMS_SEED_TABLE << 60, table->of.capability);
    sum = states_checksum_add(sum ^ table->generation, table->of.module);
    sum = states_checksum_add(sum ^ table->count, table->of.id);
    return (int64_t)states_checksum_add(sum, table->name);
}

/* ---- Tables and holes ---- */

bool items_find_table(struct query *q, uint64_t number, struct items_table *table)
{
    sqlite3_stmt *row =
        query_first(q, "SELECT capability, module, id, name, generation, count, sum FROM tables WHERE number=?1",
                    QUERY_WITH(query_number(number)));
    if (row == NULL)
        return false;
    *table = (struct items_table){number,
                                  {sqlite_bytes(row, 0), sqlite_bytes(row, 1), sqlite_bytes(row, 2)},
                                  sqlite_bytes(row, 3),
                                  query_number_at(row, 4),
                                  query_number_at(row, 5)};
    if (sql.column_int64(row, 6) != items_table_checksum(table))
        query_report_damage(q);
    return !q->failed;
}

bool items_has_holes(struct query *q, uint64_t number)
{
    return query_integer(q, "SELECT 1 FROM holes WHERE number=?1", QUERY_WITH(query_number(number))) != 0;
}

#define ITEMS_LAST_HOLE(condition)                                                                                     \
    "SELECT start, stop, sum FROM holes WHERE number=?1 AND " condition " ORDER BY start DESC"

bool items_find_hole(struct query *q, uint64_t number, mesh_bytes key, bool before, struct store_key_range *hole)
{
    sqlite3_stmt *row = query_first(q, before ? ITEMS_LAST_HOLE("start<?2") : ITEMS_LAST_HOLE("start<=?2"),
                                    QUERY_WITH(query_number(number), states_end_bound(key)));
    if (row == NULL)
        return false;
    *hole = (struct store_key_range){sqlite_bytes(row, 0), query_bytes_or_null_at(row, 1)};
    if (sql.column_int64(row, 2) != items_hole_checksum(number, *hole) || hole->from.len > STORE_TABLE_KEY_MAX + 1 ||
        hole->to.len > STORE_TABLE_KEY_MAX + 1)
        query_report_damage(q);
    return !q->failed;
}

/* ---- Counts ---- */

static uint64_t items_count_stored(struct query *q, uint64_t number, struct store_key_range keys, uint64_t *work)
{
    const uint64_t count =
        query_integer(q, "SELECT count(*) FROM items WHERE " STATES_ITEMS_IN,
                      QUERY_WITH(query_number(number), query_bytes(keys.from), states_end_bound(keys.to)));
    *work += count;
    return count;
}

/* Counts the rows of a range that are in holes, or else those between the holes. */
static uint64_t items_count_parts(struct query *q, uint64_t number, struct store_key_range keys, bool in_holes,
                                  uint64_t *work)
{
    uint8_t end[STORE_TABLE_KEY_MAX + 1];
    uint64_t count = 0;
    for (struct store_key_range hole; states_is_before(keys.from, keys.to) &&
                                      items_find_hole(q, number, keys.to, true, &hole) &&
                                      states_is_before(keys.from, hole.to);) {
        if (in_holes || (hole.to.data != NULL && states_is_before(hole.to, keys.to)))
            count += items_count_stored(q, number, in_holes ? hole : (struct store_key_range){hole.to, keys.to}, work);
        uint8_t *to = end;
        keys.to = bytes_pack(&to, hole.from);
    }
    return in_holes ? count : count + items_count_stored(q, number, keys, work);
}

uint64_t items_count(struct query *q, uint64_t number, bool has_holes, struct store_key_range keys, uint64_t *work)
{
    if (keys.from.len > 0 || keys.to.data != NULL)
        return has_holes ? items_count_parts(q, number, keys, false, work) : items_count_stored(q, number, keys, work);
    struct items_table table = {0};
    if (!items_find_table(q, number, &table))
        query_report_damage(q);
    return table.count - (has_holes ? items_count_parts(q, number, keys, true, work) : 0);
}

/* ---- Cursors ---- */

#define ITEMS_ROWS "SELECT key, value, sum FROM items WHERE " STATES_ITEMS_IN " ORDER BY key"

static sqlite3_stmt *items_first(const struct items_cursor *c)
{
    return query_first(c->query, c->reverse ? ITEMS_ROWS " DESC" : ITEMS_ROWS,
                       QUERY_WITH(query_number(c->number), query_bytes(c->keys.from), states_end_bound(c->keys.to)));
}

/* Takes a row, or else the first one after its hole. */
static void items_arrive(struct items_cursor *c, sqlite3_stmt *row)
{
    for (struct store_key_range hole; (c->row = row) != NULL; row = items_first(c)) {
        c->key = sqlite_bytes(row, 0);
        if (!c->has_holes || !items_find_hole(c->query, c->number, c->key, false, &hole) ||
            !states_is_before(c->key, hole.to))
            return;
        if (!c->reverse && hole.to.data == NULL)
            break;
        uint8_t *to = c->resumed;
        *(c->reverse ? &c->keys.to : &c->keys.from) = bytes_pack(&to, c->reverse ? hole.from : hole.to);
    }
    c->row = NULL;
}

void items_seek(struct items_cursor *cursor, struct store_key_range keys)
{
    cursor->keys = keys;
    items_arrive(cursor, items_first(cursor));
}

void items_step(struct items_cursor *cursor)
{
    items_arrive(cursor, query_next(cursor->query, cursor->row));
}

mesh_bytes items_value(const struct items_cursor *cursor)
{
    struct query *q = cursor->query;
    mesh_bytes value = {NULL, 0};
    if (sql.column_type(cursor->row, 1) == SQLITE_INTEGER) {
        sqlite3_stmt *large = query_first(q, "SELECT value FROM large_items WHERE n=?1",
                                          QUERY_WITH(query_number(query_number_at(cursor->row, 1))));
        value = large != NULL ? sqlite_bytes(large, 0) : value;
    } else {
        value = sqlite_bytes(cursor->row, 1);
    }
    if (sql.column_int64(cursor->row, 2) != items_checksum(cursor->number, cursor->key, value))
        query_report_damage(q);
    return q->failed ? (mesh_bytes){NULL, 0} : value;
}
