/* Listing queries of the file store: processes with due work, and process ids.
 *
 * The unmerged changes are scanned first, then the table in result order, skipping rows that have a newer unmerged
 * version. The lock is held for one row at a time, so that a listing never stalls commits. */
#include <stdlib.h>
#include <string.h>

#include "store/engine.h"
#include "store/file.h"
#include "store/picks.h"

struct file_list {
    struct file *file;
    struct file_pinned pinned;
    struct picks picks;
    const struct store_due_query *due; /* the query: either this */
    const struct store_id *like;       /* or this */
};

static void file_list_begin(struct file_list *list, size_t max, const struct store_due *after)
{
    file_pin(list->file, &list->pinned);
    picks_init(&list->picks, max, after);
}

/* Sorts the results. Returns `error`, the status so far, or MESH_ESYSTEM if an allocation failed. */
static int file_list_order(struct file_list *list, int error, mesh_reason *why)
{
    picks_sort(&list->picks);
    if (error == MESH_OK && list->picks.failed)
        error = store_explain(why, "%s: out of memory for a list of processes", list->file->states.path);
    return error;
}

static void file_list_end(struct file_list *list)
{
    picks_fini(&list->picks);
    file_unpin(list->file, &list->pinned);
}

/* ---- Due work ---- */

static bool file_is_due(const struct file_list *list, const struct recent_due *due)
{
    pthread_mutex_lock(&list->file->lock);
    const struct store_row *row = &due->row->row;
    const bool is_due = row->due_ms == due->due_ms && store_query_has_part(list->due, row->part) &&
                        store_has_shard(list->due->shards, due->process->shard) &&
                        file_find_pinned(&list->pinned, &due->process->of, row->part, row->name) == row;
    pthread_mutex_unlock(&list->file->lock);
    return is_due;
}

static bool file_visit_due(void *context, const struct store_due *due, const struct store_row *row, uint16_t shard)
{
    struct file_list *list = context;
    if (picks_ends_before(&list->picks, due))
        return false;
    if (!store_query_has_part(list->due, row->part) || !store_has_shard(list->due->shards, shard) ||
        !picks_accepts(&list->picks, due))
        return true;
    pthread_mutex_lock(&list->file->lock);
    const bool is_newest = file_find_pinned(&list->pinned, &due->of, row->part, row->name) == NULL;
    pthread_mutex_unlock(&list->file->lock);
    if (is_newest)
        picks_add(&list->picks, due);
    return true;
}

int file_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                  mesh_reason *why)
{
    struct file_list list = {.file = context, .due = query};
    const struct store_due first = {.of.capability = query->capability};
    file_list_begin(&list, STORE_DUE_MAX, query->after);
    for (int i = 0; i < 2; i++)
        for (const struct recent_due *d = list.pinned.lists[i].dues; d != NULL; d = d->next) {
            const struct store_due one = {d->process->of, d->due_ms};
            if (one.due_ms <= query->until_ms && picks_accepts(&list.picks, &one) &&
                store_compare(one.of.capability, query->capability) == 0 && file_is_due(&list, d))
                picks_add(&list.picks, &one);
        }
    int error = states_list_due(&list.file->states, query->after != NULL ? query->after : &first, query->until_ms,
                                file_visit_due, &list, why);
    error = file_list_order(&list, error, why);
    for (size_t i = 0; i < list.picks.count && error == MESH_OK; i++)
        due(due_context, &list.picks.all[i]);
    file_list_end(&list);
    return error;
}

/* ---- Ids ---- */

static bool file_has_prefix(mesh_bytes id, mesh_bytes prefix)
{
    return id.len >= prefix.len && store_compare((mesh_bytes){id.data, prefix.len}, prefix) == 0;
}

/* Whether the unmerged changes have a state for the process. Sets *known if they override the table. */
static bool file_has_state(const struct file_list *list, const struct store_id *of, bool *known)
{
    pthread_mutex_lock(&list->file->lock);
    const struct store_row *row = file_find_pinned(&list->pinned, of, STORE_STATE, (mesh_bytes){0});
    const bool has = row != NULL && row->value.data != NULL;
    pthread_mutex_unlock(&list->file->lock);
    *known = row != NULL;
    return has;
}

static bool file_visit_id(void *context, const struct store_id *of)
{
    struct file_list *list = context;
    const struct store_due one = {*of, 0};
    bool known;
    if (!file_has_prefix(of->id, list->like->id) || picks_ends_before(&list->picks, &one))
        return false;
    if (picks_accepts(&list->picks, &one) && !file_has_state(list, of, &known) && !known)
        picks_add(&list->picks, &one);
    return true;
}

/* Scans the table, one module at a time. */
static int file_list_table(struct file_list *list, const struct store_id *after, mesh_reason *why)
{
    const struct store_id *like = list->like;
    mesh_bytes module = {NULL, 0};
    int error = MESH_OK;
    do {
        const mesh_bytes older = module;
        error = states_next_module(&list->file->states, like->capability, &module, why);
        free((void *)(uintptr_t)older.data);
        if (error || module.data == NULL || (like->module.data != NULL && store_compare(module, like->module) != 0))
            continue;
        const int order = after != NULL ? store_compare(module, after->module) : 1;
        const bool proceed = order == 0 && store_compare(after->id, like->id) > 0;
        if (order >= 0)
            error = states_list_ids(&list->file->states,
                                    &(struct store_id){like->capability, module, proceed ? after->id : like->id},
                                    file_visit_id, list, why);
    } while (error == MESH_OK && module.data != NULL);
    free((void *)(uintptr_t)module.data);
    return error;
}

int file_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                  mesh_reason *why)
{
    const struct store_id *like = query->like;
    struct file_list list = {.file = context, .like = like};
    struct store_due after = {.due_ms = 0};
    bool known;
    if (query->after != NULL)
        after.of = *query->after;
    file_list_begin(&list, query->limit, query->after != NULL ? &after : NULL);
    for (int i = 0; i < 2; i++)
        for (const struct recent_process *p = list.pinned.lists[i].processes; p != NULL; p = p->older) {
            const struct store_due one = {p->of, 0};
            if (file_has_prefix(p->of.id, like->id) && store_compare(p->of.capability, like->capability) == 0 &&
                (like->module.data == NULL || store_compare(p->of.module, like->module) == 0) &&
                picks_accepts(&list.picks, &one) && file_has_state(&list, &p->of, &known))
                picks_add(&list.picks, &one);
        }
    int error = file_list_table(&list, query->after, why);
    error = file_list_order(&list, error, why);
    for (size_t i = 0; i < list.picks.count && error == MESH_OK; i++)
        id(id_context, &list.picks.all[i].of);
    file_list_end(&list);
    return error;
}
