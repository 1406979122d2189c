/* Restarts the `.awake` processes that the store marks as running (actor/state/awake_mark.h), when their shards arrive.
 *
 * The scheduler of due work (due.h) runs the scan and wakes them. The scan is repeated until they all run, since a
 * start can fail. A quarantined process is left out. A durable process changes its mark in its own steps, so the mark
 * is saved with the state that a caller has seen. */
#ifndef ACTOR_DURABLE_AWAKE_RESTART_H
#define ACTOR_DURABLE_AWAKE_RESTART_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;

/* A zeroed struct has no scan to do. */
struct awake_scans {
    _Atomic bool requested; /* relaxed: the scheduler's lock orders it with the poll */
    uint64_t next_ns;       /* of a repeated scan, or 0. This and the next field: only the running poll */
    uint64_t backoff_ms;
};

/* Requests a scan with the next poll. Thread-safe. */
void awake_request_scan(struct runtime *rt);

/* Scans the store if that is due, and returns the time of the next scan, or UINT64_MAX. Blocks; only for the poll. */
uint64_t awake_scan(struct runtime *rt);

/* ---- In a step of a durable process ---- */

/* Updates the mark, before the state of an `.awake` process is saved. Errors: MESH_ENOMEM. */
int awake_end_step(struct coroutine *c, struct actor *a);

/* Starts the module of a marked, dormant process for the MESSAGE_DUE m. Returns false if it has left m to the caller.
 * Otherwise *alive is whether the actor still exists. */
bool awake_restart(struct coroutine *c, struct actor *a, struct message *m, bool *alive);

/* Schedules the restart of an ending process that keeps its mark, as after a crash. */
void awake_on_exit(struct runtime *rt, struct actor *a, const struct gate *g);

#endif
