/* Keeps a node registered with the local epmd (Erlang port mapper), reconnecting with back-off. If no epmd runs, it
 * starts one inside this process (epmd_server_io.h), whereas `erl` and `mesh run` start a separate program. When the
 * node with the embedded epmd exits, another node takes over. Runs on the loop's thread. */
#ifndef NET_DISTRIBUTION_EPMD_EPMD_REGISTER_IO_H
#define NET_DISTRIBUTION_EPMD_EPMD_REGISTER_IO_H

#include <uv.h>

#include "base/util/log/log.h"
#include "net/distribution/epmd/epmd.h"

#define EPMD_RETRY_MIN_MS 50u
#define EPMD_RETRY_MAX_MS 5000u

struct epmd_registration;

struct epmd_register_options {
    mesh_bytes alive; /* the name before the @; must satisfy names_valid_alive */
    uint16_t port;    /* the node's listening port */
    bool hidden;
    uint16_t epmd_port;
    bool serve;            /* start an epmd if none runs */
    const char *addresses; /* where an embedded epmd listens, in the format of ERL_EPMD_ADDRESS; NULL: everywhere */
    struct logger *logger; /* the logger of an embedded epmd; must outlive the registration */
};

struct epmd_register_fns {
    /* Called after each successful registration. */
    void (*registered)(void *context, uint32_t creation);

    /* The first registration failed permanently. error is a negative errno: -EEXIST if another node has this name. The
     * owner must still call epmd_register_stop. */
    void (*failed)(void *context, int error);

    /* The registration was lost or could not be renewed, and will be retried. error is a negative errno. */
    void (*lost)(void *context, int error);

    /* Called last, after the registration has been freed. */
    void (*closed)(void *context);
};

/* Copies the options; fns must outlive the registration. Never fails or calls back synchronously. */
struct epmd_registration *epmd_register_start(uv_loop_t *loop, const struct epmd_register_options *options,
                                              const struct epmd_register_fns *fns, void *context);

/* Ends the registration and stops the embedded epmd, if any. Call once. */
void epmd_register_stop(struct epmd_registration *r);

#endif
