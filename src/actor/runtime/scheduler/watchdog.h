/* The watchdog: a thread that keeps an overrunning handler from delaying other processes.
 *
 * It checks the thread slots every few milliseconds. If a handler keeps its worker from polling for WATCHDOG_TAKE_NS,
 * another thread takes over the worker (thread_slot.h), whichever functions of the runtime the handler calls. After
 * stuck_ms, the handler is logged once with its module and id. Without membarrier, as in some emulators and sandboxes,
 * the watchdog warns at start and then only logs, without module and id. It sleeps while no handlers run. It also takes
 * samples on request (samples.h), and logs the limits that were reached (base/util/log/limits.h).
 *
 * Each overrunning thread that computes makes workers wait longer for a CPU, until links miss their heartbeats. So if a
 * takeover finds that a worker has not polled for WATCHDOG_STARVED_NS, the overrunning threads beyond the number of
 * CPUs count as *surplus*. They get a lower priority, which is irreversible, so they exit after their handlers. A
 * thread that keeps calling the runtime is exempt, because it would stall the workers if preempted with a lock held.
 *
 * Under a CPU quota, that is not enough. So while threads are surplus, a worker that has not polled for
 * WATCHDOG_PACE_NS is taken over at once, and its new thread only polls for a while before it starts the next handler.
 * This *pacing* keeps the links' heartbeats going, and slows the growth of the surplus, the more so the longer the
 * worker has waited. It ends after WATCHDOG_STARVED_FOR_NS without a wait of WATCHDOG_STILL_STARVED_NS.
 *
 * On a node with several capabilities, overruns.h acts much sooner, against the capability that causes the overruns. */
#ifndef ACTOR_RUNTIME_SCHEDULER_WATCHDOG_H
#define ACTOR_RUNTIME_SCHEDULER_WATCHDOG_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/threads/shortage.h"

struct runtime;
struct worker;

#define WATCHDOG_TURN_NS UINT64_C(4000000)
#define WATCHDOG_TAKE_NS UINT64_C(5000000)
#define WATCHDOG_PAUSED_NS UINT64_C(50000000) /* a longer gap between turns means that the program was paused */
#define WATCHDOG_STARVED_NS UINT64_C(500000000)
#define WATCHDOG_STILL_STARVED_NS UINT64_C(100000000) /* lower, because pacing itself shortens the waits */
#define WATCHDOG_STARVED_FOR_NS UINT64_C(10000000000) /* how long a worker counts as recently starved */
#define WATCHDOG_PACE_NS UINT64_C(200000000)          /* the least time between paced takeovers, per CPU */
#define WATCHDOG_PACE_MAX_NS UINT64_C(2000000000)
#define WATCHDOG_COMPUTED_NS UINT64_C(3000000) /* CPU time outside the runtime before a priority is lowered */
#define WATCHDOG_IDLE_TURNS 5                  /* the idle turns after which the watchdog sleeps until woken */

struct watchdog {
    struct runtime *runtime;
    pthread_t thread;
    pthread_mutex_t lock; /* guards stop and wake */
    pthread_cond_t wake;
    bool started;
    bool only_reports; /* membarrier is unavailable, so workers are never taken over; constant once started */
    bool stop;
    _Atomic bool parked;
    uint64_t turn_ns;                  /* the time of the last turn; only the watchdog uses it */
    uint32_t cpus, overrunning;        /* usable CPUs, and overrunning threads in this turn; watchdog only */
    _Atomic bool has_surplus;          /* at the last check, overrunning threads were starving the workers; relaxed */
    _Atomic uint64_t starved_until_ns; /* until this time, a worker counts as recently starved; relaxed */
    _Atomic uint64_t blocked_ns;       /* the longest that a running handler has blocked its worker; relaxed */
    _Atomic uint32_t stuck;            /* handlers logged as stuck that still ran at the last check; relaxed */
};

/* watchdog_start starts the thread, or fails with MESH_ESYSTEM. watchdog_stop stops it if it was started. */
MUST_CHECK int watchdog_start(struct watchdog *dog, struct runtime *rt);
void watchdog_stop(struct watchdog *dog);

/* Frees the watchdog, if it was started. Call it only after all workers have stopped, because they may wake it. */
void watchdog_fini(struct watchdog *dog);

/* Called by a thread that begins to run w. Returns for how many ns it should only poll before it starts handlers. */
uint64_t watchdog_note_takeover(struct watchdog *dog, const struct worker *w);

/* Wakes a parked watchdog. Thread-safe. */
void watchdog_wake(struct watchdog *dog);

/* The `wake` callback for limits_create and the logger. arg is a struct watchdog, which need not be started. */
void watchdog_on_limit(void *arg);

/* Wakes a parked watchdog before a worker runs handlers. Sequentially consistent: pairs with watchdog_may_park. */
static inline void watchdog_notice(struct watchdog *dog)
{
    if (__builtin_expect(atomic_load_explicit(&dog->parked, memory_order_seq_cst), 0))
        watchdog_wake(dog);
}

#endif
