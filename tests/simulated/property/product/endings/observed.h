/* Facts about a node or a callback that no public function reveals. Each says what has happened; the checks decide
 * whether that is allowed. causes.c also watches shards and leases. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_OBSERVED_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_OBSERVED_H

#include <mesh.h>

/* Whether the node of a process holds its shard. */
bool observed_holds_shard(const mesh_process *self);

/* Whether the callback runs because a step is being undone. */
bool observed_undo(const mesh_process *self);

/* Whether the step of a durable process is the first of its id that can be saved. */
bool observed_first_step(const mesh_process *self);

/* Whether this terminate ends the process, and not just a state that a merge replaces. */
bool observed_ending(const mesh_process *self);

/* Whether this terminate ends the process because a drain or a stop has interrupted it. */
bool observed_interruption(const mesh_process *self);

/* Whether this restore follows the terminate of the state that it replaces. */
bool observed_termination(const mesh_process *self);

/* Returns the number of snapshots in a node's memory. */
uint64_t observed_snapshots(const mesh_node *node);

/* Calls fn with the final counts of mesh_discard_read of each node, which its stop is about to free. */
void observed_on_last_counts(void (*fn)(const mesh_node *node, const mesh_discard *discard));

#endif
