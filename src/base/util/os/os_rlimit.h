/* The rlimits on memory. They count mappings at their whole size, even if no page is ever touched. Thread-safe. */
#ifndef BASE_UTIL_OS_OS_RLIMIT_H
#define BASE_UTIL_OS_OS_RLIMIT_H

#include <stdint.h>
#include <sys/resource.h>

#include "base/util/minmax.h"

/* These return UINT64_MAX if there is no limit. Linux ignores a soft RLIMIT_DATA of 0. */
static inline uint64_t os_rlimit_data_bytes(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_DATA, &limit) == 0 && limit.rlim_cur != 0 ? limit.rlim_cur : UINT64_MAX;
}

static inline uint64_t os_rlimit_mapped_bytes(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_AS, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

static inline uint64_t os_rlimit_lowest_bytes(void)
{
    return min_u64(os_rlimit_data_bytes(), os_rlimit_mapped_bytes());
}

#endif
