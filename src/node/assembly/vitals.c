/* Data on a node's recent trouble: see vitals.h. A recent count is the difference from the oldest kept sample. */
#include "node/assembly/vitals.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh/admin.h>

#include "actor/fetch/report.h"
#include "actor/inspect/reports.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/discard.h"
#include "actor/trace/exporter.h"
#include "actor/trace/spans.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/log/log_tail.h"
#include "base/util/os/os_usage.h"
#include "base/util/siphash.h"
#include "base/util/threads/descriptors.h"
#include "node/assembly/node.h"
#include "store/store.h"

/* A counter of rare events, and the time of the sample in which it has last risen. */
struct vitals_rare {
    uint64_t count, rose_ns;
};

struct vitals_sample {
    uint64_t at_ns, limits[LIMITS_COUNT];
    struct vitals_rare lost_states, schema_refusals;
    struct vitals_rare discards[(size_t)DISCARD_KINDS * DISCARD_CAUSES]; /* indexed as in discard_read */
    uint64_t calls, slow_calls, commits, commit_ns;
    mesh_trace_stats spans;
    mesh_module_stats_list *modules; /* NULL in the initial sample, taken at the node's start */
};

struct vitals {
    struct mesh_node *node;
    atomic_bool is_partitioned; /* relaxed, since it publishes no other data */

    pthread_mutex_t samples_lock;                 /* taken before the runtime's locks */
    struct vitals_sample samples[VITALS_SAMPLES]; /* the newest first */

    pthread_mutex_t lock; /* a leaf lock; guards the fields below */
    size_t loss_count;    /* the number of lost peers ever recorded; indexes the ring buffer */
    struct vitals_loss {
        char node[MESH_NAME_SIZE];
        uint32_t creation;
        uint64_t at_ns;
        bool is_back, has_survived;
    } losses[VITALS_LOSSES];
    mesh_buf missing, apart; /* the reply's lists `missing` and `apart`; either buffer may be empty */
    struct vitals_report {
        char name[MESH_NAME_SIZE]; /* "" if the entry is unused */
        mesh_buf term;
    } reports[MESH_REPORTS_MAX];
};

struct vitals *vitals_create(struct mesh_node *node)
{
    struct vitals *v = must_calloc(1, sizeof *v);
    v->node = node;
    pthread_mutex_init(&v->samples_lock, NULL);
    pthread_mutex_init(&v->lock, NULL);
    for (size_t i = 0; i < VITALS_SAMPLES; i++)
        v->samples[i].at_ns = clock_now_ns();
    mesh_buf_init(&v->missing);
    mesh_buf_init(&v->apart);
    for (size_t i = 0; i < MESH_REPORTS_MAX; i++)
        mesh_buf_init(&v->reports[i].term);
    return v;
}

void vitals_destroy(struct vitals *v)
{
    for (size_t i = 0; i < VITALS_SAMPLES; i++)
        free(v->samples[i].modules);
    for (size_t i = 0; i < MESH_REPORTS_MAX; i++)
        mesh_buf_fini(&v->reports[i].term);
    mesh_buf_fini(&v->missing);
    mesh_buf_fini(&v->apart);
    pthread_mutex_destroy(&v->samples_lock);
    pthread_mutex_destroy(&v->lock);
    free(v);
}

/* ---- Recording ---- */

static struct vitals_rare vitals_follow(struct vitals_rare before, uint64_t count, uint64_t now_ns)
{
    return count > before.count ? (struct vitals_rare){count, now_ns} : before;
}

static void vitals_read_times(struct mesh_node *node, struct vitals_sample *sample)
{
    struct stats_histograms *times = stats_read_histograms(&node->runtime);
    struct store_health health = {0};
    sample->calls = times->calls.count;
    for (size_t i = histogram_bucket(VITALS_SLOW_CALL_NS); i < HISTOGRAM_BUCKETS; i++)
        sample->slow_calls += times->calls.counts[i];
    free(times);
    if (node->durable.store != NULL)
        state_read_health(&node->runtime, node->durable.store, &health);
    sample->commits = health.commit_times.count;
    sample->commit_ns = health.commit_times.sum_ns;
}

/* Reads the node's current counters into *sample. The caller holds samples_lock. */
static int vitals_read_sample(struct vitals *v, uint64_t now_ns, struct vitals_sample *sample)
{
    struct mesh_node *node = v->node;
    const struct exporter *exporter = node_exporter(node);
    mesh_stats stats;
    mesh_discard d;
    const int rc = node_read_stats(node, NULL, NULL, &stats);
    if (rc != MESH_OK)
        return rc;
    *sample = (struct vitals_sample){.at_ns = now_ns};
    sample->lost_states = vitals_follow(v->samples[0].lost_states, stats.save_failures, now_ns);
    sample->schema_refusals = vitals_follow(v->samples[0].schema_refusals, stats.schema_refusals, now_ns);
    for (size_t i = 0; discard_read(&node->runtime, i, &d); i++)
        sample->discards[i] = vitals_follow(v->samples[0].discards[i], d.count, now_ns);
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        sample->limits[limit] = limit_count(node->runtime.limits, limit);
    vitals_read_times(node, sample);
    if (exporter != NULL)
        sample->spans = spans_stats(exporter_spans(exporter));
    return module_stats_list(&node->runtime, &sample->modules);
}

void vitals_tick(struct vitals *v, uint64_t now_ns)
{
    struct vitals_sample sample;
    pthread_mutex_lock(&v->samples_lock);
    if (now_ns >= v->samples[0].at_ns + VITALS_EVERY_MS * NS_PER_MS &&
        vitals_read_sample(v, now_ns, &sample) == MESH_OK) {
        free(v->samples[VITALS_SAMPLES - 1].modules);
        memmove(v->samples + 1, v->samples, sizeof v->samples - sizeof sample);
        v->samples[0] = sample;
    }
    pthread_mutex_unlock(&v->samples_lock);
}

void vitals_note_loss(struct vitals *v, const char *node, uint32_t creation)
{
    pthread_mutex_lock(&v->lock);
    struct vitals_loss *loss = &v->losses[v->loss_count++ % VITALS_LOSSES];
    *loss = (struct vitals_loss){.creation = creation, .at_ns = clock_now_ns()};
    snprintf(loss->node, sizeof loss->node, "%s", node);
    pthread_mutex_unlock(&v->lock);
}

void vitals_note_link(struct vitals *v, const char *node, uint32_t creation)
{
    pthread_mutex_lock(&v->lock);
    for (size_t i = 0; i < v->loss_count && i < VITALS_LOSSES; i++) {
        struct vitals_loss *loss = &v->losses[i];
        if (!loss->is_back && strcmp(loss->node, node) == 0) {
            loss->is_back = true;
            loss->has_survived = loss->creation == creation;
        }
    }
    pthread_mutex_unlock(&v->lock);
}

void vitals_note_separation(struct vitals *v, mesh_term missing, mesh_term apart)
{
    pthread_mutex_lock(&v->lock);
    mesh_buf_clear(&v->missing);
    mesh_buf_clear(&v->apart);
    (void)mesh_put_term(&v->missing, missing); /* if out of memory, a list is empty until the next call */
    (void)mesh_put_term(&v->apart, apart);
    pthread_mutex_unlock(&v->lock);
}

void vitals_note_partition(struct vitals *v, bool is_partial)
{
    atomic_store_explicit(&v->is_partitioned, is_partial, memory_order_relaxed);
}

int vitals_set_report(struct vitals *v, const char *name, mesh_term report)
{
    struct vitals_report *at = NULL;
    pthread_mutex_lock(&v->lock);
    for (struct vitals_report *r = v->reports; r < v->reports + MESH_REPORTS_MAX; r++)
        if (strcmp(r->name, name) == 0 || (at == NULL && r->name[0] == '\0'))
            at = r;
    int rc = at == NULL && report.len > 0 ? limit_refuse(v->node->runtime.limits, LIMIT_REPORTS, MESH_ELIMIT) : MESH_OK;
    if (at != NULL) {
        mesh_buf_clear(&at->term);
        rc = report.len > 0 ? mesh_put_term(&at->term, report) : MESH_OK;
        snprintf(at->name, sizeof at->name, "%s", at->term.len > 0 ? name : "");
    }
    pthread_mutex_unlock(&v->lock);
    return rc;
}

/* ---- The reply ---- */

/* Returns a class's error count in an earlier list. Names are compared by address; the search starts at *hint. */
static uint64_t vitals_errors_before(const mesh_module_stats_list *then, const mesh_module_stats *s, int error,
                                     size_t *hint)
{
    for (size_t i = 0; then != NULL && i < then->count; i++, *hint = (*hint + 1) % then->count)
        if (then->entry[*hint].capability == s->capability && then->entry[*hint].module == s->module)
            return then->entry[*hint].errors[error];
    return 0;
}

static int vitals_put_errors(const struct vitals_sample *then, const struct vitals_sample *now, mesh_buf *out)
{
    size_t hint = 0;
    LOCAL_ITEMS(items);
    for (const mesh_module_stats *s = now->modules->entry; s < now->modules->entry + now->modules->count; s++)
        for (int error = 1; error < MESH_ERROR_SLOTS; error++) {
            const uint64_t before = s->errors[error] > 0 ? vitals_errors_before(then->modules, s, error, &hint) : 0;
            if (s->errors[error] > before)
                ITEMS_ADD(&items, "%{capability: ~s, module: ~s, error: ~a, count: ~u}",
                          s->capability != NULL ? s->capability : "", s->module != NULL ? s->module : "",
                          mesh_error_name(error), s->errors[error] - before);
        }
    return items_finish(&items, out);
}

static int vitals_put_limits(const struct vitals_sample *then, const struct vitals_sample *now, mesh_buf *out)
{
    LOCAL_ITEMS(items);
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        if (now->limits[limit] > then->limits[limit])
            ITEMS_ADD(&items, "%{limit: ~s, count: ~u}", limit_name(limit), now->limits[limit] - then->limits[limit]);
    return items_finish(&items, out);
}

static int vitals_put_lost_data(const struct runtime *rt, const struct vitals_sample *now, mesh_buf *out)
{
    mesh_discard d;
    LOCAL_ITEMS(items);
    for (size_t i = 0; discard_read(rt, i, &d); i++)
        if (d.is_loss && now->discards[i].count > 0)
            ITEMS_ADD(&items, "%{kind: ~s, cause: ~s, count: ~u, ago_ms: ~u}", d.kind, d.cause, now->discards[i].count,
                      duration_ms_between(now->discards[i].rose_ns, now->at_ns));
    return items_finish(&items, out);
}

/* Returns how much a total has risen, or 0: a total can fall, since it no longer includes the counters of a removed
 * capability. */
static uint64_t vitals_increase(uint64_t then, uint64_t now)
{
    return now > then ? now - then : 0;
}

/* Appends the list of lost peers, newest first. The caller holds v->lock, as for vitals_put_reports. */
static int vitals_put_losses(const struct vitals *v, uint64_t now_ns, mesh_buf *out)
{
    LOCAL_ITEMS(losses);
    for (size_t i = 0; i < v->loss_count && i < VITALS_LOSSES; i++) {
        const struct vitals_loss *loss = &v->losses[(v->loss_count - 1 - i) % VITALS_LOSSES];
        ITEMS_ADD(&losses, "%{node: ~s, creation: ~u, ago_ms: ~u, is_back: ~o, has_survived: ~o}",
                  (const char *)loss->node, loss->creation, duration_ms_between(loss->at_ns, now_ns), loss->is_back,
                  loss->has_survived);
    }
    return items_finish(&losses, out);
}

static int vitals_put_reports(const struct vitals *v, mesh_buf *out)
{
    LOCAL_ITEMS(reports);
    for (const struct vitals_report *r = v->reports; r < v->reports + MESH_REPORTS_MAX; r++)
        if (r->name[0] != '\0')
            ITEMS_ADD(&reports, "~t", mesh_buf_term(&r->term));
    return items_finish(&reports, out);
}

/* The latest line of each warning and error in the log's tail. A first pass finds them, and a second copies them. */
struct vitals_logged {
    struct {
        uint64_t message_hash, number;
    } latest[2 * LOG_TAIL_LINES];
    size_t count;
    struct item_list *lines; /* NULL in the first pass */
};

static void vitals_on_line(void *context, const struct log_tail_line *line)
{
    struct vitals_logged *logged = context;
    if (line->level > MESH_LOG_WARN)
        return;
    const uint64_t hash = siphash13((struct siphash_key){0, 0}, line->message.data, line->message.len);
    size_t i = 0;
    while (i < logged->count && logged->latest[i].message_hash != hash)
        i++;
    if (logged->lines == NULL) {
        logged->count += i == logged->count;
        logged->latest[i].message_hash = hash;
        logged->latest[i].number = line->number;
    } else if (i < logged->count && line->number == logged->latest[i].number) {
        ITEMS_ADD(logged->lines, "%{number: ~u, message: ~b, fields: ~b}", line->number, line->message, line->fields);
    }
}

static int vitals_put_logged(struct log_tail *tail, mesh_buf *out)
{
    struct vitals_logged logged = {.count = 0};
    LOCAL_ITEMS(lines);
    log_tail_each(tail, 0, vitals_on_line, &logged);
    logged.lines = &lines;
    log_tail_each(tail, 0, vitals_on_line, &logged);
    return items_finish(&lines, out);
}

/* Each of these macros appends a key and its value to `out`, unless `rc` has an error. */
#define VITALS_PUT(key, put_value) (rc = rc ? rc : mesh_put_atom(out, mesh_str(key)), rc = rc ? rc : (put_value))
#define VITALS_BUILD(key, ...)                                                                                         \
    (mesh_buf_clear(&value), rc = rc ? rc : mesh_build(&value, __VA_ARGS__),                                           \
     VITALS_PUT(key, mesh_put_term(out, mesh_buf_term(&value))))

enum { VITALS_RECENT_KEYS = 9, VITALS_CURRENT_KEYS = 13 };

/* Appends the keys that compare samples. Requires samples_lock. */
static int vitals_put_recent(struct vitals *v, uint64_t now_ns, mesh_buf *out)
{
    const struct vitals_sample *then = &v->samples[VITALS_SAMPLES - 1];
    struct vitals_sample now = {.modules = NULL};
    LOCAL_BUF(value);
    int rc = vitals_read_sample(v, now_ns, &now);
    VITALS_PUT("span_ms", mesh_put_uint(out, duration_ms_between(then->at_ns, now_ns)));
    VITALS_PUT("errors", vitals_put_errors(then, &now, out));
    VITALS_PUT("limits", vitals_put_limits(then, &now, out));
    VITALS_BUILD("spans", "%{sent: ~u, dropped: ~u}", now.spans.sent - then->spans.sent,
                 now.spans.dropped - then->spans.dropped);
    VITALS_BUILD("calls", "%{count: ~u, slow: ~u}", vitals_increase(then->calls, now.calls),
                 vitals_increase(then->slow_calls, now.slow_calls));
    VITALS_BUILD("commits", "%{count: ~u, sum_ms: ~u}", now.commits - then->commits,
                 duration_ms_between(then->commit_ns, now.commit_ns));
    VITALS_BUILD("lost_states", "%{count: ~u, ago_ms: ~u}", now.lost_states.count,
                 duration_ms_between(now.lost_states.rose_ns, now_ns));
    VITALS_BUILD("schema_refusals", "%{count: ~u, ago_ms: ~u}", now.schema_refusals.count,
                 duration_ms_between(now.schema_refusals.rose_ns, now_ns));
    VITALS_PUT("lost_data", vitals_put_lost_data(&v->node->runtime, &now, out));
    free(now.modules);
    return rc;
}

static int vitals_put_current(struct vitals *v, uint64_t now_ns, mesh_buf *out)
{
    struct runtime *rt = &v->node->runtime;
    struct store *store = v->node->durable.store;
    int rc = MESH_OK;
    VITALS_PUT("memory_bytes", mesh_put_uint(out, os_resident_bytes()));
    VITALS_PUT("memory_limit_bytes", mesh_put_uint(out, os_memory_limit()));
    VITALS_PUT("open_files", mesh_put_uint(out, os_open_files()));
    VITALS_PUT("max_files", mesh_put_uint(out, descriptors_limit()));
    VITALS_PUT("stopping", mesh_put_bool(out, state_stop_began_ns(rt) != 0));
    VITALS_PUT("left_open", mesh_put_bool(out, store != NULL && store_was_left_open(store)));
    VITALS_PUT("partial_partition", mesh_put_bool(out, atomic_load_explicit(&v->is_partitioned, memory_order_relaxed)));
    VITALS_PUT("fetches", fetch_report_servers(rt->fetches.context, now_ns, out));
    VITALS_PUT("logged", vitals_put_logged(rt->log.tail, out));
    pthread_mutex_lock(&v->lock);
    VITALS_PUT("losses", vitals_put_losses(v, now_ns, out));
    VITALS_PUT("missing", mesh_put_term(out, v->missing.len > 0 ? mesh_buf_term(&v->missing) : mesh_constant("[]")));
    VITALS_PUT("apart", mesh_put_term(out, v->apart.len > 0 ? mesh_buf_term(&v->apart) : mesh_constant("[]")));
    VITALS_PUT("reports", vitals_put_reports(v, out));
    pthread_mutex_unlock(&v->lock);
    return rc;
}

int vitals_build(struct vitals *v, uint64_t now_ns, mesh_buf *out)
{
    int rc = mesh_put_map(out, VITALS_RECENT_KEYS + VITALS_CURRENT_KEYS);
    vitals_tick(v, now_ns);
    pthread_mutex_lock(&v->samples_lock);
    rc = rc ? rc : vitals_put_recent(v, now_ns, out);
    pthread_mutex_unlock(&v->samples_lock);
    return rc ? rc : vitals_put_current(v, now_ns, out);
}
