/* Tests of the outbox (a link's send queue), read back through a frame reader: complete messages, per-sender order,
 * small messages between the fragments of large ones, limits, and cleanup. */

#include <mesh/error.h>

#include "net/distribution/outbox.h"
#include "support/check.h"
#include "unit/net/distribution/outbox_empty.h"

enum { PIECE = FRAME_PIECE_BYTES, LARGE = 10 * PIECE + 7, MANY = 100 };
enum { FENCE = 1000 };  /* The messages of this sender are fences. */
enum { URGENT = 1001 }; /* This number stands for the urgent messages of sender 0. */

/* An outbox and the other end of its link, which reads the batches and passes each message to seen(). */
struct wire {
    struct outbox box;
    struct outbox_batch batch;
    struct frame_reader reader;
    uint32_t random;
    char order[512]; /* The first byte of each message that has arrived. */
    size_t count;
};

static void begin(struct wire *w, const struct outbox_limits *limits)
{
    memset(w, 0, sizeof *w);
    outbox_init(&w->box, limits);
    frame_reader_init(&w->reader, NULL);
    w->random = 1;
}

static void end(struct wire *w)
{
    outbox_finish(&w->box, &w->batch);
    outbox_fini(&w->box);
    frame_reader_fini(&w->reader);
}

static void hear(struct wire *w, mesh_bytes in)
{
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    enum frame_event event;
    while ((event = frame_read(&w->reader, &in, &frame, &why)) != FRAME_MORE) {
        assert_int_equal(event, FRAME_MESSAGE);
        const char *body = frame.body.data;
        for (size_t i = 1; i < frame.body.len; i += 4099)
            assert_int_equal(body[i], body[0]);
        assert_true(w->count + 1 < sizeof w->order);
        w->order[w->count++] = body[0];
    }
}

/* Writes one batch, in parts of random size. Returns false if there is no batch. */
static bool write_one(struct wire *w)
{
    if (!outbox_fill(&w->box, &w->batch))
        return false;
    for (bool all = false; !all;) {
        mesh_bytes next = w->batch.segments[w->batch.at];
        w->random = w->random * 1103515245 + 12345;
        if (next.len > 1 && w->random >> 30 != 0)
            next.len = 1 + w->random % (next.len - 1);
        hear(w, next);
        all = outbox_advance(&w->batch, next.len);
    }
    outbox_finish(&w->box, &w->batch);
    return true;
}

static void write_all(struct wire *w)
{
    while (write_one(w))
        ;
    assert_true(outbox_is_empty(&w->box));
    assert_int_equal(w->box.bytes, 0);
    assert_int_equal(w->box.large_bytes, 0);
    assert_int_equal(w->box.large_count, 0);
}

/* Enqueues a message of `len` bytes of the value c. It is passed in a block if `len` is odd, and copied otherwise. */
static int put(struct wire *w, char c, size_t len, uint64_t sender)
{
    static char control[8];
    struct block *block = len % 2 ? block_create(len) : NULL;
    char *bytes = block ? (char *)block->bytes : malloc(len + 1);
    assert_non_null(bytes);
    memset(bytes, c, len);
    memset(control, c, sizeof control);
    const struct outbox_message m = {{control, sizeof control},
                                     {bytes, len},
                                     block,
                                     .sender = sender == URGENT ? 0 : sender,
                                     .fence = sender == FENCE,
                                     .urgent = sender == URGENT};
    int error = outbox_put(&w->box, &m);
    memset(control, 0, sizeof control); /* The outbox has copied the control term by now. */
    if (block) {
        block_release(block);
    } else {
        memset(bytes, 0, len);
        free(bytes);
    }
    return error;
}

TEST(small_messages_share_a_batch)
{
    struct wire w;
    begin(&w, NULL);
    for (int i = 0; i < 26; i++)
        assert_int_equal(put(&w, (char)('a' + i), (size_t)i, 1), MESH_OK);
    assert_true(write_one(&w));
    assert_string_equal(w.order, "abcdefghijklmnopqrstuvwxyz");
    assert_false(write_one(&w));
    write_all(&w);
    end(&w);
}

TEST(small_messages_pass_a_large_one)
{
    struct wire w;
    begin(&w, NULL);
    assert_int_equal(put(&w, 'L', LARGE, 1), MESH_OK);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(put(&w, (char)('a' + i), 10, 2), MESH_OK);
        assert_true(write_one(&w));
    }
    assert_string_equal(w.order, "abcde");
    write_all(&w);
    assert_string_equal(w.order, "abcdeL");
    end(&w);
}

TEST(each_sender_keeps_its_order)
{
    struct wire w;
    begin(&w, NULL);
    put(&w, 'a', 10, 1);
    put(&w, 'B', LARGE, 1);
    put(&w, 'c', 10, 1);
    put(&w, 'x', 10, 2);
    put(&w, 'd', 100, 1);
    put(&w, 'E', LARGE + 1, 1);
    put(&w, 'f', 10, 1);
    put(&w, 'G', LARGE, 1);
    put(&w, 'y', 10, 2);
    write_all(&w);
    assert_string_equal(w.order, "axyBcdEfG");
    end(&w);
}

TEST(a_large_message_starts_after_earlier_packets)
{
    struct wire w;
    char wanted[130] = {0};
    begin(&w, NULL);
    for (int i = 0; i < 128; i++) { /* At 8 KiB each, the messages fill several batches. */
        assert_int_equal(put(&w, (char)('a' + i % 26), 8192, 1), MESH_OK);
        wanted[i] = (char)('a' + i % 26);
    }
    wanted[128] = 'L';
    assert_int_equal(put(&w, 'L', PIECE + 1, 1), MESH_OK);
    write_all(&w);
    assert_string_equal(w.order, wanted);
    end(&w);
}

TEST(a_fence_waits_for_earlier_messages_only)
{
    struct wire w;
    begin(&w, NULL);
    assert_int_equal(put(&w, 'A', LARGE, 1), MESH_OK);
    assert_int_equal(put(&w, 'B', LARGE, 1), MESH_OK);
    assert_int_equal(put(&w, 'c', 10, 1), MESH_OK);
    assert_int_equal(put(&w, 'f', 10, FENCE), MESH_OK);
    assert_int_equal(put(&w, 'x', 10, 2), MESH_OK);
    assert_int_equal(put(&w, 'Z', (size_t)4 * LARGE, 3), MESH_OK);
    write_all(&w);
    assert_string_equal(w.order, "xABcfZ");
    end(&w);
}

TEST(urgent_messages_overtake_any_backlog)
{
    struct wire w;
    begin(&w, NULL);
    for (uint32_t i = 0; i < 2 * OUTBOX_ACTIVE_MAX; i++)
        assert_int_equal(put(&w, 'L', LARGE, i), MESH_OK);
    assert_true(write_one(&w));
    for (uint32_t i = 0; i < 60; i++)
        assert_int_equal(put(&w, 's', 50000, 99), MESH_OK);
    put(&w, 'f', 10, FENCE);
    put(&w, 'a', 10, URGENT);
    put(&w, 'B', (size_t)2 * PIECE, URGENT);
    put(&w, 'c', 10, URGENT);
    for (int i = 0; i < 4; i++)
        assert_true(write_one(&w));
    assert_memory_equal(w.order, "aBcs", 4);
    write_all(&w);
    end(&w);
}

TEST(a_large_urgent_message_leaves_others_a_share)
{
    struct wire w;
    begin(&w, NULL);
    put(&w, 'U', (size_t)2 * LARGE, URGENT);
    put(&w, 'a', 10, 1);
    put(&w, 'B', PIECE + 1, 2);
    put(&w, 'C', LARGE, 2);
    write_all(&w);
    assert_string_equal(w.order, "aBUC");
    end(&w);
}

TEST(large_urgent_messages_take_no_room_from_others)
{
    static const uint8_t piece[PIECE + 1];
    const struct outbox_message urgent = {.message = {piece, sizeof piece}, .rank = SEND_FORCED, .urgent = true};
    const struct outbox_message other = {.message = urgent.message, .sender = 1};
    struct outbox o;
    outbox_init(&o, &(struct outbox_limits){.large_bytes = sizeof piece});
    for (uint32_t i = 0; i < MANY; i++)
        assert_int_equal(outbox_put(&o, &urgent), MESH_OK);
    assert_int_equal(outbox_put(&o, &other), MESH_OK);
    assert_int_equal(outbox_put(&o, &other), MESH_EBUSY);
    outbox_fini(&o);
}

static bool must_follow(uint64_t sender, uint64_t earlier)
{
    return sender == earlier || sender == FENCE || (sender == 0 && earlier == URGENT);
}

TEST(random_traffic_keeps_every_order)
{
    enum { COUNT = 40 };
    static const uint64_t choices[] = {0, 0, 1, 2, URGENT, URGENT, FENCE};
    static const size_t sizes[] = {10, 10, 60000, PIECE + 1, (size_t)4 * PIECE};
    for (uint32_t seed = 1; seed <= 60; seed++) {
        struct wire w;
        uint64_t senders[COUNT];
        begin(&w, NULL);
        w.random = seed;
        for (int i = 0; i < COUNT; i++) {
            w.random = w.random * 1103515245 + 12345;
            senders[i] = choices[(w.random >> 8) % 7];
            const size_t size = senders[i] == FENCE ? 10 : sizes[(w.random >> 16) % 5];
            assert_int_equal(put(&w, (char)('A' + i), size, senders[i]), MESH_OK);
            if (w.random >> 31)
                write_one(&w);
        }
        write_all(&w);
        assert_int_equal(w.count, COUNT);
        for (int i = 0; i < COUNT; i++)
            for (int k = 0; k < i; k++)
                if (must_follow(senders[i], senders[k]))
                    assert_true(strchr(w.order, 'A' + k) < strchr(w.order, 'A' + i));
        end(&w);
    }
}

TEST(small_and_large_messages_have_separate_limits)
{
    struct wire w;
    const struct outbox_limits limits = {.bytes = 100, .large_bytes = 2 * (size_t)LARGE, .max_message = LARGE + 100};
    begin(&w, &limits);
    assert_int_equal(put(&w, 'L', LARGE, 1), MESH_OK);
    assert_int_equal(put(&w, 'M', LARGE, 2), MESH_OK);
    assert_int_equal(put(&w, 'N', LARGE, 3), MESH_EBUSY);
    assert_int_equal(put(&w, 'a', 90, 3), MESH_OK);
    assert_int_equal(put(&w, 'b', 0, 3), MESH_EBUSY);
    assert_int_equal(put(&w, 'O', LARGE + 101, 3), MESH_ETOOBIG);
    assert_false(outbox_admit(&w.box, 1, SEND_ONE_WAY));
    assert_true(write_one(&w));
    assert_true(outbox_admit(&w.box, 1, SEND_ONE_WAY));
    assert_int_equal(put(&w, 'b', 0, 3), MESH_OK);
    write_all(&w);
    assert_true(outbox_admit(&w.box, LARGE, SEND_ONE_WAY));
    assert_int_equal(w.count, 4);
    end(&w);
}

/* Enqueues messages of a rank until one is refused, and returns the total size of their payloads. */
static size_t fill_with_rank(struct outbox *o, size_t len, enum send_rank rank)
{
    static const uint8_t zeros[2 * PIECE];
    const struct outbox_message m = {.message = {zeros, len}, .rank = (uint8_t)rank};
    size_t bytes = 0;
    for (; outbox_put(o, &m) == MESH_OK; bytes += len)
        assert_true(bytes < 2 * (size_t)OUTBOX_LARGE_BYTES);
    return bytes;
}

TEST(each_rank_has_room_behind_the_lower_ones)
{
    enum { LIMIT = 16 * PIECE, SMALL = PIECE / 2, TWO_PIECES = 2 * PIECE };
    struct wire w;
    begin(&w, &(struct outbox_limits){.bytes = LIMIT, .large_bytes = LIMIT});
    assert_int_equal(fill_with_rank(&w.box, TWO_PIECES, SEND_ONE_WAY), LIMIT);
    assert_int_equal(fill_with_rank(&w.box, TWO_PIECES, SEND_ACCEPTED), LIMIT / 2);
    assert_int_equal(fill_with_rank(&w.box, TWO_PIECES, SEND_CALL), LIMIT / 2);
    write_all(&w);
    assert_int_equal(fill_with_rank(&w.box, SMALL, SEND_ONE_WAY), LIMIT);
    assert_int_equal(fill_with_rank(&w.box, SMALL, SEND_ACCEPTED), (OUTBOX_ACCEPTED_FACTOR - 1) * LIMIT);
    assert_in_range(fill_with_rank(&w.box, SMALL, SEND_CALL), LIMIT - SMALL, LIMIT);
    write_all(&w);
    /* The accepted messages have left the outbox. */
    assert_int_equal(fill_with_rank(&w.box, SMALL, SEND_CALL), 2 * LIMIT);
    assert_true(outbox_admit(&w.box, SMALL, SEND_FORCED));
    end(&w);
}

/* The outbox interleaves only as many large messages as the reader has room for. */
TEST(large_messages_in_flight_are_limited)
{
    struct wire w;
    const struct frame_limits narrow = {.unfinished = OUTBOX_ACTIVE_MAX};
    begin(&w, NULL);
    frame_reader_fini(&w.reader);
    frame_reader_init(&w.reader, &narrow);
    for (uint32_t i = 0; i < MANY; i++)
        assert_int_equal(put(&w, (char)('A' + i % 26), 3 * (size_t)PIECE + i, i), MESH_OK);
    write_all(&w);
    assert_int_equal(w.count, MANY);
    end(&w);
}

/* Each sender always has a next message, as under sustained load. */
TEST(senders_of_large_messages_take_turns)
{
    enum { ROUNDS = 3 };
    for (uint32_t senders = OUTBOX_ACTIVE_MAX + 1; senders <= 2 * OUTBOX_ACTIVE_MAX + 1; senders += 4) {
        struct wire w;
        begin(&w, NULL);
        for (uint32_t i = 0; i < senders * ROUNDS; i++)
            assert_int_equal(put(&w, (char)('A' + i / ROUNDS), PIECE + 1, i / ROUNDS), MESH_OK);
        write_all(&w);
        for (uint32_t i = 0; i < senders * ROUNDS; i++)
            assert_int_equal(w.order[i], 'A' + i % senders);
        end(&w);
    }
}

TEST(pending_messages_are_freed)
{
    struct wire w;
    begin(&w, NULL);
    for (int i = 0; i < 20; i++) {
        put(&w, 'L', LARGE, (uint64_t)(i % 3));
        put(&w, 's', 100, (uint64_t)(i % 3));
    }
    assert_true(outbox_fill(&w.box, &w.batch));
    outbox_advance(&w.batch, 5);
    end(&w);
}

TEST(raw_bytes_stay_in_order)
{
    struct wire w;
    begin(&w, NULL);
    outbox_put_raw(&w.box, (mesh_bytes){"\0\0\0\4\x83\x44\0r", 8});
    put(&w, 's', 3, 1);
    write_all(&w);
    assert_string_equal(w.order, "rs");
    end(&w);
}

/* Adds a message of `len` bytes of the value c to the pack. Returns whether the pack has taken it. */
static bool add(struct outbox_pack *pack, char c, size_t len)
{
    char bytes[PIECE];
    memset(bytes, c, len);
    const struct outbox_message m = {.message = {bytes, len}};
    return outbox_pack_add(pack, &m);
}

TEST(a_pack_is_enqueued_as_a_whole)
{
    struct wire w;
    struct outbox_pack pack = {NULL};
    begin(&w, NULL);
    assert_true(add(&pack, 'a', 100));
    assert_true(add(&pack, 'b', 1));
    assert_int_equal(put(&w, 'c', 10, 1), MESH_OK);
    outbox_put_pack(&w.box, &pack);
    assert_null(pack.chunk);
    assert_int_equal(put(&w, 'd', 10, 1), MESH_OK);
    assert_true(write_one(&w));
    assert_string_equal(w.order, "cabd");
    write_all(&w);
    end(&w);
}

TEST(a_pack_is_bounded)
{
    struct outbox_pack pack = {NULL};
    size_t count = 0;
    assert_false(add(&pack, 'x', PIECE)); /* A large message is refused, so that it is not copied twice. */
    while (add(&pack, 'x', 1000) && count < 1000)
        count++;
    assert_in_range(count, 2, 100);
    outbox_pack_fini(&pack);
    outbox_pack_fini(&pack);
}

static bool append(struct outbox *box, const char *frame)
{
    const mesh_bytes bytes = mesh_str(frame);
    uint8_t *to = outbox_reserve_frame(box, bytes.len);
    if (to != NULL)
        memcpy(to, bytes.data, bytes.len);
    return to != NULL;
}

TEST(frames_are_appended_in_order_and_within_the_limit)
{
    struct wire w;
    begin(&w, &(struct outbox_limits){.bytes = 30});
    assert_false(append(&w.box, "xxx")); /* There is no chunk to append to yet. */
    assert_int_equal(put(&w, 'a', 0, 1), MESH_OK);
    assert_true(append(&w.box, "bbb"));
    assert_true(append(&w.box, "ccc"));
    assert_false(append(&w.box, "xxx"));
    assert_int_equal(outbox_count_owed(&w.box, true), w.box.bytes);
    assert_int_equal(put(&w, 'L', LARGE, 1), MESH_OK); /* The large message starts after the appended bytes. */
    write_all(&w);
    assert_int_equal(put(&w, 'd', 0, 1), MESH_OK);
    assert_int_equal(put(&w, 'M', LARGE, 1), MESH_OK);
    assert_false(append(&w.box, "xxx")); /* The frame might overtake its sender's large message. */
    write_all(&w);
    assert_string_equal(w.order, "abcLdM");
    end(&w);
}

/* Otherwise a pack could overtake a large message of its own sender, or the queue could grow without limit. */
TEST(packs_are_refused_when_full_or_fragmenting)
{
    struct wire w;
    const struct outbox_limits limits = {.bytes = 100};
    begin(&w, &limits);
    assert_true(outbox_takes_packs(&w.box));
    assert_int_equal(put(&w, 'a', 200, 1), MESH_OK);
    assert_false(outbox_takes_packs(&w.box));
    write_all(&w);
    assert_true(outbox_takes_packs(&w.box));
    assert_int_equal(put(&w, 'L', LARGE, 1), MESH_OK);
    assert_false(outbox_takes_packs(&w.box));
    write_all(&w);
    assert_true(outbox_takes_packs(&w.box));
    end(&w);
}

/* For a peer without fragments, every message is one packet, with the version byte 131 before each term. Large messages
 * then count against the same limit as small ones. */
TEST(a_peer_without_fragments_gets_whole_messages)
{
    static uint8_t large[LARGE];
    struct wire w;
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    begin(&w, &(struct outbox_limits){.bytes = (size_t)2 * LARGE});
    w.box.plain = w.reader.plain = true;
    memset(large, 'm', sizeof large);
    assert_false(outbox_takes_packs(&w.box));
    const struct outbox_message small = {.control = mesh_str("c")},
                                big = {.control = mesh_str("c"), .message = {large, sizeof large}, .sender = 1};
    assert_int_equal(outbox_put(&w.box, &small), MESH_OK);
    assert_int_equal(outbox_put(&w.box, &big), MESH_OK);
    assert_int_equal(outbox_put(&w.box, &big), MESH_OK);
    assert_int_equal(outbox_put(&w.box, &big), MESH_EBUSY);
    for (size_t i = 0, len; i < 3; i++, assert_int_equal(frame.body.len, len)) {
        len = i == 0 ? 1 : 2 + sizeof large;
        mesh_bytes in = {NULL, 0};
        while (frame_read(&w.reader, &in, &frame, &why) == FRAME_MORE) {
            if (w.batch.at == w.batch.count) {
                outbox_finish(&w.box, &w.batch);
                assert_true(outbox_fill(&w.box, &w.batch));
            }
            in = w.batch.segments[w.batch.at];
            outbox_advance(&w.batch, in.len);
        }
        assert_int_equal(why, REFUSAL_NONE);
    }
    assert_int_equal(((const uint8_t *)frame.body.data)[1], 131);
    mesh_bytes other = {"\0\0\0\4\x83\x44\0c", 8};
    assert_int_equal(frame_read(&w.reader, &other, &frame, &why), FRAME_REFUSED);
    assert_int_equal(why, REFUSAL_HEADER);
    end(&w);
}
