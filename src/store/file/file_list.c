/* Listing queries of the file store: processes with due work, process ids, and capabilities.
 *
 * The unmerged changes and then the table are read in result order from the cursor on, so a page costs what it returns.
 * Rows that an unmerged change has outdated are skipped. The lock is held for one row at a time, so that a listing
 * never stalls commits. */
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "store/engine.h"
#include "store/file/file.h"

/* ---- The order of unmerged changes ----
 *
 * Commits only prepend to lists. A listing sorts the entries that were added since the previous one into an array, so
 * commits pay nothing for the order, and each entry is sorted once however many pages are read. The sort keys are
 * immutable, so only the head of a list is read under file->lock. */

enum file_step {
    FILE_STEP_NEXT,
    FILE_STEP_DROP, /* the entry is stale for good, and is not visited again */
    FILE_STEP_END,  /* ends the visit of this set of changes */
};

/* Visits one entry of a sorted list. It runs with file->order_lock held, and may take file->lock. */
typedef enum file_step (*file_order_fn)(void *context, const void *entry);

/* Describes how to walk and sort one of the two lists in a set of changes: its processes, or its due rows. */
struct file_order_kind {
    const void *(*older)(const void *entry);
    int (*compare)(const void *a, const void *b); /* compares two pointers to entries, as for qsort */
};

static const void *file_order_older_process(const void *entry)
{
    return ((const struct unmerged_process *)entry)->older;
}

static const void *file_order_older_due(const void *entry)
{
    return ((const struct unmerged_due *)entry)->next;
}

static int file_order_compare_processes(const void *a, const void *b)
{
    const struct unmerged_process *x = *(const void *const *)a, *y = *(const void *const *)b;
    return store_compare_ids(&x->of, &y->of);
}

static int file_order_compare_dues(const void *a, const void *b)
{
    const struct unmerged_due *x = *(const void *const *)a, *y = *(const void *const *)b;
    if (x->due_ms != y->due_ms && bytes_equal(x->process->of.capability, y->process->of.capability))
        return x->due_ms > y->due_ms ? 1 : -1;
    return store_compare_ids(&x->process->of, &y->process->of);
}

static const struct file_order_kind file_order_processes = {file_order_older_process, file_order_compare_processes},
                                    file_order_dues = {file_order_older_due, file_order_compare_dues};

/* Returns the index of the first of `count` entries that does not precede `key`. */
static size_t file_order_search(const struct file_order_kind *kind, const void **entries, size_t count, const void *key)
{
    size_t low = 0;
    while (low < count) {
        const size_t middle = low + (count - low) / 2;
        if (kind->compare((const void *)&entries[middle], (const void *)&key) < 0)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

/* Inserts into a sorted array the entries that were added to its list since the last update. */
static void file_order_update(const struct file_order_kind *kind, struct unmerged_order *order, const void *head)
{
    size_t count = 0;
    for (const void *entry = head; entry != order->newest; entry = kind->older(entry))
        count++;
    if (count == 0)
        return;
    const void **added = (const void **)must_calloc(count, sizeof *added), *entry = head;
    for (size_t i = 0; i < count; i++, entry = kind->older(entry))
        added[i] = entry;
    qsort((void *)added, count, sizeof *added, kind->compare);
    const void **all = (const void **)must_calloc(order->count + count, sizeof *all);
    for (size_t i = 0, from = 0; i <= count; i++) {
        const size_t to = i < count ? file_order_search(kind, order->entries, order->count, added[i]) : order->count;
        for (; from < to; from++)
            all[from + i] = order->entries[from];
        if (i < count)
            all[to + i] = added[i];
    }
    free((void *)order->entries);
    *order = (struct unmerged_order){all, order->count + count, head};
    free((void *)added);
}

static void file_order_walk(struct unmerged_order *order, size_t at, file_order_fn visit, void *context)
{
    size_t kept = at;
    for (enum file_step step; at < order->count && (step = visit(context, order->entries[at])) != FILE_STEP_END; at++)
        if (step == FILE_STEP_NEXT)
            order->entries[kept++] = order->entries[at];
    if (kept == at)
        return;
    memmove((void *)(order->entries + kept), (const void *)(order->entries + at),
            (order->count - at) * sizeof *order->entries);
    order->count -= at - kept;
}

static void file_order_visit(struct file *f, const struct file_pinned *pinned, const struct file_order_kind *kind,
                             const void *from, file_order_fn visit, void *context)
{
    const bool of_dues = kind == &file_order_dues;
    pthread_mutex_lock(&f->order_lock);
    for (int i = 0; i < 2 && pinned->of[i] != NULL; i++) {
        struct unmerged *r = pinned->of[i];
        struct unmerged_order *order = of_dues ? &r->by_due : &r->by_id;
        pthread_mutex_lock(&f->lock); /* read the current head: the pinned one may be older than order->newest */
        const void *head = of_dues ? (const void *)r->lists.dues : r->lists.processes;
        pthread_mutex_unlock(&f->lock);
        file_order_update(kind, order, head);
        file_order_walk(order, file_order_search(kind, order->entries, order->count, from), visit, context);
    }
    pthread_mutex_unlock(&f->order_lock);
}

/* Visits the processes (struct unmerged_process) of each pinned set of changes in turn, in the table's key order,
 * starting at `from`. */
static void file_order_visit_ids(struct file *f, const struct file_pinned *pinned, const struct store_id *from,
                                 file_order_fn visit, void *context)
{
    file_order_visit(f, pinned, &file_order_processes, &(struct unmerged_process){.of = *from}, visit, context);
}

/* Like file_order_visit_ids, for the due rows (struct unmerged_due), in order of capability, time, module and id. */
static void file_order_visit_dues(struct file *f, const struct file_pinned *pinned, const struct store_due *from,
                                  file_order_fn visit, void *context)
{
    const struct unmerged_process process = {.of = from->of};
    const struct unmerged_due key = {.due_ms = from->due_ms, .process = &process};
    file_order_visit(f, pinned, &file_order_dues, &key, visit, context);
}

static enum file_step file_order_keep_first(void *context, const void *entry)
{
    const struct store_id **first = (const struct store_id **)context;
    const struct store_id *of = &((const struct unmerged_process *)entry)->of;
    if (*first == NULL || store_compare_ids(of, *first) < 0)
        *first = of;
    return FILE_STEP_END;
}

/* Returns the first unmerged process at or after `from`, or NULL. The result is valid while the changes are pinned.
 * `name` points to a field of `from`, which is first advanced to its successor in byte order, unless its data is
 * NULL. */
static const struct store_id *file_order_first(struct file *f, const struct file_pinned *pinned, struct store_id *from,
                                               mesh_bytes *name)
{
    const struct store_id *first = NULL;
    char *successor = must_calloc(name->len + 1, 1);
    if (name->data != NULL)
        *name = (mesh_bytes){memcpy(successor, name->data, name->len), name->len + 1};
    file_order_visit_ids(f, pinned, from, file_order_keep_first, (void *)&first);
    free(successor);
    return first;
}

/* ---- Due work and ids ---- */

/* Top-k selection: the first `max` processes of an unordered stream, by due time (0 for ids) and then by name. */
struct list_top {
    size_t max;
    bool full; /* `max` entries are known, so only earlier ones can still enter */
    bool was_sorted;
    size_t count, capacity;
    /* The entries, which own their names. They are cut back to `max` when there are twice as many. */
    struct store_due *all;
    const struct store_due *after; /* exclusive lower bound, or NULL */
    bool failed;                   /* out of memory */
};

static int list_top_compare(const void *a, const void *b)
{
    const struct store_due *x = a, *y = b;
    return x->due_ms != y->due_ms ? (x->due_ms > y->due_ms) - (x->due_ms < y->due_ms)
                                  : store_compare_ids(&x->of, &y->of);
}

static int list_top_compare_ids(const void *a, const void *b)
{
    const struct store_due *x = a, *y = b;
    const int order = store_compare_ids(&x->of, &y->of);
    return order != 0 ? order : list_top_compare(a, b);
}

/* An entry's names are one allocation, which begins with the capability. */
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
        if (kept > 0 && store_compare_ids(&p->all[kept - 1].of, &p->all[i].of) == 0)
            list_top_free(&p->all[i]);
        else
            p->all[kept++] = p->all[i];
    qsort(p->all, kept, sizeof *p->all, list_top_compare);
    for (; kept > p->max; kept--)
        list_top_free(&p->all[kept - 1]);
    p->count = kept;
    p->full = kept == p->max;
    p->was_sorted = true;
}

/* Whether neither the entry nor any later one can be part of the result. */
static bool list_top_ends_before(const struct list_top *p, const struct store_due *due)
{
    return p->max == 0 || p->failed || (p->full && list_top_compare(due, &p->all[p->max - 1]) >= 0);
}

/* Whether the entry can be part of the result. An entry that is refused once would never be accepted later. */
static bool list_top_accepts(const struct list_top *p, const struct store_due *due)
{
    if (p->count > 0 && list_top_compare(&p->all[p->count - 1], due) == 0)
        return false; /* the same entry was just added, as many keys of a process expire together */
    return !list_top_ends_before(p, due) && (p->after == NULL || list_top_compare(due, p->after) > 0);
}

static void list_top_add(struct list_top *p, const struct store_due *due)
{
    const bool fits = p->count < p->capacity || ARRAY_GROW(p->all, p->capacity, 64);
    uint8_t *to = fits ? malloc(due->of.capability.len + due->of.module.len + due->of.id.len + 1) : NULL;
    p->failed = to == NULL;
    if (!p->failed)
        p->all[p->count++] = (struct store_due){store_pack_id(&to, due->of), due->due_ms};
    if (p->max == 1 || p->count == (p->was_sorted ? 2 * p->max : p->max))
        list_top_sort(p); /* an ordered scan can end once `max` entries are known */
}

struct file_list {
    struct file *file;
    struct file_pinned pinned;
    struct list_top top;
    const struct store_due_query *due; /* the query of a listing of due work, or NULL */
    const struct store_id *like;       /* the pattern of a listing of ids, or NULL */
    mesh_bytes module;                 /* the module whose ids are being listed */
};

/* Sorts the results. Returns `error`, the status so far, or MESH_ESYSTEM if an allocation failed. */
static int file_list_order(struct file_list *list, int error, store_reason *why)
{
    list_top_sort(&list->top);
    if (error == MESH_OK && list->top.failed)
        error = store_explain(why, "%s: out of memory for a list of processes", list->file->database.path);
    return error;
}

static void file_list_end(struct file_list *list)
{
    for (size_t i = 0; i < list->top.count; i++)
        list_top_free(&list->top.all[i]);
    free(list->top.all);
    file_unpin(list->file, &list->pinned);
}

static enum file_step file_visit_unmerged_due(void *context, const void *entry)
{
    struct file_list *list = context;
    const struct unmerged_due *due = entry;
    const struct store_due one = {due->process->of, due->due_ms};
    if (one.due_ms > list->due->until_ms || !bytes_equal(one.of.capability, list->due->capability) ||
        list_top_ends_before(&list->top, &one))
        return FILE_STEP_END;
    pthread_mutex_lock(&list->file->lock);
    const struct store_row *row = &due->row->row;
    const bool is_stale = row->due_ms != due->due_ms;
    const bool matches = !is_stale && store_query_has_part(list->due, row->part) &&
                         store_has_shard(list->due->shards, due->process->shard) &&
                         list_top_accepts(&list->top, &one) && file_is_still_due(&list->pinned, &one.of, row);
    pthread_mutex_unlock(&list->file->lock);
    if (matches)
        list_top_add(&list->top, &one);
    return is_stale ? FILE_STEP_DROP : FILE_STEP_NEXT;
}

static bool file_visit_due(void *context, const struct store_due *due, const struct store_row *row, uint16_t shard)
{
    struct file_list *list = context;
    if (list_top_ends_before(&list->top, due))
        return false;
    if (!store_has_shard(list->due->shards, shard) || !list_top_accepts(&list->top, due))
        return true;
    pthread_mutex_lock(&list->file->lock);
    const bool is_due = file_is_still_due(&list->pinned, &due->of, row);
    pthread_mutex_unlock(&list->file->lock);
    if (is_due)
        list_top_add(&list->top, due);
    return true;
}

int file_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                  store_reason *why)
{
    struct file_list list = {.file = context, .top = {.max = query->limit, .after = query->after}, .due = query};
    const struct store_due first = {.of.capability = query->capability};
    file_pin(list.file, &list.pinned);
    const struct store_due *from = query->after != NULL ? query->after : &first;
    file_order_visit_dues(list.file, &list.pinned, from, file_visit_unmerged_due, &list);
    int error =
        database_list_due(&list.file->database, from, query->until_ms, query->posts, file_visit_due, &list, why);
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

/* Visits an id in the table. Only an unmerged deletion hides it. An unmerged state does not, since that may have been
 * saved after the walk over the unmerged changes. */
static bool file_visit_id(void *context, const struct store_id *of)
{
    struct file_list *list = context;
    const struct store_due one = {*of, 0};
    bool known;
    if (!file_has_prefix(of->id, list->like->id) || list_top_ends_before(&list->top, &one))
        return false;
    if (list_top_accepts(&list->top, &one) && (file_has_state(list, of, &known) || !known))
        list_top_add(&list->top, &one);
    return true;
}

static enum file_step file_visit_unmerged_id(void *context, const void *entry)
{
    struct file_list *list = context;
    const struct store_due one = {((const struct unmerged_process *)entry)->of, 0};
    bool known;
    if (!bytes_equal(one.of.capability, list->like->capability) || !bytes_equal(one.of.module, list->module) ||
        !file_has_prefix(one.of.id, list->like->id) || list_top_ends_before(&list->top, &one))
        return FILE_STEP_END;
    if (list_top_accepts(&list->top, &one) && file_has_state(list, &one.of, &known))
        list_top_add(&list->top, &one);
    return FILE_STEP_NEXT;
}

/* Lists the ids of list->module, in the unmerged changes and in the table. */
static int file_list_module(struct file_list *list, const struct store_id *after, store_reason *why)
{
    const struct store_id *like = list->like;
    const int order = after != NULL ? bytes_compare(list->module, after->module) : 1;
    if (order < 0)
        return MESH_OK;
    const bool proceed = order == 0 && bytes_compare(after->id, like->id) > 0;
    const struct store_id from = {like->capability, list->module, proceed ? after->id : like->id};
    file_order_visit_ids(list->file, &list->pinned, &from, file_visit_unmerged_id, list);
    return database_list_ids(&list->file->database, &from, file_visit_id, list, why);
}

/* Replaces *next with a copy of `name` if that sorts before it, or if next->data is NULL. The caller owns *next. */
static void file_take_earlier(mesh_bytes *next, mesh_bytes name)
{
    if (next->data != NULL && bytes_compare(name, *next) >= 0)
        return;
    free((void *)(uintptr_t)next->data);
    *next = (mesh_bytes){must_copy(name.data, name.len), name.len};
}

static int file_list_modules(struct file_list *list, const struct store_id *after, store_reason *why)
{
    const mesh_bytes capability = list->like->capability;
    int error;
    do {
        const mesh_bytes last = list->module;
        struct store_id from = {.capability = capability, .module = last};
        error = database_next_module(&list->file->database, capability, &list->module, why);
        const struct store_id *unmerged = file_order_first(list->file, &list->pinned, &from, &from.module);
        if (error == MESH_OK && unmerged != NULL && bytes_equal(unmerged->capability, capability))
            file_take_earlier(&list->module, unmerged->module);
        free((void *)(uintptr_t)last.data);
        if (error == MESH_OK && list->module.data != NULL)
            error = file_list_module(list, after, why);
    } while (error == MESH_OK && list->module.data != NULL && !list->top.full);
    free((void *)(uintptr_t)list->module.data);
    return error;
}

int file_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                  store_reason *why)
{
    struct file_list list = {.file = context, .like = query->like, .module = query->like->module};
    struct store_due after = {.due_ms = 0};
    if (query->after != NULL)
        after.of = *query->after;
    list.top = (struct list_top){.max = query->limit, .after = query->after != NULL ? &after : NULL};
    file_pin(list.file, &list.pinned);
    int error = (list.module.data != NULL ? file_list_module : file_list_modules)(&list, query->after, why);
    error = file_list_order(&list, error, why);
    for (size_t i = 0; i < list.top.count && error == MESH_OK; i++)
        id(id_context, &list.top.all[i].of);
    file_list_end(&list);
    return error;
}

/* ---- Capabilities ---- */

int file_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why)
{
    struct file *f = context;
    struct file_pinned pinned;
    mesh_bytes capability = {NULL, 0};
    int error;
    file_pin(f, &pinned);
    do {
        const mesh_bytes last = capability;
        struct store_id from = {.capability = last.data != NULL ? last : mesh_str("")};
        error = database_next_capability(&f->database, &capability, why);
        const struct store_id *unmerged = file_order_first(f, &pinned, &from, &from.capability);
        if (error == MESH_OK && unmerged != NULL)
            file_take_earlier(&capability, unmerged->capability);
        free((void *)(uintptr_t)last.data);
        if (capability.data != NULL)
            name(name_context, capability);
    } while (capability.data != NULL);
    file_unpin(f, &pinned);
    return error;
}
