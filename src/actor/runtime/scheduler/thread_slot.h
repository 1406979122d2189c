/* Thread slots: the binding of a thread to the worker that it runs.
 *
 * When a handler overruns, the watchdog gives the worker to another thread, with its own slot. The old thread is then a
 * plain thread: when its handler returns or suspends, it hands the coroutine back to the worker and releases its slot.
 * So only one thread at a time writes a worker's data, which needs no lock.
 *
 * To keep atomic read-modify-writes off the call path, this takeover uses an asymmetric fence. A thread that enters the
 * runtime writes `inside` and then reads `taken`, without a barrier. The watchdog writes `taken`, calls membarrier, and
 * reads `inside`. Either the watchdog sees the thread in the runtime and gives up, or the thread sees SLOT_CONTENDED
 * and waits for the decision. */
#ifndef ACTOR_RUNTIME_SCHEDULER_THREAD_SLOT_H
#define ACTOR_RUNTIME_SCHEDULER_THREAD_SLOT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "actor/runtime/crash/crash.h"
#include "actor/runtime/scheduler/overruns.h"
#include "base/containers/context.h"
#include "base/util/hot_path.h"
#include "base/util/threads/perturb.h"

struct coroutine;
struct runtime;
struct worker;

/* Values of thread_slot->inside. */
enum { SLOT_IN_RUNTIME, SLOT_IN_HANDLER };

/* Values of thread_slot->taken, which says whether the thread still has its worker. The watchdog sets it, and the
 * thread resets SLOT_SAMPLING (samples.h) and SLOT_TICK. Both make it read its worker's clock (timing.h). */
enum { SLOT_OWNED, SLOT_CONTENDED, SLOT_TAKEN, SLOT_SAMPLING, SLOT_TICK };

/* Values of thread_slot->priority. The watchdog sets it while a handler overruns, and the thread resets it later. */
enum { SLOT_NORMAL, SLOT_LOWERABLE, SLOT_LOWERED };

/* A slot lives as long as the runtime, and is reused by later threads. */
struct thread_slot {
    struct worker *worker; /* constant while the slot is occupied */
    struct context base;   /* the thread's own stack */
    int *errno_at;         /* the address of the thread's errno; a cached &errno is stale after a thread change */
    _Atomic uint32_t inside;
    _Atomic uint32_t taken;
    _Atomic uint32_t turn;      /* counts the polls that found work; if it stands still, a handler is running long */
    bool has_run_user_code;     /* user code has run since worker_turn cleared this */
    struct coroutine *running;  /* NULL on the thread's own stack. Stored atomically, as samples_take reads it */
    struct coroutine *returned; /* an overrunning coroutine, to be handed back to the worker */
    _Atomic long tid;
    _Atomic clockid_t cpu_clock; /* the thread's CPU-time clock */
    _Atomic uint64_t found;      /* the reply to SLOT_SAMPLING: the running process's number + 1; 0 until then */
    _Atomic uint32_t priority;   /* SLOT_NORMAL etc. Relaxed, like has_entered: neither publishes other data */
    _Atomic bool has_entered;    /* the thread has entered the runtime without its worker; the watchdog clears it */

    /* Only the watchdog accesses the next seven fields. */
    uint32_t watched_turn; /* the value of `turn` that the watchdog saw last */
    uint64_t watched_since_ns;
    bool watched_reported;
    uint64_t sampled_ns;     /* sampled time that is not yet attributed to a process */
    uint64_t cpu_ns;         /* the last reading of cpu_clock during an overrun, or 0 */
    uint64_t entered_cpu_ns; /* cpu_clock when has_entered was last cleared */
    struct overrun overrun;

    /* These describe the overrunning handler. The watchdog writes them before it stores SLOT_TAKEN. */
    _Atomic uint64_t late_number, late_since_ns; /* its process's number (0 for a task), and when it began */
    const char *stuck_module;                    /* the name of its module; NULL for a task */
    uint32_t stuck_class;
    char stuck_id[64];
    uint8_t stuck_id_len;

    struct thread_slot *next; /* links the list runtime->thread_slots */
    struct crash_stack crash;
    struct crash_trace trace;
    _Atomic bool occupied;
};

/* Returns the calling thread's slot, or NULL on a plain thread. A coroutine can change threads, so the compiler must
 * not cache the thread-local's address: hence assembly, or a function that is never inlined. The assembly uses glibc's
 * static TLS block, which has spare room for libraries loaded by dlopen. */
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

/* thread_slot_acquire binds the calling thread to w, which no other thread runs. thread_slot_release unbinds it. */
struct thread_slot *thread_slot_acquire(struct runtime *rt, struct worker *w);
void thread_slot_release(struct thread_slot *thread);

/* Frees all slots, which must be unoccupied. */
void thread_slots_fini(struct runtime *rt);

/* Call it after thread_slot_enter_runtime has returned false. It waits for the watchdog's decision, and returns whether
 * the thread still has its worker. */
bool thread_slot_enter_slow(struct thread_slot *thread);

/* Makes the thread read its worker's clock when it next enters the runtime. For the watchdog. */
static inline void thread_slot_tick(struct thread_slot *thread)
{
    uint32_t owned = SLOT_OWNED;
    if (__atomic_load_n(&thread->running, __ATOMIC_RELAXED) != NULL)
        atomic_compare_exchange_strong_explicit(&thread->taken, &owned, SLOT_TICK, memory_order_relaxed,
                                                memory_order_relaxed);
}

/* Returns to user code. Release: publishes the runtime's writes to a thread that takes over the worker. */
static ON_PATH void thread_slot_leave_runtime(struct thread_slot *thread)
{
    atomic_store_explicit(&thread->inside, SLOT_IN_HANDLER, memory_order_release);
}

/* Enters the runtime from user code. If it returns false, thread_slot_enter_slow must follow. */
static ON_PATH bool thread_slot_enter_runtime(struct thread_slot *thread)
{
    atomic_store_explicit(&thread->inside, SLOT_IN_RUNTIME, memory_order_relaxed);
    atomic_signal_fence(memory_order_seq_cst);
    perturb();
    return __builtin_expect(atomic_load_explicit(&thread->taken, memory_order_acquire) == SLOT_OWNED, 1);
}

#endif
