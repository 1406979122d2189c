/* The deadlines for a process that delays its move or its reload. */
#ifndef ACTOR_RUNTIME_ROUTING_OVERDUE_H
#define ACTOR_RUNTIME_ROUTING_OVERDUE_H

#include <stdint.h>

#include <mesh/bytes.h>

struct class;
struct runtime;

/* Interrupts the busy processes whose shard has left for another node, unless they have finished a handler within
 * patience_ns. Call it repeatedly, to catch waits that begin later. Any thread, without a lock. */
void overdue_interrupt(struct runtime *rt, uint64_t patience_ns);

/* Logs that a process is overdue. `delays` names what waits for it: "move" or "reload". Any thread, without a lock. */
void overdue_log(struct runtime *rt, const struct class *class, mesh_bytes id, const char *delays);

#endif
