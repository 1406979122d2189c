/* Limits the total time of short waits in each second. Otherwise a log reader or a file system that is slow, but never
 * exceeds a single timeout, could stall a worker that waits many times in a row. Waits below a millisecond do not
 * count. A zeroed struct is ready. It is thread-safe and async-signal-safe; a race only leaves one wait uncounted. */
#ifndef BASE_UTIL_OS_WAIT_BUDGET_H
#define BASE_UTIL_OS_WAIT_BUDGET_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/util/os/os_clock.h"

enum { WAIT_BUDGET_MS_PER_SECOND = 250 };

struct wait_budget {
    _Atomic uint64_t second, waited_ms; /* the clock's current second, and the time waited in it */
};

/* Whether this second's budget allows another wait. now_ns comes from os_now_ns. */
static inline bool wait_budget_allows(struct wait_budget *budget, uint64_t now_ns)
{
    const uint64_t second = now_ns / (1000 * NS_PER_MS);
    if (atomic_exchange(&budget->second, second) != second)
        budget->waited_ms = 0;
    return budget->waited_ms < WAIT_BUDGET_MS_PER_SECOND;
}

/* Adds a wait that began at start_ns, and ends now, to the time waited in this second. */
static inline void wait_budget_spend(struct wait_budget *budget, uint64_t start_ns)
{
    budget->waited_ms += duration_ms_between(start_ns, os_now_ns());
}

#endif
