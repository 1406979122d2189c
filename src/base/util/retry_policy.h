/* Exponential back-off. A pure function: the caller counts the failures, and supplies the random number. */
#ifndef BASE_UTIL_RETRY_POLICY_H
#define BASE_UTIL_RETRY_POLICY_H

#include <stdint.h>

#include "base/util/minmax.h"

struct retry_policy {
    uint32_t first_ms;      /* the delay after the first failure; each further failure doubles it */
    uint32_t max_ms;        /* the longest delay that doubling reaches; it does not shorten a longer first_ms */
    uint8_t jitter_percent; /* up to this share of a delay is subtracted at random */
};

/* Returns the delay after a number of consecutive failures, or 0 after none. */
static inline uint64_t retry_delay_ms(const struct retry_policy *policy, uint64_t failures, uint64_t random)
{
    const uint64_t doubled_ms = failures > 0 ? (uint64_t)policy->first_ms << min_u64(failures - 1, 32) : 0;
    const uint64_t delay_ms = min_u64(doubled_ms, max_u64(policy->first_ms, policy->max_ms));
    return delay_ms - random % (delay_ms * policy->jitter_percent / 100 + 1);
}

#endif
