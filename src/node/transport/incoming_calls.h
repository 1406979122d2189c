/* The fast path for incoming erpc calls to functions that may run on any thread (*unlocked* in net/otp/spawn.h). It
 * bypasses the OTP services and their lock.
 *
 * The worker that reads a call runs the function, which returns immediately or passes the call to a process or task on
 * the same worker. A call is in flight from its SPAWN_REPLY, sent before the function runs, to its DOWN, sent by the
 * thread that completes it. Each peer has a table of these calls, indexed by the pid sent to the caller. A demonitor or
 * a disconnect removes calls, and their outcomes are then discarded.
 *
 * Requests that erpc.c cannot parse, and calls to other functions, are left to the services. */
#ifndef NODE_TRANSPORT_INCOMING_CALLS_H
#define NODE_TRANSPORT_INCOMING_CALLS_H

#include <mesh/node.h>

#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "net/otp/spawn.h"

enum { INCOMING_CALLS_MAX = 65536 }; /* calls in flight per peer; more fail with system_limit */

struct incoming_entry;
struct junction;
struct junction_peer;
struct worker;

struct incoming_slot {
    struct incoming_entry *call; /* NULL if unused */
    uint32_t next;               /* the next slot in the free list */
};

struct incoming_calls {
    struct spawn_requester requester; /* callbacks for calls that reply later; each such call holds a peer reference */

    struct spin lock; /* protects the fields below */
    struct incoming_slot *slots;
    uint32_t cap, count, unused; /* slots allocated, slots in use, and the first free slot (if count < cap) */
    uint64_t last;               /* sequence number of the last call */
    struct list timed;           /* the calls that have a deadline, oldest first */
};

void incoming_init(struct incoming_calls *incoming);

/* Handles a CONTROL_SPAWN or CONTROL_DEMONITOR on the link's worker. Returns false if it is not for the fast path. */
bool incoming_handle(struct junction_peer *p, struct worker *w, const struct control *c);

/* Drops all calls when the link is down. Runs on the link's worker. */
void incoming_close(struct junction_peer *p);

/* Whether a call with a deadline is in flight, such as one of Elixir's Mesh.call. If so, names its node in `peer`. */
bool incoming_find_caller(struct junction *j, char peer[MESH_NAME_SIZE]);

/* Fails the calls whose deadline has passed. */
void incoming_expire(struct junction *j, uint64_t now_ns);

#endif
