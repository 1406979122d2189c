/* Creation of a thread. Within the library, use threads_start (threads.h), which a test can make fail. */
#ifndef BASE_UTIL_OS_OS_THREAD_H
#define BASE_UTIL_OS_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#if defined(__GLIBC__)
#include <malloc.h>
#endif

#include "base/util/minmax.h"
#include "base/util/os/must_check.h"
#include "base/util/os/os_rlimit.h"

/* glibc gives threads heaps of their own. Each takes 64 MiB of address space, and keeps its free memory from the
 * others. Under a small rlimit, this allows one heap for each GiB, unless the user has chosen a number. It also keeps
 * large buffers from extending a heap, which could then rarely shrink again. */
static inline void os_thread_limit_heaps(void)
{
#if defined(__GLIBC__)
    enum { OS_THREAD_SMALL_LIMIT_GIB = 8, OS_THREAD_LARGE_BYTES = 1 << 20 };
    const uint64_t gib = os_rlimit_lowest_bytes() >> 30;
    if (gib >= OS_THREAD_SMALL_LIMIT_GIB || getenv("MALLOC_ARENA_MAX") != NULL)
        return;
    (void)mallopt(M_ARENA_MAX, (int)max_u64(gib, 1));
    (void)mallopt(M_MMAP_THRESHOLD, OS_THREAD_LARGE_BYTES);
#endif
}

/* Initializes the attributes of a thread. An rlimit on memory counts whole stacks, of usually 8 MiB, so that a dozen
 * threads would take much of a small one. A stack then gets a 256th of the limit, but at least 2 MiB. */
static inline void os_thread_init_attr(pthread_attr_t *attr)
{
    enum { OS_THREAD_STACK_MIN_MIB = 2 };
    size_t usual_bytes = 0;
    pthread_attr_init(attr);
    (void)pthread_attr_getstacksize(attr, &usual_bytes);
    const uint64_t mib = max_u64(os_rlimit_lowest_bytes() / 256 >> 20, OS_THREAD_STACK_MIN_MIB);
    if (mib << 20 < usual_bytes)
        (void)pthread_attr_setstacksize(attr, (size_t)mib << 20);
}

/* Starts a thread with its signals blocked, so that it cannot take a signal that the program waits for. Synchronous
 * faults stay unblocked, since they would otherwise bypass the crash handler. attr and name may be NULL. */
MUST_CHECK static inline bool os_thread_start(pthread_t *id, const pthread_attr_t *attr, const char *name,
                                              void *(*run)(void *), void *arg)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};
    sigset_t blocked, previous;
    sigfillset(&blocked);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++)
        sigdelset(&blocked, faults[i]);
    pthread_sigmask(SIG_SETMASK, &blocked, &previous);
    pthread_attr_t usual;
    os_thread_init_attr(&usual);
    os_thread_limit_heaps();
    const bool started = pthread_create(id, attr != NULL ? attr : &usual, run, arg) == 0;
    pthread_attr_destroy(&usual);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (started && name != NULL)
        pthread_setname_np(*id, name);
    return started;
}

#endif
