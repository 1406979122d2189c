/* Tests of the limit on a link's input in one poll. */
#include "net/distribution/read_pace.h"

#include "actor/runtime/scheduler/worker.h"
#include "support/check.h"

enum { FRAME_BYTES = 70, START_NS = 1000000 };

static struct read_pace after_small_messages(void)
{
    struct read_pace p = {0};
    read_pace_note(&p, START_NS, (size_t)100 * FRAME_BYTES, 100);
    return p;
}

TEST(a_poll_reads_what_fits_into_the_run_queue)
{
    const struct read_pace p = after_small_messages();
    assert_int_equal(read_pace_allowance(&p, START_NS, 0), POLL_TURNS * FRAME_BYTES);
    assert_int_equal(read_pace_allowance(&p, START_NS + 50000, 56), (POLL_TURNS - 56) * FRAME_BYTES);
}

/* The link's share is less than the number of turns between two polls, so the worker's backlog shrinks. */
TEST(a_link_keeps_its_share_of_a_busy_worker)
{
    const struct read_pace p = after_small_messages();
    assert_int_equal(read_pace_allowance(&p, START_NS, POLL_TURNS), POLL_TURNS / 8 * FRAME_BYTES);
    assert_int_equal(read_pace_allowance(&p, START_NS, UINT32_MAX), POLL_TURNS / 8 * FRAME_BYTES);
}

TEST(a_rare_poll_reads_more)
{
    const struct read_pace p = after_small_messages();
    assert_int_equal(read_pace_allowance(&p, START_NS + 1000000, 0), 4000 * FRAME_BYTES);
    assert_int_equal(read_pace_allowance(&p, START_NS + 1000000, 1000), 3000 * FRAME_BYTES);
    assert_int_equal(read_pace_allowance(&p, START_NS + 1000000, UINT32_MAX), 500 * FRAME_BYTES);
    assert_int_equal(read_pace_allowance(&p, START_NS + 10000000, UINT32_MAX), SIZE_MAX);
}

TEST(a_large_message_is_not_paced)
{
    struct read_pace p = after_small_messages();
    read_pace_note(&p, START_NS, 4096, 0);
    assert_int_equal(read_pace_allowance(&p, START_NS, POLL_TURNS), SIZE_MAX);
}
