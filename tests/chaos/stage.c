/* Creates the network namespaces of a chaos scenario and injects network faults. See stage.h. */
#include "stage.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/text/text.h"

#include "router.h"

#define OWN_SPACE "/proc/thread-self/ns/net"
#define FLUSH_CUTS "nft flush chain inet chaos in"

enum { WORDS_MAX = 24, COMMAND_SIZE = 512, OWN_HOST = 1, FIRST_HOST = 11 };

/* ---- commands ---------------------------------------------------------------------------------------------------- */

/* Runs a command in a network namespace, and waits for it. A `space` of -1 is the program's current namespace. The
 * command is split into words at spaces. */
static bool run(int space, const char *command)
{
    char text[COMMAND_SIZE], *words[WORDS_MAX + 1], *rest = NULL;
    size_t count = 0;
    int status = -1;
    snprintf(text, sizeof text, "%s", command);
    for (char *w = strtok_r(text, " ", &rest); w != NULL && count < WORDS_MAX; w = strtok_r(NULL, " ", &rest))
        words[count++] = w;
    words[count] = NULL;
    const pid_t pid = fork();
    if (pid == 0) {
        const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
        dup2(nowhere, STDOUT_FILENO); /* some commands print what they do */
        if (words[0] != NULL && (space < 0 || setns(space, CLONE_NEWNET) == 0))
            execvp(words[0], words);
        _exit(127);
    }
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (pid > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return true;
    fprintf(stderr, "chaos: this failed: %s\n", command);
    return false;
}

static bool fail(const char *what)
{
    fprintf(stderr, "chaos: %s: %s\n", what, strerror(errno));
    return false;
}

/* ---- machines ---------------------------------------------------------------------------------------------------- */

/* Creates an empty network namespace, which only the descriptor *space keeps alive. */
static bool make_space(int *space)
{
    const int here = open(OWN_SPACE, O_RDONLY | O_CLOEXEC);
    if (here < 0 || unshare(CLONE_NEWNET) != 0) {
        fail("a network namespace");
        if (here >= 0)
            close(here);
        return false;
    }
    *space = open(OWN_SPACE, O_RDONLY | O_CLOEXEC);
    const bool back = setns(here, CLONE_NEWNET) == 0;
    close(here);
    return *space >= 0 && back ? true : fail("a network namespace");
}

static bool plug_into_bridge(const struct stage *s, size_t m)
{
    char command[COMMAND_SIZE];
    snprintf(command, sizeof command, "ip link add port%zu type veth peer name eth0 netns /proc/%ld/fd/%d", m,
             (long)getpid(), s->spaces[m]);
    const bool done = run(-1, command);
    snprintf(command, sizeof command, "ip link set port%zu master switch up", m);
    return done && run(-1, command);
}

static bool plug_into_router(const struct stage *s, size_t m)
{
    const int here = open(OWN_SPACE, O_RDONLY | O_CLOEXEC);
    if (here < 0)
        return fail("a network namespace");
    const bool added = stage_enter(s, m) == 0 && router_add_port(s->router, (uint8_t)(m + FIRST_HOST));
    const bool back = setns(here, CLONE_NEWNET) == 0;
    close(here);
    return added && back ? true : fail("a TUN device");
}

static bool make_router(struct stage *s)
{
    s->router = router_create();
    if (!router_add_port(s->router, OWN_HOST))
        return fail("a TUN device");
    return run(-1, "ip addr add " STAGE_OWN_HOST "/24 dev eth0") && run(-1, "ip link set eth0 up");
}

static bool make_bridge(void)
{
    return run(-1, "ip link add switch type bridge") && run(-1, "ip link set switch up");
}

static bool make_machine(struct stage *s, size_t m)
{
    char command[COMMAND_SIZE], host[STAGE_HOST_SIZE];
    bool done = make_space(&s->spaces[m]) && (s->router != NULL ? plug_into_router(s, m) : plug_into_bridge(s, m));
    stage_host(s, m, host);
    snprintf(command, sizeof command, "ip addr add %s/24 dev eth0", host);
    done = done && run(s->spaces[m], command);
    return done && run(s->spaces[m], "ip link set lo up") && run(s->spaces[m], "ip link set eth0 up") &&
           run(s->spaces[m], "nft add table inet chaos") &&
           run(s->spaces[m], "nft add chain inet chaos in { type filter hook input priority 0 ; }");
}

bool stage_reserve_port(const struct stage *s, uint16_t if_apart, struct stage_port *p)
{
    /* A socket in this namespace could not reserve the port in a node's namespace, so a fixed port is used. */
    if (s->apart) {
        *p = (struct stage_port){if_apart, -1};
        return true;
    }
    const int on = 1;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(fd, (struct sockaddr *)&at, sizeof at) == 0 && getsockname(fd, (struct sockaddr *)&at, &len) == 0) {
        *p = (struct stage_port){ntohs(at.sin_port), fd};
        return true;
    }
    fail("no port is free");
    if (fd >= 0)
        close(fd);
    return false;
}

void stage_release_port(struct stage_port *p)
{
    if (p->port != 0 && p->fd >= 0)
        close(p->fd);
    p->port = 0;
}

bool stage_possible(enum stage_network network)
{
    int status = -1;
    if (network == STAGE_LOOPBACK)
        return true;
    const pid_t pid = fork();
    if (pid == 0)
        _exit(unshare(CLONE_NEWNET) == 0 && (network != STAGE_ROUTED || open("/dev/net/tun", O_RDWR) >= 0) ? 0 : 1);
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return pid > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

bool stage_init(struct stage *s, enum stage_network network, size_t machines)
{
    assert(machines <= STAGE_MACHINES_MAX);
    *s = (struct stage){.apart = network != STAGE_LOOPBACK, .machines = machines, .home = -1};
    for (size_t m = 0; m < STAGE_MACHINES_MAX; m++)
        s->spaces[m] = -1;
    if (!text_random_hex(s->cookie, sizeof s->cookie))
        return fail("a random cookie");
    if (!stage_reserve_port(s, 4369, &s->epmd))
        return false;
    if (!s->apart)
        return true;
    s->home = open(OWN_SPACE, O_RDONLY | O_CLOEXEC);
    if (s->home < 0 || unshare(CLONE_NEWNET) != 0)
        return fail("a network namespace");
    bool done = run(-1, "ip link set lo up") && (network == STAGE_ROUTED ? make_router(s) : make_bridge());
    for (size_t m = 0; m < machines && done; m++)
        done = make_machine(s, m);
    return done && (s->router == NULL || router_start(s->router));
}

void stage_fini(struct stage *s)
{
    router_destroy(s->router);
    stage_release_port(&s->epmd);
    for (size_t m = 0; m < STAGE_MACHINES_MAX; m++)
        if (s->spaces[m] >= 0)
            close(s->spaces[m]);
    if (s->home >= 0) {
        if (setns(s->home, CLONE_NEWNET) != 0)
            fail("the way back to the network");
        close(s->home);
    }
}

void stage_host(const struct stage *s, size_t machine, char host[STAGE_HOST_SIZE])
{
    if (s->apart)
        snprintf(host, STAGE_HOST_SIZE, "10.77.0.%u", (unsigned)(machine + FIRST_HOST) % 256);
    else
        snprintf(host, STAGE_HOST_SIZE, "127.0.0.1");
}

int stage_enter(const struct stage *s, size_t machine)
{
    return s->apart ? setns(s->spaces[machine], CLONE_NEWNET) : 0;
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

bool stage_cut(const struct stage *s, uint32_t from, size_t to)
{
    char command[COMMAND_SIZE], hosts[STAGE_MACHINES_MAX * STAGE_HOST_SIZE] = "", host[STAGE_HOST_SIZE];
    size_t len = 0;
    for (size_t m = 0; m < s->machines; m++) {
        stage_host(s, m, host);
        if (m != to && (from >> m & 1))
            len += (size_t)snprintf(hosts + len, sizeof hosts - len, "%s,", host);
    }
    if (len == 0)
        return run(s->spaces[to], FLUSH_CUTS);
    snprintf(command, sizeof command, FLUSH_CUTS " ; add rule inet chaos in ip saddr { %s } drop", hosts);
    return run(s->spaces[to], command);
}

void stage_delay(const struct stage *s, size_t machine, uint32_t delay_ms)
{
    router_delay(s->router, (uint8_t)(machine + FIRST_HOST), delay_ms);
}

bool stage_reset(const struct stage *s, size_t machine, uint16_t spared_port)
{
    char command[COMMAND_SIZE];
    snprintf(command, sizeof command, "ss -tK state established sport != :%u and dport != :%u", spared_port,
             spared_port);
    return run(s->spaces[machine], command);
}

bool stage_heal(const struct stage *s)
{
    bool done = true;
    for (size_t m = 0; m < s->machines; m++)
        done &= stage_cut(s, 0, m);
    return done;
}
