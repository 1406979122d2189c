/* The file store's scan (scan.h), on the caller's thread. The journal is merged first, so the scan reads the table
 * alone, in its key order and in one transaction. Also has the read-only engine that scans a cleanly closed store. */
#include <stdlib.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "store/engine.h"
#include "store/file/database/database.h"
#include "store/file/file.h"
#include "store/file/file_set.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"
#include "store/file/unmerged_tables.h"
#include "store/scan.h"

struct file_scanner {
    struct query query;
    uint32_t format;
    store_scan_fn visit;
    void *context;
};

/* The query of a scan. Its first columns are those that database_read_row decodes. */
#define FILE_SCAN(columns, condition)                                                                                  \
    "SELECT " columns ", capability, module, id FROM states WHERE " condition                                          \
    " ORDER BY capability, module, id, part, name"

/* The four queries, indexed by how many leading names (capability, module, id) are given. The query seeks to those
 * names, and any later ones are compared afterwards. */
#define FILE_SCANS(columns)                                                                                            \
    FILE_SCAN(columns, "1"), FILE_SCAN(columns, "capability=?1"), FILE_SCAN(columns, "capability=?1 AND module=?2"),   \
        FILE_SCAN(columns, DATABASE_OF)

static const char *const file_scans[] = {FILE_SCANS(DATABASE_COLUMNS)};
static const char *const file_scans_of_format_2[] = {FILE_SCANS("part, name, value, count, life, sum, due, shard")};

/* Visits the rows of the process's table whose name is in `found`. */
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

static int file_scan_connection(struct database *database, sqlite3 *db, const struct store_scan_query *query,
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

/* ---- A cleanly closed store ----
 *
 * An engine that scans a cleanly closed file store, and does nothing else. It writes and creates no file, so an export
 * can read a backup on read-only media, and leaves it as it is. It runs on the caller's thread.
 *
 * The table of such a store has all commits in its main file. SQLite reads that as "immutable", without a -wal file. */

struct file_closed {
    struct file_set *set;     /* holds the store's lock */
    struct database database; /* only its fields path, format and db are used */
};

static bool file_closed_is_complete(const struct file_set *set)
{
    const struct file_database *table = &set->table;
    return file_set_verify(set, &(store_reason){0}) == NULL && table->row.id != 0 && table->row.open == 0 &&
           table->image.frames.count == 0 && !table->is_in_transaction && !set->journal.is_in_transaction &&
           set->last <= table->row.merged;
}

/* Opens the table as immutable, and returns whether that has worked. Its files were verified, so its format is not
 * newer than this version's. */
static bool file_closed_connect(struct database *s)
{
    char uri[3 * PATH_MAX + 32] = "file:";
    size_t len = sizeof "file:" - 1;
    uint64_t format = 0;
    for (const char *at = s->path; *at != '\0'; at++) /* escape each byte: a path may contain '?', '#' and '%' */
        len += (size_t)snprintf(uri + len, sizeof uri - len, "%%%02x", (uint8_t)*at);
    snprintf(uri + len, sizeof uri - len, "?immutable=1");
    if (sqlite3_open_v2(uri, &s->db, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, VFS_NAME) != SQLITE_OK ||
        sqlite_query_number(s->db, "PRAGMA user_version", &format) != SQLITE_OK)
        return false;
    s->format = (uint32_t)format;
    return format >= 2;
}

static void file_closed_close(void *context)
{
    struct file_closed *f = context;
    sqlite3_close(f->database.db);
    if (f->set != NULL)
        file_set_close(f->set);
    free(f);
}

static int file_closed_open(const char *where, void **context, store_reason *why)
{
    int error = sqlite_init(why);
    if (error)
        return error;
    struct file_closed *f = must_calloc(1, sizeof *f);
    error = file_resolve(where, f->database.path, why);
    if (error == MESH_OK)
        error = file_set_open(f->database.path, &f->set, why);
    if (error == MESH_OK && (!file_closed_is_complete(f->set) || !file_closed_connect(&f->database)))
        error = MESH_EINVAL;
    if (error)
        file_closed_close(f);
    else
        *context = f;
    return error;
}

/* Scans a closed store. The store's lock is on its journal, which a backup lacks. But a program that opens a backup
 * creates a journal before it changes the table, so the scan fails if one has appeared. */
static int file_closed_scan(void *context, const struct store_scan_query *query, store_scan_fn visit,
                            void *visit_context, store_reason *why)
{
    struct file_closed *f = context;
    const struct image *journal = &f->set->journal.image;
    const int error = file_scan_connection(&f->database, f->database.db, query, visit, visit_context, why);
    if (journal->main == NULL && access(journal->path, F_OK) == 0)
        return store_explain(why, "%s was opened by another program meanwhile: stop that program, and try again",
                             f->database.path);
    return error;
}

const struct store_engine file_closed_engine = {
    .open = file_closed_open, .close = file_closed_close, .scan = file_closed_scan};
