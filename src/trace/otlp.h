/* Spans as a collector of OpenTelemetry takes them: an ExportTraceServiceRequest in JSON. Pure. */
#ifndef TRACE_OTLP_H
#define TRACE_OTLP_H

#include <mesh/term.h>

#include "trace/spans.h"

/* Whose spans they are. Each name has at most 255 bytes. */
struct otlp_source {
    const char *service, *node;
};

/* Appends the body of one request to out. MESH_ENOMEM. */
int otlp_write(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out);

#endif
