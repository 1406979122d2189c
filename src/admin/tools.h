/* What monitoring tools ask of every node of a BEAM cluster, answered with what is true of this one.
 *
 * LiveDashboard, observer, etop, recon and people at a shell call functions by rpc, on all nodes alike: of the module
 * erlang, of Elixir's Process, of code and ets, and of modules of their own that a BEAM loads. A C node runs none of
 * those; it answers in their place, so that it has its page beside the others. docs/operating.md says what is shown.
 *
 *     tools.c             the table of all these functions, and how they are run
 *     tools_fixed.c       those that have one answer: what a C node has not
 *     tools_code.c        which modules and functions there are
 *     tools_numbers.c     memory, statistics and system_info
 *     tools_names.c       nodes, names and times
 *     tools_processes.c   processes: who lives, and what is known of them
 *     tools_states.c      their states, and applications
 *     tools_dashboard.c   Phoenix LiveDashboard
 *     tools_machine.c     the machine, for that
 *     tools_observer.c    observer and etop; tools_feed.c keeps its charts going
 *
 * They only read. Of processes that a peer may not call (node/services/rights.h) it sees nothing. What a program
 * exports comes first: it may have functions by the same names. No atom of an answer comes from an id. What walks
 * through processes runs on a helper thread, and its answer is bounded: TOOLS_PROCESSES_MAX. */
#ifndef ADMIN_TOOLS_H
#define ADMIN_TOOLS_H

#include <mesh/node.h>

#include "otp/spawn.h"

struct functions;
struct tools;

enum { TOOLS_PROCESSES_MAX = 10000 };

/* What they need of the layer above. Called under the lock of the services, or on any thread without. */
struct tools_sources {
    void *context;
    /* The nodes that are connected: those that others see, or the hidden ones as well. */
    int (*nodes)(void *context, bool hidden, mesh_names **names);
    /* Bytes that have come and gone over the links. */
    void (*traffic)(void *context, uint64_t *in, uint64_t *out);
    /* The number of the pid that the caller was told for what runs now. Only under the lock. */
    uint64_t (*self)(void *context);
};

/* f runs what takes longer, and outlives them. */
struct tools *tools_create(struct functions *f, const struct tools_sources *sources);

/* The table, valid as long as the tools. */
const struct spawn_function *tools_table(const struct tools *t, size_t *count);

/* A message has come to the pid of a call, or (no bytes) an exit signal. Under the lock of the services, as the next.
 */
void tools_told(struct tools *t, mesh_bytes peer, uint64_t number, mesh_term message);
void tools_peer_down(struct tools *t, mesh_bytes peer);

/* Elixir's Process.whereis, [Name]: a pid or nil. */
enum spawn_outcome tools_whereis(struct tools *t, const struct spawn_call *call, mesh_buf *result);

/* When the runtime has stopped. NULL is allowed. */
void tools_destroy(struct tools *t);

#endif
