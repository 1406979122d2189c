/* Support for observer and etop, which call the module observer_backend on the observed node. Some of its functions are
 * spawned as processes and reply with messages from the call's pid. The records are those of runtime_tools, which are
 * the same in OTP 21 to 29. */
#include "actor/inspect/process_scan.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "node/beam_tools/tools_internal.h"

#include <mesh/version.h>

/* ---- statistics -------------------------------------------------------------------------------------------------- */

/* Items that have the same name in observer and in system_info. */
#define OBSERVER_ITEMS                                                                                                 \
    "[:logical_processors, :logical_processors_online, :logical_processors_available, :schedulers, "                   \
    ":schedulers_online, :otp_release, :version, :system_architecture, :kernel_poll, :smp_support, :threads, "         \
    ":thread_pool_size, :process_count, :process_limit, :atom_limit, :atom_count, :port_limit, :port_count, "          \
    ":ets_limit, :ets_count, :dist_buf_busy_limit]"

/* Adds {Key, Value} with the value of an item of system_info. */
static void observer_add_info(const struct tool_call *q, mesh_term key, mesh_term item, struct item_list *list)
{
    LOCAL_BUF(value);
    const int rc = tool_put_system_info(q, item, &value);
    items_add_built(list, rc ? rc : mesh_build(&list->one, "{~t, ~t}", key, mesh_buf_term(&value)));
}

static enum spawn_outcome observer_sys_info(const struct tool_call *q, mesh_buf *result)
{
    uint64_t in = 0, sent = 0;
    mesh_term item;
    const struct tool_memory m = tool_read_memory(q->node);
    q->sources->traffic(q->sources->context, &in, &sent);
    LOCAL_ITEMS(list);
    ITEMS_ADD(&list, "{:uptime, ~u}", tool_uptime_ms(q->node));
    ITEMS_ADD(&list, "{:run_queue, ~u}", tool_queued(q->node));
    ITEMS_ADD(&list, "{:io_input, ~u}", in);
    ITEMS_ADD(&list, "{:io_output, ~u}", sent);
    ITEMS_ADD(&list, "{:schedulers_available, ~u}", q->node->runtime.worker_count);
    ITEMS_ADD(&list, "{:wordsize_internal, 8}");
    ITEMS_ADD(&list, "{:wordsize_external, 8}");
    observer_add_info(q, mesh_constant(":alloc_info"), mesh_constant("{:allocator_sizes, []}"), &list);
    for (struct item_cursor at = items_of(mesh_constant(OBSERVER_ITEMS)); items_next(&at, &item);)
        observer_add_info(q, item, item, &list);
    ITEMS_ADD(&list, "{:total, ~u}", m.total);
    ITEMS_ADD(&list, "{:processes, ~u}", m.processes);
    ITEMS_ADD(&list, "{:atom, 0}");
    ITEMS_ADD(&list, "{:binary, 0}");
    ITEMS_ADD(&list, "{:code, ~u}", m.code);
    ITEMS_ADD(&list, "{:ets, ~u}", m.snapshots);
    return outcome_of(items_finish(&list, result), result);
}

/* The arguments are [ets | mnesia, Options]. */
static enum spawn_outcome observer_tables(const struct tool_call *q, mesh_buf *result)
{
    if (mesh_match(q->args, "[:mnesia, _]") != MESH_OK)
        return outcome_of(mesh_put_empty(result), result);
    const int rc = mesh_build(result, "{:error, 'Mnesia is not running on a C node'}");
    return rc == MESH_OK ? SPAWN_THROW : outcome_of(rc, result);
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

/* Appends [#etop_proc_info{pid, mem, reds, name, runtime, cf, mq}]. */
static int observer_put_processes(const struct tool_call *q, mesh_buf *out)
{
    struct process_scan scan = {.runtime = &q->node->runtime};
    struct process_scan_entry p;
    char text[TOOL_MODULE_SIZE];
    LOCAL_ITEMS(list);
    while (list.count < TOOLS_PROCESSES_MAX && process_scan_next(&scan, &p)) {
        if (!tool_may_see(q, &p.info))
            continue;
        const mesh_bytes module = tool_module_of(&p, text);
        const mesh_pid pid = tool_pid(q, p.number);
        ITEMS_ADD(&list, "{:etop_proc_info, ~p, ~u, 0, {~a, :init, 1}, 0, {~a, ~a, 0}, ~u}", &pid,
                  process_scan_memory(&p), module, module, process_scan_activity(&p), p.info.messages);
    }
    return items_finish(&list, out);
}

static enum spawn_outcome observer_procs_info(const struct tool_call *q, mesh_buf *result)
{
    const mesh_pid self = tool_pid(q, q->self);
    mesh_pid to;
    if (mesh_match(q->first, "~p", &to) != MESH_OK)
        return outcome_badarg(result);
    LOCAL_BUF(processes);
    LOCAL_BUF(message);
    int rc = observer_put_processes(q, &processes);
    rc = rc ? rc
            : tool_send(q, &to, &message,
                        mesh_build(&message, "{:procs_info, ~p, ~t}", &self, mesh_buf_term(&processes)));
    return outcome_of(rc ? rc : mesh_build(result, ":ok"), result);
}

static int observer_put_etop(const struct tool_call *q, mesh_buf *out)
{
    const mesh_pid self = tool_pid(q, q->self);
    const uint64_t ms = clock_wall_ms();
    LOCAL_BUF(processes);
    LOCAL_BUF(wall);
    LOCAL_BUF(memory);
    int rc = observer_put_processes(q, &processes);
    rc = rc ? rc : tool_put_wall_time(q, &wall);
    rc = rc ? rc : tool_put_memory(q, &memory);
    return rc ? rc
              : mesh_build(out, "{~p, {:etop_info, {~u, ~u, ~u}, ~u, :undefined, ~t, ~u, [], ~t, ~t}}", &self,
                           ms / 1000000000, ms / 1000 % 1000000, ms % 1000 * 1000, runtime_live(&q->node->runtime),
                           mesh_buf_term(&wall), tool_queued(q->node), mesh_buf_term(&memory),
                           mesh_buf_term(&processes));
}

static enum spawn_outcome observer_etop(const struct tool_call *q, mesh_buf *result)
{
    mesh_pid to;
    if (mesh_match(q->first, "~p", &to) != MESH_OK)
        return outcome_badarg(result);
    LOCAL_BUF(message);
    const int rc = tool_send(q, &to, &message, observer_put_etop(q, &message));
    return outcome_of(rc ? rc : mesh_build(result, ":ok"), result);
}

/* ---- charts ------------------------------------------------------------------------------------------------------ */

enum { OBSERVER_MIN_MS = 100, OBSERVER_MAX_MS = 3600000 };

/* Parses the arguments [Pid, Ms]. */
static bool observer_parse_feed(const struct tool_call *q, mesh_pid *to, uint32_t *ms)
{
    return mesh_match(q->args, "[~p, ~u]", to, ms) == MESH_OK && *ms >= OBSERVER_MIN_MS && *ms <= OBSERVER_MAX_MS;
}

static enum spawn_outcome observer_open_feed(const struct tool_call *q, mesh_buf *result)
{
    if (tool_open_feed(q))
        return SPAWN_LATER;
    return outcome_of(limit_refuse(q->node->runtime.limits, LIMIT_INCOMING_CALLS, MESH_ELIMIT), result);
}

static enum spawn_outcome observer_begin_stats(const struct tool_call *q, mesh_buf *result)
{
    mesh_pid to;
    uint32_t ms;
    if (!observer_parse_feed(q, &to, &ms))
        return outcome_badarg(result);
    return observer_open_feed(q, result);
}

static int observer_put_stats(const struct tool_call *q, mesh_buf *out)
{
    LOCAL_BUF(wall);
    LOCAL_BUF(io);
    LOCAL_BUF(memory);
    int rc = tool_put_wall_time(q, &wall);
    rc = rc ? rc : tool_put_io(q, &io);
    rc = rc ? rc : tool_put_memory(q, &memory);
    return rc ? rc
              : mesh_build(out, "{:stats, 1, ~t, ~t, ~t}", mesh_buf_term(&wall), mesh_buf_term(&io),
                           mesh_buf_term(&memory));
}

static enum spawn_outcome observer_stats(const struct tool_call *q, mesh_buf *result)
{
    mesh_pid to;
    uint32_t ms;
    LOCAL_BUF(message);
    int rc = observer_parse_feed(q, &to, &ms) ? MESH_OK : MESH_EINVAL;
    while (rc == MESH_OK && tool_wait_feed(q, ms))
        rc = tool_send(q, &to, &message, observer_put_stats(q, &message));
    tool_close_feed(q);
    return outcome_of(rc ? rc : mesh_build(result, ":ok"), result);
}

/* ---- dbg --------------------------------------------------------------------------------------------------------- */

/* dbg spawns a relay process on each traced node, which reports that it started and lives until the tracer exits.
 * Without that report dbg hangs and is unusable on all nodes. Later attempts to trace a process fail. */
static enum spawn_outcome observer_begin_relay(const struct tool_call *q, mesh_buf *result)
{
    mesh_pid to;
    if (mesh_match(q->first, "~p", &to) != MESH_OK)
        return outcome_badarg(result);
    return observer_open_feed(q, result);
}

static enum spawn_outcome observer_relay(const struct tool_call *q, mesh_buf *result)
{
    const mesh_pid self = tool_pid(q, q->self);
    mesh_pid to;
    LOCAL_BUF(message);
    int rc = mesh_match(q->first, "~p", &to);
    rc = rc ? rc : tool_send(q, &to, &message, mesh_build(&message, "{:started, ~p}", &self));
    while (rc == MESH_OK && tool_wait_feed(q, OBSERVER_MAX_MS))
        continue;
    tool_close_feed(q);
    return outcome_of(rc ? rc : mesh_build(result, ":ok"), result);
}

const struct tool tools_observer[] = {
    {"observer_backend", "vsn", 0, .constant = "{:ok, '" MESH_VERSION_STRING "'}"},
    {"observer_backend", "sys_info", 0, .quick = observer_sys_info},
    {"observer_backend", "procs_info", 1, .blocks = observer_procs_info},
    {"observer_backend", "etop_collect", 1, .blocks = observer_etop},
    {"observer_backend", "fetch_stats", 2, .quick = observer_begin_stats, .blocks = observer_stats},
    {"dbg", "do_relay", 2, .quick = observer_begin_relay, .blocks = observer_relay},
    {"observer_backend", "get_table_list", 2, .quick = observer_tables},
    {"observer_backend", "get_port_list", 0, .constant = "[]"},
    {"observer_backend", "get_socket_list", 0, .constant = "[]"},
    {"observer_backend", "socket_info", 0, .constant = "[]"},
    {.module = NULL},
};
