/* Loading a durable process from the store, and the limit on concurrent loads. Runs on the process's coroutine. */
#include "base/half_quota.h"
#include "durable/durable.h"
#include "durable/gate.h"
#include "durable/posts.h"
#include "durable/rows.h"
#include "runtime/coroutine.h"
#include "runtime/runtime.h"
#include "runtime/task.h"
#include "runtime/worker.h"

/* ---- Load slots ---- */

/* A coroutine that waits for a load slot. Each load can block a thread while the store is stalled, so their number is
 * limited. A waiter costs only its stack. */
struct durable_turn {
    struct durable_turn *next;
    struct runtime *runtime;
    struct task_job *job;
};

/* Whether another load may start. The file store has a lower limit: its loads need extra threads only when it stalls,
 * and each of those has first blocked a worker for 5 ms. Lock held. */
static bool durable_has_turn(const struct runtime *rt)
{
    enum { DURABLE_FILE_THREADS = 16 };
    uint32_t most = rt->options.max_threads / 2;
    if (!store_is_shared(rt->durable->store) && most > DURABLE_FILE_THREADS)
        most = DURABLE_FILE_THREADS;
    return rt->durable->loads.count < rt->worker_count + most;
}

bool durable_may_start(struct runtime *rt)
{
    spin_lock(&rt->durable->loads.lock);
    const bool at_once = durable_has_turn(rt);
    spin_unlock(&rt->durable->loads.lock);
    return at_once || half_quota_has_room(&rt->on_durable, rt->options.max_suspended);
}

static void durable_queue(void *arg, struct task_job *job)
{
    struct durable_turn *turn = arg;
    struct durable_loads *loads = &turn->runtime->durable->loads;
    turn->job = job;
    spin_lock(&loads->lock);
    const bool at_once = durable_has_turn(turn->runtime);
    loads->count += at_once;
    if (!at_once && loads->first == NULL)
        loads->first = turn;
    else if (!at_once)
        loads->last->next = turn;
    loads->last = at_once ? loads->last : turn;
    spin_unlock(&loads->lock);
    if (at_once)
        task_end(job);
}

static void durable_take_turn(struct coroutine *c)
{
    struct runtime *rt = c->worker->runtime;
    struct durable_turn turn = {.runtime = rt};
    spin_lock(&rt->durable->loads.lock);
    const bool at_once = durable_has_turn(rt);
    rt->durable->loads.count += at_once;
    spin_unlock(&rt->durable->loads.lock);
    if (at_once)
        return;
    atomic_fetch_add_explicit(&rt->on_durable, 1, memory_order_relaxed);
    user_begin(c->worker);
    const int rc = task_suspend(durable_queue, &turn);
    (void)user_end(c);
    atomic_fetch_sub_explicit(&rt->on_durable, 1, memory_order_relaxed);
    if (rc == MESH_OK)
        return;
    spin_lock(&rt->durable->loads.lock); /* cannot suspend, so exceed the limit */
    rt->durable->loads.count++;
    spin_unlock(&rt->durable->loads.lock);
}

static void durable_end_turn(struct runtime *rt)
{
    spin_lock(&rt->durable->loads.lock);
    struct durable_turn *next = rt->durable->loads.first;
    if (next != NULL)
        rt->durable->loads.first = next->next;
    else
        rt->durable->loads.count--;
    spin_unlock(&rt->durable->loads.lock);
    if (next != NULL)
        task_end(next->job);
}

/* ---- Loading ---- */

struct durable_question {
    struct gate *gate;
    struct store_id of;
    enum store_part part; /* only for durable_find */
    mesh_bytes name;      /* only for durable_find */
    struct store_version version;
    mesh_buf *state;
    int rc;
};

static void durable_take_row(void *context, const struct store_row *row)
{
    struct durable_question *q = context;
    if (q->rc != MESH_OK)
        return;
    if (row->part == STORE_STATE)
        q->rc = mesh_buf_append(q->state, row->value.data, row->value.len);
    else
        q->rc = rows_loaded(gate_rows(q->gate), row);
}

static void durable_ask(void *arg)
{
    struct durable_question *q = arg;
    int rc = store_load(q->gate->runtime->durable->store, &q->of, &q->version, durable_take_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

static void durable_ask_row(void *arg)
{
    struct durable_question *q = arg;
    int rc = store_find(q->gate->runtime->durable->store, &q->of, q->part, q->name, durable_take_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

/* Runs a query. The file store usually responds from memory, so it is queried in place; if it is slow, the worker gets
 * a new thread. A database is queried on another thread while the worker continues. */
static int durable_ask_store(struct coroutine *c, void (*ask)(void *arg), struct durable_question *q)
{
    c->gate->loads = true;
    durable_take_turn(c);
    struct worker *w = c->worker;
    int rc = store_is_shared(w->runtime->durable->store) ? task_block(w, c, ask, q) : MESH_ESUSPENDED;
    if (rc != MESH_OK) {
        user_begin(w);
        ask(q);
        (void)user_end(c);
    }
    durable_end_turn(c->worker->runtime);
    c->gate->loads = false;
    return q->rc;
}

int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name)
{
    struct durable_question q = {.gate = c->gate, .of = gate_id(c->gate), .part = part, .name = name};
    return durable_ask_store(c, durable_ask_row, &q);
}

int durable_load(struct coroutine *c, mesh_buf *state)
{
    struct gate *g = c->gate;
    struct durable_question q = {.gate = g, .of = gate_id(g), .state = state};
    const int rc = durable_ask_store(c, durable_ask, &q);
    c->load_failed = rc != MESH_OK;
    if (rc != MESH_OK)
        return rc;
    posts_resume(c->worker, c);
    const bool found = q.version.count > 0 && state->len > 0;
    gate_loaded(g, q.version, found ? mesh_buf_bytes(state) : (mesh_bytes){0});
    return found ? MESH_OK : MESH_ENOPROCESS;
}
