/* Routes: to which peer the requests for a shard go, as the cluster has said, so that most requests need no lock.
 *
 * While there is a runner the routes are closed, and every request asks the cluster, under the lock. When the runner
 * has nothing left to do it opens them, under a new number if anything has changed. From then until they are closed
 * again the cluster would give the same answer for every request to a shard: all that changes an answer comes by the
 * runner (docs/wire.md, rules 1 to 8). So the first answer for a shard is noted with the number of the opening, and
 * holds as long as that number does; nothing has to be deleted. Shards of which a process may still be busy at another
 * node are not noted, since there the answer depends on the process.
 *
 * The routes may close while a thread that has read one still writes its request. So it looks again when it has its
 * pass (lane.h). If they close after that, a message that has to follow the request waits for the pass:
 * link_await_passes.
 *
 * A route is one word, and so is read as it was written. Each cell of the table has one; a later one for the same cell
 * replaces it. */
#ifndef NODE_ROUTES_H
#define NODE_ROUTES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "runtime/actor.h"
#include "runtime/classes.h"

enum {
    /* A route has, from its lowest bit: the slot of the peer; a tag, which tells with the index of the cell for which
     * class and shard it is; the number of the opening. */
    ROUTES_SLOT_BITS = 10,
    ROUTES_TAG_BITS = 14,
    ROUTES_CELL_BITS = 14,    /* of the index of a cell */
    ROUTES_SHARD_BITS = 16,   /* of a shard count - 1 */
    ROUTES_CLASS_STEP = 4133, /* between the cells of one shard of two classes */
};

struct routes {
    _Atomic uint64_t state; /* 0: closed; else 2 × the number of the opening, + 1 if this node may run processes */
    uint64_t openings;      /* the last number. Under the membership's lock, as are opening and closing */
    _Atomic uint64_t cells[1 << ROUTES_CELL_BITS];
    _Atomic uint64_t shards[CLASSES_MAX]; /* by class: the number of the opening, and the shard count - 1 */
};

/* Relaxed: a request that still sees them open counts as one that came before. With the lock. */
static inline void routes_close(struct routes *routes)
{
    atomic_store_explicit(&routes->state, 0, memory_order_relaxed);
}

/* Opens the routes. anew: what was noted before does not hold any more. serves: this node may run processes
 * (cluster_serves). Release: pairs with the acquire of routes_state, so that who sees them open sees the lanes, too.
 * With the lock. */
static inline void routes_open(struct routes *routes, bool anew, bool serves)
{
    routes->openings += anew || routes->openings == 0;
    atomic_store_explicit(&routes->state, routes->openings << 1 | serves, memory_order_release);
}

/* Any thread, like the next. */
static inline uint64_t routes_state(struct routes *routes)
{
    return atomic_load_explicit(&routes->state, memory_order_acquire);
}

/* Whether they are open, and this node may run processes. */
static inline bool routes_serve(struct routes *routes)
{
    return (routes_state(routes) & 1) != 0;
}

/* Notes, if the routes are open, that requests for a shard go to the peer in a slot. shards: the shard count. With the
 * lock. */
void routes_note(struct routes *routes, const struct class *class, uint32_t shards, uint32_t shard, uint16_t slot);

/* The slot of the peer to which requests go for an id with this hash; 0: none is noted, or the routes are closed. Any
 * thread. */
uint16_t routes_find(struct routes *routes, const struct class *class, uint32_t hash);

#endif
