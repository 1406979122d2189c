/* Fast path for incoming erpc calls to unlocked functions (otp/spawn.h), which bypasses the OTP services and their
 * lock.
 *
 * The worker that reads a call runs the function, which returns immediately or passes the call to a process or task on
 * the same worker. A call is in flight from its SPAWN_REPLY, sent before the function runs, to its DOWN, sent by the
 * thread that completes it. Each peer has a table of these calls, indexed by the pid sent to the caller. A demonitor or
 * a disconnect removes calls, and their outcomes are then discarded.
 *
 * Requests that erpc.h cannot parse, and calls to other functions, are left to the services. */
#ifndef JOIN_ASKS_H
#define JOIN_ASKS_H

#include "base/list.h"
#include "base/lock.h"
#include "otp/spawn.h"

enum { ASKS_MAX = 65536 }; /* calls in flight per peer; more fail with system_limit */

struct asks_call;
struct join;
struct join_peer;
struct worker;

struct asks_place {
    struct asks_call *ask; /* NULL if unused */
    uint32_t next;         /* free list */
};

struct asks {
    struct spawn_asker asker; /* each deferred call holds a reference to the peer */

    struct spin lock; /* protects the fields below */
    struct asks_place *places;
    uint32_t cap, count, unused; /* unused: head of the free list, if count < cap */
    uint64_t last;               /* sequence number of the last call */
    struct list timed;           /* calls with a deadline, oldest first */
};

void asks_init(struct asks *asks);

/* Handles a CONTROL_SPAWN or CONTROL_DEMONITOR on the link's worker. Returns false if it is not for the fast path. */
bool asks_take(struct join_peer *p, struct worker *w, const struct control *c);

/* Drops all calls when the link is down. Runs on the link's worker. */
void asks_close(struct join_peer *p);

/* Fails the calls whose deadline has passed. */
void asks_expire(struct join *j, uint64_t now_ns);

#endif
