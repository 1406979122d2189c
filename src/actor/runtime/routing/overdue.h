/* Overdue processes: the deadlines for a process that delays its move or its reload.
 *
 * An overdue process fails its deferred calls (deferred_reply.h). On a draining node it is also interrupted: its
 * handler's calls return MESH_ESTOPPING, and its queued requests go to the new node. A rebalance interrupts no handler,
 * since a slow one delays only its own id. A handler that computes or is in mesh_blocking cannot be interrupted. */
#ifndef ACTOR_RUNTIME_ROUTING_OVERDUE_H
#define ACTOR_RUNTIME_ROUTING_OVERDUE_H

#include <stdint.h>

#include <mesh/bytes.h>

struct class;
struct runtime;

/* The deadlines, in multiples of the option drain_ms. */
enum {
    OVERDUE_REPLY_DRAINS = 2,   /* how long a move or a reload waits for deferred replies */
    OVERDUE_HANDLER_DRAINS = 6, /* how long a drain waits for one handler */
};

/* Interrupts the busy processes whose shard has left for another node, unless they have finished a handler within
 * patience_ns. Call it repeatedly, to catch waits that begin later. Any thread, without a lock. */
void overdue_interrupt(struct runtime *rt, uint64_t patience_ns);

/* Logs that a process is overdue. `delays` names what waits for it: "move" or "reload". Any thread, without a lock. */
void overdue_log(struct runtime *rt, const struct class *class, mesh_bytes id, const char *delays);

#endif
