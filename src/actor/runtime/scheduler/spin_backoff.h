/* Decides whether a thread spins before it sleeps. The functions are pure, and each thread has its own state.
 *
 * A successful spin saves a few microseconds, and a futile one costs all of spin_us. So a thread spins only while four
 * of five waits are short enough. While it skips spinning, it measures its sleeps instead. But these include the
 * wake-up latency, which may hide short waits. So it also tries a spin after 63 fairly short sleeps. */
#ifndef ACTOR_RUNTIME_SCHEDULER_SPIN_BACKOFF_H
#define ACTOR_RUNTIME_SCHEDULER_SPIN_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

#include "base/util/minmax.h"

enum {
    SPIN_BACKOFF_MISS = 4, /* a long wait adds this much to `debt`, and a short one subtracts 1 */
    SPIN_BACKOFF_LIMIT = 3 * SPIN_BACKOFF_MISS,
    SPIN_BACKOFF_DEBT_MAX = 4 * SPIN_BACKOFF_MISS,
    SPIN_BACKOFF_SKIPS = 63,
};

/* A thread's record of its recent waits. It is initially zeroed. */
struct spin_backoff {
    uint8_t debt;
    uint8_t skips; /* the sleeps that remain until the thread tries to spin again; 0: it spins */
};

static inline struct spin_backoff spin_backoff_after_spin(struct spin_backoff b, bool has_found)
{
    if (has_found)
        return (struct spin_backoff){.debt = (uint8_t)(b.debt - (b.debt > 0))};
    const uint8_t debt = (uint8_t)min_u64(b.debt + SPIN_BACKOFF_MISS, SPIN_BACKOFF_DEBT_MAX);
    return (struct spin_backoff){.debt = debt, .skips = debt >= SPIN_BACKOFF_LIMIT ? SPIN_BACKOFF_SKIPS : 0};
}

/* Updates the state after the thread has slept without spinning. A sleep counts as short up to 1.25 * spin_us, and as
 * fairly short up to 8 * spin_us. */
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
