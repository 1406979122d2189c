/* Measures one kind of noise on a node with default options, and prints the values as lines of JSON for run.py. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "neighbours.h"

enum { CALLS_MAX = 60000, QUICK_CALLS = 20, QUICK_DIVISOR = 20 };

static const struct row {
    const char *name;
    struct noise noise;
    enum quiet_work quiet;
} rows[] = {
    {"compute", {NOISE_COMPUTE, .processes = 200, .work_us = 1000}, QUIET_COUNT},
    {"nested", {NOISE_COMPUTE, .processes = 200, .work_us = 1000}, QUIET_NEST},
    {"casts", {NOISE_COMPUTE, .processes = 100, .backlog = 4000}, QUIET_COUNT},
    {"chains", {NOISE_CHAIN, .processes = 200, .fan = 8, .work_us = 100}, QUIET_COUNT},
    {"tasks", {NOISE_SPAWN, .processes = 20, .fan = 10, .work_us = 1000}, QUIET_COUNT},
    {"timers", {NOISE_COMPUTE, .processes = 10000, .work_us = 10, .delay_ms = 1}, QUIET_COUNT},
    {"starts", {NOISE_START, .processes = 2000}, QUIET_COUNT},
    {"blocking", {NOISE_BLOCK, .processes = 2000, .work_us = 50000}, QUIET_BLOCK},
    {"steps", {NOISE_SAVE, .processes = 2000, .state_bytes = 100}, QUIET_SAVE},
    {"states", {NOISE_SAVE, .processes = 32, .state_bytes = 1000000}, QUIET_SAVE},
};
enum { ROW_COUNT = sizeof rows / sizeof rows[0] };

static bool row_needs_store(const struct row *row)
{
    return row->noise.work == NOISE_SAVE;
}

static void ignore_log(void *context, const mesh_log_event *event)
{
    (void)context;
    (void)event;
}

static void report_time(const char *name, uint64_t ns)
{
    bench_report(name, (double)ns / NS_PER_MS, "ms");
}

/* Checks that a row with a store has made more commits than `before`, and returns their number. */
static uint64_t row_check_commits(const struct row *row, mesh_node *node, uint64_t before)
{
    mesh_store_stats stats = {.size = sizeof stats};
    if (!row_needs_store(row))
        return 0;
    bench_must(mesh_store_stats_read(node, &stats), "reading the store's statistics");
    if (stats.commits <= before)
        bench_die("the calls of %s were not durable", row->name);
    return stats.commits;
}

static void row_measure(const struct row *row, uint32_t calls, const char *store_address)
{
    mesh_reason why = {""};
    mesh_store *store = NULL;
    mesh_node *node;
    if (store_address != NULL && mesh_store_open(store_address, &store, &why) != MESH_OK)
        bench_die("%s", why.text);
    const mesh_node_options options = {.size = sizeof options, .log = ignore_log, .store = store};
    bench_must(mesh_node_start(&options, &node), "starting the node");
    noise_register(node, &row->noise);
    quiet_register(node, row->quiet);

    const struct quiet_result alone = quiet_measure(node, calls);
    if (alone.failed != 0)
        bench_die("%u calls failed without noise", alone.failed);
    const uint64_t commits = row_check_commits(row, node, 0);
    const uint64_t handler_ns = noise_time_ns(node);
    row_check_commits(row, node, commits);
    noise_start(node);
    const struct quiet_result beside = quiet_measure(node, calls);
    noise_stop();

    bench_must(mesh_node_stop(node), "stopping the node");
    if (store != NULL)
        bench_must(mesh_store_close(store), "closing the store");
    report_time("alone", alone.p99_ns);
    report_time("beside", beside.p99_ns);
    report_time("handler", handler_ns);
    report_time("late", beside.late_ns);
    bench_report("failed", beside.failed, "calls");
    bench_report("noise", beside.noise_rate, "/s");
    bench_report("refused", (double)noise_count().refused, "rounds");
}

static int usage(void)
{
    fputs("usage: neighbours --list\n"
          "       neighbours ROW CALLS [STORE]\n"
          "  CALLS  quiet calls without the noise and beside it, 1 to 60000; or --quick for a few, and less noise\n"
          "  STORE  the address of an empty store, for the rows that --list marks\n",
          stderr);
    return 2;
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--list") == 0) {
        for (size_t i = 0; i < ROW_COUNT; i++)
            printf("%s%s\n", rows[i].name, row_needs_store(&rows[i]) ? " STORE" : "");
        return 0;
    }
    for (size_t i = 0; i < ROW_COUNT && argc >= 3; i++) {
        struct row row = rows[i];
        if (strcmp(argv[1], row.name) != 0)
            continue;
        const bool quick = strcmp(argv[2], "--quick") == 0;
        const long calls = quick ? QUICK_CALLS : strtol(argv[2], NULL, 10);
        if (calls < 1 || calls > CALLS_MAX || argc != (row_needs_store(&row) ? 4 : 3))
            break;
        row.noise.processes /= quick ? QUICK_DIVISOR : 1;
        row_measure(&row, (uint32_t)calls, argv[3]);
        return 0;
    }
    return usage();
}
