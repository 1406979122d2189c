/* mesh_bench NAME: runs one Mesh benchmark and prints its results as JSON lines.
 *
 * Run it directly when tuning the library. bench/runner.c runs it alternately with the contenders. */
#include <stdio.h>
#include <string.h>

#include "bench.h"
#include "pair.h"

static const struct bench benches[] = {
    {"call_spread", "500 callers over 1,000 of 100,000 processes", bench_call_spread},
    {"call_hot", "500 callers, one process", bench_call_hot},
    {"activate", "500 callers, the first call to each of 1,000,000 ids", bench_activate},
    {"idle_bytes", "memory of an idle process, after a minute", bench_idle_bytes},
    {"idle_10m", "memory of 10,000,000 idle processes, of which 1,000 are then called", bench_idle_10m},
    {"asleep", "100,000 processes go to sleep, while another one is called", bench_asleep},
    {"asleep_1m", "the same with 1,000,000", bench_asleep_1m},
    {"crowded", "new processes on a node that is full of 10,000 idle ones, and of 100,000", bench_crowded},
    {"ended", "100,000 processes end with their capability, while another one is called", bench_ended},
    {"ended_1m", "the same with 1,000,000", bench_ended_1m},
    {"idle_cpu", "what an idle node uses of a core", bench_idle_cpu},
    {"thread_call", "round trip from a thread that pauses 1 ms between calls", bench_thread_call},
    {"thread_call_busy", "round trip from a thread that calls without a pause", bench_thread_call_busy},
    {"neighbour", "calls beside a handler that blocks for 4 s", bench_neighbour},
    {"neighbour_spin", "calls beside a handler that computes for 4 s", bench_neighbour_spin},
    {"crash_survivors", "20,000 processes beside 60,000 crashes", bench_crash_survivors},
    {"remote_call", "500 callers over 1,000 processes of another program", bench_remote_call},
    {"remote_cast", "the same with casts", bench_remote_cast},
    {"remote_activate", "500 callers, the first call to each of 500,000 ids of another program", bench_remote_activate},
    {"remote_sequential", "one caller, processes of another program", bench_remote_sequential},
    {"join_1m", "a node joins and takes half of 1,000,000 processes, while calls go on", bench_join_1m},
    {"ring_1000", "building the ring of 4,096 shards and 1,000 nodes", bench_ring_1000},
    {"capabilities", "five nodes get to know 100 capabilities, and 1,000", bench_capabilities},
    {"many", "10 nodes and 100 start at once and link up; then 100 do nothing", bench_many},
    {"beam_to_c", "500 callers of a BEAM over 1,000 processes here, by the rpc of Mesh 0.1.4", bench_beam_to_c},
    {"beam_limit", "the same to a function that does nothing", bench_beam_limit},
    {"c_to_beam", "500 callers over 1,000 processes of a BEAM", bench_c_to_beam},
    {"echo_100b", "a BEAM calls processes that answer what they got: 500 callers, 100 bytes", bench_echo_100b},
    {"echo_10kb", "the same with 100 callers and 10 KB", bench_echo_10kb},
    {"durable_call", "500 callers over 100,000 processes, each answered when its state is saved", bench_durable_call},
    {"durable_lone", "the same with one caller", bench_durable_lone},
    {"beside_stall", "500 callers, while 20,000 other calls wait for a store that stands still", bench_beside_stall},
    {"durable_pg", "500 callers over 10,000 processes, whose states are in PostgreSQL", bench_durable_pg},
    {"read_only", "a read of a process with a snapshot of 1 MB, relative to one with 100 bytes", bench_read_only},
    {"read_only_pg", "the same in PostgreSQL", bench_read_only_pg},
    {"table_put_many", "500 callers over 10,000 processes, which change a row each", bench_table_put_many},
    {"table_put_many_pg", "the same in PostgreSQL", bench_table_put_many_pg},
    {"beside_put_many", "durable_call, as their contender", bench_beside_put_many},
    {"beside_put_many_pg", "durable_pg, as their contender", bench_beside_put_many_pg},
    {"tables", "table_put, table_scan and table_start, with 1,000,000 rows", bench_tables},
    {"tables_pg", "the same in PostgreSQL", bench_tables_pg},
    {"tag_find", "100 hits among 1,000,000 ids, relative to 100,000", bench_tag_find},
    {"tag_find_pg", "the same in PostgreSQL", bench_tag_find_pg},
    {"durable_memory", "peak memory while 2,000,000 durable ids are saved and passivated", bench_durable_memory},
    {"durable_memory_pg", "the same in PostgreSQL", bench_durable_memory_pg},
    {"table_memory", "peak memory while a table of 1 GB is written and read", bench_table_memory},
    {"table_memory_pg", "the same in PostgreSQL", bench_table_memory_pg},
    {"restart", "the first answer from a store with 1,000,000 ids, after kill -9", bench_restart},
    {"remind", "100,000 sleeping processes have a reminder in one second, while calls go on", bench_remind},
    {"echo_1mb", "the same with 8 callers and 1 MB", bench_echo_1mb},
};

enum { BENCHES = sizeof benches / sizeof benches[0] };

static void usage(FILE *to)
{
    fputs("usage: mesh_bench [--quick] [--verbose] NAME\n\n", to);
    for (size_t i = 0; i < BENCHES; i++)
        fprintf(to, "  %-18s %s\n", benches[i].name, benches[i].what);
    fputs("\n  --quick            a fifth of the time, to try things out\n"
          "  --verbose          more numbers, on stderr\n",
          to);
}

int main(int argc, char **argv)
{
    struct bench_options options = {false, false};
    const char *name = NULL;
    if (argc > 1 && strcmp(argv[1], "serve") == 0) /* the second program of a pair */
        return pair_serve(argc - 1, argv + 1);
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            usage(stdout);
            return 0;
        }
        if (strcmp(argv[i], "--quick") == 0) {
            options.quick = true;
        } else if (strcmp(argv[i], "--verbose") == 0) {
            options.verbose = true;
        } else if (name == NULL && argv[i][0] != '-') {
            name = argv[i];
        } else {
            usage(stderr);
            return 2;
        }
    }
    for (size_t i = 0; name != NULL && i < BENCHES; i++) {
        if (strcmp(benches[i].name, name) == 0) {
            benches[i].run(&options);
            return 0;
        }
    }
    usage(stderr);
    return 2;
}
