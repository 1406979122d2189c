/* Tests of the link request codec: round trip, partial input, fields added by later versions, and invalid input. */
#include "net/distribution/codec/link_request.h"

#include "support/check.h"

TEST(a_request_round_trips)
{
    const struct link_request said = {
        .is_new = false, .link = 0x01020304, .received = UINT64_C(0x1122334455667788), .port = 4};
    static const uint8_t wanted[] = {0, 0, 0, 15, 4, 1, 2, 3, 4, 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88, 0, 4};
    uint8_t bytes[LINK_REQUEST_BYTES + 1] = {[LINK_REQUEST_BYTES] = 'x'};
    struct link_request heard;
    link_request_put(bytes, &said);
    assert_memory_equal(bytes, wanted, LINK_REQUEST_BYTES);
    for (size_t len = 0; len < LINK_REQUEST_BYTES; len++) {
        mesh_bytes in = {bytes, len};
        assert_int_equal(link_request_read(&in, &heard), LINK_REQUEST_MORE);
    }
    mesh_bytes in = {bytes, sizeof bytes};
    assert_int_equal(link_request_read(&in, &heard), LINK_REQUEST_READ);
    assert_int_equal(in.len, 1);
    assert_int_equal(*(const char *)in.data, 'x');
    assert_true(!heard.is_new && heard.link == said.link && heard.received == said.received && heard.port == said.port);
}

TEST(extra_fields_are_ignored)
{
    uint8_t bytes[4 + LINK_REQUEST_MAX_BYTES + 1] = {0};
    struct link_request heard;
    link_request_put(bytes, &(struct link_request){.is_new = true, .link = 7, .port = 9});
    bytes[2] = LINK_REQUEST_MAX_BYTES >> 8;
    bytes[3] = LINK_REQUEST_MAX_BYTES & 0xFF;
    mesh_bytes in = {bytes, sizeof bytes};
    assert_int_equal(link_request_read(&in, &heard), LINK_REQUEST_READ);
    assert_int_equal(in.len, 1);
    assert_true(heard.is_new && heard.link == 7 && heard.port == 9);
}

TEST(invalid_requests_are_refused)
{
    static const char *const bad[] = {"\0\0\0\16\4", "\0\1\0\0\4", "\0\0\1\1\4", "\0\0\0\17\5", "\0\0\0\17\x83"};
    struct link_request heard;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        uint8_t bytes[LINK_REQUEST_BYTES] = {0};
        memcpy(bytes, bad[i], 5);
        mesh_bytes in = {bytes, sizeof bytes};
        assert_int_equal(link_request_read(&in, &heard), LINK_REQUEST_BAD);
    }
}
