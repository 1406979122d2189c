/* Host load, memory and disk usage in the format of OTP's os_mon, for LiveDashboard's "OS Data" page. Runs on a helper
 * thread because it reads system files. */
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/term/local_buf.h"
#include "base/util/os/os_file.h"
#include "node/beam_tools/tools_internal.h"

enum { MACHINE_DISKS_MAX = 64, MACHINE_CORES_MAX = 1024 };

/* Returns a field of /proc/meminfo in bytes, or 0 if it is missing. */
static uint64_t machine_memory(const char *text, const char *name)
{
    const char *at = strstr(text, name);
    return at != NULL ? strtoull(at + strlen(name), NULL, 10) * 1024 : 0;
}

static int machine_put_memory(mesh_buf *out)
{
    char text[4096] = "\n"; /* so that a newline precedes every name */
    if (os_file_read("/proc/meminfo", text + 1, sizeof text - 2) < 0)
        return MESH_ESYSTEM;
    const uint64_t total = machine_memory(text, "\nMemTotal:");
    return mesh_build(out,
                      "[{:total_memory, ~u}, {:system_total_memory, ~u}, {:free_memory, ~u}, {:buffered_memory, ~u}, "
                      "{:cached_memory, ~u}, {:total_swap, ~u}, {:free_swap, ~u}]",
                      total, total, machine_memory(text, "\nMemFree:"), machine_memory(text, "\nBuffers:"),
                      machine_memory(text, "\nCached:"), machine_memory(text, "\nSwapTotal:"),
                      machine_memory(text, "\nSwapFree:"));
}

/* Adds {MountPoint, KBytes, Percent}. Percent refers to the space available to unprivileged users. */
static void machine_add_disk(const char *folder, const struct statvfs *s, struct item_list *list)
{
    const uint64_t used = s->f_blocks - s->f_bfree, capacity = used + s->f_bavail;
    LOCAL_BUF(name);
    int rc = tool_put_chars(folder, &name);
    rc = rc ? rc
            : mesh_build(&list->one, "{~t, ~u, ~u}", mesh_buf_term(&name), s->f_blocks * (s->f_frsize / 512) / 2,
                         capacity > 0 ? (100 * used + capacity - 1) / capacity : 0);
    items_add_built(list, rc);
}

/* Lists each file system once, under its first mount point. */
static int machine_put_disks(mesh_buf *out)
{
    char text[4096];
    unsigned long seen[MACHINE_DISKS_MAX] = {0};
    struct mntent entry;
    struct statvfs s;
    LOCAL_ITEMS(list);
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    while (mounts != NULL && list.count < MACHINE_DISKS_MAX && getmntent_r(mounts, &entry, text, sizeof text) != NULL) {
        if ((entry.mnt_fsname[0] != '/' && strcmp(entry.mnt_dir, "/") != 0) || statvfs(entry.mnt_dir, &s) != 0 ||
            s.f_blocks == 0)
            continue;
        uint32_t i = 0;
        while (i < list.count && seen[i] != s.f_fsid)
            i++;
        seen[i] = s.f_fsid;
        if (i == list.count)
            machine_add_disk(entry.mnt_dir, &s, &list);
    }
    if (mounts != NULL)
        endmntent(mounts);
    return items_finish(&list, out);
}

static int machine_put_cores(mesh_buf *out)
{
    const long cores = sysconf(_SC_NPROCESSORS_ONLN);
    LOCAL_ITEMS(list);
    for (long i = 0; i < cores && i < MACHINE_CORES_MAX; i++)
        ITEMS_ADD(&list, "{~i, %{}}", i);
    return items_finish(&list, out);
}

enum spawn_outcome tool_os_mon(const struct tool_call *q, mesh_buf *result)
{
    double load[3] = {0, 0, 0};
    (void)q;
    LOCAL_BUF(memory);
    LOCAL_BUF(disks);
    LOCAL_BUF(cores);
    (void)getloadavg(load, 3);
    int rc = machine_put_memory(&memory);
    rc = rc ? rc : machine_put_disks(&disks);
    rc = rc ? rc : machine_put_cores(&cores);
    rc = rc ? rc
            : mesh_build(result,
                         "%{cpu_avg1: ~u, cpu_avg5: ~u, cpu_avg15: ~u, cpu_nprocs: ~u, cpu_per_core: ~t, disk: ~t, "
                         "system_mem: ~t}",
                         (uint64_t)(load[0] * 256), (uint64_t)(load[1] * 256), (uint64_t)(load[2] * 256),
                         (uint64_t)sysconf(_SC_NPROCESSORS_ONLN), mesh_buf_term(&cores), mesh_buf_term(&disks),
                         mesh_buf_term(&memory));
    return outcome_of(rc, result);
}
