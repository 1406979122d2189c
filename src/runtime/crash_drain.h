/* Emergency drain: after a fatal signal in a handler, other threads drain the node before the program ends. */
#ifndef RUNTIME_CRASH_DRAIN_H
#define RUNTIME_CRASH_DRAIN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct runtime;
struct thread_slot;

/* The drain takes at most CRASH_DRAIN_MS, whatever drain_ms is, plus CRASH_GRACE_MS to notice the crash and finish. */
enum { CRASH_DRAIN_MS = 5000, CRASH_GRACE_MS = 250 };

/* The handover from the crashed thread to the draining threads. One per node, used once. */
struct crash_state {
    _Atomic(struct thread_slot *) thread; /* of the crashed thread, stored last; NULL: no crash */
    const char *signal;                   /* name of the signal */
    _Atomic uint32_t drained;             /* futex word: 1 when the drain is done */
    bool noticed;                         /* watchdog only */
};

/* Requests the drain from the crashed thread's signal handler, and waits until it is done or times out. */
void crash_await_drain(struct thread_slot *thread, const char *signal);

/* Starts the drain if a handler has crashed. Called by the watchdog. */
void crash_notice(struct runtime *rt);

/* Blocks until the program ends if a handler has crashed, because the node cannot be stopped then. */
void crash_await_end(struct runtime *rt);

#endif
