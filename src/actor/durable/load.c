/* Loading a durable process from the store. Runs on the process's coroutine. */
#include "base/util/load.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/load_slots.h"
#include "base/util/clock.h"
#include "store/tables.h"

#define DURABLE_READ_SLICE_NS UINT64_C(2000000)

struct durable_query {
    struct durable_lookup lookup; /* first */
    struct gate *gate;
    struct store_id of;
    enum store_part part; /* only for durable_find */
    mesh_bytes name;      /* only for durable_find */
    mesh_buf *state;
    bool only_state;
    int rc;
};

static void durable_on_row(void *context, const struct store_row *row)
{
    struct durable_query *q = context;
    if (q->rc != MESH_OK || (q->only_state && row->part != STORE_STATE))
        return;
    if (row->part == STORE_STATE)
        q->rc = mesh_buf_append(q->state, row->value.data, row->value.len);
    else if (row->part == STORE_GENERATION && row->value.len == STORE_GENERATION_BYTES)
        (void)gate_overlay(q->gate, load_le64(row->value.data));
    else
        q->rc = rows_add_loaded(gate_rows(q->gate), row);
}

static void durable_query_process(void *arg)
{
    struct durable_query *q = arg;
    int rc = store_load(q->gate->runtime->durable->store, &q->of, &q->lookup.version, durable_on_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

static int durable_query_row(struct durable_lookup *lookup, struct store *store)
{
    struct durable_query *q = (struct durable_query *)lookup;
    const int rc = store_find(store, &q->of, q->part, q->name, &lookup->version, durable_on_row, q);
    return rc != MESH_OK ? rc : q->rc;
}

/* Whether the step has kept its worker for long. The watchdog takes each load for progress, so a scan must yield. */
static bool durable_should_yield(const struct coroutine *c)
{
    return c->gate->overlay != NULL && clock_now_ns() > c->worker->now_ns + DURABLE_READ_SLICE_NS;
}

/* Runs a query. The file store usually responds from memory, so it is queried in place; if it is slow, the worker gets
 * a new thread. A database is queried on another thread while the worker continues. */
void durable_read(struct coroutine *c, void (*query)(void *arg), void *arg)
{
    c->gate->loading = true;
    const struct store *store = c->worker->runtime->durable->store;
    if (!load_slots_try(c->worker->runtime, store)) {
        user_begin(c->worker);
        load_slots_await(c->worker->runtime, store);
        (void)user_end(c);
    }
    struct worker *w = c->worker;
    const bool suspends = store_is_shared(store) || durable_should_yield(c);
    if (!suspends || task_block(w, c, HELPER_STORE, query, arg) != MESH_OK) {
        user_begin(w);
        query(arg);
        (void)user_end(c);
    }
    load_slots_release(c->worker->runtime);
    c->gate->loading = false;
}

static void durable_run_lookup(void *arg)
{
    struct durable_lookup *lookup = arg;
    lookup->rc = lookup->query(lookup, lookup->store);
}

int durable_look_up(struct coroutine *c, struct durable_lookup *lookup)
{
    lookup->store = c->self.runtime->durable->store;
    if (c->gate->writing) { /* only with a file store */
        user_begin(c->worker);
        durable_run_lookup(lookup);
        (void)user_end(c);
    } else {
        durable_read(c, durable_run_lookup, lookup);
    }
    gate_note_lookup(c->gate, lookup->version);
    return lookup->rc;
}

int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name)
{
    struct durable_query q = {
        .lookup.query = durable_query_row, .gate = c->gate, .of = gate_id(c->gate), .part = part, .name = name};
    return durable_look_up(c, &q.lookup);
}

static void durable_note_load(struct gate *g)
{
    struct durable *durable = g->runtime->durable;
    _Atomic(const struct class *) *loaded = &durable->loaded[class_index_of(g->class) % CLASSES_MAX];
    if (durable->on_first_load == NULL || atomic_load_explicit(loaded, memory_order_relaxed) == g->class)
        return;
    atomic_store_explicit(loaded, g->class, memory_order_relaxed);
    durable->on_first_load(durable->peers_context, g->class->capability_name);
}

int durable_load(struct coroutine *c, mesh_buf *state)
{
    struct gate *g = c->gate;
    struct durable_query q = {.gate = g, .of = gate_id(g), .state = state};
    durable_note_load(g);
    durable_read(c, durable_query_process, &q);
    const int rc = q.rc;
    c->load_failed = rc != MESH_OK;
    if (rc != MESH_OK)
        return rc;
    g->retries_letters = rows_count(g->rows, STORE_DEAD_LETTER) > 0;
    (void)delivery_drop_stale_rows(g->rows); /* without memory: at the next load */
    posts_resume(c);
    const bool found = q.lookup.version.count > 0 && state->len > 0;
    gate_set_loaded(g, q.lookup.version, found ? mesh_buf_bytes(state) : (mesh_bytes){0});
    return found ? MESH_OK : MESH_ENOPROCESS;
}

bool durable_read_state(struct coroutine *c, mesh_buf *state)
{
    struct gate *g = c->gate;
    struct durable_query q = {.gate = g, .of = gate_id(g), .state = state, .only_state = true};
    gate_wait(g, c->worker, c);
    durable_read(c, durable_query_process, &q);
    return q.rc == MESH_OK && gate_has_state(g, mesh_buf_bytes(state));
}
