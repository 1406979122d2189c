/* Creation of a thread. Within the library, use threads_start (threads.h), which a test can make fail. */
#ifndef BASE_UTIL_OS_OS_THREAD_H
#define BASE_UTIL_OS_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>

#include "base/util/os/must_check.h"
#include <sys/resource.h>

#include "base/util/minmax.h"

/* Initializes the attributes of a thread. An rlimit on memory counts whole stacks, of usually 8 MiB, so that a dozen
 * threads would take much of a small one. A stack then gets a 256th of the limit, but at least 2 MiB. */
static inline void os_thread_init_attr(pthread_attr_t *attr)
{
    enum { OS_THREAD_STACK_MIN_MIB = 2 };
    struct rlimit data = {RLIM_INFINITY, RLIM_INFINITY}, mapped = data;
    size_t usual_bytes = 0;
    pthread_attr_init(attr);
    (void)pthread_attr_getstacksize(attr, &usual_bytes);
    (void)getrlimit(RLIMIT_DATA, &data);
    (void)getrlimit(RLIMIT_AS, &mapped);
    const uint64_t mib = max_u64(min_u64(data.rlim_cur, mapped.rlim_cur) / 256 >> 20, OS_THREAD_STACK_MIN_MIB);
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
    const bool started = pthread_create(id, attr != NULL ? attr : &usual, run, arg) == 0;
    pthread_attr_destroy(&usual);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (started && name != NULL)
        pthread_setname_np(*id, name);
    return started;
}

#endif
