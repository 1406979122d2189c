/* Remotely callable functions that start a local process as the child of a process on another node:
 *
 *    mesh:start_link(Module, InitArg)              {ok, Pid} | {error, Reason}
 *    mesh:start_link(Module, InitArg, Options)     Options as for GenServer.start_link; see arguments_child
 *
 * A BEAM supervisor calls them by rpc as the `start` of a child specification. The calling process becomes the parent,
 * and the link is sent before the reply. Reason is init's error, {already_started, Pid}, or an error name such as
 * nomodule. Malformed arguments raise badarg. */
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/message/signals.h"
#include "actor/supervisor/supervisor.h"
#include "base/term/local_buf.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/core/rights.h"
#include "node/otp/services.h"

/* Returns whether the requested name is taken, and stores the incumbent's pid. */
static bool children_is_taken(struct mesh_node *node, const struct child_arguments *a, mesh_pid *pid)
{
    if (a->global.len > 0)
        return junction_whereis(junction_of(node), a->global, pid) == MESH_OK;
    const uint64_t number = a->name.text[0] != '\0' ? registered_find(&node->runtime, mesh_str(a->name.text)) : 0;
    runtime_pid(&node->runtime, number, pid);
    return number != 0;
}

static int children_register_name(struct mesh_node *node, const struct child_arguments *a, const mesh_pid *pid)
{
    if (a->global.len > 0)
        return junction_register(junction_of(node), a->global, pid, MESH_NEVER);
    if (a->name.text[0] == '\0')
        return MESH_OK;
    return registered_add(&node->runtime, mesh_str(a->name.text), runtime_number(&node->runtime, pid));
}

/* Stops a child whose name registration failed. The reason is normal, so that the linked parent sees no crash. */
static void children_stop_normally(struct runtime *rt, const mesh_pid *pid)
{
    static const uint8_t normal[] = {119, 6, 'n', 'o', 'r', 'm', 'a', 'l'};
    const struct signal signal = {
        .kind = MESSAGE_EXIT, .code = EXIT_PARENT, .term = {.data = normal, .len = sizeof normal}};
    signal_send(rt, runtime_number(rt, pid), &signal);
}

static int children_put_error(mesh_buf *out, int error, mesh_term reason, const mesh_pid *incumbent)
{
    char name[SERVICE_ERROR_SIZE];
    if (error == MESH_EINIT)
        return mesh_build(out, "{:error, ~t}", reason);
    if (error == MESH_EEXISTS && incumbent->number != 0)
        return mesh_build(out, "{:error, {:already_started, ~p}}", incumbent);
    return mesh_build(out, "{:error, ~a}", service_error(error, name));
}

static enum spawn_outcome children_start_child(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct mesh_node *node = f->node;
    struct child_arguments a;
    mesh_result started = {.held = NULL};
    mesh_pid incumbent = {.number = 0};
    if (!arguments_child(args, &a))
        return outcome_badarg(result);
    int rc = children_is_taken(node, &a, &incumbent) ? MESH_EEXISTS : MESH_OK;
    if (rc == MESH_OK)
        rc = supervisor_start_for_remote_parent(&node->runtime, &a.parent, a.module.text, a.init_arg, &started);
    if (rc == MESH_OK) {
        rc = children_register_name(node, &a, &started.pid);
        if (rc != MESH_OK) {
            children_stop_normally(&node->runtime, &started.pid);
            (void)children_is_taken(node, &a, &incumbent);
        }
    }
    const int built = rc == MESH_OK ? mesh_build(result, "{:ok, ~p}", &started.pid)
                                    : children_put_error(result, rc, started.value, &incumbent);
    result_release(&started);
    return outcome_of(built, result);
}

/* Checks that a peer may start a child here. It must be allowed to call one of this node's capabilities, which already
 * lets it run every module, and to call supervised processes such as the child. Errors: MESH_EDENIED, MESH_ENOMEM. */
static int children_check_rights(struct mesh_node *node, mesh_bytes peer)
{
    mesh_names *names;
    const int rc = capabilities_names(&node->capabilities, &names);
    if (rc != MESH_OK)
        return rc;
    bool allowed = rights_may_call(node->rights, peer, (mesh_bytes){NULL, 0});
    for (size_t i = 0; i < names->count && !allowed; i++)
        allowed = rights_may_call(node->rights, peer, mesh_str(names->name[i]));
    free(names);
    return allowed && rights_may_call(node->rights, peer, mesh_str(SUPERVISED_CAPABILITY)) ? MESH_OK : MESH_EDENIED;
}

static enum spawn_outcome children_start_link(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct functions *f = context;
    struct spawn_call with_caller = *call;
    LOCAL_BUF(args);
    int rc = children_check_rights(f->node, call->peer);
    if (rc == MESH_EDENIED)
        return OUTCOME_BUILD(result, "{:error, :denied}");
    rc = rc ? rc : mesh_build(&args, "{~t, ~t}", call->from, call->args);
    with_caller.args = mesh_buf_term(&args);
    return rc == MESH_OK ? job_start(f, &with_caller, ADMIN_IN_TASK, children_start_child, result)
                         : outcome_of(rc, result);
}

void children_functions(struct functions *f, struct spawn_function table[CHILDREN_FUNCTIONS])
{
    for (uint32_t i = 0; i < CHILDREN_FUNCTIONS; i++)
        table[i] = (struct spawn_function){"mesh", "start_link", 2 + i, children_start_link, f};
}
