/* Number of CPU cores that this OS process may use: the minimum of its affinity mask and its cgroups' CPU quotas. */
#ifndef BASE_UTIL_THREADS_CPUS_H
#define BASE_UTIL_THREADS_CPUS_H

#include <mesh/bytes.h>

/* Returns the number of usable cores, at least 1. It is thread-safe, but reads files, so call it at startup. */
unsigned cpus_usable(void);

/* The functions below are exposed for tests. A quota of 0 means unlimited, and malformed text gives 0. Quotas are
 * rounded up to whole cores: it takes two workers to use 1.5 cores. */

/* Parses cgroup v2's `cpu.max`: "max 100000" or "150000 100000". */
unsigned cpus_quota_v2(mesh_bytes cpu_max);

/* Parses cgroup v1's `cpu.cfs_quota_us` ("-1" if unlimited) and `cpu.cfs_period_us`. */
unsigned cpus_quota_v1(mesh_bytes quota_us, mesh_bytes period_us);

/* Returns the lowest CPU quota of this process's cgroup and its ancestors. The paths are those of os_group_lowest. */
unsigned cpus_quota(const char *root, const char *self);

#endif
