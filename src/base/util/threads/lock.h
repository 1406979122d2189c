/* Four-byte spin lock for critical sections of tens of nanoseconds. A zeroed struct is unlocked.
 *
 * It is neither recursive nor fair. While holding it, do not block, allocate much, invoke callbacks or switch
 * coroutines. A waiter yields after SPIN_TURNS iterations, so that a preempted owner on the same core can run. */
#ifndef BASE_UTIL_THREADS_LOCK_H
#define BASE_UTIL_THREADS_LOCK_H

#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/util/hot_path.h"
#include "base/util/threads/perturb.h"

enum { SPIN_TURNS = 100 };

struct spin {
    _Atomic uint32_t locked;
};

/* Tells the CPU that this is a spin-wait loop, which saves power and frees resources for the sibling hyperthread. */
static inline void spin_pause(void)
{
#if defined(__x86_64__) || defined(__i386__)
    __builtin_ia32_pause();
#elif defined(__aarch64__)
    __asm__ __volatile__("yield");
#endif
}

static ON_PATH bool spin_trylock(struct spin *spin)
{
    /* Acquire: pairs with the release in spin_unlock. */
    return atomic_exchange_explicit(&spin->locked, 1, memory_order_acquire) == 0;
}

/* Waits until the lock is seen to be free. It spins on a load, so the cache line stays shared meanwhile. */
__attribute__((unused)) static OFF_PATH void spin_await_unlock(const struct spin *spin)
{
    for (unsigned turn = 0; atomic_load_explicit(&spin->locked, memory_order_relaxed) != 0; turn++) {
        if (turn < SPIN_TURNS)
            spin_pause();
        else
            sched_yield();
    }
}

__attribute__((unused)) static OFF_PATH void spin_lock_contended(struct spin *spin)
{
    do
        spin_await_unlock(spin);
    while (!spin_trylock(spin));
}

static ON_PATH void spin_lock(struct spin *spin)
{
    perturb();
    if (__builtin_expect(!spin_trylock(spin), 0))
        spin_lock_contended(spin);
}

static inline void spin_unlock(struct spin *spin)
{
    atomic_store_explicit(&spin->locked, 0, memory_order_release);
    perturb();
}

#endif
