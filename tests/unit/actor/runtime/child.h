/* Test helper: runs a function in a child process, and captures its exit status and standard error. */
#ifndef TESTS_UNIT_RUNTIME_CHILD_H
#define TESTS_UNIT_RUNTIME_CHILD_H

#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "support/check.h"

/* Writes to address 0, unseen by the sanitizers, which would report it instead of raising the signal. */
__attribute__((no_sanitize("address", "thread", "undefined"))) static inline void segfault(void)
{
    static volatile int *volatile nowhere;
    *nowhere = 1; // NOLINT(clang-analyzer-core.NullDereference)
}

static const int crash_signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
enum { CRASHES = sizeof crash_signals / sizeof crash_signals[0] };

struct end {
    int status; /* the status that waitpid has returned */
    char text[16384];
};

/* Runs fn(arg) in a child without the test framework's signal handlers. SIGALRM ends a child that hangs. */
static inline void in_child(void (*fn)(const char *arg), const char *arg, struct end *end)
{
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        const struct rlimit none = {0};
        setrlimit(RLIMIT_CORE, &none);
        alarm(60);
        for (size_t i = 0; i < CRASHES; i++)
            signal(crash_signals[i], SIG_DFL);
        dup2(fds[1], STDERR_FILENO);
        fn(arg);
        _exit(99);
    }
    close(fds[1]);
    size_t len = 0;
    for (ssize_t n; len < sizeof end->text - 1 && (n = read(fds[0], end->text + len, sizeof end->text - 1 - len)) > 0;)
        len += (size_t)n;
    end->text[len] = '\0';
    close(fds[0]);
    assert_int_equal(waitpid(child, &end->status, 0), child);
}

static inline void assert_says(const struct end *end, const char *part)
{
    assert_contains(end->text, part);
}

static inline void assert_killed(const struct end *end, int number)
{
    if (!WIFSIGNALED(end->status))
        fail_msg("the child exited with %d:\n%s", WEXITSTATUS(end->status), end->text);
    assert_int_equal(WTERMSIG(end->status), number);
}

#endif
