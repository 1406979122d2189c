/* The oracle of the delivery test. It sees only what the program sees: sends, their results, and handlers that run.
 *
 * Each attempt to send a job is a *letter*. The promises are:
 *
 * - An accepted letter is handled once, and a refused one never.
 * - Letters of one sender to one id or channel are handled in order. For an id, that holds even if the sender moves
 *   between them. A task is a sender of its own, and so is the client on each node.
 * - Only a limit that the program has lowered refuses a letter. It refuses no timer, and a waiting cast only at
 *   max_suspended, or in a deadlock with a full mailbox.
 * - A timer is not early. Once a tick or a timer with a delay is due, few other letters are handled before it, apart
 * from the share of time that the mailbox gets after other timers.
 * - A letter to a channel reaches each actor that has joined, and none that has left. It may miss one only if it is
 *   under way while that actor joins, leaves or is *away*, or may still be in its mailbox when it departs.
 *
 * An actor is away from the terminate of a move or a stop until it runs again. Without a restore it may start unseen,
 * so it also counts as back once no handler and no operator has been at work for a short time. */
#ifndef TESTS_PROPERTY_DELIVERY_LEDGER_H
#define TESTS_PROPERTY_DELIVERY_LEDGER_H

#include "simulated/property/delivery/program.h"

/* The counts of all runs, which show that the promises were put to the test. */
struct ledger_totals {
    uint64_t letters, refusals, waits, timers, ticks, owed_news, moves, greetings;
};

extern struct ledger_totals ledger_totals;

/* Resets the ledger. A message or a change of membership must reach every node within transit_ms. */
void ledger_begin(uint64_t transit_ms);

/* Prints an event if TRACE is set in the environment. */
__attribute__((format(printf, 1, 2))) void ledger_trace(const char *format, ...);

/* Records a broken promise. The run goes on, and only the first is kept. */
__attribute__((format(printf, 1, 2))) void ledger_fail(const char *format, ...);
#define EXPECT(holds, ...) ((holds) ? (void)0 : ledger_fail(__VA_ARGS__))

/* Returns the first broken promise of the run, or NULL. */
const char *ledger_failure(void);

/* ---- Events. A node is identified by its number, which is never reused. ---- */

struct sender {
    int actor; /* the actor's index, or CLIENT */
    int node;
    int task; /* a unique number if a task sends, and otherwise 0 */
};

/* Records a new letter, and returns its number. is_saved means that it is a cast between durable actors, from a step
 * that changes the state. */
int ledger_on_send(int job, enum means means, struct sender sender, bool is_saved);
void ledger_on_result(int letter, int error);

/* Checks and records that a letter's handler begins. Returns the letter's job. */
int ledger_on_handler(int letter, int actor, int node);
void ledger_on_return(int letter, int actor);

/* Returns a job that the actor is to send because it has moved, or NO_JOB. It is a cast to the receiver of its last
 * cast, if that is still under way. */
int ledger_take_greeting(int actor, int node);

/* Returns a job that the actor is to send as it departs, or NO_JOB. It is a cast to the receiver of its last cast. */
int ledger_take_farewell(int actor);

/* Records that a cast of actors_make_room is sent or handled. Such a cast takes a place in the mailbox. */
void ledger_on_nudge(int actor, bool is_handled);

void ledger_on_ticks_started(int actor);
void ledger_on_tick(int actor, int node);

/* Returns whether the actor is on the channel now. */
bool ledger_is_listening(int actor, int channel);
void ledger_on_listening(int actor, int channel, bool listens);

/* The first records that an actor runs init or restore. The second records that it ends, because it moves or its node
 * stops. */
void ledger_on_start(int actor);
void ledger_on_departure(int actor);

/* These record that the operator begins and ends a change of the nodes. Actors may move later because of it. */
void ledger_on_change(void);
void ledger_on_change_done(void);

/* Records that a node begins its stop, which may postpone its timers. */
void ledger_on_stop(int node);

/* Returns when a change was last done, or an actor has last departed. */
uint64_t ledger_last_change_ms(void);

/* ---- The end of a run ---- */

/* Whether no handler runs, and every letter that must be handled has been. */
bool ledger_is_settled(void);

/* Fails the run if the ledger is not settled, and names the first unhandled letter. */
void ledger_check_settled(void);

/* Returns when a letter was last sent or handled. */
uint64_t ledger_last_event_ms(void);

/* Returns the job of a refused letter, so that it can be sent again, or NO_JOB. Each letter is returned only once. */
int ledger_take_refused(void);

uint64_t ledger_ticks(int actor);

/* Returns the number of letters that the actor has handled with a change of its state. */
int64_t ledger_changes(int actor);

#endif
