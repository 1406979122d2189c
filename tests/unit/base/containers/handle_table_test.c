/* Tests that a table of handles shrinks after a burst, and that no stale handle ever finds an item. */
#include "base/containers/handle_table.h"

#include "support/check.h"

enum { BURST = 20000 };

static struct handle_table table;
static uint64_t handles[BURST], stale[BURST];

static void add_all(void)
{
    for (int i = 0; i < BURST; i++) {
        stale[i] = handles[i];
        handles[i] = handle_table_add(&table, &handles[i]);
    }
    for (int i = 0; i < BURST; i++) {
        assert_ptr_equal(handle_table_at(&table, handles[i]), &handles[i]);
        assert_null(handle_table_at(&table, stale[i]));
    }
}

static int forget_handles(void **state)
{
    (void)state;
    memset(handles, 0, sizeof handles);
    return 0;
}

FIXTURE(forget_handles, NULL)

TEST(the_table_shrinks_whatever_the_order_of_removal)
{
    static const int strides[] = {1, BURST - 1, 7919};
    for (size_t round = 0; round < sizeof strides / sizeof *strides; round++) {
        add_all();
        for (int i = 0; i < BURST; i++)
            handle_table_remove(&table, handles[i * strides[round] % BURST]);
        assert_int_equal(table.capacity, HANDLE_TABLE_KEPT);
    }
    handle_table_fini(&table);
}

TEST(the_table_shrinks_under_load_once_its_last_slot_is_free)
{
    const uint64_t lasting = handle_table_add(&table, &table);
    add_all();
    for (int i = 0; i < BURST - 1; i++)
        handle_table_remove(&table, handles[i]);
    assert_ptr_equal(handle_table_at(&table, handles[BURST - 1]), &handles[BURST - 1]);
    handle_table_remove(&table, handles[BURST - 1]);
    for (int i = 0; i < BURST; i++)
        handle_table_remove(&table, handle_table_add(&table, &table));
    assert_int_equal(table.capacity, HANDLE_TABLE_KEPT);
    assert_ptr_equal(handle_table_at(&table, lasting), &table);
    handle_table_fini(&table);
}
