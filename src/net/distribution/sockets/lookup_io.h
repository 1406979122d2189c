/* Asynchronous lookup of a host's addresses, on a libuv loop. Runs on the loop's thread.
 *
 * All lookups of one host in the program share the resolver's answer. While the resolver is slow or fails, a lookup
 * gives the host's last known addresses. This machine's own name works even if it does not resolve. */
#ifndef NET_DISTRIBUTION_SOCKETS_LOOKUP_IO_H
#define NET_DISTRIBUTION_SOCKETS_LOOKUP_IO_H

#include <uv.h>

#include "net/distribution/sockets/socket_io.h"

enum { LOOKUP_TIMEOUT_MS = 30000, LOOKUP_ADDRESSES_MAX = 8 };

struct lookup;

/* A host's addresses, in the order in which to try them. Their ports are 0. */
struct lookup_addresses {
    union socket_address list[LOOKUP_ADDRESSES_MAX];
    unsigned count;
};

struct lookup_fns {
    /* Called once from uv_run, unless cancelled. error is 0 if there is an address. Otherwise it is UV_EAI_NONAME or
     * UV_EAI_NODATA (no such host), UV_EAI_AGAIN or UV_EAI_FAIL (the resolver failed, or the time ran out), or a
     * shortage of descriptors. addresses is valid during the call. */
    void (*found)(void *context, int error, const struct lookup_addresses *addresses);

    /* Always called last, after the lookup has been freed. */
    void (*closed)(void *context);
};

/* Returns whether host is a numeric address, which needs no lookup. Only then it sets *out. */
bool lookup_parse(const char *host, struct lookup_addresses *out);

/* Starts looking up a name or an address; fns must outlive the lookup. Only a few untrusted names are resolved at a
 * time, and the others wait. Never fails or calls back synchronously. */
struct lookup *lookup_start(uv_loop_t *loop, const char *host, bool untrusted, const struct lookup_fns *fns,
                            void *context);

/* Abandons the lookup without waiting for the resolver. Must not be called after `found`. */
void lookup_cancel(struct lookup *l);

#endif
