/* Whether a handler's error fails only its message, or crashes its process.
 *
 * A plain module mirrors a GenServer: its errors are crashes, unless a client's value or an ending has caused them. A
 * typed method returns every error that it does not handle, such as a callee's timeout. So a typed process *contains*
 * its failures: the caller gets MESH_ECRASHED with the reason, and the process keeps its state, mailbox and timers. A
 * durable step is undone (actor/durable/step_failure.c), and any other state stays as the handler has left it.
 *
 * These functions run inside the runtime on c, the coroutine of the process. */
#ifndef ACTOR_RUNTIME_PROCESS_FAILURE_H
#define ACTOR_RUNTIME_PROCESS_FAILURE_H

#include <stdbool.h>

#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct message;

/* Whether the process is typed, and has no supervisor, whose purpose is to restart it after an error. */
bool failure_is_isolated(struct actor *a);

/* Whether the process survives the error of m's handler, whatever that error is. m is NULL if the step's save has
 * failed. The result is always false after mesh_crash. */
bool failure_is_contained(const struct coroutine *c, const struct message *m);

/* Logs and traces a contained failure, and adds it to the crash groups. The caller counts it. */
void failure_report(struct coroutine *c, mesh_term reason);

/* Whether the error rc fails only the message m, which may be NULL as above. If so, it reports the failure. If the
 * caller is owed a refusal in place of MESH_ECRASHED, it also builds that in *refusal. An interruption (ending_excuses)
 * is left to the caller. */
bool failure_spares_process(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal);

/* Keeps a chain of timers going after the handler of m has failed, if m is a timer that probably had to set the next
 * one. Returns true if `restore` must run for that.
 * next_ms: the delay with which its undone step has set the same timer again, or NULL. */
bool failure_resumes_timers(struct coroutine *c, const struct message *m, const uint64_t *next_ms);

/* Records the requests of init or restore, which has just returned, so that a failed handler does not cancel them. */
void failure_note_start(struct coroutine *c);

/* Acts on the error rc of m's handler, and consumes m. If the process continues, its requests are still pending. */
enum fate failure_handle(struct coroutine *c, struct message *m, int rc);

#endif
