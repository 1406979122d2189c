/* The heavy half of an asymmetric fence. Two threads each write a word and then read the other's. The one that does so
 * often needs only a compiler barrier, if the other calls barrier_everywhere between its write and its read. */
#ifndef BASE_UTIL_THREADS_BARRIER_H
#define BASE_UTIL_THREADS_BARRIER_H

#include <linux/membarrier.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Prepares the program for barrier_everywhere. Returns false if the system has no such barrier. Thread-safe. */
static inline bool barrier_register(void)
{
    return syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
}

/* Makes every thread of the program run a full memory barrier, or returns false. It interrupts each core that runs one
 * of them, which takes microseconds. */
static inline bool barrier_everywhere(void)
{
    return syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0;
}

#endif
