/* Internal state of the HTTP server, its connections and its requests ("exchanges"). */
#ifndef HTTP_EXCHANGE_H
#define HTTP_EXCHANGE_H

#include <microhttpd.h>
#include <pthread.h>
#include <stdatomic.h>

#include <mesh/call.h>

#include "http/head.h"
#include "http/listener.h"
#include "http/metrics.h"
#include "http/page.h"
#include "http/query_cache.h"
#include "http/reply.h"
#include "http/server.h"

enum http_state { HTTP_STARTING, HTTP_READY, HTTP_DRAINING, HTTP_CLOSED };

/* A client connection, linked into its server's list. */
struct http_connection {
    struct http_connection *prev, *next;
    int fd;
    bool suspended;    /* waits for a call or query; no timeout applies */
    bool idle;         /* between requests */
    bool over_limit;   /* accepted beyond max_connections; gets 503 */
    uint64_t since_ms; /* start of the current phase, for timeouts */
};

struct http_server {
    mesh_node *node;
    struct query_cache *queries;
    bool dashboard_only;
    struct tokens *tokens, *read_tokens; /* NULL if not configured */
    bool local_hosts;                    /* no token is required, so the Host header is checked instead */
    const char *const *hosts;
    size_t host_count;
    uint32_t idle_s, slow_ms;
    size_t max_connections;
    struct listener listener;
    struct MHD_Daemon *daemon;
    atomic_size_t open; /* exchanges in progress; written by the daemon thread, read by http_stop */
    /* Suspended exchanges. Incremented by the daemon thread. The release decrement in exchange_resume pairs with the
     * acquire load in http_stop, which then frees the server. */
    atomic_size_t waiting;
    uint64_t responses[METRICS_STATUSES]; /* by HTTP status; daemon thread only */
    size_t bodies_bytes;                  /* total of buffered request bodies; daemon thread only */

    /* Protects the fields below and every use of the node. Only the node's functions may lock or block under it. */
    pthread_mutex_t lock;
    enum http_state state;
    struct http_connection *clients;
    size_t client_count;
    size_t connecting;             /* connections passed to the daemon but not yet in the list */
    atomic_uint_fast64_t rejected; /* rejected connections; readable without the lock */
};

struct exchange {
    struct http_server *server;
    struct MHD_Connection *connection;
    bool called;
    uint32_t timeout_ms;
    size_t received;
    struct http_refusal refusal; /* status is 0 unless the request was rejected */
    mesh_buf body;
    struct target target;
    mesh_bytes key; /* Idempotency-Key, borrowed from the headers; empty if absent */

    /* For TARGET_DASHBOARD, either file or route is set. */
    const struct page_file *file;
    const struct admin_route *route;
    struct query_waiter waiter;

    struct find_route *find; /* for TARGET_FIND, once its query has begun */

    /* Written by the completion callback. */
    int error;
    mesh_term value; /* owned */
    mesh_pid pid;
};

/* Returns monotonic time in milliseconds. */
uint64_t http_now_ms(void);

/* libmicrohttpd callbacks. */
enum MHD_Result exchange_run(void *server, struct MHD_Connection *connection, const char *path, const char *method,
                             const char *version, const char *data, size_t *size, void **exchange);
void exchange_end(void *server, struct MHD_Connection *connection, void **exchange,
                  enum MHD_RequestTerminationCode how);

/* Defined in server.c: reads the node's health, or the server's own start or stop. Requires server->lock. */
void http_read_health(struct http_server *server, mesh_health *health);

/* ---- For dashboard.c and find_route.c; daemon thread only ---- */

/* Returns a request header, or NULL. */
const char *exchange_header(const struct exchange *x, const char *name);

/* exchange_reject records an error; exchange_respond_refusal sends it. */
void exchange_reject(struct exchange *x, unsigned status, const char *name, const char *message);
enum MHD_Result exchange_respond_refusal(struct exchange *x);

/* Queues a response and takes ownership of it. A NULL response closes the connection. */
enum MHD_Result exchange_queue(struct exchange *x, unsigned status, struct MHD_Response *response, const char *type);
enum MHD_Result exchange_respond_json(struct exchange *x, unsigned status, const mesh_buf *json);

/* Suspends the connection until any thread resumes it, exactly once. exchange_run is then called again. */
void exchange_suspend(struct exchange *x);
void exchange_resume(struct exchange *x);

/* ---- Defined in dashboard.c ---- */

/* Validates the method and headers of a dashboard request, and sets x->refusal on failure. */
void dashboard_check(struct exchange *x, bool is_get, bool is_post);

/* Responds to a complete, valid dashboard request, or suspends it until its query finishes. */
enum MHD_Result dashboard_run(struct exchange *x, const char *path);

/* ---- Defined in find_route.c ---- */

/* Starts the query of a complete, valid request and suspends it, or responds with its result. */
enum MHD_Result find_route_run(struct exchange *x);

/* Accepts NULL. */
void find_route_free(struct find_route *f);

#endif
