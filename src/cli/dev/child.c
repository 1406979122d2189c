/* Child processes and signals of `mesh dev`. */
#include "cli/dev/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/os_clock.h"
#include "cli/os/shutdown.h"
#include "cli/text/text.h"

enum { DEV_CHILD_POLL_MS = 100, DEV_CHILD_GRACE_MS = 2000 };

static sigset_t dev_signals;
static bool dev_is_stopping;

void dev_words_add(struct dev_words *words, const char *format, ...)
{
    char *word;
    va_list args;
    va_start(args, format);
    const int len = vasprintf(&word, format, args);
    va_end(args);
    words->at = must_realloc(words->at, (words->count + 2) * sizeof *words->at);
    words->at[words->count++] = text_check_alloc(len >= 0 ? word : NULL);
    words->at[words->count] = NULL;
}

void dev_words_add_all(struct dev_words *words, const struct dev_words *more)
{
    for (size_t i = 0; i < more->count; i++)
        dev_words_add(words, "%s", more->at[i]);
}

bool dev_words_has(const struct dev_words *words, const char *word)
{
    return bytes_text_is_among(word, (const char *const *)words->at, words->count);
}

bool dev_words_equal(const struct dev_words *a, const struct dev_words *b)
{
    bool equal = a->count == b->count;
    for (size_t i = 0; i < a->count && equal; i++)
        equal = strcmp(a->at[i], b->at[i]) == 0;
    return equal;
}

void dev_words_clear(struct dev_words *words)
{
    for (size_t i = 0; i < words->count; i++)
        free(words->at[i]);
    free(words->at);
    *words = (struct dev_words){NULL, 0};
}

void dev_say(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("mesh dev: ", stdout);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
    fflush(stdout);
}

void dev_block_signals(void)
{
    shutdown_signal_set(&dev_signals);
    sigaddset(&dev_signals, SIGCHLD);
    signal(SIGCHLD, SIG_DFL); /* if it were ignored, no status could be collected */
    signal(SIGPIPE, SIG_IGN); /* stdout may be a closed pipe */
    sigprocmask(SIG_BLOCK, &dev_signals, NULL);
}

bool dev_pause(uint32_t ms)
{
    const struct timespec timeout = os_timespec(ms * NS_PER_MS);
    const int number = sigtimedwait(&dev_signals, NULL, &timeout);
    dev_is_stopping |= number > 0 && number != SIGCHLD;
    return !dev_is_stopping;
}

static void dev_child_init(pid_t parent, int orphan_signal)
{
    const int nothing = open("/dev/null", O_RDONLY);
    if (nothing > 0) {
        dup2(nothing, STDIN_FILENO);
        close(nothing);
    }
    signal(SIGTTOU, SIG_IGN); /* the child writes to the terminal from a background group */
    signal(SIGPIPE, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &dev_signals, NULL);
    if (prctl(PR_SET_PDEATHSIG, orphan_signal) != 0 || getppid() != parent)
        _exit(EXIT_FAILURE);
}

pid_t dev_child_fork(int orphan_signal)
{
    const pid_t parent = getpid();
    fflush(stdout);
    const pid_t child = fork();
    if (child < 0) {
        fprintf(stderr, "mesh dev: cannot start a process: %s\n", strerror(errno));
        return -1;
    }
    (void)setpgid(child, 0); /* in both processes, because either may run first */
    if (child == 0)
        dev_child_init(parent, orphan_signal);
    return child;
}

_Noreturn void dev_child_exec(const char *program, const struct dev_words *words)
{
    execv(program, words->at);
    fprintf(stderr, "mesh dev: %s: %s\n", program, strerror(errno));
    _exit(127);
}

/* The group is killed before its leader is collected, because its id may be reused afterwards. */
static int dev_child_collect(pid_t child)
{
    int status = 0;
    (void)kill(-child, SIGKILL);
    (void)waitpid(child, &status, 0);
    return status;
}

bool dev_child_has_ended(pid_t child, int *status)
{
    siginfo_t info = {0};
    if (waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0)
        return false;
    *status = dev_child_collect(child);
    return true;
}

int dev_child_await(pid_t child, uint32_t timeout_ms)
{
    const uint64_t end_ms = os_now_ms() + timeout_ms;
    int status;
    while (!dev_child_has_ended(child, &status)) {
        if (!dev_pause(DEV_CHILD_POLL_MS) || os_now_ms() >= end_ms) {
            (void)dev_child_stop(child, DEV_CHILD_GRACE_MS);
            return -1;
        }
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

bool dev_child_stop(pid_t child, uint32_t grace_ms)
{
    const uint64_t end_ms = os_now_ms() + grace_ms;
    int status;
    (void)kill(-child, SIGTERM);
    while (!dev_child_has_ended(child, &status)) {
        if (os_now_ms() >= end_ms) {
            (void)dev_child_collect(child);
            return false;
        }
        (void)dev_pause(DEV_CHILD_POLL_MS);
    }
    return true;
}
