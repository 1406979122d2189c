/* The module option `.awake`: processes that were running when their shard moved restart at once on its new holder. */
#ifndef ACTOR_STATE_AWAKE_H
#define ACTOR_STATE_AWAKE_H

#include <stdint.h>

struct capability;
struct runtime;

/* Starts the processes of a shard's beacons in small batches (sweep.h). Does nothing unless the shard is held here and
 * starts need no permit; it is called again when that is so. Thread-safe; the caller must hold no lock. */
void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard);

#endif
