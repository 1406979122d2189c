/* The watchdog: a thread that sees to it that a handler which keeps its thread delays nobody else.
 *
 * While workers run handlers it looks at their seats every few milliseconds. A handler that is still the same after
 * WATCHDOG_TAKE_NS loses its worker to another thread (seat.h tells how); one that runs for stuck_ms is reported,
 * once, with its module and id. Without membarrier, which taking needs (some emulators and sandboxes have none), it
 * only reports, and cannot tell module and id; a warning at start says so. It parks when no handler has run for a
 * while, and costs nothing then. While somebody wants to know which processes are busy it takes samples (samples.h). */
#ifndef RUNTIME_WATCHDOG_H
#define RUNTIME_WATCHDOG_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct runtime;

#define WATCHDOG_TURN_NS UINT64_C(4000000)
#define WATCHDOG_TAKE_NS UINT64_C(5000000)
#define WATCHDOG_PAUSED_NS UINT64_C(50000000) /* so long between two turns: the program did not run */
#define WATCHDOG_IDLE_TURNS 5                 /* then it sleeps until a handler runs */

struct watchdog {
    struct runtime *runtime;
    pthread_t thread;
    pthread_mutex_t lock; /* stop, and waking it */
    pthread_cond_t wake;
    bool started;
    bool only_reports; /* no membarrier; constant once started */
    bool stop;
    _Atomic bool parked;
    uint64_t turn_ns; /* when it looked last; only its thread uses this */
};

/* Starts the thread (MESH_ESYSTEM: there is none), and ends it; nothing happens if it was not started. */
int watchdog_start(struct watchdog *dog, struct runtime *rt);
void watchdog_stop(struct watchdog *dog);

/* Frees what watchdog_wake needs: once no worker runs any more. Nothing happens if it was never started. */
void watchdog_fini(struct watchdog *dog);

/* Has a parked watchdog look again. Any thread. */
void watchdog_wake(struct watchdog *dog);

/* A worker is about to run handlers. */
static inline void watchdog_notice(struct watchdog *dog)
{
    if (__builtin_expect(atomic_load_explicit(&dog->parked, memory_order_relaxed), 0))
        watchdog_wake(dog);
}

#endif
