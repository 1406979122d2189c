/* Emulation of the functions that BEAM monitoring tools call on every node of a cluster.
 *
 * LiveDashboard, observer, etop, recon and shell users call erlang, Process, code, ets and their own modules by rpc. A
 * C node cannot run that code, so it implements these functions with its own data and appears in the tools like any
 * other node. docs/reference/elixir.md describes the result.
 *
 *      tools.c             the combined table, dispatch, and the calls that run until they are stopped
 *      tools_fixed.c       constant results for features that a C node lacks
 *      tools_code.c        module and function lookup
 *      tools_statistics.c  memory, statistics and system_info
 *      tools_names.c       nodes, registered names and time
 *      tools_processes.c   process lists and process_info
 *      tools_states.c      process states and applications
 *      tools_dashboard.c   Phoenix LiveDashboard
 *      tools_observer.c    observer and etop
 *
 * All functions are read-only. A peer sees only the processes that it may call (node/core/rights.h). An
 * application's export with the same name takes precedence. Ids are never turned into atoms. Process scans run on a
 * helper thread and return at most TOOLS_PROCESSES_MAX entries. */
#ifndef NODE_BEAM_TOOLS_TOOLS_H
#define NODE_BEAM_TOOLS_TOOLS_H

#include <mesh/node.h>

#include "net/otp/spawn.h"

struct functions;
struct tools;

enum { TOOLS_PROCESSES_MAX = 10000, FEEDS_MAX = 16 };

/* Callbacks into the layer above. They are called under the services' lock, or on any thread without it. */
struct tools_sources {
    void *context;
    /* Lists the connected visible nodes, and the hidden ones if requested. */
    int (*nodes)(void *context, bool hidden, mesh_names **names);
    /* Returns the bytes received and sent on all links. */
    void (*traffic)(void *context, uint64_t *in, uint64_t *out);
    /* Returns the pid number of the current call. Only called under the lock. */
    uint64_t (*self)(void *context);
};

/* Creates the tool functions. `f` runs the slow ones, and must outlive the result. */
struct tools *tools_create(struct functions *f, const struct tools_sources *sources);

/* Returns the table, which is valid until tools_destroy. */
const struct spawn_function *tools_table(const struct tools *t, size_t *count);

/* These handle a message to a call's pid (empty for an exit signal), and the end of a peer's link. Both require the
 * services' lock. */
void tools_on_message(struct tools *t, mesh_bytes peer, uint64_t number, mesh_term message);
void tools_peer_down(struct tools *t, mesh_bytes peer);

/* Implements Elixir's Process.whereis(Name), which returns a pid or nil. */
enum spawn_outcome tools_whereis(struct tools *t, const struct spawn_call *call, mesh_buf *result);

/* Call after the runtime has stopped. Accepts NULL. */
void tools_destroy(struct tools *t);

#endif
