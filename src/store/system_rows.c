/* Saves of the reserved process that has the system rows: see system_rows.h. */
#include "store/system_rows.h"

#include "store/engine.h"
#include "store/front.h"

const struct store_id system_rows_id = {{"\0mesh", 5}, {"system", 6}, {"rows", 4}};
const struct store_id system_rows_nodes_id = {{"\0mesh", 5}, {"system", 6}, {"nodes", 5}};

static void system_rows_end_save(void *is_in_flight)
{
    atomic_store((_Atomic bool *)is_in_flight, false);
}

/* Gives a save its new version, and commits it unless another one of that process is in flight. */
static int system_rows_commit(struct store *store, struct store_save save, _Atomic bool *is_in_flight,
                              uint64_t until_ns)
{
    save.version = (struct store_version){save.expected.count + 1, store_unique_number()};
    if (atomic_exchange(is_in_flight, true))
        return MESH_ENOTSAVED;
    struct awaited_save *awaited = awaited_save_create(store, &save);
    if (awaited == NULL) {
        atomic_store(is_in_flight, false);
        return MESH_ENOMEM;
    }
    awaited_save_submit(awaited, false, system_rows_end_save, (void *)is_in_flight);
    const int outcome = awaited_save_wait(awaited, until_ns);
    return outcome == MESH_ELOST ? MESH_ETIMEOUT : outcome;
}

int system_rows_save(struct store *store, struct store_version expected, const struct store_row *rows, uint32_t count,
                     uint64_t until_ns)
{
    const struct store_save save = {.of = system_rows_id, .expected = expected, .rows = rows, .row_count = count};
    return system_rows_commit(store, save, &store->saves_system_rows, until_ns);
}

int system_rows_save_nodes(struct store *store, struct store_version expected, const struct store_row *rows,
                           uint32_t count, uint64_t until_ns)
{
    const struct store_save save = {
        .of = system_rows_nodes_id, .expected = expected, .is_uncounted = true, .rows = rows, .row_count = count};
    return system_rows_commit(store, save, &store->saves_node_rows, until_ns);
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
