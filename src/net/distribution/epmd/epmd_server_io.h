/* Runs the embedded epmd (Erlang port mapper, epmd_server.h) on a libuv loop: that of a node (epmd_register_io.h) or of
 * a standalone program (mesh/admin.h). All calls are on the loop's thread. Start, stop and registrations are logged at
 * MESH_LOG_INFO, and refused requests at MESH_LOG_WARN, rate-limited. */
#ifndef NET_DISTRIBUTION_EPMD_EPMD_SERVER_IO_H
#define NET_DISTRIBUTION_EPMD_EPMD_SERVER_IO_H

#include <uv.h>

#include "base/util/log/log.h"
#include "net/distribution/epmd/epmd_server.h"

#define EPMD_ADDRESSES_MAX 8 /* the most addresses that a server listens on */

struct epmd_io;

struct epmd_io_options {
    /* Listening addresses in the format of ERL_EPMD_ADDRESS, such as "10.0.0.1,fd00::1". The loopback address is always
     * added, because local nodes register there. NULL or empty: all addresses. */
    const char *addresses;
    uint16_t port;         /* the port to listen on; 0: any free port */
    struct logger *logger; /* the logger, which must outlive the server */

    /* Called on a local `epmd -kill`. The server runs until epmd_io_stop, which the callback may call. May be NULL. */
    void (*killed)(void *context);
    void *context;
};

/* Starts listening; options is not retained. Returns 0 or a libuv error, such as UV_EINVAL for an invalid address or
 * too many, and UV_EADDRINUSE if another epmd runs. After an error no socket is open. */
int epmd_io_start(uv_loop_t *loop, const struct epmd_io_options *options, struct epmd_io **out);

/* Opens a local connection to the server without TCP. Returns a non-blocking socket, or a negative errno. */
int epmd_io_connect(struct epmd_io *io);

/* Immediately closes the listeners and all connections, which ends all registrations. The next loop iteration frees the
 * server and then calls stopped (may be NULL). Call once. */
void epmd_io_stop(struct epmd_io *io, void (*stopped)(void *context), void *context);

#endif
