/* Where steps begin and end, and the callbacks of the module that this takes: see durable.h. Runs on the coroutine that
 * has the run right of the process. */
#include "durable/durable.h"

#include "base/half.h"
#include "durable/again.h"
#include "durable/gate.h"
#include "durable/posts.h"
#include "durable/reminders.h"
#include "durable/rows.h"
#include "runtime/actor.h"
#include "runtime/bonds.h"
#include "runtime/coroutine.h"
#include "runtime/runtime.h"
#include "runtime/task.h"
#include "runtime/worker.h"
#include "state/process_state.h"
#include "store/store.h"

int durable_begin(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    struct bonds *bonds = bonds_of(a);
    int rc = MESH_OK;
    if (bonds->gate == NULL) {
        const mesh_store_key key = process_key_of(a);
        rc = gate_create(w->runtime, &key, &bonds->gate);
        if (rc == MESH_OK)
            bonds->gate->class = a->class;
    }
    if (rc == MESH_OK)
        rc = gate_begin(bonds->gate, w);
    if (rc != MESH_OK)
        return rc;
    gate_hold(bonds->gate);
    c->gate = bonds->gate;
    if (m->kind == MESSAGE_CALL)
        gate_note_call(c->gate, m);
    return MESH_OK;
}

static void durable_forget(struct coroutine *c)
{
    struct gate *g = c->gate;
    c->gate = NULL;
    gate_release(g);
}

static int durable_commit(struct coroutine *c, const struct gate_step *step)
{
    posts_end_step(c);
    reminders_end_step(c);
    return gate_save(c->gate, c->worker, step);
}

/* The step takes the reminders with the state, and not what is under way to others, or tells repeats apart. */
static int durable_save_nothing(struct coroutine *c)
{
    struct rows *rows = c->gate->rows;
    const struct store_row *next = rows_next(rows, STORE_REMINDER, NULL);
    int rc = MESH_OK;
    for (const struct store_row *row; rc == MESH_OK && (row = next) != NULL;) {
        next = rows_next(rows, STORE_REMINDER, row);
        rc = rows_drop(rows, STORE_REMINDER, row->name);
    }
    return rc == MESH_OK ? durable_commit(c, &(struct gate_step){.forgets = true}) : rc;
}

/* again: the handler goes on. */
static int durable_save(struct worker *w, struct coroutine *c, struct actor *a, bool again)
{
    mesh_buf state;
    if (c->self.forget && !again) {
        c->self.forget = false;
        return durable_save_nothing(c);
    }
    mesh_buf_init(&state);
    int rc = process_take_snapshot(w, c, a, &state);
    if (rc == MESH_OK)
        rc = mesh_term_check(state.data, state.len, NULL, NULL);
    if (rc == MESH_OK)
        rc = durable_commit(c, &(struct gate_step){.state = mesh_buf_bytes(&state), .again = again});
    mesh_buf_fini(&state);
    return rc;
}

int durable_end(struct worker *w, struct coroutine *c, struct actor *a, bool ran)
{
    int rc = MESH_OK;
    if (ran || c->gate->whole || gate_has_given(c->gate))
        rc = durable_save(w, c, a, false);
    else if (rows_are_changed(c->gate->rows))
        rc = durable_commit(c, &(struct gate_step){0});
    if (rc == MESH_OK)
        durable_forget(c);
    return rc;
}

struct gate *durable_undo(struct coroutine *c, int error, mesh_term reason)
{
    struct gate *g = c->gate;
    c->self.forget = false;
    if (g != NULL)
        gate_undo(g, error, reason);
    c->gate = NULL;
    return g;
}

void durable_tell_undone(struct gate *undone, struct worker *w)
{
    if (undone == NULL)
        return;
    gate_tell_undone(undone, w);
    gate_release(undone);
}

void durable_leave(struct worker *w, struct coroutine *c, struct actor *a)
{
    if (a->bonds == NULL || a->bonds->gate == NULL)
        return;
    gate_wait(a->bonds->gate, w, c);
    reminders_leave(w->runtime, a, a->bonds->gate);
}

bool durable_is_busy(const struct actor *a)
{
    struct gate *g = a->bonds != NULL ? a->bonds->gate : NULL;
    return g != NULL && (gate_is_busy(g) || posts_are_sent(g->posts));
}

void durable_suspends(struct worker *w, struct coroutine *c, bool waits)
{
    if (c->gate->loads) /* the runtime's own reading is no effect of the handler */
        return;
    again_never(c);
    if (c->gate->whole || !gate_has_given(c->gate))
        return;
    /* A snapshot that fails here fails again when the handler ends: then nothing of it has happened. */
    (void)durable_save(w, c, c->self.actor, true);
    if (waits)
        gate_wait(c->gate, w, c);
}

/* ---- Turns ---- */

/* A store that stands still holds up a thread for each process that is loaded. So that it never has them all, the rest
 * wait for their turn, which takes no more than a stack. */
struct durable_turn {
    struct durable_turn *next;
    struct runtime *runtime;
    struct task_job *job;
};

/* A file answers within microseconds, so that few threads are late unless it stands still; and each of those has held
 * up its worker for 5 ms. Lock held. */
static bool durable_has_turn(const struct runtime *rt)
{
    enum { DURABLE_FILE_THREADS = 16 };
    uint32_t most = rt->options.max_threads / 2;
    if (!store_is_shared(rt->durable) && most > DURABLE_FILE_THREADS)
        most = DURABLE_FILE_THREADS;
    return rt->loads.count < rt->worker_count + most;
}

bool durable_may_start(struct runtime *rt)
{
    spin_lock(&rt->loads.lock);
    const bool at_once = durable_has_turn(rt);
    spin_unlock(&rt->loads.lock);
    return at_once || half_has_room(&rt->on_durable, rt->options.max_suspended);
}

static void durable_queue(void *arg, struct task_job *job)
{
    struct durable_turn *turn = arg;
    struct durable_loads *loads = &turn->runtime->loads;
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
    spin_lock(&rt->loads.lock);
    const bool at_once = durable_has_turn(rt);
    rt->loads.count += at_once;
    spin_unlock(&rt->loads.lock);
    if (at_once)
        return;
    atomic_fetch_add_explicit(&rt->on_durable, 1, memory_order_relaxed);
    user_begin(c->worker);
    const int rc = task_suspend(durable_queue, &turn);
    (void)user_end(c);
    atomic_fetch_sub_explicit(&rt->on_durable, 1, memory_order_relaxed);
    if (rc == MESH_OK)
        return;
    spin_lock(&rt->loads.lock); /* it cannot wait */
    rt->loads.count++;
    spin_unlock(&rt->loads.lock);
}

static void durable_end_turn(struct runtime *rt)
{
    spin_lock(&rt->loads.lock);
    struct durable_turn *next = rt->loads.first;
    if (next != NULL)
        rt->loads.first = next->next;
    else
        rt->loads.count--;
    spin_unlock(&rt->loads.lock);
    if (next != NULL)
        task_end(next->job);
}

/* ---- Loading ---- */

struct durable_question {
    struct gate *gate;
    struct store_id of;
    enum store_part part; /* of durable_find */
    mesh_bytes name;      /* likewise */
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
    int rc = store_load(q->gate->runtime->durable, &q->of, &q->version, durable_take_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

static void durable_ask_row(void *arg)
{
    struct durable_question *q = arg;
    int rc = store_find(q->gate->runtime->durable, &q->of, q->part, q->name, durable_take_row, q);
    if (rc != MESH_OK)
        q->rc = rc;
}

/* A file answers mostly from memory, and within microseconds. If it takes longer, the worker gets another thread. A
 * database is asked by a thread of its own, while the worker goes on. */
static int durable_ask_store(struct coroutine *c, void (*ask)(void *arg), struct durable_question *q)
{
    c->gate->loads = true;
    durable_take_turn(c);
    struct worker *w = c->worker;
    int rc = store_is_shared(w->runtime->durable) ? task_block(w, c, ask, q) : MESH_ESUSPENDED;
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
    g->unloaded = rc != MESH_OK;
    if (rc != MESH_OK)
        return rc;
    posts_resume(c->worker, c);
    const bool found = q.version.count > 0 && state->len > 0;
    gate_loaded(g, q.version, found ? mesh_buf_bytes(state) : (mesh_bytes){0});
    return found ? MESH_OK : MESH_ENOPROCESS;
}
