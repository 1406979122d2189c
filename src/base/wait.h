/* Waiting in a thread, until a moment of clock_now_ns at the latest; UINT64_MAX: for ever.
 *
 * In a thread that simulates (simulation.h) other things happen meanwhile, and the clock moves only if nothing does. */
#ifndef BASE_WAIT_H
#define BASE_WAIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

/* Waits while *word has a value, for a wake-up by FUTEX_WAKE_PRIVATE. May return too early, so that the caller looks
 * again. */
void wait_on_word(_Atomic uint32_t *word, uint32_t value, uint64_t until_ns);

/* Initializes a condition variable for wait_for_change. Destroy it with pthread_cond_destroy. */
void wait_init_cond(pthread_cond_t *cond);

/* As pthread_cond_timedwait, of a condition on CLOCK_MONOTONIC: 0, maybe too early, or ETIMEDOUT. */
int wait_for_change(pthread_cond_t *changed, pthread_mutex_t *lock, uint64_t until_ns);

/* Lets some time pass. */
void wait_ns(uint64_t ns);

#endif
