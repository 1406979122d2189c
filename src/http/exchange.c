/* Handling of one HTTP request, from its headers to its response. Runs on libmicrohttpd's daemon thread.
 *
 * libmicrohttpd calls exchange_run once for the headers, once per body chunk, and then until a response is queued. An
 * error in the headers is reported only after the body has been read and discarded, because a client that is still
 * sending may see a connection reset instead of the response.
 *
 * A call to a process (actor) suspends the connection. The completion callback, on a worker, stores the reply and
 * resumes the connection; the daemon thread, whose stack is deep enough, encodes it as JSON. libmicrohttpd's lock
 * orders the callback's writes before the reads in exchange_run. Suspended connections are not polled, so a client's
 * disconnect is noticed only when the call completes or times out. */
#include "http/exchange.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "http/convert.h"
#include "http/health_reply.h"

/* An oversized body is read and discarded up to this size; beyond it, the connection is closed. */
enum { DROP_BYTES = 8 * CONVERT_MAX_BYTES };

const char *exchange_header(const struct exchange *x, const char *name)
{
    return MHD_lookup_connection_value(x->connection, MHD_HEADER_KIND, name);
}

void exchange_reject(struct exchange *x, unsigned status, const char *name, const char *message)
{
    x->refusal.status = status;
    x->refusal.name = name;
    snprintf(x->refusal.message.text, sizeof x->refusal.message.text, "%s", message);
}

static struct http_connection *exchange_client(const struct exchange *x)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(x->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    return info != NULL ? info->socket_context : NULL;
}

/* Records the connection's phase and restarts its timeout. With both flags false, the client is sending or reading. */
static void exchange_set_phase(struct exchange *x, bool suspended, bool idle)
{
    struct http_connection *client = exchange_client(x);
    if (client == NULL)
        return;
    pthread_mutex_lock(&x->server->lock);
    client->suspended = suspended;
    client->idle = idle;
    client->since_ms = http_now_ms();
    pthread_mutex_unlock(&x->server->lock);
}

void exchange_suspend(struct exchange *x)
{
    exchange_set_phase(x, true, false);
    atomic_fetch_add_explicit(&x->server->waiting, 1, memory_order_relaxed); /* http_stop runs after http_close */
    MHD_suspend_connection(x->connection);
}

void exchange_resume(struct exchange *x)
{
    struct http_server *server = x->server;
    MHD_resume_connection(x->connection); /* x may be freed from here on */
    atomic_fetch_sub_explicit(&server->waiting, 1, memory_order_release);
}

static bool exchange_mutates(const struct exchange *x)
{
    return x->route != NULL ? x->route->mutates : x->target.kind == TARGET_CALL || x->target.kind == TARGET_CAST;
}

/* Advertises a keep-alive timeout slightly below the real one, so that proxies do not reuse a closing connection. */
static void exchange_add_keep_alive(const struct exchange *x, struct MHD_Response *response)
{
    const struct http_connection *client = exchange_client(x);
    const uint32_t idle_s = x->server->idle_s;
    char text[32];
    snprintf(text, sizeof text, "timeout=%" PRIu32, idle_s > 5 ? idle_s - 5 : idle_s);
    if (client != NULL && client->over_limit)
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
    else
        MHD_add_response_header(response, "Keep-Alive", text);
}

/* ---- Responses ---- */

enum MHD_Result exchange_queue(struct exchange *x, unsigned status, struct MHD_Response *response, const char *type)
{
    if (response == NULL)
        return MHD_NO;
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    if (status == 401)
        MHD_add_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer");
    if (status == 405)
        MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, exchange_mutates(x) ? "POST" : "GET, HEAD");
    if (status == 429 || status == 503)
        MHD_add_response_header(response, MHD_HTTP_HEADER_RETRY_AFTER, "1");
    if (x->called && x->error == MESH_OK)
        MHD_add_response_header(response, "Mesh-Node", x->pid.node);
    exchange_add_keep_alive(x, response);
    exchange_set_phase(x, false, false);
    x->server->responses[status]++;
    enum MHD_Result ok = MHD_queue_response(x->connection, status, response);
    MHD_destroy_response(response);
    return ok;
}

enum MHD_Result exchange_respond_json(struct exchange *x, unsigned status, const mesh_buf *json)
{
    return exchange_queue(x, status, MHD_create_response_from_buffer(json->len, json->data, MHD_RESPMEM_MUST_COPY),
                          "application/json");
}

enum MHD_Result exchange_respond_refusal(struct exchange *x)
{
    const bool has_reason = x->error == MESH_ECRASHED || x->error == MESH_EINIT ||
                            (x->error == MESH_EBACKOFF && x->value.len > 0 && mesh_match(x->value, "nil") != MESH_OK);
    const mesh_term none = {NULL, 0, NULL};
    mesh_buf json;
    mesh_buf_init(&json);
    int rc = refusal_write(&x->refusal, has_reason ? x->value : none, &json);
    enum MHD_Result ok = rc == MESH_OK ? exchange_respond_json(x, x->refusal.status, &json) : MHD_NO;
    mesh_buf_fini(&json);
    return ok;
}

static enum MHD_Result exchange_respond_error(struct exchange *x, int error, const char *message)
{
    refusal_set(&x->refusal, error, message);
    return exchange_respond_refusal(x);
}

/* Responds with the result of a completed call. */
static enum MHD_Result exchange_respond_outcome(struct exchange *x)
{
    mesh_buf json;
    if (x->error == MESH_EINVAL && x->key.len > 0) {
        exchange_reject(x, 422, mesh_error_name(x->error), "this Idempotency-Key was used with another body");
        return exchange_respond_refusal(x);
    }
    if (x->error != MESH_OK)
        return exchange_respond_error(x, x->error, NULL);
    mesh_buf_init(&json);
    int rc = convert_write(x->value, &json);
    if (rc == MESH_OK)
        rc = mesh_buf_append(&json, "\n", 1);
    const enum MHD_Result ok =
        rc == MESH_OK ? exchange_respond_json(x, 200, &json)
                      : exchange_respond_error(x, MESH_ENOREPLY, "the call was handled, but its reply is too large");
    mesh_buf_fini(&json);
    return ok;
}

static enum http_state exchange_state_of(struct http_server *server)
{
    pthread_mutex_lock(&server->lock);
    enum http_state state = server->state;
    pthread_mutex_unlock(&server->lock);
    return state;
}

/* Rejects a call that arrives before the node is ready. */
static void exchange_reject_early(struct exchange *x)
{
    mesh_health health;
    pthread_mutex_lock(&x->server->lock);
    http_read_health(x->server, &health);
    pthread_mutex_unlock(&x->server->lock);
    if (health.state == MESH_HEALTH_REFUSED)
        refusal_set(&x->refusal, MESH_ENOQUORUM, health.why.text);
    else
        exchange_reject(x, 503, "HTTP_STARTING", "the node is starting: calls are served when /health is 200");
}

static enum MHD_Result exchange_respond_status(struct exchange *x, unsigned status, const char *text)
{
    return exchange_queue(x, status,
                          MHD_create_response_from_buffer(strlen(text), (void *)(uintptr_t)text, MHD_RESPMEM_MUST_COPY),
                          "application/json");
}

static enum MHD_Result exchange_respond_health(struct exchange *x)
{
    struct http_server *server = x->server;
    mesh_store_stats store = {.size = sizeof store};
    mesh_health health;
    pthread_mutex_lock(&server->lock);
    http_read_health(server, &health);
    if (server->state == HTTP_READY && health.state != MESH_HEALTH_SERVING && health.state != MESH_HEALTH_CRASHED)
        (void)mesh_store_stats_read(server->node, &store);
    pthread_mutex_unlock(&server->lock);
    mesh_buf json;
    mesh_buf_init(&json);
    const int rc = health_reply_write(&health, &store, &json);
    const enum MHD_Result ok = rc == MESH_OK
                                   ? exchange_respond_json(x, health.state == MESH_HEALTH_SERVING ? 200 : 503, &json)
                                   : exchange_respond_error(x, rc, NULL);
    mesh_buf_fini(&json);
    return ok;
}

static enum MHD_Result exchange_respond_metrics(struct exchange *x)
{
    struct http_server *server = x->server;
    struct metrics *metrics = calloc(1, sizeof *metrics);
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    int rc = MESH_ENOMEM;
    pthread_mutex_lock(&server->lock);
    if (metrics != NULL && to != NULL)
        rc = server->state == HTTP_CLOSED ? MESH_ESTOPPING : metrics_read(server->node, metrics);
    if (rc == MESH_OK)
        http_read_health(server, &metrics->health);
    if (rc == MESH_OK && x->target.kind == TARGET_METRICS)
        metrics_write_metrics(metrics, server->responses, http_rejected_connections(server), to);
    else if (rc == MESH_OK)
        metrics_write_json(metrics, to);
    pthread_mutex_unlock(&server->lock);
    if (metrics != NULL)
        metrics_fini(metrics);
    free(metrics);
    if (to != NULL && fclose(to) != 0)
        rc = MESH_ENOMEM;
    if (rc != MESH_OK) {
        free(text);
        return exchange_respond_error(x, rc, NULL);
    }
    return exchange_queue(x, 200, MHD_create_response_from_buffer(len, text, MHD_RESPMEM_MUST_FREE),
                          x->target.kind == TARGET_METRICS ? "text/plain; version=0.0.4; charset=utf-8"
                                                           : "application/json");
}

/* ---- Calls ---- */

/* Completion callback; runs on a worker. result is valid only during the call. */
static void exchange_done(void *context, int error, const mesh_result *result)
{
    struct exchange *x = context;
    x->error = error;
    x->pid = result->pid;
    if (result->value.len > 0 && mesh_term_keep(result->value, &x->value) != MESH_OK && error == MESH_OK)
        x->error = MESH_ENOREPLY; /* the call was handled: a 503 would invite a retry */
    exchange_resume(x);
}

/* Sets the thread's trace context from traceparent. If the header is missing or malformed, may sample a new trace. */
static void exchange_set_trace(const struct exchange *x)
{
    const char *traceparent = exchange_header(x, "traceparent");
    mesh_trace trace;
    const bool given = traceparent != NULL && mesh_trace_parse(mesh_str(traceparent), &trace) == MESH_OK;
    if (given || mesh_trace_sample(x->server->node, &trace))
        mesh_trace_set(&trace);
}

static int exchange_send_request(struct exchange *x, mesh_term payload)
{
    struct http_server *server = x->server;
    const mesh_request request = {.module = x->target.module,
                                  .id = {x->target.id, x->target.id_len},
                                  .payload = payload,
                                  .capability = x->target.capability,
                                  .timeout_ms = x->timeout_ms};
    int rc = MESH_ESTOPPING;
    pthread_mutex_lock(&server->lock);
    if (server->state == HTTP_READY || server->state == HTTP_DRAINING) {
        exchange_set_trace(x);
        rc = x->target.kind == TARGET_CAST ? mesh_cast(server->node, &request)
             : x->key.len > 0              ? mesh_call_once_async(server->node, &request, x->key, exchange_done, x)
                                           : mesh_call_async(server->node, &request, exchange_done, x);
        mesh_trace_set(NULL);
    }
    pthread_mutex_unlock(&server->lock);
    return rc;
}

static enum MHD_Result exchange_call(struct exchange *x, mesh_term payload)
{
    const mesh_result nothing = {.value = {NULL, 0, NULL}};
    x->called = true;
    exchange_suspend(x);
    int rc = exchange_send_request(x, payload);
    if (rc != MESH_OK)
        exchange_done(x, rc, &nothing);
    return MHD_YES;
}

static enum MHD_Result exchange_cast(struct exchange *x, mesh_term payload)
{
    static char text[] = "{\"sent\":true}\n";
    int rc = exchange_send_request(x, payload);
    if (rc != MESH_OK)
        return exchange_respond_error(x, rc, NULL);
    return exchange_queue(x, 202, MHD_create_response_from_buffer(sizeof text - 1, text, MHD_RESPMEM_PERSISTENT),
                          "application/json");
}

static void exchange_drop_body(struct exchange *x)
{
    x->server->bodies_bytes -= x->body.len;
    mesh_buf_fini(&x->body);
}

/* Decodes the complete body and sends the call or cast. */
static enum MHD_Result exchange_begin_request(struct exchange *x)
{
    mesh_buf term;
    mesh_reason reason = {""};
    mesh_buf_init(&term);
    int rc = x->body.len > 0 ? convert_read(mesh_buf_bytes(&x->body), &term, &reason) : mesh_put_nil(&term);
    enum MHD_Result ok;
    exchange_drop_body(x);
    if (rc != MESH_OK)
        ok = exchange_respond_error(x, rc, reason.text);
    else
        ok = x->target.kind == TARGET_CALL ? exchange_call(x, mesh_buf_term(&term))
                                           : exchange_cast(x, mesh_buf_term(&term));
    mesh_buf_fini(&term);
    return ok;
}

/* ---- Request validation ---- */

/* Reads Idempotency-Key. Only calls accept it, because only they have a reply to repeat. */
static bool exchange_read_key(struct exchange *x)
{
    const char *key = exchange_header(x, "Idempotency-Key");
    if (key == NULL)
        return true;
    x->key = mesh_str(key);
    return x->target.kind == TARGET_CALL && x->key.len > 0 && x->key.len <= MESH_KEY_MAX;
}

/* Checks what calls, casts and queries by tag have in common. */
static void exchange_check_request(struct exchange *x)
{
    if (!head_timeout(exchange_header(x, "Mesh-Timeout-Ms"), &x->timeout_ms))
        exchange_reject(x, 400, "HTTP_TIMEOUT", "Mesh-Timeout-Ms: expected a number, 1 to 3600000");
    else if (!exchange_read_key(x))
        exchange_reject(x, 400, "HTTP_KEY", "Idempotency-Key: expected 1 to 255 bytes; only calls accept it");
    else if (exchange_state_of(x->server) == HTTP_STARTING)
        exchange_reject_early(x);
}

static void exchange_check_method(struct exchange *x, const char *method)
{
    const bool is_get = strcmp(method, MHD_HTTP_METHOD_GET) == 0 || strcmp(method, MHD_HTTP_METHOD_HEAD) == 0;
    const bool is_post = strcmp(method, MHD_HTTP_METHOD_POST) == 0;
    switch (x->target.kind) {
    case TARGET_DASHBOARD:
        dashboard_check(x, is_get, is_post);
        break;
    case TARGET_NONE:
        exchange_reject(x, 404, "HTTP_PATH",
                        x->server->dashboard_only
                            ? "expected / or a path of the dashboard"
                            : "expected /, /call/CAPABILITY/MODULE/ID, /cast/CAPABILITY/MODULE/ID, "
                              "/find/CAPABILITY/MODULE/TAG, /metrics, /stats, /health or /live");
        break;
    case TARGET_CALL:
    case TARGET_CAST:
        if (!is_post)
            exchange_reject(x, 405, "HTTP_METHOD", "expected POST");
        else if (!head_is_json(exchange_header(x, MHD_HTTP_HEADER_CONTENT_TYPE)))
            exchange_reject(x, 415, "HTTP_TYPE", "expected Content-Type: application/json");
        else if (!head_is_plain(exchange_header(x, MHD_HTTP_HEADER_CONTENT_ENCODING)))
            exchange_reject(x, 415, "HTTP_ENCODING", "expected an uncompressed body, without Content-Encoding");
        else
            exchange_check_request(x);
        break;
    case TARGET_FIND:
        if (!is_get)
            exchange_reject(x, 405, "HTTP_METHOD", "expected GET");
        else
            exchange_check_request(x);
        break;
    default:
        if (!is_get)
            exchange_reject(x, 405, "HTTP_METHOD", "expected GET");
    }
}

/* The read token authorizes only read-only routes. */
static bool exchange_is_authorized(const struct exchange *x)
{
    const struct http_server *server = x->server;
    const char *authorization = exchange_header(x, MHD_HTTP_HEADER_AUTHORIZATION);
    const bool reads = x->target.kind == TARGET_METRICS || x->target.kind == TARGET_STATS ||
                       x->target.kind == TARGET_FIND || (x->route != NULL && !x->route->mutates);
    return server->tokens == NULL || tokens_accept(server->tokens, authorization) ||
           (reads && server->read_tokens != NULL && tokens_accept(server->read_tokens, authorization));
}

static bool exchange_is_expected_host(const struct exchange *x)
{
    const char *host = exchange_header(x, MHD_HTTP_HEADER_HOST);
    return host == NULL || head_is_local(host) || head_is_named(host, x->server->hosts, x->server->host_count);
}

static int exchange_read_path(struct exchange *x, const char *path)
{
    const int rc = x->server->dashboard_only ? MESH_OK : target_parse(path, &x->target);
    if (x->target.kind != TARGET_NONE)
        return rc;
    x->file = page_find(path);
    x->route = admin_route_find(path);
    if (x->file != NULL || x->route != NULL)
        x->target.kind = TARGET_DASHBOARD;
    return rc;
}

static void exchange_check_head(struct exchange *x, const char *path, const char *method)
{
    const struct http_connection *client = exchange_client(x);
    const struct http_server *server = x->server;
    int rc = exchange_read_path(x, path);
    const bool is_probe = x->target.kind == TARGET_HEALTH || x->target.kind == TARGET_LIVE;
    if (client != NULL && client->over_limit && !is_probe) {
        atomic_fetch_add_explicit(&x->server->rejected, 1, memory_order_relaxed);
        exchange_reject(x, 503, "HTTP_CONNECTIONS", "too many connections are open");
    } else if (!is_probe && x->file == NULL && !exchange_is_authorized(x))
        exchange_reject(x, 401, "HTTP_TOKEN", "expected Authorization: Bearer with a valid token");
    else if (server->local_hosts && !exchange_is_expected_host(x))
        exchange_reject(x, 421, "HTTP_HOST",
                        "expected localhost, an address or one of --http-host as the host, since there is no token");
    else if (rc != MESH_OK)
        refusal_set(&x->refusal, rc, rc == MESH_EINVAL ? "the path has a % without two hexadecimal digits" : NULL);
    else
        exchange_check_method(x, method);
}

static bool exchange_is_far_too_large(const struct exchange *x)
{
    const char *length = exchange_header(x, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return length != NULL && strtoull(length, NULL, 10) > DROP_BYTES; /* libmicrohttpd validated the syntax */
}

static enum MHD_Result exchange_begin(struct http_server *server, struct MHD_Connection *connection, const char *path,
                                      const char *method, void **exchange)
{
    struct exchange *x = calloc(1, sizeof *x);
    if (x == NULL)
        return MHD_NO;
    x->server = server;
    x->connection = connection;
    mesh_buf_init(&x->body);
    *exchange = x;
    atomic_fetch_add_explicit(&server->open, 1, memory_order_relaxed);
    exchange_check_head(x, path, method);
    if (!exchange_is_far_too_large(x))
        return MHD_YES;
    return exchange_respond_error(x, MESH_ETOOBIG, "the body is too large");
}

static enum MHD_Result exchange_receive(struct exchange *x, const char *data, size_t len)
{
    x->received += len;
    if (x->received > DROP_BYTES)
        return MHD_NO;
    if (x->refusal.status != 0)
        return MHD_YES;
    if (x->received > CONVERT_MAX_BYTES)
        refusal_set(&x->refusal, MESH_ETOOBIG, "the body is over 1048576 bytes");
    else if (x->server->bodies_bytes + len > HTTP_MAX_BODIES_BYTES)
        refusal_set(&x->refusal, MESH_ENOMEM, "too many large bodies are being received");
    else if (mesh_buf_append(&x->body, data, len) != MESH_OK)
        refusal_set(&x->refusal, MESH_ENOMEM, NULL);
    else
        x->server->bodies_bytes += len;
    if (x->refusal.status != 0)
        exchange_drop_body(x);
    return MHD_YES;
}

enum MHD_Result exchange_run(void *server, struct MHD_Connection *connection, const char *path, const char *method,
                             const char *version, const char *data, size_t *size, void **exchange)
{
    struct exchange *x = *exchange;
    (void)version;
    if (x == NULL)
        return exchange_begin(server, connection, path, method, exchange);
    if (*size > 0) {
        size_t len = *size;
        *size = 0;
        return exchange_receive(x, data, len);
    }
    if (x->called)
        return exchange_respond_outcome(x);
    if (x->refusal.status != 0)
        return exchange_respond_refusal(x);
    switch (x->target.kind) {
    case TARGET_DASHBOARD:
        return dashboard_run(x, path);
    case TARGET_FIND:
        return find_route_run(x);
    case TARGET_HEALTH:
        return exchange_respond_health(x);
    case TARGET_LIVE: /* independent of the node's state */
        return exchange_respond_status(x, 200, "{\"status\":\"alive\"}\n");
    case TARGET_METRICS:
    case TARGET_STATS:
        return exchange_respond_metrics(x);
    default:
        return exchange_begin_request(x);
    }
}

void exchange_end(void *server, struct MHD_Connection *connection, void **exchange, enum MHD_RequestTerminationCode how)
{
    struct http_server *of = server;
    struct exchange *x = *exchange;
    (void)connection;
    (void)how;
    if (x == NULL)
        return;
    exchange_set_phase(x, false, true);
    if (x->waiter.result != NULL)
        query_result_release(x->waiter.result);
    find_route_free(x->find);
    mesh_term_release(&x->value);
    exchange_drop_body(x);
    free(x);
    *exchange = NULL;
    atomic_fetch_sub_explicit(&of->open, 1, memory_order_relaxed);
}
