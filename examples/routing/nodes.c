/* Starts and stops the nodes. A deployment would use `mesh run` on several machines.
 *
 * Here each node has a loopback address of its own, and all listen on the same port. They therefore need no epmd, and
 * never meet another cluster on this machine. */
#include "nodes.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#define CALLER_NAME "caller@127.0.0.10"

/* ---- The actor ---- */

struct counter {
    uint64_t calls;
};
MESH_FIELDS(counter, calls); /* these move with the process when its node leaves */

int counter_count(struct counter *c, uint64_t *calls)
{
    *calls = ++c->calls;
    return MESH_OK;
}

MESH_ACTOR(counter);

/* ---- A node ---- */

/* What the nodes have in common. */
struct network {
    const struct server *servers;
    uint32_t started; /* the number of servers that are ready */
    uint16_t port;
    char cookie[33];
};

/* Starts a node, and connects it to the servers that are ready. Returns NULL, with a message, on failure. */
static mesh_node *nodes_join(const struct network *network, const char *name)
{
    const mesh_node_options options = {
        .size = sizeof options,
        .name = name,
        .no_spin = true, /* the nodes share the machine's cores */
        .drain_ms = PATIENCE_MS,
        .log_level = MESH_LOG_ERROR,
    };
    const mesh_cluster_options cluster = {
        .size = sizeof cluster,
        .cookie = network->cookie,
        .port = network->port,
        .no_epmd = true,
        .claim_ms = PATIENCE_MS,
        .quiet_ms = 1, /* a new node gets its share at once, instead of after a second */
    };
    mesh_node *node = NULL;
    mesh_reason reason = {""};
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_cluster_join(node, &cluster, &reason);
    for (uint32_t i = 0; i < network->started && !error; i++)
        error = mesh_connect(node, network->servers[i].name, PATIENCE_MS);
    error = error ? error : mesh_wait_for(node, network->started + 1, PATIENCE_MS);
    if (!error)
        return node;
    fprintf(stderr, "routing: %s cannot join: %s\n", name, reason.text[0] ? reason.text : mesh_strerror(error));
    mesh_node_stop(node);
    return NULL;
}

/* Runs a server until SIGTERM. Writes a byte to ready_fd when it has its share of the ids. */
static bool nodes_serve(const struct network *network, const struct server *server, int ready_fd)
{
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    sigprocmask(SIG_BLOCK, &stop, NULL);

    mesh_node *node = nodes_join(network, server->name);
    if (node == NULL)
        return false;
    const mesh_capability_options ring = {.size = sizeof ring, .shards = 128}; /* enough for so few ids and nodes */
    int error = mesh_register_module(node, &counter_module), signal_number;
    for (const char *const *capability = server->capabilities; *capability != NULL && !error; capability++)
        error = mesh_register_capability(node, *capability, &ring);
    error = error ? error : mesh_wait_for(node, network->started + 1, PATIENCE_MS);
    if (!error && (write(ready_fd, "", 1) != 1 || sigwait(&stop, &signal_number) != 0))
        error = MESH_ESYSTEM;
    error = error ? error : mesh_node_stop(node); /* hands the processes over to the other nodes */
    if (error)
        fprintf(stderr, "routing: %s: %s\n", server->name, mesh_strerror(error));
    return !error;
}

/* ---- The children ---- */

/* Picks a cookie and a free port. Returns a socket that keeps other programs from picking that port, or -1. */
static int nodes_reserve(struct network *network)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    uint64_t secret[2];
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, len) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &len) != 0 || getentropy(secret, sizeof secret) != 0) {
        perror("routing: cannot pick a port and a cookie");
        if (fd >= 0)
            close(fd);
        return -1;
    }
    network->port = ntohs(address.sin_port);
    snprintf(network->cookie, sizeof network->cookie, "%016" PRIx64 "%016" PRIx64, secret[0], secret[1]);
    return fd;
}

/* Starts a server in a child, and waits until it is ready. */
static bool nodes_fork(const struct network *network, struct server *server)
{
    int ends[2];
    if (pipe(ends) != 0) {
        perror("routing: pipe");
        return false;
    }
    const pid_t parent = getpid(), child = fork();
    if (child == 0) {
        const bool ends_with_parent = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent;
        _exit(ends_with_parent && nodes_serve(network, server, ends[1]) ? 0 : 1);
    }
    if (child < 0)
        perror("routing: fork");
    else
        server->pid = child;
    close(ends[1]);
    struct pollfd ready = {.fd = ends[0], .events = POLLIN};
    const bool is_ready = poll(&ready, 1, PATIENCE_MS) == 1 && (ready.revents & POLLIN);
    close(ends[0]);
    if (!is_ready)
        fprintf(stderr, "routing: %s did not start\n", server->name);
    return is_ready;
}

mesh_node *nodes_start(struct server servers[SERVERS])
{
    struct network network = {.servers = servers};
    const int reservation = nodes_reserve(&network); /* the children keep it open */
    if (reservation < 0)
        return NULL;
    while (network.started < SERVERS && nodes_fork(&network, &servers[network.started]))
        network.started++;
    close(reservation);
    return network.started == SERVERS ? nodes_join(&network, CALLER_NAME) : NULL;
}

bool nodes_stop(struct server *server, int signal_number)
{
    if (server->pid == 0 || kill(server->pid, signal_number) != 0)
        return false;
    for (int ms = 0, status; ms < PATIENCE_MS; ms++) {
        if (waitpid(server->pid, &status, WNOHANG) == server->pid) {
            server->pid = 0;
            return WIFEXITED(status) && WEXITSTATUS(status) == 0;
        }
        usleep(1000);
    }
    return false;
}
