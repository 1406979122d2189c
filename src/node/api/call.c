/* The functions of mesh/call.h, apart from the casts by id (cast.c). They validate their arguments, resolve server
 * names, and forward to the runtime. */
#include <mesh/call.h>

#include <string.h>

#include <mesh/endpoint.h>
#include <mesh/messages.h>

#include "actor/durable/keys/keys.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/cast.h"
#include "actor/runtime/call/queue.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/nil.h"
#include "base/util/hot_path.h"
#include "net/distribution/codec/names.h"
#include "node/api/call.h"
#include "node/api/check.h"
#include "node/api/invoke/invoke.h"
#include "node/core/node.h"
#include "node/otp/services.h"

static OFF_PATH int api_call_check_fully(mesh_node *node, const char *function, const mesh_request *r,
                                         mesh_result *result)
{
    struct term_fault fault;
    const int rc = diagnosis_check_request(r, diagnosis_result(function, check_request(node, function, r, &fault)));
    return __builtin_expect(rc == MESH_OK, 1) ? rc : check_reject_call(rc, result, fault.at, fault.in_init_arg);
}

ON_PATH int api_call_check_request(mesh_node *node, const char *function, const mesh_request *r, mesh_result *result)
{
    return __builtin_expect(check_is_trusted_request(node, r), 1) ? MESH_OK
                                                                  : api_call_check_fully(node, function, r, result);
}

/* For speed, a request's names are validated only here, after their lookup has failed. */
OFF_PATH int api_call_public_error(const char *function, const mesh_request *r, int rc)
{
    if (r == NULL || r->module == NULL || r->capability == NULL)
        return rc;
    if ((rc == MESH_ENOMODULE && check_module_name(r->module) != MESH_OK) ||
        (rc == MESH_ENOCAPABILITY && check_name(r->capability) != MESH_OK))
        rc = MESH_EBADNAME;
    else if (rc == MESH_EMOVED) /* a standalone node holds all shards or none */
        rc = MESH_ENOCAPABILITY;
    if (diagnosis_adopt(function, rc))
        return rc;
    return diagnosis_explain(function, rc, "module %.48s, capability %.32s: %s", r->module, r->capability,
                             mesh_strerror(rc));
}

OFF_PATH int api_call_explain(const mesh_request *to, const char *module, int rc)
{
    return api_call_public_error("mesh_call", &(mesh_request){.module = module, .capability = to->capability}, rc);
}

OFF_PATH PATH_ENTRY int api_call_run(mesh_node *node, const mesh_request *request, mesh_buf *holder,
                                     mesh_result *result)
{
    int rc = api_call_check_request(node, "mesh_call", request, result);
    if (rc != MESH_OK)
        return rc;
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    struct coroutine *c = call_find_caller(&node->runtime);
    rc = __builtin_expect(c != NULL && worker_enter() != NULL, 1)
             ? call_end_with_result(call_exchange(c, request, request->module, request->payload, holder), result)
             : call_run(&node->runtime, request, result);
    return __builtin_expect(rc == MESH_OK, 1) ? MESH_OK : api_call_explain(request, request->module, rc);
}

int mesh_call(mesh_node *node, const mesh_request *request, mesh_result *result)
{
    return result != NULL ? api_call_run(node, request, NULL, result) : MESH_EINVAL;
}

void mesh_result_release(mesh_result *result)
{
    if (result != NULL)
        result_release(result);
}

int mesh_call_async(mesh_node *node, const mesh_request *request, mesh_done_fn done, void *context)
{
    int rc = done == NULL ? MESH_EINVAL : api_call_check_request(node, "mesh_call_async", request, NULL);
    if (rc == MESH_OK)
        rc = call_async(&node->runtime, request, done, context);
    return rc == MESH_OK ? rc : api_call_public_error(__func__, request, rc);
}

/* ---- Calls with an idempotency key ---- */

static bool api_call_is_key(mesh_bytes key)
{
    return key.data != NULL && key.len > 0 && key.len <= MESH_KEY_MAX;
}

int mesh_call_once(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_result *result)
{
    struct keys_request once;
    if (result == NULL)
        return MESH_EINVAL;
    int rc = api_call_check_request(node, "mesh_call_once", request, result);
    if (rc != MESH_OK)
        return rc;
    if (!api_call_is_key(key))
        return check_reject_call(MESH_EINVAL, result, 0, false);
    *result = (mesh_result){.value = term_nil()};
    rc = keys_make_request(request, key, &once);
    if (rc == MESH_OK)
        rc = call_run(&node->runtime, &once.request, result);
    mesh_buf_fini(&once.body);
    return rc == MESH_OK ? MESH_OK : api_call_public_error(__func__, request, rc);
}

static int api_call_once_async(mesh_node *node, const mesh_request *request, mesh_bytes key, bool is_header,
                               mesh_done_fn done, void *context)
{
    const char *function = is_header ? "mesh_http_call_once" : "mesh_call_once_async";
    struct keys_request once;
    int rc = done == NULL ? MESH_EINVAL : api_call_check_request(node, function, request, NULL);
    if (rc != MESH_OK)
        return rc;
    if (!api_call_is_key(key))
        return MESH_EINVAL;
    rc = (is_header ? keys_make_http_request : keys_make_request)(request, key, &once);
    if (rc == MESH_OK)
        rc = call_async(&node->runtime, &once.request, done, context);
    mesh_buf_fini(&once.body);
    return rc == MESH_OK ? MESH_OK : api_call_public_error(function, request, rc);
}

int mesh_call_once_async(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_done_fn done, void *context)
{
    return api_call_once_async(node, request, key, false, done, context);
}

int mesh_http_call_once(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_done_fn done, void *context)
{
    return api_call_once_async(node, request, key, true, done, context);
}

int mesh_from_drop(mesh_from from)
{
    return from.call == NULL ? MESH_EINVAL : ticket_drop(from);
}

/* ---- Completion queues ---- */

int mesh_queue_create(mesh_node *node, mesh_queue **queue)
{
    return !is_live(node) || queue == NULL ? check_error(node) : queue_create(&node->runtime, queue);
}

void mesh_queue_destroy(mesh_queue *queue)
{
    if (queue != NULL)
        queue_destroy(queue);
}

int mesh_queue_fd(const mesh_queue *queue)
{
    return queue != NULL ? queue_fd(queue) : -1;
}

size_t mesh_queue_waiting(mesh_queue *queue)
{
    return queue != NULL ? queue_waiting(queue) : 0;
}

bool mesh_queue_take(mesh_queue *queue, mesh_completion *completion)
{
    if (queue == NULL || completion == NULL || !queue_take(queue, completion))
        return false;
    invoke_open_completion(completion);
    return true;
}

int api_call_queue(mesh_node *node, const mesh_request *request, mesh_queue *queue, void *tag,
                   const struct mesh_typed_method_ *method)
{
    int rc = queue == NULL ? MESH_EINVAL : api_call_check_request(node, "mesh_call_queued", request, NULL);
    if (rc == MESH_OK)
        rc = queue_call(&node->runtime, request, queue, tag, method);
    return rc == MESH_OK ? rc : api_call_public_error("mesh_call_queued", request, rc);
}

int mesh_call_queued(mesh_node *node, const mesh_request *request, mesh_queue *queue, void *tag)
{
    return api_call_queue(node, request, queue, tag, NULL);
}

/* ---- Servers: processes by pid or name ---- */

static int api_call_resolve_pid(const mesh_node *node, const mesh_pid *pid, struct call_server *to)
{
    const struct runtime *rt = &node->runtime;
    to->pid = pid;
    to->number = runtime_number(rt, pid);
    if (to->number == 0 && strcmp(pid->node, rt->name) == 0)
        return MESH_ENOPROCESS; /* a pid from before this node restarted, or an invalid one */
    return MESH_OK;
}

static int api_call_resolve_name(mesh_node *node, const mesh_server *server, struct call_server *to)
{
    to->name = mesh_str(server->name);
    to->node = mesh_str(server->node);
    const bool is_local = strcmp(server->node, node->runtime.name) == 0; /* known names need no check */
    if (is_local && (to->number = registered_find(&node->runtime, to->name)) != 0)
        return MESH_OK;
    if (check_name(server->name) != MESH_OK || (!is_local && !names_valid_node(to->node)))
        return MESH_EBADNAME;
    return is_local ? MESH_ENOPROCESS : MESH_OK;
}

/* Validates server and resolves it into *to. pid is storage for the pid of a global name, to which *to then points. */
static int api_call_resolve(mesh_node *node, const char *function, const mesh_server *server, mesh_pid *pid,
                            struct call_server *to)
{
    if (!is_live(node) || server == NULL ||
        (server->pid != NULL) + (server->name != NULL) + (server->global.data != NULL) != 1 ||
        (server->name != NULL) != (server->node != NULL))
        return check_error(node);
    if (server->pid != NULL)
        return api_call_resolve_pid(node, server->pid, to);
    if (server->name != NULL)
        return api_call_resolve_name(node, server, to);
    int rc = check_term_argument(&node->runtime, function, "global", server->global);
    if (rc == MESH_OK)
        rc = junction_of(node) != NULL ? junction_whereis(junction_of(node), server->global, pid) : MESH_ENOPROCESS;
    return rc == MESH_OK ? api_call_resolve_pid(node, pid, to) : rc;
}

int mesh_gen_call(mesh_node *node, const mesh_server *to, mesh_term request, uint32_t timeout_ms, mesh_result *result)
{
    struct call_server server = {.message = request};
    mesh_pid pid;
    size_t at = 0;
    if (result == NULL)
        return MESH_EINVAL;
    int rc = api_call_resolve(node, "mesh_gen_call", to, &pid, &server);
    if (rc != MESH_OK)
        return check_reject_call(rc, result, 0, false);
    rc = check_term(request, node->runtime.options.max_message, &at);
    if (rc != MESH_OK) {
        log_rejected_term(&node->runtime, "mesh_gen_call", "request", rc, at);
        return check_reject_call(rc, result, at, false);
    }
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    return call_server_run(&node->runtime, &server, timeout_ms, result);
}

int mesh_gen_cast(mesh_node *node, const mesh_server *to, mesh_term message)
{
    struct call_server server = {.message = message, .trace = tracing_here()};
    mesh_pid pid;
    coroutine_note_send(coroutine_here());
    int rc = api_call_resolve(node, "mesh_gen_cast", to, &pid, &server);
    if (rc == MESH_OK)
        rc = check_term_argument(&node->runtime, "mesh_gen_cast", "message", message);
    if (rc == MESH_OK && check_is_sound(&node->runtime, message) &&
        cast_to_pid(&node->runtime, server.number, MESSAGE_CAST, (mesh_bytes){message.data, message.len}))
        return MESH_OK;
    return rc == MESH_OK ? call_server_cast(&node->runtime, &server) : diagnosis_send_result(__func__, rc);
}
