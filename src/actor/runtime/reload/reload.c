/* The switch of a process to another version of its module: see reload.h. Runs on the process's coroutine, apart from
 * the pass over idle processes. */
#include "actor/runtime/reload/reload.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/process_replace.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "base/term/local_buf.h"
#include "base/term/snapshot.h"
#include "base/util/container_of.h"

static int reload_take_snapshot(struct coroutine *c, mesh_buf *out)
{
    int rc = callback_snapshot(c, out);
    if (rc == MESH_OK)
        rc = term_check_snapshot(mesh_buf_bytes(out));
    if (rc != MESH_OK)
        process_blame(&c->self, "snapshot", rc, NULL);
    return rc;
}

/* ---- Speculations ---- */

static void reload_begin_speculation(struct coroutine *c, struct reload_speculation *spec)
{
    *spec = (struct reload_speculation){.outer = c->speculation, .first_serial = runtime_ref(c->self.runtime)};
    c->speculation = spec;
}

static void reload_end_speculation(struct coroutine *c, enum callback callback, int rc)
{
    struct reload_speculation *spec = c->speculation;
    user_begin(c->worker);
    if (rc != MESH_OK) {
        callback_withdraw_requests(c);
        (void)reload_timers_withdraw(c, spec);
        if (c->step == NULL && actor_has_transfers(c->self.actor))
            c->self.runtime->fetches.withdraw(c);
    } else if (callback == IN_REPLACING_RESTORE) {
        ties_resume(c); /* do this first, since it may move the new timers */
        reload_timers_replace(c->self.runtime, c->self.actor, spec);
    }
    (void)user_end(c);
    free(spec->timers);
    c->speculation = spec->outer;
}

int reload_try_start(struct coroutine *c, enum callback callback, mesh_term snapshot)
{
    struct reload_speculation spec;
    reload_begin_speculation(c, &spec);
    const int rc = callback_start(c, callback, &snapshot);
    reload_end_speculation(c, callback, rc);
    return rc;
}

/* Tests a new version's snapshot until it has succeeded once, and terminates the new state if it fails. Otherwise it
 * might first run in a drain, when every node has the new code. Relaxed: the flag orders no other data. */
static int reload_try_snapshot(struct coroutine *c, struct module_version *v)
{
    uint8_t space[MESSAGE_INLINE];
    if (atomic_load_explicit(&v->has_saved, memory_order_relaxed))
        return MESH_OK;
    LOCAL_BUF(snapshot);
    const int rc = reload_take_snapshot(c, &snapshot);
    if (rc == MESH_OK)
        atomic_store_explicit(&v->has_saved, true, memory_order_relaxed);
    else
        callback_terminate(c, IN_REPLACED_TERMINATE, process_atom_term("reload", space));
    return rc;
}

int reload_try_restore(struct coroutine *c, struct module_version *v, mesh_term snapshot)
{
    struct actor *a = c->self.actor;
    const bool traps = actor_has_flag(a, ACTOR_TRAPS);
    struct reload_speculation spec;
    assert(instance_of(a)->state == NULL);
    reload_begin_speculation(c, &spec);
    struct savepoint_speculation *savepoint = c->step != NULL ? coroutine_step_ops(c)->begin_speculation(c) : NULL;
    int rc =
        instance_create_state(c, v) ? v->module.ops.restore(&c->self, instance_of(a)->state, snapshot) : MESH_ENOMEM;
    (void)user_end(c);
    if (rc == MESH_OK && c->self.is_reloading)
        rc = reload_try_snapshot(c, v);
    if (rc == MESH_OK) {
        atomic_store_explicit(&v->has_accepted, true, memory_order_relaxed);
    } else {
        actor_trap_exits(a, traps);
        state_pins_free_state(c->self.runtime, instance_of(a)->state);
        instance_of(a)->state = NULL;
    }
    reload_end_speculation(c, c->self.callback, rc);
    if (savepoint != NULL)
        coroutine_step_ops(c)->end_speculation(c, savepoint, rc == MESH_OK);
    user_begin(c->worker);
    return rc;
}

/* ---- The switch ---- */

/* Switches the process to the version v, or leaves it on its old one, and counts the outcome. */
static void reload_try_version(struct coroutine *c, struct module_version *v)
{
    LOCAL_BUF(snapshot);
    callback_mark_step(c); /* mark the step even if only the old version's snapshot runs */
    const bool is_taken = reload_take_snapshot(c, &snapshot) == MESH_OK;
    const bool has_switched =
        is_taken && process_replace_state(c, mesh_buf_term(&snapshot), REPLACE_RELOAD, v) == MESH_OK;
    if (!has_switched && coroutine_void_error(c) != MESH_OK)
        return;
    if (!has_switched && is_taken)
        atomic_store_explicit(&v->has_refused, true, memory_order_relaxed);
    user_begin(c->worker);
    if (!has_switched) {
        versions_note_refusal(c->self.runtime, v, c->self.actor, payload_term(&c->self.reason));
        payload_drop(&c->self.reason);
    }
    instance_settle(c, has_switched ? NULL : v);
    (void)user_end(c);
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

enum fate reload_switch(struct coroutine *c, struct actor *a, struct message *m)
{
    struct module_version *v = versions_newest(a->class->module);
    struct reloads *r = c->self.runtime->reloads;
    struct reload_running running = {.actor = a, .began_ns = c->worker->now_ns};
    assert(instance_version(a) != NULL && instance_version(a) != v);
    spin_lock(&r->lock);
    list_append(&r->switches, &running.link);
    spin_unlock(&r->lock);
    reload_try_version(c, v);
    spin_lock(&r->lock);
    list_unlink(&running.link);
    spin_unlock(&r->lock);
    /* A speculation that cannot be undone has made the step void. */
    return process_after_handler(c->self.runtime, c, a, m, coroutine_void_error(c));
}

/* ---- Before a message ---- */

/* A node that drains after a fatal signal makes no switch: the new code may be at fault. */
bool reload_is_due(struct runtime *rt, const struct actor *a)
{
    const struct module *m = a->class->module;
    const struct version_use *use = &instance_of(a)->use;
    const struct module_version *newest = versions_newest(m);
    return use->runs != newest && use->runs != NULL && use->refused != newest && versions_can_switch(m) &&
           !actor_has_flag(a, ACTOR_ENDING | ACTOR_SUPERSEDED) &&
           !atomic_load_explicit(&rt->stopping, memory_order_relaxed) && !crash_has_happened(rt);
}

enum { RELOAD_HAS_WAITED = 1 }; /* the code of the MESSAGE_RELOAD that has waited for the deferred replies */

/* Drops or delays a MESSAGE_RELOAD, unless the process can switch now. Only one such message at a time waits for the
 * deferred replies. Like a MESSAGE_RELEASE, it is sent again after the last of them. */
static bool reload_postpones(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct instance *instance = instance_of(a);
    if (m->code == RELOAD_HAS_WAITED)
        instance->is_parked = false;
    const bool is_due = reload_is_due(rt, a);
    if (is_due && !deferred_reply_is_owed(rt, a))
        return false;
    if (!is_due || instance->is_parked) {
        message_unref(rt, c->worker, m);
        return true;
    }
    m->code = RELOAD_HAS_WAITED;
    instance->is_parked = deferred_reply_delay_release(rt, c->worker, a, m);
    return instance->is_parked;
}

bool reload_intercept(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    struct runtime *rt = c->self.runtime;
    *fate = ACTOR_KEPT;
    if (m->kind == MESSAGE_RELOAD)
        return reload_postpones(c, a, m);
    if (!reload_is_due(rt, a) || !message_has_trait(m, FOLLOWS_RELOAD) || deferred_reply_is_owed(rt, a) ||
        lease_has_expired(&rt->lease, c->worker->now_ns))
        return false;
    struct message *reload = message_get(&rt->messages, &c->worker->messages);
    if (reload == NULL)
        return false;
    reload->kind = MESSAGE_RELOAD;
    process_put_back(c, a, m);
    *fate = process_admit(c->worker, c, a, reload);
    return true;
}

/* ---- The pass that makes idle processes switch after a reload ----
 *
 * A node has one such job. Reloads during a pass cause one more pass. The message does not count as a use, so it does
 * not delay passivation, and only running processes get one. */

enum {
    RELOAD_SWEEP_CHUNK = 16,  /* processes that a step looks at */
    RELOAD_SWEEP_SHARDS = 64, /* empty shards that a step skips */
};

static bool reload_sweep_selects(const struct actor *a)
{
    const struct module *m = a->class->module;
    const struct module_version *v = a->class->reloadable ? instance_version(a) : NULL;
    return v != NULL && v != versions_newest(m) && versions_can_switch(m);
}

/* Visits the next chunk of the current shard, backwards like a shard_scan. Returns whether it had any process. */
static bool reload_sweep_chunk(struct runtime *rt, struct worker *w, struct reloads *r)
{
    const struct signal reload = {.kind = MESSAGE_RELOAD};
    uint64_t numbers[RELOAD_SWEEP_CHUNK];
    uint32_t seen = 0, count = 0;
    struct local_shard *local = shard_lock(r->capability, r->shard);
    if (r->place > local->count)
        r->place = local->count;
    for (; r->place > 0 && seen < RELOAD_SWEEP_CHUNK; seen++) {
        const struct actor *a = local->actors[--r->place];
        if (reload_sweep_selects(a))
            numbers[count++] = actor_number(a);
    }
    spin_unlock(&local->lock);
    for (uint32_t i = 0; i < count; i++) /* without memory, the process switches at its next message */
        (void)(w != NULL ? signal_push(rt, w, numbers[i], &reload) : signal_send(rt, numbers[i], &reload));
    return seen > 0;
}

static void reload_sweep_go_to(struct reloads *r, struct capability *cap, uint32_t shard)
{
    const bool is_past_end = cap != NULL && shard == cap->shards;
    r->capability = is_past_end ? cap->next : cap;
    r->shard = is_past_end ? 0 : shard;
    r->place = UINT32_MAX;
}

/* Acquire: pairs with the increment in reload_start_sweep, so that the pass sees the versions of these requests. */
static void reload_sweep_begin_pass(struct runtime *rt, struct reloads *r)
{
    r->served = atomic_load_explicit(&r->requests, memory_order_acquire);
    reload_sweep_go_to(r, rt->capabilities, 0);
}

static bool reload_sweep_step(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    struct reloads *r = rt->reloads;
    bool found = false;
    (void)job;
    for (int i = 0; i < RELOAD_SWEEP_SHARDS && !found && r->capability != NULL; i++) {
        found = reload_sweep_chunk(rt, w, r);
        if (r->place == 0)
            reload_sweep_go_to(r, r->capability, r->shard + 1);
    }
    if (r->capability != NULL && !atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return false;
    uint32_t served = r->served;
    /* Release: passes the job and its cursor on to the next request. */
    if (atomic_compare_exchange_strong_explicit(&r->requests, &served, 0, memory_order_release, memory_order_relaxed))
        return true;
    reload_sweep_begin_pass(rt, r);
    return false;
}

void reload_start_sweep(struct runtime *rt)
{
    struct reloads *r = rt->reloads;
    if (atomic_fetch_add_explicit(&r->requests, 1, memory_order_acq_rel) != 0)
        return;
    r->job = (struct sweep_job){.step = reload_sweep_step};
    reload_sweep_begin_pass(rt, r);
    sweep_start(rt, &r->job);
}
