/* Shares: how much of a bounded resource one of its users may take, such as one capability of a node's helper threads.
 *
 * A user may hold at most SHARE_FACTOR times what then remains free. So one busy user gets eight ninths of the
 * resource, and several get equal parts and still leave some to a newcomer. No user has a fixed quota, so idle ones
 * cost nothing, however many there are. This is the dynamic threshold of Choudhury and Hahne (IEEE/ACM Transactions on
 * Networking 6(2), 1998). It does not apply to a resource that has only one possible user. */
#ifndef BASE_CONTAINERS_SHARE_H
#define BASE_CONTAINERS_SHARE_H

#include <stdbool.h>
#include <stdint.h>

enum { SHARE_FACTOR = 8 };

/* Whether a user that holds `held` units may take one more, while all users together hold `total` of `limit`. Only a
 * user that holds nothing gets the last unit. */
static inline bool share_has_room(uint64_t held, uint64_t total, uint64_t limit)
{
    return total < limit && (held + SHARE_FACTOR - 1) / SHARE_FACTOR < limit - total;
}

#endif
