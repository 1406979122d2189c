/* Span exporter thread. A failed batch is dropped, not retried, and the thread then pauses, so an unavailable collector
 * costs one attempt per delay_ms while new spans queue up. The first failure and the recovery are logged. */
#include "trace/exporter.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/threads.h"
#include "trace/collector.h"
#include "trace/otlp.h"
#include "trace/spans.h"

enum { EXPORTER_WAITING_MAX = 1 << 20, EXPORTER_FLUSH_NS = 2000000000 };

struct exporter {
    /* Immutable. */
    char service[MESH_NAME_SIZE];
    const char *node;
    uint32_t delay_ms;
    struct logger *log;
    struct spans *spans;
    struct collector *collector;
    struct threads thread;

    bool failing; /* the last batch failed; used by the exporter thread only */
};

static void exporter_send(struct exporter *e, const struct span *batch, uint32_t count)
{
    const struct otlp_source source = {.service = e->service, .node = e->node};
    mesh_reason why = {"no memory"};
    mesh_buf body;
    mesh_buf_init(&body);
    const bool sent = otlp_write(&source, batch, count, &body) == MESH_OK &&
                      collector_post(e->collector, mesh_buf_bytes(&body), &why);
    mesh_buf_fini(&body);
    if (!sent && !e->failing)
        log_write(e->log, MESH_LOG_WARN, "span export failed", log_bytes("why", mesh_str(why.text)));
    if (sent && e->failing)
        log_write(e->log, MESH_LOG_INFO, "span export recovered",
                  log_number("dropped", (int64_t)spans_stats(e->spans).dropped));
    e->failing = !sent;
    spans_done(e->spans, count, sent);
}

static void exporter_run(void *arg)
{
    struct exporter *e = arg;
    const struct span *batch;
    uint32_t count;
    while (!collector_is_expired(e->collector) && (count = spans_await(e->spans, e->delay_ms, &batch)) > 0) {
        exporter_send(e, batch, count);
        if (e->failing)
            spans_pause(e->spans, e->delay_ms);
    }
}

/* Applies the defaults and validates. Returns an error text, or NULL. */
static const char *exporter_prepare_options(mesh_trace_options *o)
{
    o->service = o->service != NULL ? o->service : "mesh";
    o->max_waiting = o->max_waiting != 0 ? o->max_waiting : 8192;
    o->delay_ms = o->delay_ms != 0 ? o->delay_ms : 1000;
    o->timeout_ms = o->timeout_ms != 0 ? o->timeout_ms : 10000;
    if (o->service[0] == '\0' || strlen(o->service) >= MESH_NAME_SIZE)
        return "expected 1 to 255 bytes as the name of the service";
    return o->max_waiting > EXPORTER_WAITING_MAX ? "expected at most 1048576 as max_waiting" : NULL;
}

/* Joins the thread and frees e, which may be partly initialized. */
static void exporter_free(struct exporter *e)
{
    if (e->thread.max != 0)
        threads_fini(&e->thread);
    if (e->spans != NULL)
        spans_destroy(e->spans);
    if (e->collector != NULL)
        collector_destroy(e->collector);
    free(e);
}

int exporter_start(const mesh_trace_options *options, const char *node, struct logger *log, struct exporter **exporter,
                   mesh_reason *why)
{
    mesh_trace_options o = *options;
    const char *wrong = exporter_prepare_options(&o);
    if (wrong != NULL) {
        snprintf(why->text, sizeof why->text, "%s", wrong);
        return MESH_EINVAL;
    }
    struct exporter *e = must_calloc(1, sizeof *e);
    *e = (struct exporter){.node = node, .delay_ms = o.delay_ms, .log = log};
    snprintf(e->service, sizeof e->service, "%s", o.service);
    int rc = collector_create(&o, &e->collector, why);
    if (rc == MESH_OK)
        rc = spans_create(o.max_waiting, &e->spans);
    if (rc == MESH_OK) {
        spans_set_rate(e->spans, o.one_in);
        rc = threads_init(&e->thread, &(struct threads_options){.name = "mesh-traces", .max = 1});
    }
    if (rc == MESH_OK)
        rc = threads_run(&e->thread, exporter_run, e);
    if (rc == MESH_OK)
        *exporter = e;
    else
        exporter_free(e);
    return rc;
}

void exporter_stop(struct exporter *exporter)
{
    if (exporter == NULL)
        return;
    collector_set_deadline(exporter->collector, clock_now_ns() + EXPORTER_FLUSH_NS);
    spans_close(exporter->spans);
    exporter_free(exporter);
}

struct spans *exporter_spans(const struct exporter *exporter)
{
    return exporter->spans;
}
