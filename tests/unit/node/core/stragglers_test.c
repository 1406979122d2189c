/* Tests of the `stragglers` message, and of the sets that it carries. */
#include "node/core/calls/straggler_set.h"

#include <mesh/pattern.h>

#include "support/check.h"

TEST(a_full_message_round_trips)
{
    static struct straggler_message message = {STRAGGLERS_MORE, INT64_MAX, STRAGGLER_MESSAGE_ITEMS, {{0}}}, read;
    mesh_buf out;
    mesh_buf_init(&out);
    for (uint32_t i = 0; i < message.count; i++)
        message.items[i] = (struct straggler){UINT64_MAX - i, i};
    assert_int_equal(straggler_message_write(&message, &out), MESH_OK);
    assert_true(straggler_message_is(mesh_buf_bytes(&out)));
    assert_int_equal(straggler_message_read(mesh_buf_bytes(&out), &read), MESH_OK);
    assert_true(read.part == message.part && read.stamp == message.stamp && read.count == message.count);
    assert_memory_equal(read.items, message.items, sizeof read.items);
    mesh_buf_fini(&out);
}

static int read_with(uint32_t part, uint64_t stamp, size_t bytes)
{
    static const uint8_t zeros[STRAGGLER_MESSAGE_MAX];
    const mesh_bytes items = {zeros, bytes};
    struct straggler_message read;
    mesh_buf out;
    mesh_buf_init(&out);
    assert_int_equal(mesh_build(&out, "{:mesh, 1, :stragglers, %{part: ~u, stamp: ~u, items: ~b}}", part, stamp, items),
                     MESH_OK);
    const int rc = straggler_message_read(mesh_buf_bytes(&out), &read);
    mesh_buf_fini(&out);
    return rc;
}

TEST(values_out_of_range_are_malformed)
{
    const size_t item = sizeof(struct straggler);
    assert_int_equal(read_with(STRAGGLERS_LAST, 1, item), MESH_OK);
    assert_int_equal(read_with(STRAGGLERS_LAST + 1, 1, item), MESH_EBADTERM);
    assert_int_equal(read_with(STRAGGLERS_LAST, UINT64_MAX, item), MESH_EBADTERM);
    assert_int_equal(read_with(STRAGGLERS_LAST, 1, item + 1), MESH_EBADTERM);
    assert_int_equal(read_with(STRAGGLERS_LAST, 1, item * (STRAGGLER_MESSAGE_ITEMS + 1)), MESH_EBADTERM);
}

TEST(a_set_keeps_the_lowest_stamp_of_each_receiver)
{
    enum { RECEIVERS = 100, STAMPS = 50 };
    struct straggler_set set = {0};
    for (uint64_t i = 0; i < RECEIVERS * STAMPS; i++)
        straggler_set_add(&set, (struct straggler){i % RECEIVERS, 1 + (i / RECEIVERS + STAMPS / 2) % STAMPS});
    straggler_set_sort(&set);
    assert_int_equal(set.count, RECEIVERS);
    for (uint64_t key = 0; key < RECEIVERS; key++)
        assert_int_equal(straggler_set_find(&set, key)->stamp, 1);
    assert_null(straggler_set_find(&set, RECEIVERS));
    straggler_set_clear(&set);
}

TEST(a_set_is_bounded)
{
    struct straggler_set set = {0};
    for (uint64_t key = 0; key < UINT64_C(3) * STRAGGLERS_MAX; key++) {
        assert_true(!set.is_partial || key > STRAGGLERS_MAX);
        straggler_set_add(&set, (struct straggler){key, 0});
    }
    assert_true(set.is_partial && set.capacity <= 2 * STRAGGLERS_MAX);
    straggler_set_clear(&set);
}

int main(void)
{
    return cases_run(NULL, NULL);
}
