/* Replacing the state of a running process, for a reload, an undone step or a merge. Runs on its coroutine. */
#include "actor/runtime/process/process_replace.h"

#include <assert.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/runtime.h"

/* Fails the deferred replies of a state in C that an undo discards. In C++, its destructor does that. A move or a
 * reload that has waited for them can then go on. */
static void process_drop_deferred(struct coroutine *c)
{
    struct actor *a = c->self.actor;
    if (!actor_has_deferred(a) || mesh_shape_is_typed_(actor_module(a)->declared.shape))
        return;
    deferred_reply_retry_releases(c->self.runtime, c->worker, a, NULL);
    deferred_reply_fail_all(c->self.runtime, c->worker, a);
}

/* The parts of a process that are swapped when it switches between its old and its new state. */
struct process_side {
    struct module_version *version;
    void *state;
    mesh_term *unknown_fields; /* restored fields that the module does not know: typed_state.h */
};

/* Swaps in another version and state, and returns the previous ones. */
static struct process_side process_exchange(struct actor *a, struct process_side side)
{
    struct process_side previous = {instance_version(a), instance_of(a)->state, NULL};
    instance_set(a, side.version, side.state);
    if (a->relations != NULL) {
        previous.unknown_fields = a->relations->unknown_fields;
        a->relations->unknown_fields = side.unknown_fields;
    }
    return previous;
}

/* Restores the new state while the old one still exists. Terminates the old one on success, and otherwise keeps it. */
static int process_replace_beside(struct coroutine *c, mesh_term snapshot, struct module_version *v, mesh_term reason)
{
    struct actor *a = c->self.actor;
    const struct process_side old = process_exchange(a, (struct process_side){.version = v});
    const int rc = callback_start(c, IN_REPLACING_RESTORE, &snapshot);
    const struct process_side fresh = process_exchange(a, old);
    if (rc != MESH_OK)
        return rc;
    deferred_reply_give_back(c->self.runtime, c->worker, a, false);
    callback_terminate(c, IN_REPLACED_TERMINATE, reason);
    (void)process_exchange(a, fresh);
    state_pins_free_state(c->self.runtime, old.state);
    return MESH_OK;
}

/* Terminates the old state, and then restores the new one. A merge needs this order: to the module it looks like an end
 * and a start, so terminate may release a resource that restore acquires again. */
static int process_replace_in_place(struct coroutine *c, mesh_term snapshot, enum replacement why, mesh_term reason)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    callback_terminate(c, why == REPLACE_MERGE ? IN_TERMINATE : IN_REPLACED_TERMINATE, reason);
    c->self.is_terminated = true;
    /* A task of the undone step may still use the state. */
    if (why == REPLACE_UNDO && state_pins_has(rt, actor_state(a)))
        return MESH_ESTUCK;
    if (a->class->reloadable)
        instance_drop_state(rt, a);
    state_pins_reset(rt, a);
    const int rc = reload_try_start(c, IN_REPLACING_RESTORE, snapshot);
    c->self.is_terminated = rc != MESH_OK;
    return rc;
}

int process_replace_state(struct coroutine *c, mesh_term snapshot, enum replacement why, struct module_version *v)
{
    struct actor *a = c->self.actor;
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = process_atom_term(why == REPLACE_MERGE ? "shutdown" : "reload", space);
    assert(c->self.callback == IN_RUNTIME && (v != NULL) == (why == REPLACE_RELOAD));
    /* The new state is expected to set the old timers again, with two exceptions: a timer may have served only a
     * deferred reply, or a state that has lost a merge. */
    const bool expects_renewal = why != REPLACE_MERGE && !actor_has_deferred(a);
    if (why != REPLACE_RELOAD) /* after a reload, the old state may stay */
        deferred_reply_give_back(c->self.runtime, c->worker, a, false);
    if (why == REPLACE_UNDO)
        process_drop_deferred(c);
    struct reload_timers *held = reload_timers_detach_held(a);
    c->current = NULL;
    c->deadline_ns = 0;
    c->interrupted = false;
    c->self.requests.access = ACCESS_NONE;
    c->self.is_reloading = why != REPLACE_MERGE;
    const int rc = a->class->reloadable && why != REPLACE_MERGE
                       ? process_replace_beside(c, snapshot, v != NULL ? v : instance_version(a), reason)
                       : process_replace_in_place(c, snapshot, why, reason);
    c->self.is_reloading = false;
    if (rc == MESH_OK)
        reload_timers_end_held(c, held, expects_renewal);
    else
        reload_timers_attach_held(a, held);
    if (actor_has_clients(a))
        c->self.runtime->clients.on_reload(c, rc == MESH_OK);
    return rc;
}
