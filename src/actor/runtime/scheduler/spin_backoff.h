/* Decides whether a thread polls before it sleeps. Pure functions; each thread has its own state.
 *
 * A spin that finds something saves a few microseconds, and one that finds nothing costs all of spin_us. So a thread
 * spins while four of five waits are short enough, which it also sees while it sleeps instead. A sleep includes the
 * wake-ups, though, and where those are slow only a spin can tell. So one is tried after 63 fairly short sleeps. */
#ifndef ACTOR_RUNTIME_SCHEDULER_SPIN_BACKOFF_H
#define ACTOR_RUNTIME_SCHEDULER_SPIN_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

#include "base/util/minmax.h"

enum {
    SPIN_BACKOFF_MISS = 4, /* the debt of a long wait; a short one repays 1 */
    SPIN_BACKOFF_LIMIT = 3 * SPIN_BACKOFF_MISS,
    SPIN_BACKOFF_DEBT_MAX = 4 * SPIN_BACKOFF_MISS,
    SPIN_BACKOFF_SKIPS = 63,
};

/* Zeroed at first. */
struct spin_backoff {
    uint8_t debt;
    uint8_t skips; /* the thread spins only while this is 0 */
};

static inline struct spin_backoff spin_backoff_after_spin(struct spin_backoff b, bool has_found)
{
    if (has_found)
        return (struct spin_backoff){.debt = (uint8_t)(b.debt - (b.debt > 0))};
    const uint8_t debt = (uint8_t)min_u64(b.debt + SPIN_BACKOFF_MISS, SPIN_BACKOFF_DEBT_MAX);
    return (struct spin_backoff){.debt = debt, .skips = debt >= SPIN_BACKOFF_LIMIT ? SPIN_BACKOFF_SKIPS : 0};
}

/* Updates the state after a sleep in place of a spin. Short: up to 1.25 times spin_us; fairly short: up to 8 times. */
static inline struct spin_backoff spin_backoff_after_skip(struct spin_backoff b, uint64_t slept_ns, uint32_t spin_us)
{
    b.debt = spin_backoff_after_spin(b, slept_ns <= UINT64_C(1250) * spin_us).debt;
    if (b.debt < SPIN_BACKOFF_LIMIT)
        b.skips = 0;
    else if (b.skips > 0 && slept_ns <= UINT64_C(8000) * spin_us)
        b.skips--;
    return b;
}

#endif
