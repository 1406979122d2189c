/* The fast path of a cast: a short term, with no init_arg or trace, to a local process that has a hint.
 *
 * It needs no struct route, and no message if the term joins a pack. It refuses nothing: whenever a limit or a move may
 * matter, it leaves the cast to route_to_id. */
#ifndef ACTOR_RUNTIME_ROUTING_ROUTE_CAST_H
#define ACTOR_RUNTIME_ROUTING_ROUTE_CAST_H

#include <stdbool.h>

#include <mesh/call.h>

struct runtime;
struct worker;

/* Casts a term of 1 to MESSAGE_INLINE bytes to `to`, or returns false without effect. home: the worker of the sending
 * handler or task. w: the same worker, after worker_enter, or NULL if the watchdog has moved it to another thread. */
bool route_cast(struct runtime *rt, struct worker *w, struct worker *home, const mesh_request *to, mesh_bytes term);

#endif
