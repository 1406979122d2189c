/* Tests of reading cached atoms: packets recorded from a BEAM, corruptions of each byte, and handwritten packets. The
 * round trip is tested in tests/simulated/property/distribution. */
#include "base/containers/buffers.h"
#include "net/distribution/codec/atoms_in.h"
#include "net/distribution/codec/control.h"
#include "net/distribution/codec/frame.h"
#include "support/rounds.h"
#include "unit/net/distribution/recorded.h"

#define BEAM "va@127.0.0.1"

enum { PACKETS_MAX = 64, BEAM_PACKETS = 31, CHANGED_BYTES = 200 };

/* The packets that a BEAM with an atom cache sent on one connection, in order, each with its 4-byte length. One
 * message, in three fragments, is a binary of 150,000 bytes of the value 1, of which the file has only the first. */
struct packets {
    mesh_buf list[PACKETS_MAX];
    size_t count;
};

static void beam_packets(struct packets *p)
{
    p->count = 0;
    char line[4096];
    bool here = false;
    FILE *file = vectors_open("distribution.txt");
    while (vectors_line(file, line, sizeof line)) {
        if (strncmp(line, "=== ", 4) == 0)
            here = strncmp(line, "=== OTP 25, atom cache", 22) == 0;
        if (strncmp(line, "-- disconnect", 13) == 0)
            here = false;
        if (!here || strncmp(line, "  <- ", 5) != 0)
            continue;
        assert_true(p->count < PACKETS_MAX);
        mesh_buf *packet = &p->list[p->count++];
        mesh_buf_init(packet);
        line[13] = 0;
        line[14 + strspn(line + 14, "0123456789abcdef") / 2 * 2] = 0;
        recorded_bytes(line + 5, packet);
        recorded_bytes(line + 14, packet);
        while (packet->len < load_be32(packet->data) + 4)
            assert_int_equal(mesh_buf_append(packet, "\1", 1), MESH_OK);
    }
    fclose(file);
    assert_int_equal(p->count, BEAM_PACKETS);
}

static void free_packets(struct packets *p)
{
    for (size_t i = 0; i < p->count; i++)
        mesh_buf_fini(&p->list[i]);
}

static void setup(struct frame_reader *reader, const struct frame_limits *limits)
{
    frame_reader_init(reader, limits);
    assert_true(frame_reader_enable_atoms(reader));
}

/* Feeds one packet to the reader, `portion` bytes at a time, from a copy that ends where its allocation ends. */
static enum frame_event read_packet(struct frame_reader *reader, const void *data, size_t len, size_t portion,
                                    struct frame *out, enum refusal *why)
{
    uint8_t *copy = exact_copy(data, len);
    enum frame_event event = FRAME_MORE;
    for (size_t at = 0; at < len && event == FRAME_MORE; at += portion) {
        mesh_bytes in = {copy + at, len - at < portion ? len - at : portion};
        event = frame_read(reader, &in, out, why);
    }
    free(copy);
    return event;
}

static void has_text(mesh_term term, const char *wanted)
{
    mesh_buf text;
    mesh_buf_init(&text);
    assert_int_equal(mesh_inspect(term, &text), MESH_OK);
    assert_int_equal(mesh_buf_append(&text, "", 1), MESH_OK);
    assert_string_equal((char *)text.data, wanted);
    mesh_buf_fini(&text);
}

static void check_message(size_t number, const struct control *c)
{
    switch (number) {
    case 2: /* This is the first packet with cache references, all of which are new. */
        assert_int_equal(c->kind, CONTROL_SEND_NAME);
        has_text(c->to, ":rex");
        assert_int_equal(mesh_match(c->message, "{_, :features_request}"), MESH_OK);
        break;
    case 4: /* This packet has both known and new cache references. */
        assert_int_equal(mesh_match(c->message, "{:init_connect_ack, :\"va@127.0.0.1\", -576460752303423000, "
                                                "-576460752303423486}"),
                         MESH_OK);
        break;
    case BEAM_PACKETS - 5: /* This message arrives in fragments. */
        assert_int_equal(mesh_match(c->message, "{:\"$gen_cast\", _}"), MESH_OK);
        assert_true(c->message.len > 150000);
        break;
    case BEAM_PACKETS - 3: /* This is the reply to an erpc. */
        assert_int_equal(c->kind, CONTROL_DOWN);
        assert_int_equal(mesh_match(c->message, "{_, :return, :\"va@127.0.0.1\"}"), MESH_OK);
        break;
    default:
        break;
    }
}

TEST(beam_packets_parse_at_any_split)
{
    struct packets p;
    beam_packets(&p);
    buffers_open_cache(); /* From the second round on, large messages are read into cached blocks. */
    for (size_t portion = 1; portion < 400; portion = 2 * portion + 1) {
        struct frame_reader reader;
        setup(&reader, NULL);
        unsigned messages = 0;
        for (size_t i = 0; i < p.count; i++) {
            struct frame frame;
            struct control control;
            enum refusal why = REFUSAL_NONE;
            enum frame_event event = FRAME_MORE;
            /* The copy must outlive the frame, since a body without cache references points into the input. */
            uint8_t *copy = exact_copy(p.list[i].data, p.list[i].len);
            for (size_t at = 0; event == FRAME_MORE && at < p.list[i].len; at += portion) {
                mesh_bytes in = {copy + at, p.list[i].len - at < portion ? p.list[i].len - at : portion};
                event = frame_read(&reader, &in, &frame, &why);
            }
            assert_int_equal(why, REFUSAL_NONE);
            if (event == FRAME_MESSAGE) {
                assert_int_equal(control_read(frame.body, mesh_str(BEAM), NULL, &control), REFUSAL_NONE);
                check_message(messages++, &control);
            }
            free(copy);
        }
        assert_int_equal(messages, BEAM_PACKETS - 2);
        frame_reader_fini(&reader);
    }
    buffers_close_cache();
    free_packets(&p);
}

/* Feeds the reader all packets that precede packet `number`. */
static void read_before(struct frame_reader *reader, struct packets *p, size_t number)
{
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    for (size_t i = 0; i < number; i++) {
        mesh_bytes in = mesh_buf_bytes(&p->list[i]);
        assert_int_not_equal(frame_read(reader, &in, &frame, &why), FRAME_REFUSED);
        assert_int_equal(in.len, 0);
    }
}

static size_t changed_bytes(const mesh_buf *packet)
{
    return packet->len < CHANGED_BYTES ? packet->len : CHANGED_BYTES;
}

/* Feeds a new reader the intact packets before packet i, and then the `len` bytes at `data` in place of that packet. */
static void try_changed(struct packets *p, size_t i, const uint8_t *data, size_t len)
{
    struct frame_reader reader;
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    setup(&reader, NULL);
    read_before(&reader, p, i);
    mesh_bytes in = {data, len};
    switch (frame_read(&reader, &in, &frame, &why)) {
    case FRAME_MESSAGE: {
        struct control control;
        /* The control message may be valid or not, but its parser must not read outside the body. */
        (void)control_read(frame.body, mesh_str(BEAM), NULL, &control);
        assert_int_equal(why, REFUSAL_NONE);
        break;
    }
    case FRAME_REFUSED:
        assert_int_not_equal(why, REFUSAL_NONE);
        break;
    default:
        break;
    }
    frame_reader_fini(&reader);
}

TEST(every_change_is_refused_or_read)
{
    struct packets p;
    beam_packets(&p);
    for (size_t i = 2; i < p.count; i++) {
        const mesh_buf *packet = &p.list[i];
        uint8_t *copy = exact_copy(packet->data, packet->len);
        /* With LONG_TESTS, every byte value is tried in three of the packets. Otherwise each bit is flipped. */
        const bool all = rounds_of(false, true) && (i == 2 || i == 4 || i == 19);
        for (size_t at = 4; at < changed_bytes(packet); at++) {
            const uint8_t right = packet->data[at];
            for (unsigned change = 1; change < 256; change = all ? change + 1 : 2 * change) {
                copy[at] = (uint8_t)(right ^ change);
                try_changed(&p, i, copy, packet->len);
            }
            copy[at] = right;
        }
        free(copy);
    }
    free_packets(&p);
}

TEST(every_truncation_is_refused)
{
    struct packets p;
    beam_packets(&p);
    for (size_t i = 2; i < p.count; i++)
        for (size_t len = 6; len < changed_bytes(&p.list[i]); len++) {
            struct control control;
            struct frame frame;
            struct frame_reader reader;
            enum refusal why = REFUSAL_NONE;
            setup(&reader, NULL);
            read_before(&reader, &p, i);
            uint8_t *cut = exact_copy(p.list[i].data, len);
            store_be32(cut, (uint32_t)(len - 4));
            mesh_bytes in = {cut, len};
            const enum frame_event event = frame_read(&reader, &in, &frame, &why);
            /* The cut is between terms: the control tuple is whole, but its payload is missing. */
            if (event == FRAME_MESSAGE)
                why = control_read(frame.body, mesh_str(BEAM), NULL, &control);
            const bool fragment = i >= BEAM_PACKETS - 5 && i < BEAM_PACKETS - 2;
            assert_true(why != REFUSAL_NONE || (fragment && event == FRAME_MORE));
            free(cut);
            frame_reader_fini(&reader);
        }
    free_packets(&p);
}

/* ---- by hand ----------------------------------------------------------------------------------------------------- */

/* A test packet. It is read after one that stores the atom `ab` in the cache slot 2 << 8 | 7. */
struct example {
    const char *bytes; /* The packet without its 4-byte length. */
    size_t len;
    enum refusal why;
    const char *body;
    size_t body_len;
};
#define WRONG(why, packet)                                                                                             \
    {                                                                                                                  \
        "\x83" packet, sizeof(packet), REFUSAL_##why, NULL, 0                                                          \
    }
#define RIGHT(packet, body)                                                                                            \
    {                                                                                                                  \
        "\x83" packet, sizeof(packet), REFUSAL_NONE, body, sizeof(body) - 1                                            \
    }
#define AB "\x77\2ab"
#define REF "\x52\0"
#define OLD "\x44\1\2\7" /* A distribution header that refers only to the cached atom `ab`. */
#define FUN_HEAD                                                                                                       \
    "\1"                                                                                                               \
    "0123456789abcdef"                                                                                                 \
    "\0\0\0\1"                                                                                                         \
    "\0\0\0\1"
#define SEQ(n) "\0\0\0\0\0\0\0" n

static const struct example examples[] = {
    RIGHT(OLD REF, AB),
    RIGHT(OLD "\x6C\0\0\0\1" REF "\x6A", "\x6C\0\0\0\1" AB "\x6A"),
    RIGHT("\x44\1\x18\7\0\2cd" REF, "\x77\2cd"),                    /* an atom with a two-byte length */
    RIGHT("\x44\2\x88\0\1\1a\2\1b\x52\1" REF, "\x77\1b\x77\1a"),    /* two new atoms */
    RIGHT("\x44\2\x88\0\1\1a\1\1b\x52\1" REF, "\x77\1b\x77\1a"),    /* two new atoms for one slot */
    RIGHT("\x44\1\x08\1\0" REF, "\x77\0"),                          /* the empty atom */
    RIGHT("\x44\0\x6A", "\x6A"),                                    /* no cache references */
    RIGHT(OLD "\x77\1z\x6A", "\x77\1z\x6A"),                        /* an unused cache reference */
    RIGHT(OLD "\x58" REF "0123456789ab", "\x58" AB "0123456789ab"), /* the node of a pid, port or reference */
    RIGHT(OLD "\x58\x77\1z"
              "0123456789\x52\0" REF,
          "\x58\x77\1z"
          "0123456789\x52\0" AB),
    RIGHT(OLD "\x78" REF "0123456789ab", "\x78" AB "0123456789ab"),
    RIGHT(OLD "\x5A\0\1" REF "01234567", "\x5A\0\1" AB "01234567"),
    RIGHT(OLD "\x6D\0\0\0\2\x52\0" REF, "\x6D\0\0\0\2\x52\0" AB), /* the reference tag, 82, as data in a binary */
    RIGHT(OLD "\x71" REF REF "\x61\1", "\x71" AB AB "\x61\1"),    /* an exported fun */
    RIGHT(OLD "\x70\0\0\0\x21" FUN_HEAD REF "\x61\1" REF, "\x70\0\0\0\x23" FUN_HEAD AB "\x61\1" AB),
    RIGHT(OLD "\x70\0\0\0\x41" FUN_HEAD REF "\x70\0\0\0\x21" FUN_HEAD REF REF REF,
          "\x70\0\0\0\x47" FUN_HEAD AB "\x70\0\0\0\x25" FUN_HEAD AB AB AB), /* one fun inside another */
    RIGHT("\x45" SEQ("\1") SEQ("\1") "\1\2\7" REF, AB),
    WRONG(MALFORMED, "\x44\1"),
    WRONG(MALFORMED, "\x44\1\2"),
    WRONG(MALFORMED, "\x44\xFF\2\7"),
    WRONG(MALFORMED, "\x44\1\x0A\7"),
    WRONG(MALFORMED, "\x44\1\x0A\7\3cd"),
    WRONG(MALFORMED, "\x44\1\x1A\7\1"),
    WRONG(MALFORMED, OLD),
    WRONG(MALFORMED, "\x45" SEQ("\1") SEQ("\1") "\1\2"),
    WRONG(ATOM_UNKNOWN, "\x44\1\2\x08" REF),
    WRONG(ATOM_UNKNOWN, "\x44\1\3\7" REF),
    WRONG(ATOM_UNKNOWN, OLD "\x52\1"),
    WRONG(ATOM_TEXT, "\x44\1\x0A\7\2\xC3(" REF),
    WRONG(TERM, OLD "\x52"),
    WRONG(TERM, OLD REF "\x79"),         /* an unknown tag */
    WRONG(TERM, OLD REF "\x6D\0\0\0\1"), /* a truncated binary */
    WRONG(TERM, OLD "\x58\x6A"
                    "0123456789ab"), /* a pid whose node is not an atom */
    WRONG(TERM, OLD "\x58" REF "0123456789a"),
    WRONG(TERM, OLD "\x58\x52"),
    WRONG(TERM, OLD "\x70\0\0\0\x22" FUN_HEAD REF "\x61\1" REF), /* funs with wrong sizes */
    WRONG(TERM, OLD "\x70\0\0\0\x20" FUN_HEAD REF "\x61\1" REF),
    WRONG(TERM, OLD "\x70\0\0\0\x1C" FUN_HEAD REF "\x61\1" REF),
    WRONG(TERM, OLD "\x70\0\0\0\x40" FUN_HEAD REF "\x70\0\0\0\x21" FUN_HEAD REF REF REF),
};

TEST(handwritten_packets_parse_or_are_refused)
{
    static const char define[] = "\0\0\0\x0B\x83\x44\1\x0A\7\2ab\x52\0\x6A";
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        const struct example *e = &examples[i];
        struct frame_reader reader;
        struct frame frame;
        enum refusal why = REFUSAL_NONE;
        uint8_t packet[256];
        setup(&reader, NULL);
        assert_int_equal(read_packet(&reader, define, sizeof define - 1, 100, &frame, &why), FRAME_MESSAGE);
        assert_int_equal(frame.body.len, 5);
        assert_memory_equal(frame.body.data, AB "\x6A", 5);
        store_be32(packet, (uint32_t)e->len);
        memcpy(packet + 4, e->bytes, e->len);
        uint8_t *copy = exact_copy(packet, 4 + e->len);
        mesh_bytes in = {copy, 4 + e->len};
        enum frame_event event = frame_read(&reader, &in, &frame, &why);
        if (why != e->why)
            fail_msg("example %zu: %s", i, refusal_text(why));
        if (why == REFUSAL_NONE) {
            assert_int_equal(event, FRAME_MESSAGE);
            assert_int_equal(frame.body.len, e->body_len);
            assert_memory_equal(frame.body.data, e->body, e->body_len);
        }
        free(copy);
        frame_reader_fini(&reader);
    }
}

/* Between the two fragments of one message, another packet stores a different atom in the cache slot that it uses. */
TEST(fragments_use_the_atoms_of_their_first_header)
{
    static const char packets[] = "\0\0\0\x1A\x83\x45" SEQ("\1")
        SEQ("\2") "\1\x0A\7\2ab" REF "\0\0\0\x0A\x83\x44\1\x0A\7\2cd" REF "\0\0\0\x14\x83\x46" SEQ("\1") SEQ("\1") REF;
    struct frame_reader reader;
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    setup(&reader, NULL);
    mesh_bytes in = {packets, sizeof packets - 1};
    assert_int_equal(frame_read(&reader, &in, &frame, &why), FRAME_MESSAGE);
    assert_memory_equal(frame.body.data, "\x77\2cd", 4);
    assert_int_equal(reader.unfinished_bytes, 2 + 4);
    assert_int_equal(frame_read(&reader, &in, &frame, &why), FRAME_MESSAGE);
    assert_int_equal(frame.body.len, 8);
    assert_memory_equal(frame.body.data, AB AB, 8);
    assert_int_equal(reader.unfinished_bytes, 0);
    block_hold(frame.block); /* The held block outlives the reader. */
    frame_reader_fini(&reader);
    assert_memory_equal(frame.body.data, AB AB, 8);
    block_release(frame.block);
}

/* Reads a message that consists of `n` cache references to one atom, whose text has `len` bytes. */
static enum refusal read_repeated(const struct frame_limits *limits, size_t len, size_t n, size_t *body_len)
{
    struct frame_reader reader;
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    static const uint8_t start[] = {131, 68, 1, 0x18, 0};
    const size_t header = sizeof start + 2;
    uint8_t *packet = calloc(1, 4 + header + len + 2 * n);
    assert_non_null(packet);
    store_be32(packet, (uint32_t)(header + len + 2 * n));
    memcpy(packet + 4, start, sizeof start);
    store_be16(packet + 9, (uint16_t)len);
    for (size_t i = 0; i < len; i++)
        packet[11 + i] = (uint8_t) "\xF0\x9F\x98\x80"[i % 4];
    for (size_t i = 0; i < n; i++)
        packet[11 + len + 2 * i] = 82;
    setup(&reader, limits);
    mesh_bytes in = {packet, 4 + header + len + 2 * n};
    if (frame_read(&reader, &in, &frame, &why) == FRAME_MESSAGE)
        *body_len = frame.body.len;
    frame_reader_fini(&reader);
    free(packet);
    return why;
}

TEST(size_limit_applies_after_expansion)
{
    const struct frame_limits limits = {.max_message = 10230};
    size_t len = 0;
    assert_int_equal(read_repeated(&limits, 1020, 10, &len), REFUSAL_NONE);
    assert_int_equal(len, 10230);
    assert_int_equal(read_repeated(&limits, 1020, 11, &len), REFUSAL_TOO_BIG);
    assert_int_equal(read_repeated(NULL, 1024, 1, &len), REFUSAL_ATOM_TEXT); /* The atom has 256 characters. */
    assert_int_equal(read_repeated(NULL, 1020, 16400, &len), REFUSAL_NONE);
    assert_int_equal(len, 16400 * 1023);
    assert_int_equal(read_repeated(NULL, 1020, 16401, &len), REFUSAL_TOO_BIG);
}

TEST(references_of_unfinished_messages_are_limited)
{
    const struct frame_limits limits = {
        .max_message = (size_t)3 * FRAME_PIECE_BYTES, .unfinished = 9, .unfinished_bytes = 12};
    static const char packets[] =
        "\0\0\0\x1A\x83\x45" SEQ("\1") SEQ("\2") "\1\x0A\7\2ab" REF "\0\0\0\x17\x83\x45" SEQ("\2")
            SEQ("\2") "\1\2\7" REF "\0\0\0\x17\x83\x45" SEQ("\3") SEQ("\2") "\1\2\7" REF;
    static const char last[] = "\0\0\0\x13\x83\x46" SEQ("\3") SEQ("\1") "x";
    struct frame_reader reader;
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    setup(&reader, &limits);
    mesh_bytes in = {packets, sizeof packets - 1};
    assert_int_equal(frame_read(&reader, &in, &frame, &why), FRAME_MORE);
    assert_int_equal(reader.unfinished_count, 3);
    assert_true(reader.unfinished_bytes <= limits.unfinished_bytes);
    in = (mesh_bytes){last, sizeof last - 1};
    assert_int_equal(frame_read(&reader, &in, &frame, &why), FRAME_SKIPPED);
    assert_int_equal(why, REFUSAL_UNFINISHED);
    assert_int_equal(frame.body.len, 0);
    frame_reader_fini(&reader);
}
