/* Conversions between units of time. */
#ifndef BASE_UTIL_DURATIONS_H
#define BASE_UTIL_DURATIONS_H

#include <stdint.h>

#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S UINT64_C(1000000000)

/* The named units of mesh/cpp/durations.hpp. Each is num / den seconds. */
enum { DURATION_UNITS = 7 };
static const struct {
    const char *name;
    uint32_t num, den;
} duration_units[DURATION_UNITS] = {
    {"second", 1, 1},  {"nanosecond", 1, 1000000000}, {"minute", 60, 1},       {"hour", 3600, 1},
    {"day", 86400, 1}, {"microsecond", 1, 1000000},   {"millisecond", 1, 1000}};

static inline uint64_t duration_ms_between(uint64_t then_ns, uint64_t now_ns)
{
    return now_ns > then_ns ? (now_ns - then_ns) / NS_PER_MS : 0;
}

#endif
