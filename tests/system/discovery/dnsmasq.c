/* Runs dnsmasq as a child process, which is killed when the test exits for any reason. See dnsmasq.h. */
#include "system/discovery/dnsmasq.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "support/check.h"
#include "support/fixtures/files.h"

enum { OPTIONS_MAX = 32 };

/* Returns a socket that is bound to a loopback port, or -1 if the port is in use. */
static int bind_to(int type, uint16_t port)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int on = 1;
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    if (type == SOCK_STREAM)
        assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    if (bind(fd, (const struct sockaddr *)&at, sizeof at) == 0)
        return fd;
    close(fd);
    return -1;
}

/* Chooses a port outside the ephemeral range that is free for TCP and UDP. The TCP socket stays bound, so that no other
 * test chooses the same port. dnsmasq can bind it nevertheless. */
static void choose_port(struct dnsmasq *d)
{
    enum { FIRST = 30000, PORTS = 2700 };
    for (int i = 0; i < PORTS; i++) {
        d->port = (uint16_t)(FIRST + ((int)getpid() + i) % PORTS);
        d->kept = bind_to(SOCK_STREAM, d->port);
        const int udp = d->kept >= 0 ? bind_to(SOCK_DGRAM, d->port) : -1;
        if (udp >= 0) {
            close(udp);
            return;
        }
        if (d->kept >= 0)
            close(d->kept);
    }
    fail_msg("no port is free");
}

void dnsmasq_open(struct dnsmasq *d)
{
    *d = (struct dnsmasq){.pid = 0};
    choose_port(d);
    snprintf(d->server, sizeof d->server, "127.0.0.1:%u", d->port);
    snprintf(d->hosts_path, sizeof d->hosts_path, "/tmp/mesh-dns-%d", (int)getpid());
    dnsmasq_hosts(d, "");
}

static void run(const struct dnsmasq *d, const char *const *more, const char *user)
{
    char port[32], hosts[96], as[96];
    const char *arguments[OPTIONS_MAX] = {"dnsmasq",
                                          "--keep-in-foreground",
                                          "--conf-file=/dev/null",
                                          "--no-resolv",
                                          "--no-hosts",
                                          "--pid-file",
                                          "--listen-address=127.0.0.1",
                                          "--bind-interfaces",
                                          "--log-facility=/dev/null"};
    int count = 9;
    snprintf(port, sizeof port, "--port=%u", d->port);
    snprintf(hosts, sizeof hosts, "--addn-hosts=%s", d->hosts_path);
    snprintf(as, sizeof as, "--user=%s", user);
    arguments[count++] = port;
    arguments[count++] = hosts;
    arguments[count++] = as;
    for (; more != NULL && *more != NULL && count < OPTIONS_MAX - 1; more++)
        arguments[count++] = *more;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    execvp("dnsmasq", (char *const *)(uintptr_t)arguments);
    execv("/usr/sbin/dnsmasq", (char *const *)(uintptr_t)arguments);
    _exit(127);
}

/* Repeats a query until dnsmasq replies. A lookup that began earlier could fail for one search domain and succeed for
 * the next. dnsmasq installs its SIGHUP handler and reads the hosts file before its first reply. */
static void await_reply(struct dnsmasq *d)
{
    enum { RETRY_MS = 5, TRIES = 6000 };
    /* A DNS query for the A record of the name "x". */
    static const uint8_t query[] = {0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 1, 'x', 0, 0, 1, 0, 1};
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(d->port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct pollfd reply = {.fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), .events = POLLIN};
    assert_true(reply.fd >= 0);
    for (int i = 0; i < TRIES; i++) {
        assert_int_equal(sendto(reply.fd, query, sizeof query, 0, (const struct sockaddr *)&to, sizeof to),
                         sizeof query);
        if (poll(&reply, 1, RETRY_MS) == 1) {
            close(reply.fd);
            return;
        }
        if (waitpid(d->pid, NULL, WNOHANG) == d->pid)
            fail_msg("dnsmasq exited at its start: is dnsmasq-base installed?");
    }
    fail_msg("dnsmasq did not reply within %d ms", RETRY_MS * TRIES);
}

void dnsmasq_start(struct dnsmasq *d, const char *const *more)
{
    assert_int_equal(d->pid, 0);
    const struct passwd *user = getpwuid(getuid());
    assert_non_null(user);
    d->pid = fork();
    assert_true(d->pid >= 0);
    if (d->pid == 0)
        run(d, more, user->pw_name);
    await_reply(d);
}

void dnsmasq_hosts(struct dnsmasq *d, const char *lines)
{
    char fresh[80];
    snprintf(fresh, sizeof fresh, "%s.new", d->hosts_path);
    write_text_to(fresh, lines);
    assert_int_equal(rename(fresh, d->hosts_path), 0);
    if (d->pid != 0)
        assert_int_equal(kill(d->pid, SIGHUP), 0);
}

void dnsmasq_silence(struct dnsmasq *d, int silent)
{
    assert_int_equal(kill(d->pid, silent ? SIGSTOP : SIGCONT), 0);
}

void dnsmasq_stop(struct dnsmasq *d)
{
    int status;
    assert_int_equal(kill(d->pid, SIGKILL), 0);
    assert_int_equal(waitpid(d->pid, &status, 0), d->pid);
    d->pid = 0;
    if (WIFEXITED(status))
        fail_msg("dnsmasq exited with status %d", WEXITSTATUS(status));
}

void dnsmasq_close(struct dnsmasq *d)
{
    if (d->pid != 0)
        dnsmasq_stop(d);
    unlink(d->hosts_path);
    close(d->kept);
}
