/* Tests of the cluster message codec: round trips, unknown keys and operations, and recorded hellos that every later
 * version must accept. */
#include "cluster/shards/message.h"

#include <stdlib.h>

#include "cluster/shards/state.h"
#include "support/vectors.h"
#include "unit/cluster/shards/pair.h"

static int read_text(const char *text, mesh_buf *buf, struct cluster_message *m)
{
    size_t column = 0;
    assert_int_equal(mesh_parse(text, strlen(text), buf, &column), MESH_OK);
    return message_read(mesh_buf_bytes(buf), m);
}

TEST(fields_round_trip)
{
    struct writer w;
    struct cluster_message m;
    writer_begin(&w, 1, OP_CLAIM);
    writer_number(&w, F_CLOCK, 77);
    writer_bytes(&w, F_CAP, mesh_str("game"));
    writer_number(&w, F_SHARDS, 4096);
    writer_number(&w, F_SEQ, 3);
    writer_bytes(&w, F_SET, mesh_str("xyz"));
    writer_list(&w, F_RELEASES, 0);
    assert_int_equal(message_read(writer_end(&w), &m), MESH_OK);
    assert_int_equal(m.op, OP_CLAIM);
    assert_int_equal(m.version, 1);
    assert_int_equal(message_number(&m, F_CLOCK), 77);
    assert_int_equal(message_bytes(&m, F_CAP).len, 4);
    assert_int_equal(message_number(&m, F_SHARDS), 4096);
    assert_false(message_has(&m, F_BUSY));
    assert_int_equal(message_items(&m, F_RELEASES).remaining, 0);
    assert_int_equal(message_items(&m, F_BUSY).remaining, 0);
    mesh_buf_fini(&w.buf);
}

TEST(unknown_keys_and_operations_are_skipped)
{
    struct cluster_message m;
    mesh_buf buf;
    mesh_buf_init(&buf);
    assert_int_equal(read_text("{:mesh, 1, :ack, %{seq: 5, colour: [1, {2}], \"k\" => 1}}", &buf, &m), MESH_OK);
    assert_int_equal(message_number(&m, F_SEQ), 5);
    assert_int_equal(read_text("{:mesh, 1, :dance, %{seq: 5}}", &buf, &m), MESH_ENOMATCH);
    static const char *const wrong[] = {
        "{:mesh, 1, :ack, %{}}",        /* A required field is missing. */
        "{:mesh, 1, :ack, %{seq: -1}}", /* The field has the wrong type. */
        "{:mesh, 1, :ack, %{seq: :one}}",
        "{:mesh, 0, :ack, %{seq: 1}}",
        "{:mesh, 1, :ack}",
        "{:mash, 1, :ack, %{seq: 1}}",
        "[:mesh, 1, :ack, %{seq: 1}]",
        "{:mesh, 1, \"ack\", %{seq: 1}}",
        "{:mesh, 1, :list, %{digest: 1, nodes: [1 | 2]}}",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(read_text(wrong[i], &buf, &m), MESH_EBADTERM);
    mesh_buf_fini(&buf);
}

/* A longer tuple comes from a later version, so its additional elements are skipped. */
TEST(items_are_read_one_by_one)
{
    struct cluster_message m;
    mesh_buf buf;
    uint32_t arity = 0;
    int error = MESH_OK;
    mesh_buf_init(&buf);
    assert_int_equal(
        read_text("{:mesh, 1, :list, %{digest: 1, nodes: [{\"a@h\", 1}, {\"b@h\", 2, :more, {}}, {\"c@h\"}]}}", &buf,
                  &m),
        MESH_OK);
    struct items it = message_items(&m, F_NODES);
    for (uint64_t i = 1; i <= 2; i++) {
        assert_true(message_items_next(&it, 2, &arity, &error));
        assert_int_equal(items_bytes(&it, &error).len, 3);
        assert_int_equal(items_number(&it, 9, &error), i);
        items_close(&it, arity, 2, &error);
    }
    assert_int_equal(error, MESH_OK);
    assert_false(message_items_next(&it, 2, &arity, &error));
    assert_int_equal(error, MESH_EBADTERM);
    mesh_buf_fini(&buf);
}

static size_t from_hex(const char *hex, uint8_t *bytes)
{
    size_t len = strlen(hex) / 2;
    for (size_t i = 0; i < len; i++) {
        const char digits[3] = {hex[2 * i], hex[2 * i + 1], 0};
        bytes[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    return len;
}

/* After each recorded hello, the receiver must know the sender and its capability. */
TEST(recorded_hellos_are_understood)
{
    char line[4096];
    uint8_t bytes[2048];
    uint32_t count = 0;
    FILE *file = vectors_open("hello.txt");
    while (vectors_line(file, line, sizeof line)) {
        const struct cluster_config config = {.name = mesh_str("z@h"), .creation = 9};
        struct cluster *c = cluster_create(&config, 1000, 1000);
        uint16_t peer = 0;
        char name[32], hex[4000];
        assert_int_equal(sscanf(line, "%31s %3999s", name, hex), 2);
        size_t len = from_hex(hex, bytes);
        assert_int_equal(cluster_link_up(c, mesh_str(name), 1, CLUSTER_C, &peer), MESH_OK);
        assert_int_equal(cluster_receive(c, peer, (mesh_bytes){bytes, len}), MESH_OK);
        assert_true(is_ready(c, peer));
        cluster_run(c);
        const struct ring *ring = cluster_ring(c, mesh_str("game"));
        assert_non_null(ring);
        assert_int_equal(ring_shards(ring), PAIR_SHARDS);
        /* Every truncated hello is refused. A hello with a changed byte may be accepted or refused, but must not
         * crash. */
        for (size_t cut = 0; cut < len; cut++)
            assert_int_not_equal(cluster_receive(c, peer, (mesh_bytes){bytes, cut}), MESH_OK);
        for (size_t at = 0; at < len; at++) {
            bytes[at] ^= 0x15;
            (void)cluster_receive(c, peer, (mesh_bytes){bytes, len});
            bytes[at] ^= 0x15;
        }
        cluster_destroy(c);
        count++;
    }
    fclose(file);
    assert_in_range(count, 3, 100);
}
