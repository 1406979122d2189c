/* Overruns: keeps one capability's long computations from taking all CPUs of a shared node.
 *
 * The watchdog gives a worker another thread whenever a handler runs long, and that thread starts the next handler. So
 * 400 processes with long handlers would soon have 400 threads, beside which no worker gets much time. Therefore the
 * watchdog counts each capability's overrunning threads that compute. Once they outnumber the CPUs, it *holds* the
 * capability: workers skip its lane (worker_lanes.h), until enough of those handlers have returned.
 *
 * A handler may never return, or wait for another process of its capability. So a hold also ends after OVERRUN_HOLD_NS
 * for each thread too many, and only the next overrun begins another. A handler counts only while it uses a CPU, and
 * not while it blocks, even if it has computed before.
 *
 * Only the watchdog calls these functions, except for overruns_is_held. */
#ifndef ACTOR_RUNTIME_SCHEDULER_OVERRUNS_H
#define ACTOR_RUNTIME_SCHEDULER_OVERRUNS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/scheduler/usage.h"

struct thread_slot;
struct watchdog;

enum {
    /* A handler counts as computing if it uses this much CPU time within OVERRUN_CHECKS checks. */
    OVERRUN_COMPUTED_NS = 500000,
    OVERRUN_CHECKS = 8, /* enough checks to cover a thread's wait for a busy CPU */
    OVERRUN_HOLD_NS = 25000000,
    OVERRUN_HOLD_MAX_NS = 250000000,
};

/* The watchdog's record of the handler that a thread runs. */
struct overrun {
    uint64_t seen_cpu_ns; /* the thread's CPU time when the measurement began; 0 if the node was not shared */
    struct usage *usage;  /* the account of the handler's capability while the handler overruns, or NULL */
    uint32_t checks;      /* the number of checks since the measurement began */
    bool is_counted;
    bool was_counted; /* the thread was counted at some time during this overrun */
};

/* Notes that a thread runs a handler that the watchdog has not seen before. */
void overruns_note_handler(const struct watchdog *dog, struct thread_slot *thread);

/* Notes that this handler has lost its worker. The slot is still SLOT_CONTENDED, so the handler cannot end. */
void overruns_begin(struct thread_slot *thread);

/* Counts the thread while it overruns and computes. Call it at each check. */
void overruns_update(const struct watchdog *dog, struct thread_slot *thread);

/* Whether the capability with this account is held. Any thread may call it. Relaxed, since a hold only delays work. */
static inline bool overruns_is_held(const struct usage *usage, uint64_t now_ns)
{
    return now_ns < atomic_load_explicit(&usage->held_until_ns, memory_order_relaxed);
}

#endif
