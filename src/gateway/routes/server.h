/* HTTP server of a node. It serves POST /call/CAPABILITY/MODULE/ID and /cast/... with JSON bodies (convert.h), GET
 * /metrics, /stats, /health and /live, and the dashboard (dashboard.c). docs/reference/http.md describes the API.
 *
 * Event loops (loop.h) serve the connections (connection.h). A pending call occupies a connection but no thread.
 * Connections, header and body sizes, and the time to send a request or read a response are limited. A connection over
 * the limit gets 503, or is closed at once if the spare slots are taken too.
 *
 * A server without tokens serves only this program's user and root (peer_user.h). Others get /health, /live, /metrics
 * and the dashboard's static files.
 *
 * One thread drives the lifecycle, in this order: http_start, http_ready, http_drain, optionally http_retire,
 * http_close, http_await_calls, stopping the node (which fails the calls still pending), http_stop. */
#ifndef GATEWAY_ROUTES_SERVER_H
#define GATEWAY_ROUTES_SERVER_H

#include <stdio.h>

#include <mesh/health.h>
#include <mesh/node.h>

#include "gateway/http/connection.h"
#include "gateway/http/listen_address.h"
#include "gateway/http/refusal_log.h"
#include "gateway/http/tokens.h"

enum {
    HTTP_MAX_CONNECTIONS = 1024,      /* further limited to half of RLIMIT_NOFILE */
    HTTP_SPARE_CONNECTIONS = 64,      /* accepted beyond the limit, to respond with 503 */
    HTTP_MAX_BODIES_BYTES = 64 << 20, /* total of all bodies being received */
    HTTP_SLOW_MS = 30000,             /* maximum time to receive a request or send a response */
};

#define HTTP_SOCKET_PATH "/socket/websocket"

struct exchange;
struct http_server;

/* The WebSockets, which a higher layer provides. */
struct http_sockets {
    void *context;
    void (*run)(void *context, struct exchange *x); /* the route of HTTP_SOCKET_PATH; it checks the token itself */
    void (*write_metrics)(void *context, FILE *to);
};

struct http_options {
    struct listen_address endpoint;
    /* The tokens, one of which every request needs except for /health, /live and static files. NULL means none. They
     * are not copied. */
    struct tokens *tokens;
    struct tokens *read_tokens; /* tokens that grant read-only access, or NULL; not copied */
    const char *const *hosts;   /* accepted Host names in addition to localhost; not copied */
    size_t host_count;
    const char *page_folder;      /* the folder that is served at /app/, or NULL; not copied */
    const char *dashboard_of;     /* if set, serves only the dashboard, for the cluster of this node; copied */
    bool no_dashboard;            /* serves neither the dashboard nor /admin/ */
    uint32_t max_threads;         /* 0: one per core */
    uint32_t max_connections;     /* 0: HTTP_MAX_CONNECTIONS */
    uint32_t idle_s;              /* 0: DEFAULT_HTTP_IDLE_S */
    uint32_t slow_ms;             /* 0: HTTP_SLOW_MS */
    struct http_sockets sockets;  /* the WebSocket route, or zeroed for none */
    struct refusal_log *refusals; /* gets the refusals of other users; NULL: none; not copied */

    const struct connection_service *service; /* replaces all routes; NULL: exchange_service */
    void *service_context;                    /* for the service, which gets the server as its context */
    connection_hooks_fn hooks;                /* as in struct connections */
    void (*on_slow)(void *server);            /* as in struct connections */
    /* At max_connections, evicts a connection to admit a new one (eviction.h). */
    bool evicts;
};

/* Starts listening. Until http_ready, requests that need the node get 503. On success,
 * sets *server, which http_stop frees. Errors: MESH_ESYSTEM, with a reason. */
int http_start(const struct http_options *options, mesh_node *node, struct http_server **server, mesh_reason *reason);

/* A server that was started with a NULL node serves only /live and /health, and never becomes ready. This sets what its
 * /health reports. */
void http_set_health(struct http_server *server, const mesh_health *health);

/* Returns the listening port, which the system chose if the endpoint's port was 0. */
uint16_t http_port(const struct http_server *server);

/* State transitions. After http_ready, calls are served. After http_drain, they still are, but /health returns 503,
 * and each response ends its connection; a server that was never ready is closed instead. Once http_close returns, the
 * server starts no new operation on the node. */
void http_ready(struct http_server *server);
void http_drain(struct http_server *server);
void http_close(struct http_server *server);

/* After http_drain, sends clients to other nodes without failing a request: stops listening, gives open connections
 * half a second for a last request, and closes the idle ones. */
void http_retire(struct http_server *server);

/* After http_close, waits up to timeout_ms for pending calls to complete. Returns the number still pending. */
size_t http_await_calls(struct http_server *server, uint32_t timeout_ms);

/* After http_close, waits up to timeout_ms until no request is open. */
void http_await_responses(struct http_server *server, uint32_t timeout_ms);

/* Closes slow and idle connections, adapts the number of threads, evicts cached dashboard results and probes the store.
 * Call it about once a second until http_close. */
void http_sweep(struct http_server *server);

/* Return the total number of connections that were rejected at the limit, and of those that were evicted. */
uint64_t http_rejected_connections(const struct http_server *server);
uint64_t http_evicted_connections(const struct http_server *server);

/* Waits up to timeout_ms for responses in flight, closes all connections and frees the server. Returns false and leaves
 * the server running if calls are still pending, as happens when the node failed to stop. */
bool http_stop(struct http_server *server, uint32_t timeout_ms);

#endif
