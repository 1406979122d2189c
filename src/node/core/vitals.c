/* The vitals of a node: see vitals.h. A recent count is the difference from the oldest of a few samples. */
#include "node/core/vitals.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh/admin.h>

#include "actor/fetch/report.h"
#include "actor/inspect/module_stats.h"
#include "actor/trace/exporter.h"
#include "actor/trace/spans.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/os/os_usage.h"
#include "base/util/threads/descriptors.h"
#include "node/core/node.h"
#include "store/store.h"

/* A counter of rare events, and the time of the sample in which it has last risen. */
struct vitals_rare {
    uint64_t count, rose_ns;
};

struct vitals_sample {
    uint64_t at_ns, limits[LIMITS_COUNT];
    struct vitals_rare lost_states, schema_refusals;
    mesh_trace_stats spans;
    mesh_module_stats_list *modules; /* NULL in the sample of the start */
};

struct vitals {
    struct mesh_node *node;
    atomic_bool is_partitioned; /* relaxed */

    pthread_mutex_t samples_lock;                 /* taken before the runtime's locks */
    struct vitals_sample samples[VITALS_SAMPLES]; /* the newest first */

    pthread_mutex_t lock; /* a leaf; guards the fields below */
    size_t loss_count;    /* ever recorded; indexes the ring */
    struct vitals_loss {
        char node[MESH_NAME_SIZE];
        uint32_t creation;
        uint64_t at_ns;
        bool is_back;
    } losses[VITALS_LOSSES];
    struct vitals_report {
        char name[MESH_NAME_SIZE]; /* "": unused */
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
    pthread_mutex_destroy(&v->samples_lock);
    pthread_mutex_destroy(&v->lock);
    free(v);
}

/* ---- Recording ---- */

static struct vitals_rare vitals_follow(struct vitals_rare before, uint64_t count, uint64_t now_ns)
{
    return count > before.count ? (struct vitals_rare){count, now_ns} : before;
}

/* Requires samples_lock. */
static int vitals_read_sample(struct vitals *v, uint64_t now_ns, struct vitals_sample *sample)
{
    struct mesh_node *node = v->node;
    const struct exporter *exporter = node_exporter(node);
    mesh_stats stats;
    const int rc = node_read_stats(node, NULL, NULL, &stats);
    if (rc != MESH_OK)
        return rc;
    *sample = (struct vitals_sample){.at_ns = now_ns};
    sample->lost_states =
        vitals_follow(v->samples[0].lost_states, stats.save_failures + stats.snapshots_dropped, now_ns);
    sample->schema_refusals = vitals_follow(v->samples[0].schema_refusals, stats.schema_refusals, now_ns);
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        sample->limits[limit] = limit_count(node->runtime.limits, limit);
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

void vitals_note_link(struct vitals *v, const char *node)
{
    pthread_mutex_lock(&v->lock);
    for (size_t i = 0; i < v->loss_count && i < VITALS_LOSSES; i++)
        v->losses[i].is_back = v->losses[i].is_back || strcmp(v->losses[i].node, node) == 0;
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

/* The names of a class keep their addresses. The search begins at `hint`, since both lists have the same order. */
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

static int vitals_put_rare(struct vitals_rare rare, uint64_t now_ns, mesh_buf *out)
{
    return mesh_build(out, "%{count: ~u, ago_ms: ~u}", rare.count, duration_ms_between(rare.rose_ns, now_ns));
}

static int vitals_put_records(struct vitals *v, uint64_t now_ns, mesh_buf *losses_out, mesh_buf *reports_out)
{
    LOCAL_ITEMS(losses);
    LOCAL_ITEMS(reports);
    pthread_mutex_lock(&v->lock);
    for (size_t i = 0; i < v->loss_count && i < VITALS_LOSSES; i++) {
        const struct vitals_loss *loss = &v->losses[(v->loss_count - 1 - i) % VITALS_LOSSES];
        ITEMS_ADD(&losses, "%{node: ~s, creation: ~u, ago_ms: ~u, is_back: ~o}", (const char *)loss->node,
                  loss->creation, duration_ms_between(loss->at_ns, now_ns), loss->is_back);
    }
    for (const struct vitals_report *r = v->reports; r < v->reports + MESH_REPORTS_MAX; r++)
        if (r->name[0] != '\0')
            ITEMS_ADD(&reports, "~t", mesh_buf_term(&r->term));
    pthread_mutex_unlock(&v->lock);
    const int rc = items_finish(&losses, losses_out);
    return rc ? rc : items_finish(&reports, reports_out);
}

int vitals_build(struct vitals *v, uint64_t now_ns, mesh_buf *out)
{
    struct store *store = v->node->durable.store;
    struct vitals_sample now = {.modules = NULL};
    LOCAL_BUF(errors);
    LOCAL_BUF(limits);
    LOCAL_BUF(spans);
    LOCAL_BUF(losses);
    LOCAL_BUF(reports);
    LOCAL_BUF(fetches);
    LOCAL_BUF(lost);
    LOCAL_BUF(refusals);
    vitals_tick(v, now_ns);
    pthread_mutex_lock(&v->samples_lock);
    const struct vitals_sample then = v->samples[VITALS_SAMPLES - 1];
    int rc = vitals_read_sample(v, now_ns, &now);
    rc = rc ? rc : vitals_put_errors(&then, &now, &errors);
    pthread_mutex_unlock(&v->samples_lock);
    free(now.modules);
    rc = rc ? rc : vitals_put_limits(&then, &now, &limits);
    rc = rc ? rc
            : mesh_build(&spans, "%{sent: ~u, dropped: ~u}", now.spans.sent - then.spans.sent,
                         now.spans.dropped - then.spans.dropped);
    rc = rc ? rc : vitals_put_rare(now.lost_states, now_ns, &lost);
    rc = rc ? rc : vitals_put_rare(now.schema_refusals, now_ns, &refusals);
    rc = rc ? rc : vitals_put_records(v, now_ns, &losses, &reports);
    rc = rc ? rc : fetch_report_servers(v->node->runtime.fetches.context, now_ns, &fetches);
    return rc ? rc
              : mesh_build(out,
                           "%{span_ms: ~u, errors: ~t, limits: ~t, spans: ~t, "
                           "lost_states: ~t, schema_refusals: ~t, "
                           "memory_bytes: ~u, memory_limit_bytes: ~u, open_files: ~u, max_files: ~u, stopping: ~o, "
                           "left_open: ~o, losses: ~t, partial_partition: ~o, fetches: ~t, reports: ~t}",
                           duration_ms_between(then.at_ns, now_ns), mesh_buf_term(&errors), mesh_buf_term(&limits),
                           mesh_buf_term(&spans), mesh_buf_term(&lost), mesh_buf_term(&refusals), os_resident_bytes(),
                           os_memory_limit(), os_open_files(), descriptors_limit(),
                           state_stop_began_ns(&v->node->runtime) != 0, store != NULL && store_was_left_open(store),
                           mesh_buf_term(&losses), atomic_load_explicit(&v->is_partitioned, memory_order_relaxed),
                           mesh_buf_term(&fetches), mesh_buf_term(&reports));
}
