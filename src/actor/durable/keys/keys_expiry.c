/* Deleting expired idempotency keys. It runs no user code.
 *
 * The scheduler of due work wakes the process, which then sweeps its keys in batches. Each batch is a step, and the
 * next follows its commit, so calls are served in between. Expiry times are rounded, which makes sweeps rare.
 * Each id has its own grid for that, the same on all nodes, so that the processes do not all wake together. */

#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys_state.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"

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
    return g->keys != NULL && g->keys->batch_version != 0;
}

/* ---- Sweeps ---- */

struct keys_batch {
    struct gate *gate;
    uint64_t now_ms;
    uint32_t room;    /* deletions that it can still take */
    uint64_t next_ms; /* the earliest expiry among the keys in memory that it leaves */
    int rc;
};

static void keys_expire_cached(struct keys_batch *batch)
{
    struct rows *rows = batch->gate->rows;
    const struct store_row *next = rows_next(rows, STORE_KEY, NULL);
    for (const struct store_row *row; batch->rc == MESH_OK && batch->room > 0 && (row = next) != NULL;) {
        next = rows_next(rows, STORE_KEY, row);
        if (row->due_ms > batch->now_ms) {
            batch->next_ms = row->due_ms < batch->next_ms ? row->due_ms : batch->next_ms;
            continue;
        }
        batch->room--;
        batch->rc = rows_drop(rows, STORE_KEY, row->name);
    }
}

/* The expired keys have left the memory. So a key that is there was used again, and its new row is not saved yet. */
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
    struct store_cursor cursor = g->keys->uncached->cursor;
    const int rc = store_list_expired(g->runtime->durable->store, &of, batch->now_ms, batch->room, &cursor,
                                      keys_on_expired, batch);
    if (rc != MESH_OK)
        batch->rc = rc;
    if (batch->rc == MESH_OK)
        g->keys->uncached->cursor = cursor;
}

/* Ends a sweep that has found no more expired keys in the store, and whose deletions are committed. */
static void keys_end_sweep(struct coroutine *c, uint64_t now_ms, bool has_deleted)
{
    struct gate *g = c->step->gate;
    struct keys_uncached *u = g->keys->uncached;
    const uint64_t step_ms = keys_lifetime_ms(g) / KEYS_EXPIRY_STEPS;
    struct store_size stored;
    u->query_ms = now_ms + (step_ms < KEYS_QUERY_MS ? step_ms : KEYS_QUERY_MS);
    u->cursor = (struct store_cursor){.due_ms = now_ms + 1};
    u->measured = u->measured && !has_deleted;
    keys_filter_expire(&u->filter, now_ms);
    if ((!has_deleted && g->hash != 0) || u->scan != NULL || keys_measure(c, 1, &stored) != MESH_OK || stored.count > 0)
        return;
    keys_free_uncached(g->keys);
    g->rows->keys_incomplete = false;
}

/* After an error the keys stay due in the store, and a poll wakes the process again. */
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
        return !gate_is_busy(g) || gate_read_history(g).confirmed.count >= g->keys->batch_version;
    const bool has_asked = g->keys != NULL && g->keys->uncached != NULL && now_ms < g->keys->uncached->query_ms;
    return g->rows->expiry_ms <= now_ms || (g->rows->keys_incomplete && (!has_asked || g->hash == 0));
}

/* A forgotten process keeps its record while the store may have keys. Either a sweep or a load finds that it has none.
 * A step that drops the last rows deletes the record with its own save. */
static bool keys_left_empty_record(const struct gate *g)
{
    return g->hash == 0 && g->version.count > 0 && !g->deletes && rows_are_empty(g->rows) && !rows_are_changed(g->rows);
}

enum fate keys_expire(struct step *s, struct message *m, const struct store_row *row)
{
    (void)row;
    if (s->gate->rows != NULL && keys_may_sweep(s->gate, s->woken_ms))
        keys_sweep(s->coroutine, s->woken_ms);
    if (keys_left_empty_record(s->gate))
        step_delete_empty(s);
    message_unref(s->gate->runtime, s->coroutine->worker, m);
    return ACTOR_KEPT;
}
