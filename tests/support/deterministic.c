/* Guard for test programs that are registered as DETERMINISTIC. It aborts a program that starts a concurrent thread or
 * a child, opens a socket or waits for real time, since the machine's load could then decide the result. Reading the
 * real clock is not detected: cmocka and the logger do so.
 *
 * The program's own functions take precedence over those of libc, also for calls from shared libraries. */
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/threads/threads.h"

static _Noreturn void deterministic_refuse(const char *function)
{
    fprintf(stderr, "this test calls %s: remove DETERMINISTIC from its line in CMakeLists.txt\n", function);
    abort();
}

/* Replaces a function of libc. The assembler name makes its prototype irrelevant. */
#define DETERMINISTIC_FORBID(function)                                                                                 \
    void deterministic_##function(void) __asm__(#function);                                                            \
    void deterministic_##function(void)                                                                                \
    {                                                                                                                  \
        deterministic_refuse(#function);                                                                               \
    }

DETERMINISTIC_FORBID(fork)
DETERMINISTIC_FORBID(posix_spawn)
DETERMINISTIC_FORBID(posix_spawnp)
DETERMINISTIC_FORBID(popen)
DETERMINISTIC_FORBID(system)
DETERMINISTIC_FORBID(socket)
DETERMINISTIC_FORBID(getaddrinfo)
DETERMINISTIC_FORBID(alarm)
DETERMINISTIC_FORBID(sleep)
DETERMINISTIC_FORBID(usleep)
DETERMINISTIC_FORBID(nanosleep)
DETERMINISTIC_FORBID(clock_nanosleep)
DETERMINISTIC_FORBID(pthread_cond_timedwait)

/* The start routine of threads_call. Its thread is allowed, because the caller joins it at once. */
static void *(*deterministic_allowed)(void *);

static void deterministic_do_nothing(void *unused)
{
    (void)unused;
}

/* The routine is private to the library, so pthread_create learns it from this first call. */
__attribute__((constructor)) static void deterministic_init(void)
{
    threads_call(deterministic_do_nothing, NULL);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's names are reserved */
int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument)
{
    if (deterministic_allowed == NULL) {
        deterministic_allowed = run;
        return EAGAIN;
    }
    if (run != deterministic_allowed)
        deterministic_refuse("pthread_create");
    int (*create)(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);
    const void *next = dlsym(RTLD_NEXT, "pthread_create");
    memcpy(&create, &next, sizeof create);
    return create(thread, attributes, run, argument);
}
