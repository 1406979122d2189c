/* Snapshots that have arrived from other nodes, and are on their way into the store.
 *
 * Tasks save them, so the cluster's runner never waits for the store, and a handover shares commits. Whatever depends
 * on such a snapshot waits for it instead: the start of its process, the release of its shard, and the acknowledgement
 * to its sender. Delaying that bounds the number of arrivals, since a sender limits what is unacknowledged.
 * Thread-safe. */
#ifndef ACTOR_STATE_ARRIVALS_H
#define ACTOR_STATE_ARRIVALS_H

#include <pthread.h>
#include <stdatomic.h>

#include <mesh/module.h>

#include "actor/runtime/process/fate.h"
#include "actor/state/saved.h"
#include "base/util/list.h"

struct actor;
struct coroutine;
struct message;
struct runtime;

/* The caller sets the public fields, and keeps the struct and its views valid until `done`. */
struct arrival {
    mesh_store_key key;
    struct saved_state state;
    void (*save)(struct arrival *arrival); /* runs in a task, unless the state is only a beacon */
    void (*done)(struct arrival *arrival); /* must not block */

    /* The remaining fields are private to arrivals.c. */
    struct list pending;                    /* in arrivals->pending */
    struct list barriers;                   /* the barriers for which this is the last arrival to await */
    struct arrivals_capability *capability; /* counts the pending arrivals of its capability */
    struct actor *starting;                 /* the process that waits to start, owned until it is scheduled; or NULL */
    struct arrival *next;                   /* the next arrival in its strand */
};

struct arrivals {
    _Atomic uint64_t count;          /* written under the lock; its release publishes the saves to a reader of 0 */
    pthread_mutex_t lock;            /* a leaf lock; guards the fields below and the private ones of each arrival */
    struct arrivals_strand *strands; /* created by the first arrival */
    uint32_t strand_count;
    struct list pending; /* oldest first */
    struct list capabilities;
};

void arrivals_init(struct arrivals *s);
void arrivals_fini(struct arrivals *s);

/* Like state_adopt on a node with a store, but never waits. `done` may run before it returns. */
void arrivals_save(struct runtime *rt, struct arrival *arrival);

/* Calls fn(arg) once all earlier arrivals are done, now or from a task. It calls fn at once if no pending arrival
 * belongs to `capability`; NULL stands for any. fn must not block. */
void arrivals_call_after(struct runtime *rt, const char *capability, void (*fn)(void *arg), void *arg);

/* Whether any arrival is still waiting to be saved. */
static inline bool arrivals_are_pending(const struct arrivals *s)
{
    return atomic_load_explicit(&s->count, memory_order_acquire) > 0;
}

/* Whether an arrival of a process, or of any process of a module, is still waiting to be saved. */
bool arrivals_has(struct runtime *rt, const mesh_store_key *key);
bool arrivals_has_module(struct runtime *rt, const char *capability, const char *module);

/* Implements state_ops.defer_start: a process with arrivals waits without a stack, since their saves need stacks. */
bool arrivals_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

#endif
