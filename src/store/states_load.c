/* Queries on the file store's table, with row checksums and the pool of reader connections. Thread-safe. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/siphash.h"
#include "base/wait.h"
#include "store/engine.h"
#include "store/sqlite.h"
#include "store/states.h"

enum { STATES_RENEW_MS = 100 }; /* far longer than a load; a backup may exceed it */

/* ---- Rows ---- */

static uint64_t states_checksum_add(uint64_t sum, mesh_bytes bytes)
{
    const struct siphash_key key = {sum, bytes.len};
    return siphash13(key, bytes.data, bytes.len);
}

int64_t states_checksum(const struct store_id *of, struct store_version version, const struct store_row *row,
                        uint16_t shard)
{
    uint64_t sum = version.count ^ (uint64_t)row->part << 56;
    sum = states_checksum_add(sum, of->capability);
    sum = states_checksum_add(sum ^ version.activation, of->module);
    sum = states_checksum_add(sum, of->id);
    sum = states_checksum_add(sum, row->name);
    sum = row->value.data != NULL ? states_checksum_add(sum, row->value) : ~sum;
    if (row->due_ms != 0) {
        const struct siphash_key key = {sum, row->due_ms};
        const uint8_t bytes[] = {(uint8_t)shard, (uint8_t)(shard >> 8)};
        sum = siphash13(key, bytes, sizeof bytes);
    }
    return (int64_t)sum;
}

void states_bind_id(sqlite3_stmt *statement, const struct store_id *of)
{
    sqlite_bind(statement, 1, of->capability);
    sqlite_bind(statement, 2, of->module);
    sqlite_bind(statement, 3, of->id);
}

bool states_read_row(sqlite3_stmt *rows, const struct store_id *of, struct store_version *version,
                     struct store_row *row, uint16_t *shard)
{
    *row = (struct store_row){.part = (uint8_t)sql.column_int64(rows, 0),
                              .name = sqlite_bytes(rows, 1),
                              .due_ms = (uint64_t)sql.column_int64(rows, 6)};
    *shard = (uint16_t)sql.column_int64(rows, 7);
    if (sql.column_type(rows, 2) != SQLITE_NULL)
        row->value = sqlite_bytes(rows, 2);
    *version = (struct store_version){(uint64_t)sql.column_int64(rows, 3), (uint64_t)sql.column_int64(rows, 4)};
    return sql.column_int64(rows, 5) == states_checksum(of, *version, row, *shard);
}

int states_report_damage(const struct states *s, mesh_reason *why)
{
    return store_explain(why, "%s: the state is damaged: wrong checksum; run `mesh rescue` to recover the intact data",
                         s->path);
}

/* ---- Loads ---- */

void states_free_reader(struct states_reader *reader)
{
    sql.finalize(reader->load);
    sql.finalize(reader->find);
    sql.finalize(reader->version);
    sql.close(reader->db);
    free(reader);
}

static void states_renew(struct states_reader *reader, uint64_t merges)
{
    sqlite_run(reader->db, "ROLLBACK");             /* fails harmlessly if SQLite has rolled back */
    sqlite_run(reader->db, "PRAGMA shrink_memory"); /* the cached pages are outdated */
    sqlite_run(reader->db, "BEGIN");                /* otherwise every query locks the file */
    reader->merges = merges;
}

#define STATES_ROWS "SELECT part, name, value, count, life, sum, due, shard FROM states WHERE " STATES_OF

int states_add_reader(struct states *s, mesh_reason *why)
{
    struct states_reader *reader = must_calloc(1, sizeof *reader);
    int error = sqlite_open(s->path, SQLITE_OPEN_READWRITE, &reader->db, why);
    if (error == MESH_OK &&
        (sqlite_run(reader->db, "PRAGMA busy_timeout=10000") != SQLITE_OK ||
         sqlite_prepare(reader->db, STATES_ROWS " AND part>=?4", &reader->load) != SQLITE_OK ||
         sqlite_prepare(reader->db, STATES_ROWS " AND part=?4 AND name=?5", &reader->find) != SQLITE_OK ||
         sqlite_prepare(reader->db, "SELECT count, life FROM states WHERE " STATES_OF " AND part=0 AND name=x''",
                        &reader->version) != SQLITE_OK))
        error = sqlite_explain(reader->db, s->path, why);
    if (error) {
        states_free_reader(reader);
        return error;
    }
    states_renew(reader, s->merges);
    reader->next = s->readers;
    s->readers = reader;
    return MESH_OK;
}

struct states_reader *states_get_reader(struct states *s)
{
    pthread_mutex_lock(&s->lock);
    while (s->readers == NULL)
        pthread_cond_wait(&s->freed, &s->lock);
    struct states_reader *reader = s->readers;
    s->readers = reader->next;
    assert(reader->merges == s->merges);
    pthread_mutex_unlock(&s->lock);
    return reader;
}

void states_put_reader(struct states *s, struct states_reader *reader)
{
    pthread_mutex_lock(&s->lock);
    const bool was_stale = reader->merges != s->merges;
    while (reader->merges != s->merges) { /* an old snapshot would block checkpoints */
        const uint64_t merges = s->merges;
        pthread_mutex_unlock(&s->lock);
        states_renew(reader, merges);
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

bool states_renew_readers(struct states *s)
{
    pthread_mutex_lock(&s->lock);
    s->merges++;
    s->stale_readers = STATES_READERS;
    struct states_reader *all = s->readers;
    s->readers = NULL;
    pthread_mutex_unlock(&s->lock);
    for (struct states_reader *next; all != NULL; all = next) {
        next = all->next;
        states_put_reader(s, all);
    }
    const uint64_t until = clock_now_ns() + (uint64_t)STATES_RENEW_MS * 1000000;
    pthread_mutex_lock(&s->lock);
    while (s->stale_readers > 0 && clock_now_ns() < until)
        wait_for_change(&s->renewed, &s->lock, until);
    const bool renewed = s->stale_readers == 0;
    pthread_mutex_unlock(&s->lock);
    return renewed;
}

const char *states_check(struct states *s)
{
    pthread_mutex_lock(&s->lock);
    unsigned count = s->stale_readers;
    const struct states_reader *reader = s->readers;
    for (; reader != NULL && reader->merges == s->merges && count < STATES_READERS; reader = reader->next)
        count++;
    pthread_mutex_unlock(&s->lock);
    return reader != NULL || count > STATES_READERS ? "table: idle readers are current, and not counted as stale"
                                                    : NULL;
}

int states_version(struct states *s, const struct store_id *of, struct store_version *version, mesh_reason *why)
{
    struct states_reader *reader = states_get_reader(s);
    int error = MESH_OK;
    states_bind_id(reader->version, of);
    const int rc = sql.step(reader->version);
    *version = (struct store_version){0};
    if (rc == SQLITE_ROW)
        *version = (struct store_version){(uint64_t)sql.column_int64(reader->version, 0),
                                          (uint64_t)sql.column_int64(reader->version, 1)};
    else if (rc != SQLITE_DONE)
        error = sqlite_explain(reader->db, s->path, why);
    sql.reset(reader->version);
    states_put_reader(s, reader);
    return error;
}

struct states_query {
    struct states *states;
    struct states_reader *reader;
    const struct store_id *of;
    struct store_version version;
    struct store_loaded loaded;
    uint8_t full_part; /* the part at which states_deliver_rows has stopped, or 0 */
    store_row_fn row;
    void *context;
};

/* Delivers the rows of a bound statement, and stops at a mark or key that exceeds the limits of a load. */
static int states_deliver_rows(struct states_query *q, sqlite3_stmt *rows, mesh_reason *why)
{
    int rc = SQLITE_OK, error = MESH_OK;
    while (q->full_part == 0 && (rc = sql.step(rows)) == SQLITE_ROW) {
        struct store_row found;
        struct store_version its;
        uint16_t shard;
        if (!states_read_row(rows, q->of, &its, &found, &shard)) {
            error = states_report_damage(q->states, why);
            break;
        }
        if (store_is_state(&found))
            q->version = its;
        if (rows == q->reader->load && !store_admit_row(&q->loaded, &found))
            q->full_part = found.part;
        else if (found.value.data != NULL)
            q->row(q->context, &found);
    }
    if (error == MESH_OK && rc != SQLITE_DONE && rc != SQLITE_ROW)
        error = sqlite_explain(q->reader->db, q->states->path, why);
    sql.reset(rows);
    return error;
}

int states_load(struct states *s, const struct store_id *of, struct store_version *version, store_row_fn row,
                void *context, mesh_reason *why)
{
    struct states_query q = {s, states_get_reader(s), of, .row = row, .context = context};
    int error, first_part = STORE_STATE;
    states_bind_id(q.reader->load, of);
    do {
        q.full_part = 0;
        sql.bind_int64(q.reader->load, 4, first_part);
        error = states_deliver_rows(&q, q.reader->load, why);
        first_part = q.full_part + 1;
    } while (error == MESH_OK && q.full_part != 0);
    store_report_omitted(&q.loaded, row, context);
    *version = q.version;
    states_put_reader(s, q.reader);
    return error;
}

int states_find(struct states *s, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
                void *context, mesh_reason *why)
{
    struct states_query q = {s, states_get_reader(s), of, .row = row, .context = context};
    states_bind_id(q.reader->find, of);
    sql.bind_int64(q.reader->find, 4, part);
    sqlite_bind(q.reader->find, 5, name);
    const int error = states_deliver_rows(&q, q.reader->find, why);
    states_put_reader(s, q.reader);
    return error;
}

/* ---- Lists ---- */

int states_list_due(struct states *s, const struct store_due *from, uint64_t until_ms, bool only_posts,
                    states_due_fn row, void *context, mesh_reason *why)
{
    struct states_reader *reader = states_get_reader(s);
    sqlite3_stmt *rows = NULL;
    int rc = sqlite_prepare(reader->db,
                            "SELECT module, id, due, shard, part, name FROM states INDEXED BY states_due"
                            " WHERE (?6 IS NULL OR +part=?6) AND " STATES_DUE_FROM,
                            &rows);
    if (rc == SQLITE_OK) {
        states_bind_id(rows, &from->of);
        sql.bind_int64(rows, 4, (sqlite3_int64)from->due_ms);
        sql.bind_int64(rows, 5, (sqlite3_int64)(until_ms < INT64_MAX ? until_ms : INT64_MAX));
        if (only_posts)
            sql.bind_int64(rows, 6, STORE_POST);
    }
    for (bool more = true; rc == SQLITE_OK && more && (rc = sql.step(rows)) == SQLITE_ROW; rc = SQLITE_OK) {
        const struct store_due due = {{from->of.capability, sqlite_bytes(rows, 0), sqlite_bytes(rows, 1)},
                                      (uint64_t)sql.column_int64(rows, 2)};
        const struct store_row found = {
            .part = (uint8_t)sql.column_int64(rows, 4), .name = sqlite_bytes(rows, 5), .due_ms = due.due_ms};
        more = row(context, &due, &found, (uint16_t)sql.column_int64(rows, 3));
    }
    const int error = rc == SQLITE_OK || rc == SQLITE_DONE ? MESH_OK : sqlite_explain(reader->db, s->path, why);
    sql.finalize(rows);
    states_put_reader(s, reader);
    return error;
}

int states_list_ids(struct states *s, const struct store_id *from, states_id_fn id, void *context, mesh_reason *why)
{
    struct states_reader *reader = states_get_reader(s);
    sqlite3_stmt *rows = NULL;
    int rc = sqlite_prepare(reader->db,
                            "SELECT id FROM states WHERE capability=?1 AND module=?2 AND id>=?3"
                            " AND part=0 AND name=x'' AND value IS NOT NULL ORDER BY id",
                            &rows);
    if (rc == SQLITE_OK)
        states_bind_id(rows, from);
    for (bool more = true; rc == SQLITE_OK && more && (rc = sql.step(rows)) == SQLITE_ROW; rc = SQLITE_OK)
        more = id(context, &(struct store_id){from->capability, from->module, sqlite_bytes(rows, 0)});
    const int error = rc == SQLITE_OK || rc == SQLITE_DONE ? MESH_OK : sqlite_explain(reader->db, s->path, why);
    sql.finalize(rows);
    states_put_reader(s, reader);
    return error;
}

/* Copies the first result of a query to *name, and releases the query and its reader. rc: the status so far. */
static int states_read_name(struct states *s, struct states_reader *reader, sqlite3_stmt *rows, int rc,
                            mesh_bytes *name, mesh_reason *why)
{
    *name = (mesh_bytes){NULL, 0};
    if (rc == SQLITE_OK && (rc = sql.step(rows)) == SQLITE_ROW) {
        const mesh_bytes found = sqlite_bytes(rows, 0);
        *name = (mesh_bytes){must_copy(found.data, found.len), found.len};
    }
    const int error = rc == SQLITE_ROW || rc == SQLITE_DONE ? MESH_OK : sqlite_explain(reader->db, s->path, why);
    sql.finalize(rows);
    states_put_reader(s, reader);
    return error;
}

int states_next_module(struct states *s, mesh_bytes capability, mesh_bytes *module, mesh_reason *why)
{
    struct states_reader *reader = states_get_reader(s);
    sqlite3_stmt *rows = NULL;
    int rc = sqlite_prepare(reader->db,
                            module->data != NULL
                                ? "SELECT module FROM states WHERE capability=?1 AND module>?2 ORDER BY module LIMIT 1"
                                : "SELECT module FROM states WHERE capability=?1 ORDER BY module LIMIT 1",
                            &rows);
    if (rc == SQLITE_OK)
        rc = sqlite_bind(rows, 1, capability);
    if (rc == SQLITE_OK && module->data != NULL)
        rc = sqlite_bind(rows, 2, *module);
    return states_read_name(s, reader, rows, rc, module, why);
}

int states_next_capability(struct states *s, mesh_bytes *capability, mesh_reason *why)
{
    struct states_reader *reader = states_get_reader(s);
    sqlite3_stmt *rows = NULL;
    int rc = sqlite_prepare(reader->db, "SELECT capability FROM states WHERE capability>?1 ORDER BY 1 LIMIT 1", &rows);
    if (rc == SQLITE_OK)
        rc = sqlite_bind(rows, 1, *capability);
    return states_read_name(s, reader, rows, rc, capability, why);
}
