/* Tests of array growth: contents, zeroing, and capacities that overflow. */

#include "base/util/array.h"
#include "support/check.h"

TEST(growth_keeps_old_elements_and_zeroes_new_ones)
{
    uint64_t *fallible = NULL, *aborting = NULL;
    uint32_t fallible_capacity = 0;
    size_t aborting_capacity = 0;
    for (uint32_t i = 0; i < 100; i++) {
        if (i == fallible_capacity)
            assert_true(ARRAY_GROW(fallible, fallible_capacity, 3));
        if (i == aborting_capacity)
            ARRAY_MUST_GROW(aborting, aborting_capacity, 3);
        fallible[i] = aborting[i] = i + 1;
    }
    assert_int_equal(fallible_capacity, 192);
    assert_int_equal(aborting_capacity, 192);
    for (uint32_t i = 0; i < 192; i++) {
        assert_int_equal(fallible[i], i < 100 ? i + 1 : 0);
        assert_int_equal(aborting[i], fallible[i]);
    }
    free(fallible);
    free(aborting);
}

TEST(an_overflow_fails_and_changes_nothing)
{
    uint64_t element, *array = &element;
    uint32_t narrow = UINT32_C(1) << 31;
    size_t wide = SIZE_MAX / 8;
    assert_false(ARRAY_GROW(array, narrow, 1));
    assert_false(ARRAY_GROW(array, wide, 1));
    assert_ptr_equal(array, &element);
    assert_int_equal(narrow, UINT32_C(1) << 31);
    assert_int_equal(wide, SIZE_MAX / 8);
}
