/* JSON encoder for OpenTelemetry spans (OTLP). As in Protocol Buffers' JSON mapping, 64-bit integers are strings;
 * unlike it, ids are hexadecimal and enums are numbers. */
#include "trace/otlp.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/quote.h"
#include "trace/traceparent.h"

enum { OTLP_NAME_SIZE = 2 * MESH_NAME_SIZE + 8 }; /* a span's name, the longest string */

/* The first error is sticky, and stops all output. */
struct otlp_writer {
    mesh_buf *out;
    int rc;
};

static void otlp_put_bytes(struct otlp_writer *w, mesh_bytes json)
{
    if (w->rc == MESH_OK)
        w->rc = mesh_buf_append(w->out, json.data, json.len);
}

static void otlp_put(struct otlp_writer *w, const char *json)
{
    otlp_put_bytes(w, mesh_str(json));
}

/* The next three functions append the raw JSON `before`, then a value. */
static void otlp_put_text(struct otlp_writer *w, const char *before, mesh_bytes text)
{
    char quoted[QUOTE_JSON_SIZE(OTLP_NAME_SIZE)];
    otlp_put(w, before);
    otlp_put_bytes(w, (mesh_bytes){quoted, quote_json(text, quoted, sizeof quoted)});
}

static void otlp_put_number(struct otlp_writer *w, const char *before, uint64_t number)
{
    char quoted[24];
    snprintf(quoted, sizeof quoted, "\"%" PRIu64 "\"", number);
    otlp_put(w, before);
    otlp_put(w, quoted);
}

static void otlp_put_id(struct otlp_writer *w, const char *before, const uint8_t *id, size_t len)
{
    char digits[32];
    otlp_put_text(w, before, quote_hex(id, len, digits));
}

/* The JSON of an attribute up to its value. Close it with "}}". */
#define OTLP_KEY(key, type) "{\"key\":\"" key "\",\"value\":{\"" type "Value\":"

static void otlp_put_attributes(struct otlp_writer *w, const struct otlp_source *source, const struct span *s)
{
    otlp_put_text(w, ",\"attributes\":[" OTLP_KEY("mesh.capability", "string"), mesh_str(s->capability));
    otlp_put_text(w, "}}," OTLP_KEY("mesh.module", "string"), mesh_str(s->module));
    otlp_put_text(w, "}}," OTLP_KEY("mesh.id", "string"), (mesh_bytes){s->id, s->id_len});
    otlp_put_text(w, "}}," OTLP_KEY("mesh.node", "string"), mesh_str(source->node));
    otlp_put_number(w, "}}," OTLP_KEY("mesh.wait_ns", "int"), s->wait_ns);
    if (s->started)
        otlp_put(w, "}}," OTLP_KEY("mesh.started", "bool") "true");
    if (s->repeat)
        otlp_put(w, "}}," OTLP_KEY("mesh.repeat", "bool") "true");
    if (s->error != MESH_OK)
        otlp_put_text(w, "}}," OTLP_KEY("error.type", "string"), mesh_str(mesh_error_name(s->error)));
    otlp_put(w, "}}]");
}

static void otlp_put_span(struct otlp_writer *w, const struct otlp_source *source, const struct span *s)
{
    static const char *const kinds[] = {[SPAN_CALL] = "call",
                                        [SPAN_CAST] = "cast",
                                        [SPAN_POST] = "post",
                                        [SPAN_REMINDER] = "reminder",
                                        [SPAN_RETURNED] = "returned"};
    char name[OTLP_NAME_SIZE];
    snprintf(name, sizeof name, "%s %s/%s", kinds[s->kind], s->capability, s->module);
    otlp_put_id(w, "{\"traceId\":", s->parent.trace_id, sizeof s->parent.trace_id);
    otlp_put_id(w, ",\"spanId\":", s->span_id, sizeof s->span_id);
    if (traceparent_is_id(s->parent.span_id, sizeof s->parent.span_id))
        otlp_put_id(w, ",\"parentSpanId\":", s->parent.span_id, sizeof s->parent.span_id);
    otlp_put_text(w, ",\"name\":", mesh_str(name));
    otlp_put(w, s->kind == SPAN_CALL ? ",\"kind\":2" : ",\"kind\":5"); /* SPAN_KIND_SERVER, SPAN_KIND_CONSUMER */
    otlp_put_number(w, ",\"startTimeUnixNano\":", s->start_ns);
    otlp_put_number(w, ",\"endTimeUnixNano\":", s->end_ns);
    otlp_put_attributes(w, source, s);
    if (s->error != MESH_OK) {
        const char *message = s->reason[0] != '\0' ? s->reason : mesh_strerror(s->error);
        otlp_put_text(w, ",\"status\":{\"code\":2,\"message\":", mesh_str(message)); /* STATUS_CODE_ERROR */
        otlp_put(w, "}");
    }
    otlp_put(w, "}");
}

int otlp_write(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out)
{
    struct otlp_writer w = {out, MESH_OK};
    otlp_put(&w, "{\"resourceSpans\":[{\"resource\":{\"attributes\":[");
    otlp_put_text(&w, OTLP_KEY("service.name", "string"), mesh_str(source->service));
    otlp_put_text(&w, "}}," OTLP_KEY("service.instance.id", "string"), mesh_str(source->node));
    otlp_put(&w, "}}]},\"scopeSpans\":[{\"scope\":{\"name\":\"mesh\",\"version\":\"" MESH_VERSION "\"},\"spans\":[");
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0)
            otlp_put(&w, ",");
        otlp_put_span(&w, source, &spans[i]);
    }
    otlp_put(&w, "]}]}]}");
    return w.rc;
}
