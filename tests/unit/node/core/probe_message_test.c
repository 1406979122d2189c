/* Tests of the wire format of deadlock probes: round trips, and rejection of malformed input. */
#include "support/check.h"

#include "node/core/wire/probe_message.h"
#include "support/fixtures/terms.h"

static struct probe_message example(void)
{
    struct probe_message m = {.capability = mesh_str("game"), .module = mesh_str("Room"), .id = mesh_str("lobby")};
    struct deadlock_probe *q = &m.probe;
    probe_begin(&q->probe, &(const struct probe_wait){UINT64_C(1) << 40, UINT64_MAX, 1789000000000000}, 77, 100000);
    q->probe.stage = PROBE_CONFIRM;
    q->probe.victim = (struct probe_wait){5, 6, 7};
    q->probe.sum = UINT64_MAX - 1;
    q->hops = 1;
    return m;
}

static void name(struct deadlock_probe *q, const char *id)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    assert_int_equal(mesh_build(&buf, "{~s, ~s}", "Room", id), MESH_OK);
    memcpy(q->names + q->names_len, buf.data, buf.len);
    q->names_len += (uint32_t)buf.len;
    q->named++;
    mesh_buf_fini(&buf);
}

TEST(test_round_trip)
{
    struct probe_message m = example(), read;
    mesh_buf out;
    mesh_buf_init(&out);
    for (int named = 0; named < 3; named++) {
        m.probe.is_for_credit = named == 1;
        assert_int_equal(probe_message_write(&m, &out), MESH_OK);
        memset(&read, 0xff, sizeof read);
        assert_int_equal(probe_message_read(mesh_buf_bytes(&out), &read), MESH_OK);
        assert_int_equal(read.id.len, 5);
        assert_memory_equal(read.id.data, "lobby", 5);
        assert_int_equal(read.probe.probe.stage, PROBE_CONFIRM);
        assert_true(read.probe.probe.at.call == UINT64_MAX && read.probe.probe.victim.since_us == 7);
        assert_true(read.probe.probe.sum == UINT64_MAX - 1 && read.probe.probe.age_us == 100000);
        assert_int_equal(read.probe.named, named);
        assert_int_equal(read.probe.is_for_credit, named == 1);
        assert_int_equal(read.probe.names_len, m.probe.names_len);
        assert_memory_equal(read.probe.names, m.probe.names, m.probe.names_len);
        name(&m.probe, named == 0 ? "a" : "b\n");
    }
    mesh_buf_fini(&out);
}

TEST(test_by_pid)
{
    struct probe_message m = example(), read;
    mesh_buf out;
    mesh_buf_init(&out);
    m.server = 7;
    m.call_id = term_nil();
    assert_int_equal(probe_message_write(&m, &out), MESH_OK);
    assert_int_equal(probe_message_read(mesh_buf_bytes(&out), &read), MESH_OK);
    assert_int_equal(read.server, 7);
    assert_int_equal(mesh_match(read.call_id, "nil"), MESH_OK);
    assert_null(read.module.data);
    mesh_buf_fini(&out);
}

static int read_pattern(const char *ring, uint32_t stage, uint32_t left)
{
    struct probe_message read;
    mesh_buf out;
    mesh_term names;
    mesh_buf_init(&out);
    mesh_buf parsed;
    parse_new(&parsed, ring);
    names = mesh_buf_term(&parsed);
    assert_int_equal(mesh_build(&out,
                                "{:mesh, 1, :chase, %{to: {\"c\", \"M\", \"i\"}, hops: 0, stage: ~u, "
                                "left: ~u, steps: 0, span: 2, node: 1, age: 1, sum: 0, counted: 0, later: [], "
                                "waits: {{1, 2, 3}, {1, 2, 3}, {0, 0, 0}, {1, 2, 3}}, ring: ~t}}",
                                stage, left, names),
                     MESH_OK);
    int rc = probe_message_read(mesh_buf_bytes(&out), &read);
    mesh_buf_fini(&out);
    mesh_buf_fini(&parsed);
    return rc;
}

TEST(test_malformed_is_rejected)
{
    struct probe_message read;
    assert_int_equal(read_pattern("[]", 0, 1), MESH_OK); /* The message has an unknown key. */
    assert_int_equal(read_pattern("[{\"M\", \"i\"}]", 2, 1), MESH_OK);
    assert_int_equal(read_pattern("[{\"M\", 1}]", 2, 1), MESH_EBADTERM);
    assert_int_equal(read_pattern("[{\"M\", \"i\"} | 1]", 2, 1), MESH_EBADTERM);
    assert_int_equal(read_pattern("[]", 3, 1), MESH_EBADTERM);
    assert_int_equal(read_pattern("[]", 0, UINT32_MAX), MESH_EBADTERM);
    assert_int_equal(probe_message_read(mesh_str("h"), &read), MESH_ENOMATCH);
}
