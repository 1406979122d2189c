/* Starts and stops a private PostgreSQL server for a benchmark, with Debian's default settings. */
#include "database.h"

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
