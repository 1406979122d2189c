/* Emulation of OTP's sys functions and of the server behind observer's application page.
 *
 * sys:get_state called by rpc queries the process with a system message, as a direct call from another node does.
 *
 * observer starts the server appmon_info on the node, sends it casts and receives messages. No such process exists
 * here; casts to its pid are answered immediately. The tree shows the application mesh with this node's capabilities
 * below it. */
#include <mesh/version.h>
#include <stdio.h>

#include "actor/inspect/process_scan.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/registered.h"
#include "base/term/local_buf.h"
#include "net/otp/system.h"
#include "node/admin/live_process.h"
#include "node/beam_tools/tools_internal.h"
#include "node/core/capabilities.h"
#include "node/core/rights.h"

enum { STATES_TIMEOUT_MS = 5000 };

/* ---- sys --------------------------------------------------------------------------------------------------------- */

static bool states_find_process(const struct tool_call *q, mesh_term target, struct process_scan_entry *p)
{
    mesh_bytes name;
    if (mesh_match(target, "~a", &name) != MESH_OK)
        return tool_find_process(q, target, p);
    const uint64_t number = registered_find(&q->node->runtime, name);
    return number != 0 && process_scan_inspect(&q->node->runtime, number, p) && tool_may_see(q, &p->info);
}

/* Exits with {Why, {sys, Function, Args}}, as a failed sys call does. */
static enum spawn_outcome states_exit(const struct tool_call *q, const char *why, const char *function,
                                      mesh_buf *result)
{
    const int rc = mesh_build(result, "{~a, {:sys, ~a, ~t}}", why, function, q->args);
    return rc == MESH_OK ? SPAWN_EXIT : outcome_of(rc, result);
}

/* Calls a function of `sys`. The arguments are a pid or a name, and optionally a timeout. */
static enum spawn_outcome states_call_sys(const struct tool_call *q, const char *function, mesh_buf *result)
{
    struct process_scan_entry p;
    mesh_term state;
    uint32_t timeout_ms = STATES_TIMEOUT_MS;
    if (mesh_match(q->args, "[_]") != MESH_OK && mesh_match(q->args, "[_, :infinity]") != MESH_OK &&
        mesh_match(q->args, "[_, ~u]", &timeout_ms) != MESH_OK)
        return outcome_badarg(result);
    if (!states_find_process(q, q->first, &p))
        return states_exit(q, "noproc", function, result);
    LOCAL_BUF(request);
    LOCAL_BUF(answer);
    int rc = mesh_put_atom(&request, mesh_str(function));
    rc = rc ? rc
            : live_send_query(&q->node->runtime, p.number, mesh_buf_term(&request),
                              timeout_ms < STATES_TIMEOUT_MS ? timeout_ms : STATES_TIMEOUT_MS, &answer);
    if (rc == MESH_ENOPROCESS || rc == MESH_ETIMEOUT)
        return states_exit(q, rc == MESH_ETIMEOUT ? "timeout" : "noproc", function, result);
    if (rc == MESH_OK && mesh_match(mesh_buf_term(&answer), "{:ok, ~t}", &state) == MESH_OK)
        return outcome_of(mesh_put_term(result, state), result);
    return outcome_of(rc ? rc : mesh_put_term(result, mesh_buf_term(&answer)), result);
}

static enum spawn_outcome states_get_state(const struct tool_call *q, mesh_buf *result)
{
    return states_call_sys(q, "get_state", result);
}

static enum spawn_outcome states_get_status(const struct tool_call *q, mesh_buf *result)
{
    return states_call_sys(q, "get_status", result);
}

/* ---- supervisors ------------------------------------------------------------------------------------------------- */

/* Local supervisors cannot be queried remotely, so this exits with noproc. */
static enum spawn_outcome states_children(const struct tool_call *q, mesh_buf *result)
{
    const int rc = mesh_build(result, "{:noproc, {:gen_server, :call, [~t, :which_children, :infinity]}}", q->first);
    return rc == MESH_OK ? SPAWN_EXIT : outcome_of(rc, result);
}

/* ---- applications ------------------------------------------------------------------------------------------------ */

static enum spawn_outcome states_start_appmon(const struct tool_call *q, mesh_buf *result)
{
    const mesh_pid self = tool_pid(q, q->self);
    return OUTCOME_BUILD(result, "{:ok, ~p}", &self);
}

/* Builds the application's tree, as {Root, [{Pid, Name}], [{Above, Below}], []}. */
static int states_put_tree(const struct tool_call *q, const mesh_pid *pid, mesh_buf *out)
{
    mesh_names *names = NULL;
    mesh_term all, links;
    LOCAL_ITEMS(boxes);
    LOCAL_ITEMS(lines);
    int rc = capabilities_names(&q->node->capabilities, &names);
    ITEMS_ADD(&boxes, "{~p, 'mesh'}", pid);
    for (size_t i = 0; rc == MESH_OK && i < names->count; i++) {
        char text[MESH_NAME_SIZE + 32];
        mesh_stats stats = {.processes = 0};
        if (!rights_may_call(q->node->rights, q->peer, mesh_str(names->name[i])) ||
            stats_read(&q->node->runtime, names->name[i], NULL, &stats) != MESH_OK)
            continue;
        snprintf(text, sizeof text, "%s: %llu processes", names->name[i], (unsigned long long)stats.processes);
        LOCAL_BUF(box);
        rc = tool_put_chars(text, &box);
        ITEMS_ADD(&boxes, "{~p, ~t}", pid, mesh_buf_term(&box));
        ITEMS_ADD(&lines, "{'mesh', ~t}", mesh_buf_term(&box));
    }
    mesh_names_free(names);
    rc = rc ? rc : items_list(&boxes, &all);
    rc = rc ? rc : items_list(&lines, &links);
    return rc ? rc : mesh_build(out, "{'mesh', ~t, ~t, []}", all, links);
}

void tool_handle_appmon(const struct tool_call *q, mesh_term message)
{
    const mesh_pid self = tool_pid(q, q->self), leader = tool_pid(q, PIDS_SERVICES + SYSTEM_LEADER);
    mesh_pid to;
    mesh_term about;
    int rc = MESH_ENOMATCH;
    LOCAL_BUF(tree);
    LOCAL_BUF(answer);
    if (mesh_match(message, "{:\"$gen_cast\", {~p, :app_ctrl, ~t, true, _}}", &to, &about) == MESH_OK)
        rc = mesh_build(&answer,
                        "{:delivery, ~p, :app_ctrl, ~t, [{~p, :mesh, {:mesh, 'Virtual actors by capability', "
                        "'" MESH_VERSION_STRING "'}}]}",
                        &self, about, &leader);
    else if (mesh_match(message, "{:\"$gen_cast\", {~p, :app, ~t, true, _}}", &to, &about) == MESH_OK) {
        rc = states_put_tree(q, &leader, &tree);
        rc = rc ? rc : mesh_build(&answer, "{:delivery, ~p, :app, ~t, ~t}", &self, about, mesh_buf_term(&tree));
    }
    (void)tool_send(q, &to, &answer, rc);
}

const struct tool tools_states[] = {
    {"sys", "get_state", 1, .blocks = states_get_state},
    {"sys", "get_state", 2, .blocks = states_get_state},
    {"sys", "get_status", 1, .blocks = states_get_status},
    {"sys", "get_status", 2, .blocks = states_get_status},
    {"proc_lib", "translate_initial_call", 1, .constant = "{:gen_server, :init_it, 6}"},
    {"gen_server", "module_info", 1, .constant = "[]"},
    {"supervisor", "which_children", 1, .quick = states_children},
    {"supervisor", "count_children", 1, .quick = states_children},
    {"appmon_info", "start_link2", 3, .quick = states_start_appmon},
    {.module = NULL},
};
