/* Calls by HTTP: a node answers POST /call/CAPABILITY/MODULE/ID and POST /cast/... with JSON (convert.h), and GET
 * /metrics, /stats, /health, /live and the dashboard (visit.c). docs/http.md has what clients see.
 *
 * One thread accepts (listener.h), and one, libmicrohttpd's, reads and answers; a call that waits holds its connection
 * and no thread. Who may hold what is bounded: connections, bytes of head and body, and the time to send a request or
 * read an answer. A connection too many is told so, and those for which there is no room even for that are closed at
 * once.
 *
 * The server outlives the node's use of it, in this order: http_start, http_ready; then http_drain (calls go on, and
 * /health says that others are to be asked), http_close (no call begins any more), http_await_calls, the node's
 * stop, which fails the calls that are still pending, and http_stop. All from one thread. */
#ifndef HTTP_SERVER_H
#define HTTP_SERVER_H

#include <mesh/node.h>

#include "http/endpoint.h"

enum {
    HTTP_MAX_CONNECTIONS = 1024,      /* and half of the files that the process may have open */
    HTTP_SPARE_CONNECTIONS = 64,      /* beyond these, to be told 503 */
    HTTP_MAX_HEAD_BYTES = 32768,      /* also of the path */
    HTTP_MAX_BODIES_BYTES = 64 << 20, /* of all bodies together that are being received */
    HTTP_IDLE_S = 90,     /* a connection is kept so long for the next request: longer than proxies keep theirs */
    HTTP_SLOW_MS = 30000, /* it is closed when its request or answer takes so long, however often something comes */
};

struct http_server;

struct http_options {
    struct endpoint endpoint;
    const char *token;        /* asked for but by /health, /live and the page; NULL: nobody is asked. Copied */
    const char *read_token;   /* shown by those who may read, and change nothing; NULL: there is none. Copied */
    const char *const *hosts; /* names by which clients ask for this server, beside localhost; not copied */
    size_t host_count;
    const char *dashboard_of; /* NULL, or a node: only the dashboard is served, for the cluster of that one. Copied */
    uint32_t max_connections; /* 0: HTTP_MAX_CONNECTIONS */
    uint32_t idle_s;          /* 0: HTTP_IDLE_S */
    uint32_t slow_ms;         /* 0: HTTP_SLOW_MS */
};

/* Listens, and answers with 503 what needs the node until http_ready. Signals that the caller blocks are blocked in its
 * thread. server: set on success; ended by http_stop. Errors: MESH_ESYSTEM, with a reason. */
int http_start(const struct http_options *options, mesh_node *node, struct http_server **server, mesh_reason *reason);

/* The port that it listens on: that of the endpoint, or where that is 0, the system's choice. */
uint16_t http_port(const struct http_server *server);

/* The node serves; the node is about to stop; the node must not be used any more, from when this returns. */
void http_ready(struct http_server *server);
void http_drain(struct http_server *server);
void http_close(struct http_server *server);

/* After http_close: waits until the pending calls have their replies, for timeout_ms at most. Returns how many have
 * not. */
size_t http_await_calls(struct http_server *server, uint32_t timeout_ms);

/* Ends connections that are too slow, and keeps house for the dashboard; to be called every second or so, until
 * http_close. */
void http_sweep(struct http_server *server);

/* How many connections were one too many, since the start. */
uint64_t http_turned_away(const struct http_server *server);

/* The errno for which accepting has paused since the last call, such as EMFILE, or 0. It resumes by itself. */
int http_take_shortage(struct http_server *server);

/* Lets answers that are under way end, for timeout_ms at most, closes all connections and frees the server. False when
 * calls still wait, as after a stop of the node that failed: the server then stays as it is. */
bool http_stop(struct http_server *server, uint32_t timeout_ms);

#endif
