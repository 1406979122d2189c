/* Tests of the division of a resource into fair shares. */

#include "gateway/http/shares.h"
#include "support/check.h"

static size_t take_all(struct shares *all, const char *name)
{
    while (shares_take(all, mesh_str(name), 1) != NULL)
        assert_true(all->total <= all->capacity + all->reserve);
    return shares_held(all, mesh_str(name));
}

static void release_all(struct shares *all, const char *name)
{
    struct share *share = shares_charge(all, mesh_str(name), 1);
    shares_release(all, share, share->held);
}

TEST(a_tenant_that_is_alone_gets_the_capacity)
{
    for (size_t capacity = 1; capacity < 20; capacity++) {
        for (size_t reserve = 0; reserve <= capacity; reserve++) {
            struct shares all = {.capacity = capacity, .reserve = reserve};
            assert_int_equal(take_all(&all, ""), capacity);
            release_all(&all, "");
            assert_int_equal(take_all(&all, "ada"), capacity);
            release_all(&all, "ada");
            assert_true(all.total == 0 && all.tenants == 0 && all.named == NULL);
        }
    }
}

TEST(each_greedy_tenant_leaves_half_of_the_reserve)
{
    static const char *const names[] = {"ada", "", "bob", "ad", "adam"};
    struct shares all = {.capacity = 64, .reserve = 64};
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(take_all(&all, names[i]), 64U >> i);
    assert_null(shares_take(&all, mesh_str("eve"), 5));
    assert_null(shares_take(&all, mesh_str("eve"), SIZE_MAX));
    assert_int_equal(all.tenants, 5);
    shares_charge(&all, mesh_str("ada"), 100);
    assert_false(shares_allow(&all, 0, 1));
    for (size_t i = 0; i < 5; i++)
        release_all(&all, names[i]);
    assert_true(all.total == 0 && all.tenants == 0 && all.named == NULL);
}

TEST(greedy_tenants_converge_on_equal_shares)
{
    struct shares all = {.capacity = 60, .reserve = 60};
    struct share *ada = shares_take(&all, mesh_str("ada"), 60);
    for (int round = 0; round < 60; round++) {
        take_all(&all, "");
        shares_release(&all, ada, 1);
        take_all(&all, "ada");
    }
    assert_int_equal(ada->held, 40);
    assert_int_equal(all.anonymous.held, 40);
    release_all(&all, "ada");
}
