/* Internal state of the HTTP server and of its requests ("exchanges"). An exchange belongs to the loop thread of its
 * connection, except while it is suspended. */
#ifndef GATEWAY_ROUTES_EXCHANGE_H
#define GATEWAY_ROUTES_EXCHANGE_H

#include <pthread.h>
#include <stdatomic.h>

#include <mesh/call.h>

#include "gateway/http/connection.h"
#include "gateway/http/head.h"
#include "gateway/http/listener.h"
#include "gateway/http/quota.h"
#include "gateway/routes/catalog_cache.h"
#include "gateway/routes/embedded.h"
#include "gateway/routes/metrics/metrics.h"
#include "gateway/routes/query_cache.h"
#include "gateway/routes/recent_capabilities.h"
#include "gateway/routes/reply.h"
#include "gateway/routes/server.h"

enum http_state { HTTP_STARTING, HTTP_READY, HTTP_DRAINING, HTTP_CLOSED };

static inline bool http_serves(enum http_state state)
{
    return state == HTTP_READY || state == HTTP_DRAINING;
}

struct http_server {
    mesh_node *node; /* the node, or NULL if only the health probes are served */
    struct query_cache *queries;
    struct catalog_cache *catalogs;
    bool dashboard_only, no_dashboard;
    struct tokens *tokens, *read_tokens; /* NULL if not configured; without tokens, the Host header is checked */
    /* Only this user and root are served: the server has neither tokens nor its own service. */
    bool checks_users;
    struct peer_users users;      /* initialized if checks_users is set; only the first loop uses it */
    struct refusal_log *refusals; /* the log of refused users; may be NULL */
    const char *const *hosts;
    size_t host_count;
    const char *page_folder;
    size_t max_connections, max_extra_connections;
    struct http_sockets sockets;
    void *service_context;
    struct loops loops;
    struct listener listener;
    struct connections connections;
    struct quota quota; /* only the public port counts its requests */
    struct recent_capabilities capabilities;
    size_t sweeps_to_skip; /* the sweeps until the capabilities are listed again */

    /* Read-locked for every use of the node, and write-locked to change the state. Only the node's functions may lock
     * or block under it. The state may be read without it, to decide anything else. */
    pthread_rwlock_t lock;
    _Atomic(enum http_state) state;
    mesh_health health; /* reported if there is no node */

    /* Relaxed counters. */
    atomic_size_t open;         /* exchanges in progress */
    atomic_size_t bodies_bytes; /* total of buffered request bodies */
    _Atomic uint64_t rejected;  /* connections over the limit */
    _Atomic uint64_t responses[METRICS_STATUSES];

    /* Suspended exchanges. The release decrement in exchange_resume pairs with the acquire load in http_stop, which
     * then frees the server. Workers write it, so it is not on the cache line of the loops' counters. */
    atomic_size_t waiting;
};

struct exchange {
    struct http_server *server;
    struct connection *connection;
    const struct http_request *request;
    bool called;
    uint32_t timeout_ms;
    mesh_bytes key; /* Idempotency-Key, borrowed from the request; empty if absent */

    /* For TARGET_DASHBOARD, either file or route is set. */
    const struct embedded *file;
    const struct admin_route *route;
    struct query_waiter waiter;

    struct find_route *find; /* for TARGET_FIND, once its query has begun */

    /* For typed calls and /openapi.json. */
    struct catalog_waiter catalog_waiter;
    struct catalog *catalog;           /* an owned reference */
    const struct catalog_type *result; /* the method's result type, which points into the catalog */
    mesh_term refusal_reason;          /* the reason with which the method has refused; points into `reply` */
    bool is_plain;                     /* the request and response bodies use the plain JSON mapping */

    int error; /* written by the completion callback, like the next two fields */

    /* Only the fields above start as zero. */
    mesh_buf reply; /* the encoded reply, or empty */
    char answered_by[MESH_NAME_SIZE];
    mesh_buf body;
    mesh_buf json;               /* the body of the response */
    struct http_refusal refusal; /* status is 0 unless the request was rejected */
    struct target target;
};

/* The routes of the server. Its context is the http_server. */
extern const struct connection_service exchange_service;

/* ---- Defined in server.c ---- */

/* Returns monotonic time, from a cheap and coarse clock. */
uint32_t http_now_s(void);

/* Lock and unlock the node for use. http_lock returns the state; the node must not be used in HTTP_CLOSED. */
enum http_state http_lock(struct http_server *server);
void http_unlock(struct http_server *server);

/* Reads the node's health, or the server's own start or stop. Requires the lock. */
void http_read_health(struct http_server *server, mesh_health *health);

/* ---- Defined in exchange.c ---- */

/* Creates an exchange without checking its request. exchange_service.end frees it. */
struct exchange *exchange_create(struct http_server *server, struct connection *c, const struct http_request *request);

/* Records an error, which exchange_respond_refusal sends. */
void exchange_reject(struct exchange *x, unsigned status, const char *name, const char *message);

/* Frees the request's body, and takes it out of the server's total. */
void exchange_drop_body(struct exchange *x);

/* Suspends the exchange until any thread resumes it, exactly once. Its route then runs again. */
void exchange_suspend(struct exchange *x);
void exchange_resume(struct exchange *x);
void exchange_resume_with(struct exchange *x, int error); /* sets x->error first */

/* Suspends the exchange, and passes it to a task of the node, which must resume it. If the task cannot start, sets
 * x->error and resumes the exchange. */
void exchange_spawn(struct exchange *x, int (*task)(mesh_node *node, void *exchange));

/* Responds with content that lives as long as the exchange. `headers` has further, complete lines. */
void exchange_respond(struct exchange *x, unsigned status, const char *type, const char *headers, mesh_bytes content);

/* These respond with x->json, with x->refusal, and with a library error and an optional message, respectively. */
void exchange_respond_json(struct exchange *x, unsigned status);
void exchange_respond_refusal(struct exchange *x);
void exchange_respond_error(struct exchange *x, int error, const char *message);

/* ---- Routes. Each responds to a complete, valid request, or suspends it. ---- */

void call_route_run(struct exchange *x);
void dashboard_run(struct exchange *x);
void find_route_run(struct exchange *x);
void folder_route_run(struct exchange *x);
void method_route_run_openapi(struct exchange *x);
void status_route_run(struct exchange *x);

/* Builds the message of a typed call from its plain body. Returns false if it has responded, or suspended the exchange.
 */
bool method_route_build(struct exchange *x, mesh_term body, mesh_buf *message);

/* Builds the message of a typed call straight from the JSON, if that has a usual form and fits the first version of the
 * method. Never responds. */
bool method_route_build_quickly(struct exchange *x, mesh_bytes json, mesh_buf *message);

/* Returns true, and sets x->refusal, if the reply to a typed call is a refusal. */
bool method_route_is_refused(struct exchange *x);

/* Returns a view of the result in a reply that is no refusal: the reply itself, or the value of a GenServer's {:ok,
 * value}. */
mesh_term method_route_result(const struct exchange *x);

/* Returns the static file for a request path, or NULL. Such files have no cluster data, so they need no token. */
const struct embedded *dashboard_find_file(const char *path);

/* Validates the method and headers of a dashboard request, and sets x->refusal on failure. */
void dashboard_check(struct exchange *x, bool is_get, bool is_post);

/* Returns the Content-Type for the name of a file. */
const char *folder_route_type_of(const char *file, const char *otherwise);

/* Returns true for /app and the paths below it. */
bool folder_route_matches(const char *path);

/* Returns false, with a reason, unless the folder can be opened. */
bool folder_route_can_serve(const char *folder, mesh_reason *reason);

/* Frees the state of a query by tag. Accepts NULL. */
void find_route_free(struct find_route *f);

#endif
