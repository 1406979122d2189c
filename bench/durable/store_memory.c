/* Benchmarks durable_memory and table_memory, for both stores: the peak resident memory of a program whose node has
 * default options, while it saves 2,000,000 ids or a table of 1 GB. --verbose adds the memory once the node is idle.
 * Benchmark durable_bytes: the memory of a running durable process. */
#include <stdio.h>

#include "table_process.h"

enum { IDS = 2000000, IDS_RUNNING = 20000, ROWS = 1000000, ROW_BYTES = 1000, IDLE_MS = 5000 };
enum { MEASURED_IDS = 200000 }; /* of durable_bytes */

static void memory_report(struct bench_store_node *b, const char *row, const struct bench_options *options)
{
    char name[64];
    snprintf(name, sizeof name, "%s%s", row, b->in_database ? "_pg" : "");
    if (options->verbose) {
        bench_sleep_ms(IDLE_MS);
        fprintf(stderr, "%s: %llu bytes when idle\n", name, (unsigned long long)bench_resident_bytes());
    }
    bench_store_node_close(b);
    bench_report(name, (double)bench_peak_bytes(), "B");
}

static void start_share(mesh_node *node, uint32_t index, void *arg)
{
    const uint32_t first = *(const uint32_t *)arg;
    char id[BENCH_ID_BYTES];
    for (uint32_t i = index; i < IDS_RUNNING; i += BENCH_CALLERS)
        if (bench_increment(node, bench_actor_id(first + i, id)) != 1)
            bench_die("the first call to %s did not answer 1", id);
}

static void measure_ids(struct bench_store_node *b, const struct bench_options *options)
{
    bench_store_node_open(b);
    for (uint32_t first = 0; first < (options->quick ? IDS / 5 : IDS); first += IDS_RUNNING) {
        bench_run_callers(b->node, start_share, &first);
        for (uint64_t all = 0, now = 0; all < IDS_RUNNING; all += now)
            bench_must(mesh_passivate(b->node, "bench", 0, &now), "passivating");
    }
    if (bench_read(b->node, mesh_str("actor_0")) != 1)
        bench_die("the first account has lost its count");
    memory_report(b, "durable_memory", options);
}

static void measure_table(struct bench_store_node *b, const struct bench_options *options)
{
    const uint32_t rows = options->quick ? ROWS / 5 : ROWS;
    bench_store_node_open(b);
    book_fill(b->node, "large", rows, ROW_BYTES);
    book_scan(b->node, "large", rows, rows);
    memory_report(b, "table_memory", options);
}

void bench_durable_memory(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make(&b, &bench_account);
    measure_ids(&b, options);
}

void bench_durable_memory_pg(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make_database(&b, &bench_account);
    measure_ids(&b, options);
}

void bench_table_memory(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make(&b, &book_module);
    measure_table(&b, options);
}

void bench_table_memory_pg(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make_database(&b, &book_module);
    measure_table(&b, options);
}

/* It uses PostgreSQL, because a file store keeps changes in this program. The first ids fill the node's pools. */
void bench_durable_bytes(const struct bench_options *options)
{
    const uint32_t count = options->quick ? MEASURED_IDS / 5 : MEASURED_IDS;
    mesh_module module = bench_moving_module();
    module.durable = true;
    struct bench_store_node b;
    bench_store_node_make_database(&b, &module);
    bench_store_node_open(&b);
    bench_populate(b.node, IDS_RUNNING);
    const uint64_t before = bench_resident_bytes();
    for (uint32_t first = IDS_RUNNING; first <= count; first += IDS_RUNNING)
        bench_run_callers(b.node, start_share, &first);
    const uint64_t after = bench_resident_bytes();
    if (bench_stats(b.node).processes != IDS_RUNNING + count)
        bench_die("not all processes are running");
    bench_store_node_close(&b);
    bench_report("durable_bytes", ((double)after - (double)before) / count, "B");
}
