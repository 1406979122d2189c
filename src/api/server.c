/* ---- Servers: processes by pid or name ---- */
#include <mesh/call.h>

#include <string.h>

#include "api/check.h"
#include "distribution/names.h"
#include "join/join.h"
#include "runtime/call.h"
#include "runtime/tracing.h"
#include "term/nil.h"

/* What a call that is not made has for a result. */
static int api_server_refuse(int rc, mesh_result *result, size_t fault_at)
{
    *result = (mesh_result){.value = term_nil(), .fault_at = fault_at};
    return rc;
}

static int api_server_resolve_pid(const mesh_node *node, const mesh_pid *pid, struct call_server *to)
{
    const struct runtime *rt = &node->runtime;
    to->pid = pid;
    to->number = runtime_number(rt, pid);
    if (to->number == 0 && strcmp(pid->node, rt->name) == 0)
        return MESH_ENOPROCESS; /* a pid from before this node restarted, or an invalid one */
    return MESH_OK;
}

static int api_server_resolve_name(mesh_node *node, const mesh_server *server, struct call_server *to)
{
    to->name = mesh_str(server->name);
    to->node = mesh_str(server->node);
    if (check_name(server->name) != MESH_OK || !names_valid_node(to->node))
        return MESH_EBADNAME;
    if (strcmp(server->node, node->runtime.name) != 0)
        return MESH_OK;
    to->number = registered_find(&node->runtime, to->name);
    return to->number != 0 ? MESH_OK : MESH_ENOPROCESS;
}

/* Validates server and resolves it into *to. pid is storage for the pid of a global name, to which *to then points. */
static int api_server_resolve(mesh_node *node, const char *function, const mesh_server *server, mesh_pid *pid,
                              struct call_server *to)
{
    if (is_stopped(node))
        return MESH_ESTOPPED;
    if (node == NULL || server == NULL ||
        (server->pid != NULL) + (server->name != NULL) + (server->global.data != NULL) != 1 ||
        (server->name != NULL) != (server->node != NULL))
        return MESH_EINVAL;
    if (server->pid != NULL)
        return api_server_resolve_pid(node, server->pid, to);
    if (server->name != NULL)
        return api_server_resolve_name(node, server, to);
    int rc = check_given(&node->runtime, function, "global", server->global);
    if (rc == MESH_OK)
        rc = join_of(node) != NULL ? join_whereis(join_of(node), server->global, pid) : MESH_ENOPROCESS;
    return rc == MESH_OK ? api_server_resolve_pid(node, pid, to) : rc;
}

int mesh_gen_call(mesh_node *node, const mesh_server *to, mesh_term request, uint32_t timeout_ms, mesh_result *result)
{
    struct call_server server = {.message = request};
    mesh_pid pid;
    size_t at = 0;
    if (result == NULL)
        return MESH_EINVAL;
    int rc = api_server_resolve(node, "mesh_gen_call", to, &pid, &server);
    if (rc != MESH_OK)
        return api_server_refuse(rc, result, 0);
    rc = check_term(request, node->runtime.options.max_message, &at);
    if (rc != MESH_OK) {
        log_refused_term(&node->runtime, "mesh_gen_call", "request", rc, at);
        return api_server_refuse(rc, result, at);
    }
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    return call_server_run(&node->runtime, &server, timeout_ms, result);
}

int mesh_gen_cast(mesh_node *node, const mesh_server *to, mesh_term message)
{
    struct call_server server = {.message = message, .trace = tracing_here()};
    mesh_pid pid;
    int rc = api_server_resolve(node, "mesh_gen_cast", to, &pid, &server);
    if (rc == MESH_OK)
        rc = check_given(&node->runtime, "mesh_gen_cast", "message", message);
    return rc == MESH_OK ? call_server_cast(&node->runtime, &server) : rc;
}
