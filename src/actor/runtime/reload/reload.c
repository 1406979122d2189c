/* The switch of a process to another version of its module: see reload.h. Runs on the process's coroutine. */
#include "actor/runtime/reload/reload.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/term/snapshot.h"
#include "base/util/container_of.h"

enum reload_phase reload_phase_of(const struct runtime *rt, uint64_t number)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.reload == RELOAD_NONE || c->self.runtime != rt || actor_number(c->self.actor) != number)
        return RELOAD_NONE;
    return c->self.reload;
}

static int reload_take_snapshot(struct coroutine *c, struct actor *a, mesh_buf *out)
{
    c->callback = true;
    int rc = instance_version(a)->module.ops.snapshot(&c->self, instance_of(a)->state, out);
    c->callback = false;
    if (rc == MESH_OK)
        rc = term_check_snapshot(mesh_buf_bytes(out));
    if (rc != MESH_OK)
        process_blame(&c->self, "snapshot", rc, NULL);
    return rc;
}

/* Runs terminate for a state that the process gives up while it keeps running. */
static void reload_terminate(struct coroutine *c, struct actor *a)
{
    const mesh_module *ops = &actor_module(a)->ops;
    void *state = a->class->reloadable ? instance_of(a)->state : actor_state(a);
    uint8_t space[MESSAGE_INLINE];
    assert(c->self.reload == RELOAD_RESTORE);
    c->self.reload = RELOAD_TERMINATE;
    if (ops->terminate != NULL)
        ops->terminate(&c->self, state, process_atom_term("reload", space));
}

/* ---- Trials ---- */

/* Tries the snapshot of a new version until it has succeeded once, and terminates the new state if it fails. Otherwise
 * it might first run at a drain, when every node has the new code. Relaxed: the flag orders no other data. */
static int reload_try_snapshot(struct coroutine *c, struct actor *a)
{
    struct module_version *v = instance_version(a);
    if (atomic_load_explicit(&v->has_saved, memory_order_relaxed))
        return MESH_OK;
    LOCAL_BUF(snapshot);
    const int rc = reload_take_snapshot(c, a, &snapshot);
    if (rc == MESH_OK)
        atomic_store_explicit(&v->has_saved, true, memory_order_relaxed);
    else
        reload_terminate(c, a);
    return rc;
}

/* Runs state_ops.end_trial from user code. */
static bool reload_end_trial_step(struct coroutine *c, bool accepted)
{
    (void)user_end(c);
    const bool is_undone = coroutine_step_ops(c)->end_trial(c, accepted);
    user_begin(c->worker);
    return is_undone;
}

/* Takes back the requests of a restore that has failed, and frees its state. */
static void reload_undo_restore(struct coroutine *c, uint16_t flags)
{
    struct actor *a = c->self.actor;
    (void)reload_timers_cancel(c->self.runtime, c->trial);
    if (c->gate == NULL && actor_has_transfers(a))
        c->self.runtime->fetches.withdraw(c);
    c->self.stop = c->self.checkpoint = c->self.forget = false;
    if ((flags & ACTOR_TRAPS) != 0)
        atomic_fetch_or_explicit(&a->flags, ACTOR_TRAPS, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_TRAPS, memory_order_relaxed);
    state_pins_free_state(c->self.runtime, instance_of(a)->state);
    instance_of(a)->state = NULL;
}

int reload_try_restore(struct coroutine *c, struct module_version *v, mesh_term snapshot, bool *is_undone)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const uint16_t flags = atomic_load_explicit(&a->flags, memory_order_relaxed);
    struct reload_trial trial = {.first_serial = runtime_ref(rt)};
    struct reload_trial *outer = c->trial; /* of a merge, or of a start that may yet fall back to `init` */
    assert((outer == NULL || c->self.reload == RELOAD_NONE) && instance_of(a)->state == NULL);
    c->trial = &trial;
    if (c->gate != NULL)
        coroutine_step_ops(c)->begin_trial(c);
    int rc =
        instance_create_state(c, v) ? v->module.ops.restore(&c->self, instance_of(a)->state, snapshot) : MESH_ENOMEM;
    if (rc == MESH_OK && c->self.reload == RELOAD_RESTORE)
        rc = reload_try_snapshot(c, a);
    if (rc != MESH_OK)
        reload_undo_restore(c, flags);
    else if (c->self.reload == RELOAD_RESTORE || outer != NULL)
        reload_timers_replace(rt, a, &trial);
    if (rc == MESH_OK)
        atomic_store_explicit(&v->has_accepted, true, memory_order_relaxed);
    free(trial.timers);
    *is_undone = c->gate == NULL || reload_end_trial_step(c, rc == MESH_OK);
    c->trial = outer;
    return rc;
}

/* ---- The switch ---- */

/* The parts of a process that belong to one version of its state. */
struct reload_side {
    struct module_version *version;
    void *state;
    mesh_term *unknown_fields; /* typed_state.h */
};

/* Gives the process another side, and returns its previous one. */
static struct reload_side reload_exchange(struct actor *a, struct reload_side side)
{
    struct reload_side previous = {instance_version(a), instance_of(a)->state, NULL};
    instance_set(a, side.version, side.state);
    if (a->relations != NULL) {
        previous.unknown_fields = a->relations->unknown_fields;
        a->relations->unknown_fields = side.unknown_fields;
    }
    return previous;
}

/* Runs the old terminate, and frees the old state. */
static void reload_retire(struct coroutine *c, struct actor *a, struct reload_side old)
{
    const struct reload_side fresh = reload_exchange(a, old);
    reload_terminate(c, a);
    (void)reload_exchange(a, fresh);
    state_pins_free_state(c->self.runtime, old.state);
}

/* Leaves the process on the version v or on its old one. False: its activation cannot continue. Runs as user code. */
static bool reload_replace_state(struct coroutine *c, struct actor *a, struct module_version *v, mesh_term snapshot)
{
    /* The sweep skips a process without a version. */
    const struct reload_side old = reload_exchange(a, (struct reload_side){.version = v});
    bool is_undone;
    c->self.reload = RELOAD_RESTORE;
    const int rc = reload_try_restore(c, v, snapshot, &is_undone);
    if (rc == MESH_OK) {
        reload_retire(c, a, old);
    } else {
        process_blame(&c->self, "restore", rc, NULL);
        (void)reload_exchange(a, old);
        if (is_undone)
            atomic_store_explicit(&v->has_refused, true, memory_order_relaxed);
    }
    c->self.reload = RELOAD_NONE;
    return is_undone;
}

/* Counts the outcome of an attempt to switch to v. */
static void reload_conclude(struct coroutine *c, struct actor *a, struct module_version *v)
{
    struct runtime *rt = c->self.runtime;
    const bool has_switched = instance_version(a) == v;
    if (!has_switched) {
        versions_note_refusal(rt, v, a, payload_term(&c->self.reason));
        payload_drop(&c->self.reason);
    }
    instance_settle(c, has_switched ? NULL : v);
}

/* An element of reloads->switches, on the stack of the switch. */
struct reload_running {
    struct list link;
    struct actor *actor;
    uint64_t began_ns;
};

bool reload_find_switch(struct runtime *rt, uint64_t began_ns, mesh_reason *process)
{
    struct reloads *r = rt->reloads;
    spin_lock(&r->lock);
    const struct reload_running *oldest =
        list_is_empty(&r->switches) ? NULL : container_of(r->switches.next, struct reload_running, link);
    struct actor *a = oldest != NULL && oldest->began_ns <= began_ns ? oldest->actor : NULL;
    if (a != NULL)
        (void)snprintf(process->text, sizeof process->text, "%.100s %.100s %.*s", a->class->capability->name,
                       a->class->module->ops.name, a->id_len < 100 ? a->id_len : 100, actor_id(a));
    spin_unlock(&r->lock);
    return a != NULL;
}

bool reload_switch(struct coroutine *c, struct actor *a, struct message *m)
{
    struct module_version *v = versions_newest(a->class->module);
    struct reloads *r = c->self.runtime->reloads;
    struct reload_running running = {.actor = a, .began_ns = c->worker->now_ns};
    assert(c->self.reload == RELOAD_NONE && instance_version(a) != NULL && instance_version(a) != v);
    LOCAL_BUF(snapshot);
    spin_lock(&r->lock);
    list_append(&r->switches, &running.link);
    spin_unlock(&r->lock);
    c->current = NULL;
    c->deadline_ns = 0;
    c->interrupted = false;
    user_begin(c->worker);
    const bool continues =
        reload_take_snapshot(c, a, &snapshot) != MESH_OK || reload_replace_state(c, a, v, mesh_buf_term(&snapshot));
    if (continues)
        reload_conclude(c, a, v);
    (void)process_after_user(c);
    spin_lock(&r->lock);
    list_unlink(&running.link);
    spin_unlock(&r->lock);
    if (continues && actor_has_clients(a))
        c->self.runtime->clients.on_reload(c, instance_version(a) == v);
    /* A trial that cannot be undone has made the step void. */
    return process_after_handler(c->self.runtime, c, a, m, coroutine_void_error(c));
}

/* ---- Restoring the saved state ---- */

static bool reload_restore_instance(struct coroutine *c, struct actor *a, mesh_term snapshot)
{
    const struct reload_side old = reload_exchange(a, (struct reload_side){.version = instance_version(a)});
    bool is_undone;
    const bool is_restored = reload_try_restore(c, old.version, snapshot, &is_undone) == MESH_OK;
    if (is_restored)
        reload_retire(c, a, old);
    else
        (void)reload_exchange(a, old);
    return is_restored;
}

/* The actor has room for one state, so the old one ends first, and no task may be left that uses it. */
static bool reload_restore_in_actor(struct coroutine *c, struct actor *a, mesh_term snapshot, bool *has_state)
{
    struct reload_trial trial = {.first_serial = runtime_ref(c->self.runtime)};
    reload_terminate(c, a);
    if (state_pins_has(c->self.runtime, actor_state(a))) {
        *has_state = false;
        return false;
    }
    state_pins_reset(c->self.runtime, a);
    c->self.reload = RELOAD_RESTORE;
    c->trial = &trial;
    *has_state = a->class->module->ops.restore(&c->self, actor_state(a), snapshot) == MESH_OK;
    c->trial = NULL;
    reload_timers_replace(c->self.runtime, a, &trial);
    return *has_state;
}

bool reload_restore_state(struct coroutine *c, mesh_term snapshot, bool *has_state)
{
    struct actor *a = c->self.actor;
    c->deadline_ns = 0;
    c->self.access = ACCESS_NONE;
    c->self.reload = RELOAD_RESTORE;
    user_begin(c->worker);
    const bool is_restored = a->class->reloadable ? reload_restore_instance(c, a, snapshot)
                                                  : reload_restore_in_actor(c, a, snapshot, has_state);
    (void)process_after_user(c);
    c->self.reload = RELOAD_NONE;
    if (is_restored && actor_has_clients(a))
        c->self.runtime->clients.on_reload(c, true);
    return is_restored && coroutine_void_error(c) == MESH_OK && !c->self.stop;
}

/* ---- Before a message ---- */

/* A node that drains after a fatal signal makes no switches, since the new code may have caused it. */
static bool reload_is_due(struct runtime *rt, const struct actor *a)
{
    const struct module *m = a->class->module;
    const struct version_use *use = &instance_of(a)->use;
    const struct module_version *newest = versions_newest(m);
    return use->runs != newest && use->runs != NULL && use->refused != newest && versions_can_switch(m) &&
           (atomic_load_explicit(&a->flags, memory_order_relaxed) & (ACTOR_ENDING | ACTOR_SUPERSEDED)) == 0 &&
           !atomic_load_explicit(&rt->stopping, memory_order_relaxed) && !crash_has_happened(rt);
}

/* Acquire: pairs with the release by the thread that sent the last reply, which may have used the state. */
static bool reload_owes_reply(const struct actor *a)
{
    return atomic_load_explicit(&a->unreplied, memory_order_acquire) > 0;
}

/* Disposes of a MESSAGE_RELOAD, unless the process can switch now. One at a time waits for the deferred replies, and
 * comes again after the last, like a request to release the process. */
static bool reload_postpones(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct instance *instance = instance_of(a);
    if (m->ref != 0)
        instance->is_parked = false;
    const bool is_due = reload_is_due(rt, a);
    if (is_due && !reload_owes_reply(a))
        return false;
    if (!is_due || instance->is_parked) {
        message_unref(rt, c->worker, m);
        return true;
    }
    m->ref = 1; /* marks the one that has waited */
    instance->is_parked = deferred_reply_delay_release(rt, c->worker, a, m);
    return instance->is_parked;
}

bool reload_intercept(struct coroutine *c, struct actor *a, struct message *m, bool *alive)
{
    struct runtime *rt = c->self.runtime;
    *alive = true;
    if (m->kind == MESSAGE_RELOAD)
        return reload_postpones(c, a, m);
    if (!reload_is_due(rt, a) || !message_has_trait(m, FOLLOWS_RELOAD) || reload_owes_reply(a) ||
        lease_has_expired(&rt->lease, c->worker->now_ns))
        return false;
    struct message *reload = message_get(&rt->messages, &c->worker->messages);
    if (reload == NULL)
        return false;
    reload->kind = MESSAGE_RELOAD;
    process_put_back(c, a, m);
    *alive = process_admit(c->worker, c, a, reload);
    return true;
}
