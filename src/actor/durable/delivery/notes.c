/* Answers to the probes of a note, and its withdrawal: see notes.h.
 *
 * A timer on the handler's worker starts a task for each answer, so an attempt that ends before the first probe costs
 * no access to the store. */
#include "actor/durable/delivery/notes.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/state/state.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "store/edit.h"

enum {
    NOTE_QUICK_TRIES = 4, /* of an edit, without a pause */
    NOTE_PAUSE_MS = 100,
    NOTE_STOP_CHECK_MS = 100,
    NOTE_WITHDRAW_MS = 600000, /* the deadline of a withdrawal */
};

struct note {
    struct deadline alarm;      /* first; used only by the handler's worker */
    struct deadline stop_check; /* likewise */
    _Atomic uint32_t refs;      /* the delivery, and the task that answers. The fields below are constant */
    uint32_t probe_ms;
    struct gate *gate;             /* a reference: after a fatal signal, the alarms outlive the process */
    struct letter_attempt attempt; /* as it was noted */
    enum letter_kind kind;
    mesh_bytes name;
    uint8_t bytes[]; /* of the name */
};

/* Acquire-release: the last owner frees the note after the other's reads. */
static void note_release(struct note *n)
{
    if (atomic_fetch_sub_explicit(&n->refs, 1, memory_order_acq_rel) > 1)
        return;
    gate_release(n->gate);
    free(n);
}

/* ---- Editing the stored row ---- */

struct note_edit {
    struct store_save save; /* first */
    const struct note *note;
    bool (*apply)(struct attempts *stored, const struct attempts *noted);
    struct task_job *waiter;
};

/* As for the process's own saves, an outcome counts only once the database is proven. */
static void note_on_saved(struct store_save *save, int outcome)
{
    const struct note_edit *e = (struct note_edit *)save;
    if (durable_withholds(e->note->gate->runtime->durable, save, &outcome))
        return;
    save->outcome = outcome;
    task_end(e->waiter);
}

static void note_submit(void *arg, struct task_job *waiter)
{
    struct note_edit *e = arg;
    e->waiter = waiter;
    e->save.shard = e->note->gate->shard;
    e->save.group = store_new_group(e->note->gate->runtime->durable->store);
    e->save.done = note_on_saved;
    store_put(e->note->gate->runtime->durable->store, &e->save);
}

static int note_change(void *context, const struct store_try *loaded)
{
    struct note_edit e = *(struct note_edit *)context;
    const struct letter_attempt *noted = &e.note->attempt;
    struct letter_attempt stored;
    char space[LETTER_NAME_BYTES];
    struct store_row row = {.name = letter_name(e.note->kind, e.note->name, space)};
    for (uint32_t i = 0; i < loaded->count; i++)
        if (bytes_equal(loaded->rows[i].name, row.name))
            row = loaded->rows[i];
    if (letter_decode_attempt(row.value, &stored) != MESH_OK || stored.subject != noted->subject ||
        stored.nonce != noted->nonce || !e.apply(&stored.history, &noted->history))
        return MESH_OK;
    LOCAL_BUF(value);
    int rc = letter_encode_attempt(&stored, &value);
    row.value = mesh_buf_bytes(&value);
    e.save = loaded->save;
    e.save.rows = &row;
    e.save.row_count = 1;
    rc = rc ? rc : task_suspend(note_submit, &e);
    return rc ? rc : e.save.outcome;
}

/* Runs as user code. */
static int note_run_edit(struct note_edit e)
{
    return store_edit(e.note->gate->runtime->durable->store, &(struct store_edit_plan){.of = gate_id(e.note->gate),
                                                                                       .parts = 1U << STORE_ATTEMPT,
                                                                                       .load = store_adapter_read,
                                                                                       .change = note_change,
                                                                                       .context = &e,
                                                                                       .tries = NOTE_QUICK_TRIES});
}

/* ---- While the handler runs ---- */

/* After a failure, the next alarm tries again. */
static int note_answer_task(mesh_node *node, void *arg)
{
    const int rc = note_run_edit((struct note_edit){.note = arg, .apply = attempts_answer});
    (void)node;
    note_release(arg);
    return rc;
}

static void note_arm(struct worker *w, struct note *n)
{
    wheel_add(&w->deadlines, &n->alarm.timer, worker_clock(w) + n->probe_ms * NS_PER_MS);
}

/* Relaxed: only this worker adds a reference, and the start of the task publishes it. */
static void note_on_alarm(struct worker *w, struct deadline *alarm)
{
    struct note *n = (struct note *)alarm;
    note_arm(w, n);
    if (atomic_load_explicit(&n->refs, memory_order_relaxed) > 1)
        return;
    atomic_fetch_add_explicit(&n->refs, 1, memory_order_relaxed);
    task_start_on(w->runtime, w, note_answer_task, n);
}

/* Clears the note through the process's own gate, so that a handler that still returns in time is saved. */
static int note_clear(struct worker *w, const struct note *n)
{
    struct letter_attempt cleared = n->attempt;
    struct rows *changed = rows_create(w->runtime->key);
    (void)attempts_withdraw(&cleared.history, &n->attempt.history);
    int rc = delivery_put_row(changed, n->kind, n->name, &cleared);
    if (rc == MESH_OK)
        rc = gate_save_ahead(n->gate, w, changed);
    rows_free(changed);
    return rc;
}

static void note_check_stop(struct worker *w, struct deadline *check)
{
    if (crash_has_happened(w->runtime)) /* that is a death */
        return;
    if (state_stop_began_ns(w->runtime) == 0 || note_clear(w, container_of(check, struct note, stop_check)) != MESH_OK)
        wheel_add(&w->deadlines, &check->timer, worker_clock(w) + NOTE_STOP_CHECK_MS * NS_PER_MS);
}

void note_begin(struct coroutine *c)
{
    struct delivery *d = c->step->delivery;
    assert(d->note == NULL && d->attempt.history.started);
    struct note *n = d->note = must_calloc(1, sizeof *n + d->name.len);
    gate_hold(c->step->gate);
    *n = (struct note){.alarm.expired = note_on_alarm,
                       .stop_check.expired = note_check_stop,
                       .refs = 1,
                       .gate = c->step->gate,
                       .probe_ms = d->policy.probe_ms,
                       .attempt = d->attempt,
                       .kind = d->kind};
    n->name = bytes_pack(&(uint8_t *){n->bytes}, d->name);
    if (n->probe_ms > 0)
        note_arm(c->worker, n);
    note_check_stop(c->worker, &n->stop_check);
}

/* ---- After the attempt ---- */

struct note_sleeper {
    struct deadline alarm; /* first */
    struct coroutine *coroutine;
};

static void note_end_pause(struct worker *w, struct deadline *alarm)
{
    coroutine_resume(w, ((struct note_sleeper *)alarm)->coroutine, MESH_OK);
}

/* Unlike task_sleep, it needs no spare stack. */
static void note_pause(struct coroutine *c)
{
    struct note_sleeper sleeper = {{.expired = note_end_pause}, c};
    wheel_add(&c->worker->deadlines, &sleeper.alarm.timer, worker_clock(c->worker) + NOTE_PAUSE_MS * NS_PER_MS);
    coroutine_suspend_unreserved(c->worker, c);
}

static int note_try_withdrawal(struct coroutine *c, const struct note *n)
{
    step_begin_load(c);
    user_begin(c->worker);
    const int rc = note_run_edit((struct note_edit){.note = n, .apply = attempts_withdraw});
    (void)user_end(c);
    step_end_load(c);
    return rc;
}

static void note_withdraw(struct coroutine *c, const struct note *n)
{
    struct runtime *rt = c->self.runtime;
    const uint64_t until_ns = clock_now_ns() + NOTE_WITHDRAW_MS * NS_PER_MS;
    int rc;
    /* MESH_ELOST: the node has given its store up, or may no longer use it. */
    while ((rc = note_try_withdrawal(c, n)) != MESH_OK && rc != MESH_ELOST && clock_now_ns() < until_ns &&
           !atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        note_pause(c);
    if (rc != MESH_OK)
        log_limited(&rt->log, &rt->durable->log_posts, clock_now_ns(), MESH_LOG_WARN,
                    "cannot clear the marker of a saved message", log_name("module", gate_id(n->gate).module),
                    log_name("capability", gate_id(n->gate).capability), log_bytes("id", gate_id(n->gate).id),
                    log_name("error", mesh_str(mesh_error_name(rc))));
}

void note_end(struct coroutine *c)
{
    struct gate *g = c->step->gate;
    struct note *n = c->step->delivery != NULL ? c->step->delivery->note : NULL;
    if (n == NULL)
        return;
    c->step->delivery->note = NULL;
    wheel_remove(&c->worker->deadlines, &n->alarm.timer);
    wheel_remove(&c->worker->deadlines, &n->stop_check.timer);
    if (n->probe_ms > 0 || c->step->delivery->turn_ns != 0)
        gate_wait(g, c->worker, c);
    if (n->probe_ms > 0 && gate_is_stale(g))
        note_withdraw(c, n);
    note_release(n);
}
