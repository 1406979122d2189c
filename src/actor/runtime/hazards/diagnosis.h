/* The diagnosis of a failed callback, for the log: its method, and the function whose error it has passed on.
 *
 * The exit reason has neither, because callers match on it. Both are kept in the coroutine, and are valid as long as
 * the requests of the message say so. A callback that succeeds pays nothing. Runs on the process's coroutine. */
#ifndef ACTOR_RUNTIME_HAZARDS_DIAGNOSIS_H
#define ACTOR_RUNTIME_HAZARDS_DIAGNOSIS_H

#include "actor/runtime/scheduler/coroutine.h"

struct log_limit;

/* Records the method that a message names, or else the callback's name. message may be empty. */
void diagnosis_note_method(struct coroutine *c, const char *callback, mesh_term message);

/* The same after the callback has returned the error rc. */
void diagnosis_note_failure(struct coroutine *c, const char *callback, mesh_term message, int rc);

/* Returns the recorded method, or an empty name. Before a failure, only a node that checks its handlers has one. */
mesh_bytes diagnosis_method(const struct coroutine *c);

/* Records why a public function, whose name is a literal, fails in the calling process, if there is one. An empty
 * explanation stands for the error's description. Returns error. Any thread. */
__attribute__((format(printf, 3, 4))) int diagnosis_explain(const char *function, int error, const char *format, ...);

/* Passes on the result of a public function. After an error it records the function, and reports the hazard of a call
 * in terminate. The second is for functions that need a durable process. Any thread. */
int diagnosis_result(const char *function, int rc);
int diagnosis_durable_result(const char *function, int rc);

/* The same for a post, a reminder or a table write, whose error also fails a typed method: typed/scratch.h. */
int diagnosis_effect_result(const char *function, int rc);

/* Pass on an error that was recorded for a request, which may be NULL. They report the hazard of one that is invalid,
 * or of a cast or a post without a receiver. Any thread. */
int diagnosis_check_request(const mesh_request *r, int rc);
int diagnosis_check_receiver(const mesh_request *r, int rc);

/* On a node that checks its handlers, reports a member that was initialized as in `.prefix = "text"`. */
void diagnosis_check_bytes(const struct coroutine *c, const char *member, mesh_bytes bytes);

/* Reports a recorded error that a callback in C has not passed on, and which no fault can cause. One that a caller's
 * value can cause counts only if the callback has_changed what is saved. */
void diagnosis_check_ignored(struct coroutine *c, bool has_changed);

/* Returns the usual remedy for a failure with this error or reason, or "". Any thread. */
const char *diagnosis_hint(int error, mesh_term reason);

/* Logs text, a string literal, as a warning about the failure of the process on c. */
void diagnosis_log(const struct coroutine *c, struct log_limit *limit, const char *text, mesh_term reason);

/* Logs the remedy for a call that names no method, under `mesh dev` and in a strict test. */
void diagnosis_log_unknown_method(const struct coroutine *c);

#endif
