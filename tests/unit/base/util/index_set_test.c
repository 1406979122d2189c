/* Randomized test of the indexed set against a plain array. */
#include "base/util/index_set.h"

#include "support/check.h"

enum { RANGE = 600, STEPS = 60000 };

static uint64_t next(uint64_t *random)
{
    *random = *random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return *random >> 33;
}

static uint32_t count_in(const struct index_set *c, uint64_t number)
{
    uint32_t times = 0;
    for (uint32_t i = 0; i < c->count; i++)
        times += c->numbers[i] == number;
    return times;
}

/* The set grows and shrinks in turn, so that it passes every size in both directions. */
TEST(random_operations_match_a_plain_array)
{
    uint32_t times[RANGE] = {0}, total = 0;
    struct index_set c = {0};
    uint64_t random = 1;
    for (int step = 0; step < STEPS; step++) {
        const uint64_t number = next(&random) % RANGE;
        const bool grows = (step / 3000) % 2 == 0;
        if (next(&random) % 4 != 0 ? grows : !grows) {
            assert_true(index_set_add(&c, number << 32 | 7));
            times[number]++;
            total++;
        } else {
            assert_int_equal(index_set_remove(&c, number << 32 | 7), times[number] > 0);
            total -= times[number] > 0;
            times[number] -= times[number] > 0;
        }
        assert_int_equal(c.count, total);
        assert_true(c.capacity <= 8 * total);
        assert_int_equal(index_set_contains(&c, number << 32 | 7), times[number] > 0);
    }
    for (uint64_t i = 0; i < RANGE; i++)
        assert_int_equal(count_in(&c, i << 32 | 7), times[i]);
    index_set_fini(&c);
    assert_false(index_set_contains(&c, 7));
}

TEST(a_mostly_empty_set_shrinks)
{
    enum { PEAK = 10000, LEFT = 3 };
    struct index_set c = {0};
    for (uint64_t i = 0; i < PEAK; i++)
        assert_true(index_set_add(&c, i));
    for (uint64_t i = 0; i < PEAK - LEFT; i++)
        assert_true(index_set_remove(&c, i));
    assert_in_range(c.capacity, LEFT, 8 * LEFT);
    assert_true(index_set_contains(&c, PEAK - 1));
    index_set_fini(&c);
}
