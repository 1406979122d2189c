/* Read path of the file store: loads a process's rows from the table, overlaid with its unmerged changes.
 * Thread-safe. */
#include <stdlib.h>
#include <string.h>

#include "base/util/array.h"
#include "base/util/minmax.h"
#include "store/engine.h"
#include "store/file/file.h"
#include "store/file/unmerged_tables.h"

/* The unmerged rows of one process. */
struct file_loading {
    struct file *file;
    const struct store_id *of;
    struct file_pinned pinned; /* keeps the rows' memory alive */
    bool found;
    struct store_version version;
    bool has_generation; /* an unmerged save has set `generation` */
    uint64_t generation;
    struct store_loaded loaded;
    struct store_row *rows; /* the rows, sorted; they include only some of the marks and idempotency keys */
    size_t row_count, capacity;
    bool replaces_table; /* the process was deleted since the last merge: ignore the table */
    store_row_fn callback;
    void *context;
};

/* Adds a row to the load, unless the process's newer changes (newer_p, which may be NULL) override it. file->lock must
 * be held. Returns false if memory runs out. */
static bool file_loading_add_row(struct file_loading *load, const struct unmerged_process *newer_p,
                                 const struct store_row *row)
{
    if (newer_p != NULL && unmerged_row_of(load->pinned.of[0], newer_p, row->part, row->name) != NULL)
        return true;
    if (load->row_count == load->capacity && !ARRAY_GROW(load->rows, load->capacity, 8))
        return false;
    load->rows[load->row_count++] = *row;
    return true;
}

/* Like file_loading_add_row, for all rows of p, up to the limits of a load. */
static bool file_loading_add(struct file_loading *load, const struct unmerged_process *p,
                             const struct unmerged_process *newer_p)
{
    bool ok = true;
    if (!load->found)
        load->version = p->version;
    load->found = true;
    if (p->tables != NULL && !load->has_generation) {
        load->has_generation = true;
        load->generation = p->tables->generation;
    }
    load->replaces_table = p->deleted;
    for (int kind = UNMERGED_OTHERS; kind <= UNMERGED_MARKS; kind++)
        for (const struct unmerged_row *r = p->rows[kind]; ok && r != NULL && store_admit_row(&load->loaded, &r->row);
             r = r->next)
            ok = file_loading_add_row(load, newer_p, &r->row);
    for (const struct unmerged_row *r = NULL;
         ok && (r = unmerged_next_key(p, r)) != NULL && store_admit_row(&load->loaded, &r->row);)
        ok = file_loading_add_row(load, newer_p, &r->row);
    return ok;
}

static bool file_loading_begin(struct file *f, const struct store_id *of, struct file_loading *load)
{
    const struct unmerged_process *newer = NULL;
    bool ok = true;
    file_pin(f, &load->pinned);
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < 2 && load->pinned.of[i] != NULL && ok && !load->replaces_table; i++) {
        const struct unmerged_process *p = unmerged_find(load->pinned.of[i], of);
        ok = p == NULL || file_loading_add(load, p, newer);
        newer = p;
    }
    pthread_mutex_unlock(&f->lock);
    if (load->row_count > 1)
        qsort(load->rows, load->row_count, sizeof *load->rows, store_compare_rows);
    return ok;
}

/* Whether an unmerged row overrides this row of the table. */
static bool file_loading_overrides(const struct file_loading *load, const struct store_row *row)
{
    if (row->part == STORE_GENERATION)
        return load->has_generation;
    if (unmerged_kind_of(row) == UNMERGED_OTHERS)
        return load->row_count > 0 &&
               bsearch(row, load->rows, load->row_count, sizeof *load->rows, store_compare_rows) != NULL;
    return load->found && file_is_overridden(load->file, &load->pinned, load->of, row);
}

static void file_deliver_row(void *context, const struct store_row *row)
{
    struct file_loading *load = context;
    if (row->part == STORE_MORE_MARKS)
        load->loaded.more_marks = true;
    else if (row->part == STORE_MORE_KEYS)
        load->loaded.more_keys = true;
    else if (!file_loading_overrides(load, row))
        load->callback(load->context, row);
}

int file_load(void *context, const struct store_id *of, uint32_t marks_max, struct store_version *version,
              store_row_fn row, void *row_context, store_reason *why)
{
    struct file *f = context;
    struct file_loading load = {
        .file = f, .of = of, .loaded.marks_max = marks_max, .callback = row, .context = row_context};
    int error = MESH_OK;
    if (!file_loading_begin(f, of, &load))
        error = store_explain(why, "%s: out of memory for a state", f->database.path);
    *version = (struct store_version){0};
    if (error == MESH_OK && !load.replaces_table)
        error = database_load(&f->database, of, marks_max, version, file_deliver_row, &load, why);
    for (size_t i = 0; i < load.row_count && error == MESH_OK; i++)
        if (load.rows[i].value.data != NULL)
            row(row_context, &load.rows[i]);
    if (load.generation != 0 && error == MESH_OK)
        store_deliver_generation(load.generation, row, row_context);
    store_report_omitted(&load.loaded, row, row_context);
    if (load.found)
        *version = load.version;
    file_unpin(f, &load.pinned);
    free(load.rows);
    return error;
}

int file_find(void *context, const struct store_id *of, enum store_part part, mesh_bytes name,
              struct store_version *version, store_row_fn row, void *row_context, store_reason *why)
{
    struct file *f = context;
    struct file_pinned pinned;
    struct store_row found = {0};
    (void)version;
    file_pin(f, &pinned);
    pthread_mutex_lock(&f->lock);
    const struct store_row *newer = file_find_pinned(&pinned, of, (uint8_t)part, name);
    if (newer != NULL)
        found = *newer;
    pthread_mutex_unlock(&f->lock);
    int error = MESH_OK;
    if (newer == NULL)
        error = database_find(&f->database, of, part, name, row, row_context, why);
    else if (found.value.data != NULL)
        row(row_context, &found);
    file_unpin(f, &pinned);
    return error;
}

/* ---- Idempotency keys of one process ----
 *
 * These functions deliver the process's unmerged keys first, and then those of the table that no unmerged change
 * overrides. */

struct file_keys {
    struct file *file;
    struct file_pinned pinned;
    const struct store_id *of;
    uint32_t room; /* the number of keys that may still be delivered */
    store_row_fn row;
    void *context;
    struct store_cursor cursor; /* the last key read from the table */
};

/* Delivers the unmerged keys that are due by until_ms. Returns whether the table may have further ones. */
static bool file_deliver_unmerged_keys(struct file_keys *keys, uint64_t until_ms)
{
    const struct unmerged_process *newer = NULL;
    bool deleted = false;
    pthread_mutex_lock(&keys->file->lock);
    for (int i = 0; i < 2 && keys->pinned.of[i] != NULL && !deleted; i++) {
        const struct unmerged_process *p = unmerged_find(keys->pinned.of[i], keys->of);
        const struct unmerged_row *key = p != NULL ? unmerged_next_key(p, NULL) : NULL;
        for (; key != NULL && key->row.due_ms <= until_ms && keys->room > 0; key = unmerged_next_key(p, key)) {
            if (newer != NULL && unmerged_row_of(keys->pinned.of[0], newer, STORE_KEY, key->row.name) != NULL)
                continue;
            keys->room--;
            keys->row(keys->context, &key->row);
        }
        deleted = p != NULL && p->deleted;
        newer = p;
    }
    pthread_mutex_unlock(&keys->file->lock);
    return !deleted && keys->room > 0;
}

static bool file_deliver_table_key(void *context, const struct store_row *key)
{
    struct file_keys *keys = context;
    keys->cursor.due_ms = key->due_ms;
    keys->cursor.name_len = (uint8_t)min_u64(key->name.len, sizeof keys->cursor.name);
    memcpy(keys->cursor.name, key->name.data, keys->cursor.name_len);
    if (file_is_overridden(keys->file, &keys->pinned, keys->of, key))
        return true;
    keys->row(keys->context, key);
    return --keys->room > 0;
}

/* The cursor advances only after all unmerged keys were delivered, so a merge cannot move a key behind it. */
int file_list_expired(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                      store_reason *why)
{
    struct file_keys keys = {context,    .of = query->of,        .room = query->limit,
                             .row = row, .context = row_context, .cursor = *query->cursor};
    int error = MESH_OK;
    file_pin(keys.file, &keys.pinned);
    if (file_deliver_unmerged_keys(&keys, query->until_ms))
        error = database_list_expired(&keys.file->database, keys.of, query->cursor, query->until_ms,
                                      file_deliver_table_key, &keys, why);
    file_unpin(keys.file, &keys.pinned);
    if (error == MESH_OK)
        *query->cursor = keys.cursor;
    return error;
}

int file_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                      store_reason *why)
{
    struct file_keys keys = {context, .of = of, .room = limit, .row = store_measure_row, .context = size};
    int error = MESH_OK;
    file_pin(keys.file, &keys.pinned);
    if (file_deliver_unmerged_keys(&keys, UINT64_MAX))
        error = database_list_keys(&keys.file->database, of, file_deliver_table_key, &keys, why);
    file_unpin(keys.file, &keys.pinned);
    return error;
}
