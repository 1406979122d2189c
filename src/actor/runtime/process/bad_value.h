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

/* Whether the error rc may be due to a client's invalid value. rc comes from m's handler or, if m is NULL, from a
 * step's save. If so, it logs the failure, and the caller must free c->self.reason. If m came from a client or was
 * rolled back, it also builds the error reply in *refusal. */
bool bad_value_explains(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal);

/* If bad_value_explains accepts rc, fails only the message m, cancels any requested stop or checkpoint, and returns
 * true. For non-durable processes only. */
bool bad_value_fail_message(struct coroutine *c, struct message *m, int rc);

#endif
