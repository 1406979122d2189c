/* The *ties* of a typed process: the timers that it has set for itself, its subscriptions, its groups and its names.
 *
 * They belong to its id, so they are saved with its state and move with it. The wheels, topics and name tables know
 * only pids, and cannot be searched by process. So each process lists its ties as its callbacks make and end them.
 *
 * A start loads the saved ties, runs init or restore, and then renews those that the callback has not made or ended
 * itself. A timer that the callback sets replaces all earlier ones of its method, or a chain such as tick(n) would
 * double. It takes over the due time of an earlier timer with the same message and delay, or frequent starts would
 * postpone it for ever. A chain that a handler begins again is left to ties_chains.c.
 *
 * A timer whose handle is taken is *held*. It is not saved, since a timer that nobody can cancel could do harm. Only
 * the fact that it exists is saved, so that the process restarts and its `restore` sets the timer again.
 *
 * A process with ties is awake (actor/state/awake.c). If they are all timers that can be saved, it may be passivated
 * until the first is due. Any other tie sets ACTOR_MEMBER.
 *
 * Every function needs ownership of the process, and accepts one without ties. tie_record.h has their saved form. */
#ifndef ACTOR_RUNTIME_TIES_TIES_H
#define ACTOR_RUNTIME_TIES_TIES_H

#include "actor/runtime/actor.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/ties/tie_record.h"

struct tie;

/* Returns the list of a process's ties, or NULL if its activation has never had a tie. */
static inline struct ties *ties_if_any(const struct actor *a)
{
    return a->relations != NULL && a->relations->timers != NULL ? a->relations->timers->ties : NULL;
}

/* Whether a process can have ties: it is typed, and has no supervisor. */
bool ties_apply_to(struct actor *a);

/* Whether the process's kind of state can save its ties. Otherwise they only move with the process. */
bool ties_can_be_saved(const struct runtime *rt, const struct actor *a);

/* These tell whether the process has any ties, and whether one of them prevents its passivation. */
bool ties_exist(const struct actor *a);
bool ties_prevent_passivation(const struct actor *a);

void ties_free(struct ties *ties);

/* ---- ties.c: the calls that the process on c makes, as user code ---- */

/* Notes that a tie other than a timer was made or ended. */
void ties_note(struct coroutine *c, enum tie_type type, mesh_term subject, bool is_made);

/* Allocates the tie of a timer that the process is about to set for itself, or sets *tie to NULL if it needs none. The
 * caller passes it to ties_note_timer once the timer is set, or else to free. MESH_ENOMEM. */
MUST_CHECK int ties_prepare_timer(const struct coroutine *c, mesh_term message, struct tie **tie);
void ties_note_timer(struct coroutine *c, struct tie *tie, mesh_timer timer, struct timers_delay delay);

/* Notes that the process has taken the handle of a timer. is_renewed says that a start of the process can set that
 * timer again. */
void ties_note_handle(const struct coroutine *c, mesh_timer timer, bool is_renewed);

/* Notes that a timer is cancelled. This function may also be called inside the runtime. */
void ties_note_cancelled(struct actor *a, mesh_timer timer);

/* ---- ties.c: inside the runtime ---- */

/* Notes that the handler of m, the message of a timer, begins. c->worker may change. */
void ties_note_fired(struct coroutine *c, const struct message *m);

/* Sends the message of a fired one-shot timer once more, after delay_ms. Without memory it returns false, and counts
 * that as reaching the limit on timers. */
bool ties_repeat_timer(struct coroutine *c, const struct message *fired, uint64_t delay_ms);

/* Whether the running durable handler has made or ended a tie other than a timer. ties_undo takes that back. */
bool ties_have_changed(const struct actor *a);
void ties_undo(struct coroutine *c);

/* Cancels the timers of an ending process, and empties its list. If is_saved, the timers that have fired will fire
 * again in the next activation, so their messages leave the mailbox without counting as discarded. */
void ties_stop(struct coroutine *c, bool is_saved);

/* ---- ties_renew.c: starts and merges ---- */

/* These add saved ties, before init or restore runs. ties_load takes a series of records, and ties_load_row one stored
 * row with a number above 0. If is_outdated, a row is only deleted. It then counts as lost, like a record that cannot
 * be read, unless value.data is NULL. They may also be called as user code. */
void ties_load(struct runtime *rt, struct actor *a, mesh_bytes series, bool is_outdated);
void ties_load_row(struct runtime *rt, struct actor *a, uint64_t row, mesh_bytes value, bool is_outdated);

/* These record and test that an earlier activation has left ties, even if those have not been loaded. */
void ties_note_inherited(struct runtime *rt, struct actor *a);
bool ties_are_inherited(const struct actor *a);

/* Renews the loaded ties, after init or restore has succeeded. Runs as user code of that callback, and may suspend. */
void ties_resume(struct coroutine *c);

/* These add the ties of the other state of a merge. Call the first if that state has won, before its restore runs, and
 * the second if it has lost. Either way the process gets the ties of both states, apart from the loser's timers that
 * are due, or whose method has a timer of the winner. Call them inside the runtime; ties_merge_loser may suspend. */
void ties_merge_winner(struct coroutine *c, mesh_bytes series);
void ties_merge_loser(struct coroutine *c, mesh_bytes series);

/* Whether the process has made or loaded its first tie in this tick or a later one. */
bool ties_have_begun_since(const struct actor *a, uint32_t tick);

/* Returns when the process's first timer is due, as a time of clock_now_ns, or UINT64_MAX. */
uint64_t ties_first_due_ns(const struct actor *a);

/* ties_note_crash notes that the handler of m, which may be NULL, has crashed. If m is a timer, ties_has_crashed is
 * true from then on, and ties_drop_crashed ends the loaded timers of its method that are due. */
void ties_note_crash(struct actor *a, const struct message *m);
bool ties_has_crashed(const struct actor *a);
void ties_drop_crashed(struct actor *a);

/* ---- ties_save.c: saves ---- */

/* Appends the series of the process's ties to `out`. Errors: those of tie_series_append. */
int ties_encode(struct actor *a, mesh_buf *out);

/* ties_are_unsaved tells whether a tie's row of a durable process is outdated, and ties_need_save whether the step must
 * be saved for that reason. It need not be if a held timer has ended, or if short timers have only set their
 * successors, since a restart can continue from the saved ones. */
bool ties_are_unsaved(const struct actor *a);
bool ties_need_save(const struct actor *a);

/* The rows that ties_save_rows writes: the changes of timers only, all changes, or also the next times of repeating
 * timers. */
enum ties_extent { TIES_TIMERS, TIES_CHANGES, TIES_LAST };

/* ties_save_rows passes the unsaved changes of a durable process to `write`; value.data is NULL for a deletion. It
 * returns the first error of `write`, or MESH_ENOMEM, and the remaining changes then stay unsaved. */
typedef int (*ties_write_fn)(void *context, uint64_t row, mesh_bytes value);
int ties_save_rows(struct actor *a, enum ties_extent extent, ties_write_fn write, void *context);

#endif
