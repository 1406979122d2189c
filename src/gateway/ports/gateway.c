/* The public interface of the HTTP server (mesh/gateway.h): checks the options, owns the servers of the private and the
 * public port, and runs the periodic work on a thread of its own, because that work reads files and may start further
 * loops. */
#include <mesh/gateway.h>

#include <inttypes.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <mesh/admin.h>
#include <mesh/cluster.h>
#include <mesh/store.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/defs/drain_times.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"
#include "base/util/reason.h"
#include "gateway/ports/client_report.h"
#include "gateway/ports/public_route.h"
#include "gateway/routes/exchange.h"
#include "gateway/websocket/private_route.h"
#include "gateway/websocket/server.h"

enum {
    GATEWAY_POLL_MS = 100,
    GATEWAY_QUIET_MS = 60000, /* the least time between two notices of the same kind */
    GATEWAY_FLUSH_MS = 1000,
    GATEWAY_CLOSE_MS = 5000,
    GATEWAY_STOP_MS = 2000,
};

/* The private server reads the metrics of the public one, and so stops first. */
enum gateway_side { GATEWAY_PRIVATE, GATEWAY_PUBLIC, GATEWAY_SIDES };

struct mesh_gateway {
    mesh_node *node;
    struct http_server *servers[GATEWAY_SIDES]; /* the private and the public server; one of them may be NULL */
    struct public_port *public_port;            /* NULL if not configured */
    struct ws_server *sockets;
    struct tokens *tokens, *read_tokens; /* NULL if not configured */
    char **hosts;                        /* the accepted host names, ending with NULL */
    char *page_folder;                   /* NULL if not configured */
    mesh_gateway_notice_fn notice;       /* may be NULL */
    void *notice_context;
    pthread_t ticker;
    sem_t end_of_ticks;

    /* Only the thread of the periodic work uses the following fields. */
    struct gateway_reported {
        uint64_t count, next_ms; /* the count that has been reported, and the earliest time of the next notice */
    } reported[WS_LIMITS_COUNT], endless_tokens, rejected;
    uint64_t shortage_next_ms;
    struct client_report report;
    const char *skipped_key; /* the last result of jwt_keyring_skipped */

    /* Only the caller's thread uses the following fields. */
    uint64_t drain_at_ms;
    bool is_draining, had_peers, closed;
};

static void gateway_each(const mesh_gateway *g, void (*apply)(struct http_server *server))
{
    for (size_t side = 0; side < GATEWAY_SIDES; side++)
        if (g->servers[side] != NULL)
            apply(g->servers[side]);
}

/* ---- Periodic work ---- */

/* Logs a constant message, with the formatted text as its field `detail`. The program's callback gets that text. */
__attribute__((format(printf, 5, 6))) static void gateway_log(const mesh_gateway *g, mesh_log_level level,
                                                              const char *message, const char *setting,
                                                              const char *format, ...)
{
    char text[sizeof(mesh_reason) + 128];
    REASON_FORMAT(text, format);
    const mesh_log_field fields[] = {{"setting", MESH_LOG_NAME, mesh_str(setting), 0},
                                     {"detail", MESH_LOG_BYTES, mesh_str(text), 0}};
    const size_t unused = setting == NULL;
    (void)mesh_log(g->node, level, message, fields + unused, 2 - unused);
    if (g->notice != NULL)
        g->notice(g->notice_context, level, setting, text);
}

static void gateway_refresh_tokens(const mesh_gateway *g, struct tokens *tokens, const char *setting)
{
    mesh_reason reason;
    const enum secret_change change = tokens != NULL ? tokens_refresh(tokens, os_now_ms(), &reason) : SECRET_UNCHANGED;
    if (change == SECRET_RELOADED)
        gateway_log(g, MESH_LOG_INFO, "credentials loaded", setting, "reloaded; tokens in use: %zu",
                    tokens_count(tokens));
    else if (change == SECRET_KEPT)
        gateway_log(g, MESH_LOG_ERROR, "cannot load credentials", setting, "keeping the previous tokens: %s",
                    reason.text);
}

static void gateway_refresh_keys(mesh_gateway *g, struct public_port *port)
{
    const char *setting = port->key_file != NULL ? "jwt-key-file" : "jwt-issuer";
    mesh_reason reason;
    const enum secret_change change = port->key_file != NULL ? jwt_file_refresh(port->key_file, os_now_ms(), &reason)
                                      : port->provider != NULL
                                          ? oidc_provider_tick(port->provider, os_now_ms(), &reason)
                                          : SECRET_UNCHANGED;
    if (change != SECRET_UNCHANGED)
        g->report.key_problem = change == SECRET_KEPT ? reason : (mesh_reason){""};
    atomic_store_explicit(&port->keys_failing, g->report.key_problem.text[0] != '\0', memory_order_relaxed);
    const size_t count = jwt_keyring_count(&port->keys);
    const char *skipped = jwt_keyring_skipped(&port->keys);
    if (change == SECRET_RELOADED)
        gateway_log(g, MESH_LOG_INFO, "credentials loaded", setting, "%s; keys in use: %zu",
                    port->key_file != NULL ? "reloaded" : "fetched", count);
    else if (change == SECRET_KEPT)
        gateway_log(g, MESH_LOG_ERROR, "cannot load credentials", setting, "%s: %s",
                    count > 0 ? "keeping the previous keys" : "no keys yet, trying again", reason.text);
    if (skipped != NULL && skipped != g->skipped_key)
        gateway_log(g, MESH_LOG_WARN, "JWT key ignored", setting, "ignoring a key: expected %s", skipped);
    g->skipped_key = skipped;
}

static void gateway_report_endless_tokens(mesh_gateway *g, const struct public_port *port)
{
    const uint64_t count = atomic_load_explicit(&port->endless_tokens, memory_order_relaxed);
    if (count == g->endless_tokens.count || os_now_ms() < g->endless_tokens.next_ms)
        return;
    gateway_log(g, MESH_LOG_WARN, "token expires improbably late", NULL,
                "accepted a token that expires in over %d years: exp is in seconds, not milliseconds; times: %" PRIu64,
                PUBLIC_ENDLESS_YEARS, count - g->endless_tokens.count);
    g->endless_tokens = (struct gateway_reported){count, os_now_ms() + GATEWAY_QUIET_MS};
}

static void gateway_report_rejected(mesh_gateway *g)
{
    uint64_t rejected = 0;
    for (size_t side = 0; side < GATEWAY_SIDES; side++)
        if (g->servers[side] != NULL)
            rejected += http_rejected_connections(g->servers[side]) + http_evicted_connections(g->servers[side]);
    if (rejected == g->rejected.count || os_now_ms() < g->rejected.next_ms)
        return;
    gateway_log(g, MESH_LOG_WARN, "gateway limit reached", NULL,
                "%" PRIu64 " HTTP connections were rejected: too many open connections", rejected - g->rejected.count);
    g->rejected = (struct gateway_reported){rejected, os_now_ms() + GATEWAY_QUIET_MS};
}

static void gateway_report_shortage(mesh_gateway *g)
{
    struct rlimit files = {0};
    int error = 0;
    for (size_t side = 0; side < GATEWAY_SIDES && error == 0; side++)
        error = g->servers[side] != NULL ? listener_take_shortage(&g->servers[side]->listener) : 0;
    if (error == 0 || os_now_ms() < g->shortage_next_ms)
        return;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    gateway_log(
        g, MESH_LOG_ERROR, "cannot accept HTTP connections", NULL,
        "temporarily unable to accept HTTP connections: %s; the limit on open files is %ju (ulimit -n, LimitNOFILE)",
        strerror(error), (uintmax_t)files.rlim_cur);
    g->shortage_next_ms = os_now_ms() + GATEWAY_QUIET_MS;
}

static void gateway_report_limit(mesh_gateway *g, enum ws_limit limit)
{
    struct gateway_reported *reported = &g->reported[limit];
    const uint64_t count = ws_limit_count(g->sockets, limit);
    char setting[32];
    if (ws_limit_is_routine(limit) || count == reported->count || os_now_ms() < reported->next_ms)
        return;
    snprintf(setting, sizeof setting, "%s", ws_limit_name(limit));
    for (char *at = setting; (at = strchr(at, '_')) != NULL;)
        *at = '-';
    gateway_log(g, MESH_LOG_WARN, "gateway limit reached", setting,
                "the limit of %" PRIu32 " was reached; times: %" PRIu64, ws_limit_value(g->sockets, limit),
                count - reported->count);
    *reported = (struct gateway_reported){count, os_now_ms() + GATEWAY_QUIET_MS};
}

static void gateway_report_refusal(void *gateway, const char *line)
{
    gateway_log(gateway, MESH_LOG_WARN, "client refused", NULL, "%s", line);
}

/* Publishes the report of the gateway's clients, or removes it if is_last is set. The node counts a report that fails,
 * and the next tick repeats it. */
static void gateway_report_clients(mesh_gateway *g, bool is_last)
{
    char name[48];
    LOCAL_BUF(report);
    snprintf(name, sizeof name, "gateway %p", (void *)g);
    if (is_last || client_report_build(&g->report, os_now_ms(), &report) == MESH_OK)
        (void)mesh_report_set(g->node, name, is_last ? (mesh_term){0} : mesh_buf_term(&report));
}

/* Waits for a second. Returns false if the ticks end. */
static bool gateway_await_tick(mesh_gateway *g)
{
    const struct timespec until = os_timespec(os_now_ns() + 1000 * NS_PER_MS);
    return sem_clockwait(&g->end_of_ticks, CLOCK_MONOTONIC, &until) != 0;
}

static void *gateway_tick(void *gateway)
{
    mesh_gateway *g = gateway;
    g->report.sockets = g->sockets;
    g->report.server = g->servers[GATEWAY_PUBLIC];
    g->report.port = g->report.server != NULL ? g->public_port : NULL;
    while (gateway_await_tick(g)) {
        gateway_each(g, http_sweep);
        ws_sweep(g->sockets);
        gateway_refresh_tokens(g, g->tokens, "http-token-file");
        gateway_refresh_tokens(g, g->read_tokens, "http-read-token-file");
        if (g->public_port != NULL) {
            gateway_refresh_keys(g, g->public_port);
            gateway_report_endless_tokens(g, g->public_port);
        }
        gateway_report_rejected(g);
        gateway_report_shortage(g);
        refusal_log_report(ws_refusals(g->sockets), os_now_ms(), gateway_report_refusal, g);
        for (enum ws_limit limit = 0; limit < WS_LIMITS_COUNT; limit++)
            gateway_report_limit(g, limit);
        gateway_report_clients(g, false);
    }
    gateway_report_clients(g, true);
    return NULL;
}

/* ---- Start ---- */

static int gateway_check(const mesh_gateway_options *o, struct listen_address *at, mesh_reason *reason)
{
    if (o->public_address == NULL && (o->public_module_count > 0 || o->jwt_key_file != NULL))
        return reason_set(reason, MESH_EINVAL, "public_modules, jwt_key_file: require public_address");
    if (o->http_hooks ? o->http == NULL : o->public_address == NULL && o->public_hook_count > 0)
        return reason_set(reason, MESH_EINVAL, "%s",
                          o->http_hooks ? "http_hooks: requires http" : "public_hooks: require public_address");
    if (o->http == NULL && o->public_address != NULL)
        return o->token_file == NULL && o->read_token_file == NULL && o->host_count == 0 && o->page_folder == NULL
                   ? MESH_OK
                   : reason_set(reason, MESH_EINVAL, "token_file, read_token_file, hosts, page_folder: require http");
    if (o->http == NULL || !listen_address_parse_any_port(o->http, strlen(o->http), at))
        return reason_set(reason, MESH_EINVAL, "http: expected an address and a port, such as 127.0.0.1:8080");
    if (o->token_file == NULL && !at->loopback)
        return reason_set(reason, MESH_EINVAL, "http: requires token_file, because it is not a loopback address");
    if (o->token_file == NULL && o->read_token_file != NULL)
        return reason_set(reason, MESH_EINVAL, "read_token_file: requires token_file");
    if (o->page_folder != NULL && !folder_route_can_serve(o->page_folder, reason))
        return MESH_EINVAL;
    for (size_t i = 0; i < o->host_count; i++)
        if (o->hosts == NULL || o->hosts[i] == NULL)
            return reason_set(reason, MESH_EINVAL, "hosts: expected host_count names");
    return MESH_OK;
}

static struct ws_server *gateway_create_sockets(mesh_node *node, const mesh_gateway_options *o)
{
    const struct ws_options options = {{
        [WS_LIMIT_SOCKETS] = o->max_sockets,
        [WS_LIMIT_SUBJECT] = o->max_subject_sockets,
        [WS_LIMIT_MESSAGE] = o->socket_message_bytes,
        [WS_LIMIT_QUEUE] = o->socket_queue_bytes,
        [WS_LIMIT_ALL_QUEUES] = o->socket_total_queue_bytes,
        [WS_LIMIT_BACKLOG] = o->socket_backlog_bytes,
        [WS_LIMIT_TOPICS] = o->socket_topics,
        [WS_LIMIT_CALLS] = o->socket_calls,
        [WS_LIMIT_RATE] = o->socket_rate,
        [WS_LIMIT_HANDSHAKE] = o->socket_handshake_ms,
        [WS_LIMIT_JOIN] = o->socket_join_ms,
        [WS_LIMIT_HEARTBEAT] = o->socket_heartbeat_ms,
    }};
    return ws_create(node, &options);
}

static mesh_gateway *gateway_create(mesh_node *node, const mesh_gateway_options *o)
{
    mesh_gateway *g = must_calloc(1, sizeof *g);
    g->hosts = must_calloc(o->host_count + 1, sizeof *g->hosts);
    for (size_t i = 0; i < o->host_count; i++)
        g->hosts[i] = must_strdup(o->hosts[i]);
    g->page_folder = must_strdup(o->page_folder);
    g->node = node;
    g->sockets = gateway_create_sockets(node, o);
    g->notice = o->notice;
    g->notice_context = o->notice_context;
    sem_init(&g->end_of_ticks, 0, 0);
    return g;
}

static void gateway_destroy(mesh_gateway *g)
{
    for (char **host = g->hosts; *host != NULL; host++)
        free(*host);
    free(g->hosts);
    free(g->page_folder);
    ws_destroy(g->sockets);
    public_port_destroy(g->public_port);
    tokens_destroy(g->tokens);
    tokens_destroy(g->read_tokens);
    sem_destroy(&g->end_of_ticks);
    free(g);
}

static void gateway_run_socket(void *gateway, struct exchange *x)
{
    const mesh_gateway *g = gateway;
    ws_private_route(g->sockets).run(g->sockets, x);
}

static void gateway_write_metrics(void *gateway, FILE *to)
{
    const mesh_gateway *g = gateway;
    ws_private_route(g->sockets).write_metrics(g->sockets, to);
    if (g->servers[GATEWAY_PUBLIC] != NULL)
        public_port_write_metrics(g->public_port, g->servers[GATEWAY_PUBLIC], to);
}

static int gateway_listen(mesh_gateway *g, enum gateway_side side, const struct http_options *options,
                          const char *address, mesh_reason *reason)
{
    mesh_reason why;
    const int rc = http_start(options, g->node, &g->servers[side], &why);
    if (rc != MESH_OK)
        reason_fail(reason, "%.64s: %.400s", address, why.text);
    return rc;
}

static int gateway_listen_privately(mesh_gateway *g, const mesh_gateway_options *o, const struct listen_address *at,
                                    mesh_reason *reason)
{
    const struct http_options options = {.endpoint = *at,
                                         .tokens = g->tokens,
                                         .read_tokens = g->read_tokens,
                                         .hosts = (const char *const *)g->hosts,
                                         .host_count = o->host_count,
                                         .page_folder = g->page_folder,
                                         .no_dashboard = o->no_dashboard,
                                         .max_threads = o->max_threads,
                                         .max_connections = o->max_connections,
                                         .idle_s = o->idle_s,
                                         .refusals = ws_refusals(g->sockets),
                                         .service_context = g->public_port,
                                         .hooks = o->http_hooks && o->public_hook_count ? public_route_for_hooks : NULL,
                                         .sockets = {g, gateway_run_socket, gateway_write_metrics}};
    return gateway_listen(g, GATEWAY_PRIVATE, &options, o->http, reason);
}

static void gateway_abandon(struct http_server *server)
{
    http_close(server);
    (void)http_stop(server, 0); /* succeeds: a server that was never ready has no calls */
}

static int gateway_open(mesh_gateway *g, const mesh_gateway_options *o, const struct listen_address *at,
                        mesh_reason *reason)
{
    const mesh_gateway_options only_hooks = {.public_hooks = o->public_hooks,
                                             .public_hook_count = o->public_hook_count,
                                             .public_timeout_ms = o->public_timeout_ms,
                                             .socket_message_bytes = o->socket_message_bytes,
                                             .http_hooks = true};
    int rc = MESH_OK;
    if ((o->token_file != NULL && (g->tokens = tokens_open(o->token_file, reason)) == NULL) ||
        (o->read_token_file != NULL && (g->read_tokens = tokens_open(o->read_token_file, reason)) == NULL) ||
        ((o->public_address != NULL || o->public_hook_count > 0) &&
         (g->public_port = public_port_create(o->public_address != NULL ? o : &only_hooks, g->sockets, reason)) ==
             NULL))
        return MESH_EINVAL;
    if (g->public_port != NULL && g->public_port->provider != NULL)
        rc = oidc_provider_start(g->public_port->provider, reason);
    if (rc == MESH_OK && o->public_address != NULL)
        rc = gateway_listen(g, GATEWAY_PUBLIC, &g->public_port->http, o->public_address, reason);
    if (rc == MESH_OK && o->http != NULL)
        rc = gateway_listen_privately(g, o, at, reason);
    if (rc == MESH_OK && !os_thread_start(&g->ticker, NULL, "mesh-http-tick", gateway_tick, g))
        rc = reason_set(reason, MESH_ESYSTEM, "cannot start the HTTP server: out of threads");
    if (rc != MESH_OK)
        gateway_each(g, gateway_abandon);
    return rc;
}

int mesh_gateway_start(mesh_node *node, const mesh_gateway_options *options, mesh_gateway **gateway,
                       mesh_reason *reason)
{
    mesh_reason ignored;
    struct listen_address at = {0};
    reason = reason != NULL ? reason : &ignored;
    if (node == NULL || options == NULL || gateway == NULL)
        return reason_set(reason, MESH_EINVAL, "node, options and gateway must not be NULL");
    if (mesh_node_name(node) == NULL)
        return reason_set(reason, MESH_ESTOPPED, "the node has stopped");
    if (options->size != sizeof *options)
        return reason_set(reason, MESH_EINVAL, REASON_WRONG_SIZE(mesh_gateway_options));
    int rc = gateway_check(options, &at, reason);
    if (rc != MESH_OK)
        return rc;
    mesh_gateway *g = gateway_create(node, options);
    rc = gateway_open(g, options, &at, reason);
    if (rc != MESH_OK) {
        gateway_destroy(g);
        return rc;
    }
    if (!options->starting)
        gateway_each(g, http_ready);
    *gateway = g;
    return MESH_OK;
}

static uint16_t gateway_port_of(const mesh_gateway *g, enum gateway_side side)
{
    return g != NULL && g->servers[side] != NULL ? http_port(g->servers[side]) : 0;
}

uint16_t mesh_gateway_port(const mesh_gateway *gateway)
{
    return gateway_port_of(gateway, GATEWAY_PRIVATE);
}

uint16_t mesh_gateway_public_port(const mesh_gateway *gateway)
{
    return gateway_port_of(gateway, GATEWAY_PUBLIC);
}

void mesh_gateway_ready(mesh_gateway *gateway)
{
    if (gateway != NULL)
        gateway_each(gateway, http_ready);
}

/* ---- Stop ---- */

void mesh_gateway_drain(mesh_gateway *gateway)
{
    mesh_names *nodes = NULL;
    if (gateway == NULL || gateway->is_draining)
        return;
    gateway_each(gateway, http_drain);
    gateway->is_draining = true;
    gateway->drain_at_ms = os_now_ms();
    gateway->had_peers = mesh_nodes(gateway->node, false, &nodes) == MESH_OK && nodes->count > 0;
    mesh_names_free(nodes);
}

static bool gateway_store_is_failing(mesh_node *node)
{
    mesh_store_stats stats = {.size = sizeof stats};
    return mesh_store_stats_read(node, &stats) == MESH_OK && stats.failing_since_ms != 0;
}

/* Returns the number of calls, of requests and of sockets, that are still pending. */
static size_t gateway_poll_calls(const mesh_gateway *g, uint32_t timeout_ms)
{
    size_t pending = 0;
    for (size_t side = 0; side < GATEWAY_SIDES; side++)
        pending += g->servers[side] != NULL ? http_await_calls(g->servers[side], pending > 0 ? 0 : timeout_ms) : 0;
    return pending + ws_await_calls(g->sockets, pending > 0 ? 0 : timeout_ms);
}

/* Waits up to timeout_ms for the pending calls, and returns how many remain. While the store fails, other nodes may
 * never reply, so the timeout then counts from the start of the drain. */
static size_t gateway_await_calls(const mesh_gateway *g, uint32_t timeout_ms)
{
    const uint64_t began_ms = os_now_ms();
    for (;;) {
        const size_t pending = gateway_poll_calls(g, timeout_ms < GATEWAY_POLL_MS ? timeout_ms : GATEWAY_POLL_MS);
        if (pending == 0 || os_now_ms() >= (gateway_store_is_failing(g->node) ? g->drain_at_ms : began_ms) + timeout_ms)
            return pending;
    }
}

/* A proxy tries another node after a refused connection, but not after a 503. */
size_t mesh_gateway_close(mesh_gateway *gateway, uint32_t timeout_ms)
{
    if (gateway == NULL)
        return 0;
    if (gateway->closed) /* the gateway is closed already, so its node may have stopped */
        return gateway_poll_calls(gateway, timeout_ms);
    mesh_gateway_drain(gateway);
    sem_post(&gateway->end_of_ticks);
    pthread_join(gateway->ticker, NULL);
    if (gateway->public_port != NULL)
        oidc_provider_close(gateway->public_port->provider);
    if (gateway->had_peers)
        gateway_each(gateway, http_retire);
    ws_drain(gateway->sockets, drain_time_sockets_ms(timeout_ms));
    ws_close(gateway->sockets);
    gateway_each(gateway, http_close);
    gateway->closed = true;
    return gateway_await_calls(gateway, timeout_ms);
}

void mesh_gateway_flush(mesh_gateway *gateway)
{
    if (gateway == NULL)
        return;
    gateway_each(gateway, http_close);
    const uint64_t end_ms = os_now_ms() + GATEWAY_FLUSH_MS;
    for (size_t side = 0; side < GATEWAY_SIDES; side++) {
        const uint64_t now_ms = os_now_ms();
        if (gateway->servers[side] != NULL && now_ms < end_ms)
            http_await_responses(gateway->servers[side], (uint32_t)(end_ms - now_ms));
    }
}

int mesh_gateway_stop(mesh_gateway *gateway)
{
    if (gateway == NULL)
        return MESH_OK;
    if (!gateway->closed)
        (void)mesh_gateway_close(gateway, GATEWAY_CLOSE_MS);
    if (ws_await_calls(gateway->sockets, GATEWAY_STOP_MS) > 0)
        return MESH_ESTUCK;
    for (size_t side = 0; side < GATEWAY_SIDES; side++) {
        if (gateway->servers[side] != NULL && !http_stop(gateway->servers[side], GATEWAY_STOP_MS))
            return MESH_ESTUCK;
        gateway->servers[side] = NULL;
    }
    gateway_destroy(gateway);
    return MESH_OK;
}
