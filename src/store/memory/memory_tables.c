/* The tables and tags of the store in memory. See memory.h and tables.h.
 *
 * Only the rows of a process's stored generation exist. The assertions check what the contract demands of a save. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "store/memory/memory.h"

/* ---- Tables ---- */

static int memory_order_tables(const void *key, const struct tree_node *node)
{
    return bytes_compare(*(const mesh_bytes *)key, memory_table_at(node)->name);
}

static struct memory_table *memory_find_table(const struct memory_process *process, mesh_bytes name)
{
    return memory_table_at(tree_find(&process->tables, &name, memory_order_tables));
}

static mesh_bytes memory_key_of(const struct tree_node *node, const struct memory_table *table)
{
    const mesh_bytes name = memory_row_at(node)->row.name;
    return (mesh_bytes){(const char *)name.data + table->name.len + 1, name.len - table->name.len - 1};
}

static struct memory_table *memory_add_table(struct memory_process *process, mesh_bytes name)
{
    struct memory_table *table = must_calloc(1, sizeof *table + name.len);
    uint8_t *to = (uint8_t *)(table + 1);
    table->name = bytes_pack(&to, name);
    tree_insert(&process->tables, &table->by_name, &name, memory_order_tables);
    return table;
}

static void memory_delete_table_row(struct memory_table *table, struct tree_node *node)
{
    tree_remove(&table->rows, node);
    free(memory_row_at(node));
}

static void memory_drop_table_if_empty(struct memory_process *process, struct memory_table *table)
{
    if (table->rows.count > 0)
        return;
    tree_remove(&process->tables, &table->by_name);
    free(table);
}

static void memory_put_table_row(struct memory_process *process, const struct store_row *row)
{
    const mesh_bytes name = store_table_of(row->name);
    assert(name.len > 0 && name.len <= STORE_TABLE_NAME_MAX && row->name.len - name.len - 1 <= STORE_TABLE_KEY_MAX);
    struct memory_table *table = memory_find_table(process, name);
    table = table != NULL ? table : memory_add_table(process, name);
    struct tree_node *old = tree_find(&table->rows, row, memory_order_by_name);
    if (old != NULL)
        memory_delete_table_row(table, old);
    if (row->value.data != NULL)
        tree_insert(&table->rows, &memory_copy_row(process, row)->by_name, row, memory_order_by_name);
    memory_drop_table_if_empty(process, table);
}

static void memory_delete_range(struct memory_process *process, const struct store_row *range)
{
    const struct store_row first = {.part = STORE_TABLE_ROW, .name = range->name};
    const mesh_bytes name = store_table_of(range->name);
    assert(name.len > 0 && name.len <= STORE_TABLE_NAME_MAX);
    struct memory_table *table = memory_find_table(process, name);
    if (table == NULL)
        return;
    struct tree_node *node = tree_first_from(&table->rows, &first, memory_order_by_name);
    while (node != NULL && bytes_compare(memory_row_at(node)->row.name, range->value) < 0) {
        struct tree_node *next = tree_next(node);
        memory_delete_table_row(table, node);
        node = next;
    }
    memory_drop_table_if_empty(process, table);
}

/* ---- Tags ---- */

/* A position in the index of tags. */
struct memory_tag_key {
    mesh_bytes capability, module, tag, value, id;
    bool is_end; /* the position follows all values of the tag */
};

static struct memory_tag_key memory_tag_key_of(const struct memory_row *tag)
{
    const struct store_id *of = &tag->process->of;
    return (struct memory_tag_key){of->capability, of->module, tag->row.name, tag->row.value, of->id, false};
}

static int memory_order_tags(const void *key, const struct tree_node *node)
{
    const struct memory_tag_key *a = key, b = memory_tag_key_of(memory_indexed_at(node));
    int order = bytes_compare(a->capability, b.capability);
    order = order != 0 ? order : bytes_compare(a->module, b.module);
    order = order != 0 ? order : bytes_compare(a->tag, b.tag);
    order = order != 0 ? order : a->is_end ? 1 : bytes_compare(a->value, b.value);
    return order != 0 ? order : bytes_compare(a->id, b.id);
}

static void memory_delete_tag(struct memory *memory, struct memory_row *tag)
{
    tree_remove(&tag->process->tags, &tag->by_name);
    tree_remove(&memory->tags, &tag->indexed);
    free(tag);
}

static void memory_put_tag(struct memory *memory, struct memory_process *process, const struct store_row *row)
{
    assert(row->name.len > 0 && row->name.len <= STORE_TABLE_NAME_MAX && row->value.len <= STORE_TABLE_KEY_MAX);
    struct memory_row *old = memory_row_at(tree_find(&process->tags, row, memory_order_by_name));
    if (old != NULL)
        memory_delete_tag(memory, old);
    if (row->value.data == NULL)
        return;
    struct memory_row *tag = memory_copy_row(process, row);
    const struct memory_tag_key key = memory_tag_key_of(tag);
    tree_insert(&process->tags, &tag->by_name, row, memory_order_by_name);
    tree_insert(&memory->tags, &tag->indexed, &key, memory_order_tags);
}

/* ---- Commits ---- */

void memory_apply_tables(struct memory *memory, struct memory_process *process, const struct store_save *save)
{
    const struct store_row *end = save->row_count > 0 ? save->rows + save->row_count : save->rows;
    for (const struct store_row *row = save->rows; row != end; row++) {
        assert(row->part < STORE_TABLE_RANGE || row->part > STORE_TAG || (save->generation != 0 && row->due_ms == 0));
        if (row->part == STORE_TABLE_RANGE)
            memory_delete_range(process, row);
    }
    for (const struct store_row *row = save->rows; row != end; row++) {
        if (row->part == STORE_TABLE_ROW)
            memory_put_table_row(process, row);
        else if (row->part == STORE_TAG)
            memory_put_tag(memory, process, row);
    }
}

void memory_clear_tables(struct memory *memory, struct memory_process *process)
{
    for (const struct tree_node *tag; (tag = tree_first(&process->tags)) != NULL;)
        memory_delete_tag(memory, memory_row_at(tag));
    for (struct memory_table *table; (table = memory_table_at(tree_first(&process->tables))) != NULL;) {
        for (struct tree_node *row; (row = tree_first(&table->rows)) != NULL;)
            memory_delete_table_row(table, row);
        memory_drop_table_if_empty(process, table);
    }
}

/* ---- Queries ---- */

struct memory_table_key {
    const struct memory_table *table;
    mesh_bytes key;
};

static int memory_order_keys(const void *key, const struct tree_node *node)
{
    const struct memory_table_key *sought = key;
    return bytes_compare(sought->key, memory_key_of(node, sought->table));
}

/* Returns the first row of a walk over a range, or NULL. It may lie beyond the other bound. */
static const struct tree_node *memory_enter_range(const struct memory_table *table, struct store_key_range keys,
                                                  bool reverse)
{
    const struct memory_table_key bound = {table, reverse ? keys.to : keys.from};
    if (!reverse)
        return tree_first_from(&table->rows, &bound, memory_order_keys);
    return keys.to.data != NULL ? tree_last_before(&table->rows, &bound, memory_order_keys) : tree_last(&table->rows);
}

static bool memory_is_in_range(mesh_bytes key, struct store_key_range range)
{
    return bytes_compare(key, range.from) >= 0 && (range.to.data == NULL || bytes_compare(key, range.to) < 0);
}

/* Finds a table, and sets *version to that of its process. Returns NULL if the table is empty. */
static const struct memory_table *memory_open_table(const struct memory *memory, const struct store_table *table,
                                                    struct store_version *version)
{
    const struct memory_process *process = memory_find_process(memory, &table->of);
    *version = process != NULL ? process->version : (struct store_version){0, 0};
    return process != NULL && process->generation == table->generation ? memory_find_table(process, table->name) : NULL;
}

int memory_read_table(void *context, const struct store_table_query *query, struct store_version *version,
                      store_table_fn row, void *row_context, store_reason *why)
{
    struct memory *memory = context;
    size_t bytes = 0;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    const struct memory_table *table = memory_open_table(memory, &query->table, version);
    const struct tree_node *node = table != NULL ? memory_enter_range(table, query->keys, query->reverse) : NULL;
    for (uint32_t n = 0; n < query->limit && node != NULL; n++) {
        const mesh_bytes key = memory_key_of(node, table), value = memory_row_at(node)->row.value;
        if (!memory_is_in_range(key, query->keys))
            break;
        row(row_context, key, value);
        bytes += value.len;
        node = bytes >= query->limit_bytes ? NULL : query->reverse ? tree_previous(node) : tree_next(node);
    }
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

int memory_count_table(void *context, const struct store_count_query *query, struct store_version *version,
                       uint64_t *count, store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    const struct memory_table *table = memory_open_table(memory, &query->table, version);
    *count = table != NULL ? table->rows.count : 0;
    for (uint32_t i = 0; table != NULL && i < query->except_count; i++)
        for (const struct tree_node *node = memory_enter_range(table, query->except[i], false);
             node != NULL && memory_is_in_range(memory_key_of(node, table), query->except[i]); node = tree_next(node))
            --*count;
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

static void memory_summarize(const struct memory_process *process, store_summary_fn item, void *context)
{
    for (const struct tree_node *node = tree_first(&process->tables); node != NULL; node = tree_next(node)) {
        const struct memory_table *table = memory_table_at(node);
        item(context,
             &(struct store_summary){STORE_TABLE_ROW, process->generation, table->name, .count = table->rows.count});
    }
    for (const struct tree_node *node = tree_first(&process->tags); node != NULL; node = tree_next(node)) {
        const struct store_row *tag = &memory_row_at(node)->row;
        item(context, &(struct store_summary){STORE_TAG, process->generation, tag->name, .value = tag->value});
    }
}

int memory_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                       store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, of);
    if (process != NULL)
        memory_summarize(process, item, item_context);
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

/* A test has few rows, so all tables are one page, and their sizes are exact. */
int memory_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                       store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    for (const struct tree_node *p = tree_first(&memory->processes); p != NULL; p = tree_next(p))
        for (const struct tree_node *t = tree_first(&memory_process_at(p)->tables); t != NULL; t = tree_next(t)) {
            const struct memory_table *table = memory_table_at(t);
            struct store_table_size size = {memory_process_at(p)->of, table->name, .rows = table->rows.count};
            const struct memory_row *state = memory_find_row(memory_process_at(p), STORE_STATE, mesh_str(""));
            size.saved_ms = state != NULL ? state->row.due_ms : 0;
            if (query->only != NULL && !store_is_same_table(query->only, &size))
                continue;
            for (const struct tree_node *row = tree_first(&table->rows); row != NULL; row = tree_next(row))
                size.bytes += memory_key_of(row, table).len + memory_row_at(row)->row.value.len;
            found(found_context, &size);
        }
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}

/* Returns the first tag of a query's walk, or NULL. It may lie beyond the other bound, or be another tag. */
static const struct tree_node *memory_enter_tags(const struct memory *memory, const struct store_tag_query *query)
{
    const struct store_key_range *values = &query->values;
    struct memory_tag_key key = {query->capability, query->module, query->tag,
                                 .value = query->reverse ? values->to : values->from,
                                 .is_end = query->reverse && values->to.data == NULL};
    const int order = query->after != NULL && !key.is_end ? bytes_compare(query->after->value, key.value) : -1;
    const bool continues = query->after != NULL && (query->reverse ? order < 0 : order >= 0);
    if (continues)
        key = (struct memory_tag_key){key.capability, key.module, key.tag, query->after->value, .id = query->after->id};
    if (query->reverse)
        return tree_last_before(&memory->tags, &key, memory_order_tags);
    const struct tree_node *node = tree_first_from(&memory->tags, &key, memory_order_tags);
    return node != NULL && continues && memory_order_tags(&key, node) == 0 ? tree_next(node) : node;
}

static void memory_walk_tags(const struct memory *memory, const struct store_tag_query *query, store_tagged_fn found,
                             void *found_context)
{
    const struct tree_node *node = memory_enter_tags(memory, query);
    for (uint32_t n = 0; n < query->limit && node != NULL; n++) {
        const struct memory_tag_key at = memory_tag_key_of(memory_indexed_at(node));
        if (!bytes_equal(at.capability, query->capability) || !bytes_equal(at.module, query->module) ||
            !bytes_equal(at.tag, query->tag) || !memory_is_in_range(at.value, query->values))
            break;
        found(found_context, &(struct store_tagged){at.value, at.id});
        node = query->reverse ? tree_previous(node) : tree_next(node);
    }
}

int memory_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                       store_reason *why)
{
    struct memory *memory = context;
    (void)why;
    pthread_mutex_lock(&memory->lock);
    for (struct store_tag_read read = {query, found, found_context}; read.query != NULL; read = read.query->next)
        memory_walk_tags(memory, read.query, read.found, read.context);
    pthread_mutex_unlock(&memory->lock);
    return MESH_OK;
}
