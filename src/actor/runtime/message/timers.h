/* Timers that send a message to a process at a given time, once or at an interval. */
#ifndef ACTOR_RUNTIME_MESSAGE_TIMERS_H
#define ACTOR_RUNTIME_MESSAGE_TIMERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "actor/runtime/message/message.h"
#include "base/util/threads/shortage.h"

struct actor;
struct runtime;
struct worker;

/* A node may have TIMERS_MAX timers, plus TIMERS_PER_PROCESS for each live process. */
enum { TIMERS_MAX = 1 << 20, TIMERS_PER_PROCESS = 4 };

struct timers_delay {
    uint64_t ms;
    bool repeats; /* if set, ms is also the interval, and must not be 0 */
};

/* Implement mesh_send_after, mesh_send_every (timer may be NULL) and mesh_cancel_timer, in user code on any thread.
 * MESH_ENOMEM, MESH_ESTOPPING, MESH_ELIMIT, MESH_EBUSY; MESH_ENOPROCESS: the timer has fired, or never existed. */
MUST_CHECK int timers_send_after(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term term,
                                 mesh_timer *timer);
int timers_cancel(struct runtime *rt, mesh_timer timer);

/* Like timers_cancel, but the caller gets the timer's message, and must free it or call timers_resume. That schedules
 * the timer as before, with the same handle. *kept stays unchanged while a repeating timer is sending a tick. */
int timers_suspend(struct runtime *rt, mesh_timer timer, struct message **kept);
void timers_resume(struct runtime *rt, mesh_timer timer);

/* A timer that a process has had before: one that is saved, or whose handler has failed. */
struct timers_again {
    uint64_t number;
    mesh_term message;
    struct timers_delay delay;
    uint64_t due_ns;
    bool is_chained, is_of_start, is_own; /* as in struct message */
};

/* Starts the timer that `again` describes. It was admitted before, so no limit applies. Returns false without memory.
 * Call it inside the runtime, on the running worker w. */
bool timers_resend(struct worker *w, const struct timers_again *again, mesh_timer *timer);

/* Removes the message of a fired one-shot timer from the mailbox of a, which the caller owns. Returns whether the
 * message was there. */
bool timers_drop_fired(struct runtime *rt, struct actor *a, mesh_timer timer);

/* Like timers_send_after, for the library's own processes. It ignores the limits, since user code can exhaust them. */
MUST_CHECK int timers_send_unlimited(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term term,
                                     mesh_timer *timer);

/* Read and change when a timer fires next. They return 0 and false if it has fired or is cancelled. Thread-safe. */
uint64_t timers_due_ns(struct runtime *rt, mesh_timer timer);
bool timers_move(struct runtime *rt, mesh_timer timer, uint64_t due_ns);

/* Returns when a repeating timer m fires next: the first time after now_ns that is a whole number of intervals after m
 * was due. */
uint64_t timers_next_tick_ns(const struct message *m, uint64_t now_ns);

/* Whether a timer's message m is a tick, that is, from a repeating timer. */
bool timers_is_tick(const struct message *m);

/* End the repeating timer that sent m, and test whether it has ended. For a one-shot timer they do nothing and return
 * false. An ended timer sends no more ticks, and is freed when it is next due. Thread-safe. */
void timers_end_series(const struct message *m);
bool timers_series_has_ended(const struct message *m);

/* Schedules a signal without a body, with this `subject`. w: the running worker. If the message pool cannot grow, the
 * signal waits in w->unscheduled for timers_retry_signals, so it may be late but is never lost. */
void timers_signal_at(struct worker *w, uint64_t at_ns, uint64_t number, enum message_kind kind, uint64_t subject);
void timers_retry_signals(struct worker *w);

/* Sends the messages that are due on the running worker. advance: wheel_advance or wheel_advance_exactly. */
void timers_fire(struct worker *w, void (*advance)(struct wheel *wheel, uint64_t now_ns));

/* Returns when the worker must call timers_fire next, or UINT64_MAX. Thread-safe. */
uint64_t timers_next_ns(struct worker *w);

/* Returns the number of timers that are pending, or queued beyond max_mailbox. Thread-safe, under any lock. */
uint64_t timers_count(struct runtime *rt);

/* Drops the timers of processes that have ended. Thread-safe. */
void timers_drop_orphans(struct runtime *rt);

/* Drops all timers of a stopped worker. */
void timers_drop_all(struct worker *w);

#endif
