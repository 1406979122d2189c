/* Memory pressure: keeps a node that gets ever new ids within the memory that its program may use.
 *
 * The *capacity* is the resident memory at which the program would reach its first limit, and the *room* is what is
 * left of it (base/util/os/os_usage.h). The node asks the kernel instead of counting, because a state may own any
 * memory, and the limit is shared with the rest of the program and its other nodes. A start of a process measures the
 * room, but only if it could have run low since the last measurement. Worker 0 does so too, for processes that grow.
 *
 * A sixteenth of the capacity and 24 MiB are the *reserve*, for the work of the running processes.
 *
 *    room below                                   the node
 *    a quarter of the capacity, or two reserves   passivates the longest idle processes that lose nothing by it
 *    the reserve                                  starts a process only in the place of one that has ended
 *    half of the reserve                          starts none
 *
 * The last two lines differ because the allocators reuse memory that they cannot return to the kernel. Under an rlimit,
 * passivation begins earlier.
 *
 * Passivation runs in *rounds* on worker 0. A list in the order of use, as in lru.h, would cost every process memory
 * and every start a lock. So a round scans the pid table: first to count the processes by age, and then to ask the
 * oldest. It goes on to younger ones if too many decline, and returns the freed pages to the kernel (trim.h).
 *
 * A simulation measures nothing, unless its test sets `measure`. */
#ifndef ACTOR_RUNTIME_SCHEDULER_PRESSURE_H
#define ACTOR_RUNTIME_SCHEDULER_PRESSURE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/os/os_usage.h"
#include "base/util/threads/lock.h"

struct actor;
struct pressure_round;
struct runtime;
struct wait_group;
struct worker;

/* The atomics are relaxed: each is an estimate, and publishes no other data. */
struct pressure {
    struct os_room (*measure)(struct runtime *rt); /* or NULL; constant, except in tests */
    uint64_t share_bytes;                          /* constant: see pressure_fit */
    _Atomic uint64_t due_ns;                       /* the time of the next measurement */
    _Atomic uint64_t places;                       /* the live processes at which starts fail; UINT64_MAX: none */

    struct spin lock; /* held during a measurement, and only ever tried; guards the next three fields */
    struct os_limits limits;
    uint64_t limits_ns;  /* when `limits` was read */
    uint64_t mark_bytes; /* the room below which the next round begins without a pause */

    /* A measurement sets the flag, and the end of the round clears it. Each is a release that hands the next two fields
     * to the other side, which acquires them. */
    _Atomic bool wants_round;
    struct os_room cause;      /* the measurement that has asked for the round */
    bool has_grown;            /* it was below mark_bytes */
    _Atomic uint64_t pause_ns; /* until this time, only growth begins a round */

    struct pressure_round *round; /* owned, or NULL; worker 0 only */
};

void pressure_init(struct pressure *p);
void pressure_fini(struct pressure *p);

/* Returns the default bound of a queue or a cache: `bytes`, or an eighth of the program's memory limit if that is less.
 */
uint64_t pressure_fit(const struct pressure *p, uint64_t bytes);

/* Whether memory is too short for one more process. Any thread that holds no runtime lock. */
bool pressure_is_full(struct runtime *rt, uint64_t now_ns);

/* Advances the round, if one is wanted. Returns when to call again, or UINT64_MAX. Worker 0, between handlers. */
uint64_t pressure_turn(struct worker *w);

/* Whether a request to passivate, which has this group (may be NULL), is from a round. */
bool pressure_has_asked(const struct runtime *rt, const struct wait_group *group);

/* Whether an idle process would lose nothing by a passivation but its pid. Owner only. */
bool pressure_may_passivate(struct runtime *rt, struct actor *a);

#endif
