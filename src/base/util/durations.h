/* Conversions between units of time. */
#ifndef BASE_UTIL_DURATIONS_H
#define BASE_UTIL_DURATIONS_H

#include <stdint.h>

#define NS_PER_MS UINT64_C(1000000)

static inline uint64_t duration_ms_between(uint64_t then_ns, uint64_t now_ns)
{
    return now_ns > then_ns ? (now_ns - then_ns) / NS_PER_MS : 0;
}

#endif
