/* Property tests of the atom cache: the receiver gets exactly the terms that were enqueued, in fewer bytes. Several
 * senders send random terms, whole or fragmented, in batches that are written in parts. */
#include <mesh.h>

#include "base/term/wire.h"
#include "net/distribution/outbox.h"
#include "support/check.h"
#include "support/random_term.h"

enum { SENDERS = 4, WAITING_MAX = 512, ROUNDS = 300, TERM_DEPTH = 4 };

/* Both ends of a link: an outbox, a reader, and each sender's messages that have been queued but not read yet. */
struct wire {
    struct random random;
    struct outbox box;
    struct outbox_batch batch;
    struct atoms_out *atoms;
    struct frame_reader reader;
    struct waiting {
        uint8_t *bytes;
        size_t len;
    } waiting[SENDERS][WAITING_MAX];
    unsigned first[SENDERS], count[SENDERS];
    size_t plain, written; /* the bytes of the queued messages, and of the packets that were written for them */
    uint8_t scratch[OUTBOX_SCRATCH_BYTES];
};

static struct wire *setup(uint64_t seed)
{
    struct wire *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->random.state = seed;
    outbox_init(&w->box, NULL);
    frame_reader_init(&w->reader, NULL);
    assert_true(frame_reader_enable_atoms(&w->reader));
    w->atoms = atoms_out_create();
    assert_non_null(w->atoms);
    return w;
}

static void teardown(struct wire *w)
{
    for (unsigned s = 0; s < SENDERS; s++)
        assert_int_equal(w->first[s], w->count[s]);
    outbox_finish(&w->box, &w->batch);
    outbox_fini(&w->box);
    frame_reader_fini(&w->reader);
    atoms_out_destroy(w->atoms);
    free(w);
}

/* Checks that a received message is the next one of its sender, whose number is in the control tuple. */
static void hear(struct wire *w, mesh_bytes body)
{
    const uint8_t *bytes = body.data;
    assert_true(body.len > 4);
    const unsigned sender = bytes[3];
    assert_true(sender < SENDERS && w->first[sender] < w->count[sender]);
    struct waiting *wanted = &w->waiting[sender][w->first[sender]++];
    assert_int_equal(body.len, wanted->len);
    assert_memory_equal(body.data, wanted->bytes, body.len);
    free(wanted->bytes);
}

static void write_batch(struct wire *w)
{
    outbox_cache_atoms(&w->batch, w->atoms, w->scratch);
    for (bool all = false; !all;) {
        mesh_bytes next = w->batch.segments[w->batch.at];
        if (random_below(&w->random, 2))
            next.len = 1 + random_below(&w->random, (uint32_t)next.len);
        w->written += next.len;
        struct frame frame;
        enum refusal why = REFUSAL_NONE;
        for (mesh_bytes in = next; frame_read(&w->reader, &in, &frame, &why) != FRAME_MORE;) {
            if (why != REFUSAL_NONE)
                fail_msg("%s", refusal_text(why));
            hear(w, frame.body);
        }
        all = outbox_advance(&w->batch, next.len);
    }
    outbox_finish(&w->box, &w->batch);
}

static void write_all(struct wire *w)
{
    while (outbox_fill(&w->box, &w->batch))
        write_batch(w);
}

/* Queues the message in the outbox, with {sender} as its control tuple. */
static void put(struct wire *w, unsigned sender, const mesh_buf *message)
{
    const uint8_t control[] = {TAG_SMALL_TUPLE, 1, TAG_SMALL_INTEGER, (uint8_t)sender};
    const struct outbox_message m = {.control = {control, sizeof control},
                                     .message = mesh_buf_bytes(message),
                                     .sender = sender,
                                     .rank = SEND_FORCED};
    assert_true(w->count[sender] < WAITING_MAX);
    struct waiting *waiting = &w->waiting[sender][w->count[sender]++];
    waiting->len = sizeof control + message->len;
    waiting->bytes = malloc(waiting->len);
    assert_non_null(waiting->bytes);
    memcpy(waiting->bytes, control, sizeof control);
    memcpy(waiting->bytes + sizeof control, message->data, message->len);
    w->plain += waiting->len;
    assert_int_equal(outbox_put(&w->box, &m), MESH_OK);
}

/* Appends a fun that has captured the term `inside`. */
static void put_fun(mesh_buf *out, const mesh_buf *inside)
{
    static const uint8_t head[] = "\1"
                                  "0123456789abcdef"
                                  "\0\0\0\1\0\0\0\1"
                                  "\x77\3mod\x61\1\x61\2\x58\x77\3n@h"
                                  "0123456789ab";
    uint8_t tag[5] = {TAG_NEW_FUN};
    store_be32(tag + 1, (uint32_t)(4 + sizeof head - 1 + inside->len));
    assert_int_equal(mesh_buf_append(out, tag, sizeof tag), MESH_OK);
    assert_int_equal(mesh_buf_append(out, head, sizeof head - 1), MESH_OK);
    assert_int_equal(mesh_buf_append(out, inside->data, inside->len), MESH_OK);
}

/* Appends a random atom out of 5,000, some of which are long. */
static void put_some_atom(struct random *r, mesh_buf *out)
{
    char name[256];
    const uint32_t number = random_below(r, 5000);
    int len = snprintf(name, sizeof name, "atom_%u", number);
    for (; number % 50 == 0 && len < 200 + (int)(number % 56); len++)
        name[len] = 'x';
    assert_int_equal(mesh_put_atom(out, (mesh_bytes){name, (size_t)len}), MESH_OK);
}

static void put_random(struct random *r, uint32_t elements, mesh_buf *out)
{
    assert_int_equal(mesh_put_list(out, elements), MESH_OK);
    for (uint32_t i = 0; i < elements; i++) {
        mesh_buf one;
        mesh_buf_init(&one);
        random_term(r, TERM_DEPTH, &one);
        switch (random_below(r, 8)) {
        case 0:
            put_fun(out, &one);
            break;
        case 1:
        case 2:
            put_some_atom(r, out);
            break;
        default:
            assert_int_equal(mesh_buf_append(out, one.data, one.len), MESH_OK);
        }
        mesh_buf_fini(&one);
    }
    assert_int_equal(mesh_put_empty(out), MESH_OK);
}

TEST(terms_round_trip_through_the_atom_cache)
{
    struct wire *w = setup(1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (uint32_t left = random_below(&w->random, 6); left > 0; left--) {
            mesh_buf message;
            mesh_buf_init(&message);
            put_random(&w->random, random_below(&w->random, random_below(&w->random, 10) == 0 ? 6000 : 60), &message);
            if (w->count[left % SENDERS] < WAITING_MAX)
                put(w, left % SENDERS, &message);
            mesh_buf_fini(&message);
        }
        if (random_below(&w->random, 3) == 0)
            write_all(w);
        else if (outbox_fill(&w->box, &w->batch))
            write_batch(w);
    }
    write_all(w);
    assert_true(w->plain > (size_t)4 << 20);
    teardown(w);
}

/* A list of 1,000 equal maps repeats the same five atoms. */
TEST(cached_atoms_take_two_bytes)
{
    struct wire *w = setup(2);
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_put_list(&message, 1000), MESH_OK);
    for (unsigned i = 0; i < 1000; i++)
        assert_int_equal(mesh_build(&message, "%{id: 1, name: 2, score: 3, state: :playing}"), MESH_OK);
    assert_int_equal(mesh_put_empty(&message), MESH_OK);
    put(w, 0, &message);
    write_all(w);
    assert_true(w->written < 1000 * (5 + 5 * 2 + 3 * 2) + 200);
    mesh_buf_fini(&message);
    teardown(w);
}

/* The atoms are so short that one packet holds more distinct ones than its header can refer to. */
TEST(term_may_have_more_atoms_than_a_packet_can_cache)
{
    struct wire *w = setup(3);
    for (uint32_t count = 250; count <= 4000; count += 250) {
        mesh_buf message;
        mesh_buf_init(&message);
        assert_int_equal(mesh_put_list(&message, count), MESH_OK);
        for (uint32_t i = 0; i < count; i++) {
            char name[16];
            snprintf(name, sizeof name, "%x", i * 7 % count);
            assert_int_equal(mesh_put_atom(&message, mesh_str(name)), MESH_OK);
        }
        assert_int_equal(mesh_put_empty(&message), MESH_OK);
        put(w, 1, &message);
        mesh_buf_fini(&message);
    }
    write_all(w);
    teardown(w);
}

/* The padding shifts the end of a fragment through each byte of an atom, a pid, a binary and a fun. */
TEST(fragments_may_end_anywhere)
{
    struct wire *w = setup(4);
    for (uint32_t shift = 0; shift < 200; shift++) {
        mesh_buf message, inside;
        mesh_buf_init(&message);
        mesh_buf_init(&inside);
        uint8_t *filler = calloc(1, FRAME_PIECE_BYTES);
        assert_non_null(filler);
        assert_int_equal(mesh_build(&inside, "[:known, :other, nil]"), MESH_OK);
        assert_int_equal(mesh_put_list(&message, 10), MESH_OK);
        assert_int_equal(mesh_put_atom(&message, mesh_str("known")), MESH_OK);
        assert_int_equal(mesh_put_binary(&message, (mesh_bytes){filler, FRAME_PIECE_BYTES - 60 - shift}), MESH_OK);
        for (unsigned i = 0; i < 2; i++) {
            const mesh_pid pid = {1, 2, "known"};
            assert_int_equal(mesh_put_atom(&message, mesh_str("known")), MESH_OK);
            assert_int_equal(mesh_put_pid(&message, &pid), MESH_OK);
            assert_int_equal(mesh_put_atom(&message, mesh_str("a_new_one")), MESH_OK);
            put_fun(&message, &inside);
        }
        assert_int_equal(mesh_put_empty(&message), MESH_OK);
        put(w, shift % SENDERS, &message);
        write_all(w);
        free(filler);
        mesh_buf_fini(&message);
        mesh_buf_fini(&inside);
    }
    teardown(w);
}
