/* Tables of the benchmarks, their contenders, and Mesh's performance targets. */
#include <string.h>

#include "runner.h"

enum {
    MESH = 1 << WHO_MESH,
    FLOOR = 1 << WHO_FLOOR,
    CAF = 1 << WHO_CAF,
    GENSERVER = 1 << WHO_GENSERVER,
    SEMAPHORE = 1 << WHO_SEMAPHORE,
    TCP_BATCHED = 1 << WHO_TCP_BATCHED,
    TCP_POLLING = 1 << WHO_TCP_POLLING,
    TCP_BLOCKING = 1 << WHO_TCP_BLOCKING,
    BEAM = 1 << WHO_BEAM,
    BEAM_LIMIT = 1 << WHO_BEAM_LIMIT,
    APPEND = 1 << WHO_APPEND,
    SQLITE_ROWS = 1 << WHO_SQLITE_ROWS,
    STATEMENTS = 1 << WHO_STATEMENTS,
    DURABLE_CALL = 1 << WHO_DURABLE_CALL,
    DURABLE_PG = 1 << WHO_DURABLE_PG,
    BARE = 1 << WHO_BARE,
    BUN = 1 << WHO_BUN,
    NODE = 1 << WHO_NODE,
    ONE_CORE = 1 << WHO_ONE_CORE,
    PREEMPT = 1 << WHO_PREEMPT,
    TICKER = 1 << WHO_TICKER,
    REMOTE_CALL = 1 << WHO_REMOTE_CALL,
    REMOTE_500K = 1 << WHO_REMOTE_500K,
    RENDEZVOUS = 1 << WHO_RENDEZVOUS,
    DURABLE_100K = 1 << WHO_DURABLE_100K,
    IN_MEMORY = 1 << WHO_IN_MEMORY,
    WORKERD = 1 << WHO_WORKERD,
};

const struct job plan_jobs[] = {
    {"call_spread", {"call_spread"}, MESH | FLOOR | CAF | GENSERVER, false, 60, SUITE_LOCAL},
    {"call_spread_2", {"call_spread_2"}, MESH | ONE_CORE, false, 60, SUITE_LOCAL},
    {"call_hot", {"call_hot"}, MESH | CAF | GENSERVER, false, 60, SUITE_LOCAL},
    {"activate", {"activate"}, MESH | CAF | GENSERVER, false, 60, SUITE_LOCAL},
    {"thread_call", {"thread_call"}, MESH | SEMAPHORE, false, 30, SUITE_LOCAL},
    {"thread_call_busy", {"thread_call_busy"}, MESH | SEMAPHORE, false, 60, SUITE_LOCAL},
    {"neighbour", {"neighbour_p99", "neighbour_max"}, MESH | PREEMPT, false, 30, SUITE_LOCAL},
    {"neighbour_spin", {"neighbour_p99_spin", "neighbour_max_spin"}, MESH | PREEMPT, false, 30, SUITE_LOCAL},
    {"crash_survivors", {"crash_survivors"}, MESH, true, 60, SUITE_LOCAL},
    {"idle_cpu", {"idle_cpu"}, MESH | TICKER, false, 40, SUITE_LOCAL},
    {"reload", {"reload_bytes", "reload_cpu"}, MESH, false, 60, SUITE_LOCAL},
    {"idle_bytes", {"idle_bytes"}, MESH | CAF | GENSERVER, true, 150, SUITE_LOCAL},
    {"idle_10m", {"idle_10m", "idle_10m_answered"}, MESH, true, 180, SUITE_LOCAL},
    {"asleep_1m", {"asleep_p99_1m", "asleep_bytes_1m"}, MESH | PREEMPT, true, 120, SUITE_LOCAL},
    {"ended_1m", {"ended_p99_1m", "ended_bytes_1m"}, MESH | PREEMPT, true, 120, SUITE_LOCAL},
    {"remote_call", {"remote_call", "remote_call_default"}, MESH | GENSERVER | TCP_BATCHED, false, 60, SUITE_CLUSTER},
    {"remote_cast", {"remote_cast"}, MESH | GENSERVER | REMOTE_CALL, false, 60, SUITE_CLUSTER},
    {"remote_activate", {"remote_activate"}, MESH | REMOTE_CALL, false, 60, SUITE_CLUSTER},
    {"remote_sequential",
     {"remote_sequential_p50", "remote_sequential_cpu"},
     MESH | GENSERVER | TCP_POLLING | TCP_BLOCKING,
     false,
     60,
     SUITE_CLUSTER},
    {"join_1m",
     {"join_1m", "join_1m_p99", "join_1m_failed", "join_1m_beside", "drain_1m", "stop_1m"},
     MESH | PREEMPT | REMOTE_500K,
     false,
     120,
     SUITE_CLUSTER},
    {"ring_1000", {"ring_1000"}, MESH | RENDEZVOUS, false, 30, SUITE_CLUSTER},
    {"many", {"link_10", "link_100", "idle_100"}, MESH, true, 180, SUITE_CLUSTER},
    {"beam_to_c", {"beam_to_c"}, MESH | GENSERVER | BEAM_LIMIT, false, 60, SUITE_BEAM},
    {"c_to_beam", {"c_to_beam"}, MESH | GENSERVER, false, 60, SUITE_BEAM},
    {"echo_100b", {"echo_100b"}, MESH | BEAM, false, 60, SUITE_BEAM},
    {"echo_10kb", {"echo_10kb"}, MESH | BEAM, false, 60, SUITE_BEAM},
    {"echo_1mb", {"echo_1mb"}, MESH | BEAM, false, 60, SUITE_BEAM},
    {"durable_call", {"durable_call"}, MESH | APPEND | SQLITE_ROWS, false, 120, SUITE_DURABLE},
    {"durable_lone", {"durable_lone"}, MESH | APPEND, false, 60, SUITE_DURABLE},
    {"durable_pg", {"durable_pg"}, MESH | STATEMENTS, false, 120, SUITE_DURABLE},
    {"heartbeat", {"heartbeat"}, MESH, true, 300, SUITE_DURABLE},
    {"heartbeat_any", {"heartbeat_any"}, MESH, true, 300, SUITE_DURABLE},
    {"heartbeat_1g", {"heartbeat_1g"}, MESH, true, 300, SUITE_DURABLE},
    {"read_only", {"read_only"}, MESH, false, 60, SUITE_DURABLE},
    {"read_only_pg", {"read_only_pg"}, MESH, false, 120, SUITE_DURABLE},
    {"table_put_many", {"table_put_many"}, MESH | DURABLE_CALL | SQLITE_ROWS, false, 60, SUITE_DURABLE},
    {"table_put_many_pg", {"table_put_many_pg"}, MESH | DURABLE_PG, false, 120, SUITE_DURABLE},
    {"tables",
     {"table_put", "table_put_bytes", "table_put_any", "table_put_any_bytes", "table_scan", "table_scan_cached",
      "table_start"},
     MESH,
     true,
     300,
     SUITE_DURABLE},
    {"tables_pg",
     {"table_put_pg", "table_put_bytes_pg", "table_put_any_pg", "table_put_any_bytes_pg", "table_scan_pg",
      "table_start_pg"},
     MESH,
     true,
     600,
     SUITE_DURABLE},
    {"tag_find", {"tag_find"}, MESH, true, 300, SUITE_DURABLE},
    {"tag_find_pg", {"tag_find_pg"}, MESH, true, 600, SUITE_DURABLE},
    {"durable_memory", {"durable_memory"}, MESH, true, 300, SUITE_DURABLE},
    {"table_memory", {"table_memory"}, MESH, true, 300, SUITE_DURABLE},
    {"durable_bytes", {"durable_bytes"}, MESH, true, 120, SUITE_DURABLE},
    {"restart", {"restart"}, MESH | DURABLE_100K, false, 180, SUITE_DURABLE},
    {"remind", {"remind", "remind_late", "remind_p99"}, MESH | DURABLE_100K | PREEMPT, false, 120, SUITE_DURABLE},
    {"overload", {"overload"}, MESH, true, 120, SUITE_CONDITIONS},
    {"sequential_far", {"sequential_far"}, MESH, false, 60, SUITE_CONDITIONS},
    {"round_trips",
     {"queries_keys", "queries_rows", "commits_posts", "commits_reminders", "queries_senders", "cold_queries",
      "cold_threads", "commits_failover"},
     MESH,
     true,
     180,
     SUITE_CONDITIONS},
    {"busy_casts", {"busy_casts", "busy_casts_changed", "busy_casts_calm"}, MESH, false, 60, SUITE_CONDITIONS},
    {"flooded_link", {"flooded_link", "flooded_link_call", "flooded_link_calm"}, MESH, false, 60, SUITE_CONDITIONS},
    {"full_link", {"full_link", "full_link_call", "full_link_bytes"}, MESH, false, 60, SUITE_CONDITIONS},
    {"herd", {"herd", "herd_failed", "herd_call", "herd_late"}, MESH, true, 600, SUITE_CONDITIONS},
    {"refusal", {"refusal", "refusal_cpu", "refusal_first"}, MESH, false, 60, SUITE_CONDITIONS},
    {"tick", {"tick"}, MESH, false, 30, SUITE_CONDITIONS},
    {"flooded_room", {"flooded_room", "flooded_chain", "flooded_chain_bare"}, MESH, false, 60, SUITE_CONDITIONS},
    {"streams", {"streams_bytes", "streams_threads"}, MESH, true, 180, SUITE_CONDITIONS},
    {"streams_tls", {"streams_tls_bytes", "streams_tls_threads"}, MESH, true, 180, SUITE_CONDITIONS},
    {"fetch", {"fetch", "fetch_cpu", "fetch_bare"}, MESH, false, 120, SUITE_CONDITIONS},
    {"fetch_lone", {"fetch_lone", "fetch_lone_cpu", "fetch_lone_bare"}, MESH, false, 120, SUITE_CONDITIONS},
    {"merge", {"merge", "merge_during", "merge_between"}, MESH, false, 180, SUITE_CONDITIONS},
    {"merge_large", {"merge_large", "merge_large_during", "merge_large_between"}, MESH, false, 180, SUITE_CONDITIONS},
    {"growth", {"growth_slide", "growth_overdue"}, MESH, false, 300, SUITE_CONDITIONS},
    {"growth_pg", {"growth_delete", "growth_dump"}, MESH, true, 300, SUITE_CONDITIONS},
    {"transfers", {"transfers", "transfers_uniform", "transfers_zipf"}, MESH, false, 300, SUITE_CONDITIONS},
    {"transfers_pg",
     {"transfers_pg", "transfers_pg_uniform", "transfers_pg_zipf", "transfers_far", "transfers_far_uniform",
      "transfers_far_zipf"},
     MESH,
     false,
     300,
     SUITE_CONDITIONS},
    {"http_call", {"http_call"}, MESH | BARE | WORKERD, false, 120, SUITE_GATEWAY},
    {"http_paced", {"http_paced", "http_paced_cpu"}, MESH, false, 60, SUITE_GATEWAY},
    {"json_echo", {"json_10kb", "json_200kb", "ws_json_10kb", "ws_json_200kb"}, MESH | NODE, false, 120, SUITE_GATEWAY},
    {"ws_call", {"ws_call"}, MESH | BARE | WORKERD, false, 120, SUITE_GATEWAY},
    {"ws_fanout", {"ws_fanout"}, MESH | BARE | NODE | WORKERD, false, 120, SUITE_GATEWAY},
    {"ws_pushes", {"ws_pushes", "ws_pushes_durable"}, MESH | BUN, false, 120, SUITE_GATEWAY},
    {"ws_idle", {"ws_idle", "ws_idle_call"}, MESH | WORKERD, false, 120, SUITE_GATEWAY},
    {"chat", {"chat", "chat_cpu"}, MESH | IN_MEMORY | WORKERD, false, 180, SUITE_GATEWAY},
    {"presence", {"presence", "presence_cpu"}, MESH, true, 300, SUITE_GATEWAY},
    {"presence_burst", {"presence_burst", "presence_burst_cpu"}, MESH, false, 120, SUITE_GATEWAY},
};
const size_t plan_jobs_count = sizeof plan_jobs / sizeof plan_jobs[0];

const struct target plan_targets[] = {
    {"call_spread", "caf", AT_LEAST, 8},
    {"call_spread", "genserver", AT_LEAST, 12},
    {"call_hot", "caf", AT_LEAST, 4},
    {"activate", "genserver", AT_LEAST, 10},
    {"thread_call", "semaphore", AT_MOST, 1.2},
    {"thread_call_busy", "semaphore", AT_MOST, 0.2},
    {"neighbour_p99", "preempt", AT_MOST, 2.5},
    {"neighbour_max", "preempt", AT_MOST, 12},
    {"neighbour_p99_spin", "preempt", AT_MOST, 2.5},
    {"neighbour_max_spin", "preempt", AT_MOST, 12},
    {"crash_survivors", NULL, AT_LEAST, 20000},
    {"idle_cpu", "ticker", AT_MOST, 0.5},
    {"idle_bytes", NULL, AT_MOST, 200},
    {"idle_10m", NULL, AT_MOST, 2.5e9},
    {"idle_10m_answered", NULL, AT_LEAST, 1000},
    {"asleep_p99_1m", "preempt", AT_MOST, 2.5},
    {"asleep_bytes_1m", NULL, AT_MOST, 148},
    {"ended_p99_1m", "preempt", AT_MOST, 2.5},
    {"remote_call", "genserver", AT_LEAST, 12},
    {"remote_call", "tcp_batched", AT_LEAST, 0.35},
    {"remote_cast", "remote_call", AT_LEAST, 1.3},
    {"remote_cast", "genserver", AT_LEAST, 3},
    {"remote_activate", "remote_call", AT_LEAST, 0.2},
    {"remote_sequential_p50", "tcp_polling", AT_MOST, 3},
    {"remote_sequential_p50", "genserver", BELOW, 0.5},
    {"join_1m", "remote_500k", AT_MOST, 20},
    {"join_1m_p99", "preempt", AT_MOST, 60},
    {"join_1m_failed", NULL, AT_MOST, 0},
    {"join_1m_beside", "preempt", AT_MOST, 2.5},
    {"drain_1m", "remote_500k", AT_MOST, 10},
    {"stop_1m", "remote_500k", AT_MOST, 10},
    {"ring_1000", "rendezvous", AT_MOST, 2},
    {"beam_to_c", "genserver", AT_LEAST, 1.5},
    {"beam_to_c", "beam_limit", AT_LEAST, 0.8},
    {"c_to_beam", "genserver", AT_LEAST, 3.4},
    {"echo_100b", "beam", AT_LEAST, 1},
    {"echo_10kb", "beam", AT_LEAST, 1},
    {"echo_1mb", "beam", AT_LEAST, 1},
    {"durable_call", "sqlite_rows", AT_LEAST, 3},
    {"durable_lone", "append", AT_MOST, 1.5},
    {"read_only", NULL, AT_MOST, 1.5},
    {"read_only_pg", NULL, AT_MOST, 1.5},
    {"table_put_many", "durable_call", AT_LEAST, 0.6},
    {"table_put_many_pg", "durable_pg", AT_LEAST, 0.6},
    {"table_put", NULL, AT_MOST, 1.5},
    {"table_put_pg", NULL, AT_MOST, 1.5},
    {"table_put_bytes", NULL, AT_MOST, 1.5},
    {"table_put_bytes_pg", NULL, AT_MOST, 1.5},
    {"table_scan", NULL, AT_MOST, 3},
    {"table_start", NULL, AT_MOST, 2},
    {"table_start_pg", NULL, AT_MOST, 2},
    {"tag_find", NULL, AT_MOST, 2},
    {"tag_find_pg", NULL, AT_MOST, 2},
    {"durable_memory", NULL, BELOW, 150e6},
    {"table_memory", NULL, BELOW, 150e6},
    {"restart", "durable_100k", AT_MOST, 3},
    {"remind_late", "durable_100k", AT_MOST, 3},
    {"remind_p99", "preempt", AT_MOST, 5},
    {"overload", NULL, AT_LEAST, 0.8},
    {"queries_keys", NULL, AT_MOST, 0.1},
    {"queries_rows", NULL, AT_MOST, 0.1},
    {"commits_posts", NULL, AT_MOST, 30},
    {"commits_reminders", NULL, AT_MOST, 10},
    {"queries_senders", NULL, AT_MOST, 0.1},
    {"cold_queries", NULL, AT_MOST, 100},
    {"cold_threads", NULL, AT_MOST, 40},
    {"commits_failover", NULL, AT_MOST, 30},
    {"busy_casts", NULL, AT_MOST, 1.2},
    {"flooded_link", NULL, AT_MOST, 2},
    {"full_link", NULL, AT_MOST, 1.5},
    {"full_link_bytes", NULL, AT_MOST, 16000000},
    {"herd_failed", NULL, AT_MOST, 0},
    {"herd_late", NULL, BELOW, 2000},
    {"refusal", NULL, AT_MOST, 2},
    {"tick", NULL, AT_MOST, 1},
    {"flooded_room", NULL, AT_LEAST, 95},
    {"flooded_chain", NULL, AT_LEAST, 95},
    {"streams_bytes", NULL, AT_MOST, 100000},
    {"streams_threads", NULL, AT_MOST, 4},
    {"streams_tls_bytes", NULL, AT_MOST, 100000},
    {"streams_tls_threads", NULL, AT_MOST, 4},
    {"fetch", NULL, AT_MOST, 1.5},
    {"merge", NULL, AT_MOST, 2},
    {"merge_large", NULL, AT_MOST, 2},
    {"growth_slide", NULL, AT_MOST, 12},
    {"growth_overdue", NULL, AT_MOST, 12},
    {"growth_delete", NULL, AT_MOST, 12},
    {"growth_dump", NULL, AT_MOST, 12},
    {"transfers", NULL, AT_LEAST, 1},
    {"transfers_pg", NULL, AT_LEAST, 0.6},
    {"transfers_far", NULL, AT_LEAST, 0.6},
    {"http_paced", NULL, AT_MOST, 1.2},
    {"json_10kb", "node", BELOW, 1},
    {"json_200kb", "node", BELOW, 1},
    {"ws_json_10kb", "node", BELOW, 1},
    {"ws_json_200kb", "node", BELOW, 1},
    {"ws_fanout", "bare", AT_MOST, 1.15},
    {"ws_fanout", "node", BELOW, 1},
    {"ws_pushes", "bun", AT_MOST, 1.5},
    {"ws_pushes_durable", "bun", AT_MOST, 1.5},
    {"ws_idle", NULL, AT_MOST, 1500},
    {"ws_idle_call", NULL, AT_MOST, 1.05},
    {"chat", "in_memory", AT_LEAST, 0.5},
    {"presence", NULL, AT_MOST, 0.33},
    {"presence_burst", NULL, AT_MOST, 0.33},
};
const size_t plan_targets_count = sizeof plan_targets / sizeof plan_targets[0];

/* How a program is run: by `elixir`, and with which arguments: --quick, the contender's name, the job's name. */
enum { ELIXIR = 1, QUICK = 2, NAME = 4, JOB = 8, ALL = QUICK | NAME | JOB };

static const struct {
    const char *name, *program;
    unsigned takes;
} plan_contenders[WHO_COUNT] = {
    [WHO_MESH] = {"mesh", "/mesh_bench", QUICK | JOB},
    [WHO_FLOOR] = {"floor", "/floor", 0},
    [WHO_CAF] = {"caf", "/contender_caf", JOB},
    [WHO_GENSERVER] = {"genserver", "/contender_genserver.exs", ELIXIR | JOB},
    [WHO_SEMAPHORE] = {"semaphore", "/semaphore", QUICK | JOB},
    [WHO_TCP_BATCHED] = {"tcp_batched", "/tcp_floor", NAME},
    [WHO_TCP_POLLING] = {"tcp_polling", "/tcp_floor", NAME},
    [WHO_TCP_BLOCKING] = {"tcp_blocking", "/tcp_floor", NAME},
    [WHO_BEAM] = {"beam", "/beam.exs", ELIXIR | JOB},
    [WHO_BEAM_LIMIT] = {"beam_limit", "/mesh_bench", QUICK | NAME},
    [WHO_APPEND] = {"append", "/disk_floor", ALL},
    [WHO_SQLITE_ROWS] = {"sqlite_rows", "/disk_floor", ALL},
    [WHO_STATEMENTS] = {"statements", "/statements", QUICK | JOB},
    [WHO_DURABLE_CALL] = {"durable_call", "/mesh_bench", ALL},
    [WHO_DURABLE_PG] = {"durable_pg", "/mesh_bench", ALL},
    [WHO_ONE_CORE] = {"one_core", "/mesh_bench", ALL},
    [WHO_PREEMPT] = {"preempt", "/mesh_bench", ALL},
    [WHO_TICKER] = {"ticker", "/mesh_bench", ALL},
    [WHO_REMOTE_CALL] = {"remote_call", "/mesh_bench", ALL},
    [WHO_REMOTE_500K] = {"remote_500k", "/mesh_bench", ALL},
    [WHO_RENDEZVOUS] = {"rendezvous", "/mesh_bench", ALL},
    [WHO_DURABLE_100K] = {"durable_100k", "/mesh_bench", ALL},
    [WHO_BARE] = {"bare", "/gateway", ALL},
    [WHO_BUN] = {"bun", "/gateway", ALL},
    [WHO_NODE] = {"node", "/gateway", ALL},
    [WHO_IN_MEMORY] = {"in_memory", "/gateway", ALL},
    [WHO_WORKERD] = {"workerd", "/gateway", ALL},
};

const char *plan_who_name(enum who who)
{
    return who < WHO_COUNT ? plan_contenders[who].name : "?";
}

const char *plan_suite_name(enum suite suite)
{
    static const char *const names[SUITE_COUNT] = {
        [SUITE_LOCAL] = "local",     [SUITE_CLUSTER] = "cluster",       [SUITE_BEAM] = "beam",
        [SUITE_DURABLE] = "durable", [SUITE_CONDITIONS] = "conditions", [SUITE_GATEWAY] = "gateway"};
    return suite < SUITE_COUNT ? names[suite] : NULL;
}

static bool is_name(const char *name, const char *text, size_t text_len)
{
    return name != NULL && strlen(name) == text_len && memcmp(name, text, text_len) == 0;
}

const struct job *plan_find(const char *name, size_t name_len)
{
    for (size_t i = 0; i < plan_jobs_count; i++) {
        const struct job *job = &plan_jobs[i];
        bool found = is_name(job->name, name, name_len);
        for (size_t k = 0; k < JOB_REPORTS; k++)
            found |= is_name(job->reports[k], name, name_len);
        if (found)
            return job;
    }
    return NULL;
}

unsigned plan_programs(const struct job *job)
{
    unsigned count = 0;
    for (unsigned left = job->who; left != 0; left &= left - 1)
        count++;
    return count;
}

/* Appends one argument, made of two parts, to the command. */
static bool add_arg(struct command *command, size_t *used, size_t *args, const char *first, const char *second)
{
    size_t room = sizeof command->text - *used;
    int len = snprintf(command->text + *used, room, "%s%s", first, second);
    if (len < 0 || (size_t)len >= room || *args == MAX_ARGS)
        return false;
    command->argv[(*args)++] = command->text + *used;
    command->argv[*args] = NULL;
    *used += (size_t)len + 1;
    return true;
}

bool plan_command(const struct job *job, enum who who, const char *dir, bool quick, struct command *command)
{
    /* One client loads all gateways, and one script is the BEAM in its suite. */
    const enum who like = job->suite == SUITE_GATEWAY                        ? WHO_BARE
                          : job->suite == SUITE_BEAM && who == WHO_GENSERVER ? WHO_BEAM
                                                                             : who;
    const unsigned takes = plan_contenders[like].takes;
    size_t used = 0, args = 0;
    return (!(takes & ELIXIR) || add_arg(command, &used, &args, "elixir", "")) &&
           add_arg(command, &used, &args, dir, plan_contenders[like].program) &&
           (!(quick && takes & QUICK) || add_arg(command, &used, &args, "--quick", "")) &&
           (!(takes & NAME) || add_arg(command, &used, &args, plan_who_name(who), "")) &&
           (!(takes & JOB) || add_arg(command, &used, &args, job->name, ""));
}
