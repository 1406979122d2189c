/* Benchmark round_trips: the queries and commits that busy processes need when their database is distant.
 *
 * Each case has ids of its own, is prepared without a delay, and then counts what passes the relay. A query is a round
 * trip that is not a commit, so the store's own polls count too.
 *
 * Benchmark sequential_far: the rate of one caller, which waits for each commit of that database. */
#include "actor/runtime/crash/quarantine.h"
#include "conditions.h"
#include "node/core/node.h"

enum { FAR_MS = 5, VERY_FAR_MS = 20, CALLERS = 100, CASE_IDS = 100000 };
enum { OLD_SENDERS = 5000, NEW_SENDERS = 400, SAVED_KEYS = 1500, NEW_KEYS = 500, ROWS = 2000, UPDATES = 500 };
enum { POSTS = 300, REMINDERS = 50, COLD_IDS = 10000, SEQUENTIAL_CALLS = 500 };

struct trips {
    double queries, commits;
};

/* Runs and frees a load, and waits for the posts or reminders that it causes. */
static struct trips count_trips(mesh_node *node, uint32_t distance_ms, struct load *load, struct load_options options,
                                uint32_t arrivals)
{
    const uint64_t trips = relay_round_trips(), commits = bench_commits(node), arrived = ledger_arrivals();
    relay_delay(distance_ms);
    load_run(node, load, options);
    ledger_await(node, arrived + arrivals);
    relay_delay(0);
    load_free(load);
    const double committed = (double)(bench_commits(node) - commits);
    return (struct trips){(double)(relay_round_trips() - trips) - committed, committed};
}

/* The receiver has had more senders than it keeps in memory. The new senders are running. */
static void count_senders(struct bench_store_node *b, uint32_t id)
{
    struct load load = {0};
    struct load_call transfer = {.id = id + 1, .op = LEDGER_TRANSFER, .a = id, .b = 1, .expected = 1};
    const uint64_t arrivals = ledger_arrivals() + OLD_SENDERS;
    load_each(b->node, OLD_SENDERS, transfer);
    ledger_await(b->node, arrivals);
    transfer.id += OLD_SENDERS;
    load_each(b->node, NEW_SENDERS, (struct load_call){.id = transfer.id, .op = LEDGER_ADD, .expected = 1});
    for (transfer.expected = 2; load.count < NEW_SENDERS; transfer.id++)
        load_add(&load, transfer);
    const struct trips t =
        count_trips(b->node, FAR_MS, &load, (struct load_options){.window = NEW_SENDERS}, NEW_SENDERS);
    load_each(b->node, 1, (struct load_call){.id = id, .op = LEDGER_BALANCE, .expected = OLD_SENDERS + NEW_SENDERS});
    bench_report("queries_senders", t.queries / NEW_SENDERS, "x");
}

static void count_keys(struct bench_store_node *b, uint32_t id)
{
    const struct load_options options = {.window = CALLERS, .keyed = true};
    struct load load = {0};
    int64_t count = 0;
    while (load.count < SAVED_KEYS)
        load_add(&load, (struct load_call){.id = id, .op = LEDGER_ADD, .expected = ++count});
    count_trips(b->node, 0, &load, options, 0);
    bench_store_node_reopen(b);
    while (load.count < NEW_KEYS)
        load_add(&load, (struct load_call){.id = id, .op = LEDGER_ADD, .expected = ++count});
    bench_report("queries_keys", count_trips(b->node, FAR_MS, &load, options, 0).queries / NEW_KEYS, "x");
}

static void count_rows(struct bench_store_node *b, uint32_t id)
{
    int64_t values[ROWS] = {0};
    struct load load = {0};
    load_each(b->node, 1, (struct load_call){.id = id, .op = LEDGER_FILL, .a = ROWS, .expected = ROWS});
    bench_store_node_reopen(b);
    while (load.count < UPDATES) {
        const int64_t row = (int64_t)(load_random() * ROWS);
        load_add(&load, (struct load_call){.id = id, .op = LEDGER_UPDATE, .a = row, .expected = ++values[row]});
    }
    const struct trips t = count_trips(b->node, FAR_MS, &load, (struct load_options){.window = CALLERS}, 0);
    bench_report("queries_rows", t.queries / UPDATES, "x");
}

static void count_posts(struct bench_store_node *b, uint32_t id)
{
    struct load load = {0};
    load_each(b->node, 2, (struct load_call){.id = id, .op = LEDGER_ADD, .expected = 1});
    for (int64_t i = 0; i < POSTS; i++)
        load_add(&load, (struct load_call){.id = id + 1, .op = LEDGER_TRANSFER, .a = id, .b = 1, .expected = i + 2});
    const struct trips t = count_trips(b->node, FAR_MS, &load, (struct load_options){.window = POSTS}, POSTS);
    load_each(b->node, 1, (struct load_call){.id = id, .op = LEDGER_BALANCE, .expected = POSTS});
    bench_report("commits_posts", t.commits, "count");
}

static void count_reminders(struct bench_store_node *b, uint32_t id)
{
    struct load load = {0};
    const int64_t now_ms = (int64_t)mesh_now_ms();
    load_add(&load,
             (struct load_call){.id = id, .op = LEDGER_REMIND, .a = REMINDERS, .b = now_ms, .expected = REMINDERS});
    const struct trips t = count_trips(b->node, FAR_MS, &load, (struct load_options){.window = 1}, REMINDERS);
    load_each(b->node, 1, (struct load_call){.id = id, .op = LEDGER_BALANCE, .expected = REMINDERS});
    bench_report("commits_reminders", t.commits, "count");
}

/* Idle helper threads stay for ten seconds, so their number afterwards is the peak. */
static void count_cold_ids(struct bench_store_node *b, uint32_t id)
{
    struct load load = {0};
    load_each(b->node, COLD_IDS, (struct load_call){.id = id, .op = LEDGER_ADD, .expected = 1});
    bench_store_node_reopen(b);
    for (uint32_t i = 0; i < COLD_IDS; i++)
        load_add(&load, (struct load_call){.id = id + i, .op = LEDGER_COUNT, .expected = 1});
    const struct trips t = count_trips(b->node, VERY_FAR_MS, &load, (struct load_options){.window = COLD_IDS}, 0);
    bench_report("cold_queries", t.queries, "count");
    bench_report("cold_threads", (double)bench_threads() - 1, "count"); /* without the relay's */
}

/* The node is told that a peer has vanished, which affects saved messages for the next five minutes. */
static void count_failover(struct bench_store_node *b, uint32_t id)
{
    struct load load = {0};
    load_each(b->node, 1 + POSTS, (struct load_call){.id = id, .op = LEDGER_ADD, .expected = 1});
    quarantine_note_unclean(&b->node->runtime);
    for (uint32_t i = 1; i <= POSTS; i++)
        load_add(&load, (struct load_call){.id = id + i, .op = LEDGER_TRANSFER, .a = id, .b = 1, .expected = 2});
    const struct trips t = count_trips(b->node, FAR_MS, &load, (struct load_options){.window = POSTS}, POSTS);
    load_each(b->node, 1, (struct load_call){.id = id, .op = LEDGER_BALANCE, .expected = POSTS});
    bench_report("commits_failover", t.commits, "count");
}

void bench_round_trips(const struct bench_options *options)
{
    static void (*const cases[])(struct bench_store_node * b, uint32_t id) = {
        count_keys, count_rows, count_posts, count_reminders, count_senders, count_cold_ids, count_failover};
    struct bench_store_node b;
    (void)options;
    bench_store_node_make_database(&b, &ledger_module);
    relay_insert(&b);
    bench_store_node_open(&b);
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        cases[i](&b, i * CASE_IDS);
    bench_store_node_close(&b);
}

void bench_sequential_far(const struct bench_options *options)
{
    const uint32_t calls = options->quick ? SEQUENTIAL_CALLS / 5 : SEQUENTIAL_CALLS;
    char id[BENCH_ID_BYTES];
    struct bench_store_node b;
    bench_store_node_make_database(&b, &bench_account);
    relay_insert(&b);
    bench_store_node_open(&b);
    bench_populate(b.node, SEQUENTIAL_CALLS);
    relay_delay(FAR_MS);
    const uint64_t from_ns = bench_now_ns();
    for (uint32_t i = 0; i < calls; i++)
        if (bench_increment(b.node, bench_actor_id(i, id)) != 2)
            bench_die("the second call to %s did not answer 2", id);
    const uint64_t took_ns = bench_now_ns() - from_ns;
    bench_store_node_close(&b);
    bench_report("sequential_far", calls / ((double)took_ns * 1e-9), "1/s");
}
