/* Tests of WebSocket frames, the handshake and the messages of Phoenix Channels, without sockets. */
#include "support/check.h"

#include "gateway/websocket/handshake.h"
#include "gateway/websocket/message.h"

#define BYTES(literal) ((mesh_bytes){literal, sizeof(literal) - 1})
#define NO_MASK "\0\0\0\0"

/* ---- Frames ---- */

/* Asserts what a reader with a limit of 8 bytes reports, however the input is split: "OPCODE:PAYLOAD " or a close code.
 */
static void reads(mesh_bytes all, const char *wanted)
{
    for (size_t step = 1; step <= all.len; step++) {
        struct ws_reader reader = {0};
        struct ws_input input = {0};
        char got[256] = "", *end = got;
        for (size_t at = 0; at < all.len && input.fault == 0; at += step) {
            mesh_bytes piece = {(const char *)all.data + at, all.len - at < step ? all.len - at : step};
            while (input.fault == 0 && ws_reader_read(&reader, &piece, 8, &input)) {
                end += input.fault != 0 ? sprintf(end, "%d", input.fault)
                                        : sprintf(end, "%d:%.*s ", input.opcode, (int)input.payload.len,
                                                  (const char *)input.payload.data);
                ws_reader_release(&reader);
            }
        }
        ws_reader_fini(&reader);
        assert_string_equal(got, wanted);
    }
}

TEST(frames_are_unmasked_and_reassembled)
{
    /* The example of RFC 6455, section 5.7. */
    reads(BYTES("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58"), "1:Hello ");
    reads(BYTES("\x89\x8a\1\2\3\4``````````"), "9:abcdabcdab ");
    reads(BYTES("\x82\x80" NO_MASK "\x82\xfe\0\1" NO_MASK "x\x82\xff\0\0\0\0\0\0\0\1" NO_MASK "y"), "2: 2:x 2:y ");
    reads(BYTES("\x01\x82" NO_MASK "H\xc3\x89\x81" NO_MASK "p\x00\x80" NO_MASK "\x8a\x80" NO_MASK "\x80\x86" NO_MASK
                "\xa9llo!!"),
          "9:p 10: 1:H\xc3\xa9llo!! ");
    reads(BYTES("\x88\x80" NO_MASK "\x88\x84" NO_MASK "\x03\xe8ok"), "8: 8:\x03\xe8ok ");
}

TEST(violations_have_their_close_codes)
{
    reads(BYTES("\x81\x01"), "1002");
    reads(BYTES("\xc1\x80" NO_MASK), "1002");
    reads(BYTES("\x83\x80" NO_MASK), "1002");
    reads(BYTES("\x8b\x80" NO_MASK), "1002");
    reads(BYTES("\x09\x80" NO_MASK), "1002");
    reads(BYTES("\x89\xfe\0\x7e" NO_MASK), "1002");
    reads(BYTES("\x80\x80" NO_MASK), "1002");
    reads(BYTES("\x01\x80" NO_MASK "\x81\x80" NO_MASK), "1002");
    reads(BYTES("\x82\xff\x80\0\0\0\0\0\0\0" NO_MASK), "1002");
    reads(BYTES("\x88\x81" NO_MASK "\x03"), "1002");
    reads(BYTES("\x88\x82" NO_MASK "\x03\xed"), "1002");
    reads(BYTES("\x88\x83" NO_MASK "\x03\xe8\xff"), "1007");
    reads(BYTES("\x81\x81" NO_MASK "\xc3"), "1007");
    reads(BYTES("\x81\x84" NO_MASK "\xf4\x90\x80\x80"), "1007");
    reads(BYTES("\x82\x89" NO_MASK), "1009");
    reads(BYTES("\x82\xff\0\0\0\1\0\0\0\0" NO_MASK), "1009");
    reads(BYTES("\x02\x85" NO_MASK "12345\x80\x84" NO_MASK), "1009");
#define EMPTY "\x00\x80" NO_MASK
    reads(BYTES("\x02\x80" NO_MASK EMPTY EMPTY EMPTY EMPTY EMPTY EMPTY EMPTY EMPTY EMPTY), "1009");
}

TEST(heads_have_the_shortest_length)
{
    uint8_t head[WS_FRAME_MAX_HEAD_BYTES];
    assert_int_equal(ws_frame_write_head(WS_TEXT, 125, head), 2);
    assert_memory_equal(head, "\x81\x7d", 2);
    assert_int_equal(ws_frame_write_head(WS_BINARY, 65535, head), 4);
    assert_memory_equal(head, "\x82\x7e\xff\xff", 4);
    assert_int_equal(ws_frame_write_head(WS_BINARY, 65536, head), 10);
    assert_memory_equal(head, "\x82\x7f\0\0\0\0\0\1\0\0", 10);
}

/* ---- The handshake ---- */

static struct http_request upgrade(void)
{
    return (struct http_request){.method = HTTP_REQUEST_GET,
                                 .query = "a=1&vsn=2.0.0",
                                 .wants_upgrade = true,
                                 .headers = {[HEADER_HOST] = "localhost:8080",
                                             [HEADER_UPGRADE] = "h2c, WebSocket",
                                             [HEADER_SEC_WEBSOCKET_VERSION] = "13",
                                             [HEADER_SEC_WEBSOCKET_KEY] = "dGhlIHNhbXBsZSBub25jZQ=="}};
}

TEST(the_handshake_is_validated_and_answered)
{
    struct http_request r[7];
    struct http_refusal refusal;
    char headers[WS_HANDSHAKE_HEADERS_SIZE];
    for (size_t i = 0; i < 7; i++)
        r[i] = upgrade();
    assert_true(ws_handshake_answer(r, headers, &refusal));
    assert_string_equal(headers, "Upgrade: websocket\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n");
    r[0].headers[HEADER_SEC_WEBSOCKET_PROTOCOL] = "phoenix2, phoenix";
    assert_true(ws_handshake_answer(r, headers, &refusal));
    assert_non_null(strstr(headers, "\r\nSec-WebSocket-Protocol: phoenix\r\n"));
    r[0].wants_upgrade = false;
    r[1].is_http_1_0 = true;
    r[2].headers[HEADER_UPGRADE] = "websockets";
    r[3].headers[HEADER_SEC_WEBSOCKET_VERSION] = "8";
    r[4].headers[HEADER_SEC_WEBSOCKET_KEY] = NULL;
    r[5].headers[HEADER_SEC_WEBSOCKET_KEY] = "dGhlIHNhbXBsZSBub25jZQAA";
    r[6].query = "vsn=3.0.0";
    for (size_t i = 0; i < 7; i++) {
        assert_false(ws_handshake_answer(&r[i], headers, &refusal));
        assert_int_equal(refusal.status, i < 4 ? 426 : 400);
    }
}

static void has_token(const char *protocols, const char *query, const char *authorization, const char *wanted)
{
    const struct http_request r = {
        .query = query,
        .headers = {[HEADER_SEC_WEBSOCKET_PROTOCOL] = protocols, [HEADER_AUTHORIZATION] = authorization}};
    char token[5];
    assert_int_equal(ws_handshake_token(&r, token, sizeof token), wanted != NULL);
    if (wanted != NULL)
        assert_string_equal(token, wanted);
}

TEST(a_token_comes_in_three_ways)
{
    has_token("phoenix, base64url.bearer.phx.Pz8/fg", "token=b", "Bearer c", "??\?~");
    has_token("phoenix", "mytoken=a&token=%2Bb&vsn=2.0.0", "Bearer c", "+b");
    has_token(NULL, "", "bearer  cdef", "cdef");
    has_token(NULL, "", "Basic c", "");
    has_token("base64url.bearer.phx.YWJjZGU", "", NULL, NULL);
    has_token("base64url.bearer.phx.!!", "", NULL, NULL);
    has_token(NULL, "token=abcde", NULL, NULL);
    has_token(NULL, "token=a%00", NULL, NULL);
    has_token(NULL, "", "Bearer abcde", NULL);
}

TEST(only_own_and_named_origins_are_the_same)
{
    static const char *const names[] = {"app.example.com"};
    static const char *const origins[] = {
        NULL,      "http://localhost:8080", "https://app.example.com:444",        "null",
        "file://", "http://localhost:3000", "https://app.example.com.example.org"};
    struct http_request r = upgrade();
    for (size_t i = 0; i < sizeof origins / sizeof origins[0]; i++) {
        r.headers[HEADER_ORIGIN] = origins[i];
        assert_int_equal(ws_handshake_is_same_origin(&r, names, 1), i < 3);
    }
}

/* ---- Messages ---- */

static void assert_bytes(mesh_bytes got, mesh_bytes wanted)
{
    if (got.len != wanted.len || memcmp(got.data, wanted.data, got.len) != 0)
        fail_msg("'%.*s' is not '%s'", (int)got.len, (const char *)got.data, (const char *)wanted.data);
}

/* Decodes a message, and asserts the reply that echoes its payload. */
static void echoes(enum ws_opcode opcode, mesh_bytes message, bool ok, mesh_bytes wanted)
{
    struct ws_message m;
    mesh_buf term, out;
    mesh_reason reason;
    enum ws_opcode written;
    mesh_buf_init(&term);
    mesh_buf_init(&out);
    const enum ws_version version = ws_message_version_of(message);
    assert_int_equal(ws_message_read(version, opcode, message, &term, &m, &reason), MESH_OK);
    assert_bytes(m.event, BYTES("e"));
    /* The payload is marked as valid, so it is not validated again. */
    assert_ptr_equal(m.payload.owner, MESH_TERM_SOUND);
    assert_int_equal(ws_message_write_reply(version, &m.join_ref, &m.ref, m.topic, ok, m.payload, &out, &written),
                     MESH_OK);
    assert_int_equal(written, version == WS_VERSION_1 ? WS_TEXT : opcode);
    assert_bytes(mesh_buf_bytes(&out), wanted);
    mesh_buf_fini(&out);
    mesh_buf_fini(&term);
}

TEST(replies_repeat_the_refs_and_are_never_null)
{
    echoes(WS_TEXT, BYTES("[\"1\",\"\\\"\",\"t\",\"e\",\":)\"]"), true,
           BYTES("[\"1\",\"\\\"\",\"t\",\"phx_reply\",{\"status\":\"ok\",\"response\":\":)\"}]"));
    echoes(WS_TEXT, BYTES("[\"1\",\"2\",\"t\",\"e\",[3]]"), true,
           BYTES("[\"1\",\"2\",\"t\",\"phx_reply\",{\"status\":\"ok\",\"response\":[3]}]"));
    echoes(WS_TEXT, BYTES("[null,7,\"t\",\"e\",null]"), true,
           BYTES("[null,7,\"t\",\"phx_reply\",{\"status\":\"ok\",\"response\":{}}]"));
    echoes(WS_TEXT, BYTES("[1,2,\"t\",\"e\",\"full\"]"), false,
           BYTES("[1,2,\"t\",\"phx_reply\",{\"status\":\"error\",\"response\":{\"reason\":\"full\"}}]"));
    echoes(WS_TEXT, BYTES("[1,2,\"t\",\"e\",{\"a\":1}]"), false,
           BYTES("[1,2,\"t\",\"phx_reply\",{\"status\":\"error\",\"response\":{\"a\":1}}]"));
    echoes(WS_BINARY, BYTES("\0\1\2\1\1jrrte\xff\0"), true, BYTES("\1\1\2\1\2jrrtok\xff\0"));
}

TEST(malformed_messages_are_refused)
{
    const mesh_bytes texts[] = {
        BYTES("[\"1\",\"2\",\"t\",\"e\",]"),
        BYTES("[\"1\",\"2\",\"t\",\"e\",1,2]"),
        BYTES("[\"1\",\"2\",\"t]"),
        BYTES(""),
        BYTES("{\"topic\":\"t\"}"),
        BYTES("[1,2,\"t\",\"e\"]"),
        BYTES("[1,2,\"t\",\"e\",{},6]"),
        BYTES("[1,2,3,\"e\",{}]"),
        BYTES("[[],2,\"t\",\"e\",{}]"),
        BYTES("[\"12345678901234567890123456789012345678901234567890123456789012345\",2,\"t\",\"e\",{}]")};
    const mesh_bytes binaries[] = {BYTES("\0\0\0\0"), BYTES("\1\0\0\0\0"), BYTES("\0\1\1\1\1jrt"),
                                   BYTES("\0\0\0\1\0\xff")};
    struct ws_message m;
    mesh_buf term;
    mesh_reason reason;
    mesh_buf_init(&term);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_int_equal(ws_message_read(WS_VERSION_2, WS_TEXT, texts[i], &term, &m, &reason), MESH_EBADTERM);
    for (size_t i = 0; i < sizeof binaries / sizeof binaries[0]; i++)
        assert_int_equal(ws_message_read(WS_VERSION_2, WS_BINARY, binaries[i], &term, &m, &reason), MESH_EBADTERM);
    mesh_buf_fini(&term);
}

TEST(version_1_has_objects_in_both_kinds_of_frame)
{
    static const char *const malformed[] = {"[1,2,\"t\",\"e\",{}]",
                                            "{\"event\":\"e\",\"payload\":{}}",
                                            "{\"topic\":\"t\",\"payload\":{}}",
                                            "{\"topic\":\"t\",\"event\":\"e\"}",
                                            "{\"topic\":1,\"event\":\"e\",\"payload\":{}}",
                                            "{\"topic\":\"\xff\",\"event\":\"e\",\"payload\":{}}",
                                            "{\"topic\":\"t\",\"event\":\"e\",\"payload\":{},\"ref\":[]}",
                                            ""};
    struct ws_message m;
    mesh_buf term;
    mesh_reason reason;
    echoes(WS_TEXT, BYTES("\n {\"payload\":null,\"more\":[{}],\"event\":\"e\",\"topic\":\"a\\/b\"}"), true,
           BYTES("{\"ref\":null,\"topic\":\"a/"
                 "b\",\"event\":\"phx_reply\",\"payload\":{\"status\":\"ok\",\"response\":{}}}"));
    echoes(WS_BINARY, BYTES("{\"topic\":\"t\",\"event\":\"e\",\"payload\":3,\"ref\":2,\"join_ref\":\"1\"}"), false,
           BYTES("{\"ref\":2,\"topic\":\"t\",\"event\":\"phx_reply\","
                 "\"payload\":{\"status\":\"error\",\"response\":{\"reason\":3}}}"));
    mesh_buf_init(&term);
    for (size_t i = 0; i < sizeof malformed / sizeof malformed[0]; i++)
        assert_int_equal(ws_message_read(WS_VERSION_1, WS_BINARY, mesh_str(malformed[i]), &term, &m, &reason),
                         MESH_EBADTERM);
    mesh_buf_fini(&term);
}

TEST(a_topic_is_split_at_its_first_two_colons)
{
    const mesh_bytes invalid[] = {BYTES(""),     BYTES("a:b"),  BYTES(":b:c"),
                                  BYTES("a::c"), BYTES("a:b:"), BYTES("a:b\0:c")};
    char longest[WS_NAME_MAX_BYTES + 1] = "a:b:";
    struct ws_topic topic;
    assert_true(ws_topic_parse(BYTES("chat:Room:a:\0b"), &topic));
    assert_string_equal(topic.capability, "chat");
    assert_string_equal(topic.module, "Room");
    assert_bytes(topic.id, BYTES("a:\0b"));
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        assert_false(ws_topic_parse(invalid[i], &topic));
    assert_true(ws_topic_parse((mesh_bytes){longest, sizeof longest - 1}, &topic));
    assert_false(ws_topic_parse((mesh_bytes){longest, sizeof longest}, &topic));
}
