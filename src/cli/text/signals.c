/* Self-pipe for signals: the handler writes the signal number as one byte. */
#include "cli/text/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

enum { CLI_SIGNALS_COUNT = 4 };

static const int cli_signals_handled[CLI_SIGNALS_COUNT] = {SIGINT, SIGTERM, SIGHUP, SIGWINCH};

static struct {
    struct sigaction before[CLI_SIGNALS_COUNT];
    int pipe[2];
} signals_state;

static void cli_signals_handler(int number)
{
    int saved_errno = errno;
    const unsigned char byte = (unsigned char)number;
    ssize_t written = write(signals_state.pipe[1], &byte, 1); /* if the pipe is full, the reader wakes anyway */
    (void)written;
    errno = saved_errno;
}

bool signals_begin(void)
{
    struct sigaction action = {.sa_handler = cli_signals_handler, .sa_flags = SA_RESTART};
    if (pipe(signals_state.pipe) != 0)
        return false;
    for (int i = 0; i < 2; i++) {
        (void)fcntl(signals_state.pipe[i], F_SETFL, O_NONBLOCK);
        (void)fcntl(signals_state.pipe[i], F_SETFD, FD_CLOEXEC);
    }
    sigemptyset(&action.sa_mask);
    for (size_t i = 0; i < CLI_SIGNALS_COUNT; i++)
        (void)sigaction(cli_signals_handled[i], &action, &signals_state.before[i]);
    return true;
}

void signals_end(void)
{
    for (size_t i = 0; i < CLI_SIGNALS_COUNT; i++)
        (void)sigaction(cli_signals_handled[i], &signals_state.before[i], NULL);
    close(signals_state.pipe[0]);
    close(signals_state.pipe[1]);
}

int signals_fd(void)
{
    return signals_state.pipe[0];
}

int signals_next(void)
{
    unsigned char byte;
    return read(signals_state.pipe[0], &byte, 1) == 1 ? byte : 0;
}
