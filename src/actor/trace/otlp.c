/* Encodes spans as a request of OpenTelemetry's trace service, in JSON or binary Protocol Buffers: see otlp.h. */
#include "actor/trace/otlp.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <mesh/version.h>

#include "actor/trace/config.h"
#include "actor/trace/pairs.h"
#include "base/term/traceparent.h"
#include "base/util/load.h"
#include "base/util/quote.h"
#include "base/util/utf8.h"

/* The first error is sticky, and stops all output. */
struct otlp_writer {
    mesh_buf *out;
    int rc;
};

static void otlp_append(struct otlp_writer *w, const void *data, size_t len)
{
    if (w->rc == MESH_OK)
        w->rc = mesh_buf_append(w->out, data, len);
}

/* ---- The content of a span, for both encodings ---- */

enum { OTLP_KIND_SERVER = 2, OTLP_KIND_CLIENT = 3, OTLP_KIND_CONSUMER = 5 };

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
    const char *error; /* the message of the span's error status; NULL if it has none */
    size_t attribute_count;
    struct otlp_attribute attributes[OTLP_SPAN_ATTRIBUTES];
};

static void otlp_add(struct otlp_span *out, struct otlp_attribute attribute)
{
    assert(out->attribute_count < OTLP_SPAN_ATTRIBUTES);
    out->attributes[out->attribute_count++] = attribute;
}

static void otlp_add_text(struct otlp_span *out, const char *key, mesh_bytes text)
{
    otlp_add(out, (struct otlp_attribute){.key = key, .type = OTLP_STRING, .text = text});
}

/* Describes the span of a fetch. The reason of a failed attempt is "status CODE" or "ERROR: DETAIL", and the error's
 * type is then that CODE or ERROR. */
static void otlp_describe_fetch(const struct span *span, struct otlp_span *out)
{
    const char *type = span->reason + (strncmp(span->reason, "status ", 7) == 0 ? 7 : 0);
    const size_t method_len = strcspn(span->request, " ");
    snprintf(out->name, sizeof out->name, "%s", span->request);
    out->kind = OTLP_KIND_CLIENT;
    otlp_add_text(out, "http.request.method", (mesh_bytes){span->request, method_len});
    otlp_add_text(out, "peer.service", mesh_str(span->request + method_len + 1));
    if (span->status != 0)
        otlp_add(out,
                 (struct otlp_attribute){.key = "http.response.status_code", .type = OTLP_INT, .number = span->status});
    if (span->error != MESH_OK)
        otlp_add_text(out, "error.type", (mesh_bytes){type, strcspn(type, ":")});
    if (span->attempt > 1)
        otlp_add(out, (struct otlp_attribute){
                          .key = "http.request.resend_count", .type = OTLP_INT, .number = span->attempt - 1});
}

static void otlp_describe(const struct otlp_source *source, const struct span *span, struct otlp_span *out)
{
    static const char *const verbs[] = {
        [SPAN_CALL] = "call",         [SPAN_CAST] = "cast",   [SPAN_POST] = "post",      [SPAN_REMINDER] = "reminder",
        [SPAN_RETURNED] = "returned", [SPAN_FETCH] = "fetch", [SPAN_FETCHED] = "fetched"};
    snprintf(out->name, sizeof out->name, "%s %s/%s", verbs[span->kind], span->capability, span->module);
    out->kind = span->kind == SPAN_CALL ? OTLP_KIND_SERVER : OTLP_KIND_CONSUMER;
    out->has_parent = traceparent_is_id(span->parent.span_id, sizeof span->parent.span_id);
    out->error = span->error == MESH_OK ? NULL : span->reason[0] != '\0' ? span->reason : mesh_strerror(span->error);
    out->attribute_count = 0;
    otlp_add_text(out, "mesh.capability", mesh_str(span->capability));
    otlp_add_text(out, "mesh.module", mesh_str(span->module));
    otlp_add_text(out, "mesh.id", (mesh_bytes){span->id, span->id_len});
    otlp_add_text(out, "mesh.node", mesh_str(source->node));
    otlp_add(out, (struct otlp_attribute){.key = "mesh.wait_ns", .type = OTLP_INT, .number = span->wait_ns});
    if (span->started)
        otlp_add(out, (struct otlp_attribute){.key = "mesh.started", .type = OTLP_TRUE});
    if (span->repeat)
        otlp_add(out, (struct otlp_attribute){.key = "mesh.repeat", .type = OTLP_TRUE});
    if (span->kind == SPAN_FETCH)
        otlp_describe_fetch(span, out);
    else if (span->error != MESH_OK)
        otlp_add_text(out, "error.type", mesh_str(mesh_error_name(span->error)));
}

/* ---- JSON ----
 *
 * As in Protocol Buffers' JSON mapping, 64-bit integers are strings; unlike it, ids are hexadecimal and enums are
 * numbers. The text is written directly, since building a term for JSON_PUT takes three times as long. */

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
        /* The code 2 is OTLP_STATUS_ERROR. */
        otlp_put_text(w, ",\"status\":{\"code\":2,\"message\":", mesh_str(d.error));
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

/* ---- Protocol Buffers ----
 *
 * The numbers in the calls are the field numbers of opentelemetry/proto/trace/v1/trace.proto and
 * common/v1/common.proto. */

enum { PROTOBUF_VARINT = 0, PROTOBUF_FIXED64 = 1, PROTOBUF_LENGTH = 2, PROTOBUF_VARINT_BYTES = 10 };

static size_t otlp_proto_encode_varint(uint64_t number, uint8_t bytes[PROTOBUF_VARINT_BYTES])
{
    size_t len = 0;
    for (; number >= 0x80; number >>= 7)
        bytes[len++] = (uint8_t)(number | 0x80);
    bytes[len++] = (uint8_t)number;
    return len;
}

static void otlp_proto_append_varint(struct otlp_writer *w, uint64_t number)
{
    uint8_t bytes[PROTOBUF_VARINT_BYTES];
    otlp_append(w, bytes, otlp_proto_encode_varint(number, bytes));
}

static void otlp_proto_put_number(struct otlp_writer *w, unsigned field, uint64_t number)
{
    otlp_proto_append_varint(w, field << 3 | PROTOBUF_VARINT);
    otlp_proto_append_varint(w, number);
}

static void otlp_proto_put_fixed64(struct otlp_writer *w, unsigned field, uint64_t number)
{
    uint8_t bytes[8];
    store_le64(bytes, number);
    otlp_proto_append_varint(w, field << 3 | PROTOBUF_FIXED64);
    otlp_append(w, bytes, sizeof bytes);
}

/* Begins a field that has a length. Returns the offset of its content, for otlp_proto_end. */
static size_t otlp_proto_begin(struct otlp_writer *w, unsigned field)
{
    otlp_proto_append_varint(w, field << 3 | PROTOBUF_LENGTH);
    return w->out->len;
}

/* Inserts the length before the content. */
static void otlp_proto_end(struct otlp_writer *w, size_t content)
{
    uint8_t prefix[PROTOBUF_VARINT_BYTES];
    const size_t len = w->out->len - content, prefix_len = otlp_proto_encode_varint(len, prefix);
    otlp_append(w, prefix, prefix_len);
    if (w->rc != MESH_OK)
        return;
    memmove(w->out->data + content + prefix_len, w->out->data + content, len);
    memcpy(w->out->data + content, prefix, prefix_len);
}

static void otlp_proto_put_bytes(struct otlp_writer *w, unsigned field, const uint8_t *bytes, size_t len)
{
    const size_t content = otlp_proto_begin(w, field);
    otlp_append(w, bytes, len);
    otlp_proto_end(w, content);
}

/* Receivers refuse a string that is not UTF-8, so an invalid byte becomes \xHH, as in JSON. */
static void otlp_proto_put_text(struct otlp_writer *w, unsigned field, mesh_bytes text)
{
    const size_t content = otlp_proto_begin(w, field);
    for (size_t at = 0, len; at<text.len; at += len> 0 ? len : 1) {
        const uint8_t *bytes = (const uint8_t *)text.data + at;
        char escape[5];
        len = utf8_read(bytes, text.len - at, &(uint32_t){0});
        if (len > 0)
            otlp_append(w, bytes, len);
        else
            otlp_append(w, escape, (size_t)snprintf(escape, sizeof escape, "\\x%02x", bytes[0]));
    }
    otlp_proto_end(w, content);
}

static void otlp_proto_put_attribute(struct otlp_writer *w, unsigned field, const struct otlp_attribute *a)
{
    const size_t key_value = otlp_proto_begin(w, field);
    otlp_proto_put_text(w, 1, mesh_str(a->key));
    const size_t any_value = otlp_proto_begin(w, 2);
    if (a->type == OTLP_STRING)
        otlp_proto_put_text(w, 1, a->text);
    else if (a->type == OTLP_TRUE)
        otlp_proto_put_number(w, 2, 1);
    else
        otlp_proto_put_number(w, 3, a->number);
    otlp_proto_end(w, any_value);
    otlp_proto_end(w, key_value);
}

static void otlp_proto_put_span(struct otlp_writer *w, const struct otlp_source *source, const struct span *s)
{
    struct otlp_span d;
    otlp_describe(source, s, &d);
    const size_t span = otlp_proto_begin(w, 2);
    otlp_proto_put_bytes(w, 1, s->parent.trace_id, sizeof s->parent.trace_id);
    otlp_proto_put_bytes(w, 2, s->span_id, sizeof s->span_id);
    if (d.has_parent)
        otlp_proto_put_bytes(w, 4, s->parent.span_id, sizeof s->parent.span_id);
    otlp_proto_put_text(w, 5, mesh_str(d.name));
    otlp_proto_put_number(w, 6, d.kind);
    otlp_proto_put_fixed64(w, 7, s->start_ns);
    otlp_proto_put_fixed64(w, 8, s->end_ns);
    for (size_t i = 0; i < d.attribute_count; i++)
        otlp_proto_put_attribute(w, 9, &d.attributes[i]);
    if (d.error != NULL) {
        const size_t status = otlp_proto_begin(w, 15);
        otlp_proto_put_text(w, 2, mesh_str(d.error));
        otlp_proto_put_number(w, 3, OTLP_STATUS_ERROR);
        otlp_proto_end(w, status);
    }
    otlp_proto_end(w, span);
}

int otlp_write_protobuf(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out)
{
    struct otlp_writer w = {out, MESH_OK};
    const size_t resource_spans = otlp_proto_begin(&w, 1), resource = otlp_proto_begin(&w, 1);
    for (size_t i = 0; i < source->attribute_count; i++) {
        const struct trace_pair pair = source->attributes[i];
        otlp_proto_put_attribute(&w, 1, &(struct otlp_attribute){pair.key, OTLP_STRING, mesh_str(pair.value), 0});
    }
    otlp_proto_end(&w, resource);
    const size_t scope_spans = otlp_proto_begin(&w, 2), scope = otlp_proto_begin(&w, 1);
    otlp_proto_put_text(&w, 1, mesh_str("mesh"));
    otlp_proto_put_text(&w, 2, mesh_str(MESH_VERSION_STRING));
    otlp_proto_end(&w, scope);
    for (uint32_t i = 0; i < count; i++)
        otlp_proto_put_span(&w, source, &spans[i]);
    otlp_proto_end(&w, scope_spans);
    otlp_proto_end(&w, resource_spans);
    return w.rc;
}
