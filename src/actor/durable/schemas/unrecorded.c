/* Distinguishes a state or table that was never written from one whose data predates the records (schema_rows.h). No
 * index leads from a table to its processes, so the search tries a bounded number of processes. Names and rows are
 * copied, because a store's callbacks run under its locks. */
#include "actor/durable/schemas/unrecorded.h"

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/schemas/schemas.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "store/tables.h"

struct unrecorded_row {
    mesh_bytes table, key, value;
    bool is_readable;
};

static void unrecorded_on_capability(void *names, mesh_bytes name)
{
    ITEMS_ADD((struct item_list *)names, "~b", name);
}

static void unrecorded_on_id(void *names, const struct store_id *of)
{
    unrecorded_on_capability(names, of->id);
}

static void unrecorded_on_summary(void *context, const struct store_summary *item)
{
    struct store_table *table = context;
    if (item->part == STORE_TABLE_ROW && bytes_equal(item->name, table->name))
        table->generation = item->generation;
}

static void unrecorded_on_row(void *copy, mesh_bytes key, mesh_bytes value)
{
    (void)mesh_build(copy, "{~b, ~b}", key, value);
}

static void unrecorded_try_row(void *context, const mesh_table_shape *table)
{
    struct unrecorded_row *row = context;
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    mesh_reason why;
    if (table->try_row != NULL && bytes_equal_text(row->table, table->name) && letter_is_term(row->value))
        row->is_readable = table->try_row(row->key, value, &why) == MESH_OK;
}

/* Whether a process has a row in the table that the module may have written. A row that the module cannot read is not
 * its own, and counting it would prevent a roll-back to this version. */
static bool unrecorded_has_row(struct store *store, const mesh_module *module, struct store_table table)
{
    const mesh_module_details *details = mesh_module_details_(module->shape);
    struct unrecorded_row row = {table.name, .is_readable = true};
    struct store_version version;
    LOCAL_BUF(copy);
    if (store_list_tables(store, &table.of, unrecorded_on_summary, &table) == MESH_OK && table.generation == 0)
        return false;
    const struct store_table_query first = {table, .limit = 1, .limit_bytes = 1};
    if (store_read_table(store, &first, &version, unrecorded_on_row, &copy) == MESH_OK && details->tables != NULL &&
        mesh_match(mesh_buf_term(&copy), "{~b, ~b}", &row.key, &row.value) == MESH_OK)
        (void)details->tables(unrecorded_try_row, &row);
    return row.is_readable;
}

enum unrecorded_data unrecorded_find(struct store *store, const mesh_module *module, const struct schema_id *part)
{
    enum unrecorded_data found = UNRECORDED_NONE;
    mesh_term list, name;
    LOCAL_ITEMS(capabilities);
    if (store_list_capabilities(store, unrecorded_on_capability, &capabilities) != MESH_OK ||
        items_list(&capabilities, &list) != MESH_OK)
        return UNRECORDED_SOME;
    for (struct item_cursor capability = items_of(list); items_next(&capability, &name);) {
        struct store_table table = {{.module = mesh_str(module->name), .id = mesh_str("")}, .name = part->name};
        LOCAL_ITEMS(ids);
        if (mesh_match(name, "~b", &table.of.capability) != MESH_OK ||
            store_list_ids(store, &table.of, NULL, UNRECORDED_IDS_MAX, unrecorded_on_id, &ids) != MESH_OK ||
            items_list(&ids, &list) != MESH_OK)
            return UNRECORDED_SOME;
        for (struct item_cursor id = items_of(list); items_next(&id, &name);)
            if (part->kind == SCHEMA_STATE || mesh_match(name, "~b", &table.of.id) != MESH_OK ||
                unrecorded_has_row(store, module, table))
                return UNRECORDED_SOME;
        found = ids.count == UNRECORDED_IDS_MAX ? UNRECORDED_UNKNOWN : found;
    }
    return found;
}
