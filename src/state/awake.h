/* Processes that lived when their shard moved, of modules that ask for it: they are started where it has gone. */
#ifndef STATE_AWAKE_H
#define STATE_AWAKE_H

#include <stdint.h>

struct capability;
struct runtime;

/* Starts those of a shard that have come, a few at a time (sweep.h), if it is held here and no start has to be asked
 * for; else it is called again when that is so. Any thread, without a lock. */
void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard);

#endif
