/* Runs a program under a seccomp filter, and prints each of its system calls that may wait for the outside, as
 * "THREAD NUMBER TARGET". The target is the path, or what the descriptor refers to. Unknown calls are printed too.
 *
 *     call_watch FOLDER PROGRAM [ARGUMENT…]
 *
 * While FOLDER/hung exists, calls on the files of FOLDER never return, as on a network file system without its server.
 * The program's stdout goes to stderr. SIGTERM is passed on. Exits with the program's code, or 77 without seccomp. */
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

/* These system calls concern only memory, threads, signals, clocks, the event loop, or sockets, which are all
 * non-blocking. */
static const unsigned harmless[] = {
    SYS_mmap,
    SYS_munmap,
    SYS_mremap,
    SYS_mprotect,
    SYS_madvise,
    SYS_brk,
    SYS_getrandom,
    SYS_futex,
    SYS_clone,
    SYS_clone3,
    SYS_exit,
    SYS_exit_group,
    SYS_rseq,
    SYS_set_robust_list,
    SYS_membarrier,
    SYS_sched_yield,
    SYS_sched_getaffinity,
    SYS_getpriority,
    SYS_setpriority,
    SYS_prctl,
    SYS_prlimit64,
    SYS_getrusage,
    SYS_sysinfo,
    SYS_uname,
    SYS_getpid,
    SYS_gettid,
    SYS_getuid,
    SYS_geteuid,
    SYS_rt_sigprocmask,
    SYS_rt_sigaction,
    SYS_rt_sigreturn,
    SYS_sigaltstack,
    SYS_tgkill,
    SYS_restart_syscall,
    SYS_clock_gettime,
    SYS_clock_getres,
    SYS_clock_nanosleep,
    SYS_epoll_create1,
    SYS_epoll_ctl,
    SYS_epoll_pwait,
    SYS_eventfd2,
    SYS_pipe2,
    SYS_io_uring_setup,
    SYS_io_uring_enter,
#ifdef SYS_epoll_wait
    SYS_epoll_wait,
#endif
    SYS_socket,
    SYS_socketpair,
    SYS_bind,
    SYS_listen,
    SYS_accept4,
    SYS_connect,
    SYS_shutdown,
    SYS_getsockopt,
    SYS_setsockopt,
    SYS_getsockname,
    SYS_getpeername,
    SYS_sendto,
    SYS_sendmsg,
    SYS_sendmmsg,
    SYS_recvfrom,
    SYS_recvmsg,
    SYS_recvmmsg,
};

enum { HARMLESS = sizeof harmless / sizeof *harmless, SKIPPED = 77 };

static pid_t child;

static int install_filter(void)
{
    struct sock_filter code[HARMLESS + 3] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr))};
    for (size_t i = 0; i < HARMLESS; i++)
        code[1 + i] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, harmless[i], (__u8)(HARMLESS - i), 0);
    code[HARMLESS + 1] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF);
    code[HARMLESS + 2] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER,
                        &(struct sock_fprog){HARMLESS + 3, code});
}

/* Returns the filter's descriptor, or -1. The child shares the table of descriptors until its exec. */
static int start(char **command)
{
    _Atomic int *listener = mmap(NULL, sizeof *listener, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    dup2(STDERR_FILENO, STDOUT_FILENO);
    child = (pid_t)syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0);
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        *listener = install_filter();
        if (*listener > 0)
            execv(command[0], command);
        _exit(1);
    }
    while (child > 0 && *listener == 0)
        sched_yield();
    return child > 0 ? *listener : -1;
}

/* Reads the path that a system call refers to. Its first argument is a descriptor, a path, or AT_FDCWD before a
 * path. */
static void read_target(const struct seccomp_notif *call, char target[PATH_MAX])
{
    const __u64 first = call->data.args[(int)call->data.args[0] == AT_FDCWD];
    char link[64];
    memset(target, 0, PATH_MAX);
    snprintf(link, sizeof link, "/proc/%u/fd/%d", call->pid, (int)first);
    if (readlink(link, target, PATH_MAX - 1) < 0)
        (void)!process_vm_readv((pid_t)call->pid, &(struct iovec){target, PATH_MAX - 1}, 1,
                                &(struct iovec){(void *)first, PATH_MAX - 1}, 1, 0);
    for (char *at = target; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
}

static void read_thread_name(unsigned thread, char name[16])
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%u/comm", thread);
    const int fd = open(path, O_RDONLY);
    const ssize_t len = read(fd, name, 16);
    name[len > 0 ? len - 1 : 0] = '\0';
    close(fd);
}

static void serve_call(int listener, const char *folder, int report)
{
    struct seccomp_notif call = {0};
    char target[PATH_MAX], flag[PATH_MAX], thread[16];
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
        return;
    read_target(&call, target);
    read_thread_name(call.pid, thread);
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &call.id) != 0)
        return; /* a signal has interrupted the system call */
    dprintf(report, "%s %d %s\n", thread, call.data.nr, target);
    snprintf(flag, sizeof flag, "%s/hung", folder);
    if (strncmp(target, folder, strlen(folder)) != 0 || access(flag, F_OK) != 0)
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND,
              &(struct seccomp_notif_resp){.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE});
}

static void pass_on(int number)
{
    kill(child, number);
}

int main(int argc, char **argv)
{
    const int report = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0), listener = argc > 2 ? start(argv + 2) : -1;
    int status = 0;
    if (listener < 0)
        return SKIPPED;
    signal(SIGTERM, pass_on);
    while (waitpid(child, &status, WNOHANG) == 0) {
        struct pollfd waiting = {.fd = listener, .events = POLLIN};
        if (poll(&waiting, 1, 100) > 0 && (waiting.revents & POLLIN) != 0)
            serve_call(listener, argv[1], report);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
