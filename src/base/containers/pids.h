/* Pid table, which maps a *pid number*, the 64-bit number inside an Erlang pid, to its actor. The low 32 bits are the
 * index of a slot, and the high 32 bits are a serial.
 *
 * The serial changes with each activation that uses the slot, so a stale pid matches no actor. A slot is written under
 * the lock of its actor's stripe in the id table (id_table.h); the free list has its own lock. Slots are never freed,
 * so a lookup may read any slot at any time.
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

/* The reserved slots of pseudo-processes, which have a pid but no actor. The serial (the high half) of such a pid is 0,
 * unless a comment gives it a meaning. */
enum pids_reserved {
    PIDS_CALLS = 8,       /* the pid that runs a peer's remote function call here; each call has its own serial */
    PIDS_CALLERS = 9,     /* the pid from which this node calls a function on a peer; each call has its own serial */
    PIDS_ANONYMOUS = 10,  /* a placeholder for the sender, where the protocol requires one */
    PIDS_MESH = 11,       /* the process that is registered under the name `mesh` */
    PIDS_ELIXIR = 12,     /* the sender of requests to Elixir Mesh 0.1.4 nodes; each request has its own serial */
    PIDS_FAST_CALLS = 13, /* like PIDS_CALLS, for the erpc fast path; serials are unique only per connection */
    PIDS_REQUESTS = 14,   /* the sender of requests to processes on BEAM nodes */
    PIDS_CLIENT = 15,     /* the sender of a call to a remote server, if the caller is not a process */
    PIDS_SERVICES = 16,   /* the first of 16 slots for a visible node's OTP services, such as the rpc server `rex` */
    PIDS_GROUPS = 32,     /* the pids of process group scopes (as in Erlang's pg); each scope has its own serial */
    PIDS_TOPICS = 33,     /* the receiver of the messages that peers publish to topics */
    PIDS_RESERVED = 64,   /* the first slot for actors */
};

#define PIDS_REMOTE (UINT64_C(1) << 31)

#define PIDS_FREE (UINT32_C(1) << 31) /* marks a free slot in pid_slot.stripe */

static inline bool pids_is_remote(uint64_t number)
{
    return (number & PIDS_REMOTE) != 0;
}

struct pid_slot {
    _Atomic(struct actor *) actor; /* the slot's actor; NULL if the slot is free, or between activations */
    _Atomic uint32_t serial;
    _Atomic uint32_t stripe; /* the actor's stripe in the id table, or PIDS_FREE | (next free slot + 1) */
};

struct pids {
    _Atomic(struct pid_slot *) *segments; /* the arrays of slots; every lookup reads it, so it is away from the lock */

    _Alignas(64) struct spin lock; /* protects free, used and segment allocation */
    uint32_t free;                 /* index + 1 of the first free slot, or 0 */
    uint32_t used;
};

void pids_init(struct pids *pids);
void pids_fini(struct pids *pids);

enum { PIDS_BATCH = 64 }; /* slots that a worker takes or returns under one acquisition of the lock */

/* A worker's private supply of slots, which avoids lock contention and false sharing. A zeroed struct is empty. */
struct pids_cache {
    uint32_t next, end;   /* the range of slots that were never used */
    uint32_t free, count; /* a list of freed slots: its first index + 1, and its length (< 2 * PIDS_BATCH) */
};

/* Allocates a slot. No earlier actor had this slot with its current serial, so the resulting pid is new. cache is the
 * calling worker's cache, or NULL. Returns MESH_ENOMEM or MESH_ELIMIT on failure. */
int pids_acquire_slot(struct pids *pids, struct pids_cache *cache, uint32_t *slot);

/* Frees a slot that has no actor. If an actor has used the slot, the caller must first increment the slot's serial.
 * cache is the calling worker's cache, or NULL. */
void pids_release_slot(struct pids *pids, struct pids_cache *cache, uint32_t slot);

/* Returns the slot with this index, or NULL if its segment was never allocated. */
struct pid_slot *pids_slot(const struct pids *pids, uint32_t slot);

/* Returns a number above every slot that was ever allocated. Thread-safe. */
uint32_t pids_count_slots(struct pids *pids);

/* A *hold* records that a process has something that would end with it, such as a timer or a name. Any thread may add,
 * remove and test a hold, under any lock. Holds end with the pid, and a stale or invalid number is ignored. A segment
 * allocates memory for holds only when one of its pids gets one. A thread that sees a hold removed also sees what its
 * remover did before. */
void pids_hold(struct pids *pids, uint64_t number);
void pids_unhold(struct pids *pids, uint64_t number);
bool pids_is_held(const struct pids *pids, uint64_t number);

#endif
