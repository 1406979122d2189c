/* The HTTP/1 state machine of a connection (RFC 9112): it parses the requests of a stream one at a time, passes them to
 * a service, and frames the responses. It knows no routes, and does I/O only through stream.h, on the stream's thread.
 *
 * Nothing is read from the end of a request until its response is sent. So a connection holds at most one request, one
 * response and one read of pipelined input, even if its client never reads. */
#ifndef GATEWAY_HTTP_CONNECTION_H
#define GATEWAY_HTTP_CONNECTION_H

#include <stdatomic.h>

#include "gateway/http/eviction.h"
#include "gateway/http/peer_user.h"
#include "gateway/http/request.h"
#include "gateway/http/stream.h"

enum {
    /* The most that is read of a body and its framing, even if it is rejected. */
    CONNECTION_MAX_BODY_BYTES = 8 << 20,
    /* A lingering connection closes without waiting once it has read this many bytes since the last request head. */
    CONNECTION_MAX_LINGER_BYTES = 16 << 20,
    CONNECTION_LINGER_MS = 2000,
    CONNECTION_ONE_PART_BYTES = 2048, /* a response up to this size is copied: one part is cheaper to send than two */
    RESPONSE_MAX_HEADERS_BYTES = 8448,
};

/* Whether a response has a Content-Length, and may have a body (RFC 9110, 6.4.1 and 8.6). */
static inline bool response_has_length(unsigned status)
{
    return status != 204 && status != 304;
}

struct connection;

/* The routes of a listener. An exchange is the service's state for one request. */
struct connection_service {
    /* Creates an exchange. The request stays valid until `end`. If fault is set, the head may be incomplete. */
    void *(*begin)(void *context, struct connection *c, const struct http_request *request, bool over_limit);
    bool (*wants_body)(void *exchange); /* false: the request is already rejected */
    void (*receive)(void *exchange, mesh_bytes piece);
    /* Calls either connection_respond or connection_hold. If fault is not NULL, it must respond with that. */
    void (*run)(void *exchange, const struct http_request_fault *fault);
    void (*end)(void *exchange); /* the response is sent, or the connection is closed */

    /* These two callbacks are used only after connection_watch. hung_up reports that the client may have gone, and
     * returns true if its tenant has many requests. `abandon` may follow, on any thread: it causes connection_wake at
     * once, and takes no lock. */
    bool (*hung_up)(void *exchange);
    void (*abandon)(void *exchange);
};

/* Returns the service for a request to a hook, or NULL for any other request. */
typedef const struct connection_service *(*connection_hooks_fn)(void *context, const struct http_request *request);

enum connection_reuse {
    CONNECTION_REUSE,       /* keep-alive */
    CONNECTION_CLOSE_AFTER, /* each response has Connection: close */
    CONNECTION_CLOSE_IDLE,  /* in addition, a sweep closes the connections without a request */
};

/* The connections of one listener. The atomics are relaxed, since they publish no other data. */
struct connections {
    const struct connection_service *service;
    /* Finds the hook of a request; may be NULL. If it is set, requests keep their raw heads. */
    connection_hooks_fn hooks;
    void *context;
    uint32_t idle_s;                /* the longest time that a connection may be idle between requests */
    uint32_t slow_ms;               /* the longest time to receive a request, or to send a response */
    void (*on_slow)(void *context); /* called when slow_ms ends a connection; may be NULL */
    _Atomic(enum connection_reuse) reuse;
    atomic_size_t count; /* incremented by the caller of connection_start */
    bool evicts;         /* whether a full port evicts connections, because its clients are not trusted */
    struct eviction eviction;
};

/* Serves HTTP on a new stream. If over_limit is set, the connection gets one response. Only an admitted user
 * reaches the hooks; the service decides about the requests of others. */
void connection_start(struct connections *all, struct stream *stream, bool over_limit, enum peer_user user);

enum peer_user connection_user(const struct connection *c);

/* The callback for eviction_init. */
void connection_abandon(struct eviction_entry *entry);

/* Records the subject of the client's valid token. */
void connection_identify(struct connection *c, mesh_bytes subject);

/* Sets whether the present request is safe from eviction while it is received and answered. */
void connection_protect(struct connection *c, bool is_protected);

/* Returns the loop, which is the same from `begin` to `end` of an exchange. */
struct loop *connection_loop(const struct connection *c);

/* Queues the response. `headers` has complete lines of at most RESPONSE_MAX_HEADERS_BYTES, and is copied. The body is
 * borrowed until `end`. */
void connection_respond(struct connection *c, unsigned status, mesh_bytes headers, mesh_bytes body);

/* Takes over the stream with stream_switch. `unread` is borrowed input that followed the request. If the connection has
 * closed instead, the stream is NULL. */
typedef void (*connection_upgrade_fn)(void *context, struct stream *stream, mesh_bytes unread);

/* In place of connection_respond: queues the response 101. Once that is sent, the connection ends without closing its
 * stream. `upgraded` is called exactly once. */
void connection_upgrade(struct connection *c, mesh_bytes headers, connection_upgrade_fn upgraded, void *context);

/* Suspends the request, without a deadline, until any thread calls connection_wake exactly once. Then `run` is called
 * again, or `end` if the connection has failed. */
void connection_hold(struct connection *c);
void connection_wake(struct connection *c);

/* After connection_hold, makes the service learn if the client hangs up. It does nothing unless the port evicts. */
void connection_watch(struct connection *c);

#endif
