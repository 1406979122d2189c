/* Durable processes, whose state is saved after each handler (a step): the beginning and end of steps, and the
 * operations table that the runtime calls. See durable.h. */
#include "actor/durable/durable.h"

#include <assert.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/delivery/letter_edits.h"
#include "actor/durable/delivery/notes.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/pending_output.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_window.h"
#include "actor/durable/reload_rollback.h"
#include "actor/durable/retry.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/start.h"
#include "actor/durable/tables/tables.h"
#include "actor/durable/undo.h"
#include "actor/durable/void_step.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/typed_state.h"
#include "actor/runtime/runtime.h"
#include "actor/state/load_slots.h"
#include "actor/state/merge.h"
#include "actor/state/release.h"
#include "actor/state/state.h"
#include "base/term/fields.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"

enum { DURABLE_TABLE_QUEUE_BYTES = 4 << 20 };

/* ---- Steps ---- */

/* After MESH_OK, durable_end or durable_abort follows. MESH_ENOTSAVED, MESH_ELOST: a save of this activation was
 * refused. */
static int durable_begin(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    struct relations *relations = relations_of(a);
    int rc = MESH_OK;
    if (relations->gate == NULL) {
        const mesh_store_key key = state_key_of(a);
        rc = gate_create(w->runtime, &key, &relations->gate);
        if (rc == MESH_OK)
            relations->gate->class = a->class;
        relations->since_ms = clock_wall_ms();
    }
    if (rc == MESH_OK)
        rc = gate_begin(relations->gate, w);
    if (rc != MESH_OK)
        return rc;
    gate_hold(relations->gate);
    c->gate = relations->gate;
    c->self.access = ACCESS_NONE;
    if (m->kind == MESSAGE_CALL || m->kind == MESSAGE_START)
        gate_track_call(c->gate, m);
    return MESH_OK;
}

static int durable_commit(struct coroutine *c, const struct gate_step *step)
{
    const int rc = c->gate->checks != NULL ? schemas_run_checks(c) : MESH_OK;
    if (rc != MESH_OK)
        return rc;
    posts_end_step(c);
    reminders_end_step(c);
    if (!step->partial)
        delivery_end_step(c->gate);
    return gate_save(c->gate, c->worker, step);
}

int durable_forget_rows(struct rows *rows)
{
    const int rc = reminders_forget(rows);
    return rc == MESH_OK ? rows_drop(rows, STORE_AWAKE, mesh_str("")) : rc;
}

/* Saves a step that called mesh_forget: deletes the state, reminders and fetches, but keeps posts, marks and keys. */
static int durable_save_deletion(struct coroutine *c)
{
    const int rc = durable_forget_rows(c->gate->rows);
    if (actor_is_tentative(c->self.actor))
        keys_drop_tentative(c->gate);
    keys_on_forget(c->gate);
    return rc == MESH_OK ? durable_commit(c, &(struct gate_step){.deletes = true}) : rc;
}

/* Why a step's snapshot was refused, although the module has written it. */
struct durable_refusal {
    mesh_term reason; /* in `space`; data NULL: it was not refused */
    uint8_t space[MESSAGE_INLINE];
};

/* Whether the step can do without a snapshot. The first of an activation is always taken, because `init` or `restore`
 * may have made a state that differs from the stored one. */
static bool durable_is_read_only(const struct coroutine *c)
{
    return c->self.access == ACCESS_READS && c->gate->has_snapshot;
}

/* A state that is over the limit already may stay as large, so that the limit can be lowered. */
static int durable_check_snapshot(struct coroutine *c, struct actor *a, const mesh_buf *snapshot,
                                  struct durable_refusal *why)
{
    struct runtime *rt = c->self.runtime;
    const mesh_bytes state = mesh_buf_bytes(snapshot);
    if (durable_is_read_only(c) && !gate_has_state(c->gate, state)) {
        why->reason = process_atom_term("not_read_only", why->space);
        return MESH_EINVAL;
    }
    if (state.len > c->gate->state_bytes && !state_check_size(rt, a, state.len)) {
        why->reason = state_size_reason(state.len, rt->options.max_state, why->space);
        return MESH_ETOOBIG;
    }
    return state_check_snapshot(rt, snapshot);
}

/* partial: the handler continues after this save. */
static int durable_save(struct coroutine *c, struct actor *a, bool partial, struct durable_refusal *why)
{
    if (c->self.forget && !partial) {
        c->self.forget = false;
        return durable_save_deletion(c);
    }
    if (actor_is_dormant(a))
        return durable_commit(c, &(struct gate_step){.partial = partial});
    struct gate_step step = {.partial = partial};
    int rc = MESH_OK;
    LOCAL_BUF(state);
    if (!durable_is_read_only(c) || c->self.runtime->options.check_read_only) {
        rc = state_take_snapshot(c, a, &state);
        step.state = mesh_buf_bytes(&state);
        rc = rc == MESH_OK ? durable_check_snapshot(c, a, &state, why) : rc;
    }
    if (rc == MESH_OK && a->class->module->ops.awake)
        rc = awake_end_step(c, a);
    if (rc == MESH_OK)
        rc = durable_commit(c, &step);
    c->gate->has_snapshot = c->gate->has_snapshot || rc == MESH_OK;
    return rc;
}

/* Passes the step's changes to the store. ran: user code may have changed the state. After an error, durable_abort
 * follows. Always sets *why. */
static int durable_end(struct coroutine *c, struct actor *a, bool ran, struct durable_refusal *why)
{
    struct gate *g = c->gate;
    int rc = MESH_OK;
    assert(c->step_error == MESH_OK);
    why->reason = (mesh_term){0};
    /* The rows of a start without a handler are saved only with the state that it has made. */
    const bool start_has_rows = !g->has_snapshot && rows_are_changed(g->rows);
    if (ran || start_has_rows || g->indivisible || gate_has_table_changes(g))
        rc = durable_save(c, a, false, why);
    else if (rows_are_changed(g->rows) || g->handles_call || posts_are_fresh(g->posts) || gate_has_output(g))
        rc = durable_commit(c, &(struct gate_step){0});
    if (rc == MESH_OK) {
        if (g->overlay != NULL)
            tables_end_step(g);
        if (c->trial != NULL)
            undo_end(c);
        note_end(c);
        delivery_free(g);
        c->saved_message = 0;
        c->gate = NULL;
        gate_release(g);
    }
    return rc;
}

/* Follows the abort of a step. Without memory, the claims stay. */
static void durable_withdraw_claims(struct coroutine *c)
{
    c->self.runtime->fetches.withdraw(c);
    if (rows_are_changed(c->gate->rows))
        (void)gate_save(c->gate, c->worker, &(struct gate_step){0});
}

static struct gate *durable_abort(struct coroutine *c, int error, mesh_term reason)
{
    struct gate *g = c->gate;
    c->self.forget = false;
    undo_end(c);
    schemas_drop_checks(g);
    gate_abort(g, error, reason);
    rows_roll_back(g->rows, (struct rows_position){0});
    if (actor_has_transfers(c->self.actor))
        durable_withdraw_claims(c);
    if (g->overlay != NULL)
        tables_end_step(g);
    c->gate = NULL;
    return g;
}

static void durable_finish_abort(struct gate *g, struct worker *w)
{
    gate_finish_abort(g, w);
    gate_release(g);
}

/* Another node has changed the process: this activation ends, and the next one handles m. */
static bool durable_restart(struct coroutine *c, struct actor *a, struct message *m)
{
    uint8_t space[MESSAGE_INLINE];
    const struct process_ending e = {
        .counter = COUNT_STOPS, .started = true, .reason = process_atom_term("shutdown", space)};
    process_put_back(c, a, m);
    return !process_end(c->self.runtime, c->worker, c, a, &e);
}

/* Waits for the store if the process changes its tables faster than they are saved. Its mailbox fills meanwhile. */
static void durable_pace(struct coroutine *c, const struct actor *a)
{
    struct gate *g = a->relations != NULL ? a->relations->gate : NULL;
    if (g == NULL || g->overlay == NULL || gate_unsaved_table_bytes(g) < DURABLE_TABLE_QUEUE_BYTES)
        return;
    limit_reached(c->self.runtime->limits, LIMIT_TABLE_QUEUE);
    gate_wait(g, c->worker, c);
}

/* Whether m needs the module of a dormant process, and does not start it itself. A dormant process traps no exits and
 * monitors nobody. */
static bool durable_needs_module(const struct message *m)
{
    if (durable_is_housekeeping(m))
        return false;
    return message_has_trait(m, NEEDS_MODULE);
}

/* Returns the error with which m is refused before its step, and sets *signal for a quarantine; or returns MESH_OK. */
static int durable_admit(struct runtime *rt, struct actor *a, const struct message *m, const char **signal)
{
    if (message_has_trait(m, IS_REQUEST) && m->once != MESSAGE_ONCE_POST && gate_is_full(rt))
        return limit_refuse(rt->limits, LIMIT_UNSAVED_BYTES, MESH_EBUSY);
    if (m->kind == MESSAGE_SYSTEM && actor_is_dormant(a))
        return MESH_ENOPROCESS; /* an inspection must not start the module */
    if (!actor_is_dormant(a) || (!durable_needs_module(m) && m->once != MESSAGE_ONCE_KEY))
        return MESH_OK;
    if ((m->by_pid || m->kind == MESSAGE_START) &&
        durable_is_forgotten(a)) /* only a message to its id creates a process */
        return MESH_ENOPROCESS;
    *signal = quarantine_refusal(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, m);
    return durable_start_delay_ms(rt, a) > 0 ? MESH_EBACKOFF : MESH_OK;
}

/* Ends a dormant process that has nothing left to do. False: the actor is gone. */
static bool durable_keep_or_end(struct coroutine *c, struct actor *a)
{
    if (!actor_is_dormant(a) || process_has_messages(a) || posts_are_pending(a->relations->gate->posts) ||
        keys_are_expiring(a->relations->gate))
        return true;
    uint8_t space[MESSAGE_INLINE];
    const struct process_ending e = {.counter = COUNT_PASSIVATIONS, .reason = process_atom_term("passivate", space)};
    return !process_end(c->self.runtime, c->worker, c, a, &e);
}

static bool durable_refuse_step(struct coroutine *c, struct actor *a, struct message *m, int error, const char *signal)
{
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = signal != NULL ? process_atom_term(signal, space) : (mesh_term){0};
    tracing_fail(c, error, reason);
    process_refuse(c->self.runtime, c->worker, a->class, m, error, reason);
    return process_keep_or_remove(c->self.runtime, c->worker, a) && durable_keep_or_end(c, a);
}

/* The step's snapshot or save has failed. False: the actor is gone. */
static bool durable_fail_step(struct coroutine *c, struct actor *a, int rc, mesh_term refusal)
{
    if (refusal.data != NULL) {
        state_report_reason(c, a, "cannot save snapshot", refusal);
        payload_drop(&c->self.reason);
        (void)payload_set(&c->self.reason, c->self.reason_space, refusal); /* it fits */
    }
    if (c->gate->delivery != NULL && c->gate->delivery->active)
        return delivery_fail(c, NULL, rc, true);
    if (refusal.data != NULL) /* the stored state is sound, so the next activation serves the other callers at once */
        return !process_crash_alone(c, refusal, true);
    return !process_crash(c->self.runtime, c->worker, c, a, NULL, rc);
}

/* Handles m in the step that has begun, and ends that step. False: the actor is gone. */
static bool durable_run_step(struct coroutine *c, struct actor *a, struct message *m)
{
    const bool housekeeping = durable_is_housekeeping(m), of_client = m->client,
               runs_handler = (message_has_trait(m, RUNS_HANDLER) && !housekeeping) || m->kind == MESSAGE_START;
    struct undo undo;
    if ((of_client || actor_has_clients(a) || actor_has_transfers(a)) && message_has_trait(m, RUNS_HANDLER) &&
        m->once != MESSAGE_ONCE_POST && c->gate->has_snapshot)
        undo_begin(c, &undo);
    bool alive = process_dispatch(c, a, m);
    if (c->gate == NULL) /* the activation has ended */
        return alive;
    /* A handler that housekeeping has run has made the step indivisible. */
    struct durable_refusal why;
    int rc = durable_end(c, a, runs_handler || (!housekeeping && gate_has_output(c->gate)), &why);
    if (rc != MESH_OK && of_client && !durable_is_read_only(c) && undo_step(c, NULL, rc, &alive)) {
        if (c->gate == NULL)
            return alive;
        rc = durable_end(c, a, true, &why);
    }
    return rc == MESH_OK ? durable_keep_or_end(c, a) : durable_fail_step(c, a, rc, why.reason);
}

static bool durable_step(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    const char *signal = NULL;
    durable_pace(c, a);
    int rc = durable_admit(rt, a, m, &signal);
    if (rc != MESH_OK)
        return durable_refuse_step(c, a, m, rc, signal);
    rc = durable_begin(c->worker, c, a, m);
    if (rc == MESH_ENOTSAVED || rc == MESH_ELOST)
        return durable_restart(c, a, m);
    if (rc == MESH_OK && m->kind == MESSAGE_RELOAD) /* no save while the process has two states, and one afterwards */
        c->gate->indivisible = true;
    if (rc == MESH_OK && actor_is_dormant(a) && durable_needs_module(m))
        rc = durable_start(c, m);
    if (rc != MESH_OK)
        return !process_fail_start(rt, c->worker, c, a, m, rc);
    return durable_run_step(c, a, m);
}

static bool durable_handle(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    assert(c->gate != NULL);
    if (m->once == MESSAGE_ONCE_POST)
        return posts_receive(rt, c, a, m);
    if (m->once == MESSAGE_ONCE_KEY)
        return keys_receive(rt, c, a, m);
    if (m->kind == MESSAGE_EDIT)
        return letter_edits_handle(c, m);
    if (m->kind == MESSAGE_ANSWER)
        return keys_handle_reply(rt, c, a, m);
    bool alive;
    if (m->kind == MESSAGE_DUE && awake_restart(c, a, m, &alive))
        return alive;
    return m->kind == MESSAGE_POSTS ? posts_handle_event(rt, c, m) : reminders_handle_due(rt, c, a, m);
}

static void durable_on_suspend(struct worker *w, struct coroutine *c, bool flush)
{
    if (c->gate->loading) /* the runtime's own read is no effect of the handler */
        return;
    retry_forbid(c);
    if (c->gate->indivisible || c->step_error != MESH_OK ||
        !atomic_load_explicit(&c->gate->has_sent, memory_order_relaxed))
        return;
    assert(!durable_is_starting(c));
    /* A snapshot that fails here fails again when the handler ends, and then the step is aborted. */
    struct undo *undo = (struct undo *)c->trial;
    if (durable_save(c, c->self.actor, true, &(struct durable_refusal){0}) == MESH_OK && undo != NULL) {
        undo_end(c);
        undo_begin(c, undo);
    }
    if (c->self.access == ACCESS_UNDECLARED) /* it may yet undo a change that is saved now */
        c->self.access = ACCESS_WRITES;
    if (flush)
        gate_wait(c->gate, w, c);
}

/* ---- Start and end of a process ---- */

/* mesh_stop deletes nothing. The reply to a request is sent when the deletion is saved. */
static void durable_forget(struct coroutine *c, struct actor *a, struct message *request)
{
    (void)a;
    if (request == NULL)
        return;
    c->self.forget = true;
    gate_track_call(c->gate, request);
}

static bool durable_is_busy(struct runtime *rt, const struct actor *a)
{
    (void)rt;
    struct gate *g = a->relations != NULL ? a->relations->gate : NULL;
    return g != NULL && (gate_is_busy(g) || posts_are_in_flight(g->posts));
}

static void durable_flush(struct coroutine *c, struct actor *a)
{
    struct durable_refusal why;
    if (c->gate != NULL && actor_has_transfers(a))
        c->self.runtime->fetches.withdraw(c);
    const int rc = c->gate != NULL ? durable_end(c, a, true, &why) : MESH_OK;
    if (rc != MESH_OK) {
        const mesh_term reason =
            why.reason.data != NULL ? why.reason : process_atom_term(mesh_error_name(rc), why.space);
        process_log(c->self.runtime, MESH_LOG_ERROR, "cannot save snapshot", a, reason);
        c->step_error = MESH_OK;
        delivery_record_failure(c, reason, true);
        durable_finish_abort(durable_abort(c, MESH_ECRASHED, reason), c->worker);
    }
    if (a->relations == NULL || a->relations->gate == NULL)
        return;
    gate_wait(a->relations->gate, c->worker, c);
    reminders_on_exit(c->self.runtime, a, a->relations->gate);
    awake_on_exit(c->self.runtime, a, a->relations->gate);
}

static void durable_on_dropped(struct runtime *rt, struct actor *a, const struct message *failed,
                               const struct message *refused)
{
    while (refused != NULL && refused->kind != MESSAGE_DUE)
        refused = (const struct message *)refused->item.next;
    if (refused != NULL || (failed != NULL && failed->kind == MESSAGE_DUE))
        reminders_retry_due(rt, a);
}

static void durable_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m)
{
    if (m->kind == MESSAGE_ANSWER)
        keys_refuse(rt, w, m->done_context);
    else
        release_refuse(rt, w, class, m);
}

/* ---- The node ---- */

static const struct state_ops durable_ops = {
    .may_start = load_slots_may_start,
    .defer_start = state_store_defer_start,
    .restore = durable_restore,
    .forget = durable_forget,
    .is_busy = durable_is_busy,
    .flush = durable_flush,
    .on_dropped = durable_on_dropped,
    .is_follower = posts_is_follower,
    .release = release_process,
    .refuse = durable_refuse,
    .merge = merge_handle,
    .requeue = merge_requeue,
    .step = durable_step,
    .handle = durable_handle,
    .abort = durable_abort,
    .finish_abort = durable_finish_abort,
    .discard = void_step_discard,
    .undo = undo_step,
    .begin_trial = reload_rollback_begin,
    .end_trial = reload_rollback_end,
    .on_suspend = durable_on_suspend,
    .on_effect = retry_forbid,
    .on_send = gate_note_send,
    .cast = output_cast,
    .cast_to_server = output_server_cast,
    .signal = output_signal,
    .reply = gate_reply,
    .release_gate = gate_release,
};

static const struct fields_host durable_fields_host = {.is_in_row = tables_is_in_row, .warn = typed_state_warn};

void durable_init(struct durable *durable, struct runtime *rt, const mesh_store *store)
{
    *durable = (struct durable){.store = store_of(store),
                                .posts_window = POSTS_WINDOW_MAX,
                                .log_posts = LOG_LIMIT(10),
                                .log_void = LOG_LIMIT(10),
                                .log_cron = LOG_LIMIT(10),
                                .log_zone = LOG_LIMIT(10)};
    list_init(&durable->gates);
    overlay_cache_init(&durable->cache, rt->options.max_table_cache);
    fields_set_host(&durable_fields_host);
    rt->durable = durable;
    rt->kinds.durable = &durable_ops;
    if (durable->store != NULL)
        schemas_init(rt);
}

void durable_fini(struct durable *durable)
{
    assert(durable->gate_count == 0); /* counted in the test kit only */
    assert(atomic_load_explicit(&durable->posts_weight, memory_order_relaxed) == 0);
    schemas_free(durable->schemas);
    due_free(atomic_load_explicit(&durable->scheduler, memory_order_acquire));
}

void durable_read_stats(const struct durable *durable, mesh_stats *stats)
{
    stats->table_loads = atomic_load_explicit(&durable->cache.loads, memory_order_relaxed);
    stats->table_cache_bytes = atomic_load_explicit(&durable->cache.bytes, memory_order_relaxed);
    stats->table_evictions = atomic_load_explicit(&durable->cache.evictions, memory_order_relaxed);
}
