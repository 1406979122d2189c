/* Memory pressure: keeps a node that gets ever new ids within the memory that its program may use.
 *
 * The *capacity* is the resident memory at which the program would reach its first limit, and the *room* is what is
 * left of it (base/util/os/os_usage.h). The node asks the kernel instead of counting, because a state may own any
 * memory, and the limit is shared with the rest of the program and its other nodes. A start of a process measures the
 * room, but only if it could have run low since the last measurement. Worker 0 does so too, for processes that grow.
 *
 * The *reserve* is for the work and the messages of the running processes. A node with few processes keeps a small one,
 * so that it is not held back by memory which the rest of its program uses.
 *
 *    room below             the node
 *    the low mark           passivates the longest idle processes that lose nothing by it (relief.h)
 *    the reserve            starts a process only in the place of one that has ended
 *    half of the reserve    starts none
 *
 * The last two lines differ because the allocators reuse memory that they cannot return to the kernel.
 *
 * A new process without a place waits before its start, in order and without a stack, while passivation can still free
 * memory. Once it cannot, calls are refused. A cast's sender cannot be told, so its process starts anyway, unless the
 * memory is exhausted.
 *
 * A process that is about to move or to shut down needs its memory only for its queued messages, and no passivation
 * helps it. So it starts without a place: at once, or with exhausted memory after the previous such process has ended.
 * While the node is leaving, a cast waits for that instead of being refused.
 *
 * A simulation measures nothing, unless its test sets `measure`. */
#ifndef ACTOR_RUNTIME_SCHEDULER_PRESSURE_H
#define ACTOR_RUNTIME_SCHEDULER_PRESSURE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/process/fate.h"
#include "actor/runtime/scheduler/relief.h"
#include "base/util/list.h"
#include "base/util/os/os_usage.h"
#include "base/util/threads/lock.h"

struct actor;
struct coroutine;
struct message;
struct route;
struct runtime;
struct worker;

enum pressure_level {
    PRESSURE_NONE,
    PRESSURE_SHORT,     /* the room is below the reserve */
    PRESSURE_EXHAUSTED, /* the room is below a quarter of the reserve */
};

/* The atomics are relaxed: each is an estimate, and publishes no other data. */
struct pressure {
    /* Measures the room, or is NULL; constant, except in tests. */
    struct os_room (*_Atomic measure)(struct runtime *rt);
    uint64_t share_bytes;    /* constant: see pressure_fit */
    uint64_t rlimit_bytes;   /* constant: the lower rlimit on memory, or UINT64_MAX */
    _Atomic uint64_t due_ns; /* the time of the next measurement */
    _Atomic uint8_t level;   /* enum pressure_level */
    _Atomic uint64_t places; /* how many processes may run, if the level is above PRESSURE_NONE */

    _Atomic uint64_t guest; /* the latest process that has started with exhausted memory, or 0 */

    struct spin lock; /* held during a measurement, and taken only with spin_trylock; guards the next two fields */
    struct os_limits limits;
    uint64_t limits_ns; /* when `limits` was read */

    struct spin waiters_lock; /* a leaf lock that guards `waiters`, and writes to `waiting` */
    struct list waiters;      /* the processes that wait for a place, oldest first; the list owns them */
    _Atomic uint32_t waiting;
    uint64_t retry_ns; /* when a node that is leaving next resumes all waiters. Worker 0 only */

    struct relief relief;
};

void pressure_init(struct pressure *p);
void pressure_fini(struct pressure *p);

/* Returns the default bound of a queue or a cache: `bytes`, or an eighth of the program's memory limit if that is less.
 */
uint64_t pressure_fit(const struct pressure *p, uint64_t bytes);

/* Returns on how many stacks the node's own loads may wait, and likewise its saves. An rlimit counts each stack at its
 * full size. */
uint64_t pressure_stacks_max(const struct runtime *rt);

/* Whether the message of r may create a process, which may then have to wait. The caller holds no runtime lock. */
bool pressure_admits(struct runtime *rt, const struct route *r, uint64_t now_ns);

/* Makes a process that has not started wait for a place, or refuses its first message m. Returns false if the process
 * may start now; otherwise sets *fate. Owner only. */
bool pressure_delay_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

/* Advances the passivations and the waiting starts. Returns when to call again, or UINT64_MAX. Worker 0, between
 * handlers. */
uint64_t pressure_turn(struct worker *w);

#endif
