/* Reads the partial_success of a collector's response: see otlp.h.
 *
 * The status has already said that the request was accepted, and nothing here can change that. So the readers pick out
 * two fields and skip the rest. */
#include "actor/trace/otlp.h"
#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"

static void otlp_set_message(struct otlp_response *response, const void *text, size_t len)
{
    response->message_len = len < sizeof response->message ? len : sizeof response->message;
    bytes_put((uint8_t *)response->message, text, response->message_len);
}

/* ---- JSON ---- */

/* Finds a member by either of the names that the JSON mapping of Protocol Buffers allows. */
#define OTLP_FIND(object, name, proto_name, out)                                                                       \
    (mesh_match(object, "%{\"" name "\" => ~t}", out) == MESH_OK ||                                                    \
     mesh_match(object, "%{\"" proto_name "\" => ~t}", out) == MESH_OK)

/* A count is a number or a string of digits. Anything else is 0. */
static uint64_t otlp_count_of(mesh_term value)
{
    uint64_t count;
    mesh_bytes digits;
    const bool is_count = mesh_match(value, "~b", &digits) == MESH_OK
                              ? utf8_parse_digits(digits.data, digits.len, &count)
                              : mesh_match(value, "~u", &count) == MESH_OK;
    return is_count ? count : 0;
}

struct otlp_response otlp_read_json(mesh_bytes body)
{
    struct otlp_response response = {0};
    mesh_reason ignored;
    mesh_term partial, value;
    mesh_bytes message;
    LOCAL_BUF(document);
    if (convert_read_plain(body, &document, &ignored) != MESH_OK ||
        !OTLP_FIND(mesh_buf_term(&document), "partialSuccess", "partial_success", &partial))
        return response;
    if (OTLP_FIND(partial, "rejectedSpans", "rejected_spans", &value))
        response.rejected = otlp_count_of(value);
    if (OTLP_FIND(partial, "errorMessage", "error_message", &value) && mesh_match(value, "~b", &message) == MESH_OK)
        otlp_set_message(&response, message.data, message.len);
    return response;
}

/* ---- Protocol Buffers ---- */

struct otlp_cursor {
    const uint8_t *data;
    size_t len, at;
};

struct otlp_field {
    uint64_t tag;    /* the field's number, shifted by 3, and its wire type */
    uint64_t number; /* the value, if the field is a varint */
    struct otlp_cursor content;
};

enum { OTLP_TAG_PARTIAL = 1 << 3 | 2, OTLP_TAG_REJECTED = 1 << 3, OTLP_TAG_MESSAGE = 2 << 3 | 2 };

static bool otlp_read_varint(struct otlp_cursor *c, uint64_t *number)
{
    *number = 0;
    for (unsigned shift = 0; shift < 64 && c->at < c->len; shift += 7) {
        const uint8_t byte = c->data[c->at++];
        *number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

/* Reads the next field. Content that extends beyond the body is truncated. */
static bool otlp_read_field(struct otlp_cursor *c, struct otlp_field *field)
{
    if (!otlp_read_varint(c, &field->tag))
        return false;
    const unsigned type = field->tag & 7;
    uint64_t len = type == 1 ? 8 : 4;
    if (type == 0)
        return otlp_read_varint(c, &field->number);
    if (type == 2 ? !otlp_read_varint(c, &len) : type != 1 && type != 5)
        return false;
    field->content = (struct otlp_cursor){c->data + c->at, len < c->len - c->at ? (size_t)len : c->len - c->at, 0};
    c->at += field->content.len;
    return true;
}

struct otlp_response otlp_read_protobuf(mesh_bytes body)
{
    struct otlp_response response = {0};
    struct otlp_cursor c = {body.data, body.len, 0};
    struct otlp_field outer = {0}, inner = {0};
    while (otlp_read_field(&c, &outer))
        while (outer.tag == OTLP_TAG_PARTIAL && otlp_read_field(&outer.content, &inner)) {
            if (inner.tag == OTLP_TAG_REJECTED)
                response.rejected = inner.number <= INT64_MAX ? inner.number : 0;
            else if (inner.tag == OTLP_TAG_MESSAGE)
                otlp_set_message(&response, inner.content.data, inner.content.len);
        }
    return response;
}
