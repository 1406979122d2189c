/* The oracle of the delivery test. It sees only what the program sees: sends, their results, and handlers that run.
 *
 * Each attempt to send a job is a *letter*. The promises are:
 *
 * - An accepted letter is handled once, and a refused one never.
 * - Letters of one sender to one id or channel are handled in order. If the sender moves between two of them, that
 *   holds only where the first is a saved cast.
 * - Only a limit that the program has lowered refuses a letter. It refuses no timer, and a waiting cast only in a
 *   deadlock with a full mailbox.
 * - A timer is not early. Once it or a tick is due, few other letters are handled before it.
 * - A letter to a channel reaches each actor that has joined, and none that has left. It may miss one only if it is
 * sent while that actor joins or leaves, or while the operator makes a change. */
#ifndef TESTS_PROPERTY_DELIVERY_LEDGER_H
#define TESTS_PROPERTY_DELIVERY_LEDGER_H

#include "simulated/property/delivery/program.h"

enum { LEDGER_TRANSIT_MS = 300 }; /* a message or a membership crosses a link within this time */

/* The counts of all runs, which show that the promises were put to the test. */
struct ledger_totals {
    uint64_t letters, refusals, waits, timers, ticks, owed_news, moves;
};

extern struct ledger_totals ledger_totals;

void ledger_begin(void);

/* Prints an event if TRACE is set in the environment. */
__attribute__((format(printf, 1, 2))) void ledger_trace(const char *format, ...);

/* Records a broken promise. The run goes on, and only the first is kept. */
__attribute__((format(printf, 1, 2))) void ledger_fail(const char *format, ...);
#define EXPECT(holds, ...) ((holds) ? (void)0 : ledger_fail(__VA_ARGS__))

/* Returns the first broken promise of the run, or NULL. */
const char *ledger_failure(void);

/* ---- Events. A node is given by its number, which no later node has. ---- */

/* Returns the number of a new letter. is_saved: it is a cast between durable actors, from a step with a change. */
int ledger_on_send(int job, enum means means, int sender, int node, bool is_saved);
void ledger_on_result(int letter, int error);

/* Returns the job of the letter. */
int ledger_on_handler(int letter, int actor, int node);
void ledger_on_return(void);

void ledger_on_ticks_started(int actor);
void ledger_on_tick(int actor, int node);

/* Returns whether the actor is on the channel now. */
bool ledger_is_listening(int actor, int channel);
void ledger_on_listening(int actor, int channel, bool listens);

/* The operator begins a change, or sees that all changes have ended. */
void ledger_on_change(void);
void ledger_on_calm(void);

/* ---- The end of a run ---- */

/* Whether no handler runs, and every letter that must be handled has been. */
bool ledger_is_settled(void);

/* Fails for the first letter that keeps the ledger from being settled. */
void ledger_check_settled(void);

/* Returns when a letter was last sent or handled. */
uint64_t ledger_last_event_ms(void);

/* Returns a job whose letter was refused, and which this function has not returned for that letter; or NO_JOB. */
int ledger_take_refused(void);

uint64_t ledger_ticks(int actor);

/* Returns the number of letters that the actor has handled with a change of its state. */
int64_t ledger_changes(int actor);

#endif
