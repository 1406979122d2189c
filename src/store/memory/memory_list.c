/* The listings and scans of the store in memory. See memory.h.
 *
 * There is no index of due rows across processes, so a listing of them visits every process of the capability. */
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "store/memory/memory.h"
#include "store/page.h"

static struct memory_process *memory_first_from(const struct memory *memory, const struct store_id *from)
{
    return memory_process_at(tree_first_from(&memory->processes, from, memory_order_by_id));
}

static struct memory_process *memory_next(const struct memory_process *process)
{
    return memory_process_at(tree_next(&process->by_id));
}

static bool memory_is_of(const struct memory_process *process, mesh_bytes capability)
{
    return process != NULL && bytes_equal(process->of.capability, capability);
}

/* ---- Keys ---- */

int memory_list_expired(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                        store_reason *why)
{
    struct memory *memory = context;
    uint32_t room = query->limit;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, query->of);
    const struct memory_row *at = process != NULL ? memory_indexed_at(tree_first(&process->due)) : NULL;
    for (; at != NULL && room > 0 && at->row.due_ms <= query->until_ms; at = memory_indexed_at(tree_next(&at->indexed)))
        if (at->row.part == STORE_KEY && at->row.due_ms >= query->cursor->due_ms) {
            room--;
            row(row_context, &(struct store_row){STORE_KEY, at->row.name, {"", 0}, at->row.due_ms});
        }
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

static void memory_each_key(struct memory *memory, const struct store_id *of, uint32_t limit, store_row_fn key,
                            void *context)
{
    const struct store_row first = {.part = STORE_KEY};
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, of);
    const struct tree_node *node =
        process != NULL ? tree_first_from(&process->rows, &first, memory_order_by_name) : NULL;
    for (; node != NULL && limit > 0 && memory_row_at(node)->row.part == STORE_KEY; node = tree_next(node), limit--)
        key(context, &memory_row_at(node)->row);
    pthread_mutex_unlock(&memory->lock);
}

int memory_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                        store_reason *why)
{
    (void)why;
    memory_each_key(context, of, limit, store_measure_row, size);
    return MESH_OK;
}

struct memory_digests {
    store_digest_fn digest;
    void *context;
};

static void memory_digest_key(void *context, const struct store_row *key)
{
    const struct memory_digests *to = context;
    to->digest(to->context, store_digest(key->name), key->due_ms);
}

int memory_digest_keys(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                       void *digest_context, store_reason *why)
{
    (void)why;
    memory_each_key(context, of, limit, memory_digest_key, &(struct memory_digests){digest, digest_context});
    return MESH_OK;
}

/* ---- Capabilities and ids ---- */

/* An order in which the key follows all processes of its capability. */
static int memory_order_after_capability(const void *key, const struct tree_node *node)
{
    return bytes_compare(*(const mesh_bytes *)key, memory_process_at(node)->of.capability) >= 0 ? 1 : -1;
}

int memory_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    for (const struct tree_node *node = tree_first(&memory->processes); node != NULL;) {
        const mesh_bytes capability = memory_process_at(node)->of.capability;
        name(name_context, capability);
        node = tree_first_from(&memory->processes, &capability, memory_order_after_capability);
    }
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

int memory_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                    store_reason *why)
{
    struct memory *memory = context;
    const struct store_id *like = query->like, *after = query->after;
    const struct store_id first = like->module.data != NULL ? *like : (struct store_id){.capability = like->capability};
    uint32_t room = query->limit;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *p =
        memory_first_from(memory, after != NULL && store_compare_ids(after, &first) > 0 ? after : &first);
    for (; room > 0 && memory_is_of(p, like->capability); p = memory_next(p)) {
        if (like->module.data != NULL && !bytes_equal(p->of.module, like->module))
            break;
        if (p->of.id.len < like->id.len || !bytes_equal((mesh_bytes){p->of.id.data, like->id.len}, like->id) ||
            (after != NULL && store_compare_ids(&p->of, after) <= 0) ||
            memory_find_row(p, STORE_STATE, mesh_str("")) == NULL)
            continue;
        id(id_context, &p->of);
        room--;
    }
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

/* ---- Due rows ---- */

/* The entries of a listing. They borrow their bytes from the store. */
struct memory_entries {
    struct store_entry *all;
    size_t count, capacity;
};

/* Appends an entry if it follows `after`, which may be NULL. */
static void memory_add_entry(struct memory_entries *entries, struct store_entry entry, const struct store_entry *after)
{
    if (after != NULL && store_compare_entries(&entry, after) <= 0)
        return;
    if (entries->count == entries->capacity)
        ARRAY_MUST_GROW(entries->all, entries->capacity, 16);
    entries->all[entries->count++] = entry;
}

static void memory_sort_entries(struct memory_entries *entries)
{
    if (entries->count > 0)
        qsort(entries->all, entries->count, sizeof *entries->all, store_compare_entries);
}

/* Returns the time of the earliest row that a query asks for, or 0. */
static uint64_t memory_due_ms(const struct memory_process *process, const struct store_due_query *query)
{
    for (const struct tree_node *node = tree_first(&process->due); node != NULL; node = tree_next(node)) {
        const struct store_row *row = &memory_indexed_at(node)->row;
        if (store_query_has_part(query, row->part) && (!query->posts || row->due_ms > STORE_DUE_AT_ONCE))
            return row->due_ms;
    }
    return 0;
}

int memory_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                    store_reason *why)
{
    struct memory *memory = context;
    struct memory_entries found = {0};
    struct store_entry after = {0};
    (void)why;
    if (query->after != NULL)
        after = (struct store_entry){query->after->of, {.due_ms = query->after->due_ms}};
    pthread_mutex_lock(&memory->lock);
    for (const struct memory_process *p =
             memory_first_from(memory, &(struct store_id){.capability = query->capability});
         memory_is_of(p, query->capability); p = memory_next(p)) {
        const uint64_t due_ms = memory_due_ms(p, query);
        if (due_ms != 0 && due_ms <= query->until_ms && store_has_shard(query->shards, p->shard))
            memory_add_entry(&found, (struct store_entry){p->of, {.due_ms = due_ms}}, &after);
    }
    memory_sort_entries(&found);
    for (size_t i = 0; i < found.count && i < query->limit; i++)
        due(due_context, &(struct store_due){found.all[i].of, found.all[i].row.due_ms});
    pthread_mutex_unlock(&memory->lock);
    free(found.all);
    return MESH_OK;
}

static void memory_add_due_rows(struct memory_entries *entries, const struct memory_process *process,
                                const struct store_range *range)
{
    for (const struct tree_node *node = tree_first(&process->due); node != NULL; node = tree_next(node)) {
        const struct store_row *row = &memory_indexed_at(node)->row;
        if (row->part == range->part && row->due_ms >= range->from_ms && row->due_ms <= range->until_ms)
            memory_add_entry(entries, (struct store_entry){process->of, *row}, range->after);
    }
}

int memory_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why)
{
    struct memory *memory = context;
    const mesh_bytes capability = range->like.capability;
    struct memory_entries found = {0};
    (void)why;
    pthread_mutex_lock(&memory->lock);
    for (const struct memory_process *p = memory_first_from(memory, &(struct store_id){.capability = capability});
         memory_is_of(p, capability); p = memory_next(p))
        if (store_id_matches(&p->of, &range->like))
            memory_add_due_rows(&found, p, range);
    memory_sort_entries(&found);
    for (size_t i = 0; i < found.count && !store_page_is_full(page); i++)
        store_page_add(page, &found.all[i]);
    pthread_mutex_unlock(&memory->lock);
    free(found.all);
    return MESH_OK;
}

/* ---- Scans ---- */

/* A copy of the rows of a scan, which is needed because the visitor may save. The bytes of each row are one allocation,
 * which begins with its capability. */
struct memory_copy {
    struct store_scanned *all;
    size_t count, capacity;
};

static void memory_copy_scanned(struct memory_copy *copy, const struct memory_process *process, uint32_t index,
                                const struct store_row *row)
{
    const struct store_id *of = &process->of;
    uint8_t *to = must_calloc(1, of->capability.len + of->module.len + of->id.len + row->name.len + row->value.len + 1);
    if (copy->count == copy->capacity)
        ARRAY_MUST_GROW(copy->all, copy->capacity, 16);
    struct store_scanned *scanned = &copy->all[copy->count++];
    *scanned = (struct store_scanned){.index = index, .version = process->version};
    scanned->of = store_pack_id(&to, *of);
    scanned->row = store_pack_row(&to, *row);
}

/* Copies the rows of a set from `node` on, while their part is below `end`. Returns the next one. */
static const struct tree_node *memory_copy_rows(struct memory_copy *copy, const struct tree_node *node, uint32_t index,
                                                int end)
{
    for (; node != NULL && memory_row_at(node)->row.part < end; node = tree_next(node))
        memory_copy_scanned(copy, memory_row_at(node)->process, index, &memory_row_at(node)->row);
    return node;
}

static void memory_copy_process(struct memory_copy *copy, const struct memory_process *process, uint32_t index)
{
    if (memory_find_row(process, STORE_STATE, mesh_str("")) == NULL)
        memory_copy_scanned(copy, process, index, &(struct store_row){.part = STORE_STATE});
    const struct tree_node *rest = memory_copy_rows(copy, tree_first(&process->rows), index, STORE_TABLE_ROW);
    for (const struct tree_node *table = tree_first(&process->tables); table != NULL; table = tree_next(table))
        memory_copy_rows(copy, tree_first(&memory_table_at(table)->rows), index, STORE_PART_MAX);
    memory_copy_rows(copy, tree_first(&process->tags), index, STORE_PART_MAX);
    memory_copy_rows(copy, rest, index, STORE_PART_MAX + 1);
}

int memory_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                store_reason *why)
{
    struct memory *memory = context;
    struct memory_copy copy = {0};
    const struct memory_process *p;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    for (uint32_t i = 0; query->listed != NULL && i < query->listed_count; i++)
        if ((p = memory_find_process(memory, &query->listed[i])) != NULL)
            memory_copy_process(&copy, p, i);
    for (p = memory_process_at(tree_first(&memory->processes)); query->listed == NULL && p != NULL; p = memory_next(p))
        if (store_id_matches(&p->of, &query->like))
            memory_copy_process(&copy, p, 0);
    pthread_mutex_unlock(&memory->lock);
    int error = MESH_OK;
    for (size_t i = 0; i < copy.count; i++) {
        error = error == MESH_OK ? visit(visit_context, &copy.all[i]) : error;
        free((void *)(uintptr_t)copy.all[i].of.capability.data);
    }
    free(copy.all);
    return error;
}
