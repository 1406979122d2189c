/* The functions of mesh/trace.h that set the current trace and export spans. They validate their arguments and forward
 * to the runtime and src/actor/trace. */
#include <mesh/trace.h>

#include <string.h>

#include "actor/runtime/metrics/tracing.h"
#include "actor/trace/config.h"
#include "actor/trace/exporter.h"
#include "base/term/traceparent.h"
#include "base/util/reason.h"
#include "node/api/check.h"
#include "node/assembly/node.h"

void mesh_trace_set(const mesh_trace *trace)
{
    tracing_set_here(trace != NULL && traceparent_is_id(trace->trace_id, sizeof trace->trace_id) ? trace : NULL);
}

bool mesh_trace_get(mesh_trace *trace)
{
    const mesh_trace *here = tracing_here();
    if (here == NULL || trace == NULL)
        return false;
    *trace = *here;
    return true;
}

bool mesh_trace_sample(mesh_node *node, mesh_trace *trace)
{
    const struct exporter *exporter = is_live(node) ? node_exporter(node) : NULL;
    return exporter != NULL && trace != NULL && spans_sample(exporter_spans(exporter), trace);
}

static bool api_trace_check_options(const mesh_trace_options *options, mesh_reason *reason)
{
    return options != NULL &&
           (options->size == sizeof *options || reason_fail(reason, REASON_WRONG_SIZE(mesh_trace_options)));
}

static int api_trace_explain(int rc, const mesh_reason *reason, mesh_reason *why)
{
    if (rc != MESH_OK && why != NULL)
        reason_fail(why, "%s", reason->text[0] != '\0' ? reason->text : mesh_strerror(rc));
    return rc;
}

static int api_trace_export(mesh_node *node, const mesh_trace_options *options, mesh_reason *reason)
{
    if (!is_live(node) || !api_trace_check_options(options, reason))
        return check_error(node);
    if (node->runtime.simulation != NULL || thread_slot_current() != NULL)
        return MESH_ECONTEXT;
    return node_export(node, options, reason);
}

int mesh_trace_export(mesh_node *node, const mesh_trace_options *options, mesh_reason *why)
{
    mesh_reason reason = {""};
    return api_trace_explain(api_trace_export(node, options, &reason), &reason, why);
}

struct api_trace_lines {
    mesh_buf *text;
    int rc;
};

static void api_trace_add_line(void *context, const char *variable, const char *why)
{
    struct api_trace_lines *lines = context;
    const char *const parts[] = {variable, ": ", why, "\n"};
    for (size_t i = 0; i < sizeof parts / sizeof *parts && lines->rc == MESH_OK; i++)
        lines->rc = mesh_buf_append(lines->text, parts[i], strlen(parts[i]));
}

int mesh_trace_check(const mesh_trace_options *options, mesh_buf *warnings, mesh_reason *why)
{
    struct api_trace_lines lines = {warnings, MESH_OK};
    struct trace_config config;
    mesh_reason reason = {""};
    if (warnings == NULL || !api_trace_check_options(options, &reason))
        return api_trace_explain(MESH_EINVAL, &reason, why);
    const int rc =
        trace_config_read(options, "", &(struct trace_warnings){api_trace_add_line, &lines}, &config, &reason);
    trace_config_fini(&config);
    return api_trace_explain(rc != MESH_OK ? rc : lines.rc, &reason, why);
}

int mesh_trace_stats_read(mesh_node *node, mesh_trace_stats *stats)
{
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    const struct exporter *exporter = node_exporter(node);
    *stats = exporter != NULL ? spans_stats(exporter_spans(exporter)) : (mesh_trace_stats){0};
    stats->size = sizeof *stats;
    return MESH_OK;
}
