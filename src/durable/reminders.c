/* Setting and firing reminders. A reminder's row has the value {Every, Message}, and is due at the reminder's time. */
#include "durable/reminders.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/limits.h"
#include "durable/due.h"
#include "durable/durable.h"
#include "durable/gate.h"
#include "durable/keys.h"
#include "durable/pending_output.h"
#include "durable/rows.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/process.h"
#include "runtime/process_activation.h"
#include "runtime/runtime.h"
#include "runtime/signals.h"
#include "runtime/worker.h"

enum { REMINDERS_RETRY_MS = 1000 }; /* delay before a process that ended with work due is woken */

/* ---- Rows ---- */

static int reminders_put(struct rows *rows, mesh_bytes name, uint64_t at_ms, uint64_t every_ms, mesh_term message)
{
    mesh_buf value;
    mesh_buf_init(&value);
    int rc = mesh_build(&value, "{~u, ~t}", every_ms, message);
    const struct store_row row = {.part = STORE_REMINDER,
                                  .name = name,
                                  .value = mesh_buf_bytes(&value),
                                  .due_ms = at_ms != 0 ? at_ms : STORE_DUE_AT_ONCE};
    if (rc == MESH_OK)
        rc = rows_put(rows, &row);
    mesh_buf_fini(&value);
    return rc;
}

/* Returns the earliest reminder, or NULL. */
static const struct store_row *reminders_next(const struct rows *rows)
{
    const struct store_row *next = NULL;
    for (const struct store_row *row = NULL; (row = rows_next(rows, STORE_REMINDER, row)) != NULL;)
        if (next == NULL || row->due_ms < next->due_ms)
            next = row;
    return next;
}

int reminders_set(struct coroutine *c, mesh_bytes name, uint64_t at_ms, uint64_t every_ms, mesh_term message)
{
    struct rows *rows = gate_rows(c->gate);
    if (rows_count(rows, STORE_REMINDER) >= REMINDERS_MAX && rows_find(rows, STORE_REMINDER, name) == NULL)
        return limit_refuse(c->self.runtime->limits, LIMIT_REMINDERS, MESH_ELIMIT);
    c->gate->check_reminders = true;
    return reminders_put(rows, name, at_ms, every_ms, message.data != NULL ? message : term_nil());
}

int reminders_cancel(struct coroutine *c, mesh_bytes name)
{
    return rows_drop(c->gate->rows, STORE_REMINDER, name);
}

/* ---- Steps ---- */

struct reminders_step {
    struct pending_output output; /* first */
    uint64_t process;
};

static void reminders_on_step_done(struct worker *w, struct pending_output *out, int outcome)
{
    const struct reminders_step *step = (struct reminders_step *)out;
    const struct signal due = {.kind = MESSAGE_DUE};
    if (outcome == MESH_OK)
        (void)signal_push(w->runtime, w, step->process, &due); /* if the process has ended, see reminders_on_exit */
    free(out);
}

void reminders_end_step(struct coroutine *c)
{
    if (!c->gate->check_reminders)
        return;
    struct reminders_step *step = must_calloc(1, sizeof *step);
    *step = (struct reminders_step){{.emit = reminders_on_step_done}, actor_number(c->self.actor)};
    c->gate->check_reminders = false;
    gate_add_output(c->gate, &step->output, sizeof *step);
}

/* ---- Stale activations ----
 *
 * If another node has run the process meanwhile, the store refuses this activation's next save or version check. There
 * may be no further message to start the next activation, so the scheduler of due work is made to wake it. */

struct reminders_watch {
    struct pending_output output; /* first */
    struct runtime *runtime;
    struct class *class;
    size_t id_len;
    char id[];
};

static void reminders_on_watch_done(struct worker *w, struct pending_output *out, int outcome)
{
    const struct reminders_watch *watch = (struct reminders_watch *)out;
    (void)w;
    if (outcome != MESH_OK)
        due_add(watch->runtime, watch->class, (mesh_bytes){watch->id, watch->id_len}, 0);
    free(out);
}

/* Wakes the process again if the running step is refused. With a shared store, this makes even an idle step check its
 * version. */
static void reminders_watch_step(struct runtime *rt, struct coroutine *c, struct actor *a)
{
    struct reminders_watch *watch = store_is_shared(rt->durable->store) ? malloc(sizeof *watch + a->id_len) : NULL;
    if (watch == NULL)
        return; /* if out of memory, the scheduler's next poll finds the work */
    *watch = (struct reminders_watch){{.emit = reminders_on_watch_done}, rt, a->class, a->id_len};
    memcpy(watch->id, actor_id(a), a->id_len);
    gate_add_output(c->gate, &watch->output, sizeof *watch);
}

/* ---- Firing ---- */

/* Builds the reminder's info message, and deletes its row or advances it to its next time. */
static int reminders_consume(struct rows *rows, const struct store_row *row, uint64_t now_ms, mesh_buf *info)
{
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    const uint64_t at_ms = row->due_ms;
    uint64_t every_ms;
    mesh_term message;
    int rc = mesh_match(value, "{~u, ~t}", &every_ms, &message);
    const uint64_t missed = rc == MESH_OK && every_ms > 0 ? (now_ms - at_ms) / every_ms : 0;
    if (rc == MESH_OK)
        rc = mesh_build(info, "{:reminder, ~b, ~u, ~u, ~t}", row->name, at_ms, missed, message);
    if (rc != MESH_OK)
        return rc;
    if (every_ms == 0)
        return rows_drop(rows, STORE_REMINDER, row->name);
    return reminders_put(rows, row->name, at_ms + (missed + 1) * every_ms, every_ms, message);
}

/* This is where a reminder fires: the handler gets it as an info message, in the step that updates its row. */
static bool reminders_fire(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m,
                           const struct store_row *row, uint64_t now_ms)
{
    mesh_buf info;
    mesh_buf_init(&info);
    int rc = reminders_consume(c->gate->rows, row, now_ms, &info);
    c->gate->indivisible = true;
    if (rc == MESH_OK)
        rc = process_run_handler(c->worker, c, a, m, mesh_buf_term(&info));
    c->gate->check_reminders = rows_count(c->gate->rows, STORE_REMINDER) > 0; /* the next one fires after this save */
    if (rc == MESH_OK)
        reminders_watch_step(rt, c, a);
    mesh_buf_fini(&info);
    return process_after_handler(rt, c, a, m, rc);
}

/* Whether the process was started only to check for due work, and has had none for its handlers. */
static bool reminders_woke_idle(const struct actor *a, const struct gate *g)
{
    return atomic_load_explicit(&a->last_use, memory_order_relaxed) == 0 && rows_count(g->rows, STORE_POST) == 0 &&
           !process_has_messages(a);
}

bool reminders_handle_due(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    const struct store_row *next = reminders_next(c->gate->rows);
    const uint64_t now_ms = clock_wall_ms();
    if (next != NULL && next->due_ms <= now_ms)
        return reminders_fire(rt, c, a, m, next, now_ms);
    keys_expire(c->gate);
    if (!m->by_pid && store_is_shared(rt->durable->store)) { /* the store may have work that this activation lacks */
        reminders_watch_step(rt, c, a);
        (void)gate_save(c->gate, c->worker, &(struct gate_step){.partial = true});
    }
    if (next != NULL)
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, next->due_ms);
    message_unref(rt, c->worker, m);
    if (!reminders_woke_idle(a, c->gate))
        return true;
    uint8_t space[MESSAGE_INLINE];
    struct process_ending e = {.counter = COUNT_PASSIVATIONS, .started = true};
    e.reason = process_atom_term("passivate", space);
    return !process_end(rt, c->worker, c, a, &e);
}

void reminders_on_exit(struct runtime *rt, struct actor *a, const struct gate *g)
{
    if (g->rows == NULL || atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return;
    const struct store_row *next = reminders_next(g->rows);
    uint64_t at_ms = next != NULL ? next->due_ms : UINT64_MAX;
    /* After an aborted step the rows differ from the store's, so the next activation must check. */
    if (rows_are_changed(g->rows) || rows_count(g->rows, STORE_POST) > 0)
        at_ms = clock_wall_ms() + REMINDERS_RETRY_MS;
    if (at_ms != UINT64_MAX)
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, at_ms);
}

void reminders_retry_due(struct runtime *rt, struct actor *a)
{
    if (!atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        due_add(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, clock_wall_ms() + REMINDERS_RETRY_MS);
}
