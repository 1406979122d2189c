/* Tests of reading a collector's response, and of removing secrets from its message. */
#include "support/check.h"

#include "actor/trace/config.h"
#include "actor/trace/otlp.h"
#include "actor/trace/redact.h"

#define BYTES(literal) ((mesh_bytes){literal, sizeof(literal) - 1})

static void expect(struct otlp_response response, uint64_t rejected, const char *message)
{
    assert_int_equal(response.rejected, rejected);
    assert_int_equal(response.message_len, strlen(message));
    assert_memory_equal(response.message, message, response.message_len);
}

TEST(json_is_read)
{
    static const struct {
        const char *body;
        uint64_t rejected;
        const char *message;
    } cases[] = {
        {"", 0, ""},
        {"{}", 0, ""},
        {"<html>OK</html>", 0, ""},
        {"{\"partialSuccess\":{}}", 0, ""},
        {"{\"partialSuccess\":null,\"other\":{\"rejectedSpans\":1}}", 0, ""},
        {"{\"partialSuccess\":{\"rejectedSpans\":\"12\",\"errorMessage\":\"full\"}}", 12, "full"},
        {" {\n\"partial_success\" : { \"error_message\" : \"a\" , \"rejected_spans\" : 3 } } ", 3, "a"},
        {"{\"partialSuccess\":{\"rejectedSpans\":-4,\"errorMessage\":null}}", 0, ""},
        {"{\"partialSuccess\":{\"errorMessage\":\"\\\"}\\u00e4\\n\\\\\",\"rejectedSpans\":1}}", 1, "\"}\xc3\xa4\n\\"},
        {"{\"a\":{\"partialSuccess\":{\"rejectedSpans\":1}},\"rejectedSpans\":2}", 0, ""},
        {"{\"partialSuccess\":{\"new\":[{\"rejectedSpans\":9}],\"rejectedSpans\":5}}", 5, ""},
        {"{\"partialSuccess\":{\"rejectedSpans\":6,\"errorMessage\":\"cut", 0, ""},
        {"{\"partialSuccess\":{\"rejectedSpans\":\"6x\",\"errorMessage\":\"\\ud83d\\ude00\"}}", 0, "\U0001F600"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(otlp_read_json(mesh_str(cases[i].body)), cases[i].rejected, cases[i].message);
    assert_true(otlp_read_json(BYTES("{\"partialSuccess\":{\"rejectedSpans\":9223372036854775807}}")).rejected >
                TRACE_BATCH_MAX);
}

TEST(deep_nesting_and_long_strings_are_bounded)
{
    enum { SIZE = 100000 };
    static const char head[] = "{\"partialSuccess\":{\"errorMessage\":\"", tail[] = "\"}}";
    char *body = malloc(SIZE);
    assert_non_null(body);
    memset(body, '[', SIZE);
    expect(otlp_read_json((mesh_bytes){body, SIZE}), 0, "");
    memcpy(body, head, sizeof head - 1);
    memcpy(body + SIZE - sizeof tail + 1, tail, sizeof tail - 1);
    assert_int_equal(otlp_read_json((mesh_bytes){body, SIZE}).message_len, OTLP_MESSAGE_BYTES);
    free(body);
}

TEST(protobuf_is_read)
{
    expect(otlp_read_protobuf(BYTES("")), 0, "");
    expect(otlp_read_protobuf(BYTES("\x0a\x00")), 0, "");
    expect(otlp_read_protobuf(BYTES("\x0a\x07\x08\xac\x02\x12\x02no")), 300, "no");
    expect(otlp_read_protobuf(BYTES("\x10\x07\x1dwxyz\x21stuvwxyz\x12\x02\x08\x09\x0a\x02\x08\x01")), 1, "");
    /* The count of rejected spans is -1. */
    expect(otlp_read_protobuf(BYTES("\x0a\x0b\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")), 0, "");
    expect(otlp_read_protobuf(BYTES("\x0a\xff\xff\xff\x7f\x08\x02\x12\x7fxy")), 2, "xy");
}

TEST(secrets_are_redacted)
{
    char url[] = "https://ann:pw1@collector/x?token=t0ps3cret";
    const struct trace_config config = {
        .url = url, .headers = {{"Authorization", "Bearer 0123456789abcdef"}, {"Key", "k3y"}}, .header_count = 2};
    char text[] = "bad 0123456789abcdef, 01234567.., k3y, pw1 or t0ps3cret; quota is 100";
    redact_secrets(&config, text, strlen(text));
    assert_string_equal(text, "bad ****************, ********.., ***, *** or *********; quota is 100");
}
