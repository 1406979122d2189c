/* gateway [--quick] WHO ROW: runs one gateway benchmark for one contender, and prints its results as JSON lines. */
#include "gateway.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "support/free_port.h"

static const struct {
    const char *name;
    void (*run)(struct gateway_run *run);
} rows[] = {
    {"http_call", gateway_http_call},
    {"ws_call", gateway_ws_call},
    {"ws_fanout", gateway_ws_fanout},
    {"ws_pushes", gateway_ws_pushes},
    {"http_paced", gateway_http_paced},
    {"json_echo", gateway_json_echo},
    {"ws_idle", gateway_ws_idle},
    {"ws_idle_100k", gateway_ws_idle_100k},
    {"chat", gateway_chat},
    {"presence", gateway_presence},
    {"presence_burst", gateway_presence_burst},
};

bool gateway_is(const struct gateway_run *run, const char *who)
{
    return strcmp(run->who, who) == 0;
}

unsigned gateway_share(const struct gateway_run *run, unsigned operations)
{
    return operations / (run->quick ? 5 : 1) / (gateway_is(run, "workerd") ? 5 : 1);
}

/* Enters a user and a network namespace. The private port refuses a user who has no id there. */
static bool enter_as_user(void)
{
    const unsigned user = geteuid();
    const int map = unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0 ? open("/proc/self/uid_map", O_WRONLY | O_CLOEXEC) : -1;
    if (map < 0)
        return false;
    const bool is_mapped = dprintf(map, "%u %u 1", user, user) > 0;
    close(map);
    return is_mapped;
}

/* Moves this program, and so its servers, into a network namespace that has only loopback. Without root, that needs a
 * user namespace too. Returns false if the system allows neither. */
static bool enter_namespace(void)
{
    struct ifreq lo = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    if (unshare(CLONE_NEWNET) != 0 && !enter_as_user())
        return false;
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    const bool is_up = fd >= 0 && ioctl(fd, SIOCSIFFLAGS, &lo) == 0;
    close(fd);
    return is_up;
}

/* A system may grant a namespace but no rights in it, and there is no way back. So a child tries first. */
static bool isolate(void)
{
    int status;
    const pid_t child = fork();
    if (child == 0)
        _exit(enter_namespace() ? 0 : 1);
    return child > 0 && waitpid(child, &status, 0) == child && status == 0 && enter_namespace();
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

void gateway_start(struct gateway_run *run, const char *const argv[])
{
    int out[2];
    char byte = '\0';
    if (pipe2(out, O_CLOEXEC) != 0 || (run->server = fork()) < 0)
        bench_die("cannot start the server: %s", strerror(errno));
    if (run->server == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (dup2(out[1], STDOUT_FILENO) >= 0 && chdir(run->folder) == 0)
            execvp(argv[0], (char *const *)(uintptr_t)argv);
        bench_die("cannot run %s in %s: %s", argv[0], run->folder, strerror(errno));
    }
    close(out[1]);
    while (byte != '\n')
        if (read(out[0], &byte, 1) != 1)
            bench_die("%s ended before it was ready", argv[0]);
}

void gateway_start_workerd(struct gateway_run *run)
{
    char address[64], disk[PATH_MAX + 32];
    snprintf(address, sizeof address, "--socket-addr=http=127.0.0.1:%u", (unsigned)run->port);
    snprintf(disk, sizeof disk, "--directory-path=disk=%s", run->data);
    gateway_start(run,
                  (const char *const[]){"./workerd", "serve", "workerd.capnp", address, disk, "--control-fd=1", NULL});
}

void gateway_kill(struct gateway_run *run)
{
    if (run->server > 0 && kill(run->server, SIGKILL) == 0)
        waitpid(run->server, NULL, 0);
    run->server = 0;
}

int gateway_connect(const struct gateway_run *run)
{
    const struct sockaddr_in to = loopback(run->port);
    const struct timeval patience = {.tv_sec = 10};
    const int on = 1, fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) != 0 ||
        connect(fd, (const struct sockaddr *)&to, sizeof to) != 0)
        bench_die("cannot connect: %s", strerror(errno));
    return fd;
}

uint64_t gateway_cpu_ns(const struct gateway_run *run)
{
    clockid_t clock;
    struct timespec time;
    if (clock_getcpuclockid(run->server, &clock) != 0 || clock_gettime(clock, &time) != 0)
        bench_die("cannot read the server's CPU time");
    return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

static void run_row(struct gateway_run *run, void (*row)(struct gateway_run *run))
{
    static char data[PATH_MAX];
    char pattern[PATH_MAX];
    const bool is_from_npm = gateway_is(run, "workerd") || gateway_is(run, "bun");
    snprintf(pattern, sizeof pattern, "%s/%s", run->folder, run->who);
    if (is_from_npm && access(pattern, X_OK) != 0)
        bench_skip("it is not installed; scripts/benchmark.sh installs it from npm");
    if (!isolate() && is_from_npm)
        bench_skip("it runs only in a network namespace, and this user cannot create one");
    snprintf(pattern, sizeof pattern, "%s/gateway-XXXXXX", run->folder);
    if (mkdtemp(pattern) == NULL || (run->data = realpath(pattern, data)) == NULL)
        bench_die("%s: %s", pattern, strerror(errno));
    run->port = bench_free_port();
    row(run);
    gateway_kill(run);
    if (nftw(data, remove_entry, 8, FTW_DEPTH | FTW_PHYS) != 0)
        bench_die("cannot remove %s: %s", data, strerror(errno));
}

int main(int argc, char **argv)
{
    const bool quick = argc > 1 && strcmp(argv[1], "--quick") == 0;
    for (size_t i = 0; argc == 3 + quick && i < sizeof rows / sizeof rows[0]; i++) {
        if (strcmp(rows[i].name, argv[argc - 1]) != 0)
            continue;
        struct gateway_run run = {.who = argv[argc - 2], .folder = dirname(argv[0]), .module = "Room", .quick = quick};
        run_row(&run, rows[i].run);
        return 0;
    }
    fputs("usage: gateway [--quick] WHO ROW\n", stderr);
    return 2;
}
