/* A quota that gives calls to durable processes at most half of a limit's slots. Such a call keeps its slot until the
 * state is saved, which can take forever if the disk stalls. The other half remains for calls that need no disk. */
#ifndef BASE_UTIL_HALF_QUOTA_H
#define BASE_UTIL_HALF_QUOTA_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

static inline uint32_t half_quota_of(uint32_t max)
{
    return max - max / 2;
}

/* Takes a slot if fewer than half of max are taken; release it with half_quota_release. The accesses are relaxed,
 * because the count publishes no other data. */
static inline bool half_quota_acquire(_Atomic uint32_t *count, uint32_t max)
{
    if (atomic_fetch_add_explicit(count, 1, memory_order_relaxed) < half_quota_of(max))
        return true;
    atomic_fetch_sub_explicit(count, 1, memory_order_relaxed);
    return false;
}

static inline void half_quota_release(_Atomic uint32_t *count)
{
    atomic_fetch_sub_explicit(count, 1, memory_order_relaxed);
}

static inline bool half_quota_has_room(const _Atomic uint32_t *count, uint32_t max)
{
    return atomic_load_explicit(count, memory_order_relaxed) < half_quota_of(max);
}

#endif
