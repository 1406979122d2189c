/* The state of a process on a reloadable node: a separate allocation, with the version of the module that owns it.
 *
 * A class fixes the size of its actors, so on such a node it reserves a struct instance instead of a state. The
 * callbacks of the registered module are forwarders, which the rest of the runtime calls like those of any module. They
 * ignore their `state` argument, and run as user code. Only the handlers, including `conflict`, have no forwarders:
 * process.c calls those of the process's version directly. */
#ifndef ACTOR_RUNTIME_RELOAD_INSTANCE_H
#define ACTOR_RUNTIME_RELOAD_INSTANCE_H

#include <stdatomic.h>
#include <stdbool.h>

#include <mesh/module.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/reload/versions.h"

struct coroutine;

/* Owner only, except that the sweep reads `version` under the shard's lock. */
struct instance {
    _Atomic(struct module_version *) version; /* the version whose callbacks run; NULL until the module starts */
    void *state;
    /* How the process is counted (versions.h); this differs from `version` during a start or a switch. */
    struct version_use use;
    bool is_parked; /* a MESSAGE_RELOAD waits for the process's deferred replies */
};

/* Returns the instance of an actor whose class is reloadable. */
static inline struct instance *instance_of(const struct actor *a)
{
    return (struct instance *)(a + 1);
}

static inline struct module_version *instance_version(const struct actor *a)
{
    return atomic_load_explicit(&instance_of(a)->version, memory_order_relaxed);
}

/* Sets the version and the state that the following callbacks use. */
static inline void instance_set(struct actor *a, struct module_version *v, void *state)
{
    atomic_store_explicit(&instance_of(a)->version, v, memory_order_relaxed);
    instance_of(a)->state = state;
}

/* Gives the running process a zeroed state of the version v, without freeing its previous one. Without memory it
 * returns false; the process then has the version v and a NULL state. */
bool instance_create_state(struct coroutine *c, struct module_version *v);

/* Counts the process under the version that it runs. refused: the version to which it could not switch, or NULL. Sends
 * it a MESSAGE_RELOAD if there is an even newer version. Runs as user code. */
void instance_settle(struct coroutine *c, struct module_version *refused);

/* Both free the state, if there is one. instance_end is for the end of the activation, and also updates the counts. */
void instance_drop_state(struct runtime *rt, struct actor *a);
void instance_end(struct runtime *rt, struct actor *a);

/* Replaces the callbacks and the state size of a registered module with the forwarders. */
void instance_wrap(mesh_module *ops);

#endif
