/* Benchmarks growth and growth_pg: the cost of ten times the work, in cases that invite quadratic algorithms.
 *
 * With a file the cost is CPU time. With PostgreSQL it is what the server reads, by its own statistics. */
#include <stdio.h>
#include <stdlib.h>

#include "conditions.h"
#include "store/postgres/pq.h"

enum { FACTOR = 10, SLIDE_ROWS = 300, OVERDUE_IDS = 20000, HOUR_MS = 3600000 };
enum { DUMP_COMMITS = 500, SMALL_TABLES = 40000, DELETE_ROWS = 1000, DELETED_ONE_IN = 100, CLOSE_MS = 30000 };

/* ---- In a file ---- */

/* Each of `ids` processes moves a window of uncached rows by its length, in one step. */
static double slide_cpu_ns(uint32_t ids, int64_t rows)
{
    struct bench_store_node b;
    bench_store_node_make(&b, &ledger_module);
    b.no_spin = true;
    bench_store_node_open(&b);
    load_each(b.node, ids, (struct load_call){.op = LEDGER_FILL, .a = rows, .expected = rows});
    bench_store_node_reopen(&b);
    const uint64_t from_ns = bench_cpu_ns();
    for (uint32_t id = 0; id < ids; id++)
        load_each(b.node, 1, (struct load_call){.id = id, .op = LEDGER_SLIDE, .a = rows, .expected = rows});
    const uint64_t took_ns = bench_cpu_ns() - from_ns;
    bench_store_node_close(&b);
    return (double)took_ns / ids;
}

/* A node starts after the reminder of each process has become due. The first pass only shows how long setting takes. */
static double overdue_cpu_ns(uint32_t ids)
{
    struct bench_store_node b;
    bench_store_node_make(&b, &ledger_module);
    b.no_spin = true;
    bench_store_node_open(&b);
    const uint64_t began_ms = mesh_now_ms(), arrived = ledger_arrivals();
    struct load_call remind = {.op = LEDGER_REMIND, .a = 1, .b = (int64_t)began_ms + HOUR_MS, .expected = 1};
    load_each(b.node, ids, remind);
    remind.b = (int64_t)(mesh_now_ms() + 2 * (mesh_now_ms() - began_ms) + 500);
    load_each(b.node, ids, remind);
    bench_store_node_stop(&b);
    if (ledger_arrivals() != arrived)
        bench_die("setting the reminders took too long");
    while (mesh_now_ms() <= (uint64_t)remind.b)
        bench_sleep_ms(10);
    const uint64_t from_ns = bench_cpu_ns();
    bench_store_node_open(&b);
    ledger_await(b.node, arrived + ids);
    bench_store_node_stop(&b); /* or only the larger run would include the merge of its changes */
    const uint64_t took_ns = bench_cpu_ns() - from_ns;
    bench_store_node_open(&b);
    load_each(b.node, ids, (struct load_call){.op = LEDGER_BALANCE, .expected = 1});
    bench_store_node_close(&b);
    return (double)took_ns;
}

void bench_growth(const struct bench_options *options)
{
    const uint32_t ids = options->quick ? OVERDUE_IDS / 5 : OVERDUE_IDS;
    const int64_t rows = options->quick ? SLIDE_ROWS / 3 : SLIDE_ROWS;
    bench_report("growth_slide", slide_cpu_ns(1, FACTOR * rows) / slide_cpu_ns(FACTOR, rows), "x");
    bench_report("growth_overdue", overdue_cpu_ns(FACTOR * ids) / overdue_cpu_ns(ids), "x");
}

/* ---- In PostgreSQL ---- */

/* Stops the node, and returns a counter of the server. A connection publishes its counters when it ends. */
static double stop_and_read(struct bench_store_node *b, const char *query)
{
    const uint64_t until_ms = mesh_now_ms() + CLOSE_MS;
    bench_store_node_stop(b);
    while (atoi(bench_database_run("SELECT count(*) FROM pg_stat_activity WHERE backend_type='client backend'"
                                   " AND xact_start IS NULL")) > 0) {
        if (mesh_now_ms() > until_ms)
            bench_die("a closed store still has connections");
        bench_sleep_ms(10);
    }
    return strtod(bench_database_run(query), NULL);
}

/* Makes calls one at a time on a new node, and returns by how much they raise a counter. Frees the load. */
static double counted_cost(struct bench_store_node *b, struct load *load, const char *query)
{
    const double before = stop_and_read(b, query);
    bench_store_node_open(b);
    load_run(b->node, load, (struct load_options){.window = 1});
    const double after = stop_and_read(b, query);
    bench_store_node_open(b);
    load_free(load);
    return after - before;
}

/* The pages that so many commits read, each of which saves a new id. */
static double commit_pages(struct bench_store_node *b, uint32_t first_id, uint32_t commits)
{
    struct load load = {0};
    for (uint32_t i = 0; i < commits; i++)
        load_add(&load, (struct load_call){.id = first_id + i, .op = LEDGER_ADD, .expected = 1});
    return counted_cost(b, &load, "SELECT sum(heap_blks_hit+heap_blks_read) FROM pg_statio_user_tables");
}

/* Another client holds a snapshot, as pg_dump does, which keeps the server from pruning old versions of rows. */
static double dump_growth(struct bench_store_node *b, uint32_t first_id, uint32_t commits)
{
    const char *const keys[] = {"dbname", NULL}, *const values[] = {b->file, NULL};
    PGconn *dump = pq.connectdbParams(keys, values, 1);
    PGresult *begun = pq.exec(dump, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
    if (pq.resultStatus(begun) != PGRES_TUPLES_OK)
        bench_die("taking a snapshot: %s", pq.errorMessage(dump));
    pq.clear(begun);
    const double few = commit_pages(b, first_id, commits);
    const double many = commit_pages(b, first_id + commits, FACTOR * commits);
    pq.finish(dump);
    return many / few;
}

/* The rows that the server reads to delete a hundredth of a process's table. */
static double delete_reads(struct bench_store_node *b, uint32_t id, int64_t rows)
{
    struct load load = {0};
    const int64_t deleted = rows / DELETED_ONE_IN;
    load_add(&load, (struct load_call){.id = id, .op = LEDGER_DELETE, .a = deleted, .expected = rows - deleted});
    return counted_cost(b, &load,
                        "SELECT seq_tup_read+idx_tup_fetch FROM pg_stat_user_tables WHERE relname='mesh_table_rows'");
}

/* Most tables have one row, so the planner expects that of the two large ones too. */
static double delete_growth(struct bench_store_node *b)
{
    const int64_t small = DELETE_ROWS, large = FACTOR * small;
    load_each(b->node, 1, (struct load_call){.id = 0, .op = LEDGER_FILL, .a = small, .expected = small});
    load_each(b->node, 1, (struct load_call){.id = 1, .op = LEDGER_FILL, .a = large, .expected = large});
    load_each(b->node, SMALL_TABLES, (struct load_call){.id = 2, .op = LEDGER_FILL, .a = 1, .expected = 1});
    bench_database_run("VACUUM ANALYZE");
    return delete_reads(b, 1, large) / delete_reads(b, 0, small);
}

void bench_growth_pg(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make_database(&b, &ledger_module);
    bench_store_node_open(&b);
    bench_report("growth_delete", delete_growth(&b), "x");
    bench_report("growth_dump", dump_growth(&b, 2 + SMALL_TABLES, options->quick ? DUMP_COMMITS / 5 : DUMP_COMMITS),
                 "x");
    bench_store_node_close(&b);
}
