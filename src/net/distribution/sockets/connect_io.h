/* Asynchronous TCP connect on a libuv loop. Tries the addresses of a host in order, until one connects.
 * An attempt that is unanswered after 250 ms continues beside the next one (RFC 8305). Every 2 s it gets a fresh
 * socket beside it, so that the end of an outage is noticed within a second.
 *
 * The caller enforces any timeout. Runs on the loop's thread. */
#ifndef NET_DISTRIBUTION_SOCKETS_CONNECT_IO_H
#define NET_DISTRIBUTION_SOCKETS_CONNECT_IO_H

#include <uv.h>

#include "net/distribution/sockets/lookup_io.h"

struct connector;

struct connect_fns {
    /* Called once from uv_run, unless cancelled. fd is a connected socket that the callback owns, or a negative errno.
     * address is the socket's remote address, valid during the call. */
    void (*connected)(void *context, int fd, const union socket_address *address);

    /* Always called last, after the connector has been freed. */
    void (*closed)(void *context);
};

/* Starts connecting to one of the addresses, of which there must be at least one. fns must outlive the connector. Never
 * fails or calls back synchronously. */
struct connector *connect_start(uv_loop_t *loop, const struct lookup_addresses *addresses, uint16_t port,
                                const struct connect_fns *fns, void *context);

/* Starts connecting to a single address, which includes the port. */
struct connector *connect_start_to(uv_loop_t *loop, const union socket_address *address, const struct connect_fns *fns,
                                   void *context);

/* Abandons the attempt; `closed` still follows. Must not be called after `connected`. */
void connect_cancel(struct connector *c);

#endif
