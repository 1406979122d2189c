/* Restarts awake processes: those with ties (actor/runtime/ties/ties.h), and those of `.awake` modules. */
#ifndef ACTOR_STATE_AWAKE_H
#define ACTOR_STATE_AWAKE_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/scheduler/background.h"

struct actor;
struct capability;
struct coroutine;
struct runtime;

/* Starts, in small batches, the awake processes that were running when their shard moved here. Does nothing if the
 * shard is not held, or is still guarded; call it again later. Call without a lock. */
void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard);

/* Leaves a beacon (awake.c) for the ending process, which starts it again at wake_ns. If that is 0, the caller must
 * arrange the start. */
void awake_set(struct coroutine *c, uint64_t wake_ns);

/* Clears the beacon of a process, and returns whether it had one. */
bool awake_clear(struct runtime *rt, struct actor *a);

/* Gives a starting process the ties of its snapshot or its beacon in memory. */
int awake_load_ties(struct runtime *rt, struct actor *a);

extern const struct background_type awake_alarms;

#endif
