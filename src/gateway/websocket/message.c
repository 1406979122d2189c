/* Decoder and encoder of Phoenix Channels messages.
 *
 * Refs, topics and events are nearly always *simple*: printable ASCII that JSON does not escape. Those are copied
 * directly, and only the payload goes through the JSON codec. */
#include "gateway/websocket/message.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/json/convert.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"

enum ws_message_kind { WS_MESSAGE_PUSH, WS_MESSAGE_REPLY, WS_MESSAGE_BROADCAST };
enum { WS_MESSAGE_MAX_FIELDS = 4 };

static mesh_bytes ws_ref_bytes(const struct ws_ref *ref)
{
    return ref != NULL ? (mesh_bytes){ref->text, ref->len} : mesh_str("");
}

bool ws_ref_equal(const struct ws_ref *a, const struct ws_ref *b)
{
    return a->len == b->len && memcmp(a->text, b->text, a->len) == 0;
}

static bool ws_ref_set(struct ws_ref *ref, mesh_bytes text)
{
    if (text.len > sizeof ref->text)
        return false;
    ref->len = (uint8_t)text.len;
    ref->is_number = false;
    memcpy(ref->text, text.data, text.len);
    return true;
}

/* Returns the length of the simple text at the beginning of these bytes. */
static size_t ws_message_simple_len(const uint8_t *at, size_t len)
{
    size_t n = 0;
    while (n < len && at[n] > '"' && at[n] < 0x7F && at[n] != '\\')
        n++;
    return n;
}

/* ---- Decoding ---- */

/* Decodes a message that begins with four simple strings, as JavaScript writes it. The final ] stops every scan. */
static bool ws_message_read_simple(mesh_bytes json, mesh_buf *term, struct ws_message *m, mesh_reason *reason)
{
    const uint8_t *at = json.data, *end = at + json.len;
    mesh_bytes fields[WS_MESSAGE_MAX_FIELDS];
    if (json.len < 2 || *at++ != '[' || *--end != ']')
        return false;
    for (size_t i = 0; i < WS_MESSAGE_MAX_FIELDS; i++) {
        if (*at++ != '"')
            return false;
        fields[i] = (mesh_bytes){at, ws_message_simple_len(at, (size_t)(end - at))};
        at += fields[i].len;
        if (*at++ != '"' || *at++ != ',')
            return false;
    }
    if (*at >= 0x80 /* a byte order mark */ || !ws_ref_set(&m->join_ref, fields[0]) ||
        !ws_ref_set(&m->ref, fields[1]) ||
        convert_read_client((mesh_bytes){at, (size_t)(end - at)}, 1, term, reason) != MESH_OK)
        return false;
    m->topic = fields[2];
    m->event = fields[3];
    m->payload = mesh_buf_term(term);
    return true;
}

static bool ws_ref_read(mesh_reader *r, struct ws_ref *ref)
{
    mesh_bytes text = mesh_str("");
    int64_t number;
    if (mesh_read_binary(r, &text) == MESH_OK || mesh_read_atom_named(r, "nil") == MESH_OK)
        return ws_ref_set(ref, text);
    if (mesh_read_int(r, &number) != MESH_OK)
        return false;
    ref->len = (uint8_t)snprintf(ref->text, sizeof ref->text, "%" PRId64, number);
    ref->is_number = true;
    return true;
}

static int ws_message_read_text(mesh_bytes json, mesh_buf *term, struct ws_message *m, mesh_reason *reason)
{
    uint32_t count;
    if (ws_message_read_simple(json, term, m, reason))
        return MESH_OK;
    const int rc = convert_read_client(json, 0, term, reason);
    if (rc != MESH_OK)
        return rc;
    mesh_reader r = mesh_reader_of(mesh_buf_term(term));
    return mesh_read_list(&r, &count) == MESH_OK && count == 5 && ws_ref_read(&r, &m->join_ref) &&
                   ws_ref_read(&r, &m->ref) && mesh_read_binary(&r, &m->topic) == MESH_OK &&
                   mesh_read_binary(&r, &m->event) == MESH_OK && mesh_read_term(&r, &m->payload) == MESH_OK
               ? MESH_OK
               : MESH_EBADTERM;
}

static int ws_message_read_binary(mesh_bytes bytes, mesh_buf *term, struct ws_message *m)
{
    const uint8_t *head = bytes.data;
    mesh_bytes fields[WS_MESSAGE_MAX_FIELDS];
    size_t at = 1 + WS_MESSAGE_MAX_FIELDS;
    if (bytes.len < at || head[0] != WS_MESSAGE_PUSH)
        return MESH_EBADTERM;
    for (size_t i = 0; i < WS_MESSAGE_MAX_FIELDS; at += fields[i++].len) {
        fields[i] = (mesh_bytes){head + at, head[1 + i]};
        if (fields[i].len > bytes.len - at || !convert_is_utf8(fields[i]))
            return MESH_EBADTERM;
    }
    if (!ws_ref_set(&m->join_ref, fields[0]) || !ws_ref_set(&m->ref, fields[1]))
        return MESH_EBADTERM;
    const mesh_bytes payload = {head + at, bytes.len - at};
    const int rc = mesh_build(term, "{:binary, ~b}", payload);
    m->topic = fields[2];
    m->event = fields[3];
    m->payload = mesh_buf_term(term);
    return rc;
}

static bool ws_message_read_member(mesh_reader *r, struct ws_message *m)
{
    mesh_bytes key;
    if (mesh_read_binary(r, &key) != MESH_OK)
        return false;
    if (bytes_equal_text(key, "topic"))
        return mesh_read_binary(r, &m->topic) == MESH_OK;
    if (bytes_equal_text(key, "event"))
        return mesh_read_binary(r, &m->event) == MESH_OK;
    if (bytes_equal_text(key, "payload"))
        return mesh_read_term(r, &m->payload) == MESH_OK;
    if (bytes_equal_text(key, "ref"))
        return ws_ref_read(r, &m->ref);
    if (bytes_equal_text(key, "join_ref"))
        return ws_ref_read(r, &m->join_ref);
    return mesh_read_skip(r) == MESH_OK;
}

/* A join without a join_ref is identified by its ref. */
static int ws_message_read_object(mesh_bytes json, mesh_buf *term, struct ws_message *m, mesh_reason *reason)
{
    uint32_t members;
    const int rc = convert_read_client(json, 0, term, reason);
    if (rc != MESH_OK)
        return rc;
    mesh_reader r = mesh_reader_of(mesh_buf_term(term));
    *m = (struct ws_message){0};
    bool ok = mesh_read_map(&r, &members) == MESH_OK;
    for (uint32_t i = 0; ok && i < members; i++)
        ok = ws_message_read_member(&r, m);
    if (!ok || m->topic.data == NULL || m->event.data == NULL || m->payload.len == 0)
        return MESH_EBADTERM;
    if (m->join_ref.len == 0 && bytes_equal_text(m->event, "phx_join"))
        m->join_ref = m->ref;
    return MESH_OK;
}

enum ws_version ws_message_version_of(mesh_bytes bytes)
{
    const char *text = bytes.data;
    size_t i = 0;
    while (i < bytes.len && (text[i] == ' ' || text[i] == '\t' || text[i] == '\r' || text[i] == '\n'))
        i++;
    return i < bytes.len && text[i] == '{' ? WS_VERSION_1 : WS_VERSION_2;
}

int ws_message_read(enum ws_version version, enum ws_opcode opcode, mesh_bytes bytes, mesh_buf *term,
                    struct ws_message *message, mesh_reason *reason)
{
    reason->text[0] = '\0';
    mesh_buf_clear(term);
    const int rc = version == WS_VERSION_1 ? ws_message_read_object(bytes, term, message, reason)
                   : opcode == WS_TEXT     ? ws_message_read_text(bytes, term, message, reason)
                                           : ws_message_read_binary(bytes, term, message);
    if (rc == MESH_OK)
        message->payload.owner = MESH_TERM_SOUND; /* the payload is a part of a term that is known to be valid */
    if (rc == MESH_OK || reason->text[0] != '\0')
        return rc;
    if (rc == MESH_EBADTERM)
        reason_fail(reason, "expected %s, with refs of at most 64 bytes",
                    version == WS_VERSION_1 ? "{topic, event, payload, ref} in version 1.0.0"
                                            : "[join_ref, ref, topic, event, payload]");
    else
        reason_fail(reason, "%s", mesh_strerror(rc));
    return rc;
}

bool ws_topic_parse(mesh_bytes text, struct ws_topic *topic)
{
    if (text.len == 0 || text.len > WS_NAME_MAX_BYTES)
        return false;
    bytes_to_text(topic->names, text);
    char *first = strchr(topic->names, ':'), *second = first != NULL ? strchr(first + 1, ':') : NULL;
    if (second == NULL)
        return false;
    const size_t id_at = (size_t)(second + 1 - topic->names);
    *first = *second = '\0';
    topic->text = text;
    topic->capability = topic->names;
    topic->module = first + 1;
    topic->id = (mesh_bytes){(const char *)text.data + id_at, text.len - id_at};
    return topic->capability[0] != '\0' && topic->module[0] != '\0' && topic->id.len > 0;
}

/* ---- Encoding ---- */

/* Returns the bytes of {:binary, bytes}. For any other term, data is NULL. */
static mesh_bytes ws_message_binary_of(mesh_term payload)
{
    mesh_reader r = mesh_reader_of(payload);
    mesh_bytes bytes;
    uint32_t arity;
    const bool is_binary = mesh_read_tuple(&r, &arity) == MESH_OK && arity == 2 &&
                           mesh_read_atom_named(&r, "binary") == MESH_OK && mesh_read_binary(&r, &bytes) == MESH_OK;
    return is_binary ? bytes : (mesh_bytes){NULL, 0};
}

static int ws_message_put_binary(enum ws_message_kind kind, const mesh_bytes *fields, size_t count, mesh_bytes payload,
                                 mesh_buf *out)
{
    uint8_t head[1 + WS_MESSAGE_MAX_FIELDS] = {(uint8_t)kind};
    for (size_t i = 0; i < count; i++) {
        if (fields[i].len > WS_NAME_MAX_BYTES)
            return MESH_ETOOBIG;
        head[1 + i] = (uint8_t)fields[i].len;
    }
    int rc = mesh_buf_append(out, head, 1 + count);
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = mesh_buf_append(out, fields[i].data, fields[i].len);
    return rc ? rc : mesh_buf_append(out, payload.data, payload.len);
}

/* Appends a separator and a string. */
static int ws_message_put_string(char separator, mesh_bytes text, mesh_buf *out)
{
    if (text.len + 3 > out->cap - out->len || ws_message_simple_len(text.data, text.len) < text.len) {
        const int rc = mesh_buf_append(out, &separator, 1);
        return rc ? rc : convert_text(text, out);
    }
    uint8_t *at = out->data + out->len;
    at[0] = (uint8_t)separator;
    at[1] = at[2 + text.len] = '"';
    memcpy(at + 2, text.data, text.len);
    out->len += text.len + 3;
    return MESH_OK;
}

static int ws_message_put_ref(char separator, const struct ws_ref *ref, mesh_buf *out)
{
    const bool is_null = ref == NULL || ref->len == 0;
    if (!is_null && !ref->is_number)
        return ws_message_put_string(separator, ws_ref_bytes(ref), out);
    const int rc = mesh_buf_append(out, &separator, 1);
    return rc ? rc : is_null ? convert_put_raw(out, "null") : mesh_buf_append(out, ref->text, ref->len);
}

static int ws_message_put_payload(mesh_term payload, mesh_buf *out)
{
    const size_t begin = out->len;
    const int rc = payload.len > 0 ? convert_write_plain(payload, out) : convert_put_raw(out, "null");
    if (rc != MESH_OK || out->data[begin] != 'n')
        return rc;
    out->len = begin;
    return convert_put_raw(out, "{}");
}

static int ws_message_put_refusal(mesh_term reason, mesh_buf *out)
{
    const mesh_reader r = mesh_reader_of(reason);
    if (reason.len == 0 || mesh_read_type(&r) == MESH_TYPE_MAP)
        return ws_message_put_payload(reason, out);
    int rc = convert_put_raw(out, "{\"reason\":");
    rc = rc ? rc : convert_write_plain(reason, out);
    return rc ? rc : convert_put_raw(out, "}");
}

/* Appends an object of version 1.0.0 up to the beginning of its payload. */
static int ws_message_put_object_head(const struct ws_ref *ref, mesh_bytes topic, mesh_bytes event, mesh_buf *out)
{
    int rc = convert_put_raw(out, "{\"ref\"");
    rc = rc ? rc : ws_message_put_ref(':', ref, out);
    rc = rc ? rc : convert_put_raw(out, ",\"topic\"");
    rc = rc ? rc : ws_message_put_string(':', topic, out);
    rc = rc ? rc : convert_put_raw(out, ",\"event\"");
    rc = rc ? rc : ws_message_put_string(':', event, out);
    return rc ? rc : convert_put_raw(out, ",\"payload\":");
}

/* Appends a text message up to the beginning of its payload. */
static int ws_message_put_head(enum ws_version version, const struct ws_ref *join_ref, const struct ws_ref *ref,
                               mesh_bytes topic, mesh_bytes event, mesh_buf *out)
{
    if (version == WS_VERSION_1)
        return ws_message_put_object_head(ref, topic, event, out);
    int rc = ws_message_put_ref('[', join_ref, out);
    rc = rc ? rc : ws_message_put_ref(',', ref, out);
    rc = rc ? rc : ws_message_put_string(',', topic, out);
    rc = rc ? rc : ws_message_put_string(',', event, out);
    return rc ? rc : convert_put_raw(out, ",");
}

/* Appends a payload or a refusal. `binary` is the result of ws_message_binary_of for the value. */
static int ws_message_put_value(bool ok, mesh_term value, mesh_bytes binary, mesh_buf *out)
{
    if (binary.data != NULL)
        return convert_put_base64(out, "$base64", binary);
    return ok ? ws_message_put_payload(value, out) : ws_message_put_refusal(value, out);
}

int ws_message_write_event(enum ws_version version, const struct ws_ref *join_ref, const struct ws_ref *ref,
                           mesh_bytes topic, mesh_bytes event, mesh_term payload, mesh_buf *out, enum ws_opcode *opcode)
{
    const mesh_bytes fields[] = {ws_ref_bytes(join_ref), topic, event}, binary = ws_message_binary_of(payload);
    mesh_buf_clear(out);
    *opcode = binary.data != NULL && version != WS_VERSION_1 ? WS_BINARY : WS_TEXT;
    if (*opcode == WS_BINARY)
        return join_ref != NULL ? ws_message_put_binary(WS_MESSAGE_PUSH, fields, 3, binary, out)
                                : ws_message_put_binary(WS_MESSAGE_BROADCAST, fields + 1, 2, binary, out);
    int rc = ws_message_put_head(version, join_ref, ref, topic, event, out);
    rc = rc ? rc : ws_message_put_value(true, payload, binary, out);
    return rc ? rc : convert_put_raw(out, version == WS_VERSION_1 ? "}" : "]");
}

int ws_message_write_reply(enum ws_version version, const struct ws_ref *join_ref, const struct ws_ref *ref,
                           mesh_bytes topic, bool ok, mesh_term response, mesh_buf *out, enum ws_opcode *opcode)
{
    const mesh_bytes binary = ws_message_binary_of(response);
    mesh_buf_clear(out);
    *opcode = binary.data != NULL && version != WS_VERSION_1 ? WS_BINARY : WS_TEXT;
    if (*opcode == WS_BINARY) {
        const mesh_bytes fields[] = {ws_ref_bytes(join_ref), ws_ref_bytes(ref), topic, mesh_str(ok ? "ok" : "error")};
        return ws_message_put_binary(WS_MESSAGE_REPLY, fields, 4, binary, out);
    }
    const char *status = ok ? "{\"status\":\"ok\",\"response\":" : "{\"status\":\"error\",\"response\":";
    int rc = ws_message_put_head(version, join_ref, ref, topic, mesh_str("phx_reply"), out);
    rc = rc ? rc : convert_put_raw(out, status);
    rc = rc ? rc : ws_message_put_value(ok, response, binary, out);
    return rc ? rc : convert_put_raw(out, version == WS_VERSION_1 ? "}}" : "}]");
}
