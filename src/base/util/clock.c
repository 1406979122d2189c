/* Real or simulated clocks: see clock.h. */
#if defined(__x86_64__)
#include <cpuid.h>
#endif

#include "base/util/clock.h"
#include "base/util/os/os_clock.h"
#include "base/util/threads/simulation.h"

/* A simulation's wall clock starts on 2026-01-01. */
#define SIMULATED_WALL_MS UINT64_C(1767225600000)
#define CLOCK_DAY_MS UINT64_C(86400000)

/* This is not inlined, because its local timespec would add a stack protector to every caller of cycles_now. */
OFF_PATH uint64_t clock_now_ns(void)
{
    const struct simulation *s = simulation_here();
    if (__builtin_expect(s != NULL, 0))
        return s->now_ns;
    return os_now_ns();
}

uint64_t clock_boot_ms(void)
{
    const struct simulation *s = simulation_here();
    if (__builtin_expect(s != NULL, 0))
        return s->now_ns / 1000000U;
    return os_clock_ns(CLOCK_BOOTTIME) / NS_PER_MS;
}

uint64_t clock_wall_ns(void)
{
    const struct simulation *s = simulation_here();
    if (__builtin_expect(s != NULL, 0))
        return (SIMULATED_WALL_MS + (uint64_t)s->skew_ms) * 1000000U + s->now_ns;
    return os_clock_ns(CLOCK_REALTIME);
}

uint64_t clock_wall_ms(void)
{
    return clock_wall_ns() / 1000000U;
}

static uint64_t clock_distance(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

uint64_t clock_from_system_ms(uint64_t system_ms)
{
    if (simulation_here() == NULL)
        return system_ms;
    const uint64_t real_ms = os_clock_ns(CLOCK_REALTIME) / 1000000U, simulated_ms = clock_wall_ms();
    if (system_ms > INT64_MAX || system_ms + CLOCK_DAY_MS < real_ms ||
        clock_distance(system_ms, simulated_ms) <= clock_distance(system_ms, real_ms))
        return system_ms;
    return simulated_ms + system_ms - real_ms;
}

/* ---- Calibration of the time-stamp counter ---- */

#define MEASURE_NS UINT64_C(2000000)   /* the shortest interval over which the counter's rate is measured */
#define ANCHOR_NS UINT64_C(4000000000) /* the measurement of the rate restarts after this interval */

/* Whether the counter's rate is constant in all power states (the "invariant TSC" bit). */
static bool clock_has_constant_counter(void)
{
#if defined(__x86_64__)
    unsigned a, b, c, d;
    return __get_cpuid(0x80000007, &a, &b, &c, &d) != 0 && (d & 1u << 8) != 0;
#else
    return false;
#endif
}

void cycles_init(struct cycles *c)
{
    *c = (struct cycles){.usable = simulation_here() == NULL && clock_has_constant_counter()};
    cycles_sync(c);
}

uint64_t cycles_sync(struct cycles *c)
{
    uint64_t ns = clock_now_ns(), count = cycles_count();
    if (!c->usable)
        return ns;
    if (c->anchor_ns == 0 || count <= c->anchor_count) { /* the first call, or a VM migration reset the counter */
        c->anchor_ns = ns;
        c->anchor_count = count;
        c->rate = 0;
    }
    uint64_t passed_ns = ns - c->anchor_ns, passed = count - c->anchor_count;
    if (passed_ns >= MEASURE_NS && passed > 0)
        c->rate = (uint64_t)((double)passed_ns * 4294967296.0 / (double)passed);
    if (passed_ns >= ANCHOR_NS) {
        c->anchor_ns = ns;
        c->anchor_count = count;
    }
    c->ns = ns;
    c->count = count;
    return ns;
}
