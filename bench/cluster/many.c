/* Benchmark many: 10 or 100 nodes in this program start together and discover each other through epmd. Measures the
 * cost of forming the full mesh, and the idle cost of each of the 100 nodes.
 *
 * Costs are CPU time, because the nodes share a few cores here, unlike in a real cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "pair.h"
#include "support/bench.h"
#include "support/free_port.h"
#include "support/net/join.h"

enum { FEW = 10, MANY = 100, LINKED_MS = 120000, CALM_MS = 8000, IDLE_MS = 10000, QUICK_IDLE_MS = 2000 };

/* Each link has a descriptor at both ends. */
static void many_allow_descriptors(void)
{
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);
    const rlim_t needed = (rlim_t)2 * MANY * MANY;
    if (limit.rlim_cur < needed)
        bench_die("%d nodes need %d descriptors (ulimit -n)", MANY, (int)needed);
}

static void many_log(void *context, const mesh_log_event *event)
{
    (void)context;
    (void)event;
}

static mesh_node *many_start(uint32_t number, uint16_t port)
{
    char name[32];
    snprintf(name, sizeof name, "n%u@127.0.0.1", (unsigned)number);
    const mesh_node_options options = {.size = sizeof options, .name = name, .workers = 1, .log = many_log};
    const mesh_local_epmd_options epmd = {.epmd_port = port};
    const mesh_discovery discovery = {"local_epmd", &epmd};
    const mesh_cluster_options cluster = {.size = sizeof cluster,
                                          .cookie = "bench",
                                          .listen = "127.0.0.1",
                                          .epmd_port = port,
                                          .discovery = &discovery,
                                          .discovery_count = 1};
    mesh_node *node;
    mesh_reason reason;
    bench_must(mesh_node_start(&options, &node), "starting a node");
    if (join_without_daemon(node, &cluster, &reason) != MESH_OK)
        bench_die("%s: %s", name, reason.text);
    return node;
}

/* The processor time until all are linked and hold their shards. */
static double many_link_ms(mesh_node **nodes, uint32_t count)
{
    const uint16_t port = bench_free_port();
    const uint64_t from_ns = bench_cpu_ns();
    for (uint32_t i = 0; i < count; i++) {
        nodes[i] = many_start(i, port);
        bench_must(mesh_register_capability(nodes[i], "many", NULL), "registering a capability");
    }
    for (uint32_t i = 0; i < count; i++)
        bench_must(mesh_wait_for(nodes[i], count, LINKED_MS), "linking all nodes");
    return (double)(bench_cpu_ns() - from_ns) * 1e-6;
}

void bench_many(const struct bench_options *options)
{
    static mesh_node *nodes[MANY];
    const uint32_t idle_ms = options->quick ? QUICK_IDLE_MS : IDLE_MS;
    setenv("ERL_EPMD_ADDRESS", "127.0.0.1", 1);
    many_allow_descriptors();
    bench_report("link_10", many_link_ms(nodes, FEW), "ms");
    for (uint32_t i = 0; i < FEW; i++)
        bench_must(mesh_node_stop(nodes[i]), "stopping a node");
    bench_report("link_100", many_link_ms(nodes, MANY), "ms");
    bench_sleep_ms(CALM_MS);
    const uint64_t from_ns = bench_now_ns(), cpu_ns = bench_cpu_ns();
    bench_sleep_ms(idle_ms);
    bench_report("idle_100",
                 100 * (double)(bench_cpu_ns() - cpu_ns) / (double)(bench_now_ns() - from_ns) / (double)MANY, "%");
    fflush(NULL);
    _exit(0); /* one after the other they would hand over all they have */
}
