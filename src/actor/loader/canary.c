/* Forks, watches and ends a canary: see canary.h. */
#include "actor/loader/canary.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/os/os_clock.h"
#include "base/util/os/os_file.h"

enum { CANARY_POLL_NS = 1000000, CANARY_REAP_NS = 1000000000 };
enum { CANARY_STATUS_UNKNOWN = -1 };

/* ThreadSanitizer must be told of a fork that it does not intercept. Both functions are NULL without a sanitizer. */
__attribute__((weak)) void __sanitizer_syscall_pre_impl_fork(void);
__attribute__((weak)) void __sanitizer_syscall_post_impl_fork(long result);

/* The memory that the child shares with the parent, which reads it after the child has ended. */
struct canary_shared {
    struct canary_result result;
    bool returned;
    int rc;
};

struct canary {
    canary_fn fn;
    void *context;
    const _Atomic bool *stopping; /* read relaxed: it orders no other data */
    struct canary_shared *shared;
};

/* The child's exit handler. It is registered last, so exit calls it before the program's handlers, and before it
 * flushes the parent's buffers. */
static void canary_on_exit(int code, void *context)
{
    (void)context;
    _exit(code);
}

/* The child must not write to the node's store or sockets, nor keep them open. */
static void canary_close_descriptors(void)
{
    struct rlimit files;
    if (close_range(STDERR_FILENO + 1, ~0u, 0) != 0 && getrlimit(RLIMIT_NOFILE, &files) == 0)
        for (rlim_t fd = STDERR_FILENO + 1; fd < files.rlim_cur; fd++)
            close((int)fd);
    for (int fd = STDIN_FILENO; fd <= STDOUT_FILENO; fd++) {
        close(fd);
        (void)!open("/dev/null", O_RDWR); /* takes the lowest free number */
    }
}

static _Noreturn void canary_child(canary_fn fn, void *context, struct canary_shared *shared)
{
    sigset_t none;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    for (int number = 1; number < NSIG; number++)
        signal(number, number == SIGPIPE ? SIG_IGN : SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    canary_close_descriptors();
    on_exit(canary_on_exit, NULL);
    shared->rc = fn(context, &shared->result);
    shared->returned = true;
    _exit(0);
}

static bool canary_may_wait(const struct canary *canary, uint64_t until_ns)
{
    return os_now_ns() < until_ns && !atomic_load_explicit(canary->stopping, memory_order_relaxed);
}

/* Whether the child's only thread waits for a mutex of glibc, which nobody can release then. */
static bool canary_is_deadlocked(pid_t child)
{
    enum { CONTENDED = 2, LINKS_WITH_ONE_THREAD = 3 };
    char path[64], text[256] = "", *at = text;
    unsigned long call[5]; /* the system call's number, then the address, operation, value and timeout of a futex */
    struct stat threads;
    snprintf(path, sizeof path, "/proc/%d/syscall", (int)child);
    if (os_file_read(path, text, sizeof text - 1) < 0)
        return false;
    for (size_t i = 0; i < sizeof call / sizeof *call; i++)
        call[i] = strtoul(at, &at, 0);
    snprintf(path, sizeof path, "/proc/%d/task", (int)child);
    return call[0] == SYS_futex && call[2] == FUTEX_WAIT_PRIVATE && call[3] == CONTENDED && call[4] == 0 &&
           stat(path, &threads) == 0 && threads.st_nlink == LINKS_WITH_ONE_THREAD;
}

static void canary_kill(pid_t child)
{
    const uint64_t until_ns = os_now_ns() + CANARY_REAP_NS;
    kill(child, SIGKILL);
    while (waitpid(child, NULL, WNOHANG) == 0 && os_now_ns() < until_ns)
        os_sleep_ns(CANARY_POLL_NS);
}

/* Explains why a child has ended without a result. Its status is unknown if the program ignores SIGCHLD or reaps all
 * children. */
static int canary_explain(int status, struct plugin_fault *fault)
{
    if (status == CANARY_STATUS_UNKNOWN)
        return plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "it crashes or exits while loading");
    if (WIFSIGNALED(status))
        return plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "it crashes while loading: %s",
                             strsignal(WTERMSIG(status)));
    return plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "it exits with code %d while loading", WEXITSTATUS(status));
}

static int canary_fail_system(struct plugin_fault *fault)
{
    plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "cannot start a child process to try it: %s", strerror(errno));
    return MESH_ESYSTEM;
}

static pid_t canary_fork(void)
{
    if (__sanitizer_syscall_pre_impl_fork != NULL)
        __sanitizer_syscall_pre_impl_fork();
    const pid_t child = _Fork();
    if (__sanitizer_syscall_post_impl_fork != NULL)
        __sanitizer_syscall_post_impl_fork(child);
    return child;
}

/* Runs one child, and sets *rc. Returns false if the child had to be killed. */
static bool canary_attempt(const struct canary *canary, uint64_t until_ns, int *rc)
{
    struct canary_shared *shared = canary->shared;
    int status = CANARY_STATUS_UNKNOWN;
    *shared = (struct canary_shared){.returned = false};
    const pid_t child = canary_fork();
    if (child == 0)
        canary_child(canary->fn, canary->context, shared);
    if (child < 0) {
        *rc = canary_fail_system(&shared->result.fault);
        return true;
    }
    while (waitpid(child, &status, WNOHANG) == 0) {
        if (!canary_may_wait(canary, until_ns) || canary_is_deadlocked(child)) {
            canary_kill(child);
            return false;
        }
        os_sleep_ns(CANARY_POLL_NS);
    }
    *rc = shared->returned ? shared->rc : canary_explain(status, &shared->result.fault);
    return true;
}

/* Runs children until one ends by itself within limit_ns. A fork pauses the node, so each failed attempt is followed
 * by a rest of the same length. */
static bool canary_round(const struct canary *canary, uint64_t limit_ns, int *rc)
{
    const uint64_t until_ns = os_now_ns() + limit_ns;
    while (canary_may_wait(canary, until_ns)) {
        const uint64_t began_ns = os_now_ns();
        if (canary_attempt(canary, until_ns, rc))
            return true;
        const uint64_t rested_ns = 2 * os_now_ns() - began_ns;
        while (canary_may_wait(canary, rested_ns < until_ns ? rested_ns : until_ns))
            os_sleep_ns(CANARY_POLL_NS);
    }
    return false;
}

int canary_run(canary_fn fn, void *context, uint32_t timeout_ms, const _Atomic bool *stopping,
               struct canary_result *result)
{
    static const uint64_t tenths[] = {1, 2, 10}; /* each round's time limit, in tenths of the timeout */
    struct canary_shared *shared =
        mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    *result = (struct canary_result){.at = 0};
    if (shared == MAP_FAILED)
        return canary_fail_system(&result->fault);
    const struct canary canary = {fn, context, stopping, shared};
    int rc = MESH_OK;
    bool ended = false;
    for (size_t i = 0; i < sizeof tenths / sizeof *tenths && !ended; i++)
        ended = canary_round(&canary, timeout_ms * tenths[i] * 100000, &rc);
    *result = shared->result;
    munmap(shared, sizeof *shared);
    if (ended)
        return rc;
    if (atomic_load_explicit(stopping, memory_order_relaxed)) {
        plugin_reject(&result->fault, MESH_PLUGIN_NOT_LOADABLE, "the node is stopping");
        return MESH_ESTOPPING;
    }
    return plugin_reject(&result->fault, MESH_PLUGIN_NOT_LOADABLE, "it hangs while loading (no result in %u ms)",
                         timeout_ms);
}
