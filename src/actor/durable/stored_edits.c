/* Versioned saves of edited rows: see stored_edits.h. The caller's thread loads and waits; the store's thread completes
 * the saves. */
#include "actor/durable/stored_edits.h"

#include <stdlib.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/letter_edits.h"
#include "actor/durable/durable.h"
#include "actor/durable/rows.h"
#include "base/placement/phash2.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/random.h"
#include "store/edit.h"

enum { STORED_BATCH_MAX = 128 };

struct stored_save {
    struct store_save save;
    struct rows *rows; /* the memory of the save's rows; NULL if the slot is unused */
    bool is_needed;
    struct awaited_save *awaited;
};

struct stored_load {
    struct rows *rows;
    bool has_state;
    int rc;
};

static void stored_on_row(void *context, const struct store_row *row)
{
    struct stored_load *load = context;
    if (row->part == STORE_STATE)
        load->has_state = true;
    else if (load->rc == MESH_OK)
        load->rc = rows_add_loaded(load->rows, row);
}

static bool stored_forgets(const struct stored_edit *edit)
{
    return edit->letters.len == 0 && !edit->keeps_state;
}

static int stored_apply(const struct stored_edit *edit, struct rows *rows)
{
    int rc = rows_drop_outdated(rows, &(uint32_t){0});
    if (rc == MESH_OK)
        rc = delivery_drop_stale_rows(rows);
    if (rc == MESH_OK && edit->letters.len > 0)
        rc = letter_edits_apply(rows, edit->letters, edit->result);
    if (rc == MESH_OK && stored_forgets(edit))
        rc = durable_forget_rows(rows);
    for (size_t i = 0; i < edit->deleted_count && rc == MESH_OK; i++) {
        const struct store_row *row = &edit->deleted[i].row;
        rc = (rows_find(rows, row->part, row->name) != NULL ? rows_drop : rows_drop_uncached)(rows, row->part,
                                                                                              row->name);
    }
    return rc;
}

/* Loads and edits a process, and fills s->save. If the edit changes nothing, a shared store gets a version check, and
 * any other no save. The check is needed because the edit may have seen its own earlier attempt, which a failover can
 * still undo. */
static int stored_prepare(struct store *store, struct stored_edit *edit, struct stored_save *s)
{
    static const struct store_row no_state = {.part = STORE_STATE};
    struct store_save *save = &s->save;
    struct siphash_key random;
    if (random_bytes(&random, sizeof random) != MESH_OK)
        return MESH_ESYSTEM;
    struct stored_load load = {.rows = s->rows = rows_create(random)};
    int rc = store_load(store, &edit->of, &save->expected, stored_on_row, &load);
    rc = rc == MESH_OK ? load.rc : rc;
    if (rc == MESH_OK && edit->version != NULL && !store_version_same(save->expected, *edit->version))
        return MESH_ESTUCK;
    rc = rc == MESH_OK ? stored_apply(edit, s->rows) : rc;
    edit->had_state = load.has_state;
    const bool deletes_state = load.has_state && stored_forgets(edit);
    const bool changes = save->expected.count != 0 && (deletes_state || rows_are_changed(s->rows));
    if (rc != MESH_OK || (!changes && !store_is_shared(store)))
        return rc;
    save->of = edit->of;
    save->shard = (uint16_t)(phash2_binary(edit->of.id) % STORE_SHARDS);
    s->is_needed = true;
    if (!changes) {
        save->version = save->expected;
        return MESH_OK;
    }
    if ((deletes_state || !load.has_state) && rows_are_empty(s->rows))
        return MESH_OK; /* the version {0, 0} deletes the process */
    save->version = (struct store_version){save->expected.count + 1, random.k0 | 1};
    rows_end_step(s->rows);
    rows_begin_save(s->rows);
    save->rows = rows_list(s->rows, deletes_state ? &no_state : NULL, &save->row_count);
    return MESH_OK;
}

/* Makes one attempt at each edit that is not done yet. Returns MESH_ENOTSAVED if some have met a conflict. */
static int stored_run_round(struct store *store, struct stored_edit *edits, bool *done, size_t count, uint64_t until_ns)
{
    struct stored_save *saves = must_calloc(count, sizeof *saves);
    const uint16_t group = store_new_group(store);
    int rc = MESH_OK;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = done[i] ? MESH_OK : stored_prepare(store, &edits[i], &saves[i]);
    for (struct stored_save *s = saves; s < saves + count && rc == MESH_OK; s++) {
        s->save.group = group;
        if (s->is_needed && (s->awaited = awaited_save_create(store, &s->save)) == NULL)
            rc = MESH_ENOMEM;
        else if (s->is_needed)
            awaited_save_submit(s->awaited, false, NULL, NULL);
    }
    for (size_t i = 0; i < count; i++) {
        const int outcome = saves[i].awaited != NULL ? awaited_save_wait(saves[i].awaited, until_ns) : MESH_OK;
        done[i] = outcome == MESH_OK;
        if (!done[i] && (rc == MESH_OK || rc == MESH_ENOTSAVED))
            rc = outcome;
        if (done[i] && edits[i].version != NULL && saves[i].awaited != NULL)
            *edits[i].version = saves[i].save.version;
        rows_free(saves[i].rows);
    }
    free(saves);
    return rc;
}

int stored_edits_run(struct store *store, struct stored_edit *edits, size_t count, uint64_t until_ns)
{
    int rc = MESH_OK;
    for (size_t at = 0; at < count && rc == MESH_OK; at += STORED_BATCH_MAX) {
        bool done[STORED_BATCH_MAX] = {false};
        do
            rc = stored_run_round(store, edits + at, done,
                                  count - at < STORED_BATCH_MAX ? count - at : STORED_BATCH_MAX, until_ns);
        while (rc == MESH_ENOTSAVED && clock_now_ns() < until_ns);
    }
    return rc;
}
