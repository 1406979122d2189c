/* Sorted arrays of the file store's unmerged processes and due times: see file_order.h. The sort keys are immutable, so
 * only the head of a list is read under file->lock. */
#include "store/file/file_order.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"

/* One of the two lists of a set of changes. */
struct file_order_kind {
    const void *(*older)(const void *entry);
    int (*compare)(const void *a, const void *b); /* of pointers to entries, as for qsort */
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

/* Adds the entries that are newer than the last update. */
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
        pthread_mutex_lock(&f->lock); /* the pinned head may be older than order->newest */
        const void *head = of_dues ? (const void *)r->lists.dues : r->lists.processes;
        pthread_mutex_unlock(&f->lock);
        file_order_update(kind, order, head);
        file_order_walk(order, file_order_search(kind, order->entries, order->count, from), visit, context);
    }
    pthread_mutex_unlock(&f->order_lock);
}

void file_order_visit_ids(struct file *f, const struct file_pinned *pinned, const struct store_id *from,
                          file_order_fn visit, void *context)
{
    file_order_visit(f, pinned, &file_order_processes, &(struct unmerged_process){.of = *from}, visit, context);
}

void file_order_visit_dues(struct file *f, const struct file_pinned *pinned, const struct store_due *from,
                           file_order_fn visit, void *context)
{
    const struct unmerged_process process = {.of = from->of};
    const struct unmerged_due key = {.due_ms = from->due_ms, .process = &process};
    file_order_visit(f, pinned, &file_order_dues, &key, visit, context);
}

/* ---- The next name ---- */

static enum file_step file_order_keep_first(void *context, const void *entry)
{
    const struct store_id **first = (const struct store_id **)context;
    const struct store_id *of = &((const struct unmerged_process *)entry)->of;
    if (*first == NULL || store_compare_ids(of, *first) < 0)
        *first = of;
    return FILE_STEP_END;
}

/* Returns the first process from `from` on. `name` is a field of it, which is first advanced to its successor in byte
 * order, unless its data is NULL. */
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

const struct store_id *file_order_next_capability(struct file *f, const struct file_pinned *pinned, mesh_bytes last)
{
    struct store_id from = {.capability = last.data != NULL ? last : mesh_str("")};
    return file_order_first(f, pinned, &from, &from.capability);
}

const struct store_id *file_order_next_module(struct file *f, const struct file_pinned *pinned,
                                              const struct store_id *last)
{
    struct store_id from = {.capability = last->capability, .module = last->module};
    const struct store_id *first = file_order_first(f, pinned, &from, &from.module);
    return first != NULL && bytes_equal(first->capability, last->capability) ? first : NULL;
}
