/* Shutdown signals, received synchronously with sigtimedwait. */
#include "cli/text/shutdown.h"

#include <signal.h>
#include <stddef.h>
#include <time.h>

#include "base/util/os/os_clock.h"
#include "cli/text/notice.h"

enum { SHUTDOWN_DUPLICATE_MS = 1000 };

static const int shutdown_signals[] = {SIGTERM, SIGINT, SIGHUP};

/* The first signal and its time; written before the handler is installed. */
static int shutdown_first;
static uint64_t shutdown_first_ms;

static void shutdown_signal_set(sigset_t *set)
{
    struct sigaction hangup;
    sigemptyset(set);
    sigaddset(set, SIGTERM);
    sigaddset(set, SIGINT);
    if (sigaction(SIGHUP, NULL, &hangup) != 0 || hangup.sa_handler != SIG_IGN)
        sigaddset(set, SIGHUP);
}

void shutdown_block_signals(void)
{
    sigset_t set;
    shutdown_signal_set(&set);
    pthread_sigmask(SIG_BLOCK, &set, NULL);
}

bool shutdown_await(uint32_t timeout_ms)
{
    const struct timespec timeout = os_timespec(timeout_ms * NS_PER_MS);
    sigset_t set;
    shutdown_signal_set(&set);
    const int number = sigtimedwait(&set, NULL, &timeout);
    if (number <= 0)
        return false;
    shutdown_first = number;
    shutdown_first_ms = os_now_ms();
    return true;
}

void shutdown_log_begin(void)
{
    const char *name = shutdown_first == SIGTERM ? "SIGTERM" : shutdown_first == SIGINT ? "SIGINT" : "SIGHUP";
    if (shutdown_first != 0)
        log_write(&notice_log, MESH_LOG_INFO, "node stopping", log_name("signal", mesh_str(name)));
}

void shutdown_log_end(int exit_code)
{
    if (shutdown_first != 0)
        log_write(&notice_log, MESH_LOG_INFO, "node stopped",
                  log_number("after_ms", (int64_t)(os_now_ms() - shutdown_first_ms)),
                  log_number("exit_code", exit_code));
}

static void shutdown_on_repeat(int number)
{
    if (os_now_ms() - shutdown_first_ms < SHUTDOWN_DUPLICATE_MS)
        return;
    signal(number, SIG_DFL);
    raise(number); /* delivered when this handler returns */
}

void shutdown_unblock_signals(void)
{
    const struct sigaction again = {.sa_handler = shutdown_on_repeat, .sa_flags = SA_RESTART};
    sigset_t set;
    shutdown_signal_set(&set);
    for (size_t i = 0; i < sizeof shutdown_signals / sizeof *shutdown_signals; i++)
        if (sigismember(&set, shutdown_signals[i]))
            sigaction(shutdown_signals[i], &again, NULL);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}
