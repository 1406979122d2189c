/* Blocking waits on a futex, a condition variable or the clock: see wait.h. */
#include "base/util/threads/wait.h"

#include <errno.h>
#include <limits.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/util/os/os_clock.h"
#include "base/util/threads/simulation.h"

void wait_on_word(_Atomic uint32_t *word, uint32_t value, uint64_t until_ns)
{
    struct simulation *s = simulation_here();
    if (s != NULL) {
        s->turn(s, until_ns, true);
        return;
    }
    const struct timespec until = os_timespec(until_ns);
    syscall(SYS_futex, word, FUTEX_WAIT_BITSET_PRIVATE, value, until_ns != UINT64_MAX ? &until : NULL, NULL,
            FUTEX_BITSET_MATCH_ANY);
}

void wait_wake_all(_Atomic uint32_t *word)
{
    syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, INT_MAX, NULL, NULL, 0);
}

void wait_init_cond(pthread_cond_t *cond)
{
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

int wait_for_change(pthread_cond_t *changed, pthread_mutex_t *lock, uint64_t until_ns)
{
    struct simulation *s = simulation_here();
    if (s != NULL) {
        if (s->now_ns >= until_ns)
            return ETIMEDOUT;
        pthread_mutex_unlock(lock);
        s->turn(s, until_ns, true);
        pthread_mutex_lock(lock);
        return 0;
    }
    if (until_ns == UINT64_MAX)
        return pthread_cond_wait(changed, lock);
    const struct timespec until = os_timespec(until_ns);
    return pthread_cond_timedwait(changed, lock, &until);
}

void wait_ns(uint64_t ns)
{
    struct simulation *s = simulation_here();
    if (s != NULL)
        s->turn(s, s->now_ns + ns, false);
    else
        os_sleep_ns(ns);
}
