/* Fan-out: sends one info (a plain message, for handle_info) to many local processes, and copies a large payload only
 * once. */
#ifndef RUNTIME_FANOUT_H
#define RUNTIME_FANOUT_H

#include <stdint.h>

#include <mesh/term.h>

struct runtime;
struct worker;

/* Sends to the processes with these numbers. Skips those that have ended, and counts a drop for full mailboxes. w: the
 * running worker, entered, or NULL. After MESH_ENOMEM, some may have received it. */
int fanout_push(struct runtime *rt, struct worker *w, const uint64_t *to, uint32_t count, mesh_term message);

/* fanout_push for user code on any thread. A long fan-out does not hold up the worker. */
int fanout_send(struct runtime *rt, const uint64_t *to, uint32_t count, mesh_term message);

#endif
