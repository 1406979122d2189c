/* Loading a durable process from the store, and the limit on concurrent loads. Runs on the process's coroutine. */
#include "durable/load.h"

#include "base/clock.h"
#include "base/half_quota.h"
#include "base/limits.h"
#include "durable/delivery.h"
#include "durable/durable.h"
#include "durable/gate.h"
#include "durable/posts.h"
#include "durable/rows.h"
#include "runtime/coroutine.h"
#include "runtime/runtime.h"
#include "runtime/task.h"
#include "runtime/worker.h"

uint32_t durable_load_stall_ms = 250;

/* ---- Load slots ---- */

/* A coroutine that waits for a load slot. Each load can block a thread while the store is stalled, so their number is
 * limited. A waiter costs only its stack. */
struct durable_load_waiter {
    struct durable_load_waiter *next;
    struct runtime *runtime;
    struct task_job *job;
    uint64_t first_ns; /* when it became the first in the queue */
};

/* Whether another load may start. The file store has a lower limit: its loads need extra threads only when it stalls,
 * and each of those has first blocked a worker for 5 ms. Lock held. */
static bool durable_has_load_slot(const struct runtime *rt)
{
    enum { DURABLE_FILE_THREADS = 16 };
    uint32_t max = rt->options.max_threads / 2;
    if (!store_is_shared(rt->durable->store) && max > DURABLE_FILE_THREADS)
        max = DURABLE_FILE_THREADS;
    return rt->durable->loads.count < rt->worker_count + max;
}

/* A burst of first calls also fills the queue, but a working store serves all of them. */
bool durable_may_start(struct runtime *rt)
{
    if (half_quota_has_room(&rt->on_durable, rt->options.max_suspended))
        return true;
    spin_lock(&rt->durable->loads.lock);
    const struct durable_load_waiter *first = rt->durable->loads.first;
    const bool stalled = first != NULL && clock_now_ns() - first->first_ns >= durable_load_stall_ms * UINT64_C(1000000);
    spin_unlock(&rt->durable->loads.lock);
    if (stalled)
        limit_reached(rt->limits, LIMIT_STORE_LOADS);
    return !stalled;
}

static void durable_enqueue_waiter(void *arg, struct task_job *job)
{
    struct durable_load_waiter *waiter = arg;
    struct durable_loads *loads = &waiter->runtime->durable->loads;
    waiter->job = job;
    waiter->first_ns = clock_now_ns();
    spin_lock(&loads->lock);
    const bool has_slot = durable_has_load_slot(waiter->runtime);
    loads->count += has_slot;
    if (!has_slot && loads->first == NULL)
        loads->first = waiter;
    else if (!has_slot)
        loads->last->next = waiter;
    loads->last = has_slot ? loads->last : waiter;
    spin_unlock(&loads->lock);
    if (has_slot)
        task_end(job);
}

static void durable_acquire_load_slot(struct coroutine *c)
{
    struct runtime *rt = c->worker->runtime;
    struct durable_load_waiter waiter = {.runtime = rt};
    spin_lock(&rt->durable->loads.lock);
    const bool has_slot = durable_has_load_slot(rt);
    rt->durable->loads.count += has_slot;
    spin_unlock(&rt->durable->loads.lock);
    if (has_slot)
        return;
    atomic_fetch_add_explicit(&rt->on_durable, 1, memory_order_relaxed);
    user_begin(c->worker);
    const int rc = task_suspend(durable_enqueue_waiter, &waiter);
    (void)user_end(c);
    atomic_fetch_sub_explicit(&rt->on_durable, 1, memory_order_relaxed);
    if (rc == MESH_OK)
        return;
    spin_lock(&rt->durable->loads.lock); /* cannot suspend, so exceed the limit */
    rt->durable->loads.count++;
    spin_unlock(&rt->durable->loads.lock);
}

static void durable_release_load_slot(struct runtime *rt)
{
    spin_lock(&rt->durable->loads.lock);
    struct durable_load_waiter *next = rt->durable->loads.first;
    if (next != NULL)
        rt->durable->loads.first = next->next;
    else
        rt->durable->loads.count--;
    if (next != NULL && next->next != NULL)
        next->next->first_ns = clock_now_ns();
    spin_unlock(&rt->durable->loads.lock);
    if (next != NULL)
        task_end(next->job);
}

/* ---- Loading ---- */

struct durable_query {
    struct gate *gate;
    struct store_id of;
    enum store_part part; /* only for durable_find */
    mesh_bytes name;      /* only for durable_find */
    struct store_version version;
    mesh_buf *state;
    int rc;
};

static void durable_on_row(void *context, const struct store_row *row)
{
    struct durable_query *q = context;
    if (q->rc != MESH_OK)
        return;
    if (row->part == STORE_STATE)
        q->rc = mesh_buf_append(q->state, row->value.data, row->value.len);
    else
        q->rc = rows_add_loaded(gate_rows(q->gate), row);
}

static void durable_query_process(void *arg)
{
    struct durable_query *q = arg;
    int rc = store_load(q->gate->runtime->durable->store, &q->of, &q->version, durable_on_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

static void durable_query_row(void *arg)
{
    struct durable_query *q = arg;
    int rc = store_find(q->gate->runtime->durable->store, &q->of, q->part, q->name, &q->version, durable_on_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

/* Runs a query. The file store usually responds from memory, so it is queried in place; if it is slow, the worker gets
 * a new thread. A database is queried on another thread while the worker continues. */
void durable_read(struct coroutine *c, void (*query)(void *arg), void *arg)
{
    c->gate->loading = true;
    durable_acquire_load_slot(c);
    struct worker *w = c->worker;
    int rc = store_is_shared(w->runtime->durable->store) ? task_block(w, c, query, arg) : MESH_ESUSPENDED;
    if (rc != MESH_OK) {
        user_begin(w);
        query(arg);
        (void)user_end(c);
    }
    durable_release_load_slot(c->worker->runtime);
    c->gate->loading = false;
}

int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name)
{
    struct durable_query q = {.gate = c->gate, .of = gate_id(c->gate), .part = part, .name = name};
    durable_read(c, durable_query_row, &q);
    gate_note_lookup(c->gate, q.version);
    return q.rc;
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
    const bool found = q.version.count > 0 && state->len > 0;
    gate_set_loaded(g, q.version, found ? mesh_buf_bytes(state) : (mesh_bytes){0});
    return found ? MESH_OK : MESH_ENOPROCESS;
}
