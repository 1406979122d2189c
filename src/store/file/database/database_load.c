/* Queries on the file store's table, with row checksums and the pool of reader connections. Thread-safe. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"
#include "base/util/threads/wait.h"
#include "store/engine.h"
#include "store/file/database/database.h"
#include "store/file/sqlite/sqlite.h"

/* The longest wait for readers to leave an old snapshot. It is far longer than a load, but a backup may exceed it. */
enum { DATABASE_RENEW_MS = 100 };

/* ---- Rows ---- */

uint64_t database_checksum_add(uint64_t sum, mesh_bytes bytes)
{
    const struct siphash_key key = {sum, bytes.len};
    return siphash13(key, bytes.data, bytes.len);
}

int64_t database_checksum(const struct store_id *of, struct store_version version, const struct store_row *row,
                          uint16_t shard)
{
    uint64_t sum = version.count ^ (uint64_t)row->part << 56;
    sum = database_checksum_add(sum, of->capability);
    sum = database_checksum_add(sum ^ version.activation, of->module);
    sum = database_checksum_add(sum, of->id);
    sum = database_checksum_add(sum, row->name);
    sum = row->value.data != NULL ? database_checksum_add(sum, row->value) : ~sum;
    if (row->due_ms != 0) {
        const struct siphash_key key = {sum, row->due_ms};
        const uint8_t bytes[] = {(uint8_t)shard, (uint8_t)(shard >> 8)};
        sum = siphash13(key, bytes, sizeof bytes);
    }
    return (int64_t)sum;
}

bool database_read_row(sqlite3_stmt *rows, const struct store_id *of, struct store_version *version,
                       struct store_row *row, uint16_t *shard)
{
    *row = (struct store_row){.part = (uint8_t)sqlite3_column_int64(rows, 0),
                              .name = sqlite_bytes(rows, 1),
                              .value = query_bytes_or_null_at(rows, 2),
                              .due_ms = (uint64_t)sqlite3_column_int64(rows, 6)};
    *shard = (uint16_t)sqlite3_column_int64(rows, 7);
    *version = (struct store_version){(uint64_t)sqlite3_column_int64(rows, 3), (uint64_t)sqlite3_column_int64(rows, 4)};
    return sqlite3_column_int64(rows, 5) == database_checksum(of, *version, row, *shard);
}

#define DATABASE_ROWS "SELECT " DATABASE_COLUMNS " FROM states WHERE " DATABASE_OF

static sqlite3_stmt *database_take_row(struct query *q, const struct store_id *of, sqlite3_stmt *rows,
                                       struct store_row *row, struct store_version *version)
{
    if (rows != NULL && !database_read_row(rows, of, version, row, &(uint16_t){0}))
        query_report_damage(q);
    return q->failed ? NULL : rows;
}

bool database_find_row(struct query *q, const struct store_id *of, struct store_row *row, struct store_version *version)
{
    struct store_version unused;
    sqlite3_stmt *rows = query_first(q, DATABASE_ROWS " AND part=?4 AND name=?5",
                                     QUERY_WITH(QUERY_ID(of), query_number(row->part), query_bytes(row->name)));
    return database_take_row(q, of, rows, row, version != NULL ? version : &unused) != NULL;
}

sqlite3_stmt *database_first_of_part(struct query *q, const struct store_id *of, struct store_row *row)
{
    sqlite3_stmt *rows = query_first(q, DATABASE_ROWS " AND part=?4 AND name>=?5 ORDER BY name",
                                     QUERY_WITH(QUERY_ID(of), query_number(row->part), query_bytes(row->name)));
    return database_take_row(q, of, rows, row, &(struct store_version){0});
}

sqlite3_stmt *database_next_of_part(struct query *q, const struct store_id *of, sqlite3_stmt *rows,
                                    struct store_row *row)
{
    return database_take_row(q, of, query_next(q, rows), row, &(struct store_version){0});
}

#define DATABASE_TIMES_4(text) text text text text

struct query_value database_end_bound(mesh_bytes end)
{
    static const char last[] =
        DATABASE_TIMES_4(DATABASE_TIMES_4(DATABASE_TIMES_4(DATABASE_TIMES_4("\xff\xff\xff\xff")))) "\xff";
    static_assert(sizeof last > STORE_TABLE_KEY_MAX + 1, "it follows every key and bound");
    return query_bytes(end.data != NULL ? end : (mesh_bytes){last, sizeof last});
}

/* ---- Loads ---- */

void database_free_reader(struct database_reader *reader)
{
    query_fini(&reader->query);
    sqlite3_close(reader->db);
    free(reader);
}

static void database_renew(struct database_reader *reader, uint64_t merges)
{
    sqlite_run(reader->db, "ROLLBACK");             /* fails harmlessly if SQLite has rolled back */
    sqlite_run(reader->db, "PRAGMA shrink_memory"); /* the cached pages are outdated */
    sqlite_run(reader->db, "BEGIN");                /* keep a transaction open, or every query would lock the file */
    reader->merges = merges;
}

int database_add_reader(struct database *s, store_reason *why)
{
    struct database_reader *reader = must_calloc(1, sizeof *reader);
    int error = sqlite_open(s->path, SQLITE_OPEN_READWRITE, &reader->db, why);
    reader->query = (struct query){.db = reader->db, .path = s->path};
    if (error == MESH_OK && (sqlite_run(reader->db, "PRAGMA busy_timeout=10000") != SQLITE_OK ||
                             database_adapt_connection(s, reader->db) != SQLITE_OK))
        error = sqlite_explain(reader->db, s->path, why);
    if (error) {
        database_free_reader(reader);
        return error;
    }
    database_renew(reader, s->merges);
    reader->next = s->readers;
    s->readers = reader;
    return MESH_OK;
}

struct database_reader *database_get_reader(struct database *s)
{
    pthread_mutex_lock(&s->lock);
    while (s->readers == NULL)
        pthread_cond_wait(&s->freed, &s->lock);
    struct database_reader *reader = s->readers;
    s->readers = reader->next;
    assert(reader->merges == s->merges);
    pthread_mutex_unlock(&s->lock);
    return reader;
}

void database_put_reader(struct database *s, struct database_reader *reader)
{
    pthread_mutex_lock(&s->lock);
    const bool was_stale = reader->merges != s->merges;
    while (reader->merges != s->merges) { /* an old snapshot would block checkpoints */
        const uint64_t merges = s->merges;
        pthread_mutex_unlock(&s->lock);
        database_renew(reader, merges);
        pthread_mutex_lock(&s->lock);
    }
    reader->next = s->readers;
    s->readers = reader;
    pthread_cond_signal(&s->freed);
    assert(!was_stale || s->stale_readers > 0);
    if (was_stale && --s->stale_readers == 0)
        pthread_cond_signal(&s->renewed);
    pthread_mutex_unlock(&s->lock);
}

bool database_renew_readers(struct database *s)
{
    pthread_mutex_lock(&s->lock);
    s->merges++;
    s->stale_readers = DATABASE_READERS;
    struct database_reader *all = s->readers;
    s->readers = NULL;
    pthread_mutex_unlock(&s->lock);
    for (struct database_reader *next; all != NULL; all = next) {
        next = all->next;
        database_put_reader(s, all);
    }
    const uint64_t until = clock_now_ns() + (uint64_t)DATABASE_RENEW_MS * 1000000;
    pthread_mutex_lock(&s->lock);
    while (s->stale_readers > 0 && clock_now_ns() < until)
        wait_for_change(&s->renewed, &s->lock, until);
    const bool renewed = s->stale_readers == 0;
    pthread_mutex_unlock(&s->lock);
    return renewed;
}

const char *database_check(struct database *s)
{
    pthread_mutex_lock(&s->lock);
    unsigned count = s->stale_readers;
    const struct database_reader *reader = s->readers;
    for (; reader != NULL && reader->merges == s->merges && count < DATABASE_READERS; reader = reader->next)
        count++;
    pthread_mutex_unlock(&s->lock);
    return reader != NULL || count > DATABASE_READERS ? "table: idle readers are current, and not counted as stale"
                                                      : NULL;
}

int database_end_read(struct database *s, struct database_reader *reader, store_reason *why)
{
    const int error = query_end(&reader->query, why);
    database_put_reader(s, reader);
    return error;
}

struct store_version database_find_version(struct query *q, const struct store_id *of)
{
    sqlite3_stmt *row = query_first(q, "SELECT count, life FROM states WHERE " DATABASE_OF " AND part=0 AND name=x''",
                                    QUERY_WITH(QUERY_ID(of)));
    return row != NULL ? (struct store_version){query_number_at(row, 0), query_number_at(row, 1)}
                       : (struct store_version){0, 0};
}

int database_version(struct database *s, const struct store_id *of, struct store_version *version, store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    *version = database_find_version(&reader->query, of);
    return database_end_read(s, reader, why);
}

struct database_loading {
    struct query *query;
    const struct store_id *of;
    struct store_version version;
    struct store_loaded loaded;
    store_row_fn row;
    void *context;
};

/* Delivers a process's rows from the part `part` on. It stops at tables and tags, and at a mark or key that exceeds the
 * limits of a load, and then returns the part with which to continue. It returns 0 at the end. */
static unsigned database_deliver_rows(struct database_loading *l, unsigned part)
{
    struct store_row found;
    struct store_version version;
    sqlite3_stmt *rows =
        query_first(l->query, DATABASE_ROWS " AND part>=?4", QUERY_WITH(QUERY_ID(l->of), query_number(part)));
    for (; database_take_row(l->query, l->of, rows, &found, &version) != NULL; rows = query_next(l->query, rows)) {
        if (store_is_state(&found))
            l->version = version;
        if (found.part == DATABASE_TABLE || found.part == DATABASE_TAG)
            return DATABASE_TAG + 1;
        if (!store_admit_row(&l->loaded, &found))
            return found.part + 1U;
        if (found.part == DATABASE_GENERATION)
            found.part = STORE_GENERATION;
        if (found.value.data != NULL)
            l->row(l->context, &found);
    }
    return 0;
}

int database_load(struct database *s, const struct store_id *of, uint32_t marks_max, struct store_version *version,
                  store_row_fn row, void *context, store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    struct database_loading l = {&reader->query, of, .loaded.marks_max = marks_max, .row = row, .context = context};
    for (unsigned part = STORE_STATE; (part = database_deliver_rows(&l, part)) != 0;)
        ;
    store_report_omitted(&l.loaded, row, context);
    *version = l.version;
    return database_end_read(s, reader, why);
}

int database_find(struct database *s, const struct store_id *of, enum store_part part, mesh_bytes name,
                  store_row_fn row, void *context, store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    struct store_row found = {.part = (uint8_t)part, .name = name};
    if (database_find_row(&reader->query, of, &found, NULL) && found.value.data != NULL)
        row(context, &found);
    return database_end_read(s, reader, why);
}

/* ---- Lists ---- */

int database_list_due(struct database *s, const struct store_due *from, uint64_t until_ms, bool only_posts,
                      database_due_fn row, void *context, store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    sqlite3_stmt *rows = query_first(&reader->query,
                                     "SELECT module, id, due, shard, part, name FROM states INDEXED BY states_due"
                                     " WHERE (NOT ?6 OR +part=?7) AND " DATABASE_DUE_FROM,
                                     QUERY_WITH(QUERY_ID(&from->of), query_number(from->due_ms),
                                                query_number(min_u64(until_ms, INT64_MAX)), query_number(only_posts),
                                                query_number(STORE_POST)));
    for (; rows != NULL; rows = query_next(&reader->query, rows)) {
        const struct store_due due = {{from->of.capability, sqlite_bytes(rows, 0), sqlite_bytes(rows, 1)},
                                      (uint64_t)sqlite3_column_int64(rows, 2)};
        const struct store_row found = {
            .part = (uint8_t)sqlite3_column_int64(rows, 4), .name = sqlite_bytes(rows, 5), .due_ms = due.due_ms};
        if (!row(context, &due, &found, (uint16_t)sqlite3_column_int64(rows, 3)))
            break;
    }
    return database_end_read(s, reader, why);
}

#define DATABASE_IDS(condition)                                                                                        \
    "SELECT id, part=0 AND name=x'' AND value IS NOT NULL FROM states WHERE capability=?1 AND module=?2 "              \
    "AND " condition " ORDER BY id"

/* A process can have millions of rows besides its state, so after a few of them the scan seeks to the next id. */
int database_list_ids(struct database *s, const struct store_id *from, database_id_fn id, void *context,
                      store_reason *why)
{
    enum { DATABASE_STEPS_PER_SEEK = 16 };
    struct database_reader *reader = database_get_reader(s);
    struct store_id at = *from;
    void *passed = NULL;
    sqlite3_stmt *row = query_first(&reader->query, DATABASE_IDS("id>=?3"), QUERY_WITH(QUERY_ID(from)));
    for (unsigned steps = 0; row != NULL;) {
        const bool has_state = query_number_at(row, 1) != 0;
        at.id = sqlite_bytes(row, 0);
        if (has_state && !id(context, &at))
            break;
        steps = has_state ? 0 : steps + 1;
        if (steps < DATABASE_STEPS_PER_SEEK) {
            row = query_next(&reader->query, row);
            continue;
        }
        void *copy = must_copy(at.id.data, at.id.len);
        at.id.data = copy;
        row = query_first(&reader->query, DATABASE_IDS("id>?3"), QUERY_WITH(QUERY_ID(&at)));
        free(passed);
        passed = copy;
        steps = 0;
    }
    free(passed);
    return database_end_read(s, reader, why);
}

/* Sets *name to a copy of a query's first result. Its data is NULL if there is none. */
static int database_read_name(struct database *s, const char *text, const struct query_value *values, size_t count,
                              mesh_bytes *name, store_reason *why)
{
    struct database_reader *reader = database_get_reader(s);
    sqlite3_stmt *row = query_first(&reader->query, text, values, count);
    *name = (mesh_bytes){NULL, 0};
    if (row != NULL) {
        const mesh_bytes found = sqlite_bytes(row, 0);
        *name = (mesh_bytes){must_copy(found.data, found.len), found.len};
    }
    return database_end_read(s, reader, why);
}

int database_next_module(struct database *s, mesh_bytes capability, mesh_bytes *module, store_reason *why)
{
    static const char first[] = "SELECT module FROM states WHERE capability=?1 AND module>=?2 ORDER BY 1 LIMIT 1";
    static const char next[] = "SELECT module FROM states WHERE capability=?1 AND module>?2 ORDER BY 1 LIMIT 1";
    return database_read_name(s, module->data != NULL ? next : first,
                              QUERY_WITH(query_bytes(capability), query_bytes(*module)), module, why);
}

int database_next_capability(struct database *s, mesh_bytes *capability, store_reason *why)
{
    return database_read_name(s, "SELECT capability FROM states WHERE capability>?1 ORDER BY 1 LIMIT 1",
                              QUERY_WITH(query_bytes(*capability)), capability, why);
}

/* ---- Idempotency keys of one process ---- */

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
            .part = STORE_KEY, .name = sqlite_bytes(rows, 0), .value.len = (size_t)sqlite3_column_int64(rows, 1)};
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

/* Advances *due_ms to the next due time of the process's keys, by reading them all. If the process has `limit` keys or
 * more, returns false and leaves *due_ms unchanged. */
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
