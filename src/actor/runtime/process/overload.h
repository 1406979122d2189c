/* Load shedding. A process that is offered more than it can handle would always run the call that is about to expire,
 * and so answer none in time. Instead it refuses a call that will probably be late, in favour of one that will not.
 *
 * Shedding begins only when a call has expired, and spares calls with longer timeouts. So a backlog that is answered in
 * time sees none, even beside an impatient caller. While shedding lasts, a call needs as much time as recent handlers
 * have taken, plus a margin for what the process cannot measure: its commit, and the way to a remote caller. The margin
 * grows only while calls keep missing, so a process that is catching up after a stall has almost none. Shedding ends
 * when no call has missed for about one timeout.
 *
 * The calls that start the processes of a class are judged in the same way on each worker. They need the time until
 * the earlier loads have ended.
 *
 * All functions run on the coroutine that owns the actor. */
#ifndef ACTOR_RUNTIME_PROCESS_OVERLOAD_H
#define ACTOR_RUNTIME_PROCESS_OVERLOAD_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct message;
struct worker;

/* A period in which calls *miss*: they expire, or are refused. */
struct overload {
    uint64_t until_ns;  /* when the period ends, unless another call misses */
    uint64_t missed_ns; /* when the last call missed */
    uint64_t margin_ns;
    uint64_t timeout_ns; /* the longest timeout of an expired call */
    uint64_t reset_ns;   /* when margin_ns and timeout_ns start from zero again */
};

/* The starts of one class on one worker. Zeroed at first. */
struct overload_starts {
    struct overload overload;
    uint32_t loading; /* loads that have not ended */
    uint32_t loaded;  /* loads that have ended since since_ns, while some were always waiting */
    uint64_t since_ns;
    uint64_t took_ns; /* the time from the latest call to the end of its load */
};

/* Records that the call m has expired in a's mailbox or handler. A process that has started then leaves the fast path,
 * and gets relations->overload. */
void overload_note_expired(struct worker *w, struct actor *a, const struct message *m);

/* Whether to refuse the call m, which a is about to handle. a has not started, or has relations->overload. */
bool overload_refuses(struct worker *w, struct actor *a, const struct message *m);

/* Call it after each message of a process that has relations->overload, which it frees once shedding has ended. */
void overload_after_message(struct worker *w, struct actor *a);

/* Call these before and after loading a's state for the message m. */
void overload_begin_load(struct worker *w, const struct actor *a, const struct message *m);
void overload_end_load(struct worker *w, const struct actor *a, const struct message *m);

#endif
