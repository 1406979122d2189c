/* Tests of retransmission after a connection breaks at any byte: only missing data is resent, and every message arrives
 * once, complete, and in its sender's order. */

#include <mesh/error.h>

#include "net/distribution/outbox.h"
#include "support/check.h"
#include "unit/net/distribution/outbox_empty.h"

enum { SENDERS = 3, LARGE = 3 * FRAME_PIECE_BYTES + 7, ROUNDS = 2000 };

/* The sending and the receiving end of a link. A message has its sender, its number, and bytes derived from both. */
struct ends {
    struct outbox box;
    struct outbox_batch batch;
    struct frame_reader reader;
    uint32_t random;
    uint32_t put[SENDERS], heard[SENDERS];
};

static uint32_t chance(struct ends *e, uint32_t n)
{
    e->random = e->random * 1103515245 + 12345;
    return (e->random >> 8) % n;
}

static void begin(struct ends *e, uint32_t seed, const struct outbox_limits *limits)
{
    memset(e, 0, sizeof *e);
    e->random = seed;
    outbox_init(&e->box, limits);
    outbox_retain(&e->box);
    frame_reader_init(&e->reader, NULL);
    e->reader.resumable = true;
}

static void end(struct ends *e)
{
    outbox_finish(&e->box, &e->batch);
    outbox_fini(&e->box);
    frame_reader_fini(&e->reader);
}

static size_t length_of(uint32_t sender, uint32_t number)
{
    const uint32_t n = (number * 7919 + sender * 31) % 100;
    return n < 90 ? 8 + 11 * n : n < 96 ? 300 * n : LARGE + n;
}

static int put(struct ends *e, uint32_t sender)
{
    const uint32_t head[2] = {sender, e->put[sender]};
    const size_t len = length_of(sender, head[1]);
    uint8_t *bytes = malloc(len);
    assert_non_null(bytes);
    memset(bytes, (int)head[1], len);
    memcpy(bytes, head, sizeof head);
    const struct outbox_message m = {.control = {bytes, 8}, .message = {bytes + 8, len - 8}, .sender = sender};
    const int error = outbox_put(&e->box, &m);
    e->put[sender] += error == MESH_OK;
    free(bytes);
    return error;
}

static void check(struct ends *e, mesh_bytes body)
{
    uint32_t head[2];
    const uint8_t *bytes = body.data;
    assert_true(body.len >= sizeof head);
    memcpy(head, bytes, sizeof head);
    assert_true(head[0] < SENDERS);
    assert_int_equal(head[1], e->heard[head[0]]++);
    assert_int_equal(body.len, length_of(head[0], head[1]));
    for (size_t i = sizeof head; i < body.len; i += 997)
        assert_int_equal(bytes[i], (uint8_t)head[1]);
}

static void hear(struct ends *e, mesh_bytes in)
{
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    enum frame_event event;
    while ((event = frame_read(&e->reader, &in, &frame, &why)) != FRAME_MORE) {
        assert_int_not_equal(event, FRAME_REFUSED);
        if (event == FRAME_MESSAGE)
            check(e, frame.body);
    }
}

/* Writes part of the current batch, or of the next if that one is done. Returns false if there is nothing to write. */
static bool write_some(struct ends *e)
{
    if (e->batch.at == e->batch.count) {
        outbox_finish(&e->box, &e->batch);
        if (!outbox_fill(&e->box, &e->batch))
            return false;
    }
    mesh_bytes next = e->batch.segments[e->batch.at];
    if (chance(e, 4) == 0)
        next.len = 1 + chance(e, (uint32_t)next.len);
    hear(e, next);
    outbox_advance(&e->batch, next.len);
    return true;
}

static void break_off(struct ends *e)
{
    outbox_finish(&e->box, &e->batch);
    frame_reader_rewind(&e->reader);
    assert_true(outbox_rewind(&e->box, e->reader.received));
}

TEST(everything_arrives_once)
{
    static struct ends e;
    for (uint32_t seed = 1; seed <= 8; seed++) {
        begin(&e, seed, NULL);
        for (int i = 0; i < ROUNDS; i++) {
            const uint32_t what = chance(&e, 100);
            if (what < 45)
                (void)put(&e, chance(&e, SENDERS)); /* The put sometimes fails with MESH_EBUSY. */
            else if (what < 90)
                write_some(&e);
            else if (what < 93)
                outbox_acknowledge(&e.box, e.reader.received);
            else if (what < 95)
                outbox_put_raw(&e.box, (mesh_bytes){FRAME_TICK_BYTES, 4});
            else if (what < 98)
                break_off(&e);
        }
        while (write_some(&e))
            ;
        for (uint32_t i = 0; i < SENDERS; i++)
            assert_int_equal(e.heard[i], e.put[i]);
        outbox_acknowledge(&e.box, e.reader.received);
        assert_int_equal(e.box.bytes + e.box.sent_bytes + e.box.large_bytes + e.box.large_count, 0);
        assert_true(outbox_is_empty(&e.box) && e.box.sent.first == NULL);
        end(&e);
    }
}

/* A peer that acknowledges nothing fills the outbox, just like one that does not read. */
TEST(unacknowledged_data_is_bounded)
{
    static struct ends e;
    const struct outbox_limits limits = {.bytes = 65536, .large_bytes = 2 * (size_t)LARGE};
    int error[SENDERS] = {MESH_OK};
    begin(&e, 1, &limits);
    for (int i = 0; i < 100000 && (error[0] == MESH_OK || error[1] == MESH_OK); i++) {
        error[i % 2] = put(&e, (uint32_t)i % 2);
        while (write_some(&e))
            ;
    }
    assert_int_equal(error[0], MESH_EBUSY);
    assert_int_equal(error[1], MESH_EBUSY);
    assert_true(e.box.sent_bytes < OUTBOX_IN_FLIGHT_BYTES + 2 * limits.bytes);
    assert_true(e.box.large_bytes < 4 * (size_t)LARGE);
    outbox_acknowledge(&e.box, e.reader.received);
    assert_int_equal(put(&e, 0), MESH_OK);
    end(&e);
}

TEST(impossible_resume_offsets_are_rejected)
{
    static struct ends e;
    begin(&e, 1, NULL);
    for (int i = 0; i < 50; i++)
        assert_int_equal(put(&e, 0), MESH_OK);
    while (write_some(&e))
        ;
    outbox_acknowledge(&e.box, 100);
    outbox_acknowledge(&e.box, 50); /* An outdated acknowledgement is ignored. */
    assert_int_equal(e.box.acked, 100);
    assert_false(outbox_rewind(&e.box, 99));
    assert_false(outbox_rewind(&e.box, e.reader.received + 1));
    end(&e);
}
