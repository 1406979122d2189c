/* System clocks: see clock.h. clock_gettime cannot fail for these clock ids. */
#include <time.h>

#include "base/clock.h"
#include "base/simulation.h"

/* A simulation's wall clock starts on 2026-01-01. */
#define SIMULATED_WALL_MS UINT64_C(1767225600000)

uint64_t clock_now_ns(void)
{
    const struct simulation *s = simulation_here();
    if (__builtin_expect(s != NULL, 0))
        return s->now_ns;
    struct timespec t = {0};
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000U + (uint64_t)t.tv_nsec;
}

uint64_t clock_boot_ms(void)
{
    const struct simulation *s = simulation_here();
    if (__builtin_expect(s != NULL, 0))
        return s->now_ns / 1000000U;
    struct timespec t = {0};
    clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)t.tv_sec * 1000U + (uint64_t)t.tv_nsec / 1000000U;
}

uint64_t clock_wall_ns(void)
{
    const struct simulation *s = simulation_here();
    if (__builtin_expect(s != NULL, 0))
        return (SIMULATED_WALL_MS + (uint64_t)s->skew_ms) * 1000000U + s->now_ns;
    struct timespec t = {0};
    clock_gettime(CLOCK_REALTIME, &t);
    return t.tv_sec < 0 ? 0 : (uint64_t)t.tv_sec * 1000000000U + (uint64_t)t.tv_nsec;
}

uint64_t clock_wall_ms(void)
{
    return clock_wall_ns() / 1000000U;
}
