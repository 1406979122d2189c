/* Tests that the limits in bytes count a message in the form in which it is kept. Its frame may be far smaller than its
 * term, or far larger. Either way, a refusal is a temporary MESH_EBUSY, and every accepted message arrives. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/kit/throttle.h"
#include "support/limits.h"

enum { FLAGS = 1000, ZEROS = 1000, BOUND_BYTES = 50000, SENT_MAX = 1000 };

struct flag {
    bool is_one_byte_in_a_frame;
};
MESH_FIELDS(flag, is_one_byte_in_a_frame);
MESH_LIST(flags, struct flag);
MESH_LIST(zeros, int64_t);

struct counter {
    int unused;
};
MESH_FIELDS(counter, unused);
MESH_METHODS(counter, "Counter", (void, flags, (struct flags)), (void, zeros, (struct zeros)));

static int arrived;

int counter_flags(struct counter *c, struct flags flags)
{
    (void)c;
    arrived += flags.count == FLAGS;
    return MESH_OK;
}

int counter_zeros(struct counter *c, struct zeros zeros)
{
    (void)c;
    arrived += zeros.count == ZEROS;
    return MESH_OK;
}

MESH_ACTOR(counter, .max_mailbox = 40);

static int plain_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    arrived += mesh_match(message, "{:flags, _}") == MESH_OK || mesh_match(message, "{:zeros, _}") == MESH_OK;
    return MESH_OK;
}

static const mesh_module plain_module = {
    .size = sizeof plain_module, .name = "Counter", .max_mailbox = 40, .handle_cast = plain_cast};

static int cast(mesh_node *node, bool has_small_frame)
{
    static struct flag flags[FLAGS];
    static int64_t zeros[ZEROS];
    const mesh_request to = {.capability = "test", .id = {"a", 1}};
    const struct flags few = {.items = flags, .count = FLAGS};
    const struct zeros many = {.items = zeros, .count = ZEROS};
    return has_small_frame ? mesh_castf(node, &to, mesh_message(counter_flags, few))
                           : mesh_castf(node, &to, mesh_message(counter_zeros, many));
}

/* Casts until the sender is refused, while no node runs. Then checks that all accepted casts arrive. */
static void fill(mesh_node *sender, bool has_small_frame)
{
    int sent = 0, rc;
    arrived = 0;
    while ((rc = cast(sender, has_small_frame)) == MESH_OK && sent < SENT_MAX)
        sent++;
    assert_int_equal(rc, MESH_EBUSY);
    mesh_test_advance(5000);
    assert_int_equal(arrived, sent);
    assert_int_equal(cast(sender, has_small_frame), MESH_OK);
    mesh_test_advance(5000);
    assert_int_equal(arrived, sent + 1);
}

FIXTURE(NULL, end_test_kit)

TEST(a_full_node_handles_the_frames_that_it_has_accepted_as_terms)
{
    mesh_test_begin(0);
    mesh_node *node = new_node((mesh_node_options){.log_level = MESH_LOG_ERROR});
    serve_module(node, &plain_module, "test");
    node->runtime.backlog.max_bytes = BOUND_BYTES;
    fill(node, true);
    fill(node, false);
    assert_int_equal(times_reached(node, "queued_bytes"), 2);
}

TEST(a_full_link_delivers_what_it_has_accepted)
{
    mesh_test_begin(0);
    throttle_links(UINT64_C(10) * BOUND_BYTES, BOUND_BYTES);
    mesh_node *sender = new_joined_node((mesh_node_options){.name = "a@test", .log_level = MESH_LOG_ERROR});
    mesh_node *host = new_joined_node((mesh_node_options){.name = "b@test", .log_level = MESH_LOG_ERROR});
    serve_module(host, &counter_module, "test");
    mesh_test_advance(8000);
    for (int has_small_frame = 0; has_small_frame < 2; has_small_frame++) {
        /* This first cast makes the nodes agree on the message's type. */
        assert_int_equal(cast(sender, has_small_frame), MESH_OK);
        mesh_test_advance(1000);
        fill(sender, has_small_frame);
    }
    assert_int_equal(stats_of(host).dropped, 0);
}
