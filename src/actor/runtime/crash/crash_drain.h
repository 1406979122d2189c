/* Emergency drain: after a fatal signal in user code, other threads drain the node before the program ends.
 *
 * This file takes control from the crashed threads, and ends the process that crashed.
 * node/assembly/emergency.c has the steps of the drain. */
#ifndef ACTOR_RUNTIME_CRASH_CRASH_DRAIN_H
#define ACTOR_RUNTIME_CRASH_CRASH_DRAIN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/threads/threads.h"

struct coroutine;
struct runtime;
struct thread_slot;

enum {
    CRASH_GRACE_MS = 250, /* extra time after the drain's deadline, for noticing the crash and finishing */
    CRASH_MAX = 512,      /* the most fatal signals that one drain handles; later crashed workers are not replaced */
};

/* The deadlines of the drain's steps, in percent of drain_time_crash_ms. Each step may hang, so each has its own. */
enum crash_deadline {
    CRASH_BLAMED = 10,      /* by then, the peers and the store know that the crashed id is quarantined */
    CRASH_HANDED_OVER = 62, /* processes are handed over; allows 3 s for a silent peer to be replaced */
    CRASH_INTERRUPTED = 72, /* suspended handlers have been interrupted, and their processes handed over too */
    CRASH_CLOSED = 76,      /* pending calls have ended, and the node has left the cluster */
    CRASH_SAVED = 96,       /* the remaining processes have ended */
    CRASH_REPORTED = 98,    /* the log names the states that are lost */
    CRASH_FLUSHED = 100,    /* the last replies are sent */
};

/* One fatal signal. The crashed thread writes the first three fields, and then sets `filled`. */
struct crash {
    struct coroutine *coroutine; /* the crashed coroutine, which never continues */
    struct thread_slot *thread;  /* the crashed thread's slot; NULL if it was a helper thread in a blocking function */
    const char *signal;          /* the signal's name */
    _Atomic bool filled;
    _Atomic uint32_t settled; /* futex word: 1 once the id is quarantined and the caller has its error */
};

/* The state of a node's emergency drain, which runs at most once. */
struct crash_state {
    /* Constant after the node's start. */
    struct crash *crashes;             /* CRASH_MAX entries; NULL without crash_reports */
    struct threads threads;            /* threads for the drain alone, because the node's own pool may be exhausted */
    void (*drain)(struct runtime *rt); /* runs the steps, on a plain thread */

    _Atomic uint64_t since_ns;   /* the time of the first fatal signal; 0: none */
    _Atomic uint32_t count;      /* the number of fatal signals so far; may exceed CRASH_MAX */
    _Atomic uint32_t lost;       /* counts the crashed processes, which have ended but stay in the tables */
    _Atomic uint32_t drain_done; /* futex word: 1 when the drain is done */
    uint32_t noticed;            /* the signals that crash_notice has handled; watchdog only */
};

void crash_state_init(struct runtime *rt);
void crash_state_fini(struct runtime *rt);

/* Called by a crashed thread, in its signal handler. crash_request_drain reports the signal, with the fields of struct
 * crash. crash_await_drain waits until the drain is done or its time is up. */
void crash_request_drain(struct coroutine *c, struct thread_slot *thread, const char *signal);
void crash_await_drain(struct runtime *rt);

/* Whether user code of this node has crashed. Thread-safe. */
bool crash_has_happened(struct runtime *rt);

/* Acts on new signals: replaces their threads, ends their processes, and starts the drain. Called by the watchdog. */
void crash_notice(struct runtime *rt);

/* Returns a deadline of the drain, as a time of clock_now_ns. */
uint64_t crash_deadline_ns(struct runtime *rt, enum crash_deadline which);

/* crash_set_flag sets a futex word to 1. crash_await_flag waits for that, and returns false at until_ns. */
void crash_set_flag(_Atomic uint32_t *flag);
bool crash_await_flag(_Atomic uint32_t *flag, uint64_t until_ns);

/* Runs fn(arg) on another thread, and waits until it returns, or until_ns. False: it still runs, and may use arg. */
bool crash_run_until(struct runtime *rt, void (*fn)(void *arg), void *arg, uint64_t until_ns);

/* Blocks until the program ends if user code has crashed, because the node cannot be stopped then. */
void crash_await_end(struct runtime *rt);

#endif
