/* The beacon by which a built-in store remembers that an `.awake` process is running. With it, the process is restarted
 * after its node was killed, or was the last to stop (actor/durable/awake_restart.h).
 *
 * The beacon is a row of the part STORE_AWAKE with an empty name, and is never due. Its value is {Restarts, At}: the
 * number of restarts in quick succession, and the Unix time in ms of the last. A restart is counted before the module
 * runs, and too many delay the next. A clean stop or a move clears the count. So a process that kills its node without
 * a crash report cannot keep it down.
 *
 * Older versions ignore the row. They may leave it behind, which costs one needless restart. */
#ifndef ACTOR_STATE_AWAKE_BEACON_H
#define ACTOR_STATE_AWAKE_BEACON_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct actor;
struct coroutine;
struct message;
struct runtime;

enum {
    AWAKE_FREE_RESTARTS = 8, /* then the interval is a second, and doubles */
    AWAKE_AFTER_CRASH_MS = 1000,
    AWAKE_DELAY_MAX_MS = 3600000,
    AWAKE_STABLE_MS = 60000, /* a restart that comes this much later than it could starts a new count */
};

/* An earlier release may save nil for a process that moves to it, under the version 2. The versions of a durable awake
 * process begin above that, so that the store refuses it. */
enum { AWAKE_FIRST_VERSION = 3 };

struct awake_beacon {
    uint64_t restarts, at_ms;
};

/* An unreadable value counts as a new beacon. */
struct awake_beacon awake_beacon_read(mesh_bytes value);
int awake_beacon_write(struct awake_beacon beacon, mesh_buf *value);

/* Returns how long the next restart has to wait. */
uint64_t awake_beacon_delay_ms(struct awake_beacon beacon, uint64_t now_ms);

/* Returns the beacon with one more restart. */
struct awake_beacon awake_beacon_restarted(struct awake_beacon beacon, uint64_t now_ms);

/* Whether an ending process keeps its beacon, because it ends only with its node or its hold of the shard. */
bool awake_beacon_stays(const struct coroutine *c, struct actor *a);

/* Save the beacon of a starting process that is not durable, and update or delete that of an ending one. They wait for
 * the store, log a failure, and do nothing unless the module is `.awake` and the store is built in. */
void awake_beacon_on_start(struct coroutine *c, struct actor *a);
bool awake_beacon_on_end(struct coroutine *c, struct actor *a);

/* Implements state_ops.on_dropped: a process that has crashed keeps its beacon, and is restarted. */
void awake_beacon_after_end(struct runtime *rt, struct actor *a, const struct message *failed,
                            const struct message *refused);

#endif
