/* Tests of compact frames between C nodes: exact bytes, size limits, and rejection of malformed input. */
#include "support/check.h"

#include <mesh.h>

#include "base/util/bytes.h"
#include "node/core/wire/compact.h"

#define BYTES(text) ((mesh_bytes){text, sizeof(text) - 1})

static const struct chain_entry a_chain[] = {{1, 2}};

/* A call, encoded by hand as node/core/wire/compact.h describes it. */
static const char a_call[] = "\1\4\4\1"
                             "\0\2\0\2"
                             "\0\0\x13\x87"
                             "\1\2\3\4\5\6\7\x08"
                             "\0\0\0\0\0\0\0\x09"
                             "\0\0\0\0\0\0\0\1"
                             "\0\0\0\0\0\0\0\3"
                             "gameRoomr1"
                             "a\7"
                             "h\2a\1w\2ok";
static const char a_reply[] = "\3"
                              "\0\0\0\0\0\0\1\0"
                              "\0\0\0\0\0\0\0\x09"
                              "\0\0\0\1\0\0\0\x40"
                              "a\5";

static struct compact_request a_request(void)
{
    return (struct compact_request){.call = true,
                                    .number = UINT64_C(0x0102030405060708),
                                    .clock = 9,
                                    .left_ms = 4999,
                                    .capability = mesh_str("game"),
                                    .module = mesh_str("Room"),
                                    .id = mesh_str("r1"),
                                    .init_arg = BYTES("a\7"),
                                    .chain = a_chain,
                                    .chain_count = 1,
                                    .chain_hash = 1};
}

static mesh_bytes put(uint8_t *to, const struct compact_request *r, mesh_bytes payload)
{
    compact_put_request(to, r);
    return (mesh_bytes){to, (size_t)(bytes_put(to + compact_request_bytes(r), payload.data, payload.len) - to)};
}

static void assert_bytes(mesh_bytes is, mesh_bytes expected)
{
    assert_int_equal(is.len, expected.len);
    assert_memory_equal(is.data, expected.data, is.len);
}

TEST(test_call_round_trip)
{
    uint8_t bytes[COMPACT_MAX_BYTES];
    const struct compact_request r = a_request();
    struct envelope e;
    assert_bytes(put(bytes, &r, BYTES("h\2a\1w\2ok")), BYTES(a_call));
    assert_int_equal(compact_read(BYTES(a_call), 0, &e), MESH_OK);
    assert_true(e.op == ENVELOPE_CALL && e.number == UINT64_C(0x0102030405060708));
    assert_true(e.clock == 9 && e.left_ms == 4999 && e.hops == 1 && !e.followed && e.traceparent == NULL);
    assert_true(e.chain_count == 1 && e.chain[0].pid == 1 && e.chain[0].call == 3);
    assert_bytes(e.capability, r.capability);
    assert_bytes(e.module, r.module);
    assert_bytes(e.id, r.id);
    assert_int_equal(mesh_match(e.payload, "{1, :ok}"), MESH_OK);
    assert_int_equal(mesh_match(e.init_arg, "7"), MESH_OK);
    assert_int_equal(compact_reply_number(BYTES(a_call)), 0);
}

TEST(test_cast_with_nil_payload)
{
    uint8_t bytes[COMPACT_MAX_BYTES];
    struct compact_request r = a_request();
    struct envelope e;
    r.call = false;
    r.init_arg = (mesh_bytes){NULL, 0};
    r.left_ms = UINT64_C(1) << 32 | 5; /* A time beyond 32 bits means no deadline, and not 5 ms. */
    assert_int_equal(compact_read(put(bytes, &r, BYTES("")), 0, &e), MESH_OK);
    assert_true(e.op == ENVELOPE_CAST && e.number == 0 && e.left_ms == 0);
    assert_true(e.payload.data == NULL && e.init_arg.data == NULL);
}

TEST(test_reply_round_trip)
{
    uint8_t bytes[COMPACT_MAX_BYTES];
    const uint64_t pid = UINT64_C(1) << 32 | 64;
    struct envelope e;
    compact_put_reply(bytes, 256, 9, pid);
    assert_memory_equal(bytes, a_reply, COMPACT_REPLY_BYTES);
    assert_int_equal(compact_read(BYTES(a_reply), 0, &e), MESH_OK);
    assert_true(e.op == ENVELOPE_REPLY && e.number == 256 && e.clock == 9 && e.error == MESH_OK);
    assert_true(e.pid.number == pid && e.pid.node[0] == '\0');
    assert_int_equal(mesh_match(e.value, "5"), MESH_OK);
    assert_int_equal(compact_reply_number(BYTES(a_reply)), 256);
}

/* Decodes a reply of `len` bytes, whose value is a binary. */
static int read_long(size_t len, size_t max_bytes)
{
    struct envelope e;
    uint8_t *bytes = calloc(1, len);
    compact_put_reply(bytes, 1, 1, 1);
    bytes[COMPACT_REPLY_BYTES] = 109;
    store_be32(bytes + COMPACT_REPLY_BYTES + 1, (uint32_t)(len - COMPACT_REPLY_BYTES - 5));
    const int rc = compact_read((mesh_bytes){bytes, len}, max_bytes, &e);
    free(bytes);
    return rc;
}

TEST(test_long_frames_need_support_and_have_a_limit)
{
    assert_int_equal(read_long(COMPACT_MAX_BYTES, 0), MESH_OK);
    assert_int_equal(read_long(COMPACT_MAX_BYTES + 1, 0), MESH_EBADTERM);
    assert_int_equal(read_long(1000 + ENVELOPE_OVERHEAD_BYTES, 1000), MESH_OK);
    assert_int_equal(read_long(1001 + ENVELOPE_OVERHEAD_BYTES, 1000), MESH_ETOOBIG);
}

TEST(test_head_is_read_from_a_prefix)
{
    struct envelope e;
    assert_int_equal(compact_read_head((mesh_bytes){a_call, 58}, &e), MESH_OK);
    assert_true(e.op == ENVELOPE_CALL && e.number == UINT64_C(0x0102030405060708));
    assert_int_equal(compact_read_head((mesh_bytes){a_call, 55}, &e), MESH_EBADTERM);
}

/* Decodes a compact frame with some of its bytes overwritten. */
static int read_changed(mesh_bytes frame, size_t at, size_t count, uint8_t value)
{
    struct envelope e;
    uint8_t *copy = malloc(frame.len + 1);
    memcpy(copy + 1, frame.data, frame.len);
    memset(copy + 1 + at, value, count);
    const int rc = compact_read((mesh_bytes){copy + 1, frame.len}, 0, &e);
    free(copy);
    return rc;
}

TEST(test_malformed_is_rejected)
{
    static const struct {
        size_t at, count;
        uint8_t value;
    } changes[] = {
        {0, 1, 0},                     /* an invalid kind */
        {0, 1, 4},                     /* another invalid kind */
        {1, 1, 0},                     /* an empty capability */
        {2, 1, 255},                   /* a module name that exceeds the frame */
        {3, 1, MESSAGE_CHAIN_MAX + 1}, /* a chain that is too long */
        {5, 1, 0},                     /* an empty id */
        {7, 1, 1},                     /* a truncated init_arg */
        {12, 8, 0},                    /* a call without a number */
        {45, 1, 0},                    /* a NUL in the capability */
        {51, 1, 0},                    /* a NUL in the module name */
        {57, 1, 1},                    /* extra bytes after the payload */
        {57, 1, 3},                    /* too few bytes for the payload */
    };
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        assert_int_equal(read_changed(BYTES(a_call), changes[i].at, changes[i].count, changes[i].value), MESH_EBADTERM);
    assert_int_equal(read_changed(BYTES(a_reply), 7, 1, 0), MESH_EBADTERM);
    /* The only valid truncation is the one that omits the whole payload. */
    for (size_t len = 0; len < BYTES(a_call).len; len++)
        assert_int_equal(read_changed((mesh_bytes){a_call, len}, 0, 0, 0), len == 56 ? MESH_OK : MESH_EBADTERM);
    for (size_t len = 0; len < BYTES(a_reply).len; len++)
        assert_int_equal(read_changed((mesh_bytes){a_reply, len}, 0, 0, 0), len == 25 ? MESH_OK : MESH_EBADTERM);
}
