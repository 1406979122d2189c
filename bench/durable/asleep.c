/* Benchmarks of the cost of passivating and stopping many processes: asleep_1m, ended_1m. Also implements the
 * background latency measurement of background_calls.h, which runs during both. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "support/background_calls.h"

enum {
    MILLION = 1000000,
    PROBES_MAX = 60000, /* a minute of them */
};

struct background_calls {
    mesh_node *node;
    pthread_t thread;
    atomic_bool over; /* set by the benchmark, read by the thread */
    uint32_t count;
    uint64_t took_ns[PROBES_MAX]; /* both read when the thread has ended */
};

static int64_t call_other(mesh_node *node)
{
    mesh_buf payload;
    mesh_result result = {0};
    int64_t count = 0;
    mesh_buf_init(&payload);
    bench_must(mesh_build(&payload, "%{action: :increment}"), "building a payload");
    mesh_request request = bench_request(mesh_str("other"));
    request.capability = "other";
    request.payload = mesh_buf_term(&payload);
    bench_must(mesh_call(node, &request, &result), "calling the other capability");
    bench_must(mesh_match(result.value, "~i", &count), "reading a count");
    mesh_result_release(&result);
    mesh_buf_fini(&payload);
    return count;
}

static void *probe_others(void *arg)
{
    struct background_calls *p = arg;
    const int64_t before = call_other(p->node);
    const uint64_t first_ns = bench_now_ns() + 1000000u;
    while (!atomic_load(&p->over) && p->count < PROBES_MAX) {
        const uint64_t intended_ns = first_ns + p->count * 1000000ull;
        bench_sleep_until_ns(intended_ns);
        if (call_other(p->node) != before + 1 + (int64_t)p->count)
            bench_die("the other process has lost its count");
        p->took_ns[p->count++] = bench_now_ns() - intended_ns;
    }
    return NULL;
}

struct background_calls *background_calls_start(mesh_node *node)
{
    struct background_calls *p = calloc(1, sizeof *p);
    if (p == NULL)
        bench_die("no memory for the calls beside the work");
    p->node = node;
    if (pthread_create(&p->thread, NULL, probe_others, p) != 0)
        bench_die("no thread for the calls beside the work");
    bench_sleep_ms(20);
    return p;
}

double background_calls_stop(struct background_calls *p)
{
    bench_sleep_ms(20);
    atomic_store(&p->over, true);
    pthread_join(p->thread, NULL);
    const double p99 = (double)bench_percentile(p->took_ns, p->count, 0.99) * 1e-6;
    free(p);
    return p99;
}

/* Runs what is measured; returns the 99th percentile of the calls beside it, in ms. */
static double probe_beside(mesh_node *node, void (*work)(mesh_node *node, uint32_t count), uint32_t count)
{
    struct background_calls *background_calls = background_calls_start(node);
    work(node, count);
    return background_calls_stop(background_calls);
}

static void read_some(mesh_node *node, uint32_t index, void *arg)
{
    char text[BENCH_ID_BYTES];
    for (uint32_t i = index; i < *(uint32_t *)arg; i += BENCH_CALLERS)
        if (bench_read(node, bench_actor_id(i, text)) != 1)
            bench_die("%s has lost its count", text);
}

/* To compare with: as many ordinary calls to the same processes. */
static void read_all(mesh_node *node, uint32_t count)
{
    bench_run_callers(node, read_some, &count);
}

static void put_to_sleep(mesh_node *node, uint32_t count)
{
    uint64_t all = 0, ended = 1;
    while (all < count && ended > 0) { /* one may still be on its way out of its handler */
        bench_must(mesh_passivate(node, "bench", 0, &ended), "passivating");
        all += ended;
    }
    if (all != count || bench_stats(node).processes != 1)
        bench_die("%llu of %u processes went to sleep", (unsigned long long)all, count);
}

static void end_all(mesh_node *node, uint32_t count)
{
    (void)count;
    const char *name = "bench";
    bench_must(mesh_unregister_capabilities(node, &name, 1), "taking the capability away");
    if (bench_stats(node).processes != 1)
        bench_die("processes live on without their capability");
}

static mesh_node *start(bool moving)
{
    mesh_node *node = NULL;
    const mesh_node_options options = {.size = sizeof options, .log_level = MESH_LOG_ERROR};
    const mesh_module module = moving ? bench_moving_module() : bench_module();
    const char *names[] = {"bench", "other"};
    bench_must(mesh_node_start(&options, &node), "starting a node");
    bench_must(mesh_register_module(node, &module), "registering the module");
    bench_must(mesh_register_capabilities(node, names, 2), "registering the capabilities");
    return node;
}

void bench_asleep_1m(const struct bench_options *options)
{
    const uint32_t count = MILLION;
    const double before = (double)bench_resident_bytes();
    mesh_node *node = start(true);
    bench_populate(node, count);
    const double alive = (double)bench_resident_bytes();
    if (options->verbose)
        fprintf(stderr, "%.1f ms beside as many calls\n", probe_beside(node, read_all, count));
    bench_report("asleep_p99_1m", probe_beside(node, put_to_sleep, count), "ms");
    const double asleep = (double)bench_resident_bytes();
    bench_report("asleep_bytes_1m", (asleep - before) / count, "B");
    if (options->verbose)
        fprintf(stderr, "%.1f B alive, %.1f B asleep\n", (alive - before) / count, (asleep - before) / count);
    bench_stop(node);
}

void bench_ended_1m(const struct bench_options *options)
{
    const uint32_t count = MILLION;
    (void)options;
    const double before = (double)bench_resident_bytes();
    mesh_node *node = start(false);
    bench_populate(node, count);
    bench_report("ended_p99_1m", probe_beside(node, end_all, count), "ms");
    bench_report("ended_bytes_1m", ((double)bench_resident_bytes() - before) / count, "B");
    bench_stop(node);
}
