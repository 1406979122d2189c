/* Counts how much of a resource each user holds (share.h), for users that are known only by a hash, such as remote
 * capabilities.
 *
 * A tally has a fixed number of *cells*, so it allocates nothing. Users whose hashes select the same cell have one
 * share between them. A zeroed tally is empty. The functions are thread-safe, and relaxed: a share is approximate. */
#ifndef BASE_CONTAINERS_SHARE_TALLY_H
#define BASE_CONTAINERS_SHARE_TALLY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/containers/share.h"

enum {
    SHARE_CELLS = 509,
    SHARE_NO_CELL = 0, /* the cell for a unit that counts for no user, so that only the total limit applies to it */
};

struct share_tally {
    _Atomic uint32_t held[1 + SHARE_CELLS]; /* the number of units held in each cell; always 0 for SHARE_NO_CELL */
};

static inline uint16_t share_cell_of(uint64_t hash)
{
    return (uint16_t)(1 + hash % SHARE_CELLS);
}

static inline bool share_tally_has_room(const struct share_tally *tally, uint16_t cell, uint64_t total, uint64_t limit)
{
    return share_has_room(atomic_load_explicit(&tally->held[cell], memory_order_relaxed), total, limit);
}

/* Counts a unit that is taken (1) or released (-1). */
static inline void share_tally_add(struct share_tally *tally, uint16_t cell, int change)
{
    if (cell != SHARE_NO_CELL)
        atomic_fetch_add_explicit(&tally->held[cell], (uint32_t)change, memory_order_relaxed);
}

/* A tally, together with the total number of units that its users hold. */
struct share_quota {
    _Atomic uint32_t total;
    struct share_tally tally;
};

/* Takes a unit if the limit and the cell's share allow it. The limit is exact. */
static inline bool share_quota_acquire(struct share_quota *quota, uint16_t cell, uint32_t limit)
{
    const uint32_t total = atomic_fetch_add_explicit(&quota->total, 1, memory_order_relaxed);
    const bool has_room =
        cell == SHARE_NO_CELL ? total < limit : share_tally_has_room(&quota->tally, cell, total, limit);
    if (has_room)
        share_tally_add(&quota->tally, cell, 1);
    else
        atomic_fetch_sub_explicit(&quota->total, 1, memory_order_relaxed);
    return has_room;
}

static inline void share_quota_release(struct share_quota *quota, uint16_t cell)
{
    share_tally_add(&quota->tally, cell, -1);
    atomic_fetch_sub_explicit(&quota->total, 1, memory_order_relaxed);
}

#endif
