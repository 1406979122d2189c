/* The runtime's per-worker counters and latency histograms, and their sums: see stats.h. */
#include "actor/runtime/metrics/stats.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"

/* ---- Counting without a worker ---- */

/* Returns the shared counters of a class, and allocates them on first use. */
static struct class_stats *stats_shared(struct runtime *rt, uint32_t class_index)
{
    struct class_stats *s = atomic_load_explicit(&rt->shared_stats[class_index], memory_order_acquire);
    if (s != NULL)
        return s;
    struct class_stats *fresh = must_calloc(1, sizeof *fresh);
    /* Release: publishes the zeroed counters. */
    if (atomic_compare_exchange_strong_explicit(&rt->shared_stats[class_index], &s, fresh, memory_order_acq_rel,
                                                memory_order_acquire))
        return fresh;
    free(fresh);
    return s;
}

void stats_note_shared(struct runtime *rt, uint32_t class_index, enum counter counter)
{
    atomic_fetch_add_explicit(&stats_shared(rt, class_index)->count[counter], 1, memory_order_relaxed);
}

bool stats_has_counter(int error)
{
    return error == MESH_ETIMEOUT || error == MESH_EBUSY || error == MESH_ECRASHED || error == MESH_EINIT ||
           error == MESH_ELIMIT || error == MESH_ESUSPENDED || error == MESH_EBACKOFF || error == MESH_ECYCLE;
}

int stats_note_refused(struct runtime *rt, struct worker *w, const struct class *class, int error)
{
    const enum counter refusal = stats_has_counter(error) ? COUNT_REFUSED : COUNT_REFUSED_OTHER;
    if (class != NULL)
        stats_note(rt, w, class_index_of(class), error == MESH_EBUSY ? COUNT_BUSY : refusal);
    return error;
}

#define STATS_ERROR_FITS(name, text) &&(int)MESH_##name < MESH_ERROR_SLOTS
_Static_assert(1 MESH_ERRORS(STATS_ERROR_FITS), "error codes are indexes of class_stats.errors");

OFF_PATH int stats_note_error(struct runtime *rt, struct worker *w, const struct class *class, int error)
{
    assert(error != MESH_OK);
    if (class == NULL || error < 0 || error >= MESH_ERROR_SLOTS)
        return error;
    if (class->absent && absent_count_error(rt, class, error))
        return error;
    const uint32_t index = class->absent ? CLASS_UNLISTED : class_index_of(class);
    if (w != NULL)
        path_add(&worker_stats(w, index)->errors[error], 1);
    else
        atomic_fetch_add_explicit(&stats_shared(rt, index)->errors[error], 1, memory_order_relaxed);
    return error;
}

OFF_PATH void stats_note_error_of(struct runtime *rt, struct worker *w, const struct message *m, int error)
{
    stats_note_error(rt, w, m->class != NULL ? m->class : runtime_class_at(rt, m->class_index), error);
}

OFF_PATH uint32_t stats_begin_timed(struct worker *w, struct timing *t)
{
    const bool may_skip = t->streak + 1 >= TIMING_STREAK && w->runtime->simulation == NULL;
    const uint32_t random = may_skip ? handler_sampler_draw(&w->sampler, 2 * TIMING_MEAN_GAP - 1) : 0;
    return timing_begin(t, worker_fresh_clock(w), random);
}

OFF_PATH void stats_time_call(struct worker *w, struct timing *t, uint64_t since_ns)
{
    const uint64_t now_ns = worker_fresh_clock(w), took_ns = now_ns > since_ns ? now_ns - since_ns : 0;
    if (t->skip < 0 && took_ns >= TIMING_EXACT_NS) /* a long call stands for no other call, so the next one is timed */
        t->skip = 0;
    (void)timing_end(t, t->skip < 0 ? stats_begin_timed(w, t) : 0, took_ns);
}

static void stats_raise_max(struct histogram *h, uint64_t ns)
{
    uint64_t max = atomic_load_explicit(&h->max_ns, memory_order_relaxed);
    while (ns > max &&
           !atomic_compare_exchange_weak_explicit(&h->max_ns, &max, ns, memory_order_relaxed, memory_order_relaxed))
        ;
}

void stats_note_call(struct runtime *rt, uint32_t class_index, uint64_t ns)
{
    struct histogram *h = &stats_shared(rt, class_index)->calls.histogram;
    /* histogram_add allows only one writer, but many threads write this histogram. */
    atomic_fetch_add_explicit(&h->counts[histogram_bucket(ns)], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum_ns, ns, memory_order_relaxed);
    stats_raise_max(h, ns);
}

static void stats_move_number(_Atomic uint64_t *from, _Atomic uint64_t *to)
{
    atomic_fetch_add_explicit(to, atomic_exchange_explicit(from, 0, memory_order_relaxed), memory_order_relaxed);
}

static void stats_move_histogram(struct histogram *from, struct histogram *to)
{
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        stats_move_number(&from->counts[i], &to->counts[i]);
    stats_move_number(&from->sum_ns, &to->sum_ns);
    stats_raise_max(to, atomic_exchange_explicit(&from->max_ns, 0, memory_order_relaxed));
}

static void stats_move_set(struct class_stats *from, struct class_stats *to)
{
    if (from == NULL)
        return;
    for (size_t i = 0; i < COUNTERS; i++)
        stats_move_number(&from->count[i], &to->count[i]);
    for (size_t i = 0; i < MESH_ERROR_SLOTS; i++)
        stats_move_number(&from->errors[i], &to->errors[i]);
    stats_move_histogram(&from->handlers.histogram, &to->handlers.histogram);
    stats_move_histogram(&from->calls.histogram, &to->calls.histogram);
}

void stats_move(struct runtime *rt, uint32_t from, uint32_t to)
{
    struct class_stats *sum = stats_shared(rt, to);
    stats_move_set(atomic_load_explicit(&rt->shared_stats[from], memory_order_acquire), sum);
    for (uint32_t i = 0; i < rt->worker_count; i++)
        stats_move_set(atomic_load_explicit(&rt->workers[i].stats[from], memory_order_acquire), sum);
}

void stats_fini(struct runtime *rt)
{
    for (uint32_t i = 0; i < CLASS_INDEXES; i++)
        free(atomic_load_explicit(&rt->shared_stats[i], memory_order_relaxed));
    free(rt->shared_stats);
}

/* ---- Totals since the start ---- */

struct stats_sums {
    uint64_t count[COUNTERS];
    struct histogram_snapshot handler_ns;
    struct histogram_snapshot call_ns;
    uint64_t errors[MESH_ERROR_SLOTS];
};

static void stats_add(struct stats_sums *sums, struct class_stats *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < COUNTERS; i++)
        sums->count[i] += atomic_load_explicit(&s->count[i], memory_order_relaxed);
    for (size_t i = 0; i < MESH_ERROR_SLOTS; i++)
        sums->errors[i] += atomic_load_explicit(&s->errors[i], memory_order_relaxed);
    histogram_merge(&sums->handler_ns, &s->handlers.histogram);
    histogram_merge(&sums->call_ns, &s->calls.histogram);
}

static void stats_add_class(struct runtime *rt, void *context, uint32_t index)
{
    struct stats_sums *sums = context;
    stats_add(sums, atomic_load_explicit(&rt->shared_stats[index], memory_order_acquire));
    for (uint32_t i = 0; i < rt->worker_count; i++)
        stats_add(sums, atomic_load_explicit(&rt->workers[i].stats[index], memory_order_acquire));
}

static void stats_write_latencies(const struct stats_sums *sums, mesh_stats *out)
{
    const struct histogram_snapshot *handler = &sums->handler_ns, *call = &sums->call_ns;
    out->handler_p50_ns = histogram_percentile(handler, 50);
    out->handler_p90_ns = histogram_percentile(handler, 90);
    out->handler_p99_ns = histogram_percentile(handler, 99);
    out->handler_p999_ns = histogram_percentile(handler, 99.9);
    out->handler_max_ns = handler->max_ns;
    out->call_p50_ns = histogram_percentile(call, 50);
    out->call_p90_ns = histogram_percentile(call, 90);
    out->call_p99_ns = histogram_percentile(call, 99);
    out->call_p999_ns = histogram_percentile(call, 99.9);
    out->call_max_ns = call->max_ns;
}

/* ---- Current values ---- */

static void stats_add_capability(struct capability *cap, const struct module *module, mesh_stats *out)
{
    for (uint32_t shard = 0; shard < cap->shards; shard++) {
        struct local_shard *local = shard_lock(cap, shard);
        if (module == NULL) {
            out->processes += local->count;
            out->shards += local->count > 0;
        } else {
            for (uint32_t i = 0; i < local->count; i++)
                out->processes += local->actors[i]->class->module == module;
        }
        spin_unlock(&local->lock);
    }
}

static void stats_read_now(struct runtime *rt, struct capability *only, const struct module *module, mesh_stats *out)
{
    struct capability *cap = only != NULL ? only : rt->capabilities;
    for (; cap != NULL; cap = only != NULL ? NULL : cap->next)
        stats_add_capability(cap, module, out);
    if (only != NULL || module != NULL)
        return;
    out->processes = runtime_live(rt);
    out->stuck_handlers = atomic_load_explicit(&rt->watchdog.stuck, memory_order_relaxed);
    for (uint32_t i = 0; i < rt->worker_count; i++)
        out->suspended += atomic_load_explicit(&rt->workers[i].suspended, memory_order_relaxed);
}

/* Selects classes by capability and module. A NULL member matches all. */
struct stats_filter {
    struct capability *cap;
    const struct module *mod;
};

static int stats_resolve_filter(struct runtime *rt, const char *capability, const char *module, struct stats_filter *q)
{
    q->cap = capability != NULL ? runtime_capability(rt, capability) : NULL;
    q->mod = module != NULL ? runtime_module(rt, module) : NULL;
    if (capability != NULL && q->cap == NULL)
        return MESH_ENOCAPABILITY;
    return module != NULL && q->mod == NULL ? MESH_ENOMODULE : MESH_OK;
}

/* Sums the statistics of the matching classes. The caller frees the result, which is too big for a handler's stack. */
static struct stats_sums *stats_sum(struct runtime *rt, const struct stats_filter *q)
{
    struct stats_sums *sums = must_calloc(1, sizeof *sums);
    pthread_mutex_lock(&rt->lock); /* the lock keeps counts from moving to CLASS_UNLISTED meanwhile */
    const uint32_t classes = atomic_load_explicit(&rt->class_count, memory_order_relaxed);
    for (uint32_t i = 0; i < classes; i++) {
        const struct class *c = runtime_class_at(rt, i);
        if (c != NULL && (q->cap == NULL || c->capability == q->cap) && (q->mod == NULL || c->module == q->mod))
            stats_add_class(rt, sums, i);
    }
    absent_each_index(rt, q->cap != NULL ? q->cap->name : NULL, q->mod, stats_add_class, sums);
    pthread_mutex_unlock(&rt->lock);
    return sums;
}

struct stats_histograms *stats_read_histograms(struct runtime *rt)
{
    struct stats_sums *sums = stats_sum(rt, &(struct stats_filter){.cap = NULL});
    struct stats_histograms *h = must_calloc(1, sizeof *h);
    h->handlers = sums->handler_ns;
    h->calls = sums->call_ns;
    free(sums);
    return h;
}

uint64_t stats_read_counted_errors(struct runtime *rt)
{
    struct stats_sums *sums = stats_sum(rt, &(struct stats_filter){.cap = NULL});
    const uint64_t total =
        sums->count[COUNT_TIMEOUTS] + sums->count[COUNT_BUSY] + sums->count[COUNT_REFUSED] + sums->count[COUNT_CRASHES];
    free(sums);
    return total;
}

/* Like stats_sum, for a capability that only other nodes have. NULL: this node never called it. */
static struct stats_sums *stats_sum_absent(struct runtime *rt, const char *capability)
{
    struct stats_sums *sums = must_calloc(1, sizeof *sums);
    if (absent_each_index(rt, capability, NULL, stats_add_class, sums) > 0)
        return sums;
    free(sums);
    return NULL;
}

/* The counts are exact, because the bounds of mesh_times are also boundaries of the histogram's buckets. */
static void stats_write_times(const struct histogram_snapshot *s, mesh_times *out)
{
    *out = (mesh_times){.count = s->count, .sum_ns = s->sum_ns};
    for (unsigned i = 0; i < MESH_TIMES_BOUNDS; i++)
        for (size_t b = 0; b < HISTOGRAM_BUCKETS && histogram_floor_ns(b) < mesh_times_bound_ns(i); b++)
            out->under[i] += s->counts[b];
}

void stats_read_class(struct runtime *rt, uint32_t index, mesh_module_stats *out)
{
    struct stats_sums *sums = must_calloc(1, sizeof *sums);
    stats_add_class(rt, sums, index);
    *out = (mesh_module_stats){.calls = sums->count[COUNT_CALLS],
                               .casts = sums->count[COUNT_CASTS],
                               .infos = sums->count[COUNT_INFOS],
                               .crashes = sums->count[COUNT_CRASHES],
                               .dropped = sums->count[COUNT_DROPPED],
                               .failed_attempts = sums->count[COUNT_FAILED_ATTEMPTS]};
    stats_write_times(&sums->handler_ns, &out->handlers);
    memcpy(out->errors, sums->errors, sizeof out->errors);
    free(sums);
}

int stats_read_times(struct runtime *rt, const char *capability, const char *module, mesh_times *handlers,
                     mesh_times *calls)
{
    struct stats_filter q;
    const int rc = stats_resolve_filter(rt, capability, module, &q);
    struct stats_sums *sums = rc == MESH_OK ? stats_sum(rt, &q) : NULL;
    if (rc == MESH_ENOCAPABILITY && module == NULL)
        sums = stats_sum_absent(rt, capability);
    if (sums == NULL)
        return rc;
    stats_write_times(&sums->handler_ns, handlers);
    stats_write_times(&sums->call_ns, calls);
    free(sums);
    return MESH_OK;
}

int stats_read(struct runtime *rt, const char *capability, const char *module, mesh_stats *stats)
{
    struct stats_filter q;
    const int rc = stats_resolve_filter(rt, capability, module, &q);
    if (rc != MESH_OK)
        return rc;
    struct stats_sums *sums = stats_sum(rt, &q);
    mesh_stats out = {.size = stats->size};
#define STATS_WRITE(counter, field, ...) out.field = sums->count[counter];
    STAT_LIST(STATS_WRITE, STAT_IGNORE)
#undef STATS_WRITE
    out.refused += sums->count[COUNT_REFUSED_OTHER];
    stats_write_latencies(sums, &out);
    free(sums);
    if (q.cap == NULL && q.mod == NULL)
        out.stuck = atomic_load_explicit(&rt->stuck, memory_order_relaxed); /* tasks belong to no class */
    stats_read_now(rt, q.cap, q.mod, &out);
    *stats = out;
    return MESH_OK;
}
