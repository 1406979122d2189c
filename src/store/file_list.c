/* Listing queries of the file store: processes with due work, process ids, and capabilities.
 *
 * The unmerged changes are scanned first, then the table in result order, skipping rows that have a newer unmerged
 * version. The lock is held for one row at a time, so that a listing never stalls commits. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/array.h"
#include "base/bytes.h"
#include "store/engine.h"
#include "store/file.h"

/* Top-k selection: the first `max` processes of an unordered stream, by due time (0 for ids) and then by name. */
struct list_top {
    size_t max;
    bool full; /* `max` entries are known, so only earlier ones can still enter */
    size_t count, capacity;
    struct store_due *all;         /* own their names; cut back to `max` on reaching twice that */
    const struct store_due *after; /* exclusive lower bound, or NULL */
    bool failed;                   /* out of memory */
};

static int list_top_compare(const void *a, const void *b)
{
    const struct store_due *x = a, *y = b;
    return x->due_ms != y->due_ms ? (x->due_ms > y->due_ms) - (x->due_ms < y->due_ms)
                                  : recent_compare_ids(&x->of, &y->of);
}

static int list_top_compare_ids(const void *a, const void *b)
{
    const struct store_due *x = a, *y = b;
    const int order = recent_compare_ids(&x->of, &y->of);
    return order != 0 ? order : list_top_compare(a, b);
}

/* Copies an entry's names into one allocation. capability.data is NULL if out of memory. */
static struct store_due list_top_copy(const struct store_due *due)
{
    const mesh_bytes names[] = {due->of.capability, due->of.module, due->of.id};
    char *own = malloc(names[0].len + names[1].len + names[2].len + 1), *to = own;
    mesh_bytes kept[3] = {{NULL, 0}};
    for (int i = 0; i < 3 && own != NULL; i++) {
        if (names[i].len > 0)
            memcpy(to, names[i].data, names[i].len);
        kept[i] = (mesh_bytes){to, names[i].len};
        to += names[i].len;
    }
    return (struct store_due){{kept[0], kept[1], kept[2]}, due->due_ms};
}

static void list_top_free(struct store_due *due)
{
    free((void *)(uintptr_t)due->of.capability.data);
}

/* Sorts the entries, keeps the earliest of each process, and truncates to `max`. */
static void list_top_sort(struct list_top *p)
{
    size_t kept = 0;
    if (p->count == 0)
        return;
    qsort(p->all, p->count, sizeof *p->all, list_top_compare_ids);
    for (size_t i = 0; i < p->count; i++)
        if (kept > 0 && recent_compare_ids(&p->all[kept - 1].of, &p->all[i].of) == 0)
            list_top_free(&p->all[i]);
        else
            p->all[kept++] = p->all[i];
    qsort(p->all, kept, sizeof *p->all, list_top_compare);
    for (; kept > p->max; kept--)
        list_top_free(&p->all[kept - 1]);
    p->count = kept;
    p->full = kept == p->max;
}

/* Whether neither the entry nor any later one can be part of the result. */
static bool list_top_ends_before(const struct list_top *p, const struct store_due *due)
{
    return p->max == 0 || p->failed || (p->full && list_top_compare(due, &p->all[p->max - 1]) >= 0);
}

/* Whether the entry can be part of the result. False is final. */
static bool list_top_accepts(const struct list_top *p, const struct store_due *due)
{
    if (p->count > 0 && list_top_compare(&p->all[p->count - 1], due) == 0)
        return false; /* just added: many keys of a process expire together */
    return !list_top_ends_before(p, due) && (p->after == NULL || list_top_compare(due, p->after) > 0);
}

static void list_top_add(struct list_top *p, const struct store_due *due)
{
    if (p->count == 2 * p->max)
        list_top_sort(p);
    const bool fits = p->count < p->capacity || ARRAY_GROW(p->all, p->capacity, 64);
    if (fits)
        p->all[p->count] = list_top_copy(due);
    p->failed = !fits || p->all[p->count].of.capability.data == NULL;
    p->count += !p->failed;
    if (p->max == 1)
        list_top_sort(p); /* ends an ordered scan at once */
}

struct file_list {
    struct file *file;
    struct file_pinned pinned;
    struct list_top top;
    const struct store_due_query *due; /* the query: either this */
    const struct store_id *like;       /* or this */
};

static void file_list_begin(struct file_list *list, size_t max, const struct store_due *after)
{
    file_pin(list->file, &list->pinned);
    list->top = (struct list_top){.max = max, .after = after};
}

/* Sorts the results. Returns `error`, the status so far, or MESH_ESYSTEM if an allocation failed. */
static int file_list_order(struct file_list *list, int error, mesh_reason *why)
{
    list_top_sort(&list->top);
    if (error == MESH_OK && list->top.failed)
        error = store_explain(why, "%s: out of memory for a list of processes", list->file->states.path);
    return error;
}

static void file_list_end(struct file_list *list)
{
    for (size_t i = 0; i < list->top.count; i++)
        list_top_free(&list->top.all[i]);
    free(list->top.all);
    file_unpin(list->file, &list->pinned);
}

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
    if (list_top_ends_before(&list->top, due))
        return false;
    if (!store_has_shard(list->due->shards, shard) || !list_top_accepts(&list->top, due))
        return true;
    if (!file_is_overridden(list->file, &list->pinned, &due->of, row))
        list_top_add(&list->top, due);
    return true;
}

int file_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                  mesh_reason *why)
{
    struct file_list list = {.file = context, .due = query};
    const struct store_due first = {.of.capability = query->capability};
    file_list_begin(&list, query->limit, query->after);
    for (int i = 0; i < 2; i++)
        for (const struct recent_due *d = list.pinned.lists[i].dues; d != NULL; d = d->next) {
            const struct store_due one = {d->process->of, d->due_ms};
            if (one.due_ms <= query->until_ms && list_top_accepts(&list.top, &one) &&
                bytes_compare(one.of.capability, query->capability) == 0 && file_is_due(&list, d))
                list_top_add(&list.top, &one);
        }
    int error = states_list_due(&list.file->states, query->after != NULL ? query->after : &first, query->until_ms,
                                query->posts, file_visit_due, &list, why);
    error = file_list_order(&list, error, why);
    for (size_t i = 0; i < list.top.count && error == MESH_OK; i++)
        due(due_context, &list.top.all[i]);
    file_list_end(&list);
    return error;
}

static bool file_has_prefix(mesh_bytes id, mesh_bytes prefix)
{
    return id.len >= prefix.len && bytes_compare((mesh_bytes){id.data, prefix.len}, prefix) == 0;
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
    if (!file_has_prefix(of->id, list->like->id) || list_top_ends_before(&list->top, &one))
        return false;
    if (list_top_accepts(&list->top, &one) && !file_has_state(list, of, &known) && !known)
        list_top_add(&list->top, &one);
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
        if (error || module.data == NULL || (like->module.data != NULL && bytes_compare(module, like->module) != 0))
            continue;
        const int order = after != NULL ? bytes_compare(module, after->module) : 1;
        const bool proceed = order == 0 && bytes_compare(after->id, like->id) > 0;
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
            if (file_has_prefix(p->of.id, like->id) && bytes_compare(p->of.capability, like->capability) == 0 &&
                (like->module.data == NULL || bytes_compare(p->of.module, like->module) == 0) &&
                list_top_accepts(&list.top, &one) && file_has_state(&list, &p->of, &known))
                list_top_add(&list.top, &one);
        }
    int error = file_list_table(&list, query->after, why);
    error = file_list_order(&list, error, why);
    for (size_t i = 0; i < list.top.count && error == MESH_OK; i++)
        id(id_context, &list.top.all[i].of);
    file_list_end(&list);
    return error;
}

/* ---- Capabilities ---- */

/* Replaces *next (data NULL: none) with a copy of the unmerged capability that comes first after `last`, if that
 * precedes it. Names in the pinned lists need no lock. */
static void file_next_recent_capability(const struct file_pinned *pinned, mesh_bytes last, mesh_bytes *next)
{
    mesh_bytes first = *next;
    for (int i = 0; i < 2; i++)
        for (const struct recent_process *p = pinned->lists[i].processes; p != NULL; p = p->older)
            if (bytes_compare(p->of.capability, last) > 0 &&
                (first.data == NULL || bytes_compare(p->of.capability, first) < 0))
                first = p->of.capability;
    if (first.data == next->data)
        return;
    free((void *)(uintptr_t)next->data);
    *next = (mesh_bytes){must_copy(first.data, first.len), first.len};
}

int file_list_capabilities(void *context, store_name_fn name, void *name_context, mesh_reason *why)
{
    struct file *f = context;
    struct file_pinned pinned;
    mesh_bytes capability = {NULL, 0};
    int error;
    file_pin(f, &pinned);
    do {
        const mesh_bytes last = capability;
        error = states_next_capability(&f->states, &capability, why);
        if (error == MESH_OK)
            file_next_recent_capability(&pinned, last, &capability);
        free((void *)(uintptr_t)last.data);
        if (capability.data != NULL)
            name(name_context, capability);
    } while (capability.data != NULL);
    file_unpin(f, &pinned);
    return error;
}
