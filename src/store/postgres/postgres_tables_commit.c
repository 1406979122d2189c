/* Encodes a batch's changes to tables and tags as the arguments of mesh_commit_tables. Runs on the store thread. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "store/postgres/postgres_fence.h"
#include "store/postgres/postgres_tables.h"

enum { POSTGRES_TABLES_SEARCHED = 16 };

/* A table that a save changes. It is listed again if many other tables come between its rows. */
struct postgres_change_table {
    uint32_t save; /* index in the batch */
    mesh_bytes name;
};

struct postgres_change {
    uint32_t table; /* index in `tables`; for a tag, of any table of its save */
    const struct store_row *row;
};

struct postgres_changes {
    const struct postgres_batch *batch;
    struct postgres_change_table *tables;
    struct postgres_change *rows;
    uint32_t table_count, row_count;
};

void postgres_tag_scope(mesh_bytes capability, mesh_bytes module, mesh_bytes tag, uint8_t scope[POSTGRES_KEY_BYTES])
{
    postgres_key(&(struct store_id){capability, module, tag}, scope);
}

/* Returns the index of a table of the last save, and lists it if necessary. */
static uint32_t postgres_list_table(struct postgres_changes *changes, mesh_bytes name)
{
    assert(name.len > 0);
    const uint32_t last = changes->table_count - 1, save = changes->tables[last].save;
    for (uint32_t back = 0; back <= last && back < POSTGRES_TABLES_SEARCHED; back++)
        if (changes->tables[last - back].save == save && bytes_equal(changes->tables[last - back].name, name))
            return last - back;
    changes->table_count += changes->tables[last].name.len > 0;
    changes->tables[changes->table_count - 1] = (struct postgres_change_table){save, name};
    return changes->table_count - 1;
}

/* Lists the tables and changed rows of one save. Its list begins with a nameless placeholder, which its first table
 * replaces. */
static void postgres_collect_changes(struct postgres_changes *changes, uint32_t index)
{
    const struct store_save *save = changes->batch->saves[index];
    const uint32_t first = changes->table_count++;
    changes->tables[first] = (struct postgres_change_table){index, mesh_str("")};
    for (const struct store_row *row = save->rows; row < save->rows + save->row_count; row++)
        if (postgres_is_table_part(row->part))
            changes->rows[changes->row_count++] = (struct postgres_change){
                row->part == STORE_TAG ? first : postgres_list_table(changes, store_table_of(row->name)), row};
}

static void postgres_put_tables(struct params *params, const struct postgres_changes *changes)
{
    const struct postgres_change_table *end = changes->tables + changes->table_count;
    params_array(params, PARAMS_INT8);
    for (const struct postgres_change_table *table = changes->tables; table < end; table++)
        params_add_number(params, table->save + 1);
    params_array(params, PARAMS_BYTES);
    for (const struct postgres_change_table *table = changes->tables; table < end; table++)
        params_add_bytes(params, (mesh_bytes){changes->batch->keys[table->save], POSTGRES_KEY_BYTES});
    params_array(params, PARAMS_BYTES);
    for (const struct postgres_change_table *table = changes->tables; table < end; table++)
        params_add_bytes(params, table->name);
    params_array(params, PARAMS_INT8);
    for (const struct postgres_change_table *table = changes->tables; table < end; table++)
        params_add_number(params, changes->batch->saves[table->save]->generation);
}

enum postgres_change_field {
    POSTGRES_CHANGE_TABLE, /* the 1-based position of the row's table */
    POSTGRES_CHANGE_OWNER,
    POSTGRES_CHANGE_NAME,
    POSTGRES_CHANGE_SCOPE,
    POSTGRES_CHANGE_VALUE,
};

/* The remaining arguments, in order. */
static const struct postgres_change_column {
    enum store_part part;
    enum postgres_change_field field;
} postgres_change_columns[] = {
    {STORE_TABLE_RANGE, POSTGRES_CHANGE_TABLE}, {STORE_TABLE_RANGE, POSTGRES_CHANGE_NAME},
    {STORE_TABLE_RANGE, POSTGRES_CHANGE_VALUE}, {STORE_TABLE_ROW, POSTGRES_CHANGE_TABLE},
    {STORE_TABLE_ROW, POSTGRES_CHANGE_NAME},    {STORE_TABLE_ROW, POSTGRES_CHANGE_VALUE},
    {STORE_TAG, POSTGRES_CHANGE_TABLE},         {STORE_TAG, POSTGRES_CHANGE_OWNER},
    {STORE_TAG, POSTGRES_CHANGE_NAME},          {STORE_TAG, POSTGRES_CHANGE_SCOPE},
    {STORE_TAG, POSTGRES_CHANGE_VALUE},
};

static mesh_bytes postgres_without_table(mesh_bytes name, const struct postgres_change_table *table)
{
    assert(name.len > table->name.len);
    return (mesh_bytes){(const char *)name.data + table->name.len, name.len - table->name.len};
}

static void postgres_put_change(struct params *params, const struct postgres_changes *changes,
                                const struct postgres_change *change, enum postgres_change_field field)
{
    const struct postgres_change_table *table = &changes->tables[change->table];
    const struct store_id *of = &changes->batch->saves[table->save]->of;
    const struct store_row *row = change->row;
    uint8_t scope[POSTGRES_KEY_BYTES];
    switch (field) {
    case POSTGRES_CHANGE_TABLE:
        params_add_number(params, change->table + 1);
        break;
    case POSTGRES_CHANGE_OWNER:
        params_add_bytes(params, (mesh_bytes){changes->batch->keys[table->save], POSTGRES_KEY_BYTES});
        break;
    case POSTGRES_CHANGE_NAME:
        params_add_bytes(params, row->part == STORE_TAG ? row->name : postgres_without_table(row->name, table));
        break;
    case POSTGRES_CHANGE_SCOPE:
        postgres_tag_scope(of->capability, of->module, row->name, scope);
        params_add_bytes(params, (mesh_bytes){scope, sizeof scope});
        break;
    case POSTGRES_CHANGE_VALUE:
        params_add_bytes(params,
                         row->part == STORE_TABLE_RANGE ? postgres_without_table(row->value, table) : row->value);
        break;
    }
}

void postgres_put_table_changes(struct params *params, const struct postgres_batch *batch)
{
    size_t max = 1;
    for (uint32_t i = 0; i < batch->count; i++)
        max += batch->saves[i]->row_count + 1;
    struct postgres_changes changes = {.batch = batch,
                                       .tables = must_calloc(max, sizeof *changes.tables),
                                       .rows = must_calloc(max, sizeof *changes.rows)};
    for (uint32_t i = 0; i < batch->count; i++)
        if (postgres_names_generation(batch->saves[i]))
            postgres_collect_changes(&changes, i);
    postgres_put_tables(params, &changes);
    for (size_t i = 0; i < sizeof postgres_change_columns / sizeof *postgres_change_columns; i++) {
        const struct postgres_change_column *column = &postgres_change_columns[i];
        params_array(params, column->field == POSTGRES_CHANGE_TABLE ? PARAMS_INT8 : PARAMS_BYTES);
        for (const struct postgres_change *change = changes.rows; change < changes.rows + changes.row_count; change++)
            if (change->row->part == column->part)
                postgres_put_change(params, &changes, change, column->field);
    }
    free(changes.rows);
    free(changes.tables);
}
