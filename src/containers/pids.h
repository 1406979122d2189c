/* Pid numbers: slot (low 32 bits) and serial (high 32 bits), to actors.
 *
 * A slot's serial counts its lives, so that an old pid finds nobody. A slot is written under the lock of the stripe
 * that its actor is in; the free list under a lock of its own. Slots are never given back to the system: a lookup may
 * touch any slot at any time.
 *
 * Two kinds of numbers lead to no actor. Those of the lowest slots are for what other nodes take for processes of this
 * one (enum pids_reserved). And one whose low word has its highest bit set, where slots do not reach, stands for a
 * process of another node: see struct abroad_hooks in runtime.h. */
#ifndef CONTAINERS_PIDS_H
#define CONTAINERS_PIDS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/lock.h"

struct actor;

enum { PIDS_SEGMENT = 1 << 14, PIDS_SEGMENTS = 1 << 16 };

/* Slots that no process gets. Their numbers have a serial only where it is said to count something. */
enum pids_reserved {
    PIDS_CALLS = 8,     /* calls of functions that other nodes have started here; the serial counts them */
    PIDS_CALLERS = 9,   /* who waits for a call that this node has started elsewhere; likewise */
    PIDS_NOBODY = 10,   /* the sender of what no process has sent, where one has to be named */
    PIDS_MESH = 11,     /* the registered name `mesh` */
    PIDS_ELIXIR = 12,   /* who waits for what nodes with Mesh 0.1.4 answer; likewise */
    PIDS_ASKS = 13,     /* calls of functions, likewise, that take another way: the serial tells them apart by link */
    PIDS_REQUESTS = 14, /* who calls processes of BEAM nodes: requests that this node sends there */
    PIDS_ASKING = 15,   /* who calls servers outside of processes */
    PIDS_SERVICES = 16, /* to 31: the services of a visible node */
    PIDS_GROUPS = 32,   /* the scopes of process groups; the serial tells them apart */
    PIDS_TOPICS = 33,   /* who hears on this node what is published to a topic */
    PIDS_RESERVED = 64, /* the first slot of a process */
};

#define PIDS_ABROAD (UINT64_C(1) << 31)

static inline bool pids_is_abroad(uint64_t number)
{
    return (number & PIDS_ABROAD) != 0;
}

struct pid_slot {
    _Atomic(struct actor *) actor; /* NULL: free, or between two lives */
    _Atomic uint32_t serial;
    _Atomic uint32_t stripe; /* while free: index + 1 of the next free slot */
};

struct pids {
    struct spin lock; /* free, used, and making segments */
    uint32_t free;    /* index + 1 */
    uint32_t used;
    _Atomic(struct pid_slot *) *segments;
};

void pids_init(struct pids *pids);
void pids_fini(struct pids *pids);

/* Fresh slots that one worker took at once, so that workers meet rarely, neither at the lock nor in a cache line. */
struct pids_cache {
    uint32_t next, end;
};

/* A slot for a new actor, with a serial that no actor has had there. cache: the running worker's, or NULL. MESH_ENOMEM,
 * MESH_ELIMIT. */
int pids_take(struct pids *pids, struct pids_cache *cache, uint32_t *slot);

/* Gives a slot back that leads to no actor any more. If one had it, its serial has been counted up: the old pid then
 * finds nobody. */
void pids_give(struct pids *pids, uint32_t slot);

/* The slot of a number, or NULL when there never was such a number. */
struct pid_slot *pids_slot(const struct pids *pids, uint32_t slot);

#endif
