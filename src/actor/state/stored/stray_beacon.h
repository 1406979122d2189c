/* Beacons of awake processes that an earlier release has saved as states.
 *
 * Up to 0.4, a running process without a snapshot moves with nil in its place, and the receiver may save that under the
 * lowest epoch. Since nil can be a real snapshot, it counts as such a beacon only if the store has no time for it, and
 * `restore` refuses it. The process then starts with `init`, and its next save replaces the nil. */
#ifndef ACTOR_STATE_STORED_STRAY_BEACON_H
#define ACTOR_STATE_STORED_STRAY_BEACON_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct coroutine;

/* Whether a stored state may be a beacon. epoch: its store epoch or its version; 0 if unknown. */
bool stray_beacon_is_possible(mesh_term state, uint64_t epoch);

/* Starts the process on c from its stored state. MESH_ENOPROCESS: `restore` has refused a possible beacon, which is
 * logged, and `init` may run. MESH_EINIT: it has failed for any other state. */
int stray_beacon_start(struct coroutine *c, mesh_term state, bool may_be_stray);

#endif
