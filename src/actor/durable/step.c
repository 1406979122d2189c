/* The phases of a durable step, and its save: see step.h. */
#include "actor/durable/step.h"

#include <assert.h>
#include <sched.h>

#include "actor/durable/delivery/agenda.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/markers.h"
#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/pending_output.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/tables/overlay.h"
#include "actor/durable/tables/tables.h"
#include "actor/durable/tie_rows.h"
#include "actor/durable/undo.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "actor/runtime/typed/defaults.h"
#include "actor/runtime/typed/scratch.h"
#include "actor/state/state.h"
#include "base/term/fields/method.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"

/* ---- Phases ---- */

static void step_check(const struct step *s, enum step_phase next)
{
    assert(s->phase != STEP_CLOSED && s->coroutine->step == s);
    assert(s->gate == s->coroutine->self.actor->relations->gate);
    switch (next) {
    case STEP_OPEN:
        assert(s->phase == STEP_LOADING ? s->resumes == STEP_OPEN
                                        : s->phase == STEP_UNDOING && s->void_error == MESH_OK);
        break;
    case STEP_LOADING:
        assert(s->phase != STEP_LOADING);
        break;
    case STEP_UNDOING:
        break;
    case STEP_CLOSED:
        assert(s->phase == STEP_UNDOING || (s->phase == STEP_OPEN && s->void_error == MESH_OK));
        assert(s->checks == NULL);
        assert((!rows_are_changed(s->gate->rows) && !gate_has_table_changes(s->gate)) || gate_is_stale(s->gate));
        break;
    }
}

void step_set_phase(struct step *s, enum step_phase phase)
{
    step_check(s, phase);
    s->resumes = s->phase;
    s->phase = (uint8_t)phase;
    if (phase != STEP_CLOSED)
        return;
    if (s->gate->overlay != NULL)
        tables_end_step(s->gate);
    output_clear(s);
    undo_end(s);
    delivery_free(s);
    s->coroutine->step = NULL;
}

bool step_open(struct step *s, struct savepoint *begun, struct undo *undo, struct coroutine *c, struct message *m)
{
    assert(c->step == NULL);
    *s = (struct step){.coroutine = c,
                       .gate = c->self.actor->relations->gate,
                       .may_split = !durable_is_housekeeping(m) && m->kind != MESSAGE_RELOAD,
                       .is_of_client = m->client,
                       .is_of_cast = m->kind == MESSAGE_CAST || m->kind == MESSAGE_CONFLICT,
                       .begun = begun,
                       .undo_space = undo};
    c->step = s;
    const bool is_current = gate_begin(s->gate, c->worker) == MESH_OK;
    *begun = savepoint_of(s->gate);
    if (is_current && (m->kind == MESSAGE_CALL || m->kind == MESSAGE_START))
        step_track_call(s, m);
    return is_current;
}

bool step_open_last(struct step *s, struct savepoint *begun, struct coroutine *c)
{
    assert(c->step == NULL && c->ending != NULL);
    *s = (struct step){.coroutine = c, .gate = c->self.actor->relations->gate, .begun = begun};
    if (gate_begin(s->gate, c->worker) != MESH_OK)
        return false;
    c->step = s;
    *begun = savepoint_of(s->gate);
    return true;
}

void step_track_call(struct step *s, struct message *m)
{
    assert(!m->gated);
    gate_hold(s->gate);
    s->handles_call = true;
    m->gated = true;
    m->gate = s->gate;
    m->gate_step = s->gate->step; /* only the owner of the process writes gate->step, so no lock is needed */
}

void step_begin_load(const struct coroutine *c)
{
    if (c != NULL && c->step != NULL)
        step_set_phase(c->step, STEP_LOADING);
}

void step_end_load(const struct coroutine *c)
{
    if (c != NULL && c->step != NULL)
        step_set_phase(c->step, c->step->resumes);
}

size_t step_rows_max_bytes = 512 << 20;

int step_check_room(const struct step *s)
{
    if (rows_changed_bytes(s->gate->rows) < step_rows_max_bytes)
        return MESH_OK;
    return limit_refuse(s->gate->runtime->limits, LIMIT_STEP_BYTES, MESH_ELIMIT);
}

/* ---- Saving ---- */

/* Passes the changes so far to the gate. No later failure takes them back. */
static int step_submit(struct step *s, struct gate_step result)
{
    assert(s->phase == STEP_OPEN && s->void_error == MESH_OK);
    const bool is_unanswered = s->ran_user_code && !s->handles_call && s->delivery == NULL;
    result.handles_call = s->handles_call;
    result.steps = (struct gate_steps){s->ran_user_code, is_unanswered && s->is_of_cast,
                                       is_unanswered && !s->is_of_cast, s->coroutine->saved_message};
    const int rc = gate_save(s->gate, s->coroutine->worker, &result);
    if (rc != MESH_OK)
        return rc;
    s->has_sent = s->has_refused = false;
    output_clear(s);
    step_end_watch(s, MESH_OK);
    if (result.partial)
        *s->begun = savepoint_of(s->gate);
    return MESH_OK;
}

int step_commit_rows(struct step *s)
{
    assert(!s->ran_user_code);
    const int rc = step_submit(s, (struct gate_step){.partial = true});
    if (rc != MESH_OK)
        return rc;
    gate_wait(s->gate, s->coroutine->worker, s->coroutine);
    return gate_refusal(s->gate);
}

void step_delete_empty(struct step *s)
{
    assert(s->gate->hash == 0 && rows_are_empty(s->gate->rows));
    (void)step_submit(s, (struct gate_step){.deletes = true, .partial = true});
}

/* Does the work that user code has left for the save, such as schema checks and saved casts, and then submits the
 * step. */
static int step_save(struct step *s, struct gate_step result)
{
    struct coroutine *c = s->coroutine;
    int rc = s->checks != NULL ? schemas_run_checks(c) : MESH_OK;
    if (rc == MESH_OK && (s->unsent.has_typed_cast || s->waiting_cast != NULL))
        rc = output_save_casts(s, gate_would_change(s->gate, &result));
    if (rc != MESH_OK)
        return rc;
    posts_end_step(c);
    if (agenda_is_unsettled(s))
        agenda_settle(s);
    return step_submit(s, result);
}

int step_forget_rows(struct step *s)
{
    const int rc = durable_forget_rows(s->gate->rows);
    if (actor_is_tentative(s->coroutine->self.actor))
        keys_drop_tentative(s->gate);
    keys_on_forget(s->gate);
    return rc;
}

/* Saves a step that called mesh_forget. */
static int step_save_deletion(struct step *s)
{
    s->coroutine->self.requests.forget = false;
    const int rc = step_forget_rows(s);
    return rc == MESH_OK ? step_save(s, (struct gate_step){.deletes = true}) : rc;
}

/* The first snapshot of an activation is always taken, because `init` or `restore` may have made a state that differs
 * from the stored one. A snapshot is also always taken while a task may write to the state, because a reply may show
 * what the task has written. */
bool step_is_read_only(const struct step *s)
{
    return s->coroutine->self.requests.access == ACCESS_READS && s->gate->process.has_snapshot &&
           !s->gate->process.shares_state;
}

/* Validates a step's snapshot. A state that already exceeds max_state may keep its size, so that the limit can be
 * lowered. */
static int step_check_snapshot(struct step *s, const mesh_buf *snapshot)
{
    struct runtime *rt = s->gate->runtime;
    const mesh_bytes state = mesh_buf_bytes(snapshot);
    if (step_is_read_only(s) && !gate_has_state(s->gate, state)) {
        s->reason = process_atom_term("not_read_only", s->reason_space);
        return MESH_EINVAL;
    }
    if (state.len > s->gate->process.state_bytes && !state_check_size(rt, s->coroutine->self.actor, state.len)) {
        s->reason = state_size_reason(state.len, rt->options.max_state, s->reason_space);
        return MESH_ETOOBIG;
    }
    return state_check_snapshot(rt, snapshot);
}

/* Avoids saving the first state of a process if it equals the module's default state. */
static void step_skip_defaults(struct step *s, mesh_bytes state)
{
    const mesh_bytes defaults = typed_defaults_of(s->coroutine);
    if (defaults.len > 0 && bytes_equal(state, defaults))
        gate_set_defaults(s->gate, defaults);
}

/* Adds the changes of ties and of the beacon to the step. After that, only a lack of memory can fail the step, and that
 * ends the activation. */
static int step_save_ties(struct step *s, mesh_bytes state)
{
    int rc = s->checks != NULL ? schemas_run_checks(s->coroutine) : MESH_OK;
    rc = rc ? rc : tie_rows_end_step(s, state);
    return rc ? rc : awake_end_step(s->coroutine);
}

/* Takes a snapshot if one is needed, and saves the step. `partial` is set if the handler continues after this save. */
static int step_save_state(struct step *s, bool partial)
{
    struct coroutine *c = s->coroutine;
    struct actor *a = c->self.actor;
    struct gate_step result = {.partial = partial};
    int rc = MESH_OK;
    LOCAL_BUF(state);
    if (!partial && actor_is_typed(a) && state_pins_has(c->self.runtime, actor_module_state(a)))
        s->gate->process.shares_state = true;
    const bool lacks_note = !s->gate->process.has_ties_note && ties_exist(a);
    if (!step_is_read_only(s) || c->self.runtime->options.check_read_only || lacks_note) {
        /* Reserving room avoids copies while the buffer grows. If memory is lacking, the snapshot reports that. */
        if (s->gate->process.state_bytes > state.cap)
            (void)mesh_buf_reserve(&state, s->gate->process.state_bytes + s->gate->process.state_bytes / 16);
        rc = callback_snapshot(c, &state);
        result.state = mesh_buf_bytes(&state);
        result.buffer = &state;
        rc = rc == MESH_OK ? step_check_snapshot(s, &state) : rc;
    }
    if (rc == MESH_OK && s->gate->hash == 0)
        step_skip_defaults(s, result.state);
    if (rc == MESH_OK && (a->class->module->ops.awake || ties_if_any(a) != NULL))
        rc = step_save_ties(s, result.state);
    if (rc == MESH_OK)
        rc = step_save(s, result);
    s->gate->process.has_snapshot = s->gate->process.has_snapshot || rc == MESH_OK;
    return rc;
}

void step_save_task_writes(struct step *s)
{
    struct gate *g = s->gate;
    assert(!s->ran_user_code && g->process.shares_state);
    const bool has_tasks = state_pins_has(g->runtime, actor_module_state(s->coroutine->self.actor));
    if (step_hash_state(s) == g->hash || step_save_state(s, true) == MESH_OK)
        g->process.shares_state = has_tasks;
    s->reason = (mesh_term){0}; /* only the snapshot at the handler's end can fail the step */
}

int step_end(struct step *s)
{
    struct coroutine *c = s->coroutine;
    struct gate *g = s->gate;
    int rc = MESH_OK;
    if (c->self.requests.forget)
        rc = step_save_deletion(s);
    else if (s->ran_user_code || (c->ending != NULL && !actor_is_dormant(c->self.actor)))
        rc = step_save_state(s, false);
    else if (rows_are_changed(g->rows) || s->handles_call || posts_are_fresh(g->process.posts) ||
             agenda_is_unsettled(s) || gate_has_output(g))
        rc = step_save(s, (struct gate_step){0});
    if (rc != MESH_OK)
        return rc;
    assert(s->held_since_ns == 0); /* the step is on the stack, so its timer must have been removed */
    marker_end(c);
    c->saved_message = 0;
    step_set_phase(s, STEP_CLOSED);
    return MESH_OK;
}

void step_end_last(struct step *s)
{
    struct coroutine *c = s->coroutine;
    const uint32_t unsent = s->unsent.of_start;
    int rc = s->void_error;
    /* This step never saves the state, so its failure does not count as a lost change. */
    s->ran_user_code = false;
    rc = rc ? rc : s->checks != NULL ? schemas_run_checks(c) : MESH_OK;
    rc = rc ? rc : output_save_casts(s, false);
    rc = rc ? rc : step_submit(s, (struct gate_step){0});
    if (rc == MESH_OK)
        step_set_phase(s, STEP_CLOSED);
    else
        (void)step_fail(s, STEP_FAILED_END, NULL, rc);
    gate_wait(s->gate, c->worker, c);
    for (uint32_t i = 0; i < unsent && (rc != MESH_OK || gate_is_stale(s->gate)); i++)
        discard_message(s->gate->runtime, c->worker, class_index_of(s->gate->class), DISCARD_CAST, DISCARD_NOT_SAVED);
}

/* ---- The running handler ---- */

void step_on_handler(struct step *s, mesh_term message)
{
    s->ran_user_code = true;
    s->message = message;
    if (s->undo == NULL && (!delivery_is_repeatable(s) || s->gate->process.has_snapshot) &&
        actor_is_typed(s->coroutine->self.actor))
        undo_begin(s);
}

void step_on_send(const struct coroutine *c)
{
    if (c->self.callback == IN_HANDLER)
        c->step->has_sent = true;
}

/* Saves what the handler has done so far. After an error the step continues, and has lost nothing. */
static int step_save_part(struct step *s)
{
    struct coroutine *c = s->coroutine;
    assert(!callback_is_start(&c->self));
    int rc = delivery_consume_cast(s);
    if (rc == MESH_OK)
        rc = step_save_state(s, true);
    if (rc == MESH_OK && s->delivery != NULL)
        s->delivery->is_final = true;
    if (rc == MESH_OK && s->undo != NULL) {
        if (reload_timers_has_own(&s->undo->speculation) && c->current != NULL && c->current->kind == MESSAGE_INFO)
            c->current->is_chained = false; /* the next timer is committed, so a failure no longer withdraws it */
        undo_end(s);
        undo_begin(s);
    }
    s->reason = (mesh_term){0}; /* only the snapshot at the handler's end can fail the step */
    /* The rest of the handler may revert a change that is saved now, so it counts as writing. */
    if (c->self.requests.access == ACCESS_UNDECLARED)
        c->self.requests.access = ACCESS_WRITES;
    return rc;
}

/* Returns the error with which the step is certain to fail, or MESH_OK. Such a step must not save a part. */
static int step_certain_failure(const struct step *s)
{
    const struct coroutine *c = s->coroutine;
    if (s->void_error != MESH_OK || callback_is_last(&c->self))
        return s->void_error;
    if (requests_fail_handler(&c->self.requests))
        return MESH_ECRASHED;
    return c->scratch != NULL && module_is_typed_c(&actor_module(c->self.actor)->declared) ? c->scratch->failure
                                                                                           : MESH_OK;
}

/* Saves the handler's part of the step, and waits until its output is sent. */
static int step_commit_handler(struct step *s)
{
    struct coroutine *c = s->coroutine;
    int rc = c->current->once == MESSAGE_ONCE_KEY ? keys_use_early(c, c->current) : MESH_OK;
    gate_note_effect(c);
    if (rc != MESH_OK || (rc = step_save_part(s)) != MESH_OK)
        return rc;
    s->has_committed = true;
    s->must_forget = c->self.requests.forget;
    gate_wait(s->gate, c->worker, c);
    s->gate->process.receivers = 0;
    rc = gate_refusal(s->gate);
    if (rc != MESH_OK && s->void_error == MESH_OK)
        s->void_error = MESH_ENOTSAVED;
    return rc;
}

int step_commit(struct step *s)
{
    struct coroutine *c = s->coroutine;
    const bool in_handler = c->self.callback == IN_HANDLER;
    assert(c == coroutine_here() && !c->must_not_suspend);
    if (in_handler && delivery_is_repeatable(s))
        return diagnosis_explain("", MESH_ECONTEXT, "%s",
                                 "the handler of a post, a reminder or a fetch is saved as one step; use mesh_post, or "
                                 "continue in another message");
    if (in_handler && c->current->once == MESSAGE_ONCE_KEY && !c->current->gated)
        return diagnosis_explain("", MESH_ECONTEXT, "%s", "a call with a key must commit before its reply");
    int rc = step_certain_failure(s);
    if (rc != MESH_OK)
        return rc;
    (void)user_end(c);
    if (in_handler)
        rc = step_commit_handler(s);
    else
        output_send_early(s);
    user_begin(c->worker);
    return rc;
}

/* Waits, as user code, until the saved casts for a receiver have arrived, except for the newest `tolerated`. */
static int step_await_casts(struct step *s, const mesh_request *to, uint32_t tolerated, uint32_t timeout_ms)
{
    struct coroutine *c = s->coroutine;
    const struct dispatch wait = {.request = to, .timeout_ms = timeout_ms};
    const int rc = output_await_casts(s->gate, user_end(c), c, &wait, tolerated);
    user_begin(c->worker);
    return rc;
}

/* Whether saved casts for a receiver are still on their way after a short wait. */
static bool step_stays_behind_casts(struct step *s, const mesh_request *to)
{
    enum { STEP_CAST_PATIENCE_MS = 100 };
    if (!cast_outbox_has_streams(s->gate->outbox, false))
        return false;
    (void)step_await_casts(s, to, 0, STEP_CAST_PATIENCE_MS);
    return cast_outbox_is_busy_for(s->gate->outbox, output_address_of_request(to));
}

/* Implements step_commit_cast for init and restore. Their commit saves nothing, so a cast that must follow saved casts
 * is held until the step's save. */
static int step_commit_cast_of_start(struct step *s, const mesh_request *cast, bool *is_held)
{
    const int rc = step_commit(s);
    *is_held = rc == MESH_OK &&
               (s->unsent.of_start > 0 || cast_outbox_is_busy_for(s->gate->outbox, output_address_of_request(cast)));
    return *is_held ? output_cast(s->gate->runtime, NULL, s->coroutine, cast) : rc;
}

/* If the step changes nothing, the cast is saved only if earlier saved casts to its receiver are slow to arrive.
 * Otherwise one saved cast would make a loop pay a commit for each later cast. */
int step_commit_cast(struct step *s, const mesh_request *cast, const struct class *class, bool *is_saved)
{
    if (s->coroutine->self.callback != IN_HANDLER)
        return step_commit_cast_of_start(s, cast, is_saved);
    int rc = saved_casts_check_room(s);
    const bool saves_with_change = output_saves_with_change(class);
    s->waiting_cast = saves_with_change ? cast : NULL;
    if (rc == MESH_OK)
        rc = step_commit(s);
    *is_saved = saves_with_change && s->waiting_cast == NULL;
    if (rc == MESH_OK && !*is_saved && step_stays_behind_casts(s, cast)) {
        s->waiting_cast = cast;
        s->saves_waiting_cast = true;
        rc = step_commit(s);
        *is_saved = s->waiting_cast == NULL;
    }
    s->waiting_cast = NULL;
    s->saves_waiting_cast = false;
    /* The cast is already accepted, so this wait only slows its sender down. */
    if (rc == MESH_OK && *is_saved)
        (void)step_await_casts(s, cast, CAST_OUTBOX_WINDOW, cast->timeout_ms);
    return rc;
}

static bool step_must_split(const struct step *s)
{
    const bool is_due = atomic_load_explicit(&s->gate->has_replied, memory_order_relaxed) ||
                        (s->has_sent && !actor_is_typed(s->coroutine->self.actor));
    return is_due && s->phase == STEP_OPEN && s->may_split && step_certain_failure(s) == MESH_OK;
}

int step_on_suspend(struct worker *w, struct coroutine *c, const struct dispatch *call)
{
    struct step *s = c->step;
    if (s->phase == STEP_LOADING)
        return MESH_OK;
    gate_note_effect(c);
    const bool splits = step_must_split(s);
    const uint64_t version = s->gate->version.count;
    if (splits)
        (void)step_save_part(s);
    s->is_split = s->is_split || s->gate->version.count != version;
    if (call != NULL && (splits || output_may_precede(s->gate, call))) {
        gate_wait(s->gate, w, c);
        s->gate->process.receivers = 0;
    } else if (s->delivery != NULL && s->delivery->kind == LETTER_REMINDER) {
        /* The handler may now act outside Mesh, so the changes of earlier reminders must be saved first. */
        gate_wait(s->gate, w, c);
    }
    int rc = call != NULL ? output_await_casts(s->gate, w, c, call, 0) : MESH_OK;
    if (rc == MESH_OK && call != NULL)
        rc = output_admit_call(w, c, call);
    if (rc == MESH_OK && (s->has_sent || output_is_held(s)) && actor_is_typed(c->self.actor))
        step_watch_wait(s);
    return rc;
}

/* ---- Waiting ---- */

/* Release: pairs with the acquire in step_borrow, so that the borrower sees all data of the step. */
void step_lend(struct step *s)
{
    atomic_store_explicit(&s->gate->lent_step, s, memory_order_release);
}

struct step *step_borrow(struct gate *g)
{
    return atomic_exchange_explicit(&g->lent_step, NULL, memory_order_acquire);
}

/* Spinning is enough, because a borrower keeps the step only for a few sends. */
void step_take_back(struct step *s)
{
    while (step_borrow(s->gate) == NULL)
        sched_yield();
}

int step_pause(struct worker *w, struct coroutine *c, _Atomic uint32_t *is_woken, uint64_t *pause_ns)
{
    enum { STEP_PAUSE_MIN_NS = 100000, STEP_PAUSE_MAX_NS = 8000000 };
    _Atomic uint32_t never_woken = false;
    const uint64_t length_ns = max_u64(*pause_ns, STEP_PAUSE_MIN_NS);
    *pause_ns = min_u64(2 * length_ns, STEP_PAUSE_MAX_NS);
    if (w == NULL) {
        wait_on_word(is_woken != NULL ? is_woken : &never_woken, false, clock_now_ns() + length_ns);
        return MESH_OK;
    }
    if (!coroutine_reserve(w))
        return limit_refuse(w->runtime->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    coroutine_set_deadline(w, c, clock_now_ns() + length_ns);
    coroutine_suspend(w, c, WAIT_BLOCKING);
    return MESH_OK;
}

/* ---- Digests ----
 *
 * A digest distinguishes the changes of a handler from those of init and restore in the same step. */

int step_peek_state(struct step *s, mesh_buf *state)
{
    struct coroutine *c = s->coroutine;
    const bool has_reason = c->self.reason.data != NULL;
    const int rc = callback_snapshot(c, state);
    if (!has_reason)
        payload_drop(&c->self.reason);
    return rc;
}

uint64_t step_hash_state(struct step *s)
{
    LOCAL_BUF(state);
    return step_peek_state(s, &state) == MESH_OK ? gate_hash(s->gate, mesh_buf_bytes(&state)) : 0;
}

static uint64_t step_hash_in_user_code(struct step *s)
{
    (void)user_end(s->coroutine);
    const uint64_t hash = step_hash_state(s);
    user_begin(s->coroutine->worker);
    return hash;
}

/* Whether an extra snapshot may be taken for a digest. A program may count the calls of a hand-written snapshot
 * function, so only a strict test adds one call to each activation. */
static bool step_may_add_snapshot(const struct step *s)
{
    const mesh_module *module = &actor_module(s->coroutine->self.actor)->declared;
    const mesh_module_details *details = mesh_module_details_(module->shape);
    const struct simulation *test = s->gate->runtime->simulation;
    return module->fields != NULL || (details != NULL && details->try_state != NULL) ||
           (test != NULL && test->is_strict);
}

struct step_digest step_digest_rows(const struct gate *g)
{
    return (struct step_digest){.rows = rows_are_changed(g->rows) ? rows_position_of(g->rows).changes : NULL,
                                .table_bytes = g->overlay != NULL ? g->overlay->batch_bytes : 0};
}

struct step_digest step_take_digest(struct step *s)
{
    struct step_digest digest = step_digest_rows(s->gate);
    digest.is_saved = s->gate->process.has_snapshot && digest.rows == NULL && digest.table_bytes == 0;
    if (s->gate->process.has_snapshot)
        digest.state_hash = s->gate->hash;
    else if (s->undo != NULL)
        digest.state_hash = s->undo->before.state_hash;
    else if (step_may_add_snapshot(s))
        digest.state_hash = step_hash_in_user_code(s);
    return digest;
}

bool step_has_changed(struct step *s, const struct step_digest *before)
{
    const bool has_saved = s->is_split || s->has_committed;
    const struct step_digest now = step_digest_rows(s->gate), since = has_saved ? (struct step_digest){0} : *before;
    if (s->void_error != MESH_OK)
        return false;
    if (now.rows != since.rows || now.table_bytes != since.table_bytes || (s->is_split && before->is_saved))
        return true;
    const uint64_t hash = before->state_hash != 0 ? step_hash_in_user_code(s) : 0;
    return hash != 0 && hash != before->state_hash;
}
