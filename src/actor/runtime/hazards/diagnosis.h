/* Diagnosis of a failed callback, for the log: its method, and the library function whose error it has returned.
 *
 * The exit reason has neither, because callers match on it. Both are kept in the coroutine, and are valid while the
 * message's requests.notes say so. A callback that succeeds pays nothing. Runs on the process's coroutine. */
#ifndef ACTOR_RUNTIME_HAZARDS_DIAGNOSIS_H
#define ACTOR_RUNTIME_HAZARDS_DIAGNOSIS_H

#include "actor/runtime/scheduler/coroutine.h"

struct log_limit;

/* Records the method that a message names, or else the callback's name. message may be empty. */
void diagnosis_note_method(struct coroutine *c, const char *callback, mesh_term message);

/* Like diagnosis_note_method, after the callback has returned the error rc. */
void diagnosis_note_failure(struct coroutine *c, const char *callback, mesh_term message, int rc);

/* Returns the recorded method, or an empty name. Before a failure, only a node that checks its handlers has one. */
mesh_bytes diagnosis_method(const struct coroutine *c);

/* Records why a public function, whose name is a literal, fails in the calling process, if there is one. If the
 * explanation is empty, the error's description is used. Returns error. Any thread. */
__attribute__((format(printf, 3, 4))) int diagnosis_explain(const char *function, int error, const char *format, ...);

/* Return rc, the result of a public function. After an error they record the function, and report the hazard of calling
 * it in terminate. diagnosis_durable_result is for functions that need a durable process. Any thread. */
int diagnosis_result(const char *function, int rc);
int diagnosis_durable_result(const char *function, int rc);

/* Like diagnosis_durable_result, for a post, reminder or table write, whose error fails a typed method: scratch.h. */
int diagnosis_effect_result(const char *function, int rc);

/* Return rc, the recorded error of the request r (may be NULL). They report the hazard of an invalid request, and of a
 * cast or a post without a receiver. Any thread. */
int diagnosis_check_request(const mesh_request *r, int rc);
int diagnosis_check_receiver(const mesh_request *r, int rc);

/* On a node that checks its handlers, reports a member that was initialized as in `.prefix = "text"`. */
void diagnosis_check_bytes(const struct coroutine *c, const char *member, mesh_bytes bytes);

/* Reports a recorded error that a C callback has ignored, if only a programming mistake can cause it. An error that a
 * caller's value can cause counts only if the callback has changed what is saved (has_changed). */
void diagnosis_check_ignored(struct coroutine *c, bool has_changed);

/* Returns the usual remedy for a failure with this error or reason, or "". Any thread. */
const char *diagnosis_hint(int error, mesh_term reason);

/* Logs text, a string literal, as a warning about the failure of the process on c. */
void diagnosis_log(const struct coroutine *c, struct log_limit *limit, const char *text, mesh_term reason);

/* Logs the remedy for a call that names no method, under `mesh dev` and in a strict test. */
void diagnosis_log_unknown_method(const struct coroutine *c);

#endif
