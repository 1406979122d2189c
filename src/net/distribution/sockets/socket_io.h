/* Non-blocking, close-on-exec TCP sockets for IPv4 and IPv6. Functions that create a socket return its descriptor or a
 * negative errno. Thread-safe. */
#ifndef NET_DISTRIBUTION_SOCKETS_SOCKET_IO_H
#define NET_DISTRIBUTION_SOCKETS_SOCKET_IO_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include <mesh/bytes.h>

#include "base/util/threads/shortage.h"

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Parses a numeric address into *out, with the port. Returns false for anything else, such as a host name. */
bool socket_parse(const char *text, uint16_t port, union socket_address *out);

uint16_t socket_port_of(const union socket_address *address);
void socket_set_port(union socket_address *address, uint16_t port);

/* Returns a listening socket. Port 0 selects any free port. */
MUST_CHECK int socket_listen(const union socket_address *address);

/* Listens on all addresses: dual-stack if IPv6 is available, else IPv4 only. */
MUST_CHECK int socket_listen_all(uint16_t port);

/* Returns the socket's local port, or 0 after an error. */
uint16_t socket_port(int fd);

MUST_CHECK int socket_accept(int listener);

/* Starts connecting. When the socket becomes writable, socket_error returns 0 or a negative errno. */
MUST_CHECK int socket_connect(const union socket_address *to);
int socket_error(int fd);

/* Formats an address without its port. An IPv4-mapped address is printed as IPv4. */
#define SOCKET_TEXT_BYTES 46
void socket_text(const union socket_address *address, char text[SOCKET_TEXT_BYTES]);

bool socket_peer(int fd, union socket_address *out);

/* Whether the other end, whose address is `peer`, is on this machine. */
bool socket_is_local(int fd, const union socket_address *peer);

/* Configures a connection between nodes. Small packets are sent immediately. The kernel's send queue is kept short,
 * because nothing can overtake data there. Data unacknowledged for timeout_ms breaks the connection. */
void socket_tune(int fd, uint32_t timeout_ms);

/* Counts the written bytes that the peer's host has not acknowledged, even after a reset. A FIN counts as one. */
size_t socket_unacknowledged(int fd);

/* Whether the kernel has had to resend the oldest unacknowledged byte, or its probe of the peer's closed window. One
 * unanswered probe does not count, since Linux limits the rate of its answers. Also works after a reset. */
bool socket_is_retransmitting(int fd);

/* Whether the kernel has resent data three times without an acknowledgement. That takes about 1.5 s, and longer on a
 * slow route. A program that is merely paused or busy does not cause it. */
bool socket_is_stalled(int fd);

/* Sets whether the kernel probes an idle connection every second, which reveals that the other end has dropped it. */
void socket_keep_alive(int fd, bool on);

/* Resets the connection immediately, discarding unsent and unacknowledged data. Call before socket_close. */
void socket_abort(int fd);

/* Shuts the socket down and closes it. A forked child may share the descriptor, and close alone would then leave the
 * peer connected and the port in use. */
void socket_close(int fd);

/* These never block or raise SIGPIPE. They return the byte count or a negative errno; a read returns 0 at EOF. */
ssize_t socket_write(int fd, const mesh_bytes *segments, uint32_t count);
ssize_t socket_read(int fd, void *into, size_t size);

/* Reads one byte without removing it from the socket. Returns 1, 0 at EOF, or a negative errno. */
ssize_t socket_peek(int fd, uint8_t *byte);

#endif
