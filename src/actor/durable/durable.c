/* Durable processes, whose state is saved after each handler (a step): the admission of steps, and the
 * operations table that the runtime calls. See durable.h. */
#include "actor/durable/durable.h"

#include <assert.h>

#include "actor/durable/delivery/agenda.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/delivery/letter_edits.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/pending_output.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/step.h"
#include "actor/durable/tables/tables.h"
#include "actor/durable/undo.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/typed/pointers.h"
#include "actor/runtime/typed/salvage.h"
#include "actor/runtime/typed/scratch.h"
#include "actor/runtime/typed/typed_state.h"
#include "actor/state/merge.h"
#include "actor/state/release.h"
#include "actor/state/state.h"
#include "actor/state/stored/load_slots.h"
#include "base/term/fields/fields.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"

enum { DURABLE_TABLE_QUEUE_BYTES = 4 << 20 };

/* ---- Steps ---- */

/* Creates the gate of an activation. Errors: MESH_ENOMEM. */
static int durable_begin(struct runtime *rt, struct actor *a)
{
    struct relations *relations = relations_of(a);
    const mesh_store_key key = state_key_of(a);
    const int rc = gate_create(rt, &key, &relations->gate);
    if (rc != MESH_OK)
        return rc;
    relations->gate->class = a->class;
    relations->gate->process.saves_alone = rejections_are_recent(&rt->durable->rejections, relations->gate->shard);
    relations->since_ms = clock_wall_ms();
    return MESH_OK;
}

/* The new gate continues from the old one's version, so a write by another node makes it stale in the same way. A
 * process with fetches inherits nothing, because only a load resets their claims. */
void durable_inherit(struct actor *a, struct gate *old, uint64_t generation)
{
    if (durable_begin(old->runtime, a) != MESH_OK)
        return;
    struct gate *g = a->relations->gate;
    g->process.copies_state = true;
    if (!old->process.copies_state || gate_is_stale(old) || old->saw_other_save || old->process.may_be_stray ||
        rows_count(old->rows, STORE_FETCH) > 0)
        return;
    gate_set_loaded(g, old->stored, old->process.state_copy);
    g->process.has_ties_note = old->process.has_ties_note;
    if (generation != 0)
        (void)gate_overlay(g, generation);
    g->rows = old->rows;
    g->rows->ahead_version = 0;
    old->rows = NULL;
}

/* Waits for the store if the process changes its tables faster than they are saved, or saves each step alone
 * (rejections.h). Its mailbox fills meanwhile. */
static void durable_pace(struct coroutine *c, const struct actor *a)
{
    struct gate *g = a->relations != NULL ? a->relations->gate : NULL;
    if (g != NULL && g->process.saves_alone && rejections_are_recent(&g->runtime->durable->rejections, g->shard))
        gate_wait(g, c->worker, c);
    if (g == NULL || g->overlay == NULL || gate_unsaved_table_bytes(g) < DURABLE_TABLE_QUEUE_BYTES)
        return;
    limit_reached(c->self.runtime->limits, LIMIT_TABLE_QUEUE);
    gate_wait(g, c->worker, c);
}

/* Whether the module of a dormant process must be started for m, whose handler does not do that itself. A dormant
 * process traps no exits and monitors nobody. */
static bool durable_needs_module(const struct message *m)
{
    return !durable_is_housekeeping(m) && message_has_trait(m, NEEDS_MODULE);
}

/* Returns the error with which m is refused before its step, and sets *signal for a quarantine; or returns MESH_OK. */
static int durable_admit(struct runtime *rt, struct actor *a, const struct message *m, const char **signal)
{
    const bool is_limited = message_has_trait(m, IS_REQUEST) || m->kind == MESSAGE_CONFLICT;
    if (is_limited && m->once != MESSAGE_ONCE_POST && gate_is_full(rt, a->class))
        return limit_refuse(rt->limits, LIMIT_UNSAVED_BYTES, MESH_EBUSY);
    if (m->kind == MESSAGE_SYSTEM && actor_is_dormant(a))
        return MESH_ENOPROCESS; /* an inspection must not start the module */
    if (!actor_is_dormant(a) || (!durable_needs_module(m) && m->once != MESSAGE_ONCE_KEY))
        return MESH_OK;
    /* A forgotten process is created again only by a message to its id. */
    if ((m->by_pid || m->kind == MESSAGE_START) && durable_is_forgotten(a))
        return MESH_ENOPROCESS;
    *signal = quarantine_refusal(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, m);
    return durable_start_delay_ms(rt, a) > 0 ? MESH_EBACKOFF : MESH_OK;
}

/* Ends a dormant process that has nothing left to do. A process with many rows stays, so that its next delivery
 * attempts need not load them again. */
static enum fate durable_keep_or_end(struct coroutine *c, struct actor *a)
{
    const struct gate *g = actor_is_dormant(a) ? a->relations->gate : NULL;
    if (g == NULL || process_has_messages(a) || posts_are_pending(g->process.posts) || keys_are_expiring(g) ||
        actor_has_transfers(a) || (g->process.copies_state && rows_are_many(g->rows)) ||
        cast_outbox_has_streams(g->outbox, true))
        return ACTOR_KEPT;
    return process_end_passivated(c);
}

static enum fate durable_refuse_step(struct coroutine *c, struct actor *a, struct message *m, int error,
                                     const char *signal)
{
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = signal != NULL ? process_atom_term(signal, space) : (mesh_term){0};
    tracing_fail(c, error, reason);
    process_refuse(c->self.runtime, c->worker, a->class, m, error, reason);
    return process_keep_or_remove(c->self.runtime, c->worker, a) == ACTOR_KEPT ? durable_keep_or_end(c, a) : ACTOR_GONE;
}

static enum fate durable_run_step(struct coroutine *c, struct actor *a, struct message *m)
{
    struct step step;
    struct savepoint begun;
    struct undo undo;
    if (!step_open(&step, &begun, &undo, c, m))
        return step_fail(&step, STEP_STALE, m, MESH_ENOTSAVED);
    if (step.gate->process.shares_state && step.gate->process.has_snapshot)
        step_save_task_writes(&step);
    if (actor_is_dormant(a) && durable_needs_module(m) && durable_start(c, m) != MESH_OK)
        return step_fail(&step, STEP_FAILED_START, m, MESH_EINIT);
    const bool has_fetches = step.gate->rows != NULL && rows_count(step.gate->rows, STORE_FETCH) > 0;
    /* This takes the baseline for an undo in a plain module. step_on_handler does that for a typed one. */
    if ((m->client || actor_has_clients(a) || has_fetches) && message_has_trait(m, RUNS_HANDLER) &&
        m->once != MESSAGE_ONCE_POST && step.gate->process.has_snapshot && !actor_is_typed(a))
        undo_begin(&step);
    enum fate fate = process_dispatch(c, a, m);
    /* The loop ends, because a failed step is undone and reopened at most once. */
    while (step.phase != STEP_CLOSED) {
        const int rc = step_end(&step);
        fate = rc == MESH_OK ? durable_keep_or_end(c, a) : step_fail(&step, STEP_CRASH, NULL, rc);
    }
    return fate;
}

static enum fate durable_step(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    const char *signal = NULL;
    durable_pace(c, a);
    int rc = durable_admit(rt, a, m, &signal);
    if (rc != MESH_OK)
        return durable_refuse_step(c, a, m, rc, signal);
    if (a->relations == NULL || a->relations->gate == NULL)
        rc = durable_begin(rt, a);
    if (rc != MESH_OK)
        return process_fail_start(c, m, rc);
    if (actor_has_fact(a, ACTOR_FAILED_POST) && m->kind == MESSAGE_CALL) {
        posts_inherit_round(a->relations->gate, m, clock_now_ns());
        actor_set_fact(a, ACTOR_FAILED_POST, false);
    }
    return durable_run_step(c, a, m);
}

static enum fate durable_handle(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    assert(c->step != NULL);
    if (m->once == MESSAGE_ONCE_POST)
        return posts_receive(rt, c, a, m);
    if (m->once == MESSAGE_ONCE_KEY)
        return keys_receive(rt, c, a, m);
    if (m->kind == MESSAGE_EDIT)
        return letter_edits_handle(c, m);
    if (m->kind == MESSAGE_ANSWER)
        return keys_handle_reply(c, m);
    return m->kind == MESSAGE_POSTS ? posts_handle_event(rt, c, m) : agenda_handle(c->step, m);
}

/* ---- Start and end of a process ---- */

int durable_forget_rows(struct rows *rows)
{
    const int rc = reminders_forget(rows);
    return rc == MESH_OK ? awake_drop_rows(rows) : rc;
}

/* Implements state_ops.forget. Without a request, as after mesh_stop, nothing is deleted. The reply to a request is
 * sent when the deletion is saved. */
static void durable_forget(struct coroutine *c, struct actor *a, struct message *request)
{
    (void)a;
    if (request == NULL)
        return;
    c->self.requests.forget = true;
    step_track_call(c->step, request);
}

/* Implements state_ops.is_busy. A process whose posts wait stays in memory: it would be loaded again at once, and would
 * no longer know that they have reached no handler. In a full shard it may end, because the posts may be waiting for a
 * process that needs its place. */
static bool durable_is_busy(struct runtime *rt, const struct actor *a, bool has_timed_out)
{
    struct gate *g = a->relations != NULL ? a->relations->gate : NULL;
    const bool may_stay =
        has_timed_out && __atomic_load_n(&actor_shard(a)->count, __ATOMIC_RELAXED) < rt->options.max_shard;
    return g != NULL &&
           (gate_is_busy(g) || posts_are_in_flight(g->process.posts) || cast_outbox_is_in_flight(g->outbox) ||
            (may_stay && (posts_are_waiting(g->process.posts) || cast_outbox_has_streams(g->outbox, false))));
}

static bool durable_flush(struct coroutine *c, struct actor *a)
{
    const bool has_failed = c->step == NULL;
    if (c->step != NULL && actor_has_transfers(a))
        c->self.runtime->fetches.withdraw(c);
    if (c->step != NULL)
        saved_casts_drop_done(c->step);
    const int rc = c->step != NULL ? step_end(c->step) : MESH_OK;
    if (rc != MESH_OK)
        (void)step_fail(c->step, STEP_FAILED_END, NULL, rc);
    if (a->relations == NULL || a->relations->gate == NULL)
        return false;
    gate_wait(a->relations->gate, c->worker, c);
    cast_parking_on_exit(a->relations->gate, c->worker);
    agenda_on_exit(a, a->relations->gate, c->ending != NULL && c->ending->cause == ENDING_PASSIVATION);
    return !has_failed && rc == MESH_OK && !gate_is_stale(a->relations->gate);
}

/* While saved casts are on their way, `terminate` runs in a step, so that its casts and calls are ordered behind them.
 * A stopping node refuses such casts and calls anyway, and so needs no step. */
static void durable_terminate(struct coroutine *c, struct gate *g, bool is_saved)
{
    struct step step;
    struct savepoint begun;
    const bool has_step = rows_count(g->rows, STORE_POST) > 0 && g->class->module->ops.terminate != NULL &&
                          !atomic_load_explicit(&g->runtime->stopping, memory_order_relaxed) &&
                          step_open_last(&step, &begun, c);
    process_terminate(c, is_saved);
    if (has_step)
        step_end_last(&step);
}

static void durable_finish(struct coroutine *c, bool is_saved)
{
    struct gate *g = c->self.actor->relations != NULL ? c->self.actor->relations->gate : NULL;
    if (g == NULL || !cast_outbox_has_streams(g->outbox, false)) {
        process_terminate(c, is_saved);
        return;
    }
    durable_terminate(c, g, is_saved);
    cast_parking_on_exit(g, c->worker);
    saved_casts_leave(g, c);
}

static void durable_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m)
{
    if (m->kind != MESSAGE_ANSWER)
        release_refuse(rt, w, class, m);
    else if (m->done_context != NULL)
        keys_refuse(rt, w, m->done_context);
}

/* ---- The node ---- */

static const struct state_ops durable_ops = {
    .may_start = load_slots_may_start,
    .defer_start = state_store_defer_start,
    .restore = durable_restore,
    .forget = durable_forget,
    .is_busy = durable_is_busy,
    .flush = durable_flush,
    .finish = durable_finish,
    .on_dropped = agenda_on_dropped,
    .release = release_process,
    .refuse = durable_refuse,
    .merge = merge_handle,
    .requeue = merge_requeue,
    .step = durable_step,
    .handle = durable_handle,
    .fail = step_fail,
    .begin_speculation = savepoint_begin_speculation,
    .end_speculation = savepoint_end_speculation,
    .digest = step_take_digest,
    .has_changed = step_has_changed,
    .on_handler = step_on_handler,
    .on_refusal = undo_on_refusal,
    .note_refusal = undo_note_refusal,
    .refusal_needs_undo = undo_is_needed,
    .attempt = delivery_attempt,
    .on_suspend = step_on_suspend,
    .lend = step_lend,
    .take_back = step_take_back,
    .admit_call = output_admit_call,
    .hold_call = output_hold_call,
    .mark_output = output_mark,
    .admit_task_call = output_admit_task_call,
    .on_effect = gate_note_effect,
    .on_send = step_on_send,
    .on_full_link = delivery_excuse_failure,
    .cast = output_cast,
    .cast_to_server = output_server_cast,
    .signal = output_signal,
    .reply = gate_reply,
    .withdraw_call = keys_withdraw_call,
    .hold_gate = gate_hold,
    .release_gate = gate_release,
};

static const struct fields_host durable_fields_host = {.is_in_row = tables_is_in_row,
                                                       .warn = typed_state_warn,
                                                       .memory = scratch_memory_for,
                                                       .place = scratch_place_of,
                                                       .is_temporary = pointers_is_temporary,
                                                       .salvages = salvage_is_running,
                                                       .may_quote = diagnosis_may_quote};

enum { DURABLE_UNSAVED_MAX = 1 << 30 };

void durable_init(struct durable *durable, struct runtime *rt, const mesh_store *store)
{
    *durable = (struct durable){.store = store_of(store),
                                .unsaved_max = (int64_t)pressure_fit(&rt->pressure, DURABLE_UNSAVED_MAX),
                                .posts_window = POSTS_WINDOW_MAX,
                                .log_posts = LOG_LIMIT(10),
                                .log_returns = LOG_LIMIT(10),
                                .log_void = LOG_LIMIT(10),
                                .log_methods = LOG_LIMIT(100),
                                .log_cron = LOG_LIMIT(10),
                                .log_zone = LOG_LIMIT(10)};
    digest_key_init(&durable->digest_key, rt->key);
    list_init(&durable->gates);
    cast_parking_init(&durable->parking);
    overlay_cache_init(&durable->cache, rt->options.max_table_cache);
    fields_set_host(&durable_fields_host);
    durable->scheduler = due_create(rt);
    awake_init_scans(&durable->awake, rt);
    watermark_init(&durable->watermark, rt);
    rt->durable = durable;
    rt->kinds.durable = &durable_ops;
    rt->kinds.may_be_durable = durable->store != NULL;
    rt->kinds.restart_awake = awake_request_scan;
    if (durable->store != NULL)
        schemas_init(rt);
}

void durable_fini(struct durable *durable)
{
    assert(durable->gate_count == 0); /* only the test kit counts the gates */
    assert(atomic_load_explicit(&durable->posts_weight, memory_order_relaxed) == 0);
    cast_parking_fini(&durable->parking);
    posts_throttles_fini(&durable->throttles);
    rejections_fini(&durable->rejections);
    schemas_free(durable->schemas);
    due_free(durable->scheduler);
}

void durable_read_stats(const struct durable *durable, mesh_stats *stats)
{
    stats->table_loads = atomic_load_explicit(&durable->cache.loads, memory_order_relaxed);
    stats->table_cache_bytes = atomic_load_explicit(&durable->cache.bytes, memory_order_relaxed);
    stats->table_evictions = atomic_load_explicit(&durable->cache.evictions, memory_order_relaxed);
}
