/* Tests of the clocks: monotonicity, units, and agreement with the C library. */
#include <time.h>

#include "base/util/clock.h"
#include "support/check.h"

TEST(the_monotonic_clock_advances_and_never_decreases)
{
    const uint64_t first = clock_now_ns();
    uint64_t before = first;
    for (int i = 0; i < 10000; i++) {
        uint64_t now = clock_now_ns();
        assert_true(now >= before);
        before = now;
    }
    assert_true(before > first);
}

TEST(the_wall_clock_counts_milliseconds_since_1970)
{
    const uint64_t before = (uint64_t)time(NULL), wall_ms = clock_wall_ms(), after = (uint64_t)time(NULL);
    /* time() may lag behind by one tick of the kernel. */
    assert_in_range(wall_ms / 1000, before, after + 1);
}

static void assert_not_far_ahead(struct cycles c)
{
    const uint64_t estimate_ns = cycles_now(&c);
    assert_in_range(estimate_ns, c.ns, clock_now_ns() + 1000000);
}

/* A worker's time never decreases, so an estimate in the future would expire all calls until then. */
TEST(a_jump_of_the_counter_does_not_move_the_time)
{
    const uint64_t ns = clock_now_ns(), count = cycles_count(), rate = UINT64_C(1) << 31, jump = UINT64_C(1) << 43;
    assert_not_far_ahead((struct cycles){.ns = ns, .count = count - 1000, .rate = rate << 24}); /* the rate is wrong */
    /* The machine was suspended. */
    assert_not_far_ahead((struct cycles){.ns = ns, .count = count - jump, .rate = rate});
    assert_not_far_ahead((struct cycles){.ns = ns, .count = count + jump, .rate = rate}); /* the counter was reset */
}
