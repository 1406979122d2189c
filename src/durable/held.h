/* Casts and messages that the handler of a durable process gives out: copied, and sent when its gate lets them out.
 * All are called by that handler, late or not, with c->gate set. Nobody is told if the receiver has gone by then. */
#ifndef DURABLE_HELD_H
#define DURABLE_HELD_H

#include <mesh/call.h>

struct call_server;
struct coroutine;
struct runtime;
struct signal;
struct worker;

/* mesh_cast. w: the running worker or NULL. Errors of runtime_class, and MESH_ENOMEM. */
int held_cast(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request);

/* A cast to a server. MESH_ENOMEM. */
int held_server_cast(struct coroutine *c, const struct call_server *to);

/* mesh_send and mesh_exit, to a process of any node. MESH_ENOMEM. */
int held_signal(struct coroutine *c, const mesh_pid *pid, const struct signal *signal);

#endif
