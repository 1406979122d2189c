/* Detects that a handler has failed because of a bad value from a client, such as an empty id.
 *
 * Such a failure refuses only that message, or one client could crash a process for all others. A durable process
 * undoes the step, and any other process keeps what the handler has changed. A durable handler can request the same
 * treatment with mesh_roll_back. The functions run on the process's coroutine. */
#ifndef ACTOR_RUNTIME_PROCESS_BAD_VALUE_H
#define ACTOR_RUNTIME_PROCESS_BAD_VALUE_H

#include <stdbool.h>

#include <mesh/term.h>

struct coroutine;
struct message;

/* Whether a client's value may have caused the error rc of m's handler (or, if m is NULL, of a step's save). If so,
 * logs the failure, and builds the error reply in *refusal if m came from a client or is rolled back. The caller must
 * then free c->self.reason. */
bool bad_value_explains(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal);

/* If bad_value_explains the error, fails m, cancels its handler's requests and returns true. Non-durable only. */
bool bad_value_fail_message(struct coroutine *c, struct message *m, int rc);

#endif
