/* Fixture with two nodes in two programs: startup, the control channel, and the second program's main loop. */
#include "pair.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "support/free_port.h"

enum order { ORDER_REPORT, ORDER_COUNT, ORDER_JOIN };
enum { PATIENCE_MS = 10000, ORDERS_FD = 0 };

/* The address of all nodes. hosts.sh sets the variable. */
static const char *pair_host(void)
{
    const char *host = getenv("MESH_BENCH_HOST");
    return host != NULL ? host : "127.0.0.1";
}

struct pair_name {
    char text[MESH_NAME_SIZE];
};

static struct pair_name pair_name_of(const char *alive)
{
    struct pair_name name;
    snprintf(name.text, sizeof name.text, "%s@%s", alive, pair_host());
    return name;
}

/* ---- both ---------------------------------------------------------------------------------------------------------
 */

static void ignore_log(void *context, const mesh_log_event *event)
{
    (void)context;
    (void)event;
}

static mesh_node *start(const char *name, bool moving, enum pair_workers workers)
{
    const long half = sysconf(_SC_NPROCESSORS_ONLN) / 2;
    const mesh_node_options options = {.size = sizeof options,
                                       .name = name,
                                       .log = ignore_log,
                                       .workers = workers == PAIR_DEFAULT ? 0
                                                  : half > 1              ? (uint32_t)half
                                                                          : 1};
    const mesh_module module = moving ? bench_moving_module() : bench_module();
    mesh_node *node = NULL;
    bench_must(mesh_node_start(&options, &node), "starting a node");
    bench_must(mesh_register_module(node, &module), "registering the module");
    return node;
}

/* The variables are those of `mesh run`: with them both nodes use certificates. */
static mesh_cluster_options pair_options(uint16_t port, uint16_t peer_port)
{
    return (mesh_cluster_options){.size = sizeof(mesh_cluster_options),
                                  .cookie = "the benchmarks' cookie",
                                  .port = port,
                                  .listen = pair_host(),
                                  .no_epmd = true,
                                  .dial_port = peer_port,
                                  .tls_cert = getenv("MESH_TLS_CERT"),
                                  .tls_key = getenv("MESH_TLS_KEY"),
                                  .tls_ca = getenv("MESH_TLS_CA")};
}

static void join(mesh_node *node, mesh_cluster_options options)
{
    mesh_reason reason = {""};
    int error = mesh_cluster_join(node, &options, &reason);
    if (error != MESH_OK)
        bench_die("joining: %s: %s", mesh_strerror(error), reason.text);
}

static mesh_cluster_stats pair_stats(mesh_node *node)
{
    mesh_cluster_stats stats = {.size = sizeof stats};
    bench_must(mesh_cluster_stats_read(node, &stats), "reading the numbers of the cluster");
    return stats;
}

void pair_hold_all(mesh_node *node)
{
    const uint64_t until_ns = bench_now_ns() + PATIENCE_MS * 1000000ull;
    bench_must(mesh_register_capability(node, "bench", NULL), "registering the capability");
    while (pair_stats(node).held < MESH_DEFAULT_SHARDS) {
        if (bench_now_ns() > until_ns)
            bench_die("the shards are not held after %d s", PATIENCE_MS / 1000);
        bench_sleep_ms(1);
    }
}

/* Moves all bytes. False: the other side has gone. */
static bool move(int fd, void *bytes, size_t len, bool in)
{
    for (size_t at = 0; at < len;) {
        char *from = (char *)bytes + at;
        ssize_t n = in ? recv(fd, from, len - at, 0) : send(fd, from, len - at, MSG_NOSIGNAL);
        if (n == 0 || (n < 0 && errno != EINTR))
            return false;
        at += n > 0 ? (size_t)n : 0;
    }
    return true;
}

/* ---- the second ----------------------------------------------------------------------------------------------------
 */

static struct pair_report report(mesh_node *node, bool joined, bool count)
{
    struct pair_report r = {.cpu_ns = bench_cpu_ns()};
    char text[BENCH_ID_BYTES];
    for (uint32_t i = 0; count && i < PAIR_TARGETS; i++)
        r.sum += (uint64_t)bench_read(node, bench_actor_id(i, text));
    const mesh_stats stats = bench_stats(node);
    r.calls = stats.calls;
    r.casts = stats.casts;
    r.activations = stats.activations;
    r.processes = stats.processes;
    if (joined) {
        const mesh_cluster_stats cluster = pair_stats(node);
        r.held = cluster.held;
        r.settled = cluster.claiming + cluster.leaving == 0;
    }
    return r;
}

static void join_late(mesh_node *node, uint16_t port, uint16_t peer_port)
{
    join(node, pair_options(port, peer_port));
    bench_must(mesh_connect(node, pair_name_of("load").text, PATIENCE_MS), "connecting");
    bench_must(mesh_register_capability(node, "bench", NULL), "registering the capability");
}

int pair_serve(int argc, char **argv)
{
    if (argc != 4)
        bench_die("serve takes two ports, and what the node is given");
    const uint16_t port = (uint16_t)strtoul(argv[1], NULL, 10), peer_port = (uint16_t)strtoul(argv[2], NULL, 10);
    bool joined = peer_port == 0; /* else it is told when */
    mesh_node *node = start(pair_name_of("echo").text, !joined, argv[3][0] == '0' ? PAIR_DEFAULT : PAIR_HALF);
    uint8_t order;
    if (joined) {
        join(node, pair_options(port, port)); /* it does not dial */
        pair_hold_all(node);
    }
    struct pair_report r = report(node, joined, false);
    bool heard = move(ORDERS_FD, &r, sizeof r, false);
    while (heard && move(ORDERS_FD, &order, sizeof order, true)) {
        if (order == ORDER_JOIN) {
            join_late(node, port, peer_port);
            joined = true;
        } else {
            r = report(node, joined, order == ORDER_COUNT);
            heard = move(ORDERS_FD, &r, sizeof r, false);
        }
    }
    bench_stop(node);
    return 0;
}

/* ---- the first -----------------------------------------------------------------------------------------------------
 */

/* Starts the second program, which listens at port. */
static struct pair spawn(uint16_t port, uint16_t peer_port, enum pair_workers workers)
{
    int ends[2];
    char self[4096], listen[8], peer[8];
    char *argv[] = {"mesh_bench", "serve", listen, peer, workers == PAIR_DEFAULT ? "0" : "1", NULL};
    ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);
    if (len < 0)
        bench_die("this program cannot be found: %s", strerror(errno));
    self[len] = '\0';
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        bench_die("no pair of sockets: %s", strerror(errno));
    snprintf(listen, sizeof listen, "%u", port);
    snprintf(peer, sizeof peer, "%u", peer_port);
    int pid = fork();
    if (pid < 0)
        bench_die("no second program: %s", strerror(errno));
    if (pid == 0) {
        dup2(ends[1], ORDERS_FD);
        execv(self, argv);
        _exit(127);
    }
    close(ends[1]);
    return (struct pair){.pid = pid, .fd = ends[0]};
}

static struct pair_report await_report(struct pair *p)
{
    struct pair_report r;
    if (!move(p->fd, &r, sizeof r, true))
        bench_die("the second program has ended");
    return r;
}

static void give(struct pair *p, enum order order)
{
    uint8_t byte = (uint8_t)order;
    if (!move(p->fd, &byte, sizeof byte, false))
        bench_die("the second program has ended");
}

struct pair pair_start(enum pair_workers workers)
{
    const uint16_t port = bench_free_port();
    struct pair p = spawn(port, 0, workers);
    p.node = start(pair_name_of("load").text, false, workers);
    join(p.node, pair_options(0, port));
    await_report(&p);
    bench_must(mesh_connect(p.node, pair_name_of("echo").text, PATIENCE_MS), "connecting");
    bench_must(mesh_wait_for(p.node, 2, PATIENCE_MS), "waiting for the second node");
    return p;
}

struct pair pair_start_hidden(void)
{
    const uint16_t port = bench_free_port();
    struct pair p = spawn(port, 0, PAIR_HALF);
    mesh_cluster_options options = pair_options(0, port);
    options.hidden = true;
    p.node = start(pair_name_of("load").text, false, PAIR_HALF);
    join(p.node, options);
    await_report(&p);
    return p;
}

void pair_connect_briefly(struct pair *p)
{
    const struct pair_name second = pair_name_of("echo");
    const uint64_t made = pair_stats(p->node).connections;
    const uint64_t until_ns = bench_now_ns() + PATIENCE_MS * 1000000ull;
    while (pair_stats(p->node).connections == made) { /* the previous link may not have ended yet */
        if (bench_now_ns() > until_ns)
            bench_die("no new link after %d s", PATIENCE_MS / 1000);
        bench_sleep_ms(1);
        bench_must(mesh_connect(p->node, second.text, PATIENCE_MS), "connecting");
    }
    bench_must(mesh_disconnect(p->node, second.text), "disconnecting");
}

struct pair pair_start_alone(void)
{
    const uint16_t port = bench_free_port();
    struct pair p = spawn(bench_free_port(), port, PAIR_DEFAULT);
    p.node = start(pair_name_of("load").text, true, PAIR_DEFAULT);
    join(p.node, pair_options(port, port));
    pair_hold_all(p.node);
    await_report(&p);
    return p;
}

void pair_join(struct pair *p)
{
    give(p, ORDER_JOIN);
}

struct pair_report pair_query(struct pair *p, bool count)
{
    give(p, count ? ORDER_COUNT : ORDER_REPORT);
    return await_report(p);
}

void pair_stop(struct pair *p)
{
    int status = 0;
    bench_stop(p->node);
    close(p->fd);
    while (waitpid(p->pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
        bench_die("the second program ended with the status %d", status);
}
