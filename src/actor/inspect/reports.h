/* The reports of mesh/stats.h that the runtime computes on demand. */
#ifndef ACTOR_INSPECT_REPORTS_H
#define ACTOR_INSPECT_REPORTS_H

#include <mesh/stats.h>

struct runtime;

/* ---- waiting.c: the suspended handlers and tasks, and the call, task or blocking job that each one waits for ---- */

/* The time limit for a worker's response. A worker with an overrunning handler gets a new thread within about 10 ms,
 * unless the thread limit is reached. */
enum { WAITING_TIMEOUT_MS = 5000 };

/* Returns the report in one allocation, which the caller frees. Blocks the thread, so a handler must call it through
 * task_blocking. Errors: MESH_ENOMEM, MESH_ETIMEOUT. */
int waiting_list(struct runtime *rt, mesh_waits **waits);

/* Returns the capability that belongs to the `module` or `on_module` of a listed wait; NULL if `module` is NULL. */
const char *waiting_capability_of(const char *module);

/* Calls `visit` for each suspended process with a non-empty mailbox. Blocks and fails like waiting_list. */
int waiting_mailboxes(struct runtime *rt, void (*visit)(void *context, uint64_t number, uint32_t messages),
                      void *context);

/* ---- busiest.c: the processes with high CPU use, a long mailbox, or a handler that does not return ---- */

/* Returns the report in one allocation, which the caller frees. Blocks and fails like waiting_list. */
int busiest_list(struct runtime *rt, mesh_busy_processes **busy);

/* ---- module_stats.c: messages, errors and handler times by capability and module ---- */

/* Returns the report of mesh_module_stats_read in one allocation, which the caller frees. Any thread that holds no lock
 * of the runtime. Errors: MESH_ENOMEM. */
int module_stats_list(struct runtime *rt, mesh_module_stats_list **list);

/* Totals the errors of a node for its overviews. Those of stats_has_counter count on the node that causes them, and
 * all others on the sender's, so each counts once in a cluster. Threads and errors as for module_stats_list. */
int module_stats_total_errors(struct runtime *rt, uint64_t *total);

#endif
