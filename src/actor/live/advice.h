/* The hazard of an event or a reply that is no object, which many clients cannot read.
 *
 * It is checked on a reloadable node that checks its handlers, as in `mesh dev`. There two hooks wrap those of serve.h,
 * so the calls of other nodes pay nothing. The functions are thread-safe. */
#ifndef ACTOR_LIVE_ADVICE_H
#define ACTOR_LIVE_ADVICE_H

#include <mesh/term.h>

struct class;
struct runtime;

/* Runs after the hooks of serve.h are installed. */
void advice_init(struct runtime *rt);

/* Checks a valid payload, if the node does so. class may be NULL. kind: "event" or "reply". */
void advice_check(struct runtime *rt, const struct class *class, const char *kind, mesh_bytes name, mesh_term payload);

#endif
