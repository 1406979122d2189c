/* An epmd (Erlang port mapper) for machines where none runs, as a state machine without I/O. The owner of the sockets
 * feeds in received bytes, writes the replies, and closes connections as instructed. Not thread-safe.
 *
 * A connection carries one request and closes after the reply, except for a registration, which lasts as long as its
 * connection. Only local clients may register or kill. Every other connection has a fixed deadline, so a silent or slow
 * client cannot tie up resources. */
#ifndef NET_DISTRIBUTION_EPMD_EPMD_SERVER_H
#define NET_DISTRIBUTION_EPMD_EPMD_SERVER_H

#include "net/distribution/epmd/epmd.h"

#define EPMD_NODES_MAX 1024   /* the most names that may be registered */
#define EPMD_WAITING_MAX 1024 /* the most open connections, apart from those of registered nodes */
#define EPMD_REQUEST_TIMEOUT_MS 5000

struct epmd_entry; /* a registered node */

struct epmd_server {
    struct epmd_entry *entries; /* the registered nodes, newest first */
    uint32_t count;
    uint32_t waiting;  /* the open connections that have not registered a node */
    uint32_t creation; /* the creation (incarnation number) for the next node that registers */
    uint16_t port;
};

struct epmd_conn {
    struct epmd_entry *entry; /* the node that this connection has registered, or NULL */
    uint64_t deadline_ms;
    size_t len; /* the bytes of the request that have arrived */
    bool local;
    bool done; /* the request was answered or refused */
    uint8_t request[2 + EPMD_REQUEST_MAX_BYTES];
};

/* The next step for the socket's owner. */
enum epmd_action {
    EPMD_WAIT,  /* keep reading */
    EPMD_CLOSE, /* write the reply, then close; *why is set if the request was refused */
    EPMD_KEEP,  /* write the reply, and keep the connection open while the node is registered */
    EPMD_STOP,  /* write the reply to a kill request, then stop the server */
};

/* Initializes an empty server. port is its own port, which it reports with the list of names. first_creation should be
 * random, so that a restarted node gets a new incarnation number even if its epmd was restarted or replaced too. */
void epmd_server_init(struct epmd_server *server, uint16_t port, uint32_t first_creation);

/* Frees the names. The server's connections need no teardown, and must not be used afterwards. */
void epmd_server_fini(struct epmd_server *server);

/* Initializes an accepted connection; `local` is whether the client is on this machine. Returns false if too many are
 * waiting: the caller then closes the socket without calling epmd_conn_closed. */
bool epmd_conn_open(struct epmd_server *server, struct epmd_conn *conn, bool local, uint64_t now_ms);

/* Processes received bytes, and appends any reply to out. Sets *why to REFUSAL_NONE or the reason for closing. */
enum epmd_action epmd_conn_feed(struct epmd_server *server, struct epmd_conn *conn, mesh_bytes in, uint64_t now_ms,
                                mesh_buf *out, enum refusal *why);

/* Whether the connection has missed its deadline and must be closed. Never true for a registration. */
bool epmd_conn_expired(const struct epmd_conn *conn, uint64_t now_ms);

/* Whether the connection is a registration. If so, sets *port, and *name, valid until the connection is closed. */
bool epmd_conn_registered(const struct epmd_conn *conn, mesh_bytes *name, uint16_t *port);

/* Removes the connection and its registration. Call once for each successful epmd_conn_open. */
void epmd_conn_closed(struct epmd_server *server, struct epmd_conn *conn);

#endif
