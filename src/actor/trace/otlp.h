/* The messages of OpenTelemetry's trace service (opentelemetry-proto), in its two encodings. No I/O.
 *
 *    otlp.c            what a span says, for both encoders
 *    otlp_json.c       a request in JSON
 *    otlp_protobuf.c   a request in binary Protocol Buffers
 *    otlp_response.c   a response in either */
#ifndef ACTOR_TRACE_OTLP_H
#define ACTOR_TRACE_OTLP_H

#include <mesh/term.h>

#include "actor/trace/pairs.h"
#include "actor/trace/spans.h"

/* Origin of the spans. No string has more than TRACE_ATTRIBUTE_BYTES. */
struct otlp_source {
    const char *node;
    const struct trace_pair *attributes; /* of the resource */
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
    char message[OTLP_MESSAGE_BYTES]; /* its beginning: any bytes, without a NUL */
};

/* Read untrusted bytes in linear time. Of a truncated or malformed body, they return what precedes the fault. */
struct otlp_response otlp_read_json(mesh_bytes body);
struct otlp_response otlp_read_protobuf(mesh_bytes body);

/* ---- For the encoders ---- */

/* The first error is sticky, and stops all output. */
struct otlp_writer {
    mesh_buf *out;
    int rc;
};

static inline void otlp_append(struct otlp_writer *w, const void *data, size_t len)
{
    if (w->rc == MESH_OK)
        w->rc = mesh_buf_append(w->out, data, len);
}

struct otlp_attribute {
    const char *key;
    enum { OTLP_STRING, OTLP_INT, OTLP_TRUE } type;
    mesh_bytes text;
    uint64_t number;
};

enum { OTLP_STATUS_ERROR = 2, OTLP_SPAN_ATTRIBUTES = 10 };

/* The fields of a span that need more than copying. They point into the span and the source. */
struct otlp_span {
    char name[2 * MESH_NAME_SIZE + 16];
    unsigned kind;
    bool has_parent;
    const char *error; /* the message of its status; NULL: it has none */
    size_t attribute_count;
    struct otlp_attribute attributes[OTLP_SPAN_ATTRIBUTES];
};

void otlp_describe(const struct otlp_source *source, const struct span *span, struct otlp_span *out);

#endif
