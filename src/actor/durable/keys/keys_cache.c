/* The rows of a process as a cache of its idempotency keys: eviction, lookups in the store, and expiry.
 *
 * A process with few keys has all in memory. Beyond keys_cached, the saved ones are evicted and recorded in a filter,
 * so a new key still needs no lookup. An activation that starts with more keys than a load delivers has no filter, and
 * looks up each key. If lookups are round trips and it makes many, a task scans the store once to build one.
 *
 * Only saved rows are evicted, so a key is always in memory or in the store. A lookup may see a later write by another
 * node, or the filter may miss one. But then this activation is stale, and the store refuses the step's save or version
 * check. */
#include <stdlib.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys_state.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

uint32_t keys_cached = 4096;

enum {
    KEYS_CACHED_BYTES = 4 << 20,
    KEYS_RESCAN_FACTOR = 256, /* a failed scan is repeated after this many times keys_cached lookups */
};

/* A task that reads the digests of a process's stored keys. It has a reference to the gate. */
struct keys_scan {
    struct gate *gate;
    struct keys_filter filter;
    bool ok;
    _Atomic bool done; /* the task's release publishes the other fields */
};

struct keys_uncached *keys_uncached_of(struct gate *g)
{
    struct keys *keys = keys_of(g);
    if (keys->uncached == NULL)
        keys->uncached = must_calloc(1, sizeof *keys->uncached);
    return keys->uncached;
}

static void keys_free_scan(struct keys_uncached *u)
{
    if (u->scan != NULL)
        keys_filter_expire(&u->scan->filter, UINT64_MAX);
    free(u->scan);
    u->scan = NULL;
}

void keys_free_uncached(struct keys *keys)
{
    if (keys->uncached == NULL)
        return;
    keys_free_scan(keys->uncached);
    keys_filter_expire(&keys->uncached->filter, UINT64_MAX);
    free(keys->uncached);
    keys->uncached = NULL;
}

/* ---- The filter ---- */

static uint64_t keys_filter_hash(const struct gate *g, mesh_bytes key)
{
    return store_can_digest(g->runtime->durable->store) ? store_digest(key)
                                                        : siphash13(g->runtime->key, key.data, key.len);
}

/* Abandons a filter that lacks some keys, and postpones the next scan. */
static void keys_stop_filtering(struct keys_uncached *u)
{
    keys_filter_expire(&u->filter, UINT64_MAX);
    u->filtering = false;
    u->lookups = -(int64_t)KEYS_RESCAN_FACTOR * keys_cached;
}

static void keys_on_digest(void *context, uint64_t digest, uint64_t due_ms)
{
    struct keys_scan *scan = context;
    if (!scan->ok || keys_filter_add(&scan->filter, digest, due_ms))
        return;
    scan->ok = false;
    limit_reached(scan->gate->runtime->limits, LIMIT_KEY_FILTER);
}

static void keys_scan_store(void *arg)
{
    struct keys_scan *scan = arg;
    const struct store_id of = gate_id(scan->gate);
    if (store_digest_keys(scan->gate->runtime->durable->store, &of, KEYS_FILTER_MAX + 1, keys_on_digest, scan) !=
        MESH_OK)
        scan->ok = false;
}

static int keys_scan_task(mesh_node *node, void *arg)
{
    struct keys_scan *scan = arg;
    struct gate *g = scan->gate;
    (void)node;
    if (task_blocking_as(HELPER_BACKGROUND, keys_scan_store, scan) != MESH_OK)
        scan->ok = false;
    atomic_store_explicit(&g->runtime->durable->scans_keys, false, memory_order_relaxed);
    atomic_store_explicit(&scan->done, true, memory_order_release);
    gate_release(g);
    return MESH_OK;
}

/* Starts a scan if the lookups so far justify it. A node runs one at a time, to leave the store's readers to loads. The
 * scan sees the keys that were evicted before it, and the filter gets the later ones. */
static void keys_count_lookup(struct coroutine *c, struct keys_uncached *u)
{
    struct runtime *rt = c->step->gate->runtime;
    if (++u->lookups < keys_cached / 4 || u->scan != NULL || !store_can_digest(rt->durable->store) ||
        atomic_exchange_explicit(&rt->durable->scans_keys, true, memory_order_relaxed))
        return;
    struct keys_scan *scan = must_calloc(1, sizeof *scan);
    scan->gate = c->step->gate;
    scan->ok = true;
    gate_hold(c->step->gate);
    if (task_start_unless_stopping(rt, c->worker, keys_scan_task, scan)) {
        u->scan = scan;
        u->filtering = true;
        return;
    }
    atomic_store_explicit(&rt->durable->scans_keys, false, memory_order_relaxed);
    gate_release(c->step->gate);
    free(scan);
}

static void keys_adopt_scan(struct keys_uncached *u)
{
    if (u->scan == NULL || !atomic_load_explicit(&u->scan->done, memory_order_acquire))
        return;
    if (!u->filtering || !u->scan->ok || !keys_filter_move(&u->filter, &u->scan->filter))
        keys_stop_filtering(u);
    keys_free_scan(u);
}

/* ---- Eviction and lookup ---- */

static void keys_on_evicted(void *context, const struct store_row *row)
{
    struct gate *g = context;
    struct keys_uncached *u = g->process.keys->uncached;
    if (!u->filtering || keys_filter_add(&u->filter, keys_filter_hash(g, row->name), row->due_ms))
        return;
    limit_reached(g->runtime->limits, LIMIT_KEY_FILTER);
    keys_stop_filtering(u);
}

static void keys_evict(struct gate *g)
{
    struct keys_uncached *u = keys_uncached_of(g);
    if (!g->rows->keys_incomplete)
        u->filtering = true;
    rows_evict(g->rows, STORE_KEY, keys_on_evicted, g);
    g->process.keys->kept_count = rows_count(g->rows, STORE_KEY);
    g->process.keys->kept_bytes = g->rows->key_bytes;
}

/* Whether the process has so many keys in memory that it should evict them. The thresholds grow with the number of
 * unsaved keys, so that a slow store does not cause an eviction for each call. */
static bool keys_should_evict(const struct gate *g)
{
    return (rows_count(g->rows, STORE_KEY) >= keys_cached + 2 * g->process.keys->kept_count ||
            g->rows->key_bytes >= KEYS_CACHED_BYTES + 2 * g->process.keys->kept_bytes) &&
           store_can_find(g->runtime->durable->store);
}

static bool keys_have_filter(const struct keys_uncached *u)
{
    return u->filtering && u->scan == NULL;
}

void keys_add_name(struct gate *g, mesh_bytes key, struct durable_names *names)
{
    const struct keys_uncached *u = g->process.keys->uncached;
    if (!keys_have_filter(u) || keys_filter_may_have(&u->filter, keys_filter_hash(g, key)))
        durable_add_name(names, key);
}

/* Whether the store may have a key that is not in memory. */
static bool keys_need_lookup(struct coroutine *c, mesh_bytes key)
{
    if (!c->step->gate->rows->keys_incomplete)
        return false;
    struct keys_uncached *u = keys_uncached_of(c->step->gate);
    keys_adopt_scan(u);
    if (keys_have_filter(u))
        return keys_filter_may_have(&u->filter, keys_filter_hash(c->step->gate, key));
    keys_count_lookup(c, u);
    return true;
}

int keys_find(struct coroutine *c, mesh_bytes key, durable_names_fn ahead, const struct store_row **row)
{
    struct gate *g = c->step->gate;
    const struct store_row *found = rows_find(g->rows, STORE_KEY, key);
    if (found == NULL && g->rows != NULL) {
        const bool is_absent = rows_was_looked_up(g->rows, STORE_KEY, key);
        if (!is_absent && keys_should_evict(g))
            keys_evict(g);
        const bool look_up = keys_need_lookup(c, key) && !is_absent;
        const int rc = look_up ? durable_find(c, STORE_KEY, key, ahead) : MESH_OK;
        if (rc != MESH_OK)
            return rc;
        found = look_up ? rows_find(g->rows, STORE_KEY, key) : NULL;
    }
    *row = found;
    return MESH_OK;
}

/* ---- Expiry ----
 *
 * Deleting expired keys runs no user code. The scheduler of due work wakes the process, which then sweeps its keys in
 * batches. Each batch is a step, and the next follows its commit, so calls are served in between. Expiry times are
 * rounded, which makes sweeps rare. Each id has its own grid for that, the same on all nodes, so that the processes do
 * not all wake together. */

enum {
    KEYS_EXPIRY_STEPS = 16,                    /* expiry is rounded up by 1/16 of the lifetime */
    KEYS_EXPIRY_ROUND_MAX_MS = 60 * 60 * 1000, /* the maximum of that rounding */
    KEYS_QUERY_MS = 1000,                      /* the minimum interval between queries for expired keys */
};

static uint64_t keys_lifetime_ms(const struct gate *g)
{
    const uint64_t key_ms = module_serving(g->class->module)->ops.key_ms;
    return key_ms != 0 ? key_ms : KEYS_DEFAULT_MS;
}

uint64_t keys_expiry_ms(const struct gate *g)
{
    const uint64_t lifetime_ms = min_u64(keys_lifetime_ms(g), INT64_MAX / 2); /* a due time must be below 2^63 */
    const uint64_t step = min_u64(lifetime_ms / KEYS_EXPIRY_STEPS + 1, KEYS_EXPIRY_ROUND_MAX_MS);
    const mesh_bytes id = gate_id(g).id;
    const uint64_t shift_ms = siphash13((struct siphash_key){0, 0}, id.data, id.len) % step;
    const uint64_t latest_ms = clock_wall_ms() + lifetime_ms + step - 1;
    return latest_ms - (latest_ms + shift_ms) % step;
}

uint64_t keys_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row)
{
    (void)row;
    return keys_are_expiring(g) ? now_ms : g->rows->expiry_ms;
}

void keys_on_forget(struct gate *g)
{
    if (g->rows != NULL && g->rows->keys_incomplete)
        g->rows->expiry_ms = STORE_DUE_AT_ONCE;
}

bool keys_are_expiring(const struct gate *g)
{
    return g->process.keys != NULL && g->process.keys->batch_version != 0;
}

/* ---- Sweeps ---- */

struct keys_batch {
    struct gate *gate;
    uint64_t now_ms;
    uint32_t room;    /* the number of deletions that still fit into the batch */
    uint64_t next_ms; /* the earliest expiry time among the keys that stay in memory */
    int rc;
};

static void keys_expire_cached(struct keys_batch *batch)
{
    struct rows *rows = batch->gate->rows;
    const struct store_row *next = rows_next(rows, STORE_KEY, NULL);
    for (const struct store_row *row; batch->rc == MESH_OK && batch->room > 0 && (row = next) != NULL;) {
        next = rows_next(rows, STORE_KEY, row);
        if (row->due_ms > batch->now_ms) {
            batch->next_ms = min_u64(batch->next_ms, row->due_ms);
            continue;
        }
        batch->room--;
        batch->rc = rows_drop(rows, STORE_KEY, row->name);
    }
}

/* Deletes a key that the store reports as expired. Expired keys are already gone from memory, so a key that is still
 * there has been used again, and its new row is not saved yet. */
static void keys_on_expired(void *context, const struct store_row *row)
{
    struct keys_batch *batch = context;
    batch->room--;
    if (batch->rc == MESH_OK && rows_find(batch->gate->rows, STORE_KEY, row->name) == NULL)
        batch->rc = rows_drop_uncached(batch->gate->rows, STORE_KEY, row->name);
}

static void keys_query_expired(void *arg)
{
    struct keys_batch *batch = arg;
    struct gate *g = batch->gate;
    const struct store_id of = gate_id(g);
    struct store_cursor cursor = g->process.keys->uncached->cursor;
    const int rc = store_list_expired(g->runtime->durable->store, &of, batch->now_ms, batch->room, &cursor,
                                      keys_on_expired, batch);
    if (rc != MESH_OK)
        batch->rc = rc;
    if (batch->rc == MESH_OK)
        g->process.keys->uncached->cursor = cursor;
}

struct keys_measurement {
    struct gate *gate;
    struct store_size size;
    int rc;
};

static void keys_query_size(void *arg)
{
    struct keys_measurement *q = arg;
    const struct store_id of = gate_id(q->gate);
    q->rc = store_measure_keys(q->gate->runtime->durable->store, &of, 1, &q->size);
}

/* Whether the store is known to have no key of the process on c. May suspend c. */
static bool keys_store_has_none(struct coroutine *c)
{
    struct keys_measurement q = {.gate = c->step->gate};
    durable_read(c, keys_query_size, &q);
    return q.rc == MESH_OK && q.size.count == 0;
}

/* Ends a sweep that has found no more expired keys in the store, and whose deletions are committed. */
static void keys_end_sweep(struct coroutine *c, uint64_t now_ms, bool has_deleted)
{
    struct gate *g = c->step->gate;
    struct keys_uncached *u = g->process.keys->uncached;
    const uint64_t step_ms = keys_lifetime_ms(g) / KEYS_EXPIRY_STEPS;
    u->query_ms = now_ms + (step_ms < KEYS_QUERY_MS ? step_ms : KEYS_QUERY_MS);
    u->cursor = (struct store_cursor){.due_ms = now_ms + 1};
    keys_filter_expire(&u->filter, now_ms);
    if ((!has_deleted && g->hash != 0) || u->scan != NULL || !keys_store_has_none(c))
        return;
    keys_free_uncached(g->process.keys);
    g->rows->keys_incomplete = false;
}

/* Deletes one batch of expired keys. After an error they stay due in the store, and a poll wakes the process again. */
static void keys_sweep(struct coroutine *c, uint64_t now_ms)
{
    struct gate *g = c->step->gate;
    const uint32_t size = keys_cached / 4 + 1;
    const bool incomplete = g->rows->keys_incomplete, has_deleted = keys_are_expiring(g);
    struct keys *keys = keys_of(g);
    struct keys_batch batch = {.gate = g, .now_ms = now_ms, .room = size, .next_ms = UINT64_MAX};
    keys_expire_cached(&batch);
    if (incomplete && batch.room > 0 && batch.rc == MESH_OK) {
        (void)keys_uncached_of(g);
        durable_read(c, keys_query_expired, &batch);
    }
    const bool continues = batch.rc == MESH_OK && (incomplete ? batch.room < size : batch.room == 0);
    keys->batch_version = continues ? g->version.count + 1 : 0;
    g->rows->expiry_ms = continues ? now_ms : batch.rc == MESH_OK ? batch.next_ms : now_ms + DUE_POLL_MS;
    g->rows->affects_agenda = true;
    rows_shrink(g->rows, STORE_KEY);
    if (!continues && batch.rc == MESH_OK && incomplete)
        keys_end_sweep(c, now_ms, has_deleted);
}

static bool keys_may_sweep(struct gate *g, uint64_t now_ms)
{
    if (keys_are_expiring(g))
        return !gate_is_busy(g) || gate_read_history(g).confirmed.count >= g->process.keys->batch_version;
    const bool has_asked =
        g->process.keys != NULL && g->process.keys->uncached != NULL && now_ms < g->process.keys->uncached->query_ms;
    return g->rows->expiry_ms <= now_ms || (g->rows->keys_incomplete && (!has_asked || g->hash == 0));
}

enum fate keys_expire(struct step *s, struct message *m, const struct store_row *row)
{
    struct gate *g = s->gate;
    (void)row;
    if (g->rows != NULL && keys_may_sweep(g, s->woken_ms))
        keys_sweep(s->coroutine, s->woken_ms);
    /* A forgotten process keeps its record while the store may have keys for it, until a sweep or a load finds that
     * there are none. A step that drops the last rows deletes the record with its own save. */
    if (g->hash == 0 && g->version.count > 0 && !g->deletes && rows_are_empty(g->rows) && !rows_are_changed(g->rows))
        step_delete_empty(s);
    message_unref(g->runtime, s->coroutine->worker, m);
    return ACTOR_KEPT;
}
