/* Detects a handler that has failed because of a value from a client, such as an empty id.
 *
 * Such a failure ends only its message, or one client could crash a process for all others. A durable process undoes
 * the step, and any other continues with what the handler has changed. A durable handler asks for the same with
 * mesh_roll_back. Runs on the process's coroutine. */
#ifndef ACTOR_RUNTIME_PROCESS_BAD_VALUE_H
#define ACTOR_RUNTIME_PROCESS_BAD_VALUE_H

#include <stdbool.h>

#include <mesh/term.h>

struct coroutine;
struct message;

/* Whether a client's value may have caused the error rc of m's handler (of a step's save, if m is NULL). If so, logs
 * it, and builds *refusal if m is a client's own message or is rolled back. The caller drops c->self.reason. */
bool bad_value_explains(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal);

/* For a non-durable process: if bad_value_explains, answers m and cancels the handler's requests. */
bool bad_value_fail_message(struct coroutine *c, struct message *m, int rc);

#endif
