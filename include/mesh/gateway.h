/* The gateway: the HTTP server of `mesh run --http`, for a node of your own program. It serves calls, WebSockets,
 * /health, /metrics and the dashboard (docs/http.md) on threads of its own.
 *
 * It is in a separate library, libmesh-gateway: pkg-config's mesh-gateway, or CMake's mesh::gateway. So mesh.h does not
 * include this header.
 *
 * Most programs need only mesh_gateway_start, and mesh_gateway_stop before they stop the node. A node that leaves a
 * cluster without failing a request calls, in this order: mesh_gateway_drain, mesh_drain, mesh_gateway_close,
 * mesh_node_stop, mesh_gateway_stop. Call these from one thread at a time, and never from a handler. */
#ifndef MESH_GATEWAY_H
#define MESH_GATEWAY_H

#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct mesh_gateway mesh_gateway;

/* Receives a message for the operator, such as that connections were rejected. setting names the setting of `mesh run`
 * that it concerns, such as "http-token-file", or is NULL. It runs on a thread of the gateway. */
typedef void (*mesh_gateway_notice_fn)(void *context, mesh_log_level level, const char *setting, const char *text);

/* Options for mesh_gateway_start. Set size to sizeof(mesh_gateway_options). A field left 0 or NULL takes its default.
 */
typedef struct mesh_gateway_options {
    size_t size;
    /* The address to listen on, such as "127.0.0.1:8080" or "[::1]:8080". Port 0 selects a free port. May be NULL if
     * public_address is set. */
    const char *http;
    /* A file of bearer tokens, which is read again when it changes. Without one, the address must be loopback, and
     * only this program's user and root get more than /health, /live and /metrics. */
    const char *token_file;
    const char *read_token_file; /* further tokens, which can neither call nor change anything */
    const char *const *hosts;    /* Host names to accept without a token, besides localhost and addresses */
    size_t host_count;
    uint32_t idle_s;               /* time in seconds after which an idle connection is closed; default 90 */
    uint32_t max_connections;      /* default: 1,024, or half the limit on open files if that is less */
    uint32_t max_threads;          /* threads that serve connections under load; default: one per core, at most 16 */
    bool no_dashboard;             /* serves neither the dashboard nor /admin/ */
    bool starting;                 /* answers calls and /health with 503 until mesh_gateway_ready */
    mesh_gateway_notice_fn notice; /* optional; the node's log gets each notice in any case */
    void *notice_context;          /* first argument of the notice callback */
    /* The limits of WebSockets (docs/reference/limits.md). A value over its maximum is lowered to it. */
    uint32_t max_sockets;              /* open sockets; default 100,000, or less if the limit on open files is low */
    uint32_t max_subject_sockets;      /* open sockets of one subject; default 32 */
    uint32_t socket_message_bytes;     /* size of a client's message; default 64 KiB, for hooks 1 MiB; at most 1 MiB */
    uint32_t socket_queue_bytes;       /* unsent bytes of one socket; default 1 MiB */
    uint32_t socket_total_queue_bytes; /* memory of the unsent messages of all sockets; default 256 MiB */
    uint32_t socket_backlog_bytes;     /* events that wait for one thread; default 64 MiB */
    uint32_t socket_topics;            /* topics of one socket; default 128, at most 4,096 */
    uint32_t socket_calls;             /* pending calls of one socket; default 8, at most 4,096 */
    uint32_t socket_rate;              /* messages per second from one socket; default 100 */
    uint32_t socket_handshake_ms;      /* time to send a request to the public port; default 10,000 */
    uint32_t socket_join_ms;           /* time to join a first topic; default 30,000 */
    uint32_t socket_heartbeat_ms;      /* silence after which a socket is closed; default 60,000 */
    /* The public port (docs/security.md), with an address like that of `http`. NULL: there is none. */
    const char *public_address;
    /* "CAPABILITY:MODULE", optionally with "=any-token" or "=anonymous". Required unless there are public_hooks. */
    const char *const *public_modules;
    size_t public_module_count;
    const char *const
        *public_origins; /* origins of the pages that may connect, such as "https://example.com", or "*" */
    size_t public_origin_count;
    /* The keys that verify tokens: secrets, PEM or a JWK Set. The file is read again when it changes. Required unless
     * all modules are anonymous, or the keys come from an identity provider. */
    const char *jwt_key_file;
    const char *jwt_issuer;          /* the "iss" of valid tokens; required for RS256 and ES256 */
    const char *jwt_audience;        /* the "aud" of valid tokens; RS256 and ES256 require one, or jwt_claims */
    uint32_t public_timeout_ms;      /* the longest wait for the reply to a POST; default 10,000 */
    uint32_t public_max_connections; /* connections that are not WebSockets; default as for max_connections */
    /* For development: a folder whose files `http` serves at /app/, without a token. Its pages have the rights of that
     * port, whose sockets may then choose their subject with ?subject=NAME. */
    const char *page_folder;
    /* Without jwt_key_file, keys are fetched with libcurl from the OpenID Connect provider that jwt_issuer names, or
     * from this URL of a JWK Set. The start does not wait for them. See docs/reference/tokens.md. */
    const char *jwt_key_url;
    const char *jwt_ca_file;          /* the CAs of the provider's certificate; default: the system's */
    const char *const *jwt_audiences; /* alternatives to jwt_audience */
    size_t jwt_audience_count;
    const char *const *jwt_claims; /* "NAME=VALUE"; a valid token has one of the values of each name */
    size_t jwt_claim_count;
    const char *const *public_topics; /* addresses that a token opens by its claims, such as "chat:Inbox:{sub}" */
    size_t public_topic_count;
    /* Paths whose requests go to a process as they came, such as "/hooks/pay/{id}=billing:Customer:{id}". They need no
     * token. See docs/reference/hooks.md. */
    const char *const *public_hooks;
    size_t public_hook_count;
    bool http_hooks;               /* for development: `http` serves the hooks too, and they need no public_address */
    const char *const *jwt_scopes; /* a valid token has each of these words in "scope" or "scp" */
    size_t jwt_scope_count;
} mesh_gateway_options;

/* Starts a gateway. The options are copied. The node must run until mesh_gateway_close or mesh_gateway_stop returns.
 * gateway: receives the gateway, which the caller ends with mesh_gateway_stop.
 * reason: receives a sentence about an error; may be NULL.
 * Errors: MESH_EINVAL (NULL, wrong size field, an invalid option or file, or a missing one),
 * MESH_ESTOPPED, MESH_ESYSTEM (the port is taken, libcurl is missing, or threads or descriptors are exhausted). */
MESH_API int mesh_gateway_start(mesh_node *node, const mesh_gateway_options *options, mesh_gateway **gateway,
                                mesh_reason *reason);

/* Return the port of `http` and that of public_address, or 0 if there is none or the gateway is NULL. Thread-safe. */
MESH_API uint16_t mesh_gateway_port(const mesh_gateway *gateway);
MESH_API uint16_t mesh_gateway_public_port(const mesh_gateway *gateway);

/* The functions below ignore a NULL gateway. */

/* Begins to serve calls, after a start with `starting`. */
MESH_API void mesh_gateway_ready(mesh_gateway *gateway);

/* Sends clients to other nodes: /health turns 503, and each response ends its connection. Calls are still served. */
MESH_API void mesh_gateway_drain(mesh_gateway *gateway);

/* Closes the WebSockets in batches, within timeout_ms or 5 s. Then refuses new calls, and waits up to timeout_ms for
 * the pending ones. Returns the number still pending, which fail when the node stops. If the node had peers at the
 * drain, the gateway also stops listening, so that a proxy tries another node. While the store fails, the time counts
 * from the drain. Afterwards, the node may be stopped. */
MESH_API size_t mesh_gateway_close(mesh_gateway *gateway, uint32_t timeout_ms);

/* For crash_flush of mesh_node_options: refuses new calls, and waits up to a second for responses to be sent. Unlike
 * the other functions, it may run at the same time as them, until mesh_gateway_stop. */
MESH_API void mesh_gateway_flush(mesh_gateway *gateway);

/* Closes the gateway unless that is done, which waits up to 5 s for pending calls. Then waits up to 2 s for responses
 * to be sent, and frees the gateway. Errors: MESH_ESTUCK (calls are still pending, and the gateway is not freed: stop
 * the node, then call this again). */
MESH_API int mesh_gateway_stop(mesh_gateway *gateway);

#ifdef __cplusplus
}
#endif

#endif
