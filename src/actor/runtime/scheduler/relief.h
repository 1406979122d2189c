/* Relief from memory pressure: passivates the longest idle processes that lose nothing by it, when pressure.h asks for
 * that.
 *
 * Passivation runs in *rounds* on worker 0. A list in the order of use, as in lru.h, would cost every process memory
 * and every start a lock. So a round scans the pid table: first to count the processes by age, and then to ask the
 * oldest. It goes on to younger ones if too many decline, and returns the freed pages to the kernel (trim.h). */
#ifndef ACTOR_RUNTIME_SCHEDULER_RELIEF_H
#define ACTOR_RUNTIME_SCHEDULER_RELIEF_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/os/os_usage.h"

struct actor;
struct relief_round;
struct runtime;
struct wait_group;
struct worker;

/* A measurement, with the marks of pressure.h. */
struct relief_cause {
    struct os_room room;
    uint64_t low_bytes, reserve_bytes;
    uint64_t running; /* the processes that do not wait for a place */
};

/* All zeros is the initial state. The atomics other than wants_round are relaxed, because they are estimates. */
struct relief {
    uint64_t mark_bytes; /* the room below which the next round begins without a pause; under pressure.lock */

    /* A measurement sets the flag, and the end of the round clears it. Each is a release that hands the next two fields
     * to the other side, which acquires them. */
    _Atomic bool wants_round;
    struct relief_cause cause; /* the measurement that has asked for the round */
    bool has_grown;            /* the room in `cause` was below mark_bytes */
    _Atomic uint64_t pause_ns; /* until this time, a round begins only if the memory in use has grown */

    _Atomic uint64_t progress_ns; /* when a process was last being passivated, or started as a candidate */
    /* Until this time, it is worth waiting for busy candidates; 0 if a round has found none. */
    _Atomic uint64_t patience_ns;
    _Atomic uint64_t spared; /* the processes that have declined for a lasting reason in this round */

    struct relief_round *round; /* owned, or NULL; worker 0 only */
};

void relief_fini(struct relief *r);

/* Asks for a round if the room is low, and it has shrunk since the last round began or the pause is over. Returns
 * whether it has asked. Under pressure.lock. */
bool relief_request(struct relief *r, const struct relief_cause *now, uint64_t now_ns);

/* Advances the round, and returns whether one is still running. `waiting` counts the processes that wait for a place.
 * Worker 0, between handlers. */
bool relief_turn(struct worker *w, uint32_t waiting);

/* Whether passivation can be expected to free more memory soon. This and the next two are thread-safe. */
bool relief_may_succeed(const struct relief *r, uint64_t now_ns);

/* These record that memory has become short, and that a process starts in spite of the shortage. */
void relief_note_shortage(struct relief *r, uint64_t now_ns);
void relief_note_start(struct relief *r, const struct actor *a, uint64_t now_ns);

/* Whether the process must decline a request to passivate, whose wait group is `group` (may be NULL). It must if the
 * request is from a round, and the process has a message or would lose more than its pid. Owner only. */
bool relief_spares(struct runtime *rt, struct actor *a, const struct wait_group *group);

#endif
