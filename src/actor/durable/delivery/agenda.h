/* The agenda of a durable process: when it next has work to do without a caller, and which.
 *
 * That time is derived from its rows, so no code that changes one arranges a wake-up. It is passed to the scheduler
 * (due.h) after each step that may have advanced it, after each MESSAGE_DUE, and when the activation ends. Outgoing
 * posts and open fetches have timers and messages of their own, and enter the agenda only at that end. A fetch that
 * waits for a place is woken by its lane instead.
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

/* Schedules the next activation of an ending process. Its saves have ended. The timers of a passivated one are left to
 * actor/state/awake.c. */
void agenda_on_exit(struct actor *a, struct gate *g, bool is_passivated);

/* Implements state_ops.on_dropped: repeats a MESSAGE_DUE, whose work is unknown if the load has failed. */
void agenda_on_dropped(struct runtime *rt, struct actor *a, const struct message *failed,
                       const struct message *refused);

/* For durable_check: an idle process with work on its agenda has a wake-up or a poll scheduled in time. */
const char *agenda_check(struct gate *g);

#endif
