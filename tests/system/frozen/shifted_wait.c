/* Preloaded with tests/chaos/modules/wall_clock.c. A starting node waits until a time of its shifted wall clock, which
 * the kernel would compare with the true one. This sem_timedwait moves the deadline to the monotonic clock. */
#include <semaphore.h>
#include <stdint.h>
#include <time.h>

enum { SECOND_NS = 1000000000 };

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved */
int sem_timedwait(sem_t *semaphore, const struct timespec *until)
{
    struct timespec wall, now;
    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_MONOTONIC, &now);
    const int64_t ns =
        (now.tv_sec + until->tv_sec - wall.tv_sec) * SECOND_NS + now.tv_nsec + until->tv_nsec - wall.tv_nsec;
    return sem_clockwait(semaphore, CLOCK_MONOTONIC, &(struct timespec){ns / SECOND_NS, ns % SECOND_NS});
}
