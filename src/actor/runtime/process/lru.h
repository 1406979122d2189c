/* Eviction of the least recently used process, when a node reaches max_processes, or a shard max_shard.
 *
 * Processes are listed by the tick of their last recorded use. Calls do not update the lists. Instead, eviction
 * examines the oldest entry and moves it to a later list if it has been used since, in amortized constant time.
 *
 * Eviction removes a busy process from the lists until it may have become idle. The evicting thread sets `unlisted` and
 * then reads the process's inbox and deferred replies. A thread that changes those then reads `unlisted`. All four
 * accesses are sequentially consistent, so at least one side sees the other. */
#ifndef ACTOR_RUNTIME_PROCESS_LRU_H
#define ACTOR_RUNTIME_PROCESS_LRU_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/hot_path.h"
#include "base/util/threads/lock.h"

struct actor;
struct capability;
struct runtime;
struct worker;

enum {
    LRU_TICKS = 4096,    /* one list per tick, nine minutes in all; older processes share one sorted list */
    LRU_SCAN_MAX = 4096, /* the entries that an eviction examines before it takes the oldest idle one seen */
};

struct lru_link {
    uint32_t next, prev; /* indexes into `links`; each list is circular and has a head entry */
    uint32_t tick;       /* the tick of the list that contains this entry */
};

struct lru {
    struct lru_link *links; /* one per pid slot, then LRU_TICKS + 1 list heads; NULL without a process limit */
    _Atomic bool *unlisted; /* per pid slot: the process is busy, and in no list. Also read without the lock */
    uint32_t slots;

    _Alignas(64) struct spin lock; /* guards the arrays above and the fields below */
    uint32_t count;                /* the number of processes in the lists */
    uint32_t first_tick;           /* the oldest tick that has its own list */
    uint32_t scan_tick;            /* the lists of earlier ticks are empty */
    uint64_t evicting;             /* processes being evicted, which do not count against the limit */
};

/* Initializes the lists, or fails with MESH_ENOMEM. If max_processes is 0, it allocates nothing, and only
 * lru_note_rest, lru_evict_from_shard and lru_fini may then be called. */
int lru_init(struct lru *lru, uint64_t max_processes, uint64_t now_ns);
void lru_fini(struct lru *lru);

/* These add and remove a process, under its id table lock. lru_remove returns whether it was being evicted. */
void lru_add(struct lru *lru, const struct actor *a, uint64_t now_ns);
bool lru_remove(struct lru *lru, struct actor *a);

/* Puts a process that was removed as busy back into the lists, as the most recently used. See lru_note_rest. */
void lru_relist(struct lru *lru, uint32_t slot);

/* Makes a process evictable again, as it may have become idle. Call it after actor_rest, and after a thread other than
 * its owner sends a deferred reply. The process may have ended meanwhile. The caller must hold no leaf lock. */
static ON_PATH void lru_note_rest(struct lru *lru, uint32_t slot)
{
    if (slot < lru->slots && atomic_load_explicit(&lru->unlisted[slot], memory_order_seq_cst))
        lru_relist(lru, slot);
}

/* Asks the process that has been idle longest to passivate, and subtracts it from runtime->limited. Returns false if
 * all are busy, or too many are being evicted. w is the running worker or NULL. The caller holds no lock. */
bool lru_evict(struct runtime *rt, struct worker *w);

/* Asks an idle process of a shard to passivate, if the shard is full. The place is free only once it has ended. This
 * needs no lists, so it works without max_processes. w and the locks are as for lru_evict. */
void lru_evict_from_shard(struct runtime *rt, struct worker *w, struct capability *cap, uint32_t shard);

/* Counts a process against the limit again when its eviction is cancelled. The caller has cleared ACTOR_EVICTING. */
void lru_cancel_eviction(struct runtime *rt);

#endif
