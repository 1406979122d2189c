/* Detects failures that a client's bad value has caused. Runs on the process's coroutine. */
#ifndef ACTOR_RUNTIME_PROCESS_BAD_VALUE_H
#define ACTOR_RUNTIME_PROCESS_BAD_VALUE_H

#include <stdbool.h>

#include <mesh/term.h>

struct coroutine;
struct message;

/* Whether the error rc may be due to a client's invalid value. rc comes from m's handler or, if m is NULL, from a
 * step's save. A durable roll-back counts too. If so, it logs the failure, builds the error reply in *refusal, and the
 * caller must free c->self.reason. */
bool bad_value_explains(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal);

#endif
