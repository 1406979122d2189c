/* Creation of a thread. Within the library, use threads_start (threads.h), which a test can make fail. */
#ifndef BASE_UTIL_OS_OS_THREAD_H
#define BASE_UTIL_OS_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>

#include "base/util/os/must_check.h"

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
    const bool started = pthread_create(id, attr, run, arg) == 0;
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (started && name != NULL)
        pthread_setname_np(*id, name);
    return started;
}

#endif
