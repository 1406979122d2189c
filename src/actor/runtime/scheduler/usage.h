/* Accounting of each capability's use of the node's bounded resources, so that none takes all of one
 * (base/containers/share.h).
 *
 * A node is *shared* while it has more than one registered capability. Only then is anything counted, so a single
 * capability pays nothing and gets each resource in full. What was taken before the node became shared counts for
 * nobody. Tasks count for the capability of the process that has started them, directly or not. Each capability is thus
 * a *user* of the resources. The work that belongs to no process, such as the tasks of plain threads, is one more user.
 * So are the supervised processes, but neither makes a node shared.
 *
 * The counts are relaxed, since they publish no data and a share is approximate. The limits themselves are enforced
 * apart from them. Unless noted, the functions are thread-safe. */
#ifndef ACTOR_RUNTIME_SCHEDULER_USAGE_H
#define ACTOR_RUNTIME_SCHEDULER_USAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/containers/share.h"

struct coroutine;
struct runtime;
struct worker;

/* The counts of one user. They live as long as the runtime, and have a cache line to themselves. */
struct usage {
    _Alignas(64) _Atomic uint32_t waits; /* suspended coroutines, once they are armed (coroutine_arm_waits) */
    _Atomic uint32_t tasks;
    /* The bytes and timers of the messages for the user's processes (backlog.h). */
    _Atomic uint64_t queued_bytes, timers;
    _Atomic uint64_t unsaved_bytes; /* the unsaved bytes of the user's durable processes (gate_output.c) */
    /* The bytes of snapshots that are kept until the store can save them (unsaved.h); counted even if the node is not
     * shared. */
    _Atomic uint64_t snapshot_bytes;
    _Atomic uint32_t saves;               /* the saves in flight of the user's durable processes (gate_save.c) */
    _Atomic uint32_t loads, load_waiters; /* written under the lock of the load slots (load_slots.h) */
    uint32_t overruns;                    /* the user's overrunning threads that compute (overruns.h); watchdog only */
    _Atomic uint64_t held_until_ns;
};

struct usages {
    _Alignas(64) _Atomic uint32_t capabilities; /* the number of registered capabilities */
    struct usage outside;                       /* the counts of the work that belongs to no process */
};

static inline bool usage_is_shared(const struct usages *all)
{
    return atomic_load_explicit(&all->capabilities, memory_order_relaxed) > 1;
}

/* Counts the registration (1) or the removal (-1) of a capability. */
static inline void usage_count_capability(struct usages *all, int change)
{
    atomic_fetch_add_explicit(&all->capabilities, (uint32_t)change, memory_order_relaxed);
}

/* Whether a user that holds `held` of the `total` units in use may add no more. This is for limits at which other users
 * cannot always be refused, and so may exceed their shares. On a shared node, each user therefore has a fixed part of a
 * further eighth of the limit. */
static inline bool usage_is_exhausted(const struct usages *all, uint64_t held, uint64_t total, uint64_t limit)
{
    const uint32_t capabilities = atomic_load_explicit(&all->capabilities, memory_order_relaxed);
    if (capabilities <= 1)
        return total >= limit;
    return held > limit / SHARE_FACTOR / capabilities && !share_has_room(held, total, limit);
}

/* Returns the user for which the code on c works. c is NULL for a plain thread, and otherwise is running or suspended
 * on the calling thread's behalf. Returns NULL if the node is not shared, and for a service task. */
struct usage *usage_of(struct runtime *rt, const struct coroutine *c);

/* These count a wait for its user when it is armed, and stop counting it when it ends, if c->usage was set. Worker's
 * thread only. */
void usage_begin_wait(struct coroutine *c);
void usage_end_wait(struct coroutine *c);

/* Whether the running coroutine c may begin another wait, of a kind of which the node has `total` and allows `limit`.
 * Only the share decides, and it counts all waits of c's user. A store's callback always may, because a state could
 * otherwise be lost. w: c's worker, or NULL if c has lost it. */
bool usage_may_wait(struct worker *w, const struct coroutine *c, uint32_t total, uint32_t limit);

#endif
