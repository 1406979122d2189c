/* A single query to an epmd (Erlang port mapper): connect, send the request, and read until EOF. Time and reply size
 * are bounded. Runs on the loop's thread. */
#ifndef NET_DISTRIBUTION_EPMD_EPMD_QUERY_IO_H
#define NET_DISTRIBUTION_EPMD_EPMD_QUERY_IO_H

#include <uv.h>

#include "net/distribution/epmd/epmd.h"
#include "net/distribution/sockets/lookup_io.h"

/* Timeout for the whole query, however many addresses the host has. It starts after the lookup of a host name. */
#define EPMD_QUERY_MS 3000u

struct epmd_query;

struct epmd_query_fns {
    /* Called once from uv_run, unless cancelled. error is 0, a negative errno, or UV_EAI_* after a failed lookup. On
     * success, reply is everything that epmd sent. reply is valid during the call. */
    void (*answered)(void *context, int error, mesh_bytes reply);

    /* Always called last, after the query has been freed. */
    void (*closed)(void *context);
};

/* Looks up the port of the node `alive` (names_valid_alive), or all names if that is empty. host is a name or an
 * address; fns must outlive the query. Never fails or calls back synchronously. */
struct epmd_query *epmd_query_start(uv_loop_t *loop, const char *host, uint16_t port, mesh_bytes alive,
                                    const struct epmd_query_fns *fns, void *context);

/* Starts a query as epmd_query_start does, but at addresses that are already known. */
struct epmd_query *epmd_query_start_at(uv_loop_t *loop, const struct lookup_addresses *addresses, uint16_t port,
                                       mesh_bytes alive, const struct epmd_query_fns *fns, void *context);

/* Closes the connection immediately, so that `answered` is never called. Must not be called after `answered`. */
void epmd_query_cancel(struct epmd_query *q);

#endif
