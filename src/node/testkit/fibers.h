/* The test kit's jobs: functions that would run on a helper thread in production.
 *
 * By default a job runs to its end on the test's stack, and its waits run the scheduler recursively. So jobs end in the
 * reverse order of their starts, and a long one holds up the test. After fibers_use_stacks, each job has a stack, and a
 * wait suspends only that job. Jobs then take simulated time and overlap, as threads do.
 *
 * The kit does not see a condition variable being signalled. So a job that waits for one is woken whenever nothing else
 * is ready, and checks its condition as after any spurious wake-up. */
#ifndef NODE_TESTKIT_FIBERS_H
#define NODE_TESTKIT_FIBERS_H

#include <stdbool.h>
#include <stdint.h>

struct fibers;
struct simulation;

struct fibers *fibers_create(struct simulation *simulation);

/* No job may be left. */
void fibers_destroy(struct fibers *fibers);

/* Gives each job that starts from now on a stack. Call it once. */
void fibers_use_stacks(struct fibers *fibers);

/* Queues a job, which inherits the node of the running code. skew_ms: of its wall clock. */
void fibers_add(struct fibers *fibers, void (*fn)(void *arg), void *arg, int64_t skew_ms);

/* Steps the wall clock of the jobs that the node `origin` has started. */
void fibers_set_skew(struct fibers *fibers, uint16_t origin, int64_t skew_ms);

/* Starts a job, or resumes one whose wait has timed out. Returns false if there is none. */
bool fibers_step(struct fibers *fibers);

/* Wakes each job that waits for an event. Returns whether one has ended, or has begun another wait. */
bool fibers_poll(struct fibers *fibers);

/* Suspends the calling job until until_ns, or with for_event until the next poll. Returns false, without waiting, if
 * the caller is not a job with a stack. */
bool fibers_wait(struct fibers *fibers, uint64_t until_ns, bool for_event);

/* Returns the earliest timeout of a suspended job, or UINT64_MAX. */
uint64_t fibers_next_ns(const struct fibers *fibers);

bool fibers_are_done(const struct fibers *fibers);

#endif
