/* Tests the delays of exponential back-off. */
#include "support/check.h"

#include "base/util/retry_policy.h"

TEST(a_delay_doubles_up_to_its_maximum)
{
    static const uint64_t expected_ms[] = {0, 100, 200, 400, 500, 500};
    for (uint64_t failures = 0; failures < sizeof expected_ms / sizeof *expected_ms; failures++)
        assert_int_equal(retry_delay_ms(&(struct retry_policy){100, 500, 0}, failures, 77), expected_ms[failures]);
    assert_int_equal(retry_delay_ms(&(struct retry_policy){1, UINT32_MAX, 0}, UINT64_MAX, 0), UINT32_MAX);
    assert_int_equal(retry_delay_ms(&(struct retry_policy){UINT32_MAX, 500, 0}, 65, 0), UINT32_MAX);
}

TEST(jitter_subtracts_up_to_its_share)
{
    const struct retry_policy policy = {100, 500, 50};
    assert_int_equal(retry_delay_ms(&policy, 2, 100), 100);
    assert_int_equal(retry_delay_ms(&policy, 2, 101), 200);
}
