/* Benchmarks merge and merge_large: the p99 of saved calls while a file store merges its journal, relative to the time
 * between merges.
 *
 * Both come from one open loop. No public function tells when a merge runs, so this reads the engine's own flag. */
#include <stdio.h>
#include <stdlib.h>

#include "conditions.h"
#include "store/file/file.h"
#include "store/front.h"

enum { MERGE_IDS = 200000, MERGE_RATE = 20000, MERGE_RUN_S = 20 };
enum { MERGE_BACKLOG_MS = 200 }; /* calls that leave so soon after a merge may still wait for those that it delayed */

struct merge_watch {
    struct file *file;
    uint64_t until_ns;
    bool *is_during; /* for each call */
};

static void merge_observe(void *arg, size_t call)
{
    struct merge_watch *watch = arg;
    pthread_mutex_lock(&watch->file->lock);
    const bool is_merging = watch->file->busy;
    pthread_mutex_unlock(&watch->file->lock);
    const uint64_t now_ns = bench_now_ns();
    if (is_merging)
        watch->until_ns = now_ns + MERGE_BACKLOG_MS * UINT64_C(1000000);
    watch->is_during[call] = now_ns < watch->until_ns;
}

static double merge_p99_ms(const struct load *load, const struct merge_watch *watch, bool during)
{
    uint64_t *took_ns = bench_calloc(load->count, sizeof *took_ns);
    size_t count = 0;
    for (size_t i = 0; i < load->count; i++)
        if (watch->is_during[i] == during)
            took_ns[count++] = load->calls[i].done_ns - load->calls[i].due_ns;
    if (count == 0)
        bench_die("no call left %s merges", during ? "during" : "between");
    const double p99_ms = (double)bench_percentile(took_ns, count, 0.99) * 1e-6;
    free(took_ns);
    return p99_ms;
}

static void measure_merges(const struct bench_options *options, const char *name, uint32_t ids, int64_t state_bytes)
{
    char row[64];
    static int64_t counts[MERGE_IDS];
    const size_t calls = (size_t)MERGE_RATE * (options->quick ? MERGE_RUN_S / 2 : MERGE_RUN_S);
    struct load_call add = {.op = LEDGER_ADD, .b = state_bytes, .expected = 1};
    struct load load = {0};
    struct bench_store_node b;
    bench_store_node_make(&b, &ledger_module);
    bench_store_node_open(&b);
    load_each(b.node, ids, add);
    while (load.count < calls) {
        add.id = (uint32_t)(load_random() * ids);
        add.expected = 1 + ++counts[add.id];
        load_add(&load, add);
    }
    struct merge_watch watch = {.file = store_of(b.store)->context, .is_during = bench_calloc(calls, sizeof(bool))};
    load_run(b.node, &load, (struct load_options){.rate = MERGE_RATE, .observe = merge_observe, .arg = &watch});
    bench_store_node_close(&b);
    const double during_ms = merge_p99_ms(&load, &watch, true), between_ms = merge_p99_ms(&load, &watch, false);
    if (between_ms > MERGE_BACKLOG_MS)
        bench_skip("this machine does not keep up with the rate of saves even between merges");
    bench_report(name, during_ms / between_ms, "x");
    snprintf(row, sizeof row, "%s_during", name);
    bench_report(row, during_ms, "ms");
    snprintf(row, sizeof row, "%s_between", name);
    bench_report(row, between_ms, "ms");
    free(watch.is_during);
    load_free(&load);
}

void bench_merge(const struct bench_options *options)
{
    measure_merges(options, "merge", MERGE_IDS, 100);
}

void bench_merge_large(const struct bench_options *options)
{
    measure_merges(options, "merge_large", MERGE_IDS / 2, 500);
}
