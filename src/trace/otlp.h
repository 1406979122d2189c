/* Encodes trace spans as an OpenTelemetry ExportTraceServiceRequest in JSON. No I/O. */
#ifndef TRACE_OTLP_H
#define TRACE_OTLP_H

#include <mesh/term.h>

#include "trace/spans.h"

/* Origin of the spans. Each name has at most 255 bytes. */
struct otlp_source {
    const char *service, *node;
};

/* Appends one request body to out. May return MESH_ENOMEM. */
int otlp_write(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out);

#endif
