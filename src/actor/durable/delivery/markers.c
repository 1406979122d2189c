/* Keeps the marker of an attempt (attempts.h) from counting as a death while its node lives.
 *
 * In a partition, another node may run the same process, find the marker and probe it. That makes this activation
 * stale, so its own save can no longer clear the marker. The node therefore edits the stored row directly: it answers
 * the probes while the handler runs, and withdraws the marker if the attempt's save is refused.
 *
 * A stop is no death either, but its deadline may end the program while the handler runs. So a node that begins to stop
 * clears its markers.
 *
 * A timer on the handler's worker starts a task for each answer, so an attempt that ends before the first probe costs
 * no access to the store. */

#include "actor/durable/delivery/markers.h"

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
    MARKER_QUICK_TRIES = 4, /* the number of tries of an edit without a pause */
    MARKER_PAUSE_MS = 100,
    MARKER_STOP_CHECK_MS = 100,
    MARKER_WITHDRAW_MS = 600000, /* the longest time for which a withdrawal is tried */
};

struct marker {
    struct deadline alarm;      /* must be the first member; used only by the handler's worker */
    struct deadline stop_check; /* also used only by the handler's worker */
    _Atomic uint32_t refs;      /* held by the delivery, and by the task that answers. The members below are constant */
    uint32_t probe_ms;
    struct gate *gate;             /* holds a reference, because after a fatal signal the alarms outlive the process */
    struct letter_attempt attempt; /* the attempt as it was when the marker was committed */
    enum letter_kind kind;
    mesh_bytes name;
    uint8_t bytes[]; /* the bytes of `name` */
};

/* Acquire-release: the last owner frees the marker after the other's reads. */
static void marker_release(struct marker *marker)
{
    if (atomic_fetch_sub_explicit(&marker->refs, 1, memory_order_acq_rel) > 1)
        return;
    gate_release(marker->gate);
    free(marker);
}

/* ---- Editing the stored row ---- */

struct marker_edit {
    struct store_save save; /* must be the first member */
    const struct marker *marker;
    bool (*apply)(struct attempts *stored, const struct attempts *marked);
    struct task_job *waiter;
};

/* Completes the save of an edit. As with the process's own saves, its outcome is withheld until the nodes have proven
 * that they share the database. */
static void marker_on_saved(struct store_save *save, int outcome)
{
    const struct marker_edit *e = (struct marker_edit *)save;
    if (durable_withholds(e->marker->gate->runtime->durable, save, &outcome))
        return;
    save->outcome = outcome;
    task_end(e->waiter);
}

static void marker_submit(void *arg, struct task_job *waiter)
{
    struct marker_edit *e = arg;
    e->waiter = waiter;
    e->save.shard = e->marker->gate->shard;
    e->save.group = store_new_group(e->marker->gate->runtime->durable->store);
    e->save.done = marker_on_saved;
    store_put(e->marker->gate->runtime->durable->store, &e->save);
}

static int marker_change(void *context, const struct store_try *loaded)
{
    struct marker_edit e = *(struct marker_edit *)context;
    const struct letter_attempt *marked = &e.marker->attempt;
    struct letter_attempt stored;
    char space[LETTER_NAME_BYTES];
    struct store_row row = {.name = letter_name(e.marker->kind, e.marker->name, space)};
    for (uint32_t i = 0; i < loaded->count; i++)
        if (bytes_equal(loaded->rows[i].name, row.name))
            row = loaded->rows[i];
    if (letter_decode_attempt(row.value, &stored) != MESH_OK || stored.subject != marked->subject ||
        stored.nonce != marked->nonce || !e.apply(&stored.history, &marked->history))
        return MESH_OK;
    LOCAL_BUF(value);
    int rc = letter_encode_attempt(&stored, &value);
    row.value = mesh_buf_bytes(&value);
    e.save = loaded->save;
    e.save.rows = &row;
    e.save.row_count = 1;
    rc = rc ? rc : task_suspend(marker_submit, &e);
    return rc ? rc : e.save.outcome;
}

/* Applies an edit to the stored attempt row. Runs as user code. */
static int marker_run_edit(struct marker_edit e)
{
    return store_edit(e.marker->gate->runtime->durable->store, &(struct store_edit_plan){.of = gate_id(e.marker->gate),
                                                                                         .parts = 1U << STORE_ATTEMPT,
                                                                                         .load = store_adapter_read,
                                                                                         .change = marker_change,
                                                                                         .context = &e,
                                                                                         .tries = MARKER_QUICK_TRIES});
}

/* ---- While the handler runs ---- */

/* The task that answers the probes of a marker. After a failure, the next alarm tries again. */
static int marker_answer_task(mesh_node *node, void *arg)
{
    const int rc = marker_run_edit((struct marker_edit){.marker = arg, .apply = attempts_answer});
    (void)node;
    marker_release(arg);
    return rc;
}

static void marker_arm(struct worker *w, struct marker *marker)
{
    wheel_add(&w->deadlines, &marker->alarm.timer, worker_clock(w) + marker->probe_ms * NS_PER_MS);
}

/* Starts a task that answers probes, unless one is still running. Relaxed: only this worker adds a reference, and the
 * start of the task publishes it. */
static void marker_on_alarm(struct worker *w, struct deadline *alarm)
{
    struct marker *marker = (struct marker *)alarm;
    marker_arm(w, marker);
    if (atomic_load_explicit(&marker->refs, memory_order_relaxed) > 1)
        return;
    atomic_fetch_add_explicit(&marker->refs, 1, memory_order_relaxed);
    task_start_on(w->runtime, w, marker_answer_task, marker);
}

/* Clears the marker through the process's own gate, so that a handler that still returns in time is saved. */
static int marker_clear(struct worker *w, const struct marker *marker)
{
    struct letter_attempt cleared = marker->attempt;
    struct rows *changed = rows_create(w->runtime->key);
    (void)attempts_withdraw(&cleared.history, &marker->attempt.history);
    int rc = delivery_put_row(changed, marker->kind, marker->name, &cleared);
    if (rc == MESH_OK)
        rc = gate_save_ahead(marker->gate, w, changed);
    rows_free(changed);
    return rc;
}

static void marker_check_stop(struct worker *w, struct deadline *check)
{
    if (crash_has_happened(w->runtime)) /* a crash is a real death, so the marker must stay */
        return;
    if (state_stop_began_ns(w->runtime) == 0 ||
        marker_clear(w, container_of(check, struct marker, stop_check)) != MESH_OK)
        wheel_add(&w->deadlines, &check->timer, worker_clock(w) + MARKER_STOP_CHECK_MS * NS_PER_MS);
}

void marker_begin(struct coroutine *c)
{
    struct delivery *d = c->step->delivery;
    assert(d->marker == NULL && d->attempt.history.started);
    struct marker *marker = d->marker = must_calloc(1, sizeof *marker + d->name.len);
    gate_hold(c->step->gate);
    *marker = (struct marker){.alarm.expired = marker_on_alarm,
                              .stop_check.expired = marker_check_stop,
                              .refs = 1,
                              .gate = c->step->gate,
                              .probe_ms = d->policy.probe_ms,
                              .attempt = d->attempt,
                              .kind = d->kind};
    marker->name = bytes_pack(&(uint8_t *){marker->bytes}, d->name);
    if (marker->probe_ms > 0)
        marker_arm(c->worker, marker);
    marker_check_stop(c->worker, &marker->stop_check);
}

/* ---- After the attempt ---- */

struct marker_sleeper {
    struct deadline alarm; /* must be the first member */
    struct coroutine *coroutine;
};

static void marker_end_pause(struct worker *w, struct deadline *alarm)
{
    coroutine_resume(w, ((struct marker_sleeper *)alarm)->coroutine, MESH_OK);
}

/* Suspends c for MARKER_PAUSE_MS. Unlike task_sleep, it needs no spare stack. */
static void marker_pause(struct coroutine *c)
{
    struct marker_sleeper sleeper = {{.expired = marker_end_pause}, c};
    wheel_add(&c->worker->deadlines, &sleeper.alarm.timer, worker_clock(c->worker) + MARKER_PAUSE_MS * NS_PER_MS);
    coroutine_suspend_unreserved(c->worker, c);
}

static int marker_try_withdrawal(struct coroutine *c, const struct marker *marker)
{
    step_begin_load(c);
    user_begin(c->worker);
    const int rc = marker_run_edit((struct marker_edit){.marker = marker, .apply = attempts_withdraw});
    (void)user_end(c);
    step_end_load(c);
    return rc;
}

static void marker_withdraw(struct coroutine *c, const struct marker *marker)
{
    struct runtime *rt = c->self.runtime;
    const uint64_t began_ns = clock_now_ns(), until_ns = began_ns + MARKER_WITHDRAW_MS * NS_PER_MS;
    int rc;
    /* MESH_ELOST: the node has given its store up, or may no longer use it. A node that gives up its shards must not
     * wait for the store either, although it cannot even load the row. */
    while ((rc = marker_try_withdrawal(c, marker)) != MESH_OK && rc != MESH_ELOST && clock_now_ns() < until_ns &&
           !atomic_load_explicit(&rt->stopping, memory_order_relaxed) &&
           !store_gave_up_since(rt->durable->store, began_ns))
        marker_pause(c);
    if (rc != MESH_OK)
        log_limited(&rt->log, &rt->durable->log_posts, clock_now_ns(), MESH_LOG_WARN,
                    "cannot clear the marker of a saved message", GATE_LOG_FIELDS(marker->gate),
                    log_name("error", mesh_str(mesh_error_name(rc))));
}

void marker_end(struct coroutine *c)
{
    struct gate *g = c->step->gate;
    struct marker *marker = c->step->delivery != NULL ? c->step->delivery->marker : NULL;
    if (marker == NULL)
        return;
    c->step->delivery->marker = NULL;
    wheel_remove(&c->worker->deadlines, &marker->alarm.timer);
    wheel_remove(&c->worker->deadlines, &marker->stop_check.timer);
    if (marker->probe_ms > 0 || c->step->delivery->turn_ns != 0)
        gate_wait(g, c->worker, c);
    if (marker->probe_ms > 0 && gate_is_stale(g))
        marker_withdraw(c, marker);
    marker_release(marker);
}
