/* Baseline for durable_pg: PostgreSQL's update rate without Mesh.
 *
 * 32 connections, as in a typical pool, each have a thread that updates the rows of random ids, one autocommitted
 * statement at a time.
 *
 * Run: statements [--quick] durable_pg */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "store/postgres/pq.h"
#include "support/bench.h"

enum { CONNECTIONS = 32, ACCOUNTS = 10000, STATE_BYTES = 100, RUN_MS = 20000 };

struct client {
    PGconn *conn;
    uint32_t random;
    uint64_t until_ns, count;
};

static void statement_run(PGconn *conn, const char *statement)
{
    PGresult *result = pq.exec(conn, statement);
    const ExecStatusType status = pq.resultStatus(result);
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
        bench_die("%s", pq.errorMessage(conn));
    pq.clear(result);
}

static void *change_rows_until(void *arg)
{
    struct client *c = arg;
    char state[2 * STATE_BYTES + 1], statement[sizeof state + 64];
    memset(state, '0', sizeof state - 1);
    state[sizeof state - 1] = '\0';
    for (; bench_now_ns() < c->until_ns; c->count++) {
        c->random = c->random * 1664525 + 1013904223;
        state[c->count % (sizeof state - 1)] ^= 1;
        snprintf(statement, sizeof statement, "EXECUTE put('actor_%u', '\\x%s')", (c->random >> 8) % ACCOUNTS, state);
        statement_run(c->conn, statement);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    static struct client clients[CONNECTIONS];
    const bool quick = argc > 1 && strcmp(argv[1], "--quick") == 0;
    store_reason why;
    if (argc != 2 + quick)
        bench_die("usage: statements [--quick] durable_pg");
    if (pq_load(&why) != MESH_OK)
        bench_die("%s", why.text);
    const char *const keys[] = {"dbname", NULL}, *const values[] = {bench_start_database(), NULL};
    for (uint32_t i = 0; i < CONNECTIONS; i++) {
        struct client *c = &clients[i];
        c->conn = pq.connectdbParams(keys, values, 1);
        c->random = i * 7919 + 1;
        if (i == 0)
            statement_run(c->conn, "CREATE TABLE states(id text PRIMARY KEY, version int8, state bytea)");
        statement_run(c->conn, "PREPARE put AS INSERT INTO states VALUES($1, 1, $2) ON CONFLICT(id)"
                               " DO UPDATE SET version=states.version+1, state=excluded.state");
    }
    const uint64_t from = bench_now_ns();
    pthread_t threads[CONNECTIONS];
    uint64_t count = 0;
    for (int i = 0; i < CONNECTIONS; i++) {
        clients[i].until_ns = from + (quick ? RUN_MS / 5 : RUN_MS) * UINT64_C(1000000);
        if (pthread_create(&threads[i], NULL, change_rows_until, &clients[i]) != 0)
            bench_die("the system gives no thread");
    }
    for (int i = 0; i < CONNECTIONS; i++) {
        pthread_join(threads[i], NULL);
        count += clients[i].count;
        pq.finish(clients[i].conn);
    }
    printf("{\"bench\":\"durable_pg\",\"who\":\"statements\",\"value\":%.3f,\"unit\":\"1/s\"}\n",
           (double)count / ((double)(bench_now_ns() - from) * 1e-9));
    bench_stop_database();
    return 0;
}
