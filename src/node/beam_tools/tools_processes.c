/* Emulation of erlang:process_info and related functions. The items are mapped as follows:
 *
 *      initial_call      {Module, init, 1}; a capitalized module name becomes 'Elixir.Counter'
 *      current_function  {Module, idle | running | waiting, 0}; waiting means a suspended handler
 *      dictionary        the capability, and the id as the label of proc_lib:set_label
 *      memory            the runtime's memory for the process: state, id and messages
 *
 * Processes have no reductions, heaps or stacks. Messages are counted but not shown. */
#include <stdio.h>
#include <string.h>

#include "actor/inspect/process_scan.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/process/registered.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "net/otp/system.h"
#include "net/remote/remote.h"
#include "node/admin/live_process.h"
#include "node/beam_tools/tools_internal.h"
#include "node/core/rights.h"

/* ---- identity ---------------------------------------------------------------------------------------------------- */

bool tool_may_see(const struct tool_call *q, const struct process_info *info)
{
    return rights_may_call(q->node->rights, q->peer, mesh_str(info->class->capability->name));
}

bool tool_find_process(const struct tool_call *q, mesh_term term, struct process_scan_entry *p)
{
    mesh_pid pid;
    if (mesh_match(term, "~p", &pid) != MESH_OK)
        return false;
    const uint64_t number = runtime_number(&q->node->runtime, &pid);
    return number != 0 && process_scan_inspect(&q->node->runtime, number, p) && tool_may_see(q, &p->info);
}

mesh_bytes tool_module_of(const struct process_scan_entry *p, char text[TOOL_MODULE_SIZE])
{
    const char *name = p->info.class->module->ops.name;
    snprintf(text, TOOL_MODULE_SIZE, "%s%s", name[0] >= 'A' && name[0] <= 'Z' ? "Elixir." : "", name);
    return mesh_str(text);
}

struct tool_name_search {
    uint64_t number;
    size_t len;
    char name[MESH_NAME_SIZE * 4]; /* the name of an atom, in UTF-8 */
};

static void tool_match_name(void *context, mesh_bytes name, uint64_t number)
{
    struct tool_name_search *n = context;
    if (number != n->number || name.len > sizeof n->name)
        return;
    n->len = name.len;
    memcpy(n->name, name.data, name.len);
}

/* ---- constant items ---------------------------------------------------------------------------------------------- */

static const struct {
    const char *item, *constant;
} tool_process_items[] = {
    {":async_dist", "false"},
    {":backtrace", "\"\""},
    {":binary", "[]"},
    {":catchlevel", "0"},
    {":error_handler", ":error_handler"},
    {":fullsweep_after", "0"},
    {":garbage_collection", "[{:min_bin_vheap_size, 0}, {:min_heap_size, 0}, {:fullsweep_after, 0}, {:minor_gcs, 0}]"},
    {":garbage_collection_info", "[]"},
    {":last_calls", "false"},
    {":message_queue_data", ":off_heap"},
    {":messages", "[]"},
    {":min_heap_size", "0"},
    {":parent", ":undefined"},
    {":priority", ":normal"},
    {":reductions", "0"},
    {":sequential_trace_token", "[]"},
    {":stack_size", "0"},
    {":suspending", "[]"},
    {":trace", "0"},
};

/* ---- links and monitors ------------------------------------------------------------------------------------------ */

enum { TOOL_RELATIONS_MS = 200 };

/* Appends the pids for a list of numbers, as {process, Pid} if `monitors` is set. */
static int tool_put_related(const struct tool_call *q, mesh_term numbers, bool monitors, mesh_buf *out)
{
    struct item_cursor at = items_of(numbers);
    mesh_term item;
    mesh_pid pid;
    uint64_t number;
    LOCAL_ITEMS(list);
    while (items_next(&at, &item) && mesh_match(item, "~u", &number) == MESH_OK) {
        if (!pids_is_remote(number))
            runtime_pid(&q->node->runtime, number, &pid);
        else if (!remote_pid_of(q->node->remote, number, &pid))
            continue;
        if (number != 0)
            items_add_built(&list, monitors ? mesh_build(&list.one, "{:process, ~p}", &pid)
                                            : mesh_build(&list.one, "~p", &pid));
    }
    return items_finish(&list, out);
}

/* Queries the process (actor/runtime/process/sys.c), unless `relations` has its reply from an earlier item. A process
 * that does not reply in time shows no relations. */
static int tool_put_relations(const struct tool_call *q, const struct process_scan_entry *p, mesh_term item,
                              mesh_buf *relations, mesh_buf *out)
{
    mesh_term links = mesh_constant("[]"), watched = links, watchers = links;
    bool traps = false;
    const bool is_links = mesh_match(item, ":links") == MESH_OK, is_watched = mesh_match(item, ":monitors") == MESH_OK,
               is_watchers = mesh_match(item, ":monitored_by") == MESH_OK;
    if (!is_links && !is_watched && !is_watchers && mesh_match(item, ":trap_exit") != MESH_OK)
        return MESH_ENOMATCH;
    const mesh_term request = mesh_constant(":mesh_bonds");
    if (relations->len == 0 &&
        live_send_query(&q->node->runtime, p->number, request, TOOL_RELATIONS_MS, relations) != MESH_OK)
        (void)mesh_put_nil(relations); /* fits the buffer's inline storage */
    (void)mesh_match(mesh_buf_term(relations), "{:ok, ~o, ~t, ~t, ~t}", &traps, &links, &watched, &watchers);
    return is_links      ? tool_put_related(q, links, false, out)
           : is_watched  ? tool_put_related(q, watched, true, out)
           : is_watchers ? tool_put_related(q, watchers, false, out)
                         : mesh_put_bool(out, traps);
}

/* ---- all items --------------------------------------------------------------------------------------------------- */

static int tool_put_name(const struct tool_call *q, const struct process_scan_entry *p, mesh_buf *out)
{
    struct tool_name_search n = {.number = p->number};
    registered_each(&q->node->runtime, tool_match_name, &n);
    return n.len > 0 ? mesh_put_atom(out, (mesh_bytes){n.name, n.len}) : mesh_put_empty(out);
}

static int tool_put_own_item(const struct tool_call *q, const struct process_scan_entry *p, mesh_term item,
                             mesh_buf *out)
{
    char text[TOOL_MODULE_SIZE];
    const mesh_bytes module = tool_module_of(p, text), id = {p->id, p->info.id_len};
    const mesh_pid leader = tool_pid(q, PIDS_SERVICES + SYSTEM_LEADER);
    if (mesh_match(item, ":memory") == MESH_OK)
        return mesh_put_uint(out, process_scan_memory(p));
    if (mesh_match(item, ":heap_size") == MESH_OK || mesh_match(item, ":total_heap_size") == MESH_OK)
        return mesh_put_uint(out, process_scan_memory(p) / 8);
    if (mesh_match(item, ":message_queue_len") == MESH_OK)
        return mesh_put_uint(out, p->info.messages);
    if (mesh_match(item, ":status") == MESH_OK)
        return mesh_put_atom(out, mesh_str(p->info.activity == ACTIVITY_RUNNING ? "running" : "waiting"));
    if (mesh_match(item, ":initial_call") == MESH_OK ||
        mesh_match(item, "{:dictionary, :\"$initial_call\"}") == MESH_OK)
        return mesh_build(out, "{~a, :init, 1}", module);
    if (mesh_match(item, ":current_function") == MESH_OK)
        return mesh_build(out, "{~a, ~a, 0}", module, process_scan_activity(p));
    if (mesh_match(item, ":current_location") == MESH_OK)
        return mesh_build(out, "{~a, ~a, 0, []}", module, process_scan_activity(p));
    if (mesh_match(item, ":current_stacktrace") == MESH_OK)
        return mesh_build(out, "[{~a, ~a, 0, []}]", module, process_scan_activity(p));
    if (mesh_match(item, ":registered_name") == MESH_OK)
        return tool_put_name(q, p, out);
    if (mesh_match(item, ":dictionary") == MESH_OK)
        return mesh_build(out,
                          "[{:\"$initial_call\", {~a, :init, 1}}, {:\"$process_label\", ~b}, {:mesh_capability, ~s}]",
                          module, id, (const char *)p->info.class->capability->name);
    if (mesh_match(item, ":label") == MESH_OK || mesh_match(item, "{:dictionary, :\"$process_label\"}") == MESH_OK)
        return mesh_put_binary(out, id);
    if (mesh_match(item, "{:dictionary, _}") == MESH_OK)
        return mesh_put_atom(out, mesh_str("undefined"));
    if (mesh_match(item, ":group_leader") == MESH_OK)
        return mesh_put_pid(out, &leader);
    for (size_t i = 0; i < sizeof tool_process_items / sizeof *tool_process_items; i++)
        if (mesh_match_args(item, tool_process_items[i].item, NULL, 0, NULL) == MESH_OK)
            return mesh_parse(tool_process_items[i].constant, strlen(tool_process_items[i].constant), out, NULL);
    return MESH_ENOMATCH;
}

/* Builds {Item, Value}. */
static int tool_put_item(const struct tool_call *q, const struct process_scan_entry *p, mesh_term item,
                         mesh_buf *relations, mesh_buf *out)
{
    LOCAL_BUF(value);
    int rc = tool_put_relations(q, p, item, relations, &value);
    if (rc == MESH_ENOMATCH)
        rc = tool_put_own_item(q, p, item, &value);
    return rc ? rc : mesh_build(out, "{~t, ~t}", item, mesh_buf_term(&value));
}

void tool_add_process_infos(const struct tool_call *q, const struct process_scan_entry *p, mesh_term items,
                            struct item_list *list)
{
    struct item_cursor at = items_of(items);
    mesh_term item;
    LOCAL_BUF(relations);
    while (list->rc == MESH_OK && items_next(&at, &item))
        items_add_built(list, tool_put_item(q, p, item, &relations, &list->one));
    list->rc = list->rc ? list->rc : at.rc;
}

/* ---- the functions ----------------------------------------------------------------------------------------------- */

/* Returns whether term is a local pid, dead or alive. OTP raises badarg for other terms. */
static bool tool_is_own(const struct tool_call *q, mesh_term term)
{
    return service_type(term) == MESH_TYPE_PID && bytes_equal(service_node(term), mesh_str(q->node->runtime.name));
}

/* Whether a term is the pid of one of the node's services, which live as long as the node. */
static bool tool_is_service(const struct tool_call *q, mesh_term term)
{
    mesh_pid pid;
    const uint64_t number = mesh_match(term, "~p", &pid) == MESH_OK ? runtime_number(&q->node->runtime, &pid) : 0;
    return (number >= PIDS_SERVICES && number < PIDS_SERVICES + SYSTEM_PIDS) || number == PIDS_MESH;
}

static enum spawn_outcome tool_is_alive(const struct tool_call *q, mesh_buf *result)
{
    struct process_scan_entry p;
    if (!tool_is_own(q, q->first))
        return outcome_badarg(result);
    return OUTCOME_BUILD(result, "~o", tool_is_service(q, q->first) || tool_find_process(q, q->first, &p));
}

static enum spawn_outcome tool_list_processes(const struct tool_call *q, mesh_buf *result)
{
    struct process_scan scan = {.runtime = &q->node->runtime};
    struct process_scan_entry p;
    LOCAL_ITEMS(list);
    while (list.count < TOOLS_PROCESSES_MAX && process_scan_next(&scan, &p))
        if (tool_may_see(q, &p.info)) {
            const mesh_pid pid = tool_pid(q, p.number);
            ITEMS_ADD(&list, "~p", &pid);
        }
    return outcome_of(items_finish(&list, result), result);
}

/* The items of erlang:process_info/1. */
#define TOOL_DEFAULT_ITEMS                                                                                             \
    "[:current_function, :initial_call, :status, :message_queue_len, :links, :dictionary, :trap_exit, "                \
    ":error_handler, :priority, :group_leader, :total_heap_size, :heap_size, :stack_size, :reductions, "               \
    ":garbage_collection, :suspending]"

enum { TOOL_ITEMS_MAX = 100 }; /* OTP has fewer items than this */

/* Implements process_info for the arguments [Pid], [Pid, Item] or [Pid, [Item]]. The atom `missing` is the result for a
 * dead process. */
static enum spawn_outcome tool_info(const struct tool_call *q, const char *missing, mesh_buf *result)
{
    struct process_scan_entry p;
    mesh_term items;
    if (mesh_match(q->args, "[_, ~t]", &items) != MESH_OK)
        items = mesh_constant(TOOL_DEFAULT_ITEMS);
    if (!tool_is_own(q, q->first))
        return outcome_badarg(result);
    if (!tool_find_process(q, q->first, &p))
        return OUTCOME_BUILD(result, "~a", missing);
    LOCAL_BUF(relations);
    if (service_type(items) == MESH_TYPE_ATOM || service_type(items) == MESH_TYPE_TUPLE)
        return tool_outcome(tool_put_item(q, &p, items, &relations, result), result);
    if (items_of(items).left > TOOL_ITEMS_MAX)
        return outcome_badarg(result);
    LOCAL_ITEMS(list);
    tool_add_process_infos(q, &p, items, &list);
    return tool_outcome(items_finish(&list, result), result);
}

static enum spawn_outcome tool_erlang_info(const struct tool_call *q, mesh_buf *result)
{
    const enum spawn_outcome outcome = tool_info(q, "undefined", result);
    const bool is_unnamed = mesh_match(mesh_buf_term(result), "{:registered_name, []}") == MESH_OK;
    return is_unnamed ? OUTCOME_BUILD(result, "[]") : outcome;
}

static enum spawn_outcome tool_elixir_info(const struct tool_call *q, mesh_buf *result)
{
    return tool_info(q, "nil", result);
}

const struct tool tools_processes[] = {
    {"erlang", "is_process_alive", 1, .quick = tool_is_alive},
    {"erlang", "processes", 0, .blocks = tool_list_processes},
    {"erlang", "process_info", 1, .blocks = tool_erlang_info},
    {"erlang", "process_info", 2, .blocks = tool_erlang_info},
    {"Elixir.Process", "alive?", 1, .quick = tool_is_alive},
    {"Elixir.Process", "list", 0, .blocks = tool_list_processes},
    {"Elixir.Process", "info", 1, .blocks = tool_elixir_info},
    {"Elixir.Process", "info", 2, .blocks = tool_elixir_info},
    {.module = NULL},
};
