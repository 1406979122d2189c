/* Loads, listings and backups of a store. Each runs the engine on the calling thread, and logs its errors.
 * All but a backup have a deadline in a stop (store_stop.c). */
#include <assert.h>

#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/reason.h"
#include "store/engine.h"
#include "store/front.h"
#include "store/page.h"
#include "store/store.h"
#include "store/system_rows.h"

/* Returns the error of a query that has ended, and logs it. Unknown fields of `of` are empty. */
static int store_report_query(struct store *store, const struct store_query *query, const struct store_id *of)
{
    struct logger *logger = query->error != MESH_OK ? store_log_begin(store) : NULL;
    if (logger != NULL) {
        log_limited(logger, &store->read_errors, clock_now_ns(), MESH_LOG_ERROR, "store read failed",
                    log_name("module", of->module), log_bytes("id", of->id),
                    log_bytes("why", mesh_str(query->why.text)));
        store_log_end(store);
    }
    return query->error;
}

/* ---- Reads of one process ---- */

void store_deliver_row(void *context, const struct store_row *stored)
{
    struct store_read *read = context;
    const struct store_row row = store_unpark(stored);
    read->is_importing |= store_is_state(&row) && bytes_equal(row.value, store_importing_state());
    if (read->row != NULL)
        read->row(read->context, &row);
}

int store_read_singly(const struct store_engine *engine, void *context, struct store_read *read, store_reason *why)
{
    switch (read->kind) {
    case STORE_READ_NAMED:
        read->count = 1;
        return engine->find(context, read->of, read->named->part, read->named->names[0], &read->version,
                            store_deliver_row, read, why);
    case STORE_READ_TABLE:
        return engine->read_table(context, read->table, &read->version, read->table_row, read->context, why);
    case STORE_READ_COUNT:
        return engine->count_table(context, read->counted, &read->version, &read->count, why);
    default:
        return engine->load(context, read->of, store_marks_max(read), &read->version, store_deliver_row, read, why);
    }
}

void store_query_reads(struct store *store, struct store_read *const *reads, uint32_t *count, struct store_query *query)
{
    const struct store_engine *engine = store->engine;
    *query = (struct store_query){.is_load = true};
    if (!store_begin_query(store, query))
        return;
    if (engine->read == NULL)
        *count = 1;
    store_end_query(store, query,
                    engine->read != NULL ? engine->read(store->context, reads, count, &query->why)
                                         : store_read_singly(engine, store->context, reads[0], &query->why));
}

void store_report_read(struct store *store, struct store_read *read, const struct store_query *query)
{
    struct store_query refused;
    if (query->error == MESH_OK && read->is_importing) {
        refused.error =
            store_explain(&refused.why, "the import of this process was interrupted: run `mesh import` again");
        query = &refused;
    }
    read->error = store_report_query(store, query, read->of);
}

static void store_read_alone(struct store *store, struct store_read *read, struct store_query *query)
{
    enum store_read_kind kind;
    do {
        kind = read->kind;
        store_query_reads(store, &read, &(uint32_t){1}, query);
    } while (read->kind != kind);
}

int store_read_now(struct store *store, struct store_read *read)
{
    struct store_query query;
    if (read->kind == STORE_READ_NAMED && !store_can_find(store))
        return read->error = MESH_OK;
    store_read_alone(store, read, &query);
    store_report_read(store, read, &query);
    return read->error;
}

/* Runs a read, and copies its version unless `version` is NULL. */
static int store_read_version(struct store *store, struct store_read *read, struct store_version *version)
{
    const int error = store_read_now(store, read);
    if (version != NULL)
        *version = read->version;
    return error;
}

int store_load(struct store *store, const struct store_id *of, struct store_version *version, store_row_fn row,
               void *context)
{
    struct store_read read = {.kind = STORE_READ_PROCESS, .of = of, .row = row, .context = context};
    return store_read_version(store, &read, version);
}

int system_rows_read(struct store *store, struct store_read *read)
{
    struct store_query query;
    store_read_alone(store, read, &query);
    store_record_system_load(store, query.error, &query.why);
    return query.error;
}

int system_rows_load(struct store *store, struct store_version *version, store_row_fn row, void *context)
{
    struct store_read read = {.kind = STORE_READ_PROCESS, .of = &system_rows_id, .row = row, .context = context};
    const int error = system_rows_read(store, &read);
    if (error == MESH_OK)
        *version = read.version;
    return error;
}

/* Asks the server whether a commit waits for a lock. An error is not logged, since a managed service may withhold the
 * answer. */
static void store_look_for_lock(struct store *store)
{
    struct store_query query = {.is_load = false};
    bool found = false;
    if (store_begin_query(store, &query))
        store_end_query(store, &query, store->engine->find_lock_wait(store->context, &found, &query.why));
    if (found)
        store_note_common_failure(store);
}

int store_probe(struct store *store)
{
    const struct store_id absent = {mesh_str(""), mesh_str("system"), mesh_str("probe")};
    const int error = system_rows_read(store, &(struct store_read){.kind = STORE_READ_PROCESS, .of = &absent});
    if (error == MESH_OK && store->engine->find_lock_wait != NULL && store_is_stalled(store))
        store_look_for_lock(store);
    return error;
}

int store_find(struct store *store, const struct store_id *of, enum store_part part, mesh_bytes name,
               struct store_version *version, store_row_fn row, void *context)
{
    const struct store_named_query query = {part, &name, 1};
    struct store_read read = {.kind = STORE_READ_NAMED, .of = of, .named = &query, .row = row, .context = context};
    return store_read_version(store, &read, version);
}

bool store_can_find(const struct store *store)
{
    return store->engine->find != NULL || store->engine->read != NULL;
}

/* ---- Listings ---- */

int store_list_expired(struct store *store, const struct store_id *of, uint64_t until_ms, uint32_t limit,
                       struct store_cursor *cursor, store_row_fn row, void *context)
{
    const struct store_expired_query query = {of, until_ms < INT64_MAX ? until_ms : INT64_MAX, limit, cursor};
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running,
                        store->engine->list_expired(store->context, &query, row, context, &running.why));
    return store_report_query(store, &running, of);
}

int store_measure_keys(struct store *store, const struct store_id *of, uint32_t limit, struct store_size *size)
{
    struct store_size found = {0};
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running, store->engine->measure_keys(store->context, of, limit, &found, &running.why));
    if (running.error == MESH_OK)
        *size = found;
    return store_report_query(store, &running, of);
}

int store_digest_keys(struct store *store, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                      void *context)
{
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running,
                        store->engine->digest_keys(store->context, of, limit, digest, context, &running.why));
    return store_report_query(store, &running, of);
}

bool store_can_digest(const struct store *store)
{
    return store->engine->digest_keys != NULL;
}

int store_list_capabilities(struct store *store, store_name_fn name, void *context)
{
    if (store->engine->list_capabilities == NULL)
        return MESH_OK;
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running, store->engine->list_capabilities(store->context, name, context, &running.why));
    return store_report_query(store, &running, &(struct store_id){0});
}

static int store_query_due(struct store *store, const struct store_due_query *query, store_due_fn due, void *context)
{
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running, store->engine->list_due(store->context, query, due, context, &running.why));
    const bool logged = atomic_exchange_explicit(&store->list_failed, running.error != MESH_OK, memory_order_relaxed);
    return logged ? running.error
                  : store_report_query(store, &running, &(struct store_id){.capability = query->capability});
}

int store_list_due(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                   uint64_t until_ms, const struct store_due *after, store_due_fn due, void *context)
{
    const struct store_due_query query = {capability, shards, store_before_parked(until_ms), after,
                                          .limit = STORE_DUE_MAX};
    return store_query_due(store, &query, due, context);
}

int store_find_next_due(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                        store_due_fn due, void *context)
{
    const struct store_due_query query = {capability, shards, store_before_parked(UINT64_MAX), .limit = 1};
    return store_query_due(store, &query, due, context);
}

int store_list_dated_posts(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                           const struct store_due *after, store_due_fn due, void *context)
{
    const struct store_due first = {{capability, mesh_str(""), mesh_str("")}, STORE_DUE_AT_ONCE + 1};
    const struct store_due_query query = {
        capability, shards, INT64_MAX, after != NULL ? after : &first, .limit = STORE_DUE_MAX, .posts = true};
    return store_query_due(store, &query, due, context);
}

int store_list_ids(struct store *store, const struct store_id *like, const struct store_id *after, uint32_t limit,
                   store_id_fn id, void *context)
{
    const struct store_ids_query query = {like, after, limit};
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running, store->engine->list_ids(store->context, &query, id, context, &running.why));
    return store_report_query(store, &running, like);
}

int store_list_rows(struct store *store, const struct store_rows_query *query, struct store_page *page)
{
    *page = (struct store_page){0};
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running, store_page_fill(store->engine, store->context, query, page, &running.why));
    return store_report_query(store, &running, &query->like);
}

int store_copy(struct store *store, const char *to, mesh_reason *why)
{
    if (store->engine->copy == NULL)
        return reason_set(why, MESH_EINVAL, "back up a database with its own tools, such as pg_dump");
    store_reason failure = {0};
    sigset_t before;
    store_block_sigxfsz(&before);
    const int error = store->engine->copy(store->context, to, &failure);
    store_restore_sigxfsz(&before);
    return store_pass_reason(error, &failure, why);
}

/* ---- Tables and tags ---- */

int store_read_table(struct store *store, const struct store_table_query *query, struct store_version *version,
                     store_table_fn row, void *context)
{
    struct store_read read = {
        .kind = STORE_READ_TABLE, .of = &query->table.of, .table = query, .table_row = row, .context = context};
    assert(query->limit > 0);
    return store_read_version(store, &read, version);
}

int store_count_table(struct store *store, const struct store_count_query *query, struct store_version *version,
                      uint64_t *count)
{
    struct store_read read = {.kind = STORE_READ_COUNT, .of = &query->table.of, .counted = query};
    if (store_read_version(store, &read, version) == MESH_OK)
        *count = read.count;
    return read.error;
}

int store_list_tables(struct store *store, const struct store_id *of, store_summary_fn item, void *context)
{
    struct store_query running = {.is_load = false};
    if (store->engine->list_tables != NULL && store_begin_query(store, &running))
        store_end_query(store, &running, store->engine->list_tables(store->context, of, item, context, &running.why));
    return store_report_query(store, &running, of);
}

int store_size_tables(struct store *store, struct store_sizes_query *query, store_size_fn found, void *context)
{
    struct store_query running = {.is_load = false};
    if (store->engine->size_tables != NULL && store_begin_query(store, &running))
        store_end_query(store, &running,
                        store->engine->size_tables(store->context, query, found, context, &running.why));
    return store_report_query(store, &running, query->only != NULL ? &query->only->of : &(struct store_id){0});
}

int store_find_tagged(struct store *store, const struct store_tag_query *query, store_tagged_fn found, void *context)
{
    assert(store->engine->find_tagged != NULL && query->limit > 0);
    struct store_query running = {.is_load = false};
    if (store_begin_query(store, &running))
        store_end_query(store, &running,
                        store->engine->find_tagged(store->context, query, found, context, &running.why));
    return store_report_query(store, &running, &(struct store_id){query->capability, query->module, mesh_str("")});
}

/* ---- For the engines ----
 *
 * The limits on the marks and keys that a load delivers, which all engines share. Pure functions. */

bool store_admit_row(struct store_loaded *loaded, const struct store_row *row)
{
    if (row->part == STORE_MARK && row->name.len > 0) {
        loaded->more_marks = ++loaded->marks > loaded->marks_max;
        return !loaded->more_marks;
    }
    if (row->part != STORE_KEY)
        return true;
    loaded->key_bytes += row->value.len;
    loaded->more_keys = ++loaded->keys > STORE_KEYS_LOADED || loaded->key_bytes > STORE_KEY_BYTES_LOADED;
    return !loaded->more_keys;
}

void store_deliver_generation(uint64_t generation, store_row_fn row, void *context)
{
    uint8_t value[STORE_GENERATION_BYTES];
    store_le64(value, generation);
    row(context, &(struct store_row){.part = STORE_GENERATION, .name = {"", 0}, .value = {value, sizeof value}});
}

void store_report_omitted(const struct store_loaded *loaded, store_row_fn row, void *context)
{
    if (loaded->more_marks)
        row(context, &(struct store_row){.part = STORE_MORE_MARKS, .value = {"", 0}});
    if (loaded->more_keys)
        row(context, &(struct store_row){.part = STORE_MORE_KEYS, .value = {"", 0}});
}
