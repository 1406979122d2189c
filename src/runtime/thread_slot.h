/* Seats: which thread runs which worker.
 *
 * A thread runs a worker from a seat. When a handler keeps the thread for too long, the watchdog takes the worker from
 * the seat and gives it to another thread, with a seat of its own. The late thread is an ordinary thread from then on:
 * when its handler ends or wants to suspend, it hands its coroutine back to the worker, and leaves. So one thread at a
 * time writes what belongs to a worker, and that needs no lock.
 *
 * The path of a call must not pay for this with an atomic read-modify-write. So a seat says whether its thread is in
 * the runtime or in a handler (inside), and whether the worker is wanted (taken). The thread writes the first and then
 * reads the second, both plainly. The watchdog writes the second, makes every thread run a memory barrier (membarrier),
 * and reads the first. Either the watchdog sees that the thread is in the runtime, and gives up; or the thread, on its
 * way into the runtime, sees that its worker is wanted, and waits for the decision. */
#ifndef RUNTIME_THREAD_SLOT_H
#define RUNTIME_THREAD_SLOT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "base/hot_path.h"
#include "base/perturb.h"
#include "containers/context.h"
#include "runtime/crash.h"

struct coroutine;
struct runtime;
struct worker;

/* seat->inside: where the thread is. */
enum { SLOT_IN_RUNTIME, SLOT_IN_HANDLER };

/* seat->taken, which the watchdog writes. SEAT_ASKED asks the thread whose code it runs: the thread answers, and writes
 * SEAT_MINE (samples.h). */
enum { SLOT_OWNED, SLOT_CONTENDED, SLOT_TAKEN, SLOT_SAMPLING };

/* A thread's place at a worker. Its memory lives as long as the runtime, and is used by one thread after the other. */
struct thread_slot {
    struct worker *worker; /* constant while a thread has the seat */
    struct context base;   /* the thread's own stack */
    int *errno_at;         /* where the thread has its errno: compilers keep that address across a switch of threads */
    _Atomic uint32_t inside;
    _Atomic uint32_t taken;
    _Atomic uint32_t turn;     /* counts stretches of user code */
    struct coroutine *running; /* that the thread is on; NULL: on its own stack. samples_look reads it: atomic access */
    struct coroutine *returned; /* a late one, which the thread's own stack is to hand back to the worker */
    _Atomic long tid;
    _Atomic clockid_t cpu_clock; /* of the processor time of the thread */
    _Atomic uint64_t found;      /* the answer to SEAT_ASKED: the number of a process, + 1; 0: none yet */

    /* Notes of the watchdog. */
    uint32_t watched_turn; /* which stretch of user code it saw last, since when, and whether it has reported it */
    uint64_t watched_since_ns;
    bool watched_reported;
    uint64_t sampled_ns; /* how long it has asked: the time is put down to the process that is found */
    uint64_t cpu_ns;     /* what cpu_clock said last, while the handler is late; else 0 */

    /* The handler that lost its worker: written before SEAT_TAKEN. */
    _Atomic uint64_t late_number, late_since_ns; /* number 0: a task */
    const char *stuck_module;                    /* NULL: a task */
    uint32_t stuck_class;
    char stuck_id[64];
    uint8_t stuck_id_len;

    struct thread_slot *next; /* in the list of all */
    struct crash_stack crash;
    struct crash_trace trace;
    _Atomic bool occupied;
};

/* The seat of the calling thread; NULL in a thread of the user's. The compiler must not see how it is found, since a
 * coroutine that asks again may be on another thread by then: so it is assembly, or a function that is never inlined.
 * The first takes the library's few thread-local bytes from the block that glibc keeps for that, also under dlopen. */
#if defined(__x86_64__) && defined(__GLIBC__)
#define THREAD_SLOT_INLINE 1
static inline struct thread_slot *thread_slot_current(void)
{
    struct thread_slot *thread;
    __asm__ volatile("movq thread_slot_tls@gottpoff(%%rip), %0\n\tmovq %%fs:(%0), %0" : "=r"(thread));
    return thread;
}
#else
#define THREAD_SLOT_INLINE 0
struct thread_slot *thread_slot_current(void);
#endif

/* The calling thread takes a seat at w, which no thread runs; and leaves it. */
struct thread_slot *thread_slot_acquire(struct runtime *rt, struct worker *w);
void thread_slot_release(struct thread_slot *thread);

/* Frees all seats, when no thread has one. */
void thread_slots_fini(struct runtime *rt);

/* For a thread on its way into the runtime that has read another seat->taken than SEAT_MINE: whether the seat still has
 * its worker. Waits for a watchdog that is about to decide. */
bool thread_slot_enter_slow(struct thread_slot *thread);

/* Goes back to user code. Release: what the runtime wrote is visible to the thread that may take the worker. */
static ON_PATH void thread_slot_leave_runtime(struct thread_slot *thread)
{
    atomic_store_explicit(&thread->inside, SLOT_IN_HANDLER, memory_order_release);
}

/* Goes into the runtime from user code. False: the watchdog has written seat->taken; seat_enter_slow is next. */
static ON_PATH bool thread_slot_enter_runtime(struct thread_slot *thread)
{
    atomic_store_explicit(&thread->inside, SLOT_IN_RUNTIME, memory_order_relaxed);
    atomic_signal_fence(memory_order_seq_cst);
    perturb();
    return __builtin_expect(atomic_load_explicit(&thread->taken, memory_order_acquire) == SLOT_OWNED, 1);
}

#endif
