/* The functions of mesh/trace.h that set the current trace and export spans. They validate their arguments and forward
 * to the runtime and src/trace. */
#include <mesh/trace.h>

#include <stdio.h>

#include "api/check.h"
#include "node/node.h"
#include "runtime/tracing.h"
#include "trace/exporter.h"
#include "trace/traceparent.h"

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
    const struct exporter *exporter = node != NULL && !is_stopped(node) ? node_exporter(node) : NULL;
    return exporter != NULL && trace != NULL && spans_sample(exporter_spans(exporter), trace);
}

static int api_trace_check(const mesh_node *node, const mesh_trace_options *options)
{
    if (is_stopped(node))
        return MESH_ESTOPPED;
    if (node == NULL || options == NULL || options->size != sizeof *options)
        return MESH_EINVAL;
    return node->runtime.simulation != NULL || thread_slot_current() != NULL ? MESH_ECONTEXT : MESH_OK;
}

int mesh_trace_export(mesh_node *node, const mesh_trace_options *options, mesh_reason *why)
{
    mesh_reason reason = {""};
    int rc = api_trace_check(node, options);
    if (rc == MESH_OK)
        rc = node_export(node, options, &reason);
    if (rc != MESH_OK && why != NULL)
        snprintf(why->text, sizeof why->text, "%s", reason.text[0] != '\0' ? reason.text : mesh_strerror(rc));
    return rc;
}

int mesh_trace_stats_read(mesh_node *node, mesh_trace_stats *stats)
{
    if (is_stopped(node))
        return MESH_ESTOPPED;
    if (node == NULL || stats == NULL || stats->size != sizeof *stats)
        return MESH_EINVAL;
    const struct exporter *exporter = node_exporter(node);
    *stats = exporter != NULL ? spans_stats(exporter_spans(exporter)) : (mesh_trace_stats){.size = sizeof *stats};
    return MESH_OK;
}
