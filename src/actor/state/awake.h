/* The module option `.awake`: processes that were running when their shard moved restart at once on its new holder. */
#ifndef ACTOR_STATE_AWAKE_H
#define ACTOR_STATE_AWAKE_H

#include <stdint.h>

struct capability;
struct runtime;

/* Starts the processes that have a beacon in a shard, in small batches. Does nothing unless the shard is held and
 * starts in it need no consent of the cluster; call it again then. Thread-safe; call without a lock. */
void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard);

#endif
