/* Detection of the usable CPU cores: see cpus.h. A container's quota counts, because 64 workers with a quota of 2 cores
 * would all be throttled, in mid-handler, for most of each 100 ms period.
 *
 * The kernel's files are parsed as untrusted input: a malformed file means "no limit". */
#include "base/util/threads/cpus.h"

#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <stdint.h>

#include "base/util/os/os_usage.h"

enum { AFFINITY_MAX_CPUS = 1 << 16 };

/* Parses a decimal number at *at and advances. Returns false unless it has 1 to 18 digits. */
static bool cpus_read_number(mesh_bytes text, size_t *at, uint64_t *number)
{
    const char *s = text.data;
    size_t start = *at;
    uint64_t value = 0;
    for (; *at < text.len && s[*at] >= '0' && s[*at] <= '9'; ++*at) {
        if (*at - start == 18)
            return false;
        value = value * 10 + (uint64_t)(s[*at] - '0');
    }
    *number = value;
    return *at > start;
}

/* Skips one space or newline. Returns false unless that, or the end of the text, is next. */
static bool cpus_skip_separator(mesh_bytes text, size_t *at)
{
    const char *s = text.data;
    if (*at == text.len)
        return true;
    return s[*at] == ' ' || s[*at] == '\n' ? (++*at, true) : false;
}

static unsigned cpus_cores(uint64_t quota, uint64_t period)
{
    if (quota == 0 || period == 0)
        return 0;
    uint64_t n = quota / period + (quota % period != 0);
    return n > UINT_MAX ? 0 : (unsigned)n;
}

unsigned cpus_quota_v2(mesh_bytes cpu_max)
{
    size_t at = 0;
    uint64_t quota, period;
    if (!cpus_read_number(cpu_max, &at, &quota) || !cpus_skip_separator(cpu_max, &at) ||
        !cpus_read_number(cpu_max, &at, &period) || !cpus_skip_separator(cpu_max, &at))
        return 0;
    return cpus_cores(quota, period);
}

unsigned cpus_quota_v1(mesh_bytes quota_us, mesh_bytes period_us)
{
    size_t quota_at = 0, period_at = 0;
    uint64_t quota, period;
    if (!cpus_read_number(quota_us, &quota_at, &quota) || !cpus_skip_separator(quota_us, &quota_at) ||
        !cpus_read_number(period_us, &period_at, &period) || !cpus_skip_separator(period_us, &period_at))
        return 0;
    return cpus_cores(quota, period);
}

static uint64_t cpus_group_quota(const char *directory, bool v2)
{
    char first[OS_GROUP_FILE_BYTES], second[OS_GROUP_FILE_BYTES];
    return v2 ? cpus_quota_v2(os_group_read(directory, "cpu.max", first))
              : cpus_quota_v1(os_group_read(directory, "cpu.cfs_quota_us", first),
                              os_group_read(directory, "cpu.cfs_period_us", second));
}

unsigned cpus_quota(const char *root, const char *self)
{
    return (unsigned)os_group_lowest(root, self, "cpu", cpus_group_quota);
}

/* Counts the cores in this thread's affinity mask, which may exceed the 1,024 of a cpu_set_t. */
static unsigned cpus_affinity(void)
{
    for (unsigned max = CPU_SETSIZE; max <= AFFINITY_MAX_CPUS; max *= 2) {
        cpu_set_t *set = CPU_ALLOC(max);
        if (set == NULL)
            return 1;
        size_t size = CPU_ALLOC_SIZE(max);
        int error = sched_getaffinity(0, size, set) == 0 ? 0 : errno;
        int count = error == 0 ? CPU_COUNT_S(size, set) : 0;
        CPU_FREE(set);
        if (error == 0)
            return count > 0 ? (unsigned)count : 1;
        if (error != EINVAL)
            break;
    }
    return 1;
}

unsigned cpus_usable(void)
{
    const unsigned cores = cpus_affinity(), quota = cpus_quota("/sys/fs/cgroup", "/proc/self/cgroup");
    return quota != 0 && quota < cores ? quota : cores;
}
