/* Blocking waits with a deadline. until_ns is a time of clock_now_ns, or UINT64_MAX for no deadline.
 *
 * A simulating thread (simulation.h) runs the simulation's next step instead of blocking. */
#ifndef BASE_UTIL_THREADS_WAIT_H
#define BASE_UTIL_THREADS_WAIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

/* Waits on a private futex while *word equals value. May wake spuriously. */
void wait_on_word(_Atomic uint32_t *word, uint32_t value, uint64_t until_ns);

/* Wakes the threads in wait_on_word. Async-signal-safe. */
void wait_wake_all(_Atomic uint32_t *word);

/* Initializes a condition variable for wait_for_change. Destroy it with pthread_cond_destroy. */
void wait_init_cond(pthread_cond_t *cond);

/* Waits on a condition variable until a deadline. Returns 0, possibly after a spurious wake-up, or ETIMEDOUT. */
int wait_for_change(pthread_cond_t *changed, pthread_mutex_t *lock, uint64_t until_ns);

/* Sleeps for a duration; may return early. */
void wait_ns(uint64_t ns);

#endif
