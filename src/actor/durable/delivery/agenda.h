/* The agenda of a durable process: the next work that it has to do without a caller, and the time of that work.
 *
 * That time is derived from its rows, so no code that changes a row arranges a wake-up. It is passed to the scheduler
 * (due.h) after each step that may have advanced it, after each MESSAGE_DUE, and when the activation ends. Outgoing
 * posts and open fetches have timers and messages of their own, and enter the agenda only at that end. A fetch that
 * waits for a free slot is woken by its lane (actor/fetch/lanes.h) instead.
 *
 * Each MESSAGE_DUE does one piece of work. The kinds of work take turns whatever their times, and the process keeps one
 * such message in its mailbox at most, so endless work of one kind starves neither the others nor posts and calls.
 *
 * The functions need ownership of the process, except for agenda_check. */
#ifndef ACTOR_DURABLE_DELIVERY_AGENDA_H
#define ACTOR_DURABLE_DELIVERY_AGENDA_H

#include "actor/durable/rows.h"
#include "actor/durable/step.h"

/* Handles and consumes a MESSAGE_DUE: does one piece of due work. */
enum fate agenda_handle(struct step *s, struct message *m);

/* Whether agenda_settle must precede the step's save. */
static inline bool agenda_is_unsettled(const struct step *s)
{
    return s->woken_ms != 0 || (s->gate->rows != NULL && s->gate->rows->affects_agenda);
}

/* Arranges the next MESSAGE_DUE: after the step's save, or at once if its work may share that commit. */
void agenda_settle(struct step *s);

/* Schedules the next activation of a process that is ending, after its saves have ended. The timers of a passivated
 * process are left to actor/state/awake.c. */
void agenda_on_exit(struct actor *a, struct gate *g, bool is_passivated);

/* Implements state_ops.on_dropped. If a MESSAGE_DUE was dropped, it schedules another, because the process's due work
 * is unknown if its load has failed. */
void agenda_on_dropped(struct runtime *rt, struct actor *a, const struct message *failed,
                       const struct message *refused);

/* Checks, for durable_check, that an idle process with work on its agenda has a wake-up or a poll scheduled in time.
 * Returns the text of the violated invariant, or NULL. */
const char *agenda_check(struct gate *g);

#endif
