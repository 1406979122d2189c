/* Tool functions for node lists, registered names and the time. Node names and registered names are returned as atoms
 * because their number is bounded; actor ids never are. */
#include "node/beam_tools/tools_internal.h"

#include <stdio.h>
#include <unistd.h>

#include "actor/inspect/process_scan.h"
#include "actor/runtime/process/registered.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "net/otp/system.h"

/* ---- nodes ------------------------------------------------------------------------------------------------------- */

static enum spawn_outcome tools_node(const struct tool_call *q, mesh_buf *result)
{
    return outcome_of(mesh_put_atom(result, mesh_str(q->node->runtime.name)), result);
}

/* The argument is a pid, a reference or a port. */
static enum spawn_outcome tools_node_of(const struct tool_call *q, mesh_buf *result)
{
    const mesh_bytes node = service_node(q->first);
    return node.len > 0 ? outcome_of(mesh_put_atom(result, node), result) : outcome_badarg(result);
}

enum { TOOLS_VISIBLE = 1, TOOLS_HIDDEN = 2, TOOLS_THIS = 4 };

static enum spawn_outcome tools_put_nodes(const struct tool_call *q, unsigned which, mesh_buf *result)
{
    mesh_names *all = NULL, *visible = NULL;
    int rc = q->sources->nodes(q->sources->context, true, &all);
    rc = rc ? rc : q->sources->nodes(q->sources->context, false, &visible);
    LOCAL_ITEMS(list);
    for (size_t i = 0; rc == MESH_OK && i < all->count; i++)
        if ((which &
             (bytes_text_is_among(all->name[i], visible->name, visible->count) ? TOOLS_VISIBLE : TOOLS_HIDDEN)) != 0)
            ITEMS_ADD(&list, "~a", all->name[i]);
    if ((which & TOOLS_THIS) != 0)
        ITEMS_ADD(&list, "~a", (const char *)q->node->runtime.name);
    rc = rc ? rc : items_finish(&list, result);
    mesh_names_free(visible);
    mesh_names_free(all);
    return outcome_of(rc, result);
}

static enum spawn_outcome tools_nodes(const struct tool_call *q, mesh_buf *result)
{
    return tools_put_nodes(q, TOOLS_VISIBLE, result);
}

static unsigned tools_parse_node_type(mesh_term by)
{
    if (mesh_match(by, ":visible") == MESH_OK)
        return TOOLS_VISIBLE;
    if (mesh_match(by, ":hidden") == MESH_OK)
        return TOOLS_HIDDEN;
    if (mesh_match(by, ":connected") == MESH_OK)
        return TOOLS_VISIBLE | TOOLS_HIDDEN;
    if (mesh_match(by, ":this") == MESH_OK)
        return TOOLS_THIS;
    return mesh_match(by, ":known") == MESH_OK ? TOOLS_VISIBLE | TOOLS_HIDDEN | TOOLS_THIS : 0;
}

/* The argument is a node type, or a list of them. */
static enum spawn_outcome tools_nodes_by(const struct tool_call *q, mesh_buf *result)
{
    struct item_cursor types = items_of(q->first);
    unsigned which = tools_parse_node_type(q->first);
    mesh_term one;
    while (items_next(&types, &one)) {
        const unsigned type = tools_parse_node_type(one);
        if (type == 0)
            return outcome_badarg(result);
        which |= type;
    }
    return which != 0 || types.rc == MESH_OK ? tools_put_nodes(q, which, result) : outcome_badarg(result);
}

/* ---- names ------------------------------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    uint64_t number;
} tools_services[] = {{"rex", PIDS_SERVICES + SYSTEM_REX},
                      {"net_kernel", PIDS_SERVICES + SYSTEM_NET_KERNEL},
                      {"global_name_server", PIDS_SERVICES + SYSTEM_SERVER},
                      {"mesh", PIDS_MESH}};

enum { TOOLS_SERVICES = sizeof tools_services / sizeof *tools_services };

/* Returns the pid number of a registered name, or 0. */
static uint64_t tools_find_name(const struct tool_call *q, mesh_bytes name)
{
    struct process_info info;
    for (size_t i = 0; i < TOOLS_SERVICES; i++)
        if (bytes_equal(name, mesh_str(tools_services[i].name)))
            return tools_services[i].number;
    const uint64_t number = registered_find(&q->node->runtime, name);
    return number != 0 && route_inspect(&q->node->runtime, number, &info, NULL) && tool_may_see(q, &info) ? number : 0;
}

enum spawn_outcome tool_whereis(const struct tool_call *q, const char *missing, mesh_buf *result)
{
    mesh_bytes name;
    if (mesh_match(q->args, "[~a]", &name) != MESH_OK)
        return outcome_badarg(result);
    const uint64_t number = tools_find_name(q, name);
    const mesh_pid pid = tool_pid(q, number);
    return outcome_of(number != 0 ? mesh_put_pid(result, &pid) : mesh_put_atom(result, mesh_str(missing)), result);
}

static enum spawn_outcome tools_erlang_whereis(const struct tool_call *q, mesh_buf *result)
{
    return tool_whereis(q, "undefined", result);
}

struct tools_registered {
    const struct tool_call *q;
    struct item_list list;
};

/* Runs under the name table's lock, which is taken before process locks. */
static void tools_add_name(void *context, mesh_bytes name, uint64_t number)
{
    struct tools_registered *r = context;
    struct process_info info;
    if (route_inspect(&r->q->node->runtime, number, &info, NULL) && tool_may_see(r->q, &info))
        ITEMS_ADD(&r->list, "~a", name);
}

static enum spawn_outcome tools_registered_names(const struct tool_call *q, mesh_buf *result)
{
    struct tools_registered r = {.q = q};
    items_init(&r.list);
    for (size_t i = 0; i < TOOLS_SERVICES; i++)
        ITEMS_ADD(&r.list, "~a", tools_services[i].name);
    registered_each(&q->node->runtime, tools_add_name, &r);
    return outcome_of(items_finish(&r.list, result), result);
}

/* ---- times ------------------------------------------------------------------------------------------------------- */

static uint64_t tools_parts_per_second(mesh_term unit)
{
    static const struct {
        const char *name;
        uint64_t parts;
    } units[] = {{":second", 1},
                 {":seconds", 1},
                 {":millisecond", 1000},
                 {":milli_seconds", 1000},
                 {":microsecond", 1000000},
                 {":micro_seconds", 1000000},
                 {":nanosecond", 1000000000},
                 {":nano_seconds", 1000000000},
                 {":native", 1000000000},
                 {":perf_counter", 1000000000}};
    uint64_t parts = 0;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (mesh_match_args(unit, units[i].name, NULL, 0, NULL) == MESH_OK)
            return units[i].parts;
    return mesh_match(unit, "~u", &parts) == MESH_OK && parts <= 1000000000 ? parts : 0;
}

/* Returns the time `ns` in the unit that the optional argument names, or else in nanoseconds. */
static enum spawn_outcome tools_put_time(const struct tool_call *q, uint64_t ns, mesh_buf *result)
{
    const uint64_t parts = q->first.len > 0 ? tools_parts_per_second(q->first) : 1000000000;
    if (parts == 0)
        return outcome_badarg(result);
    return outcome_of(mesh_put_uint(result, ns / 1000000000 * parts + ns % 1000000000 * parts / 1000000000), result);
}

static enum spawn_outcome tools_system_time(const struct tool_call *q, mesh_buf *result)
{
    return tools_put_time(q, clock_wall_ns(), result);
}

static enum spawn_outcome tools_monotonic_time(const struct tool_call *q, mesh_buf *result)
{
    return tools_put_time(q, clock_now_ns(), result);
}

static enum spawn_outcome tools_timestamp(const struct tool_call *q, mesh_buf *result)
{
    const uint64_t us = clock_wall_ns() / 1000;
    (void)q;
    return OUTCOME_BUILD(result, "{~u, ~u, ~u}", us / 1000000000000, us / 1000000 % 1000000, us % 1000000);
}

static enum spawn_outcome tools_os_pid(const struct tool_call *q, mesh_buf *result)
{
    char text[24];
    (void)q;
    snprintf(text, sizeof text, "%ld", (long)getpid());
    return outcome_of(tool_put_chars(text, result), result);
}

const struct tool tools_names[] = {
    {"erlang", "node", 0, .quick = tools_node},
    {"erlang", "node", 1, .quick = tools_node_of},
    {"erlang", "nodes", 0, .quick = tools_nodes},
    {"erlang", "nodes", 1, .quick = tools_nodes_by},
    {"Elixir.Node", "self", 0, .quick = tools_node},
    {"Elixir.Node", "list", 0, .quick = tools_nodes},
    {"Elixir.Node", "list", 1, .quick = tools_nodes_by},
    {"erlang", "whereis", 1, .quick = tools_erlang_whereis},
    {"erlang", "registered", 0, .blocks = tools_registered_names},
    {"Elixir.Process", "registered", 0, .blocks = tools_registered_names},
    {"erlang", "system_time", 0, .quick = tools_system_time},
    {"erlang", "system_time", 1, .quick = tools_system_time},
    {"erlang", "monotonic_time", 0, .quick = tools_monotonic_time},
    {"erlang", "monotonic_time", 1, .quick = tools_monotonic_time},
    {"erlang", "timestamp", 0, .quick = tools_timestamp},
    {"Elixir.System", "system_time", 0, .quick = tools_system_time},
    {"Elixir.System", "system_time", 1, .quick = tools_system_time},
    {"Elixir.System", "os_time", 0, .quick = tools_system_time},
    {"Elixir.System", "os_time", 1, .quick = tools_system_time},
    {"Elixir.System", "monotonic_time", 0, .quick = tools_monotonic_time},
    {"Elixir.System", "monotonic_time", 1, .quick = tools_monotonic_time},
    {"os", "system_time", 0, .quick = tools_system_time},
    {"os", "system_time", 1, .quick = tools_system_time},
    {"os", "timestamp", 0, .quick = tools_timestamp},
    {"os", "getpid", 0, .quick = tools_os_pid},
    {.module = NULL},
};
