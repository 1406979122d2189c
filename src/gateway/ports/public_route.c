/* The routes of the public port: the WebSocket, POST /request/CAPABILITY/MODULE/ID/NAME with its CORS preflight,
 * hooks, and /health. Runs on the loop thread of a connection, except for the completion of a request.
 *
 * All guards decide on the head, so the body of a refused request is never stored. A response has only fixed texts and
 * the handler's own reply: no crash reason, pid or node name.
 *
 * A client cannot shorten its call below the default, since the deadline also ends a deferred reply. If it waits for
 * less, a timer answers it, and the call is *abandoned*: it runs on, and its outcome is discarded. So is the call of a
 * connection that is reset or evicted.
 *
 * A subject's request counts against its share (quota.h) from its head to the end of its response. An anonymous one
 * counts only during its call, and may be evicted otherwise, so slow anonymous clients do not lock out the others. A
 * request to a hook counts like an anonymous one, but against a share of that hook.
 *
 * A request whose token has an unknown key is received in full, waits for the identity provider, and meets the guards
 * afterwards. Until then its subject is unverified, so all such requests have one share together. */
#include "gateway/ports/public_route.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "gateway/ports/hook_route.h"
#include "gateway/ports/public_port.h"
#include "gateway/routes/exchange.h"
#include "gateway/websocket/handshake.h"

#define PUBLIC_ROUTE_PREFIX "/request/"
/* The tenant of all unverified requests; no subject has this name, since subjects are UTF-8. */
#define PUBLIC_ROUTE_UNVERIFIED "\xff"
#define PUBLIC_ROUTE_NO_MEMORY "the client's share of the memory for bodies is used up"

/* In the Fetch standard, * allows every header but Authorization, for requests without cookies. The route ignores
 * unknown headers, so that is safe. The other names are for browsers that do not know the wildcard. */
#define PUBLIC_ROUTE_PREFLIGHT                                                                                         \
    "Access-Control-Allow-Methods: POST\r\nAccess-Control-Max-Age: 7200\r\nAccess-Control-Allow-Headers: "             \
    "Authorization, Content-Type, Idempotency-Key, Mesh-Timeout-Ms, traceparent, tracestate, baggage, *\r\n"

enum {
    PUBLIC_ROUTE_DEFAULT_MS = 5000,
    PUBLIC_ROUTE_REFUSED = 400, /* the status if the handler chose none */
    /* Bodies up to this size are not counted, since the limit on requests already bounds their total. */
    PUBLIC_ROUTE_SMALL_BYTES = 1024,
};

struct public_exchange {
    struct exchange *x; /* the HTTP exchange; an abandoned call outlives it */
    struct http_server *server;
    struct public_port *port;
    struct public_client *client; /* NULL until the client is identified, and again once a socket owns it */
    const struct hook_rule *hook; /* the rule of a TARGET_HOOK request, which has no client */
    const char *origin;           /* the value for Access-Control-Allow-Origin, or NULL */
    bool over_limit, called;
    bool has_timer, is_abandoned;
    struct quota_ticket ticket; /* given back by the exchange, or by the call if that is abandoned */
    bool lacks_key;
    struct oidc_waiter waiter;
    uv_timer_t timer;
    atomic_bool is_woken; /* set by the call's completion or by public_route_abandon, whichever is first */
    /* The exchange and the call each hold a reference. Acquire-release, so that all uses precede the free. */
    atomic_uint refs;
    mesh_outcome outcome; /* written by the completion callback; owns its value. For a hook, that is the whole reply */
    size_t name_len;      /* the length of `name`, which for a hook is the tenant of its share */
    uint8_t name[MESH_EVENT_MAX];
};

static mesh_bytes public_route_tenant(const struct public_exchange *p)
{
    return p->hook != NULL ? (mesh_bytes){p->name, p->name_len}
           : p->lacks_key  ? mesh_str(PUBLIC_ROUTE_UNVERIFIED)
                           : p->client->identity.who.subject;
}

static bool public_route_has_subject(const struct public_exchange *p)
{
    return p->hook == NULL && p->client->identity.who.subject.len > 0;
}

/* ---- Responses ---- */

static void public_route_respond(struct public_exchange *p, unsigned status, const char *more)
{
    char headers[sizeof PUBLIC_ROUTE_PREFLIGHT + EXPOSURE_NAME_MAX_BYTES + 160];
    char *at = stpcpy(stpcpy(headers, more), "Vary: Origin\r\nX-Content-Type-Options: nosniff\r\n");
    if (p->origin != NULL)
        stpcpy(stpcpy(stpcpy(at, "Access-Control-Allow-Origin: "), p->origin),
               "\r\nAccess-Control-Expose-Headers: Retry-After\r\n");
    exchange_respond(p->x, status, "application/json", headers, mesh_buf_bytes(&p->x->json));
}

/* The message of a library error may quote the body, so the log gets a fixed text instead. */
static void public_route_log_refusal(const struct public_exchange *p, int error)
{
    const struct exchange *x = p->x;
    const char *origin = p->origin == NULL && x->request->fault == NULL ? x->request->headers[HEADER_ORIGIN] : NULL;
    const char *example = origin != NULL && exposure_is_origin(mesh_str(origin)) ? origin : NULL;
    refusal_log_note(ws_refusals(p->port->sockets), x->target.kind == TARGET_SOCKET ? "socket" : "request",
                     x->refusal.name, error != MESH_OK ? mesh_strerror(error) : x->refusal.message.text,
                     p->hook != NULL ? p->hook->capability.data : example); /* the path may be a secret */
}

static void public_route_send_refusal(struct public_exchange *p)
{
    mesh_buf_clear(&p->x->json);
    if (refusal_write(&p->x->refusal, (mesh_term){NULL, 0, NULL}, false, &p->x->json) != MESH_OK)
        mesh_buf_clear(&p->x->json); /* the status alone still says whether to retry */
    public_route_respond(p, p->x->refusal.status, "");
}

static void public_route_respond_refusal(struct public_exchange *p)
{
    public_route_log_refusal(p, MESH_OK);
    public_route_send_refusal(p);
}

/* An exposed capability that no node has is an outage, not the client's mistake. */
static void public_route_respond_error(struct public_exchange *p, int error, const char *message)
{
    if (error == MESH_ENOCAPABILITY)
        exchange_reject(p->x, 503, mesh_error_name(error), "no node has this capability at the moment");
    else if (error == MESH_EINVAL && p->x->key.len > 0)
        exchange_reject(p->x, 422, mesh_error_name(error), "this Idempotency-Key was used with another request");
    else
        refusal_set(&p->x->refusal, error, message);
    public_route_log_refusal(p, error);
    public_route_send_refusal(p);
}

static int public_route_put_outcome(const mesh_outcome *o, mesh_buf *json)
{
    if (o->refused)
        return JSON_PUT_LINE(json, "%{error: ~s, message: ~s, reason: {:plain, ~t}}", "HTTP_REFUSED",
                             "the process has refused", o->value);
    const int rc = convert_write_plain(o->value, json);
    return rc ? rc : convert_put_raw(json, "\n");
}

static void public_route_respond_value(struct public_exchange *p, const mesh_outcome *o)
{
    if (o->error != MESH_OK)
        public_route_respond_error(p, o->error, NULL);
    else if (public_route_put_outcome(o, &p->x->json) != MESH_OK)
        public_route_respond_error(p, MESH_ENOREPLY, "the request was handled, but its reply is too large");
    else
        public_route_respond(p, !o->refused ? 200 : o->status != 0 ? o->status : PUBLIC_ROUTE_REFUSED, "");
}

static void public_route_respond_hook(struct public_exchange *p)
{
    const mesh_hook_outcome o = mesh_hook_outcome_of(p->outcome.error, p->outcome.value);
    if (o.error == MESH_OK && o.reason.data == NULL)
        hook_route_respond(p->x, &o);
    else if (o.error == MESH_ENOMATCH)
        public_route_respond_error(p, o.error, "the process has given no HTTP reply with a status of 200 to 599");
    else if (o.error == MESH_EBADHEADER)
        public_route_respond_error(p, o.error, "the headers of the process's reply are malformed or over 8192 bytes");
    else
        public_route_respond_value(p, &(mesh_outcome){o.error, true, (uint16_t)o.status, o.reason});
}

static void public_route_respond_outcome(struct public_exchange *p)
{
    if (!p->is_abandoned && !public_route_has_subject(p))
        quota_leave(&p->server->quota, &p->ticket);
    if (p->is_abandoned)
        public_route_respond_error(p, MESH_ETIMEOUT, NULL);
    else if (p->hook != NULL)
        public_route_respond_hook(p);
    else
        public_route_respond_value(p, &p->outcome);
}

/* ---- The head ---- */

/* Sets the target and the name. Errors: those of target_parse. */
static int public_route_read_path(struct public_exchange *p, const char *path)
{
    struct target *target = &p->x->target;
    if ((p->hook = hook_rule_find(p->port->hooks, p->port->hook_count, path)) != NULL) {
        target->kind = TARGET_HOOK;
        p->name_len = (size_t)sprintf((char *)p->name, PUBLIC_ROUTE_UNVERIFIED "%td", p->hook - p->port->hooks);
        return hook_rule_resolve(p->hook, path, target);
    }
    if (strncmp(path, PUBLIC_ROUTE_PREFIX, strlen(PUBLIC_ROUTE_PREFIX)) != 0) {
        target->kind = strcmp(path, HTTP_SOCKET_PATH) == 0 ? TARGET_SOCKET
                       : strcmp(path, "/health") == 0      ? TARGET_HEALTH
                                                           : TARGET_NONE;
        return MESH_OK;
    }
    const char *process = path + strlen(PUBLIC_ROUTE_PREFIX), *slash = strrchr(process, '/');
    if (slash == NULL)
        return MESH_OK;
    int rc = target_parse_process(process, (size_t)(slash - process), TARGET_CALL, target);
    if (rc != MESH_OK || target->kind == TARGET_NONE)
        return rc;
    rc = head_decode(slash + 1, strlen(slash + 1), p->name, sizeof p->name, &p->name_len);
    return rc == MESH_ETOOBIG ? MESH_EBADNAME : rc;
}

/* Only a WebSocket may have its token outside Authorization, since a browser cannot set that header for one.
 * Credentials of another scheme are meant for a proxy, and are no token. A header without a scheme is malformed. */
static bool public_route_identify(struct public_exchange *p)
{
    const char *header = p->x->request->headers[HEADER_AUTHORIZATION];
    const char *token = header == NULL || header[strcspn(header, " \t")] == ' ' ? "" : NULL;
    char copy[JWT_MAX_BYTES + 1];
    if (p->x->target.kind == TARGET_SOCKET)
        token = ws_handshake_token(p->x->request, copy, sizeof copy) ? copy : NULL;
    else if (header != NULL && strncasecmp(header, "Bearer ", 7) == 0)
        token = header + 7 + strspn(header + 7, " ");
    p->client = public_port_identify(p->port, token, &p->waiter, &p->x->refusal);
    p->lacks_key = p->client == NULL && p->x->refusal.status == 0;
    if (p->client != NULL && p->client->identity.who.subject.len > 0)
        connection_identify(p->x->connection, p->client->identity.who.subject);
    if (p->client == NULL && p->x->target.kind == TARGET_SOCKET && token != NULL && token[0] == '\0')
        exchange_reject(p->x, 401, "HTTP_TOKEN",
                        "expected a token, such as ?token=; phoenix.js before 1.8 ignores authToken");
    return p->client != NULL;
}

static uint32_t public_route_body_limit(const struct public_exchange *p)
{
    return p->hook != NULL ? p->port->hook_bytes : ws_limit_value(p->port->sockets, WS_LIMIT_MESSAGE);
}

static void public_route_reject_body(struct public_exchange *p)
{
    char message[80];
    snprintf(message, sizeof message, "the body is too large: %s is %u", ws_limit_name(WS_LIMIT_MESSAGE),
             (unsigned)public_route_body_limit(p));
    refusal_set(&p->x->refusal, MESH_ETOOBIG, message);
    ws_limit_reached(p->port->sockets, WS_LIMIT_MESSAGE);
}

/* Counts the request against its tenant's share, or returns false with a refusal. */
static bool public_route_admit(struct public_exchange *p)
{
    if (quota_enter(&p->server->quota, &p->ticket, public_route_tenant(p)))
        return true;
    atomic_fetch_add_explicit(&p->server->rejected, 1, memory_order_relaxed);
    exchange_reject(p->x, 503, "HTTP_CONNECTIONS",
                    "the client's share of pending requests is used up: see public-max-connections");
    return false;
}

static void public_route_check_request(struct public_exchange *p)
{
    struct exchange *x = p->x;
    const char *const *headers = x->request->headers, *key = headers[HEADER_IDEMPOTENCY_KEY];
    const size_t subject_len = p->client->identity.who.subject.len;
    const enum public_guard guard = public_port_authorize(p->client, x->target.capability, x->target.module,
                                                          (mesh_bytes){x->target.id, x->target.id_len});
    if (guard != PUBLIC_PASSED)
        public_port_describe(guard, &x->refusal);
    else if (!head_is_json(headers[HEADER_CONTENT_TYPE]))
        exchange_reject(x, 415, "HTTP_TYPE", "expected Content-Type: application/json");
    else if (!head_is_plain(headers[HEADER_CONTENT_ENCODING]))
        exchange_reject(x, 415, "HTTP_ENCODING", "expected an uncompressed body, without Content-Encoding");
    else if (!head_timeout(headers[HEADER_MESH_TIMEOUT_MS], &x->timeout_ms))
        exchange_reject(x, 400, "HTTP_TIMEOUT", "Mesh-Timeout-Ms: expected a number, 1 to 3600000");
    else if (key != NULL && subject_len == 0)
        exchange_reject(x, 400, "HTTP_KEY", "Idempotency-Key: requires a token");
    else if (key != NULL && (!head_key(key, &x->key) || subject_len + x->key.len > MESH_PUBLIC_KEY_MAX))
        exchange_reject(x, 400, "HTTP_KEY", "Idempotency-Key: expected 1 to 253 bytes, including the token's subject");
    else if (x->request->length > public_route_body_limit(p))
        public_route_reject_body(p);
    else if (subject_len > 0 && public_route_admit(p))
        connection_protect(x->connection, true);
}

static bool public_route_is_expected_method(const struct exchange *x)
{
    const enum http_request_method method = x->request->method;
    return x->target.kind == TARGET_CALL ? method == HTTP_REQUEST_POST || method == HTTP_REQUEST_OPTIONS
                                         : method == HTTP_REQUEST_GET || method == HTTP_REQUEST_HEAD;
}

static void public_route_check_head(struct public_exchange *p)
{
    struct exchange *x = p->x;
    const char *origin = x->request->headers[HEADER_ORIGIN];
    const int rc = public_route_read_path(p, x->request->path);
    const enum target_kind kind = x->target.kind;
    const bool is_page =
        origin != NULL && kind != TARGET_HOOK && !(kind == TARGET_SOCKET && ws_handshake_is_from_program(x->request));
    if (is_page && (p->origin = public_port_allow_origin(p->port, origin)) == NULL) {
        public_port_describe(PUBLIC_ORIGIN, &x->refusal);
    } else if (p->over_limit && kind != TARGET_HEALTH) {
        atomic_fetch_add_explicit(&x->server->rejected, 1, memory_order_relaxed);
        exchange_reject(x, 503, "HTTP_CONNECTIONS", "too many connections are open: see public-max-connections");
    } else if (kind == TARGET_NONE && strcmp(x->request->path, HTTP_LONG_POLL_PATH) == 0) {
        if (x->request->method != HTTP_REQUEST_OPTIONS) /* a failed preflight would hide the refusal */
            refusal_make_long_poll(&x->refusal);
    } else if (kind == TARGET_NONE) {
        exchange_reject(x, 404, "HTTP_PATH",
                        "expected " HTTP_SOCKET_PATH ", " PUBLIC_ROUTE_PREFIX "CAPABILITY/MODULE/ID/NAME or /health");
    } else if (kind != TARGET_HOOK && !public_route_is_expected_method(x)) {
        exchange_reject(x, 405, "HTTP_METHOD", kind == TARGET_CALL ? "expected POST" : "expected GET");
    } else if (kind == TARGET_HEALTH || (kind != TARGET_HOOK && x->request->method == HTTP_REQUEST_OPTIONS)) {
        return; /* a health check and a preflight need no token */
    } else if (rc != MESH_OK) {
        refusal_set(&x->refusal, rc, rc == MESH_EINVAL ? "the path has a % without two hexadecimal digits" : NULL);
    } else if (x->server->state == HTTP_STARTING) {
        exchange_reject(x, 503, "HTTP_STARTING", "the node is starting: clients are served when /health is 200");
    } else if (kind == TARGET_HOOK) {
        if (x->request->length > public_route_body_limit(p))
            public_route_reject_body(p);
    } else if (public_route_identify(p) && kind == TARGET_CALL) {
        public_route_check_request(p);
    }
}

/* ---- The routes ---- */

/* Answers /health. The port counts as serving only if it would admit a new user. */
static void public_route_health(struct public_exchange *p)
{
    mesh_health health;
    http_lock(p->x->server);
    http_read_health(p->x->server, &health);
    http_unlock(p->x->server);
    const bool can_admit =
        p->port->admits_anonymous || p->port->module_count == 0 || jwt_keyring_count(&p->port->keys) > 0;
    const bool serves = health.state == MESH_HEALTH_SERVING && can_admit && !p->over_limit &&
                        quota_is_open(&p->server->quota, !public_port_takes_tokens(p->port));
    (void)JSON_PUT_LINE(&p->x->json, "%{status: ~s}", serves ? "serving" : "unavailable");
    public_route_respond(p, serves ? 200 : 503, "");
}

static void public_route_socket(struct public_exchange *p)
{
    struct exchange *x = p->x;
    struct ws_identity *identity = &p->client->identity;
    if (x->server->state != HTTP_READY) {
        public_route_respond_error(p, MESH_ESTOPPING, NULL);
        return;
    }
    p->client = NULL;
    if (ws_accept(p->port->sockets, x->connection, x->request, identity, &x->refusal))
        atomic_fetch_add_explicit(&x->server->responses[101], 1, memory_order_relaxed);
    else
        public_route_respond_refusal(p);
}

static uint32_t public_route_call_timeout_ms(const struct public_exchange *p)
{
    const uint32_t timeout_ms = p->x->timeout_ms > PUBLIC_ROUTE_DEFAULT_MS ? p->x->timeout_ms : PUBLIC_ROUTE_DEFAULT_MS;
    return p->hook == NULL && timeout_ms < p->port->timeout_ms ? timeout_ms : p->port->timeout_ms;
}

static void public_route_release(struct public_exchange *p)
{
    if (atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) > 1)
        return;
    mesh_term_release(&p->outcome.value);
    free(p);
}

/* Completion callback, on a worker. */
static void public_route_done(void *context, int error, const mesh_result *result)
{
    struct public_exchange *p = context;
    const mesh_outcome outcome =
        p->hook != NULL && error == MESH_OK ? (mesh_outcome){.value = result->value} : mesh_outcome_of(error, result);
    p->outcome = (mesh_outcome){.error = outcome.error, .refused = outcome.refused, .status = outcome.status};
    if (outcome.error == MESH_OK && mesh_term_keep(outcome.value, &p->outcome.value) != MESH_OK)
        p->outcome.error = MESH_ENOREPLY; /* the request was handled: a 503 would invite a retry */
    if (!atomic_exchange(&p->is_woken, true)) {
        exchange_resume(p->x);
    } else {
        quota_leave(&p->server->quota, &p->ticket);
        atomic_fetch_sub_explicit(&p->server->waiting, 1, memory_order_release); /* as in exchange_resume */
    }
    public_route_release(p);
}

static bool public_route_hung_up(void *exchange)
{
    struct public_exchange *p = exchange;
    return quota_halve(&p->server->quota, &p->ticket);
}

static void public_route_abandon(void *exchange)
{
    struct public_exchange *p = exchange;
    if (atomic_exchange(&p->is_woken, true))
        return;
    p->is_abandoned = true;
    connection_wake(p->x->connection);
}

static void public_route_on_timer(uv_timer_t *timer)
{
    struct public_exchange *p = timer->data;
    if (atomic_load(&p->is_woken))
        return;
    (void)quota_halve(&p->server->quota, &p->ticket);
    connection_protect(p->x->connection, false);
    public_route_abandon(p);
}

static void public_route_on_timer_closed(uv_handle_t *timer)
{
    public_route_release(timer->data);
}

/* Suspends the exchange until public_route_done, or until the client's timeout. */
static void public_route_suspend(struct public_exchange *p)
{
    p->called = true;
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    exchange_suspend(p->x);
    connection_watch(p->x->connection);
    p->has_timer = p->x->timeout_ms != 0 && p->x->timeout_ms < public_route_call_timeout_ms(p);
    if (!p->has_timer)
        return;
    uv_timer_init(&connection_loop(p->x->connection)->uv, &p->timer);
    p->timer.data = p;
    uv_timer_start(&p->timer, public_route_on_timer, p->x->timeout_ms, 0);
}

/* Sends the request to its process. The node decides on sampling the trace as it would without a traceparent. */
static int public_route_send(struct public_exchange *p, mesh_term payload)
{
    struct exchange *x = p->x;
    const mesh_request to = {.module = x->target.module,
                             .id = {x->target.id, x->target.id_len},
                             .payload = payload,
                             .capability = x->target.capability,
                             .timeout_ms = public_route_call_timeout_ms(p)};
    mesh_trace trace;
    int rc = MESH_ESTOPPING;
    if (http_lock(x->server) != HTTP_CLOSED) {
        if (mesh_trace_sample(x->server->node, &trace))
            mesh_trace_set(&trace);
        rc = p->hook != NULL ? hook_route_call(x, p->hook, &to, public_route_done, p)
                             : mesh_public_request(x->server->node, &to, &p->client->identity.who,
                                                   (mesh_bytes){p->name, p->name_len}, x->key, public_route_done, p);
        mesh_trace_set(NULL);
    }
    http_unlock(x->server);
    return rc;
}

/* Converts the JSON body to a payload. If the request has an Idempotency-Key, the members of its objects are sorted. A
 * key that release 0.3 has stored has only the hash of the payload's bytes in that order, which a repeated request must
 * match. */
static int public_route_read_body(const struct exchange *x, mesh_buf *payload, mesh_reason *reason)
{
    const mesh_bytes json = x->body.len > 0 ? mesh_buf_bytes(&x->body) : mesh_str("null");
    return x->key.len == 0 ? convert_read_client(json, 0, payload, reason)
                           : convert_read_client_sorted(json, payload, reason);
}

static void public_route_request(struct public_exchange *p)
{
    struct exchange *x = p->x;
    mesh_reason reason;
    LOCAL_BUF(payload);
    int rc = p->hook != NULL ? MESH_OK : public_route_read_body(x, &payload, &reason);
    if (rc == MESH_OK && !public_route_has_subject(p) && !public_route_admit(p)) {
        public_route_respond_refusal(p);
    } else if (rc == MESH_OK) {
        public_route_suspend(p);
        rc = public_route_send(p, mesh_buf_term(&payload));
        if (rc != MESH_OK)
            public_route_done(p, rc, NULL);
    } else {
        public_route_respond_error(p, rc, reason.text);
    }
    mesh_buf_fini(&x->body);
}

/* ---- Unknown keys ---- */

static void public_route_on_keys(struct oidc_waiter *waiter)
{
    exchange_resume(container_of(waiter, struct public_exchange, waiter)->x);
}

/* Suspends the exchange and returns true, unless it has waited already or finds no room. */
static bool public_route_await_key(struct public_exchange *p)
{
    if (p->waiter.outcome != OIDC_NOT_ASKED)
        return false;
    if (!quota_enter(&p->server->quota, &p->ticket, public_route_tenant(p))) {
        p->waiter.outcome = OIDC_CROWDED;
        oidc_provider_ask(p->port->provider);
        return false;
    }
    p->waiter.resume = public_route_on_keys;
    exchange_suspend(p->x);
    oidc_provider_await(p->port->provider, &p->waiter);
    return true;
}

/* Moves the request and its body to the share of its subject, or sets a refusal. */
static void public_route_check_again(struct public_exchange *p)
{
    struct exchange *x = p->x;
    quota_leave(&p->server->quota, &p->ticket);
    if (public_route_identify(p) && x->target.kind == TARGET_CALL)
        public_route_check_request(p);
    if (x->refusal.status == 0 && x->body.len > PUBLIC_ROUTE_SMALL_BYTES &&
        !quota_add_body(&p->server->quota, &p->ticket, public_route_tenant(p), x->body.len))
        refusal_set(&x->refusal, MESH_ENOMEM, PUBLIC_ROUTE_NO_MEMORY);
    if (x->refusal.status != 0)
        mesh_buf_fini(&x->body);
}

/* ---- The service ---- */

static void *public_route_begin(void *server, struct connection *c, const struct http_request *request, bool over_limit)
{
    struct public_exchange *p = must_calloc(1, sizeof *p);
    p->x = exchange_create(server, c, request);
    p->server = server;
    p->over_limit = over_limit;
    p->port = p->server->service_context;
    atomic_init(&p->refs, 1);
    if (request->fault == NULL)
        public_route_check_head(p);
    return p;
}

static bool public_route_wants_body(void *exchange)
{
    const struct public_exchange *p = exchange;
    return exchange_service.wants_body(p->x);
}

/* A body counts until its call ends, since the node keeps the payload until then. */
static void public_route_receive(void *exchange, mesh_bytes piece)
{
    struct public_exchange *p = exchange;
    struct exchange *x = p->x;
    const size_t len = x->body.len + piece.len;
    if (x->refusal.status != 0 || (p->client == NULL && !p->lacks_key && p->hook == NULL) || piece.len == 0)
        return;
    if (len > public_route_body_limit(p))
        public_route_reject_body(p);
    else if (len > PUBLIC_ROUTE_SMALL_BYTES &&
             !quota_add_body(&p->server->quota, &p->ticket, public_route_tenant(p), piece.len))
        refusal_set(&x->refusal, MESH_ENOMEM, PUBLIC_ROUTE_NO_MEMORY);
    else if (mesh_buf_append(&x->body, piece.data, piece.len) != MESH_OK)
        refusal_set(&x->refusal, MESH_ENOMEM, NULL);
    else
        return;
    mesh_buf_fini(&x->body);
    quota_leave(&p->server->quota, &p->ticket);
    connection_protect(x->connection, false);
}

static void public_route_run(void *exchange, const struct http_request_fault *fault)
{
    struct public_exchange *p = exchange;
    struct exchange *x = p->x;
    if (fault != NULL)
        exchange_reject(x, fault->status, fault->name, fault->message);
    if (p->lacks_key && x->refusal.status == 0) {
        if (public_route_await_key(p))
            return;
        public_route_check_again(p);
    } else if (p->lacks_key) {
        /* Unfinished bodies may fill the share without causing a refresh, so a refused request asks for one. */
        oidc_provider_ask(p->port->provider);
    }
    if (x->refusal.status != 0)
        public_route_respond_refusal(p);
    else if (x->target.kind == TARGET_HEALTH)
        public_route_health(p);
    else if (x->target.kind == TARGET_SOCKET)
        public_route_socket(p);
    else if (x->request->method == HTTP_REQUEST_OPTIONS && p->hook == NULL)
        public_route_respond(p, 200, PUBLIC_ROUTE_PREFLIGHT);
    else if (p->called)
        public_route_respond_outcome(p);
    else
        public_route_request(p);
}

static void public_route_end(void *exchange)
{
    struct public_exchange *p = exchange;
    if (p->client != NULL)
        p->client->identity.release(&p->client->identity);
    if (!p->is_abandoned)
        quota_leave(&p->server->quota, &p->ticket);
    mesh_buf_fini(&p->x->body); /* this body is not in the total that exchange_drop_body lowers */
    exchange_service.end(p->x);
    if (p->has_timer)
        uv_close((uv_handle_t *)&p->timer, public_route_on_timer_closed);
    else
        public_route_release(p);
}

const struct connection_service public_route_service = {
    public_route_begin, public_route_wants_body, public_route_receive, public_route_run,
    public_route_end,   public_route_hung_up,    public_route_abandon};

const struct connection_service *public_route_for_hooks(void *server, const struct http_request *request)
{
    const struct public_port *port = ((const struct http_server *)server)->service_context;
    return hook_rule_find(port->hooks, port->hook_count, request->path) != NULL ? &public_route_service : NULL;
}
