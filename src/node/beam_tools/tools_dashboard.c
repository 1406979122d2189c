/* Support for Phoenix LiveDashboard 0.7 and 0.8. The dashboard loads a module into each node and calls it. A C node
 * rejects the load, which the dashboard tolerates, and implements the module's functions here. The metrics and request
 * logger pages are absent, because they need a dashboard on the node itself.
 *
 * The process page shows the top N by a sort key. One scan selects them, keeps at most 2N candidates, and stops after
 * TOOLS_SCAN_MAX processes. Processes beyond that limit can be found by their exact id. */
#include <mesh/version.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actor/inspect/process_scan.h"
#include "actor/inspect/reports.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/routing/route.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/os_file.h"
#include "base/web/web_text.h"
#include "net/otp/system.h"
#include "node/beam_tools/tools_internal.h"

enum { TOOLS_SCAN_MAX = 1 << 20, TOOL_LABEL_SIZE = 512 };

#define DASHBOARD "Elixir.Phoenix.LiveDashboard.SystemInfo"

/* ---- the home page ----------------------------------------------------------------------------------------------- */

/* Reports which of the applications, modules and processes that the pages require are present: only os_mon. */
static enum spawn_outcome dashboard_capabilities(const struct tool_call *q, mesh_buf *result)
{
    struct item_cursor needs = items_of(q->first);
    mesh_term need, present = mesh_constant("[]");
    if (needs.rc != MESH_OK)
        return outcome_badarg(result);
    while (items_next(&needs, &need))
        if (mesh_match(need, "{:application, :os_mon}") == MESH_OK)
            present = mesh_constant("[:os_mon]");
    return OUTCOME_BUILD(
        result, "%{system_info: \"\", dashboard_running?: false, modules: [], processes: [], applications: ~t}",
        present);
}

static int dashboard_put_usage(const struct tool_call *q, mesh_buf *out)
{
    uint64_t in = 0, sent = 0;
    LOCAL_BUF(memory);
    const struct tool_memory m = tool_read_memory(q->node);
    q->sources->traffic(q->sources->context, &in, &sent);
    int rc = mesh_build(&memory, "%{total: ~u, process: ~u, atom: 0, binary: 0, code: ~u, ets: ~u, other: ~u}", m.total,
                        m.processes, m.code, m.snapshots, m.total - m.processes - m.code - m.snapshots);
    const uint64_t queued = tool_queued(q->node);
    return rc ? rc
              : mesh_build(out,
                           "%{atoms: 0, ports: 0, processes: ~u, io: {~u, ~u}, uptime: ~u, memory: ~t, "
                           "total_run_queue: ~u, cpu_run_queue: ~u}",
                           runtime_live(&q->node->runtime), in, sent, tool_uptime_ms(q->node), mesh_buf_term(&memory),
                           queued, queued);
}

static enum spawn_outcome dashboard_usage(const struct tool_call *q, mesh_buf *result)
{
    return outcome_of(dashboard_put_usage(q, result), result);
}

/* Appends [{Key, nil}]: the node's environment is not disclosed. */
static int dashboard_put_environment(mesh_term keys, mesh_buf *out)
{
    struct item_cursor at = items_of(keys);
    mesh_term key;
    if (at.rc != MESH_OK)
        return mesh_put_nil(out);
    LOCAL_ITEMS(list);
    while (items_next(&at, &key))
        ITEMS_ADD(&list, "{~t, nil}", key);
    return items_finish(&list, out);
}

/* The arguments are [EnvironmentKeys, Application]. */
static enum spawn_outcome dashboard_info(const struct tool_call *q, mesh_buf *result)
{
    LOCAL_BUF(usage);
    LOCAL_BUF(environment);
    LOCAL_BUF(version);
    LOCAL_BUF(architecture);
    LOCAL_BUF(limit);
    int rc = dashboard_put_usage(q, &usage);
    rc = rc ? rc : dashboard_put_environment(q->first, &environment);
    rc = rc ? rc : tool_put_system_info(q, mesh_constant(":system_version"), &version);
    rc = rc ? rc : tool_put_system_info(q, mesh_constant(":system_architecture"), &architecture);
    rc = rc ? rc : tool_put_system_info(q, mesh_constant(":process_limit"), &limit);
    rc = rc ? rc
            : mesh_build(result,
                         "%{system_info: %{banner: ~t, elixir_version: \"None\", phoenix_version: \"None\", "
                         "app_version: \"None\", system_architecture: ~t}, "
                         "system_limits: %{atoms: 1048576, ports: 65536, processes: ~t}, "
                         "system_usage: ~t, environment: ~t}",
                         mesh_buf_term(&version), mesh_buf_term(&architecture), mesh_buf_term(&limit),
                         mesh_buf_term(&usage), mesh_buf_term(&environment));
    return outcome_of(rc, result);
}

/* ---- selecting processes ----------------------------------------------------------------------------------------- */

struct dashboard_row {
    uint64_t number, key;
};

enum dashboard_key { DASHBOARD_MEMORY, DASHBOARD_MESSAGES, DASHBOARD_WORK };

struct dashboard_selection {
    const struct tool_call *q;
    enum dashboard_key by;
    bool ascending;
    mesh_bytes search; /* the search text, in lower case; NULL data matches all processes */
    uint32_t limit;
    mesh_busy_processes *busy;  /* the busiest processes, or NULL if they are unavailable */
    struct dashboard_row *rows; /* the candidates; there is room for twice `limit` */
    size_t count;
    uint64_t found;
};

/* Returns CPU use in thousandths of a core; 0 for all but the busiest processes. */
static uint32_t dashboard_work_of(const struct dashboard_selection *c, uint64_t number)
{
    for (size_t i = 0; c->busy != NULL && i < c->busy->count; i++)
        if (c->busy->process[i].pid.number == number)
            return c->busy->process[i].core_permille;
    return 0;
}

static int dashboard_compare_rows(const void *a, const void *b)
{
    const struct dashboard_row *x = a, *y = b;
    return x->key != y->key ? (x->key < y->key) - (x->key > y->key) : (x->number > y->number) - (x->number < y->number);
}

static void dashboard_truncate(struct dashboard_selection *c)
{
    if (c->count > 1)
        qsort(c->rows, c->count, sizeof *c->rows, dashboard_compare_rows);
    if (c->count > c->limit)
        c->count = c->limit;
}

/* Matches the search text against "<pid> module id" in lower case. */
static bool dashboard_matches(const struct dashboard_selection *c, const struct process_scan_entry *p)
{
    char text[MESH_NAME_SIZE + 32 + MESH_ID_MAX];
    if (c->search.data == NULL)
        return true;
    size_t len = (size_t)snprintf(text, MESH_NAME_SIZE + 32, "<0.%u.%u> %s ", (uint32_t)p->number,
                                  (uint32_t)(p->number >> 32), p->info.class->module->ops.name);
    memcpy(text + len, p->id, p->info.id_len);
    len += p->info.id_len;
    for (size_t i = 0; i < len; i++)
        text[i] = (char)web_text_lower((uint8_t)text[i]);
    return memmem(text, len, c->search.data, c->search.len) != NULL;
}

static void dashboard_consider(struct dashboard_selection *c, const struct process_scan_entry *p)
{
    if (!tool_may_see(c->q, &p->info) || !dashboard_matches(c, p))
        return;
    uint64_t key = c->by == DASHBOARD_MEMORY     ? process_scan_memory(p)
                   : c->by == DASHBOARD_MESSAGES ? p->info.messages
                                                 : dashboard_work_of(c, p->number);
    c->found++;
    c->rows[c->count++] = (struct dashboard_row){p->number, c->ascending ? UINT64_MAX - key : key};
    if (c->count == 2 * (size_t)c->limit)
        dashboard_truncate(c);
}

/* Adds the processes beyond the scan limit whose id equals the search text. */
static void dashboard_consider_by_id(struct dashboard_selection *c, uint32_t from_slot)
{
    struct runtime *rt = &c->q->node->runtime;
    struct process_scan_entry p;
    const uint32_t classes = atomic_load_explicit(&rt->class_count, memory_order_acquire);
    for (uint32_t i = 0; c->search.data != NULL && i < classes; i++) {
        const struct class *class = runtime_class_at(rt, i);
        const uint64_t number = class != NULL ? route_number(rt, class, c->search) : 0;
        if (number != 0 && (uint32_t)number >= from_slot && process_scan_inspect(rt, number, &p))
            dashboard_consider(c, &p);
    }
}

static void dashboard_select(struct dashboard_selection *c)
{
    struct process_scan scan = {.runtime = &c->q->node->runtime};
    struct process_scan_entry p;
    uint32_t scanned = 0;
    while (scanned < TOOLS_SCAN_MAX && process_scan_next(&scan, &p)) {
        dashboard_consider(c, &p);
        scanned++;
    }
    if (scanned == TOOLS_SCAN_MAX)
        dashboard_consider_by_id(c, (uint32_t)p.number + 1);
    dashboard_truncate(c);
}

/* ---- the process page -------------------------------------------------------------------------------------------- */

/* Formats a label such as `Counter "c-17"`. */
static void tool_label_of(const struct process_scan_entry *p, char text[TOOL_LABEL_SIZE])
{
    int len = snprintf(text, TOOL_LABEL_SIZE, "%s ", p->info.class->module->ops.name);
    LOCAL_BUF(id);
    if (mesh_put_binary(&id, (mesh_bytes){p->id, p->info.id_len}) == MESH_OK)
        mesh_inspect_text(mesh_buf_term(&id), text + len, TOOL_LABEL_SIZE - (size_t)len);
}

static void dashboard_add_process(const struct dashboard_selection *c, const struct process_scan_entry *p,
                                  struct item_list *list)
{
    char label[TOOL_LABEL_SIZE], module[TOOL_MODULE_SIZE];
    const mesh_pid pid = tool_pid(c->q, p->number);
    const uint32_t work = dashboard_work_of(c, p->number);
    tool_label_of(p, label);
    ITEMS_ADD(list,
              "[{:pid, ~p}, {:name_or_initial_call, ~s}, {:reductions_diff, ~u}, {:memory, ~u}, {:reductions, ~u}, "
              "{:message_queue_len, ~u}, {:current_function, {~a, ~a, 0}}]",
              &pid, (const char *)label, work, process_scan_memory(p), work, p->info.messages,
              tool_module_of(p, module), process_scan_activity(p));
}

static int dashboard_put_processes(const struct dashboard_selection *c, mesh_buf *result)
{
    struct runtime *rt = &c->q->node->runtime;
    struct process_scan_entry p;
    mesh_term rows;
    LOCAL_ITEMS(list);
    for (size_t i = 0; i < c->count; i++)
        if (process_scan_inspect(rt, c->rows[i].number, &p))
            dashboard_add_process(c, &p, &list);
    int rc = items_list(&list, &rows);
    return rc ? rc : mesh_build(result, "{~t, ~u, %{}}", rows, c->search.data != NULL ? c->found : runtime_live(rt));
}

/* The arguments are [Search, SortBy, Direction, Limit, PreviousState]. */
static enum spawn_outcome dashboard_processes(const struct tool_call *q, mesh_buf *result)
{
    struct dashboard_selection c = {.q = q, .by = DASHBOARD_MEMORY};
    mesh_term search, by;
    mesh_bytes direction;
    if (mesh_match(q->args, "[~t, ~t, ~a, ~u, _]", &search, &by, &direction, &c.limit) != MESH_OK || c.limit == 0)
        return outcome_badarg(result);
    if (c.limit > TOOLS_PROCESSES_MAX)
        c.limit = TOOLS_PROCESSES_MAX;
    if (mesh_match(search, "~b", &c.search) != MESH_OK)
        c.search = (mesh_bytes){NULL, 0};
    if (mesh_match(by, ":message_queue_len") == MESH_OK)
        c.by = DASHBOARD_MESSAGES;
    else if (mesh_match(by, ":reductions_diff") == MESH_OK || mesh_match(by, ":reductions") == MESH_OK)
        c.by = DASHBOARD_WORK;
    c.ascending = bytes_equal(direction, mesh_str("asc"));
    (void)busiest_list(&q->node->runtime, &c.busy); /* on failure, all processes appear idle */
    c.rows = must_calloc(2 * (size_t)c.limit, sizeof *c.rows);
    dashboard_select(&c);
    const int rc = dashboard_put_processes(&c, result);
    free(c.rows);
    free(c.busy);
    return outcome_of(rc, result);
}

/* ---- one process ------------------------------------------------------------------------------------------------- */

#define DASHBOARD_ITEMS                                                                                                \
    "[:initial_call, :label, :links, :monitors, :monitored_by, :registered_name, :current_function, :status, "         \
    ":message_queue_len, :trap_exit, :error_handler, :priority, :total_heap_size, :heap_size, :stack_size, "           \
    ":reductions, :garbage_collection, :suspending, :current_stacktrace]"

static enum spawn_outcome dashboard_process(const struct tool_call *q, mesh_buf *result)
{
    struct process_scan_entry p;
    const mesh_pid leader = tool_pid(q, PIDS_SERVICES + SYSTEM_LEADER);
    if (!tool_find_process(q, q->first, &p))
        return OUTCOME_BUILD(result, ":error");
    LOCAL_BUF(info);
    LOCAL_ITEMS(list);
    tool_add_process_infos(q, &p, mesh_constant(DASHBOARD_ITEMS), &list);
    ITEMS_ADD(&list, "{:ancestors, []}");
    ITEMS_ADD(&list,
              "{:group_leader, %{__struct__: :\"" DASHBOARD ".ProcessDetails\", pid: ~p, name_or_initial_call: nil, "
              "initial_call: nil}}",
              &leader);
    int rc = items_finish(&list, &info);
    rc = rc ? rc : mesh_build(result, "{:ok, ~t}", mesh_buf_term(&info));
    return outcome_of(rc, result);
}

/* ---- the OS Data page -------------------------------------------------------------------------------------------- */

enum { DASHBOARD_DISKS_MAX = 64, DASHBOARD_CORES_MAX = 1024 };

/* Returns a field of /proc/meminfo in bytes, or 0 if it is missing. */
static uint64_t dashboard_meminfo(const char *text, const char *name)
{
    const char *at = strstr(text, name);
    return at != NULL ? strtoull(at + strlen(name), NULL, 10) * 1024 : 0;
}

static int dashboard_put_memory(mesh_buf *out)
{
    char text[4096] = "\n"; /* so that a newline precedes every name */
    if (os_file_read("/proc/meminfo", text + 1, sizeof text - 2) < 0)
        return MESH_ESYSTEM;
    const uint64_t total = dashboard_meminfo(text, "\nMemTotal:");
    return mesh_build(out,
                      "[{:total_memory, ~u}, {:system_total_memory, ~u}, {:free_memory, ~u}, {:buffered_memory, ~u}, "
                      "{:cached_memory, ~u}, {:total_swap, ~u}, {:free_swap, ~u}]",
                      total, total, dashboard_meminfo(text, "\nMemFree:"), dashboard_meminfo(text, "\nBuffers:"),
                      dashboard_meminfo(text, "\nCached:"), dashboard_meminfo(text, "\nSwapTotal:"),
                      dashboard_meminfo(text, "\nSwapFree:"));
}

/* Adds {MountPoint, KBytes, Percent}. Percent refers to the space available to unprivileged users. */
static void dashboard_add_disk(const char *folder, const struct statvfs *s, struct item_list *list)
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
static int dashboard_put_disks(mesh_buf *out)
{
    char text[4096];
    unsigned long seen[DASHBOARD_DISKS_MAX] = {0};
    struct mntent entry;
    struct statvfs s;
    LOCAL_ITEMS(list);
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    while (mounts != NULL && list.count < DASHBOARD_DISKS_MAX &&
           getmntent_r(mounts, &entry, text, sizeof text) != NULL) {
        if ((entry.mnt_fsname[0] != '/' && strcmp(entry.mnt_dir, "/") != 0) || statvfs(entry.mnt_dir, &s) != 0 ||
            s.f_blocks == 0)
            continue;
        uint32_t i = 0;
        while (i < list.count && seen[i] != s.f_fsid)
            i++;
        seen[i] = s.f_fsid;
        if (i == list.count)
            dashboard_add_disk(entry.mnt_dir, &s, &list);
    }
    if (mounts != NULL)
        endmntent(mounts);
    return items_finish(&list, out);
}

static int dashboard_put_cores(mesh_buf *out)
{
    const long cores = sysconf(_SC_NPROCESSORS_ONLN);
    LOCAL_ITEMS(list);
    for (long i = 0; i < cores && i < DASHBOARD_CORES_MAX; i++)
        ITEMS_ADD(&list, "{~i, %{}}", i);
    return items_finish(&list, out);
}

/* Host load, memory and disk usage in the format of OTP's os_mon. Blocks, because it reads system files. */
static enum spawn_outcome dashboard_os_mon(const struct tool_call *q, mesh_buf *result)
{
    double load[3] = {0, 0, 0};
    (void)q;
    LOCAL_BUF(memory);
    LOCAL_BUF(disks);
    LOCAL_BUF(cores);
    (void)getloadavg(load, 3);
    int rc = dashboard_put_memory(&memory);
    rc = rc ? rc : dashboard_put_disks(&disks);
    rc = rc ? rc : dashboard_put_cores(&cores);
    rc = rc ? rc
            : mesh_build(result,
                         "%{cpu_avg1: ~u, cpu_avg5: ~u, cpu_avg15: ~u, cpu_nprocs: ~u, cpu_per_core: ~t, disk: ~t, "
                         "system_mem: ~t}",
                         (uint64_t)(load[0] * 256), (uint64_t)(load[1] * 256), (uint64_t)(load[2] * 256),
                         (uint64_t)sysconf(_SC_NPROCESSORS_ONLN), mesh_buf_term(&cores), mesh_buf_term(&disks),
                         mesh_buf_term(&memory));
    return outcome_of(rc, result);
}

/* ---- the other pages --------------------------------------------------------------------------------------------- */

/* The arguments are [Search, SortBy, Direction, Limit]. */
static enum spawn_outcome dashboard_applications(const struct tool_call *q, mesh_buf *result)
{
    static const char about[] = "mesh, virtual actors by capability";
    mesh_bytes search;
    if (mesh_match(q->args, "[~b, _, _, _]", &search) == MESH_OK &&
        memmem(about, sizeof about - 1, search.data, search.len) == NULL)
        return OUTCOME_BUILD(result, "{[], 0}");
    return OUTCOME_BUILD(result, "{[[{:name, :mesh}, {:description, \"Virtual actors by capability\"}, "
                                 "{:version, \"" MESH_VERSION_STRING "\"}, {:state, :started}, {:tree?, false}]], 1}");
}

/* The arguments are [PreviousState]. */
static enum spawn_outcome dashboard_allocators(const struct tool_call *q, mesh_buf *result)
{
    const struct tool_memory m = tool_read_memory(q->node);
    return OUTCOME_BUILD(result,
                         "{[%{name: :total, block_size: ~u, carrier_size: ~u, max_carrier_size: ~u}, "
                         "%{name: :processes, block_size: ~u, carrier_size: ~u, max_carrier_size: ~u}, "
                         "%{name: :snapshots, block_size: ~u, carrier_size: ~u, max_carrier_size: ~u}], %{}}",
                         m.total, m.total, m.total, m.processes, m.processes, m.processes, m.snapshots, m.snapshots,
                         m.snapshots);
}

const struct tool tools_dashboard[] = {
    {DASHBOARD, "capabilities_callback", 1, .quick = dashboard_capabilities},
    {DASHBOARD, "info_callback", 2, .quick = dashboard_info},
    {DASHBOARD, "usage_callback", 0, .quick = dashboard_usage},
    {DASHBOARD, "processes_callback", 5, .blocks = dashboard_processes},
    {DASHBOARD, "process_info_callback", 1, .blocks = dashboard_process},
    {DASHBOARD, "applications_info_callback", 4, .quick = dashboard_applications},
    {DASHBOARD, "app_tree_callback", 1, .constant = ":error"},
    {DASHBOARD, "memory_allocators_callback", 1, .quick = dashboard_allocators},
    {DASHBOARD, "os_mon_callback", 0, .blocks = dashboard_os_mon},
    {DASHBOARD, "ports_callback", 4, .constant = "{[], 0}"},
    {DASHBOARD, "port_info_callback", 1, .constant = ":error"},
    {DASHBOARD, "sockets_callback", 4, .constant = "{[], 0}"},
    {DASHBOARD, "socket_info_callback", 1, .constant = ":error"},
    {DASHBOARD, "ets_callback", 4, .constant = "{[], 0}"},
    {DASHBOARD, "ets_info_callback", 1, .constant = ":error"},
    {.module = NULL},
};
