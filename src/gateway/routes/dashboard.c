/* Request handler of the dashboard. It serves static files (embedded.h) and /admin/ queries (admin_route.h); a query
 * suspends its connection until the result is ready. Runs on a loop thread, except for dashboard_on_result. */
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/container_of.h"
#include "gateway/routes/exchange.h"
#include "gateway/routes/find_text.h"

const struct embedded *dashboard_find_file(const char *path)
{
    if (strcmp(path, "/") == 0)
        return embedded_find(embedded_dashboard, "index.html");
    const bool is_asset = strncmp(path, "/page/", strlen("/page/")) == 0 && strcmp(path, "/page/index.html") != 0;
    return is_asset ? embedded_find(embedded_dashboard, path + strlen("/page/")) : NULL;
}

/* Prevents cross-site request forgery, which matters when no token is set. Current browsers send Sec-Fetch-Site. Older
 * ones send cross-site JSON only after a CORS preflight, which this server never approves. */
void dashboard_check(struct exchange *x, bool is_get, bool is_post)
{
    const char *site = x->request->headers[HEADER_SEC_FETCH_SITE];
    const bool mutates = x->route != NULL && x->route->mutates;
    if (mutates ? !is_post : !is_get)
        exchange_reject(x, 405, "HTTP_METHOD", mutates ? "expected POST" : "expected GET");
    else if (x->route == NULL)
        return;
    else if (site != NULL && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0)
        exchange_reject(x, 403, "HTTP_ORIGIN", "cross-site requests are not allowed");
    else if (mutates && x->server->tokens == NULL && !head_is_json(x->request->headers[HEADER_CONTENT_TYPE]))
        exchange_reject(x, 415, "HTTP_TYPE", "expected Content-Type: application/json");
}

/* Responds without copying the content: files are constant, and the exchange keeps a query's result until the response
 * is sent. */
static void dashboard_respond(struct exchange *x, unsigned status, mesh_bytes content, const char *type)
{
    /* Same-origin files and requests only. Trusted Types keep strings from becoming markup. */
    static const char headers[] = "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
                                  "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
                                  "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'\r\n"
                                  "X-Content-Type-Options: nosniff\r\n"
                                  "Referrer-Policy: no-referrer\r\n";
    exchange_respond(x, status, type, headers, content);
}

/* Runs on any thread. */
static void dashboard_on_result(struct query_waiter *waiter)
{
    exchange_resume(container_of(waiter, struct exchange, waiter));
}

static void dashboard_reject_path(struct exchange *x, int error)
{
    char expected[160];
    snprintf(expected, sizeof expected, "expected %s", x->route->path);
    if (error == MESH_ENOMATCH)
        exchange_reject(x, 404, "HTTP_PATH", expected);
    else if (error == MESH_EBADTERM)
        refusal_set(&x->refusal, MESH_EINVAL, FIND_TEXT_EXPECTED);
    else
        refusal_set(&x->refusal, error,
                    error == MESH_EINVAL ? "the path has a % without two hexadecimal digits" : NULL);
    exchange_respond_refusal(x);
}

/* Submits the query, or resumes the exchange with a refusal if the node is starting or stopping. */
static void dashboard_begin_query(struct exchange *x)
{
    struct http_server *server = x->server;
    LOCAL_BUF(args);
    const int rc = admin_route_parse(x->route, x->request->path, &args);
    if (rc != MESH_OK) {
        dashboard_reject_path(x, rc);
        return;
    }
    exchange_suspend(x);
    x->waiter.done = dashboard_on_result;
    const enum http_state state = http_lock(server);
    if (http_serves(state))
        query_cache_submit(server->queries, x->route, &args, &x->waiter);
    http_unlock(server);
    if (http_serves(state))
        return;
    if (state == HTTP_STARTING)
        exchange_reject(x, 503, "HTTP_STARTING", "the node is starting");
    else
        refusal_set(&x->refusal, MESH_ESTOPPING, NULL);
    exchange_resume(x);
}

void dashboard_run(struct exchange *x)
{
    const struct query_result *result = x->waiter.result;
    if (x->file != NULL)
        dashboard_respond(x, 200, (mesh_bytes){x->file->bytes, x->file->len},
                          folder_route_type_of(x->file->name, "text/plain; charset=utf-8"));
    else if (result != NULL)
        dashboard_respond(x, query_result_status(result), query_result_json(result), "application/json");
    else
        dashboard_begin_query(x);
}
