/* Usage and limits of the OS process: see os_usage.h. A malformed file of the kernel means "no limit". */
#include "base/util/os/os_usage.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/util/bytes.h"
#include "base/util/os/os_file.h"

/* The second field of /proc/self/statm is the resident size in pages. */
uint64_t os_resident_bytes(void)
{
    char text[128] = "";
    (void)os_file_read("/proc/self/statm", text, sizeof text - 1);
    return strtoull(text + strcspn(text, " "), NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t os_open_files(void)
{
    uint64_t count = 0;
    DIR *folder = opendir("/proc/self/fd");
    while (folder != NULL && readdir(folder) != NULL)
        count++;
    if (folder != NULL)
        closedir(folder);
    return count > 3 ? count - 3 : 0; /* excludes ".", ".." and the directory's own descriptor */
}

/* ---- Control groups ---- */

/* Returns the text before the first `mark`, or all of it, and advances *text past the mark. */
static mesh_bytes os_split(mesh_bytes *text, char mark)
{
    const char *at = text->len > 0 ? memchr(text->data, mark, text->len) : NULL;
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

/* "max" reads as 0. Beyond memory.high the kernel throttles a process until it barely runs. */
uint64_t os_group_memory(const char *directory, bool v2)
{
    char hard[OS_GROUP_FILE_BYTES], high[OS_GROUP_FILE_BYTES];
    (void)os_group_read(directory, v2 ? "memory.max" : "memory.limit_in_bytes", hard);
    (void)os_group_read(directory, "memory.high", high);
    return os_lower(strtoull(hard, NULL, 10), strtoull(high, NULL, 10));
}

uint64_t os_memory_limit(void)
{
    return os_lower((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE),
                    os_group_lowest("/sys/fs/cgroup", "/proc/self/cgroup", "memory", os_group_memory));
}
