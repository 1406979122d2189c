/* The file store's scan (scan.h), on the caller's thread. The journal is merged first, so the scan reads the table
 * alone, in its key order and in one transaction. */
#include "base/clock.h"
#include "base/wait.h"
#include "store/file.h"
#include "store/scan.h"
#include "store/sqlite.h"

enum { FILE_SETTLE_MS = 600000 }; /* far longer than the merge of a full journal */

int file_settle(void *context, mesh_reason *why)
{
    struct file *f = context;
    const uint64_t until_ns = clock_now_ns() + (uint64_t)FILE_SETTLE_MS * 1000000;
    pthread_mutex_lock(&f->lock);
    const uint64_t last = f->active->last != 0 ? f->active->last : f->merging != NULL ? f->merging->last : f->merged;
    f->wanted = last;
    pthread_mutex_unlock(&f->lock);
    file_begin_merge(f);

    pthread_mutex_lock(&f->lock);
    while (f->merged < last && f->busy && f->why.text[0] == '\0' && clock_now_ns() < until_ns)
        wait_for_change(&f->changed, &f->lock, until_ns);
    const bool merged = f->merged >= last;
    const mesh_reason failure = f->why;
    pthread_mutex_unlock(&f->lock);
    if (merged)
        return MESH_OK;
    if (failure.text[0] != '\0')
        return store_explain(why, "%s", failure.text);
    return store_explain(why, "%s: the journal was not merged: the disk is stalled, or no thread could start",
                         f->states.path);
}

struct file_scanner {
    struct states *states;
    sqlite3 *db;
    store_scan_fn visit;
    void *context;
    mesh_reason *why;
};

/* The first columns are those of states_read_row. */
#define FILE_SCAN(condition)                                                                                           \
    "SELECT part, name, value, count, life, sum, due, shard, capability, module, id FROM states WHERE " condition      \
    " ORDER BY capability, module, id, part, name"

/* By the number of leading names that are given. The query seeks to those, and the others are compared afterwards. */
static const char *const file_scan_queries[] = {FILE_SCAN("1"), FILE_SCAN("capability=?1"),
                                                FILE_SCAN("capability=?1 AND module=?2"), FILE_SCAN(STATES_OF)};

static int file_scan_rows(const struct file_scanner *scan, sqlite3_stmt *rows, const struct store_id *like,
                          uint32_t index)
{
    int rc = SQLITE_OK, error = MESH_OK;
    while (error == MESH_OK && (rc = sql.step(rows)) == SQLITE_ROW) {
        struct store_scanned found = {.of = {sqlite_bytes(rows, 8), sqlite_bytes(rows, 9), sqlite_bytes(rows, 10)},
                                      .index = index};
        uint16_t shard;
        if (!store_id_matches(&found.of, like))
            continue;
        error = states_read_row(rows, &found.of, &found.version, &found.row, &shard)
                    ? scan->visit(scan->context, &found)
                    : states_report_damage(scan->states, scan->why);
    }
    if (error == MESH_OK && rc != SQLITE_DONE)
        error = sqlite_explain(scan->db, scan->states->path, scan->why);
    sql.reset(rows);
    return error;
}

static int file_scan_table(const struct file_scanner *scan, const struct store_scan_query *query)
{
    const struct store_id *likes = query->listed != NULL ? query->listed : &query->like;
    const uint32_t count = query->listed != NULL ? query->listed_count : 1;
    const mesh_bytes names[] = {query->like.capability, query->like.module, query->like.id};
    int given = 0, error = MESH_OK;
    while (given < 3 && (query->listed != NULL || names[given].data != NULL))
        given++;
    sqlite3_stmt *rows = NULL;
    if (sqlite_prepare(scan->db, file_scan_queries[given], &rows) != SQLITE_OK)
        error = sqlite_explain(scan->db, scan->states->path, scan->why);
    for (uint32_t i = 0; i < count && error == MESH_OK; i++) {
        const mesh_bytes bound[] = {likes[i].capability, likes[i].module, likes[i].id};
        for (int n = 0; n < given; n++)
            sqlite_bind(rows, n + 1, bound[n]);
        error = file_scan_rows(scan, rows, &likes[i], i);
    }
    sql.finalize(rows);
    return error;
}

int file_scan_connection(struct states *states, sqlite3 *db, const struct store_scan_query *query, store_scan_fn visit,
                         void *visit_context, mesh_reason *why)
{
    return file_scan_table(&(struct file_scanner){states, db, visit, visit_context, why}, query);
}

int file_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
              mesh_reason *why)
{
    struct file *f = context;
    int error = file_settle(f, why);
    if (error)
        return error;
    struct states_reader *reader = states_get_reader(&f->states);
    error = file_scan_connection(&f->states, reader->db, query, visit, visit_context, why);
    states_put_reader(&f->states, reader);
    return error;
}
