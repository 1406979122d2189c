/* Overtaking: how the timers that a process has set for itself pass a backlog in its mailbox.
 *
 * A fired timer joins the mailbox like any message, so endings, undos and inspections need no second queue. Between two
 * messages, the owner moves its own timers to the front, as one *batch*:
 *
 * - In a *flooded* mailbox, one that is full or has OVERTAKE_FLOOD messages, it does so at once. In a shorter one, a
 *   timer first waits for a small part of its delay, so that a timeout seldom passes the answer that came in time.
 * - A timer of 0 ms *yields*: it moves only with a later one, since timers keep their order. One that continues a
 *   chain with delays does not yield, because a loop with a fixed time step sets such timers when it is late.
 * - After a batch, the other messages get a quarter of its time, so that slow ticks cannot starve them. For a timer of
 *   0 ms they get as much as it took.
 *
 * The functions run on the coroutine that owns the actor, except overtake_push. */
#ifndef ACTOR_RUNTIME_PROCESS_OVERTAKE_H
#define ACTOR_RUNTIME_PROCESS_OVERTAKE_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct message;
struct worker;

enum { OVERTAKE_FLOOD = 64 };

/* The last batch of a process. It is initially zeroed. */
struct overtake {
    uint32_t left;  /* the batch's timers that are still queued, including the yielding ones that have not moved */
    uint32_t taken; /* the value of actor->taken after the batch's latest timer was handled */
    /* While one of the timers is being handled: the divisor that turns its duration into pause_ns; otherwise 0. */
    uint32_t pause_parts;
    uint64_t began_ns;  /* when the handler of that timer began */
    uint64_t pause_ns;  /* the time that the other messages are owed */
    uint64_t resume_ns; /* when the other messages will have had that time */
};

/* Like actor_push, for the message of a process's own timer. Any thread, under the stripe lock. */
bool overtake_push(struct actor *a, struct message *m);

/* Forms a batch if it is time for one. Call it before taking a message, if ACTOR_HAS_TIMERS is set. */
void overtake_arrange(struct worker *w, struct actor *a);

/* Call it for a timer's message that is removed from the mailbox unhandled. Returns its batch, or NULL. */
struct overtake *overtake_leave_batch(struct actor *a, struct message *m);

/* Call it before handling the message of a timer that may be in a batch. */
void overtake_before_timer(const struct worker *w, struct actor *a, struct message *m);

/* Call it after each message that has left the fast path. Returns whether o is still needed. */
bool overtake_after_message(struct worker *w, const struct actor *a, struct overtake *o);

#endif
