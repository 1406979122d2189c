/* Rolling a durable step back while its activation continues: see undo.h. */
#include "actor/durable/undo.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/pending_output.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/tables/overlay.h"
#include "actor/durable/tables/tables.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/failure.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/process_replace.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"

/* ---- Savepoints ---- */

struct savepoint savepoint_of(const struct gate *g)
{
    return (struct savepoint){.rows = rows_position_of(g->rows),
                              .posts = g->process.posts != NULL ? g->process.posts->steps_last : NULL,
                              .generation = g->overlay != NULL ? g->overlay->generation : 0};
}

/* Replaces the overlay with an empty one. It first waits for the earlier saves, after which the store has all saved
 * rows of the old overlay. Returns false if one of those saves was refused. */
static bool undo_reset_tables(struct step *s, uint64_t generation)
{
    struct gate *g = s->gate;
    struct overlay *old = g->overlay;
    gate_wait(g, s->coroutine->worker, s->coroutine);
    if (gate_is_stale(g))
        return false;
    struct overlay *empty = overlay_create(&g->runtime->durable->cache, generation);
    spin_lock(&g->lock);
    g->overlay = empty;
    spin_unlock(&g->lock);
    overlay_free(old);
    return true;
}

/* Undoes what user code has done to posts, rows and tables since the savepoint. May suspend. False: the step is
 * void. */
static bool undo_roll_back(struct step *s, const struct savepoint *point)
{
    struct gate *g = s->gate;
    if (s->void_error == MESH_ENOSTORE) /* the refused module version needs tables, which this store lacks */
        s->void_error = MESH_OK;
    if (s->checks != NULL && g->overlay != NULL)
        tables_forget_types(g);
    schemas_drop_checks(s);
    if (g->process.posts != NULL)
        posts_truncate(g->process.posts, point->posts != NULL ? point->posts : &g->process.posts->steps);
    rows_roll_back(g->rows, point->rows);
    if (g->overlay == NULL || s->void_error != MESH_OK)
        return s->void_error == MESH_OK;
    tables_end_step(g);
    const bool has_changed = gate_has_table_changes(g) || g->overlay->generation != point->generation;
    if (has_changed && !undo_reset_tables(s, point->generation))
        s->void_error = MESH_ENOTSAVED;
    return s->void_error == MESH_OK;
}

/* ---- Speculations ---- */

struct savepoint_speculation {
    struct savepoint point;
    struct gate_list output; /* a copy of the step's output list, of which only the end and the size are used */
    bool is_replaced;        /* the value of delivery.is_replaced at the savepoint */
};

struct savepoint_speculation *savepoint_begin_speculation(struct coroutine *c)
{
    struct step *s = c->step;
    struct savepoint_speculation *spec = must_calloc(1, sizeof *spec);
    assert(!gate_has_table_changes(s->gate));
    spec->point = savepoint_of(s->gate);
    spec->is_replaced = s->delivery != NULL && s->delivery->is_replaced;
    spin_lock(&s->gate->lock);
    spec->output = s->gate->current;
    spin_unlock(&s->gate->lock);
    return spec;
}

void savepoint_end_speculation(struct coroutine *c, struct savepoint_speculation *spec, bool accepted)
{
    struct step *s = c->step;
    if (!accepted) {
        gate_discard_output_after(s->gate, c->worker, &spec->output);
        if (s->delivery != NULL)
            s->delivery->is_replaced = spec->is_replaced;
        (void)undo_roll_back(s, &spec->point);
    }
    if (s->gate->overlay != NULL)
        tables_forget_types(s->gate);
    free(spec);
}

/* ---- Refusals ---- */

enum { UNDO_OBJECT_BYTES = 16 << 10 };

/* Takes an image of the state's struct. It is unknown if the struct is too large, or a task may be writing to it. */
static void undo_take_image(const struct step *s, struct undo_image *image)
{
    struct actor *a = s->coroutine->self.actor;
    const mesh_bytes object = {actor_module_state(a), actor_module(a)->ops.state_size};
    if (object.data == NULL || object.len > UNDO_OBJECT_BYTES || state_pins_has(s->gate->runtime, object.data)) {
        image->len = 0;
    } else if (object.len > 0 && object.len <= sizeof image->bytes) {
        image->len = object.len;
        copy_few(image->bytes, object.data, object.len);
    } else {
        image->len = sizeof(uint64_t);
        store_le64(image->bytes, gate_hash(s->gate, object));
    }
}

static void undo_attach(struct step *s)
{
    s->undo = s->undo_space;
    s->coroutine->speculation = &s->undo->speculation;
}

void undo_begin(struct step *s)
{
    struct gate *g = s->gate;
    struct undo *u = s->undo_space;
    u->speculation = (struct reload_speculation){0};
    u->before = step_digest_rows(g);
    u->forgets = s->coroutine->self.requests.forget;
    u->ends = s->coroutine->self.requests.stop;
    undo_take_image(s, &u->image);
    u->before.state_hash = g->process.has_snapshot ? g->hash : step_hash_state(s);
    u->follows_work =
        !g->process.has_snapshot && (u->before.rows != NULL || u->before.table_bytes != 0 || gate_has_output(g));
    /* The savepoint of a first step was taken before the load, and so lacks the generation of the tables. */
    if (!g->process.has_snapshot && !u->follows_work)
        *s->begun = savepoint_of(g);
    undo_attach(s);
}

void undo_end(struct step *s)
{
    if (s->timers != NULL) {
        free(s->timers);
        s->timers = NULL;
    }
    if (s->undo == NULL)
        return;
    reload_timers_free(s->gate->runtime, &s->undo->speculation);
    s->undo = NULL;
    s->coroutine->speculation = NULL;
}

/* Whether the handler has changed the saved fields, rows, tables or timers. */
static bool undo_changes_data(struct step *s)
{
    const struct step_digest *before = &s->undo->before, now = step_digest_rows(s->gate);
    const struct reload_speculation *spec = &s->undo->speculation;
    if (spec->timers != NULL || spec->cancelled != NULL || now.rows != before->rows ||
        now.table_bytes != before->table_bytes)
        return true;
    return s->coroutine->self.requests.access != ACCESS_READS &&
           (before->state_hash == 0 || step_hash_state(s) != before->state_hash);
}

/* Whether a refusal by the running handler undoes its changes. */
static bool undo_follows_refusal(const struct step *s)
{
    const struct coroutine *c = s->coroutine;
    return s->undo != NULL && !delivery_is_repeatable(s) && c->self.callback == IN_HANDLER &&
           actor_is_typed(c->self.actor) &&
           !hazard_is_on_purpose(&actor_module(c->self.actor)->declared, HAZARD_COMMITTED_REFUSAL);
}

/* Whether a refused step has anything to undo, which is then logged. The refusal itself forgets a tentative process. */
static bool undo_finds_change(struct step *s)
{
    const struct coroutine *c = s->coroutine;
    if (s->void_error != MESH_OK || (c->self.requests.notes & NOTED_CRASH) != 0)
        return false;
    const bool is_stored =
        s->gate->hash != 0 && s->gate->process.defaults == NULL && !actor_is_tentative(c->self.actor);
    const bool deletes = c->self.requests.forget && !s->undo->forgets && is_stored;
    const bool has_changed = s->has_sent || deletes || ties_have_changed(c->self.actor) || undo_changes_data(s);
    if (has_changed)
        step_warn_of_refusal(s);
    return has_changed;
}

bool undo_is_needed(struct step *s)
{
    if (!undo_follows_refusal(s))
        return false;
    (void)user_end(s->coroutine);
    const bool is_needed = undo_finds_change(s);
    user_begin(s->coroutine->worker);
    return is_needed;
}

void undo_note_refusal(const struct coroutine *c, const struct message *m)
{
    if (c != NULL && c->step != NULL && c->current == m && undo_follows_refusal(c->step))
        c->step->has_refused = true;
}

void undo_on_refusal(struct step *s)
{
    mesh_process *self = &s->coroutine->self;
    if (self->requests.roll_back || !undo_finds_change(s)) {
        s->has_refused = false;
        return;
    }
    (void)process_set_reason(self, mesh_constant("{:refused, nil}")); /* this short reason needs no allocation */
    self->requests.roll_back = true;
}

/* Whether the state must be restored from the store. If the step has changed rows, tables or timers, the state may
 * record that behind a pointer, where no comparison sees it. A method that only fails keeps its unsaved members, as in
 * a process that is not durable. There are two exceptions: those members may record a message that is now withdrawn, or
 * the failure may have dropped the request on which a tentative process depends (serve.c). */
static bool undo_must_restore(struct step *s)
{
    const struct coroutine *c = s->coroutine;
    if (c->self.requests.access == ACCESS_READS)
        return false;
    const struct undo_image *before = &s->undo->image;
    struct undo_image now;
    undo_take_image(s, &now);
    const bool is_known = before->len > 0 && now.len > 0;
    const bool differs = is_known && (now.len != before->len || memcmp(now.bytes, before->bytes, now.len) != 0);
    const bool may_keep = !c->self.requests.roll_back && !s->has_sent && !actor_is_tentative(c->self.actor);
    if (actor_is_typed(c->self.actor) ? differs && !may_keep : differs || !is_known)
        return true;
    return undo_changes_data(s);
}

/* Returns the step's output, rows and tables to its last save. */
static bool undo_take_back(struct step *s, bool restores)
{
    struct coroutine *c = s->coroutine;
    if (!s->undo->follows_work) {
        gate_undo_output(s->gate, c->worker);
        output_clear(s);
        s->has_sent = false;
    }
    if (actor_has_clients(c->self.actor))
        c->self.runtime->clients.on_undo(c, restores);
    return s->undo->follows_work || undo_roll_back(s, s->begun);
}

/* Whether the first step of an activation can be undone without undoing its init or restore. The store has neither
 * their output and rows nor a state that they have changed. And the work of init can be saved only with its state,
 * which a failed step must not save. */
static bool undo_spares_start(struct step *s, bool restores)
{
    const bool is_stored = s->gate->hash != 0;
    if (s->undo->follows_work)
        return is_stored && !restores && !s->has_sent && !undo_changes_data(s);
    return !restores || (is_stored && s->undo->before.state_hash == s->gate->hash);
}

bool undo_in_place(struct step *s, const struct undo_refusal *refusal)
{
    struct coroutine *c = s->coroutine;
    struct actor *a = c->self.actor;
    /* Without a baseline, the state counts as changed. */
    if (s->undo == NULL) {
        *s->undo_space = (struct undo){.speculation.timers = s->timers};
        undo_attach(s);
        s->timers = NULL;
    }
    struct undo *u = s->undo;
    const bool restores = refusal->ends_chain || undo_must_restore(s);
    LOCAL_BUF(saved);
    if (!s->gate->process.has_snapshot && !undo_spares_start(s, restores))
        return false;
    /* The undo withdraws all requests of the handler. An earlier request to forget is renewed below, but only a new run
     * of restore can renew a request to stop. A failed delivery attempt renews no request. */
    const bool forgets = u->forgets && (s->delivery == NULL || s->must_forget);
    if (u->ends && !restores && !forgets)
        return false;
    /* A restore would fail the deferred replies of a plain module. It may hold them anywhere, and would not expect that
     * while it runs. */
    if (restores && !actor_is_typed(a) && actor_has_deferred(a))
        return false;
    callback_withdraw_requests(c);
    user_begin(c->worker);
    const bool has_cancelled = reload_timers_withdraw(c, &u->speculation);
    reload_timers_resume(c->self.runtime, &u->speculation);
    (void)user_end(c);
    if (!has_cancelled || (restores && !durable_read_state(c, &saved)) || !undo_take_back(s, restores))
        return false;
    undo_end(s);
    ties_undo(c);
    /* A new process is not saved now, but by its next step. */
    s->ran_user_code = s->ran_user_code && s->gate->hash != 0;
    if (restores && (process_replace_state(c, mesh_buf_term(&saved), REPLACE_UNDO, NULL) != MESH_OK ||
                     s->void_error != MESH_OK || c->self.requests.stop))
        return false;
    if (forgets)
        c->self.requests.forget = c->self.requests.stop = true;
    return true;
}

void undo_abandon(struct step *s)
{
    struct coroutine *c = s->coroutine;
    if (s->undo == NULL || !actor_is_typed(c->self.actor))
        return;
    user_begin(c->worker);
    (void)reload_timers_withdraw(c, &s->undo->speculation);
    (void)user_end(c);
}

/* Whether a repeat of the call would be refused too. */
static bool undo_is_final(mesh_term outcome)
{
    unsigned status = 0;
    return mesh_match(outcome, "{:error, ~u, _}", &status) != MESH_OK || (status != 429 && status < 500);
}

/* A client's key is used up if its handler has had a lasting effect. But if a repeat may succeed, it must be able to
 * finish the work, as after a crash. Another caller's refusal is stored, so that a late repeat cannot succeed.
 * keys_store_reply leaves out a temporary one. */
static bool undo_uses_key(const struct step *s, mesh_term outcome)
{
    return !s->is_of_client || s->has_committed ||
           (s->gate->effect_step == s->gate->step && s->gate->hash != 0 && undo_is_final(outcome));
}

void undo_reply(struct step *s, const struct undo_refusal *refusal)
{
    struct message *call = refusal->call;
    if (call == NULL)
        return;
    gate_add_reply(s->gate, call);
    if (call->once == MESSAGE_ONCE_KEY && call->error == MESH_OK && refusal->uses_key)
        keys_store_reply(s->gate, s->coroutine->worker, call);
}

bool undo_refuse(struct step *s, struct message *m, int rc, struct undo_refusal *refusal)
{
    struct coroutine *c = s->coroutine;
    uint8_t space[MESSAGE_INLINE];
    LOCAL_BUF(reply);
    /* The error of an overdue process may be caused by its interruption. */
    const bool is_overdue = actor_is_overdue(c->self.actor);
    if (s->delivery != NULL || (is_overdue && !c->self.requests.roll_back))
        return false;
    if (s->reason.data != NULL)
        (void)process_set_reason(&c->self, s->reason); /* this short reason needs no allocation */
    if (!failure_spares_process(c, m, rc, &reply))
        return false;
    mesh_term outcome = reply.len > 0 ? mesh_buf_term(&reply) : process_reason_of(c, rc, space);
    /* A call is first answered with a refusal, which ends a client's join at once. An error may replace that below. */
    if (m != NULL && m->kind == MESSAGE_CALL)
        ticket_answer_on(c->self.runtime, c->worker, (mesh_from){m, ticket_value(m)},
                         reply.len > 0 ? outcome : mesh_constant("{:error, nil}"));
    struct message *call = refusal->call = gate_take_reply(s->gate);
    if (call != NULL && s->has_refused && c->self.requests.roll_back && reply.len > 0) {
        outcome = payload_term(&call->reply);
    } else if (call != NULL) { /* the handler may have replied before it failed */
        payload_drop(&call->reply);
        const bool is_set = payload_set(&call->reply, call->inline_reply, outcome) == MESH_OK;
        call->error = is_set && reply.len > 0 ? MESH_OK : MESH_ECRASHED;
        call->is_temporary = c->self.requests.roll_back && ticket_is_temporary(c->self.requests.status);
    }
    refusal->uses_key = undo_uses_key(s, outcome);
    s->has_refused = false;
    payload_drop(&c->self.reason);
    /* A deferred reply that is still owed would report the undone work as done. */
    const bool may_owe_reply = m == NULL && s->handles_call && call == NULL;
    const bool is_known = s->gate->process.has_snapshot || (s->undo != NULL && !actor_is_tentative(c->self.actor));
    refusal->may_continue = is_known && !s->is_undone && !may_owe_reply && !is_overdue;
    uint64_t next_ms;
    const bool has_next = m != NULL && m->kind == MESSAGE_INFO && reload_timers_find_next(c, m, &next_ms);
    refusal->ends_chain = failure_resumes_timers(c, m, has_next ? &next_ms : NULL);
    if (m != NULL)
        message_unref(c->self.runtime, c->worker, m);
    return true;
}
