/* Reports modules that this node lacks but seems to need. Either its file store has their states, as after a removal,
 * or a peer serves them in a capability that this node has too.
 *
 * The check is a background job. It runs some seconds after the node last took a shard, so that a program has time to
 * register its other modules and capabilities. Nodes of the test kit, whose clock jumps, do not check. */
#ifndef NODE_CORE_MISSING_MODULES_H
#define NODE_CORE_MISSING_MODULES_H

#include "actor/runtime/scheduler/background.h"

struct mesh_node;

struct missing_modules {
    struct background job;
    _Atomic uint64_t due_ns; /* when the check is due. Relaxed: the job's lock orders the accesses */
};

void missing_modules_init(struct missing_modules *check, struct runtime *rt);

/* Schedules the check, because the node has taken a shard. Thread-safe, and does not block. */
void missing_modules_on_hold(struct missing_modules *check);

/* Calls `each` for every module that has states in the node's built-in store, with its first id. capability: NULL for
 * the first 256. `each` may use the store. Blocks. Errors: MESH_ENOMEM, and those of store_list_ids. */
typedef void missing_modules_fn(void *context, const char *capability, const char *module, mesh_bytes id);
int missing_modules_list_stored(struct mesh_node *node, const char *capability, missing_modules_fn *each,
                                void *context);

#endif
