/* Shutdown signals, received by a handler or on a thread of their own. That thread takes them while the main thread is
 * stuck, as in the constructor of a module, and a handler that a module installs cannot intercept them. */
#include "cli/os/shutdown.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <semaphore.h>
#include <stddef.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/util/log/log.h"
#include "base/util/log/log_queue.h"
#include "base/util/os/offload.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"

enum { SHUTDOWN_DUPLICATE_MS = 1000 };

/* The first signal and its time. Handlers on any thread write them, the time first; sequentially consistent, so that
 * whoever sees the signal also sees its time. */
static _Atomic int shutdown_first;
static _Atomic uint64_t shutdown_first_ms;
static sem_t shutdown_arrived; /* wakes shutdown_await */

/* Records the first signal, or kills the program at a later one. Signal handlers call it. */
static void shutdown_request(int number)
{
    if (shutdown_first == 0) {
        shutdown_first_ms = os_now_ms();
        shutdown_first = number;
    } else if (os_now_ms() >= shutdown_first_ms + SHUTDOWN_DUPLICATE_MS) {
        sigset_t none;
        sigemptyset(&none);
        signal(number, SIG_DFL);
        pthread_sigmask(SIG_SETMASK, &none, NULL);
        raise(number);
    }
}

int shutdown_signal(void)
{
    return shutdown_first;
}

void shutdown_signal_set(sigset_t *set)
{
    struct sigaction hangup;
    sigemptyset(set);
    sigaddset(set, SIGTERM);
    sigaddset(set, SIGINT);
    if (sigaction(SIGHUP, NULL, &hangup) != 0 || hangup.sa_handler != SIG_IGN)
        sigaddset(set, SIGHUP);
}

static void *shutdown_watch(void *arg)
{
    sigset_t set;
    shutdown_signal_set(&set);
    for (int number; sigwait(&set, &number) == 0; sem_post(&shutdown_arrived))
        shutdown_request(number);
    return arg;
}

bool shutdown_watch_signals(void)
{
    pthread_t thread;
    sigset_t set;
    shutdown_signal_set(&set);
    pthread_sigmask(SIG_BLOCK, &set, NULL);
    return sem_init(&shutdown_arrived, 0, 0) == 0 &&
           os_thread_start(&thread, NULL, "mesh-signals", shutdown_watch, NULL) && pthread_detach(thread) == 0;
}

bool shutdown_await(uint32_t timeout_ms)
{
    const struct timespec until = os_timespec(os_now_ns() + timeout_ms * NS_PER_MS);
    return shutdown_first != 0 || sem_clockwait(&shutdown_arrived, CLOCK_MONOTONIC, &until) == 0;
}

void shutdown_log_begin(struct logger *log)
{
    const char *name = shutdown_first == SIGTERM ? "SIGTERM" : shutdown_first == SIGINT ? "SIGINT" : "SIGHUP";
    if (shutdown_first != 0)
        log_write(log, MESH_LOG_INFO, "node stopping", log_name("signal", mesh_str(name)));
}

void shutdown_log_end(struct logger *log, int exit_code)
{
    if (shutdown_first != 0)
        log_write(log, MESH_LOG_INFO, "node stopped",
                  log_number("after_ms", (int64_t)(os_now_ms() - shutdown_first_ms)),
                  log_number("exit_code", exit_code));
}

static void shutdown_flush_stdout(struct offload *call)
{
    (void)call;
    fflush(stdout);
}

bool shutdown_flush(void)
{
    static struct offload call = {.run = shutdown_flush_stdout}; /* static, because a blocked thread keeps it */
    log_queue_flush();
    offload_start(&call);
    return offload_await(&call, LOG_QUEUE_FLUSH_MS);
}

/* ---- The self-pipe: the handler writes the signal number as one byte ---- */

static int cli_signals_pipe[2];

static void cli_signals_write(int number)
{
    int saved_errno = errno;
    const unsigned char byte = (unsigned char)number;
    (void)!write(cli_signals_pipe[1], &byte, 1); /* if the pipe is full, the reader wakes anyway */
    errno = saved_errno;
}

static void cli_signals_on_shutdown(int number)
{
    shutdown_request(number);
    cli_signals_write(number);
}

static void cli_signals_install(int number, void (*handler)(int))
{
    const struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};
    (void)sigaction(number, &action, NULL);
}

bool signals_begin(void)
{
    if (pipe2(cli_signals_pipe, O_NONBLOCK | O_CLOEXEC) != 0)
        return false;
    sigset_t set;
    shutdown_signal_set(&set);
    for (int number = 1; number < NSIG; number++)
        if (sigismember(&set, number) == 1)
            cli_signals_install(number, cli_signals_on_shutdown);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    cli_signals_install(SIGWINCH, cli_signals_write);
    return true;
}

void signals_set_interactive(bool interactive)
{
    cli_signals_install(SIGINT, interactive ? cli_signals_write : cli_signals_on_shutdown);
}

int signals_fd(void)
{
    return cli_signals_pipe[0];
}

int signals_next(void)
{
    unsigned char byte;
    return read(cli_signals_pipe[0], &byte, 1) == 1 ? byte : shutdown_signal();
}

bool signals_await_readable(int fd)
{
    struct pollfd fds[2] = {{.fd = fd, .events = POLLIN}, {.fd = signals_fd(), .events = POLLIN}};
    bool resized = false;
    int number;
    while ((number = signals_next()) == SIGWINCH || (number == 0 && fds[0].revents == 0)) {
        resized |= number == SIGWINCH;
        if (number == 0)
            (void)poll(fds, 2, -1); /* repeated after EINTR */
    }
    if (resized)
        cli_signals_write(SIGWINCH);
    return number == 0;
}
