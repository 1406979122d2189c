/* The switch of a running process to the newest version of its module (versions.h).
 *
 * A switch is the handling of a MESSAGE_RELOAD, so for a durable process it is a step of its own. A process with
 * outdated code creates that message itself, before its next one, and a sweep sends it to the idle processes. The old
 * snapshot and the new restore run while the old state is intact, so a refusal costs nothing but the attempt. The
 * process then tries again only for a later version.
 *
 * A restore whose process survives a refusal is a *speculation*. Its timers and, in a durable step, its output and its
 * changes to rows and tables are undone if it fails. */
#ifndef ACTOR_RUNTIME_RELOAD_RELOAD_H
#define ACTOR_RUNTIME_RELOAD_RELOAD_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "actor/runtime/message/timers.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/threads/shortage.h"

struct module_version;
struct reload_timers;

struct reload_speculation {
    struct reload_speculation *outer; /* the enclosing speculation, or NULL */
    uint64_t first_serial;            /* the timers that were set before the speculation have lower serials */
    struct reload_timers *timers;     /* the timers that the speculation has set, or NULL */
    struct reload_timers *cancelled;  /* the earlier timers that a typed handler has cancelled, or NULL */
};

/* Whether a process of a reloadable class should switch. Owner only. */
bool reload_is_due(struct runtime *rt, const struct actor *a);

/* Runs first in the admission of a reloadable process's message m, outside a step. Returns false if m is to be handled
 * as usual. Otherwise it has consumed m or put it back, and *fate is the result for process_admit. */
bool reload_intercept(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

/* Switches the process, and consumes the MESSAGE_RELOAD m. */
enum fate reload_switch(struct coroutine *c, struct actor *a, struct message *m);

/* Whether a switch that had begun by began_ns is still running. If so, *process names its capability, module and id.
 * Any thread. */
bool reload_find_switch(struct runtime *rt, uint64_t began_ns, mesh_reason *process);

/* Runs callback_start as a speculation that leaves the changes of a durable step in place. */
int reload_try_start(struct coroutine *c, enum callback callback, mesh_term snapshot);

/* Runs the restore of the version v on a new state, as a speculation, within callback_start. After an error the process
 * has no state, and its step is void if the speculation could not be undone. */
int reload_try_restore(struct coroutine *c, struct module_version *v, mesh_term snapshot);

/* Sends a MESSAGE_RELOAD to every process that runs outdated code, at the pace of sweep.h. Any thread without a runtime
 * lock. */
void reload_start_sweep(struct runtime *rt);

/* ---- Timers: reload_timers.c ----
 *
 * A restore sets the timers that a process needs, but one whose state is replaced still has its old ones. So a timer
 * that such a restore sets for its own process replaces the earlier ones with the same message. In a typed actor the
 * same method suffices, or a chain such as tick(n) would double. The timer keeps the phase of one with the same message
 * and delay, or frequent replacements would postpone it forever. Timers cannot be found by their process, so most
 * replaced ones are recognized when they arrive, by their `serial`. Those that are ties (ties.h) end at once.
 *
 * A timer is *held* if a typed actor has taken its handle. It ends with the state that may contain that handle, since a
 * timer that nobody can cancel any more could do harm. */

/* Like timers_send_after, for user code. It records the timers that a speculation sets; in a plain module, only those
 * for its own process. It ignores a timer that the terminate of a replaced state sets for its own process, and then
 * zeroes *timer. */
MUST_CHECK int reload_timers_send_after(struct runtime *rt, struct timers_delay delay, uint64_t number,
                                        mesh_term message, mesh_timer *timer);

/* Implements mesh_cancel_timer, like timers_cancel. A durable step then need not withdraw a timer that it has set. A
 * typed step keeps any earlier timer, until it is undone or reload_timers_free ends its speculation. */
int reload_timers_cancel(struct runtime *rt, mesh_timer timer);
void reload_timers_free(struct runtime *rt, struct reload_speculation *spec);

/* Whether a speculation has set a timer for its own process. */
bool reload_timers_has_own(const struct reload_speculation *spec);

/* Whether the speculation on c has set a one-shot timer with the message of m. If so, sets *delay_ms to its delay.
 * Without memory it returns false, and counts that for the limit on timers. */
bool reload_timers_find_next(const struct coroutine *c, const struct message *m, uint64_t *delay_ms);

/* reload_timers_withdraw cancels a speculation's timers, and takes the messages of those that have fired out of the
 * mailbox. It returns false if one may still arrive there. reload_timers_replace makes them replace the earlier ones,
 * and takes over the list. Both run as user code. */
bool reload_timers_withdraw(struct coroutine *c, struct reload_speculation *spec);
void reload_timers_replace(struct runtime *rt, struct actor *a, struct reload_speculation *spec);

/* Resumes the timers that an undone step has cancelled, as user code. */
void reload_timers_resume(struct runtime *rt, struct reload_speculation *spec);

/* Notes that the running user code takes the handle of a timer. If nothing could set that held timer again, it cancels
 * the timer instead, and returns false. */
MUST_CHECK bool reload_timers_hold(struct runtime *rt, mesh_timer timer);

/* Before a state is replaced, reload_timers_detach_held takes the list of its held timers, which may be NULL. One of
 * the other two functions consumes the list: reload_timers_attach_held if the replacement has failed, and otherwise
 * reload_timers_end_held. With expects_renewal, that reports a hazard for a timer that restore has not set again. */
struct reload_timers *reload_timers_detach_held(struct actor *a);
void reload_timers_attach_held(struct actor *a, struct reload_timers *held);
void reload_timers_end_held(struct coroutine *c, struct reload_timers *held, bool expects_renewal);

/* Returns MESH_OK if the process on c is to handle m, the info of a timer. MESH_ENOPROCESS: the timer was cancelled or
 * replaced since. MESH_ENOMEM. */
int reload_timers_admit(struct coroutine *c, struct message *m);

/* Whether reload_timers_admit would do nothing but return MESH_OK. */
bool reload_timers_surely_admit(const struct actor *a, const struct message *m);

#endif
