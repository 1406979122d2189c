/* The durable process of the benchmarks of real conditions: an account with a table. conditions.h lists its calls. */
#include <stdatomic.h>
#include <stdio.h>

#include <mesh/table.h>

#include "conditions.h"

enum { LEDGER_ROW_BYTES = 100, LEDGER_PADDING_MAX = 1000, LEDGER_PATIENCE_MS = 240000 };

struct ledger {
    int64_t count, balance;
    size_t padding;
};

static const uint8_t ledger_zeros[LEDGER_PADDING_MAX];
static _Atomic uint64_t ledger_arrived; /* only a count, so any memory order is enough */

/* ---- Rows ---- */

static void ledger_put(mesh_process *self, int64_t key, int64_t value)
{
    const mesh_bytes padding = {ledger_zeros, LEDGER_ROW_BYTES};
    bench_must(mesh_table_putf(self, "rows", mesh_key_int(key), "{~i, ~b}", value, padding), "writing a row");
}

static int64_t ledger_rows(mesh_process *self)
{
    uint64_t rows = 0;
    bench_must(mesh_table_count(self, "rows", &rows), "counting rows");
    return (int64_t)rows;
}

static int64_t ledger_fill(mesh_process *self, int64_t rows)
{
    for (int64_t key = 0; key < rows; key++)
        ledger_put(self, key, 0);
    return ledger_rows(self);
}

static int64_t ledger_update(mesh_process *self, int64_t key)
{
    mesh_result row;
    int64_t value = 0;
    bench_must(mesh_table_get(self, "rows", mesh_key_int(key), &row), "reading a row");
    bench_must(mesh_match(row.value, "{~i, _}", &value), "matching a row");
    ledger_put(self, key, value + 1);
    return value + 1;
}

/* The table has the rows 0 to rows - 1. */
static int64_t ledger_slide(mesh_process *self, int64_t rows)
{
    for (int64_t i = 0; i < rows; i++) {
        ledger_put(self, rows + i, 0);
        bench_must(mesh_table_delete_range(self, "rows", &(mesh_range){.to = mesh_key_int(i + 1)}), "deleting a range");
        if (ledger_rows(self) != rows)
            bench_die("a sliding window has a wrong number of rows");
    }
    return rows;
}

static int64_t ledger_delete(mesh_process *self, int64_t rows)
{
    for (int64_t key = 0; key < rows; key++)
        bench_must(mesh_table_delete(self, "rows", mesh_key_int(key)), "deleting a row");
    return ledger_rows(self);
}

/* ---- Posts and reminders ---- */

static void ledger_transfer(mesh_process *self, struct ledger *l, int64_t to, int64_t amount)
{
    char id[BENCH_ID_BYTES];
    const mesh_request receiver = bench_request(bench_actor_id((uint32_t)to, id));
    bench_must(mesh_postf(self, &receiver, "{:credit, ~i}", amount), "posting a credit");
    l->balance -= amount;
}

static int64_t ledger_remind(mesh_process *self, int64_t reminders, int64_t at_ms)
{
    char name[BENCH_ID_BYTES];
    for (int64_t i = 0; i < reminders; i++) {
        snprintf(name, sizeof name, "%lld", (long long)i);
        bench_must(mesh_remind(self, name, (uint64_t)at_ms, 0, (mesh_term){0}), "setting a reminder");
    }
    return reminders;
}

static int ledger_receive(mesh_process *self, void *state, mesh_term message)
{
    struct ledger *l = state;
    int64_t amount = 1;
    (void)self;
    if (mesh_match(message, "{:credit, ~i}", &amount) != MESH_OK)
        bench_must(mesh_match(message, "{:reminder, _, _, _, _}"), "reading a message");
    l->balance += amount;
    ledger_arrived++;
    return MESH_OK;
}

uint64_t ledger_arrivals(void)
{
    return ledger_arrived;
}

void ledger_await(mesh_node *node, uint64_t arrivals)
{
    const uint64_t until_ns = bench_now_ns() + LEDGER_PATIENCE_MS * UINT64_C(1000000);
    while (ledger_arrived < arrivals && bench_now_ns() < until_ns)
        bench_sleep_ms(1);
    if (ledger_arrived != arrivals)
        bench_die("%llu messages have arrived instead of %llu", (unsigned long long)ledger_arrived,
                  (unsigned long long)arrivals);
    /* A handled message may still be on its way to the store's queue, which is empty once it is saved. */
    mesh_store_stats store = {.size = sizeof store};
    do {
        bench_sleep_ms(1);
        bench_must(mesh_store_stats_read(node, &store), "reading the store's statistics");
    } while (store.waiting + store.oldest_unsaved_ms > 0 && bench_now_ns() < until_ns);
}

/* ---- The module ---- */

static int64_t ledger_perform(mesh_process *self, struct ledger *l, enum ledger_op op, int64_t a, int64_t b)
{
    switch (op) {
    case LEDGER_ADD:
        l->padding = b < LEDGER_PADDING_MAX ? (size_t)b : LEDGER_PADDING_MAX;
        return ++l->count;
    case LEDGER_COUNT:
        bench_must(mesh_read_only(self), "declaring a read");
        return l->count;
    case LEDGER_BALANCE:
        return l->balance;
    case LEDGER_TRANSFER:
        ledger_transfer(self, l, a, b);
        return ++l->count;
    case LEDGER_REMIND:
        return ledger_remind(self, a, b);
    case LEDGER_FILL:
        return ledger_fill(self, a);
    case LEDGER_UPDATE:
        return ledger_update(self, a);
    case LEDGER_SLIDE:
        return ledger_slide(self, a);
    case LEDGER_DELETE:
        return ledger_delete(self, a);
    }
    bench_die("unknown operation %d", (int)op);
}

static int ledger_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t op = 0, a = 0, b = 0;
    bench_must(mesh_match(message, "{~i, ~i, ~i}", &op, &a, &b), "reading a call");
    return mesh_replyf(from, "~i", ledger_perform(self, state, (enum ledger_op)op, a, b));
}

static int ledger_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct ledger *l = state;
    const mesh_bytes padding = {ledger_zeros, l->padding};
    (void)self;
    return mesh_build(out, "{~i, ~i, ~b}", l->count, l->balance, padding);
}

static int ledger_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct ledger *l = state;
    mesh_bytes padding = {0};
    (void)self;
    const int error = mesh_match(saved, "{~i, ~i, ~b}", &l->count, &l->balance, &padding);
    l->padding = padding.len;
    return error;
}

const mesh_module ledger_module = {.size = sizeof ledger_module,
                                   .name = "Counter",
                                   .state_size = sizeof(struct ledger),
                                   .handle_call = ledger_call,
                                   .handle_cast = ledger_receive,
                                   .handle_info = ledger_receive,
                                   .snapshot = ledger_snapshot,
                                   .restore = ledger_restore,
                                   .durable = true};
