/* Tests that an edit of stored rows starts again after a conflict, within its bounds. */
#include "support/check.h"

#include <mesh_test.h>

#include "base/util/clock.h"
#include "base/util/durations.h"
#include "store/system_rows.h"

struct rival {
    int conflicts, tries;
    uint8_t seen;
};

/* Increments a row. While r->conflicts lasts, a rival writer increments it first, which makes the edit conflict. */
static int increment(void *context, const struct store_try *loaded)
{
    struct rival *r = context;
    r->tries++;
    r->seen = loaded->count > 0 ? *(const uint8_t *)loaded->rows[0].value.data : 0;
    const struct store_row row = {.part = STORE_STAMP, .value = {&(uint8_t){(uint8_t)(r->seen + 1)}, 1}};
    if (r->conflicts-- > 0)
        assert_int_equal(system_rows_save(loaded->store, loaded->save.expected, &row, 1, UINT64_MAX), MESH_OK);
    return system_rows_save(loaded->store, loaded->save.expected, &row, 1, loaded->until_ns);
}

TEST(conflicts_are_repeated_up_to_a_count_or_a_deadline)
{
    mesh_test_begin(0);
    struct store *store = store_open_in_memory();
    struct rival r = {.conflicts = 3};
    struct store_edit_plan edit = {
        .of = system_rows_id, .parts = 1U << STORE_STAMP, .change = increment, .context = &r};
    assert_int_equal(store_edit(store, &edit), MESH_OK);
    assert_true(r.tries == 4 && r.seen == 3);

    r = (struct rival){.conflicts = 1000};
    edit.parts = 1U << STORE_HOLDER;
    assert_int_equal(store_edit(store, &edit), MESH_ENOTSAVED);
    assert_true(r.tries == STORE_EDIT_TRIES && r.seen == 0);

    r.tries = 0;
    edit.pause = (struct retry_policy){.first_ms = 10, .max_ms = 1000};
    edit.until_ns = clock_now_ns() + 100 * NS_PER_MS;
    assert_int_equal(store_edit(store, &edit), MESH_ENOTSAVED);
    assert_true(r.tries == 4 && clock_now_ns() == edit.until_ns - 30 * NS_PER_MS);
    assert_int_equal(system_rows_edit(store, increment, &r, edit.until_ns), MESH_ETIMEOUT);
    store_close(store, 1000);
    mesh_test_end();
}
