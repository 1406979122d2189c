/* Snapshots that have arrived from other nodes, and are on their way into the store.
 *
 * Tasks save these snapshots, so the cluster's runner never waits for the store, and the saves of a hand-off share
 * commits. Whatever depends on such a snapshot waits for it instead: the start of its process, the release of its
 * shard, and the acknowledgement to its sender. Delaying the acknowledgement bounds the number of arrivals, since a
 * sender limits what is unacknowledged. Thread-safe. */
#ifndef ACTOR_STATE_ARRIVALS_H
#define ACTOR_STATE_ARRIVALS_H

#include <pthread.h>
#include <stdatomic.h>

#include <mesh/module.h>

#include "actor/runtime/process/fate.h"
#include "actor/state/version.h"
#include "base/util/list.h"

struct actor;
struct coroutine;
struct message;
struct runtime;

/* A snapshot to be saved. The caller sets the first four fields, and keeps what they point to valid until `done`. */
struct arrival {
    mesh_store_key key;
    struct saved_state state;
    void (*save)(struct arrival *arrival); /* saves the state, in a task; skipped if there is no snapshot */
    void (*done)(struct arrival *arrival); /* called last, and may free the arrival; must not block */

    /* The remaining fields are private to arrivals.c. */
    struct list pending;                    /* in arrivals->pending */
    struct list barriers;                   /* the callbacks that wait for this arrival and all earlier ones */
    struct arrivals_capability *capability; /* counts the pending arrivals of its capability */
    struct actor *starting;                 /* the process that waits for this save to start, or NULL; owned here */
    struct arrival *next;                   /* the next arrival in its strand */
};

struct arrivals {
    _Atomic uint64_t count;          /* the number of pending arrivals; a thread that reads 0 sees all their saves */
    pthread_mutex_t lock;            /* a leaf lock; guards the fields below and the private ones of each arrival */
    struct arrivals_strand *strands; /* the queues of arrivals; the first arrival creates them */
    uint32_t strand_count;
    struct list pending; /* the arrivals that are not saved yet, oldest first */
    struct list capabilities;
};

void arrivals_init(struct arrivals *s);
void arrivals_fini(struct arrivals *s);

/* Saves a snapshot from another node in the store, in the background. `done` may run before this returns. */
void arrivals_save(struct runtime *rt, struct arrival *arrival);

/* Calls fn(arg) once all earlier arrivals are saved, either now or from a task. If `capability` is not NULL and none of
 * them belongs to it, the call is made at once. fn must not block. */
void arrivals_call_after(struct runtime *rt, const char *capability, void (*fn)(void *arg), void *arg);

/* Whether any arrival is still waiting to be saved. */
static inline bool arrivals_are_pending(const struct arrivals *s)
{
    return atomic_load_explicit(&s->count, memory_order_acquire) > 0;
}

/* Whether an arrival of a process, or of any process of a module, is still waiting to be saved. */
bool arrivals_has(struct runtime *rt, const mesh_store_key *key);
bool arrivals_has_module(struct runtime *rt, const char *capability, const char *module);

/* Implements state_ops.defer_start. The process waits without a coroutine, because the save needs a free one. */
bool arrivals_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

#endif
