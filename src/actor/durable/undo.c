/* Undoing a step that has failed over a client's value: see undo.h. */
#include "actor/durable/undo.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/tables/overlay.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/process/bad_value.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"

/* Returns the bytes of the state's struct, or none if they are too many or a task may be writing them. */
static mesh_bytes undo_object_of(const struct coroutine *c)
{
    struct actor *a = c->self.actor;
    const void *state = a->class->reloadable ? instance_of(a)->state : actor_state(a);
    const size_t len = actor_module(a)->ops.state_size;
    return (mesh_bytes){state,
                        state != NULL && len <= UNDO_OBJECT_BYTES && !state_pins_has(c->self.runtime, state) ? len : 0};
}

void undo_begin(struct coroutine *c, struct undo *u)
{
    struct gate *g = c->gate;
    const mesh_bytes object = undo_object_of(c);
    u->object_len = object.len;
    if (object.len > 0)
        memcpy(u->object, object.data, object.len);
    u->trial = (struct reload_trial){0};
    u->point = (struct reload_rollback_savepoint){.posts = g->posts != NULL ? g->posts->steps_last : NULL,
                                                  .rows = rows_position_of(g->rows),
                                                  .generation = g->overlay != NULL ? g->overlay->generation : 0};
    c->trial = &u->trial;
}

void undo_end(struct coroutine *c)
{
    struct undo *u = (struct undo *)c->trial;
    if (u == NULL)
        return;
    free(u->trial.timers);
    c->trial = NULL;
}

/* A step that has changed rows, tables or timers may have noted that behind a pointer, where no comparison sees it. */
static bool undo_shows_change(struct coroutine *c, const struct undo *u)
{
    struct gate *g = c->gate;
    if (u->object_len == 0 || !bytes_equal(undo_object_of(c), (mesh_bytes){u->object, u->object_len}) ||
        u->trial.timers != NULL || rows_are_changed(g->rows) || gate_has_table_changes(g))
        return true;
    LOCAL_BUF(state);
    const int rc = state_take_snapshot(c, c->self.actor, &state);
    payload_drop(&c->self.reason);
    return rc != MESH_OK || !gate_has_state(g, mesh_buf_bytes(&state));
}

/* Takes back the recorded step. False: the activation cannot continue, and may have lost its state. */
static bool undo_in_place(struct coroutine *c, bool *has_state)
{
    struct undo *u = (struct undo *)c->trial;
    struct gate *g = c->gate;
    struct actor *a = c->self.actor;
    const bool restores = c->self.access != ACCESS_READS && undo_shows_change(c, u);
    LOCAL_BUF(saved);
    /* Only a destructor would drop the deferred replies that the discarded state holds. */
    if (restores && !actor_is_typed(a) && atomic_load_explicit(&a->unreplied, memory_order_relaxed) > 0)
        return false;
    g->indivisible = true;
    c->self.stop = c->self.checkpoint = c->self.forget = false;
    user_begin(c->worker);
    const bool has_cancelled = reload_timers_cancel(c->self.runtime, &u->trial);
    (void)user_end(c);
    if (!has_cancelled || (restores && !durable_read_state(c, &saved)))
        return false;
    gate_undo_output(g, c->worker);
    if (actor_has_clients(a))
        c->self.runtime->clients.on_undo(c, restores);
    if (!reload_rollback_changes(c, &u->point))
        return false;
    undo_end(c);
    return !restores || reload_restore_state(c, mesh_buf_term(&saved), has_state);
}

/* Whether a repeat of the call would be refused too. */
static bool undo_is_final(mesh_term outcome)
{
    unsigned status = 0;
    return mesh_match(outcome, "{:error, ~u, _}", &status) == MESH_OK && status != 429 && status < 500;
}

/* A key is used up if its handler has had a lasting effect. But if a repeat may succeed, it must be able to finish the
 * work, as after a crash. */
static bool undo_uses_key(const struct gate *g, mesh_term outcome)
{
    return g->effect_step == g->step && undo_is_final(outcome);
}

/* Adds the outcome of the failed call to the step. */
static void undo_reply(struct coroutine *c, struct message *call, bool uses_key)
{
    if (call == NULL)
        return;
    gate_add_reply(c->gate, call);
    if (call->once == MESSAGE_ONCE_KEY && call->error == MESH_OK && uses_key && c->gate->hash != 0)
        keys_store_reply(c->gate, c->worker, call);
}

/* False: the actor is gone. */
static bool undo_by_ending(struct coroutine *c, const struct process_ending *e, struct message *call, bool uses_key)
{
    const struct state_ops *kind = coroutine_step_ops(c);
    c->step_error = MESH_OK;
    undo_end(c);
    gate_abort(c->gate, MESH_ECRASHED, e->reason);
    rows_roll_back(c->gate->rows, (struct rows_position){0});
    undo_reply(c, call, uses_key);
    (void)gate_save(c->gate, c->worker, &(struct gate_step){0}); /* without memory, the call fails below */
    struct gate *aborted = kind->abort(c, MESH_ECRASHED, e->reason);
    const bool gone = process_end(c->self.runtime, c->worker, c, c->self.actor, e);
    kind->finish_abort(aborted, c->worker);
    return !gone;
}

bool undo_step(struct coroutine *c, struct message *m, int rc, bool *alive)
{
    struct runtime *rt = c->self.runtime;
    struct gate *g = c->gate;
    uint8_t space[MESSAGE_INLINE];
    struct process_ending e = {
        .counter = COUNT_STOPS, .started = true, .reason = process_atom_term(mesh_error_name(rc), space)};
    LOCAL_BUF(refusal);
    if (g->delivery != NULL || actor_is_overdue(c->self.actor) || !bad_value_explains(c, m, rc, &refusal))
        return false;
    payload_drop(&c->self.reason);
    const mesh_term outcome = refusal.len > 0 ? mesh_buf_term(&refusal) : e.reason;
    const bool uses_key = undo_uses_key(g, outcome);
    if (m != NULL && m->kind == MESSAGE_CALL)
        ticket_answer_on(rt, c->worker, (mesh_from){m, ticket_value(m)}, outcome);
    struct message *call = gate_take_reply(g);
    if (call != NULL) { /* the handler may have replied before it failed */
        payload_drop(&call->reply);
        const bool is_set = payload_set(&call->reply, call->inline_reply, outcome) == MESH_OK;
        call->error = is_set && refusal.len > 0 ? MESH_OK : MESH_ECRASHED;
    }
    const bool may_owe_reply = m == NULL && call == NULL; /* which would report the undone work as done */
    if (m != NULL)
        message_unref(rt, c->worker, m);
    *alive = true;
    if (c->trial != NULL && !may_owe_reply && undo_in_place(c, &e.started)) {
        undo_reply(c, call, uses_key);
        return true;
    }
    *alive = undo_by_ending(c, &e, call, uses_key);
    return true;
}
