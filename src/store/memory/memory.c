/* The store in memory: its processes and their rows, commits and loads. See memory.h. */
#include "store/memory/memory.h"

#include <stdlib.h>

#include "base/util/alloc.h"

/* ---- Orders ---- */

int memory_order_by_id(const void *key, const struct tree_node *node)
{
    return store_compare_ids(key, &memory_process_at(node)->of);
}

int memory_order_by_name(const void *key, const struct tree_node *node)
{
    return store_compare_rows(key, &memory_row_at(node)->row);
}

static int memory_order_by_time(const void *key, const struct tree_node *node)
{
    const struct store_row *a = key, *b = &memory_indexed_at(node)->row;
    return a->due_ms != b->due_ms ? (a->due_ms > b->due_ms ? 1 : -1) : store_compare_rows(a, b);
}

/* ---- Rows ---- */

static bool memory_is_due(const struct store_row *row)
{
    return row->due_ms != 0 && !store_is_state(row);
}

struct memory_row *memory_find_row(const struct memory_process *process, uint8_t part, mesh_bytes name)
{
    const struct store_row key = {.part = part, .name = name};
    return process != NULL ? memory_row_at(tree_find(&process->rows, &key, memory_order_by_name)) : NULL;
}

struct memory_row *memory_copy_row(struct memory_process *process, const struct store_row *row)
{
    struct memory_row *copy = must_calloc(1, sizeof *copy + row->name.len + row->value.len + 1);
    uint8_t *to = (uint8_t *)(copy + 1);
    copy->process = process;
    copy->row = store_pack_row(&to, *row);
    copy->row.due_ms = store_stored_due_ms(row);
    return copy;
}

static void memory_delete_row(struct memory_row *old)
{
    tree_remove(&old->process->rows, &old->by_name);
    if (memory_is_due(&old->row))
        tree_remove(&old->process->due, &old->indexed);
    free(old);
}

static void memory_put_row(struct memory_process *process, const struct store_row *row)
{
    struct memory_row *old = memory_find_row(process, row->part, row->name);
    if (old != NULL)
        memory_delete_row(old);
    if (row->value.data == NULL)
        return;
    struct memory_row *copy = memory_copy_row(process, row);
    tree_insert(&process->rows, &copy->by_name, &copy->row, memory_order_by_name);
    if (memory_is_due(&copy->row))
        tree_insert(&process->due, &copy->indexed, &copy->row, memory_order_by_time);
}

/* ---- Processes ---- */

struct memory_process *memory_find_process(const struct memory *memory, const struct store_id *of)
{
    return memory_process_at(tree_find(&memory->processes, of, memory_order_by_id));
}

static struct memory_process *memory_add_process(struct memory *memory, const struct store_id *of)
{
    struct memory_process *process = must_calloc(1, sizeof *process + of->capability.len + of->module.len + of->id.len);
    uint8_t *to = (uint8_t *)(process + 1);
    process->of = store_pack_id(&to, *of);
    tree_insert(&memory->processes, &process->by_id, of, memory_order_by_id);
    return process;
}

static void memory_delete_process(struct memory *memory, struct memory_process *process)
{
    memory_clear_tables(memory, process);
    for (const struct tree_node *node; (node = tree_first(&process->rows)) != NULL;)
        memory_delete_row(memory_row_at(node));
    tree_remove(&memory->processes, &process->by_id);
    free(process);
}

/* ---- Commits ---- */

/* Returns the generation that a process has after a save. */
static uint64_t memory_next_generation(const struct memory_process *process, const struct store_save *save)
{
    if (save->generation != 0)
        return save->generation;
    for (uint32_t i = 0; i < save->row_count; i++)
        if (store_is_state(&save->rows[i]) && save->rows[i].value.data == NULL)
            return 0;
    return process->generation;
}

void memory_apply(struct memory *memory, struct store_save *save)
{
    const struct store_version none = {0, 0};
    struct memory_process *process = memory_find_process(memory, &save->of);
    const struct store_version stored = process != NULL ? process->version : none;
    save->outcome = store_version_same(stored, save->expected) ? MESH_OK : MESH_ENOTSAVED;
    if (save->outcome != MESH_OK || (save->row_count == 0 && store_version_same(stored, save->version)))
        return;
    process = process != NULL ? process : memory_add_process(memory, &save->of);
    if (store_version_same(save->version, none)) {
        memory_delete_process(memory, process);
        return;
    }
    const uint64_t generation = memory_next_generation(process, save);
    if (generation != process->generation)
        memory_clear_tables(memory, process);
    process->generation = generation;
    process->version = save->version;
    process->shard = save->shard;
    for (uint32_t i = 0; i < save->row_count; i++)
        if (save->rows[i].part < STORE_TABLE_RANGE || save->rows[i].part > STORE_TAG)
            memory_put_row(process, &save->rows[i]);
    memory_apply_tables(memory, process, save);
}

static int memory_commit(void *context, struct store_save *batch, bool retry, store_reason *why)
{
    struct memory *memory = context;
    (void)retry;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    for (struct store_save *save = batch; save != NULL; save = save->next)
        memory_apply(memory, save);
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

/* ---- Loads ---- */

void memory_deliver(const struct memory *memory, const struct store_id *of, struct store_loaded *loaded,
                    struct store_version *version, store_row_fn row, void *context)
{
    const struct memory_process *process = memory_find_process(memory, of);
    *version = process != NULL ? process->version : (struct store_version){0, 0};
    if (process == NULL)
        return;
    for (const struct tree_node *node = tree_first(&process->rows); node != NULL;) {
        const struct store_row *found = &memory_row_at(node)->row, next_part = {.part = (uint8_t)(found->part + 1)};
        const bool admitted = store_admit_row(loaded, found);
        if (admitted)
            row(context, found);
        node = admitted ? tree_next(node) : tree_first_from(&process->rows, &next_part, memory_order_by_name);
    }
    store_report_omitted(loaded, row, context);
    if (process->generation != 0)
        store_deliver_generation(process->generation, row, context);
}

static int memory_load_process(void *context, const struct store_id *of, uint32_t marks_max,
                               struct store_version *version, store_row_fn row, void *row_context, store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    memory_deliver(memory, of, &(struct store_loaded){.marks_max = marks_max}, version, row, row_context);
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

static int memory_find(void *context, const struct store_id *of, enum store_part part, mesh_bytes name,
                       struct store_version *version, store_row_fn row, void *row_context, store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, of);
    const struct memory_row *found = memory_find_row(process, (uint8_t)part, name);
    *version = process != NULL ? process->version : (struct store_version){0, 0};
    if (found != NULL)
        row(row_context, &found->row);
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

static struct store_version memory_peek(void *context, const struct store_id *of)
{
    struct memory *memory = context;
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, of);
    const struct store_version version = process != NULL ? process->version : (struct store_version){0, 0};
    pthread_mutex_unlock(&memory->lock);
    return version;
}

/* ---- The engine ---- */

struct memory *memory_create(void)
{
    struct memory *memory = must_calloc(1, sizeof *memory);
    pthread_mutex_init(&memory->lock, NULL);
    return memory;
}

void memory_destroy(struct memory *memory)
{
    for (const struct tree_node *node; (node = tree_first(&memory->processes)) != NULL;)
        memory_delete_process(memory, memory_process_at(node));
    pthread_mutex_destroy(&memory->lock);
    free(memory);
}

static int memory_open(const char *where, void **context, store_reason *why)
{
    (void)where;
    (void)why;
    *context = memory_create();
    return MESH_OK;
}

static void memory_close(void *context)
{
    memory_destroy(context);
}

const struct store_engine memory_engine = {
    .open = memory_open,
    .close = memory_close,
    .commit = memory_commit,
    .load = memory_load_process,
    .find = memory_find,
    .list_expired = memory_list_expired,
    .measure_keys = memory_measure_keys,
    .digest_keys = memory_digest_keys,
    .list_capabilities = memory_list_capabilities,
    .list_due = memory_list_due,
    .list_ids = memory_list_ids,
    .read_table = memory_read_table,
    .count_table = memory_count_table,
    .list_tables = memory_list_tables,
    .size_tables = memory_size_tables,
    .find_tagged = memory_find_tagged,
    .list_rows = memory_list_rows,
    .scan = memory_scan,
    .peek = memory_peek,
};
