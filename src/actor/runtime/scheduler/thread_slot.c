/* Acquiring and releasing thread slots, which bind an OS thread to the worker that it runs: see thread_slot.h. */
#include "actor/runtime/scheduler/thread_slot.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/threads/threads.h"

__attribute__((used)) _Thread_local struct thread_slot *thread_slot_tls;

#if !THREAD_SLOT_INLINE
__attribute__((noinline)) struct thread_slot *thread_slot_current(void)
{
    return thread_slot_tls;
}
#endif

__attribute__((noinline)) static void thread_slot_set_current(struct thread_slot *thread)
{
    thread_slot_tls = thread;
}

bool thread_slot_enter_slow(struct thread_slot *thread)
{
    for (;;) {
        uint32_t taken = atomic_load_explicit(&thread->taken, memory_order_acquire);
        if (taken == SLOT_TAKEN) {
            atomic_store_explicit(&thread->has_entered, true, memory_order_relaxed);
            return false;
        }
        if (taken == SLOT_CONTENDED) {
            sched_yield();               /* the watchdog is about to decide whether to take the worker */
        } else if (taken != SLOT_TICK || /* a SLOT_SAMPLING request is answered when the handler ends */
                   atomic_compare_exchange_strong_explicit(&thread->taken, &taken, SLOT_OWNED, memory_order_acquire,
                                                           memory_order_relaxed)) {
            worker_clock(thread->worker);
            return true;
        }
    }
}

/* Claims a free slot, or allocates one. */
static struct thread_slot *thread_slot_find(struct runtime *rt)
{
    spin_lock(&rt->thread_slots_lock);
    struct thread_slot *thread = rt->thread_slots;
    /* Acquire: pairs with thread_slot_release, to see the previous thread's writes. */
    while (thread != NULL && atomic_load_explicit(&thread->occupied, memory_order_acquire))
        thread = thread->next;
    if (thread == NULL) {
        thread = must_calloc(1, sizeof *thread);
        thread->next = rt->thread_slots;
        rt->thread_slots = thread;
    }
    atomic_store_explicit(&thread->occupied, true, memory_order_release); /* publishes a new slot to the watchdog */
    spin_unlock(&rt->thread_slots_lock);
    return thread;
}

struct thread_slot *thread_slot_acquire(struct runtime *rt, struct worker *w)
{
    struct thread_slot *thread = thread_slot_find(rt);
    thread->worker = w;
    __atomic_store_n(&thread->running, NULL, __ATOMIC_RELAXED);
    thread->returned = NULL;
    thread->errno_at = &errno;
    atomic_store_explicit(&thread->inside, SLOT_IN_RUNTIME, memory_order_relaxed);
    if (rt->simulation == NULL) /* skip this system call in a simulation, which acquires a slot per step */
        atomic_store_explicit(&thread->tid, syscall(SYS_gettid), memory_order_relaxed);
    clockid_t cpu_clock = CLOCK_MONOTONIC;
    (void)!pthread_getcpuclockid(pthread_self(), &cpu_clock); /* fails only for threads that have ended */
    atomic_store_explicit(&thread->cpu_clock, cpu_clock, memory_order_relaxed);
    atomic_store_explicit(&thread->late_since_ns, 0, memory_order_relaxed);
    context_init_thread(&thread->base);
    thread_slot_set_current(thread);
    if (rt->options.crash_reports)
        crash_enter(thread);
    atomic_store_explicit(&thread->taken, SLOT_OWNED, memory_order_release);
    atomic_store_explicit(&w->thread, thread, memory_order_release);
    return thread;
}

void thread_slot_release(struct thread_slot *thread)
{
    if (thread->worker->runtime->options.crash_reports)
        crash_leave(thread);
    if (atomic_exchange_explicit(&thread->priority, SLOT_NORMAL, memory_order_relaxed) == SLOT_LOWERED)
        threads_retire();
    thread_slot_set_current(NULL);
    context_fini(&thread->base);
    atomic_store_explicit(&thread->tid, 0, memory_order_relaxed);
    /* Reset `taken`, or the watchdog could report the next thread as stuck before it has set up the slot. */
    atomic_store_explicit(&thread->taken, SLOT_OWNED, memory_order_relaxed);
    atomic_store_explicit(&thread->occupied, false, memory_order_release);
}

void thread_slots_fini(struct runtime *rt)
{
    while (rt->thread_slots != NULL) {
        struct thread_slot *thread = rt->thread_slots;
        rt->thread_slots = thread->next;
        crash_thread_fini(thread);
        free(thread);
    }
}
