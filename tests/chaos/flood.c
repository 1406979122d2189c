/* The scenario `flood`: eight senders on three nodes cast at one slow process as fast as mesh_cast_wait lets them.
 *
 *     mesh_flood [--brief]
 *
 * Each cast must be handled once and in its sender's order, no node may count a loss, and each node's peak memory must
 * stay far below the size of the casts. Each node is a child of this program, and they share one page of counters. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <mesh.h>

#include "support/workers.h"

enum { NODES = 3, SENDERS = 8, CASTS = 10000000, BRIEF_CASTS = 800000 };
enum { PADDING_BYTES = 100 }; /* too long to be packed, so that a queued cast takes about 650 bytes */
enum { WORK_NS = 3000, PEAK_MAX_MB = 256, PATIENCE_MS = 60000, POLL_MS = 10 };

static struct board {
    _Atomic uint32_t ready, finished; /* the numbers of nodes that have reached these stages */
    _Atomic uint64_t handled;
} * board;

static uint64_t casts_each;
static uint16_t port; /* all nodes use this port, each on its own loopback address */

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "flood: %s\n", what);
    _exit(1);
}

static void must(int error)
{
    require(error == MESH_OK, mesh_error_name(error));
}

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

/* Waits until `count` nodes have reached a stage and `casts` are handled, while the receiver makes progress. */
static void await_stage(const _Atomic uint32_t *nodes, uint32_t count, uint64_t casts)
{
    for (uint64_t seen = 0, idle_ms = 0; *nodes < count || board->handled < casts; idle_ms += POLL_MS) {
        idle_ms = board->handled != seen ? 0 : idle_ms;
        seen = board->handled;
        require(idle_ms < PATIENCE_MS, "a node is stuck, or casts are missing");
        usleep(POLL_MS * 1000);
    }
}

/* ---- The receiver and its senders ---- */

static int sink_cast(mesh_process *self, void *state, mesh_term message)
{
    static uint64_t expected[SENDERS];
    uint64_t sender, number;
    (void)self, (void)state;
    must(mesh_match(message, "{~u, ~u, _}", &sender, &number));
    require(sender < SENDERS && number == expected[sender]++, "a cast is lost, repeated or out of order");
    for (const uint64_t until_ns = now_ns() + WORK_NS; now_ns() < until_ns;)
        ;
    board->handled++;
    return MESH_OK;
}

static const mesh_module sink_module = {.size = sizeof sink_module, .name = "Sink", .handle_cast = sink_cast};

static int send_all(mesh_node *node, void *index)
{
    static const uint8_t padding[PADDING_BYTES];
    const mesh_request to = {.capability = "sink", .module = "Sink", .id = {"s", 1}, .timeout_ms = PATIENCE_MS};
    const mesh_bytes body = {padding, sizeof padding};
    for (uint64_t n = 0; n < casts_each; n++)
        must(mesh_cast_waitf(node, &to, "{~u, ~u, ~b}", *(const uint64_t *)index, n, body));
    return MESH_OK;
}

/* ---- The nodes ---- */

static void name_node(char name[32], uint32_t number)
{
    snprintf(name, 32, "flood@127.0.0.%" PRIu32, number + 1);
}

/* The first node has the receiver. Each node dials those before it. */
static mesh_node *start_node(uint32_t number)
{
    char name[32];
    name_node(name, number);
    const mesh_node_options options = {
        .size = sizeof options, .name = name, .workers = workers_or(2), .log_level = MESH_LOG_WARN};
    const mesh_cluster_options cluster = {
        .size = sizeof cluster, .cookie = "flood", .listen = strchr(name, '@') + 1, .no_epmd = true, .port = port};
    mesh_node *node;
    await_stage(&board->ready, number, 0);
    must(mesh_node_start(&options, &node));
    must(mesh_cluster_join(node, &cluster, NULL));
    must(mesh_register_module(node, &sink_module));
    if (number == 0)
        must(mesh_register_capability(node, "sink", NULL));
    for (uint32_t peer = 0; peer < number; peer++) {
        name_node(name, peer);
        must(mesh_connect(node, name, PATIENCE_MS));
    }
    board->ready++;
    must(mesh_wait_for(node, NODES, PATIENCE_MS));
    return node;
}

static void check_node(mesh_node *node)
{
    struct rusage usage;
    mesh_discard discard;
    getrusage(RUSAGE_SELF, &usage);
    printf("%s: a peak of %ld MB\n", mesh_node_name(node), usage.ru_maxrss / 1024);
    fflush(stdout);
    require(usage.ru_maxrss / 1024 <= PEAK_MAX_MB, "a node has taken too much memory");
    for (size_t i = 0; mesh_discard_read(node, i, &discard) == MESH_OK; i++)
        require(!discard.is_loss || discard.count == 0, "a node has counted a loss");
}

static void run_node(uint32_t number)
{
    static const uint64_t indexes[SENDERS] = {0, 1, 2, 3, 4, 5, 6, 7};
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    mesh_node *node = start_node(number);
    for (uint32_t i = NODES - 1 - number; i < SENDERS; i += NODES)
        must(mesh_spawn(node, send_all, (void *)&indexes[i], NULL));
    await_stage(&board->ready, NODES, SENDERS * casts_each);
    check_node(node);
    board->finished++;
    await_stage(&board->finished, NODES, 0);
    exit(mesh_node_stop(node) == MESH_OK ? 0 : 1);
}

static uint16_t find_free_port(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    require(fd >= 0 && bind(fd, (struct sockaddr *)&at, len) == 0 && getsockname(fd, (struct sockaddr *)&at, &len) == 0,
            "no port is free");
    close(fd);
    return ntohs(at.sin_port);
}

int main(int argc, char **argv)
{
    const uint64_t began_ns = now_ns();
    require(argc == 1 || (argc == 2 && strcmp(argv[1], "--brief") == 0), "usage: mesh_flood [--brief]");
    casts_each = (argc == 2 ? BRIEF_CASTS : CASTS) / SENDERS;
    port = find_free_port();
    board = mmap(NULL, sizeof *board, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(board != MAP_FAILED, "no shared memory");
    for (uint32_t i = 0; i < NODES; i++) {
        const pid_t child = fork();
        require(child >= 0, "cannot fork");
        if (child == 0)
            run_node(i);
    }
    for (int i = 0, status; i < NODES; i++)
        require(wait(&status) > 0 && status == 0, "a node has failed");
    require(board->handled == SENDERS * casts_each, "too many casts were handled");
    printf("%" PRIu64 " casts were handled in %.1f s\n", SENDERS * casts_each, (double)(now_ns() - began_ns) / 1e9);
    return 0;
}
