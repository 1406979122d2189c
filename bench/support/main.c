/* mesh_bench NAME: runs one Mesh benchmark and prints its results as JSON lines.
 *
 * Run it directly when tuning the library. bench/runner/runner.c runs it alternately with the contenders. */
#include <stdio.h>
#include <string.h>

#include "bench.h"
#include "cluster/pair.h"

static const struct bench benches[] = {
    {"call_spread", "500 callers over 1,000 of 100,000 processes", bench_call_spread},
    {"call_spread_2", "the same on two cores", bench_call_spread_2},
    {"call_hot", "500 callers, one process", bench_call_hot},
    {"activate", "500 callers, the first call to each of 1,000,000 ids", bench_activate},
    {"idle_bytes", "memory of an idle process, after a minute", bench_idle_bytes},
    {"idle_10m", "memory of 10,000,000 idle processes, of which 1,000 are then called", bench_idle_10m},
    {"asleep_1m", "1,000,000 processes go to sleep, while another one is called", bench_asleep_1m},
    {"ended_1m", "1,000,000 processes end with their capability, while another one is called", bench_ended_1m},
    {"idle_cpu", "what an idle node uses of a core", bench_idle_cpu},
    {"reload", "the memory that reloading adds to a process, and the CPU time of its switch", bench_reload},
    {"thread_call", "round trip from a thread that pauses 1 ms between calls", bench_thread_call},
    {"thread_call_busy", "round trip from a thread that calls without a pause", bench_thread_call_busy},
    {"neighbour", "calls beside a handler that blocks for 4 s", bench_neighbour},
    {"neighbour_spin", "calls beside a handler that computes for 4 s", bench_neighbour_spin},
    {"crash_survivors", "20,000 processes beside 60,000 crashes", bench_crash_survivors},
    {"remote_call", "500 callers over 1,000 processes of another program", bench_remote_call},
    {"remote_cast", "the same with casts", bench_remote_cast},
    {"remote_activate", "500 callers, the first call to each of 500,000 ids of another program", bench_remote_activate},
    {"remote_sequential", "one caller, processes of another program", bench_remote_sequential},
    {"remote_handshake", "the CPU time of both programs to make a link and end it", bench_remote_handshake},
    {"join_1m", "a node joins and takes half of 1,000,000 processes, while calls go on", bench_join_1m},
    {"ring_1000", "building the ring of 4,096 shards and 1,000 nodes", bench_ring_1000},
    {"many", "10 nodes and 100 start at once and link up; then 100 do nothing", bench_many},
    {"beam_to_c", "500 callers of a BEAM over 1,000 processes here, by the rpc of Mesh 0.1.4", bench_beam_to_c},
    {"beam_limit", "the same to a function that does nothing", bench_beam_limit},
    {"c_to_beam", "500 callers over 1,000 processes of a BEAM", bench_c_to_beam},
    {"echo_100b", "a BEAM calls processes that answer what they got: 500 callers, 100 bytes", bench_echo_100b},
    {"echo_10kb", "the same with 100 callers and 10 KB", bench_echo_10kb},
    {"durable_call", "500 callers over 100,000 processes, each answered when its state is saved", bench_durable_call},
    {"durable_lone", "the same with one caller", bench_durable_lone},
    {"durable_pg", "500 callers over 10,000 processes, whose states are in PostgreSQL", bench_durable_pg},
    {"read_only", "a read of a process with a snapshot of 1 MB, relative to one with 100 bytes", bench_read_only},
    {"read_only_pg", "the same in PostgreSQL", bench_read_only_pg},
    {"table_put_many", "500 callers over 10,000 processes, which change a row each", bench_table_put_many},
    {"table_put_many_pg", "the same in PostgreSQL", bench_table_put_many_pg},
    {"heartbeat", "bytes written for a state of 300 bytes and its reminder, 200,000 ids in turn", bench_heartbeat},
    {"heartbeat_any", "the same in an order that is unrelated to the ids", bench_heartbeat_any},
    {"heartbeat_1g", "the same with a max_store_memory of 1 GiB", bench_heartbeat_1g},
    {"tables", "table_put, table_scan and table_start, with 1,000,000 rows", bench_tables},
    {"tables_pg", "the same in PostgreSQL", bench_tables_pg},
    {"tag_find", "100 hits among 1,000,000 ids, relative to 100,000", bench_tag_find},
    {"tag_find_pg", "the same in PostgreSQL", bench_tag_find_pg},
    {"durable_memory", "peak memory while 2,000,000 durable ids are saved and passivated", bench_durable_memory},
    {"durable_memory_pg", "the same in PostgreSQL", bench_durable_memory_pg},
    {"table_memory", "peak memory while a table of 1 GB is written and read", bench_table_memory},
    {"table_memory_pg", "the same in PostgreSQL", bench_table_memory_pg},
    {"durable_bytes", "memory of a running durable process", bench_durable_bytes},
    {"restart", "the first answer from a store with 1,000,000 ids, after kill -9", bench_restart},
    {"remind", "100,000 sleeping processes have a reminder in one second, while calls go on", bench_remind},
    {"echo_1mb", "the same with 8 callers and 1 MB", bench_echo_1mb},
    {"overload", "a slow process is offered twice its capacity for a minute", bench_overload},
    {"round_trips", "queries and commits of busy processes and cold ids, with a distant database", bench_round_trips},
    {"sequential_far", "one caller of durable processes, with a distant database", bench_sequential_far},
    {"busy_casts", "the CPU time of sustained casts to a peer after a change in the cluster", bench_busy_casts},
    {"flooded_link", "calls beside senders that flood one slow process of the same peer", bench_flooded_link},
    {"full_link", "calls beside a publisher that outruns a link of 100 Mbit/s", bench_full_link},
    {"herd", "100,000 reminders in PostgreSQL are due together and fetch, while calls go on", bench_herd},
    {"refusal", "the CPU time of a refusal at max_processes, relative to a first call", bench_refusal},
    {"tick", "the rate of the slowest of 5,000 rooms that tick at 20 Hz", bench_tick},
    {"flooded_room", "the share of its ticks that a room with a full mailbox gets", bench_flooded_room},
    {"streams", "the threads and the memory of 5,000 processes that each read a stream of events", bench_streams},
    {"streams_tls", "the same over TLS", bench_streams_tls},
    {"fetch", "the CPU time of a fetch relative to a bare libcurl loop, with 64 at a time", bench_fetch},
    {"fetch_lone", "the same with one at a time", bench_fetch_lone},
    {"merge", "the p99 of 20,000 saves a second during the merges of a file, and between them", bench_merge},
    {"merge_large", "the same with states of 500 bytes", bench_merge_large},
    {"growth", "the cost of ten times the work: a sliding window of rows, and overdue reminders", bench_growth},
    {"growth_pg", "the same in PostgreSQL, for deleted rows and for commits during a dump", bench_growth_pg},
    {"transfers", "transfers among 100,000 accounts, drawn uniformly and by Zipf's law", bench_transfers},
    {"transfers_pg", "the same in PostgreSQL, local and 5 ms away", bench_transfers_pg},
};

static const struct {
    const char *name, *what, *unit;
    double (*run)(const struct bench_options *options);
} contenders[] = {
    {"one_core", "call_spread on one core", "1/s", bench_beside_one_core},
    {"remote_call", "that benchmark", "1/s", bench_beside_remote_call},
    {"remote_500k", "the time of remote_activate", "ms", bench_beside_remote_500k},
    {"rendezvous", "plain rendezvous hashing of 4,096 shards and 1,000 nodes", "ms", bench_beside_rendezvous},
    {"durable_call", "a short run of that benchmark", "1/s", bench_beside_durable_call},
    {"durable_100k", "the time of 100,000 of its calls", "ms", bench_beside_durable_100k},
    {"durable_pg", "a short run of that benchmark", "1/s", bench_beside_durable_pg},
    {"preempt", "p99 of a thread's waits for a core on which another computes", "ms", bench_beside_preempt},
    {"ticker", "the share of a core of a thread that wakes every 10 ms", "%", bench_beside_ticker},
};

enum { BENCHES = sizeof benches / sizeof benches[0], CONTENDERS = sizeof contenders / sizeof contenders[0] };

static void usage(FILE *to)
{
    fputs("usage: mesh_bench [--quick] [--verbose] [CONTENDER] NAME\n\n", to);
    for (size_t i = 0; i < BENCHES; i++)
        fprintf(to, "  %-18s %s\n", benches[i].name, benches[i].what);
    fputs("\nA contender runs instead of the benchmark, and reports under its name:\n\n", to);
    for (size_t i = 0; i < CONTENDERS; i++)
        fprintf(to, "  %-18s %s\n", contenders[i].name, contenders[i].what);
    fputs("\n  --quick            a fifth of the time, to try things out\n"
          "  --verbose          more numbers, on stderr\n",
          to);
}

/* Runs a benchmark, or its contender unless `who` is NULL. Returns false if a name is unknown. */
static bool run_named(const char *who, const char *name, const struct bench_options *options)
{
    size_t bench = 0, contender = 0;
    while (bench < BENCHES && strcmp(benches[bench].name, name) != 0)
        bench++;
    while (who != NULL && contender < CONTENDERS && strcmp(contenders[contender].name, who) != 0)
        contender++;
    if (bench == BENCHES || contender == CONTENDERS)
        return false;
    if (who == NULL)
        benches[bench].run(options);
    else
        bench_report_as(who, name, contenders[contender].run(options), contenders[contender].unit);
    return true;
}

int main(int argc, char **argv)
{
    struct bench_options options = {false, false};
    const char *who = NULL, *name = NULL;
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
        } else if (who == NULL && argv[i][0] != '-') {
            who = name;
            name = argv[i];
        } else {
            usage(stderr);
            return 2;
        }
    }
    if (name != NULL && run_named(who, name, &options))
        return 0;
    usage(stderr);
    return 2;
}
