/* Emulation of erlang:memory, erlang:statistics and erlang:system_info.
 *
 * Reductions count handled messages. All workers together appear as one scheduler. Items with no equivalent on a C node
 * have the values of an idle BEAM, and unknown items raise badarg, as in OTP. */
#include "node/beam_tools/tools_internal.h"

#include <mesh/version.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/state.h"
#include "base/containers/slab.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_usage.h"

/* ---- memory ------------------------------------------------------------------------------------------------------ */

/* Subtracts up to `part` from *left and returns the amount subtracted. */
static uint64_t tool_part_of(uint64_t *left, uint64_t part)
{
    const uint64_t taken = part < *left ? part : *left;
    *left -= taken;
    return taken;
}

struct tool_memory tool_read_memory(struct mesh_node *node)
{
    struct runtime *rt = &node->runtime;
    const struct os_memory process = os_memory_read();
    uint64_t left = process.resident_bytes;
    struct tool_memory memory = {.total = left};
    memory.processes = tool_part_of(&left, slab_chunk_bytes(&rt->cells));
    memory.snapshots = tool_part_of(&left, atomic_load_explicit(&rt->state->snapshots.bytes, memory_order_relaxed));
    memory.code = tool_part_of(&left, process.code_bytes);
    return memory;
}

int tool_put_memory(const struct tool_call *q, mesh_buf *out)
{
    const struct tool_memory m = tool_read_memory(q->node);
    return mesh_build(out,
                      "[{:total, ~u}, {:processes, ~u}, {:processes_used, ~u}, {:system, ~u}, {:atom, 0}, "
                      "{:atom_used, 0}, {:binary, 0}, {:code, ~u}, {:ets, ~u}]",
                      m.total, m.processes, m.processes, m.total - m.processes, m.code, m.snapshots);
}

/* Looks up an atom in a list of pairs. */
static bool tool_find_pair(mesh_term pairs, mesh_term key, mesh_term *value)
{
    mesh_term pair;
    mesh_bytes name, wanted;
    if (mesh_match(key, "~a", &wanted) != MESH_OK)
        return false;
    for (struct item_cursor at = items_of(pairs); items_next(&at, &pair);)
        if (mesh_match(pair, "{~a, ~t}", &name, value) == MESH_OK && bytes_equal(name, wanted))
            return true;
    return false;
}

static enum spawn_outcome tool_memory_all(const struct tool_call *q, mesh_buf *result)
{
    return outcome_of(tool_put_memory(q, result), result);
}

/* Implements erlang:memory/1. For one key it returns the value, and for a list of keys the pairs in that order. */
static enum spawn_outcome tool_memory_of(const struct tool_call *q, mesh_buf *result)
{
    struct item_cursor keys = items_of(q->first);
    mesh_term key, value;
    LOCAL_BUF(all);
    LOCAL_ITEMS(list);
    const int rc = tool_put_memory(q, &all);
    if (rc != MESH_OK || tool_find_pair(mesh_buf_term(&all), q->first, &value))
        return outcome_of(rc ? rc : mesh_put_term(result, value), result);
    while (items_next(&keys, &key)) {
        if (!tool_find_pair(mesh_buf_term(&all), key, &value))
            return outcome_badarg(result);
        ITEMS_ADD(&list, "{~t, ~t}", key, value);
    }
    return tool_outcome(keys.rc ? keys.rc : items_finish(&list, result), result);
}

/* ---- statistics -------------------------------------------------------------------------------------------------- */

uint64_t tool_uptime_ms(const struct mesh_node *node)
{
    return (clock_now_ns() - node->runtime.started_ns) / 1000000;
}

uint64_t tool_queued(struct mesh_node *node)
{
    uint64_t queued = 0;
    for (uint32_t i = 0; i < node->runtime.worker_count; i++)
        queued += runq_count(&node->runtime.workers[i].queue);
    return queued;
}

int tool_put_io(const struct tool_call *q, mesh_buf *out)
{
    uint64_t in = 0, sent = 0;
    q->sources->traffic(q->sources->context, &in, &sent);
    return mesh_build(out, "{{:input, ~u}, {:output, ~u}}", in, sent);
}

int tool_put_wall_time(const struct tool_call *q, mesh_buf *out)
{
    const uint64_t total = clock_now_ns() - q->node->runtime.started_ns;
    const uint64_t active = os_clock_ns(CLOCK_PROCESS_CPUTIME_ID) / q->node->runtime.worker_count;
    return mesh_build(out, "[{1, ~u, ~u}]", active < total ? active : total, total);
}

static int tool_put_since(const struct tool_call *q, enum tool_total which, uint64_t total, mesh_buf *out)
{
    return mesh_build(out, "{~u, ~u}", total, tool_since(q, which, total));
}

static int tool_put_work(const struct tool_call *q, mesh_buf *out)
{
    mesh_stats stats;
    const int rc = stats_read(&q->node->runtime, NULL, NULL, &stats);
    return rc ? rc : tool_put_since(q, TOOL_SINCE_WORK, stats.calls + stats.casts + stats.infos, out);
}

static int tool_put_statistics(const struct tool_call *q, mesh_term item, mesh_buf *out)
{
    static const char *const queues[] = {":run_queue", ":total_run_queue_lengths", ":total_run_queue_lengths_all",
                                         ":total_active_tasks", ":total_active_tasks_all"};
    for (size_t i = 0; i < sizeof queues / sizeof *queues; i++)
        if (mesh_match_args(item, queues[i], NULL, 0, NULL) == MESH_OK)
            return mesh_put_uint(out, tool_queued(q->node));
    if (mesh_match(item, ":wall_clock") == MESH_OK)
        return tool_put_since(q, TOOL_SINCE_WALL, tool_uptime_ms(q->node), out);
    if (mesh_match(item, ":runtime") == MESH_OK)
        return tool_put_since(q, TOOL_SINCE_CPU, os_clock_ns(CLOCK_PROCESS_CPUTIME_ID) / 1000000, out);
    if (mesh_match(item, ":reductions") == MESH_OK || mesh_match(item, ":exact_reductions") == MESH_OK)
        return tool_put_work(q, out);
    if (mesh_match(item, ":io") == MESH_OK)
        return tool_put_io(q, out);
    if (mesh_match(item, ":scheduler_wall_time") == MESH_OK || mesh_match(item, ":scheduler_wall_time_all") == MESH_OK)
        return tool_put_wall_time(q, out);
    if (mesh_match(item, ":run_queue_lengths") == MESH_OK || mesh_match(item, ":run_queue_lengths_all") == MESH_OK)
        return mesh_build(out, "[~u]", tool_queued(q->node));
    if (mesh_match(item, ":garbage_collection") == MESH_OK)
        return mesh_build(out, "{0, 0, 0}");
    if (mesh_match(item, ":context_switches") == MESH_OK)
        return mesh_build(out, "{0, 0}");
    return MESH_ENOMATCH;
}

static enum spawn_outcome tool_statistics(const struct tool_call *q, mesh_buf *result)
{
    return tool_outcome(tool_put_statistics(q, q->first, result), result);
}

/* Accepts only scheduler_wall_time, which is always on, and returns its previous value. */
static enum spawn_outcome tool_system_flag(const struct tool_call *q, mesh_buf *result)
{
    if (mesh_match(q->args, "[:scheduler_wall_time, _]") != MESH_OK)
        return outcome_badarg(result);
    return outcome_of(mesh_put_bool(result, true), result);
}

/* ---- system_info ------------------------------------------------------------------------------------------------- */

/* Constant items. otp_release is the oldest supported release, because tools use it for feature detection. */
static const struct {
    const char *item, *constant;
} tool_system_items[] = {
    {":otp_release", "'25'"},
    {":version", "'" MESH_VERSION_STRING "'"},
    {":wordsize", "8"},
    {"{:wordsize, :internal}", "8"},
    {"{:wordsize, :external}", "8"},
    {":smp_support", "true"},
    {":threads", "true"},
    {":thread_pool_size", "0"},
    {":kernel_poll", "true"},
    {":multi_scheduling", ":enabled"},
    {":dirty_cpu_schedulers", "0"},
    {":dirty_cpu_schedulers_online", "0"},
    {":dirty_io_schedulers", "0"},
    {":alloc_util_allocators", "[:processes, :program]"},
    {":atom_count", "0"},
    {":atom_limit", "1048576"},
    {":port_count", "0"},
    {":port_limit", "65536"},
    {":ets_count", "0"},
    {":ets_limit", "8192"},
    {":dist_buf_busy_limit", ":undefined"},
    {":build_type", ":opt"},
    {":emu_flavor", ":mesh"},
    {":debug_compiled", "false"},
    {":cpu_topology", ":undefined"},
    {":modified_timing_level", ":undefined"},
    {":dynamic_trace", ":none"},
};

int tool_put_chars(const char *text, mesh_buf *out)
{
    const size_t len = strlen(text);
    int rc = mesh_put_list(out, (uint32_t)len);
    for (size_t i = 0; i < len && rc == MESH_OK; i++)
        rc = mesh_put_uint(out, (uint8_t)text[i]);
    return rc ? rc : mesh_put_empty(out);
}

static int tool_put_version(const struct tool_call *q, mesh_buf *out)
{
    char text[128];
    snprintf(text, sizeof text, "Mesh " MESH_VERSION_STRING " in C [64-bit] [workers:%u]",
             q->node->runtime.worker_count);
    return tool_put_chars(text, out);
}

static int tool_put_architecture(mesh_buf *out)
{
    struct utsname name;
    char text[sizeof name.machine + 8] = "linux";
    if (uname(&name) == 0)
        snprintf(text, sizeof text, "%s-linux", name.machine);
    return tool_put_chars(text, out);
}

/* Reports two allocators: processes, and all other memory. observer divides by their sizes, so neither may be 0. */
static int tool_put_allocators(struct mesh_node *node, mesh_buf *out)
{
    const struct tool_memory m = tool_read_memory(node);
    const char *const names[] = {"processes", "program"};
    const uint64_t sizes[] = {m.processes + m.snapshots + 1, m.total - m.processes - m.snapshots + 1};
    LOCAL_ITEMS(list);
    for (size_t i = 0; i < 2; i++)
        ITEMS_ADD(&list,
                  "{~a, [{:instance, 0, [{:mbcs, [{:blocks, [{:mesh, [{:size, ~u, ~u, ~u}]}]}, "
                  "{:carriers_size, ~u, ~u, ~u}]}]}]}",
                  names[i], sizes[i], sizes[i], sizes[i], sizes[i], sizes[i], sizes[i]);
    return items_finish(&list, out);
}

int tool_put_system_info(const struct tool_call *q, mesh_term item, mesh_buf *out)
{
    static const char *const workers[] = {":schedulers", ":schedulers_online", ":logical_processors",
                                          ":logical_processors_online", ":logical_processors_available"};
    struct runtime *rt = &q->node->runtime;
    for (size_t i = 0; i < sizeof tool_system_items / sizeof *tool_system_items; i++)
        if (mesh_match_args(item, tool_system_items[i].item, NULL, 0, NULL) == MESH_OK)
            return mesh_parse(tool_system_items[i].constant, strlen(tool_system_items[i].constant), out, NULL);
    for (size_t i = 0; i < sizeof workers / sizeof *workers; i++)
        if (mesh_match_args(item, workers[i], NULL, 0, NULL) == MESH_OK)
            return mesh_put_uint(out, i < 2 ? rt->worker_count : (uint64_t)sysconf(_SC_NPROCESSORS_ONLN));
    if (mesh_match(item, ":process_count") == MESH_OK)
        return mesh_put_uint(out, runtime_live(rt));
    if (mesh_match(item, ":process_limit") == MESH_OK)
        return mesh_put_uint(out, rt->options.max_processes != 0 ? rt->options.max_processes
                                                                 : (uint64_t)PIDS_SEGMENT * PIDS_SEGMENTS);
    if (mesh_match(item, ":system_version") == MESH_OK)
        return tool_put_version(q, out);
    if (mesh_match(item, ":system_architecture") == MESH_OK)
        return tool_put_architecture(out);
    if (mesh_match(item, ":creation") == MESH_OK)
        return mesh_put_uint(out, rt->creation);
    if (mesh_match(item, ":start_time") == MESH_OK)
        return mesh_put_uint(out, rt->started_ns);
    if (mesh_match(item, "{:allocator_sizes, _}") == MESH_OK)
        return tool_put_allocators(q->node, out);
    return MESH_ENOMATCH;
}

static enum spawn_outcome tool_system_info(const struct tool_call *q, mesh_buf *result)
{
    return tool_outcome(tool_put_system_info(q, q->first, result), result);
}

/* ---- Elixir's System --------------------------------------------------------------------------------------------- */

static enum spawn_outcome tool_schedulers(const struct tool_call *q, mesh_buf *result)
{
    return outcome_of(mesh_put_uint(result, q->node->runtime.worker_count), result);
}

const struct tool tools_statistics[] = {
    {"erlang", "memory", 0, .quick = tool_memory_all},
    {"erlang", "memory", 1, .quick = tool_memory_of},
    {"erlang", "statistics", 1, .quick = tool_statistics},
    {"erlang", "system_flag", 2, .quick = tool_system_flag},
    {"erlang", "system_info", 1, .quick = tool_system_info},
    {"Elixir.System", "version", 0, .constant = "\"" MESH_VERSION_STRING "\""},
    {"Elixir.System", "otp_release", 0, .constant = "\"25\""},
    {"Elixir.System", "schedulers", 0, .quick = tool_schedulers},
    {"Elixir.System", "schedulers_online", 0, .quick = tool_schedulers},
    {.module = NULL},
};
