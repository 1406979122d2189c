/* The resources that this OS process uses, and the limits that its control groups set. Thread-safe.
 *
 * The functions read the kernel's files. While opening them fails, as when all descriptors are in use, they repeat
 * their last result, or return 0 if there was none. Each library that links this file has its own last results. */
#ifndef BASE_UTIL_OS_OS_USAGE_H
#define BASE_UTIL_OS_OS_USAGE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

/* Reads the values once, so that there are results to fall back on. Call it at startup, while descriptors are free. */
void os_usage_prepare(void);

struct os_memory {
    uint64_t mapped_bytes, resident_bytes, code_bytes;
    uint64_t own_bytes;  /* the resident memory that no file backs, so that the kernel cannot drop it */
    uint64_t data_bytes; /* the memory that is mapped as writable and private, which is what RLIMIT_DATA limits */
};

struct os_memory os_memory_read(void);
uint64_t os_resident_bytes(void);

/* Returns the clock ticks between the machine's boot and the start of this process. */
uint64_t os_start_ticks(void);

/* Returns the number of open file descriptors. It works even when no further descriptor can be opened. */
uint64_t os_open_files(void);

/* Returns the lowest memory limit of the control groups, or the machine's memory if that is less. */
uint64_t os_memory_limit(void);

/* The limits on this process's memory. A limit of UINT64_MAX means that there is none. */
struct os_limits {
    uint64_t own_bytes;      /* the limit on os_memory.own_bytes, from os_memory_limit */
    uint64_t unshared_bytes; /* the part of the machine's memory that other programs do not use */
    uint64_t data_bytes, mapped_bytes;
    uint64_t peak_bytes; /* not a limit, but the highest os_memory.own_bytes that os_room_of has seen */
};

/* Reads the current limits into *limits, and leaves peak_bytes unchanged. */
void os_limits_read(struct os_limits *limits);

struct os_room {
    uint64_t capacity_bytes; /* the value of os_memory.own_bytes at which the process would reach its first limit */
    uint64_t bytes;          /* the bytes that the process can still use until it reaches that capacity */
    bool limits_mappings;    /* the first limit is an rlimit, so memory counts even if it is never touched */
};

/* Computes how much more memory a process can use, and raises limits->peak_bytes. It reads no file. */
struct os_room os_room_of(struct os_limits *limits, struct os_memory usage);

/* Reads a limit from the files in one control group's directory. Returns 0 if the group has no such limit. */
typedef uint64_t os_group_limit_fn(const char *directory, bool v2);

/* Returns the lowest limit that `read` finds in this process's control group (v1 or v2) and its ancestors, or 0. root
 * is the mount point ("/sys/fs/cgroup"), and self is the file that names the groups ("/proc/self/cgroup"). Missing
 * directories are skipped, because a container may see its own group as the root while self names the host's path. */
uint64_t os_group_lowest(const char *root, const char *self, const char *controller, os_group_limit_fn *read);

/* os_group_read reads a small file of a control group into buffer. The result is empty if it cannot be read. */
enum { OS_GROUP_FILE_BYTES = 128 };
mesh_bytes os_group_read(const char *directory, const char *name, char buffer[OS_GROUP_FILE_BYTES]);

/* Returns the text before the first `separator`, or all of it, and advances *text past the separator. */
mesh_bytes os_split(mesh_bytes *text, char separator);

/* These three are exposed for tests. os_group_path finds a control group's path in the text of /proc/self/cgroup. It
 * uses the v1 line of `controller`, or the v2 line "0::PATH" if controller is NULL. The result points into text, and is
 * empty if there is no such line. os_available_bytes reads the available memory from the text of /proc/meminfo, and
 * returns UINT64_MAX if that does not state it. */
mesh_bytes os_group_path(mesh_bytes text, const char *controller);
uint64_t os_group_memory(const char *directory, bool v2);
uint64_t os_available_bytes(const char *meminfo);

#endif
