/* Benchmarks transfers and transfers_pg: what skew costs transfers among 100,000 accounts.
 *
 * A call debits one account, which posts the credit to another. Both are drawn uniformly in the first run, and by
 * Zipf's law in the second. The clock stops when every credit is saved. */
#include <math.h>
#include <stdio.h>

#include "conditions.h"

enum { ACCOUNTS = 100000, UNANSWERED = 2560, FILE_TRANSFERS = 100000, PG_TRANSFERS = 30000, FAR_MS = 5 };
static const double zipf_exponent = 1.5;

/* What the accounts must have. */
static struct {
    uint32_t accounts;
    int64_t calls[ACCOUNTS], balances[ACCOUNTS];
} books;

/* weights: for each account, the sum of the weights up to it. */
static uint32_t draw_account(const double weights[ACCOUNTS])
{
    const double point = load_random() * weights[books.accounts - 1];
    uint32_t low = 0, high = books.accounts - 1;
    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        if (weights[middle] <= point)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void plan_transfers(struct load *load, uint32_t count, double exponent)
{
    static double weights[ACCOUNTS];
    for (uint32_t i = 0; i < books.accounts; i++)
        weights[i] = (i > 0 ? weights[i - 1] : 0) + pow(i + 1, -exponent);
    while (load->count < count) {
        const uint32_t from = draw_account(weights), to = draw_account(weights);
        const int64_t amount = 1 + (int64_t)load->count % 100;
        if (from == to)
            continue;
        books.balances[from] -= amount;
        books.balances[to] += amount;
        load_add(load, (struct load_call){
                           .id = from, .op = LEDGER_TRANSFER, .a = to, .b = amount, .expected = ++books.calls[from]});
    }
}

static double transfers_per_second(mesh_node *node, uint32_t count, double exponent, bool verbose)
{
    struct load load = {0};
    plan_transfers(&load, count, exponent);
    const uint64_t arrivals = ledger_arrivals() + count, commits = bench_commits(node), from_ns = bench_now_ns();
    load_run(node, &load, (struct load_options){.window = UNANSWERED});
    const uint64_t answered_ns = bench_now_ns() - from_ns;
    ledger_await(node, arrivals);
    const uint64_t took_ns = bench_now_ns() - from_ns;
    if (verbose)
        fprintf(stderr, "exponent %.1f: %u transfers answered after %.2f s, and saved after %.2f s and %llu commits\n",
                exponent, count, (double)answered_ns * 1e-9, (double)took_ns * 1e-9,
                (unsigned long long)(bench_commits(node) - commits));
    load_free(&load);
    return count / ((double)took_ns * 1e-9);
}

/* Opens the store, and starts and saves all accounts. */
static void open_accounts(struct bench_store_node *b, const struct bench_options *options)
{
    books.accounts = options->quick ? ACCOUNTS / 5 : ACCOUNTS;
    bench_store_node_open(b);
    load_each(b->node, books.accounts, (struct load_call){.op = LEDGER_ADD, .expected = 1});
    for (uint32_t i = 0; i < books.accounts; i++)
        books.calls[i] = 1;
}

/* Checks in the reopened store every balance that is not 0. They add up to 0, and the credits are counted, so the
 * others are right too. */
static void close_accounts(struct bench_store_node *b)
{
    struct load load = {0};
    bench_store_node_reopen(b);
    for (uint32_t i = 0; i < books.accounts; i++)
        if (books.balances[i] != 0)
            load_add(&load, (struct load_call){.id = i, .op = LEDGER_BALANCE, .expected = books.balances[i]});
    load_run(b->node, &load, (struct load_options){.window = UNANSWERED});
    load_free(&load);
    bench_store_node_close(b);
}

static void measure_transfers(mesh_node *node, const char *name, uint32_t count, const struct bench_options *options)
{
    char row[64];
    count /= options->quick ? 5 : 1;
    const double uniform = transfers_per_second(node, count, 0, options->verbose);
    const double skewed = transfers_per_second(node, count, zipf_exponent, options->verbose);
    bench_report(name, skewed / uniform, "share");
    snprintf(row, sizeof row, "%s_uniform", name);
    bench_report(row, uniform, "1/s");
    snprintf(row, sizeof row, "%s_zipf", name);
    bench_report(row, skewed, "1/s");
}

void bench_transfers(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make(&b, &ledger_module);
    open_accounts(&b, options);
    measure_transfers(b.node, "transfers", FILE_TRANSFERS, options);
    close_accounts(&b);
}

void bench_transfers_pg(const struct bench_options *options)
{
    struct bench_store_node b;
    bench_store_node_make_database(&b, &ledger_module);
    relay_insert(&b);
    open_accounts(&b, options);
    measure_transfers(b.node, "transfers_pg", PG_TRANSFERS, options);
    relay_delay(FAR_MS);
    measure_transfers(b.node, "transfers_far", PG_TRANSFERS, options);
    relay_delay(0);
    close_accounts(&b);
}
