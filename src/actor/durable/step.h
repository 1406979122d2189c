/* A step of a durable process: the handling of one message, whose changes are saved together or not at all.
 *
 *   phase     what holds                                                    next
 *   OPEN      Changes and output collect in the gate.                       LOADING, UNDOING, CLOSED
 *   LOADING   The runtime waits on its own account. That is no effect of    the phase before; UNDOING after
 *             the handler, and saves nothing.                               a fatal signal
 *   UNDOING   It has failed, and nothing that its user code did is saved.   LOADING, CLOSED; OPEN if the
 *                                                                           activation continues (undo.h)
 *   CLOSED    Every change is with the store or rolled back, unless the     none
 *             activation is stale. The step owns nothing.
 *
 * Until it is closed, the step is c->step, and its gate is that of the process. A void step never reopens, and is never
 * saved. step_check asserts all this at each transition. Only step_end and step_fail close a step.
 *
 * A step normally ends with its handler, or with mesh_commit. If the handler replies and then suspends, the step is
 * split, and its first part is saved before the suspension: a reply must reach its caller even if the handler goes on
 * to call that same process. In a plain module, any other message does the same, even one that has no receiver, so that
 * a cast arrives before a later call. In a typed module such a call fails instead, also in a blocking function or a
 * task (struct step_mark). The output of init and restore never splits a step. A step that consumes a key, or saved
 * work other than a cast, is never split, and neither is a reload.
 *
 * All functions run on the process's coroutine, unless noted. */
#ifndef ACTOR_DURABLE_STEP_H
#define ACTOR_DURABLE_STEP_H

#include <stdbool.h>

#include <mesh/call.h>

#include "actor/durable/gate.h"
#include "actor/runtime/running_step.h"
#include "actor/runtime/scheduler/coroutine.h"

struct dispatch;

/* Opens *s for the message m of the process on c, which has a gate. *begun and *undo must live as long. False: the
 * activation is stale, and the step must fail with STEP_STALE. */
bool step_open(struct step *s, struct savepoint *begun, struct undo *undo, struct coroutine *c, struct message *m);

/* Opens the last step of an activation, after state_ops.flush, for the saved casts that the activation leaves behind.
 * This step saves no state, and is never split. Returns false, and opens no step, if the activation is stale. */
bool step_open_last(struct step *s, struct savepoint *begun, struct coroutine *c);

/* Ends a step that step_open_last has opened, and waits until its output is sent. The messages that it cannot send are
 * counted as lost. */
void step_end_last(struct step *s);

/* Records that the step handles the call m, so that its reply passes through the gate. */
void step_track_call(struct step *s, struct message *m);

/* These enclose a wait for the store, during which the step is in STEP_LOADING. c may be NULL, and need not run a
 * step. */
void step_begin_load(const struct coroutine *c);
void step_end_load(const struct coroutine *c);

/* step_check_room returns MESH_ELIMIT once the step's rows have reached step_rows_max_bytes, so that it may add no post
 * or reminder. That many bytes and the largest state still fit into one commit of either store engine. Tests lower the
 * limit. */
extern size_t step_rows_max_bytes;
int step_check_room(const struct step *s);

/* Saves the rows of a step that has run no user code, and waits for the commit. The step continues. MESH_ENOMEM:
 * nothing was done. MESH_ENOTSAVED, MESH_ELOST: the activation is stale. */
int step_commit_rows(struct step *s);

/* Deletes a process that has neither a state nor a row. The step continues. Without memory, it does nothing. */
void step_delete_empty(struct step *s);

/* Implement state_ops.digest, has_changed, on_handler, on_send and on_suspend. */
struct step_digest step_take_digest(struct step *s);
bool step_has_changed(struct step *s, const struct step_digest *before);
void step_on_handler(struct step *s, mesh_term message);
void step_on_send(const struct coroutine *c);
int step_on_suspend(struct worker *w, struct coroutine *c, const struct dispatch *call);

/* While a step awaits a task, it is *lent*: a task may borrow it, and do the work that the task's own call would
 * otherwise wait for in vain. Any thread may borrow a step, must not suspend meanwhile, and returns it with step_lend.
 * step_borrow returns NULL if the step is not lent. step_lend and step_take_back implement the state_ops of those
 * names. */
void step_lend(struct step *s);
struct step *step_borrow(struct gate *g);
void step_take_back(struct step *s);

/* Sleeps between two polls, and doubles *pause_ns, which begins as 0. c runs on the entered worker w. If w is NULL, the
 * thread of c's blocking function sleeps instead, and wakes early if the futex word is_woken (may be NULL) is set.
 * Errors: MESH_ESUSPENDED. */
int step_pause(struct worker *w, struct coroutine *c, _Atomic uint32_t *is_woken, uint64_t *pause_ns);

/* Implements mesh_commit, as user code that may suspend. */
int step_commit(struct step *s);

/* Commits the step for mesh_cast_wait, in a typed module. Sets *is_saved if the step has taken over the cast. Otherwise
 * the caller must send it. */
int step_commit_cast(struct step *s, const mesh_request *cast, const struct class *class, bool *is_saved);

/* Saves what tasks have written to the state since the last step, so that a failure of this one cannot undo it. Call it
 * before any user code if the process has shares_state set. If it fails, those changes remain part of the step. */
void step_save_task_writes(struct step *s);

/* Passes the step's changes to the store, and closes it. After an error, step_fail must follow. */
int step_end(struct step *s);

/* Ends a step without its save: see step_failure.c. The cause may be a general one, such as STEP_CRASH. Consumes m,
 * which is NULL if step_end has failed. The step is closed, unless it was undone in place. */
enum fate step_fail(struct step *s, enum step_cause cause, struct message *m, int error);

/* ---- step_warnings.c: the warnings of typed modules, each of which is logged once for each method ---- */

/* Returns the name of the running method. It is valid until the coroutine notes another method for a diagnosis. */
mesh_bytes step_method(struct step *s);

void step_warn_of_refusal(struct step *s);
void step_warn_of_overtaking(const struct gate *g, mesh_bytes method); /* any thread may call this one */

/* step_watch_wait is called when the step suspends with unsent messages, and step_end_watch when it is saved or fails
 * with `error`. They log a warning if the wait is long, or ends with a timeout. The worker is entered. */
void step_watch_wait(struct step *s);
void step_end_watch(struct step *s, int error);

/* ---- For step_failure.c and undo.c ---- */

/* Returns the step's changes to rows and tables so far, without the hash of its state. */
struct step_digest step_digest_rows(const struct gate *g);

/* These take a snapshot, and do not fail the step if that fails. step_hash_state returns the snapshot's hash, or 0
 * after a failure. The worker is entered. */
int step_peek_state(struct step *s, mesh_buf *state);
uint64_t step_hash_state(struct step *s);

/* Deletes the rows that end with the state, such as reminders. Posts, marks and keys stay. Errors: MESH_ENOMEM. */
int step_forget_rows(struct step *s);

/* The transition to STEP_CLOSED releases what the step owns. */
void step_set_phase(struct step *s, enum step_phase phase);

/* Whether the step can do without a snapshot. */
bool step_is_read_only(const struct step *s);

#endif
