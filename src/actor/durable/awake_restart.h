/* Restarts the `.awake` processes that the store marks as running (actor/state/awake_mark.h), when their shards arrive.
 *
 * A background job finds them, and due.h wakes them. The scan is repeated until they all run, since a
 * start can fail. A quarantined process is left out. A durable process changes its mark in its own steps, so the mark
 * is saved with the state that a caller has seen. */
#ifndef ACTOR_DURABLE_AWAKE_RESTART_H
#define ACTOR_DURABLE_AWAKE_RESTART_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/scheduler/background.h"

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;

struct awake_scans {
    struct background job;
    _Atomic uint32_t passes; /* since the last request; sequentially consistent */
};

void awake_init_scans(struct awake_scans *scans, struct runtime *rt);

/* Requests a scan, because shards have arrived. Thread-safe. */
void awake_request_scan(struct runtime *rt);

/* ---- In a step of a durable process ---- */

/* Updates the mark, before the state of an `.awake` process is saved. Errors: MESH_ENOMEM. */
int awake_end_step(struct coroutine *c, struct actor *a);

/* Starts the module of a marked, dormant process for the MESSAGE_DUE m. Returns false if it has left m to the caller.
 * Otherwise *alive is whether the actor still exists. */
bool awake_restart(struct coroutine *c, struct actor *a, struct message *m, bool *alive);

/* Schedules the restart of an ending process that keeps its mark, as after a crash. */
void awake_on_exit(struct runtime *rt, struct actor *a, const struct gate *g);

#endif
