/* Load shedding. A process that gets more calls than it can handle would always run the call that is about to expire,
 * and so answer none in time. Instead it refuses a call that will probably be late, in favour of one that will not.
 *
 * Shedding begins only when a call has expired, and spares calls with longer timeouts. So callers that are answered in
 * time are not refused because of an impatient one. While shedding lasts, a call must have as much time left as recent
 * handlers took, plus a margin for delays that the process cannot measure: its commit, and the reply's trip to a remote
 * caller. The margin grows only while calls keep *missing* (expiring or being refused), so it stays small in a process
 * that is catching up after a stall. Shedding ends when no call has missed for about one timeout.
 *
 * Each worker applies the same rule to the calls that start the processes of a class. Such a call must have enough time
 * left for the earlier loads from the store to finish.
 *
 * All functions run on the coroutine that owns the actor. */
#ifndef ACTOR_RUNTIME_PROCESS_OVERLOAD_H
#define ACTOR_RUNTIME_PROCESS_OVERLOAD_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct message;
struct overtake;
struct worker;

/* A period of load shedding, during which calls *miss*: they expire, or are refused. */
struct overload {
    uint64_t until_ns;  /* when the period ends, unless another call misses */
    uint64_t missed_ns; /* when the last call missed */
    uint64_t margin_ns;
    uint64_t timeout_ns; /* the longest timeout of an expired call */
    uint64_t reset_ns;   /* when margin_ns and timeout_ns start from zero again */
};

/* Tracks how fast one worker loads the states of one class's starting processes. It is initially zeroed. */
struct overload_starts {
    struct overload overload;
    uint32_t loading; /* loads that have not ended */
    uint32_t loaded;  /* loads that have ended since since_ns; reset after a time without loads */
    uint64_t since_ns;
    uint64_t took_ns; /* for the latest load, the time from its call's start to the load's end */
};

/* Records that the call m has expired in a's mailbox or handler. If the process has started and has more messages, it
 * begins to shed load: it leaves the fast path, and relations->overload is allocated. */
void overload_note_expired(struct worker *w, struct actor *a, const struct message *m);

/* Whether a should refuse the call m instead of handling it. a must be unstarted, or have relations->overload. */
bool overload_refuses(struct worker *w, struct actor *a, const struct message *m);

/* Call it after each message of a process with relations->overload. It frees that record once it is no longer
 * needed. */
void overload_after_message(struct worker *w, struct actor *a);

/* relations->overload also holds the batch of overtake.h, so that only a process with a backlog needs memory for it. If
 * there is no record yet, the first function allocates it, whereas the second returns NULL. */
struct overtake *overload_overtake_of(struct actor *a);
struct overtake *overload_find_overtake(const struct actor *a);

/* Call these before and after loading a's state for the message m. */
void overload_begin_load(struct worker *w, const struct actor *a, const struct message *m);
void overload_end_load(struct worker *w, const struct actor *a, const struct message *m);

#endif
