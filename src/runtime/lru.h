/* Who has been idle for longest, on a node with a limit of live processes (max_processes): at the limit it leaves for
 * the next one.
 *
 * Processes are in lists by the tick when they were used last, as far as is known here; calls do not tell. So whoever
 * is first in the oldest list is looked at, and goes to a later one if it was used since. What that costs was saved by
 * the uses before: looking for one takes constant time, over many. */
#ifndef RUNTIME_LRU_H
#define RUNTIME_LRU_H

#include <stdbool.h>
#include <stdint.h>

#include "base/lock.h"

struct actor;
struct runtime;
struct worker;

enum {
    LRU_TICKS = 4096,    /* lists, one a tick: nine minutes. What is older is in one list, in order */
    LRU_SCAN_MAX = 4096, /* at so many at most, when one is wanted; then the one idle for longest among them */
};

struct lru_link {
    uint32_t next, prev; /* rings, each with a head */
    uint32_t tick;       /* of the list it is in */
};

struct lru {
    struct spin lock;       /* everything below */
    struct lru_link *links; /* by pid slot, then the heads: IDLEST_TICKS, and that of older ones; NULL: no limit */
    uint32_t slots;
    uint32_t count;      /* in the lists */
    uint32_t first_tick; /* the oldest that has a list of its own */
    uint64_t evicting;   /* processes that were asked to leave, and are not counted any more */
};

/* max_processes 0: nothing is kept, and the functions below are not called. MESH_ENOMEM. */
int lru_init(struct lru *lru, uint64_t max_processes, uint64_t now_ns);
void lru_fini(struct lru *lru);

/* A process has started in its slot, or ends: then this tells whether it was counted out before. Under the lock of its
 * stripe. */
void lru_add(struct lru *lru, const struct actor *a, uint64_t now_ns);
bool lru_remove(struct lru *lru, struct actor *a);

/* Has the one that has been idle for longest leave, and counts it out (runtime->limited). False: all are busy, or too
 * many are leaving. w: the running worker or NULL; without a lock. */
bool lru_evict(struct runtime *rt, struct worker *w);

/* A process with ACTOR_LEAVING, which the caller has taken from it, was used meanwhile and stays: it is counted again.
 */
void lru_cancel_eviction(struct runtime *rt);

#endif
