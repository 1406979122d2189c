/* Access to epmd, the Erlang port mapper, for administration tools such as the `mesh` program. */
#ifndef MESH_ADMIN_H
#define MESH_ADMIN_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/error.h>
#include <mesh/export.h>
#include <mesh/log.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Options for mesh_epmd_run. Set size to sizeof(mesh_epmd_options). A field left 0 or NULL takes its default. */
typedef struct mesh_epmd_options {
    size_t size;
    /* Comma-separated IPv4 or IPv6 addresses to listen on. 127.0.0.1, where nodes register, is always added. Default:
     * all of this machine's addresses. */
    const char *address;
    uint16_t port;            /* TCP port to listen on; default 4369 */
    mesh_log_fn log;          /* log callback; default: text lines on standard error */
    void *log_context;        /* first argument of the log callback */
    mesh_log_level log_level; /* least severe level that is logged; default MESH_LOG_INFO */
} mesh_epmd_options;

/* Runs an Erlang port mapper (epmd), the service that maps the node names of this machine to their ports. Blocks until
 * the program receives SIGTERM or SIGINT, for which it installs handlers meanwhile, or until `epmd -kill`. Only this
 * machine can register names; any host can look them up. The log callback runs on a thread of the library.
 * options: NULL for the defaults.
 * reason: may be NULL; receives an explanation if listening fails.
 * Errors: MESH_EINVAL (wrong size field, invalid log level or address), MESH_ESYSTEM (cannot listen, usually because
 * another epmd is running).
 * Source: erl_dist_protocol(3), "EPMD Protocol". */
MESH_API int mesh_epmd_run(const mesh_epmd_options *options, mesh_reason *reason);

/* Asks a machine's epmd for its registered nodes, and returns the part of each name before the @. Entries that are not
 * valid node names are skipped. Blocks the thread for a few seconds at most.
 * host: a host name or address; NULL for this machine.
 * port: epmd's port; 0 for ERL_EPMD_PORT, or else 4369.
 * names: receives the list, which the caller frees with mesh_names_free.
 * reason: may be NULL; receives an explanation on failure.
 * Errors: MESH_EINVAL (names is NULL, or ERL_EPMD_PORT is not a port number), MESH_ESYSTEM (no valid reply from epmd).
 * In Elixir: :net_adm.names/1. */
MESH_API int mesh_epmd_names(const char *host, uint16_t port, mesh_names **names, mesh_reason *reason);

#ifdef __cplusplus
}
#endif

#endif
