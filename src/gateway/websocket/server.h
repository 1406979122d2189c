/* The WebSockets of a node: they speak Phoenix Channels (message.h), and reach processes through one endpoint
 * (mesh/endpoint.h). docs/reference/sockets.md describes the protocol.
 *
 * A socket stays on the event loop of the HTTP connection that opened it. Several HTTP servers may share one ws_server.
 * One thread drives the lifecycle, in this order: ws_create, starting the HTTP servers, ws_sweep, optionally ws_drain,
 * ws_close, stopping the node, ws_await_calls, stopping the HTTP servers, ws_destroy. */
#ifndef GATEWAY_WEBSOCKET_SERVER_H
#define GATEWAY_WEBSOCKET_SERVER_H

#include <mesh/endpoint.h>

#include "gateway/http/refusal_log.h"
#include "gateway/http/subjects.h"
#include "gateway/routes/reply.h"
#include "gateway/routes/server.h"
#include "gateway/websocket/message.h"

struct ws_server;

/* Who is at the other end of a socket, and which topics they may join. The route that has authenticated the handshake
 * embeds this struct in its own, and passes it to ws_accept. It is constant from then on, and its functions run on the
 * socket's loop thread, so they must not block. */
struct ws_identity {
    mesh_identity who; /* passed to handlers; the sockets of a subject that is not empty count toward its limit */
    int64_t expires_s; /* the Unix time at which the socket is closed; 0: never */

    /* Asked before each join. NULL allows every topic. */
    bool (*may_join)(const struct ws_identity *identity, const struct ws_topic *topic);

    /* Asked at least every WS_RECHECK_MS; true closes the socket. May be NULL. */
    bool (*is_revoked)(const struct ws_identity *identity);

    /* Called once, at the socket's end or when ws_accept refuses it. May be NULL. */
    void (*release)(struct ws_identity *identity);
};

enum { WS_RECHECK_MS = 30000 };

/* X(enumerator, name in settings, refusals and metrics, default, maximum). The minimum is 1.
 * `make docs-tables` writes the rows and their comments into docs/reference/limits.md. */
#define WS_LIMITS(X)                                                                                                   \
    /* [Limits of sockets] Value: 100,000 per node, or the limit on open files minus 4,096 if that is less (a quarter  \
     * of it below 8,192)                                                                                              \
     * At the limit: A further socket is refused with 503 and `HTTP_SOCKETS`, unless a [heavier                        \
     * user](docs/reference/sockets.md#shares-of-sockets) loses a socket instead. */                                   \
    X(WS_LIMIT_SOCKETS, "max_sockets", 100000, 10000000) /* the default also leaves descriptors for other uses */      \
    /* [Limits of sockets] Value: 32 per subject and node                                                              \
     * At the limit: A further socket is refused with 429 and `HTTP_SOCKETS`. */                                       \
    X(WS_LIMIT_SUBJECT, "max_subject_sockets", 32, 10000000)                                                           \
    /* [Limits that shape a design] Value: 64 KiB per incoming WebSocket message; at most 1 MiB                        \
     * At the limit: The socket is closed. */                                                                          \
    X(WS_LIMIT_MESSAGE, "socket_message_bytes", 65536, 1048576)                                                        \
    /* [Limits of sockets] Value: 1 MiB unsent per socket, besides the current message                                 \
     * At the limit: The socket is not read, and is closed if [events outrun                                           \
     * it](docs/reference/sockets.md#slow-links). */                                                                   \
    X(WS_LIMIT_QUEUE, "socket_queue_bytes", 1048576, 1073741824)                                                       \
    /* [Limits of sockets] Value: 256 MiB of memory for the unsent messages of all sockets; a broadcast counts once    \
     * per thread                                                                                                      \
     * At the limit: Sockets of the users with the most memory are closed, and their unsent messages discarded. */     \
    X(WS_LIMIT_ALL_QUEUES, "socket_total_queue_bytes", 268435456, 4294967295U)                                         \
    /* [Limits of sockets] Value: 64 MiB of events that wait for one thread of the gateway, of which an eighth is a    \
     * [reserve](docs/reference/sockets.md#shares-of-sockets)                                                          \
     * At the limit: The joins that miss an event get `phx_error`. */                                                  \
    X(WS_LIMIT_BACKLOG, "socket_backlog_bytes", 67108864, 1073741824)                                                  \
    /* [Limits of sockets] Value: 128 joins per socket                                                                 \
     * At the limit: The join is refused. */                                                                           \
    X(WS_LIMIT_TOPICS, "socket_topics", 128, 4096)                                                                     \
    /* [Limits of sockets] Value: 8 unanswered joins and pushes per socket                                             \
     * At the limit: The socket is not read until one is answered. */                                                  \
    X(WS_LIMIT_CALLS, "socket_calls", 8, 4096)                                                                         \
    /* [Limits of sockets] Value: 100 messages and control frames a second. A burst may have two seconds' worth, plus  \
     * `socket_topics`.                                                                                                \
     * At the limit: Excess joins and pushes are refused. A flood at over five times the rate closes the socket. */    \
    X(WS_LIMIT_RATE, "socket_rate", 100, 10000000)                                                                     \
    /* [Limits of sockets] Value: 10 s to begin a request to the public port, and as long to finish it                 \
     * At the limit: The connection is closed. */                                                                      \
    X(WS_LIMIT_HANDSHAKE, "socket_handshake_ms", 10000, 3600000) /* enforced by the public listener */                 \
    /* [Limits of sockets] Value: 30 s until the socket's first accepted join                                          \
     * At the limit: The socket is closed. */                                                                          \
    X(WS_LIMIT_JOIN, "socket_join_ms", 30000, 86400000)                                                                \
    /* [Limits of sockets] Value: 60 s without input or [progress](docs/reference/sockets.md#slow-links)               \
     * At the limit: The socket is closed. It is pinged after two thirds of the time. */                               \
    X(WS_LIMIT_HEARTBEAT, "socket_heartbeat_ms", 60000, 86400000)

#define WS_LIMITS_ENUMERATOR(limit, name, standard, max) limit,
enum ws_limit { WS_LIMITS(WS_LIMITS_ENUMERATOR) WS_LIMITS_COUNT };

struct ws_options {
    uint32_t limits[WS_LIMITS_COUNT]; /* 0: the default; a value over the maximum is lowered to it */
};

/* The node is not used before the first socket is accepted. A failed allocation aborts. */
struct ws_server *ws_create(mesh_node *node, const struct ws_options *options);

/* Completes the handshake of a request that its route has authenticated, on the loop's thread and in place of
 * connection_respond. The node must be ready. Otherwise returns false with a refusal, which the caller sends. Takes
 * ownership of the identity in both cases. */
bool ws_accept(struct ws_server *server, struct connection *c, const struct http_request *request,
               struct ws_identity *identity, struct http_refusal *refusal);

/* Return a limit's value and name, count that it was reached, and return that count. Thread-safe. */
uint32_t ws_limit_value(const struct ws_server *server, enum ws_limit limit);
const char *ws_limit_name(enum ws_limit limit);
void ws_limit_reached(struct ws_server *server, enum ws_limit limit);
uint64_t ws_limit_count(const struct ws_server *server, enum ws_limit limit);

/* Whether reaching a limit is ordinary, and only counted: a pause for pending calls, or a client that has vanished. */
static inline bool ws_limit_is_routine(enum ws_limit limit)
{
    return limit == WS_LIMIT_CALLS || limit == WS_LIMIT_HEARTBEAT;
}

/* Returns the current numbers. peak is the most sockets since the previous call. Thread-safe. */
struct ws_usage {
    uint64_t sockets, joins, opened, peak;
};
struct ws_usage ws_take_usage(struct ws_server *server);

/* Returns the busiest subjects of the sockets and of the public port. */
struct subjects *ws_busiest(struct ws_server *server);

/* Returns the log of refusals, which the routes of both ports share. */
struct refusal_log *ws_refusals(struct ws_server *server);

/* Whether clients with a subject can come, or have come. The anonymous ones yield more at each level. */
enum ws_subjects { WS_SUBJECTS_NONE, WS_SUBJECTS_POSSIBLE, WS_SUBJECTS_SEEN };

/* Raises that level. Thread-safe for WS_SUBJECTS_SEEN; note the other before any port starts. */
void ws_note_subjects(struct ws_server *server, enum ws_subjects level);

/* Returns the number of open sockets. Thread-safe. */
size_t ws_count(const struct ws_server *server);

enum { WS_SOCKETS_PER_LOOP = 2048 };

/* Makes the loops check the deadlines that are due, and adds loops for many sockets. Call it about once a second, on
 * the thread that calls http_sweep. */
void ws_sweep(struct ws_server *server);

/* Refuses new sockets, and closes the open ones in batches, so that their clients do not all reconnect at once. A
 * socket gets the replies to its pending calls first. Returns when all are closed, or after timeout_ms. */
void ws_drain(struct ws_server *server, uint32_t timeout_ms);

/* Closes the remaining sockets and the endpoint. Afterwards the server starts no operation on the node. */
void ws_close(struct ws_server *server);

/* After ws_close, waits up to timeout_ms for the pending calls, and returns the number that remain. The HTTP servers
 * may be stopped only after it has returned 0. */
size_t ws_await_calls(struct ws_server *server, uint32_t timeout_ms);

void ws_destroy(struct ws_server *server);

#endif
