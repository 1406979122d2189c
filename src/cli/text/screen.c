/* Full-screen terminal mode, using termios and ANSI escape sequences. */
#include "cli/text/screen.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "base/util/os/os_clock.h"
#include "cli/os/shutdown.h"

#define SCREEN_TEXT_ENTER "\033[?1049h\033[?25l"        /* alternate screen, cursor hidden */
#define SCREEN_TEXT_LEAVE "\033[0m\033[?25h\033[?1049l" /* main screen, cursor shown */
#define SCREEN_TEXT_HOME "\033[H"
#define SCREEN_TEXT_CLEAR_LINE "\033[K"
#define SCREEN_TEXT_CLEAR_BELOW "\033[J"

enum { SCREEN_CTRL_C = 3, WAIT_MAX_MS = 1000000 };

static struct termios screen_saved_termios;

bool screen_begin(void)
{
    if (!isatty(STDOUT_FILENO) || tcgetattr(STDIN_FILENO, &screen_saved_termios) != 0 || !signals_begin())
        return false;
    struct termios keys = screen_saved_termios;
    keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO | ISIG);
    keys.c_cc[VMIN] = 1;
    keys.c_cc[VTIME] = 0;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &keys);
    fputs(SCREEN_TEXT_ENTER, stdout);
    fflush(stdout);
    return true;
}

void screen_end(void)
{
    fputs(SCREEN_TEXT_LEAVE, stdout);
    fflush(stdout);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &screen_saved_termios);
}

struct size screen_size(void)
{
    struct winsize size;
    bool known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 && size.ws_row > 0;
    return known ? (struct size){size.ws_col, size.ws_row} : (struct size){80, 24};
}

bool screen_show(const char *text)
{
    fputs(SCREEN_TEXT_HOME, stdout);
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
        fwrite(text, 1, (size_t)(end - text), stdout);
        fputs(SCREEN_TEXT_CLEAR_LINE, stdout);
        if (end[1] != '\0') /* a newline after the bottom line would scroll */
            fputs("\r\n", stdout);
    }
    fputs(SCREEN_TEXT_CLEAR_BELOW, stdout);
    return fflush(stdout) == 0;
}

/* Consumes pending signals and keys. Returns SCREEN_TIMEOUT if none is relevant. */
static enum screen_event screen_read_all(const struct pollfd *keys)
{
    char bytes[64];
    enum screen_event event = SCREEN_TIMEOUT;
    for (int number; (number = signals_next()) != 0; event = SCREEN_RESIZE)
        if (number != SIGWINCH)
            return SCREEN_QUIT;
    if (keys->revents != 0) {
        ssize_t n = read(keys->fd, bytes, sizeof bytes);
        if (n <= 0 || memchr(bytes, 'q', (size_t)n) != NULL || memchr(bytes, SCREEN_CTRL_C, (size_t)n) != NULL)
            return SCREEN_QUIT;
    }
    return event;
}

enum screen_event screen_wait(uint64_t until_ns, int fd)
{
    struct pollfd fds[3] = {
        {.fd = STDIN_FILENO, .events = POLLIN}, {.fd = signals_fd(), .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    for (;;) {
        uint64_t now = os_now_ns();
        uint64_t left_ms = until_ns > now ? (until_ns - now) / 1000000 + 1 : 0;
        int ready = poll(fds, 3, left_ms < WAIT_MAX_MS ? (int)left_ms : WAIT_MAX_MS);
        enum screen_event event = ready > 0 ? screen_read_all(&fds[0]) : SCREEN_TIMEOUT;
        if (event != SCREEN_TIMEOUT || (ready == 0 && left_ms == 0))
            return event;
        if (ready > 0 && fds[2].revents != 0)
            return SCREEN_READABLE;
    }
}
