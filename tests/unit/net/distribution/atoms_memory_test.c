/* Tests of allocation failures in the atom cache: each allocation fails once. The sender falls back to full atoms, the
 * reader reports the lack of memory, and the leak sanitizer finds no leak. */
#include <mesh.h>

#include "net/distribution/outbox.h"
#include "support/check.h"
#include "support/refuse.h"

enum { MESSAGES = 6 };

struct run {
    struct outbox box;
    struct outbox_batch batch;
    struct atoms_out *atoms;
    struct frame_reader reader;
    enum refusal why;
    unsigned come;
};

static mesh_buf small, large; /* The two messages that are sent alternately. */
static const uint8_t control[] = {104, 1, 97, 22};
static uint8_t scratch[OUTBOX_SCRATCH_BYTES];

static const mesh_buf *message(unsigned number)
{
    return number % 3 == 1 ? &large : &small;
}

static bool is_message(mesh_bytes body, const mesh_buf *wanted)
{
    return body.len == sizeof control + wanted->len &&
           memcmp((const uint8_t *)body.data + sizeof control, wanted->data, wanted->len) == 0;
}

static void hear(struct run *r, mesh_bytes in)
{
    struct frame frame;
    while (r->why == REFUSAL_NONE && frame_read(&r->reader, &in, &frame, &r->why) == FRAME_MESSAGE) {
        assert_true(is_message(frame.body, &small) || is_message(frame.body, &large));
        r->come++;
    }
}

static void write_all(struct run *r)
{
    while (outbox_fill(&r->box, &r->batch)) {
        outbox_cache_atoms(&r->batch, r->atoms, scratch);
        for (uint32_t i = 0; i < r->batch.count; i++)
            hear(r, r->batch.segments[i]);
        while (!outbox_advance(&r->batch, r->batch.segments[r->batch.at].len))
            ;
        outbox_finish(&r->box, &r->batch);
    }
}

/* Sends all messages, and checks that each one that the outbox accepted arrives, unless the reader ran out of
 * memory. */
static void send_all(void)
{
    struct run r = {.why = REFUSAL_NONE};
    unsigned put = 0;
    outbox_init(&r.box, NULL);
    frame_reader_init(&r.reader, NULL);
    r.atoms = atoms_out_create();
    if (frame_reader_enable_atoms(&r.reader) && r.atoms != NULL) {
        for (unsigned i = 0; i < MESSAGES; i++) {
            const struct outbox_message m = {
                .control = {control, sizeof control}, .message = mesh_buf_bytes(message(i)), .sender = i};
            const int error = outbox_put(&r.box, &m);
            assert_true(error == MESH_OK || error == MESH_ENOMEM);
            put += error == MESH_OK;
            if (i % 2 == 1)
                write_all(&r);
        }
        write_all(&r);
        assert_true(r.come == put || r.why == REFUSAL_MEMORY);
    }
    outbox_fini(&r.box);
    frame_reader_fini(&r.reader);
    atoms_out_destroy(r.atoms);
}

TEST(every_allocation_fails_once)
{
    int allocations = 0;
    mesh_buf_init(&small);
    mesh_buf_init(&large);
    assert_int_equal(mesh_build(&small, "[:one, :two, {:one, [1, 2]}]"), MESH_OK);
    assert_int_equal(mesh_put_list(&large, 20000), MESH_OK);
    for (unsigned i = 0; i < 20000; i++)
        assert_int_equal(mesh_build(&large, "{:one, :three}"), MESH_OK);
    assert_int_equal(mesh_put_empty(&large), MESH_OK);
    for (bool refused = true; refused; allocations++) {
        assert_true(allocations < 1000);
        refuse_after(allocations);
        send_all();
        refused = !refuse_end();
    }
    assert_true(allocations > 30);
    mesh_buf_fini(&small);
    mesh_buf_fini(&large);
}
