/* Diagnosis of a failed callback, for the log: its method, and the library function whose error it has returned.
 *
 * The exit reason contains neither, because callers match on it. Both are kept in the coroutine, and are valid while
 * requests.notes has their NOTED_… flag. A callback that succeeds pays nothing. Runs on the process's coroutine. */
#ifndef ACTOR_RUNTIME_HAZARDS_DIAGNOSIS_H
#define ACTOR_RUNTIME_HAZARDS_DIAGNOSIS_H

#include "actor/runtime/scheduler/coroutine.h"

struct log_limit;

/* Sets *name to the method that a message names, if any. Unwraps reminders, fetch results and live clients' calls to
 * find it. If takes_string is set, a string also counts as a name. */
void diagnosis_find_method(mesh_term message, bool takes_string, mesh_bytes *name);

/* Records the method that a message names, or else the callback's name. message may be empty. */
void diagnosis_note_method(struct coroutine *c, const char *callback, mesh_term message);

/* Records that a callback has failed with the error rc, and records its method like diagnosis_note_method. */
void diagnosis_note_failure(struct coroutine *c, const char *callback, mesh_term message, int rc);

/* Returns the recorded method, or an empty name. Before a failure, a method is recorded only with guard_states. */
mesh_bytes diagnosis_method(const struct coroutine *c);

/* Records why a public function fails, if a process has called it. `function` must be a string literal. If the
 * explanation is empty, the error's description is used. Returns error. Any thread. */
__attribute__((format(printf, 3, 4))) int diagnosis_explain(const char *function, int error, const char *format, ...);

/* If a lower layer has explained this error with "" as its function, names the function and returns true. */
bool diagnosis_adopt(const char *function, int error);

/* These return rc, a public function's result. On an error they record the function, and report a hazard if terminate
 * may not call it. diagnosis_durable_result also reports a caller that is not durable. Any thread. */
int diagnosis_result(const char *function, int rc);
int diagnosis_durable_result(const char *function, int rc);

/* Like diagnosis_durable_result, for a post, reminder or table write. An error also fails the running typed method. */
int diagnosis_effect_result(const char *function, int rc);

/* Like diagnosis_result, for a send or a timer. An error over the arguments also fails the running typed method. */
int diagnosis_send_result(const char *function, int rc);

/* Fails a typed method that both starts a fetch and forgets its process. Returns MESH_ECONTEXT. */
int diagnosis_refuse_unsent_fetch(const char *function);

/* Both return rc, the already recorded error of the request r. The first reports a hazard if r (may be NULL) is
 * invalid. The second reports a cast or post to a module or capability that does not exist. Any thread. */
int diagnosis_check_request(const mesh_request *r, int rc);
int diagnosis_check_receiver(const mesh_request *r, int rc);

/* With guard_states, reports a mesh_bytes member that was set to a bare string, as in `.prefix = "text"` (length 0). */
void diagnosis_check_bytes(const struct coroutine *c, const char *member, mesh_bytes bytes);

/* Reports a hazard if a C callback has ignored an error that only a programming mistake can cause. An error that bad
 * input can cause is reported only if the callback has also changed saved data (has_changed). */
void diagnosis_check_ignored(struct coroutine *c, bool has_changed);

/* Whether an error text may quote the value at an address. Outside a process it always may. In a process or its tasks
 * it may not, because the text ends up in the log. The exception is a value in the call that is being handled, since
 * the text then goes back to the caller, who has sent the value. NULL stands for a value of unknown origin. Any
 * thread. */
bool diagnosis_may_quote(const void *at);

/* Returns the usual remedy for a failure with this error or reason, or "". Any thread. */
const char *diagnosis_hint(int error, mesh_term reason);

/* Logs text, a string literal, as a warning about the failure of the process on c. */
void diagnosis_log(const struct coroutine *c, struct log_limit *limit, const char *text, mesh_term reason);

/* Logs a warning with a hint when a message names an unknown method, but only under `mesh dev` and in a strict test. */
void diagnosis_log_unknown_method(const struct coroutine *c);

#endif
