/* The routes POST /call/CAPABILITY/MODULE/ID and /cast/..., also with /METHOD (method_route.c).
 *
 * A call suspends its exchange. The completion callback, on a worker, stores the reply and resumes it; the loop thread,
 * whose stack is deep enough, encodes it as JSON. A client's disconnect does not cancel a call.
 *
 * The order of members has no meaning in JSON, but it decides the bytes of the payload. A key that release 0.3 has
 * stored matches only the same bytes, so a call with a key is sent with its members sorted, as it was then. */
#include <string.h>

#include <mesh/endpoint.h>

#include "base/json/annotation.h"
#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "gateway/routes/exchange.h"

/* Completion callback. result is valid only during the call. */
static void call_route_done(void *context, int error, const mesh_result *result)
{
    struct exchange *x = context;
    const size_t len = error == MESH_OK ? strnlen(result->pid.node, sizeof x->answered_by - 1) : 0;
    x->error = error;
    *(char *)mempcpy(x->answered_by, result->pid.node, len) = '\0';
    if (mesh_buf_append(&x->reply, result->value.data, result->value.len) != MESH_OK && error == MESH_OK)
        x->error = MESH_ENOREPLY; /* the call was handled: a 503 would invite a retry */
    exchange_resume(x);
}

/* Sets the thread's trace context from traceparent. If the header is missing or malformed, may sample a new trace. */
static void call_route_set_trace(const struct exchange *x)
{
    const char *traceparent = x->request->headers[HEADER_TRACEPARENT];
    mesh_trace trace;
    const bool given = traceparent != NULL && mesh_trace_parse(mesh_str(traceparent), &trace) == MESH_OK;
    if (given || mesh_trace_sample(x->server->node, &trace))
        mesh_trace_set(&trace);
}

static int call_route_send(struct exchange *x, mesh_term payload)
{
    struct http_server *server = x->server;
    const mesh_request request = {.module = x->target.module,
                                  .id = {x->target.id, x->target.id_len},
                                  .payload = payload,
                                  .init_arg = x->key.len > 0 && x->result != NULL ? annotation_nil() : (mesh_term){0},
                                  .capability = x->target.capability,
                                  .timeout_ms = x->timeout_ms};
    int rc = MESH_ESTOPPING;
    if (http_serves(http_lock(server))) {
        call_route_set_trace(x);
        rc = x->target.kind == TARGET_CAST ? mesh_cast(server->node, &request)
             : x->key.len > 0              ? mesh_http_call_once(server->node, &request, x->key, call_route_done, x)
                                           : mesh_call_async(server->node, &request, call_route_done, x);
        mesh_trace_set(NULL);
    }
    http_unlock(server);
    return rc;
}

static void call_route_call(struct exchange *x, mesh_term payload)
{
    x->called = true;
    exchange_suspend(x);
    const int rc = call_route_send(x, payload);
    if (rc != MESH_OK)
        exchange_resume_with(x, rc);
}

static void call_route_cast(struct exchange *x, mesh_term payload)
{
    const int rc = call_route_send(x, payload);
    if (rc != MESH_OK) {
        exchange_respond_error(x, rc, NULL);
        return;
    }
    recent_capabilities_add(&x->server->capabilities, x->target.capability, http_now_s());
    exchange_respond(x, 202, "application/json", "", mesh_str("{\"sent\":true}\n"));
}

static int call_route_read_body(struct exchange *x, mesh_buf *payload, mesh_reason *reason)
{
    const mesh_bytes json = mesh_buf_bytes(&x->body);
    if (json.len == 0)
        return mesh_put_nil(payload);
    if (x->is_plain)
        return (x->key.len == 0 ? convert_read_plain : convert_read_plain_sorted)(json, payload, reason);
    return (x->key.len == 0 ? convert_read : convert_read_sorted)(json, payload, reason);
}

/* A typed request comes here again after it has waited for the catalog, so it keeps its body until it is sent. */
static void call_route_begin(struct exchange *x)
{
    const bool is_typed = x->target.method[0] != '\0';
    mesh_reason reason;
    reason.text[0] = '\0';
    LOCAL_BUF(body);
    LOCAL_BUF(message);
    x->is_plain = is_typed || head_asks_plain(x->request->query);
    const bool is_built = is_typed && method_route_build_quickly(x, mesh_buf_bytes(&x->body), &message);
    const int rc = is_built ? MESH_OK : call_route_read_body(x, &body, &reason);
    if (rc != MESH_OK) {
        exchange_drop_body(x);
        exchange_respond_error(x, rc, reason.text);
    } else if (!is_typed || is_built || method_route_build(x, mesh_buf_term(&body), &message)) {
        exchange_drop_body(x);
        (x->target.kind == TARGET_CALL ? call_route_call : call_route_cast)(x,
                                                                            mesh_buf_term(is_typed ? &message : &body));
    }
}

static void call_route_on_other_payload(struct exchange *x)
{
    exchange_reject(x, 422, mesh_error_name(x->error), "this Idempotency-Key was used with another body");
    exchange_respond_refusal(x);
}

static void call_route_respond(struct exchange *x)
{
    recent_capabilities_add(&x->server->capabilities, x->target.capability, http_now_s());
    if (x->result != NULL && method_route_is_refused(x)) {
        exchange_respond_refusal(x);
        return;
    }
    const int rc = x->result != NULL ? convert_write_typed(x->result, method_route_result(x), &x->json)
                   : x->is_plain     ? convert_write_plain(mesh_buf_term(&x->reply), &x->json)
                                     : convert_write(mesh_buf_term(&x->reply), &x->json);
    if (rc == MESH_OK && mesh_buf_append(&x->json, "\n", 1) == MESH_OK)
        exchange_respond_json(x, 200);
    else
        exchange_respond_error(x, MESH_ENOREPLY, "the call was handled, but its reply is too large");
}

void call_route_run(struct exchange *x)
{
    if (!x->called)
        call_route_begin(x);
    else if (x->error == MESH_OK)
        call_route_respond(x);
    else if (x->error == MESH_EINVAL && x->key.len > 0)
        call_route_on_other_payload(x);
    else
        exchange_respond_error(x, x->error, NULL);
}
