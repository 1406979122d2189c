/* The operating system's clocks, which a simulation does not replace. They are for code that deals with real sockets,
 * programs and terminals; code that the test kit runs uses clock.h. Thread-safe. */
#ifndef BASE_UTIL_OS_OS_CLOCK_H
#define BASE_UTIL_OS_OS_CLOCK_H

#include <stdint.h>
#include <time.h>

#include "base/util/durations.h"

/* Reads a clock in ns. Returns 0 if it is negative or unreadable, as the CPU clock of a finished thread is. */
static inline uint64_t os_clock_ns(clockid_t id)
{
    struct timespec t;
    return clock_gettime(id, &t) == 0 && t.tv_sec >= 0 ? (uint64_t)t.tv_sec * 1000000000U + (uint64_t)t.tv_nsec : 0;
}

/* Monotonic time, for durations and deadlines. */
static inline uint64_t os_now_ns(void)
{
    return os_clock_ns(CLOCK_MONOTONIC);
}

static inline uint64_t os_now_ms(void)
{
    return os_now_ns() / NS_PER_MS;
}

static inline struct timespec os_timespec(uint64_t ns)
{
    return (struct timespec){.tv_sec = (time_t)(ns / 1000000000U), .tv_nsec = (long)(ns % 1000000000U)};
}

/* Sleeps for ns nanoseconds. A signal ends the sleep early. */
static inline void os_sleep_ns(uint64_t ns)
{
    const struct timespec duration = os_timespec(ns);
    nanosleep(&duration, NULL);
}

#endif
