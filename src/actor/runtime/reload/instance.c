/* The forwarding callbacks of a reloadable node's modules, and the choice of a version at a start: see instance.h. */
#include "actor/runtime/reload/instance.h"

#include <stdlib.h>

#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/guard.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"

enum { INSTANCE_RESTORES_MAX = 8 }; /* the most versions that are offered one snapshot at a start */

/* ---- The state ---- */

bool instance_create_state(struct coroutine *c, struct module_version *v)
{
    struct actor *a = c->self.actor;
    const uint32_t guard_bytes = guard_bytes_of_instance(c->self.runtime);
    const size_t bytes = v->module.ops.state_size + guard_bytes;
    void *state = calloc(1, bytes > 0 ? bytes : 1);
    instance_set(a, v, state != NULL && bytes == 0 ? (void *)((uintptr_t)state | ACTOR_NO_STATE) : state);
    if (state != NULL && guard_bytes != 0)
        guard_arm(a);
    return state != NULL;
}

void instance_drop_state(struct runtime *rt, struct actor *a)
{
    state_pins_free_state(rt, instance_of(a)->state);
    instance_set(a, NULL, NULL);
}

void instance_settle(struct coroutine *c, struct module_version *refused)
{
    struct actor *a = c->self.actor;
    const struct version_use use = {instance_version(a), refused};
    const struct module_version *newest = versions_count(a->class->module, &instance_of(a)->use, use);
    if (newest != use.runs && newest != refused && versions_can_switch(a->class->module))
        (void)signal_send(c->self.runtime, actor_number(a), &(struct signal){.kind = MESSAGE_RELOAD});
}

void instance_end(struct runtime *rt, struct actor *a)
{
    struct instance *instance = instance_of(a);
    if (instance->use.runs != NULL)
        (void)versions_count(a->class->module, &instance->use, (struct version_use){0});
    instance_drop_state(rt, a);
    instance->is_parked = false;
}

/* ---- Starts ---- */

static int instance_end_start(mesh_process *self, struct module_version *refused, int rc)
{
    if (rc == MESH_OK)
        instance_settle(self->coroutine, refused);
    else
        instance_drop_state(self->runtime, self->actor);
    return rc;
}

static int instance_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct module_version *v = version_serving_from(versions_newest(self->actor->class->module));
    int rc = instance_create_state(self->coroutine, v) ? MESH_OK : MESH_ENOMEM;
    (void)state;
    if (rc == MESH_OK && v->module.ops.init != NULL)
        rc = v->module.ops.init(self, instance_of(self->actor)->state, init_arg);
    return instance_end_start(self, NULL, rc);
}

/* Whether the result of a restore says that the snapshot does not fit. Any other failure, such as that of a call, may
 * be transient, and an earlier version could misread what this one has written. */
static bool instance_is_refusal(const mesh_process *self, int rc)
{
    if (coroutine_void_error(self->coroutine) != MESH_OK)
        return false;
    /* An error from mesh_crash or an exception is a refusal, unless a callee has crashed or refused. */
    if (rc == MESH_ECRASHED)
        return self->reason.data != NULL && mesh_match(payload_term(&self->reason), "{:refused, _}") != MESH_OK;
    return rc == MESH_ENOMATCH || rc == MESH_EINVAL || rc == MESH_EBADTERM || rc == MESH_EBADJSON ||
           rc == MESH_ETOOBIG || rc == MESH_ENOROW || rc == MESH_ENOSTORE;
}

/* Offers a snapshot that `newest` has refused to the earlier versions, so that an id which was passivated during a
 * reload fares like one that was running. Keeps the first reason if none accepts it. */
__attribute__((noinline, cold)) static bool instance_fall_back(struct coroutine *c, struct module_version *newest,
                                                               mesh_term snapshot, int rc)
{
    mesh_process *self = &c->self;
    mesh_term reason = {0};
    struct module_version *v = newest;
    process_blame(self, "restore", rc, NULL);
    const bool is_kept = mesh_term_keep(payload_term(&self->reason), &reason) == MESH_OK;
    for (int i = 1; is_kept && instance_is_refusal(self, rc) && i < INSTANCE_RESTORES_MAX && v->previous != NULL; i++) {
        v = version_serving_from(v->previous);
        payload_drop(&self->reason);
        rc = reload_try_restore(c, v, snapshot);
    }
    if (rc == MESH_OK) {
        atomic_store_explicit(&newest->has_refused, true, memory_order_relaxed);
        versions_note_refusal(self->runtime, newest, self->actor, reason);
    } else if (reason.data != NULL) {
        (void)process_set_reason(self, reason);
    }
    mesh_term_release(&reason);
    return rc == MESH_OK;
}

static int instance_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    struct coroutine *c = self->coroutine;
    struct module_version *newest = versions_newest(self->actor->class->module);
    int rc = MESH_ENOMEM;
    (void)state;
    if (self->is_reloading) /* process_replace_state has chosen the version */
        return reload_try_restore(c, instance_version(self->actor), snapshot);
    if (newest->previous != NULL)
        rc = reload_try_restore(c, newest, snapshot);
    else if (instance_create_state(c, newest))
        rc = newest->module.ops.restore(self, instance_of(self->actor)->state, snapshot);
    if (newest->previous != NULL && instance_is_refusal(self, rc) && instance_fall_back(c, newest, snapshot, rc))
        return instance_end_start(self, newest, MESH_OK);
    return instance_end_start(self, NULL, rc);
}

/* ---- The other callbacks ---- */

static const mesh_module *instance_ops(const mesh_process *self)
{
    return &instance_version(self->actor)->module.ops;
}

static int instance_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)state;
    return instance_ops(self)->snapshot(self, instance_of(self->actor)->state, out);
}

static void instance_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state;
    if (instance_ops(self)->terminate != NULL)
        instance_ops(self)->terminate(self, instance_of(self->actor)->state, reason);
}

/* A version may add or remove any callback but snapshot and restore, and conflict only if it has one of those. */
void instance_wrap(mesh_module *ops)
{
    ops->state_size = 0;
    ops->init = instance_init;
    ops->terminate = instance_terminate;
    ops->snapshot = ops->snapshot != NULL ? instance_snapshot : NULL;
    ops->restore = ops->restore != NULL ? instance_restore : NULL;
}
