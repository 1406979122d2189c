/* SQLite and PostgreSQL as a mesh_store, for the snapshots of processes that are not durable.
 *
 * The engines compare versions for equality, but a mesh_store must keep the highest epoch. So the adapter stores the
 * epoch plus one as the version's count, and refuses a lower one itself. Durable processes do not use the adapter:
 * their gate saves directly (actor/durable/gate.h). */
#include "actor/state/stored/store_adapter.h"

#include <stdlib.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/ties/tie_record.h"
#include "actor/state/stored/awake_beacon.h"
#include "actor/state/stored/load_slots.h"
#include "actor/state/stored/unsaved.h"
#include "base/term/local_buf.h"
#include "base/term/snapshot.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/siphash.h"
#include "store/edit.h"

enum { ADAPTER_LARGE_BYTES = 1 << 20 }; /* above this, a save without ties avoids fetching the stored snapshot */

/* ---- Saving ---- */

struct adapter_saving {
    struct awaited_save *save;
    bool is_watched;
};

static void adapter_resume(void *job)
{
    task_end(job);
}

static void adapter_submit(void *arg, struct task_job *job)
{
    const struct adapter_saving *s = arg;
    awaited_save_submit(s->save, s->is_watched, adapter_resume, job);
}

int store_adapter_commit(struct store *store, const struct store_save *save, bool is_watched)
{
    struct adapter_saving s = {awaited_save_create(store, save), is_watched};
    if (s.save == NULL)
        return MESH_ENOMEM;
    if (task_suspend(adapter_submit, &s) != MESH_OK)
        awaited_save_submit(s.save, true, NULL, NULL);
    return awaited_save_wait(s.save, UINT64_MAX); /* no deadline is needed: the store's monitor ends the wait */
}

/* ---- The mesh_store callbacks ---- */

struct adapter_query {
    struct store *store;
    struct store_id of;
    struct store_version version;
    mesh_buf *out;
    bool found, has_ties;
    struct store_adapter_extras extras;
    int rc;
};

static void adapter_queue_read(void *arg, struct task_job *job)
{
    const struct load_slots_reading *reading = arg;
    reading->read->done = adapter_resume;
    reading->read->done_context = job;
    store_queue_read(reading->store, reading->read);
}

/* The file store usually responds from memory, so it is read in place unless several nodes use it. */
int store_adapter_read(struct store *store, struct store_read *read)
{
    struct load_slots_reading reading = {store, read};
    struct worker *w = store_is_shared(store) ? coroutine_enter() : NULL;
    if (w == NULL)
        return store_read_now(store, read);
    struct runtime *rt = w->runtime;
    const bool is_queued = store_queues_reads(store);
    user_begin(w);
    struct load_slot slot = load_slots_prepare(rt, coroutine_here(), store, is_queued);
    if (!load_slots_try(&slot))
        load_slots_await(&slot);
    read->item.tenant = is_queued ? load_slots_tenant(&slot) : 0;
    read->is_minor = slot.is_minor;
    const int rc = is_queued ? task_suspend(adapter_queue_read, &reading)
                             : task_blocking_as(HELPER_STORE, load_slots_read_now, &reading);
    if (rc != MESH_OK) /* the caller cannot suspend */
        load_slots_read_now(&reading);
    load_slots_release(&slot);
    return read->error;
}

/* Loads only the version. The database does not fetch the state, and so does not refuse an unfinished import. */
static int adapter_read_version(struct store *store, struct store_read *read)
{
    static const mesh_bytes name = {"", 0};
    static const struct store_named_query any = {STORE_MARK, &name, 1};
    *read = (struct store_read){.kind = STORE_READ_NAMED, .of = read->of, .named = &any};
    return store_adapter_read(store, read);
}

/* Loads the query's process. row may be NULL. */
static int adapter_run_query(struct adapter_query *q, store_row_fn row)
{
    struct store_read read = {.kind = STORE_READ_PROCESS, .of = &q->of, .row = row, .context = q};
    const int rc = store_adapter_read(q->store, &read);
    q->version = read.version;
    return rc != MESH_OK ? rc : q->rc;
}

static void adapter_on_row(void *context, const struct store_row *row)
{
    struct adapter_query *q = context;
    q->has_ties = q->has_ties || row->part == STORE_TIE;
    if (row->part == STORE_TIE && q->rc == MESH_OK && q->extras.ties != NULL)
        q->rc = tie_series_append(q->extras.ties, row->value);
    if (row->part != STORE_STATE || q->rc != MESH_OK)
        return;
    q->found = true;
    q->extras.has_checkpoint = (row->due_ms & ~STORE_TIES_NOTE) == STORE_CHECKPOINT_NOTE;
    q->extras.ties_are_outdated = (row->due_ms & STORE_TIES_NOTE) == 0;
    q->rc = mesh_buf_append(q->out, row->value.data, row->value.len);
}

static int adapter_load_snapshot(struct adapter_query *q)
{
    const int rc = adapter_run_query(q, adapter_on_row);
    return rc != MESH_OK ? rc : q->found ? term_check_snapshot(mesh_buf_bytes(q->out)) : MESH_ENOPROCESS;
}

static struct store_id adapter_id_of(const mesh_store_key *key)
{
    return (struct store_id){mesh_str(key->capability), mesh_str(key->module), key->id};
}

/* Whether the store has this snapshot and no ties, under the version that `known` has read. */
static bool adapter_has(const struct store_try *known, mesh_term snapshot, bool has_checkpoint)
{
    LOCAL_BUF(stored);
    struct adapter_query q = {.store = known->store, .of = known->save.of, .out = &stored};
    return adapter_load_snapshot(&q) == MESH_OK && store_version_same(q.version, known->save.expected) &&
           q.extras.has_checkpoint == has_checkpoint && !q.has_ties &&
           bytes_equal(mesh_buf_bytes(&stored), (mesh_bytes){snapshot.data, snapshot.len});
}

struct adapter_write {
    uint64_t epoch;
    mesh_term snapshot; /* its data is NULL for a deletion */
    bool has_checkpoint;
    mesh_bytes ties;
    const struct module *module; /* may be NULL */
    uint16_t group;
    bool is_retry;
};

/* Commits a snapshot with the rows that replace the loaded ties. The stored beacon is created with the first tie and
 * deleted with the last, unless the module is `.awake`. The loaded rows are only ties and the beacon. */
static int adapter_commit_with_ties(const struct adapter_write *w, const struct store_try *loaded,
                                    struct store_save save)
{
    uint32_t count = 0;
    bool has_beacon = false;
    mesh_bytes series = w->ties, value;
    while (tie_series_next(&series, &value))
        count++;
    const size_t capacity = (size_t)count + loaded->count + 2;
    struct store_row *rows = must_calloc(capacity, sizeof *rows + TIE_ROW_NAME_BYTES), *end = rows;
    uint8_t *name = (uint8_t *)(rows + capacity);
    *end++ = *save.rows;
    series = w->ties;
    for (uint64_t number = 1; tie_series_next(&series, &value); number++, name += TIE_ROW_NAME_BYTES) {
        store_be64(name, number);
        *end++ = (struct store_row){STORE_TIE, {name, TIE_ROW_NAME_BYTES}, value, 0};
    }
    for (size_t i = 0; i < loaded->count; i++) {
        const struct store_row *old = &loaded->rows[i];
        const uint64_t number = old->name.len == TIE_ROW_NAME_BYTES ? load_be64(old->name.data) : 0;
        has_beacon = has_beacon || old->part == STORE_AWAKE;
        if (old->part == STORE_TIE && (number == 0 || number > count))
            *end++ = (struct store_row){.part = STORE_TIE, .name = old->name};
    }
    LOCAL_BUF(beacon);
    int rc = awake_beacon_write((struct awake_beacon){0}, &beacon);
    if (count > 0 && !has_beacon)
        *end++ = (struct store_row){STORE_AWAKE, mesh_str(""), mesh_buf_bytes(&beacon), 0};
    else if (count == 0 && has_beacon && w->module != NULL && !w->module->ops.awake)
        *end++ = (struct store_row){.part = STORE_AWAKE, .name = mesh_str("")};
    save.rows = rows;
    save.row_count = (uint32_t)(end - rows);
    rc = rc ? rc : store_adapter_commit(loaded->store, &save, true);
    free(rows);
    return rc;
}

/* Saves or deletes a snapshot, as the `change` of a store_edit. A retry whose earlier attempt was committed late only
 * checks the version. Otherwise a snapshot so large that its commit counts as a stall would be written again for
 * ever. */
static int adapter_change_snapshot(void *context, const struct store_try *loaded)
{
    const struct adapter_write *w = context;
    struct store_save save = loaded->save;
    save.group = w->group;
    save.version.count = w->epoch + 1;
    save.rows = &(struct store_row){.part = STORE_STATE,
                                    .value = {w->snapshot.data, w->snapshot.len},
                                    .due_ms = (w->has_checkpoint ? STORE_CHECKPOINT_NOTE : 0) |
                                              (w->ties.len > 0 ? STORE_TIES_NOTE : 0)};
    if (save.expected.count > save.version.count)
        return MESH_EMOVED;
    if (w->snapshot.data == NULL) /* a deletion has no row, and leaves no version */
        save.version = (struct store_version){0};
    else if (w->is_retry && w->ties.len == 0 && save.expected.count == save.version.count &&
             adapter_has(loaded, w->snapshot, w->has_checkpoint))
        save.version = save.expected;
    else if (w->ties.len > 0 || loaded->count > 0)
        return adapter_commit_with_ties(w, loaded, save);
    else
        save.row_count = 1;
    return store_adapter_commit(loaded->store, &save, true);
}

static int adapter_run_write(struct store *store, const mesh_store_key *key, struct adapter_write w)
{
    const bool may_have_ties = w.ties.len > 0 || (w.module != NULL && module_has_typed_methods(w.module));
    const bool is_large =
        !may_have_ties && w.snapshot.len >= ADAPTER_LARGE_BYTES && store_is_database(store) && store_can_find(store);
    return store_edit(store, &(struct store_edit_plan){.of = adapter_id_of(key),
                                                       .parts = 1U << STORE_TIE | 1U << STORE_AWAKE,
                                                       .load = is_large ? adapter_read_version : store_adapter_read,
                                                       .change = adapter_change_snapshot,
                                                       .context = &w});
}

int store_adapter_retry(struct store *store, uint16_t group, const mesh_store_key *key, const struct module *module,
                        const struct unsaved_write *write)
{
    return adapter_run_write(store, key,
                             (struct adapter_write){write->epoch, write->snapshot, write->has_checkpoint, write->ties,
                                                    module, group, .is_retry = true});
}

int store_adapter_confirm(struct store *store, const struct store_id *of, struct store_version loaded, uint64_t session)
{
    const struct store_save check = {.of = *of, .expected = loaded, .version = loaded, .group = store_new_group(store)};
    const int rc = store_adapter_commit(store, &check, true);
    /* On the same server, another version is a later one, and the commit confirms both. */
    return rc == MESH_ENOTSAVED && store_session(store) == session ? MESH_OK : rc;
}

static int adapter_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    return adapter_run_write(context, key, (struct adapter_write){.epoch = epoch, .snapshot = snapshot});
}

int store_adapter_save(const mesh_store *store, const mesh_store_key *key, const struct module *module,
                       const struct unsaved_write *write)
{
    const struct adapter_write w = {write->epoch, write->snapshot, write->has_checkpoint, write->ties,
                                    .module = module};
    return store->save == adapter_save ? adapter_run_write(store->context, key, w)
                                       : store->save(store->context, key, w.epoch, w.snapshot);
}

/* The version that this thread loaded last, which saves a query in the epoch_of that follows a load. Its accessors are
 * not inlined: a coroutine may resume on another thread, so the variable's address must not be cached. */
static _Thread_local struct adapter_loaded {
    const struct store *store; /* NULL if nothing is cached */
    uint64_t of;
    struct store_version version;
} adapter_last;

static uint64_t adapter_hash(const struct store_id *of)
{
    const struct siphash_key first = {of->capability.len, of->module.len};
    const struct siphash_key second = {siphash13(first, of->capability.data, of->capability.len),
                                       siphash13(first, of->module.data, of->module.len)};
    return siphash13(second, of->id.data, of->id.len);
}

__attribute__((noinline)) static void adapter_cache_version(const struct adapter_query *q)
{
    adapter_last = (struct adapter_loaded){q->store, adapter_hash(&q->of), q->version};
}

/* Consumes the cached version, because a save may outdate it. */
__attribute__((noinline)) static bool adapter_take_cached_version(struct adapter_query *q)
{
    const struct adapter_loaded last = adapter_last;
    adapter_last.store = NULL;
    if (last.store != q->store || last.of != adapter_hash(&q->of))
        return false;
    q->version = last.version;
    return true;
}

static int adapter_load_marked(struct store *store, const mesh_store_key *key, mesh_buf *out,
                               struct store_adapter_extras *extras)
{
    struct adapter_query q = {.store = store, .of = adapter_id_of(key), .out = out, .extras = *extras};
    store_mark_used(store); /* a process that starts has a state from now on, although it saves it only later */
    const int rc = adapter_load_snapshot(&q);
    if (rc != MESH_OK)
        return rc;
    adapter_cache_version(&q);
    *extras = q.extras;
    return MESH_OK;
}

static int adapter_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    return adapter_load_marked(context, key, out, &(struct store_adapter_extras){0});
}

int store_adapter_load(const mesh_store *store, const mesh_store_key *key, mesh_buf *out,
                       struct store_adapter_extras *extras)
{
    return store->load == adapter_load ? adapter_load_marked(store->context, key, out, extras)
                                       : store->load(store->context, key, out);
}

static int adapter_epoch_of(void *context, const mesh_store_key *key, uint64_t *epoch)
{
    struct adapter_query q = {.store = context, .of = adapter_id_of(key)};
    const int rc = adapter_take_cached_version(&q) ? MESH_OK : adapter_run_query(&q, NULL);
    if (rc == MESH_OK && q.version.count == 0)
        return MESH_ENOPROCESS;
    *epoch = rc == MESH_OK ? q.version.count - 1 : *epoch;
    return rc;
}

static int adapter_forget(void *context, const mesh_store_key *key, uint64_t epoch)
{
    return adapter_save(context, key, epoch, (mesh_term){0});
}

/* ---- Other rows ---- */

struct adapter_row_edit {
    uint8_t part;
    store_adapter_edit_fn edit;
};

/* Saves an edited row. A process without a snapshot gets the version of epoch 0, which is deleted together with the
 * row. */
static int adapter_change_row(void *context, const struct store_try *loaded)
{
    const struct adapter_row_edit *e = context;
    struct store_save save = loaded->save;
    LOCAL_BUF(value);
    if (!e->edit(loaded->count > 0 ? loaded->rows[0].value : (mesh_bytes){0}, &value))
        return MESH_EEXISTS;
    save.rows = &(struct store_row){.part = e->part, .value = value.len > 0 ? mesh_buf_bytes(&value) : (mesh_bytes){0}};
    save.row_count = value.len > 0 || loaded->has_state;
    save.version.count = max_u64(save.expected.count, 1);
    if (save.row_count == 0)
        save.version = (struct store_version){0};
    return store_adapter_commit(loaded->store, &save, false);
}

int store_adapter_edit_row(struct store *store, const mesh_store_key *key, uint8_t part, store_adapter_edit_fn edit)
{
    return store_edit(store, &(struct store_edit_plan){.of = adapter_id_of(key),
                                                       .parts = 1U << part,
                                                       .load = store_adapter_read,
                                                       .change = adapter_change_row,
                                                       .context = &(struct adapter_row_edit){part, edit}});
}

mesh_store store_adapter_of(struct store *store)
{
    return (mesh_store){.size = sizeof(mesh_store),
                        .context = store,
                        .save = adapter_save,
                        .load = adapter_load,
                        .restored = store_restored,
                        .forget = adapter_forget,
                        .epoch_of = adapter_epoch_of};
}
