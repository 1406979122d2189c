/* The messages of OpenTelemetry's trace service (opentelemetry-proto), in its two encodings. No I/O.
 * otlp.c writes the requests, and otlp_response.c reads the responses. */
#ifndef ACTOR_TRACE_OTLP_H
#define ACTOR_TRACE_OTLP_H

#include <mesh/term.h>

#include "actor/trace/config.h"
#include "actor/trace/spans.h"

/* The origin of the spans. No string is longer than TRACE_ATTRIBUTE_BYTES. */
struct otlp_source {
    const char *node;
    const struct trace_pair *attributes; /* the attributes of the resource */
    size_t attribute_count;
};

/* Append one ExportTraceServiceRequest to out. They may return MESH_ENOMEM. */
int otlp_write_json(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out);
int otlp_write_protobuf(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out);

enum { OTLP_MESSAGE_BYTES = 300 };

/* The partial_success of an ExportTraceServiceResponse. All zero means full success. */
struct otlp_response {
    uint64_t rejected;
    size_t message_len;
    /* The beginning of the collector's message: any bytes, without a terminating NUL. */
    char message[OTLP_MESSAGE_BYTES];
};

/* These read a response of untrusted bytes in linear time. For truncated or malformed JSON, the result is all zero. For
 * such Protocol Buffers, it has the fields that precede the fault. */
struct otlp_response otlp_read_json(mesh_bytes body);
struct otlp_response otlp_read_protobuf(mesh_bytes body);

#endif
