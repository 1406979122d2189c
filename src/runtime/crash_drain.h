/* What becomes of a node when a handler of it crashes: other threads drain it before the program ends. */
#ifndef RUNTIME_CRASH_DRAIN_H
#define RUNTIME_CRASH_DRAIN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct runtime;
struct thread_slot;

/* The program ends after CRASH_DRAIN_MS at the latest, even if drain_ms is longer, and CRASH_GRACE_MS: time for other
 * threads to notice and to answer. */
enum { CRASH_DRAIN_MS = 5000, CRASH_GRACE_MS = 250 };

/* What a thread whose handler crashed leaves to others, and waits for. One a node; it is used once. */
struct crash_state {
    _Atomic(struct thread_slot *) thread; /* of that thread, which sets it last. NULL: no handler has crashed */
    const char *signal;                   /* its name */
    _Atomic uint32_t drained;             /* 1 when the others are done: a futex word, which that thread waits for */
    bool noticed;                         /* the watchdog's */
};

/* In the signal handler of a thread whose handler crashed: leaves the rest to others, and returns when they are done or
 * their time is over. */
void crash_await_drain(struct thread_slot *thread, const char *signal);

/* Looks whether a handler has crashed, and if so sees to it that the node drains. Called by the watchdog. */
void crash_notice(struct runtime *rt);

/* A node of which a handler has crashed cannot be stopped any more: then this waits for the end of the program. Else it
 * returns at once. */
void crash_await_end(struct runtime *rt);

#endif
