/* The functions of mesh/call.h. They validate their arguments, resolve server names, and forward to the runtime. */
#include <mesh/call.h>

#include <string.h>

#include <mesh/endpoint.h>
#include <mesh/messages.h>

#include "actor/durable/keys/keys.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/cast.h"
#include "actor/runtime/call/offer.h"
#include "actor/runtime/call/queue.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/message/inset.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/block.h"
#include "base/term/frame/frame.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/hot_path.h"
#include "net/distribution/codec/names.h"
#include "node/api/call.h"
#include "node/api/check.h"
#include "node/core/node.h"
#include "node/transport/services/services.h"

static OFF_PATH int api_call_check_fully(mesh_node *node, const char *function, const mesh_request *r,
                                         mesh_result *result)
{
    struct term_fault fault;
    const int rc = diagnosis_check_request(r, diagnosis_result(function, check_request(node, function, r, &fault)));
    return __builtin_expect(rc == MESH_OK, 1) ? rc : check_reject_call(rc, result, fault.at, fault.in_init_arg);
}

/* Validates a request. After an error, sets *result unless it is NULL. */
static ON_PATH int api_call_check_request(mesh_node *node, const char *function, const mesh_request *r,
                                          mesh_result *result)
{
    return __builtin_expect(check_is_trusted_request(node, r), 1) ? MESH_OK
                                                                  : api_call_check_fully(node, function, r, result);
}

/* Converts a runtime error to the public one. Names are validated only here, after a failed lookup, for speed. */
static OFF_PATH int api_call_public_error(const char *function, const mesh_request *r, int rc)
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

/* Implements mesh_cast_wait in a durable step. A receiver that does not exist is found before anything is saved. */
static int api_call_commit_and_cast(struct runtime *rt, struct step *s, const mesh_request *given)
{
    struct class *class;
    LOCAL_BUF(term);
    mesh_request with_term = *given, *request = &with_term;
    int rc = frame_to_term(&request->payload, &term); /* the cast may be saved */
    rc = rc ? rc : runtime_class(rt, NULL, request->module, request->capability, &class);
    if (rc != MESH_OK)
        return rc;
    const bool may_save = s->gate->runtime == rt && actor_is_typed(s->coroutine->self.actor);
    bool is_saved = false;
    rc = scratch_note_effect(may_save ? step_commit_cast(s, request, class, &is_saved) : step_commit(s));
    class_release(class);
    if (rc != MESH_OK || is_saved)
        return rc;
    s->casts_at_once = true;
    rc = offer_cast_wait(rt, request);
    s->casts_at_once = false;
    return rc;
}

static int api_call_cast_waiting(struct runtime *rt, const mesh_request *request)
{
    const struct coroutine *c = coroutine_here();
    return c != NULL && c->step != NULL ? api_call_commit_and_cast(rt, c->step, request) : offer_cast_wait(rt, request);
}

/* The general path. This and the next functions cast to a module and the rest of the address in `to`. */
static OFF_PATH int api_call_cast_slow(mesh_node *node, const mesh_request *to, const char *module, mesh_term payload,
                                       bool waits)
{
    const char *function = waits ? "mesh_cast_wait" : "mesh_cast";
    if (to == NULL)
        return scratch_note_send(api_call_check_fully(node, function, NULL, NULL));
    mesh_request request = *to;
    request.module = module;
    request.payload = payload;
    int rc = api_call_check_request(node, function, &request, NULL);
    if (rc == MESH_OK)
        rc = waits ? api_call_cast_waiting(&node->runtime, &request) : call_cast(&node->runtime, &request, NULL);
    return rc == MESH_OK
               ? rc
               : scratch_note_send(diagnosis_check_receiver(&request, api_call_public_error(function, &request, rc)));
}

/* Whether a cast of len bytes on a live node passes all checks of its arguments, and may take the fast path. `to` may
 * be NULL only if `module` is. */
static ON_PATH bool api_call_is_plain_cast(const mesh_node *node, const mesh_request *to, const char *module,
                                           size_t len)
{
    return __builtin_expect(module != NULL && check_is_valid_address(to) &&
                                ((uintptr_t)to->init_arg.data | to->init_arg.len) == 0 &&
                                len - 1 < node->runtime.options.max_message,
                            1);
}

/* Casts a term or frame that the library has built, on a live node. All arguments are in registers, so that callers can
 * jump here. */
static OFF_PATH PATH_ENTRY int api_call_cast_sound(mesh_node *node, const mesh_request *to, const char *module,
                                                   mesh_bytes body, bool waits)
{
    if (api_call_is_plain_cast(node, to, module, body.len) && cast_to_id(&node->runtime, to, module, body, NULL))
        return MESH_OK;
    return api_call_cast_slow(node, to, module, (mesh_term){body.data, body.len, MESH_TERM_SOUND}, waits);
}

static ON_PATH int api_call_cast(mesh_node *node, const mesh_request *to, const char *module, mesh_term payload,
                                 bool waits)
{
    return payload.owner == MESH_TERM_SOUND && is_live(node)
               ? api_call_cast_sound(node, to, module, (mesh_bytes){payload.data, payload.len}, waits)
               : api_call_cast_slow(node, to, module, payload, waits);
}

static ON_PATH int api_call_cast_request(mesh_node *node, const mesh_request *request, bool waits)
{
    return request != NULL ? api_call_cast(node, request, request->module, request->payload, waits)
                           : api_call_cast_slow(node, NULL, NULL, term_nil(), waits);
}

int mesh_cast(mesh_node *node, const mesh_request *request)
{
    return api_call_cast_request(node, request, false);
}

ON_PATH bool api_call_cannot_wait(void)
{
    const struct coroutine *c = coroutine_here();
    return __builtin_expect(c != NULL && c->must_not_suspend, 0);
}

int mesh_cast_wait(mesh_node *node, const mesh_request *request)
{
    return api_call_cannot_wait() ? diagnosis_result(__func__, MESH_ECONTEXT)
                                  : api_call_cast_request(node, request, true);
}

/* Likewise for the content of a buf that has outgrown its inline storage. The message takes over that memory. */
static OFF_PATH PATH_ENTRY int api_call_cast_grown(mesh_node *node, const mesh_request *to, const char *module,
                                                   mesh_buf *buf, bool waits)
{
    struct block *block = api_call_is_plain_cast(node, to, module, buf->len) ? block_take_from(buf) : NULL;
    if (block == NULL)
        return api_call_cast_slow(node, to, module, (mesh_term){buf->data, buf->len, MESH_TERM_SOUND}, waits);
    if (cast_to_id(&node->runtime, to, module, (mesh_bytes){block->bytes, block->len}, block))
        return MESH_OK;
    const int rc = api_call_cast_slow(node, to, module, (mesh_term){block->bytes, block->len, MESH_TERM_SOUND}, waits);
    block_release(block);
    return rc;
}

ON_PATH int api_call_cast_built(mesh_node *node, const mesh_request *to, const char *module, mesh_buf *buf, bool waits)
{
    return buf->data != buf->local ? api_call_cast_grown(node, to, module, buf, waits)
                                   : api_call_cast_sound(node, to, module, (mesh_bytes){buf->data, buf->len}, waits);
}

/* Casts the term of a pattern, or of a mesh_message that has no frame. */
static OFF_PATH int api_call_cast_pattern(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                          const char *pattern, const mesh_arg *args, size_t count, bool waits)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    const char *module = to != NULL ? check_module_of(to, args, count) : NULL;
    if (__builtin_expect(rc != MESH_OK, 0))
        return scratch_note_effect(rc);
    if (waits && api_call_cannot_wait())
        return diagnosis_result("mesh_cast_wait", MESH_ECONTEXT);
    const mesh_term message = mesh_buf_term(&buf);
    return message.owner == MESH_TERM_SOUND && is_live(node) ? api_call_cast_built(node, to, module, &buf, waits)
                                                             : api_call_cast_slow(node, to, module, message, waits);
}

/* Casts the frame in buf, which has an inset. If that needs the general path, it fills the inset first. */
static int api_call_cast_with_inset(mesh_node *node, const mesh_request *to, const char *module, mesh_buf *buf,
                                    const struct inset *inset, bool waits)
{
    struct block *block = api_call_is_plain_cast(node, to, module, buf->len) ? block_take_from(buf) : NULL;
    if (block != NULL && cast_with_inset(&node->runtime, to, module, block, inset))
        return MESH_OK;
    uint8_t *frame = block != NULL ? block->bytes : buf->data;
    memcpy(frame + inset->at, inset->content.data, inset->content.len);
    const mesh_term message = {frame, block != NULL ? block->len : buf->len, MESH_TERM_SOUND};
    const int rc = api_call_cast_slow(node, to, module, message, waits);
    block_release(block);
    return rc;
}

/* Like api_call_cast_method, in a handler whose message has bytes that the cast may share. */
static OFF_PATH int api_call_cast_sharing(mesh_node *node, const mesh_request *to, const char *module,
                                          const mesh_arg *message, struct block *source, bool waits)
{
    struct native_ranges ranges = {.shared = {source->bytes, source->len}};
    LOCAL_BUF(buf);
    if (!native_write_arguments(message->as.from, node->runtime.options.max_message, &buf, &ranges))
        return api_call_cast_pattern(NULL, node, to, "~m", message, 1, waits);
    const struct inset inset = {ranges.inset_at, ranges.inset_content, source};
    return inset.at != 0 ? api_call_cast_with_inset(node, to, module, &buf, &inset, waits)
                         : api_call_cast_built(node, to, module, &buf, waits);
}

/* Casts a mesh_message whose frame does not lie in its argument already. The node is live, and `to` is not NULL. */
static OFF_PATH PATH_ENTRY int api_call_cast_method(mesh_node *node, const mesh_request *to, const char *module,
                                                    const mesh_arg *message, bool waits)
{
    struct block *source = inset_find_source();
    if (source != NULL)
        return api_call_cast_sharing(node, to, module, message, source, waits);
    LOCAL_BUF(buf);
    return native_write_arguments(message->as.from, node->runtime.options.max_message, &buf, NULL)
               ? api_call_cast_built(node, to, module, &buf, waits)
               : api_call_cast_pattern(NULL, node, to, "~m", message, 1, waits);
}

static ON_PATH bool api_call_is_method(const mesh_request *to, const mesh_arg *args, size_t count)
{
    return __builtin_expect(count == 1 && args->type == MESH_ARG_MESSAGE && to != NULL, 1);
}

/* Casts a mesh_message on a live node. */
static ON_PATH int api_call_cast_message(mesh_node *node, const mesh_request *to, const mesh_arg *message, bool waits)
{
    const mesh_frame_ *arguments = message->as.from;
    const char *module = to->module != NULL ? to->module : arguments->method->module;
    const mesh_term flat = native_find_message(arguments, node->runtime.options.max_message);
    return flat.len > 0 ? api_call_cast_sound(node, to, module, (mesh_bytes){flat.data, flat.len}, waits)
                        : api_call_cast_method(node, to, module, message, waits);
}

static OFF_PATH int api_call_castf(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                   const char *pattern, const mesh_arg *args, size_t count)
{
    return api_call_is_method(to, args, count) && is_live(node)
               ? api_call_cast_message(node, to, args, false)
               : api_call_cast_pattern(site, node, to, pattern, args, count, false);
}

/* Every branch ends in a jump, so this function needs no stack frame. */
int mesh_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    return api_call_is_method(to, args, count) && node != NULL && running_nodes_is_first(node)
               ? api_call_cast_message(node, to, args, false)
               : api_call_castf(site, node, to, pattern, args, count);
}

int mesh_cast_waitf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                         const mesh_arg *args, size_t count)
{
    return api_call_is_method(to, args, count) && is_live(node) && !api_call_cannot_wait()
               ? api_call_cast_message(node, to, args, true)
               : api_call_cast_pattern(site, node, to, pattern, args, count, true);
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

static OFF_PATH int api_call_reply(mesh_from from, const uint8_t *data, size_t len, void *owner)
{
    const mesh_term value = {data, len, owner};
    const struct message *m = from.call;
    int rc = m == NULL ? MESH_EINVAL : check_term_argument(message_runtime(m), "mesh_reply", "value", value);
    if (rc != MESH_OK)
        return diagnosis_result("mesh_reply", rc);
    rc = ticket_answer(from, value);
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->current != m || m->kind != MESSAGE_CALL ||
        ticket_value(c->current) != from.ticket - TICKET_OPEN)
        return rc; /* not the running call, for which a late reply would look like a second one */
    if (rc == MESH_EREPLIED && c->has_replied)
        hazard_report(c, HAZARD_SECOND_REPLY, NULL);
    c->has_replied = c->has_replied || rc == MESH_OK;
    return rc;
}

int mesh_reply(mesh_from from, mesh_term value)
{
    const struct message *m = from.call;
    const bool is_short = m != NULL && check_is_short(message_runtime(m), value);
    if (__builtin_expect(is_short && ticket_answer_fast(from, value.data, value.len) == MESH_OK, 1))
        return MESH_OK;
    return api_call_reply(from, value.data, value.len, value.owner);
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
    return queue != NULL && completion != NULL && queue_take(queue, completion);
}

int mesh_call_queued(mesh_node *node, const mesh_request *request, mesh_queue *queue, void *tag)
{
    int rc = queue == NULL ? MESH_EINVAL : api_call_check_request(node, "mesh_call_queued", request, NULL);
    if (rc == MESH_OK)
        rc = queue_call(&node->runtime, request, queue, tag);
    return rc == MESH_OK ? rc : api_call_public_error(__func__, request, rc);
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
