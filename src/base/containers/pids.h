/* Pid table, which maps pid numbers to actors. A number is a slot (low 32 bits) and a serial (high 32 bits).
 *
 * The serial counts a slot's activations, so a stale pid matches no actor. A slot is written under the lock of its
 * actor's stripe in the id table (id_table.h); the free list has its own lock. Slots are never freed, so a lookup may
 * read any slot at any time.
 *
 * Two kinds of numbers have no actor. The lowest slots are pseudo-processes that peer nodes can address (enum
 * pids_reserved). Numbers with bit 31 set, beyond all slots, are proxy pids for processes on other nodes. */
#ifndef BASE_CONTAINERS_PIDS_H
#define BASE_CONTAINERS_PIDS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/threads/lock.h"

struct actor;

enum { PIDS_SEGMENT = 1 << 14, PIDS_SEGMENTS = 1 << 16 };

/* Slots of pseudo-processes. The serial of their pids is 0, unless a comment gives it a meaning. */
enum pids_reserved {
    PIDS_CALLS = 8,       /* function calls that peers started here; the serial counts them */
    PIDS_CALLERS = 9,     /* callers of functions on peers; the serial counts them */
    PIDS_ANONYMOUS = 10,  /* placeholder sender, where the protocol requires one */
    PIDS_MESH = 11,       /* the registered name `mesh` */
    PIDS_ELIXIR = 12,     /* requests to Elixir Mesh 0.1.4 nodes; the serial counts them */
    PIDS_FAST_CALLS = 13, /* erpc calls on the fast path (node/transport/incoming_calls.h); the serial is per link */
    PIDS_REQUESTS = 14,   /* requests to processes on BEAM nodes */
    PIDS_CLIENT = 15,     /* sender of calls to servers from outside a process */
    PIDS_SERVICES = 16,   /* 16 to 31: the services of a visible node */
    PIDS_GROUPS = 32,     /* process group scopes; the serial identifies the scope */
    PIDS_TOPICS = 33,     /* this node's receiver of topic publications */
    PIDS_RESERVED = 64,   /* the first slot for actors */
};

#define PIDS_REMOTE (UINT64_C(1) << 31)

#define PIDS_FREE (UINT32_C(1) << 31) /* marks a free slot in pid_slot.stripe */

static inline bool pids_is_remote(uint64_t number)
{
    return (number & PIDS_REMOTE) != 0;
}

struct pid_slot {
    _Atomic(struct actor *) actor; /* NULL if free, or between activations */
    _Atomic uint32_t serial;
    _Atomic uint32_t stripe; /* its actor's stripe; if free, PIDS_FREE | the index + 1 of the next free slot */
};

struct pids {
    _Atomic(struct pid_slot *) *segments; /* every lookup reads this cache line, so the lock is on another */

    _Alignas(64) struct spin lock; /* protects free, used and segment allocation */
    uint32_t free;                 /* index + 1 of the first free slot, or 0 */
    uint32_t used;
};

void pids_init(struct pids *pids);
void pids_fini(struct pids *pids);

enum { PIDS_BATCH = 64 }; /* slots that a worker takes or returns under one acquisition of the lock */

/* A worker's own slots, which avoid contention on the lock and false sharing. A zeroed struct is empty. */
struct pids_cache {
    uint32_t next, end;   /* the range of slots that were never used */
    uint32_t free, count; /* a list of freed slots, like pids.free, and its length (< 2 * PIDS_BATCH) */
};

/* Allocates a slot whose serial no actor has had. cache is the running worker's, or NULL. Returns MESH_ENOMEM or
 * MESH_ELIMIT on failure. */
int pids_acquire_slot(struct pids *pids, struct pids_cache *cache, uint32_t *slot);

/* Frees a slot without an actor. If it had one, the caller has raised the serial. cache is the worker's, or NULL. */
void pids_release_slot(struct pids *pids, struct pids_cache *cache, uint32_t slot);

/* Returns the slot with this index, or NULL if its segment was never allocated. */
struct pid_slot *pids_slot(const struct pids *pids, uint32_t slot);

#endif
