/* Gives each job of the test kit a stack, so that a wait suspends only that job. Jobs then take simulated time and
 * overlap, as threads do.
 *
 * The kit does not see a condition variable being signalled. So a job that waits for one is woken whenever nothing else
 * is ready, and checks its condition as after any spurious wake-up. */
#ifndef TESTS_SUPPORT_KIT_FIBERS_H
#define TESTS_SUPPORT_KIT_FIBERS_H

/* Gives the jobs their stacks, and makes thread pools keep their bounds. Call it once after mesh_test_begin, before the
 * first node starts. */
void fibers_model_threads(void);

#endif
