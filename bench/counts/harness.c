/* PROGRAM WORKLOAD SIZE ROUNDS: runs the rounds of a workload, and prints "OPERATIONS PAGE_FAULTS". A store is created
 * in the current folder. If MODULE_FILE follows, the node is reloadable and runs the workload of that file; after a
 * further word, it also checks its handlers like `mesh dev`.
 *
 * Under `callgrind --instr-atstart=no` only those rounds are counted, in all threads. Workers do not poll, because that
 * would count the time that they wait. */
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include <mesh/plugin.h>

#include "counts.h"
#include "support/free_port.h"

enum {
    WARM_UP_ROUNDS = 2,
    MAX_CPU_S = 1, /* a workload that is far over its target makes fewer rounds */
    SETTLE_S = 2,  /* the timers of a new cluster end within this time, and each empties the cache of routes */
};

const struct counts_workload *counts_loaded;
mesh_node *counts_node;
int64_t counts_size;
mesh_bytes counts_ids[COUNTS_IDS];

static const struct counts_workload *workload = counts_workloads;
static const char *module_file;
static bool checks_handlers;
static int64_t rounds;
static sem_t woken;

void counts_fail(const char *condition, int line)
{
    fprintf(stderr, "line %d: %s does not hold\n", line, condition);
    _Exit(1);
}

static void wait_on_thread(void *unused)
{
    (void)unused;
    COUNTS_NEED(sem_wait(&woken) == 0);
}

void counts_wait(void)
{
    COUNTS_NEED(mesh_blocking(counts_node, wait_on_thread, NULL) == MESH_OK);
}

int counts_wake(void)
{
    COUNTS_NEED(sem_post(&woken) == 0);
    return MESH_OK;
}

static long page_faults(void)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_minflt;
}

static int run_rounds(mesh_node *node, void *unused)
{
    long long operations = 0;
    (void)node, (void)unused;
    for (int i = 0; i < WARM_UP_ROUNDS; i++)
        workload->round();
    const clock_t until = clock() + MAX_CPU_S * CLOCKS_PER_SEC;
    const long faults_before = page_faults();
    CALLGRIND_START_INSTRUMENTATION;
    do
        operations += workload->round();
    while (--rounds > 0 && clock() < until);
    CALLGRIND_STOP_INSTRUMENTATION;
    printf("%lld %ld\n", operations, page_faults() - faults_before);
    _Exit(fflush(stdout) != 0);
}

static mesh_node *start_node(const char *name)
{
    mesh_store *store = NULL;
    mesh_node *node;
    if (workload->place == COUNTS_DURABLE)
        COUNTS_NEED(mesh_store_open("counts.db", &store, NULL) == MESH_OK);
    const mesh_node_options options = {.size = sizeof options,
                                       .name = name,
                                       .workers = 1,
                                       .no_spin = true,
                                       .log_level = MESH_LOG_ERROR,
                                       .reloadable = module_file != NULL,
                                       .guard_states = checks_handlers,
                                       .check_read_only = checks_handlers,
                                       .store = store};
    COUNTS_NEED(mesh_node_start(&options, &node) == MESH_OK);
    if (module_file != NULL)
        COUNTS_NEED(mesh_load_modules(node, module_file, NULL, NULL) == MESH_OK);
    else
        counts_register(node);
    return node;
}

static void start_pair(void)
{
    mesh_node *host = start_node("host@127.0.0.1");
    const uint16_t port = bench_free_port();
    mesh_cluster_options options = {.size = sizeof options,
                                    .cookie = "the benchmarks' cookie",
                                    .port = port,
                                    .no_epmd = true,
                                    .dial_port = port,
                                    .suspect_ms = COUNTS_TIMEOUT_MS}; /* callgrind pauses a node for over a second */
    COUNTS_NEED(mesh_cluster_join(host, &options, NULL) == MESH_OK);
    COUNTS_NEED(mesh_register_capability(host, "bench", NULL) == MESH_OK);
    counts_node = start_node("caller@127.0.0.1");
    options.port = 0;
    COUNTS_NEED(mesh_cluster_join(counts_node, &options, NULL) == MESH_OK);
    COUNTS_NEED(mesh_connect(counts_node, mesh_node_name(host), COUNTS_TIMEOUT_MS) == MESH_OK);
    COUNTS_NEED(mesh_wait_for(counts_node, 2, COUNTS_TIMEOUT_MS) == MESH_OK);
    sleep(SETTLE_S);
}

int main(int argc, char **argv)
{
    static char names[COUNTS_IDS][sizeof "user-999"];
    while (argc >= 4 && workload->name != NULL && strcmp(workload->name, argv[1]) != 0)
        workload++;
    if (argc < 4 || workload->name == NULL) {
        fprintf(stderr,
                "usage: %s WORKLOAD SIZE ROUNDS [MODULE_FILE [checked]]\nbench/counts/run.py lists the workloads.\n",
                argv[0]);
        return 2;
    }
    sem_init(&woken, 0, 0);
    counts_size = strtoll(argv[2], NULL, 10);
    rounds = strtoll(argv[3], NULL, 10);
    module_file = argv[4];
    checks_handlers = argc > 5;
    for (unsigned i = 0; i < COUNTS_IDS; i++) {
        snprintf(names[i], sizeof names[i], "user-%u", i);
        counts_ids[i] = mesh_str(names[i]);
    }
    if (workload->place == COUNTS_REMOTE) {
        start_pair();
    } else {
        counts_node = start_node(NULL);
        COUNTS_NEED(mesh_register_capability(counts_node, "bench", NULL) == MESH_OK);
    }
    if (module_file != NULL)
        workload = &counts_loaded[workload - counts_workloads];
    COUNTS_NEED(mesh_spawn(counts_node, run_rounds, NULL, NULL) == MESH_OK);
    for (;;)
        pause();
}
