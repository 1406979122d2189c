/* The routes that report the node's state: /health, /live, /metrics and /stats. */
#include <stdlib.h>

#include "base/json/print.h"
#include "gateway/routes/exchange.h"

/* The store is included if it reports a failure or stall. A reason may be cut inside a character, or quote bytes that
 * are not UTF-8; it is then left empty. */
static int status_route_put_health(const mesh_health *health, const mesh_store_stats *store, mesh_buf *json)
{
    switch (health->state) {
    case MESH_HEALTH_SERVING:
        return JSON_PUT_LINE(json, "%{status: :ok}");
    case MESH_HEALTH_STARTING:
        return JSON_PUT_LINE(json, "%{status: :starting, why: {:if, ~o, ~s}}", health->why.text[0] != '\0',
                             json_text_or_empty(health->why.text));
    case MESH_HEALTH_DRAINING:
    case MESH_HEALTH_DRAINED:
        return JSON_PUT_LINE(json, "%{status: :draining}");
    default:
        return JSON_PUT_LINE(json,
                             "%{status: ~s, why: ~s, store: {:if, ~o, %{failing_since_ms: ~u, waiting: ~u, why: ~s, "
                             "oldest_unsaved_ms: ~u, oldest_load_ms: ~u}}}",
                             mesh_health_name(health->state), json_text_or_empty(health->why.text),
                             store->failing_since_ms != 0, store->failing_since_ms, store->waiting,
                             json_text_or_empty(store->why.text), store->oldest_unsaved_ms, store->oldest_load_ms);
    }
}

static void status_route_health(struct exchange *x)
{
    struct http_server *server = x->server;
    mesh_store_stats store = {.size = sizeof store};
    mesh_health health;
    const enum http_state state = http_lock(server);
    http_read_health(server, &health);
    if (state == HTTP_READY && health.state != MESH_HEALTH_SERVING && health.state != MESH_HEALTH_CRASHED)
        (void)mesh_store_stats_read(server->node, &store);
    http_unlock(server);
    const int rc = status_route_put_health(&health, &store, &x->json);
    if (rc == MESH_OK)
        exchange_respond_json(x, health.state == MESH_HEALTH_SERVING ? 200 : 503);
    else
        exchange_respond_error(x, rc, NULL);
}

static int status_route_write(struct exchange *x, struct metrics *metrics, FILE *to)
{
    struct http_server *server = x->server;
    uint64_t responses[METRICS_STATUSES];
    for (size_t i = 0; i < METRICS_STATUSES; i++)
        responses[i] = atomic_load_explicit(&server->responses[i], memory_order_relaxed);
    int rc = http_lock(server) == HTTP_CLOSED ? MESH_ESTOPPING : metrics_read(server->node, metrics);
    if (rc == MESH_OK)
        http_read_health(server, &metrics->health);
    if (rc == MESH_OK && x->target.kind == TARGET_METRICS)
        metrics_write_metrics(metrics, responses, http_rejected_connections(server), to);
    else if (rc == MESH_OK)
        rc = metrics_write_json(metrics, to);
    http_unlock(server);
    if (rc == MESH_OK && x->target.kind == TARGET_METRICS)
        catalog_cache_write_metrics(server->catalogs, to);
    if (rc == MESH_OK && x->target.kind == TARGET_METRICS && server->sockets.write_metrics != NULL)
        server->sockets.write_metrics(server->sockets.context, to);
    metrics_fini(metrics);
    return rc;
}

static void status_route_metrics(struct exchange *x)
{
    struct metrics *metrics = calloc(1, sizeof *metrics);
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    int rc = metrics != NULL && to != NULL ? status_route_write(x, metrics, to) : MESH_ENOMEM;
    free(metrics);
    if (to != NULL && fclose(to) != 0)
        rc = MESH_ENOMEM;
    rc = rc ? rc : mesh_buf_append(&x->json, text, len);
    free(text);
    if (rc != MESH_OK)
        exchange_respond_error(x, rc, NULL);
    else if (x->target.kind == TARGET_METRICS)
        exchange_respond(x, 200, "text/plain; version=0.0.4; charset=utf-8", "", mesh_buf_bytes(&x->json));
    else
        exchange_respond_json(x, 200);
}

void status_route_run(struct exchange *x)
{
    if (x->target.kind == TARGET_LIVE) /* /live does not depend on the node's state */
        exchange_respond(x, 200, "application/json", "", mesh_str("{\"status\":\"alive\"}\n"));
    else if (x->target.kind == TARGET_HEALTH)
        status_route_health(x);
    else
        status_route_metrics(x);
}
