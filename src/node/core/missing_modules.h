/* Reports the modules that a node seems to need but lacks: those that have states in its file store, as after a rename,
 * and those that a peer serves in one of its capabilities.
 *
 * The check is a background job. It runs some seconds after the node last took a shard, so that a program has time to
 * register its other modules and capabilities. Nodes of the test kit, whose clock jumps, do not check. */
#ifndef NODE_CORE_MISSING_MODULES_H
#define NODE_CORE_MISSING_MODULES_H

#include "actor/runtime/scheduler/background.h"

struct missing_modules {
    struct background job;
    _Atomic uint64_t due_ns; /* when the check is due. Relaxed: the job's lock orders the accesses */
};

void missing_modules_init(struct missing_modules *check, struct runtime *rt);

/* Schedules the check, because the node has taken a shard. Thread-safe, and does not block. */
void missing_modules_on_hold(struct missing_modules *check);

#endif
