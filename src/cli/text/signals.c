/* Self-pipe for signals: the handler writes the signal number as one byte. */
#include "cli/text/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "cli/text/shutdown.h"

static int cli_signals_pipe[2];

static void cli_signals_write(int number)
{
    int saved_errno = errno;
    const unsigned char byte = (unsigned char)number;
    ssize_t written = write(cli_signals_pipe[1], &byte, 1); /* if the pipe is full, the reader wakes anyway */
    (void)written;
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
    shutdown_handle_signals(cli_signals_on_shutdown);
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
