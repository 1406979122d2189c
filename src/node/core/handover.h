/* The deadlines of a draining node's handover, and the report of the states that it leaves behind.
 *
 * Call these functions without the membership's lock, unless noted. */
#ifndef NODE_CORE_HANDOVER_H
#define NODE_CORE_HANDOVER_H

#include <stdbool.h>
#include <stdint.h>

struct membership;
struct mesh_node;
struct runtime;

/* Valid while the membership is draining, and guarded by its lock. */
struct handover {
    uint64_t began_ns;
    uint64_t polled_ns;      /* when overdue processes were last interrupted */
    uint64_t drained_ns;     /* when the last state had left */
    uint64_t partitioned_ms; /* cluster_partitioned_ms at the beginning */
    bool has_taker;          /* at the beginning, a peer had one of the node's capabilities */
};

/* Notes the beginning of a drain. Requires the lock. */
void handover_begin(struct membership *m);

/* Returns when handover_poll has to run, or UINT64_MAX. Requires the lock. */
uint64_t handover_due_ns(const struct membership *m);

/* Interrupts the overdue processes (actor/runtime/routing/overdue.h). Runner only. */
void handover_poll(struct membership *m);

/* Waits until no Elixir Mesh node routes requests to this drained node, or else logs the one that does. Returns false
 * if until_ns comes before either. */
bool handover_await_dependents(struct membership *m, uint64_t until_ns);

/* Drains a stopping node, and returns whether that is complete. States in memory have no other copy, so it waits for
 * them beyond drain_ms, until none has left for that long. */
bool handover_finish(struct membership *m);

enum { HANDOVER_BUSY_SIZE = 192 }; /* commands show 256 bytes of an error's text */

/* Names the first few processes that have yet to move, and are busy or owe a reply, as in `rooms Room "a", and 2 more`.
 * Returns text, which is empty if there are none. */
const char *handover_name_busy(struct runtime *rt, char text[HANDOVER_BUSY_SIZE]);

/* Logs the states that end with the node although a peer or the store should have had them. Those of processes that
 * still run may yet be saved, so it returns their number; state_end_stop counts the others. */
uint64_t handover_report(struct mesh_node *node);

#endif
