/* Inspection of live local processes for operators. It neither activates a process nor runs its message handlers. */
#ifndef NODE_ADMIN_LIVE_PROCESS_H
#define NODE_ADMIN_LIVE_PROCESS_H

#include <mesh/module.h>
#include <mesh/term.h>

#include "node/admin/arguments.h"

struct runtime;

struct live_process {
    bool alive;
    bool busy;         /* the process has not replied in time: a handler is running or suspended */
    uint64_t since_ms; /* activation time in Unix milliseconds; 0 if unknown */
    mesh_buf state;    /* the current state, empty if unknown; the caller always frees it */
};

/* Sends a system message (actor/runtime/process/sys.c) to a process and blocks for the reply, which replaces the
 * buffer's content. Errors: MESH_ENOPROCESS, MESH_ETIMEOUT (the process is busy), MESH_ENOMEM. */
int live_send_query(struct runtime *rt, uint64_t number, mesh_term request, uint32_t timeout_ms, mesh_buf *answer);

/* Queries the state of a process. Blocks briefly. */
void live_inspect(struct runtime *rt, const struct process_argument *process, struct live_process *live);

/* Returns the pid number of a live local process, or 0. */
uint64_t live_number(struct runtime *rt, const mesh_store_key *key);

enum { LIVE_MEASURE_MAX = 128 };

/* Gets the snapshot sizes of up to LIVE_MEASURE_MAX processes in parallel. Blocks briefly; a process that does not
 * reply in time gets size 0. */
void live_measure(struct runtime *rt, const uint64_t *numbers, size_t count, uint64_t *bytes);

/* Logs that an operator ended a process, and by which function. */
void live_log_end(struct runtime *rt, const struct process_argument *process, const char *how);

#endif
