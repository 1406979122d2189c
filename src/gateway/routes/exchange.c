/* The lifecycle of one HTTP request: checks its head, collects its body, and passes it to its route. Runs on the loop
 * thread of its connection. An error in the head is reported once the connection has discarded the body. */
#include "gateway/routes/exchange.h"

#include <assert.h>
#include <stddef.h>
#include <string.h>

#include <mesh/pattern.h>
#include <mesh/process.h>

#include "base/json/convert.h"
#include "gateway/http/connection.h"

static const char exchange_long_body[] = "the body is over 1048576 bytes";

void exchange_reject(struct exchange *x, unsigned status, const char *name, const char *message)
{
    refusal_make(&x->refusal, status, name, message);
}

void exchange_suspend(struct exchange *x)
{
    /* Relaxed order is enough, because http_stop runs after http_close. */
    atomic_fetch_add_explicit(&x->server->waiting, 1, memory_order_relaxed);
    connection_hold(x->connection);
}

void exchange_resume(struct exchange *x)
{
    struct http_server *server = x->server;
    connection_wake(x->connection); /* x may be freed from here on */
    atomic_fetch_sub_explicit(&server->waiting, 1, memory_order_release);
}

void exchange_resume_with(struct exchange *x, int error)
{
    x->error = error;
    exchange_resume(x);
}

void exchange_spawn(struct exchange *x, int (*task)(mesh_node *node, void *exchange))
{
    struct http_server *server = x->server;
    exchange_suspend(x);
    const int rc = http_serves(http_lock(server)) ? mesh_spawn_service(server->node, task, x, NULL) : MESH_ESTOPPING;
    http_unlock(server);
    if (rc != MESH_OK)
        exchange_resume_with(x, rc);
}

void exchange_drop_body(struct exchange *x)
{
    if (x->body.len > 0)
        atomic_fetch_sub_explicit(&x->server->bodies_bytes, x->body.len, memory_order_relaxed);
    mesh_buf_fini(&x->body);
}

static bool exchange_has_message(const struct exchange *x)
{
    return x->target.kind == TARGET_CALL || x->target.kind == TARGET_CAST;
}

/* ---- Responses ---- */

/* Whether a text is safe in a header. A peer chooses its own name, so the name could otherwise end the header. */
static bool exchange_is_header_value(const char *text)
{
    while ((unsigned char)*text >= ' ' && *text != 0x7F)
        text++;
    return *text == '\0';
}

void exchange_respond(struct exchange *x, unsigned status, const char *type, const char *headers, mesh_bytes content)
{
    char lines[RESPONSE_MAX_HEADERS_BYTES];
    assert(status < METRICS_STATUSES && strlen(type) + strlen(headers) + sizeof x->answered_by + 160 < sizeof lines);
    char *at =
        stpcpy(stpcpy(stpcpy(stpcpy(lines, headers), "Content-Type: "), type), "\r\nCache-Control: no-store\r\n");
    if (status == 401)
        at = stpcpy(at, "WWW-Authenticate: Bearer\r\n");
    if (status == 405)
        at = stpcpy(at, (x->route != NULL ? x->route->mutates : exchange_has_message(x)) ? "Allow: POST\r\n"
                                                                                         : "Allow: GET, HEAD\r\n");
    if (status == 426)
        at = stpcpy(at, "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");
    if (status == 429 || status == 503)
        at = stpcpy(at, "Retry-After: 1\r\n");
    if (x->called && x->error == MESH_OK && exchange_is_header_value(x->answered_by))
        at = stpcpy(stpcpy(stpcpy(at, "Mesh-Node: "), x->answered_by), "\r\n");
    atomic_fetch_add_explicit(&x->server->responses[status], 1, memory_order_relaxed);
    connection_respond(x->connection, status, (mesh_bytes){lines, (size_t)(at - lines)}, content);
}

void exchange_respond_json(struct exchange *x, unsigned status)
{
    exchange_respond(x, status, "application/json", "", mesh_buf_bytes(&x->json));
}

void exchange_respond_refusal(struct exchange *x)
{
    const bool has_reason = x->error == MESH_ECRASHED || x->error == MESH_EINIT ||
                            ((x->error == MESH_EBACKOFF || x->error == MESH_EBUSY) && x->reply.len > 0 &&
                             mesh_match(mesh_buf_term(&x->reply), "nil") != MESH_OK);
    const mesh_term reason = has_reason ? mesh_buf_term(&x->reply) : x->refusal_reason;
    mesh_buf_clear(&x->json);
    /* If this fails, the body stays empty, and the status alone still says whether to retry. */
    (void)refusal_write(&x->refusal, reason, x->is_plain, &x->json);
    exchange_respond_json(x, x->refusal.status);
}

void exchange_respond_error(struct exchange *x, int error, const char *message)
{
    refusal_set(&x->refusal, error, message);
    if (error == MESH_ENOCAPABILITY &&
        recent_capabilities_has(&x->server->capabilities, x->target.capability, http_now_s()))
        exchange_reject(x, 503, mesh_error_name(error), "no node has this capability at the moment");
    exchange_respond_refusal(x);
}

/* ---- Request validation ---- */

/* Rejects a call that arrives before the node is ready. */
static void exchange_reject_early(struct exchange *x)
{
    mesh_health health;
    http_lock(x->server);
    http_read_health(x->server, &health);
    http_unlock(x->server);
    if (health.state == MESH_HEALTH_REFUSED)
        refusal_set(&x->refusal, MESH_ENOQUORUM, health.why.text);
    else
        exchange_reject(x, 503, "HTTP_STARTING", "the node is starting: calls are served when /health is 200");
}

/* Checks what calls, casts and queries by tag have in common. Only a call takes a key, since it has a reply to repeat.
 */
static void exchange_check_request(struct exchange *x)
{
    const char *key = x->request->headers[HEADER_IDEMPOTENCY_KEY];
    if (!head_timeout(x->request->headers[HEADER_MESH_TIMEOUT_MS], &x->timeout_ms))
        exchange_reject(x, 400, "HTTP_TIMEOUT", "Mesh-Timeout-Ms: expected a number, 1 to 3600000");
    else if (key != NULL && (x->target.kind != TARGET_CALL || !head_key(key, &x->key)))
        exchange_reject(x, 400, "HTTP_KEY", "Idempotency-Key: expected 1 to 255 bytes; only calls accept it");
    else if (x->server->state == HTTP_STARTING)
        exchange_reject_early(x);
}

static void exchange_check_method(struct exchange *x)
{
    const bool is_get = x->request->method == HTTP_REQUEST_GET || x->request->method == HTTP_REQUEST_HEAD;
    const bool is_post = x->request->method == HTTP_REQUEST_POST;
    switch (x->target.kind) {
    case TARGET_DASHBOARD:
        dashboard_check(x, is_get, is_post);
        break;
    case TARGET_NONE:
        exchange_reject(x, 404, "HTTP_PATH",
                        x->server->dashboard_only
                            ? "expected / or a path of the dashboard"
                            : "expected /, /call/CAPABILITY/MODULE/ID, /cast/CAPABILITY/MODULE/ID, "
                              "/find/CAPABILITY/MODULE/TAG, /openapi.json, /metrics, /stats, /health or /live");
        break;
    case TARGET_CALL:
    case TARGET_CAST:
        if (!is_post)
            exchange_reject(x, 405, "HTTP_METHOD", "expected POST");
        else if (!head_is_json(x->request->headers[HEADER_CONTENT_TYPE]))
            exchange_reject(x, 415, "HTTP_TYPE", "expected Content-Type: application/json");
        else if (!head_is_plain(x->request->headers[HEADER_CONTENT_ENCODING]))
            exchange_reject(x, 415, "HTTP_ENCODING", "expected an uncompressed body, without Content-Encoding");
        else
            exchange_check_request(x);
        break;
    default:
        if (!is_get)
            exchange_reject(x, 405, "HTTP_METHOD", "expected GET");
        else if (x->target.kind == TARGET_FIND || x->target.kind == TARGET_OPENAPI)
            exchange_check_request(x);
    }
}

/* The read token authorizes only read-only routes. */
static bool exchange_is_authorized(const struct exchange *x)
{
    const struct http_server *server = x->server;
    const char *authorization = x->request->headers[HEADER_AUTHORIZATION];
    const bool reads = x->target.kind == TARGET_OPENAPI || x->target.kind == TARGET_METRICS ||
                       x->target.kind == TARGET_STATS || x->target.kind == TARGET_FIND ||
                       (x->route != NULL && !x->route->mutates);
    return server->tokens == NULL || tokens_accept(server->tokens, authorization) ||
           (reads && server->read_tokens != NULL && tokens_accept(server->read_tokens, authorization));
}

/* Rejects the request of another user. The refusal is also logged, because a browser hides the refusal of a socket, and
 * a client that has closed its connection cannot read it. */
static void exchange_reject_user(struct exchange *x)
{
    exchange_reject(x, 403, "HTTP_USER",
                    connection_user(x->connection) == PEER_USER_OTHER
                        ? "only the node's user and root may use this port; to admit others, set --http-token-file"
                        : "cannot tell the client's user: it has closed its socket, or is outside the node's system "
                          "or user namespace; to admit it, set --http-token-file");
    if (x->server->refusals != NULL)
        refusal_log_note(x->server->refusals, "request", x->refusal.name, x->refusal.message.text, NULL);
}

static bool exchange_is_expected_host(const struct exchange *x)
{
    const char *host = x->request->headers[HEADER_HOST];
    return host == NULL || head_is_local(host) || head_is_named(host, x->server->hosts, x->server->host_count);
}

static int exchange_read_path(struct exchange *x, const char *path)
{
    const int rc = x->server->dashboard_only ? MESH_OK : target_parse(path, &x->target);
    if (x->target.kind == TARGET_NONE && x->server->sockets.run != NULL &&
        (strcmp(path, HTTP_SOCKET_PATH) == 0 || strcmp(path, HTTP_LONG_POLL_PATH) == 0))
        x->target.kind = TARGET_SOCKET;
    if (x->target.kind == TARGET_NONE && x->server->page_folder != NULL && folder_route_matches(path))
        x->target.kind = TARGET_FOLDER;
    if (x->target.kind != TARGET_NONE || x->server->no_dashboard)
        return rc;
    x->file = dashboard_find_file(path);
    x->route = admin_route_find(path);
    if (x->file != NULL || x->route != NULL)
        x->target.kind = TARGET_DASHBOARD;
    return rc;
}

static void exchange_check_head(struct exchange *x, bool over_limit)
{
    const struct http_server *server = x->server;
    int rc = exchange_read_path(x, x->request->path);
    const bool is_probe = x->target.kind == TARGET_HEALTH || x->target.kind == TARGET_LIVE;
    if (over_limit && !is_probe) {
        atomic_fetch_add_explicit(&x->server->rejected, 1, memory_order_relaxed);
        exchange_reject(x, 503, "HTTP_CONNECTIONS", "too many connections are open");
    } else if (!is_probe && server->node == NULL)
        exchange_reject(x, 503, "HTTP_STARTING", "the node is starting: /health says what it waits for");
    else if (connection_user(x->connection) != PEER_USER_ADMITTED && !is_probe && x->file == NULL &&
             x->target.kind != TARGET_METRICS)
        exchange_reject_user(x);
    else if (!is_probe && x->file == NULL && x->target.kind != TARGET_SOCKET && x->target.kind != TARGET_FOLDER &&
             !exchange_is_authorized(x))
        exchange_reject(x, 401, "HTTP_TOKEN", "expected Authorization: Bearer with a valid token");
    else if (server->tokens == NULL && !exchange_is_expected_host(x))
        exchange_reject(x, 421, "HTTP_HOST",
                        "expected localhost, an address or one of --http-host as the host, since there is no token");
    else if (rc != MESH_OK)
        refusal_set(&x->refusal, rc, rc == MESH_EINVAL ? "the path has a % without two hexadecimal digits" : NULL);
    else
        exchange_check_method(x);
}

/* ---- The service ---- */

struct exchange *exchange_create(struct http_server *server, struct connection *c, const struct http_request *request)
{
    struct exchange *x = recycler_take(&connection_loop(c)->exchanges, sizeof *x);
    memset(x, 0, offsetof(struct exchange, reply));
    x->server = server;
    x->connection = c;
    x->request = request;
    mesh_buf_init(&x->reply);
    mesh_buf_init(&x->body);
    mesh_buf_init(&x->json);
    x->refusal.status = 0;
    x->target.kind = TARGET_NONE;
    x->target.capability[0] = '\0';
    atomic_fetch_add_explicit(&x->server->open, 1, memory_order_relaxed);
    return x;
}

static void *exchange_begin(void *server, struct connection *c, const struct http_request *request, bool over_limit)
{
    struct exchange *x = exchange_create(server, c, request);
    if (request->fault == NULL)
        exchange_check_head(x, over_limit);
    if (x->refusal.status == 0 && request->length > CONVERT_MAX_BYTES)
        refusal_set(&x->refusal, MESH_ETOOBIG, exchange_long_body);
    return x;
}

static bool exchange_wants_body(void *exchange)
{
    const struct exchange *x = exchange;
    return x->refusal.status == 0;
}

/* Appends a piece of the body. The buffer only doubles until half of the announced length has arrived, and then grows
 * for the last time. So a client cannot take more memory by announcing a length than by sending bytes. */
static int exchange_append(struct exchange *x, mesh_bytes piece)
{
    const size_t len = x->body.len + piece.len;
    const uint64_t length = x->request->length;
    const int rc = len < length && length <= 2 * len ? mesh_buf_reserve(&x->body, length - x->body.len) : MESH_OK;
    return rc ? rc : mesh_buf_append(&x->body, piece.data, piece.len);
}

/* Keeps only the bodies of calls and casts, so that a client without a token cannot use up the total. */
static void exchange_receive(void *exchange, mesh_bytes piece)
{
    struct exchange *x = exchange;
    atomic_size_t *total = &x->server->bodies_bytes;
    if (x->refusal.status != 0 || !exchange_has_message(x))
        return;
    const size_t others = atomic_fetch_add_explicit(total, piece.len, memory_order_relaxed);
    if (x->body.len + piece.len > CONVERT_MAX_BYTES)
        refusal_set(&x->refusal, MESH_ETOOBIG, exchange_long_body);
    else if (others + piece.len > HTTP_MAX_BODIES_BYTES)
        refusal_set(&x->refusal, MESH_ENOMEM, "too many large bodies are being received");
    else if (exchange_append(x, piece) != MESH_OK)
        refusal_set(&x->refusal, MESH_ENOMEM, NULL);
    else
        return;
    atomic_fetch_sub_explicit(total, piece.len, memory_order_relaxed);
    exchange_drop_body(x);
}

static void exchange_run(void *exchange, const struct http_request_fault *fault)
{
    struct exchange *x = exchange;
    if (fault != NULL)
        exchange_reject(x, fault->status, fault->name, fault->message);
    if (x->refusal.status != 0)
        exchange_respond_refusal(x);
    else if (exchange_has_message(x))
        call_route_run(x);
    else if (x->target.kind == TARGET_OPENAPI)
        method_route_run_openapi(x);
    else if (x->target.kind == TARGET_DASHBOARD)
        dashboard_run(x);
    else if (x->target.kind == TARGET_FIND)
        find_route_run(x);
    else if (x->target.kind == TARGET_FOLDER)
        folder_route_run(x);
    else if (x->target.kind == TARGET_SOCKET)
        x->server->sockets.run(x->server->sockets.context, x);
    else
        status_route_run(x);
}

static void exchange_end(void *exchange)
{
    struct exchange *x = exchange;
    struct http_server *server = x->server;
    if (x->waiter.result != NULL)
        query_result_release(x->waiter.result);
    find_route_free(x->find);
    catalog_release(x->catalog);
    mesh_buf_fini(&x->reply);
    exchange_drop_body(x);
    mesh_buf_fini(&x->json);
    recycler_give(&connection_loop(x->connection)->exchanges, x);
    atomic_fetch_sub_explicit(&server->open, 1, memory_order_relaxed);
}

const struct connection_service exchange_service = {.begin = exchange_begin,
                                                    .wants_body = exchange_wants_body,
                                                    .receive = exchange_receive,
                                                    .run = exchange_run,
                                                    .end = exchange_end};
