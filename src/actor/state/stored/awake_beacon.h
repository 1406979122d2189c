/* The beacon by which a built-in store remembers that a process is awake. With it, the process is restarted after its
 * node was killed, or was the last to stop (actor/durable/awake_restart.h). A process of an `.awake` module sets it at
 * its start. Any other process has it as long as it has saved ties, and changes both in one commit.
 *
 * The beacon is a row of the part STORE_AWAKE with an empty name, and is never due. Its value is {Restarts, At}: the
 * number of restarts in quick succession, and the Unix time in ms of the last. A restart is counted before the module
 * runs, and too many delay the next. A clean stop or a move clears the count. So a process that kills its node without
 * a crash report cannot keep it down. */
#ifndef ACTOR_STATE_STORED_AWAKE_BEACON_H
#define ACTOR_STATE_STORED_AWAKE_BEACON_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct coroutine;
struct message;

enum {
    AWAKE_FREE_RESTARTS = 8, /* this many restarts have no delay; the next waits a second, and that doubles */
    AWAKE_AFTER_CRASH_MS = 1000,
    AWAKE_DELAY_MAX_MS = 3600000,
    AWAKE_STABLE_MS = 60000, /* a restart that comes this long after it was allowed starts a new count */
};

/* A store may hold a stray nil (below) under the version 2. The versions of a durable awake process begin above that,
 * so that its own states are never taken for one. */
enum { AWAKE_FIRST_VERSION = 3 };

struct awake_beacon {
    uint64_t restarts, at_ms;
};

/* Decodes a beacon's row. An unreadable value counts as a new beacon. */
struct awake_beacon awake_beacon_read(mesh_bytes value);
int awake_beacon_write(struct awake_beacon beacon, mesh_buf *value);

/* Returns how long the next restart has to wait. */
uint64_t awake_beacon_delay_ms(struct awake_beacon beacon, uint64_t now_ms);

/* Returns the beacon with one more restart. */
struct awake_beacon awake_beacon_restarted(struct awake_beacon beacon, uint64_t now_ms);

/* These update both beacons of the process that c runs: the stored one, unless the process is durable, and the one in
 * the node's memory (awake.c). They wait for the store, and log a failure. awake_beacon_on_start returns false if m is
 * a MESSAGE_WAKE whose beacon is gone, because the process has stopped since it was sent. */
bool awake_beacon_on_start(struct coroutine *c, const struct message *m);
void awake_beacon_on_end(struct coroutine *c);

/* ---- Beacons that an earlier release has saved as states ----
 *
 * Releases up to 0.4 moved a running process without a snapshot as nil, which the receiver could save under the lowest
 * epoch. Since nil can be a real snapshot, it counts as such a beacon only if the store has no time for it, and
 * `restore` refuses it. The process then starts with `init`, and its next save replaces the nil. */

/* Whether a stored state may be such a stray beacon. `epoch` is its store epoch or its version, or 0 if that is
 * unknown. */
bool stray_beacon_is_possible(mesh_term state, uint64_t epoch);

/* Starts the process on c from its stored state. Returns MESH_ENOPROCESS if `restore` has refused a possible stray
 * beacon; that is logged, and `init` may run. Returns MESH_EINIT if `restore` has failed for any other state. */
int stray_beacon_start(struct coroutine *c, mesh_term state, bool may_be_stray);

#endif
