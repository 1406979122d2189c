/* The file store's scan (scan.h), on the caller's thread. The journal is merged first, so the scan reads the table
 * alone, in its key order and in one transaction. */
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "store/file/database/database_merge.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/unmerged_tables.h"
#include "store/scan.h"

enum { FILE_SETTLE_MS = 600000 }; /* far longer than the merge of a full journal */

int file_settle_within(struct file *f, uint32_t timeout_ms, store_reason *why)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    pthread_mutex_lock(&f->lock);
    const uint64_t last = f->active->last != 0 ? f->active->last : f->merging != NULL ? f->merging->last : f->merged;
    f->wanted = last;
    pthread_mutex_unlock(&f->lock);
    file_begin_merge(f);

    pthread_mutex_lock(&f->lock);
    while (f->merged < last && f->busy && f->why.text[0] == '\0' && clock_now_ns() < until_ns)
        wait_for_change(&f->changed, &f->lock, until_ns);
    const bool merged = f->merged >= last;
    const store_reason failure = f->why;
    pthread_mutex_unlock(&f->lock);
    if (merged)
        return MESH_OK;
    if (failure.text[0] != '\0')
        return store_explain_as(why, failure.cause, "%s", failure.text);
    return store_explain(why, "%s: the journal was not merged: the disk is stalled, or no thread could start",
                         f->database.path);
}

int file_settle(void *context, store_reason *why)
{
    return file_settle_within(context, FILE_SETTLE_MS, why);
}

struct file_scanner {
    struct query query;
    uint32_t format;
    store_scan_fn visit;
    void *context;
};

/* The first columns are those of database_read_row. */
#define FILE_SCAN(columns, condition)                                                                                  \
    "SELECT " columns ", capability, module, id FROM states WHERE " condition                                          \
    " ORDER BY capability, module, id, part, name"

/* By the number of leading names that are given. The query seeks to those, and the others are compared afterwards. */
#define FILE_SCANS(columns)                                                                                            \
    FILE_SCAN(columns, "1"), FILE_SCAN(columns, "capability=?1"), FILE_SCAN(columns, "capability=?1 AND module=?2"),   \
        FILE_SCAN(columns, DATABASE_OF)

static const char *const file_scans[] = {FILE_SCANS(DATABASE_COLUMNS)};
static const char *const file_scans_of_format_2[] = {FILE_SCANS("part, name, value, count, life, sum, due, shard")};

/* Visits the rows of the table that `found` names. */
static int file_scan_table_rows(struct file_scanner *scan, struct store_scanned found)
{
    struct query *q = &scan->query;
    uint8_t name[UNMERGED_NAME_MAX];
    const mesh_bytes table = found.row.name;
    struct table_rows_cursor cursor = {.query = q, .number = database_number_in(q, &found.row)};
    int error = MESH_OK;
    cursor.has_holes = table_rows_has_holes(q, cursor.number);
    for (table_rows_seek(&cursor, TABLE_ROWS_ALL); cursor.row != NULL && error == MESH_OK; table_rows_step(&cursor)) {
        const mesh_bytes value = table_rows_value(&cursor);
        if (value.data == NULL)
            break;
        found.row = (struct store_row){STORE_TABLE_ROW, unmerged_name_of(name, table, cursor.key), value, 0};
        error = scan->visit(scan->context, &found);
    }
    return error;
}

static int file_scan_rows(struct file_scanner *scan, sqlite3_stmt *rows, const struct store_id *like, uint32_t index)
{
    int error = MESH_OK;
    for (; rows != NULL && error == MESH_OK; rows = query_next(&scan->query, rows)) {
        struct store_scanned found = {.of = {sqlite_bytes(rows, 8), sqlite_bytes(rows, 9), sqlite_bytes(rows, 10)},
                                      .index = index};
        if (!store_id_matches(&found.of, like))
            continue;
        if (!database_read_row(rows, &found.of, &found.version, &found.row, &(uint16_t){0}))
            query_report_damage(&scan->query);
        else if (found.row.part == DATABASE_TABLE && scan->format == DATABASE_FORMAT)
            error = file_scan_table_rows(scan, found);
        else if (found.row.part != DATABASE_GENERATION)
            error = scan->visit(scan->context, &found);
    }
    return error;
}

int file_scan_connection(struct database *database, sqlite3 *db, const struct store_scan_query *query,
                         store_scan_fn visit, void *visit_context, store_reason *why)
{
    struct file_scanner scan = {{.db = db, .path = database->path}, database->format, visit, visit_context};
    const struct store_id *likes = query->listed != NULL ? query->listed : &query->like;
    const uint32_t count = query->listed != NULL ? query->listed_count : 1;
    const mesh_bytes names[] = {query->like.capability, query->like.module, query->like.id};
    size_t given = 0;
    while (given < 3 && (query->listed != NULL || names[given].data != NULL))
        given++;
    const char *text = (scan.format == DATABASE_FORMAT ? file_scans : file_scans_of_format_2)[given];
    int error = MESH_OK;
    for (uint32_t i = 0; i < count && error == MESH_OK; i++) {
        const struct query_value id[] = {QUERY_ID(&likes[i])};
        error = file_scan_rows(&scan, query_first(&scan.query, text, id, given), &likes[i], i);
    }
    if (error == MESH_OK)
        error = query_end(&scan.query, why);
    query_fini(&scan.query);
    return error;
}

int file_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
              store_reason *why)
{
    struct file *f = context;
    int error = file_settle(f, why);
    if (error)
        return error;
    struct database_reader *reader = database_get_reader(&f->database);
    error = file_scan_connection(&f->database, reader->db, query, visit, visit_context, why);
    database_put_reader(&f->database, reader);
    return error;
}
