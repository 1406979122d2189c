/* Monotonic and wall clocks. They are thread-safe, and return simulated time in a simulating thread (simulation.h).
 * Logic that depends on time takes `now` as a parameter; only the code that drives it reads a clock. */
#ifndef BASE_UTIL_CLOCK_H
#define BASE_UTIL_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/util/hot_path.h"

/* Returns CLOCK_MONOTONIC in nanoseconds, for durations and deadlines. It stops while the machine is suspended. */
uint64_t clock_now_ns(void);

static inline uint64_t clock_now_ms(void)
{
    return clock_now_ns() / 1000000;
}

/* Returns CLOCK_BOOTTIME in milliseconds. It includes the time that the machine was suspended, so it shows how long
 * peers have run without this node. */
uint64_t clock_boot_ms(void);

/* Returns the milliseconds since 1970 UTC (CLOCK_REALTIME), or 0 if the clock is set earlier. The time may step
 * backwards, so use it for display and epochs, not for durations. */
uint64_t clock_wall_ms(void);

/* Returns the nanoseconds since 1970 UTC. The time may step backwards, so do not use it for durations. */
uint64_t clock_wall_ns(void);

/* Implements mesh_from_system_ms: converts a time of the real wall clock to the simulated clock, if there is one. */
uint64_t clock_from_system_ms(uint64_t system_ms);

/* A faster monotonic clock for the hot path, interpolated with the CPU's time-stamp counter.
 *
 * Reading the counter takes less than half the time of clock_now_ns. A thread reads both periodically (cycles_sync),
 * which also recalibrates the rate, and extrapolates in between. Without a constant-rate counter, cycles_now is
 * clock_now_ns. Not thread-safe. A zeroed struct falls back to clock_now_ns. */
struct cycles {
    uint64_t ns, count;               /* the time and the counter at the last cycles_sync */
    uint64_t anchor_ns, anchor_count; /* the time and the counter at the start of the rate measurement */
    uint64_t rate;                    /* nanoseconds per tick of the counter, times 2^32; 0 until measured */
    bool usable;
};

void cycles_init(struct cycles *c);

/* Recalibrates the counter's rate and returns the exact time. cycles_now is fast for about a millisecond afterwards. */
uint64_t cycles_sync(struct cycles *c);

#if defined(__x86_64__)
static inline uint64_t cycles_count(void)
{
    return __builtin_ia32_rdtsc();
}
#else
static inline uint64_t cycles_count(void)
{
    return 0;
}
#endif

enum { CYCLES_MAX_COUNTS = 1 << 22, CYCLES_MAX_NS = 1000000 };

/* Returns the time in ns, which may lag another thread's reading by a few ns. For a millisecond after cycles_sync it
 * uses the CPU's counter, and then the real clock. The counter is not trusted for longer, because it may jump when the
 * machine is suspended, and its measured rate is wrong if cycles_sync was preempted. */
static ON_PATH uint64_t cycles_now(const struct cycles *c)
{
    if (__builtin_expect(c->rate == 0, 0))
        return clock_now_ns();
    const uint64_t counts = cycles_count() - c->count, ns = counts * c->rate >> 32;
    return __builtin_expect(counts < CYCLES_MAX_COUNTS && ns < CYCLES_MAX_NS, 1) ? c->ns + ns : clock_now_ns();
}

#endif
