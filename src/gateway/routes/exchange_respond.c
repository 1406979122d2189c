/* The headers of the server's responses, and the bodies of its errors. */
#include <assert.h>
#include <string.h>

#include <mesh/pattern.h>

#include "gateway/http/response.h"
#include "gateway/routes/exchange.h"

static bool exchange_mutates(const struct exchange *x)
{
    return x->route != NULL ? x->route->mutates : x->target.kind == TARGET_CALL || x->target.kind == TARGET_CAST;
}

/* A peer chooses its own name, which must not end the header. */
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
        at = stpcpy(at, exchange_mutates(x) ? "Allow: POST\r\n" : "Allow: GET, HEAD\r\n");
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
