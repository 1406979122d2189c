/* Keeps the outbox (cast_outbox.h) of an activation that has ended, for the next one on this node.
 *
 * The next activation could send the casts from their rows. But it would not know which copies still exist, and so
 * could never have the marks of their streams deleted (saved_casts.h). The functions for a gate need ownership of its
 * process. */
#ifndef ACTOR_DURABLE_POSTS_CAST_PARKING_H
#define ACTOR_DURABLE_POSTS_CAST_PARKING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct gate;
struct worker;

/* The parked outboxes of a node. */
struct cast_parking {
    struct spin lock; /* a leaf lock */
    struct hash_table by_id;
    struct list by_age;
    _Atomic uint32_t count; /* the number of outboxes. Relaxed: the ownership of a process orders its own entry */
};

void cast_parking_init(struct cast_parking *parking);
void cast_parking_fini(struct cast_parking *parking);

/* Call this after the last save of an activation. It releases the calls that wait in the outbox, and parks the outbox
 * unless it is empty. Call it again after `terminate`, which may save too. */
void cast_parking_on_exit(struct gate *g, struct worker *w);

/* Gives a loaded process the outbox of its previous activation, if nobody has written since, and the outbox has all
 * `count` casts that are in the rows. */
bool cast_parking_adopt(struct gate *g, uint64_t process, uint32_t count);

#endif
