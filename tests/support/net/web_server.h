/* An HTTP/1.1 server on 127.0.0.1 for tests of clients. Each connection has a thread, which reads a request and calls
 * the test's script. The script writes any bytes, at any pace; when it returns, the thread reads the next request. */
#ifndef TESTS_SUPPORT_NET_WEB_SERVER_H
#define TESTS_SUPPORT_NET_WEB_SERVER_H

#include <stdbool.h>

#include <mesh/bytes.h>

struct web_peer;
struct web_server;

/* A request that the server has received. It stays valid until the server stops. */
struct web_seen {
    unsigned number;  /* the index among all requests of the server, from 0 */
    const char *path; /* includes the query */
    const char *head; /* the bytes as sent, from the request line to the empty line */
    mesh_bytes body;  /* the request's body, followed by a NUL */
};

/* Scripts run concurrently, and must not use cmocka's assertions. */
typedef void web_script(struct web_peer *peer, const struct web_seen *request, void *context);

/* These start a server. The files are NULL for plain HTTP. With client_ca_file, a client needs a certificate. */
struct web_server *web_server_start(web_script *script, void *context);
struct web_server *web_server_start_tls(web_script *script, void *context, const char *cert_file, const char *key_file,
                                        const char *client_ca_file);

/* Cuts the connections, ends the waits of scripts, and frees the server. */
void web_server_stop(struct web_server *server);

unsigned web_server_port(const struct web_server *server);
const char *web_server_url(const struct web_server *server); /* such as "http://127.0.0.1:1234" */
unsigned web_server_connections(struct web_server *server);  /* counts the connections accepted so far */
unsigned web_server_requests(struct web_server *server);

/* Waits for the request with this number, and fails the test after a minute. */
const struct web_seen *web_server_await(struct web_server *server, unsigned number);

/* Opens all gates up to this one. They are numbered from 1, and stay open. */
void web_server_open_gate(struct web_server *server, unsigned gate);

/* Scripts call the following functions. They return false if the connection or the server has ended. `headers` are
 * lines that end in CRLF, or "". */
bool web_peer_send(struct web_peer *peer, mesh_bytes bytes);
bool web_peer_reply(struct web_peer *peer, unsigned status, const char *headers, mesh_bytes body);
bool web_peer_begin_chunks(struct web_peer *peer, unsigned status, const char *headers);
bool web_peer_chunk(struct web_peer *peer, mesh_bytes bytes); /* an empty chunk ends the body */
bool web_peer_await_gate(struct web_peer *peer, unsigned gate);
/* Waits for `ms`, or until the connection ends. With -1, it waits only for the latter. */
void web_peer_delay(struct web_peer *peer, int ms);
void web_peer_cut(struct web_peer *peer);
void web_peer_close_tls(struct web_peer *peer); /* sends close_notify, and leaves the TCP connection open */

#endif
