/* Pending output of a durable process: its casts and signals are copied into its gate (gate.h), and sent when their
 * step is saved. They are dropped silently if the receiver is gone by then, and with a count if its mailbox or link is
 * full.
 *
 * The process's handler calls these functions, in a step. It may be an overrunning handler. */
#ifndef ACTOR_DURABLE_PENDING_OUTPUT_H
#define ACTOR_DURABLE_PENDING_OUTPUT_H

#include <mesh/call.h>

struct call_server;
struct coroutine;
struct dispatch;
struct gate;
struct runtime;
struct signal;
struct worker;

/* Implements mesh_cast. w: the running worker or NULL. Errors: those of runtime_class, and MESH_ENOMEM. */
int output_cast(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request);

/* Implements a cast to a server. Errors: MESH_ENOMEM. */
int output_server_cast(struct coroutine *c, const struct call_server *to);

/* Implements mesh_send and mesh_exit, to a local or remote pid. Errors: MESH_ENOMEM. */
int output_signal(struct coroutine *c, const mesh_pid *pid, const struct signal *signal);

/* Whether a finished step may have unsent output for the receiver of a call, which must then wait for it. */
bool output_may_precede(const struct gate *g, const struct dispatch *call);

#endif
