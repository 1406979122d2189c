/* Conversion between HTTP and the terms of a hook, on the exchange's loop thread. public_route.c has the guards. */
#include "gateway/ports/hook_route.h"

#include <assert.h>

#include <mesh/pattern.h>

#include "base/term/items.h"
#include "base/web/web_text.h"
#include "gateway/http/connection.h"
#include "gateway/ports/hook_rule.h"
#include "gateway/routes/exchange.h"

_Static_assert(RESPONSE_MAX_HEADERS_BYTES >= MESH_HOOK_HEADERS_MAX_BYTES + 128, "room for the default headers");

/* The parser has accepted the head, so no line is folded, and a CR can only end one. */
int hook_route_call(const struct exchange *x, const struct hook_rule *rule, const mesh_request *to, mesh_done_fn done,
                    void *context)
{
    LOCAL_ITEMS(headers);
    mesh_bytes head = {x->request->head, x->request->head_bytes};
    assert(head.data != NULL);
    mesh_hook_request request = {.method = web_text_until(&head, " "),
                                 .path = mesh_str(x->request->path),
                                 .query = mesh_str(x->request->query),
                                 .route = rule->path,
                                 .body = mesh_buf_bytes(&x->body)};
    for ((void)web_text_until(&head, "\n"); head.len > 0;) {
        mesh_bytes line = web_text_until(&head, "\r\n");
        const mesh_bytes name = web_text_until(&line, ":");
        if (name.len > 0)
            ITEMS_ADD(&headers, "{~b, ~b}", name, web_text_trim(line));
    }
    const int rc = items_list(&headers, &request.headers);
    return rc ? rc : mesh_hook_call(x->server->node, to, &request, done, context);
}

/* Whether a header is one that only the server may set. Such headers are dropped without an error, so that a handler
 * can pass on the headers of another response. */
static bool hook_route_is_servers_own(mesh_bytes name)
{
    static const char *const own[] = {"connection", "content-length", "date",    "keep-alive",       "proxy-connection",
                                      "te",         "trailer",        "upgrade", "transfer-encoding"};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (web_token_equal(name, mesh_str(own[i])))
            return true;
    return false;
}

static char *hook_route_put_line(char *at, mesh_bytes name, mesh_bytes value)
{
    return stpcpy(mempcpy(stpcpy(mempcpy(at, name.data, name.len), ": "), value.data, value.len), "\r\n");
}

static char *hook_route_put_default(char *at, mesh_term headers, const char *name, const char *value)
{
    return mesh_http_header(headers, name).data != NULL ? at : hook_route_put_line(at, mesh_str(name), mesh_str(value));
}

void hook_route_respond(struct exchange *x, const mesh_hook_outcome *reply)
{
    char lines[RESPONSE_MAX_HEADERS_BYTES], *at = lines;
    const unsigned status = (unsigned)reply->status;
    const mesh_bytes body = response_has_length(status) && status != 205 ? reply->body : mesh_str("");
    mesh_term header;
    mesh_bytes name, value;
    assert(reply->error == MESH_OK && reply->reason.data == NULL && status < METRICS_STATUSES);
    for (struct item_cursor all = items_of(reply->headers); items_next(&all, &header);)
        if (mesh_match(header, "{~b, ~b}", &name, &value) == MESH_OK && !hook_route_is_servers_own(name))
            at = hook_route_put_line(at, name, value);
    if (body.len > 0)
        at = hook_route_put_default(at, reply->headers, "Content-Type", "text/plain; charset=utf-8");
    at = hook_route_put_default(at, reply->headers, "Cache-Control", "no-store");
    at = hook_route_put_default(at, reply->headers, "X-Content-Type-Options", "nosniff");
    atomic_fetch_add_explicit(&x->server->responses[status], 1, memory_order_relaxed);
    connection_respond(x->connection, status, (mesh_bytes){lines, (size_t)(at - lines)}, body);
}
