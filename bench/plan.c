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
    OLD = 1 << WHO_0D41853,
    NODE = 1 << WHO_NODE,
};

const struct job plan_jobs[] = {
    {"call_spread", {"call_spread"}, MESH | FLOOR | CAF | GENSERVER, false, 60, SUITE_LOCAL},
    {"call_hot", {"call_hot"}, MESH | CAF | GENSERVER, false, 60, SUITE_LOCAL},
    {"activate", {"activate"}, MESH | CAF | GENSERVER, false, 60, SUITE_LOCAL},
    {"thread_call", {"thread_call"}, MESH | SEMAPHORE, false, 30, SUITE_LOCAL},
    {"thread_call_busy", {"thread_call_busy"}, MESH | SEMAPHORE, false, 60, SUITE_LOCAL},
    {"neighbour", {"neighbour_p99", "neighbour_max"}, MESH, false, 30, SUITE_LOCAL},
    {"neighbour_spin", {"neighbour_p99_spin", "neighbour_max_spin"}, MESH, false, 30, SUITE_LOCAL},
    {"crash_survivors", {"crash_survivors"}, MESH, true, 60, SUITE_LOCAL},
    {"idle_cpu", {"idle_cpu"}, MESH, false, 40, SUITE_LOCAL},
    {"idle_bytes", {"idle_bytes"}, MESH | CAF | GENSERVER, true, 150, SUITE_LOCAL},
    {"idle_10m", {"idle_10m", "idle_10m_answered"}, MESH, true, 180, SUITE_LOCAL},
    {"asleep", {"asleep_p99", "asleep_bytes"}, MESH, false, 60, SUITE_LOCAL},
    {"asleep_1m", {"asleep_p99_1m", "asleep_bytes_1m"}, MESH, true, 120, SUITE_LOCAL},
    {"crowded", {"crowded", "crowded_10x"}, MESH, false, 60, SUITE_LOCAL},
    {"ended", {"ended_p99", "ended_bytes"}, MESH, false, 60, SUITE_LOCAL},
    {"ended_1m", {"ended_p99_1m", "ended_bytes_1m"}, MESH, true, 120, SUITE_LOCAL},
    {"remote_call", {"remote_call", "remote_call_default"}, MESH | GENSERVER | TCP_BATCHED, false, 60, SUITE_CLUSTER},
    {"remote_cast", {"remote_cast"}, MESH | GENSERVER, false, 60, SUITE_CLUSTER},
    {"remote_activate", {"remote_activate"}, MESH, false, 60, SUITE_CLUSTER},
    {"remote_sequential",
     {"remote_sequential_p50", "remote_sequential_cpu"},
     MESH | GENSERVER | TCP_POLLING | TCP_BLOCKING,
     false,
     60,
     SUITE_CLUSTER},
    {"join_1m",
     {"join_1m", "join_1m_p99", "join_1m_failed", "join_1m_beside", "drain_1m", "stop_1m"},
     MESH,
     false,
     120,
     SUITE_CLUSTER},
    {"ring_1000", {"ring_1000"}, MESH, false, 30, SUITE_CLUSTER},
    {"capabilities", {"capabilities_100", "capabilities_1000"}, MESH, false, 60, SUITE_CLUSTER},
    {"many", {"link_10", "link_100", "idle_100"}, MESH, true, 180, SUITE_CLUSTER},
    {"beam_to_c", {"beam_to_c"}, MESH | GENSERVER | BEAM_LIMIT, false, 60, SUITE_BEAM},
    {"c_to_beam", {"c_to_beam"}, MESH | GENSERVER, false, 60, SUITE_BEAM},
    {"echo_100b", {"echo_100b"}, MESH | BEAM, false, 60, SUITE_BEAM},
    {"echo_10kb", {"echo_10kb"}, MESH | BEAM, false, 60, SUITE_BEAM},
    {"echo_1mb", {"echo_1mb"}, MESH | BEAM, false, 60, SUITE_BEAM},
    {"durable_call", {"durable_call"}, MESH | APPEND | SQLITE_ROWS, false, 120, SUITE_DURABLE},
    {"durable_lone", {"durable_lone"}, MESH | APPEND, false, 60, SUITE_DURABLE},
    {"durable_pg", {"durable_pg"}, MESH | STATEMENTS, false, 120, SUITE_DURABLE},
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
    {"restart", {"restart"}, MESH, false, 180, SUITE_DURABLE},
    {"remind", {"remind", "remind_p99"}, MESH, false, 120, SUITE_DURABLE},
    {"http_call", {"http_call"}, MESH | BARE | OLD, false, 120, SUITE_GATEWAY},
    {"ws_call", {"ws_call"}, MESH | BARE, false, 120, SUITE_GATEWAY},
    {"ws_fanout", {"ws_fanout"}, MESH | BARE | NODE, false, 120, SUITE_GATEWAY},
    {"ws_burst", {"ws_burst"}, MESH, false, 120, SUITE_GATEWAY},
    {"ws_idle", {"ws_idle", "ws_idle_call"}, MESH, false, 120, SUITE_GATEWAY},
};
const size_t plan_jobs_count = sizeof plan_jobs / sizeof plan_jobs[0];

const struct target plan_targets[] = {
    {"call_spread", "floor", AT_LEAST, 0.45},
    {"call_spread", "caf", AT_LEAST, 8},
    {"call_spread", "genserver", AT_LEAST, 12},
    {"call_hot", "caf", AT_LEAST, 4},
    {"activate", NULL, AT_LEAST, 3.5e6},
    {"activate", "caf", AT_LEAST, 3},
    {"activate", "genserver", AT_LEAST, 10},
    {"thread_call", "semaphore", AT_MOST, 1.2},
    {"thread_call_busy", NULL, AT_MOST, 3},
    {"neighbour_p99", NULL, AT_MOST, 10000},
    {"neighbour_max", NULL, AT_MOST, 50000},
    {"neighbour_p99_spin", NULL, AT_MOST, 10000},
    {"neighbour_max_spin", NULL, AT_MOST, 50000},
    {"crash_survivors", NULL, AT_LEAST, 20000},
    {"idle_cpu", NULL, AT_MOST, 0.1},
    {"idle_bytes", NULL, AT_MOST, 200},
    {"idle_10m", NULL, AT_MOST, 2.5e9},
    {"idle_10m_answered", NULL, AT_LEAST, 1000},
    {"asleep_p99", NULL, AT_MOST, 10},
    {"asleep_p99_1m", NULL, AT_MOST, 10},
    {"asleep_bytes_1m", NULL, AT_MOST, 148},
    {"ended_p99", NULL, AT_MOST, 10},
    {"ended_p99_1m", NULL, AT_MOST, 10},
    {"remote_call", NULL, AT_LEAST, 600000},
    {"remote_call", "genserver", AT_LEAST, 12},
    {"remote_call", "tcp_batched", AT_LEAST, 0.35},
    {"remote_call_default", "tcp_batched", AT_LEAST, 0.2},
    {"remote_cast", NULL, AT_LEAST, 1.5e6},
    {"remote_cast", "genserver", AT_LEAST, 3},
    {"remote_activate", NULL, AT_LEAST, 300000},
    {"remote_sequential_p50", "tcp_polling", AT_MOST, 3},
    {"remote_sequential_p50", "genserver", BELOW, 0.5},
    {"join_1m", NULL, AT_MOST, 10000},
    {"join_1m_p99", NULL, AT_MOST, 250},
    {"join_1m_failed", NULL, AT_MOST, 0},
    {"join_1m_beside", NULL, AT_MOST, 10},
    {"drain_1m", NULL, AT_MOST, 5000},
    {"stop_1m", NULL, AT_MOST, 5000},
    {"ring_1000", NULL, AT_MOST, 10},
    {"beam_to_c", "genserver", AT_LEAST, 1.5},
    {"beam_to_c", "beam_limit", AT_LEAST, 0.8},
    {"c_to_beam", "genserver", AT_LEAST, 3.4},
    {"echo_100b", "beam", AT_LEAST, 1},
    {"echo_10kb", "beam", AT_LEAST, 1},
    {"echo_1mb", "beam", AT_LEAST, 1},
    {"durable_call", "append", AT_LEAST, 0.12},
    {"durable_call", "sqlite_rows", AT_LEAST, 3},
    {"durable_lone", "append", AT_MOST, 1.5},
    {"durable_pg", "statements", AT_LEAST, 5},
    {"read_only", NULL, AT_MOST, 1.5},
    {"read_only_pg", NULL, AT_MOST, 1.5},
    {"table_put_many", "durable_call", AT_LEAST, 0.6},
    {"table_put_many", "sqlite_rows", AT_LEAST, 3},
    {"table_put_many_pg", "durable_pg", AT_LEAST, 0.6},
    {"table_put", NULL, AT_MOST, 1.5},
    {"table_put_pg", NULL, AT_MOST, 1.5},
    {"table_put_bytes", NULL, AT_MOST, 1.5},
    {"table_put_bytes_pg", NULL, AT_MOST, 1.5},
    {"table_scan", NULL, AT_MOST, 3},
    {"table_scan_pg", NULL, AT_MOST, 3},
    {"table_start", NULL, AT_MOST, 2},
    {"table_start_pg", NULL, AT_MOST, 2},
    {"tag_find", NULL, AT_MOST, 2},
    {"tag_find_pg", NULL, AT_MOST, 2},
    {"durable_memory", NULL, BELOW, 150e6},
    {"table_memory", NULL, BELOW, 150e6},
    {"restart", NULL, AT_MOST, 1000},
    {"remind", NULL, AT_MOST, 2000},
    {"remind_p99", NULL, AT_MOST, 20},
    {"http_call", "bare", AT_MOST, 1.3},
    {"http_call", "0d41853", AT_MOST, 0.65},
    {"ws_call", "bare", AT_MOST, 1.3},
    {"ws_fanout", "bare", AT_MOST, 1.15},
    {"ws_fanout", "node", BELOW, 1},
    {"ws_burst", NULL, AT_MOST, 0.15},
    {"ws_idle", NULL, AT_MOST, 1500},
    {"ws_idle_call", NULL, AT_MOST, 1.05},
};
const size_t plan_targets_count = sizeof plan_targets / sizeof plan_targets[0];

const char *plan_who_name(enum who who)
{
    switch (who) {
    case WHO_MESH:
        return "mesh";
    case WHO_FLOOR:
        return "floor";
    case WHO_CAF:
        return "caf";
    case WHO_GENSERVER:
        return "genserver";
    case WHO_SEMAPHORE:
        return "semaphore";
    case WHO_TCP_BATCHED:
        return "tcp_batched";
    case WHO_TCP_POLLING:
        return "tcp_polling";
    case WHO_TCP_BLOCKING:
        return "tcp_blocking";
    case WHO_BEAM:
        return "beam";
    case WHO_BEAM_LIMIT:
        return "beam_limit";
    case WHO_APPEND:
        return "append";
    case WHO_SQLITE_ROWS:
        return "sqlite_rows";
    case WHO_STATEMENTS:
        return "statements";
    case WHO_DURABLE_CALL:
        return "durable_call";
    case WHO_DURABLE_PG:
        return "durable_pg";
    case WHO_BARE:
        return "bare";
    case WHO_0D41853:
        return "0d41853";
    case WHO_NODE:
        return "node";
    case WHO_COUNT:
        break;
    }
    return "?";
}

const char *plan_suite_name(enum suite suite)
{
    static const char *const names[SUITE_COUNT] = {[SUITE_LOCAL] = "local",
                                                   [SUITE_CLUSTER] = "cluster",
                                                   [SUITE_BEAM] = "beam",
                                                   [SUITE_DURABLE] = "durable",
                                                   [SUITE_GATEWAY] = "gateway"};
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
    static const char *const program[WHO_COUNT] = {
        [WHO_MESH] = "/mesh_bench",       [WHO_FLOOR] = "/floor",
        [WHO_CAF] = "/contender_caf",     [WHO_GENSERVER] = "/contender_genserver.exs",
        [WHO_SEMAPHORE] = "/semaphore",   [WHO_TCP_BATCHED] = "/tcp_floor",
        [WHO_TCP_POLLING] = "/tcp_floor", [WHO_TCP_BLOCKING] = "/tcp_floor",
        [WHO_BEAM] = "/beam.exs",         [WHO_BEAM_LIMIT] = "/mesh_bench",
        [WHO_APPEND] = "/disk_floor",     [WHO_SQLITE_ROWS] = "/disk_floor",
        [WHO_STATEMENTS] = "/statements", [WHO_DURABLE_CALL] = "/mesh_bench",
        [WHO_DURABLE_PG] = "/mesh_bench",
    };
    size_t used = 0, args = 0;
    if (job->suite == SUITE_GATEWAY) /* one client for all contenders */
        return add_arg(command, &used, &args, dir, "/gateway") &&
               (!quick || add_arg(command, &used, &args, "--quick", "")) &&
               add_arg(command, &used, &args, plan_who_name(who), "") && add_arg(command, &used, &args, job->name, "");
    const bool on_disk = who == WHO_APPEND || who == WHO_SQLITE_ROWS;
    const bool without_tables = who == WHO_DURABLE_CALL || who == WHO_DURABLE_PG;
    bool can_hurry = without_tables || who == WHO_MESH || who == WHO_SEMAPHORE || who == WHO_BEAM_LIMIT ||
                     who == WHO_STATEMENTS || on_disk;
    bool on_beam = who == WHO_GENSERVER || who == WHO_BEAM;
    if (on_beam && !add_arg(command, &used, &args, "elixir", ""))
        return false;
    if (!add_arg(command, &used, &args, dir, program[on_beam && job->suite == SUITE_BEAM ? WHO_BEAM : who]))
        return false;
    if (quick && can_hurry && !add_arg(command, &used, &args, "--quick", ""))
        return false;
    if (on_disk && !add_arg(command, &used, &args, plan_who_name(who), ""))
        return false;
    if (without_tables)
        return add_arg(command, &used, &args, "beside_put_many", who == WHO_DURABLE_PG ? "_pg" : "");
    /* The floors know one benchmark only; some programs are told who they are. */
    if (who == WHO_TCP_BATCHED || who == WHO_TCP_POLLING || who == WHO_TCP_BLOCKING || who == WHO_BEAM_LIMIT)
        return add_arg(command, &used, &args, plan_who_name(who), "");
    return who == WHO_FLOOR || add_arg(command, &used, &args, job->name, "");
}
