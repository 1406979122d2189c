/* Detection of the usable CPU cores: see cpus.h. A container's quota counts, because 64 workers with a quota of 2 cores
 * would all be throttled, in mid-handler, for most of each 100 ms period.
 *
 * The kernel's files are parsed as untrusted input: a malformed file means "no limit". */
#include "base/util/threads/cpus.h"

#include <limits.h>
#include <sched.h>
#include <stdint.h>

#include "base/util/os/os_usage.h"
#include "base/util/utf8.h"

enum { AFFINITY_MAX_CPUS = 1 << 16 };

/* Parses a line that is one decimal number. Returns 0 for anything else. */
static uint64_t cpus_read_number(mesh_bytes text)
{
    const mesh_bytes line = os_split(&text, '\n');
    uint64_t number;
    return utf8_parse_digits(line.data, line.len, &number) ? number : 0;
}

unsigned cpus_quota_v1(mesh_bytes quota_us, mesh_bytes period_us)
{
    const uint64_t quota = cpus_read_number(quota_us), period = cpus_read_number(period_us);
    const uint64_t cores = period != 0 ? quota / period + (quota % period != 0) : 0;
    return cores > UINT_MAX ? 0 : (unsigned)cores;
}

unsigned cpus_quota_v2(mesh_bytes cpu_max)
{
    const mesh_bytes quota_us = os_split(&cpu_max, ' ');
    return cpus_quota_v1(quota_us, cpu_max);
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
    cpu_set_t sets[AFFINITY_MAX_CPUS / CPU_SETSIZE];
    const int count = sched_getaffinity(0, sizeof sets, sets) == 0 ? CPU_COUNT_S(sizeof sets, sets) : 0;
    return count > 0 ? (unsigned)count : 1;
}

unsigned cpus_usable(void)
{
    const unsigned cores = cpus_affinity(), quota = cpus_quota("/sys/fs/cgroup", "/proc/self/cgroup");
    return quota != 0 && quota < cores ? quota : cores;
}
