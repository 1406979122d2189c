/* History of a node's statistics: a sample every ten seconds for the last hour, so that a dashboard can show the time
 * before it was opened. mesh_admin:history(Seconds), with 1 to 3600, returns lists of equal length, oldest first:
 *
 *    %{now_ms, at_ms: [...], span_ms: [...], calls: [...], errors: [...], call_p50_ns: [...], call_p99_ns: [...],
 *      handler_p99_ns: [...], processes: [...], memory_bytes: [...], unsaved: [...]}
 *
 * at_ms is Unix time. The next six cover the interval since the previous sample: errors is as in
 * module_stats_total_errors, and percentiles are 0 without calls. The last three are gauges; unsaved counts
 * states that the store has not committed. Later versions may add keys. */
#include "node/assembly/stats_history.h"

#include <pthread.h>
#include <stdlib.h>

#include "actor/durable/durable.h"
#include "actor/inspect/reports.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/histogram.h"
#include "base/util/os/os_usage.h"
#include "store/store.h"

struct stats_sample {
    uint64_t at_ns, span_ms;
    uint64_t calls, errors, call_p50_ns, call_p99_ns, handler_p99_ns;
    uint64_t processes, memory_bytes, unsaved;
};

static const struct {
    const char *key;
    size_t at;
} stats_history_columns[] = {
    {"span_ms", offsetof(struct stats_sample, span_ms)},
    {"calls", offsetof(struct stats_sample, calls)},
    {"errors", offsetof(struct stats_sample, errors)},
    {"call_p50_ns", offsetof(struct stats_sample, call_p50_ns)},
    {"call_p99_ns", offsetof(struct stats_sample, call_p99_ns)},
    {"handler_p99_ns", offsetof(struct stats_sample, handler_p99_ns)},
    {"processes", offsetof(struct stats_sample, processes)},
    {"memory_bytes", offsetof(struct stats_sample, memory_bytes)},
    {"unsaved", offsetof(struct stats_sample, unsaved)},
};

enum { STATS_HISTORY_COLUMN_COUNT = sizeof stats_history_columns / sizeof stats_history_columns[0] };

struct stats_history {
    struct runtime *runtime;
    pthread_mutex_t lock; /* guards the fields below */
    uint64_t last_ns;     /* time of the last sample, or of creation */
    uint64_t calls, errors;
    struct stats_histograms times; /* calls, errors and times are the totals at last_ns */
    size_t count;                  /* the number of samples ever taken; indexes the ring buffer */
    struct stats_sample samples[STATS_HISTORY_SAMPLES];
};

static uint64_t stats_history_read_unsaved(const struct runtime *rt)
{
    struct store_health health = {.waiting = 0};
    if (rt->durable->store != NULL)
        store_read_health(rt->durable->store, &health);
    return health.waiting + atomic_load_explicit(&rt->state->unsaved.count, memory_order_relaxed);
}

/* Turns the cumulative histogram *times into the difference from *last, and updates *last. */
static void stats_history_subtract(struct histogram_snapshot *times, struct histogram_snapshot *last)
{
    times->count = 0;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        times->counts[i] -= last->counts[i];
        last->counts[i] += times->counts[i];
        times->count += times->counts[i];
    }
}

static void stats_history_take(struct stats_history *p, uint64_t now_ns)
{
    struct stats_sample *sample = &p->samples[p->count % STATS_HISTORY_SAMPLES];
    mesh_stats s;
    uint64_t errors;
    if (stats_read(p->runtime, NULL, NULL, &s) != MESH_OK || module_stats_total_errors(p->runtime, &errors) != MESH_OK)
        return;
    struct stats_histograms *times = stats_read_histograms(p->runtime);
    stats_history_subtract(&times->calls, &p->times.calls);
    stats_history_subtract(&times->handlers, &p->times.handlers);
    *sample = (struct stats_sample){.at_ns = now_ns,
                                    .span_ms = (now_ns - p->last_ns) / 1000000,
                                    .calls = s.calls - p->calls,
                                    .errors = errors - p->errors,
                                    .call_p50_ns = histogram_percentile(&times->calls, 50),
                                    .call_p99_ns = histogram_percentile(&times->calls, 99),
                                    .handler_p99_ns = histogram_percentile(&times->handlers, 99),
                                    .processes = s.processes,
                                    .memory_bytes = os_resident_bytes(),
                                    .unsaved = stats_history_read_unsaved(p->runtime)};
    free(times);
    p->calls = s.calls;
    p->errors = errors;
    p->last_ns = now_ns;
    p->count++;
}

static const struct stats_sample *stats_history_at(const struct stats_history *p, size_t number)
{
    return &p->samples[number % STATS_HISTORY_SAMPLES];
}

/* Returns the first sample at or after since_ns, or p->count if there is none. */
static size_t stats_history_find(const struct stats_history *p, uint64_t since_ns)
{
    size_t first = p->count > STATS_HISTORY_SAMPLES ? p->count - STATS_HISTORY_SAMPLES : 0;
    while (first < p->count && stats_history_at(p, first)->at_ns < since_ns)
        first++;
    return first;
}

static int stats_history_put_list(const struct stats_history *p, size_t first, const char *key, size_t at,
                                  uint64_t plus_ms, mesh_buf *out)
{
    int rc = mesh_put_atom(out, mesh_str(key));
    if (first < p->count)
        rc = rc ? rc : mesh_put_list(out, (uint32_t)(p->count - first));
    for (size_t i = first; i < p->count && rc == MESH_OK; i++) {
        const uint64_t number = *(const uint64_t *)((const char *)stats_history_at(p, i) + at);
        rc = mesh_put_uint(out, at == offsetof(struct stats_sample, at_ns) ? number / 1000000 + plus_ms : number);
    }
    return rc ? rc : mesh_put_empty(out);
}

int stats_history_put(struct stats_history *p, uint32_t seconds, mesh_buf *out)
{
    const uint64_t now_ns = clock_now_ns(), before_ns = (uint64_t)seconds * 1000000000;
    const uint64_t plus_ms = clock_wall_ms() - now_ns / 1000000;
    pthread_mutex_lock(&p->lock);
    const size_t first = stats_history_find(p, now_ns > before_ns ? now_ns - before_ns : 0);
    int rc = mesh_put_map(out, 2 + STATS_HISTORY_COLUMN_COUNT);
    rc = rc ? rc : mesh_put_atom(out, mesh_str("now_ms"));
    rc = rc ? rc : mesh_put_uint(out, now_ns / 1000000 + plus_ms);
    rc = rc ? rc : stats_history_put_list(p, first, "at_ms", offsetof(struct stats_sample, at_ns), plus_ms, out);
    for (size_t i = 0; i < STATS_HISTORY_COLUMN_COUNT && rc == MESH_OK; i++)
        rc = stats_history_put_list(p, first, stats_history_columns[i].key, stats_history_columns[i].at, 0, out);
    pthread_mutex_unlock(&p->lock);
    return rc;
}

struct stats_history *stats_history_create(struct runtime *rt)
{
    struct stats_history *p = must_calloc(1, sizeof *p);
    os_usage_prepare();
    p->runtime = rt;
    p->last_ns = clock_now_ns();
    pthread_mutex_init(&p->lock, NULL);
    return p;
}

void stats_history_tick(struct stats_history *p, uint64_t now_ns)
{
    pthread_mutex_lock(&p->lock);
    if (now_ns >= p->last_ns + (uint64_t)(p->count == 0 ? STATS_HISTORY_FIRST_MS : STATS_HISTORY_EVERY_MS) * 1000000)
        stats_history_take(p, now_ns);
    pthread_mutex_unlock(&p->lock);
}

void stats_history_destroy(struct stats_history *p)
{
    pthread_mutex_destroy(&p->lock);
    free(p);
}
