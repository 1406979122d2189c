/* The module option `.awake`: processes that were running when their shard moved restart at once on its new holder. */
#ifndef ACTOR_STATE_AWAKE_H
#define ACTOR_STATE_AWAKE_H

#include <stdint.h>

struct capability;
struct runtime;

/* Starts, in small batches, the processes that were running when their shard moved here. Does nothing if the shard is
 * not held, or starts still need the cluster's permit; call it again later. Thread-safe; call without a lock. */
void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard);

#endif
