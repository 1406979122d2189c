/* Usage and limits of the OS process: see os_usage.h. A kernel file that is malformed counts as "no limit". */
#include "base/util/os/os_usage.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "base/util/os/os_file.h"
#include "base/util/os/os_rlimit.h"

/* The last values that were read successfully. Accesses are relaxed, because the values are independent. */
static struct {
    _Atomic uint64_t mapped, resident, code, own, data, files, limit, start;
} os_last;

/* Saves and returns a reading. If the reading is 0, which means that it failed, returns the last saved one. */
static uint64_t os_remember(_Atomic uint64_t *last, uint64_t reading)
{
    if (reading != 0)
        atomic_store_explicit(last, reading, memory_order_relaxed);
    return reading != 0 ? reading : atomic_load_explicit(last, memory_order_relaxed);
}

void os_usage_prepare(void)
{
    if (os_remember(&os_last.start, 0) != 0)
        return;
    (void)os_memory_read();
    (void)os_memory_limit();
    (void)os_start_ticks();
}

/* Reads /proc/self/statm, whose fields are numbers of pages. */
struct os_memory os_memory_read(void)
{
    enum { MAPPED, RESIDENT, SHARED, CODE, UNUSED, DATA, FIELDS };
    uint64_t bytes[FIELDS];
    char text[128] = "", *at = text;
    (void)os_file_read("/proc/self/statm", text, sizeof text - 1);
    for (size_t i = 0; i < FIELDS; i++)
        bytes[i] = strtoull(at, &at, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
    return (struct os_memory){.mapped_bytes = os_remember(&os_last.mapped, bytes[MAPPED]),
                              .resident_bytes = os_remember(&os_last.resident, bytes[RESIDENT]),
                              .code_bytes = os_remember(&os_last.code, bytes[CODE]),
                              .own_bytes =
                                  os_remember(&os_last.own, bytes[RESIDENT] - min_u64(bytes[SHARED], bytes[RESIDENT])),
                              .data_bytes = os_remember(&os_last.data, bytes[DATA])};
}

uint64_t os_resident_bytes(void)
{
    return os_memory_read().resident_bytes;
}

uint64_t os_start_ticks(void)
{
    enum { STARTTIME = 22 }; /* the number of the field starttime in /proc/self/stat: see proc(5) */
    char text[1024] = "";
    (void)os_file_read("/proc/self/stat", text, sizeof text - 1);
    const char *at = strrchr(text, ')'); /* the end of field 2, the command, which may contain spaces and ')' */
    for (unsigned i = 2; at != NULL && i < STARTTIME; i++)
        at = strchr(at + 1, ' ');
    return os_remember(&os_last.start, at != NULL ? strtoull(at, NULL, 10) : 0);
}

uint64_t os_open_files(void)
{
    struct rlimit files;
    uint64_t count = 0;
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL && errno == EMFILE && getrlimit(RLIMIT_NOFILE, &files) == 0)
        return files.rlim_cur;
    while (folder != NULL && readdir(folder) != NULL)
        count++;
    if (folder != NULL)
        closedir(folder);
    return os_remember(&os_last.files, count > 3 ? count - 3 : 0); /* excludes ".", ".." and opendir's descriptor */
}

/* ---- Control groups ---- */

mesh_bytes os_split(mesh_bytes *text, char separator)
{
    const char *at = text->len > 0 ? memchr(text->data, separator, text->len) : NULL;
    mesh_bytes head = *text;
    if (at == NULL) {
        text->len = 0;
        return head;
    }
    head.len = (size_t)(at - (const char *)text->data);
    text->data = at + 1;
    text->len -= head.len + 1;
    return head;
}

mesh_bytes os_group_path(mesh_bytes text, const char *controller)
{
    while (text.len > 0) {
        mesh_bytes path = os_split(&text, '\n'); /* NUMBER:CONTROLLERS:PATH; PATH may contain colons */
        mesh_bytes number = os_split(&path, ':');
        mesh_bytes controllers = os_split(&path, ':');
        if (controller == NULL && bytes_equal_text(number, "0") && controllers.len == 0)
            return path;
        while (controller != NULL && controllers.len > 0)
            if (bytes_equal_text(os_split(&controllers, ','), controller))
                return path;
    }
    return mesh_str("");
}

mesh_bytes os_group_read(const char *directory, const char *name, char buffer[OS_GROUP_FILE_BYTES])
{
    char path[PATH_MAX];
    const bool fits = snprintf(path, sizeof path, "%s/%s", directory, name) < (int)sizeof path;
    const ssize_t len = fits ? os_file_read(path, buffer, OS_GROUP_FILE_BYTES - 1) : 0;
    buffer[len > 0 ? len : 0] = '\0';
    return (mesh_bytes){buffer, len > 0 ? (size_t)len : 0};
}

/* The lower of two limits, where 0 means unlimited. */
static uint64_t os_lower(uint64_t a, uint64_t b)
{
    return b == 0 || (a != 0 && a < b) ? a : b;
}

/* The lowest limit among root/path and its ancestors up to root. */
static uint64_t os_group_climb(const char *root, mesh_bytes path, bool v2, os_group_limit_fn *read)
{
    char directory[PATH_MAX];
    int n = snprintf(directory, sizeof directory, "%s%.*s", root, (int)path.len, (const char *)path.data);
    if (path.len == 0 || n < 0 || n >= (int)sizeof directory)
        return 0;
    uint64_t lowest = 0;
    for (size_t root_len = strlen(root);;) {
        lowest = os_lower(lowest, read(directory, v2));
        char *slash = strrchr(directory, '/');
        if (slash == NULL || slash < directory + root_len)
            return lowest;
        *slash = '\0';
    }
}

uint64_t os_group_lowest(const char *root, const char *self, const char *controller, os_group_limit_fn *read)
{
    char buffer[8192], root_v1[PATH_MAX];
    const ssize_t len = os_file_read(self, buffer, sizeof buffer);
    const mesh_bytes groups = {buffer, len > 0 ? (size_t)len : 0};
    const uint64_t v2 = os_group_climb(root, os_group_path(groups, NULL), true, read);
    if (snprintf(root_v1, sizeof root_v1, "%s/%s", root, controller) >= (int)sizeof root_v1)
        return v2;
    return os_lower(v2, os_group_climb(root_v1, os_group_path(groups, controller), false, read));
}

/* Returns a control group's memory limit, or 0 if it has none. memory.high counts too, since it throttles severely. */
uint64_t os_group_memory(const char *directory, bool v2)
{
    char hard[OS_GROUP_FILE_BYTES], high[OS_GROUP_FILE_BYTES];
    (void)os_group_read(directory, v2 ? "memory.max" : "memory.limit_in_bytes", hard);
    (void)os_group_read(directory, "memory.high", high);
    return os_lower(strtoull(hard, NULL, 10), strtoull(high, NULL, 10));
}

/* When no file can be opened, the cgroups seem to have no limit. That result is not saved, and the last one applies. */
uint64_t os_memory_limit(void)
{
    char first;
    const uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    const uint64_t limit =
        os_lower(machine, os_group_lowest("/sys/fs/cgroup", "/proc/self/cgroup", "memory", os_group_memory));
    const bool can_open = os_file_read("/proc/self/cgroup", &first, 1) >= 0;
    return os_lower(limit, os_remember(&os_last.limit, can_open ? limit : 0));
}

/* ---- The room in memory ---- */

uint64_t os_available_bytes(const char *meminfo)
{
    static const char name[] = "MemAvailable:";
    const char *line = strstr(meminfo, name);
    char *end = NULL;
    const uint64_t kib = line != NULL ? strtoull(line + sizeof name - 1, &end, 10) : 0;
    return end != NULL && strncmp(end, " kB", 3) == 0 && kib < UINT64_C(1) << 50 ? kib << 10 : UINT64_MAX;
}

void os_limits_read(struct os_limits *limits)
{
    char meminfo[256] = "";
    (void)os_file_read("/proc/meminfo", meminfo, sizeof meminfo - 1);
    const uint64_t available = os_available_bytes(meminfo), own = os_memory_limit();
    limits->own_bytes = own != 0 ? own : UINT64_MAX;
    limits->unshared_bytes = available != UINT64_MAX ? available + os_memory_read().own_bytes : UINT64_MAX;
    limits->data_bytes = os_rlimit_data_bytes();
    limits->mapped_bytes = os_rlimit_mapped_bytes();
}

static uint64_t os_left(uint64_t limit, uint64_t used)
{
    return limit == UINT64_MAX ? limit : limit - min_u64(used, limit);
}

/* Allocators keep their mappings when they return pages. So under an rlimit, memory that was resident once counts as
 * room too. That memory may not suit the next allocation, so it is allowed at most to double the room. */
struct os_room os_room_of(struct os_limits *limits, struct os_memory usage)
{
    const uint64_t unmapped =
        min_u64(os_left(limits->data_bytes, usage.data_bytes), os_left(limits->mapped_bytes, usage.mapped_bytes));
    uint64_t capacity = min_u64(limits->own_bytes, limits->unshared_bytes);
    limits->peak_bytes = max_u64(limits->peak_bytes, usage.own_bytes);
    const bool limits_mappings = unmapped < os_left(capacity, usage.own_bytes);
    if (limits_mappings)
        capacity =
            min_u64(capacity, usage.own_bytes + unmapped + min_u64(limits->peak_bytes - usage.own_bytes, unmapped));
    return (struct os_room){capacity, capacity - min_u64(usage.own_bytes, capacity), limits_mappings};
}
