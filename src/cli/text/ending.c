#include "cli/text/ending.h"

#include <signal.h>
#include <stddef.h>
#include <time.h>

enum { ENDING_SAME_MS = 1000 };

static const int ending_signals[] = {SIGTERM, SIGINT, SIGHUP};

static int64_t ending_first_ms; /* when ending_await took one; written before the handler is there */

static int64_t ending_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void ending_set(sigset_t *set)
{
    struct sigaction hangup;
    sigemptyset(set);
    sigaddset(set, SIGTERM);
    sigaddset(set, SIGINT);
    if (sigaction(SIGHUP, NULL, &hangup) != 0 || hangup.sa_handler != SIG_IGN)
        sigaddset(set, SIGHUP);
}

void ending_hold(void)
{
    sigset_t set;
    ending_set(&set);
    pthread_sigmask(SIG_BLOCK, &set, NULL);
}

bool ending_await(uint32_t timeout_ms)
{
    const struct timespec timeout = {.tv_sec = timeout_ms / 1000, .tv_nsec = (long)(timeout_ms % 1000) * 1000000};
    sigset_t set;
    ending_set(&set);
    if (sigtimedwait(&set, NULL, &timeout) <= 0)
        return false;
    ending_first_ms = ending_now_ms();
    return true;
}

static void ending_again(int number)
{
    if (ending_now_ms() - ending_first_ms < ENDING_SAME_MS)
        return;
    signal(number, SIG_DFL);
    raise(number); /* taken when this returns */
}

void ending_release(void)
{
    const struct sigaction again = {.sa_handler = ending_again, .sa_flags = SA_RESTART};
    sigset_t set;
    ending_set(&set);
    for (size_t i = 0; i < sizeof ending_signals / sizeof *ending_signals; i++)
        if (sigismember(&set, ending_signals[i]))
            sigaction(ending_signals[i], &again, NULL);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}
