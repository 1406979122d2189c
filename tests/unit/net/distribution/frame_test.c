/* Tests of packet framing: a BEAM's packets split at any byte, fragments in every valid order, and invalid input. */
#include "base/util/load.h"
#include "net/distribution/codec/frame.h"

#include "unit/net/distribution/recorded.h"

/* A frame reader, with a copy of the last message that it has read and counts of its events. */
struct reading {
    struct frame_reader reader;
    mesh_buf body;
    unsigned messages;
    unsigned ticks;
    /* The number of skipped messages. The next two fields hold the size of the last one and the reason. */
    unsigned skipped;
    size_t size;
    enum refusal over;
    enum refusal why;
};

static void setup(struct reading *r, const struct frame_limits *limits)
{
    frame_reader_init(&r->reader, limits);
    mesh_buf_init(&r->body);
    r->messages = r->ticks = r->skipped = 0;
    r->why = r->over = REFUSAL_NONE;
}

static void teardown(struct reading *r)
{
    frame_reader_fini(&r->reader);
    mesh_buf_fini(&r->body);
}

/* Feeds the reader all bytes of `in`, unless it refuses them earlier. */
static void feed(struct reading *r, mesh_bytes in)
{
    for (;;) {
        struct frame f;
        switch (frame_read(&r->reader, &in, &f, &r->why)) {
        case FRAME_MORE:
            assert_int_equal(in.len, 0);
            return;
        case FRAME_TICK:
            r->ticks++;
            break;
        case FRAME_MESSAGE:
            r->messages++;
            mesh_buf_clear(&r->body);
            assert_int_equal(mesh_buf_append(&r->body, f.body.data, f.body.len), MESH_OK);
            assert_true(!f.block || (f.body.data >= (void *)f.block->bytes && block_is_unique(f.block)));
            break;
        case FRAME_SKIPPED:
            r->skipped++;
            r->size = f.size;
            r->over = r->why;
            r->why = REFUSAL_NONE;
            mesh_buf_clear(&r->body);
            assert_true(f.body.len <= FRAME_PREFIX_BYTES);
            assert_int_equal(mesh_buf_append(&r->body, f.body.data, f.body.len), MESH_OK);
            break;
        default:
            assert_int_not_equal(r->why, REFUSAL_NONE);
            return;
        }
    }
}

static void feed_literal(struct reading *r, const char *bytes, size_t len)
{
    uint8_t *copy = exact_copy(bytes, len);
    feed(r, (mesh_bytes){copy, len});
    free(copy);
}
#define FEED(r, literal) feed_literal(r, literal, sizeof(literal) - 1)

#define SEQ(n) "\0\0\0\0\0\0\0" n
#define FIRST(len, seq, count, piece) "\0\0\0" len "\x83\x45" SEQ(seq) SEQ(count) "\0" piece
#define NEXT(len, seq, count, piece) "\0\0\0" len "\x83\x46" SEQ(seq) SEQ(count) piece

TEST(a_packet_parses_at_any_split)
{
    static const char packets[] = "\0\0\0\0"
                                  "\0\0\0\5\x83\x44\0ab"
                                  "\0\0\0\0"
                                  "\0\0\0\6\x83\x44\0cde";
    const size_t len = sizeof packets - 1;
    for (size_t portion = 1; portion <= len; portion++) {
        struct reading r;
        setup(&r, NULL);
        for (size_t at = 0; at < len; at += portion) {
            size_t n = len - at < portion ? len - at : portion;
            feed_literal(&r, packets + at, n);
        }
        assert_int_equal(r.messages, 2);
        assert_int_equal(r.ticks, 2);
        assert_int_equal(r.body.len, 3);
        assert_memory_equal(r.body.data, "cde", 3);
        teardown(&r);
    }
}

TEST(a_complete_packet_is_not_copied)
{
    static const char packet[] = "\0\0\0\5\x83\x44\0ab";
    struct frame_reader reader;
    struct frame f;
    enum refusal why;
    frame_reader_init(&reader, NULL);
    mesh_bytes in = {packet, sizeof packet - 1};
    assert_int_equal(frame_read(&reader, &in, &f, &why), FRAME_MESSAGE);
    assert_ptr_equal(f.body.data, packet + 7);
    assert_null(f.block);
    /* A packet that arrives in parts is assembled in a block, which stays valid as long as it is held. */
    in = (mesh_bytes){packet, 8};
    assert_int_equal(frame_read(&reader, &in, &f, &why), FRAME_MORE);
    in = (mesh_bytes){packet + 8, 1};
    assert_int_equal(frame_read(&reader, &in, &f, &why), FRAME_MESSAGE);
    assert_non_null(f.block);
    block_hold(f.block);
    frame_reader_fini(&reader);
    assert_memory_equal(f.body.data, "ab", 2);
    block_release(f.block);
}

TEST(recorded_packets_round_trip_exactly)
{
    struct recording all = recorded_all();
    struct reading r;
    mesh_buf written;
    unsigned compared = 0;
    setup(&r, NULL);
    mesh_buf_init(&written);
    for (size_t at = 0; at < all.count; at++) {
        const struct recorded *e = &all.list[at];
        if (strcmp(e->who, "<") != 0 && strcmp(e->who, ">") != 0)
            continue;
        unsigned before = r.messages;
        feed(&r, mesh_buf_bytes(&e->bytes));
        assert_int_equal(r.why, REFUSAL_NONE);
        assert_int_equal(mesh_buf_append(&written, e->bytes.data, e->bytes.len), MESH_OK);
        if (r.messages == before)
            continue;
        /* The writer must reproduce the recorded packets of this message, wherever its body is split into control and
         * payload. */
        bool cut = written.data[5] == 69;
        uint64_t sequence = cut ? load_be64(written.data + 6) : 0;
        for (size_t control = 0; control <= r.body.len; control += cut ? r.body.len / 7 : 1) {
            struct frame_writer w;
            struct frame_packet p;
            size_t place = 0;
            const uint8_t *body = r.body.data;
            assert_int_equal(frame_writer_init(&w, (mesh_bytes){body, control},
                                               (mesh_bytes){body + control, r.body.len - control}, sequence),
                             MESH_OK);
            while (frame_writer_next(&w, &p)) {
                assert_true(place + p.header_len + p.control.len + p.message.len <= written.len);
                assert_memory_equal(written.data + place, p.header, p.header_len);
                place += p.header_len;
                if (p.control.len)
                    assert_memory_equal(written.data + place, p.control.data, p.control.len);
                place += p.control.len;
                if (p.message.len)
                    assert_memory_equal(written.data + place, p.message.data, p.message.len);
                place += p.message.len;
            }
            assert_int_equal(place, written.len);
            assert_false(frame_writer_next(&w, &p));
        }
        compared++;
        mesh_buf_clear(&written);
    }
    assert_true(compared > 35);
    assert_int_equal(r.reader.unfinished_count, 0);
    mesh_buf_fini(&written);
    teardown(&r);
    recorded_free(&all);
}

/* Feeds the reader truncated or changed packets. Each must give messages or a refusal, and never a crash. */
TEST(any_change_is_refused_or_harmless)
{
    struct recording all = recorded_all();
    const struct frame_limits limits = {1 << 20, 4, 1 << 20};
    unsigned refused = 0;
    for (size_t at = 0; at < all.count; at++) {
        const struct recorded *e = &all.list[at];
        if (strcmp(e->who, "<") != 0)
            continue;
        size_t tried = e->bytes.len < 300 ? e->bytes.len : 300;
        for (size_t len = 0; len < tried; len++) {
            struct reading r;
            uint8_t *cut = exact_copy(e->bytes.data, len);
            setup(&r, &limits);
            feed(&r, (mesh_bytes){cut, len});
            assert_int_equal(r.messages, 0);
            assert_int_equal(r.why, REFUSAL_NONE);
            teardown(&r);
            free(cut);
        }
        uint8_t *changed = exact_copy(e->bytes.data, e->bytes.len);
        for (size_t i = 0; i < tried; i++)
            for (unsigned bit = 0; bit < 8; bit++) {
                struct reading r;
                changed[i] ^= (uint8_t)(1u << bit);
                setup(&r, &limits);
                feed(&r, (mesh_bytes){changed, e->bytes.len});
                refused += r.why != REFUSAL_NONE;
                teardown(&r);
                changed[i] = e->bytes.data[i];
            }
        free(changed);
    }
    assert_true(refused > 500);
    recorded_free(&all);
}

/* ---- fragments --------------------------------------------------------------------------------------------------- */

/* Three senders each have one message in three fragments. That of sequence 1 is "a0a1a2", and so on. */
enum { SENDERS = 3, PIECES = 3 };

static void feed_fragment(struct reading *r, unsigned sender, unsigned piece)
{
    uint8_t packet[4 + 19 + 2] = {0};
    uint8_t *p = packet + 4;
    bool first = piece == 0;
    size_t header = first ? 19 : 18;
    p[0] = 131;
    p[1] = first ? 69 : 70;
    store_be64(p + 2, sender + 1);
    store_be64(p + 10, PIECES - piece);
    p[header] = (uint8_t)('a' + sender);
    p[header + 1] = (uint8_t)('0' + piece);
    store_be32(packet, (uint32_t)header + 2);
    feed(r, (mesh_bytes){packet, 4 + header + 2});
}

/* Tries every interleaving of the fragments that keeps each sender's order. Another packet follows each fragment. */
static unsigned try_orders(unsigned senders, unsigned order[], unsigned len, unsigned given[])
{
    unsigned orders = 0;
    if (len == senders * PIECES) {
        struct reading r;
        unsigned done[SENDERS] = {0}, messages = 0;
        setup(&r, NULL);
        for (unsigned i = 0; i < len; i++) {
            unsigned sender = order[i], small = r.messages;
            feed_fragment(&r, sender, done[sender]++);
            assert_int_equal(r.why, REFUSAL_NONE);
            if (done[sender] == PIECES) {
                char wanted[] = "a0a1a2";
                wanted[0] = wanted[2] = wanted[4] = (char)('a' + sender);
                assert_int_equal(r.messages, small + 1);
                assert_int_equal(r.body.len, 6);
                assert_memory_equal(r.body.data, wanted, 6);
                messages++;
            } else {
                assert_int_equal(r.messages, small);
            }
            FEED(&r, "\0\0\0\0\0\0\0\4\x83\x44\0x");
            assert_int_equal(r.messages, ++messages);
            assert_int_equal(r.ticks, i + 1);
        }
        assert_int_equal(r.reader.unfinished_count, 0);
        assert_int_equal(r.reader.unfinished_bytes, 0);
        teardown(&r);
        return 1;
    }
    for (unsigned s = 0; s < senders; s++) {
        if (given[s] == PIECES)
            continue;
        given[s]++;
        order[len] = s;
        orders += try_orders(senders, order, len + 1, given);
        given[s]--;
    }
    return orders;
}

TEST(fragments_interleave_in_every_order)
{
    unsigned order[SENDERS * PIECES], given[SENDERS] = {0};
    assert_int_equal(try_orders(2, order, 0, given), 20);
    assert_int_equal(try_orders(3, order, 0, given), 1680);
}

TEST(one_fragment_is_a_message)
{
    struct reading r;
    setup(&r, NULL);
    FEED(&r, FIRST("\x15", "\7", "\1", "ab"));
    assert_int_equal(r.messages, 1);
    assert_memory_equal(r.body.data, "ab", 2);
    teardown(&r);
}

struct wrong {
    const char *bytes;
    size_t len;
    enum refusal why;
};
#define WRONG(why, literal)                                                                                            \
    {                                                                                                                  \
        literal, sizeof(literal) - 1, REFUSAL_##why                                                                    \
    }

TEST(invalid_packets_are_refused_permanently)
{
    static const struct wrong wrong[] = {
        WRONG(TOO_BIG, "\x80\0\0\0"),
        WRONG(TOO_BIG, "\xFF\xFF\xFF\xFF"),
        WRONG(HEADER, "\0\0\0\1\x83"),
        WRONG(HEADER, "\0\0\0\3\x82\x44\0"),
        WRONG(HEADER, "\0\0\0\4\x70\x83\x68\1"), /* the old pass-through format */
        WRONG(HEADER, "\0\0\0\3\x83\x47\0"),
        WRONG(HEADER, "\0\0\0\3\x83\x50\0"),
        WRONG(MALFORMED, "\0\0\0\2\x83\x44"),
        WRONG(MALFORMED, "\0\0\0\3\x83\x44\0"),
        WRONG(ATOM_CACHE, "\0\0\0\7\x83\x44\1\0\0\0\0"),
        WRONG(MALFORMED, "\0\0\0\3\x83\x45\0"),
        WRONG(MALFORMED, FIRST("\x13", "\1", "\2", "")),
        WRONG(MALFORMED, "\0\0\0\3\x83\x46\0"),
        WRONG(ATOM_CACHE, "\0\0\0\x14\x83\x45" SEQ("\1") SEQ("\2") "\1x"),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\0", "x")),
        WRONG(FRAGMENT, NEXT("\x13", "\1", "\1", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\3", "x") NEXT("\x13", "\1", "\1", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\3", "x") NEXT("\x13", "\1", "\3", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\3", "x") NEXT("\x13", "\1", "\4", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\3", "x") NEXT("\x13", "\1", "\0", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\3", "x") NEXT("\x13", "\2", "\2", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\3", "x") FIRST("\x14", "\1", "\3", "x")),
        WRONG(FRAGMENT, FIRST("\x14", "\1", "\2", "x") NEXT("\x13", "\1", "\1", "x") NEXT("\x13", "\1", "\1", "x")),
        WRONG(MALFORMED, FIRST("\x14", "\1", "\3", "x") NEXT("\x12", "\1", "\2", "")),
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        for (int drip = 0; drip < 2; drip++) {
            struct reading r;
            setup(&r, NULL);
            for (size_t at = 0; drip && at < wrong[i].len && !r.why; at++)
                feed_literal(&r, wrong[i].bytes + at, 1);
            if (!drip)
                feed_literal(&r, wrong[i].bytes, wrong[i].len);
            if (r.why != wrong[i].why)
                fail_msg("packet %zu: %s", i, refusal_text(r.why));
            unsigned before = r.messages;
            r.why = REFUSAL_NONE;
            FEED(&r, "\0\0\0\5\x83\x44\0ab");
            assert_int_equal(r.why, wrong[i].why);
            assert_int_equal(r.messages, before);
            teardown(&r);
        }
}

static void assert_skipped(const struct reading *r, enum refusal why, size_t size, const char *left)
{
    assert_int_equal(r->why, REFUSAL_NONE);
    assert_int_equal(r->over, why);
    assert_int_equal(r->size, size);
    assert_int_equal(r->body.len, strlen(left));
    assert_memory_equal(r->body.data, left, strlen(left));
}

/* The last fragment spans two reads, so it has a block of its own besides that of the prefix. */
TEST(the_reader_owns_the_prefix_of_a_skipped_message)
{
    struct reading r;
    struct frame f;
    mesh_bytes rest = mesh_str("y");
    setup(&r, &(struct frame_limits){.max_message = 10});
    FEED(&r, FIRST("\x14", "\1", "\2", "x") NEXT("\x13", "\1", "\1", ""));
    assert_int_equal(frame_read(&r.reader, &rest, &f, &r.why), FRAME_SKIPPED);
    assert_ptr_equal(f.body.data, r.reader.delivered->bytes);
    assert_ptr_equal(f.block, r.reader.delivered);
    teardown(&r);
}

TEST(limits_hold)
{
    const struct frame_limits limits = {.max_message = 10, .unfinished = 2, .unfinished_bytes = 15};
    struct reading r;
    setup(&r, &limits);
    FEED(&r, "\0\0\0\xD\x83\x44\0"
             "0123456789");
    assert_int_equal(r.messages, 1);
    FEED(&r, "\0\0\0\xE\x83\x44\0"
             "0123456789a");
    assert_skipped(&r, REFUSAL_TOO_BIG, 11, "0123456789a");
    /* A message of at most 10 bytes never needs two fragments, so this one is too large. */
    FEED(&r, FIRST("\x14", "\1", "\2", "x"));
    assert_int_equal(r.skipped, 1);
    FEED(&r, "\0\0\0\4\x83\x44\0z");
    assert_int_equal(r.messages, 2);
    FEED(&r, NEXT("\x13", "\1", "\1", "y"));
    assert_int_equal(r.skipped, 2);
    assert_skipped(&r, REFUSAL_TOO_BIG, 2, "x");
    assert_int_equal(r.reader.unfinished_count, 0);
    assert_int_equal(r.reader.unfinished_bytes, 0);
    teardown(&r);

    const struct frame_limits pieces = {
        .max_message = (size_t)3 * FRAME_PIECE_BYTES, .unfinished = 2, .unfinished_bytes = 15};
    setup(&r, &pieces);
    FEED(&r, FIRST("\x14", "\1", "\3", "x"));
    FEED(&r, FIRST("\x14", "\2", "\3", "x"));
    assert_int_equal(r.why, REFUSAL_NONE);
    FEED(&r, FIRST("\x14", "\3", "\3", "y"));
    assert_skipped(&r, REFUSAL_UNFINISHED, 3, "y");
    FEED(&r, NEXT("\x13", "\3", "\2", "y"));
    FEED(&r, NEXT("\x13", "\1", "\2", "x"));
    FEED(&r, NEXT("\x13", "\3", "\1", "y"));
    FEED(&r, NEXT("\x13", "\1", "\1", "x"));
    assert_true(r.messages == 1 && r.skipped == 1);
    FEED(&r, NEXT("\x13", "\3", "\1", "y")); /* The skipped message has already ended. */
    assert_int_equal(r.why, REFUSAL_FRAGMENT);
    teardown(&r);

    setup(&r, &pieces); /* The next case tests the limit on all unfinished messages together. */
    FEED(&r, FIRST("\x1D", "\1", "\2", "0123456789"));
    FEED(&r, FIRST("\x19", "\2", "\2", "012345"));
    FEED(&r, NEXT("\x14", "\1", "\1", "ab"));
    FEED(&r, NEXT("\x14", "\2", "\1", "cd"));
    assert_int_equal(r.messages, 1);
    assert_skipped(&r, REFUSAL_UNFINISHED, 8, "012345");
    assert_int_equal(r.reader.unfinished_bytes, 0);
    teardown(&r);
}

/* A message beyond the limit of unfinished ones is skipped. Its reported size must not depend on how the reads are
 * split. */
TEST(an_untracked_message_has_one_size_at_any_split)
{
    enum { HEAD = 4 + 19, PIECE = 2 * FRAME_PREFIX_BYTES };
    const struct frame_limits limits = {.max_message = 8, .unfinished = 1, .unfinished_bytes = 8};
    uint8_t packet[HEAD + PIECE] = {[4] = 0x83, [5] = 0x45, [13] = 2, [21] = 3}; /* the first of three fragments */
    store_be32(packet, sizeof packet - 4);
    for (size_t split = 0; split <= HEAD; split += HEAD) {
        struct reading r;
        setup(&r, &limits);
        FEED(&r, FIRST("\x14", "\1", "\2", "x"));
        feed(&r, (mesh_bytes){packet, split});
        feed(&r, (mesh_bytes){packet + split, sizeof packet - split});
        assert_int_equal(r.skipped, 1);
        assert_int_equal(r.size, 3 * PIECE);
        teardown(&r);
    }
}

/* The message is larger than its number of fragments suggests, although each fragment is within the limit. */
TEST(limits_count_received_not_announced_bytes)
{
    enum { MAX = 100000 };
    const struct frame_limits limits = {.max_message = MAX};
    struct reading r;
    static uint8_t packet[4 + 19 + 60000];
    setup(&r, &limits);
    store_be32(packet, 19 + 60000);
    packet[4] = 131;
    packet[5] = 69;
    store_be64(packet + 6, 1);
    store_be64(packet + 14, 2);
    feed(&r, (mesh_bytes){packet, sizeof packet});
    assert_int_equal(r.why, REFUSAL_NONE);
    assert_true(r.reader.unfinished_bytes == 60000);
    store_be32(packet, 18 + 60000);
    packet[5] = 70;
    store_be64(packet + 14, 1);
    feed(&r, (mesh_bytes){packet, sizeof packet - 1});
    assert_int_equal(r.skipped, 1);
    assert_int_equal(r.over, REFUSAL_TOO_BIG);
    assert_int_equal(r.size, 120000);
    assert_int_equal(r.body.len, FRAME_PREFIX_BYTES);
    teardown(&r);
}

/* Of a packet that is far over the limit, the reader keeps only a small part, and it still reads the next packet. */
TEST(an_oversized_packet_is_not_buffered)
{
    enum { LEN = 300000 };
    const struct frame_limits limits = {.max_message = 1000};
    static uint8_t packet[4 + 3 + LEN];
    static const size_t portions[] = {1000, 70001, sizeof packet};
    store_be32(packet, 3 + LEN);
    memcpy(packet + 4, (const uint8_t[]){131, 68, 0, 'a', 'b'}, 5);
    for (size_t i = 0; i < sizeof portions / sizeof *portions; i++) {
        struct reading r;
        setup(&r, &limits);
        r.reader.resumable = true;
        for (size_t at = 0; at < sizeof packet; at += portions[i]) {
            const size_t left = sizeof packet - at;
            feed(&r, (mesh_bytes){packet + at, left < portions[i] ? left : portions[i]});
            assert_true(r.reader.packet == NULL || r.reader.packet->len <= (size_t)2 * FRAME_PREFIX_BYTES);
            assert_int_equal(r.reader.received, at + portions[i] < sizeof packet ? 0 : sizeof packet);
        }
        assert_int_equal(r.skipped, 1);
        assert_int_equal(r.over, REFUSAL_TOO_BIG);
        assert_int_equal(r.size, LEN);
        assert_int_equal(r.body.len, FRAME_PREFIX_BYTES);
        assert_memory_equal(r.body.data, "ab", 2);
        FEED(&r, "\0\0\0\4\x83\x44\0z");
        assert_int_equal(r.messages, 1);
        teardown(&r);
    }
}

TEST(memory_grows_with_the_received_bytes)
{
    struct reading r;
    setup(&r, NULL);
    FEED(&r, "\1\0\0\0\x83\x44\0"); /* The packet's length field announces 16 MiB. */
    assert_non_null(r.reader.packet);
    assert_true(r.reader.packet->len <= 4096);
    static uint8_t bytes[100000];
    feed(&r, (mesh_bytes){bytes, sizeof bytes});
    assert_true(r.reader.packet->len <= 2 * (sizeof bytes + 3));
    teardown(&r);
}

TEST(an_oversized_message_is_not_written)
{
    struct frame_writer w;
    const mesh_bytes half = {"", MESH_BUF_MAX_BYTES / 2}, rest = {"", MESH_BUF_MAX_BYTES / 2 + 1};
    assert_int_equal(frame_writer_init(&w, half, rest, 1), MESH_ETOOBIG);
    assert_int_equal(frame_writer_init(&w, half, half, 1), MESH_OK);
    assert_true(w.left == MESH_BUF_MAX_BYTES / FRAME_PIECE_BYTES);
}

/* Interleaves the packets of two long messages, with a short message between them. */
TEST(writers_can_interleave)
{
    static uint8_t long_one[200000], long_two[150000];
    struct frame_writer one, two, small;
    struct frame_packet p;
    struct reading r;
    mesh_buf wire;
    memset(long_one, 1, sizeof long_one);
    memset(long_two, 2, sizeof long_two);
    setup(&r, NULL);
    mesh_buf_init(&wire);
    assert_int_equal(frame_writer_init(&one, mesh_str("one"), (mesh_bytes){long_one, sizeof long_one}, 1), MESH_OK);
    assert_int_equal(frame_writer_init(&two, mesh_str("two"), (mesh_bytes){long_two, sizeof long_two}, 2), MESH_OK);
    struct frame_writer *const turns[] = {&one, &two, &small};
    for (unsigned turn = 0; one.left || two.left; turn++) {
        assert_int_equal(frame_writer_init(&small, mesh_str("s"), (mesh_bytes){NULL, 0}, 3), MESH_OK);
        if (!frame_writer_next(turns[turn % 3], &p))
            continue;
        mesh_buf_clear(&wire);
        assert_int_equal(mesh_buf_append(&wire, p.header, p.header_len), MESH_OK);
        assert_int_equal(mesh_buf_append(&wire, p.control.data, p.control.len), MESH_OK);
        assert_int_equal(mesh_buf_append(&wire, p.message.data, p.message.len), MESH_OK);
        assert_int_equal(mesh_buf_append(&wire, FRAME_TICK_BYTES, 4), MESH_OK);
        feed(&r, mesh_buf_bytes(&wire));
        assert_int_equal(r.why, REFUSAL_NONE);
        if (turn % 3 == 2)
            assert_int_equal(r.body.len, 1);
    }
    assert_int_equal(r.body.len, 3 + sizeof long_one);
    assert_memory_equal(r.body.data, "one", 3);
    assert_memory_equal(r.body.data + 3, long_one, sizeof long_one);
    mesh_buf_fini(&wire);
    teardown(&r);
}

/* C nodes send ack and end packets about the link itself, which do not count as received bytes. Other peers must not
 * send them. */
TEST(ack_and_end_packets_are_reported)
{
    static const char whole[] = "\0\0\0\5\x83\x44\0\x61\1";
    uint8_t taken[FRAME_ACK_BYTES];
    struct reading r;
    struct frame f = {.received = 0};
    setup(&r, NULL);
    frame_put_ack(taken, 0x0102030405, 4370);
    mesh_bytes in = {taken, sizeof taken};
    assert_int_equal(frame_read(&r.reader, &in, &f, &r.why), FRAME_REFUSED);
    assert_int_equal(r.why, REFUSAL_HEADER);
    teardown(&r);

    setup(&r, NULL);
    r.reader.resumable = true;
    feed_literal(&r, whole, sizeof whole - 1);
    assert_int_equal(r.reader.received, sizeof whole - 1);
    in = (mesh_bytes){taken, sizeof taken};
    assert_int_equal(frame_read(&r.reader, &in, &f, &r.why), FRAME_ACK);
    assert_int_equal(f.received, 0x0102030405);
    assert_int_equal(f.port, 4370);
    in = (mesh_bytes){"\0\0\0\11\1\0\0\0\0\0\0\0\7", 13}; /* This ack has no port. */
    assert_int_equal(frame_read(&r.reader, &in, &f, &r.why), FRAME_ACK);
    assert_true(f.received == 7 && f.port == 0);
    const struct {
        mesh_bytes packet;
        enum frame_cause cause;
    } ends[] = {{frame_end_packet(false), FRAME_LOST},
                {{"\0\0\0\1\2", 5}, FRAME_UNSTATED},
                {frame_end_packet(true), FRAME_INTENDED},
                {{"\0\0\0\2\2\3", 6}, FRAME_UNSTATED},
                {{"\0\0\0\3\2\2x", 7}, FRAME_INTENDED}};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        in = ends[i].packet;
        assert_int_equal(frame_read(&r.reader, &in, &f, &r.why), FRAME_END);
        assert_int_equal(f.cause, ends[i].cause);
    }
    feed_literal(&r, whole, 7); /* The connection breaks within this packet, which is then sent again. */
    frame_reader_rewind(&r.reader);
    feed_literal(&r, whole, sizeof whole - 1);
    assert_int_equal(r.messages, 2);
    assert_int_equal(r.reader.received, 2 * (sizeof whole - 1));
    feed_literal(&r, "\0\0\0\3\1\0\0", 7);
    assert_int_equal(r.why, REFUSAL_MALFORMED);
    teardown(&r);
}
