/* Read path of the file store: loads a process's rows from the table, overlaid with its unmerged changes. */
#include <stdlib.h>

#include "base/array.h"
#include "store/engine.h"
#include "store/file.h"

/* The unmerged rows of one process. */
struct file_view {
    struct file_pinned pinned; /* keeps the rows' memory alive */
    bool found;
    struct store_version version;
    struct store_row *rows; /* sorted */
    size_t row_count, capacity;
    bool replaces_table; /* the process was deleted since the last merge: ignore the table */
    store_row_fn callback;
    void *context;
};

static int file_compare_rows(const void *a, const void *b)
{
    return recent_compare_rows(a, b);
}

/* Adds the rows of p that newer_p does not override. file->lock must be held. Returns false if out of memory. */
static bool file_view_add(struct file_view *view, const struct recent_process *p, const struct recent *newer,
                          const struct recent_process *newer_p)
{
    if (!view->found)
        view->version = p->version;
    view->found = true;
    view->replaces_table = p->deleted;
    for (const struct recent_row *row = p->rows; row != NULL; row = row->next) {
        if (newer_p != NULL && recent_row_of(newer, newer_p, row->row.part, row->row.name) != NULL)
            continue;
        if (view->row_count == view->capacity && !ARRAY_GROW(view->rows, view->capacity, 8))
            return false;
        view->rows[view->row_count++] = row->row;
    }
    return true;
}

static bool file_view_begin(struct file *f, const struct store_id *of, struct file_view *view)
{
    const struct recent_process *newer = NULL;
    bool ok = true;
    file_pin(f, &view->pinned);
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < 2 && ok && !view->replaces_table; i++) {
        const struct recent *r = view->pinned.of[i];
        const struct recent_process *p = r != NULL ? recent_find(r, of) : NULL;
        ok = p == NULL || file_view_add(view, p, view->pinned.of[0], newer);
        newer = p;
    }
    pthread_mutex_unlock(&f->lock);
    if (view->row_count > 1)
        qsort(view->rows, view->row_count, sizeof *view->rows, file_compare_rows);
    return ok;
}

/* Delivers a row of the table, unless an unmerged row overrides it. */
static void file_deliver_row(void *context, const struct store_row *row)
{
    const struct file_view *view = context;
    if (view->row_count == 0 ||
        bsearch(row, view->rows, view->row_count, sizeof *view->rows, file_compare_rows) == NULL)
        view->callback(view->context, row);
}

int file_load(void *context, const struct store_id *of, struct store_version *version, store_row_fn row,
              void *row_context, mesh_reason *why)
{
    struct file *f = context;
    struct file_view view = {.callback = row, .context = row_context};
    int error = MESH_OK;
    if (!file_view_begin(f, of, &view))
        error = store_explain(why, "%s: out of memory for a state", f->states.path);
    *version = (struct store_version){0};
    if (error == MESH_OK && !view.replaces_table)
        error = states_load(&f->states, of, version, file_deliver_row, &view, why);
    for (size_t i = 0; i < view.row_count && error == MESH_OK; i++)
        if (view.rows[i].value.data != NULL)
            row(row_context, &view.rows[i]);
    if (view.found)
        *version = view.version;
    file_unpin(f, &view.pinned);
    free(view.rows);
    return error;
}

int file_find(void *context, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
              void *row_context, mesh_reason *why)
{
    struct file *f = context;
    struct file_pinned pinned;
    struct store_row found = {0};
    file_pin(f, &pinned);
    pthread_mutex_lock(&f->lock);
    const struct store_row *newer = file_find_pinned(&pinned, of, (uint8_t)part, name);
    if (newer != NULL)
        found = *newer;
    pthread_mutex_unlock(&f->lock);
    int error = MESH_OK;
    if (newer == NULL)
        error = states_find(&f->states, of, part, name, row, row_context, why);
    else if (found.value.data != NULL)
        row(row_context, &found);
    file_unpin(f, &pinned);
    return error;
}
