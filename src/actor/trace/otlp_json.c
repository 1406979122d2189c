/* JSON encoder for OpenTelemetry spans (OTLP). As in Protocol Buffers' JSON mapping, 64-bit integers are strings;
 * unlike it, ids are hexadecimal and enums are numbers. It writes the text directly, since building a term for JSON_PUT
 * takes three times as long. */
#include <inttypes.h>
#include <mesh/version.h>
#include <stdio.h>
#include <string.h>

#include "actor/trace/config.h"
#include "actor/trace/otlp.h"
#include "base/util/quote.h"

static void otlp_put(struct otlp_writer *w, const char *json)
{
    otlp_append(w, json, strlen(json));
}

/* The next three functions append the raw JSON `before`, then a value. */
static void otlp_put_text(struct otlp_writer *w, const char *before, mesh_bytes text)
{
    char quoted[QUOTE_JSON_SIZE(TRACE_ATTRIBUTE_BYTES)];
    otlp_put(w, before);
    otlp_append(w, quoted, quote_json(text, quoted, sizeof quoted));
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

static void otlp_put_attribute(struct otlp_writer *w, size_t index, const struct otlp_attribute *a)
{
    otlp_put_text(w, index > 0 ? ",{\"key\":" : "{\"key\":", mesh_str(a->key));
    if (a->type == OTLP_STRING)
        otlp_put_text(w, ",\"value\":{\"stringValue\":", a->text);
    else if (a->type == OTLP_INT)
        otlp_put_number(w, ",\"value\":{\"intValue\":", a->number);
    else
        otlp_put(w, ",\"value\":{\"boolValue\":true");
    otlp_put(w, "}}");
}

static void otlp_put_span(struct otlp_writer *w, const struct otlp_source *source, const struct span *s)
{
    struct otlp_span d;
    char kind[24];
    otlp_describe(source, s, &d);
    otlp_put_id(w, "{\"traceId\":", s->parent.trace_id, sizeof s->parent.trace_id);
    otlp_put_id(w, ",\"spanId\":", s->span_id, sizeof s->span_id);
    if (d.has_parent)
        otlp_put_id(w, ",\"parentSpanId\":", s->parent.span_id, sizeof s->parent.span_id);
    otlp_put_text(w, ",\"name\":", mesh_str(d.name));
    snprintf(kind, sizeof kind, ",\"kind\":%u", d.kind);
    otlp_put(w, kind);
    otlp_put_number(w, ",\"startTimeUnixNano\":", s->start_ns);
    otlp_put_number(w, ",\"endTimeUnixNano\":", s->end_ns);
    otlp_put(w, ",\"attributes\":[");
    for (size_t i = 0; i < d.attribute_count; i++)
        otlp_put_attribute(w, i, &d.attributes[i]);
    otlp_put(w, "]");
    if (d.error != NULL) {
        otlp_put_text(w, ",\"status\":{\"code\":2,\"message\":", mesh_str(d.error)); /* OTLP_STATUS_ERROR */
        otlp_put(w, "}");
    }
    otlp_put(w, "}");
}

int otlp_write_json(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out)
{
    struct otlp_writer w = {out, MESH_OK};
    otlp_put(&w, "{\"resourceSpans\":[{\"resource\":{\"attributes\":[");
    for (size_t i = 0; i < source->attribute_count; i++) {
        const struct trace_pair pair = source->attributes[i];
        otlp_put_attribute(&w, i, &(struct otlp_attribute){pair.key, OTLP_STRING, mesh_str(pair.value), 0});
    }
    otlp_put(&w,
             "]},\"scopeSpans\":[{\"scope\":{\"name\":\"mesh\",\"version\":\"" MESH_VERSION_STRING "\"},\"spans\":[");
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0)
            otlp_put(&w, ",");
        otlp_put_span(&w, source, &spans[i]);
    }
    otlp_put(&w, "]}]}]}");
    return w.rc;
}
