/* Fuzz target for the messages of Phoenix Channels, in both versions and both kinds of frame, and for the token and
 * origin of a handshake. A message must be refused with a reason, or have a valid payload and a reply that repeats its
 * refs and topic. */
#include <stdlib.h>

#include "fuzz/fuzz.h"
#include "gateway/websocket/handshake.h"
#include "gateway/websocket/message.h"

static void check_reply(enum ws_version version, const struct ws_message *m)
{
    struct ws_message again;
    enum ws_opcode opcode;
    mesh_buf reply, term;
    mesh_reason reason;
    mesh_buf_init(&reply);
    mesh_buf_init(&term);
    if (ws_message_write_reply(version, &m->join_ref, &m->ref, m->topic, m->topic.len % 2, m->payload, &reply,
                               &opcode) != MESH_OK)
        abort();
    if (opcode == WS_BINARY)
        reply.data[0] = 0; /* a reply has the layout of a push */
    const int rc = ws_message_read(version, opcode, mesh_buf_bytes(&reply), &term, &again, &reason);
    if (rc != MESH_ETOOBIG && /* A reply nests more deeply than its payload, so it may exceed the limit. */
        (rc != MESH_OK || (version == WS_VERSION_2 && !ws_ref_equal(&again.join_ref, &m->join_ref)) ||
         !ws_ref_equal(&again.ref, &m->ref) || again.topic.len != m->topic.len ||
         memcmp(again.topic.data, m->topic.data, m->topic.len) != 0))
        abort();
    mesh_buf_fini(&reply);
    mesh_buf_fini(&term);
}

static void check_message(enum ws_version version, enum ws_opcode opcode, mesh_bytes bytes)
{
    struct ws_message m;
    struct ws_topic topic;
    mesh_buf term;
    mesh_reason reason;
    mesh_buf_init(&term);
    if (ws_message_read(version, opcode, bytes, &term, &m, &reason) == MESH_OK) {
        if ((version == WS_VERSION_2 && ws_message_version_of(bytes) != version) ||
            mesh_term_check(m.payload.data, m.payload.len, NULL, NULL) != MESH_OK ||
            (ws_topic_parse(m.topic, &topic) &&
             strlen(topic.capability) + strlen(topic.module) + topic.id.len + 2 != m.topic.len))
            abort();
        check_reply(version, &m);
    } else if (reason.text[0] == '\0') {
        abort();
    }
    mesh_buf_fini(&term);
}

static void check_handshake(const char *text)
{
    struct http_request request = {.method = HTTP_REQUEST_GET, .query = text, .wants_upgrade = true};
    struct http_refusal refusal;
    char token[16], headers[WS_HANDSHAKE_HEADERS_SIZE];
    for (size_t i = 0; i < HEADER_COUNT; i++)
        request.headers[i] = text;
    request.headers[HEADER_UPGRADE] = "websocket";
    request.headers[HEADER_SEC_WEBSOCKET_VERSION] = "13";
    (void)ws_handshake_answer(&request, headers, &refusal);
    (void)ws_handshake_token(&request, token, sizeof token);
    if (strnlen(token, sizeof token) == sizeof token || ws_handshake_is_same_origin(&request, NULL, 0))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(1, size + 1);
    check_message(WS_VERSION_1, WS_BINARY, (mesh_bytes){data, size});
    check_message(WS_VERSION_2, WS_TEXT, (mesh_bytes){data, size});
    check_message(WS_VERSION_2, WS_BINARY, (mesh_bytes){data, size});
    check_handshake(size > 0 ? memcpy(text, data, size) : text);
    free(text);
    return 0;
}
