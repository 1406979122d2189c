/* Tests of container_of. */
#include "base/util/container_of.h"
#include "support/check.h"

struct outer {
    char first;
    struct {
        int before, link;
    } inner;
};

TEST(finds_the_struct_from_any_member)
{
    struct outer outer;
    const int *link = &outer.inner.link;
    assert_ptr_equal(container_of(&outer.first, struct outer, first), &outer);
    assert_ptr_equal(container_of(link, struct outer, inner.link), &outer);
}

TEST(evaluates_the_pointer_once)
{
    struct outer outers[2];
    size_t i = 0;
    const struct outer *found = container_of(&outers[i++].inner.link, struct outer, inner.link);
    assert_ptr_equal(found, &outers[0]);
    assert_int_equal(i, 1);
}
