/* Tests of the term encoding of requests and replies between C nodes: round trips, and rejection of malformed input. */
#include "support/check.h"

#include <mesh.h>

#include "node/core/wire/envelope_layout.h"
#include "support/fixtures/terms.h"

enum { MAX_BYTES = 1 << 20 };

static int read_text(const char *text, struct envelope *e)
{
    mesh_buf buf;
    mesh_term term = parse_new(&buf, text);
    int rc = envelope_read((mesh_bytes){term.data, term.len}, MAX_BYTES, e);
    mesh_buf_fini(&buf);
    return rc;
}

static const mesh_trace a_trace = {{1, 2}, {3}, MESH_TRACE_SAMPLED};

static struct envelope a_call(mesh_term payload, mesh_term init_arg)
{
    struct envelope e = {.op = ENVELOPE_CALL,
                         .number = UINT64_MAX,
                         .clock = 1,
                         .left_ms = 4999,
                         .hops = 2,
                         .followed = true,
                         .capability = mesh_str("game"),
                         .module = mesh_str("Room"),
                         .id = mesh_str("r1"),
                         .payload = payload,
                         .init_arg = init_arg,
                         .traceparent = &a_trace,
                         .chain_count = MESSAGE_CHAIN_MAX};
    for (uint64_t i = 0; i < MESSAGE_CHAIN_MAX; i++)
        e.chain[i] = (struct chain_entry){i << 32, UINT64_MAX - i};
    return e;
}

static struct envelope again(const struct envelope *e, struct encoded_message *encoded)
{
    struct envelope out;
    assert_int_equal(envelope_write(e, encoded), MESH_OK);
    assert_int_equal(envelope_read(encoded->bytes, MAX_BYTES, &out), MESH_OK);
    return out;
}

TEST(test_a_call)
{
    mesh_buf one, two;
    struct encoded_message encoded;
    struct envelope e = a_call(parse_new(&one, "%{action: :join}"), parse_new(&two, "[1, 2]"));
    struct envelope out = again(&e, &encoded);
    assert_int_equal(out.op, ENVELOPE_CALL);
    assert_true(out.number == UINT64_MAX && out.clock == 1 && out.left_ms == 4999);
    assert_true(out.hops == 2 && out.followed && out.chain_count == MESSAGE_CHAIN_MAX);
    assert_memory_equal(out.traceparent, &a_trace, sizeof a_trace);
    assert_memory_equal(out.chain, e.chain, sizeof e.chain);
    assert_true(out.id.len == 2 && memcmp(out.id.data, "r1", 2) == 0);
    assert_true(mesh_term_equal(out.payload, e.payload) && mesh_term_equal(out.init_arg, e.init_arg));
    encoded_fini(&encoded);
    mesh_buf_fini(&one);
    mesh_buf_fini(&two);
}

/* Each kind is read as a call, but has its own operation name. */
TEST(test_exactly_once_calls)
{
    static const enum message_once kinds[] = {MESSAGE_ONCE_NONE, MESSAGE_ONCE_POST, MESSAGE_ONCE_KEY};
    static const char *const names[] = {"call", "post", "once"};
    struct encoded_message encoded;
    struct envelope e = a_call((mesh_term){0}, (mesh_term){0});
    for (int i = 0; i < 3; i++) {
        mesh_bytes op;
        e.once = (uint8_t)kinds[i];
        const struct envelope out = again(&e, &encoded);
        assert_int_equal(out.op, ENVELOPE_CALL);
        assert_int_equal(out.once, kinds[i]);
        const mesh_term term = {.data = encoded.bytes.data, .len = encoded.bytes.len};
        assert_int_equal(mesh_match(term, "{:mesh, 1, ~a, _}", &op), MESH_OK);
        assert_true(op.len == 4 && memcmp(op.data, names[i], 4) == 0);
        encoded_fini(&encoded);
    }
}

TEST(test_a_reply)
{
    mesh_buf buf;
    struct encoded_message encoded;
    struct envelope e = {.op = ENVELOPE_REPLY,
                         .number = 3,
                         .clock = 9,
                         .error = MESH_ECRASHED,
                         .value = parse_new(&buf, ":oops"),
                         .pid = {.number = 5, .creation = 6, .node = "a@b"}};
    struct envelope out = again(&e, &encoded);
    assert_int_equal(out.op, ENVELOPE_REPLY);
    assert_int_equal(out.error, MESH_ECRASHED);
    assert_true(mesh_term_equal(out.value, e.value) && mesh_pid_equal(&out.pid, &e.pid));
    encoded_fini(&encoded);
    e = (struct envelope){.op = ENVELOPE_MOVED, .number = 4, .clock = 9, .node = mesh_str("c@d")};
    out = again(&e, &encoded);
    assert_true(out.op == ENVELOPE_MOVED && out.number == 4 && out.node.len == 3);
    encoded_fini(&encoded);
    mesh_buf_fini(&buf);
}

TEST(test_recalls)
{
    struct encoded_message encoded;
    struct envelope e = a_call((mesh_term){0}, (mesh_term){0}), out;
    e.op = ENVELOPE_CAST;
    e.way = ENVELOPE_RETURNED;
    e.node = mesh_str("b@test");
    out = again(&e, &encoded);
    assert_true(out.op == ENVELOPE_CAST && out.way == ENVELOPE_RETURNED && out.node.len == e.node.len);
    encoded_fini(&encoded);
    for (enum envelope_op op = ENVELOPE_REDIRECT; op <= ENVELOPE_RECALLED; op++) {
        e = (struct envelope){.op = op, .number = 9, .capability = mesh_str("game"), .shard = UINT16_MAX};
        out = again(&e, &encoded);
        assert_true(out.op == op && out.number == 9 && out.capability.len == 4 && out.shard == UINT16_MAX);
        encoded_fini(&encoded);
    }
    assert_int_equal(read_text("{:mesh, 1, :recall, %{number: 1, clock: 1, capability: \"g\"}}", &out), MESH_EBADTERM);
    assert_int_equal(read_text("{:mesh, 1, :recall, %{number: 1, clock: 1, capability: \"g\", shard: 65536}}", &out),
                     MESH_EBADTERM);
}

#define CALL "number: 1, clock: 1, hops: 1, capability: \"c\", module: \"m\", id: \"i\""

TEST(test_accepted_variants)
{
    struct envelope e;
    assert_int_equal(read_text("{:mesh, 1, :call, %{" CALL ", later: [:x], \"text\" => 1}}", &e), MESH_OK);
    assert_true(e.op == ENVELOPE_CALL && e.left_ms == 0 && e.payload.data == NULL);
    assert_int_equal(read_text("{:mesh, 1, :claim, %{}}", &e), MESH_OK);
    assert_int_equal(e.op, ENVELOPE_OTHER);
    assert_int_equal(read_text("{:mesh, 9, :later, 3}", &e), MESH_OK);
    assert_int_equal(e.op, ENVELOPE_OTHER);
    assert_int_equal(read_text(":hello", &e), MESH_OK);
    assert_int_equal(e.op, ENVELOPE_OTHER);
}

TEST(test_malformed_messages)
{
    static const char *const texts[] = {
        "{:mesh, 0, :call, %{" CALL "}}",
        "{:mesh, 2, :call, %{" CALL "}}",
        "{:mesh, 1, :call, []}",
        "{:mesh, 1, :call, %{clock: 1, hops: 1, capability: \"c\", module: \"m\", id: \"i\"}}",
        "{:mesh, 1, :cast, %{clock: 1, hops: 1, capability: \"c\", module: \"m\"}}",
        "{:mesh, 1, :cast, %{clock: 1, hops: 256, capability: \"c\", module: \"m\", id: \"i\"}}",
        "{:mesh, 1, :cast, %{clock: 1, hops: 1, capability: \"c\", module: \"m\", id: \"\"}}",
        "{:mesh, 1, :cast, %{clock: 1, hops: 1, capability: :c, module: \"m\", id: \"i\"}}",
        "{:mesh, 1, :call, %{" CALL ", chain: [{1, 2, 3}]}}",
        "{:mesh, 1, :call, %{" CALL ", chain: [{1, 2} | 3]}}",
        "{:mesh, 1, :call, %{" CALL ", followed: 2}}",
        "{:mesh, 1, :reply, %{number: 1}}",
        "{:mesh, 1, :reply, %{number: 1, clock: -1}}",
        "{:mesh, 1, :reply, %{number: 1, clock: 1, pid: 7}}",
        "{:mesh, 1, :moved, %{number: 1, clock: 1, node: \"\"}}",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct envelope e;
        int rc = read_text(texts[i], &e);
        if (rc != MESH_EBADTERM)
            fail_msg("%s: %s", texts[i], mesh_error_name(rc));
    }
}

static bool same(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && a.data == b.data;
}

static bool same_term(mesh_term a, mesh_term b)
{
    return a.len == b.len && a.data == b.data;
}

/* Asserts that the generic reader, envelope_read_any, gives the same result. */
static void must_read_alike(mesh_bytes bytes, int rc, const struct envelope *e)
{
    struct envelope any;
    assert_int_equal(envelope_read_any(bytes, MAX_BYTES, &any), rc);
    if (rc != MESH_OK)
        return;
    assert_int_equal(e->op, any.op);
    if (e->op == ENVELOPE_OTHER)
        return;
    assert_true(e->number == any.number && e->clock == any.clock);
    assert_true(e->left_ms == any.left_ms && e->hops == any.hops && e->followed == any.followed);
    assert_true(same(e->capability, any.capability) && same(e->module, any.module) && same(e->id, any.id));
    assert_true(same_term(e->payload, any.payload) && same_term(e->init_arg, any.init_arg));
    assert_int_equal(e->chain_count, any.chain_count);
    assert_memory_equal(e->chain, any.chain, e->chain_count * sizeof *e->chain);
    assert_true(e->error == any.error && same_term(e->value, any.value) && same(e->node, any.node));
    assert_true(mesh_pid_equal(&e->pid, &any.pid));
}

/* Truncated or corrupted input may be rejected or accepted, but is never read past its end. */
TEST(test_broken_bytes)
{
    mesh_buf one, two;
    struct encoded_message encoded;
    struct envelope e = a_call(parse_new(&one, "%{action: :join}"), parse_new(&two, "[1, 2]")), out;
    assert_int_equal(envelope_write(&e, &encoded), MESH_OK);
    int refused = 0;
    for (size_t len = 0; len < encoded.bytes.len; len++) {
        uint8_t *copy = malloc(len + 1);
        memcpy(copy, encoded.bytes.data, len);
        int rc = envelope_read((mesh_bytes){copy, len}, MAX_BYTES, &out);
        refused += rc != MESH_OK || out.op == ENVELOPE_OTHER;
        free(copy);
    }
    assert_int_equal(refused, encoded.bytes.len);
    uint8_t *bytes = encoded.space;
    for (size_t at = 0; at < encoded.bytes.len; at++)
        for (int change = 1; change < 256; change += 37) {
            bytes[at] ^= (uint8_t)change;
            int rc = envelope_read(encoded.bytes, MAX_BYTES, &out);
            assert_true(rc == MESH_OK || rc == MESH_EBADTERM || rc == MESH_ETOOBIG);
            must_read_alike(encoded.bytes, rc, &out);
            bytes[at] ^= (uint8_t)change;
        }
    encoded_fini(&encoded);
    mesh_buf_fini(&one);
    mesh_buf_fini(&two);
}

/* Corrupts each byte of a typical envelope in turn. Both readers must agree. */
static void change_each(const struct envelope *e)
{
    struct encoded_message encoded;
    struct envelope out;
    assert_int_equal(envelope_write(e, &encoded), MESH_OK);
    assert_null(encoded.block);
    for (size_t at = 0; at < encoded.bytes.len; at++)
        for (int change = 0; change < 256; change += 5) {
            encoded.space[at] ^= (uint8_t)change;
            int rc = envelope_read(encoded.bytes, MAX_BYTES, &out);
            must_read_alike(encoded.bytes, rc, &out);
            encoded.space[at] ^= (uint8_t)change;
        }
    encoded_fini(&encoded);
}

TEST(test_both_readers_agree)
{
    mesh_buf one, two;
    mesh_term payload = parse_new(&one, "%{action: :join, n: -1}"), value = parse_new(&two, "[1, \"two\", {3.0, nil}]");
    struct envelope call = a_call(payload, value), plain = a_call(payload, (mesh_term){0});
    change_each(&call);
    plain.op = ENVELOPE_CAST;
    plain.number = plain.left_ms = plain.chain_count = 0;
    plain.followed = false;
    change_each(&plain);
    struct envelope reply = {.op = ENVELOPE_REPLY, .number = 1000, .clock = 1 << 30, .value = value};
    change_each(&reply);
    reply.error = MESH_ECRASHED;
    reply.pid = (mesh_pid){.number = 5, .creation = 6, .node = "a@b"};
    change_each(&reply);
    change_each(&(struct envelope){.op = ENVELOPE_MOVED, .number = 4, .clock = 9, .node = mesh_str("c@d")});
    change_each(&(struct envelope){.op = ENVELOPE_SYNCED, .number = 4, .clock = 9});
    mesh_buf_fini(&one);
    mesh_buf_fini(&two);
}

/* A long envelope is written to a block, and reads back unchanged. */
TEST(test_long_message)
{
    mesh_buf buf;
    struct encoded_message encoded;
    mesh_buf_init(&buf);
    static uint8_t bytes[100000];
    assert_int_equal(mesh_put_binary(&buf, (mesh_bytes){bytes, sizeof bytes}), MESH_OK);
    struct envelope e = a_call(mesh_buf_term(&buf), (mesh_term){0}), out = again(&e, &encoded);
    assert_non_null(encoded.block);
    assert_int_equal(encoded.block->len, encoded.bytes.len);
    assert_true(mesh_term_equal(out.payload, e.payload));
    encoded_fini(&encoded);
    mesh_buf_fini(&buf);
}
