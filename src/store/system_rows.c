/* Saves of the reserved process that has the system rows: see system_rows.h. */
#include "store/system_rows.h"

#include "store/engine.h"
#include "store/front.h"

const struct store_id system_rows_id = {{"\0mesh", 5}, {"system", 6}, {"rows", 4}};

static void system_rows_end_save(void *store)
{
    atomic_store(&((struct store *)store)->saves_system_rows, false);
}

int system_rows_save(struct store *store, struct store_version expected, const struct store_row *rows, uint32_t count,
                     uint64_t until_ns)
{
    const struct store_version next = {expected.count + 1, store_unique_number()};
    const struct store_save save = {
        .of = system_rows_id, .expected = expected, .version = next, .rows = rows, .row_count = count};
    if (atomic_exchange(&store->saves_system_rows, true))
        return MESH_ENOTSAVED;
    struct awaited_save *awaited = awaited_save_create(store, &save);
    if (awaited == NULL) {
        system_rows_end_save(store);
        return MESH_ENOMEM;
    }
    awaited_save_submit(awaited, false, system_rows_end_save, store);
    const int outcome = awaited_save_wait(awaited, until_ns);
    return outcome == MESH_ELOST ? MESH_ETIMEOUT : outcome;
}

/* All nodes edit these rows, often at the same moment, so they pause after a conflict. */
int system_rows_edit(struct store *store, store_change_fn change, void *context, uint64_t until_ns)
{
    const int rc =
        store_edit(store, &(struct store_edit_plan){.of = system_rows_id,
                                                    .parts = UINT32_MAX,
                                                    .load = system_rows_read,
                                                    .change = change,
                                                    .context = context,
                                                    .until_ns = until_ns,
                                                    .pause = {.first_ms = 2, .max_ms = 512, .jitter_percent = 100}});
    return rc == MESH_ENOTSAVED ? MESH_ETIMEOUT : rc;
}
