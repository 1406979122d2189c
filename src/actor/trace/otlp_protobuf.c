/* Encodes spans as binary Protocol Buffers: see otlp.h. The numbers in the calls are the field numbers of
 * opentelemetry/proto/trace/v1/trace.proto and common/v1/common.proto. */
#include <mesh/version.h>
#include <stdio.h>
#include <string.h>

#include "actor/trace/otlp.h"
#include "base/util/load.h"
#include "base/util/utf8.h"

enum { PROTOBUF_VARINT = 0, PROTOBUF_FIXED64 = 1, PROTOBUF_LENGTH = 2, PROTOBUF_VARINT_BYTES = 10 };

static size_t protobuf_encode_varint(uint64_t number, uint8_t bytes[PROTOBUF_VARINT_BYTES])
{
    size_t len = 0;
    for (; number >= 0x80; number >>= 7)
        bytes[len++] = (uint8_t)(number | 0x80);
    bytes[len++] = (uint8_t)number;
    return len;
}

static void protobuf_append_varint(struct otlp_writer *w, uint64_t number)
{
    uint8_t bytes[PROTOBUF_VARINT_BYTES];
    otlp_append(w, bytes, protobuf_encode_varint(number, bytes));
}

static void protobuf_put_number(struct otlp_writer *w, unsigned field, uint64_t number)
{
    protobuf_append_varint(w, field << 3 | PROTOBUF_VARINT);
    protobuf_append_varint(w, number);
}

static void protobuf_put_fixed64(struct otlp_writer *w, unsigned field, uint64_t number)
{
    uint8_t bytes[8];
    store_le64(bytes, number);
    protobuf_append_varint(w, field << 3 | PROTOBUF_FIXED64);
    otlp_append(w, bytes, sizeof bytes);
}

/* Begins a field that has a length. Returns the offset of its content, for protobuf_end. */
static size_t protobuf_begin(struct otlp_writer *w, unsigned field)
{
    protobuf_append_varint(w, field << 3 | PROTOBUF_LENGTH);
    return w->out->len;
}

/* Inserts the length before the content. */
static void protobuf_end(struct otlp_writer *w, size_t content)
{
    uint8_t prefix[PROTOBUF_VARINT_BYTES];
    const size_t len = w->out->len - content, prefix_len = protobuf_encode_varint(len, prefix);
    otlp_append(w, prefix, prefix_len);
    if (w->rc != MESH_OK)
        return;
    memmove(w->out->data + content + prefix_len, w->out->data + content, len);
    memcpy(w->out->data + content, prefix, prefix_len);
}

static void protobuf_put_bytes(struct otlp_writer *w, unsigned field, const uint8_t *bytes, size_t len)
{
    const size_t content = protobuf_begin(w, field);
    otlp_append(w, bytes, len);
    protobuf_end(w, content);
}

/* Receivers refuse a string that is not UTF-8, so an invalid byte becomes \xHH, as in JSON. */
static void protobuf_put_text(struct otlp_writer *w, unsigned field, mesh_bytes text)
{
    const size_t content = protobuf_begin(w, field);
    for (size_t at = 0, len; at<text.len; at += len> 0 ? len : 1) {
        const uint8_t *bytes = (const uint8_t *)text.data + at;
        char escape[5];
        len = utf8_read(bytes, text.len - at, &(uint32_t){0});
        if (len > 0)
            otlp_append(w, bytes, len);
        else
            otlp_append(w, escape, (size_t)snprintf(escape, sizeof escape, "\\x%02x", bytes[0]));
    }
    protobuf_end(w, content);
}

static void protobuf_put_attribute(struct otlp_writer *w, unsigned field, const struct otlp_attribute *a)
{
    const size_t key_value = protobuf_begin(w, field);
    protobuf_put_text(w, 1, mesh_str(a->key));
    const size_t any_value = protobuf_begin(w, 2);
    if (a->type == OTLP_STRING)
        protobuf_put_text(w, 1, a->text);
    else if (a->type == OTLP_TRUE)
        protobuf_put_number(w, 2, 1);
    else
        protobuf_put_number(w, 3, a->number);
    protobuf_end(w, any_value);
    protobuf_end(w, key_value);
}

static void protobuf_put_span(struct otlp_writer *w, const struct otlp_source *source, const struct span *s)
{
    struct otlp_span d;
    otlp_describe(source, s, &d);
    const size_t span = protobuf_begin(w, 2);
    protobuf_put_bytes(w, 1, s->parent.trace_id, sizeof s->parent.trace_id);
    protobuf_put_bytes(w, 2, s->span_id, sizeof s->span_id);
    if (d.has_parent)
        protobuf_put_bytes(w, 4, s->parent.span_id, sizeof s->parent.span_id);
    protobuf_put_text(w, 5, mesh_str(d.name));
    protobuf_put_number(w, 6, d.kind);
    protobuf_put_fixed64(w, 7, s->start_ns);
    protobuf_put_fixed64(w, 8, s->end_ns);
    for (size_t i = 0; i < d.attribute_count; i++)
        protobuf_put_attribute(w, 9, &d.attributes[i]);
    if (d.error != NULL) {
        const size_t status = protobuf_begin(w, 15);
        protobuf_put_text(w, 2, mesh_str(d.error));
        protobuf_put_number(w, 3, OTLP_STATUS_ERROR);
        protobuf_end(w, status);
    }
    protobuf_end(w, span);
}

int otlp_write_protobuf(const struct otlp_source *source, const struct span *spans, uint32_t count, mesh_buf *out)
{
    struct otlp_writer w = {out, MESH_OK};
    const size_t resource_spans = protobuf_begin(&w, 1), resource = protobuf_begin(&w, 1);
    for (size_t i = 0; i < source->attribute_count; i++) {
        const struct trace_pair pair = source->attributes[i];
        protobuf_put_attribute(&w, 1, &(struct otlp_attribute){pair.key, OTLP_STRING, mesh_str(pair.value), 0});
    }
    protobuf_end(&w, resource);
    const size_t scope_spans = protobuf_begin(&w, 2), scope = protobuf_begin(&w, 1);
    protobuf_put_text(&w, 1, mesh_str("mesh"));
    protobuf_put_text(&w, 2, mesh_str(MESH_VERSION_STRING));
    protobuf_end(&w, scope);
    for (uint32_t i = 0; i < count; i++)
        protobuf_put_span(&w, source, &spans[i]);
    protobuf_end(&w, scope_spans);
    protobuf_end(&w, resource_spans);
    return w.rc;
}
