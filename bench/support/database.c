/* Starts and stops a private PostgreSQL server for a benchmark, with Debian's default settings. */
#include "support/database.h"

#include <stdlib.h>
#include <time.h>

#include "bench.h"

static struct database bench_database;

const char *bench_start_database(void)
{
    if (!database_create(&bench_database, true))
        bench_die("there is no database");
    return database_address(&bench_database, DATABASE_DIRECT);
}

void bench_stop_database(void)
{
    database_remove(&bench_database);
}

const char *bench_database_folder(void)
{
    return bench_database.folder;
}

const char *bench_database_run(const char *statement)
{
    const char *answer = database_query(&bench_database, statement);
    if (answer == NULL)
        bench_die("the database refused: %s", statement);
    return answer;
}

uint64_t bench_database_cpu_ns(void)
{
    uint64_t sum = 0;
    const char *pids = bench_database_run("SELECT string_agg(pid::text, ' ') FROM pg_stat_activity"
                                          " WHERE pid<>pg_backend_pid() AND backend_type<>'autovacuum worker'");
    for (char *end; *pids != '\0'; pids = end) {
        clockid_t clock;
        struct timespec t;
        if (clock_getcpuclockid((pid_t)strtol(pids, &end, 10), &clock) == 0 && clock_gettime(clock, &t) == 0)
            sum += (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
    }
    return sum;
}

uint64_t bench_database_log_bytes(void)
{
    return strtoull(bench_database_run("SELECT pg_current_wal_insert_lsn() - '0/0'"), NULL, 10);
}
