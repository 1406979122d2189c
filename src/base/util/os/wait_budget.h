/* A bound on the sum of short waits. A reader or file system that is slow, but answers within each single timeout,
 * could otherwise stop a worker that waits many times in a row. Waits below a millisecond are free. A zeroed struct is
 * ready. Thread-safe and async-signal-safe; a race only loses one wait. */
#ifndef BASE_UTIL_OS_WAIT_BUDGET_H
#define BASE_UTIL_OS_WAIT_BUDGET_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/util/os/os_clock.h"

enum { WAIT_BUDGET_MS_PER_SECOND = 250 };

struct wait_budget {
    _Atomic uint64_t second, waited_ms; /* the clock's current second, and the time waited in it */
};

/* Whether a wait may begin at now_ns, a time of os_now_ns. */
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
